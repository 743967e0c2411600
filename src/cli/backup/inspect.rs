//! `backup list` and `backup verify`, which check a target without a node.

use std::path::PathBuf;

use clap::Args;
use serde_json::{Value, json};
use stampede_backup::catalog::{self, StoredFiles};
use stampede_backup::history::{self, Known};
use stampede_backup::manifest::Backup;
use stampede_backup::target::Target;
use stampede_backup::verify::{Fetched, Verified};
use stampede_backup::{archive, verified};
use stampede_base::exit::{Code, Failure, counted};
use stampede_client::{Global, note};
use stampede_config::serial_key;
use stampede_storage::offline::Replayed;

use super::{IdentityArg, Steps, TargetArg, WorkDirArg};
use crate::output::{self, Record};

const COLUMNS: [&str; 11] = [
    "id",
    "cluster_name",
    "taken_at_ms",
    "log_index",
    "archived_through",
    "archive_gap",
    "size_bytes",
    "encrypted",
    "verified",
    "state",
    "problem",
];

#[derive(Debug, Args)]
pub(crate) struct VerifyArgs {
    #[command(flatten)]
    at: TargetArg,
    /// Id of the backup, from `backup list` [default: the newest]
    id: Option<String>,
    /// Require that the backup is of the cluster with this id
    #[arg(long, value_name = "ID")]
    cluster_id: Option<String>,
    /// Require that these files hold all serial keys of the backup and its archive; may be repeated
    #[arg(long, value_name = "FILE")]
    key_file: Vec<PathBuf>,
    /// Verify the backup alone, without the archive and the other backups
    #[arg(long)]
    no_archive: bool,
    /// Replay from the first log entry, not from a backup that was verified before
    #[arg(long)]
    full_replay: bool,
    #[command(flatten)]
    identity: IdentityArg,
    #[command(flatten)]
    work: WorkDirArg,
}

pub(super) fn describe(backup: &Backup) -> Record {
    let manifest = &backup.manifest;
    vec![
        ("id", json!(backup.id)),
        ("cluster_id", json!(manifest.cluster_id)),
        ("cluster_name", json!(manifest.cluster_name)),
        ("node", json!(manifest.node_id)),
        ("taken_at_ms", json!(manifest.taken_at_ms)),
        ("log_index", json!(manifest.state.log_index)),
        ("digest", json!(manifest.state.digest)),
        ("audit_head", json!(manifest.state.audit_head)),
        ("key_check", json!(manifest.key_check)),
        ("later_key_checks", json!(manifest.later_key_checks)),
        ("files", json!(manifest.files.len())),
        ("size_bytes", json!(manifest.size_bytes())),
        ("encrypted", json!(backup.key_set().is_some())),
    ]
}

pub(super) async fn list(global: &Global, args: &TargetArg) -> Result<(), Failure> {
    let target = Target::open(&args.target)?.with_timeout(global.timeout);
    let entries = catalog::entries(&target, &catalog::owner(&target).await?).await?;
    let stored = StoredFiles::list(&target).await?;
    let segments = archive::segments(&target).await?;
    let verified = verified::ids(&target).await?;
    let end = segments.iter().map(|segment| segment.last_index).max().unwrap_or(0);
    let gaps_after =
        |backup: &Backup| archive::gaps(&segments, backup.manifest.state.log_index, end);
    let gaps = entries
        .iter()
        .find_map(|(_, backup)| backup.as_ref().ok())
        .map(gaps_after)
        .unwrap_or_default();
    let row = |(id, backup): catalog::Entry| -> Record {
        let manifest = backup.as_ref().ok().map(|backup| &backup.manifest);
        let problem = backup
            .as_ref()
            .map_or_else(|failure| Some(failure.clone()), |backup| stored.check(backup).err());
        let gap = backup.as_ref().ok().and_then(|backup| gaps_after(backup).into_iter().next());
        let values: [Value; 11] = [
            json!(id),
            json!(manifest.map(|manifest| &manifest.cluster_name)),
            json!(manifest.map(|manifest| manifest.taken_at_ms)),
            json!(manifest.map(|manifest| manifest.state.log_index)),
            json!(manifest.map(|manifest| archive::reach(&segments, manifest.state.log_index))),
            json!(gap.map(|gap| format!("{}-{}", gap.start(), gap.end()))),
            json!(manifest.map(|manifest| manifest.size_bytes())),
            json!(backup.as_ref().ok().map(|backup| backup.key_set().is_some())),
            json!(verified.contains(&id)),
            json!(if problem.is_none() { "complete" } else { "unusable" }),
            json!(problem.map(|failure| failure.message)),
        ];
        COLUMNS.into_iter().zip(values).collect()
    };
    output::print_records(global.output, &COLUMNS, entries.into_iter().map(row).collect());
    if let Some((first, more)) = gaps.split_first() {
        let more = if more.is_empty() {
            String::new()
        } else {
            format!(", and has {}", counted(more.len(), "later gap"))
        };
        note!(
            "warning: the audit archive lacks records {} to {}{more}; a running leader writes \
             them again",
            first.start(),
            first.end()
        );
    }
    Ok(())
}

