//! The procedures of `docs/operate/kubernetes.md` with real pods, in the order of a cluster's life.
//! They are one test because starting Kubernetes takes longer than most of them.

use std::fs::{self, File};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::one_node::OneNode;
use super::{CHART, REPOSITORY, assert_fails, objects_in, run};
use crate::harness::{until, until_some};
use crate::support::output::elements;

/// The jobs run when the test asks, and otherwise only on a leap day.
const RARELY: &str = "0 0 29 2 *";

/// On the Kubernetes node, at the address that its pods use for it.
const PUSHGATEWAY: &str = "10.88.0.1:9091";

/// The release `rush` in the namespace `default`.
struct Release {
    node: OneNode,
    /// The number of pods that commands call.
    count: usize,
    /// The printed code of every stamp that was sold.
    codes: Vec<String>,
}

fn host(ordinal: usize) -> String {
    format!("rush-{ordinal}.rush-nodes.default.svc")
}

impl Release {
    fn run(&self, line: &str) -> String {
        run(&mut self.node.command(line))
    }

    fn helm(&self, verb: &str, flags: &str) -> String {
        run(self.node.command(&format!("helm {verb} rush {flags}")).arg(CHART))
    }

    /// Returns a command of the admin, which reaches the client API through its service.
    fn stampede(&self, line: &str) -> Command {
        let admins: Vec<_> =
            (0..self.count).map(|ordinal| format!("{}:7703", host(ordinal))).collect();
        let flags = format!(
            "--tls-dir certs/admin-test --server rush.default.svc:7700 --admin {}",
            admins.join(",")
        );
        self.node.command(&format!("stampede {line} {flags} --timeout 90s --output json"))
    }

    fn ask(&self, line: &str) -> Value {
        serde_json::from_str(&run(&mut self.stampede(line))).unwrap()
    }

    fn create(&self, object: &Value) {
        fs::write(self.node.path("object.json"), object.to_string()).unwrap();
        self.run("kubectl create --filename object.json");
    }

    fn enforce(&self, pod_security_level: &str) {
        self.run(&format!(
            "kubectl label namespace default --overwrite \
             pod-security.kubernetes.io/enforce={pod_security_level}"
        ));
    }

    fn addresses(&self) -> Vec<String> {
        (0..self.count).map(|ordinal| self.pod(ordinal, ".status.podIP")).collect()
    }

    fn until_job_succeeds(&self, name: &str) {
        until(&format!("job {name} is complete"), || {
            let conditions = self.run(&format!(
                "kubectl get job {name} --output jsonpath={{.status.conditions[*].type}}"
            ));
            assert!(!conditions.contains("Failed"), "job {name} failed");
            conditions.contains("Complete")
        });
    }

    fn until_healthy(&self) {
        self.run("kubectl rollout status statefulset/rush --timeout 5m");
        self.ask("health --wait");
        self.until_connectable("rush.default.svc/7700");
    }

    /// Waits for `SERVICE/PORT`. kube-proxy learns of ready pods a moment after their owner does.
    fn until_connectable(&self, service: &str) {
        until(&format!("{service} has a pod"), || {
            self.node
                .command(&format!("bash -c </dev/tcp/{service}"))
                .output()
                .unwrap()
                .status
                .success()
        });
    }

    fn sell(&mut self) {
        let order = self.ask("order place --series CPN --quantity 1")["order_id"]
            .as_str()
            .unwrap()
            .to_owned();
        self.ask(&format!("order pay {order} --gateway manual"));
        let stamp = self.ask(&format!("stamp apply {order} --file values.json"));
        self.codes.push(stamp["code"].as_str().unwrap().to_owned());
    }

    fn assert_every_stamp_verifies(&self) {
        for code in &self.codes {
            self.ask(&format!("stamp verify {code}"));
        }
    }

    /// Puts the account's stamp on a PDF file, and returns the result once it has verified. That is
    /// the same every time, for as long as the signing key is.
    fn stamp_letter(&self) -> Vec<u8> {
        self.run("kubectl rollout status deployment/rush-sealer --timeout 2m");
        self.until_connectable("rush-sealer.default.svc/7705");
        let flags = "--sealer rush-sealer.default.svc:7705 --api-key-file shop.key";
        self.ask(&format!(
            "stamp apply --account shop.buyer --file {REPOSITORY}/examples/letter.pdf --out \
             out.pdf {flags}"
        ));
        self.ask("stamp verify out.pdf");
        let stamped = fs::read(self.node.path("out.pdf")).unwrap();
        fs::remove_file(self.node.path("out.pdf")).unwrap();
        stamped
    }

