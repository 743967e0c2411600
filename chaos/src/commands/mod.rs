//! The commands other than `run` and `recheck`, one module each.

pub mod doctor;
pub(crate) mod external;
pub mod heal;
pub mod plan;
pub mod planted;
pub mod runs;
pub mod shrink;
pub mod suite;
