//! Live indicators for the invariants that can be estimated from the nodes' status.
//!
//! A red indicator stays red. It is only a hint: indicators see a few polls a second, whereas the
//! checker has every sample and the log. The rules for a single sample are the checker's.

use std::collections::BTreeMap;
use std::time::Duration;

use stampede_chaos_checks::invariant::Invariant;
use stampede_chaos_checks::replication::{raft, replicas};
use stampede_chaos_history::{NodeRole, StatusSample, Text};

use super::model::{Indicator, IndicatorState};

/// Log indexes whose digests are remembered: about twenty minutes' worth.
const DIGESTS_MAX: usize = 16_384;

/// Input of the V14 indicator.
#[derive(Debug, Clone, Copy)]
pub(super) struct Writes {
    /// Buyers are arriving, and a majority is unaffected by faults.
    pub(super) are_due: bool,
    /// Writes acknowledged since the start of the run.
    pub(super) acknowledged: u64,
}

pub(super) struct Indicators {
    leaders: Leaders,
    digests: Digests,
    money: Money,
    writes: WriteRecovery,
    /// The time and description of each invariant's first violation.
    broken: BTreeMap<Invariant, (Duration, String)>,
}

impl Indicators {
    /// `first_success`: the bound of V14.
    pub(super) fn new(first_success: Duration) -> Self {
        Self {
            leaders: Leaders::default(),
            digests: Digests::default(),
            money: Money::default(),
            writes: WriteRecovery { first_success, ..WriteRecovery::default() },
            broken: BTreeMap::new(),
        }
    }

    pub(super) fn observe(
        &mut self,
        at: Duration,
        samples: impl IntoIterator<Item = StatusSample>,
        writes: Writes,
    ) {
        let mut note = |invariant, seen: Option<String>| {
            if let Some(seen) = seen {
                self.broken.entry(invariant).or_insert((at, seen));
            }
        };

        for sample in samples {
            note(Invariant::RaftSafety, self.leaders.observe(&sample));
            note(Invariant::ReplicasAgree, self.digests.observe(&sample));
            note(Invariant::MoneyBalances, self.money.observe(&sample));
        }
        note(Invariant::Recovery, self.writes.observe(at, writes));
    }

    pub(super) fn current(&self) -> Vec<Indicator> {
        let light = |invariant: Invariant, what, so_far| {
            let broken = self
                .broken
                .get(&invariant)
                .map(|(at, seen)| IndicatorState::Broken { at: *at, seen: seen.clone() });
            Indicator { invariant: invariant.id(), what, shows: broken.unwrap_or(so_far) }
        };
        vec![
            light(Invariant::RaftSafety, "one leader per term", self.leaders.state()),
            light(Invariant::ReplicasAgree, "same digest at same index", self.digests.state()),
            light(Invariant::MoneyBalances, "money adds up", self.money.state()),
            light(Invariant::Recovery, "writes resume in time", self.writes.state()),
        ]
    }
}

/// The indicator of V16, which watches terms and leaders.
#[derive(Default)]
struct Leaders {
    leader_by_term: BTreeMap<u64, u64>,
    /// The last term of each member id. A node that lost its disk rejoins under a new id.
    terms: BTreeMap<u64, u64>,
}

impl Leaders {
    fn observe(&mut self, sample: &StatusSample) -> Option<String> {
        let StatusSample { node, term, .. } = *sample;
        // Skip an uninitialised node. It has no term, possibly because its disk was wiped.
        if sample.role == NodeRole::Uninitialized {
            return None;
        }
        let before = self.terms.insert(sample.member(), term).unwrap_or_default();
        if term < before {
            return Some(format!("node {node} went back from term {before} to {term}"));
        }
        if let Some(order) = raft::misordered_indexes(sample) {
            return Some(format!(
                "node {node}: purged, snapshot, applied, committed, last are out of order: \
                 {order:?}"
            ));
        }

        let leader = raft::named_leader(sample)?;
        let first = *self.leader_by_term.entry(term).or_insert(leader);
        (first != leader).then(|| format!("term {term} has leaders {first} and {leader}"))
    }

    fn state(&self) -> IndicatorState {
        match self.leader_by_term.len() {
            0 => IndicatorState::Nothing("no leader yet".to_owned()),
            terms => IndicatorState::Held(format!("terms with a leader: {terms}")),
        }
    }
}

/// The indicator of V13, which compares the nodes' state digests.
#[derive(Default)]
struct Digests {
    first: BTreeMap<u64, (u16, Text)>,
    compared: u64,
}

