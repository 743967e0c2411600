//! The event feed and the webhooks of a restored cluster, and of a rehearsal.

use serde_json::Value;
use stampede_test_support::receiver::Receiver;

use super::super::restored::restored_from;
use super::super::{assert_refused, backed_up, json_lines, stdout_of, text};
use super::FLOOR;
use crate::harness::{Cluster, until};
use crate::support::output::stderr_of;
use crate::support::steps::{Steps as _, one_node};

fn feed(cluster: &Cluster, cursor: &str) -> Vec<Value> {
    let output = cluster.stampede(&["portal", "events", "--cursor", cursor]);
    assert!(output.status.success(), "{output:?}");
    json_lines(&stdout_of(&output))
}

#[test]
fn lost_cursor_says_where_to_resume_and_a_rehearsal_sends_nothing() {
    let mut old = one_node();
    let receiver = Receiver::plain(|_| Some(503));
    let set = ["portal", "webhook", "set", "all", &receiver.url];
    let flags = ["--accounts", "", "--share-accounts", "--allow-network", "127.0.0.1"];
    old.json(None, &[set, flags].concat());
    old.buy(1);
    // The cursor is at the end of the log, which the endpoint's progress extends.
    let kept = feed(&old, "").remove(0);
    let folder = backed_up(&old);
    old.buy(1);
    let lost = feed(&old, "").remove(1);
    old.kill(1);

    // An event waits for the endpoint, and an admin even enables it in the copy.
    let rehearsal = restored_from(&folder, &["--rehearsal"]);
    assert_eq!(rehearsal.ok("portal webhook enable all")["state"], "active");
    let new = restored_from(&folder, &FLOOR);
    assert_eq!(
        feed(&new, text(&kept, "cursor")).iter().map(|it| &it["type"]).collect::<Vec<_>>(),
        ["ledger.restored"]
    );
    let orders = [(); 3].map(|()| new.buy(1));
    let after_lost = ["portal", "events", "--cursor", text(&lost, "cursor")];
    assert_refused(&new.stampede(&after_lost), 12, &["was restored", "POSITION_GONE"]);
    let advice = stderr_of(&new.stampede(&after_lost));
    let resumed = feed(&new, &advice.split_once("with the cursor ").unwrap().1[..64]);
    assert_eq!(resumed[0]["type"], "ledger.restored");
    assert_eq!(
        resumed[1..].iter().map(|event| text(event, "order_id")).collect::<Vec<_>>(),
        orders
    );

    let metric = |name: &str| new.metric(1, &format!("stampede_portal_webhook_{name}"));
    until("the endpoint is held", || metric("held{portal=\"all\"}") == Some(1));
    assert_eq!(metric("attempts_total{portal=\"all\",result=\"throttled\"}"), Some(0));
    assert!(text(&new.ok("portal webhook list")[0], "problem").starts_with("held after a restore"));
    receiver.answer(|_| Some(200));
    new.ok("portal webhook enable all");
    let expected =
        resumed.iter().chain([&kept]).map(|event| text(event, "id").to_owned()).collect();
    until("the restored cluster has sent its history's events", || {
        receiver.ids(200, 0) == expected
    });
    let attempts = |cluster: &Cluster| {
        cluster.http(1, "/metrics").unwrap().1.contains("stampede_portal_webhook_attempts_total{")
    };
    assert_eq!([attempts(&new), attempts(&rehearsal)], [true, false]);
}
