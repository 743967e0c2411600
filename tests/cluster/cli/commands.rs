//! Operator and buyer commands against a three-node cluster.

use crate::harness::{Cluster, until};
use crate::support::output::{assert_refused, stderr_of};
use crate::support::steps::Steps as _;

#[test]
fn paid_order_is_visible_on_all_nodes_and_survives_leader_loss() {
    let mut cluster = Cluster::running();
    let placed = cluster.json(
        Some(1),
        &["order", "place", "--series", "CPN", "--quantity", "2", "--account", "buyer-1"],
    );
    let order = placed["order_id"].as_str().unwrap();
    let paid = cluster
        .json(Some(2), &["order", "pay", order, "--gateway", "midtrans", "--payment-id", "p-1"]);
    assert_eq!(paid["outcome"], "applied");
    assert_eq!(paid["first_number"], 0);
    let issued = |node| cluster.metric(node, "stampede_issue_latency_seconds_count");
    assert_eq!(
        (issued(1), issued(2)),
        (Some(0), Some(1)),
        "counted by the node that served the call"
    );
    let synced = cluster.metric(2, "stampede_raft_log_sync_duration_seconds_count");
    assert!(synced.is_some_and(|count| count > 0), "{synced:?}");
    let code = paid["codes"][0].as_str().unwrap().to_owned();
    assert_eq!(code.len(), 22);
    let read = cluster.json(Some(3), &["order", "get", order]);
    assert_eq!((&read["state"], &read["codes"]), (&"issued".into(), &paid["codes"]));

    let leader = cluster.until_leader();
    cluster.kill(leader);
    until("a new leader is elected", || cluster.leader().is_some());
    assert_eq!(
        cluster.json(None, &["order", "get", order])["codes"],
        paid["codes"],
        "acknowledged writes survive"
    );
    let again = cluster.ok(&format!("order pay {order} --gateway midtrans --payment-id p-1"));
    assert_eq!(
        (&again["replayed"], &again["codes"]),
        (&true.into(), &paid["codes"]),
        "a repeat gets the same response"
    );
    let next = cluster.json(None, &["order", "place", "--series", "CPN"]);
    let paid_next = cluster
        .json(None, &["order", "pay", next["order_id"].as_str().unwrap(), "--gateway", "manual"]);
    assert_eq!(paid_next["first_number"], 2, "no duplicates and no gaps");
    assert_eq!(
        cluster.stampede(&["status"]).status.code(),
        Some(11),
        "one more failure would stop the cluster"
    );

    let verified = cluster.json(None, &["stamp", "verify", &code]);
    assert_eq!((&verified["status"], &verified["order_id"]), (&"issued".into(), &order.into()));
    let got = cluster.json(None, &["stamp", "get", &code]);
    assert_eq!(
        (&got["series"], &got["number"], &got["order_id"]),
        (&"CPN".into(), &0.into(), &order.into())
    );
    for (command, exit_code) in [("verify", 12), ("get", 7)] {
        let forged = cluster.stampede(&["stamp", command, "CPN0000000000000000000"]);
        assert_eq!(forged.status.code(), Some(exit_code), "{command}");
    }
    assert_eq!(cluster.stampede(&["check", "hash"]).status.code(), Some(10), "one node is down");

    cluster.start(leader);
    until("all digests match", || cluster.same_digest());
    assert_eq!(cluster.stampede(&["status"]).status.code(), Some(0));
    let compared = cluster.json(None, &["check", "hash"]);
    let digests: Vec<_> =
        compared.as_array().unwrap().iter().map(|node| node["digest"].as_str().unwrap()).collect();
    assert!(digests.len() == 3 && digests.iter().all(|digest| *digest == digests[0]), "{compared}");
}

#[test]
fn write_without_quorum_times_out_with_no_effect() {
    let mut cluster = Cluster::running();
    let leader = cluster.until_leader();
    let survivor = cluster.others(leader)[0];
    for node in cluster.others(survivor) {
        cluster.kill(node);
    }
    let address = cluster.client_address(survivor);
    // Retry, because a connection that breaks during the first write leaves its outcome unknown.
    let mut stderr = String::new();
    until("the write times out with no effect", || {
        let placed =
            cluster.run(&format!("order place --series CPN --timeout 1s --server {address}"));
        stderr = stderr_of(&placed);
        placed.status.code() == Some(8)
    });
    assert!(stderr.contains("not done within 1s") && stderr.contains("leader"), "{stderr}");
    assert_eq!(cluster.stampede(&["status"]).status.code(), Some(10));
}

/// Kills all other nodes, and checks that the survivor reports no leader on every interface.
fn assert_not_ready_alone(cluster: &mut Cluster, survivor: u64) {
    for node in cluster.others(survivor) {
        cluster.kill(node);
    }
    until("the survivor is not ready", || {
        cluster.http(survivor, "/readyz").is_some_and(|(code, _)| code == 503)
    });
    let (_, checks) = cluster.http(survivor, "/readyz?verbose").unwrap();
    let others_pass = checks
        .lines()
        .filter(|line| line.starts_with("[-]"))
        .all(|line| line.starts_with("[-]leader failed"));
    assert!(checks.contains("[-]leader failed") && others_pass, "{checks}");
    let (_, page) = cluster.http(survivor, "/metrics").unwrap();
    assert!(page.contains("\nstampede_raft_has_leader 0\n"), "{page}");
    until("gRPC health reports not serving", || !cluster.is_serving(survivor));
    let status = cluster.stampede_at(survivor, &["status"]);
    assert_refused(&status, 10, "no node is in contact with a leader");
    assert!(
        !cluster.stampede_at(survivor, &["leader", "show", "--timeout", "1s"]).status.success()
    );
}

