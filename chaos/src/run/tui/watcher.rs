//! Poller that builds the view's [`Model`] from the state of the run.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::Ordering;
use std::time::Duration;

use stampede_chaos_cluster::Cluster;
use stampede_chaos_collect::to_sample;
use stampede_chaos_faults::plan::plan;
use stampede_chaos_history::{FaultEvent, FaultStage, Recorder, wire};
use stampede_chaos_network::{Direction, LinkState, Network};
use stampede_chaos_proto::admin::GetStatusResponse;
use stampede_chaos_scenario::{FaultKind, Mechanism, Scenario};
use stampede_chaos_traffic::Gauges;
use stampede_chaos_util::slowdown;

use super::indicators::{Indicators, Writes};
use super::model::{CURVE_SECONDS, Faults, Model, NodeRow, NodeState, NodeStatus, Traffic};
use crate::at_risk_idr;
use crate::progress::Progress;

/// Phases in which buyers arrive.
const PHASES_WITH_BUYERS: [&str; 2] = ["warm-up", "faults"];
const SECOND: Duration = Duration::from_secs(1);

/// The parts of a run that the view reads.
pub struct RunHandles<'a> {
    pub scenario: &'a Scenario,
    pub seed: u64,
    pub cluster: &'a Cluster,
    pub gauges: &'a Gauges,
    pub recorder: Recorder,
    pub progress: &'a Progress,
}

pub(super) struct Watcher<'a> {
    run: &'a RunHandles<'a>,
    planned: usize,
    required: u32,
    last_status: BTreeMap<u16, NodeStatus>,
    curves: Curves,
    lights: Indicators,
}

impl<'a> Watcher<'a> {
    pub(super) fn new(run: &'a RunHandles<'a>) -> Self {
        let plan = plan(run.scenario, run.seed);
        let planned = plan.all_faults().count();
        // The faults that a condition requires: its required rounds times the faults in a round.
        let rounds =
            |required: u32, round: usize| required * u32::try_from(round).unwrap_or(u32::MAX);
        let by_conditions = plan
            .when
            .iter()
            .map(|when| rounds(when.required, when.rounds.first().map_or(0, Vec::len)));
        let required = run.scenario.required_counts().into_values().chain(by_conditions).sum();
        let lights = Indicators::new(run.scenario.bounds.first_success.get());
        Self {
            run,
            planned,
            required,
            last_status: BTreeMap::new(),
            curves: Curves::default(),
            lights,
        }
    }

    pub(super) async fn poll(&mut self) -> Model {
        let statuses = self.run.cluster.statuses().await;
        let at_ns = self.run.recorder.now_ns();
        let at = Duration::from_nanos(at_ns);
        let links = self.run.cluster.network().map(Network::link_states);
        let on = self.run.recorder.faults().now();
        let nodes = self.rows(&statuses, links.as_ref(), &on);
        let traffic = self.traffic(at);
        let phase = self.run.progress.phase();
        let are_due = PHASES_WITH_BUYERS.contains(&phase)
            && has_healthy_majority(&nodes, links.as_ref(), &on);
        self.lights.observe(
            at,
            statuses.iter().map(|(node, status)| to_sample(*node, status, at_ns)),
            Writes { are_due, acknowledged: traffic.placed + traffic.issued },
        );
        Model {
            title: self.title(),
            phase,
            elapsed: at,
            nodes,
            links,
            faults: Faults {
                on: describe_faults(&on, at),
                landed: self.run.recorder.faults().effective_count(),
                planned: self.planned,
                required: self.required,
            },
            traffic,
            guards: self.guards(at, &statuses),
            lights: self.lights.current(),
        }
    }

    /// The view hides the warning about a busy machine, so the title repeats it.
    fn title(&self) -> String {
        let load = if slowdown::is_busy(slowdown::current()) { ", on a busy machine" } else { "" };
        format!("{}, seed {}{load}", self.run.scenario.name, self.run.seed)
    }

    fn rows(
        &mut self,
        statuses: &[(u16, GetStatusResponse)],
        links: Option<&BTreeMap<Direction, LinkState>>,
        on: &[FaultEvent],
    ) -> Vec<NodeRow> {
        let longest =
            statuses.iter().map(|(_, status)| status.last_log_index).max().unwrap_or_default();
        for (node, status) in statuses {
            self.last_status.insert(*node, node_status(status, longest));
        }
        let row = |node: u16, is_running: bool| {
            let answers = statuses.iter().any(|(id, _)| *id == node);
            let is_paused = on.iter().any(|event| {
                let kind = FaultKind::named(&event.kind).filter(|_| event.node == node);
                kind.is_some_and(|kind| kind.action.mechanism() == Mechanism::Pauses)
            });
            let state = match (is_running, answers) {
                (false, _) => NodeState::Down,
                (true, false) if is_paused => NodeState::Paused,
                (true, false) => NodeState::Silent,
                (true, true) if links.is_some_and(|links| is_isolated(node, links)) => {
                    NodeState::Cut
                }
                (true, true) => NodeState::Up,
            };
            NodeRow { node, state, said: self.last_status.get(&node).copied() }
        };
        self.run.cluster.nodes().iter().map(|node| row(node.id(), node.is_running())).collect()
    }

