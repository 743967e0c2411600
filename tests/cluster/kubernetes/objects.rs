//! The chart in a real API server: installation, upgrades, Pod Security and the drill's rights.

use std::process::Command;

use serde_json::{Value, json};

use super::api_server::ApiServer;
use super::{BALANCER, CHART, EVERYTHING, PLATFORM, assert_fails, has, objects_in, run};
use crate::harness::{until, until_some};
use crate::support::output::elements;

/// Defines a kind of another project, without a schema.
fn define(server: &ApiServer, group: &str, kind: &str) {
    let plural = format!("{}s", kind.to_lowercase());
    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    run(&mut server.create(&json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.{group}")},
        "spec": {
            "group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": schema}],
        },
    })));
    run(&mut server
        .command(&format!("kubectl wait --for condition=Established crd/{plural}.{group}")));
}

/// `helm VERB RELEASE` with every part of the chart. A hook would never finish without a kubelet.
fn helm(server: &ApiServer, verb_and_release: &str, flags: &str) -> Command {
    let mut command =
        server.command(&format!("helm {verb_and_release} --namespace shop --no-hooks {flags}"));
    command.args([CHART, "--values", EVERYTHING]);
    command
}

fn get(server: &ApiServer, what: &str) -> Value {
    serde_json::from_str(&run(
        &mut server.command(&format!("kubectl get {what} --namespace shop --output json"))
    ))
    .unwrap()
}

/// Returns the pod templates of a release, with those of its hooks.
fn pod_templates(server: &ApiServer, release: &str) -> Vec<Value> {
    let parts = ["manifest", "hooks"]
        .map(|part| run(&mut server.command(&format!("helm get {part} {release} -n shop"))));
    let template = |object: &Value| {
        object
            .pointer("/spec/template")
            .or(object.pointer("/spec/jobTemplate/spec/template"))
            .cloned()
    };
    objects_in(&parts.join("\n")).iter().filter_map(template).collect()
}

fn component(template: &Value) -> &str {
    template["metadata"]["labels"]["app.kubernetes.io/component"].as_str().unwrap()
}

/// Pod Security only warns about a template, so this submits a pod of each.
fn assert_pods_are_restricted(server: &ApiServer, release: &str, components: &[&str]) {
    let mut templates = pod_templates(server, release);
    templates.sort_by_key(|template| component(template).to_owned());
    assert_eq!(templates.iter().map(component).collect::<Vec<_>>(), components);
    for mut template in templates {
        if component(&template) == "node" {
            let data = json!({"name": "data", "persistentVolumeClaim": {"claimName": "data"}});
            template["spec"]["volumes"].as_array_mut().unwrap().push(data);
        }
        let metadata = json!({"name": "trial", "namespace": "shop"});
        let mut pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": template["spec"]});
        run(server.create(&pod).arg("--dry-run=server"));
        pod["spec"]["securityContext"]["runAsNonRoot"] = json!(false);
        assert_fails(server.create(&pod).arg("--dry-run=server"), "violates PodSecurity");
    }
}

fn assert_drill_has_only_its_rights(server: &ApiServer) {
    let rights = [
        ("list statefulsets -n shop", "yes"),
        ("list pods -n shop", "yes"),
        ("delete pod/ledger-0 -n shop", "yes"),
        ("delete pod/ledger-2 -n shop", "yes"),
        ("get networkpolicies -n shop", "yes"),
        ("list networkpolicies -n shop", "yes"),
        ("create networkpolicies -n shop", "yes"),
        ("patch networkpolicies -n shop", "yes"),
        ("delete networkpolicies -n shop", "yes"),
        ("delete pod/ledger-3 -n shop", "no"),
        ("delete pod/portal-0 -n shop", "no"),
        ("deletecollection pods -n shop", "no"),
        ("create pods -n shop", "no"),
        ("patch pod/ledger-0 -n shop", "no"),
        ("create pods --subresource exec -n shop", "no"),
        ("update pod/ledger-0 --subresource ephemeralcontainers -n shop", "no"),
        ("get secrets -n shop", "no"),
        ("patch statefulsets -n shop", "no"),
        ("delete persistentvolumeclaims -n shop", "no"),
        ("delete pod/ledger-0 -n default", "no"),
        ("create networkpolicies -n default", "no"),
    ];
    for (action, expected) in rights {
        let line =
            format!("kubectl auth can-i {action} --as system:serviceaccount:shop:ledger-drill");
        let answer = server.command(&line).output().unwrap().stdout;
        assert_eq!(String::from_utf8(answer).unwrap().trim(), expected, "{action}");
    }
}

