//! The session of a buyer with documents, drawn from the seed and the buyer's number.
//!
//! Each buyer has an account of its own, with more stamps than it needs. A defect that uses an
//! extra stamp is therefore never hidden by an empty account.

use std::sync::Arc;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stampede_chaos_history::wire::uploads::{ACCOUNT_TAG, Upload};
use stampede_chaos_history::{
    HistoryClosed, OrderId, Outcome, PaymentOutcome, Purpose, Request, WriteAnswer, Written,
    order_text,
};
use stampede_chaos_scenario::arrivals::draw;
use stampede_chaos_scenario::{Documents, Share, UseCase};

use super::{DocumentTraffic, pdf};
use crate::charge::{Charge, ChargeDetails};
use crate::plan::{code_of, order_id_at};
use crate::retry::UNARY;
use crate::{limits, refundable};

/// The first document buyer's number. It lies between the numbers of the ordinary buyers and the
/// numbers of the prefill's buyers.
const FIRST_BUYER: u32 = 1 << 27;
/// The number of stamps in each of the buyer's two orders. The first order has only one, so the
/// account's second stamp must come from the other order.
const QUANTITIES: [u32; 2] = [1, 3];
/// Maximum number of seals that one stamp can have. The protocol sets this limit.
const SEALS_MAX: u32 = 8;

/// Runs the session of the `nth` document buyer, counted from 0.
pub(super) async fn buy(traffic: Arc<DocumentTraffic>, nth: u32) -> Result<(), HistoryClosed> {
    let number = FIRST_BUYER + nth;
    let mut rng = ChaCha8Rng::seed_from_u64(traffic.seed);
    rng.set_stream(number.into());
    let use_case = use_case(&traffic.terms, nth, &mut rng);
    let shares = traffic.terms.shares;
    let account = format!("{}{ACCOUNT_TAG}{number}", account_prefix(&traffic, nth));
    let mut orders = Vec::new();
    for (quantity, charge) in QUANTITIES.into_iter().zip(1..) {
        let Some(order) =
            pay_for_order(&traffic, &mut rng, &account, (number, charge), quantity).await?
        else {
            return Ok(());
        };
        orders.push(order_text(order));
    }
    traffic.accounts.lock().push(account.clone());
    let has_reference = draw(&mut rng, shares.reference)
        || matches!(use_case, UseCase::RenderedAgain | UseCase::TwoCopies);
    let first = Upload {
        account,
        order_id: if draw(&mut rng, shares.from_order) { orders[1].clone() } else { String::new() },
        // All accounts use the same reference, which must not cause a conflict between them.
        reference: if has_reference { "contract-1".to_owned() } else { String::new() },
        original: pdf::ordinary(&mut rng),
        use_case: use_case.name().to_owned(),
        ..Upload::default()
    };
    let sealer = rng.random_range(0..traffic.sealers.len());
    tokio::time::sleep(limits::UPLOAD_PAUSE_MAX.mul_f64(rng.random())).await;

    // The other buyers show that the sealers serve again, and cover the required use cases.
    let may_give_up = nth % 2 == 1 && nth as usize >= traffic.terms.use_cases().count();
    let other_order = orders.swap_remove(0);

    // The session ends early if a request does not get the file that it should. No error is needed
    // here, because the checker finds that request in the evidence.
    Session { traffic: &traffic, rng, first, other_order, sealer, may_give_up }.run(use_case).await;
    Ok(())
}

/// The first buyers belong to no portal. They cover the use cases that the run requires, so a
/// portal's quota must not refuse their orders.
fn account_prefix(traffic: &DocumentTraffic, nth: u32) -> String {
    if (nth as usize) < traffic.terms.use_cases().count() {
        traffic.scenario.cluster.account_prefix()
    } else {
        traffic.scenario.account_prefix_of(nth)
    }
}

/// The first buyers have one use case each, so that even a short run has them all.
fn use_case(terms: &Documents, nth: u32, rng: &mut ChaCha8Rng) -> UseCase {
    let drawn = rng.random_range(0..Share::WHOLE);
    let mut below = 0;
    let found = terms.use_cases().nth(nth as usize).or_else(|| {
        terms.use_cases().find(|(_, share)| {
            below += share.ppm();
            drawn < below
        })
    });
    found.map_or(UseCase::Plain, |(use_case, _)| use_case)
}

/// Places and pays an order. Returns `None` if no stamps were issued, for example because the
/// series is sold out or a quota refuses the order.
async fn pay_for_order(
    traffic: &DocumentTraffic,
    rng: &mut ChaCha8Rng,
    account: &str,
    (buyer, nth): (u32, u32),
    quantity: u32,
) -> Result<Option<OrderId>, HistoryClosed> {
    let DocumentTraffic { workload, scenario, epoch_ms, .. } = traffic;
    let now_ms = workload.now_ms(*epoch_ms);
    let order = order_id_at(now_ms, rng.random());
    let series = code_of(&scenario.traffic.series[0]);
    let place = Request::PlaceOrder { order, account: account.into(), series, quantity };
    let placed = workload.insist(Purpose::Traffic, place, UNARY).await?;
    let Outcome::Written(Written { answer: WriteAnswer::Placed { amount_idr, .. }, .. }) = placed
    else {
        return Ok(None);
    };
    let mut charge = Charge::draw(scenario, rng, ChargeDetails { buyer, nth, order, amount_idr });
    if scenario.refunds.is_some() {
        refundable::draw_method(&mut charge, rng);
    }
    // The provider drops the sender only if the history is closed.
    let paid = workload.provider.charge(workload, charge).await.map_err(|_| HistoryClosed)?;
    let is_issued = matches!(paid, Outcome::Written(it) if it.answer.payment_outcome() == Some(PaymentOutcome::Applied));
    Ok(is_issued.then_some(order))
}

