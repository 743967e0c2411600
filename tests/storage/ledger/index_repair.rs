//! Faulty indexes: their detection in a ledger and in a snapshot, and `stampede repair indexes`.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use stampede_domain::{
    AccountId, Action, Command, DrillId, FeatureLevel, PaymentDetails, PaymentId, PaymentReport,
    Quantity, ReversalKind, ReversedAmount, Rupiah,
};
use stampede_storage::keys::{DRILL_PREFIX_BYTES, Table, in_ledger};
use stampede_storage::{DataDir, LedgerStore, RocksLedger, crash_point};
use tempfile::TempDir;

use crate::log_repair::{assert_repair_refused, contents, repair_command};
use crate::snapshot::names;
use crate::support::{
    Twin, assert_sound, cancel_order, entries, entry, index_faults, open_database, open_ledger,
    open_series_with, order_id, payment_name, place_order, price_of, raise_level, record_payment,
    reference, series_code, stamp_document,
};

pub(super) const INDEXES: [u8; 16] = [
    0x08, 0x09, 0x0a, 0x0b, 0x0e, 0x10, 0x12, 0x1b, 0x1e, 0x1f, 0x21, 0x22, 0x23, 0x25, 0x26, 0x27,
];

pub(super) type Rows = BTreeMap<Vec<u8>, Vec<u8>>;
pub(super) type Damage = fn(&rocksdb::DB, &[u8], &[u8]);

pub(super) const LOSE: Damage = |db, key, _| db.delete(key).unwrap();
const ADD: Damage = |db, key, value| db.put([key, &[0]].concat(), value).unwrap();
pub(super) const CHANGE: Damage = |db, key, value| {
    let changed = value.split_last().map_or(vec![0], |(last, rest)| [rest, &[last ^ 1]].concat());
    db.put(key, changed).unwrap();
};

/// Gives every index an entry.
fn trade() -> Vec<Command> {
    let mut commands = vec![open_series_with(0, 0, 99), open_series_with(1, 0, 99), place_order(2)];
    let of_portal = Command::new(Action::PlaceOrder {
        order: order_id(9),
        account: AccountId::new("kiosk.ani").unwrap(),
        series: series_code(1),
        quantity: Quantity::new(3).unwrap(),
    });
    commands.extend([of_portal, cancel_order(9)]);
    for order in [0, 7, 14, 1] {
        commands.extend([
            place_order(order),
            record_payment(order, order, price_of(order)),
            stamp_document(order, order),
        ]);
    }
    let details = PaymentDetails {
        other_ids: vec![PaymentId::new("alias").unwrap()],
        ..PaymentDetails::default()
    };
    let name = payment_name(99);
    let order = order_id(1);
    let amount = Rupiah::from_idr(1);
    commands.push(Command::from(PaymentReport { name, order, amount, details }));
    commands.push(Command::new(Action::ReversePayment {
        payment: payment_name(7),
        reference: reference("cb-1"),
        kind: ReversalKind::Chargeback,
        amount: ReversedAmount::Part(Rupiah::from_idr(10_000)),
    }));
    commands
}

/// The data directory of a stopped node.
pub(super) struct Stopped(TempDir);

impl Stopped {
    fn empty() -> Self {
        let dir = tempfile::tempdir().unwrap();
        DataDir::open(dir.path(), 1).unwrap().set_cluster("c-1", "rush").unwrap();
        Self(dir)
    }

    /// The real ledger and one drill have traded.
    pub(super) async fn new() -> Self {
        let node = Self::empty();
        let mut all = entries(0, 2);
        let in_drill =
            trade().into_iter().map(|command| command.in_drill(DrillId::new(1))).collect();
        all.extend([
            raise_level(2, FeatureLevel::ONE),
            entry(3, 1, trade()),
            entry(4, 1, in_drill),
        ]);
        node.open().apply(all).await.unwrap();
        node
    }

    pub(super) fn path(&self) -> &Path {
        self.0.path()
    }

    pub(super) fn open(&self) -> RocksLedger {
        open_ledger(self.path()).unwrap()
    }

    pub(super) fn database(&self) -> rocksdb::DB {
        open_database(self.path())
    }

    pub(super) fn rows(&self) -> Rows {
        let db = self.database();
        db.iterator(rocksdb::IteratorMode::Start)
            .map(Result::unwrap)
            .map(|(key, value)| (key.into(), value.into()))
            .collect()
    }

