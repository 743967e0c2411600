//! The client workload: buyers and their payment provider.
//!
//! Buyers order, pay (twice, late, too little, again), cancel, give up, stamp documents, void
//! purchases and read their orders. They retry an id on another node after a timeout, and sometimes
//! reuse an id for a different request. Some of the refunds due are settled, and operators stop a
//! series.
//!
//! Every call goes through the oracle. If its node dies during a call, the outcome is unknown,
//! whatever the node returned.

mod documents;
mod stopping;
mod undoing;

use std::sync::Arc;
use std::time::Duration;

use openraft::AsyncRuntime;
use rand::RngExt;
use stampede_consensus::{Consistency, RetryReason, SubmitError};
use stampede_domain::series::SeriesTerms;
use stampede_domain::stamping::StampSource;
use stampede_domain::{
    AccountId, Action, Command, DocumentDigest, Gateway, LedgerView, Order, OrderId, Outcome,
    PaymentId, PaymentName, PaymentOutcome, PaymentReport, PolicyTerms, Quantity, Refusal, Reply,
    Rupiah, SeriesCode, SettlementReference, StampNumber,
};
use stampede_testkit::runtime::SimRuntime;

use crate::cluster::Cluster;
use crate::oracle::{Answer, Oracle};
use crate::world::{RngStream, World, elapsed, sleep, trace};

/// The statutory face value, in rupiah.
const FACE_VALUE_IDR: u64 = 10_000;
const AMPLE_CAPACITY: u64 = 1_000_000;
/// Maximum attempts of one request, after which its outcome stays unknown.
const TRIES_MAX: u32 = 5;
/// Pause between attempts, in microseconds.
const TRY_AGAIN_AFTER: (u64, u64) = (1_000, 120_000);
/// Timeout of one call, in microseconds.
const TIMEOUT: (u64, u64) = (60_000, 1_200_000);
/// Network delay between a buyer and a node, in microseconds.
const ACCESS_DELAY: (u64, u64) = (50, 500);
/// Delay between two deliveries of one payment notification, in microseconds.
const NOTICE_DELAY: (u64, u64) = (500, 700_000);
/// Delay from the end of the payment window to a late payment. The leader has usually expired the
/// order by then.
const LATE: Duration = Duration::from_millis(700);
/// The void window of a changed policy. Some buyers wait it out.
const VOID_WINDOW_MS: u32 = 2_000;

/// Cheap to clone: clones share everything.
#[derive(Clone)]
pub struct Workload {
    cluster: Cluster,
    world: World,
    pub oracle: Oracle,
    series: Arc<[SeriesTerms; 2]>,
}

/// A buyer's action after placing an order.
#[derive(Debug, Clone, Copy)]
enum Intent {
    Pay,
    PayTooLittleFirst,
    PayTwice,
    PayLate,
    Cancel,
    CancelAndPay,
    Forget,
    PayAndVoid,
    PayAndStamp,
    /// A void and a stamping that race.
    PayAndRace,
    /// A reversal at the gateway races with a stamping or a void.
    PayAndReverse,
    /// A clerk mistypes the payment, and then corrects it.
    PayAfterCorrection,
}

const INTENTS: [(Intent, u32); 12] = [
    (Intent::Pay, 40),
    (Intent::PayTooLittleFirst, 8),
    (Intent::PayTwice, 8),
    (Intent::PayLate, 6),
    (Intent::Cancel, 6),
    (Intent::CancelAndPay, 6),
    (Intent::Forget, 6),
    (Intent::PayAndVoid, 8),
    (Intent::PayAndStamp, 10),
    (Intent::PayAndRace, 6),
    (Intent::PayAndReverse, 14),
    (Intent::PayAfterCorrection, 6),
];

impl Workload {
    pub fn new(cluster: Cluster) -> Self {
        let world = cluster.world.clone();
        let terms = |code, capacity| {
            let code = SeriesCode::new(code).expect("three characters of base 32");
            let first_number = StampNumber::new(1).expect("in range");
            let payment_window_ms =
                u64::try_from(cluster.swarm.payment_window.as_millis()).expect("seconds");
            SeriesTerms::new(
                code,
                first_number,
                capacity,
                FACE_VALUE_IDR,
                payment_window_ms,
                [7; 8],
            )
            .expect("in range")
        };
        let series =
            Arc::new([terms("A24", AMPLE_CAPACITY), terms("B24", cluster.swarm.scarce_capacity)]);
        Self { oracle: Oracle::new(world.clone()), cluster, world, series }
    }

