//! Account buyers, who stamp from their accounts without a sealer and use every read.
//!
//! Each buyer has an account of its own, and repeats its requests in three ways: unchanged, under
//! another id, and with another body. The model decides what each response must be.

mod large;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stampede_chaos_client::{BatchCall, Gateway, Transport, consistency};
use stampede_chaos_history::wire::uploads::{ACCOUNT_TAG, mark_direct};
use stampede_chaos_history::{
    Consistency, Digest, DocumentCall, HistoryClosed, OrderId, OrderState, Outcome, Purpose, Query,
    ReadAnswer, Report, Request, Text, WriteAnswer, Written,
};
use stampede_chaos_scenario::Scenario;
use tokio::sync::{Mutex, MutexGuard};
use tokio::time::{Instant, sleep, sleep_until};

use self::large::LargeAccount;
use crate::charge::{Charge, payment_name};
use crate::incidents::UNARY;
use crate::method::DANA;
use crate::plan::{code_of, order_id_at};
use crate::{Workload, limits};

/// A reference of the kind that a node derives from an `Idempotency-Key`. With it, a stamping
/// repeats an earlier one of the same document.
const KEY_REFERENCE: &str = "stampede:key:1";
/// The first account buyer's number. It lies between the numbers of the buyers who use sealers and
/// the numbers of the prefill's buyers.
const FIRST_BUYER: u32 = 3 << 26;
/// The number of stamps in a buyer's orders, which alternate between the two.
const QUANTITIES: [u32; 2] = [3, 1];
/// The kinds of report that the buyers read from the console.
const REPORTS: usize = 9;

/// An order, with its charge.
type Purchase = (Request, Charge);

/// One lock for each kind of console report, so that only one buyer reads it at a time. A node
/// serves reports one after the other, so more readers would only time out and keep retrying long
/// after the traffic has ended.
#[derive(Default)]
pub(crate) struct OpenReports([Mutex<()>; REPORTS]);

impl OpenReports {
    /// Returns `None` while another buyer reads this kind.
    fn open(&self, kind: usize) -> Option<MutexGuard<'_, ()>> {
        self.0[kind].try_lock().ok()
    }
}

/// Starts the account buyers on schedule, from now. They count toward the limit on buyers in
/// flight.
pub fn run_arrivals<'a>(
    workload: &'a Arc<Workload>,
    scenario: &'a Scenario,
    seed: u64,
    epoch_ms: u64,
) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        let Some(rate) = scenario.calls.account_buyers else { return };
        let large = Arc::new(Mutex::new(LargeAccount::new(workload, scenario, (seed, epoch_ms))));
        let start = Instant::now();
        for nth in 0.. {
            let after = Duration::from_secs(nth.into()) / rate.per_second();
            sleep_until(start + after).await;
            if after >= scenario.traffic_length() && !workload.overtime.is_on() {
                return;
            }
            let buyer = AccountBuyer::new(
                workload,
                scenario,
                (seed, epoch_ms),
                limits::OLD_ACCOUNT_BUYERS + nth,
            );
            let its_workload = Arc::clone(workload);
            workload
                .admit_buyer(async move { its_workload.note_closed(Box::pin(buyer.run()).await) });

            // The large account skips this turn if its previous visit has not ended.
            if let Ok(mut large) = Arc::clone(&large).try_lock_owned() {
                let its_workload = Arc::clone(workload);
                workload.admit_buyer(async move {
                    its_workload.note_closed(Box::pin(large.visit()).await);
                });
            }
        }
    })
}

/// Draws the `nth` purchase, counted from 1, of the buyer with this number and account.
fn draw_purchase(
    scenario: &Scenario,
    (number, account): (u32, &Text),
    nth: u32,
    now_ms: u64,
    rng: &mut ChaCha8Rng,
) -> Purchase {
    let first = &scenario.traffic.series[0];
    let series = code_of(first);
    let order = order_id_at(now_ms, rng.random());
    let quantity = QUANTITIES[(nth as usize - 1) % QUANTITIES.len()];
    let place = Request::PlaceOrder { order, account: account.clone(), series, quantity };

    let payment = payment_name(Gateway::Xendit, number, nth, order);
    let amount_idr = i64::from(quantity) * i64::from(first.face_value_idr);
    let mut charge = Charge::plain(payment, order, amount_idr);
    if scenario.refunds.is_some() {
        charge.make_refundable(&DANA);
    }
    (place, Charge { has_second_id: true, first_node: number as usize, ..charge })
}

pub(crate) struct AccountBuyer {
    workload: Arc<Workload>,
    number: u32,
    rng: ChaCha8Rng,
    account: Text,
    purchases: [Purchase; 2],
    /// An account of the ordinary buyers, who cause the refunds.
    other_account: Text,
    /// A node may run the previous release, which lacks `GetOrderHistory` and ignores the account
    /// in `ListRefunds`.
    may_meet_old_node: bool,
}

