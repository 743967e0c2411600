//! Stampings from an account: tables, and seeded histories against a model that reads every record.

use std::collections::BTreeMap;

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stampede_domain::invariants::{account_indexes_match_records, violations};
use stampede_domain::stamping::StampSource;
use stampede_domain::{
    AccountId, Action, Command, DocumentDigest, FeatureLevel, MemoryLedger, Order, OrderState,
    Outcome, Payment, Place, Refusal, Reply, Role, Stamping,
};

use crate::properties::{play_in_batches, play_in_overlay, play_one_by_one};
use crate::support::*;
use crate::tables::Expect::AnswerOf;
use crate::tables::{applied, opened, placed, play, refused, stamped, taken, voided};

#[test]
fn stamps_are_used_in_the_order_of_their_issue() {
    play(vec![
        (1, open("A24", 100, 20), opened()),
        (1, stamp_from("ani", 1), refused(Refusal::BalanceExhausted)),
        (1, place(1, "ani", "A24", 1), placed(10_000, 1_001)),
        (1, place(2, "ani", "A24", 2), placed(20_000, 1_001)),
        (1, place(3, "ani.b", "A24", 1), placed(10_000, 1_001)),
        (1, place(4, "ani", "A24", 1), placed(10_000, 1_001)),
        (1, pay("p3", 3, 10_000), applied(100, 1)),
        // Neither reserved stamps count, nor those of another account.
        (1, stamp_from("ani", 1), refused(Refusal::BalanceExhausted)),
        (1, pay("p4", 4, 10_000), applied(101, 1)),
        (1, pay("p2", 2, 20_000), applied(102, 2)),
        (1, pay("p1", 1, 10_000), applied(104, 1)),
        (1, void(4), voided(7_500)),
        (1, stamp_from("ani", 1), taken(2, 102)),
        (1, void(2), refused(Refusal::OrderStamped)),
        (1, stamp_document(2, 2), stamped(103)),
        (1, stamp_from("ani", 3), taken(1, 104)),
        (1, stamp_from("ani", 4), refused(Refusal::BalanceExhausted)),
        (1, stamp_from("ani", 1), AnswerOf(13)),
        (1, stamp_from("ani.b", 1), taken(3, 100)),
    ]);
}

#[test]
fn document_keeps_its_first_stamp_whichever_command_asks() {
    let commands = [
        open("A24", 100, 20),
        place(1, "ani", "A24", 3),
        place(2, "ani", "A24", 3),
        pay("p1", 1, 30_000),
        pay("p2", 2, 30_000),
        stamp_document(2, 7),
        stamp_document(1, 7),
        stamp_from("ani", 7),
        stamp_from("ani", 8),
        stamp_document(1, 8),
    ];
    let (ledger, replies) = play_one_by_one(&commands.map(|command| (1, command)));
    assert_eq!(replies[7], replay_of(6, stamped_from(2, 103)));
    assert_eq!(
        replies[9],
        replay_of(9, Outcome::DocumentStamped { series: series_code("A24"), number: stamp(101) })
    );
    assert_eq!(ledger.all::<Stamping>().count(), 3);
}

#[test]
fn only_its_own_portal_stamps_from_an_account_and_only_at_level_one() {
    let ledger = play(vec![
        (1, open("A24", 100, 20), opened()),
        (1, place(1, "shop.ani", "A24", 2), placed(20_000, 1_001)),
        (1, pay("p1", 1, 20_000), applied(100, 2)),
        (1, by(Role::Clerk, "shop", stamp_from("shop.ani", 1)), refused(Refusal::NotPermitted)),
        (1, by(Role::Portal, "shop", stamp_from("shop.ani", 1)), taken(1, 100)),
        (1, by(Role::Portal, "rival", stamp_from("shop.ani", 1)), refused(Refusal::NotPermitted)),
    ]);
    assert_level_too_low(&ledger, FeatureLevel::BASE, &stamp_from("shop.ani", 2));
}

/// Each name is a prefix of the next.
const ACCOUNTS: [&str; 2] = ["ani", "ani.b"];

