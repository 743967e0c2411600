//! Backups that a release wrote, with their archive: they verify, and restore every record.

use serde_json::{Value, json};
use stampede::domain::FeatureLevel;

use super::fixture::{self, BACKUPS, Fixture};
use crate::harness::until;
use crate::support::json::assert_same_values;
use crate::workload::{level_one, secure};

fn with_backups() -> Vec<Fixture> {
    let fixtures: Vec<_> = fixture::all().into_iter().filter(Fixture::has_level_one).collect();
    assert!(!fixtures.is_empty(), "no fixture has a backup");
    fixtures
}

/// Leaves out the values that a restore changes.
pub(super) fn kept_by_restore(answer: &Value) -> Value {
    let mut answer = answer.clone();
    fixture::remove_keys(&mut answer, &["unconfirmed", "voidable_until_at_ms"]);
    answer
}

#[test]
fn released_backups_are_listed_and_verify_with_the_same_totals() {
    for fixture in with_backups() {
        let mut client = fixture.configure(1);
        let target = fixture.folder.path().join(BACKUPS);
        let line = format!("backup list {}", target.display());
        assert_same_values(&line, &json!(fixture.answers.backups), &client.run(&line));
        for (id, released) in &fixture.answers.verified_backups {
            let line = format!("backup verify {} {id}", target.display());
            assert_same_values(&line, released, &client.run(&line));
        }
    }
}

#[test]
fn each_released_backup_and_its_archive_restore_every_record() {
    for fixture in with_backups() {
        let answers = &fixture.answers;
        let target = fixture.folder.path().join(BACKUPS);
        for id in answers.verified_backups.keys() {
            let mut client = fixture.configure(1);
            let restored = client.run(&format!(
                "backup restore {} {id} {}",
                target.display(),
                client.node_arguments(1)
            ));
            assert_eq!(restored["kept_audit_head"], answers.audit["audit_head"]);
            client.cluster.start(1);
            client.cluster.until_started(1);
            client.run("init --wait");
            assert_eq!(
                client.run("upgrade status")["level"],
                FeatureLevel::LATEST.0,
                "a restore raises the level"
            );
            until("the node serves", || client.cluster.is_serving(1));
            // Refunds are held until then.
            client.run("recover finish --no-payouts");

            let is_read = |line: &str| {
                line.split(' ').nth(1).is_none_or(|verb| ["get", "list", "balance"].contains(&verb))
            };
            for (line, released) in answers.by_command.iter().filter(|(line, _)| is_read(line)) {
                assert_same_values(line, &kept_by_restore(released), &client.run(line));
            }
            secure::check_access(&mut client, &[2, 3]);
            level_one::check_drill_ledgers(&client.cluster, &[2, 3]);
            client.run("check invariants");
        }
    }
}
