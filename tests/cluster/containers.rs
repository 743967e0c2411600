//! Test of `cluster-config/compose.yml` with this build: it starts the cluster with its own CA,
//! calls it from the host, stamps a PDF file, kills one container, partitions another, shuts down
//! and starts again.
//!
//! Needs a Docker engine and Compose, but no registry. Without them, the test is skipped.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use stampede_test_support::http::Request;
use stampede_test_support::machine;
use stampede_test_support::process::{printed, run};

use crate::harness::until;
use crate::support::skip;

const NODES: [&str; 3] = ["node-1", "node-2", "node-3"];
/// The service, and its port.
const SEALER: [&str; 2] = ["sealer", "7705"];

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("cluster-config")
}

fn docker(args: &[&str]) -> String {
    run(Command::new("docker").args(args))
}

/// Returns the Compose command: the Docker plugin, or the older standalone program.
fn compose() -> Option<Vec<&'static str>> {
    let is_there = |words: &[&str]| {
        let output = Command::new(words[0]).args(&words[1..]).arg("version").output();
        output.is_ok_and(|output| output.status.success())
    };
    // `docker version` alone does not prove that an engine is running.
    let has_engine = is_there(&["docker"])
        && Command::new("docker").arg("info").output().is_ok_and(|output| output.status.success());
    [vec!["docker", "compose"], vec!["docker-compose"]]
        .into_iter()
        .find(|words| has_engine && is_there(words))
}

struct Containers {
    compose: Vec<&'static str>,
    /// Prefix of containers, networks and images, unique to this test.
    project: String,
    /// `compose.yml` with any free ports on the host: others may have the usual ones.
    file: tempfile::NamedTempFile,
    /// The services of other projects, if this machine has a program for their image.
    others: Vec<&'static str>,
    /// Container id of each service, cached because asking Compose is slow.
    ids: BTreeMap<&'static str, String>,
}

impl Drop for Containers {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", printed(&self.compose(&["logs", "--tail", "50"]).output().unwrap()));
        }
        let _ = self.compose(&["down", "--volumes", "--timeout", "1"]).output();
        let _ = Command::new("docker")
            .args([
                "rmi",
                &self.image("stampede"),
                &self.image("prometheus"),
                &self.image("haproxy"),
            ])
            .output();
    }
}

impl Containers {
    fn start(compose: Vec<&'static str>) -> Self {
        let mut file = tempfile::Builder::new().suffix(".yml").tempfile().unwrap();
        let text = fs::read_to_string(folder().join("compose.yml")).unwrap();
        for line in text.lines() {
            let any_ports = r#"    ports: ["127.0.0.1::7700", "127.0.0.1::7703", "127.0.0.1::7705", "127.0.0.1::8443"]"#;
            writeln!(file, "{}", if line.starts_with("    ports:") { any_ports } else { line })
                .unwrap();
        }
        let project = format!("stampede-test-{}", std::process::id());
        let mut all = Self { compose, project, file, others: Vec::new(), ids: BTreeMap::new() };
        all.build(
            "stampede",
            env!("CARGO_BIN_EXE_stampede"),
            &folder().join("containers/Dockerfile"),
        );
        let prometheus = "COPY --chown=65534 data/ /prometheus/\nUSER 65534\n\
                          ENTRYPOINT [\"/usr/bin/prometheus\"]";
        all.build_other("prometheus", "prometheus", prometheus);
        all.build_other("balancer", "haproxy", "");
        all.up();
        all
    }

    /// Builds the image of a service from this machine's `program`, if it is installed.
    fn build_other(&mut self, service: &'static str, program: &str, instructions: &str) {
        let search = format!("PATH=$PATH:/usr/sbin; command -v {program}");
        let found = Command::new("sh").args(["-c", &search]).output().unwrap();
        if !found.status.success() {
            return skip(&format!("{program}, for the checks of the service `{service}`"));
        }

        let dockerfile = tempfile::NamedTempFile::new().unwrap();
        fs::write(&dockerfile, format!("FROM scratch\nCOPY root/ /\n{instructions}\n")).unwrap();
        self.build(program, String::from_utf8(found.stdout).unwrap().trim(), dockerfile.path());
        self.others.push(service);
    }

    fn up(&mut self) {
        // Grafana has no package to build an image from, so it is not started.
        let services = NODES.into_iter().chain(["sealer"]).chain(self.others.clone());
        run(self.compose(&["up", "--detach"]).args(services.clone()));
        let id = |service| (service, run(&mut self.compose(&["ps", "--all", "--quiet", service])));
        self.ids = services.chain(["admin-certificate"]).map(id).collect();
    }

    fn image(&self, name: &str) -> String {
        format!("{}-{name}", self.project)
    }

    fn build(&self, name: &str, program: &str, dockerfile: &Path) {
        run(Command::new(folder().join("containers/image.sh"))
            .args([&self.image(name), program])
            .arg(dockerfile));
    }

