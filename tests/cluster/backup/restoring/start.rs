//! The start of a restored ledger: the files of a verified backup, or a full replay.

use serde_json::{Value, json};

use super::super::restored::{NewCluster, restore, serial_status, sold, started};
use super::super::{Folder, assert_refused, flip_a_bit, id_of};
use crate::support::steps::{Steps as _, one_node};

#[test]
fn restore_starts_from_the_newest_verified_backup_before_its_point_and_gives_the_same_ledger() {
    let mut old = one_node();
    let folder = Folder::new();
    let first_order = sold(&old, "CPN");
    let first = folder.json(&old, "create", &[]);
    let second_order = sold(&old, "CPN");
    let second = folder.json(&old, "create", &[]);
    old.kill(1);
    let start_of = |folder: &Folder, flags: &[&str]| {
        let new = NewCluster::of(1);
        let copy = folder.copy();
        let restored = new.json(&restore(&copy, flags));
        (restored["started_from"].clone(), restored["kept_audit_head"].clone(), new)
    };
    let assert_whole = |flags: &[&str], base: &Value| {
        let (started_from, head, new) = start_of(&folder, flags);
        assert_eq!((&started_from, &head), (base, &second["audit_head"]), "{flags:?}");
        let new = started(new);
        assert_eq!(
            [&first_order, &second_order].map(|order| serial_status(&new, order)),
            ["issued"; 2]
        );
        new.ok("check invariants");
    };
    assert_whole(&[], &json!(null));
    folder.json(&old, "verify", &[id_of(&first)]);
    assert_whole(&[], &first["id"]);

    let damaged = folder.copy();
    flip_a_bit(&damaged.file_not_in(id_of(&first), id_of(&second)));
    assert_refused(
        &NewCluster::of(1).run(&restore(&damaged, &[])),
        0,
        &["the whole history is replayed"],
    );

    folder.json(&old, "verify", &[id_of(&second)]);
    assert_whole(&[], &second["id"]);
    assert_whole(&["--full-replay"], &json!(null));
    let index = first["log_index"].as_u64().unwrap();
    assert_eq!(start_of(&folder, &["--through", &(index + 1).to_string()]).0, first["id"]);
    assert_eq!(start_of(&folder, &["--through", &(index - 1).to_string()]).0, json!(null));
}
