//! The `plan` command: prints what a run would do, without running it.

use std::fmt::Write;

use stampede_chaos_faults as faults;
use stampede_chaos_faults::plan::PlannedFault;
use stampede_chaos_scenario::limits::CAPACITY_PROBE_LENGTH;
use stampede_chaos_scenario::{
    ActionKind, BackEnd, Disaster, Mechanism, Multiple, Rate, Scenario, Span,
};
use stampede_chaos_util::stats::tenths;
use stampede_chaos_util::words::how_often;

use crate::doctor;

const NAME_COLUMNS_MIN: usize = 16;

/// The cluster that a plan is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Subject<'a> {
    Local,
    /// An external cluster without customers.
    Test {
        has_drill_ledgers: bool,
    },
    /// An external cluster with customers, and its name, which is empty if it is unknown.
    Live(&'a str),
}

#[must_use]
pub fn plan(scenario: &Scenario, seed: u64) -> String {
    render(scenario, seed, Subject::Local)
}

pub fn render(scenario: &Scenario, seed: u64, subject: Subject<'_>) -> String {
    let mut text = String::new();
    // Writing to a string cannot fail.
    let _infallible = write_plan(&mut text, scenario, seed, subject);
    text
}

/// The plan that the user confirms. `aborts` are the alerts that stop the run.
#[must_use]
pub fn plan_on_live_cluster(
    scenario: &Scenario,
    seed: u64,
    cluster: &str,
    aborts: &[String],
) -> String {
    let text = render(scenario, seed, Subject::Live(cluster));
    let guards = &scenario.guards;
    let majority = if guards.quorum_margin.is_some() {
        "no fault takes away the majority"
    } else {
        "THE MAJORITY MAY BE LOST"
    };
    let traffic = guards
        .real_traffic
        .map(|it| format!("; stops if over {} of real calls fail for {}", it.failing, it.lasts));
    let alerts = (!aborts.is_empty()).then(|| format!("; stops if {} fires", aborts.join(" or ")));
    format!(
        "{text}customers  {majority}{}{}",
        traffic.unwrap_or_default(),
        alerts.unwrap_or_default()
    )
}

/// Writes every source of load, each with its own limit.
fn write_traffic(text: &mut String, scenario: &Scenario) -> std::fmt::Result {
    let traffic = &scenario.traffic;
    if let Some(rate) = scenario.probe_rate_max() {
        let length = CAPACITY_PROBE_LENGTH.as_secs();
        let buyers = length * u64::from(rate.per_second());
        writeln!(
            text,
            "probe      first measures the capacity, at full load: up to {buyers} buyers in \
             {length} s, or {rate}"
        )?;
    }
    if traffic.prefill > 0 {
        writeln!(text, "prefill    {} orders at full load, before the warm-up", traffic.prefill)?;
    }

    let up_to = if traffic.times_capacity == Multiple::OFF { "" } else { "up to " };
    writeln!(
        text,
        "traffic    {up_to}{} buyers, and more if a busy machine delays the faults; {:?}",
        scenario.buyers(),
        traffic.arrivals
    )?;
    writeln!(text, "           on average {}", rate(traffic.times_capacity, traffic.orders))?;
    if let Some((rate, at)) = scenario.curve_peak() {
        let when = match at.checked_sub(scenario.phases.warm_up.get()) {
            Some(at) => format!("{:.1} s after the start of the fault phase", at.as_secs_f64()),
            None => "in the warm-up".to_owned(),
        };
        writeln!(text, "           the peak is {}/s, {when}", tenths(rate))?;
    }
    if let Some(surge) = scenario.surge {
        writeln!(
            text,
            "           a surge adds {}, for {}, from {} into the fault phase",
            rate(surge.times_capacity, surge.orders),
            Span::from(surge.length()),
            surge.at
        )?;
    }
    if let Some(rate) = scenario.calls.account_buyers {
        writeln!(text, "           further buyers, {rate}, stamp from their accounts")?;
    }
    if let Some(refunds) = scenario.refunds {
        writeln!(text, "           the nodes pay at least {} refunds", refunds.at_least)?;
    }
    if let Some(documents) = scenario.documents {
        writeln!(text, "           further buyers, {}, send PDFs to sealers", documents.buyers)?;
    }
    if let Some(purchases) = scenario.purchases() {
        writeln!(text, "           further buyers, {}, use a load balancer", purchases.rate)?;
    }
    if let Some(portals) = scenario.portals {
        let flood = portals
            .flood
            .map(|it| format!("; another offers {} times the capacity", it.times_capacity));
        let webhooks = portals.webhooks.map_or("", |_| ", which receive webhooks");
        writeln!(
            text,
            "           through {} portals{webhooks}{}",
            portals.count,
            flood.unwrap_or_default()
        )?;
    }
    Ok(())
}

