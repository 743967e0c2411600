//! Private parts of the crate that its integration tests need. The compatibility promise does not
//! cover this module.

pub use crate::history::cluster::repair::{ListedRepair, RepairSample};
