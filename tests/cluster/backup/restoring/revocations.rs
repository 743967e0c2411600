//! Revocations reach the archive before they are acknowledged, so that no restore undoes them.

use std::fs;

use serde_json::{Value, json};

use super::super::restored::restored_from;
use super::super::{Folder, assert_refused, text};
use crate::harness::{Cluster, until};
use crate::support::output::{elements, stderr_of};
use crate::support::steps::{Steps as _, one_node, one_node_with};

/// Starts one node that has a backup, with the default archive interval.
fn with_first_backup() -> (Cluster, Folder) {
    let folder = Folder::new();
    let cluster = one_node_with(&[&folder.setting()]);
    until("the first backup exists", || !folder.names("backups").is_empty());
    (cluster, folder)
}

#[test]
fn revocation_just_before_the_disaster_survives_the_restore() {
    for kind in ["key", "name"] {
        let (mut old, folder) = with_first_backup();
        let key = old.ok("key create clerk desk");
        let named = match kind {
            "key" => vec![text(&key, "id")],
            _ => vec!["--role", "clerk", "--name", "desk"],
        };
        let revoked = old.json(None, &[&["key", "revoke"], &named[..]].concat());
        let credentials = old.ok("key list");
        old.kill(1);
        assert_eq!(revoked["backed_up"], true, "{kind}");
        assert!(elements(&credentials).any(|it| it["revoked"] == true), "{kind}");

        // Without the heartbeat, the restore need not wait for the next one.
        let _may_not_exist_yet = fs::remove_file(folder.path("heartbeat.json"));
        assert_eq!(restored_from(&folder, &[]).ok("key list"), credentials, "{kind}");
    }
}

#[test]
fn revocation_takes_effect_while_the_archive_is_away_and_says_so() {
    let (old, folder) = with_first_backup();
    let key = old.ok("key create clerk desk");
    let revoke = ["key", "revoke", text(&key, "id"), "-o", "json"];
    let away = old.path("away");
    fs::rename(folder.arg(), &away).unwrap();
    fs::write(folder.arg(), "").unwrap();

    let output = old.stampede(&revoke);
    assert_refused(&output, 11, &["is in effect, but is not yet backed up", "repeat the command"]);
    let printed: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!([&printed["revoked"], &printed["backed_up"]], [&json!(true), &json!(false)]);
    assert_eq!(old.ok("key list")[0]["revoked"], true);

    fs::remove_file(folder.arg()).unwrap();
    fs::rename(&away, folder.arg()).unwrap();
    let repeated = old.stampede(&revoke);
    assert_refused(&repeated, 0, &[]);
    assert!(!stderr_of(&repeated).contains("warning"), "{repeated:?}");
}

#[test]
fn cluster_without_an_archive_asks_for_a_backup() {
    let cluster = one_node();
    let revoked = cluster.run("key revoke --role clerk --name desk");
    assert_refused(&revoked, 0, &["no archive has this revocation", "take a new backup"]);
}
