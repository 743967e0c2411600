//! Tests of a node and a sealer as systemd runs them (`Type=notify`). The test stands in for
//! systemd, so the units' sandboxes do not apply.

use std::fs;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::process::Command;

use stampede_test_support::process::{Process, send_signal};

use crate::harness::{Cluster, WAIT_TIMEOUT, free_port, until};
use crate::security::secure;
use crate::support::output::stderr_of;
use crate::support::steps::Steps as _;

struct Systemd {
    folder: tempfile::TempDir,
    notifications: UnixDatagram,
}

impl Systemd {
    fn listen() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let notifications = UnixDatagram::bind(folder.path().join("notify")).unwrap();
        notifications.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
        Self { folder, notifications }
    }

    fn socket(&self) -> PathBuf {
        self.folder.path().join("notify")
    }

    fn next_notification(&self) -> String {
        let mut state = [0; 64];
        let length = self.notifications.recv(&mut state).unwrap();
        String::from_utf8_lossy(&state[..length]).into_owned()
    }
}

#[test]
fn systemd_is_notified_of_ready_and_stopping() {
    let systemd = Systemd::listen();
    let mut cluster = Cluster::new(1);
    cluster.start_in(1, &[("NOTIFY_SOCKET", systemd.socket().as_os_str())]);
    assert_eq!(systemd.next_notification(), "READY=1\n");
    assert_eq!(cluster.http(1, "/startupz").unwrap().0, 200);
    cluster.send_sigterm(1);
    assert_eq!(systemd.next_notification(), "STOPPING=1\n");
    assert!(cluster.wait(1).success());
}

/// Returns the unit's command with the sample's variables, and `folder` for its configuration.
fn sealer_command(folder: &Path) -> Command {
    let unit = include_str!("../../cluster-config/systemd/stampede-sealer.service");
    let args =
        unit.lines().find_map(|line| line.strip_prefix("ExecStart=/usr/bin/stampede ")).unwrap();
    let variables = include_str!("../../cluster-config/systemd/sealer.env")
        .replace("\n#STAMPEDE", "\nSTAMPEDE");
    let variables = variables.replace("/etc/stampede-sealer", folder.to_str().unwrap());
    let mut command = Command::new(env!("CARGO_BIN_EXE_stampede"));
    command.args(args.split(' ')).env_clear().current_dir("/");
    command.envs(
        variables
            .lines()
            .filter(|line| !line.starts_with('#'))
            .filter_map(|line| line.split_once('=')),
    );
    command
}

#[test]
fn sealer_of_the_systemd_sample_notifies_reloads_and_stamps() {
    let (cluster, _ca) = secure(1);
    let folder = cluster.path("");
    let run = |line: &str| {
        let output = cluster.client().args(line.split(' ')).current_dir(&folder).output().unwrap();
        assert!(output.status.success(), "{line}: {}", stderr_of(&output));
    };
    run("cert create-client sealer documents --hosts sealer-1.example");
    run("cert signing --name Example --out etc --root-dir root");
    fs::rename(folder.join("certs/sealer-documents"), folder.join("etc/tls")).unwrap();
    run("key create portal shop --file shop.key");
    let placed = cluster.ok("order place --series CPN --account shop.buyer");
    run(&format!("order pay {} --gateway manual", placed["order_id"].as_str().unwrap()));

    let systemd = Systemd::listen();
    let [listen, metrics] = [free_port(), free_port()].map(|port| format!("127.0.0.1:{port}"));
    let mut command = sealer_command(&folder.join("etc"));
    command
        .env("STAMPEDE_SERVER", cluster.client_address(1))
        .env("NOTIFY_SOCKET", systemd.socket());
    command.env("STAMPEDE_SEALER_LISTEN", &listen).env("STAMPEDE_SEALER_METRICS_LISTEN", metrics);
    let mut sealer = Process(
        command.stderr(fs::File::create(folder.join("sealer.log")).unwrap()).spawn().unwrap(),
    );
    let signal = |name: &str| send_signal(sealer.0.id(), name);
    assert_eq!(systemd.next_notification(), "READY=1\n");

    let renewal = "cert signing --name Example --out etc --overwrite";
    let without_root =
        cluster.client().args(renewal.split(' ')).current_dir(&folder).output().unwrap();
    assert!(stderr_of(&without_root).contains("etc has no root.crt"), "{without_root:?}");
    run(&format!("{renewal} --root-dir root"));
    signal("-HUP");
    until("it reloads", || {
        fs::read_to_string(folder.join("sealer.log")).unwrap().contains("\"reloaded\"")
    });
    fs::write(folder.join("in.pdf"), include_bytes!("../../examples/letter.pdf")).unwrap();
    run(&format!(
        "stamp apply --account shop.buyer --file in.pdf --out out.pdf --sealer {listen} \
         --api-key-file shop.key --timeout 60s"
    ));
    run("stamp verify out.pdf");

    signal("-TERM");
    assert_eq!(systemd.next_notification(), "STOPPING=1\n");
    until("it exits", || sealer.0.try_wait().unwrap().is_some());
    assert!(sealer.0.wait().unwrap().success());
}
