//! The released paths below `stampede_chaos::network`.

pub use crate::host::network::probe;
pub use stampede_chaos_network::{
    Dialer, Dialer as Door, Direction, Impairment, LinkEffect as Hit, LinkEffect, LinkMatrix,
    LinkMatrix as Matrix, LinkState, LinkState as Passage, Namespace, Network, host,
};
