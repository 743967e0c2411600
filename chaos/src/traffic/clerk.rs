//! The provider's refund clerk, which lists the refunds due, claims them, pays them out, and
//! settles them.
//!
//! A payout enters the provider's books, with its own reference, before the ledger learns of it. A
//! payment in the books is never paid out again: if the ledger still shows it as due, the
//! settlement is repeated with the same reference. The seed and the payment id decide which refunds
//! the clerk handles, so that some stay due.
//!
//! A few refunds also get extra steps: a rival clerk's claim with late copies of its requests, a
//! retry, or a payout that bounces and is made again.
//!
//! In a scenario with a disaster, the clerk forgets a payout once its settlement has a response. If
//! a list offers that refund again, the clerk pays it twice, and the checker notices. The clerk
//! makes no claims in such a scenario, because a refused claim would prevent the second payout and
//! so hide the wrong list.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use stampede_chaos_history::{
    HistoryClosed, Outcome, PaymentName, Place, ProviderEvent, ProviderStep, Purpose, Read,
    ReadAnswer, Record, RefundSeen, RefundStep, Request, Text,
};
use stampede_chaos_proto::admin::refund_command::Retry;
use stampede_chaos_scenario::Share;
use stampede_chaos_util::hash::Map;
use tokio::sync::watch;

use crate::incidents::{get_payment, index_of};
use crate::restore::ClientRecords;
use crate::retry::UNARY;
use crate::{Workload, limits};

/// For one refund in this many, the clerk sends extra settlements. It sends a wrong amount before
/// the correct settlement. Afterwards it repeats the correct one twice: unchanged, and with another
/// reference.
const CONFLICT_ONE_IN: u32 = 50;
/// For one refund in this many, a rival clerk retries and claims the refund first. For another one
/// in this many, the payout bounces.
const MISHAP_ONE_IN: u32 = 10;
const RIVAL_CLAIMS: u32 = 0;
const PAYOUT_BOUNCES: u32 = 1;
/// The batch name in all of the clerk's claims. With a single name, a claim that arrives late
/// cannot conflict with the clerk's other claims.
pub(crate) const BATCH: &str = "drill";
const RIVAL: &str = "rival";

/// How far the clerk has come with a refund.
#[derive(Clone)]
enum Stage {
    /// The clerk has seen the refund but not paid it. Deliberate wrong entries are made only the
    /// first time that the clerk sees a refund.
    Unpaid,
    /// The refund was paid out, with this amount and reference.
    Paid(i64, Text),
    Bounced,
}

pub struct Clerk {
    workload: Arc<Workload>,
    seed: u64,
    share: Share,
    /// The share of refunds that are first settled without being paid, and then corrected.
    wrong_share: Share,
    books: Mutex<Map<PaymentName, Stage>>,
    /// Refunds whose claim or settlement got no response. The clerk must remember them, because the
    /// list of refunds due omits a claimed refund.
    unfinished: Mutex<Map<PaymentName, RefundSeen>>,
    has_drawn_mishap: AtomicBool,
    has_made_mistake: AtomicBool,
}

impl Clerk {
    #[must_use]
    pub fn new(workload: &Arc<Workload>, seed: u64, share: Share, wrong_share: Share) -> Self {
        Self {
            workload: Arc::clone(workload),
            seed,
            share,
            wrong_share,
            books: Mutex::default(),
            unfinished: Mutex::default(),
            has_drawn_mishap: AtomicBool::new(false),
            has_made_mistake: AtomicBool::new(false),
        }
    }

