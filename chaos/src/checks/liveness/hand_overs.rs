//! Part of V14: a leader that is drained or low on disk space must transfer leadership in time.
//!
//! Such a fault takes effect when the node follows another leader, or when the tool stops waiting
//! for that. So the time until it takes effect is the time of the transfer.

use std::time::Duration;

use stampede_chaos_history::FaultStage;
use stampede_chaos_scenario::FaultKind;
use stampede_chaos_scenario::limits::{DRAINED_WITHIN, LOW_DISK_REACTION_TIMEOUT};

use super::harness_lag::lag_excuse;
use super::timeline::Window;
use crate::{Evidence, Finding};

pub(super) fn check(evidence: &Evidence, windows: &[Window], finding: &mut Finding) {
    for event in evidence.faults.iter().filter(|event| event.stage == FaultStage::Effective) {
        let (state, bound) = match FaultKind::named(&event.kind) {
            Some(FaultKind::DrainLeader) => ("drained", DRAINED_WITHIN),
            Some(FaultKind::LowDiskLeader) => ("low on disk space", LOW_DISK_REACTION_TIMEOUT),
            _ => continue,
        };
        let Some(window) = windows.iter().find(|window| window.fault == event.fault) else {
            continue;
        };
        if Duration::from_nanos(event.at_ns.saturating_sub(window.injected_ns)) < bound {
            continue;
        }

        let text = format!(
            "fault {}: node {} was {state}, but did not transfer leadership within {bound:?}",
            event.fault, event.node
        );
        let excuse = match windows.iter().find(|other| other.overlaps(window)) {
            Some(other) => Some(format!("fault {} may have left it no successor", other.fault)),
            None => lag_excuse(evidence, window.injected_ns..event.at_ns),
        };
        finding.missed_unless(excuse, &[], text);
    }
}
