//! The `[faults]` and `[required]` tables: the faults to inject, and how many must take effect.

use std::collections::BTreeMap;
use std::ops::Not;

use serde::{Deserialize, Serialize};

use super::{
    CrashPoint, ExclusionGroup, FaultEffect, FaultKind, FaultsWhen, Limit, Packets, Parameters,
    Span,
};

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Faults {
    /// Faults spread over the phase. The seed chooses their order and times.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub random: Vec<RandomFaults>,
    /// Faults at fixed times from the start of the phase.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub at: Vec<FaultAt>,
    /// Faults that fire when the cluster is in a given state.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub when: Vec<FaultsWhen>,
}

impl Faults {
    /// Whether the tool must carry the traffic between the nodes.
    #[must_use]
    pub fn need_network(&self) -> bool {
        self.kinds().any(|kind| kind.effect().means() == ExclusionGroup::Links)
    }

    /// Whether each node needs a disk that the tool created.
    #[must_use]
    pub fn need_disks(&self) -> bool {
        let affects_disks = |effect| {
            matches!(
                effect,
                FaultEffect::CutsPower
                    | FaultEffect::StallsDisks
                    | FaultEffect::SlowsDisks
                    | FaultEffect::FailsDisks
                    | FaultEffect::FillsDisks
                    | FaultEffect::LowersDisks
                    | FaultEffect::MakesMistakes
            )
        };
        self.kinds().any(|kind| affects_disks(kind.effect()))
    }

    /// Whether a fault needs control groups.
    #[must_use]
    pub fn need_groups(&self) -> bool {
        self.kinds()
            .any(|kind| matches!(kind.effect(), FaultEffect::LimitsCpu | FaultEffect::LimitsMemory))
    }

    /// Whether the tool must be able to set another process's descriptor limit.
    #[must_use]
    pub fn need_descriptors(&self) -> bool {
        self.kinds().any(|kind| kind.effect() == FaultEffect::LimitsDescriptors)
    }

    /// Whether the node binary needs the `drill-controls` feature.
    #[must_use]
    pub fn need_controls(&self) -> bool {
        self.with_parameters().any(|(kind, parameters)| match kind.effect() {
            FaultEffect::WrongsClocks | FaultEffect::Crashes | FaultEffect::InterruptsInstalls => {
                true
            }
            FaultEffect::LosesDisks => parameters.point.is_some(),
            _ => false,
        })
    }

    /// Whether a fault blocks listeners, which needs `nft`.
    #[must_use]
    pub fn need_firewall(&self) -> bool {
        self.with_parameters().any(|(kind, parameters)| {
            kind.effect() == FaultEffect::Cuts && parameters.point.is_some()
        })
    }

    /// Whether the nodes start with the previous program.
    #[must_use]
    pub fn upgrade(&self) -> bool {
        self.kinds().any(|kind| kind == FaultKind::UpgradeNode)
    }

    /// The longest time for which one of the faults lasts.
    #[must_use]
    pub fn longest(&self) -> Span {
        let random = self.random.iter().map(|one| one.lasts_max);
        let fixed = self.at.iter().map(|one| one.lasts);
        let conditional = self.when.iter().flat_map(|when| &when.faults).map(|one| one.lasts);
        random.chain(fixed).chain(conditional).max().unwrap_or_default()
    }

    pub fn kinds(&self) -> impl Iterator<Item = FaultKind> {
        self.with_parameters().map(|(kind, _)| kind)
    }

    pub fn with_parameters(&self) -> impl Iterator<Item = (FaultKind, Parameters)> {
        let random = self.random.iter().map(|one| (one.kind, one.parameters()));
        let fixed = self.at.iter().map(|one| (one.kind, one.parameters()));
        let conditional = self.when.iter().flat_map(|when| &when.faults);
        random.chain(fixed).chain(conditional.map(|one| (one.kind, one.parameters())))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct RandomFaults {
    /// The kind of fault.
    pub kind: FaultKind,
    /// The number of faults.
    pub count: u32,
    /// The shortest time until a fault is undone.
    pub lasts_min: Span,
    /// The longest time until a fault is undone.
    pub lasts_max: Span,
    /// See [`Parameters::delay`].
    pub delay: Option<Span>,
    /// See [`Parameters::offset`].
    pub offset: Option<Span>,
    /// See [`Parameters::point`].
    pub point: Option<CrashPoint>,
    /// See [`Parameters::limit`].
    pub limit: Option<Limit>,
    /// See [`Parameters::packets`].
    pub packets: Option<Packets>,
    /// Each of these faults fires during another random fault, called its host. The seed chooses
    /// the host.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub beside: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct FaultAt {
    /// The kind of fault.
    pub kind: FaultKind,
    /// The time since the start of the fault phase.
    pub at: Span,
    /// The fault repeats at this interval until the phase ends.
    pub every: Option<Span>,
    /// The time until the fault is undone.
    pub lasts: Span,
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
    /// A number that selects the target, modulo the number of targets, and the shape of any damage.
    /// By default the seed chooses.
    pub choice: Option<u32>,
    /// The fault does not wait for an earlier one to be undone, if the two can overlap.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub beside: bool,
}

impl RandomFaults {
    #[must_use]
    pub const fn parameters(&self) -> Parameters {
        let Self { delay, packets, offset, point, limit, .. } = *self;
        Parameters { delay, packets, offset, point, limit }
    }
}

impl FaultAt {
    /// The times at which the fault fires in a fault phase of this length.
    pub fn times_ms(&self, phase: Span) -> impl Iterator<Item = u64> {
        let next = move |at_ms: &u64| {
            Some(at_ms + self.every?.ms()).filter(|next_ms| *next_ms < phase.ms())
        };
        std::iter::successors(Some(self.at.ms()), next)
    }

    #[must_use]
    pub const fn parameters(&self) -> Parameters {
        let Self { delay, packets, offset, point, limit, .. } = *self;
        Parameters { delay, packets, offset, point, limit }
    }
}

/// Minimum counts. A run that does not meet them is inconclusive.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct Required {
    /// Snapshots that a node must install from another.
    #[serde(default)]
    pub snapshot_installs: u32,
    /// See [`FaultKind`] for the keys. Each value is the number of faults that must take effect.
    #[serde(flatten)]
    pub faults: BTreeMap<FaultKind, u32>,
}

impl Required {
    /// The [`RequiredFault::kind`](stampede_chaos_history::RequiredFault) that stands for snapshot
    /// installs.
    pub const SNAPSHOT_INSTALLS: &str = "snapshot_installs";
}
