//! `generate balancer`, and its files in real HAProxy and nginx.

mod front;
mod nodes;
mod retries;
mod settings;

use std::fs::{self, File};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Output};

use rustix::process::{Pid, Signal, kill_process};

use stampede_test_support::http::Request;

use super::Ca;
use crate::harness::{free_port, until};
use crate::support::output::assert_ok;
use crate::support::programs::curl_command;
use crate::support::skip;

const PROGRAMS: [&str; 2] = ["haproxy", "nginx"];
const LOG: &str = "balancer.log";

fn command(program: &str) -> Command {
    let mut command = Command::new(program);
    command.env("PATH", format!("{}:/usr/sbin", std::env::var("PATH").unwrap()));
    command
}

/// Whether both balancers and curl are installed. If not, it reports that the test is skipped.
fn has_programs() -> bool {
    let mut programs = PROGRAMS.into_iter().chain(["curl"]);
    let missing = programs.find(|program| command(program).arg("-h").output().is_err());
    missing.inspect(|program| skip(program)).is_none()
}

fn generate(folder: &Path, line: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_stampede"));
    command.arg("generate").args(line.split(' ')).current_dir(folder);
    command.env("STAMPEDE_CONTEXTS_FILE", folder.join("contexts.toml")).output().unwrap()
}

/// A running balancer, with the addresses at which it listens. It is stopped on drop.
struct Balancer {
    process: Child,
    folder: tempfile::TempDir,
    public: String,
    portals: String,
    client: String,
    admin: String,
    status: String,
}

impl Balancer {
    /// `servers` has the keys of the section `[servers]`. Gateways must call from 127.0.0.1.
    fn start(program: &str, ca: &Ca, servers: &str) -> Self {
        ca.cert(&["create-node", "balancer", "--overwrite"]);
        let tls_dir = ca.folder("balancer");
        let [public, portals, client, admin, status] =
            std::array::from_fn(|_| format!("127.0.0.1:{}", free_port()));
        let settings = format!(
            "[servers]
            {servers}
            [listen]
            public = '{public}'
            gateway_sources = ['127.0.0.1']
            portals = '{portals}'
            client = '{client}'
            admin = '{admin}'
            status = '{status}'
            [process]
            tls_dir = '{tls_dir}'
            foreground = true"
        );

        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("balancer.toml"), settings).unwrap();
        assert_ok(&generate(folder.path(), "balancer --out ."));

        let line = match program {
            "haproxy" => "-db -dW -f haproxy.cfg",
            _ => "-p . -c nginx.conf -e stderr",
        };
        let log = File::options().create(true).append(true).open(folder.path().join(LOG)).unwrap();
        let process = command(program)
            .args(line.split(' '))
            .current_dir(&folder)
            .stderr(log)
            .spawn()
            .unwrap();
        let mut balancer = Self { process, folder, public, portals, client, admin, status };
        until("the balancer listens", || {
            assert_eq!(balancer.process.try_wait().unwrap(), None, "{}", balancer.log());
            [&balancer.status, &balancer.admin]
                .iter()
                .all(|address| TcpStream::connect(address).is_ok())
        });
        balancer
    }

    fn log(&self) -> String {
        fs::read_to_string(self.folder.path().join(LOG)).unwrap()
    }

    /// Returns the status of the balancer's own readiness check.
    fn readiness(&self) -> u16 {
        Request::get(&self.status, "/readyz").send().unwrap().status
    }
}

impl Drop for Balancer {
    fn drop(&mut self) {
        // SIGKILL would leave nginx's workers running.
        if let Ok(None) = self.process.try_wait() {
            let _ = kill_process(Pid::from_child(&self.process), Signal::TERM);
            let _ = self.process.wait();
        }
    }
}

/// Returns the HTTP status of a request.
fn status(ca: &Ca, address: &str, path: &str, options: &[&str]) -> u16 {
    let mut curl = curl_command();
    curl.args(["--output", "/dev/null"]);
    curl.args(["--http1.1", "--write-out", "%{http_code}", "--cacert", &ca.folder("ca.crt")]);
    let output = curl.arg(format!("https://{address}{path}")).args(options).output().unwrap();
    String::from_utf8(output.stdout).unwrap().parse().unwrap()
}
