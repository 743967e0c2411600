//! `recover plan|apply`: a new cluster from the data directories that survive a lost majority
//! or a fork.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde_json::json;
use stampede_backup::location::Location;
use stampede_base::exit::{Code, Failure};
use stampede_client::{Format, Global, note, terminal};
use stampede_restore::NewNode;
use stampede_restore::survivors::{Directories, Survivor, Survivors};
use stampede_storage::offline::LogCondition;

use super::compare::{self, CompareArgs};
use super::loss::{self, EvidenceArgs, StartArgs};
use super::{Steps, cost};
use crate::configuration::{self, ConfigArgs};
use crate::help::examples;
use crate::ledger::recovery;
use crate::output::progress::Progress;
use crate::output::{self, Record};

#[derive(Debug, Subcommand)]
pub(crate) enum RecoverCommand {
    /// Group data directories by history, and list what each history did after a fork
    ///
    /// Lists the orders, payments, stampings, voids and refunds after the last common log index,
    /// marks the serials that were sold twice, and prints the floors that lie above them all.
    /// Changes no history. Exits with 12 if the histories differ.
    #[command(after_help = examples!("stampede recover compare --from data-1 --from data-2 --from data-3"))]
    Compare(CompareArgs),
    /// Show which surviving data directory knows the most, and what a recovery would lose
    Plan(SourceArgs),
    /// Make the first data directory of a new cluster from the survivor that knows the most
    ///
    /// Run it for one node, with that node's configuration; its data directory must be empty, so
    /// move the old one aside. Then start all members, and run `stampede init` on that node. Every
    /// series is retired unless it has a serial lease or a floor. The output shows a retired series
    /// as `sealed`. The command shows the cost first, and asks at a terminal. A script needs
    /// --confirm, and --hold or --no-hold. If it is interrupted, run it again.
    Apply(ApplyArgs),
    #[command(flatten)]
    AfterRestore(recovery::AfterRestoreCommand),
}

