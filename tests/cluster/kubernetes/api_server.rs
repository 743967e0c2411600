//! A real kube-apiserver with its etcd, on loopback. It validates, admits and authorises objects.
//! No kubelet runs, and no controller unless a test starts one.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command};

use serde_json::{Value, json};

use crate::harness::{free_port, until};

pub(super) struct ApiServer {
    folder: tempfile::TempDir,
    processes: Vec<Child>,
}

impl Drop for ApiServer {
    fn drop(&mut self) {
        for process in self.processes.iter_mut().rev() {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

impl ApiServer {
    pub(super) const PROGRAMS: [&str; 3] = ["etcd", "kube-apiserver", "kubectl"];

    pub(super) fn start() -> Self {
        let mut server = Self { folder: tempfile::tempdir().unwrap(), processes: Vec::new() };
        let [etcd, peers] =
            [free_port(), free_port()].map(|port| format!("http://127.0.0.1:{port}"));
        let port = free_port();
        server.write_credentials(port);
        server.spawn(
            "etcd",
            &format!(
                "--data-dir=etcd --listen-client-urls={etcd} --advertise-client-urls={etcd} \
                 --listen-peer-urls={peers} --initial-advertise-peer-urls={peers} \
                 --initial-cluster=default={peers}"
            ),
        );
        // The service `kubernetes` may not point at loopback, so it gets no endpoints.
        server.spawn(
            "kube-apiserver",
            &format!(
                "--etcd-servers={etcd} --bind-address=127.0.0.1 --advertise-address=127.0.0.1 \
                 --secure-port={port} --endpoint-reconciler-type=none \
                 --service-cluster-ip-range=10.96.0.0/24 --cert-dir=. \
                 --token-auth-file=tokens.csv --authorization-mode=RBAC \
                 --service-account-issuer=test --service-account-key-file=accounts.key \
                 --service-account-signing-key-file=accounts.key"
            ),
        );
        until("the API server is ready", || {
            let has_exited =
                server.processes.iter_mut().any(|process| process.try_wait().unwrap().is_some());
            assert!(!has_exited, "{}", fs::read_to_string(server.path("log")).unwrap());
            server.command("kubectl get --raw /readyz").output().unwrap().status.success()
        });
        server
    }

    /// From now on, StatefulSets get their pods and claims, which stay pending.
    pub(super) fn start_stateful_set_controller(&mut self) {
        let flags = "--kubeconfig=kubeconfig --controllers=statefulset --leader-elect=false \
                     --secure-port=0";
        self.spawn("kube-controller-manager", flags);
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn write_credentials(&self, port: u16) {
        let token = format!("{:016x}", getrandom::u64().unwrap());
        fs::write(self.path("tokens.csv"), format!("{token},admin,admin,system:masters\n"))
            .unwrap();
        let key = rcgen::KeyPair::generate().unwrap();
        fs::write(self.path("accounts.key"), key.serialize_pem() + &key.public_key_pem()).unwrap();
        let cluster = json!({"server": format!("https://127.0.0.1:{port}"), "certificate-authority": "apiserver.crt"});
        let kubeconfig = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        });
        fs::write(self.path("kubeconfig"), kubeconfig.to_string()).unwrap();
    }

    fn spawn(&mut self, program: &str, args: &str) {
        let log = File::options().create(true).append(true).open(self.path("log")).unwrap();
        let process = self
            .command(&format!("{program} {args}"))
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn();
        self.processes.push(process.unwrap());
    }

    /// Returns a command, such as `kubectl` or `helm`, that calls this server as its admin. It
    /// inherits no variable that could point it at another cluster.
    pub(super) fn command(&self, line: &str) -> Command {
        let mut words = line.split_whitespace();
        let mut command = Command::new(words.next().unwrap());
        command
            .args(words)
            .current_dir(&self.folder)
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap());
        command.env("HOME", self.folder.path()).env("KUBECONFIG", self.path("kubeconfig"));
        command
    }

    /// Returns the `kubectl create` command for an object.
    pub(super) fn create(&self, object: &Value) -> Command {
        self.submit("create", object)
    }

    /// Returns the `kubectl apply` command for an object.
    pub(super) fn apply(&self, object: &Value) -> Command {
        self.submit("apply", object)
    }

    fn submit(&self, verb: &str, object: &Value) -> Command {
        fs::write(self.path("object.json"), object.to_string()).unwrap();
        self.command(&format!("kubectl {verb} --filename object.json"))
    }
}
