//! The indexes by account and by order, against the records of an in-memory twin.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::Path;

use stampede_domain::invariants::account_indexes_match_records;
use stampede_domain::stamping::StampSource;
use stampede_domain::{
    AccountId, Action, Command, Correction, DrillId, FeatureLevel, MemoryLedger, Order, OrderId,
    Outcome, Payment, Place, Quantity, Refund, ReversalKind, ReversedAmount, Rupiah, Stamping,
};
use stampede_storage::keys::Table;
use stampede_storage::{
    CommittedEntry, LedgerStore, RocksLedger, RocksView, SortedKeys, StampQuery, count_reads,
};
use tempfile::TempDir;

use crate::support::{
    Dice, Twin, all_pages, assert_sound, correct_entry, document, entries, entry, open_database,
    open_series_with, order_id, payment_name, raise_level, record_payment, reference, series_code,
    stamp_document, void_order,
};
use crate::write_behind::open_small;

/// Each name is a prefix of the next, followed by a byte below or above the key's separator.
const ACCOUNTS: [&str; 3] = ["shop", "shop.", "shop.0"];

fn account(number: u64) -> AccountId {
    AccountId::new(ACCOUNTS[(number % 3) as usize]).unwrap()
}

fn open_series(number: u64) -> Command {
    open_series_with(number, 0, 99_999)
}

fn place(order: u64, stamps: u64) -> Command {
    let quantity = Quantity::new(stamps as u32).unwrap();
    Action::PlaceOrder {
        order: order_id(order),
        account: account(order),
        series: series_code(order % 2),
        quantity,
    }
    .into()
}

/// Applies the same entries to a ledger on disk and to its twin.
struct Ledgers {
    twin: Twin,
    dice: Dice,
    drill: Option<DrillId>,
}

impl Ledgers {
    fn start(seed: u64) -> (TempDir, Self) {
        let dir = tempfile::tempdir().unwrap();
        let mut this = Self { twin: Twin::default(), dice: Dice::new(seed), drill: None };
        drop(open_small(dir.path()));
        let db = open_database(dir.path());
        for entry in
            entries(0, 2).into_iter().chain([entry(2, 1, vec![open_series(0), open_series(1)])])
        {
            this.twin.apply_as_released(&db, &entry);
        }
        (dir, this)
    }

    fn next_index(&self) -> u64 {
        self.twin.meta.applied.unwrap().index + 1
    }

    fn records(&self) -> &MemoryLedger {
        self.twin
            .ledger
            .all_drills()
            .find(|(id, _)| Some(*id) == self.drill)
            .map_or(&self.twin.ledger, |(_, ledger)| ledger)
    }

    /// The orders come from a window that moves on, so that most find their payment.
    fn any_command(&mut self) -> Command {
        let order = self.next_index() / 2 + self.dice.below(8);
        let is_level_one = self.twin.meta.cluster.level > FeatureLevel::BASE;
        let stamps = 1 + order % 4 / 2;
        let payment = order * 2 + self.dice.below(2);
        let older = self.dice.below(order + 1);
        let command = match self.dice.below(if is_level_one { 19 } else { 14 }) {
            0..4 => place(order, stamps),
            4..8 => record_payment(payment, order, stamps * 10_000 - self.dice.below(5) / 4),
            8 => void_order(older),
            9..14 => stamp_document(older, self.dice.below(200)),
            14..17 => Command::new(Action::StampDocument {
                source: StampSource::Account(account(older)),
                document: document(self.dice.below(200)),
                reference: None,
            }),
            17 => Command::new(Action::ReversePayment {
                payment: payment_name(older * 2),
                reference: reference("r"),
                kind: if older < order / 2 {
                    ReversalKind::Refund
                } else {
                    ReversalKind::Chargeback
                },
                amount: ReversedAmount::Part(Rupiah::from_idr(10_000)),
            }),
            _ => {
                let payment = payment_name(payment);
                let Some(entry) = self.records().peek::<Payment>(&payment).map(|it| it.recorded)
                else {
                    return place(order, stamps);
                };
                correct_entry(payment, entry)
            }
        };
        command.in_drill(self.drill)
    }

