//! The rules that a check can find broken, each with a name and a class.
//!
//! Every invariant has a safety rule of its own, such as `V1.durability`. That rule covers whatever
//! the table here does not name, so a new check counts towards safety unless it opts out. The table
//! in `docs/drills/invariants.md` is generated from this file. After a change, run `make generate`.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use crate::Invariant;

/// Which of a run's two verdicts a rule counts towards.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Class {
    /// Nothing was lost, duplicated or wrong, and service came back.
    Safety,
    /// A bound that a correct system can exceed on a slow machine.
    Objective,
}

/// A rule is not an enum, because a verdict of another release may name any rule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    /// For example, `V14.outage`. In a verdict of a release before 0.7.0, only the check's id.
    pub name: Cow<'static, str>,
    pub class: Class,
}

impl Rule {
    /// The safety rule of the check with this id.
    pub(crate) fn of_check(id: &str) -> Self {
        let name = match Invariant::from_id(id) {
            Some(invariant) => format!("{id}.{}", <&str>::from(invariant)),
            None => id.to_owned(),
        };
        Self { name: name.into(), class: Class::Safety }
    }

    #[must_use]
    pub fn is_objective(&self) -> bool {
        self.class == Class::Objective
    }
}

/// Defines the named rules from rows of `CONSTANT, name, class, description;`.
macro_rules! rules {
    ($($constant:ident, $name:literal, $class:ident, $description:literal;)+) => {
        impl Rule {
            $(
                #[doc = $description]
                pub const $constant: Self =
                    Self { name: Cow::Borrowed($name), class: Class::$class };
            )+
        }

        #[cfg(test)]
        const NAMED: &[(Rule, &str)] = &[$((Rule::$constant, $description)),+];
    };
}

rules! {
    KNOWN, "V12.known", Objective, "An unknown outcome is resolved within `known`.";

    FIRST_SUCCESS, "V14.first_success", Objective,
    "Once a majority is healthy, a write succeeds within `first_success`.";
    STALL, "V14.stall", Objective, "No later stall of writes exceeds `first_success`.";
    P99_BACK, "V14.p99_back", Objective, "Latency is back to normal within `p99_back`.";
    P99, "V14.p99", Objective, "Latency stays within `p99` during each fault, and overall.";
    FRESH_WRITE, "V14.fresh_write", Safety, "After the heal, every node accepts a write.";
    COMES_BACK, "V14.comes_back", Safety, "The cluster comes back while no fault is active.";
    OUTAGE, "V14.outage", Safety, "There is no outage while a majority is healthy.";
    POSSIBLE_OUTAGE, "V14.possible_outage", Objective,
    "Nor is there an outage that the machine may have caused. Such an outage is inconclusive.";
    HAND_OVER, "V14.hand_over", Safety,
    "A leader that is drained, low on disk space or unfit hands over.";
    HAND_OVER_TIME, "V14.hand_over_time", Objective, "Such a leader hands over in time.";
    LOW_DISKS, "V14.low_disks", Safety,
    "While every disk is low, the cluster rejects new orders and accepts payments.";
    LOW_DISKS_TIME, "V14.low_disks_time", Objective, "It does both within `first_success`.";
    PURCHASES, "V14.purchases", Objective,
    "Enough purchases through the load balancer succeed during each fault.";
    NOTIFICATIONS, "V14.notifications", Objective,
    "Every payment notification through the load balancer gets a 2xx.";
    WAIT_MAX, "V14.wait_max", Objective, "No buyer waits for a stamp longer than `wait_max`.";
    CAPACITY, "V14.capacity", Objective, "A capacity search finds a rate.";

    WHOLE_AGAIN, "V15.whole_again", Objective,
    "After `whole_again`, the share of calls that are served in time is back.";

    EVIDENCE, "V20.evidence", Safety,
    "The run had no problem of its own, such as a missing file or a node that ended by itself.";
    FINISHED, "V20.finished", Safety,
    "The run finished. Otherwise, each check without a violation is inconclusive under this rule.";

    GOODPUT, "V22.goodput", Objective, "In the surge, goodput keeps `goodput_share` of its peak.";
    DRAINED_WITHIN, "V22.drained_within", Objective,
    "The surge's queue drains within `drained_within`.";
    PAYMENTS_SERVED, "V22.payments_served", Objective,
    "No payment is shed in a surge, or times out in a flood while a later order is served.";
    NODES_STAY_READY, "V22.nodes_stay_ready", Objective, "Every readiness probe passes.";
    LEADER_STAYS, "V22.leader_stays", Objective, "No new term begins once buyers arrive.";

    BULK_TIME, "V28.within", Objective, "The bulk load finishes in the time `within`.";

    WEBHOOK_DELAY, "V32.delivered_within", Objective,
    "A healthy endpoint gets its events within `delivered_within`, or `surge_delivered_within`.";

    OTHERS_KEEP, "V33.others_keep", Objective,
    "Each portal keeps the share `others_keep` of its rate while another floods the cluster.";

    ALERTS, "A1.alerts", Objective,
    "The expected alerts fire and clear, and the others stay quiet.";

    REACHABLE, "unreachable.orders_and_payments", Objective,
    "While a node is down and a majority is up, both orders and payments are accepted.";
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/drills/invariants.md");
    const BEGIN: &str = "<!-- rules: written by `make generate` -->";
    const END: &str = "<!-- /rules -->";

    fn check_of(rule: &Rule) -> &str {
        rule.name.split_once('.').expect("a name starts with its check").0
    }

    /// Each invariant's named rules, followed by its own. The other checks come last.
    fn all_rules() -> Vec<(Rule, String)> {
        let own = Invariant::ALL.iter().map(|invariant| {
            let id = invariant.id();
            let has_others = NAMED.iter().any(|(rule, _)| check_of(rule) == id);
            let part = if has_others { "The rest" } else { "All" };
            (Rule::of_check(id), format!("{part} of {id}."))
        });
        let named = NAMED.iter().map(|(rule, text)| (rule.clone(), (*text).to_owned()));

        let mut rules: Vec<_> = named.chain(own).collect();
        rules.sort_by_key(|(rule, _)| {
            let invariant = Invariant::from_id(check_of(rule));
            (invariant.is_none(), invariant)
        });
        rules
    }

    #[test]
    fn names_are_unique() {
        let rules = all_rules();
        let names: BTreeSet<_> = rules.iter().map(|(rule, _)| &rule.name).collect();
        assert_eq!(names.len(), rules.len());
    }

    #[test]
    fn generated_rules_are_current() {
        let row = |(rule, text): (Rule, String)| {
            let class = if rule.is_objective() { "objective" } else { "safety" };
            format!("| `{}` | {class} | {text} |\n", rule.name)
        };
        let rows: String = all_rules().into_iter().map(row).collect();
        let table = format!("\n\n| rule | class | what must hold |\n|---|---|---|\n{rows}\n");
        stampede_chaos_util::manual::assert_table_is_current(PAGE, BEGIN, END, &table);
    }
}
