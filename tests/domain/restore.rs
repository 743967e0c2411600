//! The serial rule of a restore.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use stampede_domain::restore::{self, Discarded, FloorError};
use stampede_domain::{
    Action, Command, FeatureLevel, LedgerTime, LedgerView as _, MemoryLedger, Order, Outcome,
    PaymentOutcome, Refusal, SerialGap, Series, apply, serial_keys,
};

use crate::recovery::Story;
use crate::support::*;

const RECORD: Command = Command::new(Action::RecordRestore { old_cluster: [1; 16], at_ms: 5 });

fn skip(floor: u64) -> Command {
    Action::SkipSerials { series: series_code("A24"), floor }.into()
}

fn open_above(code: &str, floor: u64) -> Command {
    Action::OpenSeries(terms(code, 100, 10).with_floor(Some(floor)).unwrap()).into()
}

impl Story {
    /// Returns the first number that the payment issued, or why it issued none.
    fn pay(&mut self, payment: &str, order: u8, stamps: u64) -> Result<u64, Outcome> {
        match self.run(pay(payment, order, stamps * FACE_VALUE_IDR)) {
            Outcome::PaymentRecorded(PaymentOutcome::Applied(range)) => Ok(range.first.get()),
            other => Err(other),
        }
    }

    fn serials(&self) -> BTreeSet<u64> {
        self.ledger
            .all::<Order>()
            .filter_map(|order| order.serials())
            .flat_map(|range| range.numbers())
            .collect()
    }
}

#[test]
fn reserved_orders_share_what_a_gap_leaves_and_the_rest_are_refunded() {
    let mut story = Story::of([
        open("A24", 100, 10),
        place(1, "a", "A24", 2),
        place(2, "a", "A24", 3),
        place(3, "a", "A24", 3),
    ]);
    assert_eq!(story.pay("p1", 1, 2), Ok(100));
    assert_eq!(story.run(skip(106)), Outcome::SerialsSkipped(SerialGap { first: 102, end: 106 }));
    assert_eq!(story.run(skip(104)), Outcome::SerialsSkipped(SerialGap { first: 106, end: 106 }));
    story.refuses(place(4, "a", "A24", 1), Refusal::StockExhausted);
    assert_eq!(story.pay("p3", 3, 3), Ok(106));
    assert_eq!(story.pay("p2", 2, 3), Err(Outcome::PaymentRecorded(PaymentOutcome::NoStock)));
    story.now = RESERVED_MS;
    assert_eq!(story.run(expire(10)), Outcome::OrdersExpired { count: 1 });
    story.run(place(4, "a", "A24", 1));
    assert_eq!(story.pay("p4", 4, 1), Ok(109));
}

#[test]
fn new_series_needs_a_floor_once_restored() {
    let mut story = Story::of([open("A24", 100, 10), RECORD]);
    assert_eq!(story.run(open("A24", 100, 10)), Outcome::SeriesOpened, "a replay");
    story.refuses(open("B24", 100, 10), Refusal::FloorRequired);
    assert_eq!(story.run(open_above("B24", 104)), Outcome::SeriesOpened);
    story.run(place(1, "a", "B24", 2));
    assert_eq!(story.pay("p1", 1, 2), Ok(104));
    assert_eq!(story.run(open_above("B24", 104)), Outcome::SeriesOpened);
    story.refuses(open_above("B24", 105), Refusal::SeriesReused { field: "floor" });
    assert!(
        [99, 111].into_iter().all(|floor| terms("C24", 100, 10).with_floor(Some(floor)).is_err())
    );

    let totals = story.totals();
    let in_gap = |code, number| {
        restore::is_in_gap(
            &totals,
            story.ledger.get::<Series>(&series_code(code)).unwrap().as_ref(),
            stamp(number),
        )
    };
    assert_eq!(
        [103, 104, 109, 110].map(|number| in_gap("B24", number)),
        [true, false, false, true]
    );
    assert!(in_gap("C24", 0) && !restore::is_in_gap(&Default::default(), None, stamp(0)));
}

#[test]
fn commands_of_a_restore_need_level_one() {
    for command in [RECORD, skip(5), open_above("A24", 100)] {
        assert_level_too_low(&MemoryLedger::default(), FeatureLevel::BASE, &command);
    }
}

