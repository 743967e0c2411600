//! Model of the books (`books.proto`): how each command changed the model's totals and series.
//!
//! It keeps the sum of each day, and adds the days up for each report.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use stampede_chaos_history::{Request, ReversalKind, SeriesCode, Text, series_text};
use stampede_chaos_proto::admin::{Book, BookAmounts, BookLine, MovementKind};

use super::ledger::Ledger;
use super::log::LoggedCommand;
use super::reply::{Answer, Reply};

const DAY_MS: i64 = 86_400_000;
const JAKARTA_AHEAD_MS: i64 = 7 * 3_600_000;

/// The day in Jakarta, counted from 1970-01-01.
pub const fn day_in_jakarta(unix_ms: i64) -> i64 {
    unix_ms.saturating_add(JAKARTA_AHEAD_MS) / DAY_MS
}

/// The number and the sum of the movements, by the name of their book, their kind and their day.
type Journal<Name> = BTreeMap<(Name, MovementKind, i64), (u64, BookAmounts)>;

#[derive(Debug, Default)]
pub struct Books {
    money: Journal<Text>,
    stamps: Journal<SeriesCode>,
    /// The ledger's totals at the last booking. A command's movement is the change since then.
    booked_money: BookAmounts,
    booked_series: BTreeMap<SeriesCode, BookAmounts>,
    booked_stampings: u64,
}

impl Books {
    /// Books a command that `ledger` has just executed.
    pub fn follow(&mut self, ledger: &Ledger, command: &LoggedCommand, reply: &Reply) {
        let Some(kind) = kind_of(&reply.answer).filter(|_| !reply.replayed) else { return };
        let (request, answer) = last_step(command, &reply.answer);
        if let Some(gateway) = request.and_then(|request| gateway_of(ledger, request)) {
            self.follow_money(ledger, kind, gateway);
        }
        self.follow_stamps(ledger, kind, answer);
    }

    fn follow_money(&mut self, ledger: &Ledger, kind: MovementKind, gateway: &Text) {
        let totals = &ledger.totals;
        let kept_idr = totals.issued_value_idr + totals.fees_idr + totals.held_idr;
        let now = BookAmounts {
            received_idr: totals.received_idr,
            refunded_idr: totals.refunded_idr,
            reversed_idr: totals.reversed_idr,
            issued_value_idr: totals.issued_value_idr,
            fees_idr: totals.fees_idr,
            held_idr: totals.held_idr,
            refund_due_idr: totals.refund_due_idr,
            lost_idr: totals.lost_idr,
            balance_idr: kept_idr + totals.refund_due_idr - totals.lost_idr,
            ..BookAmounts::default()
        };
        let before = std::mem::replace(&mut self.booked_money, now);
        let day = day_in_jakarta(ledger.now_ms);
        enter(&mut self.money, (gateway.clone(), kind, day), minus(now, before));
    }

    fn follow_stamps(&mut self, ledger: &Ledger, kind: MovementKind, answer: &Answer) {
        let day = day_in_jakarta(ledger.now_ms);
        let used = ledger.totals.stampings - self.booked_stampings;
        self.booked_stampings = ledger.totals.stampings;
        for (&code, series) in &ledger.series {
            let now = BookAmounts {
                stock: series.remaining().cast_signed(),
                issued: series.issued.cast_signed(),
                voided: series.voided.cast_signed(),
                ..BookAmounts::default()
            };
            let before = self.booked_series.insert(code, now).unwrap_or_default();
            let mut moved = minus(now, before);
            if kind == MovementKind::Stamping {
                let replaced = std::mem::take(&mut moved);
                enter(&mut self.stamps, (code, MovementKind::Replacement, day), replaced);
            }
            if stamped_series(answer) == Some(code) {
                moved.used = used.cast_signed();
            }
            enter(&mut self.stamps, (code, kind, day), moved);
        }
    }

    /// The sum of all gateways' books, and then each of them by name.
    pub fn gateway_books(&self, days: &RangeInclusive<i64>) -> Vec<Book> {
        report(&self.money, days, ToString::to_string)
    }

    /// The sum of all series' books, and then each series' book by its code.
    pub fn series_books(&self, days: &RangeInclusive<i64>) -> Vec<Book> {
        report(&self.stamps, days, |code| series_text(*code))
    }
}

fn kind_of(answer: &Answer) -> Option<MovementKind> {
    Some(match answer {
        Answer::SeriesOpened => MovementKind::SeriesOpened,
        Answer::Recorded { serials: Some(_), .. } => MovementKind::Sale,
        Answer::Recorded { serials: None, .. } => MovementKind::UnappliedPayment,
        Answer::Stamped { .. } | Answer::StampUsed { .. } => MovementKind::Stamping,
        Answer::Voided { .. } => MovementKind::Void,
        Answer::RefundSettled => MovementKind::Payout,
        Answer::Reversed(reversed) => match reversed.reversal.effect.kind {
            ReversalKind::Refund => MovementKind::GatewayRefund,
            ReversalKind::Chargeback => MovementKind::Chargeback,
        },
        Answer::TransferFailed(_) => MovementKind::FailedTransfer,
        Answer::Corrected(it) if it.is_paid_twice() => MovementKind::GatewayRefund,
        Answer::Corrected(_) => MovementKind::Correction,
        Answer::SerialsSkipped { .. } => MovementKind::SerialsSkipped,
        Answer::Recovered { steps, .. } => match steps.as_slice() {
            [(_, payout @ (Answer::RefundSettled | Answer::Reversed(_)))] => kind_of(payout)?,
            _ => MovementKind::Recovery,
        },
        Answer::Placed { .. }
        | Answer::Cancelled
        | Answer::PolicySet
        | Answer::StepTaken
        | Answer::Claimed { .. }
        | Answer::Expired { .. }
        | Answer::RestoreRecorded
        | Answer::OfOtherLedger
        | Answer::Refused { .. }
        | Answer::SealRecorded => return None,
    })
}