fn rate(times_capacity: Multiple, orders: Rate) -> String {
    match times_capacity.get() {
        Some(times) => format!("{times} times the capacity, but at most {orders}"),
        None => orders.to_string(),
    }
}

fn write_plan(
    text: &mut String,
    scenario: &Scenario,
    seed: u64,
    subject: Subject<'_>,
) -> std::fmt::Result {
    let phases = &scenario.phases;
    let traffic = &scenario.traffic;
    writeln!(text, "scenario   {}, seed {seed}", scenario.name)?;
    writeln!(text, "hypothesis {}", scenario.hypothesis)?;
    write_cluster(text, scenario, subject)?;
    write_traffic(text, scenario)?;
    if traffic.uses_rest() {
        writeln!(
            text,
            "           {} of the unary calls go through REST",
            traffic.shares.through_rest
        )?;
    }
    if let Some(bulk) = &traffic.bulk {
        writeln!(
            text,
            "bulk       {} orders in batches of {}; the fault phase ends with the last",
            bulk.orders, bulk.batch
        )?;
    }
    writeln!(
        text,
        "phases     warm-up {}, faults {}, settle {}",
        phases.warm_up, phases.faults, phases.settle
    )?;
    for (index, setting) in scenario.derived_settings().iter().enumerate() {
        writeln!(text, "{:<10} {setting}", if index == 0 { "settings" } else { "" })?;
    }
    writeln!(text, "faults     (each targets the node that has the role when the fault fires)")?;
    let plan = faults::plan::plan(scenario, seed);
    if plan.faults.is_empty() && plan.when.is_empty() {
        writeln!(text, "  none")?;
    }
    for group in faults::conflicts::groups(&plan.faults) {
        write_faults(text, scenario, group.faults, "at")?;
        if group.delay_ms > 0 {
            writeln!(
                text,
                "           (fault {} waits at least {} ms for the one before it)",
                group.faults[0].number, group.delay_ms
            )?;
        }
    }
    for when in &plan.when {
        let at_most = how_often(when.rounds.len());
        let required = how_often(when.required);
        let within_s = when.within_ms / 1_000;
        let apart_ms = when.apart_ms;
        writeln!(
            text,
            "  when {}: at most {at_most} (must take effect {required}), in the first \
             {within_s} s, {apart_ms} ms apart from other faults",
            when.state
        )?;
        // Print only the first round, because the others differ only in their fault numbers.
        if let Some(round) = when.rounds.first() {
            write_faults(text, scenario, round, "+")?;
        }
    }
    scenario.disaster.iter().try_for_each(|disaster| write_disaster(text, disaster))?;
    let counts = scenario.required_counts().into_iter();
    let faults_required = counts.map(|(kind, count)| format!("{count} {}", kind.name()));
    let installs = Some(scenario.required.snapshot_installs).filter(|count| *count > 0);
    let required: Vec<String> =
        faults_required.chain(installs.map(|count| format!("{count} snapshot installs"))).collect();
    writeln!(
        text,
        "required   {}",
        if required.is_empty() { "nothing".to_owned() } else { required.join(", ") }
    )?;
    write_undo(text, scenario, subject == Subject::Local)?;
    if scenario.faults.kinds().any(|kind| kind.action.loses_disk()) {
        writeln!(text, "           (a lost disk is not restored: its node stays a new member)")?;
    }
    let guards = &scenario.guards;
    write!(text, "guards     {} of wall time, {} of disk", guards.wall_time, guards.disk)?;
    if let Some(silence) = guards.no_contact {
        write!(text, ", {silence} without contact")?;
    }
    if let Some(left) = guards.nodes_left_min(scenario.cluster.nodes) {
        write!(text, ", at least {left} nodes unaffected by each fault")?;
    }
    if let Some(money) = guards.money_at_risk {
        write!(text, ", {} IDR at risk for {}", money.above_idr, money.lasts)?;
    }
    writeln!(text)
}

fn write_cluster(text: &mut String, scenario: &Scenario, subject: Subject<'_>) -> std::fmt::Result {
    let kind = match subject {
        Subject::Local => "local processes".to_owned(),
        Subject::Test { .. } => "nodes of an external test cluster".to_owned(),
        Subject::Live("") => "nodes of a live cluster".to_owned(),
        Subject::Live(name) => format!("nodes of the live cluster {name:?}"),
    };
    writeln!(
        text,
        "cluster    {} {kind}, a majority is {}",
        scenario.cluster.nodes,
        scenario.cluster.nodes / 2 + 1
    )?;
    match subject {
        Subject::Local => {
            if scenario.needs_network() {
                writeln!(
                    text,
                    "network    {}: peer traffic only; clients bypass it",
                    scenario.back_end().name()
                )?;
            }
            doctor::back_ends_of(scenario)
                .into_iter()
                .try_for_each(|(name, meaning)| writeln!(text, "back end   {name}: {meaning}"))
        }
        Subject::Test { has_drill_ledgers: false } => {
            writeln!(
                text,
                "data       the orders go to the real ledger, which must be empty, and stay there"
            )
        }
        Subject::Test { .. } | Subject::Live(_) => {
            writeln!(
                text,
                "data       the orders go to a new drill ledger, and stay there; the real ledger \
                 is not changed"
            )
        }
    }
}

