//! Support for the product's integration tests and benchmarks. No program links it.
//!
//! It has the cluster launcher, the steps of a sale, an HTTP client, and mocks of the servers that
//! a node calls. The drill tool has its own, so that it shares no mistake with these tests.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

pub mod files;
pub mod gateways;
pub mod harness;
pub mod http;
pub mod machine;
mod ports;
pub mod process;
pub mod receiver;
pub mod sales;
mod skip;
pub mod tls;
pub mod unsent;
mod wait;

pub use self::skip::{has_program, skip};
pub use self::wait::block_on;
