//! Cost of the clerks' tools while many refunds are due.

use serde_json::Value;
use stampede_console::limits::CONSOLE_REFUNDS_READ_MAX;

use super::money::{money, pair};
use super::{pay, place, submit};
use crate::harness::{Cluster, until};
use crate::support::steps::{Steps as _, one_node};

const REFUNDS: u32 = 1_000;

/// One node on which `bank/p-1` and the following payments are due back, each of Rp7.
fn start() -> Cluster {
    let cluster = one_node();
    let underpay = |order| [place(order, 1), pay(&format!("bank/p-{order}"), order, 7)];
    submit(&cluster, (1..=REFUNDS).flat_map(underpay));
    cluster
}

/// Returns the result of `work`, and the number of records that the node read meanwhile.
fn count_reads<T>(cluster: &Cluster, work: impl FnOnce() -> T) -> (T, u64) {
    let reads = || cluster.metric(1, "stampede_ledger_records_read_total").unwrap();
    let before = reads();
    let result = work();
    (result, reads() - before)
}

fn claim(cluster: &Cluster, flags: &str) -> Vec<Value> {
    let rows = cluster.ok(&format!("refund claim {flags}"));
    let rows = rows.as_array().unwrap();
    assert!(rows.iter().all(|row| row["account_id"].is_string()), "{rows:?}");
    rows.iter().map(|row| row["payment"].clone()).collect()
}

#[test]
fn claim_with_a_limit_does_not_read_the_backlog() {
    let cluster = start();
    let (claimed, reads) = count_reads(&cluster, || claim(&cluster, "--limit 2"));
    assert_eq!(claimed, ["bank/p-1", "bank/p-2"]);
    assert!(reads < u64::from(REFUNDS) / 2, "{reads}");
}

#[test]
fn repeated_batch_finds_its_claim_at_the_end_of_the_backlog() {
    let cluster = start();
    let last = format!("bank/p-{REFUNDS}");
    cluster.ok(&format!("refund claim {last} --batch monday"));

    assert_eq!(claim(&cluster, "--batch monday --limit 1"), [last.as_str()]);
    assert_eq!(claim(&cluster, "--batch monday --limit 2"), [last.as_str(), "bank/p-1"]);
}

#[test]
fn money_takes_its_groups_from_the_survey_and_reads_its_lists_now() {
    let cluster = start();
    let all = (u64::from(REFUNDS), 7 * i64::from(REFUNDS));
    let ((), first_reads) = count_reads(&cluster, || drop(money(&cluster)));
    until("the survey has ended", || pair(money(&cluster).due_by_age[4].due) == all);

    // The refunds that are left to pay by hand lie beyond those that a summary reads.
    let claimed = CONSOLE_REFUNDS_READ_MAX + 1;
    claim(&cluster, &format!("--limit {claimed}"));
    let next = format!("p-{}", claimed + 1);
    until("the next survey has ended", || {
        let oldest = money(&cluster).oldest_due.into_iter().next();
        oldest.and_then(|refund| refund.payment).is_some_and(|name| name.payment_id == next)
    });

    let money = money(&cluster);
    let grouped: u64 = money.due_by_status.iter().map(|group| pair(group.due).0).sum();
    assert_eq!((grouped, money.due_not_aged), (all.0, None));
    assert!(money.surveyed_at_ms > 0 && money.oldest_others[0].claim.is_some(), "{money:?}");
    // A refund's status takes more than three reads.
    assert!(first_reads < 3 * all.0, "{first_reads}");
}

#[test]
fn money_derives_no_sum_from_an_older_survey() {
    let cluster = start();
    until("a survey has ended", || money(&cluster).surveyed_at_ms > 0);

    submit(&cluster, [place(REFUNDS + 1, 1), pay("bank/late", REFUNDS + 1, 7)]);
    until("the totals have the new refund", || {
        let money = money(&cluster);
        assert_eq!(money.due_not_aged, None);
        money.totals.unwrap().refunds_due > u64::from(REFUNDS)
    });
}
