//! The verdict of a capacity search.
//!
//! A search overloads the cluster on purpose, so the objectives of a drill do not apply to it. Its
//! one objective is to find a rate. Safety is checked as in any run.

use stampede_chaos_history::capacity::{Capacity, Limit};

use super::{Objectives, Verdict, overall_ruling};
use crate::{Invariant, Rule};

impl Verdict {
    pub(crate) fn add_capacity(&mut self, capacity: Capacity) {
        let is_cut_short = matches!(capacity.limit, Limit::NodeNotDown | Limit::Stopped);
        self.revise_findings(|finding| {
            finding.drop_objectives();
            if finding.id == Invariant::Recovery.id() && (is_cut_short || capacity.per_s == 0) {
                let why = format!("the capacity was not found: {}", capacity.reason);
                finding.cannot_judge(Rule::CAPACITY, why);
            }
        });

        // No buyer arrives until the nodes are down, so these times would measure the tool's wait.
        self.stats.iter_mut().for_each(|stats| stats.longest_pause = None);
        for fault in &mut self.fault_times {
            fault.detected_after_ms = None;
            fault.writes_after_ms = None;
        }

        let findings = self.findings();
        self.verdict = overall_ruling(&findings);
        self.objectives = Some(Objectives::from_findings(&findings));
        self.capacity = Some(capacity);
    }
}
