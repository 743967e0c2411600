//! Drill ledgers: each behaves as a ledger of its own, whatever the others hold.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stampede_domain::invariants::violations;
use stampede_domain::{
    Caller, Change, Command, Credential, DrillId, FeatureLevel, LedgerTime, MemoryLedger, Outcome,
    Role, Totals,
};
use strum::IntoEnumIterator;

use crate::documents::{of_account, seal};
use crate::money_properties::any_command;
use crate::properties::{play_in_batches, play_one_by_one};
use crate::support::*;

/// The records of one ledger, without the clock, which all ledgers share.
fn records(ledger: &MemoryLedger, drill: Option<DrillId>) -> Vec<Change> {
    let own = |change: Change| match change.in_ledger() {
        (of, _) if of != drill => None,
        (_, Change::Totals(totals)) => Some(Change::Totals(Box::new(Totals {
            ledger_time: LedgerTime(0),
            ..Totals::clone(totals)
        }))),
        (_, change) => Some(change.clone()),
    };
    ledger.clone().into_changes().into_iter().filter_map(own).collect()
}

/// All three ledgers use the same ids, so any leak between them changes a reply.
#[test]
fn interleaved_ledgers_answer_as_if_each_were_alone() {
    let drills = [None, DrillId::new(1), DrillId::new(u64::MAX)];
    for seed in 0..100 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut shared = MemoryLedger::default();
        let mut entries = Vec::new();
        let mut alone = drills.map(|_| MemoryLedger::default());
        for log_index in 1..=120_u64 {
            let which =
                if log_index <= 3 { log_index as usize - 1 } else { rng.random_range(0..3) };
            let command = match log_index {
                1..=3 => open("A24", 0, 9),
                _ if rng.random_ratio(1, 20) => expire(2),
                _ if rng.random_ratio(1, 10) => stamp_from("ani", rng.random_range(0..6)),
                _ if rng.random_ratio(1, 10) => {
                    of_account("ani", rng.random_range(0..2), ["a", "b"][rng.random_range(0..2)])
                }
                _ if rng.random_ratio(1, 10) => {
                    seal(rng.random_range(0..3), rng.random_range(0..2), rng.random_range(0..3))
                }
                _ => any_command(&mut rng, &alone[which]),
            };
            let now = log_index * 20;
            let directed = command.clone().in_drill(drills[which]);
            let expected = execute(&mut alone[which], log_index, now, &command);
            assert_eq!(
                execute(&mut shared, log_index, now, &directed),
                expected,
                "seed {seed}: {directed:?}"
            );
            entries.push((1, directed));
        }
        assert_eq!(violations(&shared), [], "seed {seed}");
        for (drill, alone) in drills.into_iter().zip(&alone) {
            assert_eq!(records(&shared, drill), records(alone, None), "seed {seed}: {drill:?}");
        }
        assert_eq!(
            play_in_batches(&entries, &[7, 1, 20]),
            play_one_by_one(&entries),
            "seed {seed}"
        );
    }
}

fn is_refused(level: FeatureLevel, command: &Command) -> bool {
    matches!(outcome_at(&MemoryLedger::default(), level, command), Outcome::Refused(_))
}

#[test]
fn drill_ledgers_need_feature_level_one() {
    let command = open("A24", 0, 9).in_drill(DrillId::new(1));
    assert!(is_refused(FeatureLevel(0), &command) && !is_refused(FeatureLevel::ONE, &command));
}

#[test]
fn only_a_drill_or_an_admin_writes_to_a_drill_ledger_and_a_drill_to_no_other() {
    for role in Role::iter() {
        let caller = Caller::new(role, "any", Credential::Certificate).unwrap();
        let may = |drill| {
            !is_refused(FeatureLevel::LATEST, &open("A24", 0, 9).in_drill(drill).given_by(caller))
        };
        assert_eq!(may(DrillId::new(1)), matches!(role, Role::Drill | Role::Admin), "{role:?}");
        assert_eq!(may(None), matches!(role, Role::Operator | Role::Admin), "{role:?}");
    }
}
