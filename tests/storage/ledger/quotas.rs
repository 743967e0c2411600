//! Quotas on disk: records, digest and invariants against the in-memory ledger.

use std::collections::BTreeSet;

use stampede_domain::invariants::{Violation, violations};
use stampede_domain::portal::command::PortalCommand;
use stampede_domain::portal::name::PortalName;
use stampede_domain::portal::quota::{Limit, QuotaTerms};
use stampede_domain::{
    AccountId, Action, Change, Command, DrillId, FeatureLevel, MemoryLedger, Outcome, Quantity,
    Refusal,
};
use stampede_storage::offline::violations_on_disk;
use stampede_storage::{CommittedEntry, LedgerStore};

use super::{contents, real_records};
use crate::support::{
    Dice, Twin, assert_sound, cancel_order, entry, new_ledger, open_ledger, open_series, order_id,
    raise_level, record_payment, series_code,
};
use crate::verifier::violations_once_stored;

/// Some are a prefix of others.
const ACCOUNTS: [&str; 6] = ["a.1", "a.10", "a.1.x", "a-b.1", "ab.1", "none"];

fn random_command(dice: &mut Dice, index: u64) -> Command {
    let order = 4 * index + dice.below(12);
    let limit = |dice: &mut Dice| match dice.below(12) {
        0 => Limit::Unlimited,
        1 | 2 => Limit::Inherited,
        stamps => Limit::Stamps(stamps),
    };
    match dice.below(10) {
        0 => {
            let portal =
                PortalName::new(["", "a", "ab"][usize::try_from(dice.below(3)).unwrap()]).ok();
            let version = u32::try_from(1 + dice.below(3)).unwrap();
            PortalCommand::SetQuota {
                portal,
                terms: QuotaTerms { version, portal: limit(dice), account: limit(dice) },
            }
            .into()
        }
        1 => cancel_order(order),
        2 => Command::new(Action::ExpireOrders { limit: 3 }),
        3 | 4 => record_payment(order, order, 20_000),
        _ => Command::new(Action::PlaceOrder {
            order: order_id(order),
            account: AccountId::new(ACCOUNTS[usize::try_from(order % 6).unwrap()]).unwrap(),
            series: series_code(0),
            quantity: Quantity::new(2).unwrap(),
        }),
    }
}

/// Every command runs in the real ledger and then in a drill's. The clock jumps past every expiry
/// now and then.
fn history(seed: u64) -> Vec<CommittedEntry> {
    let in_both = |command: Command| [command.clone(), command.in_drill(DrillId::new(1))];
    let mut log =
        vec![raise_level(0, FeatureLevel::LATEST), entry(1, 1, in_both(open_series(0)).into())];
    let mut dice = Dice::new(seed);
    for index in 2..39 {
        let commands = (0..8).flat_map(|_| in_both(random_command(&mut dice, index))).collect();
        log.push(entry(index, 1 + index / 8 * 5_000, commands));
    }
    log
}

#[tokio::test]
async fn quotas_leave_records_and_digest_in_step() {
    let mut refusals = BTreeSet::new();
    for seed in 0..3 {
        let (dir, mut ledger) = new_ledger();
        let mut twin = Twin::default();
        for (nth, group) in history(seed).chunks(3).enumerate() {
            let replies = ledger.apply(group.to_vec()).await.unwrap();
            assert_eq!(replies, twin.apply(group), "seed {seed}");
            let outcomes = replies.into_iter().flatten().map(|reply| reply.outcome);
            refusals.extend(outcomes.filter_map(|it| {
                if let Outcome::Refused(refusal) = it { Some(refusal) } else { None }
            }));
            if nth % 4 == 3 {
                drop(ledger);
                ledger = open_ledger(dir.path()).unwrap();
            }
            assert_eq!(
                (ledger.meta(), violations(&twin.ledger)),
                (twin.meta.clone(), Vec::new()),
                "seed {seed}"
            );
        }
        assert_eq!(contents(&ledger), real_records(&twin).collect::<MemoryLedger>(), "seed {seed}");
        assert_sound(&ledger);
        assert_eq!(violations_on_disk(&ledger.scan(), dir.path()).unwrap(), []);
    }
    let expected =
        [Refusal::QuotaStale, Refusal::AccountQuotaExceeded, Refusal::PortalQuotaExceeded];
    assert!(refusals.is_superset(&expected.into()), "{refusals:?}");
}

#[test]
fn damaged_quotas_have_the_same_violations_on_disk_as_in_memory() {
    let mut nth = 0;
    let intact = Twin::of(&history(0)[..6]);
    let damage = |mut record| {
        if let Change::Quota(quota) = &mut record {
            nth += 1;
            quota.unpaid += u64::from(nth % 3 == 1);
            return (nth % 3 != 2).then_some(record);
        }
        Some(record)
    };
    let damaged: Vec<_> = real_records(&intact).filter_map(damage).collect();
    let on_disk = violations_once_stored(&damaged);
    assert_eq!(on_disk, violations(&MemoryLedger::from_iter(damaged)));
    assert!(
        on_disk.len() >= 2 && on_disk.iter().all(|it| matches!(it, Violation::QuotaWrong { .. })),
        "{on_disk:?}"
    );
}
