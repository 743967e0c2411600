//! `recover compare` and `--discard`, on copies of one data directory that went on separately.

use std::fs;
use std::path::Path;
use std::process::Output;

use prost::Message as _;
use serde_json::{Value, json};
use stampede_domain::serial_code::SerialKey;
use stampede_domain::series::SeriesTerms;
use stampede_domain::stamping::StampSource;
use stampede_domain::stamping::reference::DocumentRef;
use stampede_domain::stamping::seal::SealedFile;
use stampede_domain::{
    AccountId, Action, Command, DocumentDigest, Gateway, LedgerTime, Order, OrderId, PaymentId,
    PaymentName, PaymentReport, Quantity, Rupiah, SeriesCode, StampNumber,
};
use stampede_storage::codec::entry_to_proto;
use stampede_storage::proto::{Fork, Integrity, Repair};
use stampede_storage::{
    CommandBatch, DataDir, EntryBody, LogPosition, LogRecord, LogStore as _, LogWrite,
    MemoryBudget, keys,
};
use stampede_test_support::files::copy;

use super::restored::{NewCluster, code_of, serial_status, sold, started};
use super::{assert_refused, dir_of, fields, flip_a_bit, stdout_of, text};
use crate::harness::Cluster;
use crate::support::output::{elements, stderr_of};
use crate::support::steps::{Steps as _, one_node};

const HINT: &str = "start them instead";

/// Copies the data directory of the stopped node.
fn save(cluster: &Cluster, name: &str) -> String {
    copy(cluster.data_dir(1), cluster.path(name));
    cluster.path(name).to_str().unwrap().to_owned()
}

/// Runs the node on a copy of `base`, and saves the directory afterwards.
fn branch<T>(
    cluster: &mut Cluster,
    base: &str,
    name: &str,
    work: impl FnOnce(&Cluster) -> T,
) -> (String, T) {
    cluster.wipe_disk(1);
    copy(base, cluster.data_dir(1));
    cluster.start(1);
    cluster.until_leader();
    let result = work(cluster);
    cluster.stop(1);
    (save(cluster, name), result)
}

/// Returns a stopped node with an open series, and copies of its directory.
fn copies<const N: usize>() -> (Cluster, [String; N]) {
    let mut cluster = one_node();
    cluster.stop(1);
    let dirs = std::array::from_fn(|nth| save(&cluster, &format!("copy-{nth}")));
    (cluster, dirs)
}

/// Appends an entry to the log of a stopped node, `later_terms` after its last one.
pub(super) fn append(dir: &str, later_terms: u64, commands: Vec<Command>, is_committed: bool) {
    let node_id = DataDir::identity_at(dir.as_ref()).unwrap().unwrap().node_id;
    let data = DataDir::open(dir.as_ref(), node_id).unwrap();
    let (log, _ledger) = data.open_stores(MemoryBudget::default()).unwrap();
    let last = log.read_state().unwrap().last.unwrap();
    let position = LogPosition { term: last.term + later_terms, index: last.index + 1 };
    let body = EntryBody::Commands(CommandBatch::new(LedgerTime(0), commands));
    let bytes = entry_to_proto(position, &body).encode_to_vec().into();
    let append = LogWrite::Append(vec![LogRecord { index: position.index, bytes }]);
    for write in
        [append].into_iter().chain(is_committed.then_some(LogWrite::SaveCommitted(Some(position))))
    {
        log.write(write, Box::new(|written| written.unwrap()));
    }
}

fn order_id(number: u128) -> OrderId {
    OrderId::from_bytes(number.to_be_bytes())
}

fn payment(order: OrderId, stamps: u32) -> Command {
    let gateway = Gateway::new("manual").unwrap();
    let payment_id = PaymentId::new(&order.to_string()).unwrap();
    let amount = Rupiah::from_idr(10_000 * u64::from(stamps));
    PaymentReport::new(PaymentName { gateway, payment_id }, order, amount).into()
}

