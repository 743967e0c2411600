//! Command-line interface of `stampede`, the top layer: it parses arguments, calls, and prints.
//!
//! Data goes to standard output and messages to standard error. Exit codes are stable, and every
//! error suggests a next step. What a command computes belongs in a crate below, such as `health`,
//! `deploy` or `reconciliation`, where other callers can use it too. `client` makes the calls.

// `note!` escapes text from outside, which `eprintln!` would pass to the terminal.
#![warn(clippy::print_stderr)]

mod audit;
mod backup;
mod check;
mod cluster;
mod configuration;
mod demo;
mod diagnostics;
mod generate;
mod help;
mod ledger;
pub mod limits;
mod node;
mod output;
mod repair;
mod sealer;
mod security;
mod values;
mod version;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use stampede_base::exit::{Code, Failure};
use stampede_client::{Global, terminal};
use stampede_deploy::install;

use self::cluster::{drain, member, status, upgrade};
use self::diagnostics::{bundle, log_level, top};
use self::help::examples;
use self::ledger::{
    books, events, order, payment, portal, reconcile, refund, report, serial_key, series, settings,
    stamp, webhook,
};
use self::security::{cert, context, key};

#[derive(Debug, Parser)]
#[command(name = "stampede", version = version::LINE.as_str())]
#[command(about = "Sell and issue serial-numbered electronic stamps")]
#[command(propagate_version = true)]
struct Cli {
    #[command(flatten)]
    global: Global,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run one node until SIGTERM or SIGINT
    #[command(after_help = examples!(
        "stampede node --config node.toml",
        "stampede node --config shared.toml --config node.toml --set log.level=debug",
    ))]
    Node(node::NodeArgs),
    /// Run a sealer, which writes stamps into PDFs, until SIGTERM or SIGINT
    ///
    /// It reaches the nodes in --server with the credentials in --tls-dir or --api-key-file, which
    /// need the role sealer, and never uses a context. It stores nothing, so any number of sealers
    /// can run.
    #[command(after_help = examples!(
        "stampede sealer --signing-cert signing.crt --signing-key signing.key \\",
        "    --public-url https://meterai.example",
    ))]
    Sealer(sealer::SealerArgs),
    /// Run a temporary three-node cluster on this machine until Ctrl-C
    Demo(demo::DemoArgs),
    /// Make the machines match a cluster's folder, one at a time, while the cluster keeps selling
    ///
    /// It shows what differs, and refuses a folder that is out of date. It validates, drains and
    /// restarts each node, and puts the previous files back if the node does not serve. The
    /// folder's install.sh runs this command.
    #[command(after_help = examples!(
        "stampede install --dir prod --dry-run",
        "stampede install --dir prod --program /usr/local/bin/stampede",
    ))]
    Install(install::InstallArgs),
    /// Form a cluster from the configured members; run it once, against one node
    ///
    /// A cluster that has lost its disks must be restored first, with `stampede backup restore`: an
    /// empty one would sell its codes again.
    #[command(after_help = examples!("stampede init --name stamps --admin node-1:7703 --wait"))]
    Init(cluster::init::InitArgs),
    /// Show each node's view of itself and the cluster
    #[command(after_help = examples!(
        "stampede status --admin node-1:7703,node-2:7703,node-3:7703",
        "stampede status --watch",
    ))]
    Status(status::StatusArgs),
    /// Check that the cluster works and can tolerate a failure; the exit code gives the result
    #[command(after_help = examples!("stampede health --wait --timeout 2m"))]
    Health(status::HealthArgs),
    /// Show live statistics for all nodes, full screen on a terminal and as lines otherwise
    Top(top::TopArgs),
    /// Show the leader, or transfer leadership
    #[command(subcommand)]
    Leader(cluster::LeaderCommand),
    /// Prepare a node to be stopped: divert new calls, transfer leadership and finish calls in
    /// flight
    #[command(after_help = examples!("stampede drain 2 --admin node-1:7703,node-2:7703,node-3:7703"))]
    Drain(drain::DrainArgs),
    /// Return a drained node to service; a restart does the same
    Undrain(drain::NodeArg),
    /// List, add, promote, remove, replace and move members
    #[command(subcommand)]
    Member(member::MemberCommand),
    /// Show and raise the feature level, which ends a rolling upgrade
    #[command(subcommand)]
    Upgrade(upgrade::UpgradeCommand),
    /// Place, pay, show, list, cancel and void orders
    #[command(subcommand)]
    Order(order::OrderCommand),
    /// Show, list, reverse and correct payments
    #[command(subcommand)]
    Payment(payment::PaymentCommand),
    /// Put stamps on documents, look them up and verify them
    #[command(subcommand)]
    Stamp(stamp::StampCommand),
    /// Open, list, pause and close series of serial numbers
    #[command(subcommand)]
    Series(series::SeriesCommand),
    /// Show the serial keys, and rotate the key of new series
    #[command(subcommand)]
    SerialKey(serial_key::SerialKeyCommand),
    /// List, claim and settle the refunds due, and undo a payout that bounced
    #[command(subcommand)]
    Refund(refund::RefundCommand),
    /// Compare a gateway's statement with the ledger, and record the payments that it lacks
    ///
    /// Lists what differs, and exits with 12 if anything does. It changes nothing without --apply.
    #[command(after_help = examples!(
        "stampede reconcile october.xlsx --gateway midtrans",
        "stampede reconcile october.xlsx --gateway midtrans --apply",
    ))]
    Reconcile(reconcile::ReconcileArgs),
    /// Close a day or a month: opening balance, movements and closing balance
    #[command(after_help = examples!(
        "stampede books yesterday",
        "stampede books 2026-10 -o csv",
        "stampede books 2026-10-05 --records payout --gateway midtrans",
    ))]
    Books(books::BooksArgs),
    /// Sum the payments by day and gateway: received, kept, due back and refunded
    #[command(after_help = examples!("stampede report --from 2026-10-01 --until 2026-11-01 --zone WIB -o csv"))]
    Report(report::ReportArgs),
    /// Follow the ledger's events, one JSON object per line, until Ctrl-C
    Events(events::EventsArgs),
    /// Export and verify the history of every command and its outcome
    #[command(subcommand)]
    Audit(audit::AuditCommand),
    /// Create, list, verify, prune and restore backups, in a folder or in S3
    #[command(subcommand)]
    Backup(backup::BackupCommand),
    /// Make a new cluster from stopped nodes, after a lost majority or a fork, and complete a
    /// restore
    #[command(subcommand)]
    Recover(backup::recover::RecoverCommand),
    /// Check the consistency of a running cluster
    #[command(subcommand)]
    Check(check::CheckCommand),
    /// Replay payment gateway notifications that were saved during an outage
    #[command(subcommand)]
    Webhook(webhook::WebhookCommand),
    /// Show or change the cluster-wide void policy and refund policy
    #[command(subcommand)]
    Settings(settings::SettingsCommand),
    /// Manage the quotas, events and webhooks of portals
    #[command(subcommand)]
    Portal(portal::PortalCommand),
    /// Create and inspect TLS certificates
    #[command(subcommand)]
    Cert(cert::CertCommand),
    /// Create, list and revoke API keys, and revoke client certificates
    #[command(subcommand)]
    Key(key::KeyCommand),
    /// Keep a cluster's addresses and credentials under a name
    #[command(subcommand)]
    Context(context::ContextCommand),
    /// Validate and print a node's configuration
    #[command(subcommand)]
    Config(configuration::ConfigCommand),
    /// Show or change the log level of running nodes
    #[command(subcommand)]
    LogLevel(log_level::LogLevelCommand),
    /// Collect diagnostics
    #[command(subcommand)]
    Debug(bundle::DebugCommand),
    /// Repair the data directory of a stopped node
    #[command(subcommand)]
    Repair(repair::RepairCommand),
    /// Generate shell completions, manual pages, alert rules, dashboards and deployment files
    #[command(subcommand)]
    Generate(generate::GenerateCommand),
    /// Print the version, revision and features of this binary
    Version,
}

