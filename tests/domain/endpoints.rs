//! Webhook endpoints: table tests of their rules.

use stampede_domain::portal::command::EndpointChange::{
    self, DiscardFailures, Replay, RetryFailures, RotateSecret, SetState,
};
use stampede_domain::portal::command::{DeliveryReport, PortalCommand};
use stampede_domain::portal::endpoint::EndpointState::{Active, Disabled, Gone, Removed};
use stampede_domain::portal::endpoint::{
    DeliveryProblem, Endpoint, EndpointTarget, FailedDelivery, FailureRange, FeedPosition,
    SecretSeed,
};
use stampede_domain::portal::name::PortalName;
use stampede_domain::{
    Action, Command, FeatureLevel, LedgerTime, LedgerView as _, MemoryLedger, Outcome, Refusal,
    Role,
};
use strum::IntoEnumIterator;

use crate::support::{assert_level_too_low, by};
use crate::tables::Expect::{self, AnswerOf, Done};
use crate::tables::{play, refused};

const DONE: Expect = Done(Outcome::PortalUpdated);

fn shop() -> PortalName {
    PortalName::new("shop").unwrap()
}

const fn seed(salt: u8) -> SecretSeed {
    SecretSeed { key: [7; 8], salt: [salt; 16] }
}

fn set(url: &str, salt: u8) -> EndpointChange {
    let target = EndpointTarget {
        url: url.to_owned(),
        account_prefix: "shop.".to_owned(),
        ..EndpointTarget::default()
    };
    EndpointChange::Set { target, secret: seed(salt) }
}

fn requested(request: u8, version: u32, change: EndpointChange) -> Command {
    PortalCommand::ChangeEndpoint { portal: shop(), version, request: [request; 16], change }.into()
}

fn change(version: u32, change: EndpointChange) -> Command {
    requested(0, version, change)
}

const fn failure(log_index: u64) -> FailedDelivery {
    let position = FeedPosition::start_of(log_index);
    FailedDelivery { position, problem: DeliveryProblem::Status(500), retries: 9, retry_at: None }
}

fn record(
    revision: u64,
    cursor: u64,
    failures: Option<&[u64]>,
    problem: Option<DeliveryProblem>,
) -> Command {
    let failures = failures.map(|failures| failures.iter().copied().map(failure).collect());
    let report = DeliveryReport {
        cursor: FeedPosition::start_of(cursor),
        failures,
        overflow: Vec::new(),
        problem,
    };
    PortalCommand::RecordDeliveries { portal: shop(), revision, report }.into()
}

/// Creates the endpoint in row 1, and then plays `rows` at time 5.
fn after(rows: impl IntoIterator<Item = (Command, Expect)>) -> Endpoint {
    let rows = [(change(1, set("https://a.example/", 1)), DONE)].into_iter().chain(rows);
    let Ok(endpoint) =
        play(rows.map(|(command, expect)| (5, command, expect)).collect()).get::<Endpoint>(&shop());
    endpoint.unwrap()
}

#[test]
fn changes_are_ordered_by_version_and_a_repeat_keeps_its_first_secret() {
    let endpoint = after([
        (change(1, set("https://a.example/", 2)), AnswerOf(1)),
        (requested(1, 1, set("https://b.example/", 2)), refused(Refusal::EndpointStale)),
        (change(3, SetState(Disabled)), refused(Refusal::EndpointStale)),
        (change(2, SetState(Disabled)), DONE),
        (change(1, set("https://a.example/", 1)), refused(Refusal::EndpointStale)),
        (change(3, set("https://b.example/", 3)), DONE),
    ]);
    assert_eq!(
        (endpoint.target.url.as_str(), endpoint.state, endpoint.secret),
        ("https://b.example/", Disabled, seed(1))
    );
    assert_eq!(endpoint.progress.cursor, FeedPosition::start_of(1));
}

#[test]
fn rotation_keeps_one_previous_secret_for_its_overlap() {
    let rotate = |version, salt, overlap_ms| {
        (change(version, RotateSecret { secret: seed(salt), overlap_ms }), DONE)
    };
    let secrets = |endpoint: Endpoint| (endpoint.secret, endpoint.previous_secret);
    assert_eq!(
        secrets(after([rotate(2, 2, 99), rotate(3, 3, 10)])),
        (seed(3), Some((seed(2), LedgerTime(15))))
    );
    assert_eq!(secrets(after([rotate(2, 2, 99), rotate(3, 3, 0)])), (seed(3), None));
}

#[test]
fn removed_endpoint_starts_afresh_but_never_reuses_a_version_or_a_revision() {
    let endpoint = after([
        (record(1, 2, Some(&[1]), None), DONE),
        (change(2, SetState(Removed)), DONE),
        (change(2, SetState(Removed)), AnswerOf(3)),
        (change(1, SetState(Active)), refused(Refusal::EndpointStale)),
        (change(3, SetState(Active)), refused(Refusal::EndpointUnknown)),
        (change(3, set("https://b.example/", 2)), DONE),
        (record(1, 99, None, None), refused(Refusal::EndpointStale)),
    ]);
    assert_eq!(
        (endpoint.state, endpoint.secret, endpoint.progress.cursor.log_index),
        (Active, seed(2), 7)
    );
    assert_eq!(endpoint.progress.failures, []);
}

