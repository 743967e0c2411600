//! Time-series plots of what clients observed, in time slices. `lanes` draws the timeline above
//! them.

use maud::{Markup, html};
use stampede_chaos_checks::Evidence;
use stampede_chaos_checks::liveness::fault_times::FaultTimes;
use stampede_chaos_checks::liveness::timeline::{Acknowledged, arrivals_end};
use stampede_chaos_checks::slices::{Slice, Slices};
use stampede_chaos_history::Phase;
use stampede_chaos_util::stats::{MS, float, percent};

use super::lanes;
use super::plot::{self, Curves, Line, Scale};

/// Candidate slice widths. A run uses the first that gives at most [`SLICES_MAX`] slices.
const SLICE_WIDTHS_MS: [u64; 7] = [200, 400, 1_000, 2_000, 4_000, 10_000, 20_000];
/// The maximum number of coarse slices in a run. More would look like noise on a screen.
const SLICES_MAX: u64 = 240;
/// The number of fine slices in one coarse slice.
const FINER: u64 = 4;
/// A plot switches to fine slices when it is zoomed in to at most this many coarse slices.
const FINE_BELOW_SLICES: u64 = 30;

/// One line of a plot: its name, the CSS class that sets its colour, and its value in a slice.
struct Curve(&'static str, &'static str, Value);

enum Value {
    /// A count, which is plotted per second.
    Rate(fn(&Slice) -> u64),
    Level(fn(&Slice) -> Option<f64>),
}

struct Plot {
    title: &'static str,
    unit: &'static str,
    scale: Scale,
    curves: &'static [Curve],
}

const PLOTS: [Plot; 6] = [
    Plot {
        title: "Sales",
        unit: "orders/s",
        scale: Scale::Linear,
        curves: &[
            Curve("offered", "second", Value::Rate(|slice| slice.orders_offered)),
            Curve("sold", "good", Value::Rate(|slice| slice.orders_sold)),
            Curve("shed", "third", Value::Rate(|slice| slice.orders_shed)),
        ],
    },
    Plot {
        title: "Throughput",
        unit: "writes/s",
        scale: Scale::Linear,
        curves: &[Curve("acknowledged", "first", Value::Rate(|slice| slice.acknowledged))],
    },
    Plot {
        title: "Latency",
        unit: "ms, writes",
        scale: Scale::Logarithmic,
        curves: &[
            Curve("p50", "first", Value::Level(|slice| slice.p50_ms)),
            Curve("p99", "second", Value::Level(|slice| slice.p99_ms)),
        ],
    },
    Plot {
        title: "Availability",
        unit: "% of calls",
        scale: Scale::Percent,
        curves: &[Curve(
            "answered first try",
            "good",
            Value::Level(|slice| percent(slice.answered, slice.ended)),
        )],
    },
    Plot {
        title: "Errors",
        unit: "calls/s",
        scale: Scale::Linear,
        curves: &[
            Curve("refused", "first", Value::Rate(|slice| slice.refused)),
            Curve("not done", "third", Value::Rate(|slice| slice.not_done)),
        ],
    },
    Plot {
        title: "Unknown",
        unit: "calls/s",
        scale: Scale::Linear,
        curves: &[Curve("unknown", "bad", Value::Rate(|slice| slice.unknown))],
    },
];

/// The time at which the plots end. They leave out the tool's checks after the traffic, which would
/// look like an outage, unless the first violation was seen then.
fn plotted_ms(evidence: &Evidence, violation_ms: Option<f64>) -> u64 {
    let run_ms = evidence.last_ns.div_ceil(MS).max(1);
    let Some(heal_ns) = evidence.phase_start(Phase::Heal) else { return run_ms };

    let traffic_ms = arrivals_end(evidence).max(heal_ns) / MS;
    // A last slice that is only partly filled would show a drop.
    let end_ms = traffic_ms - traffic_ms % slice_width_ms(traffic_ms);
    let is_too_early = end_ms == 0 || violation_ms.is_some_and(|at_ms| at_ms > float(end_ms));
    if is_too_early { run_ms } else { end_ms }
}

fn slice_width_ms(length_ms: u64) -> u64 {
    SLICE_WIDTHS_MS
        .into_iter()
        .find(|width_ms| length_ms / width_ms <= SLICES_MAX)
        .unwrap_or(60_000)
}

pub(crate) fn over_time(
    evidence: &Evidence,
    writes: &[Acknowledged],
    faults: &[FaultTimes],
    violation_ms: Option<f64>,
) -> Markup {
    let length_ms = plotted_ms(evidence, violation_ms);
    let width_ms = slice_width_ms(length_ms);
    let slices = |width_ms| Slices::from_evidence(evidence, writes, width_ms, length_ms);
    let coarse = slices(width_ms);
    let fine = slices(width_ms / FINER);
    let bands = lanes::bands(evidence, faults, length_ms);
    html! {
        p class="hint" {
            "Drag over a time range to zoom in; double-click to zoom out. Times are in seconds since the start of the run."
            button type="button" class="reset" hidden { "Zoom out" }
        }
        div class="stack" data-length-ms=(length_ms) data-fine-below-ms=(width_ms * FINE_BELOW_SLICES) {
            (lanes::lanes(evidence, faults, length_ms))
            @for one in &PLOTS { (chart(one, &coarse, &fine, &bands, length_ms)) }
            (row(&html! {}, &html! {}, &plot::time_axis(length_ms)))
            div class="cursor" hidden {}
            div class="brush" hidden {}
        }
    }
}

/// Lays out a caption, a y axis and a drawing.
pub(crate) fn row(caption: &Markup, scale: &Markup, drawing: &Markup) -> Markup {
    html! { div class="row" { div class="caption" { (caption) } div class="scales" { (scale) } div class="drawing" { (drawing) } } }
}

fn chart(plot: &Plot, coarse: &Slices, fine: &Slices, bands: &Markup, length_ms: u64) -> Markup {
    let caption = html! {
        b { (plot.title) } " " small { (plot.unit) }
        @for Curve(name, colour, _) in plot.curves { span class={ "key " (colour) } { (name) " " output {} } }
    };
    let (coarse_scale, coarse_lines) = plot::curves(plot.scale, &curves(coarse, plot, "coarse"));
    let (fine_scale, fine_lines) = plot::curves(plot.scale, &curves(fine, plot, "fine"));
    let drawing =
        plot::drawing(plot.title, length_ms, &html! { (bands) (coarse_lines) (fine_lines) });
    html! { div class="plot" { (row(&caption, &html! { (coarse_scale) (fine_scale) }, &drawing)) } }
}

fn curves(slices: &Slices, plot: &Plot, detail: &'static str) -> Curves {
    let line = |Curve(_, colour, value): &Curve| {
        let point = |slice| match value {
            Value::Rate(count) => Some(float(count(slice)) * 1_000.0 / float(slices.width_ms)),
            Value::Level(level) => level(slice),
        };
        Line { colour, points: slices.slices.iter().map(point).collect() }
    };
    let lines = plot.curves.iter().map(line).collect();
    Curves { detail, slice_ms: slices.width_ms, lines }
}
