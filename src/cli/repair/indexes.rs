//! `repair indexes`: rebuilds the faulty indexes of a stopped node's ledger.

use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::{Format, terminal};
use stampede_storage::StorageError;
use stampede_storage::offline::IndexRepair;

use super::{check_cluster, storage_failure};
use crate::output;
use crate::output::progress::Progress;

const REBUILT: &str = "\
The indexes match the records. Start the node, and run `stampede check invariants` on it.
If that fails, a faulty index has already changed a decision: use `stampede member replace`.";

#[derive(Debug, Args)]
pub(crate) struct IndexesArgs {
    /// Data directory of the stopped node (its `node.data_dir`)
    #[arg(long, value_name = "DIR")]
    data_dir: PathBuf,
    /// Rebuild the indexes, confirming with the cluster's name
    #[arg(long, value_name = "CLUSTER_NAME")]
    confirm: Option<String>,
}

pub(super) fn run(format: Format, args: &IndexesArgs) -> Result<(), Failure> {
    let progress = Progress::for_step("checking the indexes");
    let repair = IndexRepair::examine(&args.data_dir).map_err(failure)?;
    progress.finish();

    let cluster = &repair.identity.cluster_name;
    check_cluster(cluster, args.confirm.as_deref())?;
    let (outcome, advice) = match (repair.is_needed(), &args.confirm) {
        (false, _) => ("intact", "The indexes need no repair.".to_owned()),
        (true, None) => (
            "dry_run",
            format!("Nothing was changed. To repair the indexes, add --confirm {cluster:?}."),
        ),
        (true, Some(_)) => {
            let progress = Progress::for_step("rebuilding the indexes");
            repair.rebuild().map_err(failure)?;
            progress.finish();
            ("rebuilt", REBUILT.to_owned())
        }
    };
    let record = vec![
        ("node", json!(repair.identity.node_id)),
        ("cluster", json!(cluster)),
        ("outcome", json!(outcome)),
        ("faults", repair.faults.iter().map(|fault| json!(fault.to_string())).collect()),
        ("faulty_snapshots", json!(repair.faulty_snapshots)),
    ];
    output::print_record(format, record);
    terminal::note_lines(&advice);
    Ok(())
}

fn failure(error: StorageError) -> Failure {
    let if_corrupt = "nothing was changed: indexes can be rebuilt only in an otherwise intact \
                      ledger, so use `stampede member replace`";
    storage_failure(&error, if_corrupt)
}
