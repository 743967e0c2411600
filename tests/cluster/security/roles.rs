//! Who may call what, and what the audit trail says of it.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use stampede_domain::Role;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_proto::v1::{ListAccountOrdersRequest, ListAccountOrdersResponse};
use stampede_test_support::block_on;
use strum::IntoEnumIterator;
use tonic::transport::Endpoint;
use tonic::{Code, Status};

use super::{connect_as, denials_in, dialer, repository_file, run_as, secure, writes};
use crate::harness::{Cluster, XENDIT_TOKEN};
use crate::support::output::{assert_ok, assert_refused};

/// Returns the request path of every method in the `.proto` files below `path`.
fn methods(path: &Path) -> BTreeSet<String> {
    if path.is_dir() {
        return fs::read_dir(path)
            .unwrap()
            .flat_map(|entry| methods(&entry.unwrap().path()))
            .collect();
    }
    let text = fs::read_to_string(path).unwrap();
    let mut package = "";
    let mut service = "";
    let mut found = BTreeSet::new();
    for line in text.lines() {
        match line.trim().split([' ', ';', '(']).collect::<Vec<_>>()[..] {
            ["package", name, ..] => package = name,
            ["service", name, ..] => service = name,
            ["rpc", name, ..] => drop(found.insert(format!("/{package}.{service}/{name}"))),
            _ => {}
        }
    }
    found
}

fn all_methods() -> BTreeSet<String> {
    methods(&Path::new(env!("CARGO_MANIFEST_DIR")).join("proto/stampede"))
}

#[test]
fn table_lists_every_method_and_no_other() {
    let ours = stampede_net::methods::all().filter(|(service, _)| service.starts_with("stampede."));
    let listed = ours.map(|(service, method)| format!("/{service}/{}", method.name));
    assert_eq!(listed.collect::<BTreeSet<_>>(), all_methods());
}

#[test]
fn each_role_may_call_exactly_the_methods_that_the_manual_lists() {
    let (cluster, ca) = secure(1);
    let mut methods = all_methods();
    let manual = repository_file("docs/operate/security.md");
    assert!(
        methods.remove("/stampede.v1.StampService/CheckStamp"),
        "it needs no role: see `rest.rs`"
    );
    let before = writes(&cluster);
    let of = |packages: &[&str]| {
        methods
            .iter()
            .map(String::as_str)
            .filter(|path| packages.iter().any(|it| path.starts_with(it)))
            .collect()
    };
    let client: Vec<_> = of(&["/stampede.v1."]);
    let admin: Vec<_> = of(&["/stampede.admin.", "/stampede.drill."]);
    let peer: Vec<_> = of(&["/stampede.raft."]);
    assert_eq!(client.len() + admin.len() + peer.len(), methods.len());
    let ports = [(cluster.client_address(1), client), (cluster.admin_address(1), admin)];
    let codes_in = |drill, folder: &str, address: &str, paths: &[&str]| -> Vec<_> {
        let denials = denials_in(drill, &dialer(folder), address, paths).unwrap();
        denials.into_iter().map(|denial| denial.map(|status| status.code())).collect()
    };
    let codes =
        |folder: &str, address: &str, paths: &[&str]| codes_in(None, folder, address, paths);
    let lists = |role: Role, path: &str| {
        let row = manual
            .lines()
            .find(|line| line.starts_with(&format!("| `{}` |", role.name())))
            .unwrap();
        let column = if path.starts_with("/stampede.v1.") { 2 } else { 3 };
        role == Role::Admin
            || row
                .split('|')
                .nth(column)
                .unwrap()
                .contains(&format!("`{}`", path.rsplit('/').next().unwrap()))
    };
    for role in Role::iter() {
        let folder = ca.client(role.name(), "any");
        for (address, paths) in &ports {
            for (path, code) in paths.iter().zip(codes(&folder, address, paths)) {
                let is_allowed = role != Role::Drill && lists(role, path);
                assert_eq!(
                    code,
                    (!is_allowed).then_some(Code::PermissionDenied),
                    "{role:?} {path}"
                );
            }
            for (path, code) in paths.iter().zip(codes_in(Some(7), &folder, address, paths)) {
                let is_allowed =
                    matches!(role, Role::Drill | Role::Admin) && lists(Role::Drill, path);
                assert_eq!(
                    code,
                    (!is_allowed).then_some(Code::PermissionDenied),
                    "{role:?} {path} in a drill"
                );
            }
            assert_eq!(
                codes(&folder, address, &["/stampede.v1.IssuanceService/Unlisted"]),
                [Some(Code::PermissionDenied)]
            );
        }
        assert_eq!(
            codes(&folder, &cluster.peer_address(1), &peer),
            vec![Some(Code::Unauthenticated); peer.len()],
            "{role:?}"
        );
    }
    for without_role in [ca.anonymous(), ca.folder("localhost")] {
        for (address, paths) in &ports {
            assert_eq!(
                codes(&without_role, address, paths),
                vec![Some(Code::Unauthenticated); paths.len()]
            );
        }
    }
    assert!(
        !codes(&ca.folder("localhost"), &cluster.peer_address(1), &peer)
            .contains(&Some(Code::Unauthenticated))
    );
    assert_eq!(writes(&cluster), before);
}

