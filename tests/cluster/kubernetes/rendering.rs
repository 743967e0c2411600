//! The chart's rendered text: its lint, its messages, and its agreement with the program.

use std::fs;
use std::path::Path;
use std::process::Command;

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, ExtendedKeyUsagePurpose, IsCa, KeyPair,
    SanType,
};
use serde_json::{Value, json};
use stampede_config::{Sources, load};

use super::{
    BALANCER, CHART, EVERYTHING, PLATFORM, REPOSITORY, STAMPEDE, assert_fails, has, objects_in, run,
};

pub(super) fn helm(args: &[&str]) -> Command {
    let mut command = Command::new("helm");
    command.args(args).env("KUBECONFIG", "/dev/null");
    command
}

pub(super) fn template(chart: &str, set: &str) -> Command {
    helm(&[
        "template",
        "ledger",
        chart,
        "--namespace",
        "shop",
        "--values",
        EVERYTHING,
        "--set",
        set,
    ])
}

pub(super) fn render(set: &str) -> Vec<Value> {
    objects_in(&run(&mut template(CHART, set)))
}

pub(super) fn find<'a>(objects: &'a [Value], kind: &str, name: &str) -> &'a Value {
    let found =
        objects.iter().find(|object| object["kind"] == kind && object["metadata"]["name"] == name);
    found.unwrap_or_else(|| panic!("there is no {kind} {name}"))
}

pub(super) fn strings(list: &Value) -> Vec<String> {
    list.as_array().into_iter().flatten().map(|item| item.as_str().unwrap().to_owned()).collect()
}

#[test]
fn chart_passes_the_strict_lint_and_has_the_version_of_the_program() {
    if !has(&["helm"]) {
        return;
    }
    run(&mut helm(&[
        "lint",
        "--strict",
        CHART,
        "--set",
        "image=stampede:test,backup.enabled=false",
    ]));
    for set in ["init=true", "restore.target=s3://backups/old"] {
        run(&mut helm(&["lint", "--strict", CHART, "--values", EVERYTHING, "--set", set]));
        run(&mut helm(&[
            "lint", "--strict", CHART, "--values", EVERYTHING, "--values", PLATFORM, "--set", set,
        ]));
    }
    assert_eq!(
        objects_in(&run(&mut helm(&["show", "chart", CHART])))[0]["appVersion"],
        env!("CARGO_PKG_VERSION")
    );
}

