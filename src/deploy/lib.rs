//! Deployment of a cluster on machines with systemd.
//!
//! [`generate`] writes a cluster's folder from the [`carried`] templates, and [`install`] makes the
//! machines match that folder. Each command declares its arguments beside the code that reads them,
//! and `cli` gives it its place and its description in the help.

// `note!` escapes text from outside, which `eprintln!` would pass to the terminal.
#![warn(clippy::print_stderr)]

#[macro_use]
pub mod carried;
pub mod generate;
pub mod install;
mod limits;
