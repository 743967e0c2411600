//! The payments of a period and of a statement, compared with a scan of all payments.

use std::ops::Range;

use stampede_api::wire::{self, validate};
use stampede_domain::{
    Action, Command, DrillId, FeatureLevel, Gateway, LedgerTime, LedgerView as _, Payment,
    PaymentName, PaymentReport, Refund, ReversalKind, ReversedAmount, Rupiah, SettlementReference,
};
use stampede_input::gateway::Source;
use stampede_input::typed::time::Zone;
use stampede_proto::v1;
use stampede_reconciliation::{Comparison, Intake, Statement};
use stampede_storage::{LedgerStore as _, RocksLedger, RocksView, SortedKeys, count_reads, keys};
use stampede_testkit::tables::saved;
use tempfile::TempDir;

use super::contents;
use crate::support::{
    Dice, all_pages, correct_entry, entry, new_ledger, next_index, open_series_with, order_id,
    payment_name, place_order, price_of, raise_level, record_payment, stamp_document, void_order,
};

const DAYS: u64 = 12;
/// Small, so that pages end within entries and within each step of a statement's list.
const PAGE_SIZE: usize = 3;

/// 09:30:07 in WIB on a day of November 2026.
const fn morning(day: u64) -> u64 {
    1_793_413_807_000 + day * 24 * 60 * 60 * 1_000
}

async fn apply(ledger: &RocksLedger, at_ms: u64, commands: Vec<Command>) {
    ledger.apply(vec![entry(next_index(ledger), at_ms, commands)]).await.unwrap();
}

async fn ledger_with_series() -> (TempDir, RocksLedger) {
    let (dir, ledger) = new_ledger();
    ledger.apply(vec![raise_level(0, FeatureLevel::LATEST)]).await.unwrap();

    let series = (0..2).map(|number| open_series_with(number, 0, 100_000));
    apply(&ledger, morning(1), series.collect()).await;
    (dir, ledger)
}

/// Returns an order and a payment of about that day. Their numbers overlap with other days'.
fn subject(dice: &mut Dice, day: u64) -> (u64, u64) {
    let order = day * 8 + dice.below(24);
    (order, order + dice.below(6))
}

fn random_command(dice: &mut Dice, view: &RocksView, day: u64) -> Command {
    let (order, number) = subject(dice, day);
    let gateway = ["midtrans", "xendit", "manual"][usize::try_from(number % 3).unwrap()];
    let payment = PaymentName { gateway: Gateway::new(gateway).unwrap(), ..payment_name(number) };
    let reference = SettlementReference::new(&format!("rfd-{number}")).unwrap();
    let amount = Rupiah::from_idr(price_of(order));
    match (dice.below(14), view.get::<Payment>(&payment).unwrap()) {
        (0..4, _) => place_order(order),
        (4, _) => void_order(order),
        (5, _) => record_payment(number, order, 1).in_drill(DrillId::new(1)),
        (6, Some(known)) => {
            Command::new(Action::SettleRefund { payment, amount: known.amount, reference })
        }
        (7, Some(known)) => correct_entry(payment, known.recorded),
        (8, Some(_)) => {
            let kind = ReversalKind::Refund;
            Command::new(Action::ReversePayment {
                payment,
                reference,
                kind,
                amount: ReversedAmount::Whole,
            })
        }
        (9, _) => stamp_document(order, 1),
        _ => Command::from(PaymentReport::new(payment, order_id(order), amount)),
    }
}

fn header(source: Source) -> String {
    let header = match source {
        Source::Midtrans => "Date & time,Order ID,Transaction type,Amount,Transaction status",
        Source::Xendit => "Timestamp - Created,Reference,Type,Amount,Status,Product ID,Invoice ID",
    };
    header.to_owned()
}

fn paid_row(source: Source, day: u64, (order, payment): (u64, u64)) -> String {
    let start = format!("2026-11-{day:02} 09:30:07,{}", order_id(order));
    match source {
        Source::Midtrans => format!("{start},Payment,{},Settlement", price_of(order)),
        Source::Xendit => format!("{start},PAYMENT,{},SUCCESS,,pay-{payment}", price_of(order)),
    }
}

fn random_statement(dice: &mut Dice, source: Source, day: u64) -> Vec<String> {
    let mut rows = vec![header(source)];
    for _ in 0..6 {
        let of_day = if dice.below(3) == 0 { 1 + dice.below(DAYS) } else { day };
        rows.push(paid_row(source, day, subject(dice, of_day)));
    }
    if source == Source::Xendit {
        let (_, payment) = subject(dice, day);
        rows.push(format!("2026-11-{day:02} 09:30:07,own-7,REFUND,10000,SUCCESS,rfd-{payment},"));
    }
    rows
}

