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

/// A node cannot tell a lost request from a lost response, because both end in the same ways.
pub(super) fn unanswered(random: &mut ChaCha8Rng) -> Ending {
    match random.random_range(0..3) {
        0 => Ending::Close,
        1 => Ending::Silence,
        _ => Ending::Reply((StatusCode::GATEWAY_TIMEOUT, Value::Null)),
    }
}

impl RefundProvider {
    /// Describes the account as far as its status shows it yet. A look-up gets lost like any
    /// request, which must not be taken for an absent refund.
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

    /// Carries the instruction out and responds, unless a mishap prevents either.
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
            // The nodes may rely on this bound, so a tool that wakes up late loses the request.
            if arrived.elapsed() < timeout {
                drop(provider.carry_out(&instruction));
            }
        });
    }
}
