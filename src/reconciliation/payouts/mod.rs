//! Payout file of a bank or a gateway.
//!
//! A reference identifies one transfer. So a row that failed or came back undoes the successful
//! payout with the same reference, whether that payout is in the file or in the ledger. A
//! [`Recorder`] decides what to record for each row, and in which order.

mod credit;
mod fee;
mod name;
mod recorder;
mod status;
mod step;
#[cfg(test)]
mod tests;

use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::path::Path;

use stampede_domain::refund::key::link_of_key;
use stampede_input::table::{self, Cell, Column, Layout, Location, Mapping, Notify, Table};
use stampede_input::typed::time::Zone;
use stampede_input::typed::{self, Sign};

use self::name::{Name, Unnamed};
pub use self::recorder::{Ledger, Mode, Recorder, RowOutcome, is_refusal, settlement_entry};
use self::status::STATUS;
pub use self::status::Status;
use self::step::Step;
use super::statement::{TIME, time_of};
use crate::limits::PAYOUTS_MAX;

const PAYMENT: Column =
    Column::new("payment", &["payment", "paymentid", "pembayaran", "idpembayaran"]);
const GATEWAY: Column = Column::new("gateway", &["gateway"]);
const AMOUNT: Column = Column::new(
    "amount",
    &["amount", "amountidr", "amountrp", "nominal", "nominalrp", "jumlah", "jumlahrp"],
);
const REFERENCE: Column = Column::new(
    "reference",
    &[
        "reference",
        "referenceno",
        "referencenumber",
        "referensi",
        "noreferensi",
        "nomorreferensi",
        "noref",
        "referenceid",
        "externalid",
    ],
);
/// Xendit's id of a payout. In such a row, the reference column holds the key of the payout link.
const PAYOUT_ID: Column = Column::new("payout-id", &["payoutid", "productid", "id"]);
const CURRENCY: Column = Column::new("currency", &["currency", "matauang"]);
const LAYOUT: Layout = Layout {
    required: &[&[PAYMENT, PAYOUT_ID], &[AMOUNT], &[REFERENCE]],
    optional: &[STATUS, GATEWAY, CURRENCY, TIME],
};

/// The end of an error message that starts with the locations of two rows.
pub const UNCLEAR: &str =
    "refund the same payment: find out whether it was paid twice, or came back";

#[derive(Debug, Clone, PartialEq)]
pub struct Payout {
    pub location: Location,
    pub gateway: String,
    /// Any id of the payment.
    pub payment_id: String,
    /// May be `None` for a row that was not paid.
    pub amount_idr: Option<i64>,
    /// The transfer's reference, in the ledger's form. It may be empty for a row that was not paid.
    pub reference: String,
    pub status: Status,
    /// Whether the row is small, and its description calls it a fee.
    is_called_fee: bool,
    /// The number of the payout link that the row names.
    link: Option<u32>,
    /// `None` if the file has no time column. If the row's time cannot be read, the range covers
    /// all times.
    time: Option<Range<i64>>,
    /// The row with the opposite result of the same transfer.
    pub counterpart: Option<Location>,
    /// Whether this transfer did not arrive, but another transfer for the same payment did.
    is_replaced: bool,
    /// How many transfers of this amount succeeded for the same payment, including this transfer.
    alike: usize,
    /// The round in which the row is recorded. Round 0 has the transfers that did not arrive, and
    /// round N has each payment's Nth successful transfer.
    pub round: u32,
}

impl Payout {
    /// Returns what the rows of one payment have in common, even if a bank has written capitals.
    fn payment_key(&self) -> (String, String) {
        (self.gateway.clone(), self.payment_id.to_ascii_lowercase())
    }

    /// Whether the row names a transfer and says how the transfer ended.
    fn has_result(&self) -> bool {
        self.status != Status::Pending && !self.reference.is_empty()
    }

    /// Whether the transfer succeeded, and no row says that it came back.
    const fn has_arrived(&self) -> bool {
        matches!(self.status, Status::Paid) && self.counterpart.is_none()
    }

    /// Whether this transfer happened before `other`, or `None` if their times overlap. A file
    /// without times is assumed to list the oldest row first, so the result is then `is_above`.
    fn is_before(&self, other: &Self, is_above: bool) -> Option<bool> {
        let Some((own, other)) = self.time.as_ref().zip(other.time.as_ref()) else {
            return Some(is_above);
        };
        let are_disjoint = own.end <= other.start || other.end <= own.start;
        are_disjoint.then_some(own.start < other.start)
    }
}

/// What the clerk says about a file.
#[derive(Debug, Clone, Copy, Default)]
pub struct Assurances {
    /// The file lists every transfer that was made. Otherwise two transfers of the same amount for
    /// one payment are doubtful.
    pub is_history: bool,
    /// If the file has no status column, each of its transfers succeeded.
    pub is_all_paid: bool,
}

