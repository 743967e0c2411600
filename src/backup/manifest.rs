//! Backup manifest: a JSON description of one state of the ledger, and the list of its files.
//!
//! A backup's id ends with the hash of its manifest, so an altered manifest no longer fits its
//! name.

use std::time::{Duration, UNIX_EPOCH};

use serde::{Deserialize, Serialize};
use stampede_base::exit::{Code, Failure};
use stampede_domain::LedgerTime;
use stampede_proto::admin::BackupHeader;
use stampede_storage::codec::decode_meta;
use stampede_storage::{AuditHash, LedgerMeta};

use super::encryption::{Recipients, is_key_set};
use super::{damaged, hash_of, is_hash};
use crate::limits::BACKUP_MANIFEST_BYTES_MAX;

/// Version of the target's layout, of manifests and of audit segments. Raise it when an older
/// program could misread them. Readers ignore unknown keys, so an addition needs no new version.
pub(crate) const VERSION: u32 = 1;
/// Version of an encrypted manifest or segment, and of a target that has one.
pub(super) const ENCRYPTED_VERSION: u32 = 2;

/// Hexadecimal digits of the manifest's hash in an id.
const ID_HASH_DIGITS: usize = 16;
/// The last second that RFC 3339 can express.
const YEAR_9999_END: Duration = Duration::from_secs(253_402_300_799);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    pub version: u32,
    pub cluster_id: String,
    pub cluster_name: String,
    /// The node that the files come from.
    pub node_id: u64,
    pub program_version: String,
    /// When the backup was taken, by the clock of the node that the files come from.
    pub taken_at_ms: u64,
    pub data_format: u32,
    /// Identifies the ledger's original serial key without revealing it.
    pub key_check: String,
    /// The check value of the new key of each rotation, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub later_key_checks: Vec<String>,
    pub state: State,
    pub files: Vec<LedgerFile>,
}

/// The part of a manifest that can be recomputed from the files.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    pub log_index: u64,
    pub log_term: u64,
    pub ledger_time_ms: u64,
    pub digest: String,
    pub audit_head: String,
    /// The ids of the voters: one set normally, and two sets during a membership change.
    pub voter_sets: Vec<Vec<u64>>,
    pub members: Vec<Member>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub node_id: u64,
    pub peer_address: String,
    pub client_address: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LedgerFile {
    pub name: String,
    pub size_bytes: u64,
    pub blake3: String,
}

/// A manifest and the id under which it is stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Backup {
    pub id: String,
    pub manifest: Manifest,
}

impl State {
    #[must_use]
    pub fn of(meta: &LedgerMeta, ledger_time: LedgerTime) -> Self {
        let applied = meta.applied.unwrap_or_default();
        let membership =
            meta.membership.clone().and_then(|applied| applied.membership).unwrap_or_default();
        let members = membership.nodes.into_iter().map(|node| Member {
            node_id: node.node_id,
            peer_address: node.peer_address,
            client_address: node.client_address,
        });
        Self {
            log_index: applied.index,
            log_term: applied.term,
            ledger_time_ms: ledger_time.0,
            digest: meta.digest.to_string(),
            audit_head: meta.audit_head.to_string(),
            voter_sets: membership.voter_sets.into_iter().map(|set| set.node_ids).collect(),
            members: members.collect(),
        }
    }

    pub(super) fn audit_hash(&self) -> Option<AuditHash> {
        let mut hash = AuditHash::GENESIS;
        hex::decode_to_slice(&self.audit_head, &mut hash.0).ok().map(|()| hash)
    }
}

impl Manifest {
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        self.files.iter().fold(0, |sum, file| sum.saturating_add(file.size_bytes))
    }

    /// The check values of all serial keys, the original first.
    pub fn key_checks(&self) -> impl Iterator<Item = String> {
        std::iter::once(&self.key_check).chain(&self.later_key_checks).cloned()
    }

    /// Encodes the manifest. It lists the recipients, so that an operator can find the private key.
    fn encode(&self, recipients: &Recipients) -> Vec<u8> {
        #[derive(Serialize)]
        struct Stored<'a> {
            #[serde(flatten)]
            manifest: &'a Manifest,
            #[serde(skip_serializing_if = "Vec::is_empty")]
            recipients: Vec<String>,
        }
        let stored = Stored { manifest: self, recipients: recipients.texts() };
        serde_json::to_vec_pretty(&stored).expect("a manifest has only strings and integers")
    }
}

