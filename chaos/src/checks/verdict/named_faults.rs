//! A verdict's faults under their names, for text that people read.

use std::collections::BTreeMap;

use super::Verdict;
use crate::liveness::fault_times::FaultTimes;

impl Verdict {
    /// `fault_times`, with each fault's name in place of its kind.
    #[must_use]
    pub fn named_fault_times(&self) -> Vec<FaultTimes> {
        let named = |fault: &FaultTimes| FaultTimes {
            kind: self.fault_name(fault).to_owned(),
            ..fault.clone()
        };
        self.fault_times.iter().map(named).collect()
    }

    /// `faults`, counted by name instead of by kind.
    #[must_use]
    pub fn faults_by_name(&self) -> BTreeMap<String, u64> {
        let mut counts = self.faults.clone();
        for fault in self.fault_times.iter().filter(|fault| fault.effective_ms.is_some()) {
            if let Some(count) = counts.get_mut(&fault.kind).filter(|count| **count > 0) {
                *count -= 1;
                *counts.entry(self.fault_name(fault).to_owned()).or_default() += 1;
            }
        }

        counts.retain(|_, count| *count > 0);
        counts
    }

    fn fault_name<'a>(&'a self, fault: &'a FaultTimes) -> &'a str {
        match &self.stats {
            Some(stats) => stats.fault_names.get(fault.fault, &fault.kind),
            None => &fault.kind,
        }
    }
}
