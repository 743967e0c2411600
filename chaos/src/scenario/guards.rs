//! The `[guards]` table: limits that stop a run early.

use serde::{Deserialize, Serialize};

use super::{Share, Size, Span};

/// The run is stopped and healed when one of these is reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Guards {
    /// The longest time that the run may take, not counting the checker's time.
    pub wall_time: Span,
    /// The largest size of the run's folder.
    pub disk: Size,
    /// The longest time without a response from any node, unless the tool has stopped them all.
    pub no_contact: Option<Span>,
    /// The run stops if the next fault would leave fewer nodes than a majority plus this many. On a
    /// live cluster, the default is 0.
    pub quorum_margin: Option<u16>,
    pub money_at_risk: Option<MoneyAtRisk>,
    /// This guard is on by default on a live cluster.
    pub real_traffic: Option<RealTraffic>,
}

/// Real calls that fail or are slow, according to the nodes' metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct RealTraffic {
    /// The share of customers' calls that may fail or be slow.
    pub failing: Share,
    /// How long the share of such calls must stay above `failing`.
    pub lasts: Span,
}

impl Default for RealTraffic {
    /// The default duration is long enough for an election, and for clients to leave a node that is
    /// cut off.
    fn default() -> Self {
        Self { failing: Share::from_percent(20), lasts: Span::from_millis(10_000) }
    }
}

/// Money that was received but neither issued as stamps nor refunded, according to the totals that
/// the nodes report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct MoneyAtRisk {
    /// The most money that may be at risk.
    pub above_idr: u64,
    /// How long the money at risk must stay above `above_idr`.
    pub lasts: Span,
}

impl Default for Guards {
    fn default() -> Self {
        Self {
            wall_time: Span::from_millis(10 * 60 * 1_000),
            disk: Size::try_from("8GiB".to_owned()).expect("the default size is valid"),
            no_contact: None,
            quorum_margin: None,
            money_at_risk: None,
            real_traffic: None,
        }
    }
}

impl Guards {
    /// How many of `nodes` each fault must leave, or `None` if there is no such guard.
    #[must_use]
    pub fn nodes_left_min(&self, nodes: u16) -> Option<u16> {
        self.quorum_margin.map(|margin| nodes / 2 + 1 + margin)
    }
}
