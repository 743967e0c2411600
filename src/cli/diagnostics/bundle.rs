//! `debug bundle`: collects diagnostics from all reachable nodes into one archive that can be
//! shared.
//!
//! Each node redacts its own files. This command adds a manifest of the nodes that it queried and
//! those that did not respond.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use clap::{Args, Subcommand};
use flate2::Compression;
use flate2::write::GzEncoder;
use futures_util::future::join_all;
use serde_json::{Value, json};
use stampede_api::limits::DEBUG_METRICS_INTERVAL_MAX;
use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::{self, Call};
use stampede_client::values::parse_duration;
use stampede_client::{Global, note};
use stampede_proto::admin::CollectDebugFilesRequest;
use stampede_proto::admin::support_service_client::SupportServiceClient as Client;
use tokio::time::timeout;

use crate::limits::DEBUG_NODE_BYTES_MAX;
use crate::output;

#[derive(Debug, Subcommand)]
pub(crate) enum DebugCommand {
    /// Collect status, metrics, configuration, logs, RocksDB reports and process statistics from
    /// each node in --admin
    Bundle(BundleArgs),
}

#[derive(Debug, Args)]
pub(crate) struct BundleArgs {
    /// Path of the gzipped tar file to create; defaults to a name made of the cluster name and the
    /// time
    #[arg(long, value_name = "PATH")]
    file: Option<PathBuf>,
    /// Keep addresses and paths instead of replacing them with their configuration keys; secrets
    /// are never included
    #[arg(long)]
    unredacted: bool,
    /// Interval between the two metrics samples from which rates can be computed; at most 5s
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = parse_metrics_interval)]
    metrics_apart: Duration,
}

/// File contents by name.
type Files = BTreeMap<String, Vec<u8>>;

pub(crate) async fn run(global: &Global, command: &DebugCommand) -> Result<(), Failure> {
    let DebugCommand::Bundle(args) = command;
    let collected =
        join_all(global.admin.iter().map(|address| collect(global, args, address))).await;
    let mut nodes = Vec::new();
    let mut silent = Vec::new();
    for (address, files) in global.admin.iter().zip(collected) {
        match files {
            Ok(files) => nodes.push((address.clone(), files)),
            Err(failure) => {
                note!("{address}: {}", failure.message);
                silent.push((address.clone(), failure));
            }
        }
    }
    if nodes.is_empty() {
        connection::fail_if_denied(silent.iter().map(|(_, failure)| failure))?;
        return Err(Failure::new(
            Code::Unreachable,
            "no node responded",
            "check that the nodes are running, or specify others with --admin",
        ));
    }
    let bundle = Bundle::new(global, args, nodes, &silent);
    let path =
        args.file.clone().unwrap_or_else(|| PathBuf::from(format!("{}.tar.gz", bundle.name)));
    let bytes = bundle.write(&path).map_err(|error| cannot_write(&path, &error))?;
    let not_asked: Vec<&u64> = bundle.members.difference(&bundle.included).collect();
    if !not_asked.is_empty() {
        note!(
            "members missing from the bundle: {not_asked:?}; pass the admin addresses of all \
             members to --admin"
        );
    }
    output::print_record(
        global.output,
        vec![
            ("file", json!(path.display().to_string())),
            ("bytes", json!(bytes)),
            ("nodes", json!(bundle.included)),
            ("silent", json!(silent.len())),
            ("redacted", json!(!args.unredacted)),
        ],
    );
    Ok(())
}

/// Fetches the files of one node.
async fn collect(global: &Global, args: &BundleArgs, address: &str) -> Result<Files, Failure> {
    let servers = global.admin_at(address);
    let apart = i64::try_from(args.metrics_apart.as_millis()).unwrap_or(i64::MAX);
    let request = CollectDebugFilesRequest { unredacted: args.unredacted, metrics_apart_ms: apart };
    let call = Call::read("collecting diagnostics");
    let mut parts = servers.send(&call, Client::collect_debug_files, &request).await?;
    let broken_off = |cause: String| {
        Failure::new(
            Code::TimedOut,
            format!("collecting diagnostics: {cause}"),
            "run the command again",
        )
    };
    let mut files = Files::new();
    let mut bytes = 0;
    loop {
        let part = timeout(global.timeout, parts.message()).await;
        let part = part.map_err(|_| {
            broken_off(format!(
                "no data received for {}",
                humantime::format_duration(global.timeout)
            ))
        })?;
        let Some(part) = part.map_err(|status| broken_off(status.message().to_owned()))? else {
            return Ok(files);
        };
        bytes += part.content.len();
        if bytes > DEBUG_NODE_BYTES_MAX || !is_safe_name(&part.name) {
            return Err(broken_off(format!(
                "{address} sent too much data or an invalid file name"
            )));
        }
        files.entry(part.name).or_default().extend(part.content);
    }
}

