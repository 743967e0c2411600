//! Flags that `backup restore` and `recover` share, and their report of what is lost.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::{Value, json};
use stampede_base::exit::{Code, Failure};
use stampede_client::{Format, note, terminal};
use stampede_config::Config;
use stampede_domain::SeriesCode;
use stampede_domain::restore::SeriesGap;
use stampede_input as input;
use stampede_input::typed;
use stampede_restore::{Floors, Loss, Options, Restored};

use super::IdentityArg;
use super::cost::{self, Consent};
use super::statements::StatementArgs;
use crate::output::{self, Record};

/// The installer sets this variable to 1. It starts the nodes, and prints its own next steps.
const INSTALLER_VARIABLE: &str = "STAMPEDE_INSTALLER";

/// The flags that `backup restore`, `recover apply` and `recover plan` share.
#[derive(Debug, Args)]
pub(super) struct EvidenceArgs {
    /// Keep selling a series from this number instead of retiring it; may be repeated. The number
    /// must be above every one that the old cluster issued, or a serial is sold twice. A restore
    /// with --statement computes it, and serial leases make it unnecessary
    #[arg(long = "floor", value_name = "SERIES=NUMBER", value_parser = parse_floor)]
    floors: Vec<(SeriesCode, u64)>,
    /// Promise that the cluster of an earlier restore never ran; may be repeated
    #[arg(long = "unused-restore", value_name = "CLUSTER_ID", value_parser = parse_cluster_id)]
    unused_restores: Vec<String>,
    /// Do not rely on the target's ceilings, because its leases were abandoned or it is a snapshot
    #[arg(long)]
    distrust_leases: bool,
    #[command(flatten)]
    identity: IdentityArg,
}

/// The flags of a command that makes a cluster.
#[derive(Debug, Args)]
pub(super) struct StartArgs {
    /// Refuse orders, payments, stampings and voids until `stampede recover resume`, so that no
    /// stamp is used again before the receipts are redeemed
    #[arg(long)]
    hold: bool,
    /// Take traffic at once, although a stamp whose use was lost can then be used again
    #[arg(long, conflicts_with = "hold")]
    no_hold: bool,
    /// Make a copy that can never sell or stamp. It writes no restore record, and the old cluster
    /// may keep running
    #[arg(long, conflicts_with_all = ["hold", "no_hold"])]
    rehearsal: bool,
    /// New file for the audit lines that are not kept; their receipts and payouts go next to it
    /// [default: discarded.jsonl in the new data directory]
    #[arg(long = "discarded", value_name = "FILE")]
    discarded_file: Option<PathBuf>,
    /// Give up the sales in the target of an earlier restore. To keep them, restore that target
    #[arg(long)]
    discard_later_sales: bool,
    #[command(flatten)]
    statements: StatementArgs,
}

fn parse_cluster_id(text: &str) -> Result<String, &'static str> {
    let id = uuid::Uuid::parse_str(input::unquote(text))
        .map_err(|_| "must be the cluster_id that the restore printed")?;
    Ok(id.to_string())
}

fn parse_floor(text: &str) -> Result<(SeriesCode, u64), String> {
    let (series, number) = input::unquote(text)
        .split_once('=')
        .ok_or("must be a series and a number, such as A24=150000")?;
    let series =
        SeriesCode::new(&typed::series(series)?).map_err(|error| format!("the series {error}"))?;
    let number = typed::count(number).map_err(|why| format!("the number {why}"))?;
    Ok((series, number))
}

impl EvidenceArgs {
    pub(super) fn options(&self) -> Result<Options, Failure> {
        let mut floors = Floors::new();
        for (series, floor) in &self.floors {
            if let Some(other) = floors.insert(*series, *floor).filter(|other| other != floor) {
                let message = format!("series {series} has two floors, {other} and {floor}");
                return Err(Failure::new(Code::Usage, message, "give one --floor for each series"));
            }
        }
        let unused_restores = self.unused_restores.clone();
        let identities = self.identity.read()?;
        Ok(Options {
            floors,
            unused_restores,
            distrusts_leases: self.distrust_leases,
            identities,
            ..Options::default()
        })
    }
}

