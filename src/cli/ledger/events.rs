//! `events`: follows the ledger's event stream.

use std::io;
use std::str::FromStr;

use clap::Args;
use hex::FromHex;
use serde_json::{Value, json};
use stampede_admin::limits::WATCH_PROGRESS_INTERVAL;
use stampede_base::escape::escape;
use stampede_base::exit::Failure;
use stampede_client::connection::Call;
use stampede_client::{Global, note, terminal};
use stampede_input::typed;
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_proto::admin::ledger_event::Event;
use stampede_proto::admin::refund_command::Command as Step;
use stampede_proto::admin::refund_command::note::Fact;
use stampede_proto::admin::{LedgerEntry, RefundCommand, WatchLedgerRequest, WatchLedgerResponse};
use tokio::time::timeout;
use tonic::Streaming;

use super::payment::{correct, reverse, undo};
use super::{approve, series, settings};
use crate::output::short_name;

#[derive(Debug, Args)]
pub(crate) struct EventsArgs {
    /// Where to start: a log index, or the `next` value of the last line read. A `next` value
    /// resumes without duplicates or gaps, and is refused if the ledger has a different history
    #[arg(long, value_name = "NEXT", default_value = "0")]
    from: Position,
    /// Exit after this many events
    #[arg(long, value_name = "COUNT", value_parser = typed::count::<u64>)]
    limit: Option<u64>,
}

/// Resume position: a log entry, and the number of its events that were already read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Position {
    log_index: u64,
    events: usize,
    /// Hash of the entry's audit record, which identifies the history.
    record: Option<[u8; 32]>,
}

impl FromStr for Position {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut parts = text.splitn(3, '.');
        let log_index = parts.next().and_then(|part| part.parse().ok());
        let events = parts.next().map_or(Some(0), |part| part.parse().ok());
        let record = parts.next().map(<[u8; 32]>::from_hex).transpose();
        match (log_index, events, record) {
            (Some(log_index), Some(events), Ok(record)) => Ok(Self { log_index, events, record }),
            _ => Err("must be a log index, or the `next` value of a line, with or without its \
                      last part"
                .to_owned()),
        }
    }
}

/// Prints one JSON object per line regardless of `--output`, because a table cannot be endless.
/// Resumes at any available server when a stream ends.
pub(crate) async fn run(global: &Global, args: EventsArgs) -> Result<(), Failure> {
    if let Some(record) = args.from.record {
        // Open a first watch only to have the server check the entry's hash, which it does only for
        // a watch that starts after the entry. The real watch below starts at the entry itself,
        // because some of its events may be unread.
        let behind = WatchLedgerRequest {
            from_index: args.from.log_index.saturating_add(1),
            after: record.to_vec(),
        };
        watch(global, &behind).await?;
    }
    let mut next = WatchLedgerRequest { from_index: args.from.log_index, after: Vec::new() };
    let mut left = args.limit.unwrap_or(u64::MAX);
    while left > 0 {
        let mut answers = watch(global, &next).await.map_err(|failure| {
            match next.from_index > args.from.log_index {
                true => Failure {
                    next: "resume with the `next` value of the last line read: --from NEXT"
                        .to_owned(),
                    ..failure
                },
                false => failure,
            }
        })?;
        if print_until_interrupted(&mut answers, args.from, &mut next, &mut left).await.is_err() {
            // The reader has closed the pipe (`| head`), which is not an error.
            return Ok(());
        }
    }
    Ok(())
}

async fn watch(
    global: &Global,
    request: &WatchLedgerRequest,
) -> Result<Streaming<WatchLedgerResponse>, Failure> {
    let call = Call::read("watching the ledger");
    global.admins().send(&call, Client::watch_ledger, request).await
}

/// # Errors
/// Standard output is closed.
async fn print_until_interrupted(
    answers: &mut Streaming<WatchLedgerResponse>,
    from: Position,
    next: &mut WatchLedgerRequest,
    left: &mut u64,
) -> io::Result<()> {
    loop {
        // The server sends progress messages regularly, so silence means that it is gone.
        let Ok(answer) = timeout(3 * WATCH_PROGRESS_INTERVAL, answers.message()).await else {
            return Ok(());
        };
        match answer {
            Ok(Some(answer)) => {
                for line in
                    answer.entry.iter().flat_map(|entry| lines(entry, &answer.next_after, from))
                {
                    terminal::write_line(&escape(&line.to_string()))?;
                    *left -= 1;
                    if *left == 0 {
                        return Ok(());
                    }
                }
                if answer.next_index != next.from_index {
                    *next = WatchLedgerRequest {
                        from_index: answer.next_index,
                        after: answer.next_after,
                    };
                }
            }
            Ok(None) => return Ok(()),
            Err(status) => {
                note!("stream interrupted at log index {}: {}", next.from_index, status.message());
                return Ok(());
            }
        }
    }
}

