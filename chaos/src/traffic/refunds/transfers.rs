//! The life of a transfer to a buyer, and its entries in the provider's books.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use stampede_chaos_client::Gateway;
use stampede_chaos_history::{ProviderStep, ReversalKind, Text};
use stampede_chaos_scenario::{Mishap, Span};

use super::RefundProvider;
use super::accounts::{Account, Link, Quirks, SharedAccount, Stage, Transfer};
use crate::method::{SHOPEEPAY, VIRTUAL_ACCOUNT};

/// A node's request for a refund or a payout link.
pub(super) struct Instruction {
    pub(super) account: SharedAccount,
    pub(super) key: Text,
    pub(super) amount_idr: i64,
    /// The recipient of a payout link. A refund has none.
    pub(super) address: Option<Text>,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Refusal {
    Duplicate,
    Method,
    OnlyInFull,
    NothingLeft,
    AboveWhatIsLeft,
    LowBalance,
    NotNow,
}

pub(super) fn up_to(max: Span, random: &mut ChaCha8Rng) -> Duration {
    Duration::from_millis(random.random_range(0..=max.ms()))
}

impl Instruction {
    /// Creates a pending transfer. Its ids look like those in Xendit's examples. Midtrans'
    /// responses do not include these ids.
    fn new_transfer(&self, quirks: Quirks, random: &mut ChaCha8Rng) -> Transfer {
        let id = uuid::Builder::from_random_bytes(random.random()).into_uuid();
        let disbursement = Text::from(format!("{:024x}", random.random::<u128>() >> 32));
        let address = self.address.clone();
        let link = address.map(|address| Link { address, disbursement, is_in_ledger: false });
        let reference = if link.is_some() { id.to_string() } else { format!("rfd-{id}") };
        Transfer {
            key: self.key.clone(),
            reference: reference.into(),
            amount_idr: self.amount_idr,
            link,
            quirks,
            stage: Stage::Pending,
            timeline: vec![(Instant::now(), Stage::Pending)],
            notified: Stage::Pending,
        }
    }
}

/// Neither gateway lists virtual accounts among the methods that it refunds, and Midtrans refunds
/// ShopeePay only in full (Midtrans: refund-transaction; Xendit: create-a-refund).
fn check_refundable(account: &Account, amount_idr: i64) -> Result<(), Refusal> {
    let charge = &account.charge;
    let is_only_in_full = *account.method == SHOPEEPAY && charge.is_of(Gateway::Midtrans);
    let left_idr = charge.amount_idr - account.refunded_idr();
    if *account.method == VIRTUAL_ACCOUNT {
        return Err(Refusal::Method);
    }
    if is_only_in_full && amount_idr < charge.amount_idr {
        return Err(Refusal::OnlyInFull);
    }
    if left_idr == 0 {
        return Err(Refusal::NothingLeft);
    }
    if amount_idr > left_idr {
        return Err(Refusal::AboveWhatIsLeft);
    }
    Ok(())
}

impl RefundProvider {
    pub(super) fn book(&self, account: &Account, amount_idr: i64, step: ProviderStep) {
        self.workload.note_closed(self.workload.book(&account.charge, amount_idr, step));
    }

    pub(super) fn note(&self, account: &Account, mishap: Mishap) {
        self.mishaps.record(mishap);
        self.book(account, 0, ProviderStep::Mishap { kind: mishap.name().into() });
    }

    /// Draws whether the mishap happens, and enters it in the books if so.
    pub(super) fn befalls(
        &self,
        account: &Account,
        mishap: Mishap,
        random: &mut ChaCha8Rng,
    ) -> bool {
        let happens = self.mishaps.draw(mishap, self.terms.share_of(mishap), random);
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
        let shared = &instruction.account;
        let mut account = shared.lock();
        let mut random = account.next_random(self.seed);
        self.admit(&account, instruction, &mut random)?;

        let is_link = instruction.address.is_some();
        let quirks = self.draw_quirks(&account, is_link, &mut random);
        let transfer = instruction.new_transfer(quirks, &mut random);
        let key = transfer.key.clone();
        let reference = transfer.reference.clone();
        let accepted = ProviderStep::TransferAccepted { key, reference, is_link };
        self.book(&account, transfer.amount_idr, accepted);

        let index = account.transfers.len();
        account.transfers.push(transfer);
        if is_link {
            self.mail_link(shared, &mut account, index);
        } else if account.charge.is_of(Gateway::Midtrans) {
            self.begin_midtrans_refund(shared, &mut account, index);
        } else {
            self.begin_xendit_refund(shared, &mut account, index);
        }
        Ok(account.transfers[index].clone())
    }

    /// Decides whether the gateway accepts the instruction. Assumption: it checks the key first.
    /// The key of a refused request can be used again, as Midtrans documents for a low balance
    /// (refund-transaction).
    fn admit(
        &self,
        account: &Account,
        instruction: &Instruction,
        random: &mut ChaCha8Rng,
    ) -> Result<(), Refusal> {
        let is_refund = instruction.address.is_none();
        if account.remembers_key(&instruction.key) {
            if is_refund {
                self.note(account, Mishap::DuplicateRefund);
            }
            return Err(Refusal::Duplicate);
        }
        if is_refund {
            check_refundable(account, instruction.amount_idr)?;
        }
        if self.is_balance_low() {
            self.note(account, Mishap::LowBalance);
            return Err(Refusal::LowBalance);
        }
        if is_refund && self.befalls(account, Mishap::TemporaryRefusal, random) {
            return Err(Refusal::NotNow);
        }
        Ok(())
    }

