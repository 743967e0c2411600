//! A cluster whose data is of a feature level that is too low to sell.

use std::time::Duration;

use serde_json::json;
use stampede_domain::cluster::ClusterCommand;
use stampede_domain::portal::PortalName;
use stampede_domain::portal::command::{EndpointChange, PortalCommand};
use stampede_domain::portal::endpoint::{EndpointTarget, SecretSeed};
use stampede_domain::refund::policy::RefundPolicy;
use stampede_domain::serial_code::SerialKey;
use stampede_domain::series::SeriesTerms;
use stampede_domain::{
    AccountId, Action, Command, FeatureLevel, Gateway, KeyCheck, LedgerTime, OrderId, PaymentId,
    PaymentName, PaymentReport, Quantity, Rupiah, SeriesCode, StampNumber,
};
use stampede_storage::offline::RestoredDir;
use stampede_storage::proto::{MemberNode, VoterSet};
use stampede_storage::{
    CommandBatch, CommittedEntry, EntryBody, LedgerStore as _, LogPosition, Membership,
};
use stampede_test_support::gateways::Gateways;
use stampede_test_support::gateways::script::{Answer, Script};
use stampede_test_support::http::{Reply, Request};
use stampede_test_support::receiver::Receiver;

use crate::harness::{CLUSTER_NAME, Cluster, XENDIT_TOKEN, until};
use crate::support::output::assert_refused;
use crate::support::steps::{Steps as _, midtrans_keys};

const LEVEL: FeatureLevel = FeatureLevel::FOUR;
const OVERDUE: &str = "0192f0c1-2345-7abc-8def-0123456789ab";
const FINALIZE: &str = "stampede upgrade finalize";

fn key_check() -> KeyCheck {
    SerialKey::from_bytes([7; 32]).key_check()
}

/// Returns the history of an earlier release: a series, an order that is long overdue, and `more`.
fn old_history(member: MemberNode, more: Vec<Command>) -> Vec<EntryBody> {
    let at = LedgerTime(1_700_000_000_000);
    let series = SeriesCode::new("CPN").unwrap();
    let first = StampNumber::new(1).unwrap();
    let terms = SeriesTerms::new(series, first, 100, 10_000, 600_000, key_check()).unwrap();
    let order = Command::new(Action::PlaceOrder {
        order: OrderId::parse(OVERDUE).unwrap(),
        account: AccountId::new("shop.ani").unwrap(),
        series,
        quantity: Quantity::new(1).unwrap(),
    });

    let commands = [vec![Command::new(Action::OpenSeries(terms)), order], more].concat();
    let raise = ClusterCommand::RaiseLevel { level: LEVEL };
    let voter_sets = vec![VoterSet { node_ids: vec![member.node_id] }];
    vec![
        EntryBody::Commands(CommandBatch::of_cluster(at, raise)),
        EntryBody::Commands(CommandBatch::new(at, commands)),
        EntryBody::Membership(Membership { voter_sets, nodes: vec![member] }),
    ]
}

fn start_on_old_data(mut cluster: Cluster, more: Vec<Command>) -> Cluster {
    let member = MemberNode {
        node_id: 1,
        peer_address: cluster.peer_address(1),
        client_address: cluster.client_address(1),
    };
    let entries = (0..).zip(old_history(member, more));
    let entries = entries
        .map(|(index, body)| CommittedEntry { position: LogPosition { term: 1, index }, body });
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let dir = RestoredDir::create(&cluster.data_dir(1), 1).unwrap();
        dir.ledger().apply(entries.collect()).await.unwrap();
        dir.finish(&uuid::Uuid::now_v7().to_string(), CLUSTER_NAME).await.unwrap();
    });

    cluster.start_and_wait(1);
    cluster.json(None, &["init", "--name", CLUSTER_NAME]);
    cluster.until_leader();
    cluster
}

fn notify(cluster: &Cluster, status: &str) -> Reply {
    let invoice =
        json!({"id": "inv-1", "external_id": OVERDUE, "status": status, "amount": 10_000});
    let request = Request::post(&cluster.webhook_address(1), "/v1/webhooks/xendit");
    request.header("x-callback-token", XENDIT_TOKEN).json(invoice).send().unwrap()
}

#[track_caller]
fn assert_advises_finalizing(cluster: &Cluster, args: &[&str], code: i32) {
    assert_refused(&cluster.stampede(args), code, FINALIZE);
}