    fn any_entry(&mut self) -> CommittedEntry {
        let commands = (0..=self.dice.below(14)).map(|_| self.any_command()).collect();
        entry(self.next_index(), 1, commands)
    }

    async fn apply(&mut self, ledger: &RocksLedger, entry: CommittedEntry) -> Vec<Outcome> {
        let expected = self.twin.apply(std::slice::from_ref(&entry));
        assert_eq!(ledger.apply(vec![entry]).await.unwrap(), expected);
        expected.into_iter().flatten().map(|reply| reply.outcome).collect()
    }

    async fn run(&mut self, ledger: &RocksLedger, commands: Vec<Command>) -> Vec<Outcome> {
        self.apply(ledger, entry(self.next_index(), 1, commands)).await
    }

    async fn raise_level(&mut self, ledger: &RocksLedger) {
        self.apply(ledger, raise_level(self.next_index(), FeatureLevel::ONE)).await;
    }

    async fn trade(&mut self, ledger: &RocksLedger, entries: u64) {
        for nth in 0..entries {
            if nth % 20 == 0 {
                self.check(ledger);
            }
            let entry = self.any_entry();
            self.apply(ledger, entry).await;
        }
        self.check(ledger);
        assert_sound(ledger);
    }

    fn check(&self, ledger: &RocksLedger) {
        let view = ledger.view().of_ledger(self.drill);
        let records = self.records();
        assert_eq!(account_indexes_match_records(records, &view).unwrap(), []);
        (0..3).for_each(|number| check_account(&view, records, &account(number)));
        check_disputes(&view, records);
        (0..self.next_index() / 2 + 8)
            .for_each(|number| check_order(&view, records, order_id(number)));
    }
}

fn check_account(view: &RocksView, records: &MemoryLedger, account: &AccountId) {
    let mut orders: Vec<Order> =
        records.all::<Order>().filter(|order| order.account == *account).cloned().collect();
    let mut sorted = SortedKeys::default();
    let listed =
        all_pages(|from| view.account_orders_page(account, &mut sorted, from, 7, |_| true));
    assert_eq!(listed, orders);

    let is_own = |payment: &&Payment| orders.iter().any(|order| order.id == payment.order);
    let mut sorted = SortedKeys::default();
    let listed = all_pages(|from| {
        view.account_payments_page(account, &mut sorted, from, 7, |it| Ok(Some(it)))
    });
    assert!(listed.iter().eq(records.all::<Payment>().filter(is_own)));

    orders.sort_by_key(|order| Reverse(order.placed));
    let (mut listed, mut next) = view.newest_orders_page(account, None, 7, |_| true).unwrap();
    while next.is_some() {
        let page;
        (page, next) = view.newest_orders_page(account, next, 7, |_| true).unwrap();
        listed.extend(page);
    }
    assert_eq!(listed, orders);

    let mut unused = BTreeMap::new();
    for order in orders.iter().filter(|order| order.valid_stamps() > order.stamped()) {
        *unused.entry(order.series).or_default() +=
            u64::from(order.valid_stamps() - order.stamped());
    }
    let (balance, reads) = count_reads(|| view.balance_page(account, None).unwrap());
    assert_eq!((balance.unused, balance.next, reads), (unused, None, 1));

    check_stamps(view, records, account);
}

/// Every page but the last is full, and costs three reads for each stamp.
fn check_stamps(view: &RocksView, records: &MemoryLedger, account: &AccountId) {
    const SIZE: usize = 7;
    let order_of = |stamping: &Stamping| records.peek::<Order>(&stamping.order).unwrap();
    let mut expected: Vec<Stamping> = records.all::<Stamping>().copied().collect();
    expected.retain(|stamping| order_of(stamping).account == *account);
    expected.sort_by_key(|stamping| Reverse((order_of(stamping).placed, stamping.place)));

    let account = account.clone();
    let mut query = StampQuery { account, document: None, reference: None, from: None, size: SIZE };
    let mut listed = Vec::new();
    loop {
        let (page, reads) = count_reads(|| view.stamps_page(&query).unwrap());
        assert!(reads <= 3 * (SIZE as u64 + 1), "{reads} reads");
        listed.extend(page.stamps.iter().map(|stamp| stamp.stamping));
        if page.next.is_none() {
            break;
        }
        assert_eq!(page.stamps.len(), SIZE);
        query.from = page.next;
    }
    assert_eq!(listed, expected);
}

