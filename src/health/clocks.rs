//! Problems of time, which the leader reports: clocks that it does not follow, and ledger time that
//! is ahead of them.

use std::time::Duration;

use humantime::format_duration;
use stampede_consensus::ClockStatus;
use stampede_consensus::limits::CLOCK_STEP_MAX_MS;
use stampede_proto::admin::Problem;

/// The cause of a problem that stops sales.
pub(super) const UNCONFIRMED: &str = "clocks_unconfirmed";
/// The cause of a problem with which sales go on.
pub(super) const WRONG_TIME: &str = "wrong_time";

const CORRECT_OR_TRUST: &str = "compare the machines' date with a calendar; if it is wrong, correct their clocks; only if it \
     is right, run `stampede member trust-clocks`";

fn in_minutes(ms: u64) -> impl std::fmt::Display {
    format_duration(Duration::from_secs(ms / 60_000 * 60))
}

pub fn problem(clocks: ClockStatus, ledger_time_ms: u64) -> Option<Problem> {
    let refused = in_minutes(clocks.refused_ms);
    let ledger_ahead_ms = ledger_time_ms.saturating_sub(clocks.quorum_ms);
    let (cause, description, next) = if clocks.awaits_confirmation {
        let description =
            format!("sales wait, because the clocks say that the cluster last ran {refused} ago");
        (UNCONFIRMED, description, CORRECT_OR_TRUST)
    } else if clocks.refused_ms > 0 {
        let description =
            format!("the clocks have jumped ahead by {refused}, and ledger time has not followed");
        (WRONG_TIME, description, CORRECT_OR_TRUST)
    } else if ledger_ahead_ms > CLOCK_STEP_MAX_MS {
        let description = format!(
            "ledger time is {} ahead of the clocks, so no order expires and no day's books end",
            in_minutes(ledger_ahead_ms)
        );
        let next = "if the machines' clocks are behind, correct them; otherwise follow the runbook \
                    of the alert StampedeWrongTime";
        (WRONG_TIME, description, next)
    } else {
        return None;
    };
    Some(Problem { cause: cause.to_owned(), peer_id: 0, description, next_step: next.to_owned() })
}
