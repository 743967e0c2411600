//! Plot of throughput, memory and disk against the size of the ledger.

use plotters::prelude::*;

use super::report::{Report, Sample};
use crate::support::failed::BenchError;
use crate::support::results::{self, Area, COLOURS, Drawn, LABEL, TITLE, grouped};

const HEIGHT: u32 = 660;

/// Saves the report with its plot.
pub fn save(report: &Report) -> Result<(), BenchError> {
    results::save("growth", report, HEIGHT, |area| {
        let panels = area.split_evenly((3, 1));
        draw(&panels[0], "batch throughput (orders/s)", report, |sample| sample.per_second)?;
        draw(&panels[1], "resident memory of a node (MiB)", report, |sample| {
            sample.memory_mib as f64
        })?;
        draw(&panels[2], "data directory of a node (MiB)", report, |sample| sample.disk_mib as f64)
    })
}

fn draw(area: &Area, title: &str, report: &Report, value: fn(&Sample) -> f64) -> Drawn {
    area.draw_text(title, &TITLE.into_font().style(FontStyle::Bold).into(), (16, 14))?;
    let orders = report.orders().max(1) as f64;
    let highest = report.samples.iter().map(value).fold(1.0, f64::max);
    let mut chart = ChartBuilder::on(&area.margin(40, 4, 10, 50))
        .x_label_area_size(42)
        .y_label_area_size(70)
        .build_cartesian_2d(0.0..orders, 0.0..highest * 1.1)?;
    chart
        .configure_mesh()
        .max_light_lines(0)
        .bold_line_style(BLACK.mix(0.1))
        .label_style(LABEL)
        .x_desc("orders in the ledger")
        .x_labels(9)
        .y_labels(6)
        .x_label_formatter(&|orders| grouped(*orders))
        .y_label_formatter(&|value| grouped(*value))
        .draw()?;
    let points = report.samples.iter().map(|sample| (sample.orders as f64, value(sample)));
    chart.draw_series(LineSeries::new(points, COLOURS[0].stroke_width(2))).map(drop)
}
