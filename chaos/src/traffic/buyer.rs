//! A buyer's session: a sequence of calls, from placing the order to leaving.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use stampede_chaos_client::{Transport, consistency};
use stampede_chaos_history::{
    Consistency, Digest, HistoryClosed, Outcome, PaymentOutcome, Purpose, Read, ReadAnswer,
    Request, SerialsSeen, WriteAnswer, Written,
};

use super::charge::Charge;
use super::plan::{AfterIssue, Buyer, Ending};
use super::retry::RetryableCall;
use super::{Workload, incidents};
use crate::limits;

/// # Errors
/// The history can no longer be written.
pub(crate) async fn buy(
    workload: &Arc<Workload>,
    plan: Buyer,
    intended_ns: u64,
) -> Result<(), HistoryClosed> {
    let mut visit = BuyerSession { workload, calls: 0, plan: &plan, has_left: false };
    let placed = visit.write(Purpose::Traffic, plan.place(), Some(intended_ns)).await?;
    let Some(Outcome::Written(_)) = placed else {
        // The order was refused, or the buyer gave up, so there is nothing to pay. Such a buyer
        // makes no stray payment either.
        return Ok(());
    };
    after_order(workload, &plan, intended_ns).await
}

/// The rest of a session whose first call has placed the order.
pub(crate) async fn after_order(
    workload: &Arc<Workload>,
    plan: &Buyer,
    intended_ns: u64,
) -> Result<(), HistoryClosed> {
    let mut visit = BuyerSession { workload, calls: 1, plan, has_left: false };
    workload.gauges.order_placed(workload.now_ns().saturating_sub(intended_ns));
    if plan.repeats_order {
        visit.write(Purpose::Duplicate, plan.place(), None).await?;
    }
    if plan.order_again_with_other_body {
        visit.write(Purpose::Conflict, plan.place_with_other_body(), None).await?;
    }
    visit.read_order().await?;
    sleep_ms(plan.think_ms).await;
    match plan.ending {
        Ending::Leaves => return Ok(()),
        Ending::Cancels { pays_all_the_same } => {
            visit.write(Purpose::Traffic, Request::CancelOrder { order: plan.order }, None).await?;
            visit.read_order().await?;
            if !pays_all_the_same {
                return visit.after_issue(None).await;
            }
        }
        Ending::PaysLate { after_ms } => sleep_ms(after_ms).await,
        Ending::Pays => {}
    }
    // The incident's futures are boxed, because they are large and few buyers have one.
    let incident = plan.incident.as_deref().filter(|_| !visit.has_left);
    let mut unnoticed = None;
    if let Some(incident) = incident {
        unnoticed =
            Box::pin(incidents::before_payment(workload, plan, incident)).await?.map(Box::new);
    }
    let issued = visit.pay().await?;
    if let Some(wrong) = &unnoticed {
        Box::pin(incidents::after_late_notification(workload, plan, wrong)).await?;
    }
    visit.after_issue(issued).await?;
    let Some(incident) = incident else { return Ok(()) };
    Box::pin(incidents::after_use(workload, plan, incident)).await
}

async fn sleep_ms(ms: u64) {
    tokio::time::sleep(Duration::from_millis(ms)).await;
}

struct BuyerSession<'a> {
    workload: &'a Arc<Workload>,
    plan: &'a Buyer,
    /// Calls sent so far. Each goes to the next node.
    calls: usize,
    /// The buyer has left, and sends nothing more.
    has_left: bool,
}

