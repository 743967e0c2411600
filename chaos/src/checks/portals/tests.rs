//! Tests of V32 and V33: a clean record holds, and each alteration of it is reported by name.

use serde_json::json;
use stampede_chaos_history::wire::portals::{
    Delivery, PortalFeedPage, Progress, QuotaSet, Reaction, Secret,
};
use stampede_chaos_history::{Outcome, Phase, Request};
use stampede_chaos_model::{
    ACCOUNT_QUOTA_EXCEEDED, Answer, LEDGER_RESTORED, Ledger, LoggedCommand, PORTAL_QUOTA_EXCEEDED,
};
use stampede_chaos_proto::admin::quota_limit::Limit;
use stampede_chaos_proto::admin::{
    ListQuotasResponse, PortalQuota, QuotaLimit, QuotaTerms, SetQuotaRequest,
};
use stampede_chaos_proto::v1::{Event, Position, ReadMark};

use super::signature::{event_in, is_signed_with, signature};
use super::*;
use crate::evidence::{OutcomeKind, RequestKind};
use crate::fixtures::{self, AMOUNT_IDR, SERIES, at, found_by, name};
use crate::replay::execute;

const SECRETS: [&str; 2] = ["whsec_b2xk", "whsec_bmV3"];
/// Entry n is at n times this many milliseconds.
const STEP_MS: i64 = 10_000;
/// The log index of the rotation. Its overlap ends with the next entry.
const ROTATION: u64 = 7;

fn quota(version: u32) -> SetQuotaRequest {
    let portal_limit = Some(QuotaLimit { limit: Some(Limit::Stamps(2)) });
    SetQuotaRequest {
        portal: String::new(),
        terms: Some(QuotaTerms { version, portal_limit, account_limit: None }),
    }
}

/// Portal `a` has events at the indexes 6, 8, 8 and 9, and portal `b` has one at 10.
fn model(seen: &[Seen]) -> PortalModel {
    let place = |order, account: &str| Request::PlaceOrder {
        order: [order; 16],
        account: account.into(),
        series: SERIES,
        quantity: 1,
    };
    let payment = name("one");
    let order = [1; 16];
    let client = LoggedCommand::Client;
    let set = |version| LoggedCommand::SetQuota(Box::new(quota(version)));
    let open = Request::OpenSeries {
        series: SERIES,
        first_number: 1,
        capacity: 9,
        face_value_idr: 10_000,
        payment_window_ms: 50_000,
    };
    let log = [
        vec![client(open)],
        vec![set(1)],
        vec![set(1), set(3)],
        vec![client(place(1, "a.x"))],
        vec![client(place(2, "b.x"))],
        vec![client(Request::RecordPayment {
            payment: payment.clone(),
            order,
            amount_idr: 10_000,
            details: None,
        })],
        vec![LoggedCommand::Endpoint],
        vec![client(Request::VoidOrder { order })],
        vec![client(Request::SettleRefund { payment, amount_idr: 7_500, reference: "r".into() })],
        vec![LoggedCommand::ExpireOrders { limit: 9 }],
    ];

    let mut model = PortalModel::new(seen.iter().cloned());
    let mut ledger = Ledger::default();
    ledger.has_level_five = true;
    for (log_index, commands) in (1_u64..).zip(log) {
        let proposed_at_ms = STEP_MS * log_index.cast_signed();
        let entry = stampede_chaos_model::Entry { term: 1, proposed_at_ms, commands };
        execute(&mut ledger, log_index, entry, |ledger, place, command, reply| {
            model.command(ledger, place, command, reply);
        });
        model.entry(&ledger, log_index);
    }
    model.finish();
    model
}

fn events_of(portal: &str) -> Vec<Event> {
    let with_id =
        |(nth, event): (usize, &Event)| Event { id: format!("{portal}{nth}"), ..event.clone() };
    model(&[]).events[portal].iter().enumerate().map(with_id).collect()
}

