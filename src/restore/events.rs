//! Events of a stopped node's history that concern buyers: sales, stampings, seals, voids and
//! refunds.

use std::ops::Range;

use stampede_domain::recovery::LostStamping;
use stampede_domain::refund::command::{RefundCommand, RefundOutcome, RefundStep};
use stampede_domain::stamping::{DocumentRef, SealedFile};
use stampede_domain::{
    AccountId, Command, DocumentDigest, LedgerTime, OrderId, Outcome, PaymentName, Rupiah,
    SerialRange, SeriesCode, StampNumber,
};
use stampede_storage::StorageError;
use stampede_storage::audit::AuditedCommand;
use stampede_storage::offline::StoppedNode;

/// Consecutive serial numbers of one series.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Serials {
    pub series: SeriesCode,
    pub numbers: Range<u64>,
}

impl Serials {
    pub(super) fn of(range: SerialRange) -> Self {
        Self {
            series: range.series,
            numbers: range.first.get()..range.first.get() + u64::from(range.quantity.get()),
        }
    }

    fn one(series: SeriesCode, number: StampNumber) -> Self {
        Self { series, numbers: number.get()..number.get() + 1 }
    }
}

#[derive(Debug, Default)]
pub struct Event {
    pub name: &'static str,
    pub order: Option<OrderId>,
    pub account: Option<AccountId>,
    pub payment: Option<PaymentName>,
    /// The price, or the money that was paid, fell due or went back.
    pub amount: Option<Rupiah>,
    /// The stamps that were issued, used, sealed or voided.
    pub serials: Option<Serials>,
    pub document: Option<DocumentDigest>,
    pub reference: Option<DocumentRef>,
    pub seal: Option<SealedFile>,
}

impl Event {
    /// Returns `None` for a refusal, a repetition, a drill's command, and one that no buyer sees.
    fn of(audited: &AuditedCommand) -> Option<Self> {
        let (None, command) = audited.command.in_ledger() else { return None };
        let of_order =
            |name, order: &OrderId| Self { name, order: Some(*order), ..Self::default() };
        let of_money =
            |name, order: Option<&OrderId>, payment: &PaymentName, amount: &Rupiah| Self {
                name,
                order: order.copied(),
                payment: Some(payment.clone()),
                amount: Some(*amount),
                ..Self::default()
            };
        let outcome = &audited.reply.outcome;
        Some(match outcome {
            _ if audited.reply.replayed => return None,
            Outcome::OrderPlaced { amount, .. } => {
                let Command::PlaceOrder { order, .. } = command else { return None };
                Self { amount: Some(*amount), ..of_order("order_placed", order) }
            }
            Outcome::PaymentRecorded(outcome) => {
                let (payment, order, amount, _) = command.as_payment()?;
                let serials = outcome.serials().map(Serials::of);
                let name = if serials.is_some() { ORDER_PAID } else { "refund_due" };
                Self { serials, ..of_money(name, Some(&order), payment, &amount) }
            }
            Outcome::OrderCancelled => {
                let Command::CancelOrder { order } = command else { return None };
                of_order("order_cancelled", order)
            }
            Outcome::OrderVoided { refund } => {
                Self { amount: Some(*refund), ..of_order(ORDER_VOIDED, &command.as_void()?) }
            }
            Outcome::DocumentStamped { .. } | Outcome::StampedFromAccount { .. } => {
                let made = LostStamping::made_by(command, outcome, LedgerTime::default())?;
                Self {
                    serials: Some(Serials::one(made.series, made.number)),
                    document: Some(made.document),
                    reference: made.reference,
                    ..of_order("document_stamped", &made.order)
                }
            }
            Outcome::SealRecorded { .. } | Outcome::RefundSettled
                if matches!(command, Command::Recovery(_)) =>
            {
                return None;
            }
            Outcome::SealRecorded { .. } => {
                let seal = *command.as_seal()?;
                let serials = Some(Serials::one(seal.series, seal.number));
                let document = Some(seal.document);
                Self {
                    name: "seal_recorded",
                    serials,
                    document,
                    seal: Some(seal),
                    ..Self::default()
                }
            }
            Outcome::RefundSettled => {
                let (payment, amount, _) = command.as_settlement()?;
                of_money("refund_settled", None, payment, &amount)
            }
            Outcome::PaymentReversed(it) => {
                of_money("payment_reversed", Some(&it.order), &it.payment, &it.reversal.amount)
            }
            Outcome::EntryCorrected(it) => {
                of_money("entry_corrected", Some(&it.order), &it.payment, &it.amount)
            }
            Outcome::Refund(outcome) => match &**outcome {
                RefundOutcome::TransferFailed(it) => {
                    of_money("transfer_failed", Some(&it.order), &it.payment, &it.failure.amount)
                }
                RefundOutcome::Done => {
                    let Command::Refund(command) = command else { return None };
                    let RefundCommand::Of(payment, step) = &**command else { return None };
                    let RefundStep::Start { amount, .. } = step else { return None };
                    of_money("refund_started", None, payment, amount)
                }
            },
            Outcome::SeriesOpened
            | Outcome::PolicySet
            | Outcome::OrdersExpired { .. }
            | Outcome::RestoreRecorded
            | Outcome::SerialsSkipped(_)
            | Outcome::SerialKeyRotated
            | Outcome::Refused(_)
            | Outcome::Recovery(_)
            | Outcome::PortalUpdated => return None,
        })
    }

    /// Returns the order and the serials, if the command issued stamps.
    pub(super) fn sale(audited: &AuditedCommand) -> Option<(OrderId, Serials)> {
        Self::of(audited)
            .filter(|event| event.name == ORDER_PAID)
            .and_then(|event| event.order.zip(event.serials))
    }

    /// Like [`Self::of`], with the facts that only earlier commands of `node` state.
    pub(super) fn read(
        audited: &AuditedCommand,
        node: &StoppedNode,
    ) -> Result<Option<Self>, StorageError> {
        let Some(mut event) = Self::of(audited) else { return Ok(None) };
        if let (None, Some(payment)) = (event.order, &event.payment) {
            event.order = node.order_paid_by(payment)?;
        }
        if let Some(seal) = event.seal {
            event.order = node.order_that_used(seal.series, seal.number)?;
        }
        if let Some(order) = event.order.map(|id| node.order(id)).transpose()?.flatten() {
            if event.name == ORDER_VOIDED {
                event.serials = order.serials().map(Serials::of);
                event.payment = order.issue().map(|issue| issue.paid_by.clone());
            }
            event.account = Some(order.account);
        }
        Ok(Some(event))
    }
}

const ORDER_PAID: &str = "order_paid";
const ORDER_VOIDED: &str = "order_voided";