/// Renders the entry's events after `from`. `record` is the hash of the entry's audit record.
fn lines(entry: &LedgerEntry, record: &[u8], from: Position) -> impl Iterator<Item = Value> {
    let record = hex::encode(record);
    let known = if entry.log_index == from.log_index { from.events } else { 0 };
    let line = move |(nth, event): (usize, &stampede_proto::admin::LedgerEvent)| {
        let (name, mut line) = event.event.as_ref().map_or(("unknown", json!({})), describe);
        line["event"] = json!(name);
        line["log_index"] = json!(entry.log_index);
        line["offset"] = json!(event.offset);
        line["ledger_time_ms"] = json!(entry.ledger_time_ms);
        line["next"] = json!(format!("{}.{nth}.{record}", entry.log_index));
        line
    };
    (1..).zip(&entry.events).skip(known).map(line)
}

fn describe(event: &Event) -> (&'static str, Value) {
    match event {
        Event::SeriesOpened(series) => (
            "series_opened",
            json!({"series": series.series_code, "first_number": series.first_number, "capacity": series.capacity,
                "face_value_idr": series.face_value_idr, "payment_window_ms": series.payment_window_ms,
                "floor": series.floor}),
        ),
        Event::OrderPlaced(order) => (
            "order_placed",
            json!({"order_id": order.order_id, "account_id": order.account_id, "series": order.series_code,
                "quantity": order.quantity, "amount_idr": order.amount_idr, "expires_at_ms": order.expires_at_ms}),
        ),
        Event::PaymentRecorded(paid) => {
            let name = paid.payment.clone().unwrap_or_default();
            let serials = paid.serials.as_ref();
            (
                "payment_recorded",
                json!({"payment": format!("{}/{}", name.gateway, name.payment_id), "order_id": paid.order_id,
                    "amount_idr": paid.amount_idr, "outcome": short_name(paid.outcome().as_str_name(), "PAYMENT_OUTCOME_"),
                    "series": serials.map(|serials| &serials.series_code), "first_number": serials.map(|serials| serials.first_number),
                    "stamps": serials.map(|serials| serials.quantity), "fee_idr": paid.fee_idr}),
            )
        }
        Event::PaymentReversed(reversed) => {
            ("payment_reversed", Value::from_iter(reverse::describe(reversed.clone())))
        }
        Event::EntryCorrected(correction) => {
            ("entry_corrected", Value::from_iter(correct::describe(correction.clone())))
        }
        Event::TransferFailed(failed) => {
            ("transfer_failed", Value::from_iter(undo::describe(failed.clone())))
        }
        Event::RefundStep(step) => refund_step(step),
        Event::OrderCancelled(order) => ("order_cancelled", json!({"order_id": order.order_id})),
        Event::OrderExpired(order) => ("order_expired", json!({"order_id": order.order_id})),
        Event::OrderVoided(order) => (
            "order_voided",
            json!({"order_id": order.order_id, "refund_due_idr": order.refund_idr}),
        ),
        Event::DocumentStamped(stamp) => (
            "document_stamped",
            json!({"order_id": stamp.order_id, "document_sha256": hex::encode(&stamp.document_sha256),
                "series": stamp.series_code, "number": stamp.number,
                "document_ref": Some(&stamp.document_ref).filter(|reference| !reference.is_empty())}),
        ),
        Event::SealRecorded(sealed) => (
            "seal_recorded",
            json!({"series": sealed.series_code, "number": sealed.number,
                "document_sha256": hex::encode(&sealed.document_sha256), "sealed_sha256": hex::encode(&sealed.sealed_sha256)}),
        ),
        Event::RefundSettled(refund) => (
            "refund_settled",
            json!({"payment": format!("{}/{}", refund.gateway, refund.payment_id), "amount_idr": refund.amount_idr,
                "reference": refund.reference}),
        ),
        Event::SeriesStateSet(change) => (
            "series_state_set",
            json!({"series": change.series_code, "state": series::state_name(change.state())}),
        ),
        Event::PolicySet(policy) => (
            "policy_set",
            json!({"version": policy.version, "void_refund_percent": policy.void_refund_percent,
                "void_window_ms": policy.void_window_ms}),
        ),
        Event::HistoryRestored(restore) => (
            "history_restored",
            json!({"old_cluster_id": restore.old_cluster_id, "restored_at_ms": restore.restored_at_ms}),
        ),
        Event::SerialKeyRotated(rotation) => (
            "serial_key_rotated",
            json!({"from_key_check": rotation.from_key_check, "to_key_check": rotation.to_key_check}),
        ),
        Event::SerialsSkipped(skipped) => {
            let gap = skipped.gap.unwrap_or_default();
            (
                "serials_skipped",
                json!({"series": skipped.series_code, "first_number": gap.first_number, "end_number": gap.end_number}),
            )
        }
    }
}

