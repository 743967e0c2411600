//! The gate in front of a cluster at an old feature level, and the `upgrade finalize` that opens it.

use serde_json::json;
use stampede_domain::FeatureLevel;

use crate::support::json::assert_same_values;
use crate::workload::Client;

const FINALIZE: &str = "stampede upgrade finalize";

/// Whether a stored command only reads. The other stored commands repeat a write.
pub(super) fn is_read(line: &str) -> bool {
    let words: Vec<&str> = line.split(' ').take(3).collect();
    let nouns = ["books", "events", "report"];
    let verbs = ["balance", "events", "get", "list", "status"];
    nouns.contains(&words[0]) || words[1..].iter().any(|word| verbs.contains(word))
}

pub(super) fn level(client: &mut Client) -> FeatureLevel {
    let level = client.run("upgrade status")["level"].as_u64().unwrap();
    FeatureLevel(level.try_into().unwrap())
}

/// Checks that a cluster below the gate takes a backup but no order, and says what to do.
pub(super) fn check_closed(client: &mut Client, series: &str) {
    let sold = client.run("report");

    let refused =
        client.cluster.stampede(&["order", "place", "--series", series, "--timeout", "1s"]);
    assert!(!refused.status.success(), "{refused:?}");
    assert!(String::from_utf8_lossy(&refused.stderr).contains(FINALIZE), "{refused:?}");
    assert_eq!(client.run("report"), sold);

    let health = client.cluster.stampede(&["health"]);
    assert_eq!(health.status.code(), Some(10), "{health:?}");
    assert!(String::from_utf8_lossy(&health.stderr).contains(FINALIZE), "{health:?}");

    let target = client.file("before-finalizing");
    client.run(&format!("backup create {target}"));
    client.run(&format!("backup verify {target}"));
}

/// Raises a cluster from the level `released` to the latest.
pub(super) fn finalize(client: &mut Client, released: FeatureLevel) {
    let levels = json!({"previous_level": released.0, "level": FeatureLevel::LATEST.0});
    assert_same_values("upgrade finalize", &levels, &client.run("upgrade finalize"));
}
