//! The curves of a capacity search: the served rate and the p99 against the offered rate.

use maud::{Markup, html};
use stampede_chaos_history::capacity::{Capacity, Step};
use stampede_chaos_util::stats::{duration, float, grouped, tenths};

use super::plot::{self, Axis, Line, Scale};

/// The size of the area inside the axes, in SVG units. The labels lie around it.
const WIDTH: f64 = 400.0;
const HEIGHT: f64 = 220.0;
const VIEW_BOX: &str = "-45 -25 470 290";

pub(crate) fn section(capacity: &Capacity) -> Markup {
    let goal_ms = float(capacity.p99_goal_ms);
    let steps = capacity.steps.iter();
    let served = |step: &Step| f64::from(step.served_per_s);
    let axis = |scale, points| Axis::over(scale, &[Line { colour: "", points }]);
    let rates = steps.clone().map(|step| Some(step.offered_per_s.into()));
    let rates = axis(Scale::Linear, rates.collect());
    let latencies = steps.map(|step| step.p99_ms).chain([Some(2.0 * goal_ms)]);
    let latencies = axis(Scale::Logarithmic, latencies.collect());
    let p99 = |step: &Step| step.p99_ms.unwrap_or(f64::INFINITY);

    let diagonal = html! { line.guide x1="0" y1=(HEIGHT) x2=(WIDTH) y2="0" {} };
    let goal_y = y(&latencies, goal_ms);
    let goal = html! {
        line.guide x1="0" y1=(goal_y) x2=(WIDTH) y2=(goal_y) {}
        text x="4" y=(goal_y - 4.0) { "goal: " (capacity.goal_text()) }
    };
    html! {
        h2 id="capacity" { "Capacity" }
        div.curves {
            (curve(capacity, "Purchases served a second", [&rates, &rates], served, &diagonal))
            (curve(capacity, "p99 of a purchase, in ms", [&rates, &latencies], p99, &goal))
        }
        p.hint {
            "Each dot is a step. It is hollow if it missed the p99, or served under 95 % of its \
             rate. A step in which over 1 % of the purchases failed has no p99, and is drawn at \
             the top. The vertical line is the result."
        }
        div.wide { (table(&capacity.steps)) }
    }
}

fn y(axis: &Axis, value: f64) -> f64 {
    tenths(axis.y(value) / plot::HEIGHT * HEIGHT)
}

fn curve(
    capacity: &Capacity,
    title: &str,
    [rates, values]: [&Axis; 2],
    value: impl Fn(&Step) -> f64,
    guide: &Markup,
) -> Markup {
    let x = |per_s: f64| tenths(WIDTH * (1.0 - rates.y(per_s) / plot::HEIGHT));
    let point = |step: &Step| (x(step.offered_per_s.into()), y(values, value(step)));
    let mut steps: Vec<&Step> = capacity.steps.iter().collect();
    steps.sort_by_key(|step| step.offered_per_s);
    let points = steps.iter().filter(|step| value(step).is_finite()).map(|step| point(step));
    let line: String = points.map(|(x, y)| format!("{x},{y} ")).collect();
    let limit_x = x(capacity.per_s.into());

    html! {
        figure {
            figcaption { (title) }
            svg viewBox=(VIEW_BOX) role="img" aria-label=(title) {
                @for tick in values.ticks() {
                    line.grid x1="0" y1=(y(values, tick)) x2=(WIDTH) y2=(y(values, tick)) {}
                    text x="-8" y=(y(values, tick) + 4.0) text-anchor="end" { (plot::label(tick)) }
                }
                g text-anchor="middle" {
                    @for tick in rates.ticks() {
                        text x=(x(tick)) y=(HEIGHT + 18.0) { (plot::label(tick)) }
                    }
                    text x=(WIDTH / 2.0) y=(HEIGHT + 38.0) { "purchases offered a second" }
                    @if capacity.per_s > 0 {
                        line.limit x1=(limit_x) y1="-6" x2=(limit_x) y2=(HEIGHT) {}
                        text x=(limit_x) y="-11" { (grouped(capacity.per_s.into())) }
                    }
                }
                (guide)
                polyline.line.first points=(line) {}
                @for step in &steps {
                    circle class=(step.result()) cx=(point(step).0) cy=(point(step).1) r="4" {}
                }
            }
        }
    }
}

fn table(steps: &[Step]) -> Markup {
    const COLUMNS: [&str; 9] = [
        "step",
        "offered/s",
        "served/s",
        "p99",
        "goal",
        "failed",
        "cores used by the nodes",
        "CPU of the tool's machine",
        "tool's lag",
    ];
    html! {
        table {
            tr { @for column in COLUMNS { th { (column) } } }
            @for (number, step) in (1..).zip(steps) {
                tr {
                    td.n { (number) }
                    td.n { (grouped(step.offered_per_s.into())) }
                    td.n { (grouped(step.served_per_s.into())) }
                    td.n { (step.p99_text()) }
                    td { span.good[step.is_met].warn[!step.is_met] { (step.result()) } }
                    td.n {
                        @if step.failures.is_empty() { "0" }
                        @for (reason, count) in &step.failures {
                            div { (grouped((*count).into())) " " small { (reason) } }
                        }
                    }
                    td.n {
                        @for node in &step.nodes {
                            small { "node " (node.node) ": " } (format!("{:.2} ", node.cores_used))
                        }
                    }
                    td.n { (step.machine_cpu_percent) " %" }
                    td.n { (duration(step.tool_lag_ms)) }
                }
            }
        }
    }
}
