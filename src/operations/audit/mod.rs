//! Audit export: a file with a line for each log entry, which can be extended and verified offline.
//!
//! The records come from the caller, which reads them from a cluster or from a stopped node.

mod documents;
pub(crate) mod export;
mod line;
mod money;
mod portals;
mod recovery;
mod refunds;
mod saved;
pub(crate) mod verify;

pub(super) use line::render_line;

use super::exit::{Code, Failure};
use crate::storage::StorageError;
use crate::storage::offline::VerifyError;

const CHECK_STATE_DIR: &str = "use a new --state-dir for another or a restored cluster; otherwise \
                               preserve the folder, and investigate";

/// Builds the error for a history that is not what was written.
fn failed(message: String) -> Failure {
    Failure::new(
        Code::VerificationFailed,
        message,
        "preserve the file and every node's data, and investigate who changed what",
    )
}

impl From<VerifyError> for Failure {
    fn from(error: VerifyError) -> Self {
        let (code, next) = match &error {
            VerifyError::Record { .. } => {
                (Code::VerificationFailed, "preserve every node's data, and report this")
            }
            VerifyError::OtherHistory { .. } | VerifyError::EndsEarly { .. } => {
                (Code::VerificationFailed, CHECK_STATE_DIR)
            }
            VerifyError::Local(StorageError::Unusable(_)) => {
                (Code::RefusedForSafety, "pass an empty folder to --state-dir")
            }
            VerifyError::Local(StorageError::Corrupt { .. }) => (
                Code::Failed,
                "the local replay is damaged: remove `replay` from --state-dir, if any, and run \
                 the command again",
            ),
            VerifyError::Local(StorageError::Io { .. }) => (
                Code::Failed,
                "pass --work-dir or --state-dir a writable folder with room for 1.5 times the \
                 ledger",
            ),
        };
        Self::new(code, error.to_string(), next)
    }
}
