//! Test of `cluster-config/compose.yml` with this build: it starts the cluster, kills one
//! container, partitions another and shuts down.
//!
//! Needs a Docker engine and Compose, but no registry. Without them, the test is skipped.

use std::collections::BTreeMap;
use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;

use crate::harness::until;

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("cluster-config")
}

fn combined_output(output: &Output) -> String {
    [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes).into_owned()).concat()
}

fn run(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", combined_output(&output));
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

fn docker(args: &[&str]) -> String {
    run(Command::new("docker").args(args))
}

/// Returns the Compose command: the Docker plugin, or the older standalone program.
fn compose() -> Option<Vec<&'static str>> {
    let is_there = |words: &[&str]| {
        let told = Command::new(words[0]).args(&words[1..]).arg("version").output();
        told.is_ok_and(|told| told.status.success())
    };
    // `docker version` alone does not prove that an engine is running.
    let has_engine =
        is_there(&["docker"]) && Command::new("docker").arg("info").output().is_ok_and(|told| told.status.success());
    [vec!["docker", "compose"], vec!["docker-compose"]].into_iter().find(|words| has_engine && is_there(words))
}

struct Containers {
    compose: Vec<&'static str>,
    /// Prefix of containers, networks and images, unique to this test.
    project: String,
    /// `compose.yml` without published ports: others may have them.
    file: tempfile::NamedTempFile,
    has_prometheus: bool,
    /// Container id of each service, cached because asking Compose is slow.
    ids: BTreeMap<&'static str, String>,
}

impl Drop for Containers {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", combined_output(&self.compose(&["logs", "--tail", "50"]).output().unwrap()));
        }
        let _ = self.compose(&["down", "--volumes", "--timeout", "1"]).output();
        let _ = Command::new("docker").args(["rmi", &self.image("stampede"), &self.image("prometheus")]).output();
    }
}

impl Containers {
    fn start(compose: Vec<&'static str>) -> Self {
        let mut file = tempfile::Builder::new().suffix(".yml").tempfile().unwrap();
        let text = fs::read_to_string(folder().join("compose.yml")).unwrap();
        let unpublished = text.lines().filter(|line| !line.trim_start().starts_with("ports:"));
        unpublished.for_each(|line| writeln!(file, "{line}").unwrap());
        let project = format!("stampede-test-{}", std::process::id());
        let mut all = Self { compose, project, file, has_prometheus: false, ids: BTreeMap::new() };
        all.build("stampede", env!("CARGO_BIN_EXE_stampede"), &folder().join("containers/Dockerfile"));
        if let Ok(found) = Command::new("sh").args(["-c", "command -v prometheus"]).output()
            && found.status.success()
        {
            let dockerfile = tempfile::NamedTempFile::new().unwrap();
            let text = "FROM scratch\nCOPY root/ /\nCOPY data/ /prometheus/\nENTRYPOINT [\"/usr/bin/prometheus\"]\n";
            fs::write(dockerfile.path(), text).unwrap();
            all.build("prometheus", String::from_utf8(found.stdout).unwrap().trim(), dockerfile.path());
            all.has_prometheus = true;
        }
        // Grafana has no package to build an image from, so it is not started.
        let services = ["node-1", "node-2", "node-3", "prometheus"];
        let services = &services[..if all.has_prometheus { 4 } else { 3 }];
        run(all.compose(&["up", "--detach"]).args(services));
        all.ids = services.iter().map(|service| (*service, run(&mut all.compose(&["ps", "--quiet", service])))).collect();
        all
    }

    fn image(&self, name: &str) -> String {
        format!("{}-{name}", self.project)
    }

    fn build(&self, name: &str, program: &str, dockerfile: &Path) {
        run(Command::new(folder().join("containers/image.sh")).args([&self.image(name), program]).arg(dockerfile));
    }