impl AccountBuyer {
    pub(crate) fn new(
        workload: &Arc<Workload>,
        scenario: &Scenario,
        (seed, epoch_ms): (u64, u64),
        nth: u32,
    ) -> Self {
        let number = FIRST_BUYER + nth;
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(number.into());
        let prefix = scenario.account_prefix_of(nth);
        let account: Text = format!("{prefix}{ACCOUNT_TAG}{number}").into();
        let now_ms = workload.now_ms(epoch_ms);
        let purchases =
            [1, 2].map(|nth| draw_purchase(scenario, (number, &account), nth, now_ms, &mut rng));
        let other_account = format!("{prefix}{}", nth % scenario.traffic.accounts).into();
        let may_meet_old_node = scenario.faults.upgrade() || !workload.client.is_local;
        let workload = Arc::clone(workload);
        Self { workload, number, rng, account, purchases, other_account, may_meet_old_node }
    }

    pub(crate) async fn run(self) -> Result<(), HistoryClosed> {
        let workload = Arc::clone(&self.workload);
        let cluster_lost = workload.loss_of_this_cluster();
        if !self.place_orders().await? {
            return Ok(());
        }
        // Stop if the cluster is lost, because the buyer's page tokens and codes may come from
        // writes that the restore does not keep.
        tokio::select! {
            biased;
            () = cluster_lost => Ok(()),
            used = self.use_account() => used,
        }
    }

    async fn use_account(mut self) -> Result<(), HistoryClosed> {
        let [first, second, third, beyond] = self.rng.random::<[Digest; 4]>().map(mark_direct);
        self.stamp(Purpose::Conflict, first, "").await?;
        // The order that is placed last is paid first, so its stamp is the account's oldest.
        for (_, charge) in self.purchases.iter().rev() {
            self.pay(charge.clone()).await?;
        }
        // Skip these calls in a scenario with a disaster. If the restore lost the payment, they
        // would record a new payment under the second id.
        if self.workload.records.is_none() {
            for (purpose, request) in self.purchases[0].1.calls_by_second_id() {
                self.send(purpose, request).await?;
            }
        }
        self.read_balance().await?;

        let stamped = self.stamp(Purpose::Traffic, first, "").await?;
        self.stamp(Purpose::Duplicate, first, "").await?;
        if self.workload.records.is_none() {
            self.stamp(Purpose::Duplicate, first, KEY_REFERENCE).await?;
        }
        let [large, small] = [0, 1].map(|at| self.purchases[at].1.order);
        self.send(Purpose::Duplicate, Request::StampDocument { order: small, document: first })
            .await?;
        self.send(Purpose::Traffic, Request::StampDocument { order: large, document: second })
            .await?;
        self.stamp(Purpose::Duplicate, second, "").await?;
        self.read_balance().await?;
        self.stamp_with_references([large, small], third, beyond).await?;
        self.read_lists(third).await?;
        self.read_console().await?;
        self.use_stamp(&stamped, first).await
    }

    async fn pay(&self, charge: Charge) -> Result<Outcome, HistoryClosed> {
        // The provider drops the sender only if the history is closed.
        self.workload.provider.charge(&self.workload, charge).await.map_err(|_| HistoryClosed)
    }

    /// Places both orders in one batch, and repeats each alone. Returns whether both are placed.
    async fn place_orders(&self) -> Result<bool, HistoryClosed> {
        let client = &self.workload.client;
        let requests = self.purchases.clone().map(|(place, _)| place);
        let session = self.workload.provider.session();
        let intended_ns = client.recorder().now_ns();
        let node = client
            .node_ids()
            .nth(session as usize % client.node_ids().len())
            .expect("the index is in range");
        let batch = BatchCall {
            session,
            intended_ns,
            node,
            purpose: Purpose::Traffic,
            requests: &requests,
        };
        client.send_batch(batch, &|_, _, _| None).await?;
        let mut are_placed = true;
        for request in requests {
            are_placed &=
                matches!(self.send(Purpose::Duplicate, request).await?, Outcome::Written(_));
        }
        Ok(are_placed)
    }

