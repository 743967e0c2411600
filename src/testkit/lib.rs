//! Support for the unit tests of several crates. No program links it.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

pub mod fuzz;
pub mod manual;
pub mod runtime;
mod stub_node;
pub mod tables;
