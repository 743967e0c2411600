//! Operator commands as people type them: twice, with other spellings, and with mistakes.

use crate::harness::{Cluster, until};
use crate::membership::spawn_replace;
use crate::support::output::{elements, stderr_of};
use crate::support::steps::Steps as _;

#[track_caller]
fn assert_exits(cluster: &Cluster, line: &str, code: i32) -> String {
    let output = cluster.run(line);
    let stderr = stderr_of(&output);
    assert_eq!(output.status.code(), Some(code), "{line}: {stderr}");
    stderr
}

#[test]
fn transfer_is_not_repeated_after_leadership_has_moved_and_returned() {
    let mut cluster = Cluster::running();
    let leader = cluster.until_leader();
    let absent = leader % 3 + 1;
    let other = absent % 3 + 1;
    cluster.kill(absent);
    until("the leader misses the node", || {
        let members = cluster.json(None, &["member", "list"]);
        elements(&members).any(|row| row["node"] == absent && row["reachable"] == false)
    });

    let line = format!("leader transfer --to {absent} --timeout 60s");
    let waiting = cluster.spawn_command(&line.split(' ').collect::<Vec<_>>());
    let calls = concat!(
        r#"grpc_server_started_total{grpc_type="unary","#,
        r#"grpc_service="stampede.admin.v1.AdminService",grpc_method="TransferLeader"}"#
    );
    until("the leader has got the call", || cluster.metric(leader, calls) > Some(0));

    // The command misses both changes, as if their responses were lost.
    waiting.signal("-STOP");
    for next in [other, leader] {
        until(&format!("node {next} leads"), || {
            cluster.stampede(&["leader", "transfer", "--to", &next.to_string()]);
            cluster.leader() == Some(next)
        });
    }
    waiting.signal("-CONT");

    let (code, stderr) = waiting.wait();
    assert_eq!(code, Some(1), "{stderr}");
    assert!(stderr.contains(&format!("now leads, and not node {absent}")), "{stderr}");
}

#[test]
fn asking_for_what_is_already_so_succeeds_and_a_mistake_does_not() {
    let cluster = Cluster::running();
    let leader = cluster.until_leader();
    let follower = leader % 3 + 1;
    let key = cluster.json(None, &["key", "create", "clerk", "desk"]);
    for line in [
        format!("leader transfer --to {follower}"),
        format!("member promote {leader}"),
        format!("member set-address {leader} --peer {}", cluster.peer_address(leader)),
        format!("drain {leader}"),
        format!("undrain {leader}"),
        format!("key revoke {}", key["id"].as_str().unwrap()),
        "upgrade finalize".to_owned(),
        "log-level reset".to_owned(),
        "settings set --version 1 --void-refund-percent 50 --void-window 1h".to_owned(),
    ] {
        assert_exits(&cluster, &line, 0);
        assert_exits(&cluster, &line, 0);
    }
    for (line, code) in
        [("leader transfer --to 9", 1), ("member promote 9", 7), ("undrain 9", 7), ("init", 5)]
    {
        assert_exits(&cluster, line, code);
    }
}

#[test]
fn address_is_recognised_in_another_spelling() {
    let mut cluster = Cluster::running();
    let by_name = |address: String| address.replace("127.0.0.1", "LocalHost");
    let taken = assert_exits(
        &cluster,
        &format!("member set-address 1 --client {}", by_name(cluster.client_address(2))),
        5,
    );
    assert!(taken.contains("ADDRESS_IN_USE"), "{taken}");

    let unmoved = cluster
        .json(None, &["member", "set-address", "2", "--peer", &by_name(cluster.peer_address(2))]);
    assert_eq!(unmoved["peer"], cluster.peer_address(2));

    let fourth = cluster.add();
    let address = by_name(cluster.peer_address(fourth));
    let replace = spawn_replace(&cluster, 3, &address);
    cluster.start_joining(fourth, &replace.token());
    let (code, stderr) = replace.wait();
    assert_eq!((code, cluster.voters()), (Some(0), vec![1, 2, 4]), "{stderr}");
    assert_exits(
        &cluster,
        &format!("member replace 3 --with {}", by_name(cluster.peer_address(2))),
        2,
    );
    assert_eq!(
        cluster.json(None, &["member", "replace", "3", "--with", &address])["outcome"],
        "was done before"
    );
    assert_exits(&cluster, "member replace 3 --with 4 --confirm other", 5);
}

#[test]
fn refusal_names_its_field_once() {
    let cluster = Cluster::running();
    for (line, field) in [
        ("order place --series C!N", "series_code"),
        ("order place --series CPN --quantity 0", "quantity"),
        ("order place --series CPN --account a!b", "account_id"),
        ("series open A24 --capacity 0", "capacity"),
        ("refund settle manual/1 --amount-idr 1 --reference a!b", "reference"),
        ("key create clerk desk --accounts a", "holder.accounts"),
        ("member add --valid-for 10years", "valid_for_ms"),
    ] {
        let stderr = assert_exits(&cluster, line, 2);
        assert_eq!(stderr.matches(field).count(), 1, "{stderr}");
    }
}
