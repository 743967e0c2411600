//! Floors, and the report of what is lost, for `backup restore` and `recover`.

use clap::Args;
use serde_json::{Value, json};

use crate::cli::output::{self, Format, Record};
use crate::domain::SeriesCode;
use crate::domain::restore::SeriesGap;
use crate::input;
use crate::input::typed;
use crate::operations::config::Config;
use crate::operations::exit::{Code, Failure};
use crate::operations::restore::{Floors, Loss, Restored};

#[derive(Debug, Args)]
pub(super) struct FloorArgs {
    /// Keep selling a series from this number instead of sealing it; may be repeated. The number
    /// must be above every one that the old cluster issued, or a serial is sold twice
    #[arg(long = "floor", value_name = "SERIES=NUMBER", value_parser = parse_floor)]
    floors: Vec<(SeriesCode, u64)>,
}

fn parse_floor(text: &str) -> Result<(SeriesCode, u64), String> {
    let (series, number) = input::unquote(text).split_once('=').ok_or("must be a series and a number, such as A24=150000")?;
    let series = SeriesCode::new(&typed::series(series)?).map_err(|error| format!("the series {error}"))?;
    let number = typed::count(number).map_err(|why| format!("the number {why}"))?;
    Ok((series, number))
}

impl FloorArgs {
    pub(super) fn floors(&self) -> Result<Floors, Failure> {
        let mut floors = Floors::new();
        for (series, floor) in &self.floors {
            if let Some(other) = floors.insert(*series, *floor).filter(|other| other != floor) {
                let message = format!("series {series} has two floors, {other} and {floor}");
                return Err(Failure::new(Code::Usage, message, "give one --floor for each series"));
            }
        }
        Ok(floors)
    }
}

/// Prints `record` with the loss added, and explains the loss on standard error.
pub(super) fn print_loss(format: Format, mut record: Record, loss: &Loss) {
    let (kept, time) = (loss.kept.position().index, loss.kept.totals.ledger_time.0);
    record.extend([
        ("old_cluster_id", json!(loss.old_cluster_id)),
        ("kept_through", json!(kept)),
        ("kept_through_at_ms", json!(time)),
        ("kept_audit_head", json!(loss.kept.meta.audit_head.to_string())),
        ("discarded_entries", json!(loss.discarded_entries)),
        ("discarded_payments", json!(loss.discarded_payments)),
        ("orders_awaiting_payment", json!(loss.kept.totals.orders_awaiting_payment)),
    ]);
    let gaps = loss.gaps.iter().map(describe_gap).collect();
    if format == Format::Table {
        output::print_record(format, record);
        output::print_line("");
        output::print_records(format, &["series", "first_number", "end_number", "sealed"], gaps);
    } else {
        record.push(("gaps", output::array(gaps)));
        output::print_record(format, record);
    }
    output::note_lines(&format!(
        "Every write after log index {kept} ({}) is lost, even if it was acknowledged.\n\
         The numbers from first_number up to end_number may be in buyers' hands, and are never issued.",
        output::date(time).unwrap_or_default()
    ));
}

fn describe_gap(gap: &SeriesGap) -> Vec<(&'static str, Value)> {
    vec![
        ("series", json!(gap.series.as_str())),
        ("first_number", json!(gap.gap.first)),
        ("end_number", json!(gap.gap.end)),
        ("sealed", json!(gap.is_sealed)),
    ]
}

/// Prints a finished restore, and the steps that remain.
pub(super) fn print_restored(format: Format, mut record: Record, restored: &Restored, config: &Config) {
    record.extend([
        ("cluster_id", json!(restored.cluster_id)),
        ("data_dir", json!(config.node.data_dir.display().to_string())),
        ("restored_at_index", json!(restored.restored_at_index)),
    ]);
    print_loss(format, record, &restored.loss);
    output::note_lines(&format!(
        "Next, as docs/operate/disaster-recovery.md describes:\n  \
         1. Make sure that no old node can start again, and give backup.target a new location.\n  \
         2. Start node {} on this directory, and the other members on empty ones.\n  \
         3. Run `stampede init` on node {0}.\n  \
         4. Open a new series for each sealed one, and record the lost payments again.",
        config.node.id
    ));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn floor_is_read_as_typed_or_refused_by_name() {
        for typed in ["A24=1500", " a24 = 1500 ", "A24=1.500", "\"A24=1500\""] {
            assert_eq!(parse_floor(typed), Ok((SeriesCode::new("A24").unwrap(), 1500)), "{typed}");
        }
        for (typed, cause) in
            [("A24", "a series and"), ("A24=1.5", "whole number"), ("A24=-1", "whole number"), ("A=1", "the series")]
        {
            assert!(parse_floor(typed).is_err_and(|error| error.contains(cause)), "{typed}");
        }
    }
}
