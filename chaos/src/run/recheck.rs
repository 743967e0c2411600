//! The check of a run, with its reports. It needs only the run's folder, so a newer version can
//! check an old run.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};

use stampede_chaos_checks::evidence::{Citations, Evidence};
use stampede_chaos_checks::folder::check_folder;
use stampede_chaos_checks::liveness::timeline::Acknowledged;
use stampede_chaos_checks::verdict::Verdict;
use stampede_chaos_history::RunFolder;
use stampede_chaos_host::contention::Summary;
use stampede_chaos_report::{junit, page};

use crate::late_faults;

/// Reads and checks a run, and writes `verdict.json`, `junit.xml` and `report.html`.
///
/// # Errors
/// `run.json` or another file cannot be read at all, or a report cannot be written. That is a
/// failure of the tool, not a verdict. Missing or truncated evidence is not an error: it makes the
/// verdict inconclusive.
pub fn recheck(folder: &RunFolder) -> io::Result<Verdict> {
    panic_to_error(|| check_folder(folder, write_reports))
}

fn write_reports(
    folder: &RunFolder,
    evidence: &Evidence,
    writes: &[Acknowledged],
    verdict: &mut Verdict,
) -> io::Result<()> {
    verdict.notes.extend(late_faults::note(folder.root(), &verdict.fault_times));
    verdict.notes.extend(slowdown_note(folder));
    std::fs::write(
        folder.verdict(),
        serde_json::to_string_pretty(verdict).map_err(io::Error::other)?,
    )?;
    std::fs::write(folder.junit(), junit::render(verdict)?)?;
    let citations = Citations::read(folder, &evidence.log, &verdict.findings())?;
    std::fs::write(folder.report(), page::render(evidence, writes, &citations, verdict))
}

fn slowdown_note(folder: &RunFolder) -> Option<String> {
    let bytes = std::fs::read(folder.slowdown());
    match bytes
        .and_then(|bytes| serde_json::from_slice::<Summary>(&bytes).map_err(io::Error::other))
    {
        Ok(summary) => (summary.peak > 1.0).then(|| summary.to_string()),
        // Runs on external nodes, and those of older tools, have no such file.
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        Err(error) => Some(format!("slowdown.json cannot be read: {error}")),
    }
}

/// Turns a panic of the checker into a failure of the tool.
fn panic_to_error<T>(checking: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    // This is unwind safe: only the folder's files are shared, and the next check reads them again.
    catch_unwind(AssertUnwindSafe(checking)).unwrap_or_else(|cause| {
        let text = cause
            .downcast_ref::<String>()
            .map(String::as_str)
            .or_else(|| cause.downcast_ref::<&str>().copied());
        Err(io::Error::other(format!("the checker panicked: {}", text.unwrap_or("no message"))))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_slowed_run_gets_a_note() {
        let root = tempfile::tempdir().unwrap();
        let folder = RunFolder::create(&root.path().join("run")).unwrap();
        assert_eq!(slowdown_note(&folder), None);
        let file = folder.slowdown();
        std::fs::write(&file, r#"{"mean": 1.0, "peak": 1.0}"#).unwrap();
        assert_eq!(slowdown_note(&folder), None);
        std::fs::write(&file, r#"{"mean": 1.5, "peak": 3.0}"#).unwrap();
        assert!(slowdown_note(&folder).unwrap().contains("3.0 at the peak"));
    }

    #[test]
    fn checker_panic_is_a_tool_failure() {
        let error = panic_to_error::<()>(|| panic!("overflow")).unwrap_err();
        assert!(error.to_string().contains("overflow"), "{error}");
    }
}