    /// Returns a field of a pod, such as `.status.phase`.
    fn pod(&self, ordinal: usize, field: &str) -> String {
        self.run(&format!(
            "kubectl get pod rush-{ordinal} --ignore-not-found --output jsonpath={{{field}}}"
        ))
    }

    /// Sells while a deleted pod waits, for longer than any doubt could hold that pod.
    fn assert_sells_while_a_pod_waits(&mut self) {
        let began = Instant::now();
        while began.elapsed() < Duration::from_secs(20) {
            self.sell();
        }
    }

    fn lose_volume(&self, ordinal: usize) {
        self.run(&format!("kubectl delete pvc data-rush-{ordinal} --wait=false"));
        self.run(&format!("kubectl delete pod rush-{ordinal}"));
    }

    /// Waits until a pod on an empty volume responds, and asserts that it has no cluster.
    fn assert_is_uninitialized(&self, ordinal: usize) {
        let mut status = Value::Null;
        until(&format!("pod {ordinal} responds"), || {
            let output = self
                .node
                .command(&format!("kubectl exec rush-{ordinal} -- stampede status -o json"))
                .output();
            status = serde_json::from_slice(&output.unwrap().stdout).unwrap_or_default();
            status[0]["node"].is_number()
        });
        assert_eq!(status[0]["role"], "uninitialized");
    }
}

fn create_secrets_and_values(release: &Release) {
    release.run("stampede cert create-ca rush");
    release.run("stampede cert create-node rush.default.svc --also *.rush-nodes.default.svc");
    for client in [
        "operator init",
        "auditor backup",
        "drill weekly",
        "admin test",
        "sealer documents --hosts rush-sealer.default.svc",
    ] {
        release.run(&format!("stampede cert create-client {client}"));
    }
    let folders = [
        ("node", "rush.default.svc"),
        ("init", "operator-init"),
        ("backup", "auditor-backup"),
        ("drill", "drill-weekly"),
        ("sealer", "sealer-documents"),
    ];
    for (holder, folder) in folders {
        release.run(&format!(
            "kubectl create secret generic rush-tls-{holder} --from-file certs/{folder}"
        ));
    }
    release.run("stampede cert signing --name Rush --out signing");
    release.run(
        "kubectl create secret tls rush-signing --cert signing/signing.crt --key \
         signing/signing.key",
    );
    release.run("openssl rand -hex -out serial.key 32");
    release.run("kubectl create secret generic rush-serial-key --from-file serial.key");
    release.run("kubectl create secret generic gateways --from-literal xendit=token-of-the-test");
    release.create(&json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
    }));
    let small = json!({"requests": {"cpu": "50m", "memory": "128Mi"}});
    let values = json!({
        "image": release.node.image("node"),
        "nodes": {"spread": {"hosts": "preferred"}, "resources": small},
        // The nodes share a few cores with all of Kubernetes, and with other tests.
        "config": {"raft": {"profile": "region"}, "serials": {"public_url": "https://meterai.example"}},
        "sealer": {"enabled": true, "replicas": 1, "resources": small},
        "gateways": {"secret": "gateways", "xenditKey": "xendit"},
        "backup": {"target": "/backups/rush", "claim": "backups", "continuous": false, "encrypted": false, "schedule": RARELY, "pruneSchedule": RARELY, "resources": small, "work": {"volume": true}},
        "drill": {
            "enabled": true, "suspend": true, "image": release.node.image("drill"), "resources": small,
            "pushgateway": format!("http://{PUSHGATEWAY}"), "alerts": {"enabled": false},
            "scenarioConfigMap": "scenarios", "scenario": "drill.toml", "linkSidecars": true, "args": ["--fail-on", "safety"],
        },
    });
    fs::write(release.node.path("values.json"), values.to_string()).unwrap();
}

fn buy_for_a_portal(release: &Release) {
    release.ask("key create portal shop --file shop.key");
    let placed = release.ask("order place --series CPN --account shop.buyer");
    release.ask(&format!("order pay {} --gateway manual", placed["order_id"].as_str().unwrap()));
}

fn commands_work_through_forwarded_ports(release: &Release) {
    let forward =
        "for pod in 0 1 2; do kubectl port-forward rush-$pod 77${pod}3:7703 >/dev/null 2>&1 & done";
    run(release.node.command("sh -c").arg(forward));
    // The first leader is listed last, so that a follower is asked first.
    let flags = "--tls-dir certs/admin-test --admin 127.0.0.1:7723,127.0.0.1:7713,127.0.0.1:7703 \
                 --timeout 90s";
    release.run(&format!("stampede health --wait {flags}"));
    assert!(release.run(&format!("stampede member list {flags}")).contains(&host(2)));
}

