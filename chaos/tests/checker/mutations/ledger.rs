//! Mutations of the replicas' records (V1 to V7, V18).

use stampede_chaos_proto::admin;
use stampede_chaos_proto::admin::logged_command::Command as Logged;

use super::after_issue::is_payout;
use super::*;

#[test]
fn v1_acknowledged_order_lost_everywhere() {
    flags(&["V1"], |run| {
        let answer = answer(run, 600, is_issue);
        let op = answer.op;
        let first = serials(answer).first_number;
        delete_order(run, first);
        op
    });
}

/// Unlike a small run, this one is checked in several groups of shards.
#[test]
fn mutations_are_found_among_200_000_calls() {
    let shape = Shape {
        orders: 68_000,
        per_round: 32,
        capacity: 10_000_000,
        plain_percent: 84,
        audit_rounds: 2_000,
    };
    let mut run = clean_of(SEED, shape);
    let [mut deleted, mut one, mut other] =
        [8_000, 16_000, 24_000].map(|nth| answer(&mut run, nth, is_issue).clone());
    let first = serials(&mut deleted).first_number;
    delete_order(&mut run, first);
    in_scans(&mut run, |items| items.push(items[10_000].clone()));
    *serials(answer_of(&mut run, one.op)) = serials(&mut other).clone();
    *serials(answer_of(&mut run, other.op)) = serials(&mut one).clone();
    let altered = answer(&mut run, 32_000, is_issue);
    serials(altered).codes.fold ^= 1;
    let altered = altered.op;

    let verdict = verdict_of(&run);
    assert!(verdict.calls.total > 200_000, "{}", verdict.calls.total);
    let shown = |id| finding_of(&verdict, id).shown.iter();
    for (id, guilty) in [("V1", deleted.op), ("V11", one.op), ("V11", other.op), ("V3", altered)] {
        assert!(
            shown(id).any(|shown| shown.ops.contains(&guilty.0)),
            "{id}, {}: {}",
            guilty.0,
            summary(&verdict)
        );
    }
    assert!(shown("V5").any(|shown| shown.text.contains("twice")), "{}", summary(&verdict));
}

#[test]
fn v1_v13_acknowledged_order_lost_on_one_replica() {
    flags(&["V1", "V13"], |run| {
        run.scans
            .get_mut(&3)
            .unwrap()
            .retain(|item| !matches!(&item.item, Some(Item::Order(order)) if order.quantity == 3));
    });
}

#[test]
fn v2_serial_for_two_orders() {
    flags(&["V2", "V11"], |run| {
        let other = serials(answer(run, 10, is_issue)).clone();
        let answer = answer(run, 400, is_issue);
        *serials(answer) = other;
        answer.op
    });
}

#[test]
fn v2_duplicate_serial_in_a_late_response() {
    flags(&["V2"], |run| {
        let at_ns = answers(run).map(|answer| answer.at_ns).max().unwrap();
        let mut late = answer(run, 10, is_issue).clone();
        let other = answer(run, 400, is_issue);
        late.op = other.op;
        late.at_ns = at_ns;
        other.outcome = Outcome::Unknown { why: "deadline".into() };
        let op = late.op;
        run.records.push(Record::LateReturn(late));
        op
    });
}

#[test]
fn v3_wrong_printed_code() {
    flags_answer(&["V3"], 77, is_issue, |answer| {
        serials(answer).codes.fold ^= 1;
    });
}

/// Puts all payments in one batch, which may exceed its budget of codes, and removes the codes from
/// the last response to a repeated notification.
fn batch_without_codes(orders: u32) -> Run {
    let mut run = clean(SEED, orders, 24);
    for record in &mut run.records {
        if let Record::Invoke(Invoke { batch, request: Request::RecordPayment { .. }, .. }) = record
        {
            *batch = 1;
        }
    }
    let repeated = answers(&mut run).filter(|answer| is_repeated_issue(&answer.outcome)).last();
    serials(repeated.unwrap()).codes = CodesSeen::default();
    run
}

