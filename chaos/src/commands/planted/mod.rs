//! The `planted-bugs` command: the checker must find every planted bug, and pass the bug-free
//! build.
//!
//! Each bug's scenario runs with one seed after another, until the verdict is *violated* and names
//! an invariant that this bug violates. The validation fails if no seed exposes a bug, or if a run
//! fails only for another reason. See `docs/contributing/validation.md`.

mod table;

use std::path::PathBuf;
use std::time::Instant;

use anyhow::ensure;
use stampede_chaos_checks::invariant::Invariant::{
    AfterRestore, DiskFaults, DocumentsStampedOnce, Durability, Expiry, Idempotence,
    IssuedOrRefunded, Linearizability, MoneyBalances, Monotonicity, NoEffect, Notifications,
    PortalEvents, PortalShares, RaftSafety, Reconciliation, Recovery, RefundsPaidOnce,
    ReplicasAgree, Restore, SerialAccounting, UniqueSerials,
};
use stampede_chaos_checks::verdict::{Exit, FailOn};
use stampede_chaos_cluster::{Binaries, remove_data};
use stampede_chaos_run::drill::drill;
use stampede_chaos_run::interrupt::Interrupt;
use stampede_chaos_run::outcome::RunResult;
use stampede_chaos_scenario::Scenario;
use stampede_chaos_util::say;

use crate::quiet;
use table::Row;

/// Seeds tried for each bug before it counts as missed.
pub const SEEDS_MAX: u64 = 6;
/// Runs of the bug-free build.
pub const CLEAN_RUNS: u64 = 24;

/// A deliberate defect in a build with the feature `planted-bugs`.
pub(crate) struct PlantedBug {
    pub number: u8,
    pub what: &'static str,
    /// The scenario that exposes the bug.
    pub scenario: &'static str,
    /// Ids of the invariants that the bug violates. The checker must report one of them.
    pub breaks: &'static [&'static str],
}

/// The invariants that a fork violates.
const LOSES_WRITES: &[&str] = &[Durability.id(), UniqueSerials.id(), DiskFaults.id()];

/// The invariants that a forgotten request violates.
const REPEATS: &[&str] = &[Idempotence.id(), Linearizability.id()];

