//! Part of V11: the present state in the response to a repeated write.
//!
//! The state must equal the model's state at its read index. That index must not precede the log
//! entry that repeats the command.
//!
//! The history records each state with the position of the write's first execution. The command at
//! that position tells which order or payment the state describes.

use std::cmp::Reverse;

use stampede_chaos_history::{OrderId, PaymentName, Place, Request, read_requests, wire};
use stampede_chaos_model::{Answer, Ledger, LoggedCommand, Reply, Serial};
use stampede_chaos_proto::v1::{
    PresentPayment, PresentRefund, PresentStamp, PresentState, SerialStatus,
};
use stampede_chaos_util::hash::Map;
use stampede_chaos_util::plain::plain;

use crate::{Finding, Invariant};

/// What a command is about.
enum Subject {
    Order(OrderId, Option<Serial>),
    /// The position is set if the command itself recorded the payment.
    Payment(PaymentName, Option<Place>),
}

#[derive(Default)]
struct First {
    /// `None` for a command of a recovery or a seal, whose state the tool does not record.
    subject: Option<Subject>,
    is_repeated: bool,
}

pub(super) struct PresentCheck {
    /// Highest read index first.
    states: Vec<(Place, PresentState)>,
    firsts: Map<Place, First>,
    finding: Finding,
}

impl PresentCheck {
    pub(super) fn new(mut states: Vec<(Place, PresentState)>) -> Self {
        states.sort_by_key(|(_, state)| Reverse(state.read_index));
        let firsts = states.iter().map(|(place, _)| (*place, First::default())).collect();
        Self { states, firsts, finding: Finding::of(Invariant::Linearizability) }
    }

    /// Takes each entry in log order, once `ledger` has executed it.
    pub(super) fn entry(
        &mut self,
        ledger: &Ledger,
        log_index: u64,
        commands: &[(LoggedCommand, Reply)],
    ) {
        for (command, reply) in commands {
            match self.firsts.get_mut(&reply.place) {
                Some(first) if reply.replayed => first.is_repeated = true,
                Some(first) => first.subject = Subject::from_command(command, reply),
                None => {}
            }
        }
        while let Some((place, seen)) =
            self.states.pop_if(|(_, state)| state.read_index <= log_index)
        {
            let First { subject, is_repeated } = &self.firsts[&place];
            self.finding.checked += 1;
            let fault = match subject {
                _ if seen == PresentState::default() => Some("is missing".to_owned()),
                _ if !is_repeated || seen.read_index < log_index => {
                    Some("is from before the repeat".to_owned())
                }
                Some(subject) => subject
                    .difference(ledger, seen)
                    .map(|part| format!("has the wrong {part}: {}", plain(&seen))),
                None => None,
            };
            if let Some(fault) = fault {
                self.finding.violated(&[], Some(log_index), || {
                    format!("the present state in a repeat of {place} {fault}")
                });
            }
        }
    }

    pub(super) fn finish(mut self) -> Finding {
        self.finding.doubt(
            self.states.len() as u64,
            "present states have an index beyond the exported log",
        );
        self.finding
    }
}

impl Subject {
    fn from_command(command: &LoggedCommand, reply: &Reply) -> Option<Self> {
        if let Answer::StampUsed { order, serial } = reply.answer {
            return Some(Self::Order(order, Some(serial)));
        }
        let LoggedCommand::Client(request) = command else { return None };
        Some(match (request, &reply.answer) {
            (Request::StampDocument { order, .. }, Answer::Stamped { series, number }) => {
                Self::Order(*order, Some((*series, *number)))
            }
            (
                Request::PlaceOrder { order, .. }
                | Request::CancelOrder { order }
                | Request::VoidOrder { order }
                | Request::VoidForSellerFault { order },
                _,
            ) => Self::Order(*order, None),
            (Request::RecordPayment { payment, .. }, _) => {
                Self::Payment(payment.clone(), Some(reply.place))
            }
            (
                Request::SettleRefund { payment, .. } | Request::ReversePayment { payment, .. },
                _,
            ) => Self::Payment(payment.clone(), None),
            (
                Request::OpenSeries { .. }
                | Request::OpenSeriesWithFloor { .. }
                | Request::CorrectEntry { .. }
                | Request::StampDocument { .. }
                | Request::SetPolicy { .. }
                | Request::SetRefundPolicy(_)
                | Request::Refund { .. }
                | Request::RedeemReceipt { .. }
                | Request::Document(_)
                | Request::SetSeriesState { .. }
                | Request::RotateSerialKey { .. }
                | read_requests!(),
                _,
            ) => return None,
        })
    }