/// Places and pays an order.
pub(super) fn sale(number: u128, stamps: u32) -> Vec<Command> {
    let order = order_id(number);
    let account = AccountId::new("007").unwrap();
    let series = SeriesCode::new("CPN").unwrap();
    vec![
        Command::new(Action::PlaceOrder {
            order,
            account,
            series,
            quantity: Quantity::new(stamps).unwrap(),
        }),
        payment(order, stamps),
    ]
}

pub(super) fn write_integrity(dir: &str, integrity: &Integrity) {
    let message = integrity.encode_to_vec();
    let length = u32::try_from(message.len()).unwrap().to_le_bytes();
    let checksum = crc32c::crc32c(&[&length[..], &message].concat()).to_le_bytes();
    fs::write(Path::new(dir).join("INTEGRITY"), [&length[..], &checksum, &message].concat())
        .unwrap();
}

fn compare_as(cluster: &Cluster, format: &str, dirs: &[&str]) -> Output {
    let from = dirs.iter().flat_map(|dir| ["--from", dir]);
    cluster
        .stampede(&["recover", "compare", "-o", format].into_iter().chain(from).collect::<Vec<_>>())
}

#[track_caller]
fn compare(cluster: &Cluster, dirs: &[&str], code: i32, words: &[&str]) -> Value {
    let output = compare_as(cluster, "json", dirs);
    assert_refused(&output, code, words);
    serde_json::from_slice(&output.stdout).unwrap()
}

fn plan(cluster: &Cluster, args: &[&str]) -> Output {
    cluster.stampede(&[&["recover", "plan"], args].concat())
}

fn has_hint(output: &Output) -> bool {
    assert_refused(output, 0, &[]);
    stderr_of(output).contains(HINT)
}

/// Returns some columns of each row.
fn columns(rows: &Value, names: &[&str]) -> Value {
    elements(rows).map(|row| fields(row, names)).collect()
}

#[test]
fn fork_in_one_term_is_listed_and_recovered_above_both_histories() {
    let mut old = one_node();
    let before = sold(&old, "CPN");
    old.stop(1);
    let base = save(&old, "base");
    let (short, kept) = branch(&mut old, &base, "short", |old| sold(old, "CPN"));
    let (long, (first, second)) = branch(&mut old, &base, "long", |old| {
        let [first, second] = [sold(old, "CPN"), sold(old, "CPN")];
        old.json(None, &["stamp", "apply", text(&first, "order_id"), "--sha256", &"ab".repeat(32)]);
        let voided = old.json(None, &["order", "void", text(&before, "order_id"), "--yes"]);
        let name = text(&before, "paid_by");
        let amount = voided["refund_idr"].to_string();
        old.json(None, &["refund", "settle", name, "--amount-idr", &amount, "--reference", "t-1"]);
        (first, second)
    });

    let found =
        compare(&old, &[&short, &base, &long], 12, &["has forked", "--floor CPN=6", "--discard"]);
    assert_eq!(
        columns(&found["directories"], &["history", "data_dir"]),
        json!([[1, long], [1, base], [2, short]])
    );
    let events = &found["events"];
    let [before_id, kept_id, first_id, second_id] =
        [&before, &kept, &first, &second].map(|order| &order["order_id"]);
    let names =
        ["history", "event", "order_id", "first_number", "stamps", "sold_twice", "other_orders"];
    assert_eq!(
        columns(events, &names),
        json!([
            [1, "order_placed", first_id, null, null, [], []],
            [1, "order_paid", first_id, 2, 2, ["CPN:2-3"], [kept_id]],
            [1, "order_placed", second_id, null, null, [], []],
            [1, "order_paid", second_id, 4, 2, [], []],
            [1, "document_stamped", first_id, 2, 1, ["CPN:2-2"], [kept_id]],
            [1, "order_voided", before_id, 0, 2, [], []],
            [1, "refund_settled", before_id, null, null, [], []],
            [2, "order_placed", kept_id, null, null, [], []],
            [2, "order_paid", kept_id, 2, 2, ["CPN:2-3"], [first_id]],
        ])
    );
    assert_eq!(columns(events, &["committed", "account_id"]), json!(vec![json!([true, "cli"]); 9]));
    assert_eq!(
        (&events[0]["term"], &events[0]["log_index"]),
        (&events[7]["term"], &events[7]["log_index"])
    );
    assert_eq!(found["common_index"], events[0]["log_index"].as_u64().unwrap() - 1);
    assert_eq!(events[8]["payment"], kept["paid_by"]);
    let table = stdout_of(&compare_as(&old, "table", &[&short, &long]));
    assert!(table.contains("--floor CPN=6") && table.matches("CPN:2-3").count() == 2, "{table}");

    assert_refused(
        &plan(&old, &["--from", &short, "--from", &long]),
        12,
        &["recover compare", "--discard"],
    );
    let source = ["--from", &short, "--discard", &long];
    assert!(!has_hint(&plan(&old, &source)));
    let new = NewCluster::of(1);
    let apply = |floor| {
        [&["recover", "apply", "--confirm", "test", "--floor", floor], &source[..]].concat()
    };
    new.refuses(&apply("CPN=5"), 5, &["too low", "below 6"]);
    assert!(!new.data_dir().exists());
    let recovered = new.json(&apply("CPN=6"));
    // The branch has seven commands, and one more if its restart took long enough to hold orders.
    let last_index = found["directories"][0]["last_index"].as_u64().unwrap();
    let entries = last_index - found["common_index"].as_u64().unwrap();
    assert!(matches!(entries, 7 | 8), "{found}");
    let discarded = fields(&recovered, &["discarded_payments", "discarded_entries"]);
    assert_eq!(discarded, json!([2, entries]));
    let new = started(new);
    assert_eq!([&kept, &second].map(|order| serial_status(&new, order)), ["issued", "gap"]);
    assert_eq!(new.json(None, &["stamp", "get", code_of(&sold(&new, "CPN"))])["number"], 6);
}