#[test]
fn writes_are_refused_until_the_upgrade_is_finalized() {
    let cluster = start_on_old_data(Cluster::new(1), Vec::new());
    let state = || cluster.json(None, &["order", "get", OVERDUE])["state"].clone();
    let last_index = || cluster.statuses()[0]["last"].as_u64().unwrap();
    assert_eq!(state(), "awaiting_payment");
    let before = last_index();

    let cancel = Request::post(&cluster.client_address(1), &format!("/v1/orders/{OVERDUE}/cancel"));
    let refusal = cancel.json(json!({})).send().unwrap().problem(503, "NOT_FINALIZED", "retry");
    assert!(refusal["detail"].as_str().unwrap().contains(FINALIZE), "{refusal}");
    let place = ["order", "place", "--series", "CPN", "--timeout", "1s"];
    assert_advises_finalizing(&cluster, &place, 8);

    // Even a notification that needs no write is not acknowledged.
    for status in ["PAID", "PENDING"] {
        let refusal = notify(&cluster, status);
        assert_eq!(refusal.status, 503, "{refusal:?}");
        assert_eq!(refusal.json()["error"]["reason"], "NOT_FINALIZED");
    }

    assert_advises_finalizing(&cluster, &["health", "--allow-degraded"], 10);
    assert_eq!(cluster.http(1, "/readyz").unwrap().0, 200);

    // The leader has looked for overdue orders several times by now.
    std::thread::sleep(Duration::from_secs(2));
    assert_eq!(state(), "awaiting_payment");
    assert_eq!(last_index(), before);

    let finalized = cluster.json(None, &["upgrade", "finalize"]);
    assert_eq!(finalized, json!({"previous_level": LEVEL.0, "level": FeatureLevel::LATEST.0}));
    // The cluster took no payments meanwhile, which is an outage.
    until("the order is held", || cluster.log(1).contains("orders_held"));
    assert_eq!(state(), "awaiting_payment");
    assert_eq!(notify(&cluster, "PAID").status, 200);
    cluster.buy(2);
    cluster.json(None, &["health", "--allow-degraded"]);
    cluster.json(None, &["check", "invariants"]);
}

#[test]
fn backups_exports_and_changes_of_members_are_served() {
    let mut cluster = start_on_old_data(Cluster::new(1), Vec::new());

    let token = cluster.token();
    let learner = cluster.add();
    cluster.start_joining(learner, &token);
    cluster.until_caught_up(learner);
    cluster.json(None, &["member", "promote", "2"]);
    assert_eq!(cluster.voters(), [1, 2]);

    let target = cluster.path("backups").display().to_string();
    cluster.json(None, &["backup", "create", &target]);
    assert_eq!(cluster.json(None, &["backup", "verify", &target])["orders"], 1);
    let export = cluster.path("audit.jsonl").display().to_string();
    cluster.json(None, &["audit", "export", &export]);
    cluster.json(None, &["audit", "verify", &export]);

    assert_eq!(cluster.json(None, &["upgrade", "finalize"])["previous_level"], LEVEL.0);
    cluster.buy(1);
    until("both nodes hold the same", || cluster.same_digest());
}

/// Returns commands that leave a refund due at Midtrans, and its event undelivered to `url`.
fn unfinished_work(url: &str) -> Vec<Command> {
    let target = EndpointTarget {
        url: url.to_owned(),
        account_prefix: "shop.".to_owned(),
        allowed_networks: vec!["127.0.0.1/32".to_owned()],
        ..EndpointTarget::default()
    };
    let secret = SecretSeed { key: key_check(), salt: [1; 16] };
    let endpoint = PortalCommand::ChangeEndpoint {
        portal: PortalName::new("shop").unwrap(),
        version: 1,
        request: [2; 16],
        change: EndpointChange::Set { target, secret },
    };

    let daily_cap = Rupiah::from_idr(1_000_000);
    let policy = RefundPolicy { version: 1, midtrans: true, daily_cap, ..RefundPolicy::default() };
    let payment = PaymentName {
        gateway: Gateway::new("midtrans").unwrap(),
        payment_id: PaymentId::new("too-little").unwrap(),
    };
    let order = OrderId::parse(OVERDUE).unwrap();
    let too_little = Command::from(PaymentReport::new(payment, order, Rupiah::from_idr(5_000)));
    vec![endpoint.into(), Action::SetRefundPolicy(policy).into(), too_little]
}

#[test]
fn no_refund_webhook_or_poll_starts_until_the_upgrade_is_finalized() {
    let script = Script { answer: Some(Answer::Failure(500)), ..Script::default() };
    let gateways = Gateways::scripted(script);
    let receiver = Receiver::plain(|_| Some(200));
    let mut cluster = Cluster::new(1);

    cluster.settings = vec![
        midtrans_keys(&cluster, "server-key"),
        format!("gateways.midtrans_status_address={}", gateways.midtrans),
        "gateways.midtrans_polls_per_second=5".to_owned(),
    ];
    let cluster = start_on_old_data(cluster, unfinished_work(&receiver.url));

    // Each of the leader's tasks has had several turns by then.
    std::thread::sleep(Duration::from_secs(3));
    assert_eq!(gateways.script().requests, []);
    assert!(receiver.deliveries().is_empty());

    cluster.json(None, &["upgrade", "finalize"]);
    until("the portal has its event", || !receiver.deliveries().is_empty());
    until("the refund is looked up", || {
        gateways.script().requests.iter().any(|(path, _)| path.contains("too-little"))
    });
}
