//! Seeded histories of references and seals, against a model that reads every record.

use std::collections::BTreeMap;

use rand::seq::{IndexedRandom, IteratorRandom};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stampede_domain::invariants::{Tables, account_indexes_match_records, violations};
use stampede_domain::stamping::reference::DocumentRef;
use stampede_domain::stamping::seal::SealedFile;
use stampede_domain::stamping::{Seals, StampSource};
use stampede_domain::{
    Action, Command, DocumentDigest, FeatureLevel, LedgerTime, LedgerView, MemoryLedger, Order,
    Outcome, Place, Refusal, Reply, Stamping, apply,
};

use super::{of_account, of_order, seal};
use crate::properties::{play_in_batches, play_in_overlay, play_one_by_one};
use crate::support::*;
use crate::transitions::seals_only_grew;

/// Each name is a prefix of the next, as are some references.
const ACCOUNTS: [&str; 2] = ["ani", "ani.b"];
const REFERENCES: [&str; 8] = ["a", "a/", "a/b", "b", "c", "d", "e", "f"];
const COMMANDS: u64 = 160;

fn any_command(rng: &mut ChaCha8Rng, ledger: &MemoryLedger) -> Command {
    let order = rng.random_range(0..5_u8);
    let on = rng.random_range(0..3);
    let account = ACCOUNTS.choose(rng).unwrap();
    let reference = REFERENCES.choose(rng).unwrap();
    let id = format!("p{order}");
    // Most seals are of the oldest stamping, so that its list fills up.
    let stampings = || ledger.all::<Stamping>();
    let stamping = if rng.random_ratio(1, 4) {
        stampings().choose(rng)
    } else {
        stampings().min_by_key(|it| it.place)
    };
    match (rng.random_range(0..40), stamping) {
        (0..5, _) => place(order, ACCOUNTS[usize::from(order == 0)], "A24", 3),
        (5..10, _) if ledger.peek::<Order>(&order_id(order)).is_some() => {
            pay(&id, order, 3 * FACE_VALUE_IDR)
        }
        (10, _) if on == 0 => void(order),
        (10, _) => reverse(&id, "c1", part(FACE_VALUE_IDR)),
        (11..14, _) => stamp_document(order, on),
        (14..16, _) => stamp_from(account, on),
        (16..27, Some(it)) => {
            seal(it.number.get(), it.document.as_bytes()[0], rng.random_range(20..32))
        }
        (27, _) => seal(rng.random_range(0..16), on, 20),
        (28..35, _) => of_order(order, on, reference),
        _ => of_account(account, on, reference),
    }
}

const fn refused(place: Place, refusal: Refusal) -> Reply {
    Reply { place, replayed: false, outcome: Outcome::Refused(refusal) }
}

/// The reply to a request for a stamp by the words of the API, without any index or derived key.
fn expected_stamp(
    ledger: &MemoryLedger,
    place: Place,
    (source, digest, reference): (StampSource, DocumentDigest, Option<DocumentRef>),
) -> Reply {
    let account_of = |order| ledger.peek::<Order>(&order).map(|order| order.account.clone());
    let (order, account, unstamped) = match source {
        StampSource::Order(order) => (
            Some(order),
            account_of(order),
            Command::new(Action::StampDocument {
                source: StampSource::Order(order),
                document: document(99),
                reference: None,
            }),
        ),
        StampSource::Account(account) => {
            (None, Some(account.clone()), stamp_from(account.as_str(), 99))
        }
    };
    let own = || ledger.all::<Stamping>().filter(|it| account_of(it.order) == account);
    let is_of_order = |it: &&Stamping| order.is_none_or(|order| it.order == order);
    let earlier = match reference {
        Some(_) => own().find(|it| it.reference == reference),
        None => {
            own().filter(|it| it.document == digest).filter(is_of_order).min_by_key(|it| it.place)
        }
    };
    let reused = |field| refused(place, Refusal::DocumentRefReused { field });
    match earlier {
        Some(it) if it.document != digest => reused("document_sha256"),
        Some(it) if !is_of_order(&it) => reused("order_id"),
        Some(&Stamping { order: holder, series, number, place, .. }) => {
            let of_account = Outcome::StampedFromAccount { order: holder, series, number };
            Reply {
                place,
                replayed: true,
                outcome: order.map_or(of_account, |_| Outcome::DocumentStamped { series, number }),
            }
        }
        // A new request gets what one for a new document gets, which `accounts.rs` has a model of.
        None => {
            apply(ledger, FeatureLevel::LATEST, place, LedgerTime(1), &unstamped).unwrap().reply
        }
    }
}

/// The files of each stamp, and where each was recorded.
type SealModel = BTreeMap<u64, Vec<(DocumentDigest, Place)>>;

