//! The check of a run, with its reports. It needs only the run's folder, so a newer version can
//! check an old run.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};

use stampede_chaos_checks::evidence::{Citations, Evidence};
use stampede_chaos_checks::folder::check_folder;
use stampede_chaos_checks::liveness::timeline::Acknowledged;
use stampede_chaos_checks::verdict::Verdict;
use stampede_chaos_history::RunFolder;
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
    verdict.notes.extend(late_faults::notes(folder, &evidence.facts, &verdict.fault_times));
    for node in &evidence.facts.absent_nodes {
        verdict.notes.push(format!("node {node} was down before the run, so it was not checked"));
    }
    std::fs::write(
        folder.verdict(),
        serde_json::to_string_pretty(verdict).map_err(io::Error::other)?,
    )?;
    std::fs::write(folder.junit(), junit::render(verdict)?)?;
    let citations = Citations::read(folder, &evidence.log, &verdict.findings())?;
    std::fs::write(folder.report(), page::render(evidence, writes, &citations, verdict))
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
    fn checker_panic_is_a_tool_failure() {
        let error = panic_to_error::<()>(|| panic!("overflow")).unwrap_err();
        assert!(error.to_string().contains("overflow"), "{error}");
    }
}