/// Runs the drill's CronJob, which deletes the leader's pod.
fn drill_holds_and_the_leader_returns_at_a_new_address(release: &Release) {
    let start = format!(
        "prometheus-pushgateway --persistence.file= --web.listen-address={PUSHGATEWAY} \
         >pushgateway.log 2>&1 &"
    );
    run(release.node.command("sh -c").arg(start));
    release.run(&format!(
        "kubectl create configmap scenarios --from-file \
         {REPOSITORY}/tests/cluster/kubernetes/drill.toml"
    ));
    let before = release.addresses();
    let drill = |job: &str| {
        release.run(&format!("kubectl create job {job} --from cronjob/rush-drill"));
        release.run(&format!(
            "kubectl wait job/{job} --for jsonpath={{.status.conditions[0].status}}=True \
             --timeout 5m"
        ));
        release.run(&format!("kubectl logs job/{job}"))
    };
    let log = drill("refused");
    assert!(log.contains("enforce=privileged") && log.contains("violates PodSecurity"), "{log}");
    assert_eq!(release.addresses(), before);
    release.enforce("privileged");
    let log = drill("drill");
    release.enforce("restricted");
    assert!(log.contains("safety      held") && log.ends_with("exit    0 (held)"), "{log}");
    release.until_healthy();
    assert_ne!(release.addresses(), before);
    assert_eq!(release.run("kubectl get networkpolicies --output name"), "");
    let pushed = release.run(&format!(
        "kubectl --server http://{PUSHGATEWAY} --kubeconfig /dev/null get --raw /metrics"
    ));
    let result = "stampede_drill_result_exit_code{cluster=\"rush\",instance=\"\",job=\"\
                  stampede-drill\",scenario=\"pods\"} 0";
    assert!(pushed.contains(result), "{pushed}");
}

/// As after a drill whose pod died during a cut, and took its undo journal with it.
fn leftover_cut_is_reported_and_healed(release: &Release) {
    for (action, from) in [("cut", 1), ("cut", 2), ("heal", 1)] {
        release.run(&format!("stampede-chaos kubernetes-link {action} rush-{from} rush-0"));
    }
    let senders = "jsonpath={.spec.ingress[0].from[0].podSelector.matchExpressions[0].values}";
    assert_eq!(
        release.run(&format!("kubectl get networkpolicy stampede-drill-rush-0 --output {senders}")),
        r#"["rush-2"]"#
    );
    assert_fails(
        &mut release.node.command("stampede-chaos run weekly --target kubernetes"),
        "heal --target kubernetes",
    );
    release.run("stampede-chaos heal --target kubernetes");
    assert_eq!(release.run("kubectl get networkpolicies --output name"), "");
}

fn rollout_waits_for_a_pending_pod_and_then_restarts_every_pod(release: &mut Release) {
    let before = release.addresses();
    release.run("kubectl cordon node");
    release.run("kubectl delete pod rush-0");

    release.helm("upgrade", "--reuse-values --set config.raft.append_entries_max=128");
    until("pod 2 is deleted", || !release.pod(2, ".metadata.deletionTimestamp").is_empty());
    release.assert_sells_while_a_pod_waits();

    release.run("kubectl uncordon node");
    release.until_healthy();
    assert!(release.addresses().iter().all(|address| !before.contains(address)));
}

fn bad_value_reaches_only_one_pod(release: &mut Release) {
    const RESTARTS: &str = ".status.containerStatuses[0].restartCount";
    // Only a node checks that the heartbeat fits the election timeout.
    release.helm("upgrade", "--reuse-values --set config.raft.heartbeat=5s");
    until("pod 2 crashes", || !["", "0"].contains(&release.pod(2, RESTARTS).as_str()));

    // A change to a pod makes its kubelet refresh the mounted files at once.
    release.run("kubectl annotate pod rush-0 refreshed=true");
    let container = release.pod(0, ".status.containerStatuses[0].containerID");
    let container = container.trim_start_matches("containerd://");
    release.run(&format!("ctr --namespace k8s.io tasks kill --signal KILL {container}"));
    until("pod 0 has restarted", || release.pod(0, RESTARTS) == "1");
    release.run("kubectl wait pod/rush-0 --for condition=Ready --timeout 2m");
    release.sell();

    release.run("helm rollback rush");
    release.until_healthy();
}

