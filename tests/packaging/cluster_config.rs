//! Tests that the files in `cluster-config/` are valid and consistent with each other.

use std::collections::BTreeSet;
use std::path::PathBuf;

use stampede_base::exit::Code;
use stampede_config::{Config, Profile, Sources, load, reference};
use strum::IntoEnumIterator;

use crate::support::{output_of, printed, stampede};

fn folder() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("cluster-config")
}

fn node(id: u64) -> Config {
    let files = vec![folder().join("shared.toml"), folder().join(format!("node-{id}.toml"))];
    let loaded = load(&Sources { files, ..Sources::default() }).unwrap();
    assert_eq!(loaded.warnings, Vec::<String>::new());
    loaded.config
}

#[test]
fn listen_addresses_match_the_member_list() {
    let mut metrics = BTreeSet::new();
    for id in 1..=3 {
        let config = node(id);
        assert_eq!(config.node.id, id);
        let member = config.cluster.members.iter().find(|member| member.id == id).unwrap();
        assert_eq!(member.client, config.listen.client.to_string());
        assert_eq!(member.peer, config.listen.peer.to_string());
        assert_eq!(member.admin, Some(config.listen.admin.to_string()));
        metrics.insert(config.listen.metrics.to_string());
    }
    let scraped = std::fs::read_to_string(folder().join("prometheus.yml")).unwrap();
    assert_eq!(metrics.len(), 3);
    assert!(metrics.iter().all(|address| scraped.contains(address)), "{scraped}");
}

#[test]
fn sample_key_is_valid_and_marked_for_development() {
    let key = stampede_config::serial_key::read(&node(1).serials.key_file).unwrap();
    assert!(key.is_for_development);
}

#[test]
fn every_exit_code_is_documented() {
    let page = std::fs::read_to_string(folder().join("../docs/reference/cli.md")).unwrap();
    for code in Code::iter() {
        assert!(page.contains(&format!("\n| {} | ", code.number())), "{code:?}");
    }
}

#[test]
fn generated_keys_toml_is_current() {
    let path = folder().join("keys.toml");
    let made = format!(
        "# Every key with its default, as `stampede config print` shows it. A test generates this \
         file.\n\n{}",
        reference()
    );
    stampede_testkit::manual::assert_file_is_current(&path, &made);
}

#[test]
fn every_key_documents_its_failure_mode() {
    for key in reference().split_terminator("\n\n") {
        assert!(key.contains("\n# If wrong: "), "{key}");
    }
}

#[test]
fn systemd_and_container_samples_are_valid_and_secure_for_each_member() {
    for files in [&["systemd/shared.toml", "systemd/node.toml"][..], &["containers/cluster.toml"]] {
        for id in 1..=3 {
            let key = folder().join("dev-only-serial.key");
            let flags =
                vec![format!("node.id={id}"), format!("serials.key_file={}", key.display())];
            let files = files.iter().map(|file| folder().join(file)).collect();
            let config = load(&Sources { files, flags, ..Sources::default() }).unwrap().config;
            assert_eq!((config.node.id, config.cluster.members.len()), (id, 3));
            assert!(
                config.security.requires_tls()
                    && config.security.enforces_roles()
                    && !config.security.insecure
            );
            assert_eq!(config.local_socket(), Some("/var/lib/stampede/admin.sock".into()));
            assert_eq!(config.node.data_dir, PathBuf::from("/var/lib/stampede"));
            assert_eq!(config.raft.timing(), Profile::Zone.timing());
        }
    }
}

/// On systemd's scale, where 100 is a service without any protection.
const SEALER_EXPOSURE_MAX: &str = "--threshold=20";

#[test]
fn sealer_unit_is_valid_and_hardened() {
    let generated = tempfile::tempdir().unwrap();
    assert!(
        stampede(&["generate", "systemd", "--dir", generated.path().to_str().unwrap()])
            .status
            .success()
    );
    let samples = std::fs::read_dir(folder().join("systemd")).unwrap().map(Result::unwrap);
    // These need a folder from `generate cluster`: see tests/cluster/security/machines.rs.
    let needs_folder = |name: &str| {
        name.ends_with(".sh") || ["hosts.toml", "prometheus.yml", "rehearsal.toml"].contains(&name)
    };
    for file in samples.filter(|file| !needs_folder(&file.file_name().to_string_lossy())) {
        assert_eq!(
            std::fs::read(generated.path().join(file.file_name())).ok(),
            std::fs::read(file.path()).ok(),
            "{file:?}"
        );
    }
    let path =
        |kind: &str| generated.path().join(format!("stampede-sealer.{kind}")).display().to_string();
    let Some(checked) = output_of("systemd-analyze", &["verify", "--man=no", &path("service")])
    else {
        return;
    };
    // The program is not installed here.
    assert!(
        printed(&checked).lines().all(|line| line.contains("is not executable")),
        "{}",
        printed(&checked)
    );
    let rated = output_of(
        "systemd-analyze",
        &["security", "--offline=true", SEALER_EXPOSURE_MAX, &path("service")],
    )
    .unwrap();
    assert!(rated.status.success(), "{}", printed(&rated));
    let Some(made) = output_of("systemd-sysusers", &["--dry-run", &path("sysusers.conf")]) else {
        return;
    };
    assert!(made.status.success() && !printed(&made).contains("ignoring"), "{}", printed(&made));
}

#[test]
fn every_file_has_a_test() {
    let mut names: Vec<String> = std::fs::read_dir(folder())
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    let known = [
        "README.md",
        // tests/cluster/security/balancer
        "balancer",
        "compose.yml",
        // tests/cluster/containers.rs
        "containers",
        "dev-only-serial.key",
        // tests/cluster/kubernetes
        "helm",
        "keys.toml",
        // tests/packaging/monitoring
        "monitoring",
        "node-1.toml",
        "node-2.toml",
        "node-3.toml",
        "prometheus.yml",
        "shared.toml",
        // tests/packaging/generated.rs
        "systemd",
    ];
    assert_eq!(names, known);
}
