//! Backups in S3, against SeaweedFS on loopback (`make test-tools`).

use std::fs::{self, File};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Output, Stdio};

use rand::SeedableRng as _;
use rand::distr::{Alphanumeric, SampleString as _};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use stampede_backup::limits::BACKUP_PART_BYTES;
use stampede_domain::limits::{ACCOUNT_ID_CHARS_MAX, BATCH_COMMANDS_MAX};
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient;
use stampede_proto::v1::{self, PlaceOrderRequest, SubmitBatchRequest};
use stampede_test_support::block_on;
use stampede_test_support::http::Request;

use super::{assert_refused, id_of, json_of, text};
use crate::harness::{Cluster, free_port, until};
use crate::support::output::elements;
use crate::support::skip;
use crate::support::steps::{one_node, unhurried};

const TARGET: &str = "s3://backups/of/test";
pub(super) const SECRET: &str = "secret-of-the-test";
const SERVICES: [&str; 4] = ["master", "volume", "filer", "s3"];

pub(super) struct Server {
    child: Child,
    folder: tempfile::TempDir,
    /// The HTTP port and the gRPC port of each of [`SERVICES`].
    ports: [[u16; 2]; 4],
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        // No flag moves these sockets.
        for (service, [_, grpc]) in SERVICES.iter().zip(self.ports) {
            let _ = fs::remove_file(format!("/tmp/seaweedfs-{service}-grpc-{grpc}.sock"));
        }
        if std::thread::panicking() {
            eprintln!(
                "--- log of SeaweedFS\n{}",
                fs::read_to_string(self.folder.path().join("log")).unwrap_or_default()
            );
        }
    }
}

impl Server {
    /// Returns `None` if SeaweedFS is not installed.
    pub(super) fn start() -> Option<Self> {
        Self::start_for(&["test"])
    }

    /// The user `anonymous` needs no signature, and `reader` cannot write.
    pub(super) fn start_for(users: &[&str]) -> Option<Self> {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let Some(program) =
            std::env::split_paths(&path).map(|dir| dir.join("weed")).find(|file| file.is_file())
        else {
            skip("weed (SeaweedFS)");
            return None;
        };
        let folder = tempfile::tempdir().unwrap();
        let identity = |name: &&str| {
            let credentials = if *name == "anonymous" {
                json!([])
            } else {
                json!([{ "accessKey": name, "secretKey": SECRET }])
            };
            let actions =
                if *name == "reader" { json!(["Read", "List"]) } else { json!(["Admin"]) };
            json!({ "name": name, "credentials": credentials, "actions": actions })
        };
        let identities = json!({ "identities": users.iter().map(identity).collect::<Vec<_>>() });
        fs::write(folder.path().join("s3.json"), identities.to_string()).unwrap();
        let ports = SERVICES.map(|_| [free_port(), free_port()]);
        let mut command = Command::new(program);
        command.env_clear().env("HOME", folder.path()).current_dir(folder.path());
        command.args([
            "-logtostderr",
            "server",
            "-dir=.",
            "-ip=127.0.0.1",
            "-ip.bind=127.0.0.1",
            "-master.telemetry=false",
        ]);
        command.args([
            "-master.peers=none",
            "-master.volumeSizeLimitMB=64",
            "-volume.max=32",
            "-volume.minFreeSpace=0",
        ]);
        command.args(["-s3", "-s3.config=s3.json", "-s3.port.iceberg=0"]);
        for (service, [http, grpc]) in SERVICES.iter().zip(ports) {
            command
                .arg(format!("-{service}.port={http}"))
                .arg(format!("-{service}.port.grpc={grpc}"));
        }
        command.args(["filer", "s3"].map(|service| {
            format!("-{service}.localSocket={}/{service}.sock", folder.path().display())
        }));
        let log = File::create(folder.path().join("log")).unwrap();
        let child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).spawn().unwrap();
        let server = Self { child, folder, ports };
        until("S3 is served", || TcpStream::connect(("127.0.0.1", ports[3][0])).is_ok());
        until("the bucket exists", || server.at_filer("POST", "backups/"));
        Some(server)
    }

    pub(super) const fn port(&self) -> u16 {
        self.ports[3][0]
    }

    pub(super) fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port())
    }

    /// Changes a bucket through the file interface, which needs no signature.
    pub(super) fn at_filer(&self, method: &str, path: &str) -> bool {
        let filer = format!("127.0.0.1:{}", self.ports[2][0]);
        let request = Request::new(&filer, &format!("{method} /buckets/{path}"));
        request.header("content-length", "0").send().is_ok_and(|reply| reply.status < 300)
    }

    pub(super) fn variables(&self, secret: &str) -> [(&'static str, String); 4] {
        [
            ("AWS_ENDPOINT_URL", format!("http://{}", self.address())),
            ("AWS_ALLOW_HTTP", "true".to_owned()),
            ("AWS_ACCESS_KEY_ID", "test".to_owned()),
            ("AWS_SECRET_ACCESS_KEY", secret.to_owned()),
        ]
    }

    /// Runs `stampede backup` without the machine's own AWS and proxy settings.
    pub(super) fn run(&self, cluster: &Cluster, secret: &str, args: &[&str]) -> Output {
        let mut command = Command::new(env!("CARGO_BIN_EXE_stampede"));
        command.env_clear().envs(self.variables(secret));
        command
            .arg("backup")
            .args(args)
            .args(["--admin", &cluster.admin_address(1), "-o", "json"])
            .output()
            .unwrap()
    }

    #[track_caller]
    fn json(&self, cluster: &Cluster, args: &[&str]) -> Value {
        let output = self.run(cluster, SECRET, args);
        assert_refused(&output, 0, &[]);
        serde_json::from_slice(&output.stdout).unwrap()
    }
}