    /// Puts the last two stamps on one document, and then asks for one more.
    async fn stamp_with_references(
        &mut self,
        [large, small]: [OrderId; 2],
        document: Digest,
        other: Digest,
    ) -> Result<(), HistoryClosed> {
        let from_order = |order, document, reference: &str| {
            Request::Document(Box::new(DocumentCall::StampDocument {
                order,
                document,
                reference: reference.into(),
            }))
        };
        self.stamp(Purpose::Traffic, document, "copy-1").await?;
        self.stamp(Purpose::Duplicate, document, "copy-1").await?;
        self.stamp(Purpose::Conflict, other, "copy-1").await?;
        self.send(Purpose::Duplicate, from_order(large, document, "copy-1")).await?;
        self.send(Purpose::Conflict, from_order(small, document, "copy-1")).await?;
        self.send(Purpose::Conflict, from_order(large, other, "copy-1")).await?;
        self.workload.insist_twice(from_order(large, document, "copy-2")).await?;
        self.stamp(Purpose::Duplicate, document, "").await?;
        self.send(Purpose::Conflict, from_order(large, other, "copy-3")).await?;
        self.stamp(Purpose::Conflict, other, "").await.map(drop)
    }

    async fn read_balance(&mut self) -> Result<(), HistoryClosed> {
        let account = self.account.clone();
        let consistency = consistency(self.rng.random_ratio(1, 4));
        self.query(Query::GetBalance { account, consistency }).await?;
        self.query(Query::GetStock { consistency }).await.map(drop)
    }

    async fn read_lists(&mut self, document: Digest) -> Result<(), HistoryClosed> {
        let account = self.account.clone();
        let page_size = self.rng.random_range(1..=3);
        let page_token = Text::new();
        let state_filters = [vec![], vec![OrderState::Issued], vec![OrderState::Expired]];
        let states = state_filters[self.rng.random_range(0..3)].clone();
        let (document, reference) =
            [(None, ""), (Some(document), ""), (None, "copy-2")][self.rng.random_range(0..3)];
        let reference = reference.into();
        let lists = [
            Query::ListAccountOrders {
                account: account.clone(),
                states,
                page_size,
                page_token: Text::new(),
                after: None,
            },
            Query::ListAccountStamps {
                account,
                document,
                reference,
                page_size,
                page_token,
                after: None,
            },
        ];
        for mut list in lists {
            for _ in 0..limits::ACCOUNT_PAGES_MAX {
                let page = self.query(list.clone()).await?;
                if !page.is_some_and(|page| advance_page(&mut list, page)) {
                    break;
                }
            }
        }
        let is_filtered = !self.may_meet_old_node && self.rng.random::<bool>();
        let account = if is_filtered { self.other_account.clone() } else { Text::new() };
        let operator_queries =
            [Query::ListSeries, Query::GetRefundPolicy, Query::ListRefunds { account, page_size }];
        let read = operator_queries[self.rng.random_range(0..operator_queries.len())].clone();
        self.query(read).await.map(drop)
    }

    /// Reads one kind of console report, chosen by the buyer's number. A buyer does not read them
    /// all, because each report costs a node as much work as many orders do.
    async fn read_console(&mut self) -> Result<(), HistoryClosed> {
        if !self.workload.client.has_every_role {
            return Ok(());
        }
        let account = self.account.clone();
        let page_size = self.rng.random_range(1..=20);
        let filter = if self.rng.random() { account.clone() } else { Text::new() };
        let reads: [Query; REPORTS] = [
            Query::GetSales,
            Query::ListNewestOrders {
                account: filter,
                page_size,
                page_token: Text::new(),
                after: None,
            },
            Query::ListNewestPayments { page_size, page_token: Text::new(), after: None },
            Query::ListNewestRefunds { page_size },
            // The prefix lacks only the last digit, so it matches at most ten accounts.
            Query::Find { prefix: account[..account.len() - 1].into() },
            Query::Search { order: self.purchases[0].1.order },
            Query::GetMoney,
            Query::GetAccount { account: account.clone() },
            Query::ListUsedStamps { account, page_size },
        ];
        let only_contested: bool = self.rng.random();
        let kind = self.number as usize % REPORTS;
        let Some(_open) = self.workload.open_reports.open(kind) else { return Ok(()) };
        let mut read = reads[kind].clone();
        for _ in 0..limits::CONSOLE_READS_MAX {
            let Some(answer) = self.query(read.clone()).await? else { break };
            if matches!(&answer, ReadAnswer::Report(report) if **report == Report::Sales { all: None })
            {
                sleep(limits::SALES_COUNT_PAUSE).await;
            } else if !advance_page(&mut read, answer) {
                break;
            }
        }
        if matches!(read, Query::GetSales) {
            self.query(Query::GetDisputes).await?;
        } else if matches!(read, Query::ListNewestPayments { .. }) {
            let amount_idr = (!only_contested).then_some(self.purchases[0].1.amount_idr);
            self.query(Query::FilterPayments { amount_idr, only_contested, page_size }).await?;
        } else if let Query::Search { order } = read
            && !self.may_meet_old_node
        {
            self.query(Query::GetOrderHistory { order }).await?;
        }
        Ok(())
    }

