//! Disaster recovery: a new cluster from a backup, or from the survivors of a lost majority.
//!
//! Both commands take the same steps:
//!
//! 1. The kept history goes into the data directory of one new node (`rebuild`).
//! 2. Every other record that can be reached becomes `evidence`, which the `inquiry` collects from
//!    targets, survivors, lease logs and earlier restores.
//! 3. The evidence decides the gaps and the terms of the recovery (`loss`).
//! 4. A restore record is written to each target. Only then does the directory become usable.
//!
//! `docs/operate/disaster-recovery.md` has the procedure.

pub mod compare;
mod discarded;
pub mod events;
mod evidence;
pub mod floors;
pub mod from_backup;
mod inquiry;
mod kept_log;
mod limits;
mod loss;
mod node_keys;
mod old_members;
mod planted;
mod rebuild;
mod survivor_restores;
pub mod survivors;
mod target_history;
pub mod trail;
mod transfers;

use std::collections::BTreeMap;
use std::path::PathBuf;

pub use loss::Loss;
pub use rebuild::booking_time;
use stampede_backup::encryption::Identities;
use stampede_backup::location::Location;
use stampede_base::exit::{Code, Failure};
use stampede_config::{Config, serial_key};
use stampede_domain::SeriesCode;
use stampede_domain::serial_keys::KeyRing;
use stampede_storage::StorageError;
use stampede_storage::proto::MemberNode;

use self::floors::Statements;
use self::old_members::MemberProbe;

/// For each series that is not to be retired, the first number to issue.
pub type Floors = BTreeMap<SeriesCode, u64>;

/// A callback that asks the operator to accept the loss. It returns whether the new cluster holds
/// traffic. An error cancels the restore.
pub type Confirmation = Box<dyn Fn(&Loss) -> Result<bool, Failure>>;

/// The operator's choices, which both commands share.
#[derive(Default)]
pub struct Options {
    pub floors: Floors,
    /// The statements from which to compute the floors instead. A plan does not use them.
    pub statements: Option<Statements>,
    pub is_rehearsal: bool,
    /// Earlier restores whose clusters never ran.
    pub unused_restores: Vec<String>,
    /// The old cluster may have sold above the ceilings in its targets.
    pub distrusts_leases: bool,
    /// Called before any restore record is written. A rehearsal does not call it.
    pub confirmation: Option<Confirmation>,
    /// The file that lists the discarded records. By default it is in the new data directory.
    pub discarded_file: Option<PathBuf>,
    pub identities: Identities,
}

/// The node of the new cluster whose data directory is written.
pub struct NewNode {
    node_id: u64,
    data_dir: PathBuf,
    cluster_name: String,
    members: Vec<MemberNode>,
    keys: KeyRing,
    backup_target: Option<Location>,
    /// The size of the new cluster's first lease, or `None` if serial leases are off.
    lease_stamps: Option<u64>,
    probe: MemberProbe,
}

impl NewNode {
    /// # Errors
    /// The configuration is not that of a listed member, or a serial key cannot be read.
    pub fn of(config: &Config) -> Result<Self, Failure> {
        let mut members = stampede_config::members(config);
        if members.iter().all(|member| member.node_id != config.node.id) {
            let next = "list all nodes of the new cluster in cluster.members, and set node.id to \
                        one of them";
            return Err(Failure::new(
                Code::Configuration,
                "node.id is not the id of a member in cluster.members",
                next,
            ));
        }
        members.sort_by_key(|member| member.node_id);
        Ok(Self {
            node_id: config.node.id,
            data_dir: config.node.data_dir.clone(),
            cluster_name: config.cluster.name.clone(),
            members,
            keys: serial_key::read_keys(config)?,
            // The configuration is validated, so parsing fails only if no target is set.
            backup_target: config.backup.target.parse().ok(),
            lease_stamps: config.backup.serial_leases.then_some(config.backup.lease_stamps_min),
            probe: MemberProbe::from_config(config),
        })
    }

    /// Checks that the node holds the serial keys with the `needed` check values.
    fn check_keys(
        &self,
        needed: impl Iterator<Item = String>,
        source: &str,
    ) -> Result<(), Failure> {
        let held: Vec<_> = self.keys.checks().iter().map(hex::encode).collect();
        let missing: Vec<_> = needed.filter(|check| !held.contains(check)).collect();
        if missing.is_empty() {
            return Ok(());
        }
        let message =
            format!("this node does not hold the serial key {} of {source}", missing.join(", "));
        let next = "name all keys of the old cluster in serials.key_file and \
                    serials.more_key_files: no code verifies without its key";
        Err(Failure::new(Code::VerificationFailed, message, next))
    }
}

/// A finished restore.
#[derive(Debug, Clone)]
pub struct Restored {
    pub cluster_id: String,
    pub restored_at_index: u64,
    pub loss: Loss,
}

/// Converts an error of a stopped node's directory.
#[must_use]
pub fn source_failure(error: &StorageError) -> Failure {
    let (code, next) = match error {
        StorageError::Io { .. } => (
            Code::Failed,
            "check the disk and the directory's permissions, then run the command again",
        ),
        StorageError::Corrupt { .. } => {
            (Code::VerificationFailed, "use another node's data directory, or a backup")
        }
        StorageError::Unusable(_) => {
            (Code::RefusedForSafety, "stop the node, and pass its `node.data_dir`")
        }
    };
    Failure::new(code, error.to_string(), next)
}