pub(super) fn version_for(recipients: &Recipients) -> u32 {
    if recipients.is_empty() { VERSION } else { ENCRYPTED_VERSION }
}

impl Backup {
    /// Identifies the recipients of an encrypted backup. It is the middle part of the id.
    pub fn key_set(&self) -> Option<&str> {
        self.id
            .split('-')
            .nth(1)
            .filter(|part| self.manifest.version == ENCRYPTED_VERSION && is_key_set(part))
    }

    /// Returns the backup of a pinned state, and its manifest as it is stored.
    pub(super) fn from_header(
        header: BackupHeader,
        recipients: &Recipients,
    ) -> Result<(Self, Vec<u8>), Failure> {
        let meta = decode_meta(&header.ledger_meta).map_err(|error| {
            Failure::new(
                Code::Failed,
                format!("cannot read the node's header: {error}"),
                "use the node's version of stampede",
            )
        })?;
        let files = header.files.into_iter().map(|file| LedgerFile {
            name: file.name,
            size_bytes: file.size_bytes,
            blake3: hex::encode(file.blake3),
        });
        let manifest = Manifest {
            version: version_for(recipients),
            cluster_id: header.cluster_id,
            cluster_name: header.cluster_name,
            node_id: header.node_id,
            program_version: header.program_version,
            taken_at_ms: header.taken_at_ms,
            data_format: header.data_format,
            key_check: hex::encode(header.key_check),
            later_key_checks: header.later_key_checks.iter().map(hex::encode).collect(),
            state: State::of(&meta, LedgerTime(header.ledger_time_ms)),
            files: files.collect(),
        };
        let taken_at = UNIX_EPOCH + Duration::from_millis(manifest.taken_at_ms).min(YEAR_9999_END);
        let time = humantime::format_rfc3339_seconds(taken_at).to_string().replace(['-', ':'], "");
        let bytes = manifest.encode(recipients);
        let key_set = recipients.key_set().map(|key_set| key_set + "-");
        let id =
            format!("{time}-{}{}", key_set.unwrap_or_default(), &hash_of(&bytes)[..ID_HASH_DIGITS]);
        Ok((Self { id, manifest }, bytes))
    }

    pub(super) fn decode(id: &str, bytes: &[u8]) -> Result<Self, Failure> {
        let what = format!("the manifest of backup {id}");
        check_size(&what, bytes)?;
        if id.rsplit('-').next() != Some(&hash_of(bytes)[..ID_HASH_DIGITS]) {
            return Err(damaged(format!(
                "{what} is truncated or altered: its hash differs from the one in the id"
            )));
        }
        let manifest: Manifest = decode_versioned(&what, bytes)?;
        // The manifest's text is printed in messages and tables, so it must be safe in a terminal.
        if has_control_character(&serde_json::json!(manifest)) {
            return Err(damaged(format!("{what} has a control character in its text")));
        }
        if let Some(file) = manifest.files.iter().find(|file| !is_hash(&file.blake3)) {
            return Err(damaged(format!("{what} has an invalid hash for {}", file.name)));
        }
        let backup = Self { id: id.to_owned(), manifest };
        if backup.manifest.version == ENCRYPTED_VERSION && backup.key_set().is_none() {
            return Err(damaged(format!("{what} is encrypted, but its id has no key set")));
        }
        Ok(backup)
    }
}

pub(super) fn has_control_character(value: &serde_json::Value) -> bool {
    match value {
        serde_json::Value::String(text) => text.contains(char::is_control),
        serde_json::Value::Array(items) => items.iter().any(has_control_character),
        serde_json::Value::Object(fields) => fields.values().any(has_control_character),
        _ => false,
    }
}

/// Reads the version first, because the rest of a newer document may have another shape.
pub(super) fn decode_versioned<T: for<'a> Deserialize<'a>>(
    what: &str,
    bytes: &[u8],
) -> Result<T, Failure> {
    #[derive(Deserialize)]
    struct Versioned {
        version: u32,
    }
    check_size(what, bytes)?;
    let unreadable = |error| damaged(format!("{what} is unreadable: {error}"));
    check_version(what, serde_json::from_slice::<Versioned>(bytes).map_err(unreadable)?.version)?;
    serde_json::from_slice(bytes).map_err(unreadable)
}

