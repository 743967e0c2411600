//! Tests of outages, on a run of 40 s whose fault lasts from 5 s to 35 s.

use stampede_chaos_history::{MachineSync, Phase, Purpose, StatusSample};
use stampede_chaos_scenario::{BalancerProgram, Scenario};

use super::*;
use crate::State;
use crate::evidence::CallSummary;
use crate::fixtures::{fault, orders, three_nodes};
use crate::liveness::run_stats::RunStats;
use crate::liveness::timeline::acknowledged_writes;

const SECOND: u64 = 1_000_000_000;

struct Run {
    evidence: Evidence,
    balancer: Balancer,
    purchases: Vec<Attempt>,
    slowdown: f64,
}

impl Run {
    /// A hundred orders arrive in each second, and `change` gets each with that second and its
    /// number in it. There is no fault and no load balancer.
    fn plain(change: impl Fn(&mut CallSummary, u64, u64)) -> Self {
        let mut evidence = three_nodes();
        evidence.phases = vec![(0, Phase::WarmUp)];
        evidence.last_ns = 40 * SECOND;
        evidence.moments = orders(0..evidence.last_ns, 100);
        (0..).zip(&mut evidence.moments).for_each(|(nth, call)| change(call, nth / 100, nth % 100));

        let status = |at_s| StatusSample { at_ns: at_s * SECOND, node: 2, ..Default::default() };
        evidence.statuses = (0..40).map(status).collect();
        Self { evidence, balancer: Balancer::default(), purchases: Vec::new(), slowdown: 1.0 }
    }

    /// Only `served` percent of the orders are served in the seconds `down`.
    fn serving(served: u64, down: Range<u64>) -> Self {
        Self::plain(|call, second, nth| {
            if down.contains(&second) && nth >= served {
                call.ended = OutcomeKind::NotDone;
            }
        })
    }

    /// Ten purchases begin in each second, and `failures` of them fail in the seconds `down`.
    fn new(down: Range<u64>, failures: u64) -> Self {
        let purchase = |nth| {
            let fails = down.contains(&(nth / 10)) && nth % 10 < failures;
            let failure = fails.then(|| "it took too long".to_owned());
            Attempt { at_ns: nth * SECOND / 10, failure, waited_ns: Some(1), ..Attempt::default() }
        };
        let purchases = (0..400).map(purchase).collect();
        let balancer = Scenario::load("grey-failures").unwrap().0.balancer.unwrap();
        Self { balancer, purchases, ..Self::plain(|_, _, _| ()) }.with_fault(1, "pause-leader", 5)
    }

    fn with_fault(mut self, node: u16, kind: &str, from_s: u64) -> Self {
        self.evidence.faults.extend(fault(node.into(), kind, node, from_s * SECOND..35 * SECOND));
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
        finding.state() == State::Inconclusive && !finding.is_safety_inconclusive()
    }
}

#[test]
fn one_bad_node_of_five_in_rotation_for_ten_seconds_violates_safety() {
    let run = Run::new(5..15, 2);
    assert!(run.is_violated());
    assert_eq!(
        run.check().shown[0].text,
        "service stayed down for 10 s although a majority was healthy: 80 purchases were served, \
         80 % of those that were due"
    );

    assert_eq!(Run::new(5..14, 10).check().state(), State::Held);
    assert_eq!(Run::new(5..35, 1).check().state(), State::Held);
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
fn next_fault_adds_the_time_for_a_failover() {
    let is_violated = |down| Run::new(down, 10).with_fault(2, "drain-leader", 12).is_violated();
    assert_eq!([5..16, 5..17].map(is_violated), [false, true]);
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
fn serving_under_a_quarter_is_an_outage_and_the_longest_pause() {
    assert_eq!(Run::serving(25, 5..35).check().state(), State::Held);
    assert_eq!(Run::serving(24, 5..35).check().safety_violations(), 1);

    let pause = |down| {
        let evidence = Run::serving(24, down).evidence;
        let stats = RunStats::measure(&evidence, &acknowledged_writes(&evidence), 0);
        stats.longest_pause.unwrap().length_text()
    };
    assert_eq!([5..6, 5..35, 5..40].map(pause), ["770 ms", "30 s", "over 35 s"]);
}

#[test]
fn burst_ends_an_outage_only_if_it_makes_up_for_the_stall() {
    let is_violated = |stall_s: u64, burst_s: u64, served: u64| {
        let run = Run::plain(|call, second, nth| {
            if second >= 5 && (second % (stall_s + burst_s) < stall_s || nth >= served) {
                call.ended = OutcomeKind::NotDone;
            }
        });
        run.is_violated()
    };
    assert!(is_violated(9, 1, 25) && is_violated(9, 2, 100) && is_violated(9, 4, 25));
    assert!(!is_violated(9, 3, 100) && !is_violated(9, 5, 25));
}

#[test]
fn buyers_who_wait_after_the_last_arrival_prolong_an_outage() {
    let mut run = Run::serving(0, 35..40);
    assert!(!run.is_violated());

    run.evidence.last_ns = 45 * SECOND;
    let last = run.evidence.moments[3_999];
    let retry = CallSummary { purpose: Purpose::Retry, ended_ns: 45 * SECOND, ..last };
    run.evidence.moments.push(retry);
    assert!(run.is_violated());
}

#[test]
fn overload_is_an_outage_only_if_goodput_collapses() {
    for (served, expected) in [(100, false), (25, false), (24, true)] {
        let mut run = Run::serving(served, 5..35);
        let shed = |call| CallSummary { ended: OutcomeKind::NotDone, in_batch: true, ..call };
        run.evidence.moments.extend(orders(5 * SECOND..35 * SECOND, 1_000).into_iter().map(shed));
        assert_eq!(run.is_violated(), expected, "{served}");
    }
}

#[test]
fn one_kind_of_call_or_one_node_can_have_an_outage() {
    let starving = |join: fn(&mut CallSummary)| {
        Run::plain(|call, second, nth| {
            if nth < 20 {
                join(call);
                call.ended = if second < 5 || nth == 0 { call.ended } else { OutcomeKind::Unknown };
            }
        })
    };
    for (name, run) in [
        ("payments", starving(|call| call.asked = RequestKind::Payment)),
        ("other writes", starving(|call| call.asked = RequestKind::OtherWrite)),
        ("reads", starving(|call| call.asked = RequestKind::Read)),
        ("orders in batches", starving(|call| call.in_batch = true)),
        ("REST calls", starving(|call| call.through_rest = true)),
        ("writes at node 2", starving(|call| call.node = 2)),
    ] {
        let [outage] = &run.check().shown[..] else { panic!("{name}") };
        assert!(outage.text.contains(&format!(": 35 {name} were served, 5 % ")));
    }

    assert!(!starving(|call| call.node = 2).with_fault(1, "bridge", 5).is_violated());
}
