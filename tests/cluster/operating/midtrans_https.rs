//! Midtrans' status check over HTTPS, against a mock on loopback that has its own CA.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::ServerConfig;
use serde_json::{Value, json};
use stampede_test_support::gateways::Gateways;
use stampede_test_support::gateways::midtrans::signature;
use stampede_test_support::gateways::script::{Answer, Script};
use stampede_test_support::http::Request;
use stampede_test_support::tls::server_config;

use crate::harness::{Cluster, free_port};
use crate::support::output::stderr_of;

const SERVER_KEY: &str = "SB-server-key-of-the-test";
/// An order of another system, whose id must not appear in a log.
const ORDER: &str = "shop-0812345678";

type Ca = CertifiedIssuer<'static, KeyPair>;

fn ca(name: &str) -> Ca {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(DnType::CommonName, name);
    CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap()
}

fn certificate(ca: &Ca, host: &str) -> Arc<ServerConfig> {
    let key = KeyPair::generate().unwrap();
    let signed = CertificateParams::new([host.to_owned()]).unwrap().signed_by(&key, ca).unwrap();
    server_config(&signed, &key)
}

fn start_mock(tls: Arc<ServerConfig>) -> Gateways {
    let script = Script { answer: Some(settled(0)), key: SERVER_KEY, ..Script::default() };
    let mock = Gateways::scripted(script);
    mock.books().tls = Some(tls);
    mock
}

fn charge() -> Value {
    let signature = signature(ORDER, "200", "10000.00", SERVER_KEY);
    json!({
        "order_id": ORDER, "status_code": "200", "gross_amount": "10000.00", "signature_key": signature, "currency": "IDR",
        "transaction_status": "settlement", "payment_type": "gopay", "transaction_id": "513f1f01-c9da-474c-9fc9-d5c64364b709",
    })
}

fn settled(padding_bytes: usize) -> Answer {
    let mut status = charge();
    status["padding"] = json!(" ".repeat(padding_bytes));
    Answer::Status(status)
}

/// Posts the notification once, and checks the response.
#[track_caller]
fn assert_notified(cluster: &Cluster, status: u16, text: &str) {
    let request = Request::post(&cluster.webhook_address(1), "/v1/webhooks/midtrans");
    let reply = request.json(charge()).send().unwrap();
    assert!(reply.status == status && reply.text().contains(text), "{reply:?}");
}

fn file_setting(cluster: &Cluster, key: &str, content: &str) -> String {
    fs::write(cluster.path(key), content).unwrap();
    format!("gateways.{key}={}", cluster.path(key).display())
}

/// Starts a cluster of one node. `system_cas` replaces the system's CAs.
fn start(cluster: &mut Cluster, mock: &Gateways, system_cas: &Ca, more: &[&str]) {
    let keys = file_setting(cluster, "midtrans_keys_file", SERVER_KEY);
    let url = format!("https://{}/", mock.midtrans);
    fs::write(cluster.path("system.pem"), system_cas.pem()).unwrap();
    let mut command = cluster.command(1);
    command
        .args(["--set", &keys, "--set", &format!("gateways.midtrans_status_url={url}")])
        .args(more);
    command.env("SSL_CERT_FILE", cluster.path("system.pem")).env_remove("SSL_CERT_DIR");
    // Nothing listens there, so the check works only if the node ignores the variable.
    command
        .env("HTTPS_PROXY", format!("http://127.0.0.1:{}", free_port()))
        .env_remove("NO_PROXY")
        .env_remove("no_proxy");
    cluster.start_as(1, command);
    cluster.until_started(1);
    cluster.form();
}

#[test]
fn payment_is_confirmed_only_by_a_trusted_server() {
    let trusted = ca("trusted");
    let system = ca("system");
    let mut cluster = Cluster::new(1);
    let mock = start_mock(certificate(&system, "127.0.0.1"));
    let ca_file = file_setting(&cluster, "midtrans_ca_file", &trusted.pem());
    start(&mut cluster, &mock, &system, &["--set", &ca_file]);

    assert_notified(&cluster, 503, "invalid peer certificate");
    mock.books().tls = Some(certificate(&trusted, "another.example"));
    assert_notified(&cluster, 503, "invalid peer certificate");
    assert!(mock.script().requests.is_empty(), "the server key was not sent");

    mock.books().tls = Some(certificate(&trusted, "127.0.0.1"));
    mock.script().answer = Some(Answer::Failure(302));
    assert_notified(&cluster, 503, "302 Found");
    assert_eq!(mock.script().requests.len(), 1, "the redirect was not followed");
    mock.script().answer = Some(settled(64 * 1024));
    assert_notified(&cluster, 503, "exceeds 65536 bytes");
    assert_eq!(cluster.json(None, &["refund", "list"]), json!([]));

    mock.script().answer = Some(settled(0));
    assert_notified(&cluster, 200, "refund_due");
    let (path, authorization) = mock.script().requests.pop().unwrap();
    assert_eq!(path, format!("/v2/{ORDER}/status"));
    assert_eq!(authorization, "Basic U0Itc2VydmVyLWtleS1vZi10aGUtdGVzdDo=");
    assert!(!cluster.log(1).contains(SERVER_KEY) && !cluster.log(1).contains(ORDER));
}

#[test]
#[cfg(target_os = "linux")]
fn system_cas_are_trusted_without_a_ca_file() {
    let system = ca("system");
    let mut cluster = Cluster::new(1);
    let mock = start_mock(certificate(&ca("unknown"), "127.0.0.1"));
    start(&mut cluster, &mock, &system, &[]);
    assert_notified(&cluster, 503, "invalid peer certificate");
    mock.books().tls = Some(certificate(&system, "127.0.0.1"));
    assert_notified(&cluster, 200, "refund_due");
}

#[test]
#[cfg(target_os = "linux")]
fn unusable_settings_are_reported_by_config_validate() {
    let cluster = Cluster::new(1);
    let keys = file_setting(&cluster, "midtrans_keys_file", SERVER_KEY);
    let no_ca = file_setting(&cluster, "midtrans_ca_file", "not a certificate");
    let url = "gateways.midtrans_status_url=https://127.0.0.1:1";
    let table: [(&[&str], &str); 7] = [
        (&[&keys, "gateways.midtrans_status_url=http://127.0.0.1:1"], "starts with https://"),
        (&[&keys, "gateways.midtrans_status_url=https://me:hush@127.0.0.1:1"], "has no user"),
        (&[url], "requires gateways.midtrans_keys_file"),
        (&[&keys, url, "gateways.midtrans_status_address=127.0.0.1:1"], "remove one"),
        (&[&keys, &no_ca], "requires gateways.midtrans_status_url"),
        (&[&keys, url, &no_ca], "contains no PEM certificate"),
        (&[&keys, url], "cannot use the system's CA certificates"),
    ];
    for (settings, problem) in table {
        let mut command = Command::new(env!("CARGO_BIN_EXE_stampede"));
        command.args(["config", "validate"]).args(cluster.command(1).get_args().skip(1));
        command.args(settings.iter().flat_map(|setting| ["--set", setting]));
        let output = command
            .env("SSL_CERT_FILE", Path::new("/dev/null"))
            .env_remove("SSL_CERT_DIR")
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(9), "{settings:?}");
        assert!(
            stderr_of(&output).contains(problem) && !stderr_of(&output).contains("hush"),
            "{}",
            stderr_of(&output)
        );
    }
}