    /// # Panics
    /// The series cannot be opened although the cluster is healthy.
    pub async fn open(&self) {
        for terms in self.series.iter() {
            let mut is_open = false;
            while !is_open && !self.world.is_violated() {
                is_open = self
                    .call_with_retries(Command::new(Action::OpenSeries(terms.clone())))
                    .await
                    .is_some();
            }
        }
    }

    /// Runs buyers one after another until `until`.
    pub async fn serve(self, until: Duration) {
        while elapsed() < until && !self.world.is_violated() {
            sleep(self.world.micros(RngStream::Workload, self.cluster.swarm.think)).await;
            if self.one_in(60) {
                SimRuntime::spawn(self.clone().stop_series());
            }
            self.buy().await;
        }
    }

    /// Orders one stamp at this node and pays for it, without retries. Returns whether it was
    /// issued.
    pub async fn sells(&self, node_id: u64, within: Duration) -> bool {
        let order = OrderId::from_bytes(self.world.draw(RngStream::Workload, |rng| rng.random()));
        let place = Command::new(Action::PlaceOrder {
            order,
            account: AccountId::new("portal-1").expect("plain"),
            series: self.series[0].code(),
            quantity: Quantity::new(1).expect("in range"),
        });
        let placed = self.call(node_id, vec![place], within).await;
        if !matches!(placed.as_slice(), [Answer::Replied(_)]) {
            return false;
        }
        let paid = self.call(node_id, vec![pay(order, FACE_VALUE_IDR)], within).await;
        let [Answer::Replied(reply)] = paid.as_slice() else { return false };
        matches!(reply.outcome, Outcome::PaymentRecorded(PaymentOutcome::Applied(_)))
    }

    async fn buy(&self) {
        let order = OrderId::from_bytes(self.world.draw(RngStream::Workload, |rng| rng.random()));
        let series = self.series[usize::from(self.one_in(5))].code();
        let quantity = self.world.draw(RngStream::Workload, |rng| rng.random_range(1..=5));
        let place = |quantity| {
            Command::new(Action::PlaceOrder {
                order,
                account: reseller_of(order)
                    .unwrap_or_else(|| AccountId::new("portal-1").expect("plain")),
                series,
                quantity: Quantity::new(quantity).expect("in range"),
            })
        };
        if self.one_in(20) {
            // A concurrent request with the same id and another body. At most one may be accepted.
            self.spawn_call(place(quantity + 1));
        }
        let placed = self.call_with_retries(place(quantity)).await;
        if self.one_in(3) {
            self.read(order).await;
        }
        if self.one_in(10) {
            self.call_with_retries(place(quantity)).await;
        }
        if placed.is_some_and(|reply| matches!(reply.outcome, Outcome::Refused(_)))
            && !self.one_in(8)
        {
            return;
        }
        // The purchase continues in the background, while this client places its next order.
        SimRuntime::spawn(self.clone().settle(order, FACE_VALUE_IDR * u64::from(quantity)));
    }

    async fn settle(self, order: OrderId, due_idr: u64) {
        match self.intent() {
            Intent::Pay => self.notify(order, "p", due_idr).await,
            Intent::PayTooLittleFirst => {
                self.notify(order, "p", due_idr - 1).await;
                self.notify(order, "q", due_idr).await;
            }
            Intent::PayTwice => {
                self.notify(order, "p", due_idr).await;
                self.notify(order, "q", due_idr).await;
            }
            Intent::PayLate => {
                sleep(self.cluster.swarm.payment_window + LATE).await;
                self.notify(order, "p", due_idr).await;
            }
            Intent::Cancel => {
                self.call_with_retries(Command::new(Action::CancelOrder { order })).await;
            }
            Intent::CancelAndPay => {
                self.spawn_call(Command::new(Action::CancelOrder { order }));
                self.notify(order, "p", due_idr).await;
            }
            Intent::Forget => {}
            Intent::PayAndReverse if self.one_in(4) => self.refund_twice(order, due_idr).await,
            Intent::PayAndReverse => self.pay_and_reverse(order, due_idr).await,
            Intent::PayAfterCorrection => self.pay_after_correction(order, due_idr).await,
            Intent::PayAndVoid => {
                self.notify(order, "p", due_idr).await;
                self.void(order).await;
            }
            Intent::PayAndStamp => {
                self.notify(order, "p", due_idr).await;
                self.stamp(order).await;
            }
            Intent::PayAndRace => {
                self.notify(order, "p", due_idr).await;
                let workload = self.clone();
                SimRuntime::spawn(async move { workload.void(order).await });
                self.stamp(order).await;
            }
        }
        if self.one_in(2) {
            self.read(order).await;
        }
    }

