//! The `[disaster]` table: the loss of the whole cluster, and how the operator goes on from it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Not;

use serde::{Deserialize, Serialize};
use stampede_chaos_history::restore::Complication;

use super::Span;

/// Unlike a fault, a disaster cannot be undone: a new cluster replaces the old one.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Disaster {
    pub kind: DisasterKind,
    /// The time from the start of the fault phase. The disaster is delayed until the last fault is
    /// undone.
    pub at: Span,
    /// The length of the period whose writes are lost. The cluster acknowledges these writes, but
    /// they do not reach the backup or the surviving nodes.
    pub lag: Span,
    /// Series for which the operator proves a floor. Without serial leases, all others are retired.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub floors: BTreeSet<String>,
    /// Maps a retired series to the code of the new series from which its buyers then order.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub successors: BTreeMap<String, String>,
    /// The new cluster holds traffic until the portals have handed in their first receipts.
    #[serde(skip_serializing_if = "Not::not")]
    pub hold: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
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

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum DisasterKind {
    /// Every disk is lost, and the cluster is restored from a backup and its archive.
    LoseAll,
    /// The disks of a majority are lost, and the cluster is recovered from the others.
    LoseMajority,
}

impl DisasterKind {
    /// Its name in scenarios, and as a fault in the history.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::LoseAll => "lose-all",
            Self::LoseMajority => "lose-majority",
        }
    }
}
