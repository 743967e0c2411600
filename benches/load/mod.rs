//! Load generator. It shares the cores with the servers, so it does as little as it can while still
//! checking every response.

pub mod buyers;
pub mod grpc;
pub mod orders;
pub mod realistic;
mod rest;
mod stream;
mod window;

pub use window::{Plan, Window, closed_loop, open_loop};