impl BuyerSession<'_> {
    /// Makes all charges at once, then follows up on each. Returns the order's serials if a payment
    /// was applied.
    async fn pay(&mut self) -> Result<Option<SerialsSeen>, HistoryClosed> {
        if self.has_left {
            return Ok(None);
        }
        let charges: Vec<_> = self
            .plan
            .payments
            .iter()
            .map(|charge| (charge, self.workload.provider.charge(self.workload, charge.clone())))
            .collect();
        let mut issued = None;
        for (charge, answered) in charges {
            // The provider drops the sender only if the history is closed.
            let outcome = answered.await.map_err(|_| HistoryClosed)?;
            if charge.order == self.plan.order {
                issued = self.follow_up_payment(charge, &outcome).await?.or(issued);
            }
        }
        Ok(issued)
    }

    /// Voids the order or stamps documents, as planned. A planned void is sent even if no stamps
    /// were issued.
    async fn after_issue(&mut self, issued: Option<SerialsSeen>) -> Result<(), HistoryClosed> {
        let plan = self.plan;
        let order = plan.order;
        match &plan.after_issue {
            AfterIssue::Keeps => Ok(()),
            AfterIssue::Voids { after_ms, beside } => {
                sleep_ms(*after_ms).await;
                self.void(*beside).await?;
                self.read_order().await?;
                if let (Some(serials), true) = (&issued, plan.verifies_serial) {
                    self.verify(serials, None).await?;
                }
                if let Some(charge) = &plan.pays_after_void {
                    // This payment becomes a refund due, and the buyer does not wait for it.
                    drop(self.workload.provider.charge(self.workload, charge.clone()));
                }
                Ok(())
            }
            AfterIssue::Stamps { .. } if issued.is_none() => Ok(()),
            AfterIssue::Stamps { documents, again, then_voids } => {
                let twice = documents.first().filter(|_| *again);
                for (nth, document) in documents.iter().chain(twice).enumerate() {
                    let purpose =
                        if nth < documents.len() { Purpose::Traffic } else { Purpose::Duplicate };
                    let document = *document;
                    if self.workload.records.is_some() {
                        tokio::time::sleep(
                            limits::STAMPING_PAUSE_MAX * document[0].into() / u8::MAX.into(),
                        )
                        .await;
                    }
                    self.write(purpose, Request::StampDocument { order, document }, None).await?;
                }
                self.read_order().await?;
                if *then_voids {
                    self.write(Purpose::Traffic, Request::VoidOrder { order }, None).await?;
                }
                match issued {
                    Some(serials) if plan.verifies_serial => {
                        self.verify(&serials, documents.last().copied()).await
                    }
                    _ => Ok(()),
                }
            }
        }
    }

    /// Voids the order, and concurrently stamps the document `beside`, if any. A buyer that repeats
    /// its order also repeats the void, and tries to cancel the voided order.
    async fn void(&mut self, beside: Option<Digest>) -> Result<(), HistoryClosed> {
        let order = self.plan.order;
        let void = Request::VoidOrder { order };
        if let Some(document) = beside {
            let mut other = BuyerSession { calls: self.calls + 1, ..*self };
            let stamp = Request::StampDocument { order, document };
            let (voided, stamped) = tokio::join!(
                self.write(Purpose::Traffic, void.clone(), None),
                other.write(Purpose::Traffic, stamp, None)
            );
            voided?;
            stamped?;
        } else {
            self.write(Purpose::Traffic, void.clone(), None).await?;
        }
        if self.plan.repeats_order {
            self.write(Purpose::Duplicate, void, None).await?;
            self.write(Purpose::Duplicate, Request::CancelOrder { order }, None).await?;
        }
        Ok(())
    }

    /// Follows up on a payment. Returns the serials if it was applied.
    async fn follow_up_payment(
        &mut self,
        charge: &Charge,
        answer: &Outcome,
    ) -> Result<Option<SerialsSeen>, HistoryClosed> {
        let Outcome::Written(Written { answer, .. }) = answer else { return Ok(None) };
        let is_applied = answer.payment_outcome() == Some(PaymentOutcome::Applied);
        if is_applied {
            self.workload.gauges.issued.fetch_add(1, Ordering::Relaxed);
        }
        if self.plan.payment_again_with_other_body {
            let way = if let Transport::Webhook(_) = charge.way {
                charge.way
            } else {
                self.write_transport()
            };
            self.send(Purpose::Conflict, charge.notice_with_other_body(), None, way).await?;
        }
        self.read_order().await?;
        if self.plan.asks_payment {
            let consistency = consistency(self.plan.asks_stale);
            self.read(Request::GetPayment { payment: charge.payment.clone(), consistency }).await?;
        }
        let serials = match answer {
            WriteAnswer::Recorded { serials, .. } => serials.clone(),
            WriteAnswer::Noticed { .. } if is_applied && self.plan.wants_serials() => {
                self.read_serials().await?
            }
            _ => None,
        };
        if let (Some(serials), true) = (&serials, self.plan.verifies_serial) {
            self.verify(serials, None).await?;
        }
        Ok(serials)
    }

    /// Reads the serials from the order, because the response to a webhook goes to the gateway.
    async fn read_serials(&mut self) -> Result<Option<SerialsSeen>, HistoryClosed> {
        let order =
            Request::GetOrder { order: self.plan.order, consistency: Consistency::Linearizable };
        match self.read(order).await? {
            Some(Outcome::Read(Read { answer: ReadAnswer::Order(order), .. })) => Ok(order.serials),
            _ => Ok(None),
        }
    }

    /// Verifies the first stamp's code, with `document` if given, and a forgery of that code.
    async fn verify(
        &mut self,
        serials: &SerialsSeen,
        document: Option<Digest>,
    ) -> Result<(), HistoryClosed> {
        let consistency = consistency(self.plan.asks_stale);
        let codes = &self.workload.codes;
        for code in [
            codes.code(serials.series, serials.first_number),
            codes.forged(serials.series, serials.first_number),
        ] {
            self.read(Request::VerifySerial { code: code.into(), consistency, document }).await?;
        }
        Ok(())
    }

    async fn read_order(&mut self) -> Result<(), HistoryClosed> {
        if !self.plan.asks_order {
            return Ok(());
        }
        let consistency = consistency(self.plan.asks_stale);
        self.read(Request::GetOrder { order: self.plan.order, consistency }).await.map(drop)
    }

    async fn read(&mut self, request: Request) -> Result<Option<Outcome>, HistoryClosed> {
        self.send(Purpose::Traffic, request, None, self.unary()).await
    }

    async fn write(
        &mut self,
        purpose: Purpose,
        request: Request,
        intended_ns: Option<u64>,
    ) -> Result<Option<Outcome>, HistoryClosed> {
        self.send(purpose, request, intended_ns, self.write_transport()).await
    }

    fn write_transport(&self) -> Transport {
        if self.plan.through_stream { Transport::Stream } else { self.unary() }
    }

    fn unary(&self) -> Transport {
        Transport::Unary { deadline_on_wire: self.plan.deadline_on_wire }
    }

    async fn send(
        &mut self,
        purpose: Purpose,
        request: Request,
        intended_ns: Option<u64>,
        way: Transport,
    ) -> Result<Option<Outcome>, HistoryClosed> {
        if self.has_left {
            return Ok(None);
        }
        let call = self.workload.call(self.plan.number, purpose, request);
        let intended_ns = intended_ns.unwrap_or(call.intended_ns);
        let first_node = self.plan.first_node + self.calls;
        self.calls += 1;
        let call = RetryableCall { intended_ns, first_node, way, ..call };
        if !self.plan.believes_not_done {
            return self.workload.until_known(call).await;
        }
        let outcome = self.workload.until_answered(call).await?;
        self.has_left = matches!(outcome, Some(Outcome::NotDone { .. }));
        Ok(outcome)
    }
}

