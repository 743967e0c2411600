//! The books: closed days, the movements behind each figure, and the backfill after an upgrade.

use std::ops::Range;
use std::path::Path;

use stampede_domain::books::{Backfill, Books, Movement, MovementKind, Sums, match_totals};
use stampede_domain::refund::command::{PaidOut, RefundStep};
use stampede_domain::refund::policy::start_of_day;
use stampede_domain::{
    Action, Command, Executed, FeatureLevel, LedgerTime, MemoryLedger, Place, ReversalKind,
    ReversedAmount, Rupiah, apply, clamp_time,
};
use stampede_storage::keys::Table;
use stampede_storage::ledger::MovementQuery;
use stampede_storage::{CommandBatch, CommittedEntry, EntryBody, LedgerStore, RocksView};

use crate::support::{
    Twin, correct_entry, entries, entry, new_ledger, open_database, open_ledger, open_series,
    payment_name, place_order, raise_level, record_payment, reference, series_code, settle_refund,
    stamp_document, void_order,
};

/// 2024-09-02.
const FIRST_DAY: u64 = 19_968;

/// Checks in memory that the backfill finds exactly the measured movements of a log at the latest
/// level, and that all movements add up to the totals.
pub(super) fn assert_backfill_agrees(log: &[CommittedEntry]) {
    let mut ledger = MemoryLedger::default();
    let mut sums = Sums::new();
    let mut history = Vec::new();
    for entry in log {
        let EntryBody::Commands(batch) = &entry.body else { continue };
        let Ok((now, clock)) = clamp_time(&ledger, batch.proposed_at);
        clock.into_iter().for_each(|change| ledger.absorb(change));
        for (offset, command) in (0..).zip(&batch.commands) {
            let place = Place { log_index: entry.position.index, offset };
            let Ok(decision) = apply(&ledger, FeatureLevel::LATEST, place, now, command);
            if let Some(executed) = Executed::new(command, &decision.reply, now) {
                let routine = executed.routine_movement();
                let Ok(measured) = executed.measured_movement(&ledger, &decision.changes);
                routine.iter().chain(&measured).for_each(|movement| movement.add_to(&mut sums));
                history.push((command, decision.reply, now, measured));
            }
            decision.changes.into_iter().for_each(|change| ledger.absorb(change));
            assert_eq!(match_totals(&sums, &ledger), Ok(true), "after {command:?}");
        }
    }
    let mut backfill = Backfill::new(&ledger);
    for (command, reply, now, measured) in history {
        let executed = Executed::new(command, &reply, now).unwrap();
        assert_eq!(backfill.follow(&executed), Ok(measured), "{command:?} gave {reply:?}");
    }
}

/// The stored rows of a closed ledger's books, and of its index of the audit trail.
fn rows(dir: &Path) -> Vec<(Vec<u8>, Vec<u8>)> {
    let db = open_database(dir);
    let all = db.iterator(rocksdb::IteratorMode::Start).map(Result::unwrap);
    let tables = [Table::RunningSums, Table::Movements, Table::TrailIndex].map(|table| table as u8);
    let of_books = all.filter(|(key, _)| tables.contains(&key[0]));
    of_books.map(|(key, value)| (key.into_vec(), value.into_vec())).collect()
}

/// Removes these rows from a closed ledger, and checks that a start builds the same bytes.
pub(super) fn assert_rebuilt_alike(dir: &Path) {
    let kept = rows(dir);
    assert!(!kept.is_empty());
    let db = open_database(dir);
    db.delete(b"\x00books").unwrap();
    db.delete(b"\x00trail").unwrap();
    kept.iter().for_each(|(key, _)| db.delete(key).unwrap());
    drop(db);
    drop(open_ledger(dir).unwrap());
    assert_eq!(rows(dir), kept);
}

/// Reads every movement of a period, in short pages.
fn movements(view: &RocksView, days: &Range<u64>) -> Vec<Movement> {
    let mut all = Vec::new();
    for kind in (1..).map_while(MovementKind::from_number) {
        let mut query = MovementQuery {
            days: days.clone(),
            kind,
            gateway: None,
            series: None,
            from: None,
            page_size: 2,
        };
        loop {
            let page = view.movements_page(&query).unwrap();
            all.extend(page.movements);
            query.from = page.next;
            if query.from.is_none() {
                break;
            }
        }
    }
    all
}