/// Reads and checks a whole file, so that nothing is settled from a file that has a doubtful row.
/// It calls `on_row` for each row.
pub fn read(
    file: &Path,
    mappings: &[Mapping],
    Assurances { is_history, is_all_paid }: Assurances,
    notify: Notify,
    on_row: impl Fn(),
) -> Result<Vec<Payout>, String> {
    let too_long = || format!("it has more than {PAYOUTS_MAX} rows: split it");
    if has_too_many_rows(file, mappings) {
        return Err(too_long());
    }

    let mut table = Table::open(file, LAYOUT, mappings, notify)?;
    let mut reader = Reader { is_all_paid, first_sign: None };
    let mut payouts = Vec::new();
    let mut rows = 0;
    while table.next()? {
        rows += 1;
        if rows > PAYOUTS_MAX {
            return Err(too_long());
        }
        table.adopt(STATUS, status::is_status_heading)?;
        match reader.row(&table)? {
            Ok(payout) => payouts.push(payout),
            Err(why) => table.skip(why),
        }
        on_row();
    }
    if payouts.is_empty() {
        let lacks_payment = "it has no column for payment, and no row of a payout link: name it \
                             with --column payment=HEADING";
        return Err(if table.has(PAYMENT) {
            "it has no payout below its header"
        } else {
            lacks_payment
        }
        .to_owned());
    }

    fee::remove_rows_of_fees(&mut payouts, notify);
    let unclear = relate(&mut payouts).err().or_else(|| first_unclear_pair(&payouts, is_history));
    if let Some([first, second]) = unclear.map(|rows| rows.map(|at| payouts[at].location)) {
        return Err(format!("{first} and {second} {UNCLEAR}"));
    }
    Ok(payouts)
}

/// Counts a large file's rows without checking them, which is much faster. It leaves a pipe, which
/// cannot be read twice, and any error to the full reading.
fn has_too_many_rows(file: &Path, mappings: &[Mapping]) -> bool {
    let is_large = file.metadata().is_ok_and(|stat| stat.len() > PAYOUTS_MAX as u64);
    is_large
        && Table::open(file, LAYOUT, mappings, |_| {})
            .is_ok_and(|mut table| (0..=PAYOUTS_MAX).all(|_| table.next() == Ok(true)))
}

fn first_unclear_pair(payouts: &[Payout], is_history: bool) -> Option<[usize; 2]> {
    for rows in by_payment(payouts) {
        for (position, &first) in rows.iter().enumerate() {
            for &second in &rows[position + 1..] {
                if are_unclear(&payouts[first], &payouts[second], is_history) {
                    return Some([first, second]);
                }
            }
        }
    }
    None
}

/// Returns the ascending row indexes of each payment that has more than one row.
fn by_payment(payouts: &[Payout]) -> Vec<Vec<usize>> {
    let mut groups = HashMap::<_, Vec<usize>>::new();
    for (index, payout) in payouts.iter().enumerate() {
        groups.entry(payout.payment_key()).or_default().push(index);
    }
    let mut groups: Vec<_> = groups.into_values().filter(|rows| rows.len() > 1).collect();
    groups.sort_unstable();
    groups
}

/// Pairs each success with the failure of the same transfer, and assigns the rows to rounds. The
/// rows may come from several files.
///
/// # Errors
/// Returns the indexes of a failure and of a success that may have come later. The bank may have
/// sent the transfer again under its old reference, so the result is unclear.
pub fn relate(payouts: &mut [Payout]) -> Result<(), [usize; 2]> {
    for rows in by_payment(payouts) {
        let results = first_results(payouts, &rows);
        let mut arrived = 0;
        for &at in &rows {
            let counterpart = find_counterpart(payouts, &results, at)?;
            let payout = &mut payouts[at];
            payout.counterpart = counterpart;
            arrived += u32::from(payout.has_arrived());
            payout.round = if payout.has_arrived() { arrived } else { 0 };
        }
        let by_amount = arrived_by_amount(payouts, &rows);
        for at in rows {
            let payout = &mut payouts[at];
            payout.is_replaced = arrived > 0 && !payout.has_arrived();
            payout.alike = by_amount.get(&payout.amount_idr).map_or(1, HashSet::len);
        }
    }
    Ok(())
}

/// Row indexes, by a transfer's reference and by whether the row reports a failure.
type ResultRows = HashMap<(String, bool), usize>;

/// Finds the first success and the first failure of each transfer among `rows`.
fn first_results(payouts: &[Payout], rows: &[usize]) -> ResultRows {
    let mut results = HashMap::new();
    for &at in rows {
        let payout = &payouts[at];
        if payout.has_result() {
            results.entry((payout.reference.clone(), payout.status.is_failure())).or_insert(at);
        }
    }
    results
}

