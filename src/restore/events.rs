//! Events of a stopped node's history that concern buyers: sales, stampings, seals, voids and
//! refunds. A recovery command that puts a lost write back yields the events of that write.

use std::ops::Range;

use stampede_domain::event::Transfer;
use stampede_domain::payment::Correction;
use stampede_domain::recovery::SaleEffects;
use stampede_domain::refund::command::RefundStep;
use stampede_domain::refund::failure::FailedTransferOf;
use stampede_domain::stamping::{DocumentRef, SealedFile};
use stampede_domain::{
    AccountId, DocumentDigest, Event, OrderId, PaymentName, PaymentOutcome, ReversedPayment,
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
pub struct BuyerEvent {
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

impl BuyerEvent {
    fn about_order(name: &'static str, order: OrderId) -> Self {
        Self { name, order: Some(order), ..Self::default() }
    }

    fn about_money(
        name: &'static str,
        order: Option<OrderId>,
        payment: &PaymentName,
        amount: Rupiah,
    ) -> Self {
        Self {
            name,
            order,
            payment: Some(payment.clone()),
            amount: Some(amount),
            ..Self::default()
        }
    }

    fn placed(order: OrderId, amount: Rupiah) -> Self {
        Self { amount: Some(amount), ..Self::about_order("order_placed", order) }
    }

    fn recorded(
        order: OrderId,
        payment: &PaymentName,
        amount: Rupiah,
        outcome: &PaymentOutcome,
    ) -> Self {
        let serials = outcome.serials().map(Serials::from_range);
        let name = if serials.is_some() { "order_paid" } else { "refund_due" };
        Self { serials, ..Self::about_money(name, Some(order), payment, amount) }
    }

    fn corrected(correction: &Correction) -> Self {
        let Correction { order, payment, amount, .. } = correction;
        Self::about_money("entry_corrected", Some(*order), payment, *amount)
    }

    fn restored_sale(sale: &SaleEffects) -> Vec<Self> {
        let placed = sale.placed.map(|amount| Self::placed(sale.order, amount));
        let corrected = sale.corrected.as_ref().map(Self::corrected);
        let recorded = sale.recorded.as_ref().map(|(payment, amount, _, outcome)| {
            Self::recorded(sale.order, payment, *amount, outcome)
        });
        [placed, corrected, recorded].into_iter().flatten().collect()
    }

    /// Returns the events of a command. There are none if the command was refused or replayed,
    /// belongs to a drill, or changes nothing that a buyer sees.
    fn caused_by(audited: &AuditedCommand) -> Vec<Self> {
        let Some(event) = audited.event(None) else { return Vec::new() };
        let event = match event {
            Event::OrderPlaced { order, amount, .. } => Self::placed(order, amount),
            Event::OrderCancelled(order) => Self::about_order("order_cancelled", order),
            Event::OrderVoided { order, refund } => {
                Self { amount: Some(refund), ..Self::about_order(ORDER_VOIDED, order) }
            }
            Event::PaymentRecorded { report, outcome } => {
                Self::recorded(report.order, &report.name, report.amount, outcome)
            }
            Event::PaymentReversed(ReversedPayment { payment, order, reversal }) => {
                Self::about_money("payment_reversed", Some(*order), payment, reversal.amount)
            }
            Event::EntryCorrected(correction) => Self::corrected(correction),
            Event::RefundSettled(Transfer { payment, amount, .. }) => {
                Self::about_money("refund_settled", None, payment, amount)
            }
            Event::TransferFailed(FailedTransferOf { payment, order, failure }) => {
                Self::about_money("transfer_failed", Some(*order), payment, failure.amount)
            }
            Event::RefundStepTaken(command) => {
                let RefundStep::Start { amount, .. } = command.step else { return Vec::new() };
                Self::about_money("refund_started", None, &command.payment, amount)
            }
            Event::DocumentStamped(stamp) | Event::StampingRestored { stamp, .. } => Self {
                serials: Some(Serials::one(stamp.series, stamp.number)),
                document: Some(*stamp.document),
                reference: stamp.reference.copied(),
                ..Self::about_order("document_stamped", stamp.order)
            },
            Event::SealRecorded(seal) => Self {
                name: "seal_recorded",
                serials: Some(Serials::one(seal.series, seal.number)),
                document: Some(seal.document),
                seal: Some(*seal),
                ..Self::default()
            },
            Event::SaleRestored { effects, .. } | Event::PaymentReapplied(effects) => {
                return Self::restored_sale(effects);
            }
            Event::VoidRestored { order, transfer: Transfer { payment, amount, .. } } => {
                let about = |name| Self::about_money(name, Some(order), payment, amount);
                return vec![about(ORDER_VOIDED), about("refund_settled")];
            }
            Event::SeriesOpened(_)
            | Event::SeriesStateSet(_)
            | Event::SerialsSkipped { .. }
            | Event::SerialKeyRotated { .. }
            | Event::OrdersExpired
            | Event::PolicySet(_)
            | Event::EntryAllowed { .. }
            | Event::RefundPolicySet(_)
            | Event::PortalUpdated
            | Event::RestoreRecorded { .. }
            | Event::RecoveryBegun(_)
            | Event::TrafficResumed
            | Event::RecoveryFinished
            | Event::LeasesSet(_) => return Vec::new(),
        };
        vec![event]
    }

    /// Returns the order and the serials, if the command issued stamps.
    pub(super) fn sale(audited: &AuditedCommand) -> Option<(OrderId, Serials)> {
        let (_, order, outcome) = audited.event(None)?.recorded_payment()?;
        Some((order, Serials::from_range(outcome.serials()?)))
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

const ORDER_VOIDED: &str = "order_voided";

#[cfg(test)]
mod tests {
    use stampede_domain::recovery::{LostStamping, RecoveryCommand, RecoveryOutcome};
    use stampede_domain::{
        Gateway, LedgerTime, Outcome, PaymentId, Place, Quantity, Reply, SettlementReference,
    };

    use super::*;

    fn audited(command: RecoveryCommand, outcome: impl Into<Outcome>) -> AuditedCommand {
        let place = Place { log_index: 9, offset: 0 };
        let reply = Reply { place, replayed: false, outcome: outcome.into() };
        AuditedCommand { command: command.into(), reply, expired: Vec::new() }
    }

    fn names(audited: &AuditedCommand) -> Vec<&'static str> {
        BuyerEvent::caused_by(audited).iter().map(|event| event.name).collect()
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
        assert_eq!(BuyerEvent::sale(&sale), Some((order, Serials { series, numbers: 40..42 })));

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