fn assert_lines_sum_their_movements(view: &RocksView, days: Range<u64>) {
    let mut sums = Sums::new();
    movements(view, &days).iter().for_each(|movement| movement.add_to(&mut sums));
    let listed = Books::between(&Sums::new(), &sums);
    let books = view.books(days).unwrap();
    assert_eq!(books.all_gateways.lines, listed.all_gateways.lines);
    assert_eq!(books.all_series.lines, listed.all_series.lines);
}

fn chargeback(payment: u64) -> Command {
    Action::ReversePayment {
        payment: payment_name(payment),
        reference: reference("dispute"),
        kind: ReversalKind::Chargeback,
        amount: ReversedAmount::Whole,
    }
    .into()
}

fn fail_transfer(payment: u64, transfer: &str) -> Command {
    RefundStep::FailTransfer { reference: reference(transfer) }.into_command(payment_name(payment))
}

/// The commands of each day, with the balance and the refunds due at its end.
fn week() -> Vec<(Vec<Command>, [i64; 2])> {
    let sales = vec![
        record_payment(9, 9, 5_000),
        open_series(0),
        place_order(0),
        place_order(2),
        record_payment(0, 0, 10_000),
        record_payment(2, 2, 30_000),
        stamp_document(2, 1),
    ];
    let void = void_order(0);
    let correction = correct_entry(payment_name(9), Place { log_index: 1, offset: 0 });
    vec![
        (sales, [45_000, 5_000]),
        (vec![void, settle_refund(0, 7_500)], [37_500, 5_000]),
        (Vec::new(), [37_500, 5_000]),
        (vec![chargeback(2)], [7_500, 5_000]),
        (vec![fail_transfer(0, "transfer-1")], [15_000, 12_500]),
        (vec![fail_transfer(2, "dispute")], [45_000, 32_500]),
        (vec![correction], [40_000, 27_500]),
    ]
}

#[tokio::test]
async fn ended_day_never_changes_and_closes_with_the_next_opening_balance() {
    let (dir, ledger) = new_ledger();
    ledger.apply(vec![raise_level(0, FeatureLevel::LATEST)]).await.unwrap();

    let mut signed = Vec::<Books>::new();
    for (day, (commands, closing)) in (FIRST_DAY..).zip(week()) {
        // The entries take turns at the last and the first millisecond of their day.
        let is_late = day.is_multiple_of(2);
        let at_ms = if is_late { start_of_day(day + 1).0 - 1 } else { start_of_day(day).0 };
        ledger.apply(vec![entry(day - FIRST_DAY + 1, at_ms, commands)]).await.unwrap();
        if day == FIRST_DAY + 3 {
            ledger.flush().await.unwrap();
        }
        let books = ledger.view().books(day..day + 1).unwrap();
        let money = &books.all_gateways;
        let previous = signed.last().cloned().unwrap_or_default();
        assert_eq!([money.closing.balance(), money.closing.refund_due], closing, "day {day}");
        assert_eq!(money.opening, previous.all_gateways.closing);
        assert_eq!(books.all_series.opening, previous.all_series.closing);
        assert_eq!(ledger.view().books_match_totals(), Ok(true));
        signed.push(books);
    }
    let stamps = signed[6].series[&series_code(0)].closing;
    assert_eq!([stamps.stock, stamps.issued, stamps.voided, stamps.used], [146, 1, 3, 1]);

    // A leader whose clock is days behind cannot add to a day that has ended.
    let late = entry(8, start_of_day(FIRST_DAY).0, vec![record_payment(8, 8, 1)]);
    ledger.apply(vec![late]).await.unwrap();
    for (day, books) in (FIRST_DAY..).zip(&signed[..6]) {
        assert_eq!(ledger.view().books(day..day + 1).unwrap(), *books);
        assert_lines_sum_their_movements(&ledger.view(), day..day + 1);
    }
    drop(ledger);
    assert_rebuilt_alike(dir.path());
}

