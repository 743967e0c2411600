//! The bulk load: a fixed number of orders, placed and paid as fast as the cluster takes them.
//!
//! It is closed-loop. Each sender places a batch of orders, records their payments and, with
//! `calls.stamp_bulk`, stamps their documents. It retries every command with the same id and body
//! until its outcome is known. The history and the provider's books get the same records as for any
//! buyer, so every check applies.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};

use futures_util::future::{BoxFuture, try_join_all};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use sha2::{Digest, Sha256};
use stampede_chaos_client::{BatchCall, CallResult, Gateway};
use stampede_chaos_history::{
    HistoryClosed, OrderId, Outcome, PaymentOutcome, ProviderEvent, ProviderStep, Purpose, Record,
    Request,
};
use stampede_chaos_scenario::{Bulk, Scenario};

use super::Workload;
use super::charge::payment_name;
use super::plan::order_id_at;
use super::retry::{Backoff, is_known};

/// Keeps the random streams of batches apart from those of buyers.
const FIRST_STREAM: u64 = 1 << 32;

pub struct BulkLoad {
    workload: Arc<Workload>,
    scenario: Scenario,
    bulk: Bulk,
    seed: u64,
    epoch_ms: u64,
    /// The first order that no sender has taken.
    next: AtomicU32,
    /// Index of the node that gets each first attempt.
    first_node: AtomicUsize,
}

impl BulkLoad {
    /// Returns `None` if the scenario has no bulk load.
    pub fn new(
        workload: &Arc<Workload>,
        scenario: &Scenario,
        seed: u64,
        epoch_ms: u64,
    ) -> Option<Self> {
        let bulk = scenario.traffic.bulk.clone()?;
        let workload = Arc::clone(workload);
        Some(Self {
            workload,
            scenario: scenario.clone(),
            bulk,
            seed,
            epoch_ms,
            next: 0.into(),
            first_node: 0.into(),
        })
    }

    /// Sends further batches to this node first.
    pub fn prefer(&self, node: u16) {
        let index = self.workload.client.node_ids().position(|id| id == node);
        self.first_node.store(index.unwrap_or_default(), Ordering::Relaxed);
    }

    /// Starts no further batch. Orders that were sent are still paid.
    pub fn stop(&self) {
        self.next.store(self.bulk.orders, Ordering::Relaxed);
    }

    /// Returns when every command has a known outcome.
    pub fn run(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let sender = |_| async {
                let session = self.workload.provider.session();
                while let Some(numbers) = self.take_batch() {
                    self.buy(session, numbers).await?;
                }
                Ok(())
            };
            self.workload
                .note_closed(try_join_all((0..self.bulk.senders).map(sender)).await.map(drop));
        })
    }

    fn take_batch(&self) -> Option<Range<u32>> {
        let Bulk { orders, batch, .. } = self.bulk;
        let first = self.next.fetch_add(batch, Ordering::Relaxed);
        (first < orders).then(|| first..orders.min(first + batch))
    }

    /// Creates the orders with these numbers. Each id is a UUID of version 7 that uses the order's
    /// number as its counter.
    fn orders(&self, numbers: Range<u32>) -> Vec<Request> {
        let traffic = &self.scenario.traffic;
        let prefix = self.scenario.cluster.account_prefix();
        let series = self.bulk.series.as_bytes().try_into().expect("checked: three characters");
        let now_ms = self.workload.now_ms(self.epoch_ms);
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed);
        rng.set_stream(FIRST_STREAM + u64::from(numbers.start));
        let order = |number: u32| {
            // Leave the first three bytes unused, because the UUID's version and variant overwrite
            // parts of them.
            let mut tail = [0; 10];
            tail[3..7].copy_from_slice(&number.to_be_bytes());
            rng.fill(&mut tail[7..]);
            Request::PlaceOrder {
                order: order_id_at(now_ms, tail),
                account: ecow::eco_format!("{prefix}{}", rng.random_range(0..traffic.accounts)),
                series,
                quantity: rng
                    .random_range(traffic.stamps_per_order_min..=traffic.stamps_per_order_max),
            }
        };
        numbers.map(order).collect()
    }

    async fn buy(&self, session: u32, numbers: Range<u32>) -> Result<(), HistoryClosed> {
        let recorder = self.workload.client.recorder();
        let gauges = &self.workload.gauges;
        let face_value_idr = i64::from(self.scenario.traffic.series[0].face_value_idr);
        let mut payments = Vec::with_capacity(numbers.len());
        self.until_known(session, self.orders(numbers), |request, outcome| {
            if let (&Request::PlaceOrder { order, quantity, .. }, Outcome::Written(_)) =
                (request, outcome)
            {
                let payment = payment_name(Gateway::Midtrans, session, 1, order);
                let amount_idr = i64::from(quantity) * face_value_idr;
                payments.push(Request::RecordPayment { payment, order, amount_idr, details: None });
            }
        })
        .await?;
        gauges.placed.fetch_add(payments.len() as u64, Ordering::Relaxed);
        let at_ns = recorder.now_ns();
        for charge in payments
            .iter()
            .filter_map(|payment| booking(payment, at_ns, ProviderStep::ChargeAccepted))
        {
            recorder.record(charge)?;
        }
        let mut issued = Vec::with_capacity(payments.len());
        self.until_known(session, payments, |request, outcome| {
            if let (&Request::RecordPayment { order, amount_idr, .. }, Outcome::Written(written)) =
                (request, outcome)
                && written.answer.payment_outcome() == Some(PaymentOutcome::Applied)
            {
                gauges.issued.fetch_add(1, Ordering::Relaxed);
                issued.push((order, amount_idr / face_value_idr));
            }
        })
        .await?;
        if self.scenario.calls.stamp_bulk {
            self.stamp(session, &issued).await?;
        }
        Ok(())
    }

    /// Puts every stamp on a document of its own. `issued` has each order with its quantity.
    async fn stamp(&self, session: u32, issued: &[(OrderId, i64)]) -> Result<(), HistoryClosed> {
        let stamping = |order: OrderId, nth: i64| {
            let document =
                Sha256::new().chain_update(order).chain_update(nth.to_be_bytes()).finalize().into();
            Request::StampDocument { order, document }
        };
        let stampings: Vec<_> = issued
            .iter()
            .flat_map(|&(order, quantity)| (0..quantity).map(move |nth| stamping(order, nth)))
            .collect();
        for batch in stampings.chunks(self.bulk.batch as usize) {
            self.until_known(session, batch.to_vec(), |_, _| {}).await?;
        }
        Ok(())
    }

    /// Sends the requests without a known outcome to each node in turn, until none is left.
    async fn until_known(
        &self,
        session: u32,
        requests: Vec<Request>,
        mut on_known: impl FnMut(&Request, &Outcome),
    ) -> Result<(), HistoryClosed> {
        let workload = &*self.workload;
        let recorder = self.workload.client.recorder();
        let nodes: Vec<u16> = workload.client.node_ids().collect();
        let intended_ns = recorder.now_ns();
        let mut backoff = Backoff::new(&workload.clients, nodes.len(), session);
        let mut pending = PendingBatch { workload, requests };
        for (nth, &node) in
            (1..).zip(nodes.iter().cycle().skip(self.first_node.load(Ordering::Relaxed)))
        {
            let purpose = if nth == 1 { Purpose::Traffic } else { Purpose::Retry };
            let call =
                BatchCall { session, intended_ns, node, purpose, requests: &pending.requests };
            let sent = |request: &Request, op, at_ns| {
                booking(request, at_ns, ProviderStep::NoticeSent { nth, op })
            };
            let results = workload.client.send_batch(call, &sent).await?;
            let at_ns = recorder.now_ns();
            let mut failure = None;
            for (request, (op, outcome)) in
                std::mem::take(&mut pending.requests).into_iter().zip(results)
            {
                let answered = ProviderStep::NoticeAnswered {
                    nth,
                    op,
                    accepted: matches!(outcome, Outcome::Written(_)),
                };
                booking(&request, at_ns, answered)
                    .map_or(Ok(()), |record| recorder.record(record))?;
                if is_known(&outcome) {
                    on_known(&request, &outcome);
                } else {
                    workload.gauges.unknown.fetch_add(
                        matches!(outcome, Outcome::Unknown { .. }).into(),
                        Ordering::Relaxed,
                    );
                    pending.requests.push(request);
                    failure = Some(CallResult::Sent(op, outcome));
                }
            }
            let Some(failure) = failure else { break };
            tokio::time::sleep(backoff.after(&failure)).await;
        }
        Ok(())
    }
}