/// The bugs that a drill can find. The simulation and the storage tests find the others.
const PLANTED_BUGS: &[PlantedBug] = &[
    PlantedBug {
        number: 1,
        what: "responds before the commit",
        scenario: "leader-kill",
        breaks: &[Durability.id(), Linearizability.id()],
    },
    PlantedBug {
        number: 2,
        what: "omits the serial counter from snapshots",
        scenario: "snapshot-churn",
        breaks: &[UniqueSerials.id(), SerialAccounting.id(), ReplicasAgree.id()],
    },
    PlantedBug {
        number: 3,
        what: "forgets payments on restart",
        scenario: "restart-all",
        breaks: &[
            Durability.id(),
            Reconciliation.id(),
            Idempotence.id(),
            Linearizability.id(),
            ReplicasAgree.id(),
            Notifications.id(),
        ],
    },
    PlantedBug {
        number: 4,
        what: "decides refunds outside the log",
        scenario: "isolate-leader",
        breaks: &[IssuedOrRefunded.id(), Linearizability.id(), Notifications.id()],
    },
    PlantedBug {
        number: 5,
        what: "skips the log fsync",
        scenario: "power-cut",
        breaks: &[
            Durability.id(),
            Idempotence.id(),
            Linearizability.id(),
            ReplicasAgree.id(),
            RaftSafety.id(),
            DiskFaults.id(),
        ],
    },
    PlantedBug {
        number: 6,
        what: "skips the vote fsync",
        scenario: "restart-all",
        breaks: &[UniqueSerials.id(), RaftSafety.id()],
    },
    PlantedBug {
        number: 7,
        what: "serves reads as a deposed leader",
        scenario: "isolate-leader",
        breaks: &[Monotonicity.id(), Linearizability.id()],
    },
    PlantedBug {
        number: 8,
        what: "allocates serials from an unfenced block",
        scenario: "isolate-leader",
        breaks: &[UniqueSerials.id(), Linearizability.id()],
    },
    PlantedBug {
        number: 9,
        what: "reads the local clock in apply",
        scenario: "leader-kill",
        breaks: &[ReplicasAgree.id()],
    },
    PlantedBug {
        number: 10,
        what: "writes changes and the applied index separately",
        scenario: "restart-all",
        breaks: &[
            UniqueSerials.id(),
            SerialAccounting.id(),
            MoneyBalances.id(),
            Linearizability.id(),
            ReplicasAgree.id(),
        ],
    },
    PlantedBug {
        number: 11,
        what: "reports a timeout as a rejection",
        scenario: "slow-client-deadlines",
        breaks: &[NoEffect.id()],
    },
    PlantedBug {
        number: 12,
        what: "acknowledges a webhook before the commit",
        scenario: "leader-kill",
        breaks: &[Notifications.id()],
    },
    PlantedBug {
        number: 13,
        what: "trusts the leader's own clock",
        scenario: "clock-jump",
        breaks: &[Expiry.id()],
    },
    PlantedBug {
        number: 14,
        what: "purges the log before the snapshot is durable",
        scenario: "power-cut",
        breaks: &[DiskFaults.id()],
    },
    PlantedBug {
        number: 15,
        what: "reads without checksums",
        scenario: "bit-flips",
        breaks: &[ReplicasAgree.id(), DiskFaults.id()],
    },
    PlantedBug {
        number: 16,
        what: "keeps leading while it is slow or its disk stalls",
        scenario: "grey-failures",
        breaks: &[Recovery.id()],
    },
    PlantedBug {
        number: 17,
        what: "restores without the serial rule",
        scenario: "lose-majority",
        breaks: &[Restore.id()],
    },
    PlantedBug {
        number: 18,
        what: "forgets a payment that has left the write buffer",
        scenario: "old-data",
        breaks: REPEATS,
    },
    PlantedBug {
        number: 19,
        what: "ignores a lost tail of its log",
        scenario: "lost-tail",
        breaks: LOSES_WRITES,
    },
    PlantedBug {
        number: 20,
        what: "votes while it waits for its repair",
        scenario: "lost-tail",
        breaks: LOSES_WRITES,
    },
    PlantedBug {
        number: 24,
        what: "ends a repair's wait with only a majority",
        scenario: "lost-tail",
        breaks: LOSES_WRITES,
    },
    PlantedBug {
        number: 27,
        what: "trusts a start on an old copy of the disk",
        scenario: "old-disk",
        breaks: LOSES_WRITES,
    },
    PlantedBug {
        number: 32,
        what: "issues above its lease's ceiling",
        scenario: "restore-from-backup",
        breaks: &[Restore.id()],
    },
    PlantedBug {
        number: 33,
        what: "puts unconfirmed stamps on documents",
        scenario: "restore-from-backup",
        breaks: &[AfterRestore.id()],
    },
    PlantedBug {
        number: 34,
        what: "voids unconfirmed stamps during a recovery",
        scenario: "restore-from-backup",
        breaks: &[AfterRestore.id()],
    },
    PlantedBug {
        number: 35,
        what: "settles refunds during a recovery",
        scenario: "lose-majority",
        breaks: &[AfterRestore.id()],
    },
    PlantedBug {
        number: 36,
        what: "refunds a payment that precedes its lost order",
        scenario: "lose-majority",
        breaks: &[AfterRestore.id()],
    },
    PlantedBug {
        number: 37,
        what: "ignores receipts",
        scenario: "lose-majority",
        breaks: &[AfterRestore.id()],
    },
    PlantedBug {
        number: 38,
        what: "restores without marking the target",
        scenario: "restore-twice",
        breaks: &[Restore.id()],
    },
    PlantedBug {
        number: 39,
        what: "ignores an earlier restore",
        scenario: "restore-twice",
        breaks: &[Restore.id()],
    },
    PlantedBug {
        number: 40,
        what: "restores beside live members",
        scenario: "restore-beside-old",
        breaks: &[Restore.id()],
    },
    PlantedBug {
        number: 41,
        what: "restores below the ceiling",
        scenario: "restore-from-backup",
        breaks: &[Restore.id()],
    },
    PlantedBug {
        number: 42,
        what: "ignores a restore record",
        scenario: "restore-beside-old",
        breaks: &[Restore.id()],
    },
    PlantedBug {
        number: 43,
        what: "ignores an archive that is ahead",
        scenario: "revert-all-disks",
        breaks: &[Restore.id()],
    },
    PlantedBug {
        number: 44,
        what: "sends a refund again without a look-up",
        scenario: "refund-rush",
        breaks: &[RefundsPaidOnce.id()],
    },
    PlantedBug {
        number: 45,
        what: "returns a file before its seal is recorded",
        scenario: "stamp-documents",
        breaks: &[DocumentsStampedOnce.id()],
    },
    PlantedBug {
        number: 46,
        what: "ignores a known reference if the digest differs",
        scenario: "stamp-documents",
        breaks: &[DocumentsStampedOnce.id()],
    },
    PlantedBug {
        number: 47,
        what: "keeps the quota of an expired order",
        scenario: "portal-webhooks",
        breaks: &[PortalShares.id()],
    },
    PlantedBug {
        number: 48,
        what: "ignores an account's quota",
        scenario: "portal-webhooks",
        breaks: &[PortalShares.id()],
    },
    PlantedBug {
        number: 49,
        what: "records a webhook cursor before delivery",
        scenario: "portal-webhooks",
        breaks: &[PortalEvents.id()],
    },
    PlantedBug {
        number: 50,
        what: "delivers webhooks to every portal",
        scenario: "portal-webhooks",
        breaks: &[PortalEvents.id()],
    },
    PlantedBug {
        number: 51,
        what: "forgets a stamping that has left the write buffer",
        scenario: "old-data",
        breaks: REPEATS,
    },
    PlantedBug {
        number: 52,
        what: "forgets a settlement that has left the write buffer",
        scenario: "old-data",
        breaks: REPEATS,
    },
    PlantedBug {
        number: 53,
        what: "uses a second stamp for a repeated `StampFromAccount`",
        scenario: "smoke",
        breaks: REPEATS,
    },
    PlantedBug {
        number: 54,
        what: "does not find a payment by its second id",
        scenario: "smoke",
        breaks: REPEATS,
    },
    PlantedBug {
        number: 55,
        what: "drops one index entry at each flush",
        scenario: "old-data",
        breaks: &[Durability.id(), DiskFaults.id()],
    },
    PlantedBug {
        number: 56,
        what: "does not put a sealed file's receipt back",
        scenario: "restore-from-backup",
        breaks: &[DocumentsStampedOnce.id()],
    },
    PlantedBug {
        number: 58,
        what: "prints another code on a label",
        scenario: "stamp-documents",
        breaks: &[DocumentsStampedOnce.id()],
    },
    PlantedBug {
        number: 59,
        what: "says that no stamp was used, and then uses one",
        scenario: "stamp-documents",
        breaks: &[DocumentsStampedOnce.id()],
    },
    PlantedBug {
        number: 60,
        what: "keeps leading while it is drained",
        scenario: "maintenance",
        breaks: &[Recovery.id()],
    },
    PlantedBug {
        number: 61,
        what: "keeps new orders throttled",
        scenario: "casn2024-leader-kill",
        breaks: &[Recovery.id()],
    },
    PlantedBug {
        number: 62,
        what: "hands over only once",
        scenario: "grey-failures",
        breaks: &[Recovery.id()],
    },
];

