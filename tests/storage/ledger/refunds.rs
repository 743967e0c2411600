//! Seeded histories in which attempts, claims and failed transfers collide with reversals, voids
//! and corrections. Every command, reply and record must survive its encoding, on disk and in
//! memory.

use std::collections::BTreeSet;

use stampede_domain::invariants::violations;
use stampede_domain::payment::clerk_record::ClerkRecord;
use stampede_domain::payment::method::PaymentMethod;
use stampede_domain::recovery::{RecoveryCommand, RecoveryTerms};
use stampede_domain::refund::approval::ManualEntry;
use stampede_domain::refund::command::{PaidOut, RefundCommand, RefundStep};
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::payout::Channel;
use stampede_domain::refund::policy::RefundPolicy;
use stampede_domain::{
    Action, Caller, Command, Credential, FeatureLevel, LedgerView, MemoryLedger, Order, Outcome,
    Payment, PaymentDetails, PaymentReport, Refund, RefundReason, ReversalKind, ReversedAmount,
    Role, Rupiah, SettlementReference,
};
use stampede_storage::codec::Encoding;
use stampede_storage::{CommittedEntry, LedgerStore};

use super::books::assert_backfill_agrees;
use super::{assert_round_trip, store_and_check};
use crate::support::{
    Dice, Twin, correct_entry, entry, open_series, order_id, payment_name, place_order, price_of,
    raise_level, stamp_document,
};
use crate::transitions::{payment_never_changed, refund_only_settled};

const SEEDS: u64 = 600;
const SEEDS_ON_DISK: u64 = 6;
const ENTRIES: usize = 50;
/// Payment 2 is for order 2, of three stamps, and payment 3 is a second one for it.
const ORDER: u64 = 2;

fn pick<T: Clone>(dice: &mut Dice, choices: &[T]) -> T {
    choices[usize::try_from(dice.below(choices.len() as u64)).unwrap()].clone()
}

fn any_reference(
    dice: &mut Dice,
    ledger: &MemoryLedger,
    number: u64,
    is_known: bool,
) -> SettlementReference {
    let known = transfers(ledger, number);
    if is_known && !known.is_empty() {
        pick(dice, &known)
    } else {
        SettlementReference::new(&format!("t{}", dice.below(30))).unwrap()
    }
}

/// The references of the money that the buyer has got back.
fn transfers(ledger: &MemoryLedger, number: u64) -> Vec<SettlementReference> {
    let payment = ledger.peek::<Payment>(&payment_name(number));
    let refund = ledger.peek::<Refund>(&payment_name(number));
    let reversals =
        payment.iter().flat_map(|payment| &payment.reversals).map(|reversal| &reversal.reference);
    let settlements = refund
        .iter()
        .flat_map(|it| it.payout.parts.iter().map(|part| &part.settlement).chain(&it.settled));
    reversals.chain(settlements.map(|settlement| &settlement.reference)).cloned().collect()
}

/// Looks at the ledger, so that most steps name the attempt that is there.
fn any_step(dice: &mut Dice, ledger: &MemoryLedger, number: u64) -> RefundStep {
    let refund = ledger.peek::<Refund>(&payment_name(number));
    let (payout, due) = refund
        .map_or((Default::default(), Rupiah::from_idr(1)), |it| (it.payout.clone(), it.amount));
    let reference = any_reference(dice, ledger, number, false);
    let next_link = Channel::Link(payout.links + 1);
    let attempts = payout.attempts();
    let obstacle =
        pick(dice, &[Obstacle::LowBalance, Obstacle::WindowClosed, Obstacle::LinkFailed]);
    let (channel, amount, sends, known) =
        payout.attempt.map_or((Channel::Refund, due, 1, None), |it| {
            (it.channel, it.amount, it.sends, it.reference)
        });
    let paid = match channel {
        Channel::Refund => PaidOut::Refund(ReversedAmount::Part(amount)),
        Channel::Link(link) => PaidOut::Link(link, amount),
    };
    match dice.below(18) {
        0..5 => RefundStep::Start {
            number: attempts + 1,
            channel: pick(dice, &[Channel::Refund, next_link]),
            amount: due,
        },
        5 | 6 => RefundStep::Defer { attempts, obstacle },
        7 => RefundStep::Resend { number: attempts, sends },
        8 => RefundStep::Accept {
            number: attempts + pick(dice, &[0, 0, 2]),
            channel,
            amount,
            reference,
        },
        9 => RefundStep::Fail { number: attempts, sends, obstacle, reference: known },
        10..13 => RefundStep::RecordPayout {
            number: attempts,
            paid,
            reference: known.unwrap_or(reference),
        },
        13 => RefundStep::Claim { batch: reference },
        14 => RefundStep::Unclaim { batch: payout.claim.map_or(reference, |claim| claim.batch) },
        15 => pick(dice, &[RefundStep::Retry, RefundStep::Abandon { number: attempts }]),
        16 if dice.below(4) == 0 => RefundStep::OpenDispute { reference },
        _ => RefundStep::Approve(ManualEntry::Settlement { amount, reference }),
    }
}

