//! Rows of a gateway's statement: Midtrans' dashboard export, and Xendit's balance history and
//! transactions report.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::domain::{OrderId, PaymentId};
use crate::input::gateway::{Source, parse_extended_order, parse_own_order};
use crate::input::table::{Column, Notify, Table};
use crate::input::typed::dates::{self, DateOrder};
use crate::input::typed::time::Zone;

const ORDER_ID: Column = &["orderid"];
const REFERENCE: Column = &["reference", "referenceid", "externalid"];
const AMOUNT: Column = &["amount", "grossamount"];
const CURRENCY: Column = &["currency"];
const STATUS: Column = &["transactionstatus", "status"];
const TYPE: Column = &["transactiontype", "type"];
const TIME: Column =
    &["datetime", "createddateiso", "settlementtime", "transactiontime", "createddate", "datecreated", "paymentdate", "time"];
const EARLIER_TIME: Column = &["transactiontime"];
const LINE_TYPE: Column = &["linetype"];
const DIRECTION: Column = &["debitorcredit"];
const PRODUCT_ID: Column = &["productid"];
const TRANSACTION_ID: Column = &["transactionid"];
const INVOICE_ID: Column = &["invoiceid"];
const CHANNEL: Column = &["paymentchannel", "channelname"];

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Movement {
    Paid,
    /// Paid, but the gateway may still deny it.
    Captured,
    /// The whole payment went back, as far as the statement says.
    Reversed,
    PartlyReversed,
    /// An attempt was denied or cancelled. It is a reversal if the same transaction was paid
    /// before.
    Denied,
}

impl Movement {
    pub(super) const fn is_payment(self) -> bool {
        matches!(self, Self::Paid | Self::Captured)
    }
}

/// A row in which money may have moved. It holds no personal data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) row: u64,
    pub(super) movement: Movement,
    pub(super) amount_idr: i64,
    pub(super) at_ms: i64,
    /// The payment's id in its notification, if the statement shows it for certain.
    pub(super) notified_as: Option<String>,
    /// Otherwise, ids by which the ledger recognises its notification from feature level 1 on. The
    /// first is the one to record it under.
    pub(super) linked_ids: Vec<String>,
    /// A digest of the statement's own id, which is the same in a repeated row.
    pub(super) key: Option<String>,
    /// The same for Midtrans' id of the attempt.
    pub(super) transaction: Option<String>,
}

/// Returns the key of a payment id. Xendit's reports drop its prefix, such as `ewc_` or `py-`.
pub(super) fn key_of(source: Source, id: &str) -> String {
    let is_prefix =
        |prefix: &str| source == Source::Xendit && prefix.len() <= 5 && prefix.bytes().all(|byte| byte.is_ascii_lowercase());
    let id = id.split_once(['_', '-']).filter(|(prefix, _)| is_prefix(prefix)).map_or(id, |(_, rest)| rest);
    blake3::hash(id.as_bytes()).to_hex()[..32].to_owned()
}

pub(crate) struct Statement {
    pub(super) table: Table,
    pub(super) source: Source,
    zone: Zone,
    date_order: Option<DateOrder>,
    /// The times of its earliest and latest payment so far.
    pub(super) span: Option<(i64, i64)>,
}

impl Statement {
    pub(crate) fn open(
        file: &Path,
        source: Source,
        zone: Zone,
        date_order: Option<DateOrder>,
        notify: Notify,
    ) -> Result<Self, String> {
        let table = match source {
            Source::Midtrans => Table::open(file, &[ORDER_ID, AMOUNT, STATUS, TIME], notify)?,
            Source::Xendit => Table::open(file, &[REFERENCE, AMOUNT, TYPE, TIME], notify)?,
        };
        if source == Source::Xendit && !table.has(STATUS) && !(table.has(LINE_TYPE) && table.has(DIRECTION)) {
            return Err("it needs the column Status, or the columns Line Type and Debit or Credit".to_owned());
        }
        Ok(Self { table, source, zone, date_order, span: None })
    }

