//! The exit code and the next step for each way in which a verification fails.

use stampede_base::exit::{Code, Failure};

use super::VerifyError;
use crate::StorageError;

/// The next step when the kept state belongs to another history.
pub(crate) const CHECK_STATE_DIR: &str = "use a new --state-dir for another or a restored cluster; otherwise \
                               preserve the folder, and investigate";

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
                "pass --work-dir or --state-dir a writable folder with room for twice the \
                 ledger",
            ),
        };
        Self::new(code, error.to_string(), next)
    }
}
