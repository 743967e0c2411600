//! The fault plan, which is drawn from the seed before the run and stored with it.
//!
//! It has no targets, because the leader is known only when a fault fires. Conditional faults get
//! their numbers here, but no times.

use std::iter::repeat;
use std::time::Duration;

use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use stampede_chaos_history::RequiredFault;
use stampede_chaos_network::Impairment;
use stampede_chaos_scenario::{
    ActionKind, Fault, FaultKind, FaultTarget, FaultsWhen, Lasts, Packets, Parameters,
    RandomFaults, Scenario, Span, State,
};

/// A separate random stream, so that faults and buyers draw independently.
const FAULTS_STREAM: u64 = u64::MAX;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// In time order.
    pub faults: Vec<PlannedFault>,
    /// In the order of the scenario. They are not read back, because an earlier release may have
    /// had other measures.
    #[serde(skip_deserializing)]
    pub when: Vec<PlannedWhen>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedFault {
    /// Counts from 1: first the timed faults in time order, then those of each condition.
    pub number: u32,
    #[serde(flatten)]
    pub fault: Fault,
    /// Time from the start of the fault phase, or from when its condition became true. It fires
    /// later if the previous fault is not yet healed.
    pub at_ms: u64,
    /// Duration of the fault, from when it takes effect until it is undone. For a pause or a
    /// partition, the duration counts from when the fault fires.
    pub lasts_ms: u64,
    /// Selects among the possible targets, files or moments, modulo their number.
    pub choice: u32,
    /// The number of the fault during which this fault fires. The targets of both are chosen when
    /// the earlier fault fires. With `None`, this fault waits until all earlier faults are undone.
    #[serde(default)]
    pub beside: Option<u32>,
}

/// The faults of one condition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PlannedWhen {
    pub state: State,
    /// Rounds that must take effect.
    pub required: u32,
    /// Latest firing, from the start of the fault phase.
    pub within_ms: u64,
    /// Shortest time since the last fault was undone.
    pub apart_ms: u64,
    /// The faults of each possible firing.
    pub rounds: Vec<Vec<PlannedFault>>,
}

#[must_use]
pub fn plan(scenario: &Scenario, seed: u64) -> Plan {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(FAULTS_STREAM);
    let mut kinds: Vec<_> = scenario
        .faults
        .random
        .iter()
        .flat_map(|faults| (0..faults.count).map(move |_| faults))
        .collect();
    kinds.shuffle(&mut rng);
    let (beside, alone): (Vec<_>, Vec<_>) = kinds.into_iter().partition(|faults| faults.beside);

    // Random faults follow a surge, so that no slow restart delays a fault that is set for its
    // peak.
    let from_ms = scenario.surge.map_or(0, |surge| surge.drained_by().ms());
    let phase_ms = scenario.phases.faults.ms().saturating_sub(from_ms);
    let slot_ms = phase_ms / u64::try_from(alone.len()).unwrap_or(u64::MAX).max(1);
    let mut drawn: Vec<DrawnFault> = Vec::new();
    for (slot, faults) in (0_u64..).zip(alone) {
        // A fault fires in the first half of its slot, so that even the last fault has time to heal
        // within the phase.
        let at_ms = from_ms + slot * slot_ms + rng.random_range(0..=slot_ms / 2);
        drawn.push(DrawnFault::draw(faults, at_ms, &mut rng));
    }
    let mut hosts: Vec<PlannedFault> = drawn.iter().map(|one| one.fault).collect();
    for faults in beside {
        // A host is the fault during which a `beside` fault fires. Validation guarantees that there
        // are enough suitable hosts.
        let suits = |host: &usize| faults.kind.can_be_beside(hosts[*host].kind());
        let suitable: Vec<usize> = (0..hosts.len()).filter(suits).collect();
        let host = hosts.swap_remove(suitable[rng.random_range(0..suitable.len())]);
        // The fault fires after its host has taken effect, well before the host ends, and before
        // the next slot.
        let lasts_ms = host.lasts_ms.min(slot_ms / 2);
        let at_ms = host.at_ms + rng.random_range(lasts_ms / 4..=lasts_ms / 2);
        drawn.push(DrawnFault::draw(faults, at_ms, &mut rng));
    }
    for (one, at_ms) in scenario
        .faults
        .at
        .iter()
        .flat_map(|one| repeat(one).zip(one.times_ms(scenario.phases.faults)))
    {
        let choice = one.choice.unwrap_or(choice_for(one.kind, rng.random()));
        let lasts_ms = draw_ms(one.lasts(), &mut rng);
        let fault = PlannedFault::new(one.kind, one.parameters(), at_ms, lasts_ms, choice);
        drawn.push(DrawnFault { fault, may_be_beside: one.beside });
    }
    let mut numbers = 1..;
    let faults = number_in_time_order(drawn, &mut numbers);
    let when = scenario
        .faults
        .when
        .iter()
        .map(|when| planned_when(when, scenario.phases.faults, &mut numbers, &mut rng));
    let when = when.collect();
    Plan { faults, when }
}

