//! Events for portals on a secure cluster: the feed over REST and gRPC, and webhooks.

use std::collections::BTreeSet;
use std::fs;
use std::process::{Command, Output};

use serde_json::{Value, json};
use stampede_test_support::has_program;
use stampede_test_support::receiver::{Delivery, Receiver};

use super::accounts::set_endpoint;
use super::rest::{bearer, curl};
use super::{Ca, run_as, secure};
use crate::harness::{Cluster, until};
use crate::support::output::{assert_ok, assert_refused, elements};
use crate::support::programs::can_run;
use crate::support::skip;
use crate::support::steps::Steps as _;

/// Prints how many of the deliveries in a file verify under a secret.
const VERIFY: &str = "
import json, sys
from standardwebhooks import Webhook, WebhookVerificationError
verified = 0
for delivery in json.load(open(sys.argv[1])):
    try:
        Webhook(sys.argv[2]).verify(delivery['body'], delivery['headers'])
        verified += 1
    except WebhookVerificationError:
        pass
print(verified)
";

/// Reads the feed over gRPC.
fn feed(cluster: &Cluster, options: &[&str]) -> Vec<Value> {
    let output = cluster.stampede(&[&["portal", "events"], options].concat());
    assert_ok(&output);
    let event = |line| {
        let mut event: Value = serde_json::from_str(line).unwrap();
        event.as_object_mut().unwrap().remove("cursor");
        event
    };
    str::from_utf8(&output.stdout).unwrap().lines().map(event).collect()
}

fn ids_of(cluster: &Cluster, prefix: &str) -> BTreeSet<String> {
    let own = feed(cluster, &[])
        .into_iter()
        .filter(|event| event["account_id"].as_str().unwrap().starts_with(prefix));
    own.map(|event| event["id"].as_str().unwrap().to_owned()).collect()
}

fn webhook(cluster: &Cluster, args: &[&str]) -> Value {
    cluster.json(None, &[&["portal", "webhook"], args].concat())
}

fn endpoint(cluster: &Cluster, portal: &str) -> Value {
    let listed = webhook(cluster, &["list"]);
    elements(&listed).find(|row| row["portal"] == portal).cloned().unwrap_or_default()
}

fn secret(cluster: &Cluster) -> String {
    webhook(cluster, &["secret", "shop"])["secret"].as_str().unwrap().to_owned()
}

fn verified(cluster: &Cluster, deliveries: &[Delivery], secret: &str) -> usize {
    let file = cluster.path("deliveries.json");
    fs::write(&file, json!(deliveries).to_string()).unwrap();
    let output =
        Command::new("python3").args(["-c", VERIFY]).arg(file).arg(secret).output().unwrap();
    assert_ok(&output).as_u64().unwrap().try_into().unwrap()
}

fn until_all_delivered(cluster: &Cluster, receiver: &Receiver, prefix: &str, from: usize) {
    let expected = ids_of(cluster, prefix);
    until("every event is delivered", || receiver.ids(200, from).is_superset(&expected));
    assert_eq!(receiver.ids(200, from), expected);
}