/// Finds the row with the opposite result of the transfer in row `at`. Fails as [`relate`] does.
fn find_counterpart(
    payouts: &[Payout],
    results: &ResultRows,
    at: usize,
) -> Result<Option<Location>, [usize; 2]> {
    let payout = &payouts[at];
    if !payout.has_result() {
        return Ok(None);
    }
    let is_failure = payout.status.is_failure();
    let Some(&opposite) = results.get(&(payout.reference.clone(), !is_failure)) else {
        return Ok(None);
    };
    // If the times overlap, they do not show which row came first. A `Returned` row is then assumed
    // to be later if it is below the successful row. A `Failed` row may be earlier, wherever it is
    // in the file.
    let is_above = at < opposite;
    let is_earlier = payout.is_before(&payouts[opposite], is_above);
    let may_be_earlier = is_earlier.unwrap_or(is_above || payout.status == Status::Failed);
    if is_failure && may_be_earlier {
        return Err([at.min(opposite), at.max(opposite)]);
    }
    Ok(Some(payouts[opposite].location))
}

/// Returns the references of the transfers among `rows` that arrived, grouped by amount.
fn arrived_by_amount(payouts: &[Payout], rows: &[usize]) -> HashMap<Option<i64>, HashSet<String>> {
    let mut by_amount = HashMap::<_, HashSet<String>>::new();
    for payout in rows.iter().map(|at| &payouts[*at]).filter(|payout| payout.has_arrived()) {
        by_amount.entry(payout.amount_idr).or_default().insert(payout.reference.clone());
    }
    by_amount
}

/// Whether two rows of one payment make it unclear that the buyer was paid exactly once.
fn are_unclear(a: &Payout, b: &Payout, is_history: bool) -> bool {
    let (paid, other) = if a.status == Status::Paid { (a, b) } else { (b, a) };
    let is_same = paid.reference == other.reference;
    match (paid.status, other.status) {
        (Status::Paid, Status::Paid) => {
            let have_both_arrived = paid.has_arrived() && other.has_arrived();
            let may_be_paid_twice = have_both_arrived && paid.amount_idr == other.amount_idr;
            is_same || (!is_history && may_be_paid_twice)
        }
        // A bank may report a return under a new reference, or without any. So a return that
        // matches no row may belong to this payout.
        (Status::Paid, status)
            if status == Status::Returned
                || status == Status::Failed && other.reference.is_empty() =>
        {
            paid.has_arrived()
                && other.counterpart.is_none()
                && paid.is_before(other, paid.location < other.location).unwrap_or(true)
        }
        _ => false,
    }
}

struct Reader {
    is_all_paid: bool,
    /// The first paid row, and whether its amount is negative.
    first_sign: Option<(Location, bool)>,
}

impl Reader {
    /// Returns the current row's payout, or why it has none.
    fn row(&mut self, table: &Table) -> Result<Result<Payout, &'static str>, String> {
        let link = [REFERENCE, PAYMENT]
            .into_iter()
            .find_map(|column| Some((link_of_key(table.raw(column))?, column)));
        if link.is_none()
            && let Some(why) = why_no_payout(table)
        {
            return Ok(Err(why));
        }
        table.check_width()?;
        let name = match &link {
            Some(((name, _), _)) => Name {
                gateway: name.gateway.to_string(),
                payment_id: name.payment_id.to_string(),
                remark: None,
            },
            None => Name::parse(table.id(PAYMENT)?, table.text(GATEWAY)?)
                .map_err(|unnamed| table.bad(PAYMENT, unnamed.why()))?,
        };
        let status = status::read(table, self.is_all_paid)?;
        let column = if link.as_ref().is_some_and(|(_, column)| column.name == REFERENCE.name) {
            PAYOUT_ID
        } else {
            REFERENCE
        };
        let reference = reference(table, column, status)?;
        let amount_idr = if status == Status::Paid {
            Some(self.paid_idr(table, description(table, &name).as_ref())?)
        } else {
            table.rupiah(AMOUNT).ok().map(|(_, idr)| idr)
        };
        let time = table
            .has(TIME)
            .then(|| time_of(table, Zone::Named(chrono_tz::UTC), None).unwrap_or(0..i64::MAX));
        let location = table.location();
        let link = link.map(|((_, link), _)| link);
        let round = u32::from(status == Status::Paid);
        let counterpart = None;
        let is_replaced = false;
        Ok(Ok(Payout {
            location,
            gateway: name.gateway,
            payment_id: name.payment_id,
            amount_idr,
            reference,
            status,
            is_called_fee: amount_idr.is_some_and(|idr| fee::is_described(table.raw(PAYMENT), idr)),
            link,
            time,
            counterpart,
            is_replaced,
            alike: 1,
            round,
        }))
    }

    /// Returns the amount of a row that counts as paid, unless anything in the row denies that.
    fn paid_idr(&mut self, table: &Table, description: Option<&Cell<'_>>) -> Result<i64, String> {
        let next = "give a transfer that came back the status returned";
        if let Some(index) = credit::find(table, description) {
            return Err(format!(
                "{} would count as paid, but column {} marks it as a credit, which may be a \
                 return: {next}, and any other success; if the money left your account, remove \
                 that mark",
                table.location(),
                index + 1
            ));
        }

        let (sign, idr) = table.rupiah(AMOUNT)?;
        if !["", "idr", "rp"].contains(&table.word(CURRENCY)?.as_str()) {
            return Err(table.bad(CURRENCY, "must be IDR"));
        }
        // A bank writes a minus on every payout, but a clerk writes it only on payouts that came
        // back. So the paid rows must all have the same sign.
        let is_negative = sign == Sign::Negative;
        let (first, was_negative) = *self.first_sign.get_or_insert((table.location(), is_negative));
        if was_negative != is_negative {
            return Err(table.bad(AMOUNT, format!("has another sign than {first}: {next}")));
        }
        if sign == Sign::Credit || is_negative && !table.has(STATUS) {
            return Err(table.bad(
                AMOUNT,
                format!("has a sign that may mean a return: {next}, and any other success"),
            ));
        }
        let used = [PAYMENT, GATEWAY, AMOUNT, REFERENCE, STATUS];
        status::check_no_denial(table, &used, description)?;
        Ok(idr)
    }
}