/// The entry in the provider's books, if the request is a payment.
fn booking(request: &Request, at_ns: u64, step: ProviderStep) -> Option<Record> {
    let Request::RecordPayment { payment, order, amount_idr, .. } = request else { return None };
    Some(Record::Provider(ProviderEvent {
        at_ns,
        payment: payment.clone(),
        order: *order,
        amount_idr: *amount_idr,
        step,
    }))
}

/// Requests without a known outcome. If their sender is cancelled, they are looked up after the
/// heal.
struct PendingBatch<'a> {
    workload: &'a Workload,
    requests: Vec<Request>,
}

impl Drop for PendingBatch<'_> {
    fn drop(&mut self) {
        self.workload.left_unknown.lock().append(&mut self.requests);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{Recorded, UNUSED_PORT, poll_until_sent, silent_node, test_workload};

    fn registration(workload: &Arc<Workload>) -> BulkLoad {
        BulkLoad::new(workload, &Scenario::load("casn2024-full").unwrap().0, 1, 0).unwrap()
    }

    #[tokio::test]
    async fn batches_cover_every_applicant_once() {
        let (workload, _history) = test_workload(&[UNUSED_PORT], |_| {});
        let load = registration(&workload);
        assert!(std::iter::from_fn(|| load.take_batch()).flatten().eq(0..3_963_832));
    }

    #[tokio::test]
    async fn retry_repeats_the_batch_and_cancelling_leaves_it_unknown() {
        let (silent, port) = silent_node();
        let (workload, recorded) = test_workload(&[port, UNUSED_PORT], |_| {});
        let load = registration(&workload);
        load.prefer(2);
        let mut buying = Box::pin(load.buy(1, 0..2));
        poll_until_sent(&mut buying, &workload, 4).await;
        drop(buying);
        drop((load, silent));
        let left = workload.left_unknown.lock().clone();
        let Recorded { invokes, outcomes, provider } = recorded.read(workload).await;
        assert!(invokes.iter().map(|call| &call.request).eq(left.iter().chain(&left)));
        assert_eq!(
            invokes.iter().map(|call| (call.node, call.batch)).collect::<Vec<_>>(),
            [(2, 1), (2, 1), (1, 3), (1, 3)]
        );
        assert!(
            matches!(outcomes[..], [_, _, Outcome::Unknown { .. }, Outcome::Unknown { .. }]),
            "{outcomes:?}"
        );
        assert!(provider.is_empty(), "an order is not paid before it is acknowledged");
    }
}