    /// Whether the merchant's balance is too low now. The shortage is timed from the first refused
    /// request, so that it cannot pass unnoticed during an election.
    fn is_balance_low(&self) -> bool {
        let Some(lasts) = self.terms.low_balance else { return false };
        if self.paid.load(Ordering::SeqCst) < self.terms.at_least / 3 {
            return false;
        }
        let since = *self.low_balance_since.lock().get_or_insert_with(Instant::now);
        since.elapsed() < lasts.get()
    }

    /// Assumption: a refund's key may be forgotten. Midtrans keeps one for seven days
    /// (refund-transaction), but Xendit promises nothing (create-a-refund). Xendit does keep the
    /// key of a link (integration-payout-links).
    fn draw_quirks(&self, account: &Account, is_link: bool, random: &mut ChaCha8Rng) -> Quirks {
        let mut quirks = Quirks { is_failure_temporary: random.random(), ..Quirks::default() };
        if !is_link && self.befalls(account, Mishap::StalledStatus, random) {
            // The gateway remembers a stalled refund's key, because nothing else keeps the node's
            // repeated request from paying twice.
            return Quirks { lag: self.times.stalled_lag(), is_stalled: true, ..quirks };
        }
        if self.befalls(account, Mishap::LaggingStatus, random) {
            quirks.lag = self.terms.status_lag.unwrap_or_default().get();
        }
        quirks.is_key_forgotten = !is_link && self.befalls(account, Mishap::ForgottenKey, random);
        quirks
    }

    /// Midtrans sends a notification before and after the bank confirms a refund. The refund never
    /// fails, because Midtrans documents no such case (refund-transaction).
    fn begin_midtrans_refund(
        self: &Arc<Self>,
        shared: &SharedAccount,
        account: &mut Account,
        index: usize,
    ) {
        let amount_idr = account.transfers[index].amount_idr;
        let statement = &self.workload.provider.statement;
        statement.note_return(&account.charge, amount_idr, ReversalKind::Refund);
        self.notify(shared, account, index);

        let mut random = account.next_random(self.seed);
        let delay = up_to(self.terms.transfer_delay_max, &mut random);
        self.advance_later(shared, index, vec![(delay, Stage::Paid)]);
    }

    /// Xendit's response shows the refund as pending, paid or failed (create-a-refund).
    ///
    /// Assumption: a paid refund may fail later. Xendit says so only of payouts
    /// (payout-status-lifecycle).
    fn begin_xendit_refund(
        self: &Arc<Self>,
        shared: &SharedAccount,
        account: &mut Account,
        index: usize,
    ) {
        let mut random = account.next_random(self.seed);
        let result = self.draw_result(account, &mut random);
        let is_immediate: bool = random.random();
        let mut steps = Vec::new();
        if is_immediate {
            self.advance(shared, account, index, result);
        } else {
            steps.push((up_to(self.terms.transfer_delay_max, &mut random), result));
        }
        if result == Stage::Paid && self.befalls(account, Mishap::Bounce, &mut random) {
            steps.push((up_to(self.terms.notice_delay_max, &mut random), Stage::Failed));
        }
        self.advance_later(shared, index, steps);
    }

    pub(super) fn draw_result(&self, account: &Account, random: &mut ChaCha8Rng) -> Stage {
        let fails = self.befalls(account, Mishap::FailedTransfer, random);
        if fails { Stage::Failed } else { Stage::Paid }
    }

    /// Takes the transfer through these stages, each after its delay.
    pub(super) fn advance_later(
        self: &Arc<Self>,
        shared: &SharedAccount,
        index: usize,
        steps: Vec<(Duration, Stage)>,
    ) {
        let provider = Arc::clone(self);
        let shared = shared.clone();
        self.begin(async move {
            for (delay, stage) in steps {
                tokio::time::sleep(delay).await;
                provider.advance(&shared, &mut shared.lock(), index, stage);
            }
        });
    }

    /// Moves the account's transfer at `index` to this stage, and enters that in the books.
    pub(super) fn advance(
        self: &Arc<Self>,
        shared: &SharedAccount,
        account: &mut Account,
        index: usize,
        stage: Stage,
    ) {
        let transfer = &mut account.transfers[index];
        transfer.stage = stage;
        transfer.timeline.push((Instant::now(), stage));
        let reference = transfer.reference.clone();
        let amount_idr = transfer.amount_idr;
        match stage {
            Stage::Pending | Stage::Claimed => {}
            Stage::Paid => {
                self.book(account, amount_idr, ProviderStep::TransferPaid { reference });
                self.paid.fetch_add(1, Ordering::SeqCst);
                self.notify(shared, account, index);
            }
            Stage::Failed => {
                self.book(account, amount_idr, ProviderStep::TransferFailed { reference });
                self.notify(shared, account, index);
            }
            // Xendit has no event for a link that is never claimed (integration-payout-links).
            Stage::Expired | Stage::Voided => {
                self.book(account, amount_idr, ProviderStep::TransferFailed { reference });
            }
        }
    }
}