#[test]
fn portals_read_their_events_and_get_them_as_webhooks() {
    if !has_program("curl") {
        return;
    }
    if !can_run("python3", &["-c", "import standardwebhooks"]) {
        return skip("standardwebhooks");
    }
    let (mut cluster, ca) = secure(3);
    let live = Receiver::https(|_| Some(200));
    let dead = Receiver::plain(|_| None);
    only_an_admin_sets_an_endpoint(&cluster, &ca, &live, &dead);
    cluster.buy_for("rival.a", 1);
    let stamped = cluster.buy_for("shop.a", 1);
    let voided = cluster.buy_for("shop.b", 1);
    cluster.json(None, &["stamp", "apply", &stamped, "--sha256", &"5a1e".repeat(16)]);
    cluster.json(None, &["order", "void", &voided, "--yes"]);
    until_all_delivered(&cluster, &live, "shop.", 0);
    let events = feed(&cluster, &[]);
    for delivery in live.deliveries() {
        let body = delivery.json();
        assert!(events.contains(&body["data"]) && body["type"] == body["data"]["type"], "{body}");
        let sent = humantime::parse_rfc3339(body["timestamp"].as_str().unwrap()).unwrap();
        assert_eq!(
            json!(sent.duration_since(std::time::UNIX_EPOCH).unwrap().as_millis()),
            body["data"]["time_ms"]
        );
    }
    assert_eq!(verified(&cluster, &live.deliveries(), &secret(&cluster)), live.deliveries().len());
    feed_shows_each_role_its_part(&cluster, &ca, &events);
    feed_waits_for_an_event(&cluster, &ca);

    // The leader dies while one event is in flight to each endpoint.
    live.answer(|_| None);
    let before = live.deliveries().len();
    cluster.buy_for("shop.c", 1);
    until("both endpoints have a request", || {
        live.deliveries().len() > before && !dead.deliveries().is_empty()
    });
    cluster.kill(cluster.until_leader());
    let before = live.deliveries().len();
    cluster.until_leader();
    until("the new leader sends it again", || live.deliveries().len() > before);
    live.answer(|_| Some(200));
    until_all_delivered(&cluster, &live, "shop.", 0);
    assert_eq!(dead.ids(200, 0), BTreeSet::new());
    dead.answer(|_| Some(200));
    until_all_delivered(&cluster, &dead, "rival.", 0);

    failing_event_is_listed_and_blocks_no_other(&cluster, &live);
    let secrets = both_secrets_sign_during_a_rotation(&cluster, &live);
    redirect_is_not_followed_and_gone_disables(&cluster, &dead);
    let before = live.deliveries().len();
    webhook(&cluster, &["replay", "shop", "--from", "2024-09-02"]);
    until_all_delivered(&cluster, &live, "shop.", before);
    assert_eq!(webhook(&cluster, &["remove", "shop"])["state"], "removed");
    assert_refused(&cluster.run("portal webhook secret shop"), 7, "has no webhook endpoint");

    let export = cluster.path("audit.jsonl").display().to_string();
    assert_ok(&cluster.stampede(&["audit", "export", &export]));
    assert_ok(&cluster.stampede(&["audit", "verify", &export]));
    let written = cluster.nodes().into_iter().map(|node| cluster.log(node)).collect::<String>()
        + &fs::read_to_string(export).unwrap();
    assert!(
        written.contains("ROTATE_ENDPOINT_SECRET")
            && secrets.iter().all(|secret| !written.contains(&secret[6..]))
    );
}

fn only_an_admin_sets_an_endpoint(cluster: &Cluster, ca: &Ca, live: &Receiver, dead: &Receiver) {
    let ca_file = cluster.path("receiver.crt").display().to_string();
    fs::write(&ca_file, &live.ca_pem).unwrap();
    let set = [
        "portal",
        "webhook",
        "set",
        "shop",
        &live.url,
        "--ca-file",
        &ca_file,
        "--allow-network",
        "127.0.0.1",
    ];
    let operator = ca.client("operator", "sre");
    assert_refused(&run_as(cluster, &operator, &set), 4, "may not call ChangeEndpoint");
    assert_refused(&cluster.stampede(&set[..7]), 2, "leads to the internal address 127.0.0.1");
    let with_key = cluster.path("with-key.pem").display().to_string();
    fs::write(
        &with_key,
        live.ca_pem.clone() + &fs::read_to_string(format!("{operator}/tls.key")).unwrap(),
    )
    .unwrap();
    assert_refused(
        &cluster.stampede(&[&set[..6], &[&with_key], &set[7..]].concat()),
        2,
        "and no private key",
    );
    assert_eq!(webhook(cluster, &["list"]), json!([]));

    let created = cluster.json(None, &set);
    assert_eq!(
        json!([created["state"], created["accounts"], created["ca"]]),
        json!(["active", "shop.*", "own"])
    );
    assert_refused(
        &run_as(cluster, &operator, &["portal", "webhook", "secret", "shop"]),
        4,
        "may not call GetEndpointSecret",
    );
    webhook(cluster, &["set", "rival", &dead.url, "--allow-network", "127.0.0.0/8"]);

    let set = ["portal", "webhook", "set", "site", &dead.url, "--allow-network", "127.0.0.1"];
    cluster.json(None, &["key", "create", "portal", "site", "--accounts", "web-"]);
    assert_eq!(cluster.json(None, &set)["accounts"], "web-*");
    webhook(cluster, &["remove", "site"]);
    cluster.json(None, &["key", "create", "portal", "site", "--accounts", "app-"]);
    assert_refused(&cluster.stampede(&set), 2, "must be given (--accounts)");
}

