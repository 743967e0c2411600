//! Seeded histories in which fees, aliases, reversals and corrections collide with everything else.

use std::collections::BTreeMap;

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stampede_domain::invariants::violations;
use stampede_domain::{
    Command, LedgerView, MemoryLedger, Order, Outcome, Payment, PaymentOutcome, Refund,
    ReversedAmount, Rupiah, Undone,
};

use crate::properties::{play_in_batches, play_one_by_one};
use crate::support::*;
use crate::transitions::{order_transition_is_valid, payment_never_changed, refund_only_settled};

const HISTORIES: u64 = 400;
const COMMANDS: u64 = 60;

/// Looks at the ledger, so that most settlements and corrections name what is there.
pub(crate) fn any_command(rng: &mut ChaCha8Rng, ledger: &MemoryLedger) -> Command {
    let order = rng.random_range(1..=3);
    let id = format!("p{}", order + 3 * rng.random_range(0..2));
    let amount = Rupiah::from_idr(*[141, 4_000, 10_000, 15_000].choose(rng).unwrap());
    let refund = ledger.peek::<Refund>(&payment_name(&id));
    match rng.random_range(0..20) {
        0..3 => place(order, "ani", "A24", order.into()),
        3..8 => {
            let fee = *[0, 141, 12_000].choose(rng).unwrap();
            let ids = *[&[][..], &[], &["a"], &["p1"], &["!a"]].choose(rng).unwrap();
            let short = u64::from(rng.random_ratio(1, 6));
            with_details(pay(&id, order, u64::from(order) * FACE_VALUE_IDR + fee - short), fee, ids)
        }
        8..12 => {
            let amounts = [
                ReversedAmount::Part(amount),
                ReversedAmount::Part(amount),
                ReversedAmount::Total(amount),
                ReversedAmount::Whole,
            ];
            reverse(
                [&id, &id, "a"].choose(rng).unwrap(),
                ["r1", "r2", "c1", "c2"].choose(rng).unwrap(),
                *amounts.choose(rng).unwrap(),
            )
        }
        12..14 => {
            let settled = refund
                .and_then(|refund| refund.settled.as_ref())
                .map(|settlement| settlement.place);
            correct(
                &id,
                settled
                    .or(ledger.peek::<Payment>(&payment_name(&id)).map(|payment| payment.recorded))
                    .map_or(1, |at| at.log_index),
            )
        }
        14..16 => settle(&id, refund.map_or(1, |refund| refund.amount.as_idr()), "t"),
        16 => void(order),
        17 => void_for_seller(order),
        _ => stamp_document(order, rng.random_range(0..3)),
    }
}

/// Returns the entries of one seed, having checked the ledger after each.
fn checked_history(seed: u64, seen: &mut BTreeMap<&'static str, u64>) -> Vec<(u64, Command)> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut ledger = MemoryLedger::default();
    let mut entries = Vec::new();
    for log_index in 1..=COMMANDS {
        let command =
            if log_index == 1 { open("A24", 0, 9) } else { any_command(&mut rng, &ledger) };
        let before = ledger.clone();
        let reply = execute(&mut ledger, log_index, 1, &command);
        assert_eq!(violations(&ledger), [], "seed {seed}: {command:?}");
        for order in before.all::<Order>() {
            assert_eq!(
                order_transition_is_valid(Some(order), ledger.peek::<Order>(&order.id)),
                Ok(()),
                "seed {seed}"
            );
        }
        let corrected = if let Outcome::EntryCorrected(correction) = &reply.outcome {
            Some(&correction.payment)
        } else {
            None
        };
        for payment in before.all::<Payment>().filter(|payment| Some(&payment.name) != corrected) {
            assert_eq!(
                payment_never_changed(Some(payment), ledger.peek::<Payment>(&payment.name)),
                Ok(()),
                "seed {seed}"
            );
            assert_eq!(
                refund_only_settled(
                    before.peek::<Refund>(&payment.name),
                    ledger.peek::<Refund>(&payment.name)
                ),
                Ok(()),
                "seed {seed}"
            );
        }
        if !matches!(reply.outcome, Outcome::Refused(_)) {
            let mut retried = ledger.clone();
            let again = execute(&mut retried, 1_000, 1, &command);
            assert_eq!(
                (again.replayed, again.place, &again.outcome),
                (true, reply.place, &reply.outcome),
                "seed {seed}: {command:?}"
            );
            assert!(retried == ledger, "seed {seed}: a retry of {command:?} changed the ledger");
        }
        *seen.entry(kind_of(&reply.outcome)).or_default() += u64::from(!reply.replayed);
        entries.push((1, command));
    }
    let Ok(due) = ledger.refunds_due(None, usize::MAX);
    assert_eq!(
        due.len(),
        ledger.all::<Refund>().filter(|refund| refund.settled.is_none()).count(),
        "seed {seed}"
    );
    entries
}

fn kind_of(outcome: &Outcome) -> &'static str {
    match outcome {
        Outcome::PaymentReversed(it) if it.reversal.settles_refund => "settles a refund",
        Outcome::PaymentReversed(it) if it.reversal.refund_part > Rupiah::ZERO => {
            "pays part of a refund"
        }
        Outcome::PaymentReversed(it) if it.reversal.voids_order => "voids an order",
        Outcome::PaymentReversed(it) if it.reversal.stamps_voided > 0 => "voids some stamps",
        Outcome::PaymentReversed(it) if it.reversal.loss > Rupiah::ZERO => "is a loss",
        Outcome::EntryCorrected(it) if !matches!(it.undone, Undone::Payment(_)) => {
            "corrects a settlement"
        }
        Outcome::EntryCorrected(it) if it.loss > Rupiah::ZERO => "corrects used stamps",
        Outcome::EntryCorrected(it)
            if matches!(it.undone, Undone::Payment(PaymentOutcome::Applied(_))) =>
        {
            "corrects an issue"
        }
        Outcome::EntryCorrected(_) => "corrects a refund due",
        _ => "other",
    }
}

#[test]
fn invariants_hold_retries_replay_and_batches_agree() {
    let mut seen = BTreeMap::new();
    for seed in 0..HISTORIES {
        let entries = checked_history(seed, &mut seen);
        assert_eq!(
            play_in_batches(&entries, &[7, 1, 20]),
            play_one_by_one(&entries),
            "seed {seed}"
        );
    }
    assert!(seen.len() == 10 && seen.values().all(|count| *count >= 10), "{seen:?}");
}