pub(super) async fn verify(global: &Global, args: &VerifyArgs) -> Result<(), Failure> {
    let target = Target::open(&args.at.target)?.with_identities(args.identity.read()?);
    let backup = catalog::find(&target, args.id.as_deref()).await?;
    check_cluster(&backup, args.cluster_id.as_deref())?;
    check_keys(&args.key_file, &backup, backup.manifest.key_checks())?;
    let steps = Steps::default();
    let work_dir = args.work.path();
    let copy = Fetched::new(&target, &backup, &work_dir, &steps).await?;
    if !args.no_archive {
        let known = Known::read(&target, &backup.manifest.cluster_id).await?;
        let checked = history::check_target(&target, &known)
            .await
            .and_then(|()| known.check_trail(&target, &copy.ledger, &backup));
        checked.map_err(|failure| match failure.code {
            Code::RefusedForSafety => Failure { code: Code::VerificationFailed, ..failure },
            _ => failure,
        })?;
    }
    let mut passed = copy.verify(args.full_replay, true).await?;
    if !args.no_archive {
        let followed = archive::follow(&target, &backup, &mut passed.verifier, &steps).await?;
        passed.replayed = followed.unwrap_or(passed.replayed);
    }
    // Check the keys again, because the archive may contain key rotations from after the backup.
    check_keys(&args.key_file, &backup, passed.replayed.keys.iter().map(hex::encode))?;

    // The record comes last, because StampedeBackupUnverified takes it for a successful run.
    passed.record(&target, &backup, &steps).await;
    drop(steps);

    let Verified { replayed: Replayed { meta, totals, .. }, started_from, .. } = passed;
    let unpaid = totals.orders_awaiting_payment + totals.orders_cancelled + totals.orders_expired;
    let mut record = describe(&backup);
    record.extend([
        ("verified_through", json!(meta.applied.map(|applied| applied.index))),
        ("verified_audit_head", json!(meta.audit_head.to_string())),
        ("started_from", json!(started_from)),
        ("orders", json!(unpaid + totals.orders_issued + totals.orders_voided)),
    ]);
    output::print_record(global.output, record);
    Ok(())
}

pub(super) fn check_cluster(
    Backup { id, manifest }: &Backup,
    wanted: Option<&str>,
) -> Result<(), Failure> {
    let Some(wanted) = wanted.filter(|wanted| !wanted.eq_ignore_ascii_case(&manifest.cluster_id))
    else {
        return Ok(());
    };
    let message = format!(
        "backup {id} is foreign: it is of cluster {} ({}), not {wanted}",
        manifest.cluster_name, manifest.cluster_id
    );
    Err(Failure::new(Code::VerificationFailed, message, "check the target and --cluster-id"))
}

/// Checks that `files`, if there are any, hold the keys with the `needed` check values.
fn check_keys(
    files: &[PathBuf],
    backup: &Backup,
    needed: impl Iterator<Item = String>,
) -> Result<(), Failure> {
    let read = |path: &PathBuf| {
        serial_key::read_named("--key-file", path).map(|file| hex::encode(file.key.key_check()))
    };
    let held: Result<Vec<_>, _> = files.iter().map(read).collect();
    let held = held.map_err(|problem| Failure::new(Code::Usage, problem, "check --key-file"))?;
    let missing: Vec<_> = needed.filter(|check| !held.contains(check)).collect();
    if files.is_empty() || missing.is_empty() {
        return Ok(());
    }
    let message = format!(
        "--key-file does not hold the serial key {} of backup {}",
        missing.join(", "),
        backup.id
    );
    let next = "pass one --key-file for each key of the nodes, and keep a copy of all: no code \
                verifies without its key";
    Err(Failure::new(Code::VerificationFailed, message, next))
}
