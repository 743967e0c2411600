//! Midtrans' status check over HTTPS, against a mock on loopback that has its own CA.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use parking_lot::Mutex;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::pki_types::PrivateKeyDer;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha512};

use super::stderr;
use crate::harness::{Cluster, WAIT_TIMEOUT, free_port};

const SERVER_KEY: &str = "server-key-of-the-test";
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
    let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
    #[expect(
        deprecated,
        reason = "ring has no post-quantum key exchange, which a mock does not need"
    )]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap();
    Arc::new(
        builder.with_no_client_auth().with_single_cert(vec![signed.der().clone()], key).unwrap(),
    )
}

struct MockState {
    tls: Arc<ServerConfig>,
    response: String,
    /// The head of each request.
    requests: Vec<String>,
}

struct Mock {
    address: SocketAddr,
    state: Arc<Mutex<MockState>>,
}

impl Mock {
    fn start(tls: Arc<ServerConfig>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let state =
            Arc::new(Mutex::new(MockState { tls, response: settled(0), requests: Vec::new() }));
        let address = listener.local_addr().unwrap();
        let shared = Arc::downgrade(&state);
        std::thread::spawn(move || {
            while let (Ok((stream, _)), Some(state)) = (listener.accept(), shared.upgrade()) {
                // A node that rejects the certificate or the response closes the connection.
                let _ = respond(stream, &state);
            }
        });
        Self { address, state }
    }
}

fn respond(stream: TcpStream, state: &Mutex<MockState>) -> std::io::Result<()> {
    let mut stream = BufReader::new(StreamOwned::new(
        ServerConnection::new(state.lock().tls.clone()).unwrap(),
        stream,
    ));
    let mut head = String::new();
    while stream.read_line(&mut head)? > "\r\n".len() {}
    state.lock().requests.push(head);
    let response = state.lock().response.clone();
    stream.get_mut().write_all(response.as_bytes())?;
    stream.get_mut().flush()
}

fn charge() -> Value {
    let signature = hex::encode(Sha512::digest(format!("{ORDER}20010000.00{SERVER_KEY}")));
    json!({
        "order_id": ORDER, "status_code": "200", "gross_amount": "10000.00", "signature_key": signature, "currency": "IDR",
        "transaction_status": "settlement", "payment_type": "gopay", "transaction_id": "513f1f01-c9da-474c-9fc9-d5c64364b709",
    })
}

fn settled(padding_bytes: usize) -> String {
    let body = charge().to_string() + &" ".repeat(padding_bytes);
    format!("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}", body.len())
}

/// Posts the notification once, and returns the whole response.
fn notify(cluster: &Cluster) -> String {
    let body = charge().to_string();
    let mut stream = TcpStream::connect(cluster.webhook_address(1)).unwrap();
    stream.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    let head = "POST /v1/webhooks/midtrans HTTP/1.1\r\nhost: node\r\nconnection: close";
    write!(stream, "{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

fn file_setting(cluster: &Cluster, key: &str, content: &str) -> String {
    fs::write(cluster.path(key), content).unwrap();
    format!("gateways.{key}={}", cluster.path(key).display())
}

/// Starts a cluster of one node. `system_cas` replaces the system's CAs.
fn start(cluster: &mut Cluster, mock: &Mock, system_cas: &Ca, more: &[&str]) {
    let keys = file_setting(cluster, "midtrans_keys_file", SERVER_KEY);
    let url = format!("https://{}/", mock.address);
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

#[track_caller]
fn assert_unavailable(cluster: &Cluster, cause: &str) {
    let response = notify(cluster);
    assert!(response.starts_with("HTTP/1.1 503 ") && response.contains(cause), "{response}");
}

#[test]
fn payment_is_confirmed_only_by_a_trusted_server() {
    let trusted = ca("trusted");
    let system = ca("system");
    let mut cluster = Cluster::new(1);
    let mock = Mock::start(certificate(&system, "127.0.0.1"));
    let ca_file = file_setting(&cluster, "midtrans_ca_file", &trusted.pem());
    start(&mut cluster, &mock, &system, &["--set", &ca_file]);

    assert_unavailable(&cluster, "invalid peer certificate");
    mock.state.lock().tls = certificate(&trusted, "another.example");
    assert_unavailable(&cluster, "invalid peer certificate");
    assert_eq!(mock.state.lock().requests, [""; 0], "the server key was not sent");

    mock.state.lock().tls = certificate(&trusted, "127.0.0.1");
    mock.state.lock().response = "HTTP/1.1 302 Found\r\nlocation: /moved\r\nconnection: \
                                  close\r\ncontent-length: 0\r\n\r\n"
        .into();
    assert_unavailable(&cluster, "302 Found");
    assert_eq!(mock.state.lock().requests.len(), 1, "the redirect was not followed");
    mock.state.lock().response = settled(64 * 1024);
    assert_unavailable(&cluster, "exceeds 65536 bytes");
    assert_eq!(cluster.json(None, &["refund", "list"]), json!([]));

    mock.state.lock().response = settled(0);
    let response = notify(&cluster);
    assert!(response.starts_with("HTTP/1.1 200 ") && response.contains("refund_due"), "{response}");
    let request = mock.state.lock().requests.pop().unwrap();
    assert!(request.starts_with(&format!("GET /v2/{ORDER}/status ")), "{request}");
    assert!(
        request.contains("authorization: Basic c2VydmVyLWtleS1vZi10aGUtdGVzdDo=\r\n"),
        "{request}"
    );
    assert!(!cluster.log(1).contains(SERVER_KEY) && !cluster.log(1).contains(ORDER));
}

#[test]
#[cfg(target_os = "linux")]
fn system_cas_are_trusted_without_a_ca_file() {
    let system = ca("system");
    let mut cluster = Cluster::new(1);
    let mock = Mock::start(certificate(&ca("unknown"), "127.0.0.1"));
    start(&mut cluster, &mock, &system, &[]);
    assert_unavailable(&cluster, "invalid peer certificate");
    mock.state.lock().tls = certificate(&system, "127.0.0.1");
    let response = notify(&cluster);
    assert!(response.starts_with("HTTP/1.1 200 ") && response.contains("refund_due"), "{response}");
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
            stderr(&output).contains(problem) && !stderr(&output).contains("hush"),
            "{}",
            stderr(&output)
        );
    }
}
