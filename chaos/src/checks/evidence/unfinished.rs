//! Evidence of a run that ended before it had exported the whole log.
//!
//! The tool collects the log and its events throughout a run, so a stopped run has a beginning of
//! each. Responses are compared with the log as far as it reaches, and beyond that with each other.

use std::path::PathBuf;

use stampede_chaos_history::{FaultStage, HistoryReader, Record, RunFolder};
use stampede_chaos_scenario::DisasterKind;

use super::Evidence;
use super::call_timing::shown_index;

/// The files with the log and the events of the cluster that is checked.
pub(crate) struct Exports {
    pub(crate) log: PathBuf,
    pub(crate) events: PathBuf,
}

impl Exports {
    pub(crate) fn find(folder: &RunFolder, evidence: &Evidence) -> Self {
        if ended_in_disaster(folder, evidence) {
            return Self { log: folder.old_log(), events: folder.old_events() };
        }
        Self { log: or_unfinished(folder.log()), events: or_unfinished(folder.events()) }
    }
}

fn or_unfinished(path: PathBuf) -> PathBuf {
    if path.exists() { path } else { path.with_extension("unfinished") }
}

/// Whether the run gave up its old cluster, but did not record what the restore kept.
fn ended_in_disaster(folder: &RunFolder, evidence: &Evidence) -> bool {
    evidence.loss.is_none() && folder.old_log().exists()
}

/// The time after which correct responses could look wrong, because the evidence that explains them
/// is missing. Only a run with a disaster has such a time. `evidence` must have its log.
pub(super) fn checkable_until_ns(folder: &RunFolder, evidence: &Evidence) -> Option<u64> {
    let mut records = HistoryReader::readable(&folder.history());
    if ended_in_disaster(folder, evidence) {
        let last_node = evidence.facts.nodes.len().checked_sub(1)?;
        return records.filter_map(|record| node_lost_ns(&record)).nth(last_node);
    }

    // A recovery replaces records without any call, and only the log shows that.
    let loss = evidence.loss.as_ref().filter(|_| !folder.log().exists())?;
    records.find_map(|record| {
        let (Record::Return(answer) | Record::LateReturn(answer)) = record else { return None };
        let is_beyond_log = shown_index(&answer.outcome)? > evidence.log.last_index();
        (is_beyond_log && !loss.is_old(answer.at_ns)).then(|| answer.at_ns.saturating_sub(1))
    })
}

/// The time at which a disaster took a node, if that is what the record says.
fn node_lost_ns(record: &Record) -> Option<u64> {
    let Record::Fault(event) = record else { return None };
    let disasters = [DisasterKind::LoseAll, DisasterKind::LoseMajority].map(DisasterKind::name);
    let is_lost = event.stage == FaultStage::Effective && disasters.contains(&event.kind.as_str());
    is_lost.then_some(event.at_ns)
}