/// Reads a statement whose period is the first minute of that morning.
fn intake(source: Source, rows: &[String], day: u64) -> Intake {
    let file = saved(rows.join("\n").as_bytes());
    let times = (Zone::parse("WIB").unwrap(), None);
    let statement = Statement::open(file.path(), source, times, &[], |_| {}).unwrap();
    Intake::read(statement, [morning(day), morning(day) + 60_000].map(wire::ms), |_| {}).unwrap()
}

fn to_wire(view: &RocksView, payments: Vec<Payment>) -> Vec<v1::Payment> {
    let context = wire::refund_context(&view.totals().unwrap());
    let convert = |payment: Payment| {
        let refund = view.get::<Refund>(&payment.name).unwrap();
        wire::payment_with_refund(view, &(payment, refund), &context).unwrap()
    };
    payments.into_iter().map(convert).collect()
}

/// Adds the pages of the statement's scope. Returns false if all payments must be added too.
fn add_selected(view: &RocksView, intake: &mut Intake) -> bool {
    let context = wire::refund_context(&view.totals().unwrap());
    let mut next = Some(Vec::new());
    while let Some(from) = next {
        let query = validate::statement_query(&intake.scope(2).unwrap()).unwrap();
        let Some(page) = view.statement_page(&query, &context, &from, PAGE_SIZE).unwrap() else {
            return false;
        };
        intake.add_page(&to_wire(view, page.payments), page.orders_read as u64).unwrap();
        next = page.next;
    }
    !intake.has_unplaced_transfers()
}

/// Adds `payments`, and returns each comparison as text.
fn findings(mut intake: Intake, payments: &[v1::Payment]) -> Vec<String> {
    for payment in payments {
        intake.add(payment).unwrap();
    }
    let describe = |it: Comparison| {
        let sides = (it.location, it.gateway_idr, it.payment, it.ledger_idr);
        format!("{:?}", (it.kind, it.order_id, it.problem, it.next, it.request, sides))
    };
    let reconciliation = intake.finish().unwrap();
    reconciliation.comparisons().unwrap().map(Result::unwrap).map(describe).collect()
}

fn recorded_in(view: &RocksView, period: &Range<LedgerTime>) -> Vec<Payment> {
    let pick = |payment: Payment| Ok(Some(payment));
    all_pages(|from| view.recorded_payments_page(period, None, from, PAGE_SIZE, pick))
}

fn listed_in(view: &RocksView, period: &Range<LedgerTime>, only: Option<&Gateway>) -> Vec<Payment> {
    let pick = |payment: Payment| Ok(period.contains(&payment.recorded_at).then_some(payment));
    let mut sorted = SortedKeys::default();
    all_pages(|from| view.period_payments_page(period, only, &mut sorted, from, PAGE_SIZE, pick))
}

/// Checks that the audit trail leads to exactly the payments that a scan finds in `period`.
pub(super) fn assert_period_agrees(ledger: &RocksLedger, period: &Range<LedgerTime>) {
    let mut scanned: Vec<Payment> = contents(ledger).all::<Payment>().cloned().collect();
    scanned.retain(|payment| period.contains(&payment.recorded_at));
    scanned.sort_by_key(|payment| payment.recorded);
    assert_eq!(recorded_in(&ledger.view(), period), scanned);

    scanned.sort_by_key(|payment| keys::of::<Payment>(&payment.name));
    assert_eq!(listed_in(&ledger.view(), period, None), scanned);

    let gateway = Gateway::new("midtrans").unwrap();
    scanned.retain(|payment| payment.name.gateway == gateway);
    assert_eq!(listed_in(&ledger.view(), period, Some(&gateway)), scanned);
}

