//! The chart on a managed cluster: identities, placement, network limits, volumes and their jobs.

use std::process::Command;

use serde_json::{Value, json};

use super::rendering::{find, render, strings, template};
use super::{CHART, PLATFORM, assert_fails, has, objects_in, run};
use crate::support::output::elements;

fn on_platform(set: &str) -> Command {
    let mut command = template(CHART, set);
    command.args(["--values", PLATFORM]);
    command
}

pub(super) fn pod<'a>(objects: &'a [Value], kind: &str, name: &str) -> &'a Value {
    let spec = &find(objects, kind, name)["spec"];
    spec.pointer("/jobTemplate/spec/template").unwrap_or(&spec["template"])
}

/// Returns the claim that the first container of a pod has at `path`.
fn claim_at<'a>(pod: &'a Value, path: &str) -> &'a Value {
    let mounts = pod["spec"]["containers"][0]["volumeMounts"].as_array().unwrap();
    let mount = mounts.iter().find(|mount| mount["mountPath"] == path).unwrap();
    let volume = elements(&pod["spec"]["volumes"]).find(|volume| volume["name"] == mount["name"]);
    &volume.unwrap()["persistentVolumeClaim"]["claimName"]
}

#[test]
fn settings_that_cannot_take_effect_are_refused() {
    if !has(&["helm"]) {
        return;
    }
    let cases = [
        (
            "config.raft.profil=zone",
            "config.raft.profil is not a key of the configuration: use one of append_entries_max",
        ),
        ("config.rafts.profile=zone", "config.rafts is not a section"),
        (
            "config.node.disk_floor=20 GiB",
            "would accept no order: lower it, or raise nodes.storageSize",
        ),
        ("config.node.storage_memory=2.2GB", "would be killed at its limit of 2Gi"),
        ("config.node.shutdown_timeout=20s 10500ms", "killed after 30s: lower it"),
        ("config.node.shutdown_timeout=1min", "killed after 30s: lower it"),
        ("backup.keepWithin=6m", "unknown or ambiguous: use min"),
        ("backup.keepWithin=6mo", "unknown or ambiguous: use min"),
        (
            "nodes.serviceAccount.create=false",
            "set nodes.serviceAccount.create, or annotate your own",
        ),
        ("nodes.serviceAccount=null,nodes.extraEnv=null", "they have no credentials"),
        (
            r"jobs.podLabels.app\.kubernetes\.io/component=node",
            "by which the chart selects its pods",
        ),
        ("nodes.extraEnv[0].name=STAMPEDE_NODE__ID", "belongs to the chart: remove it"),
        ("gateways.service.type=NodePort", "limits only a load balancer"),
        ("service.externalTrafficPolicy=Local", "does not apply to a ClusterIP service"),
        ("networkPolicy.from.webhook=null", "would block every payment notification"),
        ("networkPolicy.from.metrics=null", "would block Prometheus"),
        ("drill.scenario=weekly,drill.scenarioConfigMap=", "put a copy without the cut"),
        ("maintenance.args=null", "has no command: set maintenance.args"),
        ("restore.claims={data-ledger-1}", "install under another release name"),
        (
            "restore.claims={data-old-1},restore.args={--from=/claims/data-old-10}",
            "add --from=/claims/data-old-1 to",
        ),
        (
            "restore.claims={a},restore.args={--from=/claims/a,--target=s3://backups/rush}",
            "another backup.target",
        ),
    ];
    for (set, message) in cases {
        assert_fails(&mut on_platform(set), message);
    }
    for set in [
        "config.node.disk_floor=21GB,config.node.storage_memory=2GB,config.node.\
         shutdown_timeout=29s 900ms",
        "config.node.storage_memory=8GiB,nodes.resources.limits=null,backup.keepWithin=6months",
        "nodes.storageSize=1Gi,nodes.resources.limits.memory=256Mi,nodes.\
         terminationGracePeriodSeconds=5",
    ] {
        run(&mut on_platform(set));
    }
}