fn assert_only_new_settings_restart_pods(server: &ApiServer) {
    let template = || get(server, "statefulset/ledger")["spec"]["template"].clone();
    let first = template();
    assert_fails(
        &mut helm(server, "upgrade ledger", "--set nodes.storageSize=40Gi"),
        "Enlarge the volumes",
    );
    run(&mut helm(server, "upgrade ledger", "--set nodes.count=4"));
    assert_eq!(template(), first);
    run(&mut helm(server, "upgrade ledger", "--set sealer.enabled=false"));
    assert_eq!(template(), first);
    run(&mut helm(server, "upgrade ledger", "--set config.log.level=warn"));
    assert_ne!(template(), first);
}

fn assert_init_runs_only_on_new_volumes(server: &ApiServer) {
    let has_init =
        || pod_templates(server, "ledger").iter().any(|template| component(template) == "init");
    run(&mut helm(server, "upgrade ledger", "--set init=true"));
    assert!(!has_init(), "in an upgrade");

    run(&mut server.command("helm uninstall ledger --namespace shop"));
    run(&mut server.create(&json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data-ledger-2", "namespace": "shop"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
    })));
    assert_fails(
        &mut helm(server, "install ledger", "--set restore.target=s3://backups/old"),
        "a restore needs new volumes",
    );
    let notes = run(&mut helm(server, "install ledger", "--set init=true"));
    assert!(!has_init() && notes.contains("no new cluster was formed"), "{notes}");
}

fn assert_upgrade_needs_the_kind_of_backups(server: &ApiServer) {
    let plain = "--set backup.continuous=false,trustedCAs.configMap=";
    let notes = run(&mut helm(server, "upgrade ledger", plain));
    assert!(notes.contains("trusts no CA"), "{notes}");
    let undecided = || helm(server, "upgrade ledger", "--set backup.continuous=auto");
    assert_fails(&mut undecided(), "the running nodes use no target");

    let notes = run(&mut helm(server, "upgrade ledger", "--set backup.continuous=true"));
    assert!(!notes.contains("Warning"), "{notes}");
    assert_fails(&mut undecided(), "set it to true, because the running nodes");
}

fn assert_generated_tokens_outlast_an_upgrade(server: &ApiServer) {
    let generated = "--set monitoring.tokenSecret=";
    let tokens = || get(server, "secret/scraped-metrics-tokens")["data"].clone();
    run(&mut helm(server, "install scraped", generated));
    let first = tokens();
    assert_ne!(first["nodes"], first["sealers"]);

    run(&mut helm(server, "upgrade scraped", generated));
    assert_eq!(tokens(), first);
}

fn assert_nodes_without_a_token_get_one_only_after_prometheus(server: &ApiServer) {
    run(&mut server.command("kubectl create configmap earlier-config --namespace shop"));
    assert_fails(&mut helm(server, "upgrade earlier", "--install"), "there is no Secret scrapes");

    let own = "--install --set monitoring.tokenSecret=,monitoring.serviceMonitor.enabled=false";
    assert_fails(&mut helm(server, "upgrade earlier", own), "would refuse your Prometheus");
}

/// Applies the chart as Argo CD does, and waits until the controller has acted on it.
fn sync(server: &ApiServer, release: &str, set: &str) {
    let objects = objects_in(&run(&mut helm(
        server,
        &format!("template {release}"),
        &format!("--set {set}"),
    )));
    run(&mut server.apply(&json!({"apiVersion": "v1", "kind": "List", "items": objects})));
    until("the controller has seen the StatefulSet", || {
        let set = get(server, &format!("statefulset/{release}"));
        set["status"]["observedGeneration"] == set["metadata"]["generation"]
    });
}