fn write_disaster(
    text: &mut String,
    Disaster { kind, at, lag, complication, .. }: &Disaster,
) -> std::fmt::Result {
    writeln!(
        text,
        "disaster   {} at {at}, losing the writes of the last {lag}; a new cluster goes on",
        kind.name()
    )?;
    let Some(complication) = complication else { return Ok(()) };
    writeln!(
        text,
        "           {} runs on spare ports, and is sent orders too",
        complication.cluster()
    )
}

/// Writes a line for each fault of an overlapping group. The unaffected nodes are counted for the
/// whole group, as `guards.quorum_margin` counts them. `at` precedes each time: "at" for a time in
/// the fault phase, "+" for a delay after a condition.
fn write_faults(
    text: &mut String,
    scenario: &Scenario,
    together: &[PlannedFault],
    at: &str,
) -> std::fmt::Result {
    let nodes = scenario.cluster.nodes;
    let (fewest, most) = faults::nodes_left(together, nodes);
    let left = if fewest == most { most.to_string() } else { format!("{fewest} to {most}") };
    let refused = match scenario.guards.nodes_left_min(nodes).map(usize::from) {
        Some(needed) if most < needed => "  (guards.quorum_margin ends the run here)",
        Some(needed) if fewest < needed => {
            "  (guards.quorum_margin may end the run here, depending on the leader)"
        }
        _ => "",
    };
    let names = scenario.faults.kinds().map(|kind| kind.name());
    let width = names.map(str::len).fold(NAME_COLUMNS_MIN, usize::max);

    for fault in together {
        let beside =
            fault.beside.map(|other| format!("  (during fault {other})")).unwrap_or_default();
        let number = fault.number;
        let name = fault.name();
        let at_ms = fault.at_ms;
        let lasts_ms = fault.lasts_ms;
        let planned = format!(
            "{number:>3}  {at:>2} {at_ms:>6} ms  {name:<width$} undone after {lasts_ms:>5} ms"
        );
        writeln!(text, "  {planned}  nodes unaffected: {left} of {nodes}{beside}{refused}")?;
    }
    Ok(())
}