/// Whether a file of this name stays inside the bundle's folder when it is unpacked.
fn is_safe_name(name: &str) -> bool {
    let is_good = |part: &str| {
        !part.is_empty()
            && !part.starts_with('.')
            && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
    };
    name.split('/').all(is_good)
}

struct Bundle {
    /// Name of the folder that the archive unpacks to.
    name: String,
    /// Unix seconds.
    made_at: u64,
    /// Files by their path in that folder.
    files: Files,
    /// Ids of the nodes in the bundle.
    included: BTreeSet<u64>,
    /// Ids of all members that those nodes know of.
    members: BTreeSet<u64>,
}

impl Bundle {
    fn new(
        global: &Global,
        args: &BundleArgs,
        nodes: Vec<(String, Files)>,
        silent: &[(String, Failure)],
    ) -> Self {
        let made_at = clock::unix_ms() / 1_000;
        let mut bundle = Self {
            name: String::new(),
            made_at,
            files: Files::new(),
            included: BTreeSet::new(),
            members: BTreeSet::new(),
        };
        let mut cluster = String::new();
        for (_, files) in nodes {
            let status: Value = files
                .get("status.json")
                .and_then(|text| serde_json::from_slice(text).ok())
                .unwrap_or_default();
            let id = status["node_id"].as_u64().unwrap_or(0);
            bundle.members.extend(
                status["members"]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .filter_map(|m| m["node_id"].as_u64()),
            );
            if let Some(name) = status["cluster_name"]
                .as_str()
                .filter(|name| !name.is_empty() && is_safe_name(name))
            {
                cluster = format!("-{name}");
            }
            // A node that was listed twice is included once.
            if bundle.included.insert(id) {
                bundle.files.extend(
                    files.into_iter().map(|(name, content)| (format!("node-{id}/{name}"), content)),
                );
            }
        }
        let time = humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_secs(made_at))
            .to_string();
        bundle.name = format!("stampede-debug{cluster}-{}", time.replace([':', '-'], ""));
        let manifest = bundle.manifest(global, args, silent, &time);
        bundle.files.insert("MANIFEST.json".to_owned(), format!("{manifest:#}\n").into_bytes());
        bundle
    }

    fn manifest(
        &self,
        global: &Global,
        args: &BundleArgs,
        silent: &[(String, Failure)],
        time: &str,
    ) -> Value {
        // Identify nodes by their position in --admin, because addresses are redacted.
        let place = |address: &String| {
            global.admin.iter().position(|known| known == address).map_or(0, |at| at + 1)
        };
        let errors = silent.iter().map(|(address, failure)| {
            let place = place(address);
            let message = &failure.message;
            let shown = if args.unredacted {
                message.clone()
            } else {
                message.replace(address, &format!("<admin-{place}>"))
            };
            json!({ "admin": place, "error": shown })
        });
        let files = self.files.iter().map(|(name, content)| {
            (name.clone(), json!({ "bytes": content.len(), "blake3": blake3::hash(content).to_hex().as_str() }))
        });
        json!({
            "made_at": time,
            "made_by": env!("CARGO_PKG_VERSION"),
            "redacted": !args.unredacted,
            "nodes": self.included,
            "members": self.members,
            "silent": errors.collect::<Vec<_>>(),
            "files": files.collect::<serde_json::Map<_, _>>(),
        })
    }

    /// Writes a new file that only its owner can read, and returns its size in bytes.
    fn write(&self, path: &Path) -> io::Result<usize> {
        let mut tar = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::default()));
        for (name, content) in &self.files {
            let mut header = tar::Header::new_gnu();
            header.set_size(content.len() as u64);
            header.set_mode(0o600);
            header.set_mtime(self.made_at);
            tar.append_data(&mut header, format!("{}/{name}", self.name), content.as_slice())?;
        }
        let bytes = tar.into_inner()?.finish()?;
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
        file.write_all(&bytes)?;
        file.sync_all()?;
        Ok(bytes.len())
    }
}

fn cannot_write(path: &Path, error: &io::Error) -> Failure {
    let next = "specify another file with --file";
    Failure::new(Code::Failed, format!("cannot write {}: {error}", path.display()), next)
}

fn parse_metrics_interval(text: &str) -> Result<Duration, String> {
    let given = parse_duration(text)?;
    if given <= DEBUG_METRICS_INTERVAL_MAX {
        return Ok(given);
    }
    Err(format!("must be 0s to {}", humantime::format_duration(DEBUG_METRICS_INTERVAL_MAX)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_names_that_escape_the_folder() {
        for good in ["status.json", "rocksdb/log.LOG", "machine/pressure-cpu.txt"] {
            assert!(is_safe_name(good), "{good}");
        }
        for bad in ["", "/etc/passwd", "../x", "a/../b", "a//b", "a/", ".profile", "a b", "a\\b"] {
            assert!(!is_safe_name(bad), "{bad}");
        }
    }
}