/// Waits for the three pods of a release, and returns whether each has a scheduling gate.
fn gates(server: &ApiServer, release: &str) -> Vec<bool> {
    until_some("the release has its pods", || {
        let pods = get(server, &format!("pods --selector app.kubernetes.io/instance={release}"));
        let is_gated = |pod: &Value| pod["spec"]["schedulingGates"].is_array();
        let gates: Vec<bool> = elements(&pods["items"]).map(is_gated).collect();
        (gates.len() == 3).then_some(gates)
    })
}

fn assert_restore_without_lookup_holds_back_only_new_pods(server: &ApiServer) {
    let restore = "restore.target=s3://backups/old";
    sync(server, "running", "init=false");
    assert_eq!(gates(server, "running"), [false; 3]);
    let last_pod = || get(server, "pod/running-2")["metadata"]["uid"].clone();
    let before = last_pod();
    sync(server, "running", restore);
    run(&mut server.command("kubectl delete pod running-0 --namespace shop"));
    assert_eq!(gates(server, "running"), [false; 3]);
    assert_eq!(last_pod(), before);
    assert_eq!(get(server, "deployment/running-sealer")["spec"]["replicas"], 2);

    sync(server, "new", restore);
    assert_eq!(gates(server, "new"), [true; 3]);
    assert_eq!(get(server, "pvc/data-new-0")["spec"]["storageClassName"], "fast");
    sync(server, "new", "init=false");
    run(&mut server
        .command("kubectl delete pods --namespace shop --selector app.kubernetes.io/instance=new"));
    assert_eq!(gates(server, "new"), [false; 3]);
}

#[test]
fn chart_installs_and_upgrades_in_a_restricted_namespace() {
    if !has(&ApiServer::PROGRAMS) || !has(&["helm", "kube-controller-manager"]) {
        return;
    }
    let mut server = ApiServer::start();
    define(&server, "monitoring.coreos.com", "ServiceMonitor");
    define(&server, "monitoring.coreos.com", "PrometheusRule");
    define(&server, "cert-manager.io", "Certificate");
    run(&mut server.command("kubectl create namespace shop"));
    run(&mut server
        .command("kubectl label namespace shop pod-security.kubernetes.io/enforce=restricted"));
    run(&mut server.command("kubectl create serviceaccount default --namespace shop"));

    run(&mut helm(&server, "install ledger", "--set init=true"));
    assert_pods_are_restricted(
        &server,
        "ledger",
        &["backup", "backup", "drill", "init", "node", "sealer"],
    );
    run(&mut helm(&server, "install restored", "--set restore.target=s3://backups/old"));
    assert_pods_are_restricted(&server, "restored", &["node", "restore", "sealer"]);
    assert_eq!(get(&server, "statefulset/restored")["spec"]["replicas"], 0);
    assert_eq!(
        get(&server, "pvc/data-restored-0")["metadata"]["annotations"]["helm.sh/resource-policy"],
        "keep"
    );
    run(helm(&server, "install managed", "--set init=true")
        .args(["--values", PLATFORM, "--set", BALANCER]));
    assert_pods_are_restricted(
        &server,
        "managed",
        &["backup", "backup", "balancer", "drill", "init", "maintenance", "node", "sealer"],
    );
    assert_drill_has_only_its_rights(&server);

    // The drill tool finds the nodes by these labels, and the ServiceMonitor their service.
    let found = get(
        &server,
        "statefulset,services -l \
         app.kubernetes.io/instance=ledger,app.kubernetes.io/component=node",
    );
    let names: Vec<_> =
        found["items"].as_array().unwrap().iter().map(|item| &item["metadata"]["name"]).collect();
    assert_eq!(names, ["ledger", "ledger-nodes"]);

    assert_only_new_settings_restart_pods(&server);
    assert_upgrade_needs_the_kind_of_backups(&server);
    assert_init_runs_only_on_new_volumes(&server);
    assert_generated_tokens_outlast_an_upgrade(&server);
    assert_nodes_without_a_token_get_one_only_after_prometheus(&server);
    server.start_stateful_set_controller();
    assert_restore_without_lookup_holds_back_only_new_pods(&server);
}
