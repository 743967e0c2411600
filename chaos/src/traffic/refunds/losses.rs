//! Lost and slow requests, and lost responses.

use std::sync::Arc;
use std::time::Instant;

use hyper::StatusCode;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::Value;
use stampede_chaos_history::ProviderStep;
use stampede_chaos_scenario::Mishap;
use stampede_chaos_scenario::arrivals::draw;

use super::RefundProvider;
use super::accounts::{Account, SharedAccount, Transfer};
use super::http::{Call, Ending, Reply};
use super::transfers::{Instruction, Refusal};

/// Renders the result of an instruction as its API does.
type Render = fn(&Account, Result<Transfer, Refusal>) -> Reply;

/// Draws how an exchange fails. Lost requests and lost responses both use this, so that a node
/// cannot tell them apart.
pub(super) fn unanswered(random: &mut ChaCha8Rng) -> Ending {
    match random.random_range(0..3) {
        0 => Ending::Close,
        1 => Ending::Silence,
        _ => Ending::Reply((StatusCode::GATEWAY_TIMEOUT, Value::Null)),
    }
}

impl RefundProvider {
    /// Responds with the account's visible state, which may lag. A look-up can fail like any other
    /// request, and a node must not conclude from the failure that the refund does not exist.
    pub(super) fn look_up(
        &self,
        call: &Call,
        shared: &SharedAccount,
        describe: impl FnOnce(&Account) -> Reply,
    ) -> Ending {
        let mut account = shared.lock();
        let mut random = account.next_random(self.seed);
        if draw(&mut random, self.terms.share_of(Mishap::LostRequest)) {
            return Ending::Reply((StatusCode::SERVICE_UNAVAILABLE, Value::Null));
        }
        let shown = account.shown_at(call.arrived);
        Ending::Reply(describe(&shown))
    }

    /// Carries the instruction out and responds. A mishap may lose or delay the request, or lose
    /// the response.
    pub(super) fn receive(self: &Arc<Self>, instruction: Instruction, render: Render) -> Ending {
        let shared = instruction.account.clone();
        let mut account = shared.lock();
        let asked = ProviderStep::TransferAsked { key: instruction.key.clone() };
        self.book(&account, instruction.amount_idr, asked);
        let mut random = account.next_random(self.seed);
        if self.befalls(&account, Mishap::LostRequest, &mut random) {
            return unanswered(&mut random);
        }
        if self.befalls(&account, Mishap::SlowRequest, &mut random) {
            self.carry_out_later(instruction, &mut random);
            return Ending::Close;
        }
        drop(account);

        let result = self.carry_out(&instruction);
        let account = shared.lock();
        if result.as_ref().is_ok_and(|transfer| transfer.quirks.is_stalled) {
            return unanswered(&mut random);
        }
        if result.is_ok() && self.befalls(&account, Mishap::LostResponse, &mut random) {
            return unanswered(&mut random);
        }
        Ending::Reply(render(&account, result))
    }

    fn carry_out_later(self: &Arc<Self>, instruction: Instruction, random: &mut ChaCha8Rng) {
        let provider = Arc::clone(self);
        let arrived = Instant::now();
        let timeout = self.times.request_timeout;
        let delay = timeout.mul_f64(random.random_range(0.0..0.9));
        self.begin(async move {
            tokio::time::sleep(delay).await;
            // The nodes may assume that no request takes effect after its timeout. If this task
            // wakes up too late, the request therefore counts as lost.
            if arrived.elapsed() < timeout {
                drop(provider.carry_out(&instruction));
            }
        });
    }
}
