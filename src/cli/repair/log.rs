//! `repair log`: cuts a damaged last write from the Raft log of a stopped node.

use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_storage::StorageError;
use stampede_storage::log::LogRepair;

use crate::output::progress::Progress;
use crate::output::{self, Format, Record};

pub(super) const RISK: &str = "\
If the disk damaged this write after it was synced, it may hold entries or a vote that the node \
                               acknowledged.
Below feature level 2, start the repaired node only while `stampede status` shows all other voters \
                               up, in one term, at
one applied index. From level 2, the node itself waits until it is safe to vote.";
const REJOINS: &str = "At its next start, the node waits for its peers until it is safe to vote.";

#[derive(Debug, Args)]
pub(crate) struct LogArgs {
    /// Data directory of the stopped node (its `node.data_dir`)
    #[arg(long, value_name = "DIR")]
    data_dir: PathBuf,
    /// Cut the write, confirming with the cluster's name
    #[arg(long, value_name = "CLUSTER_NAME")]
    confirm: Option<String>,
}

pub(super) fn run(format: Format, args: &LogArgs) -> Result<(), Failure> {
    let progress = Progress::for_step("checking the log");
    let repair = LogRepair::examine(&args.data_dir).map_err(failure)?;
    progress.finish();

    let cluster = &repair.identity.cluster_name;
    if let Some(given) = args.confirm.as_ref().filter(|given| *given != cluster) {
        let message = format!(
            "the directory belongs to cluster {cluster:?}, not {given:?}: nothing was changed"
        );
        return Err(Failure::new(
            Code::RefusedForSafety,
            message,
            "check that --data-dir is the intended directory",
        ));
    }
    let lost = repair
        .lost
        .as_ref()
        .map_or_else(String::new, |lost| format!("The write was synced: {lost}.\n"));
    let risk = format!("{lost}{}", if repair.rejoins_safely() { REJOINS } else { RISK });
    let (outcome, advice) = match (&repair.damaged, &args.confirm) {
        (None, _) => (
            "intact",
            "The log needs no repair. Earlier repairs keep what they cut in repairs/.".to_owned(),
        ),
        (Some(_), None) => (
            "dry_run",
            format!("Nothing was changed. To cut the write, add --confirm {cluster:?}.\n{risk}"),
        ),
        (Some(_), Some(_)) => {
            repair.cut().map_err(failure)?;
            ("cut", format!("The write was cut.\n{risk}"))
        }
    };
    output::print_record(format, record(&repair, outcome));
    output::note_lines(&advice);
    Ok(())
}

fn record(repair: &LogRepair, outcome: &str) -> Record {
    let damaged = repair.damaged.as_ref();
    let kept = &repair.kept;
    vec![
        ("node", json!(repair.identity.node_id)),
        ("cluster", json!(repair.identity.cluster_name)),
        ("outcome", json!(outcome)),
        ("file", json!(damaged.map(|write| write.file.display().to_string()))),
        ("offset", json!(damaged.map(|write| write.offset))),
        ("bytes", json!(damaged.map(|write| write.bytes.len()))),
        ("copy", json!(damaged.map(|write| write.copy().display().to_string()))),
        ("kept_last_term", json!(kept.last.map(|last| last.term))),
        ("kept_last_index", json!(kept.last.map(|last| last.index))),
        ("kept_vote_term", json!(kept.vote.map(|vote| vote.term))),
        ("kept_vote_node", json!(kept.vote.map(|vote| vote.node_id))),
    ]
}

fn failure(error: StorageError) -> Failure {
    let (code, next) = match error {
        StorageError::Io { .. } => (
            Code::Failed,
            "check the disk and the directory's permissions, then run the command again",
        ),
        StorageError::Corrupt { .. } => (
            Code::RefusedForSafety,
            "nothing was changed: only a damaged last write can be cut, so use `stampede member \
             replace`",
        ),
        StorageError::Unusable(_) => {
            (Code::RefusedForSafety, "stop the node, and pass its `node.data_dir` as --data-dir")
        }
    };
    Failure::new(code, error.to_string(), next)
}