#[test]
fn v3_v8_v17_batch_may_omit_codes_only_beyond_its_budget() {
    let verdict = verdict_of(&batch_without_codes(12_000));
    assert_exit(&verdict, Exit::Held);
    violates_only("V3", &batch_without_codes(3_000));
}

#[test]
fn v3_single_call_without_codes() {
    flags_answer(&["V3"], 77, is_issue, |answer| {
        serials(answer).codes = CodesSeen::default();
    });
}

#[test]
fn v3_serial_outside_its_series() {
    flags_answer(&["V3"], 77, is_issue, |answer| {
        let shown = serials(answer);
        shown.first_number = 5;
        shown.codes = SerialCodes::new(KEY).fold(SERIES, 5, shown.quantity);
    });
}

#[test]
fn v4_series_counts_one_stamp_too_many() {
    flags(&["V4"], |run| {
        in_records(run, |item| {
            if let Item::Series(series) = item {
                series.issued += 1;
            }
        });
    });
}

#[test]
fn v5_payment_both_issued_and_refunded() {
    flags_answer(&["V5", "V8", "V17"], 30, is_repeated_issue, |answer| {
        written(answer).answer =
            WriteAnswer::Recorded { outcome: PaymentOutcome::AlreadyPaid, serials: None };
    });
}

#[test]
fn v6_totals_do_not_balance_or_differ_from_the_log() {
    let changes: [fn(&mut LedgerTotals); 2] =
        [|totals| totals.refund_due_idr += 1, |totals| totals.orders_cancelled += 1];
    for change in changes {
        flags(&["V6"], |run| change(last_totals(run)));
    }
}

fn violates_only(id: &str, run: &Run) {
    let verdict = verdict_of(run);
    let broken = verdict.invariants.iter().filter(|finding| finding.violations > 0);
    assert!(broken.map(|finding| &finding.id).eq([id]), "{}", summary(&verdict));
}

fn scanned_order(items: &mut [ScanLedgerResponse]) -> &mut stampede_chaos_proto::v1::Order {
    let orders = items.iter_mut().filter_map(|item| match &mut item.item {
        Some(Item::Order(order)) if order.paid_by.is_some() => Some(order),
        _ => None,
    });
    orders.into_iter().nth(700).unwrap()
}

#[test]
fn v1_record_differs_from_the_log() {
    flags(&["V1"], |run| {
        in_scans(run, |items| scanned_order(items).placed_at_ms += 1);
    });
    flags(&["V1"], |run| {
        in_scans(run, |items| header_of(items).totals.as_mut().unwrap().ledger_time_ms += 1);
    });
}

#[test]
fn v1_each_kind_of_record_is_compared_with_the_log() {
    fn time_or_value(item: &mut Item) -> Option<(&'static str, &mut i64)> {
        match item {
            Item::Payment(seen) => Some(("payment", &mut seen.recorded_at_ms)),
            Item::Refund(seen) => Some(("refund", &mut seen.due_at_ms)),
            Item::Stamping(seen) => Some(("stamping", &mut seen.stamped_at_ms)),
            Item::Policy(seen) => Some(("policy", &mut seen.set_at_ms)),
            Item::Series(seen) => Some(("series", &mut seen.face_value_idr)),
            _ => None,
        }
    }

    for wanted in ["payment", "refund", "stamping", "policy", "series"] {
        flags(&["V1"], |run| {
            in_scans(run, |items| {
                let mut fields =
                    items.iter_mut().filter_map(|item| time_or_value(item.item.as_mut()?));
                *fields.find(|(kind, _)| *kind == wanted).unwrap().1 += 1;
            });
        });
    }
}

#[test]
fn v1_acknowledgement_beyond_every_replica() {
    flags(&["V1", "V11"], |run| {
        let beyond = last_index(run) + 5;
        let answer = answer(run, 900, is_placed);
        written(answer).receipt.place.log_index = beyond;
        answer.op
    });
}