fn any_command(dice: &mut Dice, ledger: &MemoryLedger) -> Command {
    let number = pick(dice, &[2, 2, 2, 3]);
    let payment = payment_name(number);
    let order = order_id(ORDER);
    let refund = ledger.peek::<Refund>(&payment_name(number));
    let reference = any_reference(dice, ledger, number, false);
    let some = Rupiah::from_idr(pick(dice, &[141, 4_000, 10_000, 15_000]));
    let due = refund.map_or(some, |refund| refund.amount);
    match dice.below(30) {
        0..2 => paid(number, pick(dice, &[0, 141, 12_000])),
        2..7 => {
            let amounts = [
                ReversedAmount::Part(some),
                ReversedAmount::Part(due),
                ReversedAmount::Total(some),
                ReversedAmount::Whole,
            ];
            let kind = pick(dice, &[ReversalKind::Refund, ReversalKind::Chargeback]);
            Command::new(Action::ReversePayment {
                payment,
                reference,
                kind,
                amount: pick(dice, &amounts),
            })
        }
        7..13 => RefundStep::FailTransfer { reference: any_reference(dice, ledger, number, true) }
            .into_command(payment),
        13..16 => Command::new(Action::SettleRefund { payment, amount: due, reference }),
        16 => {
            Action::VoidOrder { order, paid_by: None, is_seller_fault: pick(dice, &[false, true]) }
                .into()
        }
        17 if dice.below(2) == 0 => stamp_document(ORDER, pick(dice, &[0, 1, 2])),
        18 => {
            let settled = refund
                .and_then(|refund| refund.settled.as_ref())
                .map(|settlement| settlement.place);
            let records = refund.zip(ledger.peek::<Payment>(&payment));
            let duplicate =
                records.and_then(|(refund, payment)| refund.assumed_duplicates(payment).pop());
            let wrong = duplicate.map(|it| it.settlement.place).or(settled).or(ledger
                .peek::<Payment>(&payment)
                .map(|payment| payment.recorded)
                .filter(|_| number != ORDER));
            wrong.map_or(paid(number, 0), |entry| correct_entry(payment, entry))
        }
        19 => RecoveryCommand::RecordLostPayout {
            payment,
            amount: pick(dice, &[due, some]),
            reference,
        }
        .into(),
        _ => match any_step(dice, ledger, number) {
            step @ (RefundStep::Approve(_) | RefundStep::Claim { .. }) => step
                .into_command(payment)
                .given_by(Caller::new(Role::Clerk, "sari", Credential::ApiKey).unwrap()),
            step => step.into_command(payment),
        },
    }
}

fn paid(number: u64, fee: u64) -> Command {
    let details = PaymentDetails {
        fee: Rupiah::from_idr(fee),
        method: Some(PaymentMethod::Qris),
        ..PaymentDetails::default()
    };
    let amount = Rupiah::from_idr(price_of(ORDER) + fee);
    PaymentReport { name: payment_name(number), order: order_id(ORDER), amount, details }.into()
}

