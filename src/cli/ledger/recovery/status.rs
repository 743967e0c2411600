//! `recover status`: the sums of a recovery, and its checklist.

use std::collections::BTreeSet;

use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::{Format, Global, note, terminal};
use stampede_proto::admin::{GetRecoveryResponse, RecoveryState, Series};
use strum::IntoStaticStr;

use crate::ledger::series::{self, Stock};
use crate::output::{self, Record, counted, rupiah};

#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
enum Progress {
    Todo,
    /// The ledger cannot tell whether the step is complete.
    Check,
    Done,
}

impl Progress {
    fn name(self) -> &'static str {
        self.into()
    }
}

struct Step {
    name: &'static str,
    progress: Progress,
    what: String,
    /// A word in capitals stands for a value that only the operator knows.
    commands: Vec<String>,
}

impl Step {
    fn new(
        name: &'static str,
        progress: Progress,
        what: impl Into<String>,
        commands: &[&str],
    ) -> Self {
        let commands = commands
            .iter()
            .filter(|_| progress != Progress::Done)
            .map(|command| format!("stampede {command}"));
        Self { name, progress, what: what.into(), commands: commands.collect() }
    }

    fn record(&self) -> Record {
        vec![
            ("step", json!(self.name)),
            ("state", json!(self.progress.name())),
            ("what", json!(self.what)),
            ("commands", json!(self.commands)),
        ]
    }
}

pub(super) async fn run(global: &Global) -> Result<(), Failure> {
    let recovery = super::fetch(global).await?;
    let steps = match &recovery.state {
        Some(state) if !state.rehearsal => steps(&recovery, state, &series::fetch(global).await?),
        _ => Vec::new(),
    };
    let mut record = describe(&recovery);
    if global.output != Format::Table {
        record.extend(gaps_at_face_value(&recovery));
    }
    if matches!(global.output, Format::Json | Format::Yaml) {
        record.push(("steps", output::array(steps.iter().map(Step::record).collect())));
    }
    output::print_record(global.output, record);
    if global.output == Format::Table {
        for Step { progress, what, commands, .. } in &steps {
            terminal::print_line(&format!("\n{:5}  {what}", progress.name()));
            commands
                .iter()
                .for_each(|command| terminal::print_line(&format!("         {command}")));
        }
    }
    match recovery.state {
        None => note!("this cluster was never restored, so there is nothing to do"),
        Some(state) if state.rehearsal => {
            note!("this cluster is a rehearsal: check its data, and then delete it")
        }
        Some(_) => terminal::note_lines(&explain_loss(&recovery)),
    }
    Ok(())
}

fn describe(recovery: &GetRecoveryResponse) -> Record {
    let state = recovery.state.unwrap_or_default();
    vec![
        ("restored", json!(recovery.state.is_some())),
        ("restored_at_index", json!(recovery.state.map(|state| state.restored_at_index))),
        ("recovery_point_at_ms", json!(state.open.then_some(state.recovery_point_ms))),
        ("open", json!(state.open)),
        ("traffic_held", json!(state.traffic_held)),
        ("rehearsal", json!(state.rehearsal)),
        ("refunds_held", json!(recovery.refunds_held)),
        ("refunds_held_idr", json!(recovery.refunds_held_idr)),
        ("payments_waiting", json!(recovery.payments_waiting)),
        ("payments_waiting_idr", json!(recovery.payments_waiting_idr)),
        ("sales_restored", json!(recovery.sales_restored)),
        ("stampings_restored", json!(recovery.stampings_restored)),
        ("payments_reapplied", json!(recovery.payments_reapplied)),
        ("lost_payouts", json!(recovery.lost_payouts)),
        ("surplus_stamps", json!(recovery.surplus_stamps)),
        ("certain_loss_idr", json!(recovery.surplus_idr)),
        ("unconfirmed_stamps", json!(recovery.unconfirmed_stamps)),
        ("unconfirmed_idr", json!(recovery.unconfirmed_idr)),
        ("gap_serials", json!(recovery.gap_serials)),
    ]
}

