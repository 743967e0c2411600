//! Tests of outages, on a run of 40 s whose fault lasts from 5 s to 35 s.

use stampede_chaos_history::{FaultEvent, MachineSync, NodeRole, ProcessEvent, ProcessStep};
use stampede_chaos_scenario::{BalancerProgram, Scenario};

use super::*;
use crate::fixtures::{call, place, unknown};

struct Run {
    evidence: Evidence,
    balancer: Balancer,
    purchases: Vec<Attempt>,
    slowdown: f64,
}

impl Run {
    /// Ten sales begin in each second, and `failures` of them fail in each of the seconds `down`.
    fn new(down: Range<u64>, failures: u64) -> Self {
        let mut evidence = Evidence::default();
        let ready = |node| ProcessEvent { at_ns: 0, node, step: ProcessStep::Ready };
        evidence.facts.nodes = vec![1, 2, 3];
        evidence.processes = [1, 2, 3].map(ready).to_vec();

        let mut purchases = Vec::new();
        for nth in 0..400 {
            let at_ns = nth * 100 * MS;
            let fails = down.contains(&(nth / 10)) && nth % 10 < failures;
            let ended = if fails { OutcomeKind::Unknown } else { OutcomeKind::Written };
            let order = CallSummary::of(&call(nth, [at_ns, at_ns + MS], place(1), unknown()));
            evidence.moments.push(CallSummary { ended, ..order });

            let failure = fails.then(|| "it took too long".to_owned());
            purchases.push(Attempt { at_ns, failure, waited_ns: Some(MS), ..Attempt::default() });
        }

        let balancer = Scenario::load("grey-failures").unwrap().0.balancer().unwrap();
        Self { evidence, balancer, purchases, slowdown: 1.0 }.with_fault(1, "pause-leader", 5)
    }

    fn with_fault(mut self, node: u16, kind: &str, from_s: u64) -> Self {
        let stages = [
            (FaultStage::Injected, from_s),
            (FaultStage::Effective, from_s),
            (FaultStage::Healed, 35),
        ];
        self.evidence.faults.extend(stages.map(|(stage, at_s)| FaultEvent {
            at_ns: at_s * SECOND,
            fault: node.into(),
            stage,
            kind: kind.into(),
            node,
            role: NodeRole::Leader,
            term: 1,
        }));
        self
    }

    fn check(&self) -> Finding {
        let Self { evidence, balancer, purchases, slowdown } = self;
        Sales { evidence, balancer: *balancer, purchases, slowdown: *slowdown }.find_outages()
    }

    fn is_violated(&self) -> bool {
        self.check().safety_violations() > 0
    }

    fn is_excused(&self) -> bool {
        let finding = self.check();
        finding.state() == "inconclusive" && !finding.is_safety_inconclusive()
    }
}

#[test]
fn one_bad_node_of_five_in_rotation_for_ten_seconds_violates_safety() {
    let run = Run::new(5..15, 2);
    assert!(run.is_violated());
    assert_eq!(
        run.check().shown[0].text,
        "fault 1: sales stayed down for 10 s although a majority was healthy: 20 of 100 purchases \
         failed"
    );

    assert_eq!(Run::new(5..14, 10).check().state(), "held");
    assert_eq!(Run::new(5..35, 1).check().state(), "held");
}

#[test]
fn no_sales_are_promised_without_a_healthy_majority() {
    for (kind, expected) in [
        ("pause-follower", false),
        ("low-disk-all", false),
        ("provider-down", false),
        ("drain-leader", true),
    ] {
        assert_eq!(Run::new(5..35, 10).with_fault(2, kind, 6).is_violated(), expected, "{kind}");
    }
}

#[test]
fn next_fault_restarts_the_count() {
    assert!(!Run::new(5..20, 10).with_fault(2, "drain-leader", 12).is_violated());
}

#[test]
fn slow_machine_excuses_the_time_that_it_took_and_an_overloaded_one_everything() {
    assert!(Run { slowdown: 1.5, ..Run::new(5..19, 10) }.is_excused());
    assert!(Run { slowdown: 1.5, ..Run::new(5..20, 10) }.is_violated());
    assert!(Run { slowdown: 2.0, ..Run::new(5..35, 10) }.is_excused());

    let with_slow_disk = |down| {
        let mut run = Run::new(down, 10);
        run.evidence.machine_syncs.push(MachineSync { at_ns: 8 * SECOND, took_ns: 3 * SECOND });
        run
    };
    assert!(with_slow_disk(5..17).is_excused());
    assert!(with_slow_disk(5..18).is_violated());
}

#[test]
fn fault_is_not_blamed_if_sales_never_worked() {
    assert!(Run::new(0..35, 10).is_excused());
}

#[test]
fn refusals_excuse_only_the_purchases_that_got_them() {
    for (session, expected) in [(FIRST_BUYER, false), (1, true)] {
        let mut run = Run::new(5..35, 10);
        for order in &mut run.evidence.moments {
            order.session = session;
            order.ended = OutcomeKind::RefusedThere;
        }
        assert_eq!(run.is_violated(), expected);
    }
}

#[test]
fn only_nginx_may_keep_delaying_purchases() {
    let mut run = Run::new(5..35, 3);
    run.balancer.program = Some(BalancerProgram::Haproxy);
    assert!(run.is_violated());

    run.balancer.program = Some(BalancerProgram::Nginx);
    assert!(!run.is_violated());

    for purchase in &mut run.purchases[50..] {
        purchase.waited_ns = None;
    }
    assert!(run.is_violated());
}

#[test]
fn without_purchases_every_order_must_fail() {
    for (failures, expected) in [(9, false), (10, true)] {
        let run = Run { balancer: Balancer::default(), ..Run::new(5..15, failures) };
        assert_eq!(run.is_violated(), expected);
    }
}