    fn compose(&self, args: &[&str]) -> Command {
        let mut command = Command::new(self.compose[0]);
        command.args(&self.compose[1..]).arg("--project-directory").arg(folder());
        command.args(["--project-name", &self.project, "--file"]).arg(self.file.path()).args(args);
        command
            .env("STAMPEDE_IMAGE", self.image("stampede"))
            .env("HAPROXY_IMAGE", self.image("haproxy"))
            .env("PROMETHEUS_IMAGE", self.image("prometheus"));
        command
    }

    fn container(&self, service: &str) -> &str {
        &self.ids[service]
    }

    /// Runs a command as the admin, in a new container on the nodes' network.
    fn stampede(&self, args: &[&str]) -> Command {
        let mut command = Command::new("docker");
        command.args(["run", "--rm", "--network", &format!("{}_default", self.project)]);
        command.args([
            "--volume",
            &format!("{}_ca:/certs:ro", self.project),
            &self.image("stampede"),
        ]);
        command.args(args).args([
            "--tls-dir",
            "/certs/admin-compose",
            "--admin",
            "node-1:7703,node-2:7703,node-3:7703",
        ]);
        command
    }

    /// Runs a command on the host, at the published ports.
    fn stampede_on_host(&self, tls_dir: Option<&Path>, args: &[&str]) -> Command {
        let published =
            |port| NODES.map(|node| docker(&["port", self.container(node), port])).join(",");
        let mut command = Command::new(env!("CARGO_BIN_EXE_stampede"));
        command.args(args).args(["--server", &published("7700"), "--admin", &published("7703")]);
        command.envs(tls_dir.map(|folder| ("STAMPEDE_TLS_DIR", folder)));
        command
    }

    /// Copies a folder out of a service's container.
    fn copy(&self, service: &str, path: &str) -> tempfile::TempDir {
        let copy = tempfile::tempdir().unwrap();
        run(Command::new("docker")
            .args(["cp", &format!("{}:{path}/.", self.container(service))])
            .arg(copy.path()));
        copy
    }

    fn until_health(&self, code: i32) {
        until(&format!("health is {code}"), || {
            self.stampede(&["health", "--timeout", "2s"]).output().unwrap().status.code()
                == Some(code)
        });
    }

    /// What Prometheus answers to a query.
    fn values(&self, query: &str) -> Option<Vec<String>> {
        let format = "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}";
        let address = docker(&["inspect", "--format", format, self.container("prometheus")]);
        let path = format!("/api/v1/query?query={query}");
        let answer = Request::get(&format!("{address}:9090"), &path).send().ok()?.json();
        let value = |series: &Value| series["value"][1].as_str().map(ToOwned::to_owned);
        answer["data"]["result"].as_array()?.iter().map(value).collect()
    }
}

fn assert_only_the_admin_has_access(all: &Containers, admin: &Path) {
    let keys = |service| {
        let copy = all.copy(service, "/certs");
        run(Command::new("sh").args(["-c", "find . -name '*.key' | sort"]).current_dir(copy.path()))
    };
    assert_eq!(keys("node-1"), "./node/tls.key");
    assert_eq!(keys("sealer"), "./sealer-compose/tls.key\n./signing/signing.key");
    let mounts = docker(&[
        "inspect",
        "--format",
        "{{range .Mounts}}{{println .Destination}}{{end}}",
        all.container("sealer"),
    ]);
    assert_eq!(
        BTreeSet::from_iter(mounts.lines()),
        ["/certs/sealer-compose", "/certs/signing", "/etc/stampede/containers"].into()
    );
    let only_ca = tempfile::tempdir().unwrap();
    fs::copy(admin.join("ca.crt"), only_ca.path().join("ca.crt")).unwrap();
    let open = ["series", "open", "CPN", "--capacity", "1000"];
    for tls_dir in [None, Some(only_ca.path())] {
        let denied = all.stampede_on_host(tls_dir, &open).output().unwrap();
        assert_eq!(denied.status.code(), Some(4), "{}", printed(&denied));
    }
    run(&mut all.stampede_on_host(Some(admin), &open));
}

/// Runs a command on the host as the admin, in the admin's folder.
fn ask(all: &Containers, admin: &Path, line: &str) -> String {
    run(all
        .stampede_on_host(Some(admin), &Vec::from_iter(line.split(' ')))
        .args(["--timeout", "60s"])
        .current_dir(admin))
}

fn assert_has_backups_and_a_lease(all: &Containers, admin: &Path) {
    let series: Value = serde_json::from_str(&ask(all, admin, "series list -o json")).unwrap();
    assert_eq!(series[0]["ceiling"], 500);

    until("a backup in the shared volume passes verification", || {
        let verify = ["exec", all.container("node-2"), "stampede", "backup", "verify"];
        let places = ["/backups/stampede", "--work-dir", "/backups"];
        Command::new("docker").args(verify).args(places).output().unwrap().status.success()
    });
}

