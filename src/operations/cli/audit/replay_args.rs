//! Flags that choose where `audit verify` and `check invariants` replay a history.

use std::path::PathBuf;

use clap::Args;

use super::super::exit::{Code, Failure};
use super::super::output::note;
use crate::storage::StorageError;
use crate::storage::offline::{ScratchDir, Verifier, VerifyError};

const CHECK_STATE_DIR: &str =
    "use a new --state-dir for another or a restored cluster; otherwise preserve the folder, and investigate";

#[derive(Debug, Args)]
pub(in crate::operations::cli) struct ReplayArgs {
    /// Keep the replayed ledger in this folder, so that the next run replays only new entries and
    /// detects a rewritten history; the folder must be missing, empty or from an earlier run
    #[arg(long, value_name = "FOLDER")]
    state_dir: Option<PathBuf>,
    /// Folder with room for a temporary copy of the ledger [default: the system's temporary folder,
    /// or /var/tmp if that is not on a disk]
    #[arg(long, value_name = "FOLDER", conflicts_with = "state_dir")]
    work_dir: Option<PathBuf>,
}

impl ReplayArgs {
    pub(in crate::operations::cli) fn open(&self) -> Result<Verifier, Failure> {
        if let Some(dir) = &self.state_dir {
            return Ok(Verifier::resume(dir)?);
        }
        let Some(parent) = self.work_dir.clone().or_else(ScratchDir::default_parent) else {
            note!("warning: no temporary folder on a disk is writable, so the replay runs in memory; --work-dir names one");
            return Ok(Verifier::in_memory());
        };
        Ok(Verifier::temporary(&parent)?)
    }
}

/// Records the result of a run in the state folder, if there is one, and returns the result.
pub(in crate::operations::cli) fn conclude(mut verifier: Verifier, result: Result<(), Failure>) -> Result<(), Failure> {
    let Err(failure) = result else { return Ok(verifier.accept()?) };
    // An interrupted run keeps its replay, unless its last records turn out to be wrong.
    let is_wrong = failure.code == Code::VerificationFailed || matches!(verifier.flush(), Err(VerifyError::Record { .. }));
    if is_wrong && let Err(error) = verifier.reject() {
        note!("warning: remove `replay` from the state folder: {error}");
    }
    Err(failure)
}

impl From<VerifyError> for Failure {
    fn from(error: VerifyError) -> Self {
        let (code, next) = match &error {
            VerifyError::Record { .. } => (Code::VerificationFailed, "preserve every node's data, and report this"),
            VerifyError::OtherHistory { .. } | VerifyError::EndsEarly { .. } => (Code::VerificationFailed, CHECK_STATE_DIR),
            VerifyError::Local(StorageError::Unusable(_)) => (Code::RefusedForSafety, "pass an empty folder to --state-dir"),
            VerifyError::Local(StorageError::Corrupt { .. }) => (
                Code::Failed,
                "the local replay is damaged: remove `replay` from --state-dir, if any, and run the command again",
            ),
            VerifyError::Local(StorageError::Io { .. }) => {
                (Code::Failed, "pass --work-dir or --state-dir a writable folder with room for 1.5 times the ledger")
            }
        };
        Self::new(code, error.to_string(), next)
    }
}