impl Digests {
    fn observe(&mut self, sample: &StatusSample) -> Option<String> {
        let StatusSample { node, applied_index: index, digest, .. } = sample;
        if !replicas::is_comparable(*index, digest) {
            return None;
        }
        if self.first.len() > DIGESTS_MAX {
            self.first.pop_first();
        }

        let (other, expected) = self.first.entry(*index).or_insert_with(|| (*node, digest.clone()));
        self.compared += u64::from(other != node);
        (expected != digest).then(|| format!("nodes {other} and {node} differ at index {index}"))
    }

    fn state(&self) -> IndicatorState {
        match self.compared {
            0 => IndicatorState::Nothing("no two nodes seen at the same index yet".to_owned()),
            compared => IndicatorState::Held(format!("digests compared: {compared}")),
        }
    }
}

/// The indicator of V6, which checks the ledger's totals of money.
#[derive(Default)]
struct Money {
    sums: u64,
}

impl Money {
    fn observe(&mut self, sample: &StatusSample) -> Option<String> {
        let StatusSample { node, applied_index: index, totals, .. } = *sample;
        let missing_idr = totals?.unaccounted_idr();
        self.sums += 1;
        (missing_idr != 0)
            .then(|| format!("node {node} at index {index}: {missing_idr} IDR unaccounted for"))
    }

    fn state(&self) -> IndicatorState {
        match self.sums {
            0 => IndicatorState::Nothing("no totals yet".to_owned()),
            sums => IndicatorState::Held(format!("totals checked: {sums}")),
        }
    }
}

/// The first half of V14: once a majority is healthy, a write is acknowledged within the bound.
#[derive(Default)]
struct WriteRecovery {
    first_success: Duration,
    acknowledged: u64,
    /// Start of the wait: the last acknowledgement, or the time at which a majority became healthy.
    due_since: Option<Duration>,
    waited: Duration,
}

impl WriteRecovery {
    fn observe(&mut self, at: Duration, writes: Writes) -> Option<String> {
        let has_new_write =
            writes.acknowledged != std::mem::replace(&mut self.acknowledged, writes.acknowledged);
        if !writes.are_due {
            self.due_since = None;
            return None;
        }
        let since = if has_new_write { at } else { self.due_since.unwrap_or(at) };
        self.due_since = Some(since);
        self.waited = at.saturating_sub(since);
        // The bound is inclusive.
        (self.waited > self.first_success).then(|| {
            let allowed = humantime::format_duration(self.first_success);
            format!("a healthy majority acknowledged no write for more than {allowed}")
        })
    }