#[test]
fn v1_record_not_in_the_log() {
    flags(&["V1"], |run| {
        in_scans(run, |items| {
            let mut made_up = scanned_order(items).clone();
            made_up.order_id = "01890000-0000-7000-8000-000000000001".into();
            made_up.paid_by = None;
            made_up.serials = None;
            made_up.settled = None;
            made_up.state = stampede_chaos_proto::v1::OrderState::Expired.into();
            items.push(ScanLedgerResponse { item: Some(Item::Order(made_up)) });
        });
    });
}

#[test]
fn v1_unacknowledged_payment_lost() {
    flags(&["V1"], |run| {
        // No response reports it. Only the log has it.
        let op = answer(run, 600, is_issue).op;
        answer_of(run, op).outcome = unknown();
        drop_payment_of(run, op);
    });
}

#[test]
fn v3_v9_order_that_no_client_placed() {
    flags(&["V9", "V3"], |run| {
        let issue = answer(run, 400, is_issue).op;
        let Request::RecordPayment { order: wanted, .. } = request_of(run, issue) else {
            unreachable!()
        };
        let placings = invokes(run).filter(|invoke| invoke.request.placed_order() == Some(wanted));
        let ops: Vec<OpId> = placings.map(|invoke| invoke.op).collect();
        drop_calls(run, &ops);
    });
}

#[test]
fn v5_scanned_issued_order_with_refund_due() {
    flags(&["V5"], |run| {
        in_scans(run, |items| {
            let payment = items.iter_mut().find_map(|item| match &mut item.item {
                Some(Item::Payment(payment)) if payment.outcome == 1 => Some(payment),
                _ => None,
            });
            payment.unwrap().outcome =
                stampede_chaos_proto::v1::PaymentOutcome::RefundDueAlreadyPaid.into();
        });
    });
}

#[test]
fn v5_duplicate_key_in_a_scan() {
    let kinds: [fn(&Item) -> bool; 5] = [
        |item| matches!(item, Item::Order(_)),
        |item| matches!(item, Item::Payment(_)),
        |item| matches!(item, Item::Refund(_)),
        |item| matches!(item, Item::Stamping(_)),
        |item| matches!(item, Item::Policy(_)),
    ];
    for is_wanted in kinds {
        flags(&["V5"], |run| {
            in_scans(run, |items| {
                let again = items.iter().find(|item| item.item.as_ref().is_some_and(is_wanted));
                items.push(again.unwrap().clone());
            });
        });
    }
}

#[test]
fn v7_accepted_charge_missing_from_the_ledger() {
    flags(&["V7", "V1"], |run| {
        let op = answer(run, 600, is_issue).op;
        drop_payment_of(run, op);
        op
    });
}

/// The n-th charge in the provider's records.
fn charged(run: &mut Run, n: usize) -> &mut ProviderEvent {
    bookings(run).filter(|event| event.step == ProviderStep::ChargeAccepted).nth(n).unwrap()
}

#[test]
fn v7_charge_with_refused_notification() {
    flags(&["V7"], |run| {
        let answer = answer(run, 600, is_issue);
        let op = answer.op;
        let place = Some(written(answer).receipt.place);
        answer.outcome = refused("PAYMENT_ID_REUSED", place);
        drop_payment_of(run, op);
        op
    });
}

pub(super) fn drop_payment(run: &mut Run, wanted: &PaymentName) {
    drop_scanned(run, |item| {
        let Item::Payment(kept) = item else { return false };
        kept.name.as_ref().unwrap().payment_id == *wanted.payment_id
    });
}

fn drop_payment_of(run: &mut Run, op: OpId) {
    let Request::RecordPayment { payment, .. } = request_of(run, op) else { unreachable!() };
    drop_payment(run, &payment);
}

#[test]
fn v7_payment_differs_from_its_charge() {
    flags(&["V7"], |run| {
        charged(run, 500).amount_idr += 500;
    });
}

#[test]
fn v7_payment_without_charge() {
    flags(&["V7"], |run| {
        let payment = charged(run, 500).payment.clone();
        drop_bookings(run, |event| event.payment == payment);
    });
}