#[tokio::test]
async fn books_are_the_same_through_an_upgrade_and_a_rollback() {
    let mut log = entries(3, 160);
    for entry in &mut log {
        if let EntryBody::Commands(batch) = &mut entry.body {
            let midnight = start_of_day(FIRST_DAY + entry.position.index / 30);
            let at = LedgerTime(midnight.0 + batch.proposed_at.0);
            *batch = CommandBatch::new(at, batch.commands.clone());
        }
    }
    let current = tempfile::tempdir().unwrap();
    open_ledger(current.path()).unwrap().apply(log.clone()).await.unwrap();

    let upgraded = tempfile::tempdir().unwrap();
    drop(open_ledger(upgraded.path()).unwrap());
    let mut twin = Twin::default();
    for round in log.chunks(80) {
        let (by_release, by_this_program) = round.split_at(50);
        let db = open_database(upgraded.path());
        by_release.iter().for_each(|entry| twin.apply_as_released(&db, entry));
        drop(db);
        twin.apply(by_this_program);
        open_ledger(upgraded.path()).unwrap().apply(by_this_program.to_vec()).await.unwrap();
    }
    assert_eq!(rows(upgraded.path()), rows(current.path()));
    let ledger = open_ledger(upgraded.path()).unwrap();
    assert_lines_sum_their_movements(&ledger.view(), FIRST_DAY + 1..FIRST_DAY + 4);
}

#[tokio::test]
async fn sales_add_no_rows_and_a_lost_row_is_noticed() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = vec![entry(0, 1, vec![open_series(0)])];
    for index in 1..50 {
        // Each of these orders is for one stamp of the first series.
        let order = 14 * index;
        let paid = record_payment(order, order, 10_000);
        log.push(entry(index, index, vec![place_order(order), paid, stamp_document(order, 1)]));
    }
    open_ledger(dir.path()).unwrap().apply(log).await.unwrap();
    let stored = rows(dir.path());
    assert_eq!(stored.len(), 5, "four running sums, and the opening of the series");

    open_database(dir.path()).delete(&stored[0].0).unwrap();
    let ledger = open_ledger(dir.path()).unwrap();
    assert_eq!(ledger.view().books_match_totals(), Ok(false));
}

#[tokio::test]
async fn each_movement_names_the_account_that_its_money_entered_or_left() {
    let link = |payment, text: &str, amount_idr| {
        let paid = PaidOut::Link(1, Rupiah::from_idr(amount_idr));
        let step = RefundStep::RecordPayout { number: 1, paid, reference: reference(text) };
        step.into_command(payment_name(payment))
    };
    let correct =
        |payment, log_index| correct_entry(payment_name(payment), Place { log_index, offset: 1 });
    let cases = [
        (settle_refund(1, 20_000), fail_transfer(1, "transfer-1"), "bank", "transfer-1"),
        (settle_refund(2, 20_000), correct(2, 2), "bank", "transfer-1"),
        (link(3, "link", 20_000), fail_transfer(3, "link"), "xendit", "link"),
        (link(4, "link", 20_000), correct(4, 4), "xendit", "link"),
        (link(5, "part", 10_000), link(5, "too-much", 20_000), "xendit", "too-much"),
        (chargeback(6), fail_transfer(6, "dispute"), "midtrans", "dispute"),
    ];

    let (_dir, ledger) = new_ledger();
    ledger.apply(vec![raise_level(0, FeatureLevel::LATEST)]).await.unwrap();

    for (number, (first, second, account, text)) in (1..).zip(cases) {
        let day = FIRST_DAY + number;
        let commands = vec![record_payment(number, number, 20_000), first, second];
        ledger.apply(vec![entry(number, start_of_day(day).0, commands)]).await.unwrap();

        let view = ledger.view();
        let moved = movements(&view, &(day..day + 1));
        let flows: Vec<_> = moved.iter().map(|it| view.cash_flow(it).unwrap().unwrap()).collect();
        let accounts: Vec<_> = flows.iter().map(|flow| flow.account.name()).collect();
        assert_eq!(accounts, ["midtrans", account, account], "payment {number}");
        assert_eq!(flows[2].reference, Some(reference(text)), "payment {number}");
    }
}
