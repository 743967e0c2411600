//! Validation of the faults: their schedule, their parameters, and their support by the cluster.

use std::time::Duration;

use anyhow::{Context, anyhow, bail, ensure};
use stampede_chaos_history::former_faults::true_name;

use super::{
    MILLISECOND, SECOND, check_delay, check_positive, check_range, check_span_range, exclusions,
};
use crate::{
    ActionKind, Fault, FaultKind, FaultsWhen, Lasts, Limit, Packets, Parameters, RandomFaults,
    Scenario, Share, Size, limits,
};

pub(super) fn check(scenario: &Scenario) -> anyhow::Result<()> {
    let faults = &scenario.faults;
    let may_overlap =
        faults.random.iter().any(|one| one.beside) || faults.at.iter().any(|one| one.beside);
    let lasts_max = if may_overlap { limits::OVERLAPPING_FAULT_MAX } else { limits::DELAY_MAX };
    check_back_end(scenario)?;

    for one in &faults.random {
        check_range("faults.random.count", one.count, 0, limits::FAULTS_MAX)?;
        ensure!(
            one.lasts.is_none() || one.lasts_min.or(one.lasts_max).is_none(),
            "faults.random: give either lasts, or lasts_min and lasts_max"
        );
        check_lasts("faults.random", one.kind, one.given_lasts(), lasts_max)?;
        check_fault("faults.random", scenario, one.kind, one.parameters())?;
    }
    check_beside(&faults.random)?;

    for one in &faults.at {
        check_span_range("faults.at.at", one.at, Duration::ZERO, scenario.phases.faults.get())?;
        check_lasts("faults.at", one.kind, one.lasts, lasts_max)?;
        if let Some(every) = one.every {
            let least = one.lasts().max.get().max(SECOND);
            check_span_range("faults.at.every", every, least, limits::PHASE_MAX)?;
        }
        check_fault("faults.at", scenario, one.kind, one.parameters())?;
    }
    faults.when.iter().try_for_each(|when| check_when(scenario, when))?;

    for (kind, count) in &scenario.required.faults {
        let planned = planned(scenario, *kind);
        let name = kind.name();
        ensure!(*count <= planned, "required.{name} is {count}, but only {planned} are planned");
    }
    ensure!(
        scenario.cluster.tls || !faults.have(ActionKind::RotateCertificates),
        "faults: rotate-certificates needs cluster.tls = true"
    );
    Ok(())
}

/// The number of planned faults of this kind. The counts and intervals must be valid.
fn planned(scenario: &Scenario, kind: FaultKind) -> u32 {
    let faults = &scenario.faults;
    let random = faults.random.iter().map(|one| (one.kind, one.count));
    let fixed = faults
        .at
        .iter()
        .flat_map(|one| one.times_ms(scenario.phases.faults).map(|_| (one.kind, 1)));
    let conditional =
        faults.when.iter().flat_map(|when| when.faults.iter().map(|one| (one.kind, when.times)));

    let all = random.chain(fixed).chain(conditional);
    all.filter(|(other, _)| *other == kind).map(|(_, count)| count).sum()
}

/// Checks that every `beside` fault can get a host: a random fault of its own to overlap with. In
/// the worst case, all `beside` faults compete for the same hosts. So each kind needs as many
/// suitable hosts as there are `beside` faults in total.
fn check_beside(random: &[RandomFaults]) -> anyhow::Result<()> {
    let count = |faults: &dyn Fn(&&RandomFaults) -> bool| {
        random.iter().filter(faults).map(|one| one.count).sum::<u32>()
    };
    let beside = count(&|one| one.beside);
    for one in random.iter().filter(|one| one.beside) {
        let name = one.kind.name();
        let suitable = count(&|host| !host.beside && one.kind.can_be_beside(host.kind));
        ensure!(
            suitable >= beside,
            "faults.random.beside: each of {beside} faults needs its own host, but only \
             {suitable} can overlap with {name}"
        );
    }
    Ok(())
}

fn check_when(scenario: &Scenario, when: &FaultsWhen) -> anyhow::Result<()> {
    let phase = scenario.phases.faults;
    check_positive("faults.when.times", when.times, limits::WHEN_TIMES_MAX)?;
    check_range("faults.when.required", when.required, 0, when.times)?;
    check_span_range("faults.when.apart", when.apart, Duration::ZERO, phase.get())?;
    ensure!(
        !when.state.0.is_empty(),
        "faults.when.state names no measure, so it would always be true"
    );
    for threshold in when.state.0.values() {
        check_range("faults.when.state: at_least", threshold.at_least, 1, u64::MAX)?;
        let again_below = threshold.again_below.unwrap_or(threshold.at_least);
        check_range("faults.when.state: again_below", again_below, 1, threshold.at_least)?;
    }
    ensure!(!when.faults.is_empty(), "faults.when.faults is empty; add at least one fault");
    for (at, one) in when.faults.iter().enumerate() {
        check_delay("faults.when.faults.after", one.after, Duration::ZERO)?;
        check_lasts("faults.when.faults", one.kind, one.lasts, limits::OVERLAPPING_FAULT_MAX)?;
        check_fault("faults.when.faults", scenario, one.kind, one.parameters())?;
        let name = one.kind.name();
        let mut earlier = when.faults[..at].iter().map(|other| other.kind);
        if let Some(other) = earlier.find(|other| other.shares_mechanism_with(one.kind)) {
            bail!(
                "faults.when.faults: {name} and {} overlap, and undoing one would undo the other",
                other.name()
            );
        }
        ensure!(
            one.kind.leaves_majority_alone() || when.faults.len() == 1,
            "faults.when.faults: {name} must be the only fault, or no majority may remain"
        );
    }
    let latest = phase.get().checked_sub(when.length().get());
    let shown = humantime::format_duration;
    let latest = latest.with_context(|| {
        format!("faults.when.faults last {}, longer than phases.faults ({phase})", when.length())
    })?;
    ensure!(
        when.fires_within(phase).get() <= latest,
        "faults.when.within must be at most {}, so that its faults are undone before the phase \
         ends, but is {}",
        shown(latest),
        when.fires_within(phase)
    );
    Ok(())
}

