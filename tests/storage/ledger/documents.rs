//! References and seals on disk: records, indexes and digest against the in-memory ledger.

use std::collections::BTreeSet;

use stampede_domain::invariants::{
    Tables as _, Violation, account_indexes_match_records, violations,
};
use stampede_domain::stamping::reference::DocumentRef;
use stampede_domain::stamping::seal::SealedFile;
use stampede_domain::stamping::{Seals, StampSource};
use stampede_domain::{
    AccountId, Action, Change, Command, DrillId, FeatureLevel, LedgerView, MemoryLedger,
    StampNumber, Stamping,
};
use stampede_storage::offline::violations_on_disk;
use stampede_storage::{CommittedEntry, LedgerStore};

use super::{contents, real_records};
use crate::support::{
    Dice, Twin, assert_sound, document, entry, new_ledger, open_ledger, open_series, order_id,
    place_order, price_of, raise_level, record_payment, series_code, stamp_document,
};
use crate::verifier::violations_once_stored;

const ORDERS: u64 = 20;

/// Some references are a prefix of others.
fn random_reference(dice: &mut Dice, count: u64) -> DocumentRef {
    DocumentRef::new(&format!("r{}", dice.below(count))).unwrap()
}

pub(super) fn random_stamp(dice: &mut Dice, order: u64) -> Command {
    let of_account =
        (dice.below(3) == 0).then(|| StampSource::Account(AccountId::new("portal-1").unwrap()));
    let source = of_account.unwrap_or(StampSource::Order(order_id(order)));
    Action::StampDocument {
        source,
        document: document(dice.below(2)),
        reference: Some(random_reference(dice, 60)),
    }
    .into()
}

/// Seals a stamping of `ledger`, or tries a serial that the same entry may have used.
pub(super) fn random_seal(dice: &mut Dice, ledger: &MemoryLedger) -> Command {
    let known = match dice.below(40) {
        // The oldest gets many, so that its list fills up.
        30.. => ledger.all::<Stamping>().min_by_key(|stamping| stamping.place),
        nth => ledger.all::<Stamping>().nth(usize::try_from(nth).unwrap()),
    };
    let guessed =
        (series_code(0), StampNumber::new(dice.below(40)).unwrap(), document(dice.below(2)));
    let (series, number, on) = known.map_or(guessed, |it| (it.series, it.number, it.document));
    Action::RecordSeal(SealedFile {
        series,
        number,
        document: on,
        file: document(20 + dice.below(10)),
    })
    .into()
}

/// Every command runs in the real ledger and then in a drill's, whose keys have a prefix.
fn history(seed: u64) -> Vec<CommittedEntry> {
    let in_both = |commands: Vec<Command>| {
        commands.into_iter().flat_map(|it| [it.clone(), it.in_drill(DrillId::new(1))]).collect()
    };
    let mut log = vec![
        raise_level(0, FeatureLevel::LATEST),
        entry(1, 1, in_both(vec![open_series(0), open_series(1)])),
    ];
    let mut twin = Twin::of(&log);
    let mut dice = Dice::new(seed);
    for index in 2..80 {
        let command = |_| match (dice.below(ORDERS), dice.below(10)) {
            (order, 0) => vec![place_order(order), record_payment(order, order, price_of(order))],
            (order, 1) => vec![stamp_document(order, dice.below(3))],
            (order, 2..5) => vec![random_stamp(&mut dice, order); 1 + usize::from(order % 2 == 0)],
            _ => vec![random_seal(&mut dice, &twin.ledger)],
        };
        log.push(entry(index, 1, in_both((0..8).flat_map(command).collect())));
        twin.apply(&log[log.len() - 1..]);
    }
    log
}

#[tokio::test]
async fn references_and_seals_leave_records_indexes_and_digest_in_step() {
    for seed in 0..3 {
        let (dir, mut ledger) = new_ledger();
        let mut twin = Twin::default();
        for (nth, group) in history(seed).chunks(5).enumerate() {
            assert_eq!(
                ledger.apply(group.to_vec()).await.unwrap(),
                twin.apply(group),
                "seed {seed}"
            );
            if nth == 8 {
                drop(ledger);
                ledger = open_ledger(dir.path()).unwrap();
            }
            assert_eq!(ledger.meta(), twin.meta, "seed {seed}");
            assert_eq!(
                account_indexes_match_records(&twin.ledger, &ledger.view()),
                Ok(Vec::new()),
                "seed {seed}"
            );
        }
        assert_eq!(contents(&ledger), real_records(&twin).collect::<MemoryLedger>(), "seed {seed}");
        assert_sound(&ledger);
        assert_eq!(violations_on_disk(&ledger.scan(), dir.path()).unwrap(), []);
        let view = ledger.view();
        for stamping @ &Stamping { series, number, .. } in twin.ledger.all::<Stamping>() {
            let Ok(seals) = twin.ledger.get::<Seals>(&(series, number));
            assert_eq!(
                (view.stamping_with(series, number), view.get::<Seals>(&(series, number))),
                (Ok(Some(*stamping)), Ok(seals))
            );
        }
        let documents: BTreeSet<_> =
            twin.ledger.all::<Stamping>().map(|it| (it.order, it.document)).collect();
        assert!(
            documents.len() < twin.ledger.all::<Stamping>().count(),
            "no order has two stamps on one document"
        );
        assert!(
            twin.ledger.rows::<Seals>().flatten().any(|seals| seals.files.len() == 8),
            "no list of seals is full"
        );
    }
}

#[test]
fn damaged_references_and_seals_have_the_same_violations_on_disk_as_in_memory() {
    let mut dice = Dice::new(0);
    let intact = Twin::of(&history(0));
    let damage = |mut record| {
        match (&mut record, dice.below(6)) {
            (Change::Stamping(_), 0) => return None,
            (Change::Stamping(stamping), 1..4) => {
                stamping.reference = Some(random_reference(&mut dice, 12))
            }
            (Change::Seals(seals), 0) => seals.files.push(seals.files[0]),
            (Change::Seals(seals), 1) => seals.files.reverse(),
            _ => {}
        }
        Some(record)
    };
    let damaged: Vec<_> = real_records(&intact).filter_map(damage).collect();
    let on_disk = violations_once_stored(&damaged);
    // A stamping that took the key of another leaves a stale entry in the in-memory index.
    let records = MemoryLedger::from_iter(damaged).into_changes();
    assert_eq!(on_disk, violations(&MemoryLedger::from_iter(records)));
    let conflict = |violation: &Violation| match *violation {
        Violation::SealsWrong { conflict, .. } | Violation::StampMisplaced { conflict, .. } => {
            Some(conflict)
        }
        _ => None,
    };
    let conflicts: BTreeSet<_> = on_disk.iter().filter_map(conflict).collect();
    for words in ["reference of an earlier stamp", "no stamping", "one file twice", "out of order"]
    {
        assert!(
            conflicts.iter().any(|conflict| conflict.contains(words)),
            "no `{words}` in {conflicts:?}"
        );
    }
}
