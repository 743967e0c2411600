//! The `level-two` fixture, and how a release writes it.
//!
//! ```text
//! data-1/                 the data directory of a node that was killed
//! backups/                its encrypted target: leases, and a backup before and after the workload
//! lost/                   a backup of the cluster before it, and the receipts of later writes
//! documents/              a letter, and the stamped PDFs made from it
//! certs/ keys/ signing/   credentials, the backups' private key and the signing certificate
//! audit.jsonl             the audit export
//! answers.json            what the release answered about these files
//! ```

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use stampede_test_support::gateways::Gateways;

use crate::harness::{Cluster, until};
use crate::stored::fixture::{SERIAL_KEY_BYTE, lasting, remove_transient_files};
use crate::support::archive;
use crate::workload::level_two::{self, IDENTITY, refunds};
use crate::workload::{Client, level_three, secure};

const FILES: [&str; 8] =
    ["data-1", "backups", "lost", "documents", "certs", "keys", "signing", "audit.jsonl"];

/// Output by command line. None of it depends on the date.
pub(super) type Outputs = BTreeMap<String, Value>;

#[derive(Serialize, Deserialize)]
pub(super) struct Answers {
    /// Reads that a restored cluster answers alike.
    pub(super) reads: Outputs,
    /// Retries, and the reads that a restore changes.
    pub(super) same_cluster: Outputs,
    /// Commands that read only the backups or the audit export.
    pub(super) offline: Outputs,
    /// Output of `backup list`.
    pub(super) backups: Vec<Value>,
    /// The refund that is in flight, as the gateway's books have it.
    pub(super) pending_refund: Value,
    /// True from release 0.4.0 on.
    #[serde(default)]
    pub(super) has_level_three: bool,
    /// True from release 0.6.0 on.
    #[serde(default)]
    pub(super) has_level_five: bool,
}

/// For every release, a stopped node that has the fixture's files in its folder.
pub(super) fn all() -> Vec<(Client, Answers)> {
    archive::unpack_all("level-two", write).iter().map(|folder| open(folder.path())).collect()
}

fn open(folder: &Path) -> (Client, Answers) {
    let mut cluster = Cluster::new(1);
    cluster.write_key(SERIAL_KEY_BYTE);
    for name in FILES {
        fs::rename(folder.join(name), cluster.path(name)).unwrap();
    }
    secure::configure(&mut cluster);
    secure::use_one_serial_key(&mut cluster);
    let answers = serde_json::from_slice(&fs::read(folder.join("answers.json")).unwrap()).unwrap();
    (Client::new(cluster), answers)
}

fn write(folder: &Path) {
    let gateways = Gateways::start();
    let (mut client, mut retries) = level_two::run(&gateways);
    let lines = level_two::reads(&mut client);
    let reads = outputs(&mut client, lines);
    retries.extend(
        ["portal events", "portal webhook list", "series list", "recover status"]
            .map(str::to_owned),
    );
    retries.extend(level_three::BOOKS.map(str::to_owned));
    let same_cluster = outputs(&mut client, retries);

    client.run("audit export audit.jsonl");
    let last_index = client.run("audit verify audit.jsonl")["last_index"].as_u64();
    until("the archive is complete", || {
        client.run("backup list backups")[0]["archived_through"].as_u64() >= last_index
    });
    client.cluster.kill(1);

    let backups = client.run("backup list backups").as_array().unwrap().clone();
    let mut lines = vec!["audit verify audit.jsonl".to_owned()];
    for backup in &backups {
        lines.push(format!(
            "backup verify backups {} {IDENTITY} --full-replay",
            backup["id"].as_str().unwrap()
        ));
    }
    let offline = outputs(&mut client, lines);
    let pending = gateways.charge(refunds::PENDING).refunds[0].clone();
    let pending_refund = json!({"refund_id": pending.id, "reference_id": pending.key});
    let answers = Answers {
        reads,
        same_cluster,
        offline,
        backups,
        pending_refund,
        has_level_three: true,
        has_level_five: true,
    };
    fs::write(folder.join("answers.json"), serde_json::to_string_pretty(&answers).unwrap())
        .unwrap();

    remove_transient_files(&client.cluster.data_dir(1));
    for name in FILES {
        fs::rename(client.cluster.path(name), folder.join(name)).unwrap();
    }
}

fn outputs(client: &mut Client, lines: Vec<String>) -> Outputs {
    lines.into_iter().map(|line| (line.clone(), lasting(client.run(&line)))).collect()
}
