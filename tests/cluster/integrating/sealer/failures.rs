//! Failures of a sealer, a client or a node in the middle of a request. No stamp is ever lost.

use std::net::TcpListener;

use sha2::{Digest as _, Sha256};
use stampede_test_support::process::send_signal;

use super::gate::{Gate, Held};
use super::upload::{self, read_reply};
use super::{Sealer, cluster_with_stamps, document, path, request_line, seals, sha256, unused};
use crate::harness::{free_port, until};

/// The first field of RecordSeal: a code of 22 characters in the series CPN.
const RECORD_SEAL: &[u8] = b"\x0a\x16CPN";

#[test]
fn repeat_after_a_kill_at_each_step_gets_the_same_stamp_and_bytes() {
    let (cluster, _) = cluster_with_stamps(9);
    // The kernel accepts its connections, and nothing ever answers.
    let hung = TcpListener::bind("127.0.0.1:0").unwrap();
    let servers = format!(
        "127.0.0.1:{},{},{}",
        free_port(),
        hung.local_addr().unwrap(),
        cluster.client_address(1)
    );
    let other = Sealer::spawn(&cluster, cluster.client(), &["--server", &servers]);
    // The call that is held, and the seals of each stamp on the document at that point.
    let steps: [(bool, Held, &[usize]); 4] = [
        (false, Held::Call, &[]),
        (false, Held::Response, &[0]),
        (true, Held::Call, &[0]),
        (true, Held::Response, &[1]),
    ];
    for (step, (is_seal, held, before)) in (1..).zip(steps) {
        let gate = Gate::start(cluster.client_address(1));
        let original = document(&format!("step {step}"));
        let killed = Sealer::start(&cluster, &["--server", &gate.address]);
        let digest = Sha256::digest(&original);
        gate.hold(if is_seal { RECORD_SEAL } else { &digest[..] }, held);
        let mut client = upload::begin(&killed.address, &request_line(""), &[], &original).unwrap();
        gate.until_called();
        until("the node has what was passed on", || {
            seals(&cluster, &original).iter().map(Vec::len).eq(before.iter().copied())
        });
        drop(killed);
        assert!(
            read_reply(&mut client).is_err(),
            "step {step}: a response came before the seal was confirmed"
        );

        let repeated = other.post("", &original).pdf();
        assert_eq!(repeated.header("stampede-replayed"), (!before.is_empty()).to_string());
        // What the killed sealer sent may still arrive.
        gate.release();
        let restarted = Sealer::start(&cluster, &[]).post("", &original).pdf();
        assert!(
            restarted.body == repeated.body && repeated.body.starts_with(&original),
            "step {step}"
        );
        assert_eq!(seals(&cluster, &original), [[sha256(&repeated.body)]]);
        assert_eq!(unused(&cluster), 9 - step);
    }
}

#[test]
fn used_stamp_is_sealed_despite_a_lost_client_or_is_reported_as_unknown() {
    let (mut cluster, _) = cluster_with_stamps(3);
    let gate = Gate::start(cluster.client_address(1));
    let key_file = path(&cluster, "sealer.key");
    let key = cluster.json(None, &["key", "create", "sealer", "one", "--file", &key_file]);
    let mut sealer =
        Sealer::start(&cluster, &["--server", &gate.address, "--api-key-file", &key_file]);
    let begin_held = |sealer: &Sealer, original: &[u8]| {
        gate.hold(&Sha256::digest(original), Held::Call);
        let client = upload::begin(&sealer.address, &request_line(""), &[], original).unwrap();
        gate.until_called();
        client
    };

    // The sealer loses its role between the stamp and the seal.
    let first = document("first");
    let second = document("second");
    let mut client = begin_held(&sealer, &first);
    cluster.json(None, &["key", "revoke", key["id"].as_str().unwrap()]);
    gate.release();
    read_reply(&mut client).unwrap().assert_problem(
        504,
        "OUTCOME_UNKNOWN",
        "send the same request again",
    );
    sealer.until_not_ready("revoked");
    sealer.post("", &second).assert_problem(503, "SEALER_UNAVAILABLE", "no stamp was used");
    sealer.post("preview", &second).pdf();
    assert_eq!(unused(&cluster), 2);
    cluster.json(None, &["key", "create", "sealer", "two", "--file", &path(&cluster, "new.key")]);
    std::fs::rename(cluster.path("new.key"), &key_file).unwrap();
    sealer.until_ready();
    assert_eq!(sealer.post("", &first).pdf().header("stampede-replayed"), "true");

    // The client goes away, and the sealer is told to stop.
    drop(begin_held(&sealer, &second));
    send_signal(sealer.child.id(), "-TERM");
    sealer.until_not_ready("shutting down");
    gate.release();
    assert!(sealer.wait().success());
    assert_eq!(seals(&cluster, &second).concat().len(), 1);
    assert_eq!(unused(&cluster), 1);

    let sealer = Sealer::start(&cluster, &[]);
    cluster.kill(1);
    sealer.until_not_ready("no node in --server");
    sealer.post("", &document("third")).assert_problem(
        503,
        "SEALER_UNAVAILABLE",
        "no stamp was used",
    );
    assert_eq!([sealer.probe("/livez").status, sealer.probe("/startupz").status], [200, 200]);
    assert_eq!(sealer.metric("ready"), 0);
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn sealer_of_an_unfinalized_cluster_is_not_ready_and_names_the_command() {
    let mut cluster = crate::harness::Cluster::new(1);
    cluster.start_in(1, &[("STAMPEDE_LEVEL_CAP", "4".as_ref())]);
    let sealer = Sealer::spawn(&cluster, cluster.client(), &[]);
    cluster.until_started(1);
    cluster.json(None, &["init", "--name", "test"]);

    sealer.until_not_ready("upgrade finalize");
    sealer.post("", &document("early")).assert_problem(503, "NOT_FINALIZED", "upgrade finalize");
}