/// A page costs two reads for each of its payments.
fn check_disputes(view: &RocksView, records: &MemoryLedger) {
    let mut expected: Vec<_> = records.all::<Payment>().cloned().collect();
    expected.retain(|payment| {
        let mut kinds = payment.reversals.iter().map(|reversal| reversal.kind);
        payment.is_disputed() || kinds.any(|kind| kind == ReversalKind::Chargeback)
    });

    let listed = all_pages(|from| {
        let (page, reads) = count_reads(|| view.disputed_payments_page(from, 2).unwrap());
        assert_eq!(reads, 1 + 2 * page.records.len() as u64);
        Ok(page)
    });
    assert_eq!(listed, expected);
}

fn check_order(view: &RocksView, records: &MemoryLedger, id: OrderId) {
    let mut payments: Vec<_> =
        records.all::<Payment>().filter(|payment| payment.order == id).cloned().collect();
    let first = view.order_payments_page(id, &[], 1, |payment| Ok(Some(payment))).unwrap();
    let rest = first.next.map(|from| {
        view.order_payments_page(id, &from, 9, |payment| Ok(Some(payment))).unwrap().records
    });
    assert_eq!([first.records, rest.unwrap_or_default()].concat(), payments);

    payments.sort_by_key(|payment| payment.recorded);
    for limit in [1, 9] {
        let expected = payments
            .iter()
            .take(limit)
            .map(|payment| (payment.clone(), records.peek::<Refund>(&payment.name).cloned()));
        let found = view.payments_of_order(id, limit).unwrap();
        assert_eq!((found.payments, found.has_more), (expected.collect(), payments.len() > limit));
    }

    let mut stampings: Vec<_> =
        records.all::<Stamping>().filter(|stamping| stamping.order == id).copied().collect();
    stampings.sort_by_key(|stamping| stamping.place);
    if let Some(order) = records.peek::<Order>(&id) {
        assert_eq!(view.stampings_of_order(order, 9).unwrap(), stampings);
        assert_eq!(view.stampings_of_order(order, 1).unwrap(), stampings[..stampings.len().min(1)]);
    }
}

#[tokio::test]
async fn indexes_follow_the_records_through_upgrades_rollbacks_and_restarts() {
    for seed in 0..3 {
        let (dir, mut both) = Ledgers::start(seed);
        for _ in 0..2 {
            let db = open_database(dir.path());
            for _ in 0..50 {
                let entry = both.any_entry();
                both.twin.apply_as_released(&db, &entry);
            }
            drop(db);
            both.trade(&open_small(dir.path()), 30).await;
        }
        both.raise_level(&open_small(dir.path())).await;
        for _ in 0..2 {
            both.trade(&open_small(dir.path()), 60).await;
        }
        let records = both.records();
        let counts = [
            records.all::<Stamping>().count(),
            records.all::<Correction>().count(),
            records.all::<Refund>().count(),
        ];
        assert!(counts.iter().all(|count| *count >= 10), "{counts:?}");
    }
}

#[tokio::test]
async fn each_drill_has_indexes_of_its_own_also_after_a_rebuild() {
    let (dir, mut both) = Ledgers::start(7);
    let drills = [None, DrillId::new(1), DrillId::new(2)];
    let ledger = open_small(dir.path());
    both.raise_level(&ledger).await;
    for drill in drills.into_iter().cycle().take(9) {
        both.drill = drill;
        both.run(&ledger, [0, 1].map(|series| open_series(series).in_drill(drill)).into()).await;
        both.trade(&ledger, 25).await;
    }
    drop(ledger);
    both.twin
        .apply_as_released(&open_database(dir.path()), &entry(both.next_index(), 1, Vec::new()));
    let ledger = open_small(dir.path());
    for drill in drills {
        both.drill = drill;
        both.trade(&ledger, 20).await;
    }
}

