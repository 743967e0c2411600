//! The portals' events: a table of every command that causes one. After each row, the whole feed is
//! read again, and must begin with exactly what was read before. Each portal must find all its
//! events through the index.

#[expect(dead_code, reason = "the domain tests use the rest")]
#[path = "../../domain/support.rs"]
mod shorthand;

use std::collections::BTreeSet;
use std::sync::Arc;

use shorthand::*;
use stampede_api::events::Reader;
use stampede_domain::ReversedAmount::{Part, Whole};
use stampede_domain::portal::endpoint::FeedPosition;
use stampede_domain::recovery::{LostSale, LostStamping, RecoveryCommand, RecoveryTerms};
use stampede_domain::refund::command::{PaidOut, RefundStep};
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::payout::Channel;
use stampede_domain::refund::policy::RefundPolicy;
use stampede_domain::refund::status::RefundState;
use stampede_domain::{
    AccountId, Action, Command, DrillId, FeatureLevel, LedgerTime, LedgerView as _, Outcome,
    Payment, PaymentDetails, Refund, Rupiah, SerialRange,
};
use stampede_proto::v1::Event;
use stampede_storage::{LedgerStore as _, RocksLedger, RocksView};

use crate::support::{entry, index_faults, new_ledger, raise_level, reference};

const RELEASED: &str = "ledger.refunds_released - 0 - 0";

struct Story {
    ledger: RocksLedger,
    index: u64,
    now: u64,
    seen: Vec<Event>,
    _dir: tempfile::TempDir,
}