#[test]
fn callers_keep_to_their_own_records_at_a_follower_and_the_audit_names_them() {
    let (cluster, ca) = secure(3);
    let follower = cluster.client_address(cluster.until_leader() % 3 + 1);
    let run = |folder: &str, args: &[&str]| {
        run_as(&cluster, folder, &[args, &["--server", &follower]].concat())
    };
    let [shop, rival, bank, verifier, clerk, auditor] = [
        ("portal", "shop"),
        ("portal", "rival"),
        ("gateway", "bank"),
        ("verifier", "kiosk"),
        ("clerk", "desk"),
        ("auditor", "books"),
    ]
    .map(|(role, name)| ca.client(role, name));
    let place = |folder, account| {
        run(folder, &["order", "place", "--series", "CPN", "--quantity", "2", "--account", account])
    };
    assert_refused(&place(&rival, "shop.buyer"), 4, "accounts that start with rival.");
    let placed = assert_ok(&place(&shop, "shop.buyer"));
    let order = placed["order_id"].as_str().unwrap();

    let pay = |folder, gateway| {
        let line =
            format!("order pay {order} --gateway {gateway} --payment-id p-1 --amount-idr 20000");
        run(folder, &line.split(' ').collect::<Vec<_>>())
    };
    assert_refused(&pay(&shop, "bank"), 4, "portal shop may not call RecordPayment");
    assert_refused(&pay(&bank, "xendit"), 4, "only record payments of the gateway bank");
    assert_refused(&run(&rival, &["order", "cancel", order]), 7, "ORDER_UNKNOWN");
    let paid = assert_ok(&pay(&bank, "bank")).to_string();
    let issued = assert_ok(&run(&shop, &["order", "get", order]));
    let code = issued["codes"][0].as_str().unwrap();
    assert!(!paid.contains(code), "a gateway gets no codes: {paid}");
    assert!(!assert_ok(&run(&auditor, &["order", "get", order])).to_string().contains(code));

    let document = "ab".repeat(32);
    let stamp = |folder| run(folder, &["stamp", "apply", order, "--sha256", &document]);
    assert_ok(&stamp(&shop));
    // Not even the replay of that command shows its result to another portal.
    assert_refused(&stamp(&rival), 7, "ORDER_UNKNOWN");
    assert_refused(&run(&rival, &["order", "get", order]), 7, "ORDER_UNKNOWN");
    assert_refused(&run(&rival, &["payment", "get", "bank", "p-1"]), 7, "PAYMENT_UNKNOWN");
    for outsider in [&verifier, &rival] {
        let verified = assert_ok(&run(outsider, &["stamp", "verify", code])).to_string();
        assert!(
            verified.contains("stamped") && !verified.contains(order) && !verified.contains("shop"),
            "{verified}"
        );
    }
    assert_ok(&run(&clerk, &["refund", "list"]));
    assert_refused(&run(&clerk, &["member", "add"]), 4, "clerk desk may not call");
    for command in [
        "status",
        "health --wait",
        "drain 1",
        "check hash",
        "debug bundle",
        "log-level show",
        "leader transfer",
        "init",
    ] {
        assert_refused(
            &run(&verifier, &command.split(' ').collect::<Vec<_>>()),
            4,
            "verifier kiosk may not call",
        );
    }

    let [by_hand, by_notice] = [(); 2]
        .map(|()| assert_ok(&place(&shop, "shop.other"))["order_id"].as_str().unwrap().to_owned());
    assert_ok(&run(&clerk, &["order", "pay", &by_hand, "--gateway", "manual"]));
    let body = json!({"id": "inv-1", "external_id": by_notice, "status": "PAID", "amount": 20_000})
        .to_string();
    let notice =
        json!({"gateway": "xendit", "headers": {"x-callback-token": XENDIT_TOKEN}, "body": body});
    fs::write(cluster.path("notice"), notice.to_string()).unwrap();
    let file = cluster.path("notice").display().to_string();
    let replay = ["webhook", "replay", &file, "--webhook", &cluster.webhook_address(1)];
    assert_ok(&run(&ca.anonymous(), &replay));
    cluster.token();

    let lines = audit(&cluster, &auditor);
    let commands = lines
        .iter()
        .flat_map(|line| line["commands"].as_array().unwrap().iter().chain(line.get("cluster")));
    let summarise = |command: &Value| {
        let words = [
            &command["command"],
            &command["caller"]["role"],
            &command["caller"]["name"],
            &command["caller"]["credential"],
        ];
        words.map(|word| word.as_str().unwrap_or("-")).join(" ")
    };
    let summaries: BTreeSet<_> = commands.map(summarise).collect();
    for expected in [
        "OPEN_SERIES admin ops certificate",
        "PLACE_ORDER portal shop certificate",
        "STAMP_DOCUMENT portal rival certificate",
        "RECORD_PAYMENT gateway bank certificate",
        "RECORD_PAYMENT clerk desk certificate",
        "RECORD_PAYMENT gateway xendit signed_notice",
        "RECORD_REQUEST admin ops certificate",
    ] {
        assert!(summaries.contains(expected), "{expected} is not among {summaries:#?}");
    }
    assert_ok(&run(&auditor, &["check", "invariants"]));
}