    fn traffic(&mut self, at: Duration) -> Traffic {
        let gauges = self.run.gauges;
        let issued = gauges.issued.load(Ordering::Relaxed);
        if self.curves.is_due(at) {
            self.curves.add(at, issued, gauges.take_p99_ms());
        }
        Traffic {
            issued_per_s: self.curves.issued_per_s.clone(),
            p99_ms: self.curves.p99_ms.clone(),
            placed: gauges.placed.load(Ordering::Relaxed),
            issued,
            unknown: gauges.unknown_now.load(Ordering::Relaxed),
            shed: gauges.shed.load(Ordering::Relaxed),
        }
    }

    fn guards(&self, at: Duration, statuses: &[(u16, GetStatusResponse)]) -> Vec<String> {
        let guards = &self.run.scenario.guards;
        let mut lines = vec![format!("wall_time {} s of {}", at.as_secs(), guards.wall_time)];
        if let Some(allowed) = guards.money_at_risk {
            let at_risk =
                at_risk_idr(statuses).map_or_else(|| "?".to_owned(), |idr| idr.to_string());
            lines.push(format!("money_at_risk {at_risk} of {} IDR", allowed.above_idr));
        }
        lines
    }
}

/// A value for each of the last seconds.
#[derive(Default)]
struct Curves {
    /// The time of the last sample, and the number of orders issued by then.
    taken: (Duration, u64),
    issued_per_s: VecDeque<u64>,
    p99_ms: VecDeque<Option<u64>>,
}

impl Curves {
    fn is_due(&self, at: Duration) -> bool {
        at.saturating_sub(self.taken.0) >= SECOND
    }

    fn add(&mut self, at: Duration, issued: u64, p99_ms: Option<u64>) {
        let (before, issued_before) = std::mem::replace(&mut self.taken, (at, issued));
        // Divide by the time that really passed, because a late poll covers more than a second.
        let length_ms =
            u64::try_from(at.saturating_sub(before).as_millis()).unwrap_or(u64::MAX).max(1);
        self.issued_per_s.push_back((issued - issued_before) * 1_000 / length_ms);
        self.p99_ms.push_back(p99_ms);
        while self.p99_ms.len() > CURVE_SECONDS {
            self.issued_per_s.pop_front();
            self.p99_ms.pop_front();
        }
    }
}

fn node_status(status: &GetStatusResponse, longest: u64) -> NodeStatus {
    NodeStatus {
        member: status.node_id,
        role: wire::node_role(status.role),
        term: status.term,
        last_log_index: status.last_log_index,
        committed_index: status.committed_index,
        applied_index: status.applied_index,
        snapshot_index: status.snapshot_index,
        behind: longest.saturating_sub(status.applied_index),
    }
}

/// Whether all links from the node, or all links to it, are cut.
fn is_isolated(node: u16, links: &BTreeMap<Direction, LinkState>) -> bool {
    let all_cut = |is_selected: &dyn Fn(&Direction) -> bool| {
        let mut selected = links.iter().filter(|(direction, _)| is_selected(direction)).peekable();
        selected.peek().is_some()
            && selected
                .all(|(_, link_state)| matches!(link_state, LinkState::Cut | LinkState::Reset))
    };
    all_cut(&|(from, _)| *from == node) || all_cut(&|(_, to)| *to == node)
}

/// Whether a majority responds, has no active fault, and has unimpaired links. V14 requires such a
/// majority to make progress.
fn has_healthy_majority(
    nodes: &[NodeRow],
    links: Option<&BTreeMap<Direction, LinkState>>,
    on: &[FaultEvent],
) -> bool {
    let is_healthy = |row: &&NodeRow| {
        row.state == NodeState::Up && on.iter().all(|event| event.node != row.node)
    };
    let healthy: Vec<u16> = nodes.iter().filter(is_healthy).map(|row| row.node).collect();
    let is_within = |(from, to): &Direction| healthy.contains(from) && healthy.contains(to);
    let mut within = links.into_iter().flatten().filter(|(direction, _)| is_within(direction));
    healthy.len() > nodes.len() / 2 && within.all(|(_, link_state)| *link_state == LinkState::Free)
}

