//! Kubernetes with one node, in a Docker container without a network: `.ci/one-node-kubernetes`
//! with this machine's programs. Pods run for real, with probes, volumes, services and DNS. Nothing
//! enforces NetworkPolicies.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{REPOSITORY, STAMPEDE, find_program, has, printed, run};

const PROGRAMS: &str = "docker containerd ctr runc ip nft openssl etcd kube-apiserver kubelet \
                        kubectl helm coredns host-local prometheus-pushgateway haproxy";
/// The container's image is empty, and gets these of the machine, read-only.
const SYSTEM: [&str; 8] =
    ["/usr", "/bin", "/sbin", "/lib", "/lib64", "/etc/alternatives", "/etc/ssl", "/etc/passwd"];
const CONTAINER_FLAGS: &str = "--detach --network none --cgroupns private --cap-add SYS_ADMIN --cap-add NET_ADMIN --cap-add \
     SYS_PTRACE --security-opt seccomp=unconfined --security-opt apparmor=unconfined --tmpfs \
     /run:exec --tmpfs /tmp --volume /var --workdir /state --env KUBECONFIG=/state/kubeconfig";

/// The drill tool, which `make test` builds first.
fn tool() -> PathBuf {
    let tool = Path::new(STAMPEDE).with_file_name("stampede-chaos");
    assert!(tool.is_file(), "{} is missing: run this test with `make test`", tool.display());
    tool
}

pub(super) struct OneNode {
    /// The container's name, and the prefix of the images' names.
    name: String,
    /// The working directory of every command.
    state: tempfile::TempDir,
}

impl Drop for OneNode {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let mut node_log = Command::new("docker");
            node_log.args(["logs", &self.name]);
            let pod_logs = "kubectl logs --selector app.kubernetes.io/name --all-containers \
                            --prefix --tail 20";
            let warnings = "kubectl get events --field-selector reason=FailedScheduling";
            let lines = ["kubectl get pods,pvc", warnings, "kubectl get events", pod_logs];
            for mut command in lines.map(|line| self.command(line)).into_iter().chain([node_log]) {
                eprintln!("{}", printed(&command.output().unwrap()));
            }
        }
        let _ = Command::new("docker").args(["rm", "--force", "--volumes", &self.name]).output();
        let _ = Command::new("docker")
            .arg("rmi")
            .args(["empty", "pause", "node", "drill", "haproxy"].map(|it| self.image(it)))
            .output();
    }
}

impl OneNode {
    /// Returns `None`, and reports that the test is skipped, if this machine cannot run it.
    pub(super) fn start() -> Option<Self> {
        if !has(&PROGRAMS.split(' ').collect::<Vec<_>>()) {
            return None;
        }
        // The container's root writes to the test's folder.
        if run(Command::new("id").arg("-u")) != "0"
            || !Command::new("docker").arg("info").output().unwrap().status.success()
        {
            crate::support::skip("root, or a running Docker engine");
            return None;
        }
        let node = Self {
            name: format!("stampede-kubernetes-{}", std::process::id()),
            state: tempfile::tempdir().unwrap(),
        };
        node.build_images();
        node.run_container();
        // The wait also ends if the container does.
        let waited = node
            .command("timeout 5m sh -c")
            .arg("until [ -e ready ]; do sleep 0.2; done")
            .status()
            .unwrap();
        assert!(
            waited.success(),
            "{}",
            run(Command::new("sh").args(["-c", "tail -n 10 *.log"]).current_dir(&node.state))
        );
        Some(node)
    }

    /// Returns the full name of an image. Pods can use `node`, `drill` and `haproxy`.
    pub(super) fn image(&self, name: &str) -> String {
        format!("{}-{name}:test", self.name)
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.state.path().join(name)
    }

    fn build_images(&self) {
        let folder = Path::new(REPOSITORY).join("cluster-config/containers");
        fs::write(
            self.path("pause.Dockerfile"),
            "FROM scratch\nCOPY root/ /\nENTRYPOINT [\"/usr/bin/sleep\", \"infinity\"]\n",
        )
        .unwrap();
        let [haproxy, shell, touch] =
            ["haproxy", "sh", "touch"].map(|it| find_program(it).unwrap());
        let images = [
            ("pause", vec![find_program("sleep").unwrap(), self.path("pause.Dockerfile")]),
            ("haproxy", vec![haproxy, self.path("pause.Dockerfile"), shell, touch]),
            ("node", vec![STAMPEDE.into(), folder.join("Dockerfile")]),
            (
                "drill",
                vec![tool(), folder.join("drill.Dockerfile"), find_program("kubectl").unwrap()],
            ),
        ];
        for (name, args) in images {
            run(Command::new(folder.join("image.sh")).arg(self.image(name)).args(args));
            run(Command::new("docker")
                .args(["save", &self.image(name), "--output"])
                .arg(self.path(&format!("{name}.tar"))));
        }
        // A tar archive without entries is two blocks of zeros.
        fs::write(self.path("empty"), [0; 1024]).unwrap();
        run(Command::new("docker").arg("import").arg(self.path("empty")).arg(self.image("empty")));
    }

    fn run_container(&self) {
        let libraries = run(Command::new("ldd").arg(STAMPEDE));
        let libraries =
            libraries.split_whitespace().filter(|word| word.starts_with('/')).map(PathBuf::from);
        let programs: Vec<_> = PROGRAMS
            .split(' ')
            .map(|name| find_program(name).unwrap())
            .chain([STAMPEDE.into()])
            .collect();
        let folder_of = |file: &PathBuf| file.parent().unwrap().to_owned();
        let folders: BTreeSet<_> = programs.iter().map(folder_of).collect();
        let path = std::env::join_paths(
            folders.iter().map(PathBuf::as_path).chain(["/usr/bin", "/usr/sbin"].map(Path::new)),
        );

        let mut mounts: BTreeSet<_> =
            folders.iter().cloned().chain(libraries.map(|file| folder_of(&file))).collect();
        mounts.retain(|folder| !SYSTEM.iter().any(|system| folder.starts_with(system)));
        mounts.extend(
            SYSTEM.into_iter().chain([REPOSITORY]).map(PathBuf::from).filter(|path| path.exists()),
        );
        let mut command = Command::new("docker");
        command.args(["run", "--name", &self.name]).args(CONTAINER_FLAGS.split_whitespace());
        command.args(mounts.iter().map(|path| format!("--volume={0}:{0}:ro", path.display())));
        command.arg(format!("--volume={}:/state", self.state.path().display()));
        command
            .arg(format!("--env=PATH={}", path.unwrap().display()))
            .arg(format!("--env=PAUSE_IMAGE={}", self.image("pause")));
        run(command
            .arg(self.image("empty"))
            .arg(Path::new(REPOSITORY).join(".ci/one-node-kubernetes")));
    }

    /// Returns a command that runs on the node: `kubectl` and `helm` as the cluster's admin, or
    /// `stampede`, which reaches pods and services by their names.
    pub(super) fn command(&self, line: &str) -> Command {
        let mut command = Command::new("docker");
        command.args(["exec", &self.name]).args(line.split_whitespace());
        command
    }
}
