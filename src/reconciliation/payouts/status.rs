//! Result of a transfer, in the words of banks, of Midtrans Payouts and of Xendit's payouts and
//! payout links.

use stampede_domain::RefundReason;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_input::table::{Cell, Column, Table, word};
use strum::IntoEnumIterator;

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
/// Words with which a description denies a success.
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

/// Returns the status of the current row. Without that column, only the clerk can say that it was
/// paid.
pub(super) fn read(table: &Table, is_all_paid: bool) -> Result<Status, String> {
    match table.text(STATUS)? {
        _ if !table.has(STATUS) && is_all_paid => Ok(Status::Paid),
        _ if !table.has(STATUS) => Err(format!(
            "{} does not say whether the transfer succeeded: name the column of its result with \
             --column status=HEADING, or pass --all-paid if you have checked that every one did",
            table.location()
        )),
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
        "reason" => RefundReason::iter().any(|reason| reason.name() == text),
        "obstacle" => Obstacle::named(text).is_some(),
        "state" => text == "bounced",
        "accountid" => true,
        _ => false,
    }
}

/// Whether a cell outside the status column is itself a status that denies the success.
fn is_denying_status(cell: &Cell<'_>) -> bool {
    Status::named(&cell.text).is_some_and(|status| {
        status.is_failure() || status == Status::Pending && is_status_heading(cell.heading)
    })
}

fn has_denying_word(description: &str) -> bool {
    let denies = |part: &str| {
        Status::named(part).is_some_and(|it| it != Status::Paid) || DOUBTS.contains(&part)
    };
    description.to_ascii_lowercase().split(|c: char| !c.is_ascii_alphabetic()).any(denies)
}

/// Searches a paid row's description, and its cells outside `used`, for a contradiction.
pub(super) fn check_no_denial(
    table: &Table,
    used: &[Column],
    description: Option<&Cell<'_>>,
) -> Result<(), String> {
    let refusal = |cell: &Cell<'_>, next| {
        let at = table.location();
        let column = cell.index + 1;
        Err(format!("{at} would count as paid, but column {column} suggests otherwise: {next}"))
    };

    // A statement shows a return as a successful entry, so a status does not excuse its words.
    if let Some(cell) = description.filter(|cell| has_denying_word(&cell.text)) {
        let next = "give the row the status returned if the money came back, or else keep only the \
                    payment's name there";
        return refusal(cell, next);
    }
    if table.is_mapped(STATUS) {
        return Ok(());
    }

    let is_about_refund = |cell: &Cell<'_>| table.has(DUE_AT) && is_from_refund_list(cell);
    let denial =
        table.other_cells(used).find(|cell| !is_about_refund(cell) && is_denying_status(cell));
    let next = "name the column of the transfer's result with --column status=HEADING, or add one";
    denial.map_or(Ok(()), |cell| refusal(&cell, next))
}
