//! Set of the faults that are active now, for the live view and the tool's metrics.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;

use super::cluster::{FaultEvent, FaultStage};

/// A shared handle: all clones see the same faults.
#[derive(Debug, Clone, Default)]
pub struct ActiveFaults(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    /// The latest stage of each active fault at each node. `at_ns` is the time of its injection.
    on: BTreeMap<(u32, u16), FaultEvent>,
    effective: BTreeSet<u32>,
    /// The kind of each injected fault, by number.
    fired: BTreeMap<u32, String>,
}

impl ActiveFaults {
    pub fn note(&self, event: &FaultEvent) {
        let mut faults = self.0.lock();
        let place = (event.fault, event.node);
        match event.stage {
            FaultStage::Planned => {}
            FaultStage::Injected => {
                faults.fired.insert(event.fault, event.kind.to_string());
                faults.on.insert(place, event.clone());
            }
            FaultStage::Effective => {
                faults.effective.insert(event.fault);
                faults.on.entry(place).or_insert_with(|| event.clone()).stage =
                    FaultStage::Effective;
            }
            FaultStage::Healed => drop(faults.on.remove(&place)),
        }
    }

    /// The active faults, sorted by number and node.
    #[must_use]
    pub fn now(&self) -> Vec<FaultEvent> {
        self.0.lock().on.values().cloned().collect()
    }

    /// The number of faults of this kind that have been injected so far.
    #[must_use]
    pub fn fired(&self, kind: &str) -> usize {
        self.0.lock().fired.values().filter(|fired| *fired == kind).count()
    }

    /// The number of faults that took effect.
    #[must_use]
    pub fn effective_count(&self) -> usize {
        self.0.lock().effective.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NodeRole;

    #[test]
    fn fault_is_active_from_injection_until_undone() {
        let faults = ActiveFaults::default();
        let step = |fault, node, stage| FaultEvent {
            at_ns: stage as u64,
            fault,
            stage,
            kind: "kill-all".into(),
            node,
            role: NodeRole::Unknown,
            term: 0,
        };
        let on = || faults.now().iter().map(|event| (event.fault, event.node)).collect::<Vec<_>>();
        faults.note(&step(1, 1, FaultStage::Planned));
        assert_eq!((on(), faults.effective_count()), (vec![], 0));
        for node in [1, 2] {
            faults.note(&step(1, node, FaultStage::Injected));
            faults.note(&step(1, node, FaultStage::Effective));
        }
        let first = &faults.now()[0];
        assert_eq!(
            (first.stage, first.at_ns),
            (FaultStage::Effective, FaultStage::Injected as u64),
            "since its firing"
        );
        faults.note(&step(1, 1, FaultStage::Healed));
        assert_eq!((on(), faults.effective_count()), (vec![(1, 2)], 1), "two nodes, and one fault");
        faults.note(&step(1, 2, FaultStage::Healed));
        assert_eq!((on(), faults.effective_count()), (vec![], 1));
        assert_eq!((faults.fired("kill-all"), faults.fired("kill-leader")), (1, 0));
    }
}
