//! The present state of what a write is about: its order, its payment and refund, and its stamp.
//!
//! A repeat returns the first result, which says nothing of what has happened since. So it also
//! gets the state from a linearizable read, which includes the repeat's own log entry. A first
//! execution gets only what its outcome shows, so that it costs no read.

use std::time::{Duration, Instant};

use stampede_domain::ledger::payment_ids;
use stampede_domain::recovery::RecoveryCommand;
use stampede_domain::refund::command::RefundCommand;
use stampede_domain::refund::status::RefundContext;
use stampede_domain::stamping::{DocumentCommand, StampSource};
use stampede_domain::{
    Command, LedgerView, OrderId, Outcome, Payment, PaymentName, SeriesCode, StampNumber,
};
use stampede_proto::v1::{self, OrderState, PresentState};

use crate::errors::Failure;
use crate::handler::Handler;
use crate::ledger_node::LedgerNode;
use crate::security::Rights;
use crate::wire;

/// A command that the ledger has replied to.
pub(crate) type Executed<'a> = (&'a Command, v1::Receipt, &'a Outcome);

/// The records that a command names.
#[derive(Default)]
struct Subject {
    order: Option<OrderId>,
    /// A payment may be recorded under any of these.
    payment: Vec<PaymentName>,
    /// Tells the payment from another that has one of those names.
    recorded: Option<v1::Position>,
    stamp: Option<(SeriesCode, StampNumber)>,
}

impl Subject {
    fn of((command, receipt, outcome): Executed<'_>) -> Self {
        let of_order = |order: OrderId| Self { order: Some(order), ..Self::default() };
        let of_payment =
            |payment: &PaymentName| Self { payment: vec![payment.clone()], ..Self::default() };
        if let Outcome::StampedFromAccount { order, series, number } = outcome {
            return Self { stamp: Some((*series, *number)), ..of_order(*order) };
        }
        if let Outcome::DocumentStamped { series, number } = outcome
            && let Some((source, ..)) = command.action().as_stamp()
        {
            let order = match source {
                StampSource::Order(order) => Some(order),
                StampSource::Account(_) => None,
            };
            return Self { order, stamp: Some((*series, *number)), ..Self::default() };
        }
        match command.action() {
            Command::RecordPayment { payment, .. } => of_payment(payment),
            Command::RecordDetailedPayment { payment, details, .. } => {
                let others = details
                    .other_ids
                    .iter()
                    .chain(&details.exclusive_id)
                    .map(|id| payment.with_id(id.clone()));
                let payment = [payment.clone()].into_iter().chain(others).collect();
                Self { payment, recorded: receipt.position, ..Self::default() }
            }
            Command::PlaceOrder { order, .. }
            | Command::CancelOrder { order }
            | Command::VoidOrder { order }
            | Command::VoidForSellerFault { order } => of_order(*order),
            Command::SettleRefund { payment, .. }
            | Command::ReversePayment { payment, .. }
            | Command::CorrectEntry { payment, .. } => of_payment(payment),
            Command::Refund(command) => match &**command {
                RefundCommand::Of(payment, _) => of_payment(payment),
                RefundCommand::SetPolicy(_) => Self::default(),
            },
            Command::Document(command) => match &**command {
                DocumentCommand::RecordSeal(seal) => {
                    Self { stamp: Some((seal.series, seal.number)), ..Self::default() }
                }
                DocumentCommand::Stamp { .. } => Self::default(),
            },
            Command::Recovery(command) => match &**command {
                RecoveryCommand::RestoreSale(sale) => of_order(sale.order),
                RecoveryCommand::RestoreStamping(it) => {
                    Self { stamp: Some((it.series, it.number)), ..of_order(it.order) }
                }
                RecoveryCommand::RestoreSeal(seal) => {
                    Self { stamp: Some((seal.series, seal.number)), ..Self::default() }
                }
                RecoveryCommand::RecordLostPayout { payment, .. } => of_payment(payment),
                RecoveryCommand::Begin(_)
                | RecoveryCommand::Resume
                | RecoveryCommand::Finish
                | RecoveryCommand::ReapplyPayment { .. }
                | RecoveryCommand::SetLeases(_) => Self::default(),
            },
            Command::OpenSeries(_)
            | Command::StampDocument { .. }
            | Command::SetPolicy(_)
            | Command::ExpireOrders { .. }
            | Command::RecordRestore { .. }
            | Command::SkipSerials { .. }
            | Command::RotateSerialKey { .. }
            | Command::Attributed(_)
            | Command::StampFromAccount { .. }
            | Command::Drill(_)
            | Command::Portal(_) => Self::default(),
        }
    }