#[test]
fn delayed_progress_undoes_no_replay_and_a_replay_skips_nothing() {
    let endpoint = after([
        (record(1, 50, Some(&[10, 20, 30]), None), DONE),
        (record(1, 50, Some(&[10, 20, 30]), None), refused(Refusal::EndpointStale)),
        (record(2, 60, None, None), DONE),
        (change(2, Replay(FeedPosition::start_of(20))), DONE),
        (record(3, 70, None, None), refused(Refusal::EndpointStale)),
        (change(3, Replay(FeedPosition::start_of(90))), DONE),
        (change(4, RetryFailures), DONE),
    ]);
    assert_eq!(endpoint.progress.cursor.log_index, 20);
    assert_eq!(
        endpoint.progress.failures,
        [FailedDelivery { retries: 0, retry_at: Some(LedgerTime(5)), ..failure(10) }]
    );
    assert_eq!(
        after([(record(1, 50, Some(&[10]), None), DONE), (change(2, DiscardFailures), DONE)])
            .progress
            .failures,
        []
    );
}

#[test]
fn gone_endpoint_keeps_its_cursor_until_it_is_enabled() {
    let gone = || (record(1, 9, None, Some(DeliveryProblem::GONE)), DONE);
    assert_eq!(
        after([gone(), (record(2, 10, None, None), refused(Refusal::EndpointStale))]).state,
        Gone
    );
    let enabled = after([gone(), (change(2, SetState(Active)), DONE)]);
    assert_eq!(
        (enabled.state, enabled.progress.cursor.log_index, enabled.progress.problem),
        (Active, 9, None)
    );
}

#[test]
fn only_enabling_ends_the_hold_after_a_restore() {
    let restore = || {
        (
            Command::new(Action::RecordRestore { old_cluster: [1; 16], at_ms: 1 }),
            Done(Outcome::RestoreRecorded),
        )
    };
    let rotate = |version| (change(version, RotateSecret { secret: seed(2), overlap_ms: 0 }), DONE);
    assert_eq!(after([restore(), rotate(2)]).state, Disabled);
    assert_eq!(after([restore(), (change(2, SetState(Active)), DONE), rotate(3)]).state, Active);
}

#[test]
fn only_an_admin_changes_an_endpoint_and_only_at_level_two() {
    let by = |role, command| by(role, "shop", command);
    let others = Role::iter().filter(|role| *role != Role::Admin);
    let denied = others
        .map(|role| by(role, change(2, SetState(Disabled))))
        .chain([by(Role::Admin, record(1, 9, None, None))]);
    let denied = denied.map(|command| (command, refused(Refusal::NotPermitted)));
    assert_eq!(
        after(denied.chain([(by(Role::Admin, change(2, SetState(Disabled))), DONE)])).state,
        Disabled
    );

    let command = change(1, set("https://a.example/", 1));
    assert_level_too_low(&MemoryLedger::default(), FeatureLevel::ONE, &command);
}

/// Records that the events from log index 10 to 30 have overflowed the list of failures.
fn record_overflow() -> Command {
    let range = FailureRange {
        event_type: "order.expired".to_owned(),
        first: failure(10),
        last: FeedPosition::start_of(30),
        events: 7,
    };
    let report = DeliveryReport {
        cursor: FeedPosition::start_of(50),
        failures: None,
        overflow: vec![range],
        problem: None,
    };
    PortalCommand::RecordDeliveries { portal: shop(), revision: 1, report }.into()
}

#[test]
fn overflow_is_retried_replayed_and_discarded_with_the_list() {
    let progress = |then| after([(record_overflow(), DONE), (change(2, then), DONE)]).progress;
    assert_eq!(progress(RetryFailures).overflow[0].first.retry_at, Some(LedgerTime(5)));
    for (then, left) in [
        (SetState(Disabled), 7),
        (Replay(FeedPosition::start_of(11)), 7),
        (Replay(FeedPosition::start_of(10)), 0),
        (DiscardFailures, 0),
        (SetState(Removed), 0),
    ] {
        assert_eq!(progress(then.clone()).failed_events(), left, "{then:?}");
    }
}

#[test]
fn only_chosen_types_and_an_overflow_need_level_three() {
    let event_types = vec!["order.paid".to_owned()];
    let target = EndpointTarget { event_types, ..EndpointTarget::default() };
    let choose = change(1, EndpointChange::Set { target, secret: seed(1) });
    assert_eq!(choose.level(), FeatureLevel::THREE);
    assert_eq!(record_overflow().level(), FeatureLevel::THREE);
    assert_eq!(change(1, set("https://a.example/", 1)).level(), FeatureLevel::TWO);
    assert_eq!(record(1, 9, Some(&[1]), None).level(), FeatureLevel::TWO);
}
