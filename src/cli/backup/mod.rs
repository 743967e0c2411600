//! The `backup` commands, and `recover`, which restores from data directories.

mod compare;
mod cost;
mod create;
mod inspect;
mod leases;
mod loss;
pub(super) mod recover;
mod restore;
mod statements;

use std::cell::RefCell;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand};
use serde_json::json;
use stampede_backup::encryption::{self, Identities};
use stampede_backup::location::Location;
use stampede_backup::prune::{self, Mode, Retention};
use stampede_backup::target::Target;
use stampede_backup::{Amount, Observer};
use stampede_base::exit::{Code, Failure};
use stampede_client::values::parse_duration;
use stampede_client::{Global, note, terminal};
use stampede_input as input;
use stampede_input::typed;
use stampede_storage::offline::ScratchDir;

use super::output;
use crate::help::examples;
use crate::output::progress::Progress;

#[derive(Debug, Subcommand)]
pub(super) enum BackupCommand {
    /// Back up the ledger of a running node; only files that the target lacks are sent
    ///
    /// The backup contains every write that was acknowledged before the command started. It does
    /// not contain the serial key or the gateway secrets: keep those elsewhere. If the command is
    /// interrupted, run it again. --timeout limits only the search for a node.
    #[command(after_help = examples!(
        "stampede backup create /var/backups/stampede",
        "stampede backup create s3://backups/stampede --max-rate 50MB",
    ))]
    Create(create::CreateArgs),
    /// List the backups in a target, oldest first
    ///
    /// Reads no ledger file, and needs no identity. --timeout limits each wait for the target.
    List(TargetArg),
    /// Fetch a backup, check its hashes, and replay its history and the archived records after it
    ///
    /// Needs no running node, and exits with 12 if anything is missing, truncated, altered, or from
    /// another cluster or history. If the backup passes and the target is writable, the command
    /// writes a verification record there. Later replays and restores then start from this backup.
    Verify(inspect::VerifyArgs),
    /// Remove old backups, and the files and archived records that no remaining backup needs
    ///
    /// Before it removes a backup, it verifies the newest ones until one passes, and keeps that one
    /// too. The files of a backup in progress are kept. The target may be full.
    #[command(after_help = examples!("stampede backup prune /var/backups/stampede --keep-last 7 --keep-within 30d"))]
    Prune(PruneArgs),
    /// Make the first data directory of a new cluster from a backup and the archived records
    ///
    /// Run it for one node, with that node's configuration. Then start all members, and run
    /// `stampede init` on that node. Writes after the recovery point are lost, so every series is
    /// retired unless it has a serial lease or a floor. The output shows a retired series as
    /// `sealed`. The command writes a restore record to the target, which halts the old
    /// cluster: to practise, add --rehearsal. The command refuses while an old node responds or
    /// writes to the target. It shows the cost first, and asks at a terminal. A script needs --yes,
    /// and --hold or --no-hold. If it is interrupted, run it again.
    #[command(after_help = examples!("stampede backup restore /var/backups/stampede --config node.toml"))]
    Restore(Box<restore::RestoreArgs>),
    /// End the serial leases in a target that is gone, or was replaced by a copy
    ///
    /// That target then has ceilings that the cluster no longer obeys. It is safe again once a new
    /// lease has started in it, or a node has logged lease_withdrawn. Until then, restore from it
    /// only with --distrust-leases, or codes are sold twice. A target that still works needs no
    /// command: the leader moves its lease when backup.target or backup.serial_leases changes.
    #[command(after_help = examples!("stampede backup abandon-leases s3://backups/stampede"))]
    AbandonLeases(leases::AbandonArgs),
    /// Create a key pair for encrypted backups: write the private key, and print the public key
    ///
    /// The public key goes into backup.recipients or --recipient, and the file into --identity.
    /// Keep copies of the file away from the nodes and the target: nothing can be restored without
    /// it.
    #[command(after_help = examples!("stampede backup keygen backup-identity.txt"))]
    Keygen(KeygenArgs),
}

#[derive(Debug, Args)]
pub(super) struct KeygenArgs {
    /// New file for the private key, in the format of `age-keygen`
    file: PathBuf,
    /// Make a key that resists quantum computers; its public key has about 2,000 characters
    #[arg(long)]
    post_quantum: bool,
}

#[derive(Debug, Args)]
struct IdentityArg {
    /// File with a private key for an encrypted target; may be repeated
    #[arg(long, value_name = "FILE")]
    identity: Vec<PathBuf>,
}

impl IdentityArg {
    fn read(&self) -> Result<Identities, Failure> {
        Identities::read(&self.identity)
    }
}

#[derive(Debug, Args)]
pub(super) struct TargetArg {
    /// A folder, or s3://bucket/prefix with the credentials and endpoint in the AWS_* variables
    target: Location,
}

#[derive(Debug, Args)]
struct WorkDirArg {
    /// Folder with room for 3 times one backup [default: the system's temporary folder, or
    /// /var/tmp if that is not on a disk]
    #[arg(long, value_name = "FOLDER")]
    work_dir: Option<PathBuf>,
}