#[derive(Default)]
struct World {
    seed: u64,
    log: Vec<CommittedEntry>,
    twin: Twin,
    /// The kinds of step that took effect.
    seen: BTreeSet<String>,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut world = Self { seed, ..Self::default() };
        world.log.push(raise_level(0, FeatureLevel::LATEST));
        world.twin.apply(&world.log);
        let daily_cap = Rupiah::from_idr(200_000);
        let policy = RefundPolicy {
            version: 1,
            midtrans: true,
            xendit: true,
            payout_links: true,
            daily_cap,
            ..Default::default()
        };
        let recovery = [
            RecoveryCommand::Begin(RecoveryTerms::default()).into(),
            RecoveryCommand::Finish.into(),
        ];
        let opening = [
            open_series(0),
            open_series(1),
            Action::SetRefundPolicy(policy).into(),
            place_order(ORDER),
        ];
        let commands = opening.into_iter().chain([paid(ORDER, seed % 3 * 2_500)]);
        commands
            .chain(recovery.into_iter().filter(|_| seed.is_multiple_of(2)))
            .for_each(|command| world.execute(&command));
        world
    }

    fn execute(&mut self, command: &Command) {
        let index = self.log.len() as u64;
        let before = self.twin.ledger.clone();
        let seed = self.seed;
        // After the opening, each entry is five minutes later, so that attempts can be abandoned.
        self.log.push(entry(
            index,
            1_000 + index.saturating_sub(8) * 300_000,
            vec![command.clone()],
        ));
        let reply = self.twin.apply(&self.log[self.log.len() - 1..]).remove(0).remove(0);
        let ledger = &self.twin.ledger;
        assert_round_trip(command, &reply);
        assert_eq!(violations(ledger), [], "seed {seed}: after {command:?}");
        for refund in ledger.all::<Refund>() {
            assert_eq!(Refund::decode(&refund.encode()).as_ref(), Ok(refund), "seed {seed}");
        }
        for payment in ledger.all::<Payment>() {
            assert_eq!(Payment::decode(&payment.encode()).as_ref(), Ok(payment), "seed {seed}");
        }
        for payment in
            before.all::<Payment>().filter(|_| !matches!(reply.outcome, Outcome::EntryCorrected(_)))
        {
            let name = &payment.name;
            assert_eq!(
                payment_never_changed(Some(payment), ledger.peek::<Payment>(name)),
                Ok(()),
                "seed {seed}: {command:?}"
            );
            assert_eq!(
                refund_only_settled(before.peek::<Refund>(name), ledger.peek::<Refund>(name)),
                Ok(()),
                "seed {seed}: {command:?}"
            );
        }
        if let Action::Refund(command) = &command.action
            && let RefundCommand { step, read_index: None, .. } = &**command
            && !reply.replayed
            && !matches!(reply.outcome, Outcome::Refused(_))
        {
            self.seen.insert(
                format!("{step:?}").chars().take_while(char::is_ascii_alphabetic).collect(),
            );
        }
    }

    /// Once every transfer has come back, nothing is lost, and each buyer is owed what it lacks.
    fn fail_every_transfer(&mut self) {
        for number in [2, 3] {
            while let Some(reference) = transfers(&self.twin.ledger, number).pop() {
                self.execute(
                    &RefundStep::FailTransfer { reference: reference.clone() }
                        .into_command(payment_name(number)),
                );
                assert!(
                    !transfers(&self.twin.ledger, number).contains(&reference),
                    "seed {}",
                    self.seed
                );
            }
        }
        let Ok(totals) = self.twin.ledger.totals();
        let ledger = &self.twin.ledger;
        assert_eq!(
            [totals.refunded, totals.reversed, totals.lost],
            [Rupiah::ZERO; 3],
            "seed {}",
            self.seed
        );
        let order = ledger.peek::<Order>(&order_id(ORDER)).unwrap();
        let refund = ledger.peek::<Refund>(&payment_name(ORDER));
        let is_buyers_void = !order.is_issued() && order.revoked_stamps() < order.quantity.get();
        let is_buyers_void = is_buyers_void
            && refund.is_some_and(|refund| refund.reason != RefundReason::SellerFault);
        let held_max = if is_buyers_void { order.amount.as_idr() / 4 } else { 0 };
        assert!(totals.held.as_idr() <= held_max, "seed {}: {totals:?}", self.seed);
    }
}

#[tokio::test]
async fn every_rupiah_is_accounted_for_and_every_record_is_stored_whole() {
    let mut seen = BTreeSet::new();
    for seed in 0..SEEDS {
        let mut world = World::new(seed);
        let mut dice = Dice::new(seed);
        for _ in 0..ENTRIES {
            world.execute(&any_command(&mut dice, &world.twin.ledger));
        }
        world.fail_every_transfer();
        assert_backfill_agrees(&world.log);
        seen.append(&mut world.seen);
        if seed >= SEEDS_ON_DISK {
            continue;
        }
        let (_dir, ledger) = store_and_check(&world.log, seed).await;
        let Ok(record) = world.twin.ledger.get::<ClerkRecord>(&payment_name(ORDER));
        assert_eq!(ledger.view().get::<ClerkRecord>(&payment_name(ORDER)).unwrap(), record);
    }
    assert_eq!(seen.len(), 13, "a kind of step never took effect: {seen:?}");
}