    /// Runs until `stop` is set. Refunds that are being handled are finished first.
    ///
    /// # Errors
    /// The history can no longer be written.
    pub fn work(
        self,
        stop: watch::Receiver<bool>,
    ) -> BoxFuture<'static, Result<(), HistoryClosed>> {
        Box::pin(async move {
            let mut ticks = tokio::time::interval(limits::REFUND_INTERVAL);
            ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
            while !*stop.borrow() {
                ticks.tick().await;
                self.settle_all_due(&stop).await?;
            }
            Ok(())
        })
    }

    /// Handles the unfinished refunds, and then goes once through the list of refunds due.
    async fn settle_all_due(&self, stop: &watch::Receiver<bool>) -> Result<(), HistoryClosed> {
        let claims = self.workload.records.is_none();
        let unfinished = std::mem::take(&mut *self.unfinished.lock());
        self.settle_each(unfinished.into_values().collect(), claims).await?;
        if claims {
            self.settle_each(self.of_unknown_orders().await?, claims).await?;
        }

        let mut page_token: Text = "".into();
        let mut after: Option<Place> = None;
        while !*stop.borrow() {
            let list =
                Request::ListRefundsDue { page_size: limits::REFUND_PAGE, page_token, after };
            let Some(Outcome::Read(Read {
                answer: ReadAnswer::RefundsDue { refunds, next_page_token },
                ..
            })) = self.send(Purpose::Traffic, list).await?
            else {
                return Ok(());
            };
            after = refunds.last().map(|refund| refund.due).or(after);
            self.settle_each(refunds, claims).await?;
            if next_page_token.is_empty() {
                return Ok(());
            }
            page_token = next_page_token;
        }
        Ok(())
    }

    /// Returns the refunds for unknown orders that are this clerk's. They are in doubt, so the list
    /// of refunds due lacks them, but the provider's books show that the money arrived.
    async fn of_unknown_orders(&self) -> Result<Vec<RefundSeen>, HistoryClosed> {
        let listing = self.workload.client.refunds_of_unknown_orders();
        let listed = tokio::time::timeout(limits::REFUND_INTERVAL, listing).await;
        let mut payments = listed.ok().flatten().unwrap_or_default();
        payments.retain(|payment| self.handles(payment));

        let mut refunds = Vec::new();
        for payment in payments {
            if let Some(Outcome::Read(Read { answer: ReadAnswer::Payment(seen), .. })) =
                self.send(Purpose::Traffic, get_payment(&payment)).await?
            {
                refunds.extend(seen.refund.filter(|it| it.settled.is_none()).map(|it| *it));
            }
        }
        Ok(refunds)
    }

    fn handles(&self, payment: &PaymentName) -> bool {
        let [drawn, _] = draw(self.seed, payment);
        drawn % Share::WHOLE < self.share.ppm()
            && !self.workload.provider.is_kept_from_clerk(payment)
    }

    async fn settle_each(
        &self,
        refunds: Vec<RefundSeen>,
        claims: bool,
    ) -> Result<(), HistoryClosed> {
        // Stop if the cluster is lost meanwhile. A real operator would not keep paying from the old
        // cluster's list.
        let listed_before_disaster = self.is_before_disaster();
        futures_util::stream::iter(refunds)
            .take_while(|_| std::future::ready(self.is_before_disaster() == listed_before_disaster))
            .map(|refund| self.settle_refund(refund, claims))
            .buffer_unordered(limits::SETTLEMENTS_IN_FLIGHT_MAX)
            .fold(Ok(()), |all, one| async move { all.and(one) })
            .await
    }

    /// The first draw always gives a mistake, because a short run may have too few refunds for one.
    fn draw_mistake(&self, drawn: u32) -> bool {
        let share = self.wrong_share.ppm();
        let is_first = !self.has_made_mistake.swap(true, Ordering::Relaxed);
        share > 0 && (is_first || drawn % Share::WHOLE < share)
    }

    fn is_before_disaster(&self) -> bool {
        self.workload.records.as_ref().is_none_or(ClientRecords::is_before_disaster)
    }

    async fn settle_refund(&self, refund: RefundSeen, claims: bool) -> Result<(), HistoryClosed> {
        let payment = &refund.payment;
        let amount_idr = refund.amount_idr;
        let [drawn, drawn_again] = draw(self.seed, payment);
        if !self.handles(payment) {
            return Ok(());
        }
        self.unfinished.lock().remove(payment);
        let stage = self.books.lock().get(payment).cloned();
        let is_new = stage.is_none();
        let mut reference = reference_of(&refund);
        match stage {
            Some(Stage::Paid(amount_idr, reference)) => {
                let again = settlement(payment, amount_idr, &reference);
                return self.settle(Purpose::Retry, &refund, again, claims).await.map(drop);
            }
            Some(Stage::Bounced) => reference.push_str("-again"),
            Some(Stage::Unpaid) => {}
            None => _ = self.books.lock().insert(payment.clone(), Stage::Unpaid),
        }
        let sends_conflicts = is_new && drawn.is_multiple_of(CONFLICT_ONE_IN);
        // The rival's retry needs a refund from before automatic refunds begin. A mistake can wait.
        let is_for_rival =
            claims && is_manual(&refund) && !self.has_drawn_mishap.load(Ordering::Relaxed);
        let is_mistaken = is_new && !is_for_rival && self.draw_mistake(drawn_again);
        // A refund with a deliberately wrong settlement gets no mishap, because a node could apply
        // that settlement late, after the bounce.
        let mishap = (claims && is_new && !sends_conflicts && !is_mistaken)
            .then(|| self.draw_mishap(drawn_again, is_manual(&refund)));
        if sends_conflicts {
            self.send(Purpose::Conflict, settlement(payment, amount_idr + 1, &reference)).await?;
        }
        let mut wrong = None;
        if is_mistaken {
            let request = settlement(payment, amount_idr, "never-paid");
            wrong = self.workload.enter_wrongly(payment, request).await?;
        }
        if let Some(wrong) = &wrong {
            self.workload.correct(wrong).await?;
        }
        if claims && !self.claim(&refund, mishap == Some(RIVAL_CLAIMS)).await? {
            return Ok(());
        }
        if let Some(records) = &self.workload.records {
            reference = records.note_payout(payment, amount_idr, reference);
        }
        self.books.lock().insert(payment.clone(), Stage::Paid(amount_idr, reference.clone()));
        pay_out(&self.workload, &refund, &reference)?;
        let settle = settlement(payment, amount_idr, &reference);
        let is_settled = self.settle(Purpose::Traffic, &refund, settle.clone(), claims).await?;
        if sends_conflicts {
            self.send(Purpose::Duplicate, settle).await?;
            let other = settlement(payment, amount_idr, &format!("{reference}-b"));
            self.send(Purpose::Conflict, other).await?;
        }
        if is_settled && let Some(wrong) = &wrong {
            self.workload.allow(wrong).await?;
        }
        if is_settled && mishap == Some(PAYOUT_BOUNCES) {
            self.bounce(&refund, reference).await
        } else {
            Ok(())
        }
    }

    /// The first mishap is always the rival's claim, so that even a short run sends its commands.
    /// While automatic refunds are on, the clerk has few refunds, so the rival claims each.
    fn draw_mishap(&self, drawn: u32, is_manual: bool) -> u32 {
        let is_drawn = is_manual && self.has_drawn_mishap.swap(true, Ordering::Relaxed);
        if is_drawn { drawn % MISHAP_ONE_IN } else { RIVAL_CLAIMS }
    }

    /// Claims the refund, and returns whether the clerk may pay it. With `is_contested`, a rival
    /// clerk first claims and releases the refund, and later tries to take it back.
    async fn claim(&self, refund: &RefundSeen, is_contested: bool) -> Result<bool, HistoryClosed> {
        let payment = &refund.payment;
        if is_contested {
            self.contest(refund).await?;
        }

        let mut outcome = None;
        if let Some(read) = self.send(Purpose::Traffic, get_payment(payment)).await? {
            let own = Request::clerk_step(payment, index_of(&read), claim_for(BATCH));
            outcome = self.send(Purpose::Traffic, own).await?;
        }
        if outcome.is_none() {
            self.unfinished.lock().insert(payment.clone(), refund.clone());
        }

        let is_claimed = matches!(outcome, Some(Outcome::Written(_)));
        if is_contested && is_claimed {
            let retry = is_manual(refund).then_some(RefundStep::Retry(Retry {}));
            for step in [Some(claim_for(RIVAL)), retry].into_iter().flatten() {
                let request = self.workload.decide_step(payment, step).await?;
                self.send(Purpose::Conflict, request).await?;
            }
        }
        Ok(is_claimed)
    }

    /// Takes the rival's steps. A late copy of its claim, and one of the end of that claim, must
    /// not undo the steps that came after them.
    async fn contest(&self, refund: &RefundSeen) -> Result<(), HistoryClosed> {
        let payment = &refund.payment;
        let workload = &self.workload;
        let take = |step: RefundStep| async move {
            let request = workload.decide_step(payment, step).await?;
            workload.insist_twice(request.clone()).await.map(|()| request)
        };
        let unclaim = || RefundStep::Unclaim(RIVAL.into());

        if is_manual(refund) {
            take(RefundStep::Retry(Retry {})).await?;
            let abandon = Request::refund_step(payment, RefundStep::Abandon(1));
            workload.insist(Purpose::Conflict, abandon, UNARY).await?;
        }

        let first_claim = take(claim_for(RIVAL)).await?;
        let own = workload.decide_step(payment, claim_for(BATCH)).await?;
        workload.insist(Purpose::Conflict, own, UNARY).await?;
        let first_unclaim = take(unclaim()).await?;
        workload.insist(Purpose::Duplicate, first_claim, UNARY).await?;

        take(claim_for(RIVAL)).await?;
        workload.insist(Purpose::Duplicate, first_unclaim, UNARY).await?;
        take(unclaim()).await.map(drop)
    }

    /// Returns whether the ledger accepted the settlement.
    async fn settle(
        &self,
        purpose: Purpose,
        refund: &RefundSeen,
        request: Request,
        claims: bool,
    ) -> Result<bool, HistoryClosed> {
        let outcome = self.send(purpose, request).await?;
        if outcome.is_none() && claims {
            self.unfinished.lock().insert(refund.payment.clone(), refund.clone());
        } else if outcome.is_some() && self.workload.records.is_some() {
            self.books.lock().remove(&refund.payment);
        }
        Ok(matches!(outcome, Some(Outcome::Written(_))))
    }

    /// Reports that the payout bounced, and then repeats its settlement. The repeat must not make
    /// the refund count as paid again.
    async fn bounce(&self, refund: &RefundSeen, reference: Text) -> Result<(), HistoryClosed> {
        let failed = ProviderStep::TransferFailed { reference: reference.clone() };
        book(&self.workload, refund, failed)?;
        let fail = RefundStep::FailTransfer(reference.to_string());
        self.workload.insist_twice(Request::refund_step(&refund.payment, fail)).await?;
        self.books.lock().insert(refund.payment.clone(), Stage::Bounced);

        let again = settlement(&refund.payment, refund.amount_idr, &reference);
        self.send(Purpose::Duplicate, again).await.map(drop)
    }

    async fn send(
        &self,
        purpose: Purpose,
        request: Request,
    ) -> Result<Option<Outcome>, HistoryClosed> {
        let session = self.workload.provider.session();
        self.workload.until_known(self.workload.call(session, purpose, request)).await
    }
}