#[test]
fn bad_values_fail_with_the_cause_and_the_next_step() {
    if !has(&["helm"]) {
        return;
    }
    let cases = [
        ("image=", "image is not set: build one with `make image"),
        ("replicas=5", "'replicas' not allowed"),
        ("nodes.count=9", "/nodes/count"),
        ("clusterName=Rush", "/clusterName"),
        ("nodes.joined={1},init=true", "would sell again: set init=false"),
        ("config.compatibility.legacy_stamping=true", "legacy_stamping were removed: make sure"),
        ("config.log.level=verbose", "no node would start: use one of error, warn"),
        ("config.repair.automatic=maybe", "use true or false"),
        ("config.repair.max_per_day=100", "use a number, 1 to 99"),
        ("config.backup.interval=6", "use a duration with a unit"),
        ("config.backup.archive_interval=2h", "0s to 1h"),
        ("config.node.storage_memory=1MiB", "32MiB to 64GiB"),
        ("config.serials.public_url=meterai.example", "use an https:// URL"),
        ("config.raft.profile=regional", "use one of local, zone, region"),
        ("config.gateways.tls=false", "config.gateways.tls is false: remove one"),
        ("config.gateways.midtrans_status_url=", "nothing would confirm the notifications"),
        ("config.gateways.xendit_api_url=https://xendit.example", "need each other"),
        ("tls.certManager.duration=720h", "a certificate lasts only 720h"),
        ("podSecurityContext.runAsUser=0", "no pod may run as root"),
        ("maintenance.args={repair,log,--data-dir=/claims/a}", "add it to maintenance.claims"),
        ("drill.schedule=weekly", "drill.schedule is no cron schedule"),
        ("config.node.id=4", "config.node.id belongs to the chart: remove it"),
        ("config.security.insecure=true", "config.security.insecure belongs to the chart"),
        ("monitoring.tokenSecret=", "the ServiceMonitor needs a token"),
        ("gateways.secret=", "webhook port would stay closed: name the Secret"),
        (
            "gateways.midtransKey=,gateways.xenditKey=,config.gateways.midtrans_status_url=",
            "no gateway uses it: set gateways.midtransKey",
        ),
        ("config.serials.key_file=/tmp/key", "config.serials.key_file belongs to the chart"),
        ("config.serials.public_url=", "would lead nowhere: set config.serials.public_url"),
        ("sealer.replicas=null", "upgrade with --reset-then-reuse-values"),
        ("sealer.signingSecret=public", "the nodes would hold the signing key"),
        ("tls.secrets.sealer=ledger-tls-node", "the sealers would hold the nodes' Secret"),
        ("sealer.httpsSecret=ledger-serial-key", "the sealers would hold the nodes' Secret"),
        ("backup.envSecret=", "no credentials: set backup.envSecret"),
        ("backup.identitySecret=", "cannot verify them: set backup.identitySecret"),
        ("backup.recipients={AGE-SECRET-KEY-1}", "has a private key"),
        ("backup.continuous=null", "must be true or false with a target in S3: set it to true"),
        ("backup.continuous=auto", "must be true or false with a target in S3: set it to true"),
        ("backup.target=/tmp/backups", "use s3://bucket/prefix, or /backups/FOLDER"),
        ("backup.target=/backups/rush", "no volume holds it: set backup.claim"),
        (
            "backup.target=/backups/rush,backup.claim=backups",
            "every node reaches: set backup.target to s3://",
        ),
        ("restore.target=s3://backups/old,init=true", "restores an old one: set init=false"),
        ("restore.target=s3://backups/rush", "give the new cluster another backup.target"),
        ("drill.image=", "drill.image is not set: build one with `make drill-image"),
        ("drill.pushgateway=", "would go unnoticed: set it to the URL"),
        ("drill.prometheus=", "needs a Prometheus to ask: set drill.prometheus"),
        ("nodes.count=1", "a drill would stop a cluster of 1: raise nodes.count"),
    ];
    for (set, message) in cases {
        assert_fails(&mut template(CHART, set), message);
    }
    assert_fails(
        template(CHART, "restore.target=s3://backups/old").arg("--is-upgrade"),
        "would stop every node",
    );
    assert_fails(
        &mut helm(&["template", "2024.rush", CHART, "--values", EVERYTHING]),
        "that begin with a letter",
    );
}

#[test]
fn default_of_every_key_is_accepted() {
    if !has(&["helm"]) {
        return;
    }
    let file = fs::read_to_string(Path::new(CHART).join("keys.toml")).unwrap();
    let defaults: Value = toml::from_str(&file).unwrap();
    let mut command = template(CHART, "init=true");
    for section in ["node", "raft", "repair", "gateways", "refunds", "backup", "log"] {
        for (key, value) in defaults[section].as_object().unwrap() {
            // The chart sets the id, the paths and the lists.
            if key != "id" && value.as_str() != Some("") && !value.is_array() {
                command.arg("--set-json").arg(format!("config.{section}.{key}={value}"));
            }
        }
    }
    run(&mut command);
}

#[test]
fn every_pod_gets_a_configuration_that_the_node_accepts() {
    if !has(&["helm"]) {
        return;
    }
    let objects = render("nodes.count=5");
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in find(&objects, "ConfigMap", "ledger-config")["data"].as_object().unwrap() {
        fs::write(folder.path().join(name), text.as_str().unwrap()).unwrap();
    }
    let pod = &find(&objects, "StatefulSet", "ledger")["spec"]["template"];
    let shared = pod["metadata"]["annotations"]["stampede/shared.toml"].as_str().unwrap();
    fs::write(folder.path().join("shared.toml"), shared).unwrap();

    for (ordinal, id) in [1, 2, 3, 4, 5].into_iter().enumerate() {
        let files = vec![
            folder.path().join("shared.toml"),
            folder.path().join(format!("ledger-{ordinal}.toml")),
        ];
        let loaded = load(&Sources { files, ..Sources::default() }).unwrap();
        assert_eq!(loaded.warnings, Vec::<String>::new());
        assert_eq!(loaded.config.node.id, id);
        assert_eq!(loaded.config.raft.snapshot_after_entries, 2_000_000);
    }
}