fn feed_shows_each_role_its_part(cluster: &Cluster, ca: &Ca, events: &[Value]) {
    let kinds: Vec<_> = events.iter().map(|event| &event["type"]).collect();
    assert_eq!(
        json!(kinds),
        json!([
            "order.paid",
            "order.paid",
            "order.paid",
            "document.stamped",
            "order.voided",
            "refund.due"
        ])
    );
    let shop = bearer(cluster, "portal", "shop");
    let clerk = bearer(cluster, "clerk", "desk");
    let drill = bearer(cluster, "drill", "weekly");
    until("all nodes know the keys", || cluster.same_digest());
    let get = |node, options: &[&str], query: &str| {
        curl(
            ca,
            &format!("https://{}/v1/events?{query}", cluster.client_address(node)),
            options,
            None,
        )
    };
    let mut paged = Vec::new();
    let mut cursor = String::new();
    for node in [1, 2, 3, 1] {
        let (_, page) = get(node, &["--header", &shop], &format!("page_size=2&cursor={cursor}"));
        paged.extend(page["events"].as_array().unwrap().clone());
        page["next_cursor"].as_str().unwrap().clone_into(&mut cursor);
    }
    assert_eq!((&paged[..], feed(cluster, &["--cursor", &cursor])), (&events[1..], Vec::new()));
    assert_eq!(feed(cluster, &["--tls-dir", &ca.client("portal", "rival")]), events[..1]);
    assert_eq!(feed(cluster, &["--tls-dir", &ca.client("auditor", "bpk")]), events);
    assert_eq!(feed(cluster, &["--from", &events[3]["time_ms"].to_string()]), events[3..]);
    let documents =
        [&events[3]["document"], &get(1, &["--header", &clerk], "").1["events"][3]["document"]];
    assert_eq!(
        documents.map(|it| it["document_sha256"].clone()),
        [json!("5a1e".repeat(16)), json!("")]
    );
    assert_eq!(
        get(1, &["--header", &drill, "--header", "stampede-drill: 7"], "").1["events"],
        json!([])
    );
    assert_refused(
        &run_as(cluster, &ca.client("gateway", "bank"), &["portal", "events"]),
        4,
        "may not call ListEvents",
    );
    assert_eq!(get(1, &[], "").0, 401);
    let damaged = format!("cursor=f{}", &cursor[1..]);
    for query in [
        &damaged,
        "wait_ms=30001",
        "page_size=1001",
        "start=now&start_time_ms=1",
        "start_time_ms=9999999999999",
    ] {
        let (status, problem) = get(1, &["--header", &shop], query);
        assert_eq!(json!([status, problem["reason"]]), json!([400, "INVALID_FIELD"]), "{query}");
    }
}