/// The reference under which a refund is paid out.
pub(crate) fn reference_of(refund: &RefundSeen) -> Text {
    format!("back-{}", refund.payment.payment_id).into()
}

/// Whether automatic refunds are off. Otherwise a retry would hand the refund to the leader.
fn is_manual(refund: &RefundSeen) -> bool {
    refund.payout.as_ref().is_some_and(|payout| payout.obstacle == "automatic_off")
}

fn claim_for(batch: &str) -> RefundStep {
    RefundStep::Claim(batch.into())
}

fn settlement(payment: &PaymentName, amount_idr: i64, reference: &str) -> Request {
    Request::SettleRefund { payment: payment.clone(), amount_idr, reference: reference.into() }
}

/// Two numbers that depend only on the seed and the payment.
pub(crate) fn draw(seed: u64, payment: &PaymentName) -> [u32; 2] {
    let mut hasher = blake3::Hasher::new();
    hasher
        .update(&seed.to_le_bytes())
        .update(payment.gateway.as_bytes())
        .update(payment.payment_id.as_bytes());
    let hash = hasher.finalize();
    let (words, _) = hash.as_bytes().as_chunks();
    [words[0], words[1]].map(u32::from_le_bytes)
}

/// Enters a payout in the provider's books.
pub(crate) fn pay_out(
    workload: &Workload,
    refund: &RefundSeen,
    reference: &Text,
) -> Result<(), HistoryClosed> {
    book(workload, refund, ProviderStep::PaidOut { reference: reference.clone() })
}

fn book(workload: &Workload, refund: &RefundSeen, step: ProviderStep) -> Result<(), HistoryClosed> {
    let recorder = workload.client.recorder();
    recorder.record(Record::Provider(ProviderEvent {
        at_ns: recorder.now_ns(),
        payment: refund.payment.clone(),
        order: refund.order,
        amount_idr: refund.amount_idr,
        step,
    }))
}
