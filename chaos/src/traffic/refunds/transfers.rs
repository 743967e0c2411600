//! The life of a transfer to a buyer, and its entries in the provider's books.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use stampede_chaos_client::Gateway;
use stampede_chaos_history::{ProviderStep, ReversalKind, Text};
use stampede_chaos_scenario::arrivals::draw;
use stampede_chaos_scenario::{Mishap, Span};

use super::RefundProvider;
use super::accounts::{Account, SharedAccount, Stage, Transfer};
use crate::method::{SHOPEEPAY, VIRTUAL_ACCOUNT};

/// A node's request for a refund or a payout link.
#[derive(Clone)]
pub(super) struct Instruction {
    pub(super) account: SharedAccount,
    pub(super) key: Text,
    pub(super) is_link: bool,
    pub(super) amount_idr: i64,
}

#[derive(Debug, Clone)]
pub(super) enum Refusal {
    /// The key has made this transfer.
    Duplicate(Transfer),
    Method,
    OnlyInFull,
    AboveWhatIsLeft,
    LowBalance,
}

pub(super) fn up_to(max: Span, random: &mut ChaCha8Rng) -> Duration {
    Duration::from_millis(random.random_range(0..=max.ms()))
}

impl RefundProvider {
    pub(super) fn book(&self, account: &Account, amount_idr: i64, step: ProviderStep) {
        self.market.note_closed(self.market.book(&account.charge, amount_idr, step));
    }

    pub(super) fn note(&self, account: &Account, mishap: Mishap) {
        self.book(account, 0, ProviderStep::Mishap { kind: mishap.name().into() });
    }

    /// Draws whether the mishap happens, and enters it in the books if so.
    pub(super) fn befalls(
        &self,
        account: &Account,
        mishap: Mishap,
        random: &mut ChaCha8Rng,
    ) -> bool {
        let happens = draw(random, self.terms.share_of(mishap));
        if happens {
            self.note(account, mishap);
        }
        happens
    }

    /// Begins the transfer, and returns it as the response shows it.
    pub(super) fn carry_out(
        self: &Arc<Self>,
        instruction: &Instruction,
    ) -> Result<Transfer, Refusal> {
        let Instruction { account: shared, key, is_link, amount_idr } = instruction.clone();
        let mut account = shared.lock();
        self.admit(&account, instruction)?;
        let mut random = account.next_random(self.seed);
        let id = uuid::Builder::from_random_bytes(random.random()).into_uuid();
        let reference = Text::from(if is_link { id.to_string() } else { format!("rfd-{id}") });
        // Xendit never forgets the key of a link.
        let is_key_forgotten =
            !is_link && self.befalls(&account, Mishap::ForgottenKey, &mut random);
        let accepted = ProviderStep::TransferAccepted {
            key: key.clone(),
            reference: reference.clone(),
            is_link,
        };
        self.book(&account, amount_idr, accepted);
        if is_link {
            self.accounts().add_name(reference.clone(), &shared);
        }
        let index = account.transfers.len();
        let stage = Stage::Pending;
        account.transfers.push(Transfer {
            key,
            reference,
            is_link,
            amount_idr,
            stage,
            is_key_forgotten,
            notified: stage,
        });
        let mut steps = self.plan_steps(&account, is_link, &mut random);
        if !is_link && account.charge.is_of(Gateway::Midtrans) {
            self.market.provider.statement.note_return(
                &account.charge,
                amount_idr,
                ReversalKind::Refund,
            );
            self.notify(&shared, &mut account, index);
        } else if !is_link && random.random() {
            self.advance(&shared, &mut account, index, steps.remove(0).1);
        }
        let provider = Arc::clone(self);
        let its = shared.clone();
        self.begin(async move {
            for (delay, stage) in steps {
                tokio::time::sleep(delay).await;
                provider.advance(&its, &mut its.lock(), index, stage);
            }
        });
        Ok(account.transfers[index].clone())
    }

    fn admit(&self, account: &Account, instruction: &Instruction) -> Result<(), Refusal> {
        if let Some(made) = account.made_with(&instruction.key) {
            return Err(Refusal::Duplicate(made.clone()));
        }
        if !instruction.is_link {
            let charge = &account.charge;
            let amount_idr = instruction.amount_idr;
            if *account.method == VIRTUAL_ACCOUNT {
                return Err(Refusal::Method);
            }
            if *account.method == SHOPEEPAY
                && charge.is_of(Gateway::Midtrans)
                && amount_idr < charge.amount_idr
            {
                return Err(Refusal::OnlyInFull);
            }
            if amount_idr > charge.amount_idr - account.refunded_idr() {
                return Err(Refusal::AboveWhatIsLeft);
            }
        }
        if self.is_balance_low() {
            self.note(account, Mishap::LowBalance);
            return Err(Refusal::LowBalance);
        }
        Ok(())
    }

    /// The time counts from the first request that is refused, so that an election cannot hide it.
    fn is_balance_low(&self) -> bool {
        let is_time = |_: &Span| self.paid.load(Ordering::SeqCst) >= self.terms.at_least / 3;
        let Some(lasts) = self.terms.low_balance.filter(is_time) else { return false };
        self.low_balance_since.lock().get_or_insert_with(Instant::now).elapsed() < lasts.get()
    }

    /// The stages that a new transfer goes through, each after a delay. Midtrans' documents know no
    /// refund that fails.
    fn plan_steps(
        &self,
        account: &Account,
        is_link: bool,
        random: &mut ChaCha8Rng,
    ) -> Vec<(Duration, Stage)> {
        let delay = up_to(self.terms.transfer_delay_max, random);
        let may_fail = !is_link && account.charge.is_of(Gateway::Xendit);
        if is_link && self.befalls(account, Mishap::ExpiredLink, random) {
            vec![(self.terms.transfer_delay_max.get(), Stage::Expired)]
        } else if is_link {
            vec![(delay / 2, Stage::Claimed), (delay / 2, Stage::Paid)]
        } else if may_fail && self.befalls(account, Mishap::FailedTransfer, random) {
            vec![(delay, Stage::Failed)]
        } else if may_fail && self.befalls(account, Mishap::Bounce, random) {
            vec![(delay, Stage::Paid), (up_to(self.terms.notice_delay_max, random), Stage::Failed)]
        } else {
            vec![(delay, Stage::Paid)]
        }
    }

    fn advance(
        self: &Arc<Self>,
        shared: &SharedAccount,
        account: &mut Account,
        index: usize,
        stage: Stage,
    ) {
        let transfer = &mut account.transfers[index];
        transfer.stage = stage;
        let reference = transfer.reference.clone();
        let amount_idr = transfer.amount_idr;
        let step = match stage {
            Stage::Pending | Stage::Claimed => return,
            Stage::Paid => ProviderStep::TransferPaid { reference },
            Stage::Failed | Stage::Expired => ProviderStep::TransferFailed { reference },
        };
        self.book(account, amount_idr, step);
        self.paid.fetch_add(u32::from(stage == Stage::Paid), Ordering::SeqCst);
        self.notify(shared, account, index);
    }
}
