//! Drill ledgers on disk, beside the real one.

use std::ops::ControlFlow;

use stampede_domain::{
    Action, Change, Command, DrillId, FeatureLevel, LedgerTime, LedgerView, MemoryLedger,
};
use stampede_storage::{CommittedEntry, LedgerStore, RocksLedger};

use crate::support::{
    Dice, Twin, assert_sound, entries, entry, new_ledger, open_ledger, open_series, place_order,
    raise_level, random_command,
};

/// The ids at both ends of the key range, and two neighbours.
fn drills() -> [DrillId; 3] {
    [1, 2, u64::MAX].map(|id| DrillId::new(id).unwrap())
}

fn contents(ledger: &RocksLedger) -> MemoryLedger {
    let mut all = Vec::new();
    for drill in drills().map(Some).into_iter().chain([None]) {
        let scan = ledger.scan().of_ledger(drill);
        let mut keep = |record: Change| all.push(drill.into_iter().fold(record, Change::in_drill));
        keep(Change::Totals(Box::new(scan.totals().unwrap())));
        scan.visit(|record| {
            keep(record);
            ControlFlow::Continue(())
        })
        .unwrap();
    }
    all.into_iter().collect()
}

/// Entries 0 to 4, which open the same series in every ledger.
fn opening() -> Vec<CommittedEntry> {
    let open = drills()
        .into_iter()
        .flat_map(|drill| [0, 1].map(|series| open_series(series).in_drill(Some(drill))));
    let mut all = entries(0, 3);
    all.extend([raise_level(3, FeatureLevel::ONE), entry(4, 1, open.collect())]);
    all
}

#[tokio::test]
async fn disk_and_memory_agree_on_every_ledger_across_restarts() {
    let (dir, mut ledger) = new_ledger();
    let mut twin = Twin::default();
    let mut dice = Dice::new(3);
    let mut group = opening();
    for log_index in 5..=400 {
        let mut command =
            || random_command(&mut dice).in_drill(drills().get(dice.below(4) as usize).copied());
        group.push(entry(
            log_index,
            1_000_000 + log_index * 60,
            (0..10).map(|_| command()).collect(),
        ));
        if log_index % 4 > 0 {
            continue;
        }
        let expected = twin.apply(&group);
        assert_eq!(
            ledger.apply(std::mem::take(&mut group)).await.unwrap(),
            expected,
            "up to entry {log_index}"
        );
        if log_index % 100 == 0 {
            drop(ledger);
            ledger = open_ledger(dir.path()).unwrap();
            assert_eq!(
                (ledger.meta(), contents(&ledger)),
                (twin.meta.clone(), twin.ledger.clone())
            );
            assert_sound(&ledger);
        }
    }
    for (drill, expected) in twin.ledger.all_drills() {
        let view = ledger.view().of_ledger(Some(drill));
        assert!(view.totals().unwrap().orders_issued > 5, "{:?}", view.totals());
        assert_eq!(view.refunds_due(None, 999).ok(), expected.refunds_due(None, 999).ok());
        assert_eq!(
            view.expiring(LedgerTime(u64::MAX), 999).ok(),
            expected.expiring(LedgerTime(u64::MAX), 999).ok()
        );
    }
}

#[tokio::test]
async fn only_drills_with_overdue_orders_are_named_for_expiry() {
    let (_dir, ledger) = new_ledger();
    let [first, _, last] = drills();
    let place = |drill, order| place_order(order).in_drill(Some(drill));
    let mut all = opening();
    all.extend([
        entry(5, 1_000_000, vec![place(last, 1), place(last, 2)]),
        entry(6, 9_000_000, vec![place(first, 1)]),
    ]);
    ledger.apply(all).await.unwrap();
    assert_eq!(ledger.drills_with_expired(LedgerTime(1_000_000)).await.unwrap(), []);
    assert_eq!(ledger.drills_with_expired(LedgerTime(9_000_000)).await.unwrap(), [last]);
    assert!(!ledger.has_expired(LedgerTime(99_000_000)).await.unwrap());
    let expire = Command::new(Action::ExpireOrders { limit: 9 }).in_drill(Some(last));
    ledger.apply(vec![entry(7, 9_000_000, vec![expire])]).await.unwrap();
    assert_eq!(ledger.drills_with_expired(LedgerTime(99_000_000)).await.unwrap(), [first]);
}