fn lower_count_keeps_the_majority(release: &mut Release) {
    let mut lower = release.node.command("helm upgrade rush --reuse-values");
    lower.args([CHART, "--set", "nodes.count=1,drill.enabled=false"]);
    assert_fails(&mut lower, "would stop 2 of the 3 working voters");

    // A rollback, or a tool that only applies the rendered objects, is not refused.
    release.run("kubectl scale statefulset rush --replicas 1");
    release.assert_sells_while_a_pod_waits();
    release.run("kubectl scale statefulset rush --replicas 3");
    release.until_healthy();
}

fn balancer_serves_a_renewed_certificate(release: &Release) {
    let store_new_certificate = || {
        release.run("stampede cert create-node meterai.example --overwrite");
        let secret = "kubectl create secret tls public --cert certs/meterai.example/tls.crt --key \
                      certs/meterai.example/tls.key --dry-run=client -o yaml | kubectl apply -f -";
        run(release.node.command("sh -c").arg(secret));
    };
    let is_served = || {
        let fetch =
            "openssl s_client -connect rush-public.default.svc:443 </dev/null | openssl x509";
        let served = release.node.command("sh -c").arg(fetch).output().unwrap().stdout;
        let stored = release.run("openssl x509 -in certs/meterai.example/tls.crt");
        String::from_utf8(served).unwrap().trim() == stored
    };

    store_new_certificate();
    let image = release.node.image("haproxy");
    release.helm(
        "upgrade",
        &format!(
            "--reuse-values --set balancer.enabled=true,balancer.tlsSecret=public,\
             balancer.image={image},balancer.replicas=1,balancer.resources.requests.cpu=50m"
        ),
    );
    release.run("kubectl rollout status deployment/rush-balancer --timeout 2m");
    until("the balancer serves its certificate", is_served);

    store_new_certificate();
    release.run("kubectl annotate pods --selector app.kubernetes.io/component=balancer renewed=1");
    until("the balancer serves the renewed certificate", is_served);
    release.helm("upgrade", "--reuse-values --set balancer.enabled=false");
}

fn node_with_a_lost_volume_is_replaced(release: &Release) {
    release.lose_volume(0);
    release.assert_is_uninitialized(0);
    assert_fails(&mut release.node.command("kubectl exec rush-0 -- stampede init"), "exit code 5");

    let log = release.node.path("replace.log");
    let mut replace = release
        .stampede(&format!("member replace 1 --with {}:7701 --confirm rush --wait 2m", host(0)));
    let mut replace =
        replace.stdout(Stdio::null()).stderr(File::create(&log).unwrap()).spawn().unwrap();
    let token = until_some("a token is printed", || {
        let text = fs::read_to_string(&log).unwrap();
        let (_, rest) = text.split_once("--join ")?;
        let (token, _) = rest.split_once('\n')?;
        Some(token.to_owned())
    });
    release.run(&format!("kubectl create secret generic rush-join --from-literal token={token}"));
    release.lose_volume(0);
    assert!(replace.wait().unwrap().success(), "{}", fs::read_to_string(&log).unwrap());
    release.run("kubectl delete secret rush-join");
    release.until_healthy();
}

fn discovered_ids_are_reported_or_marked_as_guesses(release: &Release) {
    let discover = |flags: &str| {
        let text = release.run(&format!("stampede-chaos discover --target kubernetes{flags}"));
        let ids: Vec<&str> = text.lines().filter_map(|line| line.strip_prefix("id = ")).collect();
        (ids.join(" "), text.matches("is a guess").count())
    };

    assert_eq!(discover(" --credentials certs/drill-weekly"), ("2 3 4".to_owned(), 0));
    assert_eq!(discover(" --credentials elsewhere"), ("1 2 3".to_owned(), 3));
    assert_eq!(discover(""), ("1 2 3".to_owned(), 3));
}

fn node_is_added_and_removed(release: &mut Release) {
    let token = release.ask("member add")["token"].as_str().unwrap().to_owned();
    release.run(&format!("kubectl create secret generic rush-join --from-literal token={token}"));
    release.helm("upgrade", "--reuse-values --set nodes.count=4");
    until("node 5 has caught up", || {
        let members = release.ask("member list");
        elements(&members)
            .any(|member| member["node"] == 5 && member["reachable"] == true && member["lag"] == 0)
    });
    release.count = 4;
    release.ask("member promote 5");
    release.run("kubectl delete secret rush-join");
    release.until_healthy();

    release.ask("member remove 5 --confirm rush");
    release.helm("upgrade", "--reuse-values --set nodes.count=3");
    release.run("kubectl delete pvc data-rush-3");
    release.count = 3;
    release.until_healthy();
}

