//! The `[faults]` and `[required]` tables: the faults to inject, and how many must take effect.

use std::collections::BTreeMap;
use std::ops::Not;

use serde::{Deserialize, Serialize};

use super::{
    ActionKind, CrashPoint, Fault, FaultKind, FaultsWhen, Lasts, Limit, Mechanism, Packets,
    Parameters, Scenario, Span,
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
        self.need(Mechanism::Links) || self.need(Mechanism::Firewall)
    }

    /// Whether each node needs a disk that the tool created.
    #[must_use]
    pub fn need_disks(&self) -> bool {
        self.need(Mechanism::Disks)
    }

    /// Whether a fault needs control groups.
    #[must_use]
    pub fn need_groups(&self) -> bool {
        self.need(Mechanism::Processors) || self.need(Mechanism::Memory)
    }

    /// Whether the node binary needs the `drill-controls` feature.
    #[must_use]
    pub fn need_controls(&self) -> bool {
        self.need(Mechanism::Clocks) || self.need(Mechanism::CrashPoints)
    }

    #[must_use]
    pub fn need(&self, mechanism: Mechanism) -> bool {
        self.kinds().any(|kind| kind.action.mechanism() == mechanism)
    }

    #[must_use]
    pub fn have(&self, action: ActionKind) -> bool {
        self.kinds().any(|kind| kind.action == action)
    }

    /// Whether the nodes start with the previous program.
    #[must_use]
    pub fn upgrade(&self) -> bool {
        self.have(ActionKind::Upgrade)
    }

    /// The longest time for which one of the faults lasts.
    #[must_use]
    pub fn longest(&self) -> Span {
        let random = self.random.iter().map(RandomFaults::lasts);
        let fixed = self.at.iter().map(FaultAt::lasts);
        let conditional = self.when.iter().flat_map(|when| &when.faults).map(|one| one.lasts());
        random.chain(fixed).chain(conditional).map(|lasts| lasts.max).max().unwrap_or_default()
    }

    pub fn kinds(&self) -> impl Iterator<Item = FaultKind> {
        let random = self.random.iter().map(|one| one.kind);
        let fixed = self.at.iter().map(|one| one.kind);
        let conditional = self.when.iter().flat_map(|when| &when.faults).map(|one| one.kind);
        random.chain(fixed).chain(conditional)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct RandomFaults {
    /// The kind of fault.
    pub kind: FaultKind,
    /// The number of faults.
    pub count: u32,
    /// The time until a fault is undone: one value, or a range such as `"1s..3s"`.
    pub lasts: Option<Lasts>,
    /// With `lasts_max`, another way to write the range of `lasts`.
    pub lasts_min: Option<Span>,
    /// The end of that range.
    pub lasts_max: Option<Span>,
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
    /// A number that selects the target, modulo the number of targets, and the shape of any damage.
    /// By default the seed chooses.
    pub choice: Option<u32>,
    /// The fault does not wait for an earlier one to be undone, if the two can overlap.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub beside: bool,
}

impl RandomFaults {
    #[must_use]
    pub fn lasts(&self) -> Lasts {
        self.given_lasts().unwrap_or_default()
    }

    pub(crate) fn given_lasts(&self) -> Option<Lasts> {
        self.lasts.or_else(|| Some(Lasts { min: self.lasts_min?, max: self.lasts_max? }))
    }

    #[must_use]
    pub const fn parameters(&self) -> Parameters {
        let Self { delay, packets, offset, point, limit, .. } = *self;
        Parameters { delay, packets, offset, point, limit }
    }
}

impl FaultAt {
    /// A fault that fires once, on the node that the seed chooses.
    #[must_use]
    pub fn new(fault: Fault, at: Span, lasts: Span) -> Self {
        let Parameters { delay, packets, offset, point, limit } = fault.action.parameters();
        Self {
            kind: fault.kind(),
            at,
            every: None,
            lasts: Some(lasts.into()),
            delay,
            packets,
            offset,
            point,
            limit,
            choice: None,
            beside: false,
        }
    }

    #[must_use]
    pub fn lasts(&self) -> Lasts {
        self.lasts.unwrap_or_default()
    }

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

impl Scenario {
    /// How many faults of each kind must take effect. The default is one of each kind that is sure
    /// to fire. A conditional fault is not, nor is any fault if a bulk load may end the phase.
    #[must_use]
    pub fn required_counts(&self) -> BTreeMap<FaultKind, u32> {
        let random = self.faults.random.iter().filter(|one| one.count > 0).map(|one| one.kind);
        let timed = random.chain(self.faults.at.iter().map(|one| one.kind));
        let certain = timed.filter(|_| self.traffic.bulk.is_none());

        let mut counts: BTreeMap<FaultKind, u32> = certain.map(|kind| (kind, 1)).collect();
        counts.extend(&self.required.faults);
        counts.retain(|_, count| *count > 0);
        counts
    }

    /// Whether a fault of this kind must take effect.
    #[must_use]
    pub fn requires(&self, kind: FaultKind) -> bool {
        self.required_counts().contains_key(&kind)
    }
}
