//! Pausing, resuming and closing a series. The invariants are checked after every command.

use std::collections::BTreeMap;

use stampede_domain::SeriesState::{Closed, OnSale, Paused};
use stampede_domain::recovery::RecoveryTerms;
use stampede_domain::restore::{self, Discarded};
use stampede_domain::series::StateChange;
use stampede_domain::{
    Action, Caller, Command, Credential, DrillId, FeatureLevel, Outcome, PaymentOutcome, Refusal,
    Role, Series, SeriesState,
};

use crate::recovery::{Story, issued, sale, stamped};
use crate::support::*;

const STOPS: [(SeriesState, Refusal); 2] =
    [(Paused, Refusal::SeriesPaused), (Closed, Refusal::SeriesClosed)];

fn set_state_of(code: &str, state: SeriesState, version: u64) -> Command {
    Action::SetSeriesState(StateChange { series: series_code(code), state, version }).into()
}

fn set(state: SeriesState, version: u64) -> Command {
    set_state_of("A24", state, version)
}

fn series(story: &Story) -> &Series {
    story.ledger.peek::<Series>(&series_code("A24")).unwrap()
}

#[test]
fn stopped_series_refuses_new_orders_and_honours_earlier_ones() {
    for (state, refusal) in STOPS {
        let mut story = Story::sold();
        story.all([place(2, "budi", "A24", 2), place(3, "budi", "A24", 1), set(state, 1)]);

        story.refuses(place(4, "budi", "A24", 1), refusal);
        story.refuses(place(4, "budi", "A24", 1_000), refusal);
        assert!(execute(&mut story.ledger, 99, 0, &place(2, "budi", "A24", 2)).replayed);

        assert_eq!(story.run(pay("p2", 2, 20_000)), issued(3, 2));
        assert_eq!(story.run(stamp_document(1, 1)), stamped("A24", 0));
        story.all([void(2)]);
        assert_eq!(series(&story).free(), if state == Closed { 0 } else { 94 });
    }
}

#[test]
fn late_payment_is_refunded_while_the_series_is_stopped() {
    for (state, _) in STOPS {
        let mut story = Story::sold();
        story.all([place(2, "budi", "A24", 2), set(state, 1)]);
        story.now = RESERVED_MS + 1;
        assert_eq!(story.run(expire(10)), Outcome::OrdersExpired { count: 1 });

        let refunded = Outcome::PaymentRecorded(PaymentOutcome::NoStock);
        assert_eq!(story.run(pay("p2", 2, 20_000)), refunded);
        if state == Paused {
            story.all([set(OnSale, 2)]);
            assert_eq!(story.run(pay("p2", 2, 20_000)), refunded);
            assert_eq!(story.run(pay("p3", 2, 20_000)), issued(3, 2));
        }
    }
}

#[test]
fn delayed_copy_of_a_change_cannot_undo_a_later_one() {
    let mut story = Story::sold();
    story.refuses(set_state_of("B24", Paused, 1), Refusal::SeriesUnknown);
    story.refuses(set(OnSale, 0), Refusal::SeriesStale);
    story.refuses(set(Paused, 2), Refusal::SeriesStale);

    story.all([set(Paused, 1)]);
    let repeat = execute(&mut story.ledger, 99, 0, &set(Paused, 1));
    assert!(repeat.replayed);
    assert_eq!(repeat.place, series(&story).setting.unwrap().place);

    story.all([set(OnSale, 2)]);
    story.refuses(set(Paused, 1), Refusal::SeriesStale);
    story.all([place(2, "budi", "A24", 1), set(Paused, 3)]);
    story.refuses(set(OnSale, 2), Refusal::SeriesStale);
    assert_eq!(series(&story).state(), Paused);
}

#[test]
fn closing_is_final_and_needs_no_version() {
    let mut story = Story::sold();
    story.all([set(Paused, 1), set(Closed, 0)]);
    let closed = series(&story).clone();

    story.refuses(set(OnSale, 3), Refusal::SeriesClosed);
    story.refuses(set(Paused, 3), Refusal::SeriesClosed);
    for repeat in [set(Closed, 7), open("A24", 0, 100)] {
        assert!(execute(&mut story.ledger, 99, 0, &repeat).replayed);
    }
    assert_eq!(*series(&story), closed);
}

#[test]
fn only_an_operator_stops_a_real_series_and_only_at_level_six() {
    let mut story = Story::sold();
    let by = |role, command: Command| {
        command.given_by(Caller::new(role, "ani", Credential::Certificate).unwrap())
    };
    for role in [Role::Portal, Role::Clerk, Role::Drill] {
        story.refuses(by(role, set(Closed, 1)), Refusal::NotPermitted);
    }

    let in_drill = |command: Command| by(Role::Drill, command.in_drill(DrillId::new(1)));
    story.all([in_drill(open("A24", 0, 100)), in_drill(set(Closed, 1))]);
    assert_eq!(series(&story).state(), OnSale);

    assert_level_too_low(&story.ledger, FeatureLevel(5), &set(Closed, 1));

    story.all([by(Role::Operator, set(Closed, 1))]);
}

#[test]
fn closed_series_takes_receipts_but_gives_no_replacement_codes() {
    let terms = RecoveryTerms { knows_all_series: true, ..RecoveryTerms::default() };
    let mut story = Story::sold().restored(50, terms);
    story.all([set(Paused, 1)]);
    assert_eq!(story.run(stamp_document(1, 1)), stamped("A24", 50));

    story.all([set(Closed, 2), sale(2, 3, 2)]);
    assert_eq!(series(&story).issued, 5);

    story.refuses(stamp_document(1, 2), Refusal::NoReplacement);
    story.all([open("B24", 7, 10)]);
    assert_eq!(story.run(stamp_document(1, 2)), stamped("B24", 7));
}

#[test]
fn restore_repeats_discarded_stops_and_resumes_nothing() {
    let codes = ["A24", "B24", "C24", "D24", "E24"];
    let kept_story = || {
        let mut story = Story::default();
        story.all(codes[..4].iter().map(|code| open(code, 0, 100)));
        story.all([set_state_of("B24", Paused, 1)]);
        story
    };
    let mut lost = kept_story();
    let mut discarded = Discarded::default();
    for command in [
        set_state_of("A24", Closed, 1),
        set_state_of("B24", OnSale, 2),
        set_state_of("C24", Paused, 1),
        set_state_of("C24", OnSale, 2),
        set_state_of("D24", Paused, 1),
        open("E24", 0, 100),
        set_state_of("E24", Closed, 1),
    ] {
        discarded.note(&command, &lost.run(command.clone()));
    }

    let mut story = kept_story();
    let kept = story.series();
    let floors = BTreeMap::from(codes.map(|code| (series_code(code), 10)));
    let gaps = restore::gaps(&kept, &discarded, &floors).unwrap();
    story.all(restore::commands(&[[7; 8]], &discarded, &gaps));
    story.all(restore::stops(&kept, &discarded, &gaps));

    let states: Vec<_> = story.ledger.all::<Series>().map(Series::state).collect();
    assert_eq!(states, [Closed, Paused, OnSale, Paused, Closed]);
}
