//! Marks of verified backups, and replays that start from them.

use std::fs;

use serde_json::json;

use super::{Folder, assert_refused, flip_a_bit, id_of};
use crate::support::output::column;
use crate::support::steps::one_node;

#[test]
fn replay_starts_from_the_newest_verified_backup() {
    let cluster = one_node();
    let target = Folder::new();
    let back_up = || {
        cluster.buy(2);
        id_of(&target.json(&cluster, "create", &[])).to_owned()
    };
    let verify = |flags: &[&str]| {
        let verified = target.json(&cluster, "verify", flags);
        json!([verified["started_from"], verified["orders"]])
    };
    let marks = || json!(column(&target.json(&cluster, "list", &[]), "verified"));
    let ids = [back_up(), back_up(), back_up()];
    assert_eq!(verify(&[&ids[1]]), json!([null, 2]));
    assert_eq!(verify(&[&ids[0]]), json!([null, 1]), "a later backup is no start");
    target.json(&cluster, "prune", &["--keep-last", "1", "--dry-run"]);
    assert_eq!(marks(), json!([true, true, false]));
    assert_eq!(verify(&[]), json!([ids[1], 3]));
    assert_eq!(verify(&[]), json!([ids[2], 3]));
    assert_eq!(verify(&["--full-replay"]), json!([null, 3]));

    // A mark does not vouch for the files, and a damaged start does not fail a later backup.
    let table = target.newest_table(&ids[2]).1;
    flip_a_bit(&table);
    target.refuses(&cluster, "verify", &[], 12, &["is altered"]);
    flip_a_bit(&table);
    let newest = back_up();
    flip_a_bit(&target.file_not_in(&ids[2], &newest));
    assert_eq!(verify(&[]), json!([null, 4]));

    target.json(&cluster, "prune", &["--keep-last", "1", "--full-replay"]);
    assert_eq!(target.names("verified"), [format!("{newest}.json")]);
}

#[test]
fn target_that_takes_no_mark_still_verifies() {
    let cluster = one_node();
    let target = Folder::new();
    let id = id_of(&target.json(&cluster, "create", &[])).to_owned();
    // A folder in the mark's place fails the write, for root too.
    fs::create_dir_all(target.path(&format!("verified/{id}.json/blocked"))).unwrap();
    assert_refused(
        &target.run(&cluster, "verify", &[]),
        0,
        &["verification record was not written"],
    );
    assert_eq!(target.json(&cluster, "list", &[])[0]["verified"], false);
}
