//! The present state of the records that a write concerns: the order, payment, refund and stamp.
//!
//! A repeated command returns its original result, which does not show what has happened since. So
//! the response also gets the present state from a linearizable read. For a first execution, the
//! state is derived from the outcome alone, which needs no read.

use std::time::Instant;

use stampede_domain::description::{Description, Effect};
use stampede_domain::ledger::payment_ids;
use stampede_domain::refund::status::RefundContext;
use stampede_domain::stamping::Seals;
use stampede_domain::{
    Command, Event, LedgerView, Order, OrderId, Outcome, Payment, PaymentName, Refund, SeriesCode,
    StampNumber,
};
use stampede_net::Call;
use stampede_net::errors::Failure;
use stampede_net::security::Rights;
use stampede_proto::v1::{self, OrderState, PresentState};

use super::Handler;
use crate::ledger_node::LedgerNode;
use crate::wire;

/// A command that the ledger has replied to.
pub(crate) type Executed<'a> = (&'a Command, v1::Receipt, &'a Outcome);

/// The records that a command names.
#[derive(Default)]
struct Subject {
    order: Option<OrderId>,
    /// The names under which the payment may be recorded.
    payment: Vec<PaymentName>,
    /// The position at which the payment was recorded. It rules out another payment that has one of
    /// the same names.
    recorded: Option<v1::Position>,
    stamp: Option<(SeriesCode, StampNumber)>,
}

impl Subject {
    fn from_executed((command, receipt, outcome): Executed<'_>) -> Self {
        if let Some(Event::DocumentStamped(used)) = Event::new(&command.action, outcome) {
            let stamp = Some((used.series, used.number));
            return Self { order: Some(used.order), stamp, ..Self::default() };
        }

        let Description { effect, order, payment, stamp, .. } = command.action.describe();
        let mut names: Vec<_> = payment.into_iter().cloned().collect();
        match effect {
            Effect::Payment(report) if report.details.is_empty() => {
                Self { payment: names, ..Self::default() }
            }
            Effect::Payment(report) => {
                names
                    .extend(report.details.further_ids().map(|id| report.name.with_id(id.clone())));
                Self { payment: names, recorded: receipt.position, ..Self::default() }
            }
            Effect::Stamping { .. } | Effect::ReappliedPayment => Self::default(),
            _ => Self { order, payment: names, stamp, recorded: None },
        }
    }

    fn named_payment<V: LedgerView>(&self, view: &V) -> Result<Option<Payment>, V::Error> {
        let is_same_payment = |payment: &Payment| {
            self.recorded.is_none_or(|position| position == wire::position(payment.recorded))
        };
        let find = |name| {
            payment_ids::find(view, name).map(|found| found.filter(is_same_payment)).transpose()
        };
        self.payment.iter().find_map(find).transpose()
    }

    /// Reads the present state. A payment that the command names is always shown, because the
    /// caller was allowed to give that command. The order, and a payment found through the order,
    /// are shown only if the caller may read the order.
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
            .map_or(Ok(None), |id| view.get::<Order>(&id))?
            .filter(|order| rights.sees_account(&order.account));
        let payment = match order.as_ref().and_then(|order| order.issue()) {
            // If the payment was corrected, its name may now belong to a later payment, so compare
            // the positions.
            Some(issue) if named.is_none() => view
                .get::<Payment>(&issue.paid_by)?
                .filter(|payment| payment.recorded == issue.place),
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
    let mut refund = None;
    if let Some(record) = view.get::<Refund>(&payment.name)? {
        let state = wire::refund_state(context.status_in(view, &record, payment)?.state);
        refund =
            Some(v1::PresentRefund { state: state.into(), amount_idr: wire::idr(record.amount) });
    }
    Ok(v1::PresentPayment {
        reversed_idr: wire::idr(payment.reversed()),
        disputed: payment.is_disputed(),
        refund,
    })
}

fn read_stamp<V: LedgerView>(
    view: &V,
    (series, number): (SeriesCode, StampNumber),
) -> Result<Option<v1::PresentStamp>, V::Error> {
    let seals = view
        .get::<Seals>(&(series, number))?
        .map_or(0, |seals| u32::try_from(seals.files.len()).unwrap_or(u32::MAX));
    Ok(view.document(series, number)?.map(|_| on_document(seals)))
}

fn present_order(state: OrderState, unused: u32) -> v1::PresentOrder {
    v1::PresentOrder { state: state.into(), unused }
}

/// Returns the state of a stamp that is on a document. Its status is final, because such a stamp is
/// never voided.
fn on_document(seals: u32) -> v1::PresentStamp {
    v1::PresentStamp { status: v1::SerialStatus::Stamped.into(), seals }
}

/// Derives the present state from the outcome of a command's first execution. Anything that the
/// outcome does not show is left unset.
fn state_from_outcome(outcome: &Outcome, rights: &Rights) -> PresentState {
    let with_order =
        |state| PresentState { order: Some(present_order(state, 0)), ..PresentState::default() };
    let with_stamp =
        |seals| PresentState { stamp: Some(on_document(seals)), ..PresentState::default() };
    match outcome {
        Outcome::OrderPlaced { .. } => with_order(OrderState::AwaitingPayment),
        Outcome::OrderCancelled => with_order(OrderState::Cancelled),
        Outcome::OrderVoided { .. } => with_order(OrderState::Voided),
        Outcome::PaymentRecorded(outcome) => {
            let Some(serials) = outcome.serials() else { return PresentState::default() };
            PresentState {
                // The right to read the order depends on the order's account, which is not known
                // here. Use `sees_codes` instead, which gives the same answer for every role that
                // may record payments.
                order: rights
                    .sees_codes()
                    .then(|| present_order(OrderState::Issued, serials.quantity.get())),
                payment: Some(v1::PresentPayment::default()),
                ..PresentState::default()
            }
        }
        Outcome::DocumentStamped { .. } | Outcome::StampedFromAccount { .. } => with_stamp(0),
        Outcome::SealRecorded { count } => with_stamp(*count),
        _ => PresentState::default(),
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
            return Ok(state_from_outcome(outcome, rights));
        }
        self.present_states(&[executed], rights, deadline).await.remove(0)
    }

    /// Like [`Self::present_state`], with one read for all repeats of a batch.
    pub(crate) async fn present_states(
        &self,
        executed: &[Executed<'_>],
        rights: &Rights,
        deadline: Instant,
    ) -> Vec<Result<PresentState, Failure>> {
        let repeats: Vec<_> = executed
            .iter()
            .filter(|(_, receipt, _)| receipt.replayed)
            .copied()
            .map(Subject::from_executed)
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
            // `u64::MAX` forces a linearizable read. A replayed reply has only the position of the
            // first execution, so there is no index to show that the local state is recent enough.
            read = self
                .read_from(u64::MAX, deadline, look_up)
                .await
                .map(|(index, states)| (index, states.into_iter()));
        }
        let state_of = |(_, receipt, outcome): &Executed<'_>| match &mut read {
            _ if !receipt.replayed => Ok(state_from_outcome(outcome, rights)),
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
        call: &Call,
    ) -> Result<(v1::Receipt, Outcome, Option<PresentState>), Failure> {
        let command = call.rights.attribute(command)?;
        let (receipt, outcome) = self.execute(command.clone(), call.time_left()).await?;
        let present =
            self.present_state((&command, receipt, &outcome), &call.rights, call.deadline).await?;
        Ok((receipt, outcome, Some(present)))
    }
}
