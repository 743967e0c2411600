//! `repair indexes`: rebuilds the faulty indexes of a stopped node's ledger.

use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_storage::StorageError;
use stampede_storage::offline::IndexRepair;

use crate::output::progress::Progress;
use crate::output::{self, Format};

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
    output::note_lines(&advice);
    Ok(())
}

fn failure(error: StorageError) -> Failure {
    let (code, next) = match error {
        StorageError::Io { .. } => (
            Code::Failed,
            "check the disk and the directory's permissions, then run the command again",
        ),
        StorageError::Corrupt { .. } => (
            Code::RefusedForSafety,
            "nothing was changed: indexes can be rebuilt only in an otherwise intact ledger, so \
             use `stampede member replace`",
        ),
        StorageError::Unusable(_) => {
            (Code::RefusedForSafety, "stop the node, and pass its `node.data_dir` as --data-dir")
        }
    };
    Failure::new(code, error.to_string(), next)
}