    fn named_payment<V: LedgerView>(&self, view: &V) -> Result<Option<Payment>, V::Error> {
        let is_it = |payment: &Payment| {
            self.recorded.is_none_or(|position| position == wire::position(payment.recorded))
        };
        let find =
            |name| payment_ids::find(view, name).map(|found| found.filter(is_it)).transpose();
        self.payment.iter().find_map(find).transpose()
    }

    /// A caller that may give a command on a payment may read that payment. It gets an order, and
    /// the payment that issued it, only if it may read the order.
    fn read<V: LedgerView>(
        &self,
        view: &V,
        rights: &Rights,
        context: &RefundContext,
    ) -> Result<PresentState, V::Error> {
        let named = self.named_payment(view)?;
        let holder = || self.stamp.map_or(Ok(None), |(series, number)| view.holder(series, number));
        let order = self
            .order
            .or(named.as_ref().map(|payment| payment.order))
            .map_or_else(holder, |id| Ok(Some(id)))?;
        let order = order
            .map_or(Ok(None), |id| view.order(id))?
            .filter(|order| rights.sees_account(&order.account));
        let payment = match order.as_ref().and_then(|order| order.issue()) {
            // After a correction, the name is free or belongs to a later payment.
            Some(issue) if named.is_none() => {
                view.payment(&issue.paid_by)?.filter(|payment| payment.recorded == issue.place)
            }
            _ => named,
        };
        Ok(PresentState {
            read_index: 0,
            order: order
                .map(|order| present_order(wire::order_state(&order.state), order.unused_stamps())),
            payment: payment.map(|payment| read_payment(view, &payment, context)).transpose()?,
            stamp: self.stamp.map_or(Ok(None), |serial| read_stamp(view, serial))?,
        })
    }
}

fn read_payment<V: LedgerView>(
    view: &V,
    payment: &Payment,
    context: &RefundContext,
) -> Result<v1::PresentPayment, V::Error> {
    let refund = view
        .refund(&payment.name)?
        .map(|refund| wire::refund_with_status(&refund, payment, context));
    Ok(v1::PresentPayment {
        reversed_idr: wire::idr(payment.reversed()),
        disputed: payment.is_disputed(),
        refund: refund
            .map(|refund| v1::PresentRefund { state: refund.state, amount_idr: refund.amount_idr }),
    })
}

fn read_stamp<V: LedgerView>(
    view: &V,
    (series, number): (SeriesCode, StampNumber),
) -> Result<Option<v1::PresentStamp>, V::Error> {
    let seals = view
        .seals(series, number)?
        .map_or(0, |seals| u32::try_from(seals.files.len()).unwrap_or(u32::MAX));
    Ok(view.document(series, number)?.map(|_| on_document(seals)))
}

fn present_order(state: OrderState, unused: u32) -> v1::PresentOrder {
    v1::PresentOrder { state: state.into(), unused }
}

/// A stamp that is on a document is never voided.
fn on_document(seals: u32) -> v1::PresentStamp {
    v1::PresentStamp { status: v1::SerialStatus::Stamped.into(), seals }
}

