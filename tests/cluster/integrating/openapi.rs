//! The OpenAPI document and the QR images, checked by tools that share no code with the node.

use std::fs;
use std::process::{Command, Output};

use serde_json::{Value, json};

use crate::harness::Cluster;
use crate::security::rest::bearer;
use crate::security::secure;
use crate::support::output::stderr_of;
use crate::support::programs::{can_run, curl_command};
use crate::support::skip;
use crate::support::steps::{Steps as _, one_node, one_node_with};

#[track_caller]
fn stdout_of(output: &Output) -> String {
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{stdout}{}", stderr_of(output));
    stdout
}

fn download(cluster: &Cluster, path: &str, name: &str) {
    let url = format!("http://{}{path}", cluster.client_address(1));
    let options = ["--fail", "--output", name, &url];
    stdout_of(&curl_command().args(options).current_dir(cluster.path("")).output().unwrap());
}

/// Makes each open enum accept only its listed values, because this release must send no others.
fn close_enums(schema: &mut Value) {
    if let Some(choices) = schema.get_mut("anyOf").and_then(Value::as_array_mut) {
        choices.retain(|choice| *choice != json!({ "type": "string" }));
    }
    match schema {
        Value::Object(members) => members.values_mut().for_each(close_enums),
        Value::Array(items) => items.iter_mut().for_each(close_enums),
        _ => {}
    }
}

#[test]
fn node_conforms_to_its_openapi_document() {
    if !can_run("schemathesis", &["--version"]) || !can_run("curl", &["--version"]) {
        return skip("schemathesis and curl");
    }
    let cluster = one_node();
    // The document's examples name this order and this payment, so responses have whole records.
    let order = "0191b1c2-7a00-7000-8000-000000000001";
    cluster.ok(&format!(
        "order place --series CPN --quantity 2 --order-id {order} --account shop.buyer-1"
    ));
    cluster.json(None, &["order", "pay", order, "--gateway", "manual", "--payment-id", "p-1"]);
    download(&cluster, "/openapi.json", "openapi.json");
    let mut document: Value =
        serde_json::from_slice(&fs::read(cluster.path("openapi.json")).unwrap()).unwrap();
    // A route that names its own server is a sealer's.
    document["paths"].as_object_mut().unwrap().retain(|_, path| path["post"]["servers"].is_null());
    close_enums(&mut document);
    let routes = document["paths"]
        .as_object()
        .unwrap()
        .values()
        .map(|path| path.as_object().unwrap().len())
        .sum::<usize>();
    // A deadline of a millisecond rightly gets a 503 or 504, which schemathesis takes for a fault.
    for operation in document["paths"]
        .as_object_mut()
        .unwrap()
        .values_mut()
        .flat_map(|path| path.as_object_mut().unwrap().values_mut())
    {
        operation["parameters"]
            .as_array_mut()
            .unwrap()
            .retain(|parameter| parameter["$ref"] != "#/components/parameters/Timeout");
    }
    fs::write(cluster.path("openapi.json"), document.to_string()).unwrap();
    // The node rejects more than a schema can say, such as 20.000 and ids that look like phone
    // numbers. And a batch succeeds with an error for each invalid command.
    let settings = "[checks]\npositive_data_acceptance.enabled = \
                    false\n\n[[operations]]\ninclude-path = \
                    \"/v1/batches\"\nchecks.negative_data_rejection.enabled = false\n";
    fs::write(cluster.path("schemathesis.toml"), settings).unwrap();

    let url = format!("http://{}", cluster.client_address(1));
    let mut run = Command::new("schemathesis");
    run.args(["--no-color", "run", "openapi.json", "--url", &url]);
    run.args(["--header", "Stampede-Timeout-Ms: 60000", "--request-timeout", "60"]);
    run.args(["--seed", "1", "--max-examples", "40", "--generation-database", "none"]);
    run.args(["--suppress-health-check", "too_slow"]);
    let report =
        stdout_of(&run.env("NO_PROXY", "*").current_dir(cluster.path("")).output().unwrap());
    assert!(report.contains(&format!("Tested: {routes}\n")), "{report}");
    let payments = cluster.json(None, &["payment", "list"]);
    assert!(
        payments.as_array().unwrap().len() > 1,
        "no generated payment reached the ledger: {payments}"
    );
    assert!(cluster.stampede(&["check", "invariants"]).status.success());
}

#[test]
fn client_from_the_schema_buys_and_uses_a_stamp() {
    if !can_run("openapi-python-client", &["--version"]) || !can_run("curl", &["--version"]) {
        return skip("openapi-python-client and curl");
    }
    let (cluster, _ca) = secure(1);
    let url = format!("https://{}", cluster.client_address(1));
    for (role, name) in [("portal", "shop"), ("gateway", "bank")] {
        bearer(&cluster, role, name);
    }
    let run = |program: &str, args: &[&str]| {
        let mut command = Command::new(program);
        command
            .args(args)
            .current_dir(cluster.path(""))
            .env("NO_PROXY", "*")
            .env("PYTHONPATH", cluster.path(""));
        stdout_of(&command.output().unwrap())
    };
    run(
        "curl",
        &[
            "-sSf",
            "--max-time",
            "60",
            "--cacert",
            "certs/ca.crt",
            "-O",
            &format!("{url}/openapi.json"),
        ],
    );
    run(
        "openapi-python-client",
        &["generate", "--path", "openapi.json", "--meta", "none", "--fail-on-warning"],
    );
    let script =
        concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/integrating/generated_client.py");
    let code = run("python3", &[script, &url]);
    let verified =
        cluster.json(None, &["stamp", "verify", code.trim(), "--sha256", &"ab".repeat(32)]);
    assert_eq!(verified["status"], "stamped", "{verified}");
}

#[test]
fn qr_image_leads_to_the_verification_page() {
    const READ: &str = "import sys, zxingcpp, PIL.Image; print(*(c.text for c in \
                        zxingcpp.read_barcodes(PIL.Image.open(sys.argv[1]))))";
    if !can_run("python3", &["-c", "import zxingcpp, PIL"]) || !can_run("curl", &["--version"]) {
        return skip("zxing-cpp and curl");
    }
    for public_url in ["", "https://meterai.example/"] {
        let cluster = one_node_with(&[&format!("serials.public_url={public_url}")]);
        let placed = cluster.json(None, &["order", "place", "--series", "CPN"]);
        let paid = cluster.pay(placed["order_id"].as_str().unwrap());
        let code = paid["codes"][0].as_str().unwrap_or_else(|| panic!("{paid}"));
        download(
            &cluster,
            &format!("/v1/stamps/{}-{}/qr", code[..3].to_lowercase(), &code[3..]),
            "stamp.png",
        );
        let read = stdout_of(
            &Command::new("python3")
                .args(["-c", READ])
                .arg(cluster.path("stamp.png"))
                .output()
                .unwrap(),
        );
        let base = if public_url.is_empty() {
            format!("http://{}/", cluster.client_address(1))
        } else {
            public_url.to_owned()
        };
        assert_eq!(read.trim(), format!("{base}verify/{code}"), "the image has the clean code");
        download(&cluster, &format!("/verify/{code}"), "page.html");
    }
}