    /// Reports a payment several times, in independent calls, as a gateway does.
    async fn notify(&self, order: OrderId, which: &str, amount_idr: u64) {
        let payment = payment_of(order, which);
        let notice = |amount_idr| {
            Command::from(PaymentReport::new(
                payment.clone(),
                order,
                Rupiah::payment(i64::try_from(amount_idr).expect("small")).expect("in range"),
            ))
        };
        if self.one_in(25) {
            self.spawn_call(notice(amount_idr + FACE_VALUE_IDR));
        }
        let repeats = self.world.draw(RngStream::Workload, |rng| rng.random_range(0..3));
        for _ in 0..repeats {
            let workload = self.clone();
            let again = notice(amount_idr);
            SimRuntime::spawn(async move {
                sleep(workload.world.micros(RngStream::Workload, NOTICE_DELAY)).await;
                workload.call_with_retries(again).await
            });
        }
        let reply = self.call_with_retries(notice(amount_idr)).await;
        let outcome = reply.map(|reply| reply.outcome);
        if matches!(&outcome, Some(Outcome::PaymentRecorded(outcome)) if !matches!(outcome, PaymentOutcome::Applied(_)))
        {
            self.settle_refund(payment, amount_idr).await;
        }
    }

    async fn void(&self, order: OrderId) {
        if self.one_in(12) {
            self.change_policy().await;
        } else if self.one_in(10) {
            sleep(Duration::from_millis(VOID_WINDOW_MS.into())).await;
        }
        let reply = self
            .call_with_retries(Command::new(Action::VoidOrder {
                order,
                paid_by: None,
                is_seller_fault: false,
            }))
            .await;
        // Nothing is due if a reversal came first, and the API refuses to settle an amount of 0.
        if let Some(Reply { outcome: Outcome::OrderVoided { refund }, .. }) = reply
            && refund > Rupiah::ZERO
        {
            self.settle_refund(payment_of(order, "p"), refund.as_idr()).await;
        }
    }

    /// Stamps one or two documents, and repeats one of the requests.
    async fn stamp(&self, order: OrderId) {
        if self.one_in(3) {
            return self.stamp_with_references(order).await;
        }
        let document = |number| DocumentDigest::from_bytes([number; 32]);
        let documents = self.world.draw(RngStream::Workload, |rng| rng.random_range(1..=6));
        for number in 0..documents {
            // A reseller's other orders race for the same stamps, and sometimes for the same
            // document.
            let command = match reseller_of(order).filter(|_| number % 2 == 1) {
                Some(account) => stamp(
                    StampSource::Account(account),
                    document(number + order.as_bytes()[1] % 32),
                ),
                None => stamp(StampSource::Order(order), document(number)),
            };
            self.call_with_retries(command).await;
        }
        if self.one_in(2) {
            let source = reseller_of(order).map_or(StampSource::Order(order), StampSource::Account);
            self.call_with_retries(stamp(source, document(0))).await;
        }
    }

    /// Settles half of the refunds. Sometimes two clerks race, or one states a wrong amount.
    async fn settle_refund(&self, payment: PaymentName, amount_idr: u64) {
        if self.one_in(2) {
            return;
        }
        let settle = |reference: &str, amount_idr| {
            Command::new(Action::SettleRefund {
                payment: payment.clone(),
                amount: Rupiah::from_idr(amount_idr),
                reference: SettlementReference::new(reference).expect("plain"),
            })
        };
        if self.one_in(8) {
            self.spawn_call(settle("t2", amount_idr));
        }
        if self.one_in(8) {
            self.call_with_retries(settle("t1", amount_idr + 1)).await;
        }
        self.call_with_retries(settle("t1", amount_idr)).await;
    }

