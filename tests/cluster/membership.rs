//! Tests of membership changes: nodes join with tokens and get their ids from the log, one change
//! runs at a time, and no change may lose the quorum.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use stampede_proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use stampede_test_support::block_on;

use crate::failures::damage::assert_refuses;
use crate::harness::{BackgroundCommand, Cluster, until};
use crate::rejoin::place_order;
use crate::support::drill_controls::arm_crash_point;
use crate::support::output::{assert_refused, stderr_of};
use crate::support::steps::Steps as _;

/// Places orders at `address` while `work` runs, retrying each until it is acknowledged. Returns
/// their number.
pub(crate) fn under_load(address: &str, work: impl FnOnce()) -> u64 {
    let is_over = AtomicBool::new(false);
    let placed = AtomicU64::new(0);
    let load = || {
        block_on(async {
            let mut client = Client::connect(format!("http://{address}")).await.unwrap();
            while !is_over.load(Ordering::Acquire) {
                place_order(&mut client).await;
                placed.fetch_add(1, Ordering::AcqRel);
            }
        });
    };
    std::thread::scope(|scope| {
        let load = scope.spawn(load);
        let worked = std::panic::catch_unwind(std::panic::AssertUnwindSafe(work));
        is_over.store(true, Ordering::Release);
        load.join().unwrap();
        worked.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    });
    placed.into_inner()
}

/// Starts `member replace` in the background, where it waits for a node at `address`.
pub(crate) fn spawn_replace(cluster: &Cluster, old: u64, address: &str) -> BackgroundCommand {
    let old = old.to_string();
    cluster.spawn_command(&["member", "replace", &old, "--with", address, "--confirm", "test"])
}

/// Orders that wait for their payment, as the ledger of this node counts them.
fn orders_at(cluster: &Cluster, node: u64) -> Option<u64> {
    cluster.metric(node, "stampede_orders{state=\"awaiting_payment\"}")
}

#[test]
fn node_joins_is_promoted_and_removed_under_load() {
    let mut cluster = Cluster::running();
    let address = cluster.client_address(1);
    let fourth = cluster.add();
    let token = cluster.token();
    cluster.start_joining(fourth, &token);
    cluster.until_started(fourth);
    assert_eq!(
        cluster.members().last().unwrap(),
        &(4, "learner".to_owned()),
        "the log has minted its id"
    );
    let placed = under_load(&address, || {
        cluster.until_caught_up(4);
        let planned = cluster.json(None, &["member", "promote", "4", "--dry-run"]);
        assert_eq!(planned["voters_after"], serde_json::json!([1, 2, 3, 4]));
        assert_eq!(cluster.voters(), [1, 2, 3], "a dry run changes nothing");
        let made = cluster.json(None, &["member", "promote", "4"]);
        assert_eq!(
            (&made["outcome"], &made["quorum_after"]),
            (&"done".into(), &"4 voters, quorum 3, 4 reachable: 1 more may be lost".into())
        );
        assert_eq!(cluster.voters(), [1, 2, 3, 4]);
        assert_eq!(cluster.json(None, &["member", "promote", "4"])["outcome"], "was done before");
    });
    until("all four hold the same", || cluster.same_digest());
    assert_eq!(
        orders_at(&cluster, fourth),
        Some(placed),
        "what was acknowledged is on the new node, too"
    );

    // Its id is in its data directory from now on.
    cluster.kill(fourth);
    cluster.start(fourth);
    until("all four hold the same again", || cluster.same_digest());

    let more = under_load(&address, || {
        let removed = cluster.stampede(&["member", "remove", "4"]);
        let stderr = stderr_of(&removed);
        assert_eq!(removed.status.code(), Some(2), "nobody is there to ask: {stderr}");
        assert!(
            stderr.contains("--confirm test") && stderr.contains("after:  3 voters"),
            "{stderr}"
        );
        assert_eq!(cluster.voters(), [1, 2, 3, 4]);
        let made = cluster.json(None, &["member", "remove", "4", "--confirm", "test"]);
        assert_eq!(made["voters_after"], serde_json::json!([1, 2, 3]));
    });
    assert_eq!(cluster.wait(fourth).code(), Some(24), "{}", cluster.log(fourth));
    until("the three hold all orders", || {
        (1..=3).all(|node| orders_at(&cluster, node) == Some(placed + more))
    });
    assert_eq!(cluster.ok("member remove 4 --confirm test")["outcome"], "was done before");

    // It comes back, and is told what it is.
    assert_refuses(&mut cluster, fourth, 24, "node 4 was removed from cluster");
    assert!(cluster.log(fourth).contains("stampede member add"));
    // Nor can it come back as another by the token that it had.
    cluster.wipe_disk(fourth);
    cluster.start_joining(fourth, &token);
    assert_eq!(cluster.wait(fourth).code(), Some(5), "{}", cluster.log(fourth));
    // With one of its own it is a new node: its old id is spent.
    let token = cluster.token();
    cluster.start_joining(fourth, &token);
    cluster.until_caught_up(5);
}

