//! Cluster files. Loading one runs none of its commands and contacts no node.

use std::fs;
use std::path::Path;
use std::process::Command;

use stampede_chaos_cluster::ClusterFile;

use crate::support::contract::ADVICE;
use crate::tool;

/// Unknown keys are errors, so this stops loading when a key is removed.
const EVERY_KEY: &str = r#"
name = "test"
serial_key_file = "serial.key"
midtrans_keys_file = "midtrans.keys"
xendit_tokens_file = "xendit.tokens"
nodes = [
    { id = 1, client = "127.0.0.1:1", admin = "127.0.0.1:2", webhook = "127.0.0.1:3", variables = { unit = "a" } },
    { id = 2, client = "127.0.0.1:4", admin = "127.0.0.1:5", webhook = "127.0.0.1:6", variables = { unit = "b" } },
]

[commands]
kill = ["true", "{unit}"]
start = ["true", "{unit}"]
stop = ["true", "{unit}"]
pause = ["true", "{unit}"]
resume = ["true", "{unit}"]
cut = ["true", "{from}", "{to.unit}"]
heal = ["true", "{from}", "{to.unit}"]
impair = ["true", "{from}", "{to.unit}", "{netem}", "{seconds}"]
restore = ["true", "{from}", "{to.unit}"]
"#;

/// The keys of a secure cluster.
const SECURE_KEYS: &str = r#"
tls_dir = "certs/drill-weekly"
api_key_file = "drill.key"
webhook_tls = true
rest = false
nodes = [{ id = 1, client = "127.0.0.1:1", admin = "127.0.0.1:2", tls_name = "node1.example" }]

[balancer]
portals = "127.0.0.1:3"
public = "127.0.0.1:4"
api_key_file = "drill.key"
tls_dir = "certs/drill-weekly"
tls_name = "stamps.example"
"#;

/// This stops loading when a key becomes mandatory.
const FEWEST_KEYS: &str = r#"
serial_key_file = "serial.key"
nodes = [{ id = 1, client = "127.0.0.1:1", admin = "127.0.0.1:2" }]
"#;

#[test]
fn released_cluster_files_still_load() {
    let examples = tool::released_examples();
    let folder = examples.path().join("clusters");
    fs::write(folder.join("every-key.toml"), EVERY_KEY).unwrap();
    fs::write(folder.join("fewest-keys.toml"), FEWEST_KEYS).unwrap();
    fs::write(folder.join("secure-keys.toml"), SECURE_KEYS).unwrap();
    let files: Vec<_> = fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    for secret in ["drill.key", "serial.key", "midtrans.keys", "xendit.tokens"] {
        fs::write(folder.join(secret), "07".repeat(32)).unwrap();
    }
    for command in ["cert create-ca test", "cert create-client drill weekly"] {
        let mut stampede = Command::new(Path::new(tool::PROGRAM).with_file_name("stampede"));
        assert!(
            stampede
                .current_dir(&folder)
                .args(command.split(' '))
                .output()
                .unwrap()
                .status
                .success()
        );
    }
    for file in files {
        ClusterFile::load(&file)
            .unwrap_or_else(|error| panic!("no longer loads: {error:#}\n{ADVICE}"));
    }
}