    async fn change_policy(&self) {
        let (version, percent) = self
            .world
            .draw(RngStream::Workload, |rng| (rng.random_range(1..=3), rng.random_range(1..=100)));
        let terms = PolicyTerms::new(version, percent, VOID_WINDOW_MS).expect("in range");
        self.call_with_retries(Command::new(Action::SetPolicy(terms))).await;
    }

    /// Retries the request on random members until one replies or the attempts run out.
    pub async fn call_with_retries(&self, command: Command) -> Option<Reply> {
        for _ in 0..TRIES_MAX {
            let node_id = self.random_member();
            let timeout = self.world.micros(RngStream::Workload, TIMEOUT);
            let answers = self.call(node_id, vec![command.clone()], timeout).await;
            if let [Answer::Replied(reply)] = answers.as_slice() {
                return Some(reply.clone());
            }
            sleep(self.world.micros(RngStream::Workload, TRY_AGAIN_AFTER)).await;
        }
        None
    }

    /// Sends the request in the background, so that it races with the caller's next one.
    fn spawn_call(&self, command: Command) {
        let workload = self.clone();
        SimRuntime::spawn(async move { workload.call_with_retries(command).await });
    }

    /// Makes one call to one node. `answers[i]` is the result of `commands[i]`.
    pub async fn call(
        &self,
        node_id: u64,
        commands: Vec<Command>,
        within: Duration,
    ) -> Vec<Answer> {
        let floor = self.oracle.invoke(&commands);
        let answers = self.submit(node_id, &commands, within).await;
        for (command, answer) in commands.iter().zip(&answers) {
            trace!(self.world, "client {command:?} at n{node_id}: {answer:?}");
            self.world.count(match answer {
                Answer::Replied(Reply { outcome: Outcome::Refused(_), .. }) => "calls refused",
                Answer::Replied(Reply { replayed: true, .. }) => "calls replayed",
                Answer::Replied(_) => "calls done",
                Answer::NotDone => "calls not done",
                Answer::Unknown => "calls unknown",
            });
            self.count_done(answer);
            self.oracle.answered(floor, command, answer);
        }
        answers
    }

    /// Counts the outcomes of post-issue commands, for the coverage check.
    fn count_done(&self, answer: &Answer) {
        let Answer::Replied(Reply { outcome, replayed: false, .. }) = answer else { return };
        self.world.count(match outcome {
            Outcome::OrderVoided { .. } => "orders voided",
            Outcome::DocumentStamped { .. } => "documents stamped",
            Outcome::StampedFromAccount { .. } => "documents stamped from an account",
            Outcome::SealRecorded { count: 2.. } => "stamps sealed again",
            Outcome::Refused(Refusal::DocumentRefReused { .. }) => "reused references refused",
            Outcome::RefundSettled => "refunds settled",
            Outcome::PolicySet => "policies set",
            Outcome::SeriesStateSet => "series states set",
            Outcome::Refused(Refusal::SeriesPaused) => "orders refused in a pause",
            Outcome::Refused(Refusal::SeriesStale) => "stale series states refused",
            Outcome::Refused(Refusal::SeriesClosed) => "calls refused for a closed series",
            Outcome::PaymentReversed(it) if it.reversal.refund_part > Rupiah::ZERO => {
                "refunds paid by a reversal"
            }
            Outcome::PaymentReversed(it) if it.reversal.stamps_voided > 0 => {
                "stamps voided by a reversal"
            }
            Outcome::PaymentReversed(it) if it.reversal.loss > Rupiah::ZERO => "losses",
            Outcome::EntryCorrected(_) => "entries corrected",
            Outcome::Refused(Refusal::OrderStamped) => "voids refused for a stamp",
            Outcome::Refused(Refusal::OrderVoided) => "stamps refused for a void",
            Outcome::Refused(Refusal::OrderExhausted) => "stamps refused for an exhausted order",
            Outcome::Refused(Refusal::VoidWindowClosed) => "voids refused after the window",
            Outcome::Refused(Refusal::RefundReused { .. }) => "conflicting settlements refused",
            _ => return,
        });
    }