/// Scenarios for the bug-free build, run in turn. Every bug's scenario is here, because a violation
/// that also appears without the bug proves nothing.
const CLEAN_SCENARIOS: [&str; 24] = [
    "leader-kill",
    "restart-all",
    "slow-client-deadlines",
    "snapshot-churn",
    "power-cut",
    "isolate-leader",
    "grey-failures",
    "clock-jump",
    "bit-flips",
    "casn2024-leader-kill",
    "lose-majority",
    "restore-from-backup",
    "old-data",
    "lost-tail",
    "old-disk",
    "restore-beside-old",
    "restore-twice",
    "revert-all-disks",
    "refund-rush",
    "refund-restore",
    "stamp-documents",
    "portal-webhooks",
    "smoke",
    "maintenance",
];

pub struct Options {
    /// The node program with the planted bugs.
    pub planted: PathBuf,
    pub sound: Binaries,
    /// Bug numbers to look for; empty for all.
    pub only: Vec<u8>,
    pub seeds: u64,
    pub clean_runs: u64,
    /// Number of times to find each bug, with different seeds each time.
    pub finds: u64,
    /// A file in which to update the kill matrix.
    pub table: Option<PathBuf>,
}

/// Prints a line for each bug and for each run of the bug-free build. Returns `Held` only if every
/// bug was found and every bug-free run held, and `Interrupted` on Ctrl-C.
///
/// # Errors
/// A build is missing, or the tool itself failed.
pub fn run(options: &Options, interrupt: &Interrupt, revision: &str) -> anyhow::Result<Exit> {
    ensure!(
        options.only.iter().all(|number| PLANTED_BUGS.iter().any(|bug| bug.number == *number)),
        "--only contains a bug that no drill looks for; the numbers are {}",
        PLANTED_BUGS.iter().map(|bug| bug.number.to_string()).collect::<Vec<_>>().join(", ")
    );
    let mut all_well = true;
    let mut rows = Vec::new();
    for bug in PLANTED_BUGS
        .iter()
        .filter(|bug| options.only.is_empty() || options.only.contains(&bug.number))
    {
        let mut row = Row::for_bug(bug);
        for find in 0..options.finds {
            match search_for_bug(options, bug, find * options.seeds + 1, interrupt, revision)? {
                SearchResult::Found { by, seconds } => row.add(&by, seconds),
                SearchResult::Missed => all_well = false,
                SearchResult::Interrupted => return Ok(Exit::Interrupted),
            }
        }
        rows.push(row);
    }
    if let Some(file) = &options.table {
        table::write(file, &rows)?;
    }
    for seed in 1..=options.clean_runs {
        let index = usize::try_from(seed - 1).unwrap_or_default();
        let scenario = CLEAN_SCENARIOS[index % CLEAN_SCENARIOS.len()];
        let result = one_run(scenario, seed, &options.sound, interrupt, revision)?;
        if result.exit == Exit::Interrupted {
            return Ok(Exit::Interrupted);
        }
        let held = result.exit == Exit::Held;
        say!(
            "sound build  {scenario:<22} seed {seed:<3} {}",
            if held { "held" } else { "NOT HELD" }
        );
        if !held {
            say!("             {}", result.summary());
        }
        all_well &= held;
    }
    Ok(if all_well { Exit::Held } else { Exit::Violated })
}