/// A fault that has a time but no number yet.
struct DrawnFault {
    fault: PlannedFault,
    may_be_beside: bool,
}

impl DrawnFault {
    fn draw(faults: &RandomFaults, at_ms: u64, rng: &mut ChaCha8Rng) -> Self {
        let lasts = faults.lasts();
        let lasts_ms = rng.random_range(lasts.min.ms()..=lasts.max.ms());
        let choice = choice_for(faults.kind, rng.random());
        let fault = PlannedFault::new(faults.kind, faults.parameters(), at_ms, lasts_ms, choice);
        Self { fault, may_be_beside: faults.beside }
    }
}

/// A single value draws no random number, so it leaves the choices of the other faults as they are.
fn draw_ms(Lasts { min, max }: Lasts, rng: &mut ChaCha8Rng) -> u64 {
    if min == max { min.ms() } else { rng.random_range(min.ms()..=max.ms()) }
}

/// Numbers the faults in time order. A `beside` fault joins the preceding group of faults if the
/// group's first fault is still active, and if it is compatible with every fault of the group.
fn number_in_time_order(
    mut drawn: Vec<DrawnFault>,
    numbers: &mut impl Iterator<Item = u32>,
) -> Vec<PlannedFault> {
    drawn.sort_by_key(|one| one.fault.at_ms);
    let mut faults: Vec<PlannedFault> = Vec::new();
    let mut group_start = 0;
    for (DrawnFault { mut fault, may_be_beside }, number) in drawn.into_iter().zip(numbers) {
        fault.number = number;
        if fault.choice == ROUND_ROBIN {
            fault.choice = number;
        }
        let group = &faults[group_start..];
        let suits = |other: &PlannedFault| fault.kind().can_be_beside(other.kind());
        match group.first() {
            Some(host)
                if may_be_beside
                    && fault.at_ms < host.at_ms + host.lasts_ms
                    && group.iter().all(suits) =>
            {
                fault.beside = Some(host.number);
            }
            _ => group_start = faults.len(),
        }
        faults.push(fault);
    }
    faults
}

/// A placeholder for `choice` that is replaced by the fault's number.
const ROUND_ROBIN: u32 = u32::MAX;

/// Followers are stopped in turn, as in a rolling upgrade. All other kinds keep the drawn choice.
fn choice_for(kind: FaultKind, drawn: u32) -> u32 {
    if kind == ActionKind::Stop.on(FaultTarget::Follower) { ROUND_ROBIN } else { drawn }
}

fn planned_when(
    when: &FaultsWhen,
    phase: Span,
    numbers: &mut impl Iterator<Item = u32>,
    rng: &mut ChaCha8Rng,
) -> PlannedWhen {
    let mut round = || -> Vec<PlannedFault> {
        // One choice for the whole round, so that two follower faults hit the same follower.
        let choice = rng.random();
        let mut faults = Vec::new();
        for ((at, one), number) in when.fire_after().zip(&when.faults).zip(numbers.by_ref()) {
            let lasts_ms = draw_ms(one.lasts(), rng);
            let fault = PlannedFault::new(one.kind, one.parameters(), at.ms(), lasts_ms, choice);
            faults.push(PlannedFault { number, ..fault });
        }
        faults
    };
    PlannedWhen {
        state: when.state.clone(),
        required: when.required,
        within_ms: when.fires_within(phase).ms(),
        apart_ms: when.apart.ms(),
        rounds: (0..when.times).map(|_| round()).collect(),
    }
}

impl Plan {
    /// The timed faults, and then the faults of every condition's rounds.
    pub fn all_faults(&self) -> impl Iterator<Item = &PlannedFault> {
        self.faults.iter().chain(self.when.iter().flat_map(|when| when.rounds.iter().flatten()))
    }

    /// The rounds of each condition that must take effect.
    #[must_use]
    pub fn required_by_conditions(&self) -> Vec<RequiredFault> {
        let required = |when: &PlannedWhen| RequiredFault {
            kind: format!("what fires when {}", when.state),
            at_least: when.required,
            role: String::new(),
            rounds: when
                .rounds
                .iter()
                .map(|round| round.iter().map(|fault| fault.number).collect())
                .collect(),
        };
        self.when.iter().map(required).collect()
    }
}

impl PlannedFault {
    /// A fault without a number.
    fn new(kind: FaultKind, given: Parameters, at_ms: u64, lasts_ms: u64, choice: u32) -> Self {
        let fault = Fault::new(kind, given).expect("the scenario is valid");
        Self { number: 0, fault, at_ms, lasts_ms, choice, beside: None }
    }

