//! The simulated payment provider, which takes payments, keeps its own books, and sends webhook
//! notifications.
//!
//! Like a real provider, it delivers at least once: late, in any order, sometimes twice at once,
//! and sometimes again after the acknowledgement. It retries until it gets a 2xx, which here is any
//! response that is not an error, unless the charge's [`Loss`] says otherwise. Its books are the
//! `Provider` records of the history, which the checker reconciles with the ledger.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use stampede_chaos_client::{Call, CallResult, ExtraRecord};
use stampede_chaos_history::balancer::ANY_NODE;
use stampede_chaos_history::{
    HistoryClosed, Outcome, PaymentName, ProviderEvent, ProviderStep, Purpose, Record, Request,
};
use stampede_chaos_scenario::Scenario;
use stampede_chaos_util::hash::Set;
use stampede_chaos_util::task_group::TaskGroup;
use tokio::sync::{oneshot, watch};

use crate::Workload;
use crate::charge::{Charge, Loss};
use crate::refunds::Accounts;
use crate::retry::{Backoff, PendingRequest, retry_purpose};
use crate::statement::Statement;

/// Concurrent deliveries. No scenario comes near this limit.
const DELIVERIES_MAX: u32 = 1 << 20;
/// The first session id for deliveries. Buyers' session ids start at 1.
const FIRST_SESSION: u32 = 1 << 31;

pub struct Provider {
    deliveries: TaskGroup,
    next_session: AtomicU32,
    /// How long each notification is withheld during a provider fault.
    trouble: watch::Sender<Option<Duration>>,
    pub statement: Statement,
    /// Empty unless the nodes pay refunds.
    pub accounts: Accounts,
    /// Payments with an incident. A payout by the clerk would race with the incident's steps.
    kept_from_clerk: Mutex<Set<PaymentName>>,
}

/// A provider fault. Dropping it ends the fault, and releases all withheld notifications at once.
pub struct ProviderFault<'a>(&'a Provider);

impl ProviderFault<'_> {
    #[must_use]
    pub fn keeps_one_back(&self) -> bool {
        self.0.trouble.receiver_count() > 0
    }
}

impl Drop for ProviderFault<'_> {
    fn drop(&mut self) {
        self.0.trouble.send_replace(None);
    }
}

impl Default for Provider {
    fn default() -> Self {
        Self {
            deliveries: TaskGroup::new(DELIVERIES_MAX),
            next_session: AtomicU32::new(FIRST_SESSION),
            trouble: watch::Sender::new(None),
            statement: Statement::default(),
            accounts: Accounts::default(),
            kept_from_clerk: Mutex::default(),
        }
    }
}

impl Provider {
    pub(crate) fn for_scenario(scenario: &Scenario) -> Self {
        Self {
            statement: Statement::new(
                scenario.traffic.loses_notices() || scenario.disaster.is_some(),
            ),
            ..Self::default()
        }
    }

    pub(crate) fn keep_from_clerk(&self, payment: &PaymentName) {
        self.kept_from_clerk.lock().insert(payment.clone());
    }

    /// Whether the clerk must skip this payment. This includes the payments that the nodes refund,
    /// because the clerk's payout would hide a refund that the nodes had abandoned.
    pub(crate) fn is_kept_from_clerk(&self, payment: &PaymentName) -> bool {
        self.kept_from_clerk.lock().contains(payment) || self.accounts.contains(payment)
    }

    /// Takes the money now, and notifies later. The receiver resolves when the first delivery has
    /// its final response, or is lost.
    pub(crate) fn charge(
        &self,
        workload: &Arc<Workload>,
        charge: Charge,
    ) -> oneshot::Receiver<Outcome> {
        self.charge_counting(workload, charge, Arc::default())
    }

    /// Like [`Self::charge`], and counts each attempt to notify in `sent`.
    pub(crate) fn charge_counting(
        &self,
        workload: &Arc<Workload>,
        charge: Charge,
        sent: Arc<AtomicU32>,
    ) -> oneshot::Receiver<Outcome> {
        let (answered, first_answer) = oneshot::channel();
        let charged_ns = workload.now_ns();
        let mut recorded = workload.client.recorder().record(event(
            charged_ns,
            &charge,
            ProviderStep::ChargeAccepted,
        ));
        if charge.fee_idr > 0 {
            recorded = recorded
                .and_then(|()| workload.book(&charge, charge.fee_idr, ProviderStep::FeeAdded));
        }
        self.statement.note_charge(&charge, charged_ns);
        self.accounts.open(&charge);
        let may_notify = recorded.is_ok();
        workload.note_closed(recorded);
        if may_notify {
            let delivery =
                Delivery { charge: Arc::new(charge), sent, workload: Arc::clone(workload) };
            if let Some(forged) = delivery.charge.forged_notice() {
                let delivery = delivery.clone();
                let _is_admitted = self.deliveries.admit(async move {
                    let refused =
                        delivery.deliver(&forged, Purpose::Forged, 0, charged_ns).await.map(drop);
                    delivery.workload.note_closed(refused);
                });
            }
            let is_admitted = self.deliveries.admit(async move {
                let delivered = delivery.clone().notify(charged_ns, answered).await;
                delivery.workload.note_closed(delivered);
            });
            assert!(is_admitted, "more than {DELIVERIES_MAX} concurrent deliveries");
        }
        first_answer
    }