impl Workload {
    /// A buyer's ordinary call, which is due now and goes to the buyer's first node.
    pub(crate) fn buyer_call(
        &self,
        buyer: &Buyer,
        request: Request,
        way: Transport,
    ) -> RetryableCall {
        let call = self.call(buyer.number, Purpose::Traffic, request);
        RetryableCall { first_node: buyer.first_node, way, ..call }
    }

    /// Moves a buyer whose series is retired to the successor series, if the successor is open.
    pub(crate) fn with_current_series(&self, buyer: Buyer) -> Buyer {
        Buyer {
            series: self
                .records
                .as_ref()
                .map_or(buyer.series, |records| records.current_series(buyer.series)),
            ..buyer
        }
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_scenario::Scenario;

    use super::super::plan;
    use super::super::tests::{Recorded, UNUSED_PORT, test_workload};
    use super::*;

    /// A buyer's future must stay small. The tool creates and copies thousands of them each second,
    /// on cores that it shares with the nodes.
    #[tokio::test]
    async fn buyer_future_is_a_few_kilobytes() {
        let (workload, _) = test_workload(&[UNUSED_PORT], |_| {});
        let (scenario, _) = Scenario::load("smoke").unwrap();
        let bytes = size_of_val(&buy(&workload, plan::buyer(&scenario, 1, 1, 0), 0));
        assert!(bytes <= 12 << 10, "{bytes} bytes");
    }

    #[tokio::test]
    async fn buyer_that_believes_not_done_sends_nothing_more() {
        let (workload, recorded) = test_workload(&[UNUSED_PORT], |_| {});
        let (scenario, _) = Scenario::load("smoke").unwrap();
        let plan = Buyer {
            believes_not_done: true,
            through_stream: false,
            ..plan::buyer(&scenario, 1, 1, 0)
        };
        let mut visit =
            BuyerSession { workload: &workload, plan: &plan, calls: 0, has_left: false };
        let outcome = visit.write(Purpose::Traffic, plan.place(), None).await;
        assert!(matches!(outcome, Ok(Some(Outcome::NotDone { .. }))), "{outcome:?}");
        assert_eq!(visit.write(Purpose::Traffic, plan.place(), None).await, Ok(None));
        assert_eq!(visit.pay().await, Ok(None));
        let Recorded { invokes, provider, .. } = recorded.read(workload).await;
        assert_eq!(
            (invokes.len(), provider.len()),
            (1, 0),
            "nothing is sent any more, and nothing paid"
        );
    }
}
