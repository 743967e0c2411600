//! Result files, and what their plots share.

use std::fs;

use plotters::coord::Shift;
use plotters::prelude::*;
use serde::Serialize;

use super::failed::BenchError;
use super::settings;

pub type Area<'a> = DrawingArea<SVGBackend<'a>, Shift>;
pub type Drawn = Result<(), DrawingAreaErrorKind<std::io::Error>>;

/// From the Okabe-Ito palette, which colour-blind readers can tell apart.
pub const COLOURS: [RGBColor; 3] =
    [RGBColor(0, 114, 178), RGBColor(230, 159, 0), RGBColor(0, 158, 115)];
pub const TITLE: (&str, u32) = ("sans-serif", 19);
pub const LABEL: (&str, u32) = ("sans-serif", 16);
pub const PLOT_WIDTH: u32 = 960;

/// Writes `NAME.json` and `NAME.svg`.
pub fn save(
    name: &str,
    report: &impl Serialize,
    height: u32,
    draw: impl FnOnce(&Area) -> Drawn,
) -> Result<(), BenchError> {
    save_json(name, report)?;
    let path = settings::output(name)?.with_extension("svg");
    let area = SVGBackend::new(&path, (PLOT_WIDTH, height)).into_drawing_area();
    area.fill(&WHITE)
        .and_then(|()| draw(&area))
        .and_then(|()| area.present())
        .map_err(|error| BenchError::failed("plotting", error))
}

/// Writes `NAME.json`.
pub fn save_json(name: &str, report: &impl Serialize) -> Result<(), BenchError> {
    let json = serde_json::to_string_pretty(report).expect("a report is JSON") + "\n";
    Ok(fs::write(settings::output(name)?.with_extension("json"), json)?)
}

pub fn print_paths(name: &str) -> Result<(), BenchError> {
    println!("results: {0}.json and {0}.svg\n", settings::output(name)?.display());
    Ok(())
}

pub fn median(values: impl IntoIterator<Item = f64>) -> Option<f64> {
    let mut values: Vec<f64> = values.into_iter().collect();
    values.sort_by(f64::total_cmp);
    Some(f64::midpoint(*values.get(values.len() / 2)?, values[(values.len() - 1) / 2]))
}

/// Rounds a value that is not negative, and separates its thousands.
pub fn grouped(value: f64) -> String {
    let mut text = format!("{value:.0}");
    for at in (1..text.len()).rev().skip(2).step_by(3) {
        text.insert(at, ',');
    }
    text
}