    /// Damages the last entry of a table, in the drill or in the real ledger.
    pub(super) fn damage(&self, tag: u8, is_of_drill: bool, damage: Damage) {
        let is_wanted = |key: &[u8]| match is_of_drill {
            true => key[0] == Table::Drills as u8 && key[DRILL_PREFIX_BYTES] == tag,
            false => key[0] == tag,
        };
        let (key, value) = self.rows().into_iter().rfind(|(key, _)| is_wanted(key)).unwrap();
        damage(&self.database(), &key, &value);
    }

    fn repair(&self, flags: &[&str]) -> Value {
        let output = repair_command("indexes", self.path(), flags).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        serde_json::from_slice(&output.stdout).unwrap()
    }

    fn rebuild(&self) -> Value {
        let shown = self.repair(&["--confirm", "rush"]);
        assert_eq!(shown["outcome"], "rebuilt");
        shown
    }

    fn assert_refused(&self, name: &str, cause: &str) {
        assert_repair_refused("indexes", self.path(), name, cause);
    }
}

#[tokio::test]
async fn lost_extra_and_changed_entries_of_every_index_are_found_and_rebuilt() {
    let node = Stopped::new().await;
    assert_eq!(node.repair(&[])["outcome"], "intact");
    let intact = node.rows();
    for (tag, is_of_drill) in INDEXES
        .into_iter()
        .flat_map(|tag| [(tag, false), (tag, true)])
        .filter(|it| ![(0x10, true), (0x23, true), (0x26, true), (0x27, true)].contains(it))
    {
        for (damage, finding) in
            [(LOSE, "lacks entries"), (ADD, "has extra entries"), (CHANGE, "has wrong entries")]
        {
            node.damage(tag, is_of_drill, damage);
            // The pages belong to the index of the rows.
            let tag = if tag == Table::OrderPages as u8 { Table::AccountRows as u8 } else { tag };
            let expected = format!(
                "(table {tag:02x}{}) {finding}",
                if is_of_drill { " of the drill ledgers" } else { "" }
            );
            let faults = node.rebuild()["faults"].clone();
            assert!(
                matches!(&faults.as_array().unwrap()[..], [fault] if fault.to_string().contains(&expected)),
                "{faults}"
            );
            assert!(node.rows() == intact, "{expected}");
        }
    }
    assert_eq!(names(&node.path().join("ledger")).len(), 2, "one generation and CURRENT");
    assert_sound(&node.open());
}

#[tokio::test]
async fn faulty_ending_of_an_account_is_found_and_rebuilt() {
    let node = Stopped::new().await;
    let intact = node.rows();
    for damage in [LOSE, ADD, CHANGE] {
        node.damage(Table::AccountEndings as u8, false, damage);
        let fault = "the index of orders by account (table 1e) has wrong entries";
        assert_eq!(node.rebuild()["faults"], json!([fault]));
        assert!(node.rows() == intact);
    }
}

#[tokio::test]
async fn missing_head_of_a_group_is_found() {
    let node = Stopped::new().await;
    let intact = node.rows();
    let head = intact.keys().find(|key| key[0] == Table::UnappliedPayments as u8).unwrap();
    node.database().delete(head).unwrap();
    let faults = index_faults(&node.open().scan());
    assert_eq!(faults, ["the index of payments by order (table 12) has wrong entries"]);
    node.rebuild();
    assert!(node.rows() == intact);
}

/// Leaves a ledger as release 0.3.0 does after a rollback: with its marker and its indexes, and
/// with rows that it has not kept up.
fn index_as_third_release(node: &Stopped) {
    node.damage(Table::AccountRows as u8, false, CHANGE);
    node.damage(Table::OrderPages as u8, true, ADD);
    let db = node.database();
    db.put(b"\x00groups", 4_u64.to_be_bytes()).unwrap();
    for drill in [None, DrillId::new(1)] {
        for key in [b"\x13portal-1/", b"\x1aportal-1/"] {
            db.put(in_ledger(drill, key.to_vec()), b"entry").unwrap();
        }
    }
}

/// That release deletes its marker first, and then the indexes that it knows.
fn interrupt_build_of_third_release(node: &Stopped) {
    node.database().delete(b"\x00groups").unwrap();
    node.damage(Table::AccountDocuments as u8, false, LOSE);
}