impl Command {
    /// Whether the command loads a context. A damaged file of contexts must not stop a service, or
    /// a command that needs no running node.
    const fn uses_context(&self) -> bool {
        use Command::{
            Cert, Config, Context, Demo, Generate, Install, Node, Recover, Repair, Sealer, Version,
        };
        if let Recover(command) = self {
            return matches!(command, backup::recover::RecoverCommand::AfterRestore(_));
        }
        // The installer takes the addresses and the credentials from its folder.
        if let Install(_) = self {
            return false;
        }
        let is_service = matches!(self, Node(_) | Sealer(_) | Demo(_));
        !is_service
            && !matches!(self, Cert(_) | Context(_) | Config(_) | Repair(_) | Generate(_) | Version)
    }
}

/// Parses the command line, runs the command and returns its exit code.
#[must_use]
pub fn run() -> ExitCode {
    if let Some(code) = sealer::run_if_worker() {
        return code;
    }
    // clap reports usage errors itself, and exits with 2.
    let cli = Cli::try_parse().unwrap_or_else(|error| help::exit(&error));
    // Raise the limit on open files before any command needs it.
    stampede_base::descriptors::limit();
    match dispatch(cli).and_then(|()| terminal::check_written()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            let code = failure.code.number();
            terminal::note_failure(failure);
            ExitCode::from(code)
        }
    }
}