    fn state(&self) -> IndicatorState {
        match self.due_since {
            None => IndicatorState::Nothing("no traffic, or no healthy majority".to_owned()),
            Some(_) => IndicatorState::Held(format!(
                "last write acknowledged {:.1} s ago",
                self.waited.as_secs_f64()
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_collect::to_sample;
    use stampede_chaos_proto::admin::{GetStatusResponse, NodeRole, Totals};

    use super::*;

    const NO_WRITES: Writes = Writes { are_due: false, acknowledged: 0 };

    fn at(s: u64) -> Duration {
        Duration::from_secs(s)
    }

    fn indicator_state<'a>(lights: &'a [Indicator], invariant: &str) -> &'a IndicatorState {
        &lights.iter().find(|light| light.invariant == invariant).unwrap().shows
    }

    /// The state of one indicator after polls that are a second apart.
    fn after(invariant: &str, looks: &[Vec<(u16, GetStatusResponse)>]) -> IndicatorState {
        let mut lights = Indicators::new(at(5));
        for (second, statuses) in (0..).zip(looks) {
            let samples = statuses.iter().map(|(node, status)| to_sample(*node, status, 0));
            lights.observe(at(second), samples, NO_WRITES);
        }
        indicator_state(&lights.current(), invariant).clone()
    }

    fn broken(at_s: u64, seen: &str) -> IndicatorState {
        IndicatorState::Broken { at: at(at_s), seen: seen.to_owned() }
    }

    fn status(node_id: u64, term: u64, role: NodeRole) -> GetStatusResponse {
        GetStatusResponse { node_id, term, role: role.into(), ..GetStatusResponse::default() }
    }

    #[test]
    fn indicators_start_grey() {
        let lights = Indicators::new(at(5)).current();
        assert!(
            lights.iter().all(|light| matches!(light.shows, IndicatorState::Nothing(_))),
            "{lights:?}"
        );
    }

    #[test]
    fn raft_safety_violations_turn_red() {
        let leads = |node: u16, term| (node, status(node.into(), term, NodeRole::Leader));
        let follows = |term, leader_id| GetStatusResponse {
            leader_id,
            ..status(3, term, NodeRole::Unspecified)
        };
        let candidate = GetStatusResponse { role: NodeRole::Candidate.into(), ..follows(3, 9) };
        assert!(matches!(
            after("V16", &[vec![leads(1, 3), leads(2, 4), (3, candidate)]]),
            IndicatorState::Held(_)
        ));
        let two = broken(1, "term 3 has leaders 1 and 2");
        assert_eq!(
            after("V16", &[vec![leads(1, 3)], vec![leads(2, 3)], vec![leads(3, 4)]]),
            two,
            "and it stays"
        );
        assert_eq!(
            after("V16", &[vec![leads(1, 3)], vec![(3, follows(3, 2))]]),
            two,
            "also as another says"
        );
        let back = broken(1, "node 1 went back from term 3 to 2");
        assert_eq!(after("V16", &[vec![leads(1, 3)], vec![leads(1, 2)]]), back);
        let ahead = GetStatusResponse {
            applied_index: 2,
            committed_index: 1,
            last_log_index: 2,
            ..leads(1, 1).1
        };
        assert!(matches!(after("V16", &[vec![(1, ahead)]]), IndicatorState::Broken { .. }));
    }

    #[test]
    fn wiped_node_with_new_id_is_not_red() {
        let says = |node_id, term, role| vec![(3, status(node_id, term, role))];
        let was = says(3, 5, NodeRole::Leader);
        let waits = says(3, 0, NodeRole::Uninitialized);
        let held =
            [was.clone(), waits, says(4, 1, NodeRole::Learner), says(4, 6, NodeRole::Leader)];
        assert!(matches!(after("V16", &held), IndicatorState::Held(_)));
        assert!(matches!(
            after("V16", &[was, says(3, 4, NodeRole::Follower)]),
            IndicatorState::Broken { .. }
        ));
    }

    #[test]
    fn different_digests_at_one_index_turn_red() {
        let has = |applied_index, digest: &str| GetStatusResponse {
            applied_index,
            digest: digest.to_owned(),
            ..GetStatusResponse::default()
        };
        assert!(matches!(
            after("V13", &[vec![(1, has(7, "a")), (2, has(8, "b")), (3, has(0, ""))]]),
            IndicatorState::Nothing(_)
        ));
        assert!(matches!(
            after("V13", &[vec![(1, has(7, "a"))], vec![(2, has(7, "a"))]]),
            IndicatorState::Held(_)
        ));
        let differ = broken(1, "nodes 1 and 2 differ at index 7");
        assert_eq!(after("V13", &[vec![(1, has(7, "a"))], vec![(2, has(7, "b"))]]), differ);
    }

    #[test]
    fn unaccounted_money_turns_red() {
        let sums = |received_idr| GetStatusResponse {
            totals: Some(Totals {
                received_idr,
                issued_value_idr: 60,
                held_idr: 5,
                refund_due_idr: 15,
                refunded_idr: 20,
                ..Totals::default()
            }),
            ..GetStatusResponse::default()
        };
        assert!(matches!(after("V6", &[vec![(1, sums(100))]]), IndicatorState::Held(_)));
        assert_eq!(
            after("V6", &[vec![(1, sums(101))]]),
            broken(0, "node 1 at index 0: 1 IDR unaccounted for")
        );
    }

    /// The state of the V14 indicator after some polls. Each poll has its time in seconds, whether
    /// writes are due, and the number of acknowledged writes.
    fn writes(looks: &[(u64, bool, u64)]) -> IndicatorState {
        let mut lights = Indicators::new(at(5));
        for &(second, are_due, acknowledged) in looks {
            lights.observe(at(second), [], Writes { are_due, acknowledged });
        }
        indicator_state(&lights.current(), "V14").clone()
    }

    #[test]
    fn stalled_healthy_majority_turns_red() {
        let held = |looks: &[_]| matches!(writes(looks), IndicatorState::Held(_));
        assert!(held(&[(0, true, 0), (5, true, 0)]), "at the bound is in time");
        assert!(
            matches!(writes(&[(0, true, 0), (6, true, 0)]), IndicatorState::Broken { at, .. } if at.as_secs() == 6)
        );
        assert!(held(&[(0, true, 0), (4, true, 1), (9, true, 1)]), "from the last acknowledgement");
        assert!(
            held(&[(0, true, 0), (4, false, 0), (60, true, 0)]),
            "not counted while no majority can work"
        );
        assert!(matches!(writes(&[(0, true, 0), (60, false, 0)]), IndicatorState::Nothing(_)));
    }
}
