//! The counts of a run's documents, for the coverage of V31, `verdict.json` and the report.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use stampede_chaos_history::wire::uploads::{CONNECTION_BROKEN, Ending};
use stampede_chaos_scenario::ActionKind;
use stampede_chaos_util::stats::{Spread, grouped, ms};

use super::observed::{Account, Attempt, Observed};
use crate::liveness::timeline::Window;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DocumentResults {
    /// The durations of the attempts that got a stamped file.
    pub(crate) upload_ms: Option<Spread>,
    /// The number of `uploads`, `stamps` and `seals`, of each mishap, and of the buyers with each
    /// use case. `put_back` counts the uploads whose seal came back after a restore.
    pub counts: BTreeMap<String, u64>,
}

impl DocumentResults {
    /// `faults` lists only the faults that took effect.
    pub(super) fn from_observed(seen: &Observed, faults: &[Window]) -> Self {
        let kills = || faults.iter().filter(|fault| ActionKind::KillSealer.is_named(&fault.kind));
        let is_interrupted = |Attempt { upload, .. }: &&Attempt| {
            upload.response.reason == CONNECTION_BROKEN
                && kills().any(|kill| {
                    upload.sent_ns <= kill.undone_ns && kill.injected_ns <= upload.ended_ns
                })
        };
        let mut counts = BTreeMap::new();
        let mut add =
            |name: &str, count: usize| *counts.entry(name.to_owned()).or_default() += count as u64;
        add("leader_kills", faults.iter().filter(|fault| fault.is_leader_kill()).count());
        for Account { attempts, stamps, .. } in seen.accounts.values() {
            add("uploads", attempts.len());
            add("stamps", stamps.len());
            add("seals", stamps.iter().map(|stamp| stamp.used.sealed_sha256.len()).sum());
            let put_back = attempts.iter().filter(|attempt| seen.is_put_back(attempt)).count();
            if put_back > 0 {
                add("put_back", put_back);
            }
            add("interrupted", attempts.iter().filter(is_interrupted).count());
            add(
                "retried",
                attempts.iter().filter(|attempt| is_resolved_elsewhere(attempt, attempts)).count(),
            );
            let answered = attempts.iter().filter(|attempt| attempt.upload.response.is_final());
            let use_cases: BTreeSet<_> = answered.map(|attempt| &attempt.upload.use_case).collect();
            for use_case in use_cases {
                add(use_case, 1);
            }
        }
        let served = seen
            .accounts
            .values()
            .flat_map(|account| &account.attempts)
            .filter(|it| it.has_stamped_file());
        Self {
            upload_ms: Spread::of(
                served.map(|it| ms(it.upload.ended_ns.saturating_sub(it.upload.sent_ns))),
            ),
            counts,
        }
    }

    pub fn count(&self, name: &str) -> u64 {
        self.counts.get(name).copied().unwrap_or(0)
    }
}

/// Whether the attempt's outcome was unknown, and a retry at another sealer got a final response.
fn is_resolved_elsewhere(attempt: &Attempt, attempts: &[Attempt]) -> bool {
    let resolves = |Attempt { upload, .. }: &Attempt| {
        upload.response.is_final()
            && upload.sealer != attempt.upload.sealer
            && upload.sent_ns >= attempt.upload.ended_ns
    };
    attempt.ending() == Ending::Unknown
        && attempts.iter().any(|other| other.request() == attempt.request() && resolves(other))
}

impl fmt::Display for DocumentResults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [stamps, seals, uploads, interrupted] =
            ["stamps", "seals", "uploads", "interrupted"].map(|it| grouped(self.count(it)));
        write!(
            f,
            "{stamps} stamps on {seals} files, from {uploads} uploads of which kills interrupted \
             {interrupted}"
        )?;
        self.upload_ms
            .map_or(Ok(()), |spread| write!(f, "; time to a stamped file: {}", spread.durations()))
    }
}