#[test]
fn long_histories_are_listed_in_every_format_and_shared_payments_count_once() {
    let (old, [one, two, three]) = copies();
    for entry in 0..6 {
        for dir in [&two, &three] {
            append(
                dir,
                0,
                (0..100).flat_map(|nth| sale(1_000 + 100 * entry + nth, 1)).collect(),
                true,
            );
        }
    }
    append(&one, 0, sale(1, 3), true);
    append(&two, 0, sale(2, 1), true);
    append(&three, 1, sale(3, 1), true);
    append(&three, 0, sale(4, 9), false);

    let dirs = [&*one, &two, &three];
    let found = compare(&old, &dirs, 12, &[]);
    assert_eq!(
        columns(&found["directories"], &["history", "data_dir"]),
        json!([[1, three], [2, two], [3, one]])
    );
    assert_eq!(found["floor_flags"], "--floor CPN=610");
    let events = found["events"].as_array().unwrap();
    assert_eq!(events.len(), 1_204 + 1_202 + 2);
    assert_eq!(events.iter().filter(|event| event["committed"] == false).count(), 2);
    // Two histories gave 3 to 599 to the same orders.
    let marked =
        events.iter().filter_map(|event| event["sold_twice"][0].as_str()).collect::<Vec<_>>();
    assert_eq!(
        marked,
        [&["CPN:0-0", "CPN:1-1", "CPN:2-2", "CPN:600-600"].repeat(2)[..], &["CPN:0-2"]].concat()
    );
    assert_eq!(
        yaml_serde::from_slice::<Value>(&compare_as(&old, "yaml", &dirs).stdout).unwrap(),
        found
    );
    let csv = compare_as(&old, "csv", &dirs);
    assert_refused(&csv, 12, &[&format!("{one} has history 3")]);
    let csv = stdout_of(&csv);
    assert!(
        csv.lines().count() == 1 + events.len()
            && csv.lines().skip(1).all(|line| line.contains(",'007,"))
    );

    let source = ["recover", "plan", "--from", &one, "--discard", &two, "--discard", &three];
    assert_eq!(old.json(None, &source)["discarded_payments"], 603);
    assert_refused(
        &old.stampede(&[&source[..], &["--floor", "CPN=609"]].concat()),
        5,
        &["below 610"],
    );
}