/// Returns the request and the answer to book. For a recovery command they are those of its last
/// step, which names the payment or the serial.
fn last_step<'a>(
    command: &'a LoggedCommand,
    answer: &'a Answer,
) -> (Option<&'a Request>, &'a Answer) {
    if let Answer::Recovered { steps, .. } = answer
        && let Some((request, answer)) = steps.last()
    {
        return (Some(request), answer);
    }
    let LoggedCommand::Client(request) = command else { return (None, answer) };
    (Some(request), answer)
}

fn gateway_of<'a>(ledger: &'a Ledger, request: &'a Request) -> Option<&'a Text> {
    if let Request::RecordPayment { payment, .. }
    | Request::ReversePayment { payment, .. }
    | Request::CorrectEntry { payment, .. }
    | Request::SettleRefund { payment, .. }
    | Request::Refund { payment, .. } = request
    {
        return Some(&payment.gateway);
    }
    let (Request::VoidOrder { order } | Request::VoidForSellerFault { order }) = request else {
        return None;
    };
    let issued = ledger.orders.get(order)?.issued.as_ref()?;
    Some(&issued.paid_by.gateway)
}

fn stamped_series(answer: &Answer) -> Option<SeriesCode> {
    let (Answer::Stamped { series, .. } | Answer::StampUsed { serial: (series, _), .. }) = answer
    else {
        return None;
    };
    Some(*series)
}

fn enter<Name: Ord>(
    journal: &mut Journal<Name>,
    key: (Name, MovementKind, i64),
    moved: BookAmounts,
) {
    if moved != BookAmounts::default() {
        let (count, sum) = journal.entry(key).or_default();
        *count += 1;
        *sum = plus(*sum, moved);
    }
}

#[derive(Default)]
struct Draft {
    opening: BookAmounts,
    lines: BTreeMap<MovementKind, (u64, BookAmounts)>,
}

impl Draft {
    fn close(self, name: String) -> Book {
        let closing = self.lines.values().map(|(_, sum)| *sum).fold(self.opening, plus);
        let mut lines = Vec::new();
        for (kind, (movements, sum)) in self.lines {
            lines.push(BookLine { kind: kind.into(), movements, amounts: Some(sum) });
        }
        Book { name, opening: Some(self.opening), lines, closing: Some(closing) }
    }
}

fn report<Name>(
    journal: &Journal<Name>,
    days: &RangeInclusive<i64>,
    text_of: impl Fn(&Name) -> String,
) -> Vec<Book> {
    let mut drafts = BTreeMap::from([(String::new(), Draft::default())]);
    for ((name, kind, day), (movements, moved)) in journal {
        if day > days.end() {
            continue;
        }
        for name in [String::new(), text_of(name)] {
            let draft = drafts.entry(name).or_default();
            if day < days.start() {
                draft.opening = plus(draft.opening, *moved);
            } else {
                let (count, sum) = draft.lines.entry(*kind).or_default();
                *count += *movements;
                *sum = plus(*sum, *moved);
            }
        }
    }
    drafts.into_iter().map(|(name, draft)| draft.close(name)).collect()
}

fn plus(left: BookAmounts, right: BookAmounts) -> BookAmounts {
    combine(left, right, i64::wrapping_add)
}

fn minus(left: BookAmounts, right: BookAmounts) -> BookAmounts {
    combine(left, right, i64::wrapping_sub)
}

fn combine(left: BookAmounts, right: BookAmounts, by: impl Fn(i64, i64) -> i64) -> BookAmounts {
    BookAmounts {
        received_idr: by(left.received_idr, right.received_idr),
        refunded_idr: by(left.refunded_idr, right.refunded_idr),
        reversed_idr: by(left.reversed_idr, right.reversed_idr),
        issued_value_idr: by(left.issued_value_idr, right.issued_value_idr),
        fees_idr: by(left.fees_idr, right.fees_idr),
        held_idr: by(left.held_idr, right.held_idr),
        refund_due_idr: by(left.refund_due_idr, right.refund_due_idr),
        lost_idr: by(left.lost_idr, right.lost_idr),
        stock: by(left.stock, right.stock),
        issued: by(left.issued, right.issued),
        voided: by(left.voided, right.voided),
        used: by(left.used, right.used),
        balance_idr: by(left.balance_idr, right.balance_idr),
    }
}
