//! Files that a node contributes to a debug bundle.
//!
//! They contain no ledger records, snapshots or Raft log entries: diagnosing a node needs its
//! state, not its customers' purchases.

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};
use stampede_base::build_info;
use stampede_consensus::NodeStatus;
use stampede_storage::LogPosition;
use stampede_storage::limits::DEBUG_FILE_BYTES_MAX;

use super::{NodeInternals, process};
use crate::limits::{DEBUG_DIGESTS_MAX, DEBUG_NAMES_MAX};

pub(super) type File = (String, Vec<u8>);

/// Collects all files, unredacted. Blocks.
pub(super) fn all(internals: &NodeInternals, metrics_apart: Duration) -> Vec<File> {
    let mut files = vec![page(internals, "metrics-1.txt")];
    files.push(json_file("build.json", &build_facts()));
    files.push(json_file("status.json", &status(internals)));
    files.push(text_file("config.toml", stampede_config::effective(&internals.loaded, true)));
    files.push(text_file("digests.txt", digests(internals)));
    for (store, report) in
        [("log", internals.log_store.report()), ("ledger", internals.node.ledger().report())]
    {
        files.push((format!("rocksdb/{store}.LOG"), report.own_log));
        files.push(text_file(&format!("rocksdb/{store}.stats.txt"), report.statistics));
    }
    files.push(text_file("data-dir.txt", listing(internals.data.path())));
    files.extend(process::files());
    if !metrics_apart.is_zero() {
        std::thread::sleep(metrics_apart);
        files.push(page(internals, "metrics-2.txt"));
    }
    // The log comes last, so that it includes lines logged during the collection.
    files.push(text_file("log.txt", internals.log.recent().text()));
    files
}

fn json_file(name: &str, value: &Value) -> File {
    text_file(name, format!("{value:#}\n"))
}

fn text_file(name: &str, text: String) -> File {
    let mut bytes = text.into_bytes();
    // If the text is too long, drop its beginning. Files that are read from disk are cut the same
    // way.
    let too_many = bytes.len().saturating_sub(DEBUG_FILE_BYTES_MAX);
    bytes.drain(..too_many);
    (name.to_owned(), bytes)
}

fn page(internals: &NodeInternals, name: &str) -> File {
    text_file(name, internals.metrics.render().unwrap_or_else(|error| format!("{error}\n")))
}

fn build_facts() -> Value {
    json!({
        "version": env!("CARGO_PKG_VERSION"),
        "revision": build_info::revision(),
        "profile": if cfg!(debug_assertions) { "dev" } else { "release" },
        "features": build_info::features(),
    })
}

fn status(internals: &NodeInternals) -> Value {
    let status = internals.metrics.observed.status();
    let identity = internals.data.identity();
    let log = internals.log.state();
    let checks = internals.metrics.readiness();
    json!({
        "cluster_id": identity.cluster_id,
        "cluster_name": identity.cluster_name,
        "format_version": identity.format_version,
        "node_id": status.node_id,
        "raft": raft(&status),
        "members": status.members.iter().map(|member| json!({
            "node_id": member.node_id,
            "client_address": member.client_address,
            "peer_address": member.peer_address,
            "voter": member.voter,
            "heard": member.heard,
            "matched_index": member.matched,
            "clock_ahead_ms": member.clock_ahead_ms,
        })).collect::<Vec<_>>(),
        "readiness": checks.iter().map(|check| (check.name.to_owned(), match check.is_ok {
            true => json!("ok"),
            false => json!(check.detail),
        })).collect::<serde_json::Map<_, _>>(),
        "log": {
            "filter": log.filter.to_string(),
            "configured_filter": log.configured.to_string(),
            "left_seconds": log.left.map(|left| left.as_secs()),
        },
    })
}

fn raft(status: &NodeStatus) -> Value {
    let position = |position: Option<LogPosition>| {
        position.map(|at| json!({ "term": at.term, "index": at.index }))
    };
    json!({
        "role": format!("{:?}", status.role).to_lowercase(),
        "term": status.term,
        "voted_for": status.voted_for,
        "leader": status.leader,
        "hears_leader": status.hears_leader,
        "last_log_index": status.last_log_index,
        "committed": position(status.committed),
        "applied": position(status.applied),
        "snapshot": position(status.snapshot),
        "purged": position(status.purged),
        "digest_at_applied": status.digest.to_string(),
        "joint": status.joint,
        "initialized": status.initialized,
        "removed": status.removed,
        "draining": status.draining,
        "fatal": status.fatal,
    })
}

/// Log index and digest, a line each, oldest first.
fn digests(internals: &NodeInternals) -> String {
    let digests = internals.node.recent_digests(0);
    let newest = &digests[digests.len().saturating_sub(DEBUG_DIGESTS_MAX)..];
    newest.iter().map(|(index, digest)| format!("{index} {digest}\n")).collect()
}

/// Lists the size and name of the files under `root`, sorted by name. If there are more than
/// [`DEBUG_NAMES_MAX`], the last line says that some are left out.
fn listing(root: &Path) -> String {
    let mut files = Vec::new();
    let mut folders = vec![root.to_owned()];
    while let Some(folder) = folders.pop() {
        // Skip entries that were deleted in the meantime.
        for entry in std::fs::read_dir(&folder).into_iter().flatten().flatten() {
            match entry.metadata() {
                Ok(metadata) if metadata.is_dir() => folders.push(entry.path()),
                Ok(metadata) => {
                    let path = entry.path();
                    let name = path.strip_prefix(root).unwrap_or(&path).display().to_string();
                    files.push((name, metadata.len()));
                }
                Err(_) => {}
            }
        }
        if files.len() > DEBUG_NAMES_MAX {
            break;
        }
    }
    let has_more = files.len() > DEBUG_NAMES_MAX;
    files.truncate(DEBUG_NAMES_MAX);
    files.sort_unstable();
    let mut text: String =
        files.iter().map(|(name, size)| format!("{size:>14} {name}\n")).collect();
    if has_more {
        text.push_str("and more\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listing_is_sorted_by_name() {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir(root.path().join("a")).unwrap();
        std::fs::write(root.path().join("a/large"), "123").unwrap();
        std::fs::write(root.path().join("small"), "1").unwrap();
        assert_eq!(listing(root.path()), "             3 a/large\n             1 small\n");
    }

    #[test]
    fn listing_says_when_files_are_left_out() {
        let root = tempfile::tempdir().unwrap();
        for number in 0..DEBUG_NAMES_MAX {
            std::fs::write(root.path().join(number.to_string()), "").unwrap();
        }
        assert_eq!(listing(root.path()).lines().count(), DEBUG_NAMES_MAX);

        std::fs::write(root.path().join("extra"), "").unwrap();
        let text = listing(root.path());
        assert_eq!(text.lines().count(), DEBUG_NAMES_MAX + 1);
        assert!(text.ends_with("\nand more\n"));
    }
}
