//! Part of V14: a leader that is drained or low on disk space must transfer leadership in time.
//!
//! Such a fault takes effect when the node follows another leader, or when the tool stops waiting
//! for that. So the time until it takes effect is the time of the transfer. A late transfer
//! misses an objective, and none at all violates safety.

use std::time::Duration;

use stampede_chaos_history::FaultStage;
use stampede_chaos_scenario::limits::{
    DRAINED_WITHIN, HAND_OVER_TIME_MAX, LOW_DISK_REACTION_TIMEOUT,
};
use stampede_chaos_scenario::{ActionKind, FaultKind, FaultTarget};

use super::harness_lag::lag_excuse;
use super::timeline::Window;
use crate::{Evidence, Finding};

pub(super) fn check(evidence: &Evidence, windows: &[Window], finding: &mut Finding) {
    for event in evidence.faults.iter().filter(|event| event.stage == FaultStage::Effective) {
        let kind = FaultKind::named(&event.kind).filter(|kind| kind.target == FaultTarget::Leader);
        let (state, bound) = match kind.map(|kind| kind.action) {
            Some(ActionKind::Drain) => ("drained", DRAINED_WITHIN),
            Some(ActionKind::LowDisk) => ("low on disk space", LOW_DISK_REACTION_TIMEOUT),
            _ => continue,
        };
        let Some(window) = windows.iter().find(|window| window.fault == event.fault) else {
            continue;
        };
        let took = Duration::from_nanos(event.at_ns.saturating_sub(window.injected_ns));
        if took < bound {
            continue;
        }

        let has_kept_leading = took >= HAND_OVER_TIME_MAX;
        let exceeded = if has_kept_leading { HAND_OVER_TIME_MAX } else { bound };
        let text = format!(
            "fault {}: node {} was {state}, but did not transfer leadership within {} s",
            event.fault,
            event.node,
            exceeded.as_secs()
        );
        let excuse = match windows.iter().find(|other| other.overlaps(window)) {
            Some(other) => Some(format!("fault {} may have left it no successor", other.fault)),
            None => lag_excuse(evidence, window.injected_ns..event.at_ns),
        };
        match excuse {
            None if has_kept_leading => finding.violated_at(event.at_ns, None, text),
            excuse => finding.missed_unless(excuse, &[], text),
        }
    }
}