fn maintenance_job_reads_the_volume_of_a_stopped_node(release: &Release) {
    release.run("kubectl scale statefulset rush --replicas 0");
    release.run("kubectl wait pod/rush-1 --for delete --timeout 2m");
    let job = "maintenance.claims={data-rush-1},maintenance.args={repair,log,--data-dir=/claims/\
               data-rush-1}";
    let flags = format!(
        "--values values.json --show-only templates/maintenance.yaml --set backup.work=null,{job}"
    );
    release.create(&objects_in(&release.helm("template", &flags))[0]);
    release.until_job_succeeds("rush-maintenance");
    let log = release.run("kubectl logs job/rush-maintenance");
    assert!(log.contains("intact"), "{log}");
    // A finished pod still keeps its claims from being deleted.
    release.run("kubectl delete job rush-maintenance --cascade=foreground");
}

fn rollback_forms_no_cluster_on_new_volumes(release: &Release) {
    release.run("kubectl delete pvc --selector app.kubernetes.io/instance=rush");
    release.run("helm rollback rush 1 --force-conflicts");
    release.assert_is_uninitialized(0);
    assert!(!release.run("kubectl get jobs --output name").contains("init"));
}

fn backup_is_restored(release: &Release) {
    release.run("helm uninstall rush");
    release.run("kubectl delete pvc --selector app.kubernetes.io/instance=rush");
    let mut install =
        release.node.command("helm install rush --values values.json --set init=true");
    assert_fails(install.arg(CHART), "has formed a cluster before");
    release.helm("install", "--values values.json --set restore.target=/backups/mistyped");
    let mut upgrade =
        release.node.command("helm upgrade rush --reuse-values --set restore.target=");
    assert_fails(upgrade.arg(CHART), "the job rush-restore has not succeeded");
    release.run("helm uninstall rush --cascade=foreground --wait");
    release.run("kubectl delete pvc --selector app.kubernetes.io/instance=rush");
    release.helm(
        "install",
        "--values values.json --set restore.target=/backups/rush,backup.target=/backups/restored \
         --set restore.args[0]=--yes,restore.args[1]=--no-hold",
    );
    release.until_job_succeeds("rush-restore");
    release.helm("upgrade", "--reuse-values --set restore.target=");
    until("the restored node runs", || {
        release.pod(0, ".status.containerStatuses[0].started") == "true"
    });
    release.run("kubectl exec rush-0 -- stampede init --wait --timeout 90s");
    release.until_healthy();
}

#[test]
fn pods_form_a_cluster_that_keeps_its_stamps_through_every_procedure() {
    stampede_test_support::machine::reserve();
    let Some(node) = OneNode::start() else { return };
    let mut release = Release { node, count: 3, codes: Vec::new() };
    release.enforce("restricted");
    create_secrets_and_values(&release);
    release.helm("install", "--values values.json --set init=true");
    release.until_healthy();
    release.ask("series open CPN --capacity 1000");
    release.sell();
    buy_for_a_portal(&release);
    let stamped = release.stamp_letter();
    assert_fails(&mut release.stampede("init"), "already initialised");
    commands_work_through_forwarded_ports(&release);

    node_with_a_lost_volume_is_replaced(&release);
    release.sell();
    // Pod 0 is now node 4.
    discovered_ids_are_reported_or_marked_as_guesses(&release);
    drill_holds_and_the_leader_returns_at_a_new_address(&release);
    leftover_cut_is_reported_and_healed(&release);
    release.sell();
    // The replacement now restarts without its token.
    rollout_waits_for_a_pending_pod_and_then_restarts_every_pod(&mut release);
    bad_value_reaches_only_one_pod(&mut release);
    balancer_serves_a_renewed_certificate(&release);
    node_is_added_and_removed(&mut release);
    release.assert_every_stamp_verifies();
    // The change of members has replaced the sealer's pod.
    assert!(release.stamp_letter() == stamped, "the signing key has changed");

    lower_count_keeps_the_majority(&mut release);
    release.run("kubectl create job backup --from cronjob/rush-backup");
    release.until_job_succeeds("backup");
    maintenance_job_reads_the_volume_of_a_stopped_node(&release);
    rollback_forms_no_cluster_on_new_volumes(&release);
    backup_is_restored(&release);
    release.assert_every_stamp_verifies();
}