fn expected_seal(
    ledger: &MemoryLedger,
    place: Place,
    sealed: SealedFile,
    model: &mut SealModel,
) -> Reply {
    if !ledger
        .all::<Stamping>()
        .any(|it| (it.number, it.document) == (sealed.number, sealed.document))
    {
        return refused(place, Refusal::StampNotOnDocument);
    }
    let files = model.entry(sealed.number.get()).or_default();
    if files.len() < 8 && files.iter().all(|(file, _)| *file != sealed.file) {
        files.push((sealed.file, place));
    }
    (1..).zip(files).find(|(_, (file, _))| *file == sealed.file).map_or(
        refused(place, Refusal::SealsFull),
        |(count, (_, first))| Reply {
            place: *first,
            replayed: *first != place,
            outcome: Outcome::SealRecorded { count },
        },
    )
}

fn expected(
    ledger: &MemoryLedger,
    place: Place,
    command: &Command,
    seals: &mut SealModel,
) -> Option<Reply> {
    let request = match command.action.clone() {
        Action::StampDocument { source, document, reference } => (source, document, reference),
        Action::RecordSeal(sealed) => return Some(expected_seal(ledger, place, sealed, seals)),
        _ => return None,
    };
    Some(expected_stamp(ledger, place, request))
}

/// Names a reply for the count of what the histories reach.
fn kind_of(command: &Command, reply: &Reply) -> String {
    let outcome = format!("{:?}", reply.outcome);
    let name = if matches!(reply.outcome, Outcome::Refused(_)) {
        &outcome
    } else {
        outcome.split(' ').next().unwrap()
    };
    format!("{name}, replayed: {}, level: {}", reply.replayed, command.level())
}

fn checked_history(seed: u64, seen: &mut BTreeMap<String, u32>) -> Vec<(u64, Command)> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut entries = vec![(1, open("A24", 0, 99))];
    let mut ledger = play_one_by_one(&entries).0;
    let mut seals = SealModel::new();
    let mut answered = Vec::new();
    for log_index in 2..=COMMANDS {
        let command = any_command(&mut rng, &ledger);
        let before = ledger.clone();
        let reply = execute(&mut ledger, log_index, 1, &command);
        if let Some(expected) = expected(&before, first_of(log_index), &command, &mut seals) {
            assert_eq!(reply, expected, "seed {seed}: {command:?}");
            let is_refused = matches!(reply.outcome, Outcome::Refused(_));
            assert_eq!(before == ledger, reply.replayed || is_refused, "seed {seed}: {command:?}");
            *seen.entry(kind_of(&command, &reply)).or_default() += 1;
            answered.extend((!is_refused).then(|| (command.clone(), reply)));
        }
        assert_eq!(violations(&ledger), [], "seed {seed}: {command:?}");
        for earlier in before.rows::<Seals>().map(Result::unwrap) {
            let Ok(later) = ledger.get::<Seals>(&(earlier.series, earlier.number));
            assert_eq!(seals_only_grew(Some(&earlier), later.as_ref()), Ok(()), "seed {seed}");
        }
        entries.push((1, command));
    }
    for (command, reply) in answered {
        assert_eq!(
            execute(&mut ledger, 999, 1, &command),
            Reply { replayed: true, ..reply },
            "seed {seed}: {command:?}"
        );
    }
    entries
}

#[test]
fn replies_match_the_model_alone_in_batches_and_when_repeated() {
    let mut seen = BTreeMap::new();
    for seed in 0..60 {
        let entries = checked_history(seed, &mut seen);
        let whole = play_one_by_one(&entries);
        for sizes in [&[7, 1, 20][..], &[50], &[200]] {
            assert_eq!(play_in_batches(&entries, sizes), whole, "seed {seed}");
        }
        let (earlier, later) = entries.split_at(50);
        let (base, _) = play_one_by_one(earlier);
        let overlay = play_in_overlay(&base, 51, later);
        assert_eq!(
            account_indexes_match_records(&whole.0, &overlay),
            Ok(Vec::new()),
            "seed {seed}"
        );
        for stamping in whole.0.all::<Stamping>() {
            let Stamping { series, number, .. } = *stamping;
            assert_eq!(overlay.stamping_with(series, number), Ok(Some(*stamping)), "seed {seed}");
            assert_eq!(
                overlay.get::<Seals>(&(series, number)),
                whole.0.get::<Seals>(&(series, number)),
                "seed {seed}"
            );
        }
    }
    // A stamp is from an order or an account, with or without a reference, and new or repeated.
    let often = |part: &str| {
        seen.iter().filter(|(kind, count)| kind.contains(part) && **count >= 30).count()
    };
    let kinds = ["Stamped", "SealRecorded", "DocumentRefReused", "SealsFull", "StampNotOnDocument"]
        .map(often);
    assert_eq!(kinds, [8, 2, 2, 1, 1], "{seen:#?}");
}
