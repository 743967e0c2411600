//! Tests of how a node reports a panic.

use crate::harness::{Cluster, until};
use crate::support::drill_controls::arm_crash_point;
use crate::support::steps::Steps as _;

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn panic_is_reported_as_a_defect_with_its_message() {
    let sale = "order place --series CPN --timeout 2s";
    for (point, write) in [
        // The ledger's thread applies a token, and a task of Raft applies a single sale.
        ("ledger.apply.before_answer", "member add --timeout 2s"),
        ("ledger.apply.before_answer", sale),
        ("log.append.before_write", sale),
        ("ledger.flush.before_ingest", sale),
        ("snapshot.build.before_manifest", sale),
    ] {
        let mut cluster = Cluster::with_settings(1, &["raft.snapshot_after_entries=100"]);
        cluster.start_in(1, &[("STAMPEDE_CRASH_BY_PANIC", "1".as_ref())]);
        cluster.until_started(1);
        cluster.form();

        arm_crash_point(&cluster, 1, point);
        until(&format!("the node exits after a panic at {point}"), || {
            cluster.run(write);
            !cluster.is_running(1)
        });

        assert_eq!(cluster.wait(1).code(), Some(23), "{point}");
        let log = cluster.log(1);
        let error = log.lines().rfind(|line| line.starts_with("error: ")).unwrap();
        for part in ["defect", "panicked at src/storage/", &format!("planted at {point}")] {
            assert!(error.contains(part), "{error}");
        }
        assert!(log.contains(r#""event":"defect""#) && !log.contains("check the disk"), "{point}");
    }
}