/// Returns the sums that count every skipped serial at its face value, as if it had been sold. A
/// restore skips a whole lease, so these sums look like a vast loss. Table format therefore omits
/// them.
fn gaps_at_face_value(recovery: &GetRecoveryResponse) -> Record {
    vec![
        ("gap_idr", json!(recovery.gap_idr)),
        ("possible_loss_idr", json!(recovery.unconfirmed_idr.saturating_add(recovery.gap_idr))),
    ]
}

fn explain_loss(recovery: &GetRecoveryResponse) -> String {
    let lost = rupiah(recovery.surplus_idr);
    let at_risk = rupiah(recovery.unconfirmed_idr);
    let skipped = counted(recovery.gap_serials, "serial");
    format!(
        "Money: stamps that were used twice have cost {lost}, and unconfirmed stamps may cost up \
         to {at_risk} more.\n\
         Stock: the restore skipped {skipped}. Only receipts and the gateways' statements show \
         whether any of them was sold.\n\
         Books: close each period again that ended between the recovery point and the restore.\n\
         docs/operate/after-a-restore.md explains each step and each sum."
    )
}

/// Returns the steps in the order in which to take them.
fn steps(recovery: &GetRecoveryResponse, state: &RecoveryState, series: &[Series]) -> Vec<Step> {
    use Progress::{Check, Done, Todo};
    let todo_if = |is_left: bool, otherwise| if is_left { Todo } else { otherwise };
    // The ledger cannot check the manual steps. They count as done once the operator has finished
    // the recovery.
    let manual = if state.open { Check } else { Done };
    let since = terminal::date(state.recovery_point_ms.unsigned_abs()).filter(|_| state.open);
    let since = format!("since {}", since.as_deref().unwrap_or("the recovery point"));
    let settings = format!(
        "Repeat the new API keys, key rotations and policy changes {since}, and any revocation, \
         or pause or closure of a series, that was not backed up."
    );
    let key = if state.needs_new_key {
        "Another restore of this history may have opened any series. Give every node a new serial \
         key, and rotate to it."
    } else {
        "The serial key may open new series."
    };
    let backup = "Take a first backup of the new cluster. If backups are encrypted, add \
                  --recipient for each key.";
    let receipts = format!(
        "Have every portal send its recovery receipts {since}. Redeem discarded.receipts.csv too, \
         if the restore wrote any. Put back so far: {} and {}.",
        counted(recovery.sales_restored, "sale"),
        counted(recovery.stampings_restored, "stamping")
    );
    let resume = if state.traffic_held {
        "Record any refunds that were paid out, so that their stamps are void. Then end the hold \
         on orders, payments and stampings."
    } else {
        "Traffic is not held."
    };
    let resuming = ["recover finish --payouts PAYOUTS_FILE --keep-open", "recover resume"];
    let orders = format!(
        "Have every portal repeat its orders and cancellations {since}, with the same ids. \
         Waiting for an order: {}, {}.",
        counted(recovery.payments_waiting, "payment"),
        rupiah(recovery.payments_waiting_idr)
    );
    let statements = format!(
        "Record the payments in each gateway's statement. Repeat manual payments and corrections \
         {since}."
    );
    let reconcile = [
        "reconcile STATEMENT --gateway midtrans --apply",
        "reconcile STATEMENT --gateway xendit --apply",
    ];
    let finish = format!(
        "Record the refunds that were paid out {since}, including any in the restore's \
         discarded.payouts.csv, or promise that there were none. Held until then: {}, {}.",
        counted(recovery.refunds_held, "refund"),
        rupiah(recovery.refunds_held_idr)
    );
    let finishing = ["recover finish --payouts PAYOUTS_FILE", "recover finish --no-payouts"];
    vec![
        Step::new(
            "settings",
            manual,
            settings,
            &["key list", "serial-key status", "settings get", "series list"],
        ),
        Step::new(
            "serial_key",
            todo_if(state.needs_new_key, Done),
            key,
            &["serial-key status", "serial-key rotate CHECK_VALUE"],
        ),
        series_step(series, recovery.unconfirmed_stamps, state.needs_floor),
        Step::new("backup", manual, backup, &["backup create NEW_TARGET"]),
        Step::new("receipts", manual, receipts, &["recover receipts RECEIPTS_FILE"]),
        Step::new("resume", todo_if(state.traffic_held, Done), resume, &resuming),
        Step::new(
            "orders",
            todo_if(recovery.payments_waiting > 0, manual),
            orders,
            &["refund list --held"],
        ),
        Step::new("statements", manual, statements, &reconcile),
        Step::new("finish", todo_if(state.open, Done), finish, &finishing),
    ]
}