#[test]
fn token_is_single_use_and_removed_leader_transfers_first() {
    let mut cluster = Cluster::running();
    let fourth = cluster.add();
    let fifth = cluster.add();
    let token = cluster.token();
    cluster.start_joining(fourth, &token);
    cluster.until_caught_up(4);
    cluster.start_joining(fifth, &token);
    assert_eq!(cluster.wait(fifth).code(), Some(5), "{}", cluster.log(fifth));
    cluster.assert_logged(fifth, "a token is for one");
    cluster.json(None, &["member", "promote", "4"]);

    let leader = cluster.until_leader();
    let made = cluster.json(None, &["member", "remove", &leader.to_string(), "--confirm", "test"]);
    assert_eq!(made["outcome"], "done");
    assert_eq!(cluster.wait(leader).code(), Some(24), "{}", cluster.log(leader));
    until("another leads", || cluster.leader().is_some_and(|now| now != leader));
    assert_eq!(cluster.voters().len(), 3);
    let placed = cluster.stampede(&["order", "place", "--series", "CPN"]);
    assert!(placed.status.success(), "{placed:?}");
}

#[test]
fn stored_id_and_token_take_the_place_of_a_founders_id() {
    let mut cluster = Cluster::running();
    let preferring = ("STAMPEDE_PREFER_STORED_ID", "true".as_ref());
    cluster.kill(3);
    cluster.wipe_disk(3);
    cluster.until_leader();
    let address = cluster.peer_address(3);
    let replace = spawn_replace(&cluster, 3, &address);

    cluster.start_in(3, &[preferring, ("STAMPEDE_JOIN", replace.token().as_ref())]);
    let (code, printed) = replace.wait();
    assert_eq!(code, Some(0), "{printed}");
    assert_eq!(cluster.voters(), [1, 2, 4]);

    cluster.kill(3);
    cluster.start_in(3, &[preferring]);
    cluster.json(None, &["health", "--wait"]);
}

#[test]
fn stop_is_held_back_until_the_majority_can_spare_the_node() {
    let mut cluster = Cluster::running();
    cluster.kill(3);
    cluster.until_leader();

    let mut command = cluster.client();
    command.args(["drain", "--before-stop", "--admin", &cluster.admin_address(1)]);
    let mut hook = command.spawn().unwrap();
    until("node 1 is drained", || !cluster.is_serving(1));
    // Every other reason to stop would have ended the wait by now.
    std::thread::sleep(std::time::Duration::from_secs(12));
    let early_exit = hook.try_wait().unwrap();

    cluster.start(3);
    assert!(hook.wait().unwrap().success());
    assert_eq!(early_exit, None, "the majority needed node 1");
}