fn write_undo(text: &mut String, scenario: &Scenario, is_local: bool) -> std::fmt::Result {
    let has = |action| scenario.faults.have(action);
    let needs = |mechanism| scenario.faults.need(mechanism);
    let steps = [
        (needs(Mechanism::Pauses), "paused nodes are resumed"),
        (has(ActionKind::Drain), "drained nodes are undrained"),
        (scenario.faults.need_network(), "links are healed"),
        (needs(Mechanism::Clocks), "clocks are reset"),
        (scenario.faults.need_groups() || needs(Mechanism::Descriptors), "limits are lifted"),
        (has(ActionKind::StallDisk) || has(ActionKind::SlowDisk), "frozen disks are thawed"),
        (!is_local, "at the end the nodes keep running, and keep all their data"),
        (
            is_local,
            "at the end all nodes are stopped; a run that passes removes their data, except with \
             --keep-data",
        ),
        (scenario.faults.need_disks(), "their disks are unmounted"),
        (
            is_local && scenario.back_end() != BackEnd::Proxies,
            "their network namespaces are removed",
        ),
        (is_local && scenario.needs_groups(), "their control groups are removed"),
    ];
    writeln!(text, "undo       every node that is down is started")?;
    steps
        .iter()
        .filter(|(is_needed, _)| *is_needed)
        .try_for_each(|(_, step)| writeln!(text, "           {step}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_faults_count_each_node_once() {
        let (mut scenario, _) = Scenario::load("paid-and-paused").unwrap();
        scenario.guards.quorum_margin = Some(0);
        for (kind, expected) in [
            ("mute-leader", "unaffected: 2 of 3\n"),
            ("kill-follower", "unaffected: 1 of 3  (guards.quorum_margin ends"),
            ("kill-minority", "unaffected: 1 to 2 of 3  (guards.quorum_margin may end"),
        ] {
            scenario.faults.when[0].faults[1].kind = kind.to_owned().try_into().unwrap();
            let text = plan(&scenario, 7);
            assert_eq!(text.matches(expected).count(), 2, "{text}");
        }
    }

    #[test]
    fn plan_states_each_load_and_the_derived_settings() {
        let text = plan(&Scenario::load("casn2024-leader-kill").unwrap().0, 7);
        for expected in [
            "up to 80000 buyers in 10 s, or 8000/s",
            "on average 0.3 times the capacity, but at most 2400/s",
            "a surge adds 3 times the capacity, but at most 12000/s",
            "clients.attempt_deadline = \"2s\"",
        ] {
            assert!(text.contains(expected), "{text}");
        }
    }

    #[test]
    fn plan_lists_back_ends_and_undo_steps() {
        let of = |name: &str| plan(&Scenario::load(name).unwrap().0, 7);
        for (name, expected) in [
            ("stall-disk-leader", "back end   disks"),
            ("stall-disk-leader", "thawed"),
            ("power-cut", "unmounted"),
            ("limit-cpu", "control groups are removed"),
            ("lossy-links", "namespaces are removed"),
            ("clock-jump", "back end   controls"),
        ] {
            assert!(
                of(name).contains(expected) && !of("clean").contains(expected),
                "{name}: {expected}"
            );
        }
    }

    #[test]
    fn plan_says_what_becomes_of_the_nodes_and_their_data() {
        let (scenario, _) = Scenario::load("lossy-links").unwrap();
        let test_cluster =
            |has_drill_ledgers| render(&scenario, 7, Subject::Test { has_drill_ledgers });
        let claims = [
            "removes their data",
            "namespaces are removed",
            "keep all their data",
            "a new drill ledger",
            "go to the real",
        ];
        for (text, expected) in [
            (plan(&scenario, 7), [true, true, false, false, false]),
            (test_cluster(false), [false, false, true, false, true]),
            (test_cluster(true), [false, false, true, true, false]),
            (plan_on_live_cluster(&scenario, 7, "shop", &[]), [false, false, true, true, false]),
        ] {
            assert_eq!(claims.map(|claim| text.contains(claim)), expected, "{text}");
            assert_eq!(
                text.contains("remove") || text.contains("stopped"),
                text.contains("local processes"),
                "{text}"
            );
        }
    }

    #[test]
    fn plan_lists_every_fault() {
        let (scenario, _) = Scenario::load("casn2024-leader-kill").unwrap();
        let text = plan(&scenario, 7);
        assert_eq!(text.matches("undone after").count(), 10);
        assert!(text.contains("nodes unaffected: 0 of 3") && !text.contains("network  "));
        let (scenario, _) = Scenario::load("lossy-links").unwrap();
        assert!(plan(&scenario, 7).contains("network    switch"));
        let (scenario, _) = Scenario::load("lost-disk").unwrap();
        let text = plan(&scenario, 7);
        assert_eq!(text.matches("lose-disk-follower undone after").count(), 5);
        assert!(
            text.contains("nodes unaffected: 2 of 3")
                && text.contains("a lost disk is not restored"),
            "{text}"
        );
    }

    #[test]
    fn plan_marks_overlapping_faults() {
        let (swarm, _) = Scenario::load("swarm").unwrap();
        let text = plan(&swarm, 7);
        let beside: Vec<&str> =
            text.lines().filter(|line| line.contains("  (during fault ")).collect();
        assert!(beside.len() == 3 && beside.iter().all(|line| line.contains("  kill-")), "{text}");
    }

    #[test]
    fn plan_marks_faults_that_must_wait() {
        let (mut scenario, _) = Scenario::load("smoke").unwrap();
        assert!(!plan(&scenario, 7).contains("waits at least"));
        scenario.faults.at[0].lasts = Some(Span::from_millis(5_000).into());
        let text = plan(&scenario, 7);
        assert!(text.contains("fault 2 waits at least 2700 ms"), "{text}");
        assert!(text.contains("fault 3 waits at least 700 ms"), "{text}");
    }

    #[test]
    fn plan_lists_conditions_and_their_faults() {
        let (scenario, _) = Scenario::load("paid-and-paused").unwrap();
        let text = plan(&scenario, 7);
        let (_, of_condition) = text.split_once("when orders_awaiting_payment >= ").unwrap();
        assert!(
            of_condition.contains("pause-leader") && of_condition.contains("mute-leader"),
            "{text}"
        );
    }

    #[test]
    fn plan_marks_faults_that_a_guard_forbids() {
        let (mut scenario, _) = Scenario::load("smoke").unwrap();
        assert!(!plan(&scenario, 7).contains("quorum_margin"));
        scenario.guards.quorum_margin = Some(0);
        let text = plan(&scenario, 7);
        let refused: Vec<&str> =
            text.lines().filter(|line| line.contains("quorum_margin")).collect();
        assert!(refused.len() == 1 && refused[0].contains("kill-all"), "{text}");
    }
}
