//! What each role may do with stamped documents.

use serde_json::{Value, json};
use stampede_domain::FeatureLevel;
use stampede_test_support::has_program;

use super::rest::{ORDER, bearer, curl};
use super::secure;
use crate::support::steps::Steps as _;

#[test]
fn each_role_sees_only_its_part_of_a_stamp() {
    if !has_program("curl") {
        return;
    }
    let (cluster, ca) = secure(1);
    let [shop, rival, clerk, auditor] =
        [("portal", "shop"), ("portal", "rival"), ("clerk", "desk"), ("auditor", "books")]
            .map(|(role, name)| bearer(&cluster, role, name));
    let address = cluster.client_address(1);
    let certificate = ca.client("sealer", "pem");
    let call = |options: &[&str], path: &str, body: Option<&Value>| {
        let (status, json) = curl(&ca, &format!("https://{address}/v1/{path}"), options, body);
        if status == 200 { json } else { json["reason"].clone() }
    };
    let get = |key: &str, path: &str| call(&["--header", key], path, None);
    let post = |key: &str, path: &str, body: &Value| call(&["--header", key], path, Some(body));
    cluster.ok(&format!(
        "order place --series CPN --quantity 2 --order-id {ORDER} --account shop.ani"
    ));
    cluster.pay(ORDER);
    let stamps = "accounts/shop.ani/stamps";
    let document = "ab".repeat(32);
    let file = "cd".repeat(32);
    let code = post(&shop, stamps, &json!({ "document_sha256": document }))["code"]
        .as_str()
        .unwrap()
        .to_owned();
    let seals = format!("stamps/{code}/seals");
    let seal = json!({ "document_sha256": document, "sealed_sha256": file });
    let named = json!({ "document_sha256": document, "document_ref": "INV/17" });
    let as_pem =
        ["--cert", &format!("{certificate}/tls.crt"), "--key", &format!("{certificate}/tls.key")];

    assert_eq!(get(&shop, stamps)["stamps"][0]["code"], code);

    let sealer = bearer(&cluster, "sealer", "east");
    assert_eq!(
        get(&shop, "sealing"),
        json!({ "may_stamp": true, "may_record_seals": false, "feature_level": FeatureLevel::LATEST.0 })
    );
    assert_eq!(
        get(&sealer, "sealing"),
        json!({ "may_stamp": false, "may_record_seals": true, "feature_level": FeatureLevel::LATEST.0 })
    );
    for refusal in [
        post(&shop, &seals, &seal),
        post(&sealer, stamps, &named),
        post(&rival, stamps, &named),
        get(&rival, stamps),
    ] {
        assert_eq!(refusal, "NOT_PERMITTED");
    }
    assert_eq!(post(&rival, &format!("orders/{ORDER}/stamps"), &named), "ORDER_UNKNOWN");
    assert_eq!(post(&sealer, &seals, &seal)["receipt"]["replayed"], false);
    assert_eq!(call(&as_pem, &seals, Some(&seal))["receipt"]["replayed"], true);
    let second = post(&shop, stamps, &named)["code"].clone();
    for (reader, expected) in [
        (&shop, json!([second, document, "INV/17", [file]])),
        (&auditor, json!(["", document, "INV/17", [file]])),
        (&clerk, json!([second, "", "", []])),
    ] {
        let listed = get(reader, stamps);
        let [new, old] = [&listed["stamps"][0], &listed["stamps"][1]];
        assert_eq!(
            json!([new["code"], new["document_sha256"], new["document_ref"], old["sealed_sha256"]]),
            expected
        );
    }
    cluster.json(None, &["check", "invariants"]);
}