fn any_command(rng: &mut ChaCha8Rng, ledger: &MemoryLedger) -> Command {
    let order = rng.random_range(0..12_u8);
    let id = format!("p{order}");
    let stamps = u32::from(order % 3 + 1);
    match rng.random_range(0..20) {
        0..4 => place(
            order,
            ACCOUNTS[usize::from(order % 4 == 0)],
            ["A24", "B24"][usize::from(order % 2)],
            stamps,
        ),
        4..9 if ledger.peek::<Order>(&order_id(order)).is_some() => {
            pay(&id, order, u64::from(stamps) * FACE_VALUE_IDR)
        }
        9 => void(order),
        10 => reverse(&id, ["r1", "c1"].choose(rng).unwrap(), part(FACE_VALUE_IDR)),
        11 => correct(
            &id,
            ledger
                .peek::<Payment>(&payment_name(&id))
                .map_or(1, |payment| payment.recorded.log_index),
        ),
        12..15 => stamp_document(order, rng.random_range(0..12)),
        _ => stamp_from(ACCOUNTS.choose(rng).unwrap(), rng.random_range(0..12)),
    }
}

/// The reply by the words of the API, without any index.
fn expected(
    ledger: &MemoryLedger,
    place: Place,
    account: &AccountId,
    document: DocumentDigest,
) -> Reply {
    let own = ledger.all::<Stamping>().filter(|it| {
        it.document == document && ledger.peek::<Order>(&it.order).unwrap().account == *account
    });
    if let Some(first) = own.min_by_key(|stamping| stamping.place) {
        let outcome = Outcome::StampedFromAccount {
            order: first.order,
            series: first.series,
            number: first.number,
        };
        return Reply { place: first.place, replayed: true, outcome };
    }
    let next_stamps =
        ledger.all::<Order>().filter(|order| order.account == *account).filter_map(|order| {
            let OrderState::Issued { issue, stamped } = &order.state else { return None };
            let number = stamp(issue.first.get() + u64::from(*stamped));
            let outcome =
                Outcome::StampedFromAccount { order: order.id, series: order.series, number };
            (*stamped < order.quantity.get() && order.voided_at(number).is_none())
                .then_some((issue.place, outcome))
        });
    let oldest = next_stamps.min_by_key(|(issued, _)| *issued);
    Reply {
        place,
        replayed: false,
        outcome: oldest.map_or(Outcome::Refused(Refusal::BalanceExhausted), |(_, outcome)| outcome),
    }
}

fn checked_history(seed: u64, seen: &mut BTreeMap<(bool, bool), u32>) -> Vec<(u64, Command)> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut entries = vec![(1, open("A24", 0, 99)), (1, open("B24", 0, 99))];
    let (mut ledger, _) = play_one_by_one(&entries);
    for log_index in 3..120 {
        let command = any_command(&mut rng, &ledger);
        let before = ledger.clone();
        let reply = execute(&mut ledger, log_index, 1, &command);
        if let Action::StampDocument { source: StampSource::Account(account), document, .. } =
            &command.action
        {
            assert_eq!(
                reply,
                expected(&before, first_of(log_index), account, *document),
                "seed {seed}"
            );
            *seen
                .entry((reply.replayed, matches!(reply.outcome, Outcome::Refused(_))))
                .or_default() += 1;
        }
        assert_eq!(violations(&ledger), [], "seed {seed}: {command:?}");
        entries.push((1, command));
    }
    entries
}

#[test]
fn replies_match_the_model_alone_and_in_batches() {
    let mut seen = BTreeMap::new();
    for seed in 0..100 {
        let entries = checked_history(seed, &mut seen);
        for sizes in [&[7, 1, 20][..], &[40], &[200]] {
            assert_eq!(play_in_batches(&entries, sizes), play_one_by_one(&entries), "seed {seed}");
        }
        let (earlier, later) = entries.split_at(60);
        let (base, _) = play_one_by_one(earlier);
        let overlay = play_in_overlay(&base, 61, later);
        assert_eq!(
            account_indexes_match_records(&play_one_by_one(&entries).0, &overlay),
            Ok(Vec::new()),
            "seed {seed}"
        );
    }
    assert!(
        seen.len() == 3 && seen.values().all(|count| *count > 300),
        "stamps, replays and refusals: {seen:?}"
    );
}