fn buy_for_a_portal(all: &Containers, admin: &Path) {
    ask(all, admin, "key create portal shop --file shop.key");
    let placed: Value = serde_json::from_str(&ask(
        all,
        admin,
        "order place --series CPN --account shop.buyer -o json",
    ))
    .unwrap();
    ask(
        all,
        admin,
        &format!("order pay {} --gateway manual", placed["order_id"].as_str().unwrap()),
    );
}

/// Returns the stamped file, which is the same every time for as long as the signing key is.
fn stamp_letter(all: &Containers, admin: &Path, [service, port]: [&str; 2]) -> Vec<u8> {
    fs::write(admin.join("in.pdf"), include_bytes!("../../examples/letter.pdf")).unwrap();
    let sealer = docker(&["port", all.container(service), port]);
    let flags = format!("--sealer {sealer} --api-key-file shop.key");
    ask(
        all,
        admin,
        &format!("stamp apply --account shop.buyer --file in.pdf --out out.pdf {flags}"),
    );
    ask(all, admin, "stamp verify out.pdf");
    let stamped = fs::read(admin.join("out.pdf")).unwrap();
    fs::remove_file(admin.join("out.pdf")).unwrap();
    stamped
}

#[test]
fn container_cluster_is_secure_and_survives_kill_partition_and_restart() {
    machine::reserve();
    let Some(compose) = compose() else {
        return skip("a running Docker engine with Compose");
    };
    let mut all = Containers::start(compose);
    docker(&["exec", all.container("node-1"), "stampede", "init", "--wait", "--timeout", "90s"]);
    all.until_health(0);
    let admin = all.copy("admin-certificate", "/certs/admin-compose");
    assert_only_the_admin_has_access(&all, admin.path());
    let quotas: Value =
        serde_json::from_str(&ask(&all, admin.path(), "portal quota list -o json")).unwrap();
    assert_eq!([&quotas[0]["portal_limit"], &quotas[0]["account_limit"]], [100_000, 10_000]);
    let buy = |node: &str| {
        run(&mut all.stampede(&[
            "order",
            "place",
            "--series",
            "CPN",
            "--quantity",
            "1",
            "--server",
            &format!("{node}:7700"),
        ]))
    };
    buy("node-2");
    assert_has_backups_and_a_lease(&all, admin.path());
    buy_for_a_portal(&all, admin.path());
    let stamped = stamp_letter(&all, admin.path(), SEALER);
    let has_balancer = all.others.contains(&"balancer");
    if has_balancer {
        let through_balancer = stamp_letter(&all, admin.path(), ["balancer", "8443"]);
        assert!(through_balancer == stamped, "the balancer has changed the file");
    }

    docker(&["kill", all.container("node-1")]);
    all.until_health(11);
    if has_balancer {
        let portals = docker(&["port", all.container("balancer"), "8443"]);
        let flags = format!("--server {portals} --tls-dir . --api-key-file shop.key");
        let line = format!("order place --series CPN --account shop.buyer --timeout 60s {flags}");
        run(Command::new(env!("CARGO_BIN_EXE_stampede")).args(line.split(' ')).current_dir(&admin));
    } else {
        buy("node-2");
    }
    docker(&["start", all.container("node-1")]);
    all.until_health(0);

    let network = format!("{}_default", all.project);
    docker(&["network", "disconnect", &network, all.container("node-3")]);
    all.until_health(11);
    buy("node-1");
    docker(&["network", "connect", "--alias", "node-3", &network, all.container("node-3")]);
    all.until_health(0);
    buy("node-3");

    for node in NODES {
        let health =
            || docker(&["inspect", "--format", "{{.State.Health.Status}}", all.container(node)]);
        until(&format!("Docker finds {node} healthy"), || health() == "healthy");
    }
    if all.others.contains(&"prometheus") {
        let is =
            |query: &str, value: &str| all.values(query).is_some_and(|values| values == [value]);
        until("Prometheus scrapes all three", || is("cluster:stampede_up:sum", "3"));
        until("it records their orders by the rules", || is("cluster:stampede_orders:sum", "5"));
        until("it sees two certificates on each node", || {
            is("count(stampede_certificate_lifetime_seconds%3E0)", "6")
        });
        until("it sees a ready sealer", || is("cluster:stampede_sealer_ready:sum", "1"));
    }
    let stopped = run(&mut all.compose(&["stop"]));
    let code =
        |service| docker(&["inspect", "--format", "{{.State.ExitCode}}", all.container(service)]);
    let codes: Vec<_> = NODES.into_iter().chain(["sealer"]).map(code).collect();
    assert_eq!(codes, ["0"; 4], "graceful shutdown: {stopped}");

    // The second start keeps the CA, so the copied certificate still works.
    all.up();
    run(&mut all.stampede_on_host(Some(admin.path()), &["health", "--wait", "--timeout", "60s"]));
    assert!(stamp_letter(&all, admin.path(), SEALER) == stamped, "the signing key has changed");
}
