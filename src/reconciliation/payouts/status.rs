//! Result of a transfer, in the words of banks, of Midtrans Payouts and of Xendit's payouts and
//! payout links.

use stampede_domain::RefundReason;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_input::table::{Cell, Column, Table, word};

pub(super) const STATUS: Column =
    Column::new("status", &["status", "transactionstatus", "result", "hasil"]);
/// A column that only the output of `refund list` and `refund claim` has.
const DUE_AT: Column = Column::new("due-at", &["dueat", "dueatms"]);

const PAID: [&str; 10] = [
    "completed",
    "success",
    "successful",
    "succeeded",
    "paid",
    "settled",
    "berhasil",
    "sukses",
    "dibayar",
    "lunas",
];
const FAILED: [&str; 23] = [
    "fail",
    "reject",
    "decline",
    "cancel",
    "failed",
    "failure",
    "unsuccessful",
    "rejected",
    "compliancerejected",
    "declined",
    "denied",
    "cancelled",
    "canceled",
    "voided",
    "expired",
    "error",
    "gagal",
    "tidakberhasil",
    "ditolak",
    "batal",
    "dibatalkan",
    "kedaluwarsa",
    "kadaluarsa",
];
const RETURNED: [&str; 8] =
    ["return", "bounce", "reversed", "reversal", "returned", "bounced", "retur", "diretur"];
/// Statuses of money that has not reached the buyer. At Midtrans, "processed" only means that the
/// bank has the payout. At Xendit, "claimed" only means that the buyer has given an account.
const PENDING: [&str; 22] = [
    "queued",
    "approved",
    "processed",
    "processing",
    "inprocess",
    "inprogress",
    "accepted",
    "requested",
    "issued",
    "claimed",
    "locked",
    "scheduled",
    "submitted",
    "needsapproval",
    "unpaid",
    "notpaid",
    "proses",
    "diproses",
    "sedangdiproses",
    "dalamproses",
    "tertunda",
    "terjadwal",
];
const PENDING_STARTS: [&str; 5] = ["pending", "waiting", "awaiting", "menunggu", "belum"];
/// Words with which a remark denies a success.
const DOUBTS: [&str; 4] = ["not", "tidak", "dikembalikan", "timeout"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    Paid,
    /// The transfer is not paid yet, but may be paid later.
    Pending,
    /// The transfer failed, possibly after it was reported as paid.
    Failed,
    /// The transfer was paid, and the money came back.
    Returned,
}

impl Status {
    pub(crate) const fn is_failure(self) -> bool {
        matches!(self, Self::Failed | Self::Returned)
    }

    pub(super) fn named(text: &str) -> Option<Self> {
        let word = word(text.as_bytes());
        let word = ["transfer", "transaksi", "sudah"]
            .iter()
            .find_map(|noun| word.strip_prefix(noun))
            .unwrap_or(&word);
        let lists = [
            (Self::Paid, &PAID[..]),
            (Self::Failed, &FAILED),
            (Self::Returned, &RETURNED),
            (Self::Pending, &PENDING),
        ];
        let listed =
            lists.into_iter().find(|(_, words)| words.contains(&word)).map(|(status, _)| status);
        listed.or_else(|| {
            PENDING_STARTS.iter().any(|start| word.starts_with(start)).then_some(Self::Pending)
        })
    }
}

/// Whether a heading names the transfer's status. A "settlement status" does not: it says only
/// whether the balance at the gateway has changed.
pub(super) fn is_status_heading(heading: &str) -> bool {
    heading.contains("status") && !heading.contains("settlement")
}

/// Returns the status of the current row. Without that column, the file lists what was paid.
pub(super) fn read(table: &Table) -> Result<Status, String> {
    match table.text(STATUS)? {
        _ if !table.has(STATUS) => Ok(Status::Paid),
        "" | "-" => Ok(Status::Pending),
        text => {
            // A cause may follow a failure, as in "Gagal - rekening ditutup".
            let first =
                text.split(|c: char| !c.is_ascii_alphabetic()).next().and_then(Status::named);
            let status = Status::named(text).or(first.filter(|status| status.is_failure()));
            status.ok_or_else(|| {
                table.bad(STATUS, "is unknown: write success, pending, failed or returned")
            })
        }
    }
}

/// Whether the cell comes from the output of `refund list`. Such a cell describes the refund, and
/// says nothing about this transfer.
fn is_from_refund_list(Cell { heading, text, .. }: &Cell<'_>) -> bool {
    match *heading {
        "reason" => RefundReason::ALL.iter().any(|reason| reason.name() == text),
        "obstacle" => Obstacle::named(text).is_some(),
        "state" => text == "bounced",
        "accountid" => true,
        _ => false,
    }
}

/// Whether a cell outside the status column says that the row was not paid. The test is stricter if
/// the file has no status column.
fn denies_success(cell: &Cell<'_>, has_status: bool) -> bool {
    let whole = Status::named(&cell.text);
    if has_status {
        return whole.is_some_and(|it| {
            it.is_failure() || it == Status::Pending && is_status_heading(cell.heading)
        });
    }
    let denies = |part: &str| {
        Status::named(part).is_some_and(|it| it != Status::Paid) || DOUBTS.contains(&part)
    };
    let is_cause = ["fail", "error", "gagal"].iter().any(|part| cell.heading.contains(part))
        && !["-", "0"].contains(&&*cell.text);
    let text = cell.text.to_ascii_lowercase();
    is_cause
        || whole.is_some_and(|it| it != Status::Paid)
        || text.split(|c: char| !c.is_ascii_alphabetic()).any(denies)
}

/// Searches the columns that are not read for signs that a paid row was not paid.
#[derive(Default)]
pub(super) struct Doubts {
    /// For a file without a status column: the column, if any, in which the previous row said that
    /// it was paid. The outer `None` means that there is no previous row.
    previous: Option<Option<usize>>,
}

impl Doubts {
    pub(super) fn check(
        &mut self,
        table: &Table,
        used: &[Column],
        description: Option<&Cell<'_>>,
    ) -> Result<(), String> {
        let at = table.location();
        // A statement shows a return as a successful entry, so a status does not excuse its words.
        if let Some(cell) = description.filter(|cell| denies_success(cell, false)) {
            return Err(format!(
                "{at} would count as paid, but column {} suggests otherwise: give the row the \
                 status returned if the money came back, or else keep only the payment's name there",
                cell.index + 1
            ));
        }
        if table.is_mapped(STATUS) {
            return Ok(());
        }

        let has_status = table.has(STATUS);
        let cells = || {
            table.other_cells(used).filter(|cell| !(table.has(DUE_AT) && is_from_refund_list(cell)))
        };
        let next =
            "name the column of the transfer's result with --column status=HEADING, or add one";
        if let Some(cell) = cells().find(|cell| denies_success(cell, has_status)) {
            return Err(format!(
                "{at} would count as paid, but column {} suggests otherwise: {next}",
                cell.index + 1
            ));
        }
        let success = cells()
            .find(|cell| !has_status && Status::named(&cell.text) == Some(Status::Paid))
            .map(|cell| cell.index);
        let inconsistent_column = match self.previous.replace(success) {
            Some(previous) if previous != success => previous.or(success),
            _ => None,
        };
        match inconsistent_column {
            Some(index) => Err(format!(
                "column {} says of only some rows that they were paid, as {at} shows: {next}",
                index + 1
            )),
            None => Ok(()),
        }
    }
}
