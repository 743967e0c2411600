//! The setting that makes nodes and sealers stamp as release 0.3.0 did.

use serde_json::json;
use stampede_test_support::http::{Reply, Request};

use super::{ACCOUNT, Sealer, cluster_with_stamps, document, seals, sha256, unused};
use crate::harness::{Cluster, until};

const DEFAULT_NODE: u64 = 1;
const LEGACY_NODE: u64 = 2;

/// Posts to a node, and repeats the request while its error allows that.
fn post(cluster: &Cluster, node: u64, route: &str, key: &str, body: &str) -> Reply {
    let address = cluster.client_address(node);
    let mut last = None;
    until("the node gives a final response", || {
        let request = Request::new(&address, route).header("idempotency-key", key).json(body);
        let reply = last.insert(request.send().unwrap());
        reply.status == 200 || reply.json()["effect"] == "none"
    });
    last.unwrap()
}

#[test]
fn retry_at_a_node_with_the_other_setting_uses_no_second_stamp() {
    let mut cluster = Cluster::new(3);
    cluster.start(DEFAULT_NODE);
    cluster.start_with(LEGACY_NODE, &["compatibility.legacy_stamping=true"]);
    cluster.start(3);
    for node in cluster.nodes() {
        cluster.until_started(node);
    }
    cluster.form();
    let order = cluster.buy_for(ACCOUNT, 6);

    for source in [format!("orders/{order}"), format!("accounts/{ACCOUNT}")] {
        let route = format!("POST /v1/{source}/stamps");
        let stamp = |node, name: &str| {
            let digest = sha256(format!("{source} {name}").as_bytes());
            let body = json!({ "document_sha256": digest });
            post(&cluster, node, &route, &source, &body.to_string())
        };
        let code = |node, name| stamp(node, name).json()["code"].as_str().unwrap().to_owned();

        let first = code(DEFAULT_NODE, "first");
        assert_eq!(code(LEGACY_NODE, "first"), first);

        let refused = stamp(DEFAULT_NODE, "second");
        for named in ["Idempotency-Key", "compatibility.legacy_stamping"] {
            refused.assert_problem(409, "DOCUMENT_REF_REUSED", named);
        }

        let second = code(LEGACY_NODE, "second");
        assert_ne!(second, first);
        assert_eq!(code(DEFAULT_NODE, "second"), second);
    }

    // A reference protects a newly rendered document under either setting.
    let route = format!("POST /v1/accounts/{ACCOUNT}/stamps");
    let by_reference = |node, bytes: &[u8]| {
        let body = json!({ "document_sha256": sha256(bytes), "document_ref": "letter-1" });
        post(&cluster, node, &route, "any", &body.to_string())
    };
    assert_eq!(by_reference(LEGACY_NODE, b"letter").status, 200);
    for node in [DEFAULT_NODE, LEGACY_NODE] {
        let refused = by_reference(node, b"rendered again");
        refused.assert_problem(409, "DOCUMENT_REF_REUSED", "this document_ref");
    }
    assert_eq!(cluster.json(None, &["stamp", "balance", ACCOUNT])["unused"], 1);
}

/// Returns the distance of the label from the left edge of the page, in whole millimetres.
fn label_x_mm(file: &Reply) -> String {
    let text = String::from_utf8_lossy(&file.body);
    let (_, edges) = text.split_once("/Rect[").unwrap();
    let (left, _) = edges.split_once(' ').unwrap();
    format!("{:.0}", left.parse::<f64>().unwrap() * 25.4 / 72.0)
}

#[test]
fn setting_places_new_labels_and_a_repeat_gets_the_recorded_file() {
    let (cluster, _) = cluster_with_stamps(3);
    let default = Sealer::start(&cluster, &[]);
    let legacy = Sealer::start(&cluster, &["--legacy-stamping"]);

    for (sealer, other, x_mm) in [(&default, &legacy, "90"), (&legacy, &default, "165")] {
        let letter = document(x_mm);
        let preview = sealer.post("y=100mm&preview=true", &letter).pdf();
        let stamped = sealer.post("y=100mm", &letter).pdf();
        assert_eq!([label_x_mm(&preview), label_x_mm(&stamped)], [x_mm; 2]);

        for repeat_at in [other, sealer] {
            assert!(repeat_at.post("y=100mm", &letter).pdf().body == stamped.body);
        }
        assert_eq!(seals(&cluster, &letter), [[sha256(&stamped.body)]]);
    }
    assert_eq!(unused(&cluster), 1);

    // Release 0.3.0 refused so narrow a label, so it gets the default layout.
    let narrow = legacy.post("width=20mm", &document("narrow")).pdf();
    assert_eq!(label_x_mm(&narrow), "95");
}
