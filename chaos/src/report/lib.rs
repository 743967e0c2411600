//! Reports of a verdict: its [`summary`] in words, an HTML page and a JUnit file.

#![warn(clippy::print_stdout, clippy::print_stderr)]

mod alerts;
mod banner;
mod capacity;
mod faults;
mod findings;
pub mod junit;
mod lanes;
mod over_time;
pub mod page;
mod plot;
mod proof;
mod sections;
pub mod summary;