    #[must_use]
    pub const fn kind(&self) -> FaultKind {
        self.fault.kind()
    }

    #[must_use]
    pub fn name(&self) -> &'static str {
        self.kind().name()
    }

    #[must_use]
    pub fn at(&self) -> Duration {
        Duration::from_millis(self.at_ms)
    }

    #[must_use]
    pub(crate) fn lasts(&self) -> Duration {
        Duration::from_millis(self.lasts_ms)
    }

    /// The impairment of links that stay connected.
    pub(crate) fn impairment(&self) -> Impairment {
        let parameters = self.fault.action.parameters();
        let delay = parameters.delay.unwrap_or_default().get();
        let Packets { loss, reorder, duplicate, corrupt, bytes_per_s } =
            parameters.packets.unwrap_or_default();
        Impairment { delay, jitter: delay / 2, loss, reorder, duplicate, corrupt, bytes_per_s }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rush() -> Scenario {
        Scenario::load("casn2024-leader-kill").expect("built in").0
    }

    #[test]
    fn plan_is_determined_by_seed() {
        assert_eq!(plan(&rush(), 7), plan(&rush(), 7));
        assert_ne!(plan(&rush(), 7), plan(&rush(), 8));
    }

    #[test]
    fn default_drill_kills_a_leader_at_the_peak_and_then_lets_the_queue_drain() {
        let scenario = rush();
        let surge = scenario.surge.unwrap();
        let peak = surge.at.get() + surge.ramp.get()..surge.at.get() + surge.length();

        for seed in 0..50 {
            let faults = plan(&scenario, seed).faults;
            assert_eq!(faults[0].kind(), FaultKind::KILL_LEADER);
            assert!(peak.contains(&faults[0].at()), "seed {seed}");
            assert!(faults[1].at_ms >= surge.drained_by().ms(), "seed {seed}");
        }
    }

    #[test]
    fn each_round_of_a_condition_has_its_own_fault_numbers() {
        let (mut scenario, _) = Scenario::load("paid-and-paused").expect("built in");
        scenario.faults.random = rush().faults.random;
        scenario.faults.at = rush().faults.at;
        let plan = plan(&scenario, 7);
        let behind_timed = plan.faults.last().expect("the rush has some").number + 1;
        let numbers: Vec<u32> = plan
            .when
            .iter()
            .flat_map(|when| when.rounds.iter().flatten())
            .map(|fault| fault.number)
            .collect();
        assert!(numbers.iter().copied().eq((behind_timed..).take(numbers.len())), "{numbers:?}");
        let required = &plan.required_by_conditions()[0];
        assert_eq!(required.rounds.concat().first(), numbers.first());
        assert!(required.kind.contains("orders_awaiting_payment"), "{}", required.kind);
    }

    #[test]
    fn beside_fault_fires_during_compatible_host() {
        let (swarm, _) = Scenario::load("swarm").expect("built in");
        let wanted: u32 =
            swarm.faults.random.iter().filter(|one| one.beside).map(|one| one.count).sum();
        assert!(wanted > 0);
        for seed in 0..200 {
            let faults = plan(&swarm, seed).faults;
            let hosts: Vec<u32> = faults.iter().filter_map(|fault| fault.beside).collect();
            assert!(
                hosts.len() == wanted as usize && hosts.is_sorted_by(|a, b| a < b),
                "seed {seed}: each has its own"
            );
            for fault in faults.iter().filter(|fault| fault.beside.is_some()) {
                let host = &faults[fault.number as usize - 2];
                assert_eq!((fault.beside, host.beside), (Some(host.number), None), "seed {seed}");
                assert!(
                    host.at_ms < fault.at_ms && fault.at_ms < host.at_ms + host.lasts_ms,
                    "seed {seed}: {fault:?} {host:?}"
                );
                assert!(fault.kind().can_be_beside(host.kind()), "seed {seed}: {fault:?} {host:?}");
            }
        }
    }

    #[test]
    fn incompatible_fault_waits_for_active_faults() {
        let (mut scenario, _) = Scenario::load("smoke").expect("built in");
        let [leader, follower, all] = &mut scenario.faults.at[..] else { panic!("three faults") };
        leader.kind = ActionKind::Pause.on(FaultTarget::Leader);
        leader.lasts = Some(Span::from_millis(9_000).into());
        follower.kind = ActionKind::Isolate.on(FaultTarget::Follower);
        follower.beside = true;
        all.beside = true;
        let beside = |scenario: &Scenario| {
            plan(scenario, 1).faults.iter().map(|fault| fault.beside).collect::<Vec<_>>()
        };
        assert_eq!(beside(&scenario), [None, Some(1), Some(1)]);
        scenario.faults.at[2].kind = ActionKind::Mute.on(FaultTarget::Leader);
        assert_eq!(beside(&scenario), [None, Some(1), None], "two of links");
        scenario.faults.at[0].lasts = Some(Span::from_millis(1_000).into());
        assert_eq!(beside(&scenario), [None; 3], "it is over");
    }

    #[test]
    fn seed_chooses_a_duration_from_the_range() {
        let (_, text) = Scenario::load("weekly").unwrap();
        let scenario =
            Scenario::parse(&text.replace("lasts = \"6s\"", "lasts = '1s..2s'")).unwrap();
        let drawn: Vec<u64> =
            (0..20).map(|seed| plan(&scenario, seed).faults[0].lasts_ms).collect();

        assert!(drawn.iter().all(|ms| (1_000..=2_000).contains(ms)), "{drawn:?}");
        assert!(drawn.iter().any(|ms| *ms != drawn[0]), "{drawn:?}");
    }

    #[test]
    fn faults_are_in_time_order_within_phase() {
        let scenario = rush();
        for seed in 0..50 {
            let faults = plan(&scenario, seed).faults;
            assert!(faults.is_sorted_by_key(|fault| fault.at_ms));
            assert!(faults.iter().all(|fault| fault.at_ms < scenario.phases.faults.ms()));
            for (kind, required) in &scenario.required.faults {
                let planned = faults.iter().filter(|fault| fault.kind() == *kind).count();
                assert!(planned >= *required as usize, "seed {seed}: {planned} of {}", kind.name());
            }
        }
    }

    #[test]
    fn faults_are_further_apart_than_first_success_bound() {
        for (name, _) in stampede_chaos_scenario::BUILT_IN {
            let (scenario, _) = Scenario::load(name).expect("built in");
            for seed in 0..20 {
                // Overlapping faults leave no gap by design.
                let faults =
                    plan(&scenario, seed).faults.into_iter().filter(|fault| fault.beside.is_none());
                let at: Vec<u64> = faults.map(|fault| fault.at_ms).collect();
                let gaps = at.windows(2).map(|pair| pair[1] - pair[0]);
                assert!(
                    gaps.min().is_none_or(|gap| gap >= scenario.bounds.first_success.ms()),
                    "{name}, seed {seed}: {at:?}"
                );
            }
        }
    }

    #[test]
    fn every_plan_leaves_time_for_latency_to_recover() {
        // A generous bound on the time from a restart until the node is ready.
        const START_MS: u64 = 500;
        for (name, _) in stampede_chaos_scenario::BUILT_IN {
            let (scenario, _) = Scenario::load(name).expect("built in");
            // Conditional faults have no planned times.
            if scenario.faults.random.is_empty() && scenario.faults.at.is_empty() {
                continue;
            }
            let nodes = scenario.cluster.nodes;
            let end_ms = scenario.phases.faults.ms() + scenario.phases.settle.ms();
            let down_ms = |fault: &PlannedFault| {
                if fault.kind().nodes_left(nodes) > nodes / 2 {
                    0
                } else {
                    fault.lasts_ms + START_MS
                }
            };
            for seed in 0..200 {
                let faults = plan(&scenario, seed).faults;
                let ends = faults.iter().skip(1).map(|next| next.at_ms).chain([end_ms]);
                let mut left = faults
                    .iter()
                    .zip(ends)
                    .map(|(fault, end)| end.saturating_sub(fault.at_ms + down_ms(fault)));
                assert!(
                    left.any(|left_ms| left_ms >= scenario.bounds.p99_back.ms()),
                    "{name}, seed {seed}: {faults:?}"
                );
            }
        }
    }

    #[test]
    fn soak_faults_every_thirty_seconds_and_spares_one_process() {
        let soak = Scenario::parse(include_str!("../../scenarios/soak.toml")).unwrap();
        let faults = plan(&soak, 1).faults;
        assert_eq!((faults.len(), soak.phases.faults.get().as_secs()), (60, 60 * 30));
        assert!(
            faults.iter().filter(|fault| fault.kind().ends()).count() < soak.cluster.nodes.into()
        );
        assert!(soak.checker_bounds().growth_share.is_some());
    }

    #[test]
    fn full_registration_kills_leader_and_follower_in_turn_every_ten_seconds() {
        let faults = plan(&Scenario::load("casn2024-full").unwrap().0, 1).faults;
        let expected = (0..900_000)
            .step_by(10_000)
            .zip([FaultKind::KILL_LEADER, FaultKind::KILL_FOLLOWER].into_iter().cycle());
        assert!(faults.iter().map(|fault| (fault.at_ms, fault.kind())).eq(expected), "{faults:?}");
    }
}
