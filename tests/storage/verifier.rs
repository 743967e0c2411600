//! Verification on disk: parity with the in-memory checks, and state folders.

use std::collections::HashSet;
use std::fs;
use std::path::Path;

use stampede_domain::invariants::{Violation, violations};
use stampede_domain::{
    Change, DrillId, FeatureLevel, Gateway, LedgerTime, MemoryLedger, OrderState, Overlay, Rupiah,
    Series, StampNumber,
};
use stampede_storage::audit::ReplayError;
use stampede_storage::codec::{decode_audit_record, encode_audit_record};
use stampede_storage::digest::EncodedRecord;
use stampede_storage::limits::VERIFY_PAGE_BYTES;
use stampede_storage::offline::{Replayed, Verifier, VerifyError, violations_on_disk};
use stampede_storage::{AuditHash, CommittedEntry, StorageError, apply_entry, keys};

use crate::audit::in_the_database;
use crate::support::{
    Dice, Twin, entries, entry, new_ledger, open_ledger, order_id, payment_name, raise_level,
    random_command, series_code,
};

fn records(entries: &[CommittedEntry]) -> Vec<Vec<u8>> {
    let mut twin = Twin::default();
    let apply = |entry| {
        let Ok(applied) = apply_entry(&mut Overlay::new(&twin.ledger), &mut twin.meta, entry);
        applied.edits.into_iter().for_each(|edit| twin.ledger.absorb(edit.after));
        applied.audit.value
    };
    entries.iter().map(apply).collect()
}

fn check(verifier: &mut Verifier, records: &[Vec<u8>]) -> Result<Replayed, VerifyError> {
    records
        .iter()
        .skip(verifier.first_needed() as usize)
        .try_for_each(|record| verifier.feed(record).map(drop))?;
    verifier.check()
}

/// Runs a whole verification, and returns the index after which it resumed.
fn run(dir: &Path, records: &[Vec<u8>]) -> Result<Option<u64>, VerifyError> {
    let mut verifier = Verifier::resume(dir)?;
    let resumed_after = verifier.resumed_after();
    let result = check(&mut verifier, records);
    if result.is_ok() {
        assert_eq!(result, check(&mut Verifier::in_memory(), records));
        verifier.accept()?;
    } else {
        verifier.reject()?;
    }
    result.map(|_| resumed_after)
}

/// Changes one record, and links the later ones to it.
fn forged(records: &[Vec<u8>], at: usize) -> Vec<Vec<u8>> {
    let mut records = records.to_vec();
    for index in at..records.len() {
        let mut record = decode_audit_record(&records[index]).unwrap();
        record.previous = AuditHash::of(&records[index - 1]);
        record.ledger_time = if index == at { LedgerTime(7) } else { record.ledger_time };
        records[index] = encode_audit_record(&record);
    }
    records
}

fn forgery_at(index: u64) -> VerifyError {
    VerifyError::Record { index, cause: ReplayError::EntryDiffers { index, what: "time" } }
}

#[test]
fn replay_over_several_pages_matches_memory_and_names_the_forged_entry() {
    let dir = tempfile::tempdir().unwrap();
    let mut dice = Dice::new(1);
    let mut all = entries(1, 100);
    all.extend((100..140).map(|index| {
        entry(index, 2_000_000, (0..600).map(|_| random_command(&mut dice)).collect())
    }));
    let all = records(&all);
    assert!(all.concat().len() > 2 * VERIFY_PAGE_BYTES);
    let on_disk =
        |records: &[Vec<u8>]| check(&mut Verifier::temporary(dir.path()).unwrap(), records);
    assert_eq!(on_disk(&all).unwrap(), check(&mut Verifier::in_memory(), &all).unwrap());
    for at in [50, 139] {
        assert_eq!(on_disk(&forged(&all, at)), Err(forgery_at(at as u64)));
    }
    let unlinked = [&forged(&all[..51], 50), &all[51..]].concat();
    assert_eq!(on_disk(&unlinked), Err(forgery_at(50)), "the earlier fault is reported");
    // The last entry gets one more reply, which is empty.
    let mut damaged = all[..3].to_vec();
    damaged[2].extend([0x2a, 2, 0x12, 0]);
    let cause = ReplayError::Damaged(decode_audit_record(&damaged[2]).unwrap_err());
    for records in [damaged.clone(), [&damaged, &all[3..]].concat()] {
        assert_eq!(on_disk(&records), Err(VerifyError::Record { index: 2, cause: cause.clone() }));
    }
    assert_eq!(dir.path().read_dir().unwrap().count(), 0);
}

#[test]
fn replay_stops_at_a_level_that_it_lacks() {
    let dir = tempfile::tempdir().unwrap();
    let mut all = entries(5, 30);
    let level = FeatureLevel(FeatureLevel::LATEST.0 + 1);
    all[10] = raise_level(10, FeatureLevel::ONE);
    all[20] = raise_level(20, level);
    let cause = ReplayError::LevelUnsupported { index: 20, level };
    assert_eq!(run(dir.path(), &records(&all)), Err(VerifyError::Record { index: 20, cause }));
}

