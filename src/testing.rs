//! Private parts of the crate that its integration tests and benchmarks need. The compatibility
//! promise does not cover this module.

pub use crate::consensus::node::repair::rebuild::may_discard;
pub use crate::consensus::node::repair::testing::Repairs;
pub use crate::consensus::repair::report::{CurrentRepair, RepairReport};
pub use crate::input::metrics_page::MetricsPage;
pub use crate::storage::log::integrity::RepairPolicy;
