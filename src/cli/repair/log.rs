//! `repair log`: cuts a damaged last write from the Raft log of a stopped node.

use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::{Format, terminal};
use stampede_storage::StorageError;
use stampede_storage::log::LogRepair;

use super::{check_cluster, storage_failure};
use crate::output::progress::Progress;
use crate::output::{self, Record};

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
    check_cluster(cluster, args.confirm.as_deref())?;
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
    terminal::note_lines(&advice);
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
    let if_corrupt = "nothing was changed: only a damaged last write can be cut, so use \
                      `stampede member replace`";
    storage_failure(&error, if_corrupt)
}