fn feed_waits_for_an_event(cluster: &Cluster, ca: &Ca) {
    let leader = cluster.until_leader();
    let follower = cluster.others(leader)[0];
    let revoked = cluster.path("revoked.key");
    let key = cluster
        .json(None, &["key", "create", "portal", "shop", "--file", revoked.to_str().unwrap()]);
    let [shop, revoked] =
        [cluster.path("shop.key"), revoked].map(|file| fs::read_to_string(file).unwrap());
    until("all nodes know the key", || cluster.same_digest());
    let url = format!("https://{}/v1/events", cluster.client_address(follower));
    let get = |key: &str, query: &str| {
        curl(
            ca,
            &format!("{url}?{query}"),
            &["--header", &format!("Authorization: Bearer {}", key.trim())],
            None,
        )
    };
    let started = || {
        let page = stampede_input::metrics_page::MetricsPage::parse(
            &cluster.http(follower, "/metrics").unwrap().1,
        );
        page.sum_with("grpc_server_started_total", &["grpc_method=\"ListEvents\""]).unwrap()
    };

    // While nothing happens, the leader records nothing.
    let last = feed(cluster, &[]).last().unwrap()["position"]["log_index"].as_u64();
    until("the deliveries are recorded", || {
        endpoint(cluster, "shop")["next_log_index"].as_u64() > last
    });
    let recorded = endpoint(cluster, "shop");
    let (_, idle) = get(&shop, "start=now&wait_ms=2500");
    assert_eq!(
        (&idle["events"], &idle["has_more"], endpoint(cluster, "shop")),
        (&json!([]), &json!(false), recorded)
    );

    let query = format!("wait_ms=30000&cursor={}", idle["next_cursor"].as_str().unwrap());
    let before = started();
    std::thread::scope(|scope| {
        let get = &get;
        let query = &query;
        let waiting = [&shop, &revoked].map(|key| scope.spawn(move || get(key, query)));
        until("both calls wait", || started() >= before + 2.0);
        cluster.json(None, &["key", "revoke", key["id"].as_str().unwrap()]);
        cluster.buy_for("rival.b", 1);
        let order = cluster.buy_for("shop.d", 1);
        let [(_, page), (status, _)] = waiting.map(|call| call.join().unwrap());
        assert_eq!(
            json!([
                page["events"].as_array().unwrap().len(),
                page["events"][0]["order_id"],
                status
            ]),
            json!([1, order, 401])
        );
    });
}

fn failing_event_is_listed_and_blocks_no_other(cluster: &Cluster, live: &Receiver) {
    live.answer(|body| Some(if body["data"]["account_id"] == "shop.bad" { 422 } else { 200 }));
    let bad = cluster.buy_for("shop.bad", 1);
    let good = cluster.buy_for("shop.good", 1);
    let last = feed(cluster, &[]).last().unwrap()["position"]["log_index"].as_u64();
    until("the cursor has passed both", || {
        endpoint(cluster, "shop")["next_log_index"].as_u64() > last
    });
    assert!(
        live.deliveries()
            .iter()
            .any(|it| it.status == Some(200) && it.json()["data"]["order_id"] == good)
    );
    until("the next retry is minutes away", || {
        webhook(cluster, &["failures", "shop"])[0]["retries"] == 1
    });
    let listed = webhook(cluster, &["failures", "shop"]);
    assert_eq!(
        json!([listed[0]["order_id"], listed[0]["problem"], listed[1]]),
        json!([bad, "HTTP status 422", null])
    );
    let leader = cluster.until_leader();
    assert_eq!(
        cluster.metric(leader, "stampede_portal_webhook_failures{portal=\"shop\"}"),
        Some(1)
    );
    live.answer(|_| Some(200));
    webhook(cluster, &["replay", "shop", "--failures"]);
    until_all_delivered(cluster, live, "shop.", 0);
    until("the list is empty", || webhook(cluster, &["failures", "shop"]) == json!([]));
}