impl StartArgs {
    pub(super) fn consent(&self, is_confirmed: bool, confirming_flag: String) -> Consent {
        Consent {
            is_confirmed,
            confirming_flag,
            holds_traffic: (self.hold || self.no_hold).then_some(self.hold),
            discards_later_sales: self.discard_later_sales,
        }
    }

    pub(super) fn add_to(&self, options: Options) -> Result<Options, Failure> {
        Ok(Options {
            statements: self.statements.read()?,
            is_rehearsal: self.rehearsal,
            discarded_file: self.discarded_file.clone(),
            ..options
        })
    }
}

/// Returns the flags that give these floors to a restore, or `None` if there is no floor.
pub(super) fn floor_flags(floors: &Floors) -> Option<String> {
    let flags = floors.iter().map(|(series, floor)| format!("--floor {series}={floor}"));
    (!floors.is_empty()).then(|| flags.collect::<Vec<_>>().join(" "))
}

/// Prints `record` with the loss added, and explains the loss on standard error.
pub(super) fn print_loss(format: Format, mut record: Record, loss: &Loss) {
    let kept = loss.kept.position().index;
    let time = loss.kept.totals.ledger_time.0;
    let at_least = |count: u64| match format {
        Format::Table => json!(format!("{count} known, and an unknown number that left no record")),
        _ => json!(count),
    };
    record.extend([
        ("old_cluster_id", json!(loss.old_cluster_id)),
        ("kept_through", json!(kept)),
        ("kept_through_at_ms", json!(time)),
        ("kept_audit_head", json!(loss.kept.meta.audit_head.to_string())),
        ("discarded_entries", at_least(loss.discarded_entries)),
        ("discarded_payments", at_least(loss.discarded_payments)),
        ("unconfirmed_stamps", json!(loss.unconfirmed_stamps)),
        ("unconfirmed_idr", json!(loss.unconfirmed_value.as_idr())),
        ("orders_awaiting_payment", json!(loss.kept.totals.orders_awaiting_payment)),
        ("revocations_repeated", json!(loss.revocations.len())),
        ("earlier_restores", json!(loss.earlier_restores)),
        ("ceilings_proven", json!(loss.doubt.is_none())),
        ("knows_all_series", json!(loss.terms.knows_all_series)),
        ("needs_new_key", json!(loss.terms.needs_new_key)),
    ]);
    record.extend(floor_flags(&loss.computed_floors).map(|flags| ("floor_flags", json!(flags))));
    let gaps = loss.gaps.iter().map(|gap| describe_gap(loss, gap)).collect();
    if format == Format::Table {
        output::print_record(format, record);
        terminal::print_line("");
        output::print_records(
            format,
            &["series", "first_number", "end_number", "sealed", "basis"],
            gaps,
        );
    } else {
        record.push(("gaps", output::array(gaps)));
        output::print_record(format, record);
    }
    note!(
        "The numbers from first_number up to end_number may be in buyers' hands, and are never \
         issued."
    );
    // Proven ceilings show that the old cluster's current target was read, and not a copy of it.
    if loss.doubt.is_some() {
        note!(
            "These sources may lack the last revocations. Before clients connect, compare \
             `stampede key list` with your own records."
        );
    }
}

fn describe_gap(loss: &Loss, gap: &SeriesGap) -> Vec<(&'static str, Value)> {
    vec![
        ("series", json!(gap.series.as_str())),
        ("first_number", json!(gap.gap.first)),
        ("end_number", json!(gap.gap.end)),
        ("sealed", json!(gap.is_retired)),
        ("basis", json!(loss.basis(gap))),
    ]
}