#[test]
fn references_and_seals_are_listed_with_their_order() {
    let (old, [one, two]) = copies();
    let [document, file] = [7, 8].map(|byte| DocumentDigest::from_bytes([byte; 32]));
    let source = StampSource::Order(order_id(1));
    let reference = DocumentRef::new("INV-1").unwrap();
    let sealed = SealedFile {
        series: SeriesCode::new("CPN").unwrap(),
        number: StampNumber::new(0).unwrap(),
        document,
        file,
    };
    let stamped = [
        Action::StampDocument { source, document, reference: Some(reference) },
        Action::RecordSeal(sealed),
    ];
    append(&one, 0, sale(1, 1).into_iter().chain(stamped.map(Command::from)).collect(), true);
    append(&two, 0, sale(2, 1), true);

    let events = columns(
        &compare(&old, &[&one, &two], 12, &["has forked"])["events"],
        &["event", "order_id", "sold_twice", "document_sha256", "document_ref", "sealed_sha256"],
    );
    let order = order_id(1).to_string();
    let document = document.to_string();
    assert_eq!(events[2], json!(["document_stamped", order, ["CPN:0-0"], document, "INV-1", null]));
    assert_eq!(
        events[3],
        json!(["seal_recorded", order, ["CPN:0-0"], document, null, file.to_string()])
    );
}

#[test]
fn uncommitted_entry_is_a_fork_only_if_its_term_has_another() {
    let (old, [committed, same_term, replaced]) = copies();
    append(&committed, 2, sale(1, 1), true);
    append(&same_term, 2, sale(2, 5), false);
    append(&replaced, 1, sale(3, 7), false);

    let found = compare(&old, &[&committed, &same_term], 12, &["has forked"]);
    assert_eq!(
        columns(&found["events"], &["history", "committed"]),
        json!([[1, true], [1, true], [2, false], [2, false]])
    );
    let found = compare(&old, &[&committed, &replaced], 0, &["one history"]);
    assert_eq!(
        [&found["result"], &found["events"], &found["floor_flags"]],
        [&json!("one_history"), &json!([]), &json!(null)]
    );
    // Its node may have stopped before it saved the commit position.
    assert_refused(
        &plan(&old, &["--from", &committed, "--from", &replaced, "--floor", "CPN=6"]),
        5,
        &["below 7"],
    );
}

#[test]
fn same_entries_with_other_outcomes_are_divergence_until_an_entry_differs() {
    let mut old = one_node();
    let placed = old.ok("order place --series CPN");
    let order =
        OrderId::from_bytes(*text(&placed, "order_id").parse::<uuid::Uuid>().unwrap().as_bytes());
    old.stop(1);
    let [intact, damaged] = ["intact", "damaged"].map(|name| save(&old, name));
    let ledger = Path::new(&damaged).join("ledger");
    let mut options = rocksdb::Options::default();
    // No compression library is compiled in.
    options.set_compression_type(rocksdb::DBCompressionType::None);
    let generation = ledger.join(fs::read_to_string(ledger.join("CURRENT")).unwrap().trim());
    rocksdb::DB::open(&options, generation).unwrap().delete(keys::of::<Order>(&order)).unwrap();
    [&intact, &damaged].into_iter().for_each(|dir| append(dir, 0, vec![payment(order, 1)], true));

    let found = compare(&old, &[&intact, &damaged], 12, &["diverged", "no fork"]);
    assert_eq!(found["result"], "divergence");
    assert_eq!(columns(&found["events"], &["event"]), json!([["order_paid"], ["refund_due"]]));
    write_integrity(&intact, &Integrity { fork: Some(Fork::default()), ..Integrity::default() });
    assert_refused(
        &plan(&old, &["--from", &intact, "--discard", &damaged, "--floor", "CPN=9"]),
        5,
        &["records a fork"],
    );

    append(&intact, 0, sale(1, 1), true);
    append(&damaged, 0, sale(2, 1), true);
    assert_eq!(
        compare(&old, &[&intact, &damaged], 12, &["has forked"])["common_index"],
        found["common_index"]
    );
}