    fn compose(&self, args: &[&str]) -> Command {
        let mut command = Command::new(self.compose[0]);
        command.args(&self.compose[1..]).arg("--project-directory").arg(folder());
        command.args(["--project-name", &self.project, "--file"]).arg(self.file.path()).args(args);
        command.env("STAMPEDE_IMAGE", self.image("stampede")).env("PROMETHEUS_IMAGE", self.image("prometheus"));
        command
    }

    fn container(&self, service: &str) -> &str {
        &self.ids[service]
    }

    /// Runs a command in a service's container, addressed to all nodes.
    fn stampede(&self, service: &str, args: &[&str]) -> Output {
        let admins = "STAMPEDE_ADMIN=node-1:7703,node-2:7703,node-3:7703";
        let servers = "STAMPEDE_SERVER=node-1:7700,node-2:7700,node-3:7700";
        let inside = ["exec", "--env", admins, "--env", servers, self.container(service), "stampede"];
        Command::new("docker").args(inside).args(args).output().unwrap()
    }

    fn until_health(&self, service: &str, code: i32) {
        until(&format!("health seen by {service} is {code}"), || {
            self.stampede(service, &["health", "--timeout", "2s"]).status.code() == Some(code)
        });
    }

    /// What Prometheus answers to a query.
    fn values(&self, query: &str) -> Option<Vec<String>> {
        let format = "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}";
        let address = docker(&["inspect", "--format", format, self.container("prometheus")]);
        let mut stream = TcpStream::connect((address, 9090)).ok()?;
        write!(stream, "GET /api/v1/query?query={query} HTTP/1.0\r\nHost: localhost\r\n\r\n").ok()?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).ok()?;
        let answer: Value = serde_json::from_str(answer.split_once("\r\n\r\n")?.1).ok()?;
        let value = |series: &Value| series["value"][1].as_str().map(ToOwned::to_owned);
        answer["data"]["result"].as_array()?.iter().map(value).collect()
    }
}

#[test]
fn container_cluster_survives_kill_and_partition() {
    let Some(compose) = compose() else {
        eprintln!("skipped: this machine lacks a running Docker engine or Compose");
        return;
    };
    let all = Containers::start(compose);
    let made = all.stampede("node-1", &["init", "--wait", "--name", "rush", "--timeout", "90s"]);
    assert!(made.status.success(), "{}", combined_output(&made));
    all.until_health("node-1", 0);
    let opened = all.stampede("node-1", &["series", "open", "CPN", "--capacity", "1000"]);
    assert!(opened.status.success(), "{}", combined_output(&opened));
    let buy = |service: &str| {
        let placed = all.stampede(service, &["order", "place", "--series", "CPN", "--quantity", "1"]);
        assert!(placed.status.success(), "at {service}: {}", combined_output(&placed));
    };
    buy("node-2");

    docker(&["kill", all.container("node-1")]);
    all.until_health("node-2", 11);
    buy("node-2");
    docker(&["start", all.container("node-1")]);
    all.until_health("node-2", 0);

    let network = format!("{}_default", all.project);
    docker(&["network", "disconnect", &network, all.container("node-3")]);
    all.until_health("node-1", 11);
    buy("node-1");
    docker(&["network", "connect", "--alias", "node-3", &network, all.container("node-3")]);
    all.until_health("node-1", 0);
    buy("node-3");

    for node in ["node-1", "node-2", "node-3"] {
        let health = || docker(&["inspect", "--format", "{{.State.Health.Status}}", all.container(node)]);
        until(&format!("Docker finds {node} healthy"), || health() == "healthy");
    }
    if all.has_prometheus {
        let is = |query: &str, value: &str| all.values(query).is_some_and(|values| values == [value]);
        until("Prometheus scrapes all three", || is("cluster:stampede_up:sum", "3"));
        until("it records their orders by the rules", || is("cluster:stampede_orders:sum", "4"));
    }
    let stopped = run(&mut all.compose(&["stop"]));
    let codes =
        ["node-1", "node-2", "node-3"].map(|node| docker(&["inspect", "--format", "{{.State.ExitCode}}", all.container(node)]));
    assert_eq!(codes, ["0", "0", "0"], "graceful shutdown: {stopped}");
}