    /// Starts a fault in which the provider still takes money, but withholds each notification for
    /// `delay`.
    #[must_use]
    pub fn trouble(&self, delay: Duration) -> ProviderFault<'_> {
        self.trouble.send_replace(Some(delay));
        ProviderFault(self)
    }

    /// Waits while a fault withholds notifications. Returns false at once if there is no fault.
    async fn wait_while_withheld(&self) -> bool {
        let Some(delay) = *self.trouble.borrow() else { return false };
        drop(tokio::time::timeout(delay, self.trouble.subscribe().wait_for(Option::is_none)).await);
        true
    }

    /// Waits until no notification is outstanding.
    pub(crate) async fn wait_delivered(&self) {
        self.deliveries.wait_empty().await;
    }

    /// Cancels the outstanding notifications, whose outcomes become unknown.
    pub async fn give_up(&self) {
        self.deliveries.send_away().await;
    }

    /// Allocates a session for a delivery, or for a call by the clerk or the auditor.
    pub fn session(&self) -> u32 {
        self.next_session.fetch_add(1, Ordering::Relaxed)
    }
}

impl Workload {
    /// Enters an amount that belongs to a charge in the provider's books.
    pub fn book(
        &self,
        charge: &Charge,
        amount_idr: i64,
        step: ProviderStep,
    ) -> Result<(), HistoryClosed> {
        let recorder = self.client.recorder();
        let payment = charge.payment.clone();
        let order = charge.order;
        recorder.record(Record::Provider(ProviderEvent {
            at_ns: recorder.now_ns(),
            payment,
            order,
            amount_idr,
            step,
        }))
    }
}

fn event(at_ns: u64, charge: &Charge, step: ProviderStep) -> Record {
    let payment = charge.payment.clone();
    let order = charge.order;
    let amount_idr = charge.amount_idr;
    Record::Provider(ProviderEvent { at_ns, payment, order, amount_idr, step })
}

/// The notifications of one charge.
#[derive(Clone)]
struct Delivery {
    charge: Arc<Charge>,
    /// Notifications sent so far, including repeats.
    sent: Arc<AtomicU32>,
    workload: Arc<Workload>,
}

impl Delivery {
    async fn notify(
        self,
        charged_ns: u64,
        answered: oneshot::Sender<Outcome>,
    ) -> Result<(), HistoryClosed> {
        let mut due_ns = self.wait_until_due(charged_ns, self.charge.notice_delay_ms).await;
        let notice = self.charge.notice();
        if let Some(reversal) = &self.charge.overtaken_by {
            // The reversal arrives before the payment, so the node records the payment from the
            // reversal's notification. Enter that write in the history as an indirect call.
            let _recorded_by_node = self
                .workload
                .client
                .expect_indirect(self.workload.provider.session(), notice.clone())?;
            Box::pin(self.workload.reverse(&self.charge, reversal)).await?;
            due_ns = self.workload.now_ns();
        }
        let first = self.deliver(&notice, Purpose::Traffic, 0, due_ns);
        let outcome = if self.charge.concurrent {
            let (first, second) =
                tokio::join!(first, self.deliver(&notice, Purpose::Duplicate, 1, due_ns));
            first?.or(second?)
        } else {
            first.await?
        };
        let Some(outcome) = outcome else {
            self.workload.book(&self.charge, self.charge.amount_idr, ProviderStep::NoticeLost)?;
            self.workload.provider.statement.note_loss(&self.charge);
            drop(answered.send(Outcome::Unknown { why: "the notification was lost".into() }));
            return Ok(());
        };
        // The buyer may have left.
        drop(answered.send(outcome));
        if let Some(after_ms) = self.charge.repeat_after_ms {
            let answered_ns = self.workload.now_ns();
            let due_ns = self.wait_until_due(answered_ns, after_ms).await;
            self.deliver(&notice, Purpose::Duplicate, 2, due_ns).await?;
        }
        Ok(())
    }