/// Returns the state that a first execution has left, as far as its outcome shows it.
fn left_by(outcome: &Outcome, rights: &Rights) -> PresentState {
    let of_order =
        |state| PresentState { order: Some(present_order(state, 0)), ..PresentState::default() };
    let of_stamp =
        |seals| PresentState { stamp: Some(on_document(seals)), ..PresentState::default() };
    match outcome {
        Outcome::OrderPlaced { .. } => of_order(OrderState::AwaitingPayment),
        Outcome::OrderCancelled => of_order(OrderState::Cancelled),
        Outcome::OrderVoided { .. } => of_order(OrderState::Voided),
        Outcome::PaymentRecorded(outcome) => {
            let Some(serials) = outcome.serials() else { return PresentState::default() };
            PresentState {
                // Of those who record payments, the same roles get codes and read orders.
                order: rights
                    .sees_codes()
                    .then(|| present_order(OrderState::Issued, serials.quantity.get())),
                payment: Some(v1::PresentPayment::default()),
                ..PresentState::default()
            }
        }
        Outcome::DocumentStamped { .. } | Outcome::StampedFromAccount { .. } => of_stamp(0),
        Outcome::SealRecorded { count } => of_stamp(*count),
        Outcome::SeriesOpened
        | Outcome::RefundSettled
        | Outcome::PolicySet
        | Outcome::OrdersExpired { .. }
        | Outcome::RestoreRecorded
        | Outcome::SerialsSkipped(_)
        | Outcome::SerialKeyRotated
        | Outcome::Refused(_)
        | Outcome::PaymentReversed(_)
        | Outcome::EntryCorrected(_)
        | Outcome::Recovery(_)
        | Outcome::Refund(_)
        | Outcome::PortalUpdated => PresentState::default(),
    }
}

impl<N: LedgerNode> Handler<N> {
    /// Returns the present state for the response to one command.
    pub(crate) async fn present_state(
        &self,
        executed: Executed<'_>,
        rights: &Rights,
        deadline: Instant,
    ) -> Result<PresentState, Failure> {
        let (_, receipt, outcome) = executed;
        if !receipt.replayed {
            return Ok(left_by(outcome, rights));
        }
        self.present_states(&[executed], rights, deadline).await.remove(0)
    }

    /// Like [`Self::present_state`], with one read for all repeats of a batch.
    pub(super) async fn present_states(
        &self,
        executed: &[Executed<'_>],
        rights: &Rights,
        deadline: Instant,
    ) -> Vec<Result<PresentState, Failure>> {
        let repeats: Vec<_> = executed
            .iter()
            .filter(|(_, receipt, _)| receipt.replayed)
            .copied()
            .map(Subject::of)
            .collect();
        let mut read = Ok((0, Vec::new().into_iter()));
        if !repeats.is_empty() {
            let rights = rights.clone();
            let look_up = move |view: &N::View| {
                let context = wire::refund_context(&view.totals()?);
                repeats
                    .iter()
                    .map(|subject| subject.read(view, &rights, &context))
                    .collect::<Result<Vec<_>, _>>()
            };
            // A reply has only the position of the first execution, so no stale state is enough.
            read = self
                .read_from(u64::MAX, deadline, look_up)
                .await
                .map(|(index, states)| (index, states.into_iter()));
        }
        let state_of = |(_, receipt, outcome): &Executed<'_>| match &mut read {
            _ if !receipt.replayed => Ok(left_by(outcome, rights)),
            Ok((read_index, states)) => {
                Ok(PresentState { read_index: *read_index, ..states.next().unwrap_or_default() })
            }
            Err(failure) => Err(failure.clone().of_executed(*receipt)),
        };
        executed.iter().map(state_of).collect()
    }

    /// Executes a caller's command. Its outcome may be a refusal.
    pub async fn execute_with_state(
        &self,
        command: Command,
        rights: &Rights,
        within: Duration,
    ) -> Result<(v1::Receipt, Outcome, Option<PresentState>), Failure> {
        let deadline = Instant::now() + within;
        let command = rights.attribute(command)?;
        let (receipt, outcome) = self.execute(command.clone(), within).await?;
        let present = self.present_state((&command, receipt, &outcome), rights, deadline).await?;
        Ok((receipt, outcome, Some(present)))
    }
}
