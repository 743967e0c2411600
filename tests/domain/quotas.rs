//! Quotas of unpaid stamps: table tests of their rules. The invariants check the counts after
//! every row.

use stampede_domain::portal::command::PortalCommand;
use stampede_domain::portal::name::PortalName;
use stampede_domain::portal::quota::Limit::{self, Inherited, Stamps, Unlimited};
use stampede_domain::portal::quota::{QuotaHolder, QuotaTerms};
use stampede_domain::{
    Caller, Change, Command, Credential, DrillId, FeatureLevel, LedgerTime, LedgerView,
    MemoryLedger, Outcome, Place, Refusal, Role, apply,
};

use crate::support::*;
use crate::tables::Expect::{self, AnswerOf, Done};
use crate::tables::{applied, opened, placed, play, refused};

/// An empty name sets the default quota.
fn set_quota(name: &str, version: u32, portal: Limit, account: Limit) -> Command {
    PortalCommand::SetQuota {
        portal: PortalName::new(name).ok(),
        terms: QuotaTerms { version, portal, account },
    }
    .into()
}

const fn set() -> Expect {
    Done(Outcome::PortalUpdated)
}

fn order(id: u8, account: &str, stamps: u32) -> Command {
    place(id, account, "A24", stamps)
}

fn admitted(stamps: u64) -> Expect {
    placed(stamps * FACE_VALUE_IDR, 1_001)
}

fn over_portal() -> Expect {
    refused(Refusal::PortalQuotaExceeded)
}

fn over_account() -> Expect {
    refused(Refusal::AccountQuotaExceeded)
}

/// Opens a series of 100 stamps, and then plays `rows` at time 1.
fn play_rows(rows: impl IntoIterator<Item = (Command, Expect)>) -> MemoryLedger {
    let rows = [(open("A24", 100, 100), opened())].into_iter().chain(rows);
    play(rows.map(|(command, expect)| (1, command, expect)).collect::<Vec<_>>())
}

fn unpaid(ledger: &impl LedgerView<Error = std::convert::Infallible>, portal: &str) -> u64 {
    let Ok(quota) = ledger.quota_or_unused(QuotaHolder::Portal(PortalName::new(portal).unwrap()));
    quota.unpaid
}

#[test]
fn limit_may_be_reached_but_not_passed() {
    play_rows([
        (set_quota("", 1, Stamps(5), Stamps(3)), set()),
        (order(1, "shop.ani", 4), over_account()),
        (order(1, "shop.ani", 3), admitted(3)),
        (order(2, "shop.ani", 1), over_account()),
        (order(2, "shop.budi", 3), over_portal()),
        (order(2, "shop.budi", 2), admitted(2)),
        // A repeat reserves nothing, so no limit refuses it.
        (order(1, "shop.ani", 3), AnswerOf(4)),
        (order(3, "rival.ani", 3), admitted(3)),
        (order(4, "shop.ani", 1), over_account()),
        (order(4, "shop.ani", 93), refused(Refusal::StockExhausted)),
    ]);
}

#[test]
fn payment_cancel_and_expiry_each_make_room_once() {
    let ledger = play(vec![
        (1, open("A24", 100, 100), opened()),
        (1, set_quota("", 1, Stamps(6), Inherited), set()),
        (1, order(1, "shop.ani", 2), admitted(2)),
        (1, order(2, "shop.ani", 2), admitted(2)),
        (1, order(3, "shop.budi", 2), admitted(2)),
        (1, order(4, "shop.ani", 2), over_portal()),
        (1, pay("p1", 1, 20_000), applied(100, 2)),
        (1, order(4, "shop.ani", 2), admitted(2)),
        (1, cancel(2), Done(Outcome::OrderCancelled)),
        (1, cancel(2), AnswerOf(9)),
        (1, order(5, "shop.ani", 3), over_portal()),
        (3_001, expire(10), Done(Outcome::OrdersExpired { count: 2 })),
        (3_001, order(5, "shop.budi", 6), placed(60_000, 4_001)),
        // A late payment issues stamps whatever the quota, and frees none of it.
        (3_001, pay("p3", 3, 20_000), applied(102, 2)),
        (3_001, order(6, "shop.ani", 1), over_portal()),
    ]);
    assert_eq!(unpaid(&ledger, "shop"), 6);
}

#[test]
fn new_limit_counts_the_open_orders_and_cancels_none() {
    play_rows([
        (order(1, "shop.ani", 50), admitted(50)),
        (set_quota("", 1, Stamps(10), Inherited), set()),
        (order(2, "shop.budi", 1), over_portal()),
        (pay("p1", 1, 500_000), applied(100, 50)),
        (order(2, "shop.budi", 1), admitted(1)),
    ]);
}