#[tokio::test]
async fn spent_orders_leave_the_queue_in_any_order() {
    const SPENT: u64 = 200;
    let (dir, mut both) = Ledgers::start(0);
    let ledger = open_small(dir.path());
    let order = |nth: u64| nth * 3;
    both.raise_level(&ledger).await;
    // One entry, whose orders are paid in another order than they were placed.
    let all = 0..SPENT + 2;
    let pay = |nth| record_payment(nth, order(nth), 10_000);
    both.run(
        &ledger,
        all.clone().rev().map(|nth| place(order(nth), 1)).chain(all.map(pay)).collect(),
    )
    .await;
    // The first and the last stay unused.
    for nth in 0..SPENT {
        both.run(&ledger, vec![stamp_document(order(1 + nth * 77 % SPENT), 0)]).await;
    }
    assert_sound(&ledger);
    drop(ledger);
    assert_eq!(rows(dir.path(), Table::AccountRows as u8..=Table::AccountRows as u8).len(), 2);

    let ledger = open_small(dir.path());
    assert_eq!(
        ledger.view().balance_page(&account(0), None).unwrap().unused.values().sum::<u64>(),
        2
    );
    for (number, nth) in [(1, 0), (2, SPENT + 1)] {
        let stamp = Command::new(Action::StampDocument {
            source: StampSource::Account(account(0)),
            document: document(number),
            reference: None,
        });
        let outcomes = both.run(&ledger, vec![stamp]).await;
        assert!(
            matches!(outcomes[..], [Outcome::StampedFromAccount { order: id, .. }] if id == order_id(order(nth)))
        );
    }
    assert_eq!(ledger.view().balance_page(&account(0), None).unwrap().unused, BTreeMap::new());
}

#[test]
fn reads_of_a_large_account_cost_their_answer_in_a_ledger_of_an_earlier_release() {
    let (dir, mut both) = Ledgers::start(0);
    let orders = (0..300).map(|nth| nth * 3);
    let sales = orders.flat_map(|id| [place(id, 50), record_payment(id, id, 500_000)]);
    // Only the two oldest orders have stampings.
    let stampings = (0..90).map(|number| stamp_document(number / 50 * 3, number));
    let old = entry(both.next_index(), 1, sales.chain(stampings).collect());
    both.twin.apply_as_released(&open_database(dir.path()), &old);

    let ledger = open_small(dir.path());
    assert_eq!(both.records().all::<Stamping>().count(), 90);
    check_account(&ledger.view(), both.records(), &account(0));
    assert_sound(&ledger);
}

#[tokio::test]
async fn search_by_reference_reads_only_its_commands_also_those_of_an_earlier_release() {
    let (dir, mut both) = Ledgers::start(0);
    // These payments name no order, so their refunds are due.
    let payments = (0..200).map(|number| record_payment(number, number, 10_000));
    let settle = |number, text: &str| {
        Command::new(Action::SettleRefund {
            payment: payment_name(number),
            amount: Rupiah::from_idr(10_000),
            reference: reference(text),
        })
    };
    let others = (10..200).map(|number| settle(number, "trf-10"));
    let old = payments.chain([settle(0, "trf-1")]).chain(others).collect();
    let old = entry(both.next_index(), 1, old);
    both.twin.apply_as_released(&open_database(dir.path()), &old);

    let ledger = open_small(dir.path());
    let repeated = settle(0, "trf-1");
    let refused = settle(999, "trf-1");
    both.run(&ledger, vec![settle(1, "TRF-1"), repeated, refused, settle(2, "trf-1")]).await;
    assert_sound(&ledger);

    let view = ledger.view();
    let page = |from| {
        let search = || view.commands_with_reference(&reference("Trf-1"), from, 2).unwrap();
        let ((found, next), reads) = count_reads(search);
        assert!(reads <= 8, "{reads} reads");
        (found.into_iter().map(|it| it.command).collect::<Vec<_>>(), next)
    };
    let (first, next) = page(Place { log_index: u64::MAX, offset: 0 });
    assert_eq!(first, [settle(2, "trf-1"), settle(1, "TRF-1")]);
    assert_eq!(page(next.unwrap()), (vec![settle(0, "trf-1")], None));
}

