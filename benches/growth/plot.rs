//! Plot of throughput, memory and disk against the size of the ledger.

use plotters::prelude::*;

use super::report::{Report, Sample};
use crate::compare::system::System;
use crate::support::failed::BenchError;
use crate::support::results::{self, Area, COLOURS, Drawn, LABEL, TITLE, grouped};

const HEIGHT: u32 = 660;
/// The left edge of each system's name, beside a panel's title.
const LEGEND_X: [i32; 2] = [720, 820];

/// Saves the report with its plot.
pub fn save(report: &Report) -> Result<(), BenchError> {
    results::save(&report.name, report, HEIGHT, |area| {
        let panels = area.split_evenly((3, 1));
        draw(&panels[0], "batch throughput (orders/s)", report, |sample| Some(sample.per_second))?;
        draw(&panels[1], "resident memory of a node (MiB)", report, |sample| {
            sample.memory_mib.map(|mib| mib as f64)
        })?;
        draw(&panels[2], "data directory of a node (MiB)", report, |sample| {
            Some(sample.disk_mib as f64)
        })
    })
}

fn draw(area: &Area, title: &str, report: &Report, value: fn(&Sample) -> Option<f64>) -> Drawn {
    area.draw_text(title, &TITLE.into_font().style(FontStyle::Bold).into(), (16, 14))?;
    let samples = || report.samples.iter().chain(&report.postgres.samples);
    let orders = samples().map(|sample| sample.orders as f64).fold(1.0, f64::max);
    let highest = samples().filter_map(value).fold(1.0, f64::max);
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
    let lines = [(System::Stampede, &report.samples), (System::Postgres, &report.postgres.samples)];
    for ((system, samples), x) in lines.into_iter().zip(LEGEND_X) {
        let point = |sample: &Sample| Some((sample.orders as f64, value(sample)?));
        let points: Vec<(f64, f64)> = samples.iter().filter_map(point).collect();
        if !points.is_empty() {
            let colour = COLOURS[system as usize];
            area.draw_text(system.name(), &LABEL.into_font().color(&colour), (x, 16))?;
            chart.draw_series(LineSeries::new(points, colour.stroke_width(2)))?;
        }
    }
    Ok(())
}