    /// Returns the next movement of money with its order, which is `None` for another system's.
    pub(super) fn next(&mut self) -> Result<Option<(Option<OrderId>, Entry)>, String> {
        let merchant_id = if self.source == Source::Midtrans { ORDER_ID } else { REFERENCE };
        while self.table.next(merchant_id)? {
            let table = &self.table;
            let movement = if self.source == Source::Midtrans { midtrans_movement(table)? } else { xendit_movement(table)? };
            let Some(movement) = movement else { continue };
            let time = if table.text(TIME)?.is_empty() && table.has(EARLIER_TIME) { EARLIER_TIME } else { TIME };
            let at_ms = dates::parse(table.text(time)?, self.zone, self.date_order).map_err(|why| table.bad(time, why))?;
            if !["", "idr", "rp"].contains(&table.word(CURRENCY)?.as_str()) {
                return Err(table.bad(CURRENCY, "must be IDR"));
            }
            let (id, invoice) = (table.text(merchant_id)?, table.text(INVOICE_ID)?);
            if id.is_empty() && self.source == Source::Midtrans {
                return Err(table.bad(ORDER_ID, "is empty"));
            }
            let (notified_as, own_id) = match self.source {
                Source::Midtrans => (parse_own_order(id).map(|_| id), id),
                Source::Xendit if invoice.is_empty() => (None, table.text(PRODUCT_ID)?),
                // A spreadsheet may have turned it into a number.
                Source::Xendit => (PaymentId::new(invoice).ok().map(|_| invoice), invoice),
            };
            let amount_idr = if movement.is_payment() { table.rupiah(AMOUNT)? } else { table.unsigned_rupiah(AMOUNT)? };
            let key = (!own_id.is_empty()).then(|| key_of(self.source, own_id));
            let attempt = Some(table.text(TRANSACTION_ID)?).filter(|id| self.source == Source::Midtrans && !id.is_empty());
            let transaction = attempt.map(|id| key_of(self.source, id));
            let entry = Entry {
                row: table.row,
                movement,
                amount_idr,
                at_ms,
                linked_ids: if self.source == Source::Xendit && notified_as.is_none() {
                    linked_ids(table, own_id, id)?
                } else {
                    Vec::new()
                },
                notified_as: notified_as.map(str::to_owned),
                key,
                transaction,
            };
            if movement.is_payment() {
                self.span = Some(self.span.map_or((at_ms, at_ms), |(first, last)| (first.min(at_ms), last.max(at_ms))));
            }
            return Ok(Some((parse_own_order(id).or_else(|| parse_extended_order(id)), entry)));
        }
        Ok(None)
    }
}

/// Xendit's ids are UUIDs or 24 hexadecimal digits. Anything else was altered by a spreadsheet.
fn linked_ids(table: &Table, product_id: &str, reference: &str) -> Result<Vec<String>, String> {
    let uuid = product_id.get(product_id.len().saturating_sub(36)..).and_then(|tail| OrderId::parse(tail).ok());
    let is_hex = product_id.len() == 24 && product_id.bytes().all(|byte| byte.is_ascii_hexdigit());
    // Without that column, the row may be an invoice's, whose notification has another id.
    if !table.has(INVOICE_ID) || PaymentId::new(product_id).is_err() || (uuid.is_none() && !is_hex) {
        return Ok(Vec::new());
    }
    // The first API of two wallets has no id of its own, so the ledger names its payments so.
    let channel = table.word(CHANNEL)?.to_ascii_uppercase();
    let wallet =
        ["DANA", "LINKAJA"].into_iter().find(|wallet| channel.ends_with(wallet) && parse_own_order(reference).is_some());
    Ok([Some(product_id.to_owned()), wallet.map(|wallet| format!("{wallet}-{reference}"))].into_iter().flatten().collect())
}

fn is_reversal(word: &str) -> bool {
    ["refund", "chargeback", "reversal", "reversed", "void"].iter().any(|kind| word.contains(kind))
}

fn midtrans_movement(table: &Table) -> Result<Option<Movement>, String> {
    let (status, kind) = (table.word(STATUS)?, table.word(TYPE)?);
    Ok(Some(match status.as_str() {
        "pending" | "authorize" | "challenge" | "expire" | "expired" | "failure" | "failed" => return Ok(None),
        "cancel" | "cancelled" | "canceled" | "deny" | "denied" => Movement::Denied,
        _ if status.contains("partial") || kind.contains("partial") => Movement::PartlyReversed,
        _ if is_reversal(&status) || is_reversal(&kind) => Movement::Reversed,
        _ if ["withdrawal", "payout", "disbursement"].contains(&kind.as_str()) => return Ok(None),
        "settlement" | "settled" => Movement::Paid,
        "capture" | "success" => Movement::Captured,
        _ => return Err(table.bad(STATUS, "is not one of Midtrans' transaction statuses")),
    }))
}

fn xendit_movement(table: &Table) -> Result<Option<Movement>, String> {
    let (kind, line, status) = (table.word(TYPE)?, table.word(LINE_TYPE)?, table.word(STATUS)?);
    if table.has(LINE_TYPE) && table.has(DIRECTION) {
        return Ok(match (line.as_str(), table.word(DIRECTION)?.as_str()) {
            ("fee" | "vat" | "feereversal" | "vatreversal", _) => None,
            ("transaction", "credit") => Some(Movement::Paid).filter(|_| !is_reversal(&kind) && !kind.contains("topup")),
            ("transaction", "debit") => is_reversal(&kind).then_some(Movement::Reversed),
            ("transactionreversal", direction) => (direction == "debit").then_some(Movement::Reversed),
            ("transaction", _) => return Err(table.bad(DIRECTION, "must be DEBIT or CREDIT")),
            _ => return Err(table.bad(LINE_TYPE, "must be TRANSACTION, FEE or VAT, or a reversal of one")),
        });
    }
    Ok(match status.as_str() {
        "pending" | "failed" | "expired" | "cancelled" | "canceled" => None,
        _ if is_reversal(&status) || is_reversal(&kind) => Some(Movement::Reversed),
        "success" | "successful" => kind.contains("payment").then_some(Movement::Paid),
        _ => return Err(table.bad(STATUS, "is not one of Xendit's transaction statuses")),
    })
}