#[test]
fn discarded_records_reopen_their_series_sealed_and_bound_every_floor() {
    let mut story = Story::of([open("A24", 100, 10)]);
    let kept = story.series();
    let mut discarded = Discarded::default();
    for command in
        [skip(105), open("B24", 100, 10), place(1, "a", "B24", 3), pay("p1", 1, 3 * FACE_VALUE_IDR)]
    {
        discarded.note(&command, &story.run(command.clone()));
    }
    let commands = |floors: &[(&str, u64)]| {
        let floors = floors.iter().map(|(code, floor)| (series_code(code), *floor)).collect();
        restore::gaps(&kept, &discarded, &floors)
            .map(|gaps| gaps.into_iter().map(|gap| Command::new(gap.action)).collect::<Vec<_>>())
    };
    assert_eq!(commands(&[]), Ok(vec![skip(110), open_above("B24", 110)]));
    assert_eq!(
        commands(&[("A24", 105), ("B24", 103)]),
        Ok(vec![skip(105), open_above("B24", 103)])
    );
    for (code, lowest) in [("A24", 105), ("B24", 103)] {
        let floor = lowest - 1;
        assert_eq!(
            commands(&[(code, floor)]),
            Err(FloorError::TooLow { series: series_code(code), floor, lowest })
        );
    }
}

fn any_command() -> impl Strategy<Value = Command> {
    prop_oneof![
        4 => (0..12_u8).prop_map(|order| place(order, "a", "A24", 1 + u32::from(order % 3))),
        4 => (0..12_u8, 0..2).prop_map(|(order, nth)| pay(&format!("p{order}-{nth}"), order, (1 + u64::from(order % 3)) * FACE_VALUE_IDR)),
        1 => (0..12_u8).prop_map(void),
        1 => (0..12_u8).prop_map(cancel),
        1 => Just(expire(2)),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(38), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_serial_of_a_lost_history_is_issued_again(
        [kept, lost, after] in prop::array::uniform3(prop::collection::vec(any_command(), 0..30)),
        margin in prop::option::of(0..3_u64),
    ) {
        let run = |story: &mut Story, commands: &[Command]| commands.iter().for_each(|command| {
            story.now += 100;
            story.run(command.clone());
        });
        let mut restored = Story::of([open("A24", 100, 20)]);
        run(&mut restored, &kept);
        let mut old = restored.clone();
        run(&mut old, &lost);
        let before = restored.serials();
        let reached = old.serials().last().map_or(100, |last| last + 1);
        let floors: BTreeMap<_, _> = margin.map(|margin| (series_code("A24"), 120.min(reached + margin))).into_iter().collect();
        let series = restored.series();
        restored.run(RECORD);
        restore::gaps(&series, &Discarded::default(), &floors).unwrap().iter().for_each(|gap| _ = restored.run(gap.action.clone()));
        run(&mut restored, &after);
        prop_assert_eq!(&restored.serials() & &old.serials(), before);
    }
}

#[test]
fn restore_to_any_point_repeats_the_discarded_rotations_and_keeps_the_key_of_each_series() {
    let all = [
        open_with_key("D24", 7),
        open_with_key("C24", 7),
        rotate(7, 8),
        open_with_key("B24", 8),
        rotate(8, 9),
        rotate(9, 6),
        open_with_key("A24", 6),
        rotate(6, 5),
    ];
    let keys = |story: &Story| {
        let of_series: Vec<_> =
            story.ledger.all::<Series>().map(|series| (series.code, series.key_check)).collect();
        (serial_keys::of_ledger(&story.ledger).unwrap(), of_series)
    };
    for point in 0..=all.len() {
        let mut restored = Story::of(all[..point].to_vec());
        let mut old = restored.clone();
        let mut discarded = Discarded::default();
        all[point..].iter().for_each(|command| discarded.note(command, &old.run(command.clone())));
        let kept_keys = keys(&restored).0;
        let kept = restored.series();
        let gaps = restore::gaps(&kept, &discarded, &BTreeMap::new()).unwrap();
        restored.all([RECORD]);
        restored.all(restore::commands(&kept_keys, &discarded, &gaps));
        assert_eq!(keys(&restored), keys(&old), "point {point}");
        assert_eq!(discarded.keys_after(&kept_keys), keys(&old).0, "point {point}");
    }
}

#[test]
fn restore_on_a_later_day_stores_the_recovery_point_from_level_four() {
    const DAY_MS: u64 = 86_400_000;
    let now = LedgerTime(7);
    for (level, at_ms, since) in [
        (FeatureLevel::THREE, DAY_MS, None),
        (FeatureLevel::FOUR, 8, None),
        (FeatureLevel::FOUR, DAY_MS, Some(now)),
    ] {
        let mut ledger = MemoryLedger::default();
        let record = Command::new(Action::RecordRestore { old_cluster: [1; 16], at_ms });
        let Ok(decision) = apply(&ledger, level, first_of(1), now, &record);
        decision.changes.into_iter().for_each(|change| ledger.absorb(change));

        let Ok(totals) = ledger.totals();
        assert_eq!(totals.recovery.open.map(|open| open.since), since, "{level} at {at_ms}");
    }
}