/// Returns the cell of the payment without its name, if the cell has other words.
fn description<'a>(table: &'a Table, name: &'a Name) -> Option<Cell<'a>> {
    let index = table.place(PAYMENT)?;
    let text = name.remark.as_ref()?.into();
    Some(Cell { index, heading: PAYMENT.name, text })
}

/// Returns why the row is not a payout, if it is a fee, a total, a signature or a remark. A payout
/// with a mistyped payment gives `None`, so that it is reported rather than skipped.
fn why_no_payout(table: &Table) -> Option<&'static str> {
    if !table.has(PAYMENT) {
        return Some("it is not a payout link of a refund, and there is no column for payment");
    }
    let payment = table.raw(PAYMENT);
    let name = Name::parse(payment, table.raw(GATEWAY));
    let is_named = !matches!(name, Err(Unnamed::Missing));
    if !is_named && table.rupiah(AMOUNT).is_ok_and(|(_, idr)| fee::is_described(payment, idr)) {
        return Some("it is a bank's fee");
    }

    let is_only_name = name.is_ok_and(|name| name.remark.is_none());
    let has_reference = !table.raw(REFERENCE).is_empty();
    let has_status = Status::named(table.raw(STATUS)).is_some();
    let has_amount = table.rupiah(AMOUNT).is_ok();
    let has_label = || {
        payment.is_empty()
            && !has_status
            && table.other_cells(&[]).any(|cell| table::is_total(&cell.text))
    };
    if !is_named && (table::is_total(payment) || has_label()) {
        return Some("it is a total");
    }

    // A remark below the table may mention a payment too, but it has no reference.
    let has_id = is_named
        && payment.contains(|c: char| c.is_ascii_digit())
        && (is_only_name || has_reference);
    let has_transfer = has_amount && (is_named || payment.contains('/') || has_reference);
    // A credit may leave the column of the amount empty.
    let is_credit = || is_named && credit::find(table, None).is_some();
    let is_payout = has_id || has_status || has_transfer || is_credit();
    (!is_payout).then_some("it is not a payout")
}

fn reference(table: &Table, column: Column, status: Status) -> Result<String, String> {
    let read = || typed::reference(table.id(column)?).map_err(|why| table.bad(column, why));
    // A placeholder such as "-" or "n/a" counts as blank.
    let is_blank = ["", "na", "none", "null"]
        .contains(&table.raw(column).replace(['-', '/', '.'], "").to_ascii_lowercase().as_str());
    match status {
        Status::Paid if !table.has(column) => Err(format!(
            "{} is a payout link: name Xendit's id of it with --column payout-id=HEADING",
            table.location()
        )),
        Status::Paid if is_blank => Err(table.bad(column, "is empty, but the row counts as paid")),
        _ if is_blank => Ok(String::new()),
        Status::Pending => Ok(read().unwrap_or_default()),
        Status::Paid => read(),
        // Unreadable text without digits is a remark, and can be ignored. Text with digits may be
        // the damaged reference of a settlement, so it must be readable.
        _ if !table.id(column)?.contains(|c: char| c.is_ascii_digit()) => {
            Ok(read().unwrap_or_default())
        }
        _ => read(),
    }
}
