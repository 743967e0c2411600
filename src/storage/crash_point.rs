//! Crash points: named places at which a test can abort the process.
//!
//! `tests/storage/crash.rs` aborts at each point and reopens the data. The kernel keeps unsynced
//! writes across a process crash, so this tests the order of the steps but not their syncs. The
//! simulated disks and the tests that truncate files cover power cuts, which lose unsynced data.
//!
//! Crash points are compiled in with debug assertions, so one build serves all tests and a release
//! has none. A drill arms a point in a running process.

/// The environment variable that names the point at which to abort.
pub const VARIABLE: &str = "STAMPEDE_CRASH_POINT";

/// All crash points. The test iterates over them, so each must have an expected outcome.
pub const POINTS: [&str; 26] = [
    "data_dir.create.after_log",
    "ledger.create.before_current",
    "data_dir.create.before_identity",
    "data_dir.create.after_identity",
    "data_dir.set_cluster.before_rename",
    "data_dir.set_cluster.after_rename",
    "log.append.before_write",
    "log.append.before_done",
    "log.truncate.before_write",
    "log.truncate.before_done",
    "log.purge.before_write",
    "log.purge.before_done",
    "ledger.apply.before_write",
    "ledger.apply.before_answer",
    "ledger.apply.joint",
    "ledger.flush.before_ingest",
    "ledger.flush.after_ingest",
    "snapshot.build.before_manifest",
    "snapshot.build.before_rename",
    "snapshot.build.after_rename",
    "snapshot.remove.after_rename",
    "snapshot.receive.before_finish",
    "snapshot.install.after_verify",
    "snapshot.install.before_switch",
    "snapshot.install.after_switch",
    "snapshot.install.after_adopt",
];

/// The armed point. It comes from the environment until a drill replaces it.
#[cfg(debug_assertions)]
static ARMED: std::sync::LazyLock<arc_swap::ArcSwapOption<String>> =
    std::sync::LazyLock::new(|| {
        let named = std::env::var(VARIABLE).ok();
        arc_swap::ArcSwapOption::from_pointee(named)
    });

/// Arms `point` and disarms any other.
#[cfg(feature = "drill-controls")]
pub fn arm(point: Option<&'static str>) {
    ARMED.store(point.map(|point| std::sync::Arc::new(point.to_owned())));
}

/// Aborts the process if `point` is armed. No destructor runs and no user-space buffer is flushed.
///
/// # Panics
/// Instead of aborting, if `STAMPEDE_CRASH_BY_PANIC` is set. This stands in for a defect.
#[cfg(debug_assertions)]
pub fn reach(point: &'static str) {
    debug_assert!(POINTS.contains(&point), "crash point {point} is not listed");
    if ARMED.load().as_deref().is_some_and(|armed| armed == point) {
        assert!(std::env::var_os("STAMPEDE_CRASH_BY_PANIC").is_none(), "planted at {point}");

        // The drill uses this line to distinguish this abort from others.
        eprintln!("crash point {point}");
        std::process::abort();
    }
}

#[cfg(not(debug_assertions))]
pub const fn reach(_point: &'static str) {}