    /// The first part in which `seen` differs from the ledger.
    fn difference(&self, ledger: &Ledger, seen: PresentState) -> Option<&'static str> {
        let payment_at = |name, recorded: Option<Place>| {
            ledger
                .find_payment(name)
                .filter(|(_, payment)| recorded.is_none_or(|place| payment.recorded == place))
        };
        let (order, payment, serial) = match self {
            Self::Order(id, serial) => {
                let order = ledger.orders.get(id);
                let issued = order.and_then(|order| order.issued.as_ref());
                (
                    order,
                    issued.and_then(|issued| payment_at(&issued.paid_by, Some(issued.place))),
                    *serial,
                )
            }
            Self::Payment(name, recorded) => {
                // After a correction undoes a payment, its name may belong to a later payment or to
                // no payment.
                let payment = payment_at(name, recorded.filter(|_| seen.payment.is_none()));
                (payment.and_then(|(_, payment)| ledger.orders.get(&payment.order)), payment, None)
            }
        };
        let order = order.map(|order| {
            let used = order.issued.as_ref().map_or(0, |issued| issued.documents.len());
            (Some(order.state), (order.valid_stamps() as usize).saturating_sub(used))
        });
        let payment = payment.map(|(name, payment)| PresentPayment {
            reversed_idr: payment.reversals.iter().map(|reversal| reversal.effect.amount_idr).sum(),
            disputed: ledger.open_disputes(name).next().is_some(),
            refund: ledger.refunds.get(name).map(|refund| PresentRefund {
                state: ledger.payout_of(name).state.into(),
                amount_idr: refund.amount_idr,
            }),
        });
        let stamp = serial.map(|serial| PresentStamp {
            status: SerialStatus::Stamped.into(),
            seals: ledger
                .seals()
                .get(&serial)
                .map_or(0, |files| u32::try_from(files.len()).unwrap_or(u32::MAX)),
        });
        let parts = [
            (
                "order",
                seen.order.map(|order| (wire::order_state(order.state), order.unused as usize))
                    == order,
            ),
            ("payment", seen.payment == payment),
            ("stamp", seen.stamp == stamp),
        ];
        parts.into_iter().find(|(_, is_equal)| !is_equal).map(|(part, _)| part)
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_model::Entry;
    use stampede_chaos_proto::v1::{OrderState, PresentOrder};

    use super::super::execute;
    use super::*;
    use crate::fixtures::{at, open_series, pay, place};

    /// An order is placed at index 2, repeated at 3 and paid at 4.
    fn faults(seen: PresentState) -> Vec<String> {
        let mut ledger = Ledger::default();
        let mut check = PresentCheck::new(vec![(at(2), seen)]);
        for (log_index, request) in (1..).zip([open_series(1, 9), place(3), place(3), pay("one")]) {
            let commands = vec![LoggedCommand::Client(request)];
            let entry = Entry { term: 1, proposed_at_ms: 0, commands };
            let executed = execute(&mut ledger, log_index, entry, |_, _, _, _| {});
            check.entry(&ledger, log_index, &executed);
        }
        let finding = check.finish().conclude();
        [finding.texts(), finding.reasons()].concat()
    }

    #[test]
    fn present_state_is_the_ledger_at_an_index_that_includes_the_repeat() {
        let state = |read_index, state: OrderState, unused, payment| {
            let order = Some(PresentOrder { state: state.into(), unused });
            PresentState { read_index, order, payment, stamp: None }
        };
        let paid = Some(PresentPayment::default());
        assert_eq!(faults(state(3, OrderState::AwaitingPayment, 0, None)), [""; 0]);
        assert_eq!(faults(state(4, OrderState::Issued, 3, paid)), [""; 0]);
        for (seen, expected) in [
            (PresentState::default(), "is missing"),
            (state(2, OrderState::AwaitingPayment, 0, None), "from before the repeat"),
            (state(4, OrderState::AwaitingPayment, 0, None), "the wrong order"),
            (state(4, OrderState::Issued, 2, paid), "the wrong order"),
            (state(4, OrderState::Issued, 3, None), "the wrong payment"),
            (
                PresentState {
                    stamp: Some(PresentStamp::default()),
                    ..state(4, OrderState::Issued, 3, paid)
                },
                "the wrong stamp",
            ),
            (state(5, OrderState::Issued, 3, paid), "beyond the exported log"),
        ] {
            assert!(
                matches!(&faults(seen)[..], [fault] if fault.contains(expected)),
                "{expected}: {:?}",
                faults(seen)
            );
        }
    }
}
