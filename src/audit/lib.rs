//! Audit export: a file with a line for each log entry, which can be extended and verified offline.
//!
//! The records come from the caller, which reads them from a cluster or from a stopped node.

mod documents;
pub mod export;
pub mod limits;
mod line;
mod money;
mod portals;
mod recovery;
mod refunds;
mod saved;
pub mod verify;

pub use line::render_line;
use stampede_base::exit::{Code, Failure};

/// Builds the error for a history that fails verification.
fn failed(message: String) -> Failure {
    Failure::new(
        Code::VerificationFailed,
        message,
        "preserve the file and every node's data, and investigate who changed what",
    )
}