#[test]
fn balancer_gets_settings_that_the_program_accepts() {
    if !has(&["helm"]) {
        return;
    }
    assert_fails(&mut template(CHART, "balancer.enabled=true"), "balancer.tlsSecret is not set");

    let objects = render(&format!("{BALANCER},balancer.gatewaySources={{192.0.2.0/24}}"));
    let pod = &find(&objects, "Deployment", "ledger-balancer")["spec"]["template"];
    let settings = &pod["metadata"]["annotations"]["stampede/balancer.toml"];
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("balancer.toml"), settings.as_str().unwrap()).unwrap();
    run(Command::new(STAMPEDE).args(["generate", "balancer"]).current_dir(&folder));

    let generated = fs::read_to_string(folder.path().join("balancer/haproxy.cfg")).unwrap();
    let webhook = "ledger-2.ledger-nodes.shop.svc.cluster.local:7702 ";
    assert!(generated.lines().any(|line| line.contains(webhook) && line.ends_with(" check")));
    assert!(generated.contains("acl gateway src 192.0.2.0/24"));
    for port in pod["spec"]["containers"][0]["ports"].as_array().unwrap() {
        assert!(generated.contains(&format!("bind 0.0.0.0:{}", port["containerPort"])), "{port}");
    }
}

#[test]
fn only_the_init_job_of_an_installation_sets_quotas() {
    if !has(&["helm"]) {
        return;
    }
    let args = |set| {
        let objects = render(set);
        strings(
            &find(&objects, "Job", "ledger-init")["spec"]["template"]["spec"]["containers"][0]
                ["args"],
        )[4..]
            .join(" ")
    };
    assert_eq!(args("init=true"), "--portal-limit=100000 --account-limit=10000");
    assert_eq!(
        args("init=true,quotas.portalLimit=5000000,quotas.accountLimit=null"),
        "--portal-limit=5000000"
    );
    assert_eq!(args("init=true,quotas=null"), "");
    let upgrade = run(template(CHART, "init=true").arg("--is-upgrade"));
    assert!(!upgrade.contains("portal-limit=") && !upgrade.contains("PORTAL_LIMIT"));
}

#[test]
fn sealers_run_only_on_request_and_share_no_key_with_the_nodes() {
    if !has(&["helm"]) {
        return;
    }
    // The second is what `--reuse-values` leaves of a chart that had no sealer.
    for set in [
        "image=stampede:test",
        "image=stampede:test,sealer=null,tls.secrets.sealer=null,tls.certManager.\
         sealerDnsNames=null",
    ] {
        let all = "monitoring.serviceMonitor.enabled=true,tls.certManager.issuerRef.name=ca,\
                   monitoring.tokenSecret=scrapes,backup.enabled=false";
        let text = run(&mut helm(&["template", "ledger", CHART, "--set", set, "--set", all]));
        assert!(text.contains("kind: StatefulSet") && !text.contains("sealer"), "{text}");
    }
    let objects = render("sealer.httpsSecret=documents");
    let secrets = |kind, name| -> Vec<&Value> {
        let volumes =
            find(&objects, kind, name)["spec"]["template"]["spec"]["volumes"].as_array().unwrap();
        volumes.iter().filter_map(|volume| volume.pointer("/secret/secretName")).collect()
    };
    assert_eq!(
        secrets("Deployment", "ledger-sealer"),
        ["ledger-tls-sealer", "ledger-signing", "scrapes", "documents"]
    );
    assert_eq!(
        secrets("StatefulSet", "ledger"),
        ["ledger-tls-node", "ledger-serial-key", "scrapes", "gateways", "public"]
    );
    let scraped =
        &find(&objects, "ServiceMonitor", "ledger-sealer")["spec"]["selector"]["matchLabels"];
    assert_eq!(scraped, &find(&objects, "Service", "ledger-sealer-metrics")["spec"]["selector"]);
}

#[test]
fn each_monitor_sends_the_only_token_that_its_pods_have() {
    if !has(&["helm"]) {
        return;
    }
    let objects = render("init=false");
    for (kind, name, key) in
        [("StatefulSet", "ledger", "nodes"), ("Deployment", "ledger-sealer", "sealers")]
    {
        let endpoint = &find(&objects, "ServiceMonitor", name)["spec"]["endpoints"][0];
        assert_eq!(
            endpoint["authorization"]["credentials"],
            json!({"name": "scrapes", "key": key})
        );

        let pod = &find(&objects, kind, name)["spec"]["template"]["spec"];
        let volume = pod["volumes"].as_array().unwrap().iter().find(|it| it["name"] == "metrics");
        assert_eq!(volume.unwrap()["secret"]["items"], json!([{"key": key, "path": "token"}]));
    }
}

