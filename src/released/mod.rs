//! Every released path, and where its item lives today.
//!
//! When an item moves or is renamed, its line here changes and its released path stays.
//! `tests/compatibility/released/rust_paths.rs` does not compile if one is lost.

pub mod clock;
pub mod consensus;
pub mod counters;
pub mod domain;
pub mod limits;
pub mod operations;
pub mod planted;
pub mod proto;
pub mod storage;
mod superseded;
pub mod transport;
