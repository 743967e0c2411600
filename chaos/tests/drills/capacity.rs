//! `capacity` on local nodes. `external_cluster::capacity` has the searches on external ones.

use std::path::Path;
use std::process::{Command, Output};

use serde_json::Value;
use stampede_chaos_history::capacity::{Capacity, Limit};
use stampede_chaos_history::{Purpose, Record};

use crate::support::output::text;
use crate::support::run_folder::{history, html_report};
use crate::support::{TOOL, node_program, verdict};

/// A short search with one node down, at a rate that any machine serves.
pub fn search(run: &Path) -> Command {
    let mut command = Command::new(TOOL);
    command.args("capacity --p99 2s --down 1 --step 4s --max-rate 20/s -o json --out".split(' '));
    command.arg(run);
    command
}

/// Checks the exit code and the safety of a search, and returns its result.
pub fn result_of(output: &Output, code: i32, run: &Path) -> Capacity {
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    verdict::assert_safe(run, &text(output));
    printed_result(output)
}

pub fn printed_result(output: &Output) -> Capacity {
    let mut printed: Value = serde_json::from_slice(&output.stdout).unwrap();
    serde_json::from_value(printed["capacity"].take()).unwrap()
}

#[test]
fn search_avoids_the_node_that_is_down_and_keeps_its_limits() {
    node_program();
    let folder = tempfile::tempdir().unwrap();
    let run = folder.path().join("run");
    for flags in [["--nodes", "2"], ["--max-purchases", "180"]] {
        assert_eq!(search(&run).args(flags).output().unwrap().status.code(), Some(64), "{flags:?}");
    }

    // There is room for the warm-up and one step.
    let output = search(&run).args(["--max-purchases", "200"]).output().unwrap();

    let code = output.status.code().filter(|code| [0, 2].contains(code));
    let capacity = result_of(&output, code.unwrap_or_default(), &run);
    assert_eq!((capacity.limit, capacity.is_lower_bound), (Limit::MaxPurchases, true));
    assert_eq!((capacity.steps.len(), capacity.steps[0].purchases), (1, 80));
    assert_eq!(code == Some(0), capacity.per_s == 20, "{capacity:?}");

    let calls = history(&run).filter_map(|record| match record {
        Record::Invoke(call) if call.purpose == Purpose::Traffic => Some(call),
        _ => None,
    });
    let of_steps: Vec<_> = calls.filter(|call| call.session >> 29 == 1).collect();
    assert_eq!(of_steps.len(), 2 * 160, "each buyer orders and reads");
    assert!(of_steps.iter().all(|call| [call.node] != capacity.nodes_down[..]));

    let report = html_report(&run);
    assert!(report.contains(&capacity.headline()) && report.contains("purchases offered a second"));
}
