//! Compact summary of each call for the whole-run checks: its times, its outcome and its log
//! position. The full request and response are in the shards.

use stampede_chaos_history::{Outcome, PaymentOutcome, Purpose, Request};

use super::call::{Answered, Op};

/// The error reason of a call that was shed.
const OVERLOADED: &str = "OVERLOADED";
/// The error reason of a call that was admitted, but not served in time.
const NOT_IN_TIME: &str = "NOT_IN_TIME";
/// The error reason of a new order that is rejected because too few disks have space.
pub(crate) const DISK_LOW: &str = "DISK_LOW";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CallSummary {
    pub invoked_ns: u64,
    /// The time at which the call was scheduled to be sent.
    pub intended_ns: u64,
    /// The time at which the call returned or was abandoned, or `u64::MAX` if neither happened.
    pub ended_ns: u64,
    /// The time of the first definite response. Meaningless if `known` is [`Known::Nothing`].
    pub known_ns: u64,
    /// The log index in the first definite response, or 0.
    pub index: u64,
    pub op: u32,
    pub session: u32,
    pub node: u16,
    pub asked: RequestKind,
    pub purpose: Purpose,
    pub ended: OutcomeKind,
    pub known: Known,
    pub in_batch: bool,
    pub through_rest: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestKind {
    NewOrder,
    Payment,
    OtherWrite,
    /// A linearizable read.
    Read,
    /// Like `Read`, for the list of refunds due.
    RefundsDue,
    /// A stale read, or a later page of a list.
    WeakRead,
}

/// The kind of a call's first response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OutcomeKind {
    /// No response, or one that leaves the outcome unknown.
    Unknown,
    NotDone,
    Refused,
    /// Refused at a log position.
    RefusedThere,
    Written,
    Read,
}

/// The kind of a call's first definite response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Known {
    Nothing,
    NotDone,
    /// Not done, because the node was overloaded.
    Shed,
    /// Admitted, but had no effect.
    NotInTime,
    /// Not done, because the disks are low on space.
    DiskLow,
    /// The response names no log position.
    Placeless,
    Executed,
    /// Executed, and it is the payment that issued its order.
    Issued,
    Replayed,
    RefusedThere,
    Read,
}

impl CallSummary {
    #[must_use]
    pub fn of(op: &Op) -> Self {
        let invoke = &op.invoke;
        let known = op.known();
        let (standing, index) =
            known.map_or((Known::Nothing, 0), |answer| Known::from_outcome(&answer.outcome));
        Self {
            invoked_ns: invoke.at_ns,
            intended_ns: invoke.intended_ns,
            ended_ns: op.ended_ns(),
            known_ns: known.map_or(0, |answer| answer.at_ns),
            index,
            op: u32::try_from(op.id()).expect("checked when it was read"),
            session: invoke.session,
            node: invoke.node,
            asked: RequestKind::from_request(&invoke.request),
            purpose: invoke.purpose,
            ended: op.answers.first().map_or(OutcomeKind::Unknown, OutcomeKind::from_answer),
            known: standing,
            in_batch: invoke.batch != 0,
            through_rest: invoke.through_rest,
        }
    }

    #[must_use]
    pub const fn is_write(&self) -> bool {
        matches!(self.asked, RequestKind::NewOrder | RequestKind::Payment | RequestKind::OtherWrite)
    }

    /// Whether it is a write that succeeded.
    #[must_use]
    pub(crate) const fn is_written(&self) -> bool {
        matches!(self.known, Known::Executed | Known::Issued | Known::Replayed)
    }
}

impl RequestKind {
    fn from_request(request: &Request) -> Self {
        match request {
            Request::PlaceOrder { .. } => Self::NewOrder,
            Request::RecordPayment { .. } => Self::Payment,
            Request::ListRefundsDue { .. } => Self::RefundsDue,
            request if request.is_write() => Self::OtherWrite,
            request if request.is_linearizable() => Self::Read,
            _ => Self::WeakRead,
        }
    }
}

impl OutcomeKind {
    const fn from_answer(answer: &Answered) -> Self {
        match &answer.outcome {
            Outcome::Written(_) => Self::Written,
            Outcome::Read(_) => Self::Read,
            Outcome::Refused { place: Some(_), .. } => Self::RefusedThere,
            Outcome::Refused { place: None, .. } => Self::Refused,
            Outcome::NotDone { .. } => Self::NotDone,
            Outcome::Unknown { .. } => Self::Unknown,
        }
    }
}

impl Known {
    /// Returns the kind of the response, and its log index or 0.
    fn from_outcome(outcome: &Outcome) -> (Self, u64) {
        match outcome {
            Outcome::Written(written) => {
                let is_issue = written.answer.payment_outcome() == Some(PaymentOutcome::Applied);
                let known = match (written.receipt.replayed, is_issue) {
                    (true, _) => Self::Replayed,
                    (false, true) => Self::Issued,
                    (false, false) => Self::Executed,
                };
                (known, written.receipt.place.log_index)
            }
            Outcome::Refused { place: Some(place), .. } => (Self::RefusedThere, place.log_index),
            Outcome::Read(read) => {
                read.read_index.map_or((Self::Placeless, 0), |index| (Self::Read, index))
            }
            Outcome::Refused { place: None, .. } => (Self::Placeless, 0),
            Outcome::NotDone { reason } if **reason == *OVERLOADED => (Self::Shed, 0),
            Outcome::NotDone { reason } if **reason == *NOT_IN_TIME => (Self::NotInTime, 0),
            Outcome::NotDone { reason } if **reason == *DISK_LOW => (Self::DiskLow, 0),
            Outcome::NotDone { .. } => (Self::NotDone, 0),
            Outcome::Unknown { .. } => (Self::Nothing, 0),
        }
    }
}

/// Whether the write was executed or refused at a log position.
#[must_use]
pub(super) const fn is_acknowledged(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Written(_) | Outcome::Refused { place: Some(_), .. })
}

/// The log index that a response shows to be committed.
#[must_use]
pub(super) const fn shown_index(outcome: &Outcome) -> Option<u64> {
    match outcome {
        Outcome::Written(written) => Some(written.receipt.place.log_index),
        Outcome::Refused { place: Some(place), .. } => Some(place.log_index),
        Outcome::Read(read) => read.read_index,
        Outcome::Refused { .. } | Outcome::NotDone { .. } | Outcome::Unknown { .. } => None,
    }
}
