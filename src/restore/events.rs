//! Events of a stopped node's history that concern buyers: sales, stampings, seals, voids and
//! refunds. A recovery command that puts a lost write back yields the events of that write.

use std::ops::Range;

use stampede_domain::description::Effect;
use stampede_domain::payment::Correction;
use stampede_domain::recovery::{LostStamping, RecoveryCommand, RecoveryOutcome};
use stampede_domain::refund::command::{RefundCommand, RefundOutcome, RefundStep};
use stampede_domain::stamping::{DocumentRef, SealedFile};
use stampede_domain::{
    AccountId, Action, DocumentDigest, LedgerTime, OrderId, Outcome, PaymentName, PaymentOutcome,
    Rupiah, SerialRange, SeriesCode, StampNumber,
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
    pub(super) fn from_range(range: SerialRange) -> Self {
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
    fn about_order(name: &'static str, order: &OrderId) -> Self {
        Self { name, order: Some(*order), ..Self::default() }
    }

    fn about_money(
        name: &'static str,
        order: Option<&OrderId>,
        payment: &PaymentName,
        amount: &Rupiah,
    ) -> Self {
        Self {
            name,
            order: order.copied(),
            payment: Some(payment.clone()),
            amount: Some(*amount),
            ..Self::default()
        }
    }

    fn recorded(
        order: &OrderId,
        payment: &PaymentName,
        amount: &Rupiah,
        outcome: &PaymentOutcome,
    ) -> Self {
        let serials = outcome.serials().map(Serials::from_range);
        let name = if serials.is_some() { ORDER_PAID } else { "refund_due" };
        Self { serials, ..Self::about_money(name, Some(order), payment, amount) }
    }

    fn stamped(stamping: &LostStamping) -> Self {
        Self {
            serials: Some(Serials::one(stamping.series, stamping.number)),
            document: Some(stamping.document),
            reference: stamping.reference,
            ..Self::about_order("document_stamped", &stamping.order)
        }
    }

    /// Returns the events of a command. There are none if the command was refused or replayed,
    /// belongs to a drill, or changes nothing that a buyer sees.
    fn caused_by(audited: &AuditedCommand) -> Vec<Self> {
        let Some(command) = audited.command.real_action().filter(|_| !audited.reply.replayed)
        else {
            return Vec::new();
        };
        if let Action::Recovery(command) = command
            && let Outcome::Recovery(outcome) = &audited.reply.outcome
        {
            return Self::recovered(command, outcome);
        }
        Self::ordinary(command, &audited.reply.outcome).into_iter().collect()
    }

    fn recovered(command: &RecoveryCommand, outcome: &RecoveryOutcome) -> Vec<Self> {
        match outcome {
            RecoveryOutcome::Sold(sale) => {
                let order = &sale.order;
                let mut events = Vec::new();
                if sale.placed.is_some() {
                    events.push(Self {
                        amount: sale.placed,
                        ..Self::about_order("order_placed", order)
                    });
                }
                if let Some(Correction { payment, amount, .. }) = &sale.corrected {
                    events.push(Self::about_money("entry_corrected", Some(order), payment, amount));
                }
                if let Some((payment, amount, _, outcome)) = &sale.recorded {
                    events.push(Self::recorded(order, payment, amount, outcome));
                }
                events
            }
            RecoveryOutcome::VoidedAndSettled { order } => {
                let RecoveryCommand::RecordLostPayout { payment, amount, .. } = command else {
                    return Vec::new();
                };
                vec![
                    Self::about_money(ORDER_VOIDED, Some(order), payment, amount),
                    Self::about_money("refund_settled", Some(order), payment, amount),
                ]
            }
            RecoveryOutcome::Done => {
                let RecoveryCommand::RestoreStamping(stamping) = command else { return Vec::new() };
                vec![Self::stamped(stamping)]
            }
        }
    }

    fn ordinary(command: &Action, outcome: &Outcome) -> Option<Self> {
        Some(match outcome {
            Outcome::OrderPlaced { amount, .. } => {
                let Action::PlaceOrder { order, .. } = command else { return None };
                Self { amount: Some(*amount), ..Self::about_order("order_placed", order) }
            }
            Outcome::PaymentRecorded(outcome) => {
                let Action::RecordPayment(report) = command else { return None };
                Self::recorded(&report.order, &report.name, &report.amount, outcome)
            }
            Outcome::OrderCancelled => {
                let Action::CancelOrder { order } = command else { return None };
                Self::about_order("order_cancelled", order)
            }
            Outcome::OrderVoided { refund } => Self {
                amount: Some(*refund),
                ..Self::about_order(ORDER_VOIDED, &command.describe().order?)
            },
            Outcome::DocumentStamped { .. } | Outcome::StampedFromAccount { .. } => {
                Self::stamped(&LostStamping::made_by(command, outcome, LedgerTime::default())?)
            }
            Outcome::SealRecorded { .. } => {
                let Effect::Seal(&seal) = command.describe().effect else { return None };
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
                Self::about_money("refund_settled", None, payment, &amount)
            }
            Outcome::PaymentReversed(it) => Self::about_money(
                "payment_reversed",
                Some(&it.order),
                &it.payment,
                &it.reversal.amount,
            ),
            Outcome::EntryCorrected(it) => {
                Self::about_money("entry_corrected", Some(&it.order), &it.payment, &it.amount)
            }
            Outcome::Refund(outcome) => match &**outcome {
                RefundOutcome::TransferFailed(it) => Self::about_money(
                    "transfer_failed",
                    Some(&it.order),
                    &it.payment,
                    &it.failure.amount,
                ),
                RefundOutcome::Done => {
                    let Action::Refund(command) = command else { return None };
                    let RefundCommand { payment, step, .. } = &**command;
                    let RefundStep::Start { amount, .. } = step else { return None };
                    Self::about_money("refund_started", None, payment, amount)
                }
            },
            Outcome::SeriesOpened
            | Outcome::PolicySet
            | Outcome::OrdersExpired { .. }
            | Outcome::RestoreRecorded
            | Outcome::SerialsSkipped(_)
            | Outcome::SeriesStateSet
            | Outcome::SerialKeyRotated
            | Outcome::Refused(_)
            | Outcome::Recovery(_)
            | Outcome::PortalUpdated => return None,
        })
    }

    /// Returns the order and the serials, if the command issued stamps.
    pub(super) fn sale(audited: &AuditedCommand) -> Option<(OrderId, Serials)> {
        Self::caused_by(audited)
            .into_iter()
            .find(|event| event.name == ORDER_PAID)
            .and_then(|event| event.order.zip(event.serials))
    }

    /// Like [`Self::caused_by`], but looks up in `node` what the command itself does not state,
    /// such as the order's account.
    pub(super) fn read(
        audited: &AuditedCommand,
        node: &StoppedNode,
    ) -> Vec<Result<Self, StorageError>> {
        Self::caused_by(audited).into_iter().map(|event| event.completed(node)).collect()
    }

    fn completed(mut self, node: &StoppedNode) -> Result<Self, StorageError> {
        if let (None, Some(payment)) = (self.order, &self.payment) {
            self.order = node.order_paid_by(payment)?;
        }
        if let Some(seal) = self.seal {
            self.order = node.order_that_used(seal.series, seal.number)?;
        }
        if let Some(order) = self.order.map(|id| node.order(id)).transpose()?.flatten() {
            if self.name == ORDER_VOIDED {
                self.serials = order.serials().map(Serials::from_range);
                self.payment = order.issue().map(|issue| issue.paid_by.clone());
            }
            self.account = Some(order.account);
        }
        Ok(self)
    }
}

const ORDER_PAID: &str = "order_paid";
const ORDER_VOIDED: &str = "order_voided";

#[cfg(test)]
mod tests {
    use stampede_domain::recovery::SaleEffects;
    use stampede_domain::{Gateway, PaymentId, Place, Quantity, Reply, SettlementReference};

    use super::*;

    fn audited(command: RecoveryCommand, outcome: impl Into<Outcome>) -> AuditedCommand {
        let place = Place { log_index: 9, offset: 0 };
        let reply = Reply { place, replayed: false, outcome: outcome.into() };
        AuditedCommand { command: command.into(), reply, expired: Vec::new() }
    }

    fn names(audited: &AuditedCommand) -> Vec<&'static str> {
        Event::caused_by(audited).iter().map(|event| event.name).collect()
    }

    #[test]
    fn what_a_recovery_put_back_is_listed() {
        let order = OrderId::from_bytes([1; 16]);
        let series = SeriesCode::new("A24").unwrap();
        let number = StampNumber::new(40).unwrap();
        let amount = Rupiah::from_idr(20_000);
        let payment = PaymentName {
            gateway: Gateway::new("xendit").unwrap(),
            payment_id: PaymentId::new("p").unwrap(),
        };

        let serials = SerialRange { series, first: number, quantity: Quantity::new(2).unwrap() };
        let recorded =
            Some((payment.clone(), amount, Rupiah::ZERO, PaymentOutcome::Applied(serials)));
        let effects = SaleEffects { order, placed: None, corrected: None, recorded };
        let reapply = RecoveryCommand::ReapplyPayment { payment: payment.clone() };
        let sale = audited(reapply, RecoveryOutcome::Sold(effects));
        assert_eq!(Event::sale(&sale), Some((order, Serials { series, numbers: 40..42 })));

        let document = DocumentDigest::from_bytes([2; 32]);
        let lost =
            LostStamping { order, document, series, number, at: LedgerTime(0), reference: None };
        let mut stamping = audited(RecoveryCommand::RestoreStamping(lost), RecoveryOutcome::Done);
        assert_eq!(names(&stamping), ["document_stamped"]);
        stamping.reply.replayed = true;
        assert!(names(&stamping).is_empty());

        let reference = SettlementReference::new("t").unwrap();
        let payout = RecoveryCommand::RecordLostPayout { payment, amount, reference };
        assert_eq!(names(&audited(payout.clone(), Outcome::RefundSettled)), ["refund_settled"]);
        let void = audited(payout, RecoveryOutcome::VoidedAndSettled { order });
        assert_eq!(names(&void), ["order_voided", "refund_settled"]);
    }
}