struct Session<'a> {
    traffic: &'a DocumentTraffic,
    rng: ChaCha8Rng,
    /// The plain request for the buyer's document. All other requests are variations of it.
    first: Upload,
    /// An order of the account that no request stamps with.
    other_order: String,
    /// Each request goes to the next sealer.
    sealer: usize,
    /// Applies only to the first request, so that no use case ends halfway.
    may_give_up: bool,
}

impl Session<'_> {
    async fn run(mut self, use_case: UseCase) -> Option<Vec<u8>> {
        let first = self.first.clone();
        match use_case {
            UseCase::Plain => {
                if draw(&mut self.rng, Share::from_percent(25)) {
                    self.send_with_key().await;
                }
                self.send(first).await
            }
            UseCase::Repeated => {
                let [one, other] = [0, 1]
                    .map(|next| self.traffic.upload(first.clone(), self.sealer + next, false));
                tokio::join!(one, other).0
            }
            UseCase::RenderedAgain => {
                self.send(first.clone()).await?;
                let original = pdf::render(&mut self.rng);
                self.send_refusable(Upload { original, ..first.clone() }, "DOCUMENT_REF_REUSED")
                    .await;
                if !first.order_id.is_empty() {
                    let order_id = self.other_order.clone();
                    self.send_refusable(
                        Upload { order_id, ..first.clone() },
                        "DOCUMENT_REF_REUSED",
                    )
                    .await;
                }
                self.send(first).await
            }
            UseCase::TwoStamps => {
                let again =
                    Upload { original: self.send(first).await?, ..self.with_next_reference() };
                self.send_refusable(again.clone(), "ALREADY_STAMPED").await;
                let original = [&again.original[..], b"\n"].concat();
                self.send_refusable(Upload { original, ..again.clone() }, "EARLIER_STAMP_BROKEN")
                    .await;
                self.send(Upload { options: format!("additional=true&{}", position(1)), ..again })
                    .await
            }
            UseCase::TwoCopies => {
                self.send(first.clone()).await?;
                self.send(self.with_next_reference()).await?;
                self.send(Upload { reference: String::new(), ..first }).await
            }
            UseCase::MovedLabel => self.move_label(2).await,
            UseCase::MovedTooOften => {
                self.move_label(SEALS_MAX - 1).await?;
                self.send_refusable(
                    Upload { options: position(SEALS_MAX), ..first.clone() },
                    "SEALS_FULL",
                )
                .await;
                self.send(first).await
            }
            UseCase::Preview => {
                let original = self.send(Upload { is_preview: true, ..first.clone() }).await?;
                self.send_refusable(Upload { original, ..first.clone() }, "PDF_IS_PREVIEW").await;
                // Half of the buyers leave now. If the preview wrongly used a stamp, stamping the
                // same document afterwards would hide that.
                if self.rng.random() { self.send(first).await } else { None }
            }
            UseCase::BadFile => {
                let (original, options, reason) = pdf::refusable(&mut self.rng);
                self.send_refusable(Upload { original, options, ..first }, reason).await
            }
            UseCase::Placeholder => {
                let original =
                    pdf::PLACEHOLDERS[self.rng.random_range(0..pdf::PLACEHOLDERS.len())].into();
                self.send_refusable(Upload { original, ..first }, "NOT_A_PDF").await
            }
        }
    }

    /// Sends the plain request with an `Idempotency-Key`. A sealer ignores the header if the
    /// request has a reference, and otherwise refuses the request.
    async fn send_with_key(&mut self) -> Option<Vec<u8>> {
        let upload = Upload { idempotency_key: "request-1".to_owned(), ..self.first.clone() };
        if upload.reference.is_empty() {
            self.send_refusable(upload, "INVALID_FIELD").await
        } else {
            self.send(upload).await
        }
    }

    fn with_next_reference(&self) -> Upload {
        Upload { reference: self.first.reference.replace('1', "2"), ..self.first.clone() }
    }

    async fn move_label(&mut self, times: u32) -> Option<Vec<u8>> {
        let mut file = self.send(self.first.clone()).await?;
        for nth in 1..=times {
            file = self.send(Upload { options: position(nth), ..self.first.clone() }).await?;
        }
        Some(file)
    }

    async fn send(&mut self, upload: Upload) -> Option<Vec<u8>> {
        self.sealer += 1;
        let may_give_up = std::mem::take(&mut self.may_give_up);
        self.traffic.upload(upload, self.sealer, may_give_up).await
    }

    async fn send_refusable(&mut self, upload: Upload, reason: &str) -> Option<Vec<u8>> {
        self.send(Upload { refusal: reason.to_owned(), ..upload }).await
    }
}

/// The options for the `nth` label position. Each position is near the top left of the page, far
/// from the default one. The widths grow from the narrowest that is allowed.
fn position(nth: u32) -> String {
    format!("x={}mm&y=20mm&width={}mm", 10 + nth, 18 + nth)
}
