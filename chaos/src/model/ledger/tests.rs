//! Table tests of the model: the result of each request, and the state that it leaves.

use super::*;

pub(crate) const SERIES: SeriesCode = *b"A24";

/// Opens a series of five stamps at Rp10,000 with a payment window of one second. Then applies each
/// row's command at the row's time, in a log entry of its own.
pub(crate) fn replayed(rows: &[(i64, LoggedCommand)]) -> (Ledger, Vec<Reply>) {
    let open = Request::OpenSeries {
        series: SERIES,
        first_number: 100,
        capacity: 5,
        face_value_idr: 10_000,
        payment_window_ms: 1_000,
    };
    let mut ledger = Ledger::default();
    ledger.apply(Place { log_index: 1, offset: 0 }, 0, &LoggedCommand::Client(open));
    let places = (2..).map(|log_index| Place { log_index, offset: 0 });
    let replies = places
        .zip(rows)
        .map(|(place, (at_ms, command))| ledger.apply(place, *at_ms, command))
        .collect();
    (ledger, replies)
}

pub(crate) fn place(order: u8, quantity: u32) -> LoggedCommand {
    LoggedCommand::Client(Request::PlaceOrder {
        order: [order; 16],
        account: "buyer".into(),
        series: SERIES,
        quantity,
    })
}

pub(crate) fn pay(name: &str, order: u8, amount_idr: i64) -> LoggedCommand {
    let payment = PaymentName { gateway: "g".into(), payment_id: name.into() };
    LoggedCommand::Client(Request::RecordPayment {
        payment,
        order: [order; 16],
        amount_idr,
        details: None,
    })
}

pub(crate) fn void(order: u8) -> LoggedCommand {
    LoggedCommand::Client(Request::VoidOrder { order: [order; 16] })
}

pub(crate) fn stamp(order: u8, document: u8) -> LoggedCommand {
    LoggedCommand::Client(Request::StampDocument { order: [order; 16], document: [document; 32] })
}

pub(crate) fn settle(name: &str, amount_idr: i64, reference: &str) -> LoggedCommand {
    let payment = PaymentName { gateway: "g".into(), payment_id: name.into() };
    let reference = reference.into();
    LoggedCommand::Client(Request::SettleRefund { payment, amount_idr, reference })
}

pub(crate) fn cancel(order: u8) -> LoggedCommand {
    LoggedCommand::Client(Request::CancelOrder { order: [order; 16] })
}

pub(crate) fn expire(limit: u32) -> LoggedCommand {
    LoggedCommand::ExpireOrders { limit }
}

pub(crate) fn outcomes(replies: &[Reply]) -> Vec<String> {
    let text = |reply: &Reply| match &reply.answer {
        Answer::Recorded { outcome, .. } => format!("{outcome:?}"),
        Answer::Refused { reason, .. } => reason.to_string(),
        Answer::Placed { .. } => "Placed".to_owned(),
        Answer::Expired { .. } => "Expired".to_owned(),
        other => format!("{other:?}"),
    };
    replies.iter().map(|reply| text(reply) + if reply.replayed { " again" } else { "" }).collect()
}

/// Like [`replayed`], but each row also states the outcome that its command must have.
#[track_caller]
pub(crate) fn expect(rows: &[(i64, LoggedCommand, &str)]) -> Ledger {
    let (commands, expected): (Vec<_>, Vec<&str>) =
        rows.iter().map(|(at_ms, command, outcome)| ((*at_ms, command.clone()), *outcome)).unzip();
    let (ledger, replies) = replayed(&commands);
    assert_eq!(outcomes(&replies), expected);
    ledger
}

#[test]
fn payment_outcomes_follow_the_protocol_order() {
    let ledger = expect(&[
        (0, place(1, 2), "Placed"),
        (0, pay("a", 9, 20_000), "OrderUnknown"),
        (0, pay("b", 1, 10_000), "WrongAmount"),
        (0, pay("c", 1, 20_000), "Applied"),
        (0, pay("c", 1, 20_000), "Applied again"),
        (0, pay("c", 1, 30_000), "PAYMENT_ID_REUSED"),
        (0, pay("d", 1, 20_000), "AlreadyPaid"),
        (0, place(2, 1), "Placed"),
        (0, cancel(2), "Cancelled"),
        (0, cancel(2), "Cancelled again"),
        (0, pay("e", 2, 10_000), "OrderCancelled"),
        (0, cancel(1), "ORDER_ISSUED"),
        (0, cancel(9), "ORDER_UNKNOWN"),
    ]);
    let LedgerTotals { received_idr, issued_value_idr, refund_due_idr, .. } = ledger.totals;
    assert_eq!((received_idr, issued_value_idr, refund_due_idr), (80_000, 20_000, 60_000));
}

#[test]
fn orders_expire_oldest_first_and_late_payment_issues_while_in_stock() {
    let ledger = expect(&[
        (0, place(1, 3), "Placed"),
        (1, place(2, 2), "Placed"),
        (2, place(3, 1), "STOCK_EXHAUSTED"),
        (1_000, expire(10), "Expired"),
        (1_001, place(4, 3), "Placed"),
        (1_002, expire(10), "Expired"),
        (1_002, pay("late", 1, 30_000), "NoStock"),
        (1_003, pay("fits", 2, 20_000), "Applied"),
        (1_003, cancel(1), "ORDER_EXPIRED"),
    ]);
    assert_eq!(
        ledger.orders[&[2; 16]].issued.as_ref().map(|issued| issued.first_number),
        Some(100)
    );
}

#[test]
fn rows_up_to_an_id_stop_at_the_last_matching_block() {
    let (ledger, _) = replayed(&[2, 4, 6, 3, 8].map(|order| (0, place(order, 1))));
    assert_eq!([1, 2, 3, 7, 8].map(|id| ledger.rows_up_to([id; 16])), [0, 2, 4, 4, 5]);
}
