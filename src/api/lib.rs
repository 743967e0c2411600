//! The client port, and the way from a request to the ledger that other ports use too.
//!
//! A service converts a request, calls the node, and converts the result back. The domain defines
//! what a call means, and consensus decides where it runs. Only [`wire::validate`] parses client
//! input.
//!
//! A client's call meets these parts, in this order:
//! - [`port`]: puts the parts of `net` and the services together.
//! - [`rest`]: turns a REST request into a gRPC call, and serves the pages of `web`.
//! - [`admission`]: admission control, with concurrency limits, body limits and load shedding.
//! - [`issuance`] and [`events`]: the services of the client port.
//! - [`wire`]: request validation and conversion to protobuf messages.
//! - [`handler`]: the one path of every write and read, which ends at a [`LedgerNode`].

pub mod admission;
pub mod events;
pub mod handler;
pub mod issuance;
pub mod ledger_node;
pub mod limits;
pub mod port;
pub mod rest;
pub mod wire;

pub use handler::Handler;
pub use ledger_node::LedgerNode;
