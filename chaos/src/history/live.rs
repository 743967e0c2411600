//! Records of a live drill: where its ledger began, the real ledger's totals, and its retries of
//! earlier drills' requests.

use serde::{Deserialize, Serialize};

use super::observed::LedgerTotals;

/// `live` in `run.json`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LiveFacts {
    /// The id of the run's own ledger.
    pub drill_id: u64,
    /// An index that was applied before the run's first write. The exported log begins with it.
    pub first_index: u64,
    /// The ledger's clock at that index.
    pub ledger_time_ms: i64,
    /// No payment went through a webhook.
    #[serde(default)]
    pub skips_webhooks: bool,
}

/// The totals of the real ledger, as one node reported them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RealTotals {
    pub at_ns: u64,
    pub node: u16,
    pub log_index: u64,
    pub totals: LedgerTotals,
}

/// An earlier drill of the same cluster, whose requests this run sent again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlierRun {
    pub drill_id: u64,
    /// The fingerprint of that drill's first answers, which the drill registered when it ended.
    pub registered: String,
    /// The same fingerprint, computed from the records that are now in that drill's ledger.
    pub found: String,
    pub retried: Vec<Retried>,
}

/// A request, with its first answer and the answer to its retry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retried {
    pub request: String,
    pub first: String,
    pub again: String,
}