fn dispatch(cli: Cli) -> Result<(), Failure> {
    let global = if cli.command.uses_context() { cli.global.in_context()? } else { cli.global };
    match cli.command {
        Command::Node(args) => node::run(&args),
        Command::Sealer(args) => sealer::run(&global, &args),
        Command::Demo(args) => block_on(demo::run(&args)),
        Command::Install(args) => block_on(install::run(&global, &args)),
        Command::Init(args) => block_on(cluster::init::run(&global, args)),
        Command::Status(args) => block_on(status::status(&global, &args)),
        Command::Health(args) => block_on(status::health(&global, &args)),
        Command::Top(args) => block_on(top::run(&global, &args)),
        Command::Leader(command) => block_on(cluster::leader(&global, command)),
        Command::Drain(args) => block_on(drain::drain(&global, &args)),
        Command::Undrain(args) => block_on(drain::undrain(&global, args.node)),
        Command::Member(command) => block_on(member::run(&global, command)),
        Command::Upgrade(command) => block_on(upgrade::run(&global, command)),
        Command::Order(command) => block_on(order::run(&global, command)),
        Command::Payment(command) => block_on(payment::run(&global, command)),
        Command::Stamp(command) => block_on(stamp::run(&global, command)),
        Command::Series(command) => block_on(series::run(&global, command)),
        Command::SerialKey(command) => block_on(serial_key::run(&global, command)),
        Command::Refund(command) => block_on(refund::run(&global, command)),
        Command::Reconcile(args) => block_on(reconcile::run(&global, &args)),
        Command::Books(args) => block_on(books::run(&global, args)),
        Command::Report(args) => block_on(report::run(&global, args)),
        Command::Events(args) => block_on(events::run(&global, args)),
        Command::Audit(command) => block_on(audit::run(&global, command)),
        Command::Backup(command) => block_on(backup::run(&global, command)),
        Command::Recover(command) => block_on(backup::recover::run(&global, command)),
        Command::Check(command) => block_on(check::run(&global, &command)),
        Command::Portal(command) => block_on(portal::run(&global, command)),
        Command::Webhook(command) => block_on(webhook::run(&global, command)),
        Command::Settings(command) => block_on(settings::run(&global, command)),
        Command::Cert(command) => cert::run(&global, &command),
        Command::Key(command) => block_on(key::run(&global, command)),
        Command::Context(command) => context::run(&global, command),
        Command::Config(command) => configuration::run(&command),
        Command::LogLevel(command) => block_on(log_level::run(&global, &command)),
        Command::Debug(command) => block_on(bundle::run(&global, &command)),
        Command::Repair(command) => repair::run(global.output, &command),
        Command::Generate(command) => generate::run(&command),
        Command::Version => {
            version::print(global.output);
            Ok(())
        }
    }
}

/// Runs a command on a single-threaded runtime, which is enough for a client.
fn block_on<T>(command: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(cannot_start)?.block_on(command)
}

fn cannot_start(error: std::io::Error) -> Failure {
    let next = "check the machine's resource limits";
    Failure::new(Code::Failed, format!("cannot start: {error}"), next)
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn clap_definition_is_consistent() {
        Cli::command().debug_assert();
    }

    /// clap's own parser of numbers says "invalid digit found in string", which names no remedy.
    #[test]
    fn every_amount_count_and_duration_is_read_as_typed() {
        // Ids and versions are labels rather than quantities.
        const LABELS: [&str; 9] =
            ["node", "node_id", "node_ids", "old", "to", "id", "version", "level", "port_base"];
        let mut commands = vec![Cli::command()];
        while let Some(command) = commands.pop() {
            commands.extend(command.get_subcommands().cloned());
            let with_value =
                command.get_arguments().filter(|argument| argument.get_action().takes_values());
            for argument in
                with_value.filter(|argument| !LABELS.contains(&argument.get_id().as_str()))
            {
                let alone =
                    clap::Arg::new("value").value_parser(argument.get_value_parser().clone());
                let error = |text| {
                    clap::Command::new("c").arg(&alone).try_get_matches_from(["c", text]).err()
                };
                let name = format!("{} {}", command.get_name(), argument.get_id());
                assert!(
                    error("x").is_none_or(|error| !error.to_string().contains("invalid digit")),
                    "{name}"
                );
                let value_name = argument.get_value_names().unwrap_or_default().first();
                let typed = match value_name.map(clap::builder::Str::as_str) {
                    Some("RUPIAH") => "Rp20.000,-",
                    Some("COUNT" | "NUMBER" | "QUANTITY" | "CAPACITY" | "FIRST_NUMBER") => "1.000",
                    Some("DURATION" | "EVERY" | "WAIT" | "VALID_FOR") => "1,5 detik",
                    Some("TIME") => "2 Sep 2024 14.00 WIB",
                    _ => continue,
                };
                assert!(error(typed).is_none(), "{name}");
            }
        }
    }
}