    /// Seals and verifies a stamp, and redeems its recovery receipts. These steps are skipped on an
    /// external cluster, where the tool's role does not allow them.
    async fn use_stamp(
        &mut self,
        stamped: &Outcome,
        document: Digest,
    ) -> Result<(), HistoryClosed> {
        let Outcome::Written(Written {
            receipt,
            answer: WriteAnswer::StampUsed { order, series, number, code },
        }) = stamped
        else {
            return Ok(());
        };
        let order = *order;
        let read = Request::GetOrder { order, consistency: Consistency::Linearizable };
        if let Some(ReadAnswer::Order(seen)) = self.workload.look_up(read).await? {
            self.query(Query::ListEvents {
                start_time_ms: seen.issued_at_ms,
                page_size: limits::FEED_PAGE,
            })
            .await?;
        }
        if !self.workload.client.is_local {
            return Ok(());
        }
        let file = mark_direct(self.rng.random());
        let mut places = vec![receipt.place];
        if self.workload.client.has_every_role {
            let seal = |document, file| {
                Request::Document(Box::new(DocumentCall::RecordSeal {
                    code: code.clone(),
                    document,
                    file,
                }))
            };
            self.send(Purpose::Conflict, seal(file, document)).await?;
            self.send(Purpose::Traffic, seal(document, file)).await?;
            if let Outcome::Written(sealed) =
                self.send(Purpose::Duplicate, seal(document, file)).await?
            {
                places.push(sealed.receipt.place);
            }
        }
        let digest = [document, file, self.rng.random()][self.rng.random_range(0..3)];
        self.query(Query::CheckStamp { code: code.clone(), document: digest, order }).await?;
        self.query(Query::GetStampQr { code: code.clone() }).await?;
        for receipt in
            places.into_iter().filter_map(|place| self.workload.client.receipts.for_document(place))
        {
            let stamping = Some(Box::new((document, *series, *number)));
            let account = self.account.clone();
            self.send(
                Purpose::Duplicate,
                Request::RedeemReceipt { order, stamping, account, receipt },
            )
            .await?;
        }
        Ok(())
    }

    /// Stamps from the account, on a stream or in a call of its own.
    async fn stamp(
        &mut self,
        purpose: Purpose,
        document: Digest,
        reference: &str,
    ) -> Result<Outcome, HistoryClosed> {
        let call = DocumentCall::StampFromAccount {
            account: self.account.clone(),
            document,
            reference: reference.into(),
        };
        let way = if self.rng.random_ratio(1, 3) { Transport::Stream } else { UNARY };
        self.workload.insist(purpose, Request::Document(Box::new(call)), way).await
    }

    async fn query(&self, query: Query) -> Result<Option<ReadAnswer>, HistoryClosed> {
        self.workload.look_up(Request::Query(Box::new(query))).await
    }

    async fn send(&self, purpose: Purpose, request: Request) -> Result<Outcome, HistoryClosed> {
        self.workload.insist(purpose, request, UNARY).await
    }
}

/// Changes `list` to ask for the page after `page`. Returns false after the last page.
fn advance_page(list: &mut Query, page: ReadAnswer) -> bool {
    match (list, page) {
        (
            Query::ListAccountOrders { page_token, after, .. },
            ReadAnswer::Orders { orders, next_page_token },
        ) => {
            *page_token = next_page_token;
            *after = orders.last().map(|order| order.order).or(*after);
            !page_token.is_empty()
        }
        (Query::ListAccountStamps { page_token, after, .. }, ReadAnswer::Report(report)) => {
            let Report::Stamps { mut stamps, next_page_token } = *report else { return false };
            *page_token = next_page_token;
            *after = stamps.pop().map(|stamp| stamp.code).or(after.take());
            !page_token.is_empty()
        }
        (
            Query::ListNewestOrders { page_token, after, .. }
            | Query::ListNewestPayments { page_token, after, .. },
            ReadAnswer::Report(report),
        ) => {
            (*page_token, *after) = match *report {
                Report::Orders { orders, next_page_token } => {
                    (next_page_token, orders.last().map(|it| it.placed))
                }
                Report::Payments { payments, next_page_token } => {
                    (next_page_token, payments.last().map(|it| it.recorded))
                }
                _ => return false,
            };
            // Stop after an empty page, because the checker would not know where the next page
            // starts.
            !page_token.is_empty() && after.is_some()
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_report_gets_no_second_reader_and_blocks_no_other_kind() {
        let reports = OpenReports::default();
        let slow = reports.open(0).unwrap();
        assert!(reports.open(0).is_none());
        assert!((1..REPORTS).all(|kind| reports.open(kind).is_some()));
        drop(slow);
        assert!(reports.open(0).is_some());
    }
}