#[test]
fn leader_or_follower_without_quorum_is_not_ready() {
    let mut cluster = Cluster::running();
    for survivor_leads in [false, true] {
        let leader = cluster.until_leader();
        let follower = cluster.others(leader)[0];
        let survivor = if survivor_leads { leader } else { follower };
        until("it is ready", || cluster.is_ready(survivor));
        until("gRPC health reports serving", || cluster.is_serving(survivor));
        assert_not_ready_alone(&mut cluster, survivor);
        for node in cluster.others(survivor) {
            cluster.start(node);
        }
        until("all are ready again", || {
            cluster.nodes().into_iter().all(|node| cluster.is_ready(node))
        });
    }
}

#[test]
fn refusals_have_exit_codes_and_next_steps() {
    let cluster = Cluster::running();
    let unknown = "01932f5e-7c00-7000-8000-000000000001";
    let placed = cluster.json(None, &["order", "place", "--series", "CPN", "--quantity", "1"]);
    let order = placed["order_id"].as_str().unwrap();
    let table: [(&[&str], i32, &str); 6] = [
        (&["order", "get", unknown], 7, "check the id"),
        (&["order", "cancel", unknown], 7, "ORDER_UNKNOWN"),
        (&["order", "place", "--series", "ZZZ"], 7, "stampede series list"),
        (&["order", "place", "--series", "CPN", "--quantity", "0"], 2, "quantity"),
        (
            &["order", "place", "--series", "CPN", "--quantity", "2", "--order-id", order],
            1,
            "ORDER_ID_REUSED",
        ),
        (&["series", "open", "CPN", "--capacity", "5"], 1, "SERIES_REUSED"),
    ];
    for (args, code, expected) in table {
        assert_refused(&cluster.stampede(args), code, expected);
    }
    assert_eq!(cluster.json(None, &["order", "cancel", order])["state"], "cancelled");
    assert_eq!(cluster.json(None, &["order", "get", order])["state"], "cancelled");
    let listed = cluster.json(None, &["series", "list"]);
    assert_eq!((&listed[0]["series"], &listed[0]["free"]), (&"CPN".into(), &1_000_000.into()));
}

/// `printf "surat lamaran" | sha256sum`
const SHA256SUM: &str = "5191ad02e92157a1fb7c04497fd102c18708d0efbe5e9321941d41530448eb6f";

#[test]
fn stamps_voids_and_settles_a_refund() {
    let cluster = Cluster::running();
    let buy = |stamps: &str| {
        let placed =
            cluster.json(None, &["order", "place", "--series", "CPN", "--quantity", stamps]);
        let order = placed["order_id"].as_str().unwrap().to_owned();
        let paid =
            cluster.ok(&format!("order pay {order} --gateway midtrans --payment-id {order}"));
        (order, paid["codes"].clone())
    };
    let (order, codes) = buy("2");
    let document = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(document.path(), "surat lamaran").unwrap();
    let file = document.path().to_str().unwrap();
    let stamped = cluster.json(Some(2), &["stamp", "apply", &order, "--file", file]);
    assert_eq!(stamped["code"], codes[0]);
    assert_eq!(stamped["document_sha256"], SHA256SUM);
    let code = codes[0].as_str().unwrap();
    let verified = cluster.json(Some(3), &["stamp", "verify", code, "--file", file]);
    assert_eq!(
        (&verified["status"], &verified["document_matches"]),
        (&"stamped".into(), &true.into())
    );
    let other = cluster.stampede(&["stamp", "verify", code, "--sha256", &"00".repeat(32)]);
    assert_eq!(other.status.code(), Some(12), "it is on another document");
    assert_eq!(
        cluster.stampede(&["order", "void", &order, "--yes"]).status.code(),
        Some(1),
        "one of its stamps is used"
    );

    cluster.json(None, &["settings", "set", "--void-refund-percent", "60"]);
    let policy = cluster.json(None, &["settings", "get"]);
    assert_eq!((&policy["policy_version"], &policy["void_window"]), (&1.into(), &"3days".into()));
    let (order, _) = buy("1");
    assert_eq!(cluster.json(None, &["order", "void", &order, "--yes"])["refund_idr"], 6_000);
    let due = cluster.json(None, &["refund", "list"]);
    let payment = format!("midtrans/{order}");
    assert_eq!((&due[0]["payment"], &due[0]["reason"]), (&payment.as_str().into(), &"void".into()));
    let settle = ["refund", "settle", &payment, "--amount-idr", "6000", "--reference", "t-1"];
    assert_eq!(cluster.json(None, &settle)["replayed"], false);
    assert_eq!(cluster.json(None, &settle)["replayed"], true);
    assert_eq!(cluster.json(None, &["refund", "list"]), serde_json::json!([]));
}
