//! Validation of a fault's parameters, and of its support by the network back end.

use std::time::Duration;

use anyhow::{bail, ensure};

use super::{span_within, within};
use crate::limits;
use crate::scenario::{BackEnd, FaultKind, Hurt, Limit, Packets, Parameters, Scenario, Share, Size};

enum Has {
    Never,
    Perhaps,
    Always,
}

pub(super) fn check(key: &str, scenario: &Scenario, kind: FaultKind, given: &Parameters) -> anyhow::Result<()> {
    check_back_end(key, scenario.network.back_end, kind)?;
    let (name, hurt) = (kind.name(), kind.hurt());
    ensure!(
        hurt != Hurt::LosesDisks || !scenario.needs_network(),
        "{key}: {name} cannot be combined with network faults or network.back_end, which link only the initial members"
    );
    let always_of = |wanted: Hurt| if hurt == wanted { Has::Always } else { Has::Never };
    let delay = match hurt {
        Hurt::Slows | Hurt::SlowsDisks | Hurt::SlowsNotices => Has::Always,
        _ if hits_packets(hurt) => Has::Perhaps,
        _ => Has::Never,
    };
    let packets = if hits_packets(hurt) { Has::Always } else { Has::Never };
    for (parameter, is_given, presence) in [
        ("delay", given.delay.is_some(), delay),
        ("packets", given.packets.is_some(), packets),
        ("offset", given.offset.is_some(), always_of(Hurt::WrongsClocks)),
        ("point", given.point.is_some(), always_of(Hurt::Crashes)),
        ("limit", given.limit.is_some(), if is_limit(hurt) { Has::Always } else { Has::Never }),
    ] {
        match (presence, is_given) {
            (Has::Always, false) => bail!("{key}: {name} needs a value for {parameter}"),
            (Has::Never, true) => bail!("{key}: {name} does not take {parameter}"),
            _ => {}
        }
    }
    for (parameter, value, max) in
        [("delay", given.delay, limits::LINK_DELAY_MAX), ("offset", given.offset, limits::CLOCK_OFFSET_MAX)]
    {
        if let Some(value) = value {
            span_within(&format!("{key}.{parameter}"), value, Duration::from_millis(1), max)?;
        }
    }
    if let Some(limit) = given.limit {
        check_limit(key, kind, limit)?;
    }
    given.packets.map_or(Ok(()), |packets| check_packets(key, kind, &packets))
}

const fn is_limit(hurt: Hurt) -> bool {
    matches!(hurt, Hurt::LimitsCpu | Hurt::LimitsMemory | Hurt::LimitsDescriptors)
}

fn check_limit(key: &str, kind: FaultKind, limit: Limit) -> anyhow::Result<()> {
    let name = match limit.hurt() {
        Hurt::LimitsCpu => "cpu",
        Hurt::LimitsMemory => "memory",
        _ => "descriptors",
    };
    ensure!(limit.hurt() == kind.hurt(), "{key}: {} does not take limit.{name}", kind.name());
    let key = format!("{key}.limit.{name}");
    match limit {
        Limit::Cpu(share) => check_cpu(&key, share),
        Limit::Memory(size) => {
            let name = format!("{key} (bytes)");
            within(&name, size.bytes(), limits::MEMORY_BYTES_MIN, limits::MEMORY_BYTES_MAX)
        }
        Limit::Descriptors(count) => within(&key, count, 0, limits::DESCRIPTORS_SPARE_MAX),
    }
}

pub(super) fn check_cpu(key: &str, share: Share) -> anyhow::Result<()> {
    let min = limits::CPU_SHARE_MIN;
    ensure!(share >= min, "{key} must be {min} to 100%, but is {share}");
    Ok(())
}

const fn hits_packets(hurt: Hurt) -> bool {
    matches!(hurt, Hurt::LosesPackets | Hurt::CorruptsPackets)
}

fn check_back_end(key: &str, back_end: BackEnd, kind: FaultKind) -> anyhow::Result<()> {
    let (name, hurt) = (kind.name(), kind.hurt());
    let can = match back_end {
        // The switch sees packets, not connections.
        BackEnd::Switch => hurt != Hurt::Resets,
        BackEnd::Proxies => !hits_packets(hurt),
        BackEnd::Nftables => !hits_packets(hurt) && !matches!(hurt, Hurt::Slows | Hurt::Resets),
    };
    ensure!(can, "{key}: {name} is not supported by network.back_end {:?}", back_end.name());
    Ok(())
}

fn check_packets(key: &str, kind: FaultKind, packets: &Packets) -> anyhow::Result<()> {
    let (needed, share) = if kind.hurt() == Hurt::LosesPackets { ("loss", packets.loss) } else { ("corrupt", packets.corrupt) };
    ensure!(share > Share::default(), "{key}: {} needs packets.{needed} above 0%", kind.name());
    for (name, share) in
        [("loss", packets.loss), ("reorder", packets.reorder), ("duplicate", packets.duplicate), ("corrupt", packets.corrupt)]
    {
        let max = limits::PACKETS_HIT_MAX;
        ensure!(share <= max, "{key}.packets.{name} must be 0% to {max}, but is {share}");
    }
    let rate = packets.bytes_per_s.map_or(limits::LINK_BYTES_PER_S_MAX, Size::bytes);
    let name = format!("{key}.packets.bytes_per_s (bytes)");
    within(&name, rate, limits::LINK_BYTES_PER_S_MIN, limits::LINK_BYTES_PER_S_MAX)
}