#[test]
fn values_with_which_no_node_would_start_fail_in_an_upgrade_too() {
    if !has(&["helm"]) {
        return;
    }
    for (set, message) in [
        ("config.raft.profile=regional", "use one of local, zone, region"),
        ("config.node.storage_memory=3GiB", "would be killed at its limit of 2Gi"),
        ("backup.recipients={age1short}", "no public key"),
        ("backup.schedule=daily", "backup.schedule is no cron schedule"),
    ] {
        assert_fails(&mut template(CHART, set), message);
        assert_fails(template(CHART, set).arg("--is-upgrade"), message);
    }
}

#[test]
fn valid_profile_recipient_and_schedules_reach_the_objects() {
    if !has(&["helm"]) {
        return;
    }
    let recipient = format!("age1{}", "q".repeat(58));
    let objects = render(&format!(
        "config.raft.profile=region,backup.recipients={{{recipient}}},backup.schedule=@daily,\
         drill.schedule=@weekly"
    ));

    let shared = &find(&objects, "ConfigMap", "ledger-config")["data"]["shared.toml"];
    let shared: Value = toml::from_str(shared.as_str().unwrap()).unwrap();
    assert_eq!(shared["raft"]["profile"], "region");
    assert_eq!(strings(&shared["backup"]["recipients"]), [recipient]);
    assert_eq!(find(&objects, "CronJob", "ledger-backup")["spec"]["schedule"], "@daily");
    assert_eq!(find(&objects, "CronJob", "ledger-drill")["spec"]["schedule"], "@weekly");
}

#[test]
fn removed_values_that_an_upgrade_reuses_are_accepted() {
    if !has(&["helm"]) {
        return;
    }
    let declined = "backup.enabled=false,backup.target=";
    assert_eq!(
        render(&format!("{declined},backup.continuous=auto,nodes.joined={{1,2}}")),
        render(&format!("{declined},backup.continuous=false"))
    );
    run(&mut template(CHART, "config.compatibility.legacy_stamping=false"));
}

#[test]
fn packaged_chart_has_the_rules_and_dashboards_of_the_program() {
    if !has(&["helm"]) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let packed = run(helm(&["package", CHART, "--destination"]).arg(folder.path()));
    let objects = objects_in(&run(&mut template(packed.rsplit(' ').next().unwrap(), "init=false")));

    let rules = run(Command::new(STAMPEDE).args([
        "generate",
        "prometheus-rules",
        "--runbooks",
        "https://wiki.example/stampede",
    ]));
    assert_eq!(find(&objects, "PrometheusRule", "ledger")["spec"], objects_in(&rules)[0]);
    for file in
        fs::read_dir(Path::new(REPOSITORY).join("cluster-config/monitoring/dashboards")).unwrap()
    {
        let path = file.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap();
        let map = find(&objects, "ConfigMap", &name.replace("stampede", "ledger-dashboard"));
        assert_eq!(map["data"][format!("{name}.json")], fs::read_to_string(&path).unwrap());
    }
}

#[test]
fn alertmanager_config_applies_to_every_alert_of_the_chart() {
    if !has(&["helm"]) {
        return;
    }
    let objects = render(
        "monitoring.alertmanager.enabled=true,\
         monitoring.alertmanager.receivers.page.webhookConfigs[0].url=https://pager.example",
    );
    let spec = &find(&objects, "AlertmanagerConfig", "ledger")["spec"];
    assert_eq!(spec["receivers"][0]["webhookConfigs"][0]["url"], "https://pager.example");

    let shipped = &objects_in(&run(Command::new(STAMPEDE).args(["generate", "alertmanager"])))[0];
    let as_text = |matchers: &Value| -> Vec<String> {
        let text = |matcher: &Value| {
            ["name", "matchType", "value"].map(|key| matcher[key].as_str().unwrap()).join(" ")
        };
        matchers.as_array().unwrap().iter().map(text).collect()
    };
    for (index, rule) in shipped["inhibit_rules"].as_array().unwrap().iter().enumerate() {
        let rendered = &spec["inhibitRules"][index];
        assert_eq!(as_text(&rendered["sourceMatch"]), strings(&rule["source_matchers"]));
        assert_eq!(as_text(&rendered["targetMatch"]), strings(&rule["target_matchers"]));
        assert_eq!(rendered["equal"], rule["equal"]);
    }

    let groups = objects.iter().filter_map(|object| object["spec"]["groups"].as_array()).flatten();
    for rule in groups.flat_map(|group| group["rules"].as_array().unwrap()) {
        assert!(rule["alert"].is_null() || rule["labels"]["namespace"] == "shop", "{rule}");
    }
}

