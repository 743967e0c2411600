//! Plot of the comparison: a panel for each group of loads, and in it a bar for each system.

use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};

use super::report::{GROUPS, Report};
use super::system::System;
use crate::support::failed::BenchError;
use crate::support::machine::Machine;
use crate::support::results::{self, Area, COLOURS, Drawn, LABEL, TITLE, grouped, median};

const COLUMNS: usize = 2;
const PANEL_HEIGHT: u32 = 140;
const FOOTER_HEIGHT: u32 = 30;

struct Panel {
    title: String,
    samples: Vec<(System, Vec<f64>)>,
}

impl Panel {
    fn longest(&self) -> f64 {
        self.samples.iter().flat_map(|(_, samples)| samples).copied().fold(1.0, f64::max)
    }
}

/// Saves the report with its plot.
pub fn save(name: &str, report: &Report) -> Result<(), BenchError> {
    let rates = rate_panels(report);
    let pauses = pause_panels(report);
    let rows = rates.len().div_ceil(COLUMNS);
    let rates_height = PANEL_HEIGHT * u32::try_from(rows).expect("a few panels");
    let height = rates_height + if pauses.is_empty() { 0 } else { PANEL_HEIGHT };
    results::save(name, report, height + FOOTER_HEIGHT, |area| {
        let (grid, footer) = area.split_vertically(height);
        let Machine { cpu, cores, .. } = &report.machine;
        let note = format!(
            "Bars are medians, lines are ranges. Three servers and the client share {cores} cores \
             ({cpu})."
        );
        footer.draw_text(&note, &LABEL.into(), (16, 6))?;
        let (upper, lower) = grid.split_vertically(rates_height);
        for (area, panel) in upper.split_evenly((rows.max(1), COLUMNS)).iter().zip(&rates) {
            draw(area, panel, panel.longest())?;
        }
        // The pauses share one row and one scale.
        let longest = pauses.iter().map(Panel::longest).fold(1.0, f64::max);
        for (area, panel) in lower.split_evenly((1, pauses.len().max(1))).iter().zip(&pauses) {
            draw(area, panel, longest)?;
        }
        Ok(())
    })
}

fn rate_panels(report: &Report) -> Vec<Panel> {
    let rates = GROUPS.iter().map(|group| {
        let of = |system: &System| {
            Some((
                *system,
                report.best(*system, group)?.rounds.iter().map(|round| round.per_second).collect(),
            ))
        };
        Panel {
            title: format!("{} ({})", group.name, group.unit),
            samples: report.versions.keys().filter_map(of).collect(),
        }
    });
    rates.filter(|panel| !panel.samples.is_empty()).collect()
}

fn pause_panels(report: &Report) -> Vec<Panel> {
    let panels = report.failovers().into_iter().map(|(fault, by_system)| Panel {
        title: format!("failover: {fault} (ms)"),
        samples: by_system
            .iter()
            .map(|(system, pauses)| (*system, pauses.pauses_ms.clone()))
            .collect(),
    });
    panels.filter(|panel| !panel.samples.is_empty()).collect()
}

fn draw(area: &Area, panel: &Panel, longest: f64) -> Drawn {
    area.draw_text(&panel.title, &TITLE.into_font().style(FontStyle::Bold).into(), (16, 16))?;
    let chart = ChartBuilder::on(&area.margin(40, 10, 105, 75))
        .build_cartesian_2d(0.0..longest, 2.5..-0.5)?;
    let plot = chart.plotting_area();
    let label = |side| TextStyle::from(LABEL).pos(Pos::new(side, VPos::Center));
    for (y, (system, samples)) in (0..).map(f64::from).zip(&panel.samples) {
        let values = || samples.iter().copied();
        let least = values().fold(longest, f64::min);
        let middle = median(values()).unwrap_or_default();
        let most = values().fold(0.0, f64::max);
        plot.draw(&Rectangle::new(
            [(0.0, y - 0.38), (middle, y + 0.38)],
            COLOURS[*system as usize].filled(),
        ))?;
        plot.draw(&PathElement::new([(least, y), (most, y)], BLACK))?;
        plot.draw(
            &(EmptyElement::at((0.0, y)) + Text::new(system.name(), (-8, 0), label(HPos::Right))),
        )?;
        plot.draw(
            &(EmptyElement::at((most, y)) + Text::new(grouped(middle), (8, 0), label(HPos::Left))),
        )?;
    }
    Ok(())
}
