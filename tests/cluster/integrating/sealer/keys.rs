//! Signing keys, TLS and roles of a sealer, and their reload.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use stampede_test_support::has_program;
use stampede_test_support::http::{Reply, Request};

use super::upload::read_reply;
use super::{ACCOUNT, Sealer, cluster_with_stamps, document, path, seals, unused};
use crate::harness::{Cluster, until};
use crate::security::rest::bearer;
use crate::security::secure;
use crate::support::output::{assert_ok, stderr_of};
use crate::support::programs::curl_command;

const EXPIRY: &str = r#"certificate_expiry_timestamp_seconds{certificate="signing"}"#;

#[test]
fn scrape_needs_the_token_and_probes_do_not() {
    const TOKEN: &str = "token-of-the-test-scraper";
    let (cluster, _) = cluster_with_stamps(1);
    let file = path(&cluster, "metrics.token");
    fs::write(&file, TOKEN).unwrap();
    let sealer = Sealer::start(&cluster, &["--metrics-token-file", &file]);

    let refused = sealer.probe("/metrics");
    assert!(
        refused.status == 401 && refused.text().contains("--metrics-token-file"),
        "{refused:?}"
    );

    let request = Request::get(&sealer.metrics_address, "/metrics");
    let reply = request.header("authorization", &format!("Bearer {TOKEN}")).send().unwrap();
    assert!(reply.text().contains("stampede_sealer_in_flight"), "{reply:?}");
}