enum SearchResult {
    /// These expected invariants were violated.
    Found {
        by: Vec<String>,
        seconds: u64,
    },
    Missed,
    Interrupted,
}

fn search_for_bug(
    options: &Options,
    bug: &PlantedBug,
    first_seed: u64,
    interrupt: &Interrupt,
    revision: &str,
) -> anyhow::Result<SearchResult> {
    let node = options.planted.clone();
    let binaries = Binaries { node, planted_bug: Some(bug.number), ..options.sound.clone() };
    let start = Instant::now();
    let mut last = None;
    for seed in (first_seed..).take(usize::try_from(options.seeds).unwrap_or(usize::MAX)) {
        let result = one_run(bug.scenario, seed, &binaries, interrupt, revision)?;
        if result.exit == Exit::Interrupted {
            return Ok(SearchResult::Interrupted);
        }
        // A correct build can miss V14's objectives too, so only its safety rules count.
        let recovery = result.verdict.as_ref().and_then(|verdict| verdict.finding(Recovery));
        let is_unsafe = recovery.is_some_and(|finding| finding.safety_violations() > 0);
        let named: Vec<&str> = result
            .violated
            .iter()
            .map(String::as_str)
            .filter(|id| bug.breaks.contains(id) && (*id != Recovery.id() || is_unsafe))
            .collect();
        if result.exit == Exit::Violated && !named.is_empty() {
            let names = named.join(" ");
            let seconds = start.elapsed().as_secs();
            say!(
                "planted bug {:<2} found by {names} with seed {seed} after {seconds} s: {}",
                bug.number,
                bug.what
            );
            return Ok(SearchResult::Found {
                by: named.iter().map(|id| (*id).to_owned()).collect(),
                seconds,
            });
        }
        last = Some(result);
    }
    say!(
        "planted bug {:<2} NOT FOUND in {} seeds of {}: {}",
        bug.number,
        options.seeds,
        bug.scenario,
        bug.what
    );
    if let Some(result) = last {
        say!("             last run: {}", result.summary());
    }
    Ok(SearchResult::Missed)
}

/// Runs one drill without progress output. A failure of the tool is returned as such, never as a
/// violation.
fn one_run(
    scenario: &str,
    seed: u64,
    binaries: &Binaries,
    interrupt: &Interrupt,
    revision: &str,
) -> anyhow::Result<RunResult> {
    let (loaded, text) = Scenario::load(scenario)?;
    let command = binaries.run_command(scenario, seed);
    let options = quiet::options(loaded, text, seed, binaries, command);
    match drill(None, FailOn::Any, &options, interrupt, revision) {
        Ok((folder, result)) => {
            // The nodes' data from dozens of runs would fill the disk.
            remove_data(&folder)?;
            Ok(result)
        }
        // A bug may keep the cluster from forming. The caller reports that and tries the next seed.
        Err(error) => Ok(RunResult::of_failure(&error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bug_scenario_also_runs_on_the_bug_free_build() {
        let runs = usize::try_from(CLEAN_RUNS).unwrap();
        for bug in PLANTED_BUGS {
            assert!(
                CLEAN_SCENARIOS.iter().take(runs).any(|name| *name == bug.scenario),
                "{}",
                bug.scenario
            );
        }
        assert!(CLEAN_SCENARIOS.len() <= runs, "each has its turn");
    }
}