fn check_lasts(
    key: &str,
    kind: FaultKind,
    lasts: Option<Lasts>,
    max: Duration,
) -> anyhow::Result<()> {
    let Some(lasts) = lasts else {
        ensure!(kind.action.is_never_undone(), "{key}: {} needs a value for lasts", kind.name());
        return Ok(());
    };
    ensure!(lasts.min <= lasts.max, "{key}.lasts is {lasts}; put the shorter time first");
    check_span_range(&format!("{key}.lasts"), lasts.max, Duration::ZERO, max)
}

fn check_fault(
    key: &str,
    scenario: &Scenario,
    kind: FaultKind,
    given: Parameters,
) -> anyhow::Result<()> {
    let name = kind.name();
    let nodes = scenario.cluster.nodes;
    let least = kind.nodes_min();
    ensure!(
        nodes >= least,
        "{key}: {name} needs a cluster of at least {least} nodes, but cluster.nodes is {nodes}"
    );

    if let Some(other) = true_name(name, None, given.delay.is_some()) {
        bail!("{key}: {name} does not take delay; set kind to {other}");
    }
    Fault::new(kind, given).map_err(|error| anyhow!("{key}: {error}"))?;

    for (parameter, value, max) in [
        ("delay", given.delay, limits::LINK_DELAY_MAX),
        ("offset", given.offset, limits::CLOCK_OFFSET_MAX),
    ] {
        if let Some(value) = value {
            check_span_range(&format!("{key}.{parameter}"), value, MILLISECOND, max)?;
        }
    }
    given.limit.map_or(Ok(()), |limit| check_limit(key, kind, limit))?;
    given.packets.map_or(Ok(()), |packets| check_packets(key, kind, &packets))
}

fn check_limit(key: &str, kind: FaultKind, limit: Limit) -> anyhow::Result<()> {
    let (name, action) = match limit {
        Limit::Cpu(_) => ("cpu", ActionKind::LimitCpu),
        Limit::Memory(_) => ("memory", ActionKind::LimitMemory),
        Limit::Descriptors(_) => ("descriptors", ActionKind::LimitDescriptors),
    };
    ensure!(action == kind.action, "{key}: {} does not take limit.{name}", kind.name());

    let key = format!("{key}.limit.{name}");
    match limit {
        Limit::Cpu(share) => check_cpu(&key, share),
        Limit::Memory(size) => {
            let name = format!("{key} (bytes)");
            check_range(&name, size.bytes(), limits::MEMORY_BYTES_MIN, limits::MEMORY_BYTES_MAX)
        }
        Limit::Descriptors(count) => check_range(&key, count, 0, limits::DESCRIPTORS_SPARE_MAX),
    }
}

pub(super) fn check_cpu(key: &str, share: Share) -> anyhow::Result<()> {
    let min = limits::CPU_SHARE_MIN;
    ensure!(share >= min, "{key} must be {min} to 100%, but is {share}");
    Ok(())
}

fn check_packets(key: &str, kind: FaultKind, packets: &Packets) -> anyhow::Result<()> {
    let (needed, share) = if kind.action == ActionKind::LosePackets {
        ("loss", packets.loss)
    } else {
        ("corrupt", packets.corrupt)
    };
    ensure!(share > Share::default(), "{key}: {} needs packets.{needed} above 0%", kind.name());
    for (name, share) in [
        ("loss", packets.loss),
        ("reorder", packets.reorder),
        ("duplicate", packets.duplicate),
        ("corrupt", packets.corrupt),
    ] {
        let max = limits::PACKETS_AFFECTED_MAX;
        ensure!(share <= max, "{key}.packets.{name} must be 0% to {max}, but is {share}");
    }
    let rate = packets.bytes_per_s.map_or(limits::LINK_BYTES_PER_S_MAX, Size::bytes);
    let name = format!("{key}.packets.bytes_per_s (bytes)");
    check_range(&name, rate, limits::LINK_BYTES_PER_S_MIN, limits::LINK_BYTES_PER_S_MAX)
}

fn check_back_end(scenario: &Scenario) -> anyhow::Result<()> {
    let back_end = scenario.back_end();
    let mut kinds = scenario.faults.kinds();
    let Some(kind) = kinds.find(|kind| !back_end.supports(kind.action)) else { return Ok(()) };
    let name = kind.name();

    // Only a reset needs the proxies, and the switch supports everything else.
    let suitable = scenario.suitable_back_end().context(
        "faults: reset-… needs the back end \"proxies\", which cannot drop or change packets; \
         move it to a scenario of its own",
    )?;

    // Another back end is advised only if the scenario is valid with it.
    let mut changed = scenario.clone();
    changed.network.back_end = Some(suitable);
    let advice = match exclusions::check(&changed) {
        Ok(()) => format!("on local nodes, it needs {:?}", suitable.name()),
        Err(conflicts) => format!("it needs {:?}, but:\n  {conflicts}", suitable.name()),
    };
    bail!("faults: {name} is not supported by network.back_end {:?}; {advice}", back_end.name())
}
