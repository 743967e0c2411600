//! The fault schedule of an explored scenario with brief faults.
//!
//! It stays within the promise of `docs/concepts/disk-faults.md`: faults that damage data never
//! overlap, and each fault brings the settings that it needs.

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use stampede_chaos_scenario::FaultTarget::{Cluster, Follower, Leader};
use stampede_chaos_scenario::{
    ActionKind, BackEnd, CrashPoint, FaultAt, FaultKind, FaultTarget, Faults, Mechanism, Scenario,
    Span,
};

use super::draft::{Draft, configure};
use crate::limits;

/// Every run has one of these, because a run in which no fault takes effect is inconclusive.
const CERTAIN: [FaultKind; 4] = [
    FaultKind::KILL_LEADER,
    FaultKind::KILL_FOLLOWER,
    ActionKind::Kill.on(FaultTarget::All),
    ActionKind::Pause.on(Leader),
];
/// The kinds that may fire during another fault.
const OVERLAPPING: [FaultKind; 3] =
    [FaultKind::KILL_LEADER, FaultKind::KILL_FOLLOWER, ActionKind::KillSealer.on(Cluster)];
const REPLACEMENT: FaultKind = ActionKind::LoseDisk.on(Follower);
/// The kinds that may fire during the replacement of a member.
const DURING_REPLACEMENT: [FaultKind; 3] =
    [ActionKind::Flap.on(Follower), ActionKind::Isolate.on(Follower), ActionKind::Slow.on(Leader)];

/// Adds the faults, then sets the length of the fault phase and the time of any disaster to match.
/// A fault takes its parameters from the sample of its action in `parts`.
pub(super) fn choose(draft: &mut Draft<'_>, parts: &Faults) {
    let samples = &parts.at;
    let until_ms = if draft.scenario.disaster.is_some() {
        limits::FAULTS_BEFORE_DISASTER_MS
    } else {
        limits::EXPLORED_FAULTS_MS
    };
    let mut at_ms = 200;
    for kind in candidates(draft) {
        if at_ms >= until_ms {
            break;
        }
        let fault = draw_fault(draft, samples, kind, at_ms);
        let next_ms = at_ms + fault.lasts().max.ms() + recovery_ms(kind.action);
        let is_added = suits(&draft.scenario, kind)
            && draft.try_change(|scenario| {
                scenario.faults.at.push(fault);
                add_settings(scenario, &fault);
                end_faults_at(scenario, next_ms);
            });
        if is_added {
            offer_overlap(draft, samples, &fault);
            at_ms = next_ms;
        }
    }

    // A condition waits for a node that catches up after one of these faults.
    let condition = parts.when.choose(&mut draft.rng).filter(|_| draft.scenario.disaster.is_none());
    if let Some(condition) = condition {
        draft.offer("conditions", 30, |scenario| {
            scenario.faults.when.push(condition.clone());
            snapshot_every(scenario, 200);
        });
    }
}

/// The fault kinds to try, in order. A kind that needs a rare feature of the draft, such as another
/// network back end, comes early, as does a replacement. Otherwise they would hardly ever run.
fn candidates(draft: &mut Draft<'_>) -> Vec<FaultKind> {
    // The steps of an upgrade have a fixed order.
    let mut others: Vec<_> =
        FaultKind::all().filter(|kind| !kind.action.is_step_of_upgrade()).collect();
    others.shuffle(&mut draft.rng);
    let mut kinds = vec![draft.pick(&CERTAIN)];
    if draft.scenario.back_end() != BackEnd::Proxies {
        let links = others.iter().copied().filter(|kind| kind.action.is_on_network());
        kinds.extend(links.take(2));
    }
    for kind in [
        ActionKind::RotateCertificates.on(Cluster),
        ActionKind::KillSealer.on(Cluster),
        REPLACEMENT,
    ] {
        if draft.chance(25) {
            kinds.push(kind);
        }
    }
    // Crashes get an extra chance, because each of these kinds covers a dozen crash points.
    if draft.chance(25) {
        kinds.push(ActionKind::Crash.on(draft.pick(&[Leader, Follower])));
    }
    others.retain(|kind| !kinds.contains(kind));
    kinds.extend(others);
    kinds
}

