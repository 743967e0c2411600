//! Crash points: named steps in a node's code at which a drill can abort it.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use stampede_chaos_history::former_faults::FORMER_FAULTS;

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
        if let Some(name) = Self::ALL.into_iter().find(|name| *name == text) {
            return Ok(Self(name));
        }

        let former = FORMER_FAULTS.into_iter().filter(|(.., point)| *point == Some(&text));
        let faults: Vec<&str> = former.map(|(name, ..)| name).collect();
        let advice = if faults.is_empty() {
            format!("expected one of {}", Self::ALL.join(", "))
        } else {
            format!("remove it, and set kind to {}", faults.join(" or "))
        };
        Err(D::Error::custom(format!("{text:?} is not a crash point; {advice}")))
    }
}
