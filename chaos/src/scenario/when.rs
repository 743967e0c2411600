//! Conditional faults, `[[faults.when]]`, which fire on a cluster state instead of at a time.
//!
//! The state comes from the leader's `GetStatus`, so a fault can aim for the worst moment: while
//! orders await payment, or while a replica needs a snapshot.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use stampede_chaos_proto::admin::{GetStatusResponse, Member};
use strum::Display;

use super::{CrashPoint, FaultKind, Lasts, Limit, Packets, Parameters, Span};

/// A condition, and the faults that fire when it is true. They may overlap with each other, but
/// never with those of another condition.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct FaultsWhen {
    /// The maximum number of times that the condition fires.
    pub times: u32,
    /// The number of firings in which all the faults must take effect. With fewer, the run is
    /// inconclusive.
    #[serde(default = "once")]
    pub required: u32,
    /// The latest time at which the condition may fire, from the start of the phase. The default is
    /// the last moment that leaves time to undo the faults.
    pub within: Option<Span>,
    /// Shortest time since the last fault was undone.
    #[serde(default)]
    pub apart: Span,
    /// A threshold for one or more measures. All must be reached at once.
    pub state: State,
    /// In the order in which they fire.
    pub faults: Vec<FaultWhen>,
}

const fn once() -> u32 {
    1
}

impl FaultsWhen {
    /// Planned time from the firing until the last fault is undone.
    #[must_use]
    pub fn length(&self) -> Span {
        let ends = self
            .fire_after()
            .zip(&self.faults)
            .map(|(at, fault)| at.get() + fault.lasts().max.get());
        ends.max().unwrap_or_default().into()
    }

    /// When each of its faults fires, from the moment at which the condition became true.
    pub fn fire_after(&self) -> impl Iterator<Item = Span> {
        self.faults.iter().scan(Span::default(), |at, fault| {
            *at = (at.get() + fault.after.get()).into();
            Some(*at)
        })
    }

    /// Keeps the faults that `is_kept` accepts with their index, each at its original time.
    pub fn retain(&mut self, is_kept: impl Fn(usize, &FaultWhen) -> bool) {
        let mut before = Span::default();
        let timed = self.fire_after().zip(&self.faults).enumerate();
        let kept = timed.filter(|(index, (_, fault))| is_kept(*index, fault));
        let moved = kept.map(|(_, (at, fault))| {
            let after = at.get().saturating_sub(before.get()).into();
            before = at;
            FaultWhen { after, ..*fault }
        });
        self.faults = moved.collect();
    }

    /// The last moment of the phase at which the condition may fire.
    #[must_use]
    pub fn fires_within(&self, phase: Span) -> Span {
        self.within.unwrap_or_else(|| phase.get().saturating_sub(self.length().get()).into())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct FaultWhen {
    /// The kind of fault.
    pub kind: FaultKind,
    /// Time since the previous fault in the list fired.
    #[serde(default)]
    pub after: Span,
    /// The time until the fault is undone: one value, or a range such as `"1s..3s"`.
    pub lasts: Option<Lasts>,
    /// See [`Parameters::delay`].
    pub delay: Option<Span>,
    /// See [`Parameters::packets`].
    pub packets: Option<Packets>,
    /// See [`Parameters::offset`].
    pub offset: Option<Span>,
    /// See [`Parameters::point`].
    pub point: Option<CrashPoint>,
    /// See [`Parameters::limit`].
    pub limit: Option<Limit>,
}

impl FaultWhen {
    #[must_use]
    pub fn lasts(&self) -> Lasts {
        self.lasts.unwrap_or_default()
    }

    #[must_use]
    pub const fn parameters(&self) -> Parameters {
        let Self { delay, packets, offset, point, limit, .. } = *self;
        Parameters { delay, packets, offset, point, limit }
    }
}

/// Thresholds that must all be reached at once.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(transparent)]
pub struct State(pub BTreeMap<Measure, Threshold>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Threshold {
    /// The value that the measure must reach.
    pub at_least: u64,
    /// After firing, the condition waits until the measure has dropped below this value before it
    /// can fire again. If no value is set, the condition can fire repeatedly while the measure
    /// stays high.
    pub again_below: Option<u64>,
}

/// A value from the leader's status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize, Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Measure {
    /// Orders that await payment.
    OrdersAwaitingPayment,
    /// Entries that the slowest voter lacks.
    EntriesBehind,
    /// Members that lack entries which the leader has purged, and so need a snapshot.
    MembersNeedSnapshot,
}

impl Measure {
    #[must_use]
    pub fn of(self, leader: &GetStatusResponse) -> u64 {
        // A new leader knows nothing about a member that has not responded yet.
        let others = || {
            leader
                .members
                .iter()
                .filter(|member| member.node_id != leader.node_id && member.matched_index > 0)
        };
        match self {
            Self::OrdersAwaitingPayment => {
                leader.totals.unwrap_or_default().orders_awaiting_payment
            }
            Self::EntriesBehind => {
                let lacks =
                    |member: &Member| leader.last_log_index.saturating_sub(member.matched_index);
                others().filter(|member| member.voter).map(lacks).max().unwrap_or_default()
            }
            Self::MembersNeedSnapshot => others()
                .filter(|member| member.matched_index < leader.purged_index)
                .map(|_| 1)
                .sum(),
        }
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, (measure, threshold)) in self.0.iter().enumerate() {
            let and = if at > 0 { " and " } else { "" };
            write!(f, "{and}{measure} >= {}", threshold.at_least)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_proto::admin::Totals;

    use super::*;

    #[test]
    fn measures_come_from_leader_status() {
        let member = |node_id, matched_index, voter| Member {
            node_id,
            matched_index,
            voter,
            ..Member::default()
        };
        let leader = GetStatusResponse {
            node_id: 1,
            last_log_index: 1_000,
            purged_index: 850,
            // Node 2 lacks purged entries, node 4 is a learner, and node 5 has not responded yet.
            members: vec![
                member(1, 1_000, true),
                member(2, 840, true),
                member(3, 980, true),
                member(4, 10, false),
                member(5, 0, true),
            ],
            totals: Some(Totals { orders_awaiting_payment: 50, ..Totals::default() }),
            ..GetStatusResponse::default()
        };
        for (measure, expected) in [
            (Measure::OrdersAwaitingPayment, 50),
            (Measure::EntriesBehind, 160),
            (Measure::MembersNeedSnapshot, 2),
        ] {
            assert_eq!(measure.of(&leader), expected, "{measure}");
            assert_eq!(
                toml::Value::try_from(measure).unwrap().as_str(),
                Some(measure.to_string().as_str()),
                "as scenarios write it"
            );
        }
    }

    #[test]
    fn faults_fire_in_sequence_and_last_until_all_are_undone() {
        let when: FaultsWhen = toml::from_str(
            "times = 1
            state = {}
            faults = [
                { kind = 'pause-leader', lasts = '1s..2s' },
                { kind = 'mute-leader', after = '300ms', lasts = '100ms' },
                { kind = 'kill-leader', after = '300ms', lasts = '500ms' },
            ]",
        )
        .unwrap();

        assert_eq!(when.fire_after().map(Span::ms).collect::<Vec<_>>(), [0, 300, 600]);
        assert_eq!(when.length().ms(), 2_000);
        assert_eq!(when.fires_within(Span::from_millis(9_000)).ms(), 7_000);
    }
}
