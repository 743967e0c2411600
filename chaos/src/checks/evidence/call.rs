//! One call with its request and response.

use smallvec::SmallVec;
use stampede_chaos_history::coded::{Coded, Decoded, coded_struct};
use stampede_chaos_history::{Invoke, Outcome};

/// A call and its responses.
#[derive(Debug, Clone, PartialEq)]
pub struct Op {
    /// The call's position among all calls of the run, in the order in which they were made.
    pub nth: u32,
    pub invoke: Invoke,
    /// Nearly always one response. A late response can follow a timeout.
    pub answers: SmallVec<[Answered; 1]>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Answered {
    pub at_ns: u64,
    pub outcome: Outcome,
    /// The response arrived after the tool had abandoned the call.
    pub is_late: bool,
}

coded_struct! {
    Op { nth, invoke, answers }
    Answered { at_ns, outcome, is_late }
}

impl Op {
    /// The first definite response, late ones included. `None` if the outcome is unknown.
    #[must_use]
    pub(crate) fn known(&self) -> Option<&Answered> {
        self.answers.iter().find(|answer| !matches!(answer.outcome, Outcome::Unknown { .. }))
    }

    /// The log index at which the write was accepted, if it was.
    pub(crate) fn accepted_at(&self) -> Option<u64> {
        match &self.known()?.outcome {
            Outcome::Written(written) => Some(written.receipt.place.log_index),
            _ => None,
        }
    }

    #[must_use]
    pub fn id(&self) -> u64 {
        self.invoke.op.0
    }

    /// The time at which the call returned or was abandoned.
    #[must_use]
    pub(crate) fn ended_ns(&self) -> u64 {
        self.answers.first().map_or(u64::MAX, |answer| answer.at_ns)
    }
}