/// Returns the three secrets.
fn both_secrets_sign_during_a_rotation(cluster: &Cluster, live: &Receiver) -> Vec<String> {
    let mut secrets = vec![secret(cluster)];
    for (overlap, expected) in [("1h", &[1, 1][..]), ("0s", &[0, 0, 1])] {
        let rotated = webhook(cluster, &["rotate-secret", "shop", "--overlap", overlap]);
        let has_overlap = overlap != "0s";
        assert_eq!(rotated["overlap_ends_at_ms"].is_u64(), has_overlap);
        if has_overlap {
            let again = cluster.stampede(&["portal", "webhook", "rotate-secret", "shop"]);
            assert_refused(&again, 2, "pass --overlap 0s");
        }
        secrets.push(secret(cluster));
        let order = cluster.buy_for("shop.e", 1);
        until_all_delivered(cluster, live, "shop.", 0);
        let delivery =
            live.deliveries().into_iter().find(|it| it.json()["data"]["order_id"] == order);
        assert_eq!(
            secrets
                .iter()
                .map(|secret| verified(cluster, delivery.as_slice(), secret))
                .collect::<Vec<_>>(),
            expected
        );
    }
    secrets
}

fn redirect_is_not_followed_and_gone_disables(cluster: &Cluster, receiver: &Receiver) {
    receiver.answer(|_| Some(307));
    cluster.buy_for("rival.c", 1);
    until("the problem is shown", || endpoint(cluster, "rival")["problem"] == "HTTP status 307");
    receiver.answer(|_| Some(410));
    until("the endpoint is disabled", || endpoint(cluster, "rival")["state"] == "gone");
    receiver.answer(|_| Some(200));
    cluster.buy_for("rival.d", 1);
    assert_eq!(webhook(cluster, &["enable", "rival"])["state"], "active");
    until_all_delivered(cluster, receiver, "rival.", 0);
    assert!(receiver.deliveries().iter().all(|delivery| delivery.path == "/in"));
}

#[test]
fn endpoint_chooses_its_types_and_is_compared_with_the_credentials() {
    let (cluster, ca) = secure(1);
    let receiver = Receiver::plain(|_| Some(200));
    let set =
        |portal: &str, options: &[&str]| set_endpoint(&cluster, portal, &receiver.url, options);
    let notes = |output: Output| {
        assert_ok(&output);
        String::from_utf8(output.stderr).unwrap()
    };
    let key = cluster.json(None, &["key", "create", "portal", "shop"]);
    assert!(notes(set("shpo", &[])).contains("has no portal shpo with the accounts shpo.*"));
    assert_refused(&set("shop", &["--types", "order.payed"]), 2, "unknown type `order.payed`");
    assert_ok(&set("shop", &["--types", "refund.due,Order.Paid"]));
    assert!(!notes(set("shop", &[])).contains("if that is not meant"));
    assert_eq!(endpoint(&cluster, "shop")["types"], json!(["order.paid", "refund.due"]));

    let order = cluster.buy_for("shop.a", 1);
    cluster.json(None, &["order", "void", &order, "--yes"]);
    let events = feed(&cluster, &[]);
    let voided = events.iter().find(|event| event["type"] == "order.voided").unwrap();
    until("the cursor has passed the void", || {
        endpoint(&cluster, "shop")["next_log_index"].as_u64()
            > voided["position"]["log_index"].as_u64()
    });
    let sent: BTreeSet<_> = receiver
        .deliveries()
        .iter()
        .map(|delivery| delivery.json()["type"].as_str().unwrap().to_owned())
        .collect();
    assert_eq!(json!(sent), json!(["order.paid", "refund.due"]));
    assert_ok(&set("shop", &["--types", "all"]));
    assert_eq!(endpoint(&cluster, "shop")["types"], json!(["all"]));

    let revoke = |what: &[&str]| notes(cluster.stampede(&[&["key", "revoke"], what].concat()));
    let advice = "stampede portal webhook disable shop";
    assert!(revoke(&[key["id"].as_str().unwrap()]).contains(advice));
    assert!(revoke(&["--certificate", &ca.client("portal", "shop")]).contains(advice));
    revoke(&["--role", "clerk", "--name", "shop"]);
    assert_eq!(endpoint(&cluster, "shop")["state"], "active");
    assert!(!revoke(&["--role", "portal", "--name", "shop"]).contains(advice));
    assert_eq!(endpoint(&cluster, "shop")["state"], "disabled");
}