/// Starts a node without the machine's own AWS and proxy settings.
pub(super) fn start_node(cluster: &mut Cluster, node: u64, variables: &[(&str, String)]) {
    let mut clean = Command::new("env");
    clean.arg("-i").args(variables.iter().map(|(name, value)| format!("{name}={value}")));
    cluster.start_within(node, clean);
    cluster.until_started(node);
}

/// Places enough orders for a table that is sent in several parts. Random ids do not compress.
fn place_large_orders(cluster: &Cluster) {
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    let mut order = |_| {
        let order_id = uuid::Uuid::now_v7().to_string();
        let account_id = Alphanumeric.sample_string(&mut rng, ACCOUNT_ID_CHARS_MAX);
        let order =
            PlaceOrderRequest { order_id, account_id, series_code: "CPN".into(), quantity: 1 };
        v1::Command { command: Some(v1::command::Command::PlaceOrder(order)) }
    };
    block_on(async {
        let address = format!("http://{}", cluster.client_address(1));
        let mut client = IssuanceServiceClient::connect(address).await.unwrap();
        for batch_id in 0..128 {
            let commands = (0..BATCH_COMMANDS_MAX).map(&mut order).collect();
            let batch = unhurried(SubmitBatchRequest { batch_id, commands });
            client.submit_batch(batch).await.unwrap();
        }
    });
}

#[test]
fn create_list_verify_and_prune_in_s3() {
    let Some(s3) = Server::start() else { return };
    let cluster = one_node();
    let other = one_node();
    place_large_orders(&cluster);
    let first = s3.json(&cluster, &["create", TARGET]);
    assert!(
        first["size_bytes"].as_u64() > Some(BACKUP_PART_BYTES as u64),
        "a table must need several parts: {first}"
    );
    cluster.buy(2);
    let second = s3.json(&cluster, &["create", TARGET]);
    assert!(second["sent_bytes"].as_u64() < first["sent_bytes"].as_u64(), "{first} {second}");
    let listed = s3.json(&cluster, &["list", TARGET]);
    assert_eq!(elements(&listed).map(id_of).collect::<Vec<_>>(), [id_of(&first), id_of(&second)]);

    assert_refused(&s3.run(&other, SECRET, &["create", TARGET]), 5, &[text(&first, "cluster_id")]);
    s3.json(&other, &["create", "s3://backups/of/test-2"]);
    assert_refused(&s3.run(&cluster, "wrong", &["list", TARGET]), 1, &["403", TARGET]);

    let pruned = s3.json(&cluster, &["prune", TARGET, "--keep-last", "1"]);
    assert_eq!((&pruned["removed"], &pruned["verified"]), (&json!([id_of(&first)]), &second["id"]));
    assert_eq!(s3.json(&cluster, &["list", TARGET]).as_array().unwrap().len(), 1);
    assert_eq!(s3.json(&cluster, &["list", TARGET])[0]["state"], "complete");
    s3.json(&other, &["verify", "s3://backups/of/test-2"]);

    assert!(s3.at_filer("DELETE", "backups/of/test/files?recursive=true"));
    assert_refused(
        &s3.run(&cluster, SECRET, &["verify", TARGET]),
        12,
        &[id_of(&second), "is missing"],
    );
}

#[test]
fn list_gives_up_on_a_silent_server_after_the_timeout() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_stampede"));
    command.env_clear().env("AWS_ENDPOINT_URL", format!("http://{}", silent.local_addr().unwrap()));
    command.envs([
        ("AWS_ALLOW_HTTP", "true"),
        ("AWS_ACCESS_KEY_ID", "test"),
        ("AWS_SECRET_ACCESS_KEY", SECRET),
    ]);
    let output = command.args(["backup", "list", TARGET, "--timeout", "300ms"]).output().unwrap();
    assert_refused(&output, 8, &[TARGET, "did not respond within 300ms"]);
}

#[test]
fn node_backs_up_and_archives_to_s3() {
    let Some(s3) = Server::start() else { return };
    let mut cluster = Cluster::with_settings(
        1,
        &[
            &format!("backup.target={TARGET}"),
            "backup.archive_interval=100ms",
            "backup.check_interval=200ms",
        ],
    );
    start_node(&mut cluster, 1, &s3.variables(SECRET));
    cluster.form();
    until("a backup is taken", || cluster.log(1).contains("backup_created"));
    cluster.buy(2);
    let applied = cluster.statuses()[0]["applied"].as_u64().unwrap();
    until("the sale is archived", || {
        s3.json(&cluster, &["list", TARGET])[0]["archived_through"].as_u64() >= Some(applied)
    });
    assert_eq!(s3.json(&cluster, &["verify", TARGET])["orders"], 1);
    for expired in ["files", "audit"] {
        assert!(s3.at_filer("DELETE", &format!("backups/of/test/{expired}?recursive=true")));
        until("the target is repaired", || {
            json_of(&s3.run(&cluster, SECRET, &["verify", TARGET]))["orders"] == 1
        });
    }
    assert!(!cluster.log(1).contains(SECRET));
}
