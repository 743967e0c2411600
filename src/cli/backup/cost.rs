//! Cost of a restore, which the operator sees and accepts before anything is given up.

use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::{note, terminal};
use stampede_domain::restore::SeriesGap;
use stampede_input::typed::time::Zone;
use stampede_restore::{Loss, booking_time};

use super::confirm;
use crate::output::{self, Record, counted, rupiah};

const COLUMNS: [&str; 4] = ["series", "stamps_skipped", "stamps_left", "afterwards"];

/// The consent that the operator has given with flags.
#[derive(Debug)]
pub(super) struct Consent {
    pub(super) is_confirmed: bool,
    /// The flag with which a script confirms this command.
    pub(super) confirming_flag: String,
    /// `None` if the operator has not chosen.
    pub(super) holds_traffic: Option<bool>,
    pub(super) discards_later_sales: bool,
}

/// Shows the cost, and asks a person at a terminal for each answer that no flag has given. Returns
/// whether the new cluster holds traffic.
pub(super) fn accept(loss: &Loss, consent: &Consent) -> Result<bool, Failure> {
    show(loss);

    // `--yes` and `--confirm` do not cover this, because a script passes them before it can know.
    if let Some(target) = &loss.target_with_later_sales
        && !consent.discards_later_sales
    {
        let message = format!(
            "this history is outdated: it was already restored, and {target} has later sales"
        );
        let next = format!(
            "nothing was changed; restore {target} instead, which keeps them; only to give them \
             up, add --discard-later-sales"
        );
        return Err(Failure::new(Code::RefusedForSafety, message, next));
    }

    // The choice has no default, because either answer has a price.
    let chosen = consent.holds_traffic.or((loss.unconfirmed_stamps == 0).then_some(false));
    let missing = [
        (!consent.is_confirmed).then_some(consent.confirming_flag.as_str()),
        chosen.is_none().then_some("either --hold or --no-hold"),
    ];
    let missing: Vec<_> = missing.into_iter().flatten().collect();
    if !missing.is_empty() && !terminal::is_interactive() {
        let message = "there is no terminal at which to accept this cost: nothing was changed";
        let next = format!("read the cost above, and add {}", missing.join(", and "));
        return Err(Failure::new(Code::RefusedForSafety, message, next));
    }

    let holds_traffic = chosen.map_or_else(ask_whether_to_hold, Ok)?;
    if !consent.is_confirmed {
        let cluster_id = &loss.old_cluster_id;
        confirm(&format!(
            "This halts cluster {cluster_id} for good, at the cost above; to practise, use \
             --rehearsal."
        ))?;
    }
    Ok(holds_traffic)
}

fn ask_whether_to_hold() -> Result<bool, Failure> {
    let question = "Type hold to make all buyers wait for the receipts, or sell to take that risk:";
    match terminal::prompt(question).unwrap_or_default().to_ascii_lowercase().as_str() {
        "hold" => Ok(true),
        "sell" => Ok(false),
        _ => Err(Failure::new(
            Code::RefusedForSafety,
            "neither hold nor sell was chosen: nothing was changed",
            "repeat the command, and type one of them, or add --hold or --no-hold",
        )),
    }
}

/// Prints the cost on standard error.
pub(super) fn show(loss: &Loss) {
    show_lost_writes(loss);
    if !loss.gaps.is_empty() {
        show_stock(loss);
    }
    show_earlier_restores(loss);

    match &loss.doubt {
        Some(doubt) if loss.gaps.iter().all(|gap| loss.basis(gap) != "sealed") => {
            note!("Serial leases are not used, because {doubt}.");
        }
        Some(doubt) => note!(
            "A series without a floor is retired, because {doubt}. --statement computes floors."
        ),
        None => note!(
            "The serial leases cover every sale, even if the cluster ran on without its target. \
             Add --distrust-leases, which retires the series, only if `backup abandon-leases` was \
             run for the target, or if a snapshot or a mirror has taken the target's place."
        ),
    }

    if loss.unconfirmed_stamps > 0 {
        let value = rupiah(loss.unconfirmed_value.as_idr().cast_signed());
        let stamps = counted(loss.unconfirmed_stamps, "unused stamp");
        note!(
            "Up to {value} is at risk: the ledger has {stamps}, and a lost stamping may have used \
             each. Unless traffic is held until the portals' receipts are redeemed, such a stamp \
             can go onto a second document."
        );
    }
}

fn show_lost_writes(loss: &Loss) {
    let index = loss.kept.position().index;
    let date = terminal::date(loss.kept.totals.ledger_time.0).unwrap_or_default();
    note!("Every write after log index {index} ({date}) is lost, even if it was acknowledged.");

    let records = counted(loss.discarded_entries, "log record");
    let payments = counted(loss.discarded_payments, "payment");
    note!("The known loss is {records} with {payments}. Other writes may have left no record.");

    let day = Zone::JAKARTA.day_of(booking_time(loss.kept.totals.ledger_time).0.cast_signed());
    note!(
        "The restore is booked on {day}. If that is in the future, set this machine's clock first. \
         Close the books again for that day, and for each period that had a lost write."
    );
}

fn show_stock(loss: &Loss) {
    let rows: Vec<_> = loss.gaps.iter().map(|gap| describe_series(loss, gap)).collect();
    terminal::note_lines(&format!("\n{}\n", output::table(&COLUMNS, &rows)));
}

fn describe_series(loss: &Loss, gap: &SeriesGap) -> Record {
    let skipped = gap.gap.end - gap.gap.first;
    let afterwards = match (gap.is_retired, skipped) {
        (false, _) => "sells",
        (true, 0) => "still empty",
        (true, _) => "retired",
    };
    vec![
        ("series", json!(gap.series.as_str())),
        ("stamps_skipped", json!(skipped)),
        ("stamps_left", json!(loss.stamps_left(gap))),
        ("afterwards", json!(afterwards)),
    ]
}

fn show_earlier_restores(loss: &Loss) {
    if let Some(successor) = loss.earlier_restores.last() {
        note!(
            "This history is outdated: it was already restored, as cluster {successor}. Restoring \
             it again discards every sale of that cluster."
        );
    }
    for id in &loss.unknown_restores {
        note!(
            "The earlier restore {id} may have sold any series. If it never ran, repeat this with \
             --unused-restore {id}."
        );
    }
    if loss.terms.needs_new_key {
        note!(
            "A new series needs a newly generated serial key first, so that none of its codes can \
             exist already."
        );
    }
}