    /// Waits until the notification is due, and returns the planned time. Latency counts from that
    /// time, even if the task wakes up later.
    async fn wait_until_due(&self, from_ns: u64, delay_ms: u64) -> u64 {
        tokio::time::sleep(Duration::from_millis(delay_ms)).await;
        // A provider fault does not count as latency of the cluster.
        if self.workload.provider.wait_while_withheld().await {
            self.workload.now_ns()
        } else {
            from_ns + delay_ms * 1_000_000
        }
    }

    /// Retries one notification until it is accepted or refused. A forged one is retried too, but
    /// is not entered in the provider's books. Returns `None` if the notification is lost.
    async fn deliver(
        &self,
        notice: &Request,
        purpose: Purpose,
        repetition: usize,
        due_ns: u64,
    ) -> Result<Option<Outcome>, HistoryClosed> {
        let nodes = if self.charge.through_balancer {
            vec![ANY_NODE]
        } else {
            self.workload.nodes_in_use()
        };
        let session = self.workload.provider.session();
        let recorder = self.workload.client.recorder();
        let mut pause = Backoff::new(&self.workload.clients, nodes.len(), session);
        let mut open = PendingRequest::new(&self.workload, notice.clone());
        let mut purpose = purpose;
        let is_ours = purpose != Purpose::Forged;
        let started = Instant::now();
        for attempt in self.charge.first_node + repetition.. {
            match self.charge.loss.filter(|_| is_ours) {
                Some(Loss::NeverSent) => break,
                Some(Loss::AfterRetrying(limit)) if started.elapsed() > limit => break,
                _ => {}
            }
            let nth = self.sent.fetch_add(u32::from(is_ours), Ordering::Relaxed) + 1;
            let call = Call {
                session,
                intended_ns: due_ns,
                node: nodes[attempt % nodes.len()],
                purpose,
                request: notice.clone(),
                way: self.charge.way,
            };
            let charge = Arc::clone(&self.charge);
            let note: ExtraRecord = Box::new(move |op, at_ns| {
                event(at_ns, &charge, ProviderStep::NoticeSent { nth, op })
            });
            let answer = open.send(call, is_ours.then_some(note)).await?;
            let backoff = pause.after(&answer);
            if let CallResult::Sent(op, outcome) = answer {
                let accepted = matches!(outcome, Outcome::Written(_));
                if is_ours {
                    let answered = ProviderStep::NoticeAnswered { nth, op, accepted };
                    recorder.record(event(recorder.now_ns(), &self.charge, answered))?;
                }
                if accepted || matches!(outcome, Outcome::Refused { .. }) {
                    open.mark_known();
                    return Ok(Some(outcome));
                }
                purpose = retry_purpose(purpose);
            }
            if self.charge.is_sent_once {
                break;
            }
            tokio::time::sleep(backoff).await;
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{Recorded, silent_node, test_workload, time_out_soon};

    #[tokio::test]
    async fn notification_latency_counts_from_planned_delay() {
        let (silent, port) = silent_node();
        let (workload, recorded) = test_workload(&[port], time_out_soon);
        let payment = PaymentName { gateway: "gateway-a".into(), payment_id: "p-1".into() };
        let charge = Charge { notice_delay_ms: 7, ..Charge::plain(payment, [1; 16], 10_000) };
        drop(workload.provider.charge(&workload, charge));
        while workload.gauges.unknown.load(Ordering::Relaxed) < 3 {
            tokio::task::yield_now().await;
        }
        workload.provider.give_up().await;
        assert_eq!(workload.left_unknown.lock().len(), 1, "it is asked about after the heal");
        drop(silent);
        let Recorded { invokes, provider, .. } = recorded.read(workload).await;
        let due_ns = provider[0].at_ns + 7_000_000;
        assert!(
            invokes.len() >= 3 && invokes.iter().all(|call| call.intended_ns == due_ns),
            "{invokes:?}"
        );
    }

    #[tokio::test]
    async fn notification_is_withheld_for_delay_or_until_fault_ends() {
        let provider = Provider::default();
        assert!(!provider.wait_while_withheld().await);
        let down = provider.trouble(Duration::MAX);
        let mut notice = Box::pin(provider.wait_while_withheld());
        assert!(!down.keeps_one_back());
        assert!(
            futures_util::FutureExt::now_or_never(&mut notice).is_none() && down.keeps_one_back()
        );
        drop(down);
        assert!(notice.await);
        let _slow = provider.trouble(Duration::from_millis(1));
        assert!(provider.wait_while_withheld().await);
    }
}