#[test]
fn signing_certificate_is_renewed_without_a_restart_or_a_second_stamp() {
    let (cluster, _) = cluster_with_stamps(2);
    let sealer = Sealer::start(&cluster, &[]);
    let letter = document("letter");
    let first = sealer.post("", &letter).pdf();
    let expiry = sealer.metric(EXPIRY);
    let read = |name: &str| fs::read(cluster.path("signing").join(name)).unwrap();
    let root = read("root.crt");
    let key = read("signing.key");
    for private in ["signing/root.key", "signing/signing.key"] {
        assert_eq!(cluster.path(private).metadata().unwrap().permissions().mode() & 0o777, 0o600);
    }
    let folder = path(&cluster, "signing");
    let signing = ["cert", "signing", "--name", "Test issuer", "--out", &folder];
    let create = |args: &[&str]| cluster.stampede(&[&signing[..], args].concat()).status;
    assert_eq!((create(&[]).code(), read("signing.key")), (Some(5), key.clone()));

    fs::write(cluster.path("signing/signing.key"), &key[..key.len() / 2]).unwrap();
    until("the refusal is counted", || {
        sealer.metric(r#"reload_failures_total{files="signing_certificate"}"#) > 0
    });
    assert_eq!(sealer.metric(r#"reload_failing{files="signing_certificate"}"#), 1);
    assert!(sealer.post("", &letter).pdf().body == first.body);
    let mut refused = cluster.client();
    refused.args([
        "sealer",
        "--public-url",
        "https://meterai.example",
        "--signing-cert",
        &path(&cluster, "signing/signing.crt"),
    ]);
    refused.args([
        "--listen",
        "127.0.0.1:0",
        "--metrics-listen",
        "127.0.0.1:0",
        "--exit-with-stdin",
    ]);
    let refused =
        refused.args(["--signing-key", &path(&cluster, "signing/signing.key")]).output().unwrap();
    assert_eq!(refused.status.code(), Some(9), "{}", stderr_of(&refused));

    // This certificate loads, but is too close to its end for a stamp.
    assert!(create(&["--overwrite", "--valid-for", "4m"]).success());
    sealer.until_not_ready("renew it");
    sealer.post("", &document("late")).assert_problem(
        503,
        "SEALER_UNAVAILABLE",
        "signing certificate",
    );

    assert!(create(&["--overwrite", "--valid-for", "1year"]).success());
    sealer.until_ready();
    assert!(sealer.metric(EXPIRY) < expiry && read("root.crt") == root);
    assert_eq!(sealer.metric(r#"reload_failing{files="signing_certificate"}"#), 0);
    let renewed = sealer.post("", &letter).pdf();
    assert!(
        renewed.body != first.body
            && renewed.header("stampede-code") == first.header("stampede-code")
    );
    assert_eq!((unused(&cluster), seals(&cluster, &letter).concat().len()), (1, 2));
}

/// Sends the cluster's `letter.pdf` as a user of curl would.
fn curl(cluster: &Cluster, url: &str, options: &[&str]) -> Reply {
    let mut command = curl_command();
    command.args(["--include", "--header", "Expect:"]);
    command.args([
        "--cacert",
        &path(cluster, "certs/ca.crt"),
        "--data-binary",
        &format!("@{}", path(cluster, "letter.pdf")),
    ]);
    let output = command
        .arg(format!("{url}/v1/accounts/{ACCOUNT}/documents"))
        .args(options)
        .output()
        .unwrap();
    assert_ok(&output);
    read_reply(&mut output.stdout.as_slice()).unwrap()
}

#[test]
fn caller_has_only_its_own_rights_and_the_sealer_needs_its_role() {
    if !has_program("curl") {
        return;
    }
    let (cluster, _authority) = secure(1);
    cluster.buy_for(ACCOUNT, 1);
    fs::write(cluster.path("letter.pdf"), document("letter")).unwrap();
    let [shop, rival, auditor, other_sealer] =
        [("portal", "shop"), ("portal", "rival"), ("auditor", "any"), ("sealer", "two")]
            .map(|(role, name)| bearer(&cluster, role, name));
    let issue = |args: &[&str]| {
        cluster.json(
            None,
            &[&["cert", "create-client", "--dir", &path(&cluster, "certs")], args].concat(),
        )
    };
    issue(&["portal", "shop"]);
    let portal = path(&cluster, "certs/portal-shop");

    // This sealer's own certificate may stamp for the account, but may not record seals.
    let miscast = Sealer::spawn(&cluster, cluster.client(), &["--tls-dir", &portal]);
    miscast.until_not_ready("do not have the role sealer");
    let url = format!("http://{}", miscast.address);
    curl(&cluster, &url, &[]).assert_problem(401, "CREDENTIALS_INVALID", "needs an API key");
    curl(&cluster, &url, &["--header", &shop]).assert_problem(503, "SEALER_UNAVAILABLE", "/readyz");

    let sealer = Sealer::secure(&cluster);
    let url = format!("https://{}", sealer.address);
    let certificate =
        ["--cert", &format!("{portal}/tls.crt"), "--key", &format!("{portal}/tls.key")];
    curl(&cluster, &url, &certificate).assert_problem(
        401,
        "CREDENTIALS_INVALID",
        "client certificate",
    );
    curl(&cluster, &url, &["--header", &shop[..shop.len() - 1]]).assert_problem(
        401,
        "CREDENTIALS_INVALID",
        "incomplete",
    );
    for denied in [&rival, &auditor, &other_sealer] {
        curl(&cluster, &url, &["--header", denied]).assert_problem(403, "NOT_PERMITTED", "");
    }
    // The account's only stamp is still there.
    let stamped = curl(&cluster, &url, &["--header", &shop]).pdf();
    assert_eq!(stamped.header("stampede-replayed"), "false");

    let expiries =
        || ["https", "client"].map(|name| sealer.metric(&EXPIRY.replace("signing", name)));
    let before = expiries();
    issue(&["sealer", "one", "--hosts", "localhost", "--overwrite", "--valid-for", "2years"]);
    until("both certificates are reloaded", || {
        expiries().iter().zip(before).all(|(now, before)| *now > before)
    });
    cluster.json(None, &["key", "revoke", "--certificate", &previous_certificate(&cluster)]);
    assert!(curl(&cluster, &url, &["--header", &shop]).pdf().body == stamped.body);
    assert!(
        [sealer.log(), miscast.log()].iter().all(|log| !log.contains(&shop[shop.len() - 32..]))
    );
}

fn previous_certificate(cluster: &Cluster) -> String {
    let mut files = cluster
        .path("certs/sealer-one")
        .read_dir()
        .unwrap()
        .map(|file| file.unwrap().path().display().to_string());
    files.find(|file| file.contains("/previous-")).unwrap()
}