#[test]
fn change_that_would_lose_quorum_is_rejected() {
    let mut cluster = Cluster::running();
    let leader = cluster.until_leader();
    let mut others = cluster.nodes().into_iter().filter(|node| *node != leader);
    let gone = others.next().unwrap();
    let stays = others.next().unwrap();
    cluster.kill(gone);
    let remove = ["member", "remove", &stays.to_string(), "--confirm", "test"];
    let message = format!(
        "removing node {stays} leaves 2 voters, quorum 2, of which 1 is reachable: refused \
         (QUORUM_AT_RISK)"
    );
    until("the leader does not hear the one that is gone", || {
        let planned = cluster.stampede(&[&remove[..], &["--dry-run"]].concat());
        stderr_of(&planned).contains(&message)
    });
    let refused = cluster.stampede(&remove);
    assert_eq!(refused.status.code(), Some(5), "{refused:?}");
    assert_eq!(cluster.voters(), [1, 2, 3]);
    // The one that is gone may be removed: the others are two of two.
    let removed = cluster.json(None, &["member", "remove", &gone.to_string(), "--confirm", "test"]);
    assert_eq!(removed["quorum_after"], "2 voters, quorum 2, 2 reachable: 0 more may be lost");
    for line in ["member remove 9 --dry-run", "member promote 9 --dry-run"] {
        assert_eq!(cluster.run(line).status.code(), Some(7), "{line}");
    }
    let wrong_name =
        cluster.stampede(&["member", "remove", &stays.to_string(), "--confirm", "other"]);
    assert_eq!(wrong_name.status.code(), Some(5));
    // It missed its own removal, and is told.
    cluster.start(gone);
    assert_eq!(cluster.wait(gone).code(), Some(24), "{}", cluster.log(gone));
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn interrupted_replacement_resumes_at_every_step() {
    let mut cluster = Cluster::running();
    let old = 3;
    let fourth = cluster.add();
    let address = cluster.peer_address(fourth);
    let replace = ["member", "replace", "3", "--with", &address, "--confirm", "test"];
    let planned = cluster.stampede(&[&replace[..], &["--dry-run"]].concat());
    assert!(stderr_of(&planned).contains("would create a token"), "{planned:?}");

    let restart_leader = |cluster: &mut Cluster| {
        let leader = cluster.until_leader();
        cluster.kill(leader);
        cluster.start_and_wait(leader);
        until("a leader", || cluster.leader().is_some());
    };
    // Step 1: it has made a token, and waits for the node.
    let begun = cluster.spawn_command(&replace);
    begun.until_printed("step 1 of 3");
    restart_leader(&mut cluster);
    assert!(begun.stderr().contains("step 1 of 3"), "{}", begun.stderr());
    drop(begun);
    assert_eq!(cluster.members().len(), 3);

    // Step 2: the node is a member, and dies as soon as it has kept its id.
    let begun = cluster.spawn_command(&replace);
    let token = begun.token();
    cluster.start_joining_until(fourth, &token, "data_dir.create.after_identity");
    begun.until_printed("step 2 of 3");
    assert_eq!(cluster.wait(fourth).code(), None, "{}", cluster.log(fourth));
    drop(begun);
    restart_leader(&mut cluster);
    let refused = cluster.run("member replace 3 --with 4 --confirm test --wait 1s");
    assert_refused(&refused, 8, "run the command again to resume");
    assert_eq!(cluster.voters(), [1, 2, 3]);

    // Step 3: the node is there, under the id that it has; the leader dies with the voters half
    // changed, and the command with it.
    if cluster.leader() == Some(old) {
        assert!(cluster.stampede(&["leader", "transfer", "--to", "1"]).status.success());
    }
    let leader = cluster.until_leader();
    arm_crash_point(&cluster, leader, "ledger.apply.joint");
    cluster.start_joining(fourth, &token);
    let begun = cluster.spawn_command(&replace);
    begun.until_printed("step 3 of 3");
    assert_eq!(cluster.wait(leader).code(), None, "{}", cluster.log(leader));
    drop(begun);
    cluster.start_and_wait(leader);
    until("a leader", || cluster.leader().is_some());
    let (code, stderr) = cluster.spawn_command(&replace).wait();
    assert_eq!(code, Some(0), "{stderr}");
    assert_eq!(cluster.voters(), [1, 2, 4]);
    assert_eq!(cluster.wait(old).code(), Some(24), "{}", cluster.log(old));
    let again = cluster.json(None, &replace);
    assert_eq!(
        (&again["outcome"], &again["voters_after"]),
        (&"was done before".into(), &serde_json::json!([1, 2, 4]))
    );
    assert!(cluster.stampede(&["order", "place", "--series", "CPN"]).status.success());
}
