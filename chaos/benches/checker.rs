//! Benchmark of the checker (`make bench`): time and memory for ten million calls.
//!
//! One process generates the run, which is kept if `CHECKER_BENCH_RUN` names a folder. A second
//! process checks it, and the kernel reports that process's peak memory. `CHECKER_BENCH_CALLS` sets
//! the number of calls.

#![allow(clippy::unwrap_used, reason = "a test fails where it unwraps")]

#[path = "../tests/checker/fixtures/mod.rs"]
mod fixtures;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use stampede_chaos_checks::verdict::{CheckDurations, Ruling};
use stampede_chaos_history::RunFolder;
use stampede_chaos_run::recheck::recheck;

use fixtures::{Shape, write_clean};

/// The same allocator as the tool.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const CALLS: u32 = 10_000_000;
/// Calls per ten orders in `casn2024-leader-kill`, including payments, retries, reads and
/// follow-ups.
const CALLS_OF_TEN_ORDERS: u32 = 30;
/// Share of buyers that make two calls; the others make eight. This gives that scenario's mix.
const PLAIN_PERCENT: u32 = 84;
const PER_ROUND: usize = 32;
/// Number of auditor and clerk rounds in a run.
const AUDITS: usize = 60;

fn main() {
    let arguments: Vec<String> = std::env::args().collect();
    match arguments.get(1..3) {
        Some([what, folder]) if what == "make" => make(Path::new(folder)),
        Some([what, folder]) if what == "check" => check(Path::new(folder)),
        _ => {
            let kept = std::env::var_os("CHECKER_BENCH_RUN").map(PathBuf::from);
            let passing = tempfile::tempdir().unwrap();
            let folder = kept.unwrap_or_else(|| passing.path().join("run"));
            if RunFolder::open(&folder).is_err() {
                in_a_process("make", &folder);
            }
            in_a_process("check", &folder);
        }
    }
}

fn in_a_process(what: &str, folder: &Path) {
    let status =
        Command::new(std::env::current_exe().unwrap()).arg(what).arg(folder).status().unwrap();
    assert!(status.success(), "{what}: {status}");
}

fn make(folder: &Path) {
    let calls = std::env::var("CHECKER_BENCH_CALLS").map_or(CALLS, |calls| calls.parse().unwrap());
    let orders = calls / CALLS_OF_TEN_ORDERS * 10;
    let mut shape = Shape {
        orders,
        per_round: PER_ROUND,
        capacity: 1_000_000_000,
        plain_percent: PLAIN_PERCENT,
        audit_rounds: usize::MAX,
    };
    shape.audit_rounds = shape.rounds() / AUDITS;
    let started = Instant::now();
    write_clean(1, shape, folder);
    println!("made     {orders} orders in {:.1} s", started.elapsed().as_secs_f64());
}

fn check(folder: &Path) {
    let run = RunFolder::open(folder).unwrap();
    let bytes = std::fs::metadata(run.history()).unwrap().len();
    let started = Instant::now();
    let verdict = recheck(&run).unwrap();
    println!("checked  {} calls, a history of {bytes} bytes", verdict.calls.total);
    println!("took     {:.1} s, including the reports", started.elapsed().as_secs_f64());
    let CheckDurations { reading, replaying, lots: shards, whole } = verdict.judging_ms;
    println!(
        "of them  {reading} ms to read and sort, {replaying} to replay the log, {shards} for the \
         shards, {whole} for the whole-run checks"
    );
    println!("memory   {} MiB peak", peak_kib() / 1024);
    assert_eq!(verdict.verdict, Ruling::Held, "{:?}", verdict.invariants);
}

/// Returns the peak resident memory of this process.
fn peak_kib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    line.trim().trim_end_matches(" kB").parse().unwrap()
}
