//! Flags that choose where `audit verify` and `check invariants` replay a history.

use std::path::PathBuf;

use clap::Args;
use stampede_base::exit::{Code, Failure};
use stampede_client::note;
use stampede_storage::offline::{ScratchDir, Verifier, VerifyError};

#[derive(Debug, Args)]
pub(crate) struct ReplayArgs {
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
    pub(crate) fn open(&self) -> Result<Verifier, Failure> {
        if let Some(dir) = &self.state_dir {
            return Ok(Verifier::resume(dir)?);
        }
        let Some(parent) = self.work_dir.clone().or_else(ScratchDir::default_parent) else {
            note!(
                "warning: no temporary folder on a disk is writable, so the replay runs in \
                 memory; --work-dir names one"
            );
            return Ok(Verifier::in_memory());
        };
        Ok(Verifier::temporary(&parent)?)
    }
}

/// Records the result of a run in the state folder, if there is one, and returns the result.
pub(crate) fn conclude(mut verifier: Verifier, result: Result<(), Failure>) -> Result<(), Failure> {
    let Err(failure) = result else { return Ok(verifier.accept()?) };
    // A failed run keeps its progress in the state folder, unless a record failed verification. The
    // last records that were read may still be unverified, so `flush` checks them first.
    let is_wrong = failure.code == Code::VerificationFailed
        || matches!(verifier.flush(), Err(VerifyError::Record { .. }));
    if is_wrong && let Err(error) = verifier.reject() {
        note!("warning: remove `replay` from the state folder: {error}");
    }
    Err(failure)
}
