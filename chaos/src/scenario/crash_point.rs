//! Values of a fault's `point`: the crash points, which are named steps in a node's code at which a
//! drill can abort it, and the places at which a firewall can drop packets.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

/// A crash point, by the name that the node uses: `"log.append.before_done"`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct CrashPoint(&'static str);

impl CrashPoint {
    /// The crash points that a running node can reach.
    pub const ALL: [&str; 17] = [
        "log.append.before_write",
        "log.append.before_done",
        "log.purge.before_write",
        "log.purge.before_done",
        "ledger.apply.before_write",
        "ledger.apply.before_answer",
        "ledger.flush.before_ingest",
        "ledger.flush.after_ingest",
        "snapshot.build.before_manifest",
        "snapshot.build.before_rename",
        "snapshot.build.after_rename",
        "snapshot.remove.after_rename",
        "snapshot.receive.before_finish",
        "snapshot.install.after_verify",
        "snapshot.install.before_switch",
        "snapshot.install.after_switch",
        "snapshot.install.after_adopt",
    ];

    /// A node reaches this crash point only in the middle of a membership change.
    pub(crate) const JOINT: &str = "ledger.apply.joint";
    /// The point at which a firewall drops every packet, as if the machine were dead.
    pub const MACHINE: &str = "machine";
    pub(crate) const ALL_PORTS: &str = "listen";
    pub(crate) const PEER_PORT: &str = "listen.peer";
    /// The points that a firewall can block.
    pub(crate) const FIREWALL: [&str; 3] = [Self::ALL_PORTS, Self::PEER_PORT, Self::MACHINE];

    pub const fn named(name: &'static str) -> Self {
        Self(name)
    }

    #[must_use]
    pub const fn name(self) -> &'static str {
        self.0
    }

    /// Whether a node reaches this point when it builds a snapshot. That includes the ledger flush
    /// before the snapshot and the log purge after it.
    #[must_use]
    pub fn is_of_snapshots(self) -> bool {
        ["ledger.flush", "snapshot.build", "snapshot.remove", "log.purge"]
            .iter()
            .any(|step| self.0.starts_with(step))
    }
}

/// Not derived, because a derived implementation would borrow the name from its input.
impl<'de> Deserialize<'de> for CrashPoint {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let names = [&Self::ALL[..], &[Self::JOINT], &Self::FIREWALL].concat();
        let known = names.iter().copied().find(|name| *name == text);
        let unknown = || {
            D::Error::custom(format!(
                "{text:?} is not a crash point; expected one of {}",
                names.join(", ")
            ))
        };
        known.map(Self).ok_or_else(unknown)
    }
}
