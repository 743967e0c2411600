//! The client port and the peer port, and the start of everything that an order passes through.
//!
//! The services come from `transport`, `gateways` and `refunds`. The crate `operations` decides
//! when each port opens and closes.

pub mod client;
pub mod limits;
pub mod peer_service;
pub mod production;
