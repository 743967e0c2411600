//! Protocol-aware recovery: a node that may have lost votes or entries takes no part in Raft until
//! that is safe. `docs/contributing/repair-protocol.md` has the protocol and its safety argument.

pub(super) mod digests;
mod fences;
mod fork;
pub mod give_up;
pub(super) mod history;
pub mod in_step;
pub(super) mod inspect;
pub(super) mod log_reversion;
pub mod metrics;
pub(super) mod progress;
pub mod rebuild;
pub mod report;
mod respond;
pub(super) mod start;
pub(super) mod survey;
mod target;
pub mod testing;
