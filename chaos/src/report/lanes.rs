//! Timeline lanes above the plots: the run's phases, its surge, each kind of fault, and each node.

use maud::{Markup, html};
use stampede_chaos_checks::Evidence;
use stampede_chaos_checks::liveness::fault_times::FaultTimes;
use stampede_chaos_checks::liveness::surge::overloaded_ns;
use stampede_chaos_history::{FaultStage, NodeRole, Phase};
use stampede_chaos_util::stats::{duration, float, ms, timestamp};

use super::over_time::row;
use super::plot::{self, HEIGHT};

/// An interval on a lane, in milliseconds since the start of the run.
struct Bar {
    from_ms: f64,
    to_ms: f64,
    class: &'static str,
    title: String,
}

impl Bar {
    fn draw(&self) -> Markup {
        let (top, height) = match self.class {
            // The impact is drawn as a thin bar below the fault's own bar.
            "impact" => (HEIGHT * 0.82, HEIGHT * 0.18),
            _ => (HEIGHT * 0.15, HEIGHT * 0.6),
        };
        html! {
            rect class=(self.class) x=(format!("{:.1}", self.from_ms)) y=(top) height=(height)
                width=(format!("{:.1}", (self.to_ms - self.from_ms).max(0.0))) { title { (self.title) } }
        }
    }
}

pub(crate) fn lanes(evidence: &Evidence, faults: &[FaultTimes], length_ms: u64) -> Markup {
    let mut kinds: Vec<&str> = faults.iter().map(|fault| fault.kind.as_str()).collect();
    kinds.sort_unstable();
    kinds.dedup();
    let length = float(length_ms);
    html! {
        div class="keys" {
            span class="swatch landing" { "injected → effective" }
            span class="swatch effective" { "effective → healed" }
            span class="swatch impact" { "until latency recovered" }
            span class="swatch missed" { "did not take effect" }
            span class="swatch led" { "leader" }
            span class="swatch down" { "fault target" }
        }
        (row(&html! { "phases" }, &html! {}, &phases(evidence, length)))
        @if let Some(bar) = bar_of_surge(evidence) { (lane("surge", &[bar], length_ms)) }
        @for kind in kinds {
            @let bars: Vec<Bar> =
                faults.iter().filter(|fault| fault.kind == kind).flat_map(|fault| bars_of_fault(fault, length)).collect();
            (lane(kind, &bars, length_ms))
        }
        @for node in &evidence.facts.nodes { (lane(&format!("node {node}"), &bars_of_node(evidence, *node), length_ms)) }
    }
}

fn lane(name: &str, bars: &[Bar], length_ms: u64) -> Markup {
    let content = html! { @for bar in bars { (bar.draw()) } };
    html! { div class="lane" { (row(&html! { (name) }, &html! {}, &plot::drawing(name, length_ms, &content))) } }
}

/// Places each phase's name at its start, as HTML text.
fn phases(evidence: &Evidence, length: f64) -> Markup {
    let ends = evidence.phases.iter().skip(1).map(|(at_ns, _)| ms(*at_ns)).chain([length]);
    let label = |name: &str, from: f64, end: f64| {
        let left = from / length * 100.0;
        let width = (end.min(length) - from) / length * 100.0;
        html! {
            span data-from-ms=(from) data-to-ms=(end) title={ (name) ", from " (timestamp(from)) }
                style=(format!("left:{left:.2}%;width:{width:.2}%")) { (name) }
        }
    };
    html! {
        div class="phases" {
            @if let Some((name, end)) = set_up(evidence) { (label(name, 0.0, end)) }
            @for ((at_ns, phase), end) in evidence.phases.iter().zip(ends) {
                @if *phase != Phase::End && ms(*at_ns) < length { (label(phase_name(*phase), ms(*at_ns), end)) }
            }
        }
    }
}

/// The label and the end time of the period before the warm-up. The report sets this period apart,
/// because its load does not come from the scenario.
fn set_up(evidence: &Evidence) -> Option<(&'static str, f64)> {
    let end_ns = evidence.phase_start(Phase::WarmUp).filter(|at_ns| *at_ns > 0)?;
    let name = if evidence.facts.sizing.is_some() { "capacity probe" } else { "set-up" };
    Some((name, ms(end_ns)))
}