fn draw_fault(draft: &mut Draft<'_>, samples: &[FaultAt], kind: FaultKind, at_ms: u64) -> FaultAt {
    let sample_of = |action| samples.iter().find(|sample| sample.kind.action == action);
    // A network fault without a sample lasts as long as a partition.
    let partition = sample_of(ActionKind::Isolate).filter(|_| kind.action.is_on_network());
    let sample = sample_of(kind.action).or(partition);
    let longest_ms = sample.map_or(limits::EXPLORED_FAULT_MS_MAX, |sample| sample.lasts().max.ms());
    let lasts_ms = draft.rng.random_range(longest_ms / 2..=longest_ms);
    FaultAt {
        kind,
        at: Span::from_millis(at_ms),
        every: None,
        lasts: Some(Span::from_millis(lasts_ms).into()),
        delay: sample.and_then(|sample| sample.delay),
        packets: sample.and_then(|sample| sample.packets),
        offset: sample.and_then(|sample| sample.offset),
        point: (kind.action == ActionKind::Crash).then(|| draw_crash_point(draft)),
        limit: sample.and_then(|sample| sample.limit),
        // An overlapping fault copies the choice, so that it hits the new member and spares a
        // majority.
        choice: (kind == REPLACEMENT).then(|| draft.pick(&[0, 1])),
        beside: false,
    }
}

/// Draws a crash point, but none that a node reaches only when it receives a snapshot.
fn draw_crash_point(draft: &mut Draft<'_>) -> CrashPoint {
    let mut points = CrashPoint::ALL.map(CrashPoint::named).to_vec();
    points.retain(|point| point.is_of_snapshots() || !point.name().starts_with("snapshot."));
    draft.pick(&points)
}

/// Sometimes adds a kill during the fault `host`, provided that `host` itself ends no process and
/// damages no data. A replacement may get a network fault instead.
fn offer_overlap(draft: &mut Draft<'_>, samples: &[FaultAt], host: &FaultAt) {
    let can_host = matches!(
        host.kind.action.mechanism(),
        Mechanism::Pauses | Mechanism::Links | Mechanism::Firewall | Mechanism::Provider
    );
    let is_replacement = host.kind == REPLACEMENT;
    let kind = draft.pick(if is_replacement { &DURING_REPLACEMENT } else { &OVERLAPPING });

    if (can_host || is_replacement) && kind.can_be_beside(host.kind) && draft.chance(50) {
        let at_ms = host.at.ms() + host.lasts().max.ms() / 3;
        let fault = FaultAt {
            beside: true,
            choice: host.choice,
            ..draw_fault(draft, samples, kind, at_ms)
        };
        draft.try_change(|scenario| scenario.faults.at.push(fault));
    }
}

/// Returns false for a fault that is valid in this scenario, but with which the drill cannot be
/// expected to pass.
fn suits(scenario: &Scenario, kind: FaultKind) -> bool {
    // In a scenario with a disaster the nodes keep their whole log, so there would be no snapshot
    // install to crash.
    let lacks_install = kind.action == ActionKind::CrashInstall && scenario.disaster.is_some();
    !lacks_install
}

fn add_settings(scenario: &mut Scenario, fault: &FaultAt) {
    use ActionKind::{CrashInstall, FillDisk, FlipLedger, FlipLog, LostSnapshots, NoSpace};

    // These faults find nothing to damage, or no write to fail, unless the node writes new files.
    let needs_snapshots = matches!(
        fault.kind.action,
        FillDisk | FlipLog | FlipLedger | CrashInstall | LostSnapshots | NoSpace
    ) || fault.point.is_some_and(CrashPoint::is_of_snapshots);
    if needs_snapshots {
        snapshot_every(scenario, 200);
    }
}

/// Makes the nodes take frequent snapshots. They also keep so little log that a restarted node may
/// need a snapshot to catch up.
pub(super) fn snapshot_every(scenario: &mut Scenario, entries: i64) {
    configure(scenario, "raft", "snapshot_after_entries", entries);
    // With a disaster, the log is not shortened, because the check of a restore reads the lost
    // history from the old cluster's log.
    if scenario.disaster.is_none() {
        configure(scenario, "raft", "entries_kept_after_snapshot", 400);
    }
}

fn recovery_ms(action: ActionKind) -> u64 {
    use ActionKind::{CrashInstall, FillDisk, LowDisk, RotateCertificates};

    let is_slow = action.flips_bits()
        || action.loses_disk()
        || action.loses_writes()
        || action.is_mistake()
        || matches!(action, CrashInstall | FillDisk | LowDisk | RotateCertificates);
    if is_slow { limits::REPAIR_MS } else { limits::RECOVERY_MS }
}

fn end_faults_at(scenario: &mut Scenario, end_ms: u64) {
    let mut phase_ms = end_ms;
    if let Some(disaster) = &mut scenario.disaster {
        disaster.at = Span::from_millis(end_ms);
        phase_ms += limits::AFTER_DISASTER_MS;
    }
    scenario.phases.faults = Span::from_millis(phase_ms);
}