#[tokio::test]
async fn period_and_statement_have_the_results_of_a_scan() {
    let mut found_without_scan = String::new();
    for seed in 0..4 {
        let (_dir, ledger) = ledger_with_series().await;
        let mut dice = Dice::new(seed);
        for day in 1..=DAYS {
            for ms in 0..8 {
                let view = ledger.view();
                let commands = (0..6).map(|_| random_command(&mut dice, &view, day)).collect();
                apply(&ledger, morning(day) + ms, commands).await;
            }
            if day == DAYS / 2 {
                ledger.flush().await.unwrap();
            }
        }

        let view = ledger.view();
        let all = to_wire(&view, contents(&ledger).all::<Payment>().cloned().collect());
        for day in 1..=DAYS + 1 {
            let period = LedgerTime(morning(day - 1) + 3)..LedgerTime(morning(day) + 3);
            assert_period_agrees(&ledger, &period);

            for source in Source::ALL {
                let rows = random_statement(&mut dice, source, day);
                let mut selected = intake(source, &rows, day);
                let is_enough = add_selected(&view, &mut selected);
                let found = findings(selected, if is_enough { &[] } else { &all });
                assert_eq!(found, findings(intake(source, &rows, day), &all), "{seed}: {rows:?}");
                if is_enough {
                    found_without_scan.extend(found);
                }
            }
        }
    }
    for case in ["MissingAtGateway", "MissingInLedger", "PossibleDuplicate"] {
        assert!(found_without_scan.contains(case), "{case}");
    }
}

/// Sells ten orders in one entry, starting with the order `first`.
async fn sell(ledger: &RocksLedger, at_ms: u64, first: u64) {
    let sale = |order| [place_order(order), record_payment(order, order, price_of(order))];
    apply(ledger, at_ms, (first..first + 10).flat_map(sale).collect()).await;
}

/// Returns the reads of the second day's report, list and reconciliation.
async fn reads_of_one_day(entries_on_other_days: u64) -> [u64; 3] {
    let (_dir, ledger) = ledger_with_series().await;
    for number in 0..entries_on_other_days {
        sell(&ledger, morning(1), 10_000 + 10 * number).await;
    }
    sell(&ledger, morning(2), 0).await;
    for number in 0..entries_on_other_days {
        sell(&ledger, morning(3), 20_000 + 10 * number).await;
    }
    let view = ledger.view();

    let period = LedgerTime(morning(2))..LedgerTime(morning(3));
    let (payments, report_reads) = count_reads(|| recorded_in(&view, &period));
    assert_eq!(payments.len(), 10);
    let (payments, list_reads) = count_reads(|| listed_in(&view, &period, None));
    assert_eq!(payments.len(), 10);

    let row = |order| paid_row(Source::Midtrans, 2, (order, order));
    let mut selected = intake(Source::Midtrans, &[header(Source::Midtrans), row(10_000)], 2);
    let (is_enough, statement_reads) = count_reads(|| add_selected(&view, &mut selected));
    assert!(is_enough);
    let found = findings(selected, &[]);
    assert_eq!(found.iter().filter(|it| it.contains("MissingAtGateway")).count(), 10);
    assert!(found.iter().any(|it| it.contains("midtrans/pay-10000")), "{found:?}");
    [report_reads, list_reads, statement_reads]
}

#[tokio::test]
async fn one_day_costs_the_same_in_a_ledger_of_ten_times_the_size() {
    let small = reads_of_one_day(10).await;
    let large = reads_of_one_day(100).await;
    for (small, large) in small.into_iter().zip(large) {
        assert!(large < 2 * small, "{small} reads grew to {large}");
    }
}

#[tokio::test]
async fn refunds_in_doubt_are_found_without_reading_a_backlog_of_voids() {
    let (_dir, ledger) = ledger_with_series().await;
    for first in (0..500).step_by(10) {
        sell(&ledger, morning(1), first).await;
    }
    let voids = (0..500).map(void_order);
    apply(&ledger, morning(1), voids.collect()).await;
    let duplicate = |order: u64| {
        Command::from(PaymentReport::new(
            PaymentName { gateway: Gateway::new("manual").unwrap(), ..payment_name(order) },
            order_id(order),
            Rupiah::from_idr(price_of(order)),
        ))
    };
    apply(&ledger, morning(1), [3, 40, 499].map(duplicate).to_vec()).await;
    let view = ledger.view();
    assert_eq!(view.totals().unwrap().refunds_due(), 503);

    let rows = [header(Source::Midtrans), paid_row(Source::Midtrans, 2, (9_000, 9_000))];
    let mut selected = intake(Source::Midtrans, &rows, 2);
    let (is_enough, reads) = count_reads(|| add_selected(&view, &mut selected));
    assert!(is_enough && reads < 400, "{reads} reads");

    let found = findings(selected, &[]);
    assert!(found.concat().contains("PossibleDuplicate"), "{found:?}");
    let all = to_wire(&view, contents(&ledger).all::<Payment>().cloned().collect());
    assert_eq!(found, findings(intake(Source::Midtrans, &rows, 2), &all));
}
