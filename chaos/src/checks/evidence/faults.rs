//! The faults of a run, put together from the history's events.
//!
//! The history has one event for each stage of a fault at each node. A [`Fault`] is all events
//! under one number, and a [`FaultSpan`] is the time for which it held one node. Checks ask these
//! two, and never read the events. A query includes faults that had no effect, unless it says not.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};

use stampede_chaos_history::{FaultEvent, FaultStage, NodeRole, Text};
use stampede_chaos_scenario::{ActionKind, FaultKind};

/// One planned fault, over all its targets.
pub(crate) struct Fault<'a> {
    pub(crate) number: u32,
    pub(crate) name: &'a Text,
    /// `None` for a disaster, and for a kind from another version of the tool.
    pub(crate) kind: Option<FaultKind>,
    /// In the order of the history, and never empty.
    events: Vec<&'a FaultEvent>,
}

/// One fault at one node that it hit.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FaultSpan<'a> {
    pub(crate) fault: u32,
    pub(crate) name: &'a Text,
    pub(crate) kind: Option<FaultKind>,
    pub(crate) node: u16,
    pub(crate) injected_ns: u64,
    pub(crate) effective_ns: Option<u64>,
    pub(crate) healed_ns: Option<u64>,
    /// When the last of the fault's targets was healed.
    all_healed_ns: Option<u64>,
}

/// Returns the faults, ordered by number.
pub(super) fn faults(events: &[FaultEvent]) -> Vec<Fault<'_>> {
    let mut faults = BTreeMap::new();
    for event in events {
        let fault = faults.entry(event.fault).or_insert_with(|| Fault {
            number: event.fault,
            name: &event.kind,
            kind: FaultKind::named(&event.kind),
            events: Vec::new(),
        });
        fault.events.push(event);
    }
    faults.into_values().collect()
}

impl<'a> Fault<'a> {
    fn at(&self, stage: FaultStage) -> impl Iterator<Item = &'a FaultEvent> {
        self.events.iter().copied().filter(move |event| event.stage == stage)
    }

    fn times(&self, stage: FaultStage) -> impl Iterator<Item = u64> {
        self.at(stage).map(|event| event.at_ns)
    }

    pub(crate) fn spans(&self) -> impl Iterator<Item = FaultSpan<'a>> {
        self.at(FaultStage::Injected).map(|hit| {
            let reached_ns = |stage| Some(self.at(stage).find(|it| it.node == hit.node)?.at_ns);
            FaultSpan {
                fault: self.number,
                name: self.name,
                kind: self.kind,
                node: hit.node,
                injected_ns: hit.at_ns,
                effective_ns: reached_ns(FaultStage::Effective),
                healed_ns: reached_ns(FaultStage::Healed),
                all_healed_ns: self.healed_ns(),
            }
        })
    }

    /// When its last target was hit. The cluster may have had a majority until then.
    pub(crate) fn injected_ns(&self) -> Option<u64> {
        self.times(FaultStage::Injected).max()
    }

    /// When it first took effect on any target.
    pub(crate) fn effective_ns(&self) -> Option<u64> {
        self.times(FaultStage::Effective).next()
    }

    /// When it began to disturb the cluster. A crash and a full disk are armed first, and fire only
    /// when they take effect. `None` unless the fault took effect.
    pub(crate) fn fired_ns(&self) -> Option<u64> {
        let effective_ns = self.times(FaultStage::Effective).max()?;
        let is_armed_first = self
            .kind
            .is_some_and(|kind| matches!(kind.action, ActionKind::Crash | ActionKind::FillDisk));
        if is_armed_first { Some(effective_ns) } else { self.injected_ns() }
    }

    /// When its last target was healed.
    pub(crate) fn healed_ns(&self) -> Option<u64> {
        self.times(FaultStage::Healed).max()
    }

    /// From when it had taken effect on its last target, until the first was healed.
    pub(crate) fn at_full_effect(&self) -> Option<Range<u64>> {
        Some(self.times(FaultStage::Effective).max()?..self.times(FaultStage::Healed).min()?)
    }

    /// The nodes that it was meant for. Node 0 stands for a target that was not found.
    pub(crate) fn targets(&self) -> BTreeSet<u16> {
        self.events.iter().map(|event| event.node).filter(|node| *node != 0).collect()
    }

    pub(crate) fn nodes_hit(&self) -> BTreeSet<u16> {
        self.at(FaultStage::Injected).map(|event| event.node).collect()
    }

    /// The nodes on which it took effect.
    pub(crate) fn nodes_affected(&self) -> BTreeSet<u16> {
        self.at(FaultStage::Effective).map(|event| event.node).collect()
    }

    /// A node's role when the fault hit it.
    pub(crate) fn role_of(&self, node: u16) -> Option<NodeRole> {
        self.at(FaultStage::Injected).find(|event| event.node == node).map(|event| event.role)
    }

    pub(crate) fn hit_the_leader(&self) -> bool {
        self.at(FaultStage::Injected).any(|event| event.role == NodeRole::Leader)
    }

    /// Leader if it hit the leader, or else the role of its first target.
    pub(crate) fn role(&self) -> NodeRole {
        if self.hit_the_leader() { NodeRole::Leader } else { self.events[0].role }
    }

    /// The term of each node that it hit, in the order of the hits.
    pub(crate) fn terms(&self) -> impl Iterator<Item = u64> {
        self.at(FaultStage::Injected).map(|event| event.term)
    }

    /// The target that led in the highest term when the fault was planned.
    pub(crate) fn planned_leader(&self) -> Option<u16> {
        let leaders = self.at(FaultStage::Planned).filter(|event| event.role == NodeRole::Leader);
        leaders.max_by_key(|event| event.term).map(|event| event.node)
    }
}

impl FaultSpan<'_> {
    /// From the injection to the heal of this node, or else forever.
    pub(crate) fn times(&self) -> RangeInclusive<u64> {
        self.injected_ns..=self.healed_ns.unwrap_or(u64::MAX)
    }

    /// From the injection until the fault's last target was healed, or else forever.
    pub(crate) fn until_all_healed(&self) -> Range<u64> {
        self.injected_ns..self.all_healed_ns.unwrap_or(u64::MAX)
    }

    /// Whether the fault held this node at that time.
    pub(crate) fn covers(&self, node: u16, at_ns: u64) -> bool {
        self.node == node && self.times().contains(&at_ns)
    }
}
