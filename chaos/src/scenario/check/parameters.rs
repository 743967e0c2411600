//! Validation of a fault's parameters, and of its support by the network back end.

use std::time::Duration;

use anyhow::{bail, ensure};

use super::{check_range, check_span_range, exclusions};
use crate::{
    BackEnd, CrashPoint, FaultEffect, FaultKind, Limit, Packets, Parameters, Scenario, Share, Size,
    limits,
};

enum Presence {
    Forbidden,
    Optional,
    Required,
}

pub(super) fn check(
    key: &str,
    scenario: &Scenario,
    kind: FaultKind,
    given: &Parameters,
) -> anyhow::Result<()> {
    let name = kind.name_with(given);
    let isolates_one = matches!(kind, FaultKind::IsolateLeader | FaultKind::IsolateFollower);
    let effect = given.effect_of(kind);
    check_back_end(key, scenario, name, effect)?;
    let required_for = |wanted: FaultEffect| {
        if effect == wanted { Presence::Required } else { Presence::Forbidden }
    };
    let delay = match effect {
        FaultEffect::Slows | FaultEffect::SlowsDisks | FaultEffect::SlowsNotices => {
            Presence::Required
        }
        FaultEffect::Pauses => Presence::Optional,
        _ if affects_packets(effect) => Presence::Optional,
        _ => Presence::Forbidden,
    };
    let (point, points): (_, &[&str]) = match effect {
        FaultEffect::Crashes => (Presence::Required, &CrashPoint::ALL),
        FaultEffect::Cuts if isolates_one => (Presence::Optional, &CrashPoint::FIREWALL),
        _ if kind == FaultKind::LoseDiskFollower => (Presence::Optional, &[CrashPoint::JOINT]),
        _ => (Presence::Forbidden, &[]),
    };
    let packets = if affects_packets(effect) { Presence::Required } else { Presence::Forbidden };
    for (parameter, is_given, presence) in [
        ("delay", given.delay.is_some(), delay),
        ("packets", given.packets.is_some(), packets),
        ("offset", given.offset.is_some(), required_for(FaultEffect::WrongsClocks)),
        ("point", given.point.is_some(), point),
        (
            "limit",
            given.limit.is_some(),
            if is_limit(effect) { Presence::Required } else { Presence::Forbidden },
        ),
    ] {
        match (presence, is_given) {
            (Presence::Required, false) => bail!("{key}: {name} needs a value for {parameter}"),
            (Presence::Forbidden, true) => bail!("{key}: {name} does not take {parameter}"),
            _ => {}
        }
    }
    for (parameter, value, max) in [
        ("delay", given.delay, limits::LINK_DELAY_MAX),
        ("offset", given.offset, limits::CLOCK_OFFSET_MAX),
    ] {
        if let Some(value) = value {
            check_span_range(&format!("{key}.{parameter}"), value, Duration::from_millis(1), max)?;
        }
    }
    if let Some(point) = given.point {
        ensure!(
            points.contains(&point.name()),
            "{key}: the point of {name} must be one of {}",
            points.join(", ")
        );
        if isolates_one && scenario.network.back_end == BackEnd::Proxies {
            bail!("{key}: {name} needs a firewall; {}", advise(scenario, BackEnd::Switch));
        }
    }
    if let Some(limit) = given.limit {
        check_limit(key, kind, limit)?;
    }
    given.packets.map_or(Ok(()), |packets| check_packets(key, kind, &packets))
}

const fn is_limit(effect: FaultEffect) -> bool {
    matches!(
        effect,
        FaultEffect::LimitsCpu | FaultEffect::LimitsMemory | FaultEffect::LimitsDescriptors
    )
}

fn check_limit(key: &str, kind: FaultKind, limit: Limit) -> anyhow::Result<()> {
    let name = match limit.effect() {
        FaultEffect::LimitsCpu => "cpu",
        FaultEffect::LimitsMemory => "memory",
        _ => "descriptors",
    };
    ensure!(limit.effect() == kind.effect(), "{key}: {} does not take limit.{name}", kind.name());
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

const fn affects_packets(effect: FaultEffect) -> bool {
    matches!(effect, FaultEffect::LosesPackets | FaultEffect::CorruptsPackets)
}

fn check_back_end(
    key: &str,
    scenario: &Scenario,
    name: &str,
    effect: FaultEffect,
) -> anyhow::Result<()> {
    let back_end = scenario.network.back_end;
    let is_supported = match back_end {
        // The switch sees packets, not connections.
        BackEnd::Switch => effect != FaultEffect::Resets,
        BackEnd::Proxies => !affects_packets(effect),
        BackEnd::Nftables => {
            !affects_packets(effect) && !matches!(effect, FaultEffect::Slows | FaultEffect::Resets)
        }
    };

    // The proxies need no root, but cannot lose packets or block a port.
    let needs_switch =
        affects_packets(effect) || effect == FaultEffect::Slows && scenario.faults.need_firewall();
    let suitable = if needs_switch { BackEnd::Switch } else { BackEnd::Proxies };
    ensure!(
        is_supported,
        "{key}: {name} is not supported by network.back_end {:?}; {}",
        back_end.name(),
        advise(scenario, suitable)
    );
    Ok(())
}

/// Advises another back end, and lists the conflicts that the scenario would have with it.
fn advise(scenario: &Scenario, back_end: BackEnd) -> String {
    let advice = format!("set network.back_end = {:?}", back_end.name());

    let mut changed = scenario.clone();
    changed.network.back_end = back_end;
    match exclusions::check(&changed) {
        Ok(()) => advice,
        Err(conflicts) => format!("{advice}, but then:\n  {conflicts}"),
    }
}

fn check_packets(key: &str, kind: FaultKind, packets: &Packets) -> anyhow::Result<()> {
    let (needed, share) = if kind.effect() == FaultEffect::LosesPackets {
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
