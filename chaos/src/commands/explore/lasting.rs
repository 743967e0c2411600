//! Explored scenarios that look for outages: lasting faults, with a load balancer in front.
//!
//! A brief fault ends before an outage can show, and an ordinary buyer avoids a bad node. These
//! scenarios have `[balancer]`, with which an outage violates V14.

use rand::seq::SliceRandom;
use serde::Deserialize;
use stampede_chaos_scenario::{
    ActionKind, BackEnd, Balancer, BalancerProgram, FaultAt, Purchases, Share, Span,
};

use super::draft::{Draft, use_deployed_profile};
use crate::limits;

pub(super) const PARTS: &str = include_str!("../../../scenarios/explore/lasting.toml");

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Lasting {
    pub(super) grey_failures: Vec<FaultAt>,
    pub(super) total_failures: Vec<FaultAt>,
    pub(super) replacements: Vec<FaultAt>,
}

impl Lasting {
    /// Chooses the load balancer and the whole fault schedule.
    pub(super) fn choose(&self, draft: &mut Draft<'_>) {
        draft.offer("lasting-faults", 100, |scenario| {
            use_deployed_profile(scenario);
            scenario.balancer = Some(Balancer::default());
        });
        // Purchases exclude portals and refunds, so some seeds do without them.
        if draft.chance(80) {
            choose_purchases(draft);
        }

        if draft.chance(40) {
            // The crash may leave no majority. Behind a real load balancer that loses
            // notifications, which makes the run inconclusive.
            let may_crash = draft.scenario.balancer_program().is_none();
            let mut replacements = self.replacements.clone();
            replacements.retain(|fault| may_crash || fault.kind.action == ActionKind::LoseDisk);
            append_one(draft, &replacements, limits::REPLACEMENT_MS);
        }

        let mut groups = [&self.grey_failures, &self.total_failures];
        groups.shuffle(&mut draft.rng);
        for faults in groups {
            append_one(draft, faults, limits::RETURN_MS);
        }
    }
}

fn choose_purchases(draft: &mut Draft<'_>) {
    let simulated = Balancer { purchases: Some(Purchases::default()), ..Balancer::default() };
    draft.offer("purchases", 100, |scenario| {
        scenario.balancer = Some(simulated);
        scenario.clients.attempt_deadline = Span::from_millis(limits::PURCHASE_MS_MAX);
        scenario.traffic.payment_window = Span::from_millis(limits::PURCHASE_WINDOW_MS);
        // A late payer would prolong the run by that window.
        scenario.traffic.shares.pay_late = Share::default();
    });

    let program = draft.pick(&[BalancerProgram::Haproxy, BalancerProgram::Nginx]);
    draft.offer(program.name(), 45, |scenario| {
        scenario.cluster.tls = true;
        scenario.balancer = Some(Balancer { program: Some(program), ..simulated });
    });

    // Only these back ends can block a node's ports.
    let back_end = draft.pick(&[BackEnd::Switch, BackEnd::Nftables]);
    draft.offer(back_end.name(), 70, |scenario| scenario.network.back_end = Some(back_end));
}

/// Extends the fault phase by one of the faults that can run, and by the time to recover from it.
fn append_one(draft: &mut Draft<'_>, faults: &[FaultAt], recovery_ms: u64) {
    let is_first = draft.scenario.faults.at.is_empty();
    let at = if is_first { Span::default() } else { draft.scenario.phases.faults };
    let mut faults = faults.to_vec();
    faults.shuffle(&mut draft.rng);

    for fault in faults {
        let is_added = draft.try_change(|scenario| {
            scenario.faults.at.push(FaultAt { at, ..fault });
            scenario.phases.faults =
                Span::from_millis(at.ms() + fault.lasts().max.ms() + recovery_ms);
        });
        if is_added {
            return;
        }
    }
}
