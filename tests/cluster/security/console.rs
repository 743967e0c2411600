//! The console's reports on a secure cluster: each role gets only what its other methods give it.

use serde_json::{Value, json};
use stampede_test_support::has_program;

use super::rest::{ORDER, bearer, curl};
use super::secure;
use crate::support::steps::Steps as _;

#[test]
fn operator_sees_no_orders_clerk_no_digests_and_auditor_no_codes() {
    if !has_program("curl") {
        return;
    }
    let (cluster, ca) = secure(1);
    let digest = "ab".repeat(32);
    cluster.ok(&format!("order place --series CPN --account shop.ani --order-id {ORDER}"));
    cluster.pay(ORDER);
    let stamped =
        cluster.json(None, &["stamp", "apply", ORDER, "--sha256", &digest, "--ref", "INV-7"]);
    let of_ledger = [
        "orders",
        "payments",
        "refunds",
        "sales",
        "account?account_id=shop.ani",
        "stamps?account_id=shop.ani",
    ];
    let routes = [
        &of_ledger[..],
        &["find?query=0191b1c2", &format!("find?query={digest}"), "nodes", "quotas"],
    ]
    .concat()
    .join(" ");
    for (role, statuses, secrets) in [
        ("clerk", [200, 200], [true, true, false, false]),
        ("auditor", [200, 200], [true, false, true, true]),
        ("operator", [403, 200], [false; 4]),
        ("portal", [403, 403], [false; 4]),
    ] {
        let key = bearer(&cluster, role, &format!("some-{role}"));
        let get = |route| {
            curl(
                &ca,
                &format!("https://{}/console/api/{route}", cluster.admin_address(1)),
                &["-H", &key],
                None,
            )
        };
        let (got, bodies): (Vec<u16>, Vec<Value>) = routes.split(' ').map(get).unzip();
        assert_eq!(got, [[statuses[0]; 8].as_slice(), &[statuses[1]; 2]].concat(), "{role}");
        let text = json!(bodies).to_string();
        let shown = [ORDER, stamped["code"].as_str().unwrap(), &digest, "INV-7"]
            .map(|secret| text.contains(secret));
        assert_eq!(shown, secrets, "{role}: {text}");
        if statuses[0] == 200 {
            let found = (
                bodies[7]["digest_withheld"] == true,
                bodies[7]["mentions"].as_array().unwrap().len(),
            );
            assert_eq!(found, (role == "clerk", usize::from(role == "auditor")));
        }
        if statuses[1] == 200 {
            let certificates = &bodies[8]["nodes"][0]["certificates"];
            assert_eq!(
                json!([certificates[0]["name"], certificates[1]["name"]]),
                json!(["node", "ca"])
            );
            assert!(
                certificates[0]["expires_at_ms"].as_i64()
                    > bodies[8]["nodes"][0]["events"][0]["at_ms"].as_i64()
            );
        }
    }
}