#[test]
fn drill_alerts_fire_for_a_failed_and_an_overdue_drill() {
    if !has(&["helm", "promtool"]) {
        return;
    }
    test_rules(
        find(&render("init=false"), "PrometheusRule", "ledger-drill"),
        include_str!("drill-alerts.yml"),
    );
}

#[test]
fn backup_job_has_alerts_wherever_the_prometheus_operator_is_installed() {
    if !has(&["helm", "promtool"]) {
        return;
    }
    let set = "image=stampede:test,clusterName=rush,backup.target=/backups/rush,\
               backup.claim=backups,backup.continuous=false,backup.encrypted=false";
    let to_folder = || helm(&["template", "ledger", CHART, "--namespace", "shop", "--set", set]);
    assert!(!run(&mut to_folder()).contains("PrometheusRule"));
    let objects = objects_in(&run(
        to_folder().args(["--api-versions", "monitoring.coreos.com/v1/PrometheusRule"])
    ));
    test_rules(
        find(&objects, "PrometheusRule", "ledger-backup"),
        include_str!("backup-alerts.yml"),
    );
}

fn test_rules(rules: &Value, tests: &str) {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("rules.json"), rules["spec"].to_string()).unwrap();
    fs::write(folder.path().join("tests.yml"), tests).unwrap();
    run(Command::new("promtool").args(["test", "rules", "tests.yml"]).current_dir(&folder));
}

/// Writes the TLS folder that a cert-manager `Certificate` asks for.
fn issue(spec: &Value, folder: &Path) {
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate().unwrap()).unwrap();
    let mut params = CertificateParams::new(
        [strings(&spec["dnsNames"]), strings(&spec["ipAddresses"])].concat(),
    )
    .unwrap();
    params.distinguished_name.push(rcgen::DnType::CommonName, spec["commonName"].as_str().unwrap());
    params.subject_alt_names.extend(
        strings(&spec["uris"]).into_iter().map(|uri| SanType::URI(uri.try_into().unwrap())),
    );
    let usages = [
        ("server auth", ExtendedKeyUsagePurpose::ServerAuth),
        ("client auth", ExtendedKeyUsagePurpose::ClientAuth),
    ];
    let is_wanted = |name: &str| strings(&spec["usages"]).iter().any(|usage| usage == name);
    params
        .extended_key_usages
        .extend(usages.into_iter().filter(|(name, _)| is_wanted(name)).map(|(_, usage)| usage));
    let key = KeyPair::generate().unwrap();
    fs::write(folder.join("ca.crt"), authority.pem()).unwrap();
    fs::write(folder.join("tls.crt"), params.signed_by(&key, &authority).unwrap().pem()).unwrap();
    fs::write(folder.join("tls.key"), key.serialize_pem()).unwrap();
}

#[test]
fn certificates_for_cert_manager_have_identities_that_the_program_accepts() {
    if !has(&["helm"]) {
        return;
    }
    let objects = render("init=true");
    for (holder, identity) in [
        ("node", "node"),
        ("init", "operator/init"),
        ("backup", "auditor/backup"),
        ("drill", "drill/weekly"),
        ("sealer", "sealer/documents"),
    ] {
        let spec = &find(&objects, "Certificate", &format!("ledger-{holder}"))["spec"];
        assert_eq!(spec["secretName"], format!("ledger-tls-{holder}"));
        let folder = tempfile::tempdir().unwrap();
        issue(spec, folder.path());
        let report = run(Command::new(STAMPEDE).args(["cert", "inspect"]).arg(folder.path()));
        assert!(report.contains(&format!("spiffe://rush/{identity}")), "{report}");
    }
    let names = strings(&find(&objects, "Certificate", "ledger-node")["spec"]["dnsNames"]);
    let scraped_as = &find(&objects, "ServiceMonitor", "ledger")["spec"]["endpoints"][0]["tlsConfig"]
        ["serverName"];
    for name in ["*.ledger-nodes.shop.svc", scraped_as.as_str().unwrap()] {
        assert!(names.iter().any(|found| found == name), "{name} is not in {names:?}");
    }
    let sealer = &find(&objects, "Certificate", "ledger-sealer")["spec"];
    assert_eq!(
        strings(&sealer["dnsNames"]),
        ["localhost", "ledger-sealer.shop.svc", "documents.example"]
    );
    assert!(strings(&sealer["usages"]).contains(&"server auth".to_owned()));
}