/// Sent when the event happened, with the signatures of these secrets.
fn delivery(portal: &str, event: &Event, secrets: &[&str]) -> Delivery {
    let position = event.position.unwrap();
    let mut data = json!({
        "id": event.id, "type": event.r#type, "time_ms": event.time_ms, "account_id": event.account_id,
        "position": { "log_index": position.log_index, "offset": position.offset },
        "order_id": event.order_id, "amount_idr": event.amount_idr,
        "sequence": event.sequence, "stamps_voided": event.stamps_voided,
    });
    if let Some(payment) = &event.payment {
        data["payment"] = json!({ "gateway": payment.gateway, "payment_id": payment.payment_id });
    }
    let time =
        std::time::UNIX_EPOCH + std::time::Duration::from_millis(event.time_ms.cast_unsigned());
    let body = json!({ "type": event.r#type, "timestamp": humantime::format_rfc3339(time).to_string(), "data": data });
    let unsigned = Delivery {
        portal: portal.into(),
        id: event.id.clone(),
        timestamp: (event.time_ms / 1_000).to_string(),
        signatures: String::new(),
        body: body.to_string().into(),
        received_at_ms: event.time_ms + 5,
        reaction: Reaction::Accepted.into(),
    };
    signed(unsigned, secrets)
}

fn signed(delivery: Delivery, secrets: &[&str]) -> Delivery {
    let signatures: Vec<String> =
        secrets.iter().map(|secret| signature(secret, &delivery).unwrap()).collect();
    Delivery { signatures: signatures.join(" "), ..delivery }
}

/// The webhooks of portal `a`, each signed with the secrets that were in force.
fn deliveries_of(feed: &[Event]) -> Vec<Delivery> {
    let signers = [&SECRETS[..1], &SECRETS, &SECRETS, &SECRETS[1..]];
    feed.iter().zip(signers).map(|(event, secrets)| delivery("a", event, secrets)).collect()
}

/// What portal `a` saw. The endpoint of portal `b` is dead at first, and gets its event late.
struct Record {
    feed: Vec<Event>,
    deliveries: Vec<Delivery>,
    progress: Progress,
    mixed_through: u64,
    all_types_from: u64,
    surge_ms: Range<u64>,
    /// Further events of the model, which neither the feed nor the endpoint got.
    withheld: Vec<Event>,
    /// The facts of the run, with its releases.
    evidence: Evidence,
    /// Alters every event of the other portal.
    alter_other: fn(&mut Event),
}

/// The violations and the inconclusive reasons of V32, after `alter`.
fn faults_after(alter: impl FnOnce(&mut Record)) -> Vec<String> {
    let feed = events_of("a");
    let deliveries = deliveries_of(&feed);
    let mut record = Record {
        feed,
        deliveries,
        mixed_through: 0,
        all_types_from: 0,
        surge_ms: 0..0,
        withheld: Vec::new(),
        evidence: Evidence::default(),
        alter_other: |_| {},
        progress: Progress { portal: "a".into(), next_log_index: 11, ..Progress::default() },
    };
    alter(&mut record);
    let mut others = events_of("b");
    others.iter_mut().for_each(record.alter_other);
    let secret = |portal: &str, secret: &str, log_index| {
        Seen::Secret(Secret {
            portal: portal.into(),
            secret: secret.into(),
            log_index,
            overlap_ms: STEP_MS,
        })
    };
    let mut seen = vec![
        secret("a", SECRETS[0], 1),
        secret("b", SECRETS[0], 1),
        secret("a", SECRETS[1], ROTATION),
    ];
    seen.extend([page("a", &record.feed), page("b", &others)]);
    seen.extend(record.deliveries.into_iter().map(Seen::Delivery));
    let late =
        Delivery { received_at_ms: 20 * STEP_MS, ..delivery("b", &others[0], &SECRETS[..1]) };
    seen.extend(
        [Delivery { reaction: Reaction::Silence.into(), ..late.clone() }, late].map(Seen::Delivery),
    );
    let dead = Progress { portal: "b".into(), next_log_index: 11, ..Progress::default() };
    seen.extend([
        Seen::FeedsReadThrough(10),
        Seen::Progress(record.progress),
        Seen::Progress(dead),
    ]);
    let mut finding = Finding::of(Invariant::PortalEvents);
    let mut results = PortalResults::default();
    let mut expected = Expected {
        mixed_through: record.mixed_through,
        all_types_from: record.all_types_from,
        surge_ms: record.surge_ms,
        model: model(&seen),
        ..Expected::default()
    };
    let modelled = expected.model.events.get_mut("a").unwrap();
    modelled.extend(record.withheld);
    modelled.sort_by_key(events::log_index);
    expected.allow_for_release(&record.evidence);
    events::check(&seen, &expected, &mut results, &mut finding);
    let bounds = [(DELIVERY_MS.to_owned(), 1_000), (SURGE_DELIVERY_MS.to_owned(), 2_000)];
    events::check_delays(&results, &bounds.into(), &mut finding);
    texts(finding)
}

fn texts(finding: Finding) -> Vec<String> {
    let finding = finding.conclude();
    let doubts = finding.reasons().into_iter().map(|why| format!("? {why}"));
    finding.texts().into_iter().chain(doubts).collect()
}

#[track_caller]
fn assert_only(texts: &[String], expected: &str) {
    assert!(matches!(texts, [text] if text.contains(expected)), "{expected}: {texts:#?}");
}

#[test]
fn model_tells_each_portal_of_its_own_orders() {
    let kinds = |portal| {
        events_of(portal)
            .into_iter()
            .map(|it| format!("{} {}", it.r#type, it.amount_idr))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        kinds("a"),
        ["order.paid 10000", "order.voided 0", "refund.due 7500", "refund.paid 7500"]
    );
    assert_eq!(kinds("b"), ["order.expired 0"]);
}

#[test]
fn signature_is_the_hmac_of_id_timestamp_and_body() {
    // Computed with Python's `hmac` and the key `old`.
    let signatures = "v2,other v1,67+xo0yn0+OcLCsvT3pFK8hGc2NwCYh713XZCnVG1Ls=".to_owned();
    let delivery = Delivery {
        id: "a0".into(),
        timestamp: "60".into(),
        body: b"{}".into(),
        signatures,
        ..Delivery::default()
    };
    assert_eq!(SECRETS.map(|secret| is_signed_with(secret, &delivery)), [true, false]);
}

#[test]
fn webhooks_may_fail_repeat_and_overtake_each_other() {
    assert_eq!(faults_after(|_| {}), [""; 0]);
    let untidy = faults_after(|it| {
        it.deliveries
            .push(Delivery { reaction: Reaction::Error.into(), ..it.deliveries[0].clone() });
        it.deliveries.push(it.deliveries[1].clone());
        it.deliveries.reverse();
    });
    assert_eq!(untidy, [""; 0]);
}

#[test]
fn feed_has_each_event_of_its_portal_once_and_in_order() {
    assert_only(&faults_after(|it| drop(it.feed.remove(1))), "the feed of a skipped order.voided");
    assert_only(&faults_after(|it| drop(it.feed.pop())), "the feed of a ends before refund.paid");
    assert_only(&faults_after(|it| it.feed.push(it.feed[3].clone())), "twice or out of order");
    assert!(faults_after(|it| it.feed.swap(1, 2))[1].contains("twice or out of order"));
    assert_only(
        &faults_after(|it| it.feed.extend(events_of("b"))),
        "a got an event of another portal, from its feed",
    );
    assert_only(
        &faults_after(|it| it.feed.push(Event { amount_idr: 1, ..it.feed[3].clone() })),
        "that the log does not have",
    );
    assert!(faults_after(|it| it.feed[1].id = "a0".into())[0].contains("with the id of another"));
}

#[test]
fn webhook_is_an_event_of_its_portal_with_one_id_and_one_body() {
    let with = |extra: fn(&Record) -> Delivery| faults_after(|it| it.deliveries.push(extra(it)));
    assert_only(
        &with(|_| delivery("a", &events_of("b")[0], &SECRETS[1..])),
        "of another portal, as a webhook",
    );
    let invented = |it: &Record| {
        delivery("a", &Event { id: "x".into(), amount_idr: 1, ..it.feed[0].clone() }, &SECRETS[..1])
    };
    assert_only(&with(invented), "that the log does not have");
    assert_only(
        &with(|it| delivery("a", &Event { id: "x".into(), ..it.feed[0].clone() }, &SECRETS[..1])),
        "under a second id",
    );
    let padded = |it: &Record| {
        signed(
            Delivery {
                body: [&it.deliveries[0].body[..], b" "].concat(),
                ..it.deliveries[0].clone()
            },
            &SECRETS[..1],
        )
    };
    assert_only(&with(padded), "another body than before");
    assert_only(
        &with(|it| Delivery { id: "a1".into(), ..it.deliveries[0].clone() }),
        "not an event with that id",
    );
}

#[test]
fn webhook_is_signed_with_the_secrets_in_force() {
    let resigned = |at: usize, secrets: &[&str]| {
        faults_after(|it| it.deliveries[at] = signed(it.deliveries[at].clone(), secrets))
    };
    assert_only(&resigned(0, &["whsec_b3RoZXI="]), "no valid signature");
    assert_only(&resigned(0, &SECRETS[1..]), "lacks the old secret within the overlap");
    assert_only(&resigned(3, &SECRETS), "has the old secret after the overlap");
    assert_only(&resigned(3, &SECRETS[..1]), "has the old secret after the overlap");
    assert_only(
        &faults_after(|it| it.deliveries[0].received_at_ms -= 301_000),
        "a receiver would reject",
    );
}

#[test]
fn event_that_was_never_accepted_must_still_be_pending() {
    let unaccepted = |alter: fn(&mut Progress)| {
        faults_after(|it| {
            it.deliveries[3].reaction = Reaction::LostResponse.into();
            alter(&mut it.progress);
        })
    };
    assert_only(&unaccepted(|_| {}), "never accepted refund.paid");
    assert_only(
        &unaccepted(|progress| progress.next_log_index = 9),
        "? 1 events were still to be delivered",
    );
    assert_only(
        &unaccepted(|progress| progress.failures = vec!["a3".into()]),
        "? 1 events were still to be delivered",
    );
}

#[test]
fn endpoint_gets_its_chosen_types_and_no_others() {
    let with_first = |deliveries| {
        faults_after(|it| {
            it.progress.event_types = vec!["order.paid".into()];
            it.deliveries.truncate(deliveries);
        })
    };
    assert_only(&with_first(0), "never accepted order.paid");
    assert_eq!(with_first(1), [""; 0]);
    assert_only(&with_first(2), "a type that it did not choose: order.voided");
}

#[test]
fn refusal_is_no_delivery_and_excuses_no_delay() {
    let lost = faults_after(|it| it.deliveries[0].reaction = Reaction::Refused.into());
    assert_only(&lost, "never accepted order.paid");
    let held_up = faults_after(|it| {
        let refused = Delivery { reaction: Reaction::Refused.into(), ..it.deliveries[0].clone() };
        it.deliveries.iter_mut().for_each(|delivery| delivery.received_at_ms += 1_000);
        it.deliveries.insert(0, refused);
    });
    assert_only(&held_up, "the p95 of the webhooks' delay is 1005 ms for a");
}

#[test]
fn delay_of_a_healthy_endpoint_is_an_objective() {
    let slow = faults_after(|it| {
        it.deliveries.iter_mut().for_each(|delivery| delivery.received_at_ms += 1_000)
    });
    assert_only(&slow, "the p95 of the webhooks' delay is 1005 ms for a");
}

#[test]
fn events_of_a_surge_have_their_own_bound() {
    let with_late = |nth: usize, late_ms: i64| {
        faults_after(|it| {
            it.surge_ms = 0..7 * STEP_MS.cast_unsigned();
            it.deliveries[nth].received_at_ms += late_ms;
        })
    };
    assert_eq!(with_late(0, 1_000), [""; 0]);
    assert_only(&with_late(0, 2_000), "the webhooks' delay in the surge is 2005 ms for a");
    assert_only(&with_late(1, 1_000), "the p95 of the webhooks' delay is 1005 ms for a");
}

#[test]
fn calls_about_quotas_agree_with_the_log() {
    let set = |version, (log_index, offset), replayed, refusal: &str| {
        let position = Position { log_index, offset };
        Seen::QuotaSet(QuotaSet {
            request: quota(version),
            position,
            replayed,
            refusal: refusal.into(),
        })
    };
    let list = |read_index, unpaid: &[(&str, u64)]| {
        let listed = |(portal, unpaid_stamps): &(&str, u64)| PortalQuota {
            portal: (*portal).into(),
            terms: Some(QuotaTerms::default()),
            portal_stamps_max: Some(2),
            account_stamps_max: None,
            unpaid_stamps: *unpaid_stamps,
        };
        let mark = Some(ReadMark { read_index, ledger_time_ms: 0 });
        let portals = unpaid.iter().map(listed).collect();
        Seen::QuotaList(ListQuotasResponse {
            mark,
            default_terms: quota(1).terms,
            portals,
            incomplete: false,
        })
    };
    let with = |at: usize, other: Seen| {
        let stale = set(3, (3, 1), false, "QUOTA_STALE");
        let mut seen = [
            set(1, (2, 0), false, ""),
            set(1, (2, 0), true, ""),
            stale,
            list(5, &[("a", 1), ("b", 1)]),
        ];
        seen[at] = other;
        texts(found_by(|finding| quotas::check_calls(&seen, &model(&seen), finding)))
    };
    assert_eq!(with(3, list(10, &[])), [""; 0]);
    assert_only(&with(1, set(1, (3, 0), false, "")), "the log does not explain");
    assert_only(&with(2, set(3, (3, 1), false, "")), "the log does not explain");
    assert_only(&with(3, list(10, &[("b", 1)])), "it shows 1 unpaid stamps, and the log gives 0");
    assert_only(&with(3, list(5, &[("a", 1)])), "lacks a portal");
    assert_only(&with(3, list(2, &[])), "older than the `SetQuota` at log index 3");
    assert_only(&with(3, list(11, &[])), "? 1 lists of quotas have an index beyond");
}

#[test]
fn wrong_refusal_and_admitted_excess_are_named() {
    let check = |due: Option<&str>, seen: Option<&str>| {
        let placed = Answer::Placed { amount_idr: AMOUNT_IDR, expires_at_ms: 60_020 };
        let answer =
            due.map_or(placed, |reason| Answer::Refused { reason: reason.into(), differs: vec![] });
        let accepted = fixtures::placed_at(5);
        let refused = |reason: &str| Outcome::Refused {
            reason: reason.into(),
            field: "".into(),
            place: Some(at(5)),
            term: 1,
        };
        let op = fixtures::call(1, [1, 2], fixtures::place(3), seen.map_or(accepted, refused));
        let mut shard = fixtures::shard_with(vec![op]);
        shard.commands.push(fixtures::logged(5, fixtures::place(3), answer));
        shard.index_commands();
        let mut evidence = Evidence::default();
        evidence.log.sets_quotas = true;
        texts(fixtures::with_case(&evidence, &shard, |case| orders_obey_quotas(case).unwrap()))
    };
    let of_account = Some(ACCOUNT_QUOTA_EXCEEDED);
    let of_portal = Some(PORTAL_QUOTA_EXCEEDED);
    assert_eq!(
        [check(None, None), check(of_portal, of_portal), check(None, Some("STOCK_EXHAUSTED"))]
            .concat(),
        [""; 0]
    );
    assert_only(
        &check(of_portal, None),
        "was accepted, but must be refused with PORTAL_QUOTA_EXCEEDED",
    );
    assert_only(
        &check(None, of_portal),
        "was refused with PORTAL_QUOTA_EXCEEDED, but must be accepted",
    );
    assert_only(&check(of_account, of_portal), "but must be refused with ACCOUNT_QUOTA_EXCEEDED");
}

/// One second in which two portals place ten orders each, of which the second loses `lost`.
fn flooded(lost: u32, shed_of_flood: u32) -> (Finding, PortalResults) {
    let order = |session, in_batch, (ended, known)| CallSummary {
        session,
        in_batch,
        ended,
        ..fixtures::summary(RequestKind::NewOrder, known, [1, 2])
    };
    let served = (OutcomeKind::Written, Known::Executed);
    let shed = (OutcomeKind::NotDone, Known::Shed);
    let buyers = (0..20).map(|buyer| {
        order(buyer, false, if buyer % 2 == 1 && buyer / 2 < lost { shed } else { served })
    });
    let calls = buyers.chain((0..shed_of_flood).map(|_| order(0, true, shed))).collect();
    let mut evidence = Evidence {
        moments: calls,
        phases: vec![(0, Phase::Faults), (1_000_000_000, Phase::Heal)],
        ..Evidence::default()
    };
    let terms = [(PORTALS, 2), (FLOOD_MULTIPLE, 10), (KEPT_PPM, 900_000)];
    evidence.facts.required_portals = terms.map(|(name, value)| (name.to_owned(), value)).into();
    let mut finding = Finding::of(Invariant::PortalShares);
    let flood = fairness::check(&evidence, &mut finding);
    (finding, PortalResults { flood, ..PortalResults::default() })
}

#[test]
fn share_of_each_other_portal_is_an_objective() {
    let (finding, results) = flooded(1, 190);
    assert_eq!(texts(finding), [""; 0]);
    let lines: Vec<String> = results.lines().into_iter().skip(1).map(|(_, line)| line).collect();
    let kept = ["portal-1: 100 %, 10 of 10 orders/s", "portal-2: 90 %, 9 of 10 orders/s"];
    assert_eq!(lines, ["190 orders/s, 10 times the 19 that were decided", kept[0], kept[1]]);

    let (starved, _) = flooded(2, 190);
    assert!(starved.only_missed_objectives());
    assert_only(&texts(starved), "portal-2 kept 80 % of its rate; the objective is 90 %");

    let (weak, _) = flooded(0, 100);
    assert!(!weak.is_safety_inconclusive());
    assert_only(&texts(weak), "? the flood offered 5 times the capacity");
}

/// The faults of a run whose nodes all behave as release 0.3.0: they number no event, and lack the
/// newer types. The run recorded `version` for the tool and the nodes, and planned one `fault`.
fn faults_of_old_behaviour(version: &str, fault: &str) -> Vec<String> {
    faults_after(|it| {
        for program in ["stampede", "stampede-chaos"] {
            it.evidence.facts.versions.insert(program.to_owned(), format!("version {version}"));
        }
        it.evidence.facts.plan = json!({ "faults": [{ "kind": fault }] });

        it.withheld.push(Event { r#type: "order.cancelled".into(), ..it.feed[0].clone() });
        it.alter_other = |event| event.sequence = 0;
        it.feed.iter_mut().for_each(it.alter_other);
        it.deliveries = deliveries_of(&it.feed);
    })
}

#[test]
fn events_of_an_old_release_are_reported_unless_the_run_recorded_that_release() {
    assert_eq!(faults_of_old_behaviour("0.3.0", "kill-leader"), [""; 0]);
    assert_eq!(faults_of_old_behaviour("0.5.0", "upgrade-node"), [""; 0]);

    for (version, fault) in
        [("0.4.0", "kill-leader"), ("0.7.0", "kill-leader"), ("0.7.0", "upgrade-node")]
    {
        let faults = faults_of_old_behaviour(version, fault).join("; ");
        assert!(faults.contains("that the log does not have"), "{version} {fault}: {faults}");
    }
}

#[test]
fn current_upgrade_excuses_no_missing_type() {
    let faults = faults_after(|it| {
        it.evidence.facts.versions.insert("stampede-chaos".into(), "version 0.7.0".into());
        it.evidence.facts.plan = json!({ "faults": [{ "kind": "upgrade-node" }] });
        it.withheld.push(Event { r#type: "order.cancelled".into(), ..it.feed[0].clone() });
    });
    assert!(faults.iter().any(|text| text.contains("skipped order.cancelled")), "{faults:?}");
}

#[test]
fn numbered_webhook_has_every_field() {
    let whole = delivery("a", &events_of("a")[0], &SECRETS).body;
    assert!(event_in(&whole).is_some());

    for field in ["sequence", "stamps_voided"] {
        let mut body: serde_json::Value = serde_json::from_slice(&whole).unwrap();
        body["data"].as_object_mut().unwrap().remove(field).unwrap();
        assert_eq!(event_in(body.to_string().as_bytes()), None, "{field}");
    }
}

#[test]
fn event_may_lack_its_sequence_only_while_the_releases_are_mixed() {
    let unnumbered = |mixed_through| {
        faults_after(|it| {
            it.mixed_through = mixed_through;
            it.feed[0].sequence = 0;
            it.deliveries.push(delivery("a", &it.feed[0], &SECRETS[..1]));
        })
    };
    assert_eq!(unnumbered(6), [""; 0]);
    assert!(unnumbered(5).iter().any(|text| text.contains("that the log does not have")));
}

#[test]
fn only_newer_types_may_be_missing_and_only_before_the_level_rises() {
    let without = |kind: &str, all_types_from| {
        faults_after(|it| {
            it.all_types_from = all_types_from;
            it.withheld.push(Event { r#type: kind.into(), ..it.feed[0].clone() });
        })
    };
    assert_eq!(without("order.cancelled", 7), [""; 0]);
    for (kind, all_types_from) in [("order.cancelled", 6), ("order.expired", 7)] {
        let faults = without(kind, all_types_from).join("; ");
        assert!(faults.contains("skipped") && faults.contains("never accepted"), "{faults}");
    }
}

fn page(portal: &str, events: &[Event]) -> Seen {
    Seen::Page(PortalFeedPage { portal: portal.into(), events: events.to_vec() })
}

/// The restore keeps the log through index 7, and so only the first event.
fn records_of_a_restore() -> Vec<Seen> {
    let old = events_of("a");
    let mark = Event { id: "mark".into(), r#type: LEDGER_RESTORED.into(), ..old[1].clone() };
    let message = delivery("a", &mark, &SECRETS);
    vec![
        page("a", &old),
        Seen::ClusterLost(0),
        Seen::HoldEnded(0),
        Seen::Delivery(message),
        page("a", &[mark]),
        Seen::Progress(Progress { portal: "a".into(), next_log_index: 11, ..Progress::default() }),
    ]
}

#[test]
fn restore_withdraws_only_the_events_that_it_lost() {
    let mut seen = records_of_a_restore();
    let surviving = Histories::split(&seen, 7).unwrap().surviving();
    seen[0] = page("a", &events_of("a")[..1]);
    assert_eq!(surviving, seen);
}

#[test]
fn restored_cluster_holds_its_endpoints_tells_each_portal_and_uses_new_ids() {
    let after = |alter: fn(&mut Vec<Seen>)| {
        let mut seen = records_of_a_restore();
        alter(&mut seen);
        texts(found_by(|finding| Histories::split(&seen, 7).unwrap().check(finding)))
    };
    assert_eq!(after(|_| {}), [""; 0]);
    assert_only(&after(|seen| seen.swap(2, 3)), "while its endpoint was held");
    assert_only(&after(|seen| drop(seen.remove(3))), "never accepted ledger.restored");
    assert_only(&after(|seen| drop(seen.remove(4))), "lacks ledger.restored");
    assert_only(&after(|seen| seen.push(page("a", &events_of("a")[3..]))), "that the restore lost");
}
