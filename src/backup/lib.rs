//! Backups: writing them to a target, verifying them and pruning them.
//!
//! `docs/reference/backup-format.md` describes the format. A target holds one cluster:
//!
//! ```text
//! cluster.json                 the cluster that owns the target
//! heartbeat.json               rewritten by the leader while the cluster runs
//! files/<hash>                 a ledger file, shared by all backups that contain it
//! backups/<id>.json            a manifest; it is written last, and makes the backup exist
//! audit/<first>-<last>-<hash>  audit records that continue the backups
//! verified/<id>.json           the verification record of a backup that passed a replay
//! leases/<number>.json         the serial leases and the restore records
//! pending/<id>.json            the manifest of a backup in progress
//! pruning/<uuid>               the marker of a prune in progress
//! ```

pub mod archive;
pub mod catalog;
pub mod create;
pub mod encryption;
mod files;
pub mod history;
pub mod leases;
pub mod limits;
pub mod location;
pub mod manifest;
mod markers;
pub mod prune;
mod s3;
pub mod schedule;
pub mod target;
pub mod verified;
pub mod verify;
pub mod volume;

use stampede_base::exit::{Code, Failure};

/// Receiver of progress reports. `()` ignores them.
pub trait Observer {
    /// Reports that a step begins. The previous step has then ended.
    fn begin(&self, _step: &'static str, _total: Amount) {}
    fn advance(&self, _by: u64) {}
    /// Reports that the step has ended, and that no other begins yet.
    fn end(&self) {}
    /// Reports something that the operator should know, such as the reason for a wait.
    fn note(&self, _text: &str) {}
}

impl Observer for () {}

#[derive(Debug, Clone, Copy)]
pub enum Amount {
    Bytes(u64),
    Entries(u64),
    /// The step has nothing to count.
    Unknown,
}

/// Builds the error for an object in a target that fails verification.
fn damaged(message: String) -> Failure {
    Failure::new(
        Code::VerificationFailed,
        message,
        "use another backup, and take a new one with `stampede backup create --full`",
    )
}

fn hash_of(bytes: &[u8]) -> String {
    blake3::hash(bytes).to_hex().to_string()
}

fn is_hash(text: &str) -> bool {
    is_hex(text, 2 * blake3::OUT_LEN)
}

fn is_hex(text: &str, digits: usize) -> bool {
    text.len() == digits && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}