#[derive(Debug, Args)]
pub(crate) struct SourceArgs {
    /// Data directory of a stopped survivor, or a copy of it; may be repeated
    #[arg(long = "from", value_name = "DIR", required = true)]
    dirs: Vec<PathBuf>,
    /// Data directory with a forked history to give up; may be repeated. A floor must lie above
    /// its serials too
    #[arg(long = "discard", value_name = "DIR")]
    discarded: Vec<PathBuf>,
    /// Backup target of the old cluster, whose archive and lease log are used too; may be repeated
    /// [default: that of the ledger's serial leases, and backup.target if it is the old cluster's]
    #[arg(long = "target", value_name = "TARGET")]
    targets: Vec<Location>,
    #[command(flatten)]
    evidence: EvidenceArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ApplyArgs {
    #[command(flatten)]
    source: SourceArgs,
    #[command(flatten)]
    config: ConfigArgs,
    #[command(flatten)]
    start: StartArgs,
    /// Accept the cost without a question, by the old cluster's name; needed without a terminal
    #[arg(long, value_name = "CLUSTER_NAME")]
    confirm: Option<String>,
}

pub(crate) async fn run(global: &Global, command: RecoverCommand) -> Result<(), Failure> {
    match command {
        RecoverCommand::Compare(args) => compare::run(global.output, &args).await,
        RecoverCommand::Plan(args) => plan(global.output, &args).await,
        RecoverCommand::Apply(args) => apply(global.output, &args).await,
        RecoverCommand::AfterRestore(command) => recovery::run(global, command).await,
    }
}

async fn plan(format: Format, args: &SourceArgs) -> Result<(), Failure> {
    let options = args.evidence.options()?;
    let survivors = open(args).await?;
    let planned = survivors.plan(&args.targets, &options, &Steps::default()).await?;
    loss::print_loss(format, describe(format, &survivors), &planned);
    cost::show(&planned);
    note!("To accept this, run `stampede recover apply` with the same flags and --config.");
    Ok(())
}

async fn apply(format: Format, args: &ApplyArgs) -> Result<(), Failure> {
    let config = configuration::load(&args.config)?.config;
    let mut options = args.start.add_to(args.source.evidence.options()?)?;
    let node = NewNode::of(&config)?;
    let survivors = open(&args.source).await?;
    let name = &survivors.best().node.identity.cluster_name;
    show_sources(&survivors);

    if let Some(other) = args.confirm.as_ref().filter(|confirmed| *confirmed != name) {
        let message = format!("these directories belong to cluster {name}, not {other}");
        let next = format!("nothing was changed; check --from, or pass --confirm {name}");
        return Err(Failure::new(Code::RefusedForSafety, message, next));
    }

    let consent = args.start.consent(args.confirm.is_some(), format!("--confirm {name}"));
    options.confirmation = Some(Box::new(move |loss| cost::accept(loss, &consent)));
    let restored =
        survivors.recover(&node, &args.source.targets, &options, &Steps::default()).await?;
    loss::print_restored(format, describe(format, &survivors), &restored, &config);
    Ok(())
}

fn show_sources(survivors: &Survivors) {
    for Survivor { dir, node } in survivors.all() {
        let id = node.identity.node_id;
        let index = node.committed.position().index;
        note!("{} holds node {id}, committed through log index {index}.", dir.display());
    }

    let best = survivors.best();
    let name = &best.node.identity.cluster_name;
    note!("The recovery of cluster {name} starts from {}.", best.dir.display());
}

async fn open(args: &SourceArgs) -> Result<Survivors, Failure> {
    let progress = Progress::for_step("reading the data directories");
    let survivors = Survivors::open(&args.dirs, &args.discarded).await?;
    progress.finish();

    warn_of_damage(survivors.directories());
    if let Some((dir, _)) = survivors.directories().recorded_fork()
        && survivors.discarded().is_empty()
    {
        note!(
            "warning: {} records a fork; without --discard, the other history's loss is not \
             counted",
            dir.display()
        );
    }
    for Survivor { dir, .. } in survivors.discarded() {
        note!(
            "Every write that only the history in {} has is given up, even if it was acknowledged.",
            dir.display()
        );
    }
    if survivors.are_a_majority() {
        note!(
            "warning: these nodes are a majority; unless the directories are old copies, start \
             them instead, which loses nothing"
        );
    }
    Ok(survivors)
}

pub(super) fn warn_of_damage(directories: &Directories) {
    for Survivor { dir, node } in &directories.all {
        let Some(error) = &node.log_error else { continue };
        let dir = dir.display();
        if node.log_condition() == LogCondition::Unreadable {
            note!("warning: only the ledger in {dir} is used, because {error}");
        } else {
            note!("warning: the log in {dir} is used without its last write, which is damaged");
        }
    }
    for error in directories.integrity.iter().filter_map(|(_, read)| read.as_ref().err()) {
        note!("warning: a fork may go unnoticed, because {error}");
    }
}

pub(super) fn describe_directory(Survivor { dir, node }: &Survivor) -> Record {
    vec![
        ("data_dir", json!(dir.display().to_string())),
        ("node", json!(node.identity.node_id)),
        ("committed_index", json!(node.committed.position().index)),
        ("last_index", json!(node.last_index())),
    ]
}

/// Returns a record that names the chosen survivor and lists all survivors. In table format, the
/// list is printed here instead of being added to the record.
fn describe(format: Format, survivors: &Survivors) -> Record {
    let rows = survivors.all().iter().map(describe_directory).collect();
    let mut record = vec![("chosen", json!(survivors.best().dir.display().to_string()))];
    if !survivors.discarded().is_empty() {
        record.push((
            "discarded_dirs",
            survivors.discarded().iter().map(|it| it.dir.display().to_string()).collect(),
        ));
    }
    if format == Format::Table {
        output::print_records(format, &["data_dir", "node", "committed_index", "last_index"], rows);
        terminal::print_line("");
    } else {
        record.push(("survivors", output::array(rows)));
    }
    record
}
