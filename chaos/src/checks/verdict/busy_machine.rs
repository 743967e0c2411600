//! The effect of the machine's slowdown on a verdict.
//!
//! A correct system can miss any objective on a busy machine, so a missed objective is inconclusive
//! there. A safety violation always counts.

use stampede_chaos_history::RunFolder;
use stampede_chaos_util::limits::SLOWDOWN_MIN;
use stampede_chaos_util::slowdown::{Summary, is_busy};

use super::{Objectives, Verdict, overall_ruling};
use crate::liveness::harness_lag::{busy_excuse, read_slowdown};

impl Verdict {
    /// The one of `notes` that says that the machine was busy.
    #[must_use]
    pub const fn busy_machine_note(&self) -> Option<&String> {
        self.busy_machine_note.as_ref()
    }

    /// Whether safety held on a busy machine, where no objective counts as missed. One late call or
    /// slow sync is not enough, because it can hide a miss of any size.
    pub(super) fn is_only_machine_in_doubt(&self) -> bool {
        self.only_objectives_failed().is_some() && self.busy_machine_note().is_some()
    }

    /// Notes the run's slowdown, unless it was low, and excuses the misses of a busy machine.
    pub(crate) fn allow_for_slowdown(&mut self, folder: &RunFolder) {
        let Summary { mean, peak } = match read_slowdown(folder) {
            Ok(summary) => summary,
            Err(error) => return self.notes.push(format!("slowdown.json cannot be read: {error}")),
        };

        let cause = busy_excuse(mean);
        if is_busy(mean) {
            let note = format!("the machine was busy: {cause}, so no objective counts as missed");
            self.notes.push(note.clone());
            self.busy_machine_note = Some(note);
            self.excuse_misses(&cause);
        } else if mean >= SLOWDOWN_MIN {
            self.notes.push(format!("{cause}, and {peak:.1} at the peak"));
        }
    }

    fn excuse_misses(&mut self, excuse: &str) {
        self.revise_findings(|finding| {
            for miss in finding.take_misses() {
                finding.record_unless(Some(excuse.to_owned()), miss);
            }
        });

        let findings = self.findings();
        self.verdict = overall_ruling(&findings);
        self.objectives = Some(Objectives::from_findings(&findings));
    }
}