/// One line for each fault, with all its targets.
fn describe_faults(on: &[FaultEvent], at: Duration) -> Vec<String> {
    let line = |events: &[FaultEvent]| {
        let first = events.first()?;
        let nodes: Vec<String> = events.iter().map(|event| event.node.to_string()).collect();
        let since = events
            .iter()
            .map(|event| event.at_ns)
            .min()
            .map(Duration::from_nanos)
            .unwrap_or_default();
        let is_effective = events.iter().any(|event| event.stage == FaultStage::Effective);
        let fault = first.fault;
        let name = &first.kind;
        let nodes = nodes.join(", ");
        let length = at.saturating_sub(since).as_secs_f64();
        let state = if is_effective { "effective" } else { "no effect yet" };
        Some(format!("{fault} {name} on {nodes}, {length:.1} s, {state}"))
    };
    on.chunk_by(|a, b| a.fault == b.fault).filter_map(line).collect()
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::NodeRole;

    use super::*;

    fn on(fault: u32, kind: &str, node: u16, stage: FaultStage) -> FaultEvent {
        FaultEvent {
            at_ns: 1_000_000_000,
            fault,
            stage,
            kind: kind.into(),
            node,
            role: NodeRole::Unknown,
            term: 0,
        }
    }

    fn links(cut: &[Direction]) -> BTreeMap<Direction, LinkState> {
        let all = (1..=3)
            .flat_map(|from| (1..=3).map(move |to| (from, to)))
            .filter(|(from, to)| from != to);
        all.map(|one| (one, if cut.contains(&one) { LinkState::Cut } else { LinkState::Free }))
            .collect()
    }

    fn rows(states: [NodeState; 3]) -> Vec<NodeRow> {
        (1..).zip(states).map(|(node, state)| NodeRow { node, state, said: None }).collect()
    }

    #[test]
    fn node_is_isolated_if_cut_in_either_direction() {
        assert!(is_isolated(1, &links(&[(1, 2), (1, 3)])), "it is mute");
        assert!(is_isolated(1, &links(&[(2, 1), (3, 1)])), "it is deaf");
        assert!(!is_isolated(1, &links(&[(1, 2), (3, 1)])));
        assert!(!is_isolated(2, &links(&[(1, 2), (1, 3)])), "the others are not");
    }

    #[test]
    fn healthy_majority_has_no_faults_and_no_cut_links() {
        use NodeState::{Cut, Down, Up};
        assert!(has_healthy_majority(&rows([Up; 3]), None, &[]));
        assert!(has_healthy_majority(&rows([Down, Up, Up]), Some(&links(&[])), &[]));
        assert!(!has_healthy_majority(&rows([Down, Down, Up]), Some(&links(&[])), &[]));
        assert!(has_healthy_majority(&rows([Cut, Up, Up]), Some(&links(&[(1, 2), (1, 3)])), &[]));
        assert!(!has_healthy_majority(&rows([Cut, Up, Up]), Some(&links(&[(2, 3)])), &[]));
        let slow = |node| on(1, "stall-disk-leader", node, FaultStage::Effective);
        assert!(has_healthy_majority(&rows([Up; 3]), None, &[slow(1)]));
        assert!(!has_healthy_majority(&rows([Up; 3]), None, &[slow(1), slow(2)]));
    }

    #[test]
    fn fault_is_listed_once_with_all_targets() {
        let events = [
            on(3, "kill-all", 1, FaultStage::Effective),
            on(3, "kill-all", 2, FaultStage::Injected),
            on(4, "mute-leader", 2, FaultStage::Injected),
        ];
        let lines = describe_faults(&events, Duration::from_millis(2_500));
        assert_eq!(
            lines,
            ["3 kill-all on 1, 2, 1.5 s, effective", "4 mute-leader on 2, 1.5 s, no effect yet"]
        );
    }

    #[test]
    fn late_poll_causes_no_spike_and_history_is_bounded() {
        let mut curves = Curves::default();
        curves.add(Duration::from_secs(1), 100, Some(7));
        assert!(
            !curves.is_due(Duration::from_millis(1_900)) && curves.is_due(Duration::from_secs(2))
        );
        curves.add(Duration::from_secs(3), 300, None);
        assert_eq!(
            (curves.issued_per_s.make_contiguous(), &*curves.p99_ms.make_contiguous()),
            (&mut [100, 100][..], &[Some(7), None][..])
        );
        for second in 4..200 {
            curves.add(Duration::from_secs(second), 300, None);
        }
        assert_eq!(
            (curves.issued_per_s.len(), curves.p99_ms.len()),
            (CURVE_SECONDS, CURVE_SECONDS)
        );
    }
}
