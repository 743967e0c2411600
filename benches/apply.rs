//! Benchmark of ledger apply throughput (`make bench`): commands per second on one node, without
//! network or consensus.
//!
//! Every node applies every command, so three nodes on one machine pay this cost three times.

use std::time::{Duration, Instant};

use stampede_domain::series::SeriesTerms;
use stampede_domain::{
    AccountId, Action, Command, Gateway, LedgerTime, OrderId, PaymentId, PaymentName,
    PaymentReport, Quantity, Rupiah, SeriesCode, StampNumber,
};
use stampede_storage::{
    CommandBatch, CommittedEntry, EntryBody, LedgerStore, LogPosition, MemoryBudget, RocksLedger,
};
use uuid::Uuid;

const FACE_VALUE_IDR: i64 = 10_000;
const PAYMENT_WINDOW_MS: i64 = 3_600_000;
/// Length of each window.
const WINDOW: Duration = Duration::from_secs(5);

fn main() {
    // Only `cargo bench` passes this flag. `cargo test` also runs this target, and must not
    // measure.
    if !std::env::args().any(|argument| argument == "--bench") {
        return;
    }
    println!("{:42} {:>12}", "apply, orders placed and then paid", "commands/s");
    for (label, order_id) in
        [("time-ordered ids", Uuid::now_v7 as fn() -> Uuid), ("random ids", random_id)]
    {
        for commands in [16, 1_000] {
            let per_second = applied_per_second(commands, order_id);
            println!("{:42} {per_second:>12.0}", format!("{commands} commands per entry, {label}"));
        }
    }
}

/// A time-ordered id, hashed.
fn random_id() -> Uuid {
    let hash = blake3::hash(Uuid::now_v7().as_bytes());
    Uuid::from_bytes(hash.as_bytes()[..16].try_into().expect("a hash has 32 bytes"))
}

fn applied_per_second(commands: u32, order_id: fn() -> Uuid) -> f64 {
    let dir = tempfile::tempdir().expect("a directory");
    let ledger = RocksLedger::open(
        &dir.path().join("ledger"),
        &dir.path().join("snapshots"),
        MemoryBudget::default(),
    )
    .expect("an empty ledger");
    let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
    runtime.block_on(async {
        ledger.apply(vec![entry(0, vec![open_series()])]).await.expect("applied");
        let mut index = 1;
        let mut applied = 0;
        let mut spent = Duration::ZERO;
        while spent < WINDOW {
            let (orders, payments) = orders_and_payments(commands, order_id);
            let orders = vec![entry(index, orders)];
            let payments = vec![entry(index + 1, payments)];
            let started = Instant::now();
            // Apply them separately, as with real buyers, so that a payment reads its order from
            // the ledger and not from its own batch.
            ledger.apply(orders).await.expect("applied");
            ledger.apply(payments).await.expect("applied");
            spent += started.elapsed();
            index += 2;
            applied += 2 * commands;
        }
        f64::from(applied) / spent.as_secs_f64()
    })
}

fn entry(index: u64, commands: Vec<Command>) -> CommittedEntry {
    let batch = CommandBatch::new(LedgerTime(1_000_000 + index), commands);
    CommittedEntry { position: LogPosition { term: 1, index }, body: EntryBody::Commands(batch) }
}

fn series_code() -> SeriesCode {
    SeriesCode::new("BEN").expect("a code")
}

fn open_series() -> Command {
    let first = StampNumber::new(0).expect("a number");
    let terms = SeriesTerms::new(
        series_code(),
        first,
        1_000_000_000,
        FACE_VALUE_IDR,
        PAYMENT_WINDOW_MS,
        [7; 8],
    );
    Action::OpenSeries(terms.expect("terms")).into()
}

fn orders_and_payments(count: u32, order_id: fn() -> Uuid) -> (Vec<Command>, Vec<Command>) {
    let ids: Vec<_> = (0..count).map(|_| order_id()).collect();
    let place = |id: &Uuid| {
        Command::new(Action::PlaceOrder {
            order: OrderId::from_bytes(id.into_bytes()),
            account: AccountId::new("portal-17").expect("an account"),
            series: series_code(),
            quantity: Quantity::new(2).expect("a quantity"),
        })
    };
    let pay = |id: &Uuid| {
        Command::from(PaymentReport::new(
            PaymentName {
                gateway: Gateway::new("midtrans").expect("a gateway"),
                payment_id: PaymentId::new(&id.to_string()).expect("a payment id"),
            },
            OrderId::from_bytes(id.into_bytes()),
            Rupiah::payment(2 * FACE_VALUE_IDR).expect("an amount"),
        ))
    };
    (ids.iter().map(place).collect(), ids.iter().map(pay).collect())
}
