//! The part of a history that a restore announced as lost.
//!
//! A response is lost if the old cluster gave it, and it names a log index after `kept_through`.
//! The old cluster's responses to queries without an index count as lost too. No other response
//! does.
//!
//! The checks see a call with a lost response as *not done*, so V9 requires that it left no trace.
//! Every other response must still be true of the new cluster. What the lost responses revealed is
//! kept here for V24.

use stampede_chaos_history::{
    Invoke, OrderId, OrderSeen, Outcome, PaymentName, ReadAnswer, Record, Request, RestoreFacts,
    SeriesCode, Text, WriteAnswer,
};
use stampede_chaos_model::Log;
use stampede_chaos_util::hash::{Map, Set};

use super::call::Answered;
use super::call_timing::{CallSummary, Known, OutcomeKind, shown_index};
use super::open_orders::OpenOrders;

/// The *not done* reason that replaces a lost response.
const LOST: &str = "LOST_IN_RESTORE";

/// Serials that a lost response showed with their order.
#[derive(Debug, Clone, Copy)]
pub struct LostSerials {
    pub series: SeriesCode,
    pub first: u64,
    /// Exclusive.
    pub end: u64,
    pub order: OrderId,
    pub op: u64,
    /// The lost response is the one that issued these serials, so the issue itself is lost. Any
    /// other lost response may show serials whose issue was kept.
    pub is_issue: bool,
}

/// The new cluster's response to a `VerifySerial`, before any receipt could put a sale back.
#[derive(Debug, Clone)]
pub struct Verification {
    pub op: u64,
    pub code: Text,
    pub is_in_gap: bool,
}

#[derive(Debug)]
pub struct Loss {
    pub restore: RestoreFacts,
    pub(crate) open_orders: OpenOrders,
    pub serials: Vec<LostSerials>,
    pub verifications: Vec<Verification>,
    /// Issues that the new cluster acknowledged.
    pub new_issues: u64,
    has_receipts: bool,
    /// The term of the entry at `kept_through`.
    kept_term: u64,
    /// The kind of each lost response, by op.
    responses: Map<u64, OutcomeKind>,
    /// Refunds that became due after `kept_through`, and that the clerk was shown.
    refunds: Set<PaymentName>,
}

impl Loss {
    pub(crate) fn new(restore: RestoreFacts) -> Self {
        let (serials, verifications, responses, refunds) = Default::default();
        let (open_orders, has_receipts) = Default::default();
        Self {
            restore,
            open_orders,
            serials,
            verifications,
            new_issues: 0,
            has_receipts,
            kept_term: 0,
            responses,
            refunds,
        }
    }

    pub(super) const fn note_receipt(&mut self) {
        self.has_receipts = true;
    }

    pub(super) fn find_kept_term(&mut self, log: &Log) {
        self.kept_term = log.entry(self.kept_through()).map_or(0, |entry| entry.term);
    }

    #[must_use]
    pub(crate) const fn kept_through(&self) -> u64 {
        self.restore.announced.kept_through
    }

    /// Whether a response or a sample of this time came from the old cluster.
    #[must_use]
    pub(crate) const fn is_old(&self, at_ns: u64) -> bool {
        at_ns < self.restore.restored_ns
    }

    /// Whether the old cluster reported a replay. A restore may keep a command and lose its repeat,
    /// so the repeat may be only in the old cluster's log.
    pub(crate) const fn is_old_replay(&self, answer: &Answered) -> bool {
        self.is_old(answer.at_ns)
            && matches!(&answer.outcome, Outcome::Written(written) if written.receipt.replayed)
    }

    /// Whether this write was acknowledged, and then lost.
    #[must_use]
    pub(crate) fn covers_write(&self, op: u64) -> bool {
        self.responses.get(&op) == Some(&OutcomeKind::Written)
    }

    /// Whether the command that made this payment's refund due was lost.
    #[must_use]
    pub(crate) fn covers_refund(&self, payment: &PaymentName) -> bool {
        self.refunds.contains(payment)
    }

    /// Whether the record is a status, a digest or a present state from the lost history. Such a
    /// record must be ignored, because the new cluster reuses its indexes and terms.
    pub(super) fn covers_sample(&self, record: &Record) -> bool {
        match record {
            Record::Status(sample) => {
                self.is_old(sample.at_ns)
                    && (sample.applied_index > self.kept_through() || sample.term > self.kept_term)
            }
            Record::Present { at_ns, state, .. } => {
                self.is_old(*at_ns) && state.read_index > self.kept_through()
            }
            Record::Digest { at_ns, log_index, .. } => {
                self.is_old(*at_ns) && *log_index > self.kept_through()
            }
            _ => false,
        }
    }

    /// Replaces a lost response with *not done*.
    pub(super) fn withdraw_if_lost(&mut self, invoke: &Invoke, answer: &mut Answered) {
        self.open_orders.note(&self.restore.announced, &invoke.request, &answer.outcome);
        if !self.is_old(answer.at_ns) {
            return self.note_new(invoke, &answer.outcome);
        }
        let is_report =
            matches!((&invoke.request, &answer.outcome), (Request::Query(_), Outcome::Read(_)));
        let is_lost =
            shown_index(&answer.outcome).map_or(is_report, |index| index > self.kept_through());
        if !is_lost {
            return;
        }
        let kind = match std::mem::replace(
            &mut answer.outcome,
            Outcome::NotDone { reason: LOST.into() },
        ) {
            Outcome::Written(written) => {
                self.note_lost_write(invoke, &written.answer);
                OutcomeKind::Written
            }
            Outcome::Read(read) => {
                self.note_lost_read(invoke.op.0, &read.answer);
                OutcomeKind::Read
            }
            Outcome::Refused { .. } | Outcome::NotDone { .. } | Outcome::Unknown { .. } => {
                OutcomeKind::RefusedThere
            }
        };
        self.responses.insert(invoke.op.0, kind);
    }

