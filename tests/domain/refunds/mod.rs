//! The payout of refunds: the books and the commands that its tests share. Order 1 is for two
//! stamps at Rp10,000 each.

mod attempts;
mod clerks;
mod corrected_entries;
mod doubts;
mod failed_transfers;
mod late_repeats;
mod second_payments;

use stampede_domain::ReversedAmount::{self, Whole};
use stampede_domain::recovery::{RecoveryCommand, RecoveryTerms};
use stampede_domain::refund::approval::ManualEntry;
use stampede_domain::refund::command::{PaidOut, RefundStep};
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::payout::Channel;
use stampede_domain::refund::policy::RefundPolicy;
use stampede_domain::refund::status::{Payer, RefundContext, RefundState};
use stampede_domain::{
    Action, Command, FeatureLevel, LedgerTime, LedgerView, MemoryLedger, Outcome, Payment, Place,
    Refund, Refusal, Role, Rupiah, SettlementReference, apply,
};

use crate::books::Books;
use crate::support::*;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

impl Books {
    /// Payment `p` is due in full, because it is Rp15,000.
    fn automatic() -> Self {
        Self::of([pay("p", 1, 15_000), policy(1, |_| {})])
    }

    /// As [`Self::automatic`], but the policy also allows payout links.
    fn with_links() -> Self {
        Self::of([pay("p", 1, 15_000), policy(1, |policy| policy.payout_links = true)])
    }

    /// The refund of payment `p`.
    fn refund(&self) -> &Refund {
        self.ledger.peek::<Refund>(&payment_name("p")).unwrap()
    }

    fn status(&self, id: &str) -> (RefundState, Payer, Option<Obstacle>) {
        let Ok(totals) = self.ledger.totals();
        let name = payment_name(id);
        let context = RefundContext {
            payouts: totals.payouts,
            is_recovery_open: totals.recovery.open.is_some(),
            now: LedgerTime(self.now_ms),
        };
        let Ok(status) = context.status_in(
            &self.ledger,
            self.ledger.peek::<Refund>(&name).unwrap(),
            self.ledger.peek::<Payment>(&name).unwrap(),
        );
        (status.state, status.payer, status.obstacle)
    }
}

fn run_at(books: &mut Books, level: FeatureLevel, command: &Command) -> Outcome {
    let place = first_of(books.next_index);
    let now = LedgerTime(books.now_ms);
    let Ok(decision) = apply(&books.ledger, level, place, now, command);
    decision.changes.into_iter().for_each(|change| books.ledger.absorb(change));
    books.next_index += 1;
    decision.reply.outcome
}

const fn idr(amount: u64) -> Rupiah {
    Rupiah::from_idr(amount)
}

fn reference(text: &str) -> SettlementReference {
    SettlementReference::new(text).unwrap()
}

fn policy(version: u32, change: impl FnOnce(&mut RefundPolicy)) -> Command {
    let mut policy = RefundPolicy {
        version,
        midtrans: true,
        daily_cap: idr(100_000),
        ..RefundPolicy::default()
    };
    change(&mut policy);
    Action::SetRefundPolicy(policy).into()
}

fn of_p(step: RefundStep) -> Command {
    step.into_command(payment_name("p"))
}

fn start(number: u32) -> Command {
    of_p(RefundStep::Start { number, channel: Channel::Refund, amount: idr(15_000) })
}

fn start_link(number: u32, link: u32) -> Command {
    of_p(RefundStep::Start { number, channel: Channel::Link(link), amount: idr(15_000) })
}

fn accept(number: u32, channel: Channel, id: &str) -> Command {
    of_p(RefundStep::Accept { number, channel, amount: idr(15_000), reference: reference(id) })
}

fn fail_attempt(number: u32, obstacle: Obstacle, id: Option<&str>) -> Command {
    of_p(RefundStep::Fail { number, sends: 1, obstacle, reference: id.map(reference) })
}

fn paid_out(number: u32, paid: PaidOut, id: &str) -> Command {
    of_p(RefundStep::RecordPayout { number, paid, reference: reference(id) })
}

fn fail(id: &str) -> Command {
    of_p(RefundStep::FailTransfer { reference: reference(id) })
}

fn claim(batch: &str) -> Command {
    of_p(RefundStep::Claim { batch: reference(batch) })
}

fn defer(obstacle: Obstacle) -> Command {
    of_p(RefundStep::Defer { attempts: 0, obstacle })
}
