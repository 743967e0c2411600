//! Questions before the steps that cannot be undone, at a terminal and in a script.

use std::io::Write as _;
use std::iter;
use std::process::{Command, Stdio};

use stampede_test_support::has_program;

use super::super::restored::{NewCluster, restore, sold, started};
use super::super::{Folder, assert_refused, backed_up, dir_of, stdout_of, text};
use super::{archiving, successor};
use crate::support::steps::{Steps as _, one_node};

/// Runs `command` at a terminal, types `reply`, and checks the exit code. Returns the screen.
#[track_caller]
fn answer(command: &Command, reply: &str, code: i32) -> String {
    let words = iter::once(command.get_program()).chain(command.get_args());
    let quoted: Vec<String> = words.map(|word| format!("'{}'", word.to_str().unwrap())).collect();
    let mut script = Command::new("script");
    script.args(["-qec", &quoted.join(" "), "/dev/null"]).env("STAMPEDE_CONTEXT", "none");
    script.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    let mut child = script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut keyboard = child.stdin.take().unwrap();
    keyboard.write_all(reply.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    let screen = stdout_of(&output);
    assert_eq!(output.status.code(), Some(code), "{screen}");
    screen
}

#[test]
fn abandoning_pruning_and_restoring_ask_first() {
    if !has_program("script") {
        return;
    }
    let mut old = one_node();
    let folder = Folder::new();
    for _ in 0..2 {
        old.buy(2);
        folder.json(&old, "create", &[]);
    }
    let mut abandon = old.client();
    abandon.args(["backup", "abandon-leases", folder.arg()]);
    assert!(answer(&abandon, "\n", 5).contains("sell codes twice"));
    answer(abandon.arg("--yes"), "", 0);

    let mut prune = old.client();
    prune.args(["backup", "prune", folder.arg(), "--keep-last", "1"]);
    answer(&prune, "n\n", 5);
    assert_eq!(folder.names("backups").len(), 2);
    answer(&prune, "y\n", 0);
    assert_eq!(folder.names("backups").len(), 1);

    old.kill(1);
    let rehearsal = NewCluster::of(1);
    answer(&rehearsal.plain_command(&restore(&folder, &["--rehearsal"])), "", 0);
    let new = NewCluster::of(1);
    let command = new.plain_command(&restore(&folder, &[]));
    assert!(answer(&command, "y\n", 5).contains("neither hold nor sell was chosen"));
    assert!(answer(&command, "hold\n\n", 5).contains("is retired"));
    assert!(!new.data_dir().exists());
    assert_eq!(folder.names("leases"), ["probe"]);
    assert!(answer(&command, "hold\ny\n", 0).contains("Next, as"));
    assert_eq!(started(new).ok("recover status")["traffic_held"], true);
}

#[test]
fn target_that_was_restored_before_asks_first_and_names_the_later_one() {
    if !has_program("script") {
        return;
    }
    let mut old = one_node();
    let folder = backed_up(&old);
    old.kill(1);
    let (first, later_target) = successor(&[]);
    first.json(&restore(&folder, &[]));
    let records = folder.names("leases");

    let second = NewCluster::of(1);
    let screen = answer(&second.plain_command(&restore(&folder, &[])), "\n", 5);
    assert!(screen.contains("This history is outdated"), "{screen}");
    assert!(screen.contains(&format!("instead: {}", later_target.arg())), "{screen}");
    assert_eq!(folder.names("leases"), records);
}

#[test]
fn recovery_shows_its_cost_and_asks() {
    if !has_program("script") {
        return;
    }
    let mut old = one_node();
    for series in ["AAA", "BBB"] {
        old.ok(&format!("series open {series} --capacity 100"));
    }
    sold(&old, "AAA");
    old.kill(1);
    let dir = dir_of(&old, 1);
    let new = NewCluster::of(1);
    let mut command = new.plain_command(&["recover", "apply", "--from", &dir, "--floor", "AAA=30"]);

    let screen = answer(&command, "sell\n\n", 5);
    let (cost, _) = screen.split_once("Continue?").unwrap();
    let cost = cost.split_whitespace().collect::<Vec<_>>().join(" ");
    for part in
        [dir.as_str(), "is lost", "Rp20 000 is at risk", "AAA 28 70 sells", "BBB 100 0 retired"]
    {
        assert!(cost.contains(part), "{screen}");
    }
    assert!(!new.data_dir().exists());

    let screen = answer(command.env("STAMPEDE_INSTALLER", "1"), "sell\ny\n", 0);
    assert!(new.data_dir().exists());
    assert!(!screen.contains("Next, as"), "{screen}");
    assert!(!screen.contains("unknown variable STAMPEDE_INSTALLER"), "{screen}");
}

#[test]
fn script_without_yes_leaves_a_stopped_cluster_able_to_sell() {
    let (mut old, folder) = archiving(&[]);
    old.kill(1);
    let before = (folder.contents(), records(&folder));

    let new = NewCluster::of(1);
    let refused = new.plain_command(&restore(&folder, &[])).output().unwrap();
    assert_refused(&refused, 5, &["is lost", "nothing was changed", "add --yes"]);
    assert!(!new.data_dir().exists());
    assert_eq!((folder.contents(), records(&folder)), before);

    old.start_and_wait(1);
    old.until_leader();
    sold(&old, "CPN");
}

/// Returns the names of the target's lease and restore records.
fn records(folder: &Folder) -> Vec<String> {
    folder.names("leases").into_iter().filter(|name| name != "probe").collect()
}

#[test]
fn stamp_that_may_be_used_already_needs_a_choice() {
    let mut old = one_node();
    let order = old.buy(1);
    let folder = backed_up(&old);
    let stamped = old.json(None, &["stamp", "apply", &order, "--sha256", &"a".repeat(64)]);
    old.kill(1);

    let new = NewCluster::of(1);
    let dir = dir_of(&old, 1);
    let recovery = ["recover", "apply", "--from", &dir, "--confirm", "other"];
    new.refuses(&recovery, 5, &["belong to cluster test, not other"]);
    let undecided = new.plain_command(&restore(&folder, &["--yes"])).output().unwrap();
    assert_refused(&undecided, 5, &["Rp10 000 is at risk", "add either --hold or --no-hold"]);
    assert!(!new.data_dir().exists());

    let restored = new.json(&restore(&folder, &["--hold", "--floor", "CPN=10"]));
    assert_eq!([&restored["unconfirmed_stamps"], &restored["unconfirmed_idr"]], [1, 10_000]);
    let new = started(new);
    let status = |key: &str| new.ok("recover status")[key].clone();
    assert_eq!(status("unconfirmed_idr"), restored["unconfirmed_idr"]);

    let second = ["stamp", "apply", &order, "--sha256", &"b".repeat(64)];
    assert_eq!(status("traffic_held"), true);
    let receipts = new.path("receipts.csv");
    std::fs::write(&receipts, text(&stamped, "recovery_receipt")).unwrap();
    new.json(None, &["recover", "receipts", receipts.to_str().unwrap()]);
    new.ok("recover resume");
    assert_refused(&new.stampede(&second), 1, &["ORDER_EXHAUSTED"]);
    assert_eq!(status("certain_loss_idr"), 0);
}