    fn note_new(&mut self, invoke: &Invoke, outcome: &Outcome) {
        match (&invoke.request, outcome) {
            // A node that has just joined may serve a stale read before it has applied the restore.
            // V11 checks that response at its read index.
            (Request::VerifySerial { .. }, Outcome::Read(read))
                if !invoke.request.is_linearizable()
                    && read.read_index.is_some_and(|index| index <= self.kept_through()) => {}
            (Request::VerifySerial { code, .. }, Outcome::Read(read)) if !self.has_receipts => {
                let is_in_gap = read.answer == ReadAnswer::SerialInGap;
                self.verifications.push(Verification {
                    op: invoke.op.0,
                    code: code.clone(),
                    is_in_gap,
                });
            }
            (_, Outcome::Written(written))
                if written.receipt.place.log_index > self.kept_through() =>
            {
                self.new_issues += u64::from(matches!(
                    written.answer,
                    WriteAnswer::Recorded { serials: Some(_), .. }
                ));
            }
            _ => {}
        }
    }

    fn note_lost_write(&mut self, invoke: &Invoke, answer: &WriteAnswer) {
        let (order, series, first, quantity, is_issue) = match (&invoke.request, answer) {
            (
                Request::RecordPayment { order, .. },
                WriteAnswer::Recorded { serials: Some(serials), .. },
            ) => (*order, serials.series, serials.first_number, serials.quantity, true),
            (Request::StampDocument { order, .. }, WriteAnswer::Stamped { series, number, .. }) => {
                (*order, *series, *number, 1, false)
            }
            (_, WriteAnswer::StampUsed { order, series, number, .. }) => {
                (*order, *series, *number, 1, false)
            }
            (
                _,
                WriteAnswer::SeriesOpened
                | WriteAnswer::Placed { .. }
                | WriteAnswer::Recorded { .. }
                | WriteAnswer::Noticed { .. }
                | WriteAnswer::Cancelled
                | WriteAnswer::Voided { .. }
                | WriteAnswer::Stamped { .. }
                | WriteAnswer::RefundSettled
                | WriteAnswer::PolicySet
                | WriteAnswer::Reversed(..)
                | WriteAnswer::ReversalNoticed(..)
                | WriteAnswer::Corrected(..)
                | WriteAnswer::Redeemed { .. }
                | WriteAnswer::StepTaken
                | WriteAnswer::Claimed { .. }
                | WriteAnswer::TransferFailed(..)
                | WriteAnswer::SealRecorded,
            ) => return,
        };
        let end = first.saturating_add(quantity.into());
        self.serials.push(LostSerials { series, first, end, order, op: invoke.op.0, is_issue });
    }

    fn note_lost_read(&mut self, op: u64, answer: &ReadAnswer) {
        let held = |seen: &OrderSeen| {
            let serials = seen.serials.as_ref()?;
            let series = serials.series;
            let first = serials.first_number;
            let end = first.saturating_add(serials.quantity.into());
            Some(LostSerials { series, first, end, order: seen.order, op, is_issue: false })
        };
        match answer {
            ReadAnswer::Order(order) => self.serials.extend(held(order)),
            ReadAnswer::Orders { orders, .. } => {
                self.serials.extend(orders.iter().filter_map(held))
            }
            ReadAnswer::RefundsDue { refunds, .. } => {
                let kept_through = self.kept_through();
                let lost = refunds.iter().filter(|refund| refund.due.log_index > kept_through);
                self.refunds.extend(lost.map(|refund| refund.payment.clone()));
            }
            ReadAnswer::Absent
            | ReadAnswer::Payment(..)
            | ReadAnswer::SerialForged
            | ReadAnswer::SerialUnknown
            | ReadAnswer::SerialInGap
            | ReadAnswer::SerialIssued { .. }
            | ReadAnswer::SerialUnconfirmed { .. }
            | ReadAnswer::SerialStamped { .. }
            | ReadAnswer::SerialVoided { .. }
            | ReadAnswer::Policy(..)
            | ReadAnswer::Payments { .. }
            | ReadAnswer::Report(..) => {}
        }
    }

    /// Makes the lost responses count for latency and availability, because their callers were
    /// served at the time. They take no part in the order of the log.
    pub(crate) fn count_as_served(&self, calls: &mut [CallSummary]) {
        for call in calls {
            let Some(kind) = self.responses.get(&call.op.into()) else { continue };
            // If the lost response came late, the call had already ended as unknown. Keep that
            // outcome.
            if call.ended == OutcomeKind::NotDone {
                call.ended = *kind;
            }
            if call.is_write() {
                // Treat the write as a replay, which the checks of real-time order do not
                // constrain.
                call.known = Known::Replayed;
                call.index = 0;
            }
        }
    }
}