/// A payment for which the provider recorded only a charge and its notifications.
fn unrefunded_payment(run: &mut Run) -> PaymentName {
    let payouts = bookings(run).filter(|event| is_payout(event));
    let paid_back: Vec<PaymentName> = payouts.map(|event| event.payment.clone()).collect();
    bookings(run).find(|event| !paid_back.contains(&event.payment)).unwrap().payment.clone()
}

#[test]
fn v7_notification_without_charge_is_inconclusive() {
    cannot_confirm("V7", |run| {
        let payment = unrefunded_payment(run);
        drop_bookings(run, |event| {
            event.payment == payment && event.step == ProviderStep::ChargeAccepted
        });
    });
}

#[test]
fn v7_unanswered_notification_without_charge_is_inconclusive() {
    cannot_confirm("V7", |run| {
        let payment = unrefunded_payment(run);
        let is_lost = |step: &ProviderStep| {
            matches!(step, ProviderStep::ChargeAccepted | ProviderStep::NoticeAnswered { .. })
        };
        drop_bookings(run, |event| event.payment == payment && is_lost(&event.step));
    });
}

#[test]
fn v7_notification_answered_under_another_id_is_inconclusive() {
    cannot_confirm("V7", |run| {
        let payment = unrefunded_payment(run);
        run.records.retain_mut(|record| match record {
            Record::Provider(event) if event.payment == payment => {
                if matches!(event.step, ProviderStep::NoticeAnswered { .. }) {
                    event.payment.payment_id = "another".into();
                }
                event.step != ProviderStep::ChargeAccepted
            }
            _ => true,
        });
    });
}

#[test]
fn v18_clock_jump_expires_orders_early() {
    flags(&["V18"], |run| {
        // Replace the first payment after an entry of new orders, while all of them still await
        // payment.
        let is_order =
            |command: &admin::LoggedCommand| matches!(command.command, Some(Logged::PlaceOrder(_)));
        let has_orders = |entry: &ExportLogResponse| {
            entry.commands.len() > 1 && entry.commands.iter().all(is_order)
        };
        let at = run.log.iter().position(has_orders).unwrap() + 1;
        run.log[at].proposed_at_ms += 3_600_000;
        run.log[at].commands[0].command =
            Some(Logged::ExpireOrders(admin::ExpireOrders { limit: 1_000 }));
    });
}

#[test]
fn v18_overdue_order_keeps_its_stamps() {
    const LATER_MS: i64 = 70_000;
    let mut run = clean(SEED, ORDERS, PER_ROUND);
    // The ledger's time advances past the window of the last, unpaid order, and nothing expires.
    let entry = append_entry(&mut run);
    entry.proposed_at_ms += LATER_MS;
    let ExportLogResponse { log_index, proposed_at_ms, .. } = *entry;
    in_scans(&mut run, |items| {
        let header = header_of(items);
        header.applied_index = log_index;
        header.totals.as_mut().unwrap().ledger_time_ms = proposed_at_ms;
    });
    for record in &mut run.records {
        if let Record::Phase { at_ns, phase: Phase::Scan | Phase::End } = record {
            *at_ns += 10_000_000_000;
        }
    }
    violates_only("V18", &run);
}

#[test]
fn v11_order_accepted_after_its_series_was_closed() {
    let verdict = flags(&["V11"], |run| {
        let close = admin::SetSeriesStateRequest {
            series_code: series_text(SERIES),
            state: stampede_chaos_proto::v1::SeriesState::Closed.into(),
            version: 1,
        };
        let command = Some(Logged::SetSeriesState(close));
        let is_midway =
            |entry: &&mut ExportLogResponse| entry.log_index >= 100 && !entry.commands.is_empty();
        let entry = run.log.iter_mut().find(is_midway).unwrap();
        entry.commands.push(admin::LoggedCommand { command });
    });

    let finding = finding_of(&verdict, "V11");
    assert!(finding.shown.iter().any(|shown| shown.text.contains("SERIES_CLOSED")), "{finding:?}");
}