impl WorkDirArg {
    fn path(&self) -> PathBuf {
        self.work_dir.clone().or_else(ScratchDir::default_parent).unwrap_or_else(std::env::temp_dir)
    }
}

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("keep").required(true).multiple(true))]
pub(super) struct PruneArgs {
    #[command(flatten)]
    at: TargetArg,
    /// Keep this many of the newest backups
    #[arg(long, value_name = "COUNT", group = "keep", value_parser = parse_keep_last)]
    keep_last: Option<u16>,
    /// Keep every backup that is at most this old, such as 30d
    #[arg(long, value_name = "DURATION", group = "keep", value_parser = parse_keep_within)]
    keep_within: Option<Duration>,
    /// Show what would be removed, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation at a terminal
    #[arg(long)]
    yes: bool,
    /// Verify from the first log entry, not from a backup that was verified before
    #[arg(long)]
    full_replay: bool,
    #[command(flatten)]
    identity: IdentityArg,
    #[command(flatten)]
    work: WorkDirArg,
}

fn parse_keep_last(text: &str) -> Result<u16, &'static str> {
    Some(typed::count(text)?).filter(|count| *count > 0).ok_or("must be at least 1")
}

/// Parses `--keep-within`, and refuses the ambiguous unit `m`. If `6m` meant months but was read as
/// minutes, half a year of backups would be removed.
fn parse_keep_within(text: &str) -> Result<Duration, String> {
    match input::unquote(text)
        .strip_suffix('m')
        .and_then(|number| number.trim().parse::<u64>().ok())
    {
        Some(number) => {
            Err(format!("may be minutes or months: write {number}min or {number}months"))
        }
        None => parse_duration(text),
    }
}

pub(super) async fn run(global: &Global, command: BackupCommand) -> Result<(), Failure> {
    match command {
        BackupCommand::Create(args) => create::run(global, &args).await,
        BackupCommand::List(args) => inspect::list(global, &args).await,
        BackupCommand::Verify(args) => inspect::verify(global, &args).await,
        BackupCommand::Prune(args) => prune(global, &args).await,
        BackupCommand::AbandonLeases(args) => leases::abandon(global, args).await,
        BackupCommand::Restore(args) => restore::run(global, &args).await,
        BackupCommand::Keygen(args) => {
            let recipient = encryption::generate(&args.file, args.post_quantum)?;
            let identity = args.file.display().to_string();
            output::print_record(
                global.output,
                vec![("recipient", json!(recipient)), ("identity", json!(identity))],
            );
            Ok(())
        }
    }
}

async fn prune(global: &Global, args: &PruneArgs) -> Result<(), Failure> {
    let target = Target::open(&args.at.target)?.with_identities(args.identity.read()?);
    if !args.yes && !args.dry_run {
        confirm(&format!(
            "This removes the older backups in {target} for good; --dry-run lists them."
        ))?;
    }
    let retention =
        Retention { last: args.keep_last.map_or(0, usize::from), within: args.keep_within };
    let mode = Mode {
        is_dry_run: args.dry_run,
        is_full_replay: args.full_replay,
        work_dir: &args.work.path(),
    };
    let pruned = prune::prune(&target, retention, mode, &Steps::default()).await?;
    output::print_record(
        global.output,
        vec![
            ("dry_run", json!(args.dry_run)),
            ("removed", json!(pruned.removed)),
            ("kept", json!(pruned.kept)),
            ("in_progress", json!(pruned.in_progress)),
            ("verified", json!(pruned.verified)),
            ("files_removed", json!(pruned.files_removed)),
            ("segments_removed", json!(pruned.segments_removed)),
            ("removed_bytes", json!(pruned.bytes_removed)),
        ],
    );
    Ok(())
}

/// Asks a person at a terminal before a step that cannot be undone. A script is not asked.
fn confirm(consequence: &str) -> Result<(), Failure> {
    if !terminal::is_interactive() || terminal::agrees(&format!("{consequence} Continue?")) {
        return Ok(());
    }
    let next = "repeat the command, and answer y if you mean it";
    Err(Failure::new(Code::RefusedForSafety, "not confirmed: nothing was changed", next))
}

/// Shows the progress of one step at a time on standard error. Short steps are not shown.
#[derive(Default)]
struct Steps(RefCell<Option<Progress>>);

impl Observer for Steps {
    fn begin(&self, step: &'static str, total: Amount) {
        self.end();
        self.0.replace(Some(match total {
            Amount::Bytes(bytes) => Progress::for_bytes(step, bytes),
            Amount::Entries(entries) => Progress::for_entries(step, entries),
            Amount::Unknown => Progress::for_step(step),
        }));
    }

    fn advance(&self, by: u64) {
        self.0.borrow().iter().for_each(|progress| progress.advance(by));
    }

    fn end(&self) {
        drop(self.0.take());
    }

    fn note(&self, text: &str) {
        self.end();
        note!("{text}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retention_that_may_mean_months_is_refused() {
        assert_eq!(
            parse_keep_within("6m").unwrap_err(),
            "may be minutes or months: write 6min or 6months"
        );
        for (text, minutes) in [("6min", 6), ("1h 6m", 66), ("1 jam", 60)] {
            assert_eq!(parse_keep_within(text), Ok(Duration::from_secs(minutes * 60)), "{text}");
        }
    }
}
