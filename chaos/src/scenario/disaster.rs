//! The `[disaster]` table: the loss of the whole cluster, and how the operator goes on from it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Not;

use serde::{Deserialize, Serialize};
use stampede_chaos_history::restore::Complication;
use strum::IntoStaticStr;

use super::Span;

/// Unlike a fault, a disaster cannot be undone: a new cluster replaces the old one.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Disaster {
    /// `lose-all` wipes every disk, and restores a backup. `lose-majority` wipes the disks of a
    /// majority, and recovers from the remaining nodes, which had fallen behind.
    pub kind: DisasterKind,
    /// The time from the start of the fault phase. The disaster is delayed until the last fault is
    /// undone.
    pub at: Span,
    /// The length of the period whose writes are lost. The cluster acknowledges these writes, but
    /// they do not reach the backup or the surviving nodes.
    pub lag: Span,
    /// The series that go on selling from a floor, such as `["EM1"]`. Without serial leases, the
    /// restore retires all other series.
    pub floors: BTreeSet<String>,
    /// The new series to which a retired series' buyers turn, such as `{ EM1 = "EN1" }`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub successors: BTreeMap<String, String>,
    /// If `true`, the tool restores with `--hold`: the new cluster holds traffic until the portals
    /// have handed in their first receipts.
    #[serde(skip_serializing_if = "Not::not")]
    pub hold: bool,
    /// Adds a third cluster with the same history: `old-cluster-alive`, `earlier-restore` or
    /// `reverted-disks`. It needs `lose-all`, and `earlier-restore` needs serial leases.
    pub complication: Option<Complication>,
}

impl Default for Disaster {
    fn default() -> Self {
        Self {
            kind: DisasterKind::LoseAll,
            at: Span::from_millis(4_000),
            lag: Span::from_millis(3_000),
            floors: BTreeSet::new(),
            successors: BTreeMap::new(),
            hold: false,
            complication: None,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(const_into_str)]
pub enum DisasterKind {
    /// Every disk is lost, and the cluster is restored from a backup and its archive.
    #[strum(serialize = "lose-all")]
    LoseAll,
    /// The disks of a majority are lost, and the cluster is recovered from the others.
    #[strum(serialize = "lose-majority")]
    LoseMajority,
}

impl DisasterKind {
    /// Its name in scenarios, and as a fault in the history.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.into_str()
    }
}