#[test]
fn pods_take_their_own_accounts_labels_and_variables_and_need_no_secret_for_s3() {
    if !has(&["helm"]) {
        return;
    }
    let text = run(&mut on_platform("restore.target=s3://backups/old"));
    assert!(!text.contains("envFrom"));
    let objects = objects_in(&text);
    for (kind, name, account, team, variable) in [
        ("StatefulSet", "ledger", "ledger-nodes", "ledger", "ap-southeast-3"),
        ("Deployment", "ledger-sealer", "documents", "documents", "Asia/Jakarta"),
        ("CronJob", "ledger-backup", "ledger-jobs", "operations", "ap-southeast-1"),
        ("Job", "ledger-restore", "ledger-jobs", "operations", "ap-southeast-1"),
        ("Job", "ledger-maintenance", "ledger-jobs", "operations", "ap-southeast-1"),
    ] {
        let pod = pod(&objects, kind, name);
        assert_eq!(pod["spec"]["serviceAccountName"], account, "{name}");
        assert_eq!(pod["metadata"]["labels"]["team"], team, "{name}");
        assert_eq!(
            pod["spec"]["containers"][0]["env"].as_array().unwrap().last().unwrap()["value"],
            variable,
            "{name}"
        );
    }
    assert_eq!(
        find(&objects, "ServiceAccount", "ledger-jobs")["metadata"]["annotations"]["example.org/role"],
        "backup"
    );

    let affinity = &pod(&objects, "StatefulSet", "ledger")["spec"]["affinity"];
    let apart = affinity["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
        .as_array()
        .unwrap();
    assert_eq!(
        apart.iter().map(|term| &term["topologyKey"]).collect::<Vec<_>>(),
        ["kubernetes.io/hostname", "rack"]
    );
    assert_eq!(
        pod(&objects, "Job", "ledger-restore")["spec"]["affinity"],
        json!({"nodeAffinity": affinity["nodeAffinity"]})
    );
}

#[test]
fn ports_are_open_only_to_the_release_and_the_listed_sources() {
    if !has(&["helm"]) {
        return;
    }
    assert!(
        render("init=false").iter().all(|object| object["kind"] != "NetworkPolicy"),
        "the drill would cut no link"
    );
    let objects = objects_in(&run(&mut on_platform("init=false")));
    assert_eq!(
        find(&objects, "Service", "ledger-webhook")["spec"]["loadBalancerSourceRanges"],
        json!(["192.0.2.0/24"])
    );
    let pods = |key: &str, value: &str| {
        let labels = json!({"app.kubernetes.io/name": "stampede", key: value});
        json!([{"podSelector": {"matchLabels": labels}}])
    };
    let rule = |port: &str, from: Value| json!({"ports": [{"port": port}], "from": from});
    let release = json!({"from": pods("app.kubernetes.io/instance", "ledger")});
    let metrics =
        rule("metrics", json!([{"namespaceSelector": {"matchLabels": {"team": "monitoring"}}}]));
    let client = rule("client", json!([{"podSelector": {"matchLabels": {"app": "portal"}}}]));
    let webhook = rule("webhook", json!([{"ipBlock": {"cidr": "192.0.2.0/24"}}]));
    let peer = rule("peer", pods("app.kubernetes.io/component", "restore"));
    for (kind, name, ingress) in [
        ("StatefulSet", "ledger", json!([release, client, metrics, webhook, peer])),
        ("Deployment", "ledger-sealer", json!([release, metrics])),
    ] {
        let policy = &find(&objects, "NetworkPolicy", name)["spec"];
        assert_eq!(policy["podSelector"], find(&objects, kind, name)["spec"]["selector"]);
        assert_eq!(policy["ingress"], ingress);
    }
}

#[test]
fn verifying_has_a_request_or_a_volume() {
    if !has(&["helm"]) {
        return;
    }
    let room = |set: &str| {
        let objects = render(set);
        let spec = &pod(&objects, "CronJob", "ledger-backup")["spec"];
        let claim = &spec["volumes"][1]["ephemeral"]["volumeClaimTemplate"]["spec"];
        json!([
            spec["initContainers"][1]["resources"]["requests"]["ephemeral-storage"],
            claim["resources"]["requests"]
        ])
    };
    assert_eq!(room("init=false"), json!(["5Gi", null]));
    assert_eq!(room("backup.resources.requests.ephemeral-storage=9Gi"), json!(["9Gi", null]));
    assert_eq!(room("backup.resources.limits.ephemeral-storage=1Gi"), json!([null, null]));
    assert_eq!(
        room("backup.work.volume=true,backup.work.size=50Gi"),
        json!([null, {"storage": "50Gi"}])
    );
}

#[test]
fn recover_and_maintenance_jobs_mount_the_old_claims() {
    if !has(&["helm"]) {
        return;
    }
    let objects = objects_in(&run(&mut on_platform(
        "restore.claims={data-old-2},restore.args={--from=/claims/data-old-2}",
    )));
    let recover = pod(&objects, "Job", "ledger-restore");
    let args = strings(&recover["spec"]["containers"][0]["args"]);
    assert_eq!(args[..4], ["recover", "apply", "--from=/claims/data-old-2", "--identity"]);
    assert_eq!(claim_at(recover, "/claims/data-old-2"), "data-old-2");
    assert_eq!(claim_at(recover, "/var/lib/stampede"), "data-ledger-0");
    assert_eq!(
        pod(&objects, "StatefulSet", "ledger")["spec"]["schedulingGates"][0]["name"],
        "stampede/restore"
    );

    let from_folder = render("restore.target=/backups/old,backup.claim=backups");
    assert_eq!(claim_at(pod(&from_folder, "Job", "ledger-restore"), "/backups"), "backups");

    let repair = pod(&objects, "Job", "ledger-maintenance");
    assert_eq!(claim_at(repair, "/claims/data-old-1"), "data-old-1");
    let beside = &repair["spec"]["affinity"]["podAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
        [0];
    assert_eq!(
        beside["labelSelector"]["matchLabels"]["statefulset.kubernetes.io/pod-name"],
        "old-1"
    );
}