#[test]
fn state_folder_resumes_its_own_history_and_no_other() {
    let dir = tempfile::tempdir().unwrap();
    let all = records(&entries(2, 90));
    assert_eq!(run(dir.path(), &all[..30]), Ok(None));
    for other in [records(&entries(3, 90)), forged(&all, 10)] {
        assert_eq!(run(dir.path(), &other), Err(VerifyError::OtherHistory { index: 29 }));
    }
    assert_eq!(run(dir.path(), &all[..29]), Err(VerifyError::EndsEarly { index: 29 }));
    assert_eq!(
        Verifier::resume(dir.path()).unwrap().feed(&all[30]),
        Err(VerifyError::OtherHistory { index: 29 })
    );
    assert_eq!(run(dir.path(), &all[..30]), Ok(Some(29)));
    // This run is interrupted: it is neither accepted nor rejected.
    check(&mut Verifier::resume(dir.path()).unwrap(), &all[..60]).unwrap();
    assert_eq!(run(dir.path(), &all), Ok(Some(59)));
}

#[test]
fn failed_run_is_not_remembered_but_the_verified_head_is() {
    let dir = tempfile::tempdir().unwrap();
    let all = records(&entries(2, 90));
    run(dir.path(), &all[..30]).unwrap();
    for _ in 0..2 {
        assert_eq!(run(dir.path(), &forged(&all, 40)), Err(forgery_at(40)));
    }
    assert_eq!(
        run(dir.path(), &records(&entries(3, 90))),
        Err(VerifyError::OtherHistory { index: 29 })
    );
    assert_eq!(run(dir.path(), &all[..60]), Ok(None));
    // The forgery does not pass after a run that ended before it could be rejected either.
    let mut verifier = Verifier::resume(dir.path()).unwrap();
    assert_eq!(check(&mut verifier, &forged(&all, 70)), Err(forgery_at(70)));
    assert_eq!(verifier.accept(), Err(forgery_at(70)));
    assert_eq!(run(dir.path(), &forged(&all, 70)), Err(VerifyError::OtherHistory { index: 89 }));
}

#[test]
fn foreign_busy_or_damaged_folder_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let all = records(&entries(2, 30));
    fs::create_dir(dir.path().join("discarded")).unwrap();
    assert!(matches!(
        Verifier::resume(dir.path()),
        Err(VerifyError::Local(StorageError::Unusable(_)))
    ));
    assert!(
        dir.path().read_dir().unwrap().map(|entry| entry.unwrap().file_name()).eq(["discarded"])
    );
    let state = dir.path().join("state");
    let busy = Verifier::resume(&state).unwrap();
    assert!(matches!(Verifier::resume(&state), Err(VerifyError::Local(StorageError::Unusable(_)))));
    drop(busy);
    run(&state, &all).unwrap();
    in_the_database(&state.join("replay"), |database| {
        database.delete(keys::of::<Series>(&series_code(0))).unwrap()
    });
    assert!(matches!(run(&state, &all), Err(VerifyError::Local(StorageError::Corrupt { .. }))));
}

/// Writes the records into the database of an empty ledger, and checks the invariants on disk.
pub(crate) fn violations_once_stored(records: &[Change]) -> Vec<Violation> {
    let (dir, ledger) = new_ledger();
    drop(ledger);
    in_the_database(dir.path(), |database| {
        for record in records.iter().map(EncodedRecord::of) {
            database.put(record.key, record.value).unwrap();
        }
        database.flush().unwrap();
    });
    violations_on_disk(&open_ledger(dir.path()).unwrap().scan(), dir.path()).unwrap()
}

/// Removes or changes about a third of the records.
fn damage(dice: &mut Dice, mut record: Change) -> Option<Change> {
    let number = StampNumber::new(dice.below(4)).unwrap();
    match (&mut record, dice.below(12)) {
        (Change::Order(_) | Change::Payment(_) | Change::Refund(_) | Change::Policy(_), 0) => {
            return None;
        }
        (Change::Order(order), 1..4) => {
            if let OrderState::Issued { issue, .. } = &mut order.state {
                issue.first = number;
                issue.paid_by = payment_name(dice.below(160));
            }
        }
        (Change::Payment(payment), 1) => payment.order = order_id(dice.below(9)),
        (Change::Payment(payment), 2..4) => {
            payment.aliases = vec![payment_name(dice.below(9) * 50).payment_id]
        }
        (Change::Refund(refund), 1) => refund.amount = Rupiah::from_idr(1),
        // This name sorts after `midtrans`, but its key sorts before.
        (Change::Refund(refund), 2) => refund.payment.gateway = Gateway::new("midtrans-2").unwrap(),
        (Change::Stamping(stamping), 0..6) => stamping.number = number,
        _ => {}
    }
    Some(record)
}

#[test]
fn damaged_ledger_has_the_same_violations_on_disk_as_in_memory() {
    let mut kinds = HashSet::new();
    for seed in 0..8 {
        let mut dice = Dice::new(seed);
        let intact = Twin::of(&entries(seed, 200)).ledger.into_changes().into_iter();
        let in_ledger = |record| DrillId::new(seed % 2).into_iter().fold(record, Change::in_drill);
        let damaged: Vec<_> =
            intact.filter_map(|record| damage(&mut dice, record)).map(in_ledger).collect();
        let mut on_disk = violations_once_stored(&damaged);
        let mut in_memory = violations(&MemoryLedger::from_iter(damaged));
        on_disk.sort_by_cached_key(ToString::to_string);
        in_memory.sort_by_cached_key(ToString::to_string);
        assert_eq!(on_disk, in_memory, "seed {seed}");
        kinds.extend(on_disk.iter().map(std::mem::discriminant));
    }
    assert!(kinds.len() >= 12, "the damage breaks only {} kinds of invariant", kinds.len());
}
