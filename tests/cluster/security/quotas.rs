//! Quotas on a secure cluster: set at the command line, and met by a portal over REST.

use serde_json::{Value, json};
use stampede_test_support::has_program;

use super::rest::{bearer, curl};
use super::{run_as, secure};
use crate::harness::until;
use crate::support::output::{assert_ok, assert_refused};

#[test]
fn one_batch_cannot_reserve_the_stock_and_the_refusal_names_the_limit() {
    if !has_program("curl") {
        return;
    }
    let (mut cluster, ca) = secure(3);
    let shop = bearer(&cluster, "portal", "shop");
    let rival = bearer(&cluster, "portal", "rival");
    let operator = ca.client("operator", "sre");
    let clerk = ca.client("clerk", "desk");
    let set = ["portal", "quota", "set", "--portal-limit", "25.000", "--account-limit", "10,000"];
    assert_refused(&run_as(&cluster, &clerk, &set), 4, "may not call SetQuota");
    let [first, repeat] = [(); 2].map(|()| assert_ok(&run_as(&cluster, &operator, &set)));
    assert_eq!(
        json!([first["portal_limit"], first["version"], first["replayed"]]),
        json!([25_000, 1, false])
    );
    assert_eq!(json!([repeat["version"], repeat["replayed"]]), json!([1, true]));

    // The limits are replicated, so they outlast the leader that set them.
    let leader = cluster.until_leader();
    until("all nodes know the keys and the limits", || cluster.same_digest());
    cluster.kill(leader);
    let next = cluster.until_leader();
    let follower = cluster.nodes().into_iter().find(|node| ![leader, next].contains(node)).unwrap();
    let post = |key: &str, path: &str, body: Value| {
        curl(
            &ca,
            &format!("https://{}{path}", cluster.client_address(follower)),
            &["--header", key],
            Some(&body),
        )
    };
    let id = |nth: u8| format!("0191b1c2-7a00-7000-8000-0000000000{nth:02}");
    let order = |nth, account: &str, quantity: u32| json!({ "order_id": id(nth), "account_id": account, "series_code": "CPN", "quantity": quantity });
    until("the follower knows the new leader", || {
        post(&rival, "/v1/orders", order(20, "rival.a", 1)).0 == 200
    });

    let hoard: Vec<_> = (0..10)
        .map(|nth| json!({ "place_order": order(nth, &format!("shop.b{nth}"), 10_000) }))
        .collect();
    let (_, batch) = post(&shop, "/v1/batches", json!({ "commands": hoard }));
    let errors: Vec<_> =
        batch["results"].as_array().unwrap().iter().map(|result| &result["error"]).collect();
    assert!(errors[..2].iter().all(|error| error.is_null()), "{batch}");
    for error in &errors[2..] {
        assert_eq!(
            json!([error["reason"], error["retry_after_ms"]]),
            json!(["PORTAL_QUOTA_EXCEEDED", 10_000]),
            "{error}"
        );
        assert!(
            error["message"]
                .as_str()
                .unwrap()
                .starts_with("portal shop may have 25000 unpaid stamps, and has 20000")
        );
    }
    assert_eq!(post(&rival, "/v1/orders", order(21, "rival.b", 10_000)).0, 200);

    let (status, problem) = post(&shop, "/v1/orders", order(22, "shop.b0", 1));
    assert_eq!(json!([status, problem["reason"]]), json!([429, "ACCOUNT_QUOTA_EXCEEDED"]));
    let detail = problem["detail"].as_str().unwrap();
    assert!(
        detail.starts_with("account shop.b0 may have 10000 unpaid stamps")
            && detail.contains("normally by 20"),
        "{detail}"
    );
    assert_eq!(post(&shop, &format!("/v1/orders/{}/cancel", id(0)), json!({})).0, 200);
    assert_eq!(post(&shop, "/v1/orders", order(22, "shop.b0", 1)).0, 200);

    assert_ok(&run_as(
        &cluster,
        &operator,
        &["portal", "quota", "set", "shop", "--portal-limit", "0"],
    ));
    let (_, problem) = post(&shop, "/v1/orders", order(23, "shop.b0", 1));
    assert!(
        problem["detail"].as_str().unwrap().contains("ask the operator for a higher quota"),
        "{problem}"
    );
    let listed = assert_ok(&run_as(&cluster, &clerk, &["portal", "quota", "list"]));
    let row = |row: &Value| {
        json!([row["portal"], row["unpaid_stamps"], row["portal_limit"], row["account_limit"]])
    };
    assert_eq!(
        listed.as_array().unwrap().iter().map(row).collect::<Value>(),
        json!([
            ["(default)", null, 25_000, 10_000],
            ["rival", 10_001, 25_000, 10_000],
            ["shop", 10_001, 0, 10_000]
        ])
    );
}