/// Returns the step that opens new series. A face value needs one if it has no stock left for new
/// orders, or for the replacement codes of unconfirmed stamps.
fn series_step(all: &[Series], unconfirmed: u64, needs_floor: bool) -> Step {
    let lacks_replacements =
        all.iter().map(|series| Stock::from_series(series).free).sum::<u64>() < unconfirmed;
    let mut progress = Progress::Done;
    let mut commands = Vec::new();
    for face_value in all.iter().map(|series| series.face_value_idr).collect::<BTreeSet<_>>() {
        let same_value = || all.iter().filter(|series| series.face_value_idr == face_value);
        let is_sold_out = same_value().all(|series| Stock::from_series(series).free == 0);
        if lacks_replacements
            || is_sold_out && same_value().any(|series| Stock::from_series(series).is_retired)
        {
            progress = Progress::Todo;
        } else if !is_sold_out || unconfirmed == 0 {
            continue;
        } else if progress == Progress::Done {
            // This face value is sold out, but the ledger does not count unconfirmed stamps by face
            // value. So the operator must check whether replacements are needed.
            progress = Progress::Check;
        }
        let Some(largest) = same_value().max_by_key(|series| series.capacity) else { continue };
        commands.push(format!(
            "stampede series open NEW_CODE --capacity {} --face-value {face_value} \
             --payment-window {}{}",
            largest.capacity.max(unconfirmed),
            output::duration(largest.payment_window_ms.unsigned_abs()).replace(' ', ""),
            if needs_floor { " --floor 0" } else { "" }
        ));
    }
    let what = match progress {
        Progress::Done => "There is stock for new orders and for replacement codes.",
        _ => {
            "Open a series for new orders and replacement codes, under a code that was never used. \
             Give portals the code."
        }
    };
    Step { name: "series", progress, what: what.to_owned(), commands }
}

#[cfg(test)]
mod tests {
    use stampede_proto::admin::SerialGap;
    use stampede_proto::v1::SeriesState;

    use super::*;

    fn series(face_value_idr: i64, issued: u64, skipped: u64) -> Series {
        let gaps = Vec::from_iter(
            (skipped > 0)
                .then_some(SerialGap { first_number: issued, end_number: issued + skipped }),
        );
        Series {
            capacity: 100,
            face_value_idr,
            payment_window_ms: 5_400_000,
            issued,
            gaps,
            ..Series::default()
        }
    }

    #[test]
    fn series_is_asked_for_only_where_stock_is_missing() {
        let sealed = series(10, 5, 95);
        let selling = series(10, 5, 45);
        let sold_out = series(6, 100, 0);
        for (all, unconfirmed, expected) in [
            (vec![sealed.clone()], 0, (Progress::Todo, 1)),
            (vec![sealed.clone(), selling.clone()], 50, (Progress::Done, 0)),
            (vec![selling.clone()], 51, (Progress::Todo, 1)),
            (vec![selling.clone(), sold_out.clone()], 0, (Progress::Done, 0)),
            (vec![selling, sold_out], 1, (Progress::Check, 1)),
        ] {
            let step = series_step(&all, unconfirmed, true);
            assert_eq!((step.progress, step.commands.len()), expected, "{all:?}");
        }
        let closed = Series { state: SeriesState::Closed.into(), ..series(10, 5, 45) };
        assert_eq!(series_step(&[closed], 1, false).progress, Progress::Todo);

        let command =
            "stampede series open NEW_CODE --capacity 100 --face-value 10 --payment-window 1h30m";
        assert_eq!(series_step(&[sealed], 0, false).commands, [command]);
    }
}