/// Returns the stored rows of these tables, as `key=value`.
fn rows(dir: &Path, tables: RangeInclusive<u8>) -> Vec<String> {
    let db = open_database(dir);
    let items = db
        .iterator(rocksdb::IteratorMode::Start)
        .map(Result::unwrap)
        .filter(|(key, _)| tables.contains(&key[0]));
    items.map(|(key, value)| format!("{}={}", hex::encode(key), hex::encode(value))).collect()
}

/// Release 0.2.0 trusts its indexes if its marker has the applied index, and otherwise builds them.
#[tokio::test]
async fn start_removes_the_indexes_of_the_second_release_with_their_marker() {
    let (dir, mut both) = Ledgers::start(0);
    both.trade(&open_small(dir.path()), 30).await;
    // A build may split a long queue elsewhere than the upkeep did.
    open_database(dir.path()).delete(b"\x00groups").unwrap();
    drop(open_small(dir.path()));
    let before = rows(dir.path(), 0..=u8::MAX);
    let db = open_database(dir.path());
    db.put(b"\x00indexes", (both.next_index() - 1).to_be_bytes()).unwrap();
    [0x11, 0x13, 0x14, 0x15]
        .into_iter()
        .for_each(|tag| db.put([&[tag], &b"shop/entry"[..]].concat(), b"").unwrap());
    drop(db);
    both.check(&open_small(dir.path()));
    assert_eq!(rows(dir.path(), 0..=u8::MAX), before);
}

/// A ledger that is marked as indexed is not indexed again, so a new layout needs a new marker.
#[tokio::test]
async fn layout_is_frozen() {
    let (dir, mut both) = Ledgers::start(0);
    let paid = [(3, 1), (6, 2), (9, 3)]
        .map(|(id, stamps)| [place(id, stamps), record_payment(id, id, stamps * 10_000)]);
    let rest = [record_payment(1, 6, 1), stamp_document(3, 0xdd), stamp_document(6, 0xdd)];
    both.run(&open_small(dir.path()), paid.into_iter().flatten().chain(rest).collect()).await;

    assert_eq!(
        open_database(dir.path()).get(b"\x00groups").unwrap(),
        Some(vec![0, 0, 0, 0, 0, 0, 0, 3, 3])
    );
    let shop = hex::encode("shop/");
    let [three, six, nine] = [3, 6, 9].map(|id| format!("{id:032x}"));
    let at = |offset: u32| format!("0000000000000003{offset:08x}");
    let document = "dd".repeat(32);
    let expected = [
        format!("12{six}="),
        format!("12{six}{}=04{}", at(6), hex::encode("midtrans/pay-1")),
        format!("1b{shop}{document}={}{three}", at(7)),
        format!("1b{shop}{document}{}={}{six}", at(8), at(8)),
    ];
    assert_eq!(rows(dir.path(), Table::Accounts as u8..=Table::AccountDocuments as u8), expected);

    let placed = format!("010300020302{six}0304{nine}");
    let unused = format!("030301{}01030502{}03", hex::encode("A00"), hex::encode("A01"));
    let expected = [
        format!("1e{shop}={placed}00{unused}"),
        format!("1f{shop}fffffffffffffffcffffffff=00010300{three}"),
    ];
    assert_eq!(rows(dir.path(), Table::AccountRows as u8..=Table::OrderPages as u8), expected);

    let sold = format!("{:016x}{:016x}{:032x}", 3, 6, 60_000);
    let before = |offset: u32| format!("fffffffffffffffc{:08x}", !offset);
    let expected = [
        format!("21{shop}{}{}={six}{document}", before(2), before(8)),
        format!("21{shop}{}{}={three}{document}", before(0), before(7)),
        format!("26{:016x}{}={sold}{}", 0, hex::encode("_none"), "00".repeat(24)),
    ];
    assert_eq!(rows(dir.path(), Table::StampingLists as u8..=u8::MAX), expected);
}
