//! The provider's refund clerk, which lists the refunds due, pays them out, and settles them.
//!
//! A payout enters the provider's books, with its own reference, before the ledger learns of it. A
//! payment in the books is never paid out again: if the ledger still shows it as due, the
//! settlement is repeated with the same reference. The seed and the payment id decide which refunds
//! the clerk handles, so that some stay due.
//!
//! In a scenario with a disaster, the ledger is the clerk's only memory: once a settlement has its
//! response, the clerk pays that refund again if a list offers it.

use std::sync::Arc;

use futures_util::StreamExt;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::client::Transport;
use crate::history::{
    HistoryClosed, Outcome, PaymentName, Place, ProviderEvent, ProviderStep, Purpose, Read, ReadAnswer, Record, RefundSeen,
    Request, Text,
};
use crate::limits;
use crate::scenario::Share;
use crate::traffic::Workload;
use crate::traffic::restore::ClientRecords;
use crate::traffic::retry::RetryableCall;
use crate::util::hash::Map;

/// One refund in this many is first settled with a wrong amount. After the correct settlement it is
/// repeated, once identically and once with another reference.
const CONFLICT_ONE_IN: u32 = 50;

pub struct Clerk {
    market: Arc<Workload>,
    seed: u64,
    share: Share,
    /// The refunds that are first settled by mistake.
    wrong_share: Share,
    /// The amount and the reference with which payments were refunded.
    books: Mutex<Map<PaymentName, (i64, Text)>>,
}

impl Clerk {
    #[must_use]
    pub fn new(market: &Arc<Workload>, seed: u64, share: Share) -> Self {
        Self { market: Arc::clone(market), seed, share, wrong_share: Share::default(), books: Mutex::default() }
    }

    /// Settles this share of its refunds without a payout first, and corrects that.
    #[must_use]
    pub fn with_mistakes(self, wrong_share: Share) -> Self {
        Self { wrong_share, ..self }
    }

    /// Runs until `stop`, and returns between two refunds.
    ///
    /// # Errors
    /// The history can no longer be written.
    pub async fn work(self, stop: watch::Receiver<bool>) -> Result<(), HistoryClosed> {
        let mut ticks = tokio::time::interval(limits::REFUND_INTERVAL);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        while !*stop.borrow() {
            ticks.tick().await;
            self.settle_all_due(&stop).await?;
        }
        Ok(())
    }

    /// Handles every page of refunds due once.
    async fn settle_all_due(&self, stop: &watch::Receiver<bool>) -> Result<(), HistoryClosed> {
        let (mut page_token, mut after): (Text, Option<Place>) = ("".into(), None);
        while !*stop.borrow() {
            let list = Request::ListRefundsDue { page_size: limits::REFUND_PAGE, page_token, after };
            let Some(Outcome::Read(Read { answer: ReadAnswer::RefundsDue { refunds, next_page_token }, .. })) =
                self.send(Purpose::Traffic, list).await?
            else {
                return Ok(());
            };
            after = refunds.last().map(|refund| refund.due);
            // No operator lets a payout run go on with a list from a cluster that is gone.
            let listed_before_disaster = self.is_before_disaster();
            futures_util::stream::iter(refunds)
                .take_while(|_| std::future::ready(self.is_before_disaster() == listed_before_disaster))
                .map(|refund| self.settle_refund(refund))
                .buffer_unordered(limits::SETTLEMENTS_IN_FLIGHT_MAX)
                .fold(Ok(()), |all, one| async move { all.and(one) })
                .await?;
            if next_page_token.is_empty() {
                return Ok(());
            }
            page_token = next_page_token;
        }
        Ok(())
    }

    fn is_before_disaster(&self) -> bool {
        self.market.records.as_ref().is_none_or(ClientRecords::is_before_disaster)
    }

    async fn settle_refund(&self, refund: RefundSeen) -> Result<(), HistoryClosed> {
        let [drawn, drawn_again] = self.draw(&refund.payment);
        if drawn % Share::WHOLE >= self.share.ppm() || self.market.provider.is_kept_from_clerk(&refund.payment) {
            return Ok(());
        }
        let paid = self.books.lock().get(&refund.payment).cloned();
        let first = paid.is_none();
        let (amount_idr, mut reference) = paid.unwrap_or_else(|| (refund.amount_idr, reference_of(&refund)));
        let settle = |amount_idr, reference: &Text| Request::SettleRefund {
            payment: refund.payment.clone(),
            amount_idr,
            reference: reference.clone(),
        };
        let is_on_purpose = drawn.is_multiple_of(CONFLICT_ONE_IN);
        if first {
            if is_on_purpose {
                self.send(Purpose::Conflict, settle(refund.amount_idr + 1, &reference)).await?;
            }
            if drawn_again % Share::WHOLE < self.wrong_share.ppm()
                && let Some(entry) = self.market.enter_wrongly(settle(refund.amount_idr, &"never-paid".into())).await?
            {
                self.market.correct(&refund.payment, entry).await?;
            }
            if let Some(records) = &self.market.records {
                reference = records.note_payout(&refund.payment, amount_idr, reference);
            }
            self.books.lock().insert(refund.payment.clone(), (amount_idr, reference.clone()));
            pay_out(&self.market, &refund, &reference)?;
        }
        let purpose = if first { Purpose::Traffic } else { Purpose::Retry };
        let outcome = self.send(purpose, settle(amount_idr, &reference)).await?;
        if self.market.records.is_some() && outcome.is_some() {
            self.books.lock().remove(&refund.payment);
        }
        if first && is_on_purpose {
            self.send(Purpose::Duplicate, settle(refund.amount_idr, &reference)).await?;
            self.send(Purpose::Conflict, settle(refund.amount_idr, &format!("{reference}-b").into())).await?;
        }
        Ok(())
    }

    fn draw(&self, payment: &PaymentName) -> [u32; 2] {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.seed.to_le_bytes()).update(payment.gateway.as_bytes()).update(payment.payment_id.as_bytes());
        let hash = hasher.finalize();
        let (words, _) = hash.as_bytes().as_chunks();
        [words[0], words[1]].map(u32::from_le_bytes)
    }

    async fn send(&self, purpose: Purpose, request: Request) -> Result<Option<Outcome>, HistoryClosed> {
        let session = self.market.provider.session();
        let intended_ns = self.market.client.recorder().now_ns();
        let way = Transport::Unary { deadline_on_wire: false };
        let first_node = usize::try_from(session).unwrap_or_default();
        self.market.until_known(RetryableCall { session, intended_ns, purpose, request, first_node, way }).await
    }
}

/// The reference under which a refund is paid out.
pub(super) fn reference_of(refund: &RefundSeen) -> Text {
    format!("back-{}", refund.payment.payment_id).into()
}

/// Enters a payout in the provider's books.
pub(super) fn pay_out(market: &Workload, refund: &RefundSeen, reference: &Text) -> Result<(), HistoryClosed> {
    let recorder = market.client.recorder();
    recorder.record(Record::Provider(ProviderEvent {
        at_ns: recorder.now_ns(),
        payment: refund.payment.clone(),
        order: refund.order,
        amount_idr: refund.amount_idr,
        step: ProviderStep::PaidOut { reference: reference.clone() },
    }))
}
