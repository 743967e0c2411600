//! Client of a cluster, for the commands that a person or a script runs.
//!
//! [`Global`] combines the global options with the selected [context](contexts), and yields the
//! servers that a [`connection`] tries in turn. [`status`], [`leader`], [`drain`] and [`members`]
//! are the procedures that the command line and the installer run on a cluster. Notes and questions
//! go through [`terminal`]. Formatting a result is left to `cli`.

// `note!` escapes text from outside, which `eprintln!` would pass to the terminal.
#![warn(clippy::print_stderr)]

pub mod confirmation;
pub mod connection;
pub mod contexts;
pub mod drain;
mod global;
pub mod interrupt;
pub mod leader;
pub mod limits;
pub mod members;
pub mod status;
pub mod terminal;
pub mod values;

pub use global::{Format, Global};