/// Prints a finished restore, and the steps that remain.
pub(super) fn print_restored(
    format: Format,
    mut record: Record,
    restored: &Restored,
    config: &Config,
) {
    let Restored { cluster_id, restored_at_index, loss } = restored;
    let path = |path: &Option<PathBuf>| json!(path.as_ref().map(|path| path.display().to_string()));
    record.extend([
        ("cluster_id", json!(cluster_id)),
        ("data_dir", json!(config.node.data_dir.display().to_string())),
        ("restored_at_index", json!(restored_at_index)),
        ("traffic_held", json!(loss.terms.holds_traffic)),
        ("rehearsal", json!(loss.terms.is_rehearsal)),
        ("marked_targets", json!(loss.recorded_in)),
        ("discarded_file", path(&loss.files.records)),
        ("receipts_file", path(&loss.files.receipts)),
        ("payouts_file", path(&loss.files.payouts)),
    ]);
    print_loss(format, record, loss);
    // A real restore has shown its cost before it asked.
    if loss.terms.is_rehearsal {
        cost::show(loss);
    }
    if let Some(file) = &loss.files.records {
        note!(
            "The known writes that are not kept are in {}. Copy it, and any file below, to a safe \
             place.",
            file.display()
        );
    }
    if let Some(file) = &loss.files.receipts {
        note!(
            "To put their sales, stampings and seals back, run `stampede recover receipts {}` \
             after init.",
            file.display()
        );
    }
    if let Some(file) = &loss.files.payouts {
        note!(
            "Their refunds were paid out, so add `--payouts {}` to `stampede recover finish`.",
            file.display()
        );
    }
    warn_of_owner(config);
    if std::env::var_os(INSTALLER_VARIABLE).is_none_or(|value| value != "1") {
        print_next_steps(loss, config);
    }
}

fn print_next_steps(loss: &Loss, config: &Config) {
    let first = if loss.terms.is_rehearsal {
        "Keep portals and gateways away from this rehearsal, which can never sell or stamp."
    } else {
        "Make sure that no old node can start again, and that backup.target is a new location."
    };
    terminal::note_lines(&format!(
        "Next, as docs/operate/disaster-recovery.md describes:\n  1. {first}\n  2. Start node {} \
         on this directory, and the other members on empty ones: restore no other node.\n  3. Run \
         `stampede init` on node {0}.\n  4. Run `stampede recover status`, which lists what is \
         left to do (docs/operate/after-a-restore.md).",
        config.node.id
    ));
}

/// Warns if the restored files belong to root, as they do under `sudo`, although the node seems to
/// run as another user. That user is guessed from the owner of the serial key, the data directory
/// or its parent.
fn warn_of_owner(config: &Config) {
    let dir = &config.node.data_dir;
    let owner = |path: &Path| Some(path.metadata().ok()?.uid());
    let around = [Some(config.serials.key_file.as_path()), Some(dir), dir.parent()];
    let user = around.into_iter().flatten().filter_map(owner).find(|user| *user != 0);
    if let Some(user) = user.filter(|_| owner(&dir.join("NODE")) == Some(0)) {
        note!(
            "warning: the new files belong to root; if the node runs as user {user}, run `chown \
             -R {user} {}`",
            dir.display()
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn floor_is_read_as_typed_or_refused_by_name() {
        for typed in ["A24=1500", " a24 = 1500 ", "A24=1.500", "\"A24=1500\""] {
            assert_eq!(parse_floor(typed), Ok((SeriesCode::new("A24").unwrap(), 1500)), "{typed}");
        }
        for (typed, cause) in [
            ("A24", "a series and"),
            ("A24=1.5", "whole number"),
            ("A24=-1", "whole number"),
            ("A=1", "the series"),
        ] {
            assert!(parse_floor(typed).is_err_and(|error| error.contains(cause)), "{typed}");
        }
    }
}