    async fn submit(&self, node_id: u64, commands: &[Command], within: Duration) -> Vec<Answer> {
        let all = |answer| vec![answer; commands.len()];
        sleep(self.world.micros(RngStream::Workload, ACCESS_DELAY)).await;
        let Some((node, life)) = self.cluster.node(node_id) else { return all(Answer::NotDone) };
        let submitted = node.submit(commands.to_vec(), within).await;
        sleep(self.world.micros(RngStream::Workload, ACCESS_DELAY)).await;
        if !self.cluster.is_alive(node_id, life) {
            return all(Answer::Unknown);
        }
        match submitted {
            Ok(submitted) => {
                if submitted.replies.len() != commands.len() {
                    self.world.violate(
                        "RepliesMissing",
                        format!("{} replies to {commands:?}", submitted.replies.len()),
                    );
                }
                submitted.replies.into_iter().map(Answer::Replied).collect()
            }
            Err(SubmitError::Retry { reason, .. }) => {
                if reason == RetryReason::DiskLow {
                    self.check_disk_low_rejection(commands);
                }
                all(Answer::NotDone)
            }
            Err(SubmitError::LevelTooLow(error)) => {
                panic!("a cluster that sells has every command of the workload: {error}")
            }
            Err(SubmitError::Unknown { .. } | SubmitError::Stopped(_)) => all(Answer::Unknown),
        }
    }

    /// Checks that low disk space rejects only new orders, and none that comes with a payment.
    fn check_disk_low_rejection(&self, commands: &[Command]) {
        self.world.count("calls refused for low disk space");
        let places =
            commands.iter().any(|command| matches!(command.action, Action::PlaceOrder { .. }));
        let pays =
            commands.iter().any(|command| matches!(command.action, Action::RecordPayment(_)));
        if !places || pays {
            self.world.violate("WrongCallRefusedForDiskSpace", format!("{commands:?}"));
        }
    }

    async fn read(&self, order: OrderId) {
        let node_id = self.random_member();
        let timeout = self.world.micros(RngStream::Workload, TIMEOUT);
        sleep(self.world.micros(RngStream::Workload, ACCESS_DELAY)).await;
        let Some((node, life)) = self.cluster.node(node_id) else { return };
        let floor = self.oracle.invoke(&[]);
        let Ok(read) = node.read(Consistency::Linearizable, timeout).await else { return };
        if !self.cluster.is_alive(node_id, life) {
            return;
        }
        self.world.count("reads");
        trace!(self.world, "client reads {order} at n{node_id}, good for {}", read.index);
        match read.view.get::<Order>(&order) {
            Ok(found) => self.oracle.read(floor, read.index, order, found.as_ref()),
            Err(error) => self.world.violate("ReadFailed", error.to_string()),
        }
    }

    /// Picks a random member; clients do not call a removed node.
    fn random_member(&self) -> u64 {
        let members = self.cluster.members();
        members[self.world.draw(RngStream::Workload, |rng| rng.random_range(0..members.len()))]
    }

    fn one_in(&self, n: u32) -> bool {
        self.world.draw(RngStream::Workload, |rng| rng.random_range(0..n)) == 0
    }

    fn intent(&self) -> Intent {
        let whole = INTENTS.iter().map(|(_, weight)| weight).sum();
        let mut drawn: u32 = self.world.draw(RngStream::Workload, |rng| rng.random_range(0..whole));
        for (intent, weight) in INTENTS {
            if drawn < weight {
                return intent;
            }
            drawn -= weight;
        }
        Intent::Forget
    }
}

/// One order in four belongs to a reseller, which also stamps without naming an order.
fn reseller_of(order: OrderId) -> Option<AccountId> {
    order.as_bytes()[0].is_multiple_of(4).then(|| AccountId::new("reseller").expect("plain"))
}

/// The first payment of an order.
fn stamp(source: StampSource, document: DocumentDigest) -> Command {
    Action::StampDocument { source, document, reference: None }.into()
}

fn pay(order: OrderId, amount_idr: u64) -> Command {
    let amount = Rupiah::from_idr(amount_idr);
    PaymentReport::new(payment_of(order, "p"), order, amount).into()
}

fn payment_of(order: OrderId, which: &str) -> PaymentName {
    PaymentName {
        gateway: Gateway::new("midtrans").expect("plain"),
        payment_id: PaymentId::new(&format!("{which}-{order}")).expect("plain"),
    }
}
