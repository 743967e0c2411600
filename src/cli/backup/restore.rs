//! `backup restore`: writes the first data directory of a new cluster.

use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use stampede_backup::catalog;
use stampede_backup::leases::Heartbeat;
use stampede_backup::location::Location;
use stampede_backup::target::Target;
use stampede_base::clock;
use stampede_base::exit::Failure;
use stampede_client::{Global, note, terminal};
use stampede_domain::LedgerTime;
use stampede_input::typed::time::Time;
use stampede_input::typed::{self, dates};
use stampede_restore::from_backup::{self, BackupOptions, RestorePoint, Source};
use stampede_restore::{Loss, NewNode};

use super::loss::{self, EvidenceArgs, StartArgs};
use super::{Steps, TargetArg, cost, inspect};
use crate::configuration::{self, ConfigArgs};
use crate::output;

#[derive(Debug, Args)]
pub(crate) struct RestoreArgs {
    #[command(flatten)]
    at: TargetArg,
    /// Id of the backup, from `backup list` [default: the newest]
    id: Option<String>,
    #[command(flatten)]
    config: ConfigArgs,
    #[command(flatten)]
    evidence: EvidenceArgs,
    #[command(flatten)]
    start: StartArgs,
    /// Keep the history only up to this time, such as 2024-09-02T14:00:00+07:00
    #[arg(long, value_name = "TIME", value_parser = parse_time, conflicts_with = "through")]
    until: Option<LedgerTime>,
    /// Keep the history only up to this log index
    #[arg(long, value_name = "LOG_INDEX", value_parser = typed::log_index)]
    through: Option<u64>,
    /// Keep only the backup, and discard the archived audit records that follow it
    #[arg(long)]
    no_archive: bool,
    /// Require that the backup is of the cluster with this id
    #[arg(long, value_name = "ID")]
    cluster_id: Option<String>,
    /// Replay the whole history, instead of starting from the files of a verified backup
    #[arg(long)]
    full_replay: bool,
    /// Data directory of a stopped old node, whose records are evidence too; may be repeated
    #[arg(long = "from", value_name = "DIR")]
    survivors: Vec<PathBuf>,
    /// Accept the cost without a question; needed without a terminal
    #[arg(long)]
    yes: bool,
}

/// Parses a time. It must have an offset or a zone, because guessing the wrong zone would lose
/// hours of orders.
pub(super) fn parse_time(text: &str) -> Result<LedgerTime, String> {
    let text = dates::standardize(text).unwrap_or_default();
    let has_clock = text.as_bytes().get("2024-09-02T".len()).is_some_and(u8::is_ascii_digit);
    match Time::parse(&text) {
        Ok(Time::UnixMs(ms)) if has_clock => Ok(LedgerTime(ms.unsigned_abs())),
        _ => Err("must have a date, a time, and an offset or a zone, such as \
                  2024-09-02T14:00:00+07:00"
            .to_owned()),
    }
}

pub(super) async fn run(global: &Global, args: &RestoreArgs) -> Result<(), Failure> {
    let config = configuration::load(&args.config)?.config;
    let mut options = args.start.add_to(args.evidence.options()?)?;
    let node = NewNode::of(&config)?;
    let target = Target::open(&args.at.target)?.with_identities(options.identities.clone());
    let backup = catalog::find(&target, args.id.as_deref()).await?;
    inspect::check_cluster(&backup, args.cluster_id.as_deref())?;

    let heartbeat_at_ms = Heartbeat::read(&target).await?.map(|it| it.written_at_ms);
    if let Some((statements, at_ms)) = options.statements.as_ref().zip(heartbeat_at_ms) {
        statements.check_stopped(LedgerTime(at_ms))?;
    }
    let consent = args.start.consent(args.yes, "--yes".to_owned());
    let location = args.at.target.clone();
    options.confirmation = Some(Box::new(move |loss| {
        report_last_heard(&location, last_heard_at_ms(heartbeat_at_ms, loss));
        cost::accept(loss, &consent)
    }));

    let point = args
        .until
        .map(RestorePoint::Time)
        .or(args.through.map(RestorePoint::Index))
        .unwrap_or(RestorePoint::End);
    let source = Source { target: &target, backup: &backup, point, with_archive: !args.no_archive };
    let more =
        BackupOptions { is_full_replay: args.full_replay, survivors: args.survivors.clone() };
    let restored = from_backup::restore(&source, &node, &options, &more, &Steps::default()).await?;
    let record = vec![
        ("backup", json!(backup.id)),
        ("started_from", json!(restored.loss.started_from)),
        ("last_heard_at_ms", json!(last_heard_at_ms(heartbeat_at_ms, &restored.loss))),
    ];
    loss::print_restored(global.output, record, &restored, &config);
    Ok(())
}

/// Returns the time of the last heartbeat, or of a later write in the target. Writes alone do not
/// show when a cluster stopped, because it may have been idle.
fn last_heard_at_ms(heartbeat_at_ms: Option<u64>, loss: &Loss) -> Option<u64> {
    heartbeat_at_ms.map(|at_ms| at_ms.max(loss.last_write_at.0))
}

fn report_last_heard(target: &Location, at_ms: Option<u64>) {
    let Some(at_ms) = at_ms else {
        note!("{target} has no heartbeat, so it cannot show whether its cluster is running.");
        return;
    };
    let date = terminal::date(at_ms).unwrap_or_default();
    let age_s = clock::unix_ms().saturating_sub(at_ms) / 1_000;
    let age = output::duration(age_s * 1_000);
    note!("{target} last heard from its cluster at {date}, {age} ago.");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_needs_an_offset() {
        for typed in [
            "2024-09-02T07:00:00Z",
            "2024-09-02T14:00:00+07:00",
            " 2024-09-02 14:00:00 +0700",
            "2024-09-02t07:00:00z",
            "2 Sep 2024 14.00 WIB",
        ] {
            assert_eq!(parse_time(typed), Ok(LedgerTime(1_725_260_400_000)), "{typed}");
        }
        for typed in
            ["2024-09-02", "2024-09-02 14:00:00", "14:00", "", "2024-09-02 WIB", "2 Sep 2024 WIB"]
        {
            assert!(parse_time(typed).is_err_and(|error| error.contains("offset")), "{typed}");
        }
    }
}
