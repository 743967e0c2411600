//! Tally of the calls that the cluster did not serve, for `bounds.failed_calls`.
//!
//! A refusal by the ledger is a response like any other. A call has failed if it could not be sent,
//! was not done, ended unknown, or was denied, even if a retry then succeeded.

use parking_lot::Mutex;
use stampede_chaos_history::Outcome;

use super::CallResult;
use crate::limits;

/// The reasons with which a node denies access (`issuance.proto`).
const DENIALS: [&str; 3] = ["TLS_REQUIRED", "CREDENTIALS_INVALID", "NOT_PERMITTED"];

/// Returns the reason if the node denied access. The tool makes only calls that its roles allow, so
/// no call should be denied.
pub(crate) fn denial(result: &CallResult) -> Option<&str> {
    let CallResult::Sent(_, Outcome::Refused { reason, .. }) = result else { return None };
    Some(reason.as_str()).filter(|reason| DENIALS.contains(reason))
}

#[derive(Default)]
pub struct FailedCalls(Mutex<Tally>);

#[derive(Default)]
struct Tally {
    count: u64,
    /// Descriptions of the first few failed calls.
    first: Vec<String>,
}

impl FailedCalls {
    pub(crate) fn note(&self, node: u16, at_ns: u64, result: &CallResult) {
        let why = match result {
            CallResult::NotSent => Some("its stream was down or full"),
            CallResult::Sent(_, Outcome::Unknown { why }) => Some(why.as_str()),
            CallResult::Sent(_, Outcome::NotDone { reason }) => Some(reason.as_str()),
            CallResult::Sent(..) => denial(result),
        };
        let Some(why) = why else { return };
        let mut tally = self.0.lock();
        tally.count += 1;
        if tally.first.len() < limits::FAILED_CALLS_SHOWN_MAX {
            tally.first.push(format!("node {node} at {} ms: {why}", at_ns / 1_000_000));
        }
    }

    pub fn reset(&self) {
        *self.0.lock() = Tally::default();
    }

    /// Describes the failures, if there are more than `allowed`.
    pub fn above(&self, allowed: u64) -> Option<String> {
        let Tally { count, first } = &*self.0.lock();
        (*count > allowed).then(|| {
            format!(
                "{count} calls failed, but bounds.failed_calls is {allowed}: {}",
                first.join("; ")
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_history::OpId;

    use super::*;

    #[test]
    fn every_result_but_a_response_of_the_ledger_is_a_failure() {
        let refused = |reason: &str| Outcome::Refused {
            reason: reason.into(),
            field: "".into(),
            place: None,
            term: 0,
        };
        let failed = FailedCalls::default();
        failed.note(1, 0, &CallResult::Sent(OpId(1), refused("STOCK_EXHAUSTED")));
        assert_eq!(failed.above(0), None);
        let not_done = Outcome::NotDone { reason: "NO_LEADER".into() };
        let unknown = Outcome::Unknown { why: "reset".into() };
        for outcome in [refused("NOT_PERMITTED"), not_done, unknown] {
            failed.note(2, 7_000_000, &CallResult::Sent(OpId(1), outcome));
        }
        failed.note(3, 0, &CallResult::NotSent);
        assert_eq!(failed.above(4), None);
        let problem = failed.above(3).unwrap();
        assert!(
            problem.starts_with("4 calls failed")
                && problem.contains("node 2 at 7 ms: NOT_PERMITTED"),
            "{problem}"
        );
    }
}