#[test]
fn own_limits_of_a_portal_outrank_the_default() {
    play_rows([
        (set_quota("", 1, Stamps(2), Stamps(1)), set()),
        (set_quota("big", 1, Unlimited, Inherited), set()),
        (set_quota("shut", 1, Stamps(0), Unlimited), set()),
        (order(1, "big.a", 2), over_account()),
        (order(1, "big.a", 1), admitted(1)),
        (order(2, "big.b", 1), admitted(1)),
        (order(3, "big.c", 1), admitted(1)),
        (order(4, "shut.a", 2), over_portal()),
        (set_quota("big", 2, Inherited, Inherited), set()),
        (order(4, "big.d", 1), over_portal()),
    ]);
}

#[test]
fn credentials_name_the_portal_and_otherwise_the_account_does() {
    let owner_of_all = Caller::new(Role::Portal, "old", Credential::ApiKey)
        .unwrap()
        .with_accounts(Some(""))
        .unwrap();
    let ledger = play_rows([
        (set_quota("", 1, Stamps(3), Inherited), set()),
        (order(1, "a.1", 2).given_by(owner_of_all), admitted(2)),
        (order(2, "b.1", 2).given_by(owner_of_all), over_portal()),
        (by(Role::Admin, "ops", order(2, "b.1", 2)), admitted(2)),
        (order(3, "buyer-1", 2), admitted(2)),
        (order(4, "Not_A_Name.1", 1), admitted(1)),
        (order(5, "buyer-2", 1), over_portal()),
    ]);
    assert_eq!(["old", "a", "b", "_none"].map(|portal| unpaid(&ledger, portal)), [2, 0, 2, 3]);
}

#[test]
fn versions_are_consecutive_and_a_delayed_retry_undoes_nothing() {
    let stale = || refused(Refusal::QuotaStale);
    play_rows([
        (set_quota("shop", 2, Stamps(1), Inherited), stale()),
        (set_quota("shop", 1, Stamps(1), Inherited), set()),
        (set_quota("shop", 1, Stamps(1), Inherited), AnswerOf(3)),
        (set_quota("shop", 1, Stamps(2), Inherited), stale()),
        // The limits outlast the portal's last unpaid order.
        (order(1, "shop.a", 1), admitted(1)),
        (cancel(1), Done(Outcome::OrderCancelled)),
        (set_quota("shop", 2, Stamps(5), Inherited), set()),
        (set_quota("shop", 1, Stamps(1), Inherited), stale()),
        (order(2, "shop.a", 5), admitted(5)),
    ]);
}

#[test]
fn only_operators_and_admins_set_limits() {
    let command = |version| set_quota("shop", version, Stamps(9), Inherited);
    let others = [
        Role::Portal,
        Role::Gateway,
        Role::Verifier,
        Role::Clerk,
        Role::Auditor,
        Role::Drill,
        Role::Sealer,
    ];
    let forbidden =
        others.map(|role| (by(role, "shop", command(1)), refused(Refusal::NotPermitted)));
    play_rows(forbidden.into_iter().chain([
        (by(Role::Operator, "a", command(1)), set()),
        (by(Role::Admin, "a", command(2)), set()),
    ]));
}

#[test]
fn drill_has_quotas_of_its_own() {
    let drill = DrillId::new(1);
    let ledger = play_rows([
        (open("A24", 100, 100).in_drill(drill), opened()),
        (set_quota("", 1, Stamps(1), Inherited), set()),
        (order(1, "shop.a", 5).in_drill(drill), admitted(5)),
        (set_quota("", 1, Stamps(0), Inherited).in_drill(drill), set()),
        (order(1, "shop.a", 1), admitted(1)),
    ]);
    let Ok(of_drill) = ledger.drill(drill.unwrap());
    assert_eq!((unpaid(&ledger, "shop"), unpaid(&of_drill, "shop")), (1, 5));
}

#[test]
fn order_from_below_level_two_is_never_counted() {
    let mut ledger = play_rows([]);
    let mut run = |level, log_index, command: Command| {
        let Ok(decision) =
            apply(&ledger, level, Place { log_index, offset: 0 }, LedgerTime(1), &command);
        let is_counted = decision
            .changes
            .iter()
            .any(|change| matches!(change, Change::Quota(_) | Change::QuotaRemoved(_)));
        decision.changes.into_iter().for_each(|change| ledger.absorb(change));
        (matches!(decision.reply.outcome, Outcome::Refused(_)), is_counted)
    };
    assert_eq!(run(FeatureLevel::ONE, 2, set_quota("", 1, Stamps(1), Inherited)), (true, false));
    assert_eq!(run(FeatureLevel::ONE, 3, order(1, "shop.a", 5)), (false, false));
    assert_eq!(run(FeatureLevel(2), 4, order(2, "shop.a", 2)), (false, true));
    assert_eq!(run(FeatureLevel(2), 5, cancel(1)), (false, false));
    assert_eq!(unpaid(&ledger, "shop"), 2);
}