#[test]
fn recorded_fork_allows_a_floor_only_with_the_other_history() {
    let (old, [kept, behind, other]) = copies();
    append(&kept, 0, sale(1, 1), true);
    append(&other, 1, sale(2, 2), true);
    let repair = |finished_at_ms| Integrity {
        repairs: vec![Repair { finished_at_ms, ..Repair::default() }],
        ..Integrity::default()
    };
    for (integrity, is_hinted) in [(repair(Some(1)), true), (repair(None), false)] {
        write_integrity(&kept, &integrity);
        assert_eq!(has_hint(&plan(&old, &["--from", &kept])), is_hinted);
    }

    write_integrity(
        &kept,
        &Integrity {
            fork: Some(Fork { node_id: 1, other_node_id: 3, log_index: 4, ..Fork::default() }),
            ..Integrity::default()
        },
    );
    assert!(!has_hint(&plan(&old, &["--from", &kept])));
    compare(&old, &[&kept, &behind], 0, &["one history", "records a fork between nodes 1 and 3"]);
    let with_floor =
        |more: &[&str]| plan(&old, &[&["--from", &kept, "--floor", "CPN=9"], more].concat());
    assert_refused(&with_floor(&[]), 5, &["records a fork", "--discard"]);
    assert_refused(&with_floor(&["--discard", &behind]), 5, &["the same history"]);
    assert_refused(&with_floor(&["--discard", &kept]), 2, &["both --from and --discard"]);
    assert_refused(&with_floor(&["--discard", &other]), 0, &["is given up"]);

    flip_a_bit(&Path::new(&kept).join("INTEGRITY"));
    assert_refused(&with_floor(&[]), 5, &["unreadable INTEGRITY"]);
    assert!(!has_hint(&plan(&old, &["--from", &kept])));
}

#[test]
fn discarded_series_of_a_replaced_key_does_not_prevent_the_recovery() {
    let (old, [kept, other]) = copies();
    let [from, to] = [7, 8].map(|byte| SerialKey::from_bytes([byte; 32]).key_check());
    let code = SeriesCode::new("NEW").unwrap();
    let first = StampNumber::new(0).unwrap();
    let terms = SeriesTerms::new(code, first, 10, 10_000, 60_000, from).unwrap();
    append(&kept, 0, vec![Command::new(Action::RotateSerialKey { from, to })], true);
    append(&other, 0, vec![Command::new(Action::OpenSeries(terms))], true);

    assert_refused(
        &plan(&old, &["--from", &kept, "--discard", &other, "--floor", "NEW=1"]),
        5,
        &["has replaced"],
    );
    let key_file = old.path("new.key");
    fs::write(&key_file, "08".repeat(32)).unwrap();
    let keys = format!("serials.more_key_files={}", key_file.display());
    let source = ["--from", &kept, "--discard", &other];
    let apply =
        [&["recover", "apply"], &source[..], &["--confirm", "test", "--set", &keys]].concat();
    assert_eq!(columns(&NewCluster::of(1).json(&apply)["gaps"], &["series"]), json!([["CPN"]]));
}

#[test]
fn directories_that_cannot_be_compared_are_refused() {
    let (old, [one, damaged]) = copies();
    let mut foreign = one_node();
    let foreign_dir = dir_of(&foreign, 1);
    let refused = |dirs: &[&str], code, words: &[&str]| {
        let output = compare_as(&old, "table", dirs);
        assert_refused(&output, code, words);
        assert!(output.stdout.is_empty());
    };
    refused(&[&one], 2, &["at least two"]);
    refused(&[&one, &format!("{one}/.")], 2, &["at least two"]);
    refused(&[&one, &foreign_dir], 5, &["in use", "stop the node"]);
    foreign.stop(1);
    refused(&[&one, &foreign_dir], 5, &["different clusters"]);
    assert_refused(
        &plan(&old, &["--from", &one, "--discard", &foreign_dir]),
        5,
        &["different clusters"],
    );
    refused(&[&one, &format!("{one}/missing")], 5, &["is not a data directory"]);
    fs::write(Path::new(&damaged).join("ledger/CURRENT"), "").unwrap();
    refused(&[&one, &damaged], 12, &[&damaged, "corrupt"]);
}