fn refund_step(step: &RefundCommand) -> (&'static str, Value) {
    let (name, mut fields) = match &step.command {
        None => return ("unknown", json!({})),
        Some(Step::SetPolicy(policy)) => {
            return ("refund_policy_set", Value::from_iter(settings::refunds::describe(policy)));
        }
        Some(Step::Approve(approved)) => {
            ("entry_approved", approved.entry.iter().flat_map(approve::describe).collect())
        }
        Some(Step::Allow(at)) => {
            ("entry_allowed", json!({"entry": format!("{}.{}", at.log_index, at.offset)}))
        }
        Some(Step::Claim(batch)) => ("refund_claimed", json!({"batch": batch})),
        Some(Step::Unclaim(batch)) => ("refund_unclaimed", json!({"batch": batch})),
        Some(Step::Retry(_)) => ("refund_retried", json!({})),
        Some(Step::OpenDispute(reference)) => ("dispute_opened", json!({"reference": reference})),
        Some(Step::FailTransfer(reference)) => ("transfer_failed", json!({"reference": reference})),
        Some(Step::Defer(deferred)) => ("refund_deferred", json!({"obstacle": deferred.obstacle})),
        Some(Step::Start(it)) => (
            "attempt_started",
            json!({"attempt": it.number, "link": it.link, "amount_idr": it.amount_idr}),
        ),
        Some(Step::Resend(it)) => ("attempt_resent", json!({"attempt": it.number})),
        Some(Step::Accept(it)) => {
            ("attempt_accepted", json!({"attempt": it.number, "reference": it.reference}))
        }
        Some(Step::Fail(it)) => {
            ("attempt_failed", json!({"attempt": it.number, "obstacle": it.obstacle}))
        }
        Some(Step::Note(it)) => match &it.fact {
            Some(Fact::Obstacle(obstacle)) => {
                ("attempt_noted", json!({"attempt": it.number, "obstacle": obstacle}))
            }
            Some(Fact::Recipient(_)) => ("link_addressed", json!({"attempt": it.number})),
            None => ("unknown", json!({})),
        },
        Some(Step::Abandon(number)) => ("attempt_abandoned", json!({"attempt": number})),
        Some(Step::RecordPayout(it)) => {
            ("attempt_paid", json!({"attempt": it.number, "reference": it.reference}))
        }
    };
    fields["payment"] =
        json!(step.payment.as_ref().map(|name| format!("{}/{}", name.gateway, name.payment_id)));
    (name, fields)
}

#[cfg(test)]
mod tests {
    use stampede_proto::admin::{LedgerEvent, OrderEnded};

    use super::*;

    fn expired(orders: &[&str]) -> LedgerEntry {
        // All events come from one command, so they have the same offset.
        let event = |order_id: &&str| {
            let event = Event::OrderExpired(OrderEnded { order_id: (*order_id).to_owned() });
            LedgerEvent { offset: 0, event: Some(event) }
        };
        LedgerEntry {
            log_index: 812,
            events: orders.iter().map(event).collect(),
            ..LedgerEntry::default()
        }
    }

    #[test]
    fn resumes_after_any_line_even_within_an_entry() {
        let entry = expired(&["a", "b", "c"]);
        let read = |from: &str| lines(&entry, &[7; 32], from.parse().unwrap()).collect::<Vec<_>>();
        let all = read("812");
        assert_eq!(all.len(), 3);
        for (known, line) in (1..).zip(&all) {
            assert_eq!(read(line["next"].as_str().unwrap()), all[known..], "after {line}");
        }
        assert_eq!(read("811.2"), all, "the count refers to another entry");
        assert_eq!(read("812.1"), all[1..], "the hash is optional");
        for bad in ["", "812.", ".1", "812.1.", "812.1.2", "-1", "now"] {
            assert!(bad.parse::<Position>().is_err(), "{bad}");
        }
    }
}
