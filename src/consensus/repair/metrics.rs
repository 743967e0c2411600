//! Metrics of repairs and forks. The count and the times come from the data directory, so they also
//! show a repair that began and ended between two scrapes, even though the node restarted.

use stampede_base::metrics::publish::{Page, as_f64};
use stampede_storage::proto::{HaltCause, RepairCause};

use super::report::RepairReport;

/// The causes of the repairs that a data directory records.
const CAUSES: [RepairCause; 5] = [
    RepairCause::TornWrite,
    RepairCause::LostWrites,
    RepairCause::OldCopy,
    RepairCause::Corruption,
    RepairCause::Divergence,
];

pub fn publish(page: &mut Page, report: &RepairReport) {
    let current = report.current.as_ref();
    let is_waiting = current.map(|repair| repair.is_waiting);
    page.gauges(
        "stampede_repair_state",
        "1 for the state of this node's repair; all 0 unless it is in repair",
        [
            ([("state", "waiting")], is_waiting == Some(true)),
            ([("state", "catching_up")], is_waiting == Some(false)),
        ],
    );
    page.counter(
        "stampede_repairs_total",
        "Repairs that this data directory has begun; a restart keeps the count",
        report.history.last().map_or(0, |repair| repair.number),
    );
    let last_at_ms = |cause| {
        let last = report.history.iter().rfind(|repair| repair.cause() == cause);
        last.map_or(0, |repair| repair.finished_at_ms.unwrap_or(repair.started_at_ms))
    };
    page.gauges(
        "stampede_repair_timestamp_seconds",
        "Unix time at which the last repair with this cause finished, or began if it is \
         unfinished; 0 if there is none",
        CAUSES.map(|cause| ([("cause", cause.name())], as_f64(last_at_ms(cause)) / 1e3)),
    );
    page.gauge(
        "stampede_history_lost",
        "1 if this node's repair cannot finish, because no remaining node has all writes that may \
         have been acknowledged",
        current.is_some_and(|repair| repair.is_history_lost),
    );
    page.gauge(
        "stampede_members_given_up",
        "Members that an operator has given up, as this data directory records",
        as_f64(report.given_up.len() as u64),
    );
    let is_halted_by = |cause| report.fork.is_some_and(|fork| fork.cause() == cause);
    page.gauges(
        "stampede_history_halted",
        "1 for the evidence in the backup target that has halted the cluster",
        [HaltCause::TargetHistory, HaltCause::RestoredElsewhere]
            .map(|cause| ([("cause", cause.name())], is_halted_by(cause))),
    );
    page.gauge(
        "stampede_history_forked",
        "1 if this node knows of a second history, on another node or in the backup target",
        report.fork.is_some(),
    );
}