const fn phase_name(phase: Phase) -> &'static str {
    match phase {
        Phase::WarmUp => "warm-up",
        Phase::Faults => "faults",
        Phase::Heal => "heal",
        Phase::Ask => "ask",
        Phase::Drain => "drain",
        Phase::Scan => "scan",
        Phase::End => "end",
    }
}

fn bar_of_surge(evidence: &Evidence) -> Option<Bar> {
    let period = overloaded_ns(evidence)?;
    let title = "the surge, until its queue had drained".to_owned();
    Some(Bar { from_ms: ms(period.start), to_ms: ms(period.end), class: "surge", title })
}

fn bars_of_fault(fault: &FaultTimes, length: f64) -> Vec<Bar> {
    let Some(injected) = fault.injected_ms else { return Vec::new() };
    let nodes: Vec<String> = fault.nodes.iter().map(u16::to_string).collect();
    let what = format!(
        "fault {}: {} on node {} ({})",
        fault.fault,
        fault.kind,
        nodes.join(", "),
        fault.role
    );
    let healed = fault.healed_ms.unwrap_or(length);
    let Some(effective) = fault.effective_ms else {
        let title = format!("{what}, injected at {}, did not take effect", timestamp(injected));
        return vec![Bar { from_ms: injected, to_ms: healed, class: "missed", title }];
    };
    let title = format!(
        "{what}, injected at {}, effective {} later, healed {}",
        timestamp(injected),
        duration(effective - injected),
        fault.healed_ms.map_or("never".into(), |healed| format!("at {}", timestamp(healed))),
    );
    let mut bars = vec![
        Bar { from_ms: injected, to_ms: effective, class: "landing", title: title.clone() },
        Bar { from_ms: effective, to_ms: healed, class: "effective", title },
    ];
    if let Some(after) = fault.recovered_after_ms {
        let title = format!("{what}: write latency recovered after {}", duration(after));
        bars.push(Bar { from_ms: injected, to_ms: injected + after, class: "impact", title });
    }
    bars
}

/// The intervals in which the node reported itself as leader, and in which a fault targeted it.
fn bars_of_node(evidence: &Evidence, node: u16) -> Vec<Bar> {
    let mut bars: Vec<Bar> = Vec::new();
    let mut leads_in = None;
    for sample in evidence.statuses.iter().filter(|sample| sample.node == node) {
        let at_ms = ms(sample.at_ns);
        let leads = sample.role == NodeRole::Leader;
        match (bars.last_mut(), leads_in == Some(sample.term) && leads) {
            (Some(bar), true) => bar.to_ms = at_ms,
            _ if leads => {
                let title = format!(
                    "node {node} is leader in term {}, first seen at {}",
                    sample.term,
                    timestamp(at_ms)
                );
                bars.push(Bar { from_ms: at_ms, to_ms: at_ms, class: "led", title });
            }
            _ => {}
        }
        leads_in = leads.then_some(sample.term);
    }
    for hit in evidence
        .faults
        .iter()
        .filter(|event| event.node == node && event.stage == FaultStage::Injected)
    {
        let is_end = |stage: FaultStage, number: u32, target: u16| {
            stage == FaultStage::Healed && number == hit.fault && target == node
        };
        let healed =
            evidence.faults.iter().find(|event| is_end(event.stage, event.fault, event.node));
        let to_ns = healed.map_or(evidence.last_ns, |event| event.at_ns);
        let title =
            format!("{} on node {node} ({} in term {})", hit.kind, hit.role.name(), hit.term);
        bars.push(Bar { from_ms: ms(hit.at_ns), to_ms: ms(to_ns), class: "down", title });
    }
    bars
}

/// Shades the background of a plot before the warm-up, and while a fault is active.
pub(crate) fn bands(evidence: &Evidence, faults: &[FaultTimes], length_ms: u64) -> Markup {
    html! {
        @if let Some((name, end)) = set_up(evidence) {
            rect fill="grey" opacity="0.15" x="0" y="0" width=(end) height=(HEIGHT) {
                title { (name) }
            }
        }
        @for fault in faults.iter().filter(|fault| fault.effective_ms.is_some()) {
            @if let Some(injected) = fault.injected_ms {
                @let to = fault.healed_ms.unwrap_or(float(length_ms));
                rect class="band" x=(injected) y="0" width=((to - injected).max(0.0)) height=(HEIGHT) {}
            }
        }
    }
}