/// Release 0.6.0 has another layout, and does not maintain the newer tables.
fn index_as_sixth_release(node: &Stopped) {
    node.damage(Table::AccountRows as u8, false, CHANGE);
    for tag in INDEXES.into_iter().filter(|tag| *tag > Table::TrailIndex as u8) {
        node.damage(tag, false, ADD);
    }
    node.database().put(b"\x00groups", [0, 0, 0, 0, 0, 0, 0, 4, 1]).unwrap();
}

#[tokio::test]
async fn upgrade_after_a_rollback_builds_the_indexes_even_if_nothing_was_applied() {
    for roll_back in
        [index_as_third_release, interrupt_build_of_third_release, index_as_sixth_release]
    {
        let node = Stopped::new().await;
        let intact = node.rows();
        roll_back(&node);
        assert_eq!(node.repair(&[])["outcome"], "intact");
        assert_sound(&node.open());
        assert!(node.rows() == intact);
    }
}

#[tokio::test]
async fn indexes_that_the_first_release_left_missing_or_stale_are_no_fault() {
    let node = Stopped::empty();
    let all = entries(5, 120);
    let mut twin = Twin::default();
    for (round, part) in all.chunks(60).enumerate() {
        let db = node.database();
        part.iter().for_each(|entry| twin.apply_as_released(&db, entry));
        // A checkpoint, as that release takes it for a snapshot.
        let snapshot = node.path().join(format!("snapshots/{}-1", round * 60 + 59));
        rocksdb::checkpoint::Checkpoint::new(&db).unwrap().create_checkpoint(&snapshot).unwrap();
        drop(db);
        assert_eq!(node.repair(&[])["outcome"], "intact");
        fs::remove_dir_all(snapshot).unwrap();
        // The indexes that it does maintain are checked.
        node.damage(Table::Holders as u8, false, LOSE);
        assert_eq!(node.rebuild()["faults"].as_array().unwrap().len(), 1);
        assert_sound(&node.open());
    }
}

#[tokio::test]
async fn dry_run_and_refusals_change_nothing() {
    let node = Stopped::new().await;
    node.damage(Table::Holders as u8, false, LOSE);
    node.open().build_snapshot().await.unwrap();
    let before = contents(node.path());
    let faults = ["the index of stamp holders (table 09) lacks entries: it has 3 of 4"];
    let expected = json!({"node": 1, "cluster": "rush", "outcome": "dry_run", "faults": faults, "faulty_snapshots": ["4-1"]});
    assert_eq!(node.repair(&[]), expected);
    assert!(contents(node.path()) == before);

    node.assert_refused("other", "belongs to cluster \"rush\"");
    let running = DataDir::open(node.path(), 1).unwrap();
    node.assert_refused("rush", "in use by another process");
    drop(running);
    node.damage(Table::Stampings as u8, false, LOSE);
    node.assert_refused("rush", "its records hash to");
    Stopped(tempfile::tempdir().unwrap()).assert_refused("rush", "is not a data directory");
}

#[tokio::test]
async fn interrupted_repair_leaves_the_old_indexes_or_the_new_and_can_be_repeated() {
    for (point, faults_left) in
        [("ledger.flush.after_ingest", 1), ("snapshot.remove.after_rename", 0)]
    {
        let node = Stopped::new().await;
        node.damage(Table::Holders as u8, false, LOSE);
        let ledger = node.open();
        ledger.apply(vec![entry(5, 1, Vec::new())]).await.unwrap();
        ledger.build_snapshot().await.unwrap();
        let before = index_faults(&ledger.scan());
        drop(ledger);

        let output = repair_command("indexes", node.path(), &["--confirm", "rush"])
            .env(crash_point::VARIABLE, point)
            .output()
            .unwrap();
        assert!(
            String::from_utf8_lossy(&output.stderr).contains(&format!("crash point {point}")),
            "{output:?}"
        );
        assert_eq!(node.repair(&[])["faults"], json!(before[..faults_left]));
        if faults_left > 0 {
            assert_eq!(node.rebuild()["faulty_snapshots"], json!(["5-1"]));
        }
        assert_eq!(node.repair(&[])["outcome"], "intact");
        assert_sound(&node.open());
    }
}