fn check_size(what: &str, bytes: &[u8]) -> Result<(), Failure> {
    if bytes.len() as u64 > BACKUP_MANIFEST_BYTES_MAX {
        return Err(damaged(format!("{what} has more than {BACKUP_MANIFEST_BYTES_MAX} bytes")));
    }
    Ok(())
}

pub(super) fn check_version(what: &str, version: u32) -> Result<(), Failure> {
    if [VERSION, ENCRYPTED_VERSION].contains(&version) {
        return Ok(());
    }
    let message = format!(
        "{what} has version {version}, but this program reads only versions {VERSION} and \
         {ENCRYPTED_VERSION}"
    );
    Err(Failure::new(Code::Failed, message, "use the version of stampede that wrote it"))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use stampede_testkit::fuzz;

    use super::*;
    use crate::catalog::read_manifests;
    use crate::location::Location;
    use crate::target::{BACKUPS, Target};

    fn sample() -> Value {
        let member = json!({"node_id": 1, "peer_address": "a:1", "client_address": "a:2"});
        json!({
            "version": 1, "cluster_id": "c", "cluster_name": "main", "node_id": 1, "program_version": "0.1.0", "taken_at_ms": 5,
            "data_format": 1, "key_check": "07", "later_key_checks": ["08"],
            "state": {
                "log_index": 9, "log_term": 2, "ledger_time_ms": 4, "digest": "d", "audit_head": "e", "voter_sets": [[1]],
                "members": [member],
            },
            "files": [{"name": "000017.sst", "size_bytes": 8_068, "blake3": hash_of(b"")}],
        })
    }

    /// Decodes a manifest under an id derived from its hash, so that the hash check passes.
    fn decode(bytes: &[u8]) -> Result<Backup, Failure> {
        Backup::decode(&format!("20261005T031451Z-{}", &hash_of(bytes)[..ID_HASH_DIGITS]), bytes)
    }

    #[tokio::test]
    async fn huge_manifest_is_refused_without_reading_all_of_it() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join(BACKUPS)).unwrap();
        std::fs::File::create(folder.path().join(BACKUPS).join("huge.json"))
            .unwrap()
            .set_len(1 << 40)
            .unwrap();
        let target = Target::open(&Location::Folder(folder.path().to_owned())).unwrap();
        let (_, refused) = read_manifests(&target, BACKUPS).await.unwrap().remove(0);
        assert_eq!(
            refused.unwrap_err().message,
            "the manifest of backup huge has more than 16777216 bytes"
        );
    }

    #[test]
    fn deeply_nested_manifest_is_refused() {
        let nested =
            sample().to_string().replace("[[1]]", &("[".repeat(100_000) + &"]".repeat(100_000)));
        assert!(decode(nested.as_bytes()).unwrap_err().message.contains("is unreadable"));
    }

    #[test]
    fn control_character_never_reaches_a_terminal() {
        for field in ["/files/0/name", "/cluster_name", "/state/members/0/peer_address"] {
            for text in ["000\u{7f}017.sst", "\u{1b}[2J"] {
                let mut manifest = sample();
                *manifest.pointer_mut(field).unwrap() = json!(text);
                let why = decode(manifest.to_string().as_bytes()).unwrap_err().message;
                assert!(why.ends_with("has a control character in its text"), "{why:?}");
            }
        }
    }

    #[test]
    fn fuzz_manifests() {
        fuzz::run(&[sample().to_string().into_bytes()], |input| {
            assert!(Backup::decode("20261005T031451Z-0123456789abcdef", input).is_err());
            match decode(input) {
                Ok(backup) => {
                    let manifest = &backup.manifest;
                    for file in &manifest.files {
                        assert!(file.size_bytes <= manifest.size_bytes());
                        assert_eq!(
                            backup.file_key(file).split(['/', '.']).count(),
                            2,
                            "a key stays in its folder"
                        );
                    }
                    assert_eq!(
                        &decode(&manifest.encode(&Recipients::default())).unwrap().manifest,
                        manifest
                    );
                }
                Err(failure) => fuzz::assert_discreet(&failure.message, &[]),
            }
        });
    }
}