#[test]
fn portal_uses_only_its_own_accounts_and_every_node_gives_the_same_answers() {
    let (cluster, ca) = secure(3);
    let [shop, rival, clerk, auditor] =
        [("portal", "shop"), ("portal", "rival"), ("clerk", "desk"), ("auditor", "books")]
            .map(|(role, name)| ca.client(role, name));
    let run_at = |node, folder: &str, line: &str| {
        run_as(
            &cluster,
            folder,
            &format!("{line} --server {}", cluster.client_address(node))
                .split(' ')
                .collect::<Vec<_>>(),
        )
    };
    let orders = [(); 3].map(|()| {
        let placed = assert_ok(&run_at(1, &shop, "order place --series CPN --account shop.ani"));
        let order = placed["order_id"].as_str().unwrap().to_owned();
        assert_ok(&run_at(1, &clerk, &format!("order pay {order} --gateway manual")));
        order
    });

    let stamp = format!("stamp apply --account shop.ani --sha256 {}", "ab".repeat(32));
    let stamped = std::thread::scope(|scope| {
        let run_at = &run_at;
        let shop = &shop;
        let stamp = &stamp;
        [1, 2, 3]
            .map(|node| scope.spawn(move || assert_ok(&run_at(node, shop, stamp))))
            .map(|call| call.join().unwrap())
    });
    assert!(
        stamped.iter().all(|it| it["order_id"] == orders[0] && it["code"] == stamped[0]["code"]),
        "{stamped:?}"
    );
    assert_eq!(stamped.iter().filter(|it| it["replayed"] == false).count(), 1);
    assert_refused(
        &run_at(2, &rival, &stamp),
        4,
        "may stamp only from accounts that start with rival.",
    );
    assert_refused(&run_at(2, &clerk, &stamp), 4, "clerk desk may not call StampFromAccount");
    assert_refused(
        &run_at(2, &rival, "stamp balance shop.ani"),
        4,
        "may read only accounts that start with rival.",
    );
    for (node, reader) in [(1, &shop), (2, &clerk), (3, &auditor)] {
        let expected = json!({"account_id": "shop.ani", "unused": 2, "by_series": [{"series": "CPN", "unused": 2}]});
        assert_eq!(assert_ok(&run_at(node, reader, "stamp balance shop.ani")), expected);
    }

    let mut request = ListAccountOrdersRequest {
        account_id: "shop.ani".into(),
        page_size: 1,
        ..Default::default()
    };
    for (node, order) in (1..).zip(orders.iter().rev()) {
        assert_eq!(
            list_at(&cluster, node, &rival, &request).unwrap_err().code(),
            Code::PermissionDenied
        );
        let page = list_at(&cluster, node, &shop, &request).unwrap();
        assert_eq!(page.orders.iter().map(|order| &order.order_id).collect::<Vec<_>>(), [order]);
        request.page_token = page.next_page_token;
    }
    assert_eq!(request.page_token, "");

    let lines = audit(&cluster, &auditor);
    let mut commands = lines.iter().flat_map(|line| line["commands"].as_array().unwrap());
    let logged = commands.find(|command| command["command"] == "STAMP_FROM_ACCOUNT").unwrap();
    let fields = [&logged["caller"]["name"], &logged["account_id"], &logged["order_id"]]
        .map(|it| it.as_str().unwrap());
    assert_eq!(fields, ["shop", "shop.ani", &orders[0]]);
    assert_ok(&run_as(&cluster, &auditor, &["check", "hash"]));
}

fn list_at(
    cluster: &Cluster,
    node: u64,
    folder: &str,
    request: &ListAccountOrdersRequest,
) -> Result<ListAccountOrdersResponse, Status> {
    block_on(async {
        let endpoint =
            Endpoint::from_shared(format!("http://{}", cluster.client_address(node))).unwrap();
        let channel = connect_as(folder, &endpoint).await;
        Ok(IssuanceServiceClient::new(channel)
            .list_account_orders(request.clone())
            .await?
            .into_inner())
    })
}

/// Exports the audit trail, verifies it, and returns its lines.
pub(super) fn audit(cluster: &Cluster, folder: &str) -> Vec<Value> {
    let file = cluster.path("audit.jsonl").display().to_string();
    assert_ok(&run_as(cluster, folder, &["audit", "export", &file]));
    assert_ok(&run_as(cluster, folder, &["audit", "verify", &file]));
    fs::read_to_string(file)
        .unwrap()
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}