/// The type, account, order, payment and amount. The last byte of an order's id is its number.
fn describe(event: &Event) -> String {
    let order = event.order_id.get(34..).map_or(0, |last| u8::from_str_radix(last, 16).unwrap());
    let account =
        Some(event.account_id.trim_end_matches('.')).filter(|it| !it.is_empty()).unwrap_or("-");
    let payment = event.payment.as_ref().map_or("-", |name| &name.payment_id);
    format!("{} {account} {order} {payment} {}", event.r#type, event.amount_idr)
}

impl Story {
    async fn new() -> Self {
        let (dir, ledger) = new_ledger();
        ledger.apply(vec![raise_level(0, FeatureLevel::LATEST)]).await.unwrap();
        let mut story = Self { ledger, index: 0, now: 1, seen: Vec::new(), _dir: dir };
        story.all(vec![open("A24", 0, 100)], &[]).await;
        story
    }

    /// Applies one entry, twice: a replay has no events. Returns the index of the first.
    async fn all(&mut self, commands: Vec<Command>, expected: &[&str]) -> u64 {
        self.index += 2;
        let again = commands
            .iter()
            .filter(|command| !matches!(command.action, Action::RecordRestore { .. }))
            .cloned()
            .collect();
        let entries =
            [entry(self.index - 1, self.now, commands.clone()), entry(self.index, self.now, again)];
        let replies = self.ledger.apply(entries.into()).await.unwrap();
        assert!(
            replies[0].iter().all(|reply| !matches!(reply.outcome, Outcome::Refused(_))),
            "{commands:?}: {replies:?}"
        );
        let events = events_of(&self.ledger.view(), None, "", 1_000);
        let (earlier, new) = events.split_at(self.seen.len());
        assert_eq!(earlier, self.seen, "{commands:?} changed an earlier event");
        assert_eq!(new.iter().map(describe).collect::<Vec<_>>(), expected, "{commands:?}");
        for prefix in ["a.", "b."] {
            let is_own = |it: &&Event| it.account_id == prefix || it.r#type.starts_with("ledger.");
            let own: Vec<_> = events.iter().filter(is_own).cloned().collect();
            assert_eq!(events_of(&self.ledger.view(), None, prefix, 1), own, "{commands:?}");
        }
        assert_eq!(index_faults(&self.ledger.scan()), [""; 0], "{commands:?}");
        self.seen = events;
        self.index - 1
    }

    async fn one(&mut self, command: impl Into<Command>, expected: &[&str]) -> u64 {
        self.all(vec![command.into()], expected).await
    }

    fn needs_destination(&self, payment: &str) -> bool {
        let view = self.ledger.view();
        let payment = view.get::<Payment>(&payment_name(payment)).unwrap().unwrap();
        let refund = view.get::<Refund>(&payment.name).unwrap().unwrap();
        let context = view.totals().unwrap().refund_context(LedgerTime(self.now));
        context.status_in(&view, &refund, &payment).unwrap().state == RefundState::NeedsDestination
    }

    /// Buys one stamp for the portal `a`, with the payment of the order's number.
    async fn buy(&mut self, order: u8) -> u64 {
        self.one(place(order, "a.", "A24", 1), &[]).await;
        self.one(
            pay(&format!("p{order}"), order, 10_000),
            &[&format!("order.paid a {order} p{order} 10000")],
        )
        .await
    }
}

const fn idr(amount: u64) -> Rupiah {
    Rupiah::from_idr(amount)
}

fn bounce(payment: &str, transfer: &str) -> Command {
    RefundStep::FailTransfer { reference: reference(transfer) }.into_command(payment_name(payment))
}

#[tokio::test]
async fn sales_and_voids_have_their_events() {
    let mut story = Story::new().await;
    let sale = vec![
        place(1, "a.", "A24", 3),
        pay("p1", 1, 30_000),
        stamp_document(1, 7),
        stamp_from("a.", 8),
    ];
    story
        .all(
            sale,
            &["order.paid a 1 p1 30000", "document.stamped a 1 - 0", "document.stamped a 1 - 0"],
        )
        .await;
    let document = story.seen[2].document.clone().unwrap();
    assert_eq!(
        (document.document_sha256, document.series_code, document.number),
        (vec![8; 32], "A24".to_owned(), 1)
    );
    story.buy(2).await;
    story.one(void(2), &["order.voided a 2 p2 0", "refund.due a 2 p2 7500"]).await;
    story.buy(3).await;
    story.one(void_for_seller(3), &["order.voided a 3 p3 0", "refund.due a 3 p3 10000"]).await;
    story.buy(4).await;
    story.one(reverse("p4", "chargeback", Whole), &["order.voided a 4 p4 0"]).await;
    story.one(bounce("p4", "chargeback"), &["refund.due a 4 p4 10000"]).await;
    let paid = story.buy(5).await;
    story.one(correct("p5", paid), &["order.voided a 5 p5 0"]).await;
    story.buy(6).await;
    story
        .all(vec![reverse("p6", "r", Part(idr(8_000))), void(6)], &["order.voided a 6 p6 0"])
        .await;

    story
        .all(
            vec![
                place(7, "a.", "A24", 1),
                place(8, "b.", "A24", 1),
                place(9, "b.", "A24", 1),
                cancel(9),
            ],
            &["order.cancelled b 9 - 0"],
        )
        .await;
    story.now = 5_000;
    story.one(expire(10), &["order.expired a 7 - 0", "order.expired b 8 - 0"]).await;
    story.one(with_details(pay("p7", 7, 10_500), 500, &[]), &["order.paid a 7 p7 10500"]).await;

    let drill = DrillId::new(1);
    let in_drill = [open("A24", 0, 9), place(1, "d", "A24", 1), pay("p1", 1, 10_000)]
        .map(|command| command.in_drill(drill));
    story.all(in_drill.into(), &[]).await;
    let view = story.ledger.view();
    assert_eq!(
        events_of(&view, drill, "", 9).iter().map(describe).collect::<Vec<_>>(),
        ["order.paid d 1 p1 10000"]
    );
    for page_size in [1, 2] {
        assert_eq!(events_of(&view, None, "", page_size), story.seen);
    }
    assert_eq!(
        story.seen.iter().map(|event| &event.id).collect::<BTreeSet<_>>().len(),
        story.seen.len()
    );
}

#[tokio::test]
async fn refunds_have_their_events_whatever_happens_to_the_payment_later() {
    let mut story = Story::new().await;
    story.buy(1).await;
    story.one(pay("twice", 1, 10_000), &["refund.due a 1 twice 10000"]).await;
    story.one(reverse("twice", "r1", Part(idr(4_000))), &["refund.updated a 1 twice 0"]).await;
    story.one(reverse("twice", "r2", Whole), &["refund.paid a 1 twice 6000"]).await;
    story.one(bounce("twice", "r2"), &["refund.due a 1 twice 6000"]).await;
    story.one(bounce("twice", "never-recorded"), &["refund.updated a 1 twice 0"]).await;

    // An order that is placed after its payment gets only the later events.
    story
        .all(vec![pay("early", 2, 5), place(2, "b.", "A24", 1)], &["refund.due - 2 early 5"])
        .await;
    story.one(settle("early", 5, "t1"), &["refund.paid b 2 early 5"]).await;
    story
        .all(
            vec![pay("e", 3, 5), settle("e", 5, "t2")],
            &["refund.due - 3 e 5", "refund.paid - 3 e 5"],
        )
        .await;
    story.one(place(3, "b.", "A24", 1), &[]).await;

    // A correction frees the id of a payment, and the true one is of another account.
    let recorded = story.one(pay("typo", 1, 7), &["refund.due a 1 typo 7"]).await;
    let settled = story.one(settle("typo", 7, "t3"), &["refund.paid a 1 typo 7"]).await;
    story.one(correct("typo", settled), &["refund.due a 1 typo 7"]).await;
    story.one(correct("typo", recorded), &["refund.updated a 1 typo 0"]).await;
    story.one(pay("typo", 2, 8), &["refund.due b 2 typo 8"]).await;
    story.one(settle("typo", 8, "t4"), &["refund.paid b 2 typo 8"]).await;

    // The same for a payout link that is recorded under an alias, and bounces.
    let recorded =
        story.one(with_details(pay("va", 1, 9), 0, &["alias"]), &["refund.due a 1 va 9"]).await;
    let link = |number, amount, id| RefundStep::RecordPayout {
        number,
        paid: PaidOut::Link(number, idr(amount)),
        reference: reference(id),
    };
    story
        .one(link(1, 9, "l1").into_command(payment_name("alias")), &["refund.paid a 1 va 9"])
        .await;
    story.one(bounce("alias", "l1"), &["refund.due a 1 va 9"]).await;
    story.one(correct("va", recorded), &["refund.updated a 1 va 0"]).await;
    story.one(pay("alias", 2, 9), &["refund.due b 2 alias 9"]).await;
    story
        .one(link(1, 4, "l2").into_command(payment_name("alias")), &["refund.paid b 2 alias 4"])
        .await;
}

#[tokio::test]
async fn portal_hears_of_every_stamp_that_a_reversal_or_a_correction_voids() {
    let mut story = Story::new().await;
    story.all(vec![place(1, "a.", "A24", 4), place(2, "a.", "A24", 4)], &[]).await;
    story.one(pay("p1", 1, 40_000), &["order.paid a 1 p1 40000"]).await;
    story.one(stamp_document(1, 1), &["document.stamped a 1 - 0"]).await;
    story.one(reverse("p1", "r1", Part(idr(9_000))), &[]).await;
    story.one(reverse("p1", "r2", Part(idr(1_000))), &["stamps.voided a 1 p1 0"]).await;
    story.one(reverse("p1", "chargeback", Whole), &["stamps.voided a 1 p1 0"]).await;

    let paid = story.one(pay("p2", 2, 40_000), &["order.paid a 2 p2 40000"]).await;
    story.one(stamp_document(2, 2), &["document.stamped a 2 - 0"]).await;
    story.one(correct("p2", paid), &["stamps.voided a 2 p2 0"]).await;
    let counts: Vec<u32> = story.seen.iter().map(|event| event.stamps_voided).collect();
    assert_eq!(counts, [0, 0, 1, 2, 0, 0, 3]);

    let paid = story.buy(3).await;
    story.one(stamp_document(3, 3), &["document.stamped a 3 - 0"]).await;
    story.one(correct("p3", paid), &[]).await;
}

#[tokio::test]
async fn portal_hears_whenever_a_refund_comes_to_need_a_destination() {
    let mut story = Story::new().await;
    story.one(place(1, "a.", "A24", 1), &[]).await;
    story.one(with_details(pay("va", 1, 9), 0, &["alias"]), &["refund.due a 1 va 9"]).await;
    let policy = |version, payout_links| {
        let policy = RefundPolicy {
            version,
            midtrans: true,
            payout_links,
            daily_cap: idr(100),
            ..RefundPolicy::default()
        };
        Command::from(Action::SetRefundPolicy(policy))
    };
    story.one(policy(1, true), &[RELEASED]).await;

    let step = |step: RefundStep| step.into_command(payment_name("alias"));
    let defer = |obstacle| step(RefundStep::Defer { attempts: 0, obstacle });
    let start = |number, channel| step(RefundStep::Start { number, channel, amount: idr(9) });
    let fail =
        |number, obstacle| step(RefundStep::Fail { number, sends: 1, obstacle, reference: None });
    let dispute = |id| step(RefundStep::OpenDispute { reference: reference(id) });
    let claim = step(RefundStep::Claim { batch: reference("b") });
    let unclaim = step(RefundStep::Unclaim { batch: reference("b") });
    let updated = "refund.updated a 1 va 0";
    // The commands that take the refund from its portal, the one that hands it back, and its event.
    let rows = [
        (vec![defer(Obstacle::LowBalance)], defer(Obstacle::WindowClosed), updated),
        (
            vec![step(RefundStep::Retry), start(1, Channel::Refund)],
            fail(1, Obstacle::GatewayRejected),
            updated,
        ),
        (vec![start(2, Channel::Link(1))], fail(2, Obstacle::LinkFailed), updated),
        (vec![claim], unclaim, updated),
        (vec![dispute("c1")], bounce("va", "c1"), updated),
        (vec![dispute("c2")], reverse("va", "c2", Part(idr(4))), updated),
        (vec![policy(2, false)], policy(3, true), RELEASED),
    ];
    for (away, back, event) in rows {
        story.all(away, &[]).await;
        assert!(!story.needs_destination("va"), "before {back:?}");
        story.one(back.clone(), &[event]).await;
        assert!(story.needs_destination("va"), "after {back:?}");
    }
}

#[tokio::test]
async fn events_can_be_sorted_and_newer_types_move_no_cursor_of_a_release() {
    let mut story = Story::new().await;
    story.buy(1).await;
    let commands = vec![place(2, "a.", "A24", 1), cancel(2), void(1)];
    let listed = ["order.voided a 1 p1 0", "refund.due a 1 p1 7500", "order.cancelled a 2 - 0"];
    let index = story.all(commands, &listed).await;
    let key = |event: &Event| {
        let position = event.position.unwrap();
        (position.log_index, position.offset, event.sequence)
    };
    let keys: Vec<_> = story.seen[1..].iter().map(key).collect();
    assert_eq!(keys, [(index, 2, 1), (index, 2, 2), (index, 1, 1)]);
}

#[tokio::test]
async fn recovery_has_the_events_of_the_commands_that_it_stands_for() {
    let mut story = Story::new().await;
    story.buy(1).await;
    story.one(place(2, "a.", "A24", 1), &[]).await;
    story
        .one(with_details(pay("p2", 2, 10_000), 0, &["alias"]), &["order.paid a 2 p2 10000"])
        .await;
    story.one(void(2), &["order.voided a 2 p2 0", "refund.due a 2 p2 7500"]).await;
    let series = series_code("A24");
    let restore = Command::new(Action::RecordRestore { old_cluster: [1; 16], at_ms: 1 });
    let begin = RecoveryCommand::Begin(RecoveryTerms::default()).into();
    story
        .all(
            vec![restore, Command::new(Action::SkipSerials { series, floor: 50 }), begin],
            &["ledger.restored - 0 - 0"],
        )
        .await;

    let sale = LostSale {
        order: order_id(3),
        account: AccountId::new("b.").ok(),
        serials: SerialRange { series, first: stamp(40), quantity: quantity(1) },
        payment: payment_name("p3"),
        amount: idr(10_000),
        details: PaymentDetails::default(),
    };
    story.one(RecoveryCommand::RestoreSale(sale), &["order.paid b 3 p3 10000"]).await;
    let lost = LostStamping {
        order: order_id(3),
        document: document(1),
        series,
        number: stamp(40),
        at: LedgerTime(0),
        reference: None,
    };
    story.one(RecoveryCommand::RestoreStamping(lost), &["document.stamped b 3 - 0"]).await;
    let payout = |id| RecoveryCommand::RecordLostPayout {
        payment: payment_name(id),
        amount: idr(7_500),
        reference: reference("t"),
    };
    story
        .one(
            payout("p1"),
            &["order.voided a 1 p1 0", "refund.due a 1 p1 7500", "refund.paid a 1 p1 7500"],
        )
        .await;
    story.one(payout("alias"), &["refund.paid a 2 p2 7500"]).await;
    story
        .all(vec![pay("p4", 4, 10_000), place(4, "b.", "A24", 1)], &["refund.due - 4 p4 10000"])
        .await;
    story
        .one(
            RecoveryCommand::ReapplyPayment { payment: payment_name("p4") },
            &["order.paid b 4 p4 10000", "refund.updated b 4 p4 0"],
        )
        .await;
    story.one(RecoveryCommand::Finish, &[RELEASED]).await;
}

#[tokio::test]
async fn same_event_at_the_same_position_has_another_id_in_another_history() {
    let mut events = Vec::new();
    for other in [2, 3] {
        let mut story = Story::new().await;
        story.one(place(other, "b.", "A24", 1), &[]).await;
        story.buy(1).await;
        events.extend(story.seen);
    }
    assert_eq!(events[0], Event { id: events[0].id.clone(), ..events[1].clone() });
    assert!(events[0].id != events[1].id && !events[0].id.contains('.'), "{events:?}");
}

/// Returns the events of a drill's ledger or the real one, read in pages of `page_size`. A prefix
/// limits them to the events that a portal with this prefix gets.
pub(super) fn events_of(
    view: &RocksView,
    drill: Option<DrillId>,
    prefix: &str,
    page_size: usize,
) -> Vec<Event> {
    let reader = Reader { feed: Arc::default(), view: view.of_ledger(drill), drill };
    let mut events = Vec::new();
    let mut from = FeedPosition::start_of(0);
    loop {
        let page = reader
            .page(from, page_size, prefix, |it| {
                it.is_for_all() || it.message.account_id.starts_with(prefix)
            })
            .unwrap();
        events.extend(page.events.iter().map(|(_, event)| event.message.clone()));
        if !page.has_more {
            return events;
        }
        from = page.next;
    }
}
