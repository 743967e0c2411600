//! Certificates that change while nodes run, and the move from plaintext to TLS.

use std::fs;
use std::path::Path;

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, SanType,
};

use super::{Ca, configured, run_as, secure, start, watches};
use crate::harness::{Cluster, until};
use crate::support::output::{assert_ok, assert_refused};
use crate::support::steps::Steps as _;

const FAILING: &str = "stampede_reload_failing{files=\"node_certificates\"}";

fn expiry(cluster: &Cluster) -> f64 {
    cluster
        .metric_as(1, "stampede_certificate_expiry_timestamp_seconds{certificate=\"node\"}")
        .unwrap()
}

/// Points the nodes' link at another folder in one step, as Kubernetes does.
pub(super) fn swap(cluster: &Cluster, folder: &str) {
    std::os::unix::fs::symlink(folder, cluster.path("tls.new")).unwrap();
    fs::rename(cluster.path("tls.new"), cluster.path("tls")).unwrap();
}

#[test]
fn bad_files_are_refused_and_good_ones_are_loaded_without_a_restart() {
    let (cluster, ca) = secure(1);
    let first = expiry(&cluster);
    ca.cert(&["create-node", "renewed", "--valid-for", "2years"]);
    let read = |folder: &str, name| fs::read_to_string(Path::new(folder).join(name)).unwrap();
    let own = ca.folder("localhost");
    let renewed = ca.folder("renewed");
    let other_ca = Ca::new(cluster.path("other"), "other");
    for (name, text, cause) in [
        ("tls.crt", read(&renewed, "tls.crt"), "tls.key is not the key of tls.crt"),
        ("tls.crt", read(&own, "tls.crt")[..300].to_owned(), "tls.crt is incomplete"),
        (
            "tls.key",
            read(&own, "tls.key")[..100].to_owned(),
            "no complete, unencrypted private key",
        ),
        ("ca.crt", String::new(), "contains no certificate"),
        ("ca.crt", read(&other_ca.anonymous(), "ca.crt"), "was not issued by a CA in ca.crt"),
    ] {
        let good = read(&own, name);
        fs::write(Path::new(&own).join(name), text).unwrap();
        until(cause, || cluster.log(1).contains(cause) && cluster.metric(1, FAILING) == Some(1));
        cluster.buy(1);
        fs::write(Path::new(&own).join(name), good).unwrap();
        until("the files are good again", || cluster.metric(1, FAILING) == Some(0));
    }
    for (folder, cause) in [
        (other_ca.node("localhost"), "is of cluster other, not test"),
        (ca.folder("admin-ops"), "is not a node's"),
    ] {
        swap(&cluster, &folder);
        until(cause, || cluster.log(1).contains(cause));
    }
    assert!((expiry(&cluster) - first).abs() < 1.0);
    swap(&cluster, &renewed);
    until("the renewed certificate is in use", || expiry(&cluster) > first + 300.0 * 86_400.0);
    let reloads = || cluster.log(1).matches("certificates reloaded").count();
    let before = reloads();
    cluster.signal(1, "-HUP");
    until("SIGHUP reloads", || reloads() > before);
    cluster.buy(1);
}

#[test]
fn removed_ca_ends_its_open_streams() {
    let (cluster, old) = secure(1);
    let new = Ca::new(cluster.path("new"), "test");
    let node = new.node("localhost");
    let admin = new.client("admin", "ops");
    let both = [&old, &new].map(|ca| fs::read_to_string(ca.folder("ca.crt")).unwrap()).concat();
    fs::write(old.folder("admin-ops/ca.crt"), both).unwrap();
    let stream = cluster.spawn_command(&["events"]);
    until("the stream is open", || watches(&cluster) == 1);
    swap(&cluster, &node);
    let (code, said) = stream.wait();
    assert!(code != Some(0) && said.contains("does not trust its CA"), "{code:?}: {said}");
    assert_ok(&run_as(&cluster, &admin, &["series", "list"]));
}

#[test]
fn running_cluster_moves_to_tls_node_by_node() {
    let (mut cluster, _ca) = configured(3);
    let tls = std::mem::take(&mut cluster.settings);
    let admin = cluster.tls_dir.take();
    start(&mut cluster);
    for mode in ["accept", "prefer", "require"] {
        cluster.settings = [&tls[..], &[format!("security.tls={mode}")]].concat();
        for node in cluster.nodes() {
            cluster.stop(node);
            cluster.buy(1);
            cluster.start_and_wait(node);
            assert_ok(&cluster.stampede(&["health", "--wait", "--timeout", "60s"]));
        }
        if mode == "prefer" {
            assert_refused(
                &cluster.run("key create admin intruder"),
                4,
                "needs a client certificate",
            );
            cluster.tls_dir.clone_from(&admin);
            let unprotected = || {
                cluster
                    .nodes()
                    .into_iter()
                    .map(|node| cluster.metric(node, "stampede_unprotected_calls_total").unwrap())
                    .sum::<u64>()
            };
            let before = unprotected();
            cluster.buy(1);
            assert!(before > 0 && unprotected() == before);
        }
    }
    assert_refused(&run_as(&cluster, "", &["status"]), 4, "requires TLS");
    assert_eq!(cluster.json(None, &["order", "list"]).as_array().unwrap().len(), 10);
    cluster.json(None, &["check", "hash"]);
}

/// A root and an intermediate CA that name no cluster, as in Vault or cert-manager.
#[test]
fn certificates_of_another_ca_work_however_they_were_saved() {
    let (mut cluster, _) = configured(3);
    let authority = |name: &str| {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        (params, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384).unwrap())
    };
    let (root, root_key) = authority("root");
    let (middle, middle_key) = authority("intermediate");
    let root = CertifiedIssuer::self_signed(root, root_key).unwrap();
    let middle = CertifiedIssuer::signed_by(middle, middle_key, &root).unwrap();
    let issue = |path: &str, save: fn(String) -> String| {
        let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
        let key = KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap();
        params
            .subject_alt_names
            .push(SanType::URI(format!("spiffe://stamps.example/{path}").try_into().unwrap()));
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        let chain = format!(
            "Bag Attributes\n{}{}",
            params.signed_by(&key, &middle).unwrap().pem(),
            middle.pem()
        );
        let folder = cluster.path(&path.replace('/', "-"));
        fs::create_dir(&folder).unwrap();
        for (name, text) in
            [("ca.crt", root.pem()), ("tls.crt", chain), ("tls.key", key.serialize_pem())]
        {
            fs::write(folder.join(name), save(text)).unwrap();
        }
        assert_ok(&cluster.stampede(&["cert", "inspect", folder.to_str().unwrap()]));
        folder
    };
    let node = issue("node", |text| format!("\u{feff}{}", text.replace('\n', "\r\n")));
    let admin = issue("admin/ops", |text| text.replace('\n', "\n    "));
    swap(&cluster, node.to_str().unwrap());
    cluster.tls_dir = Some(admin);
    start(&mut cluster);
    cluster.buy(1);
}
