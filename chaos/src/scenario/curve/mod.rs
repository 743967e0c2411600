//! Recorded arrival curves: rates at points in time, joined by straight lines.
//!
//! A scenario names a CSV file, which `table` reads. The points then become part of the scenario's
//! text, so a run's folder does not depend on that file.

mod cells;
mod table;
#[cfg(test)]
mod tests;

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use serde::{Deserialize, Serialize};
use toml::de::DeTable;
use toml::{Table, toml};

use crate::limits::{CURVE_LENGTH_MAX, ORDERS_PER_S_MAX};
use crate::{Arrivals, Guards, Scenario, Span};

/// The `[curve]` table.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Curve {
    /// Pairs of a time in seconds and a rate in buyers a second.
    pub points: Vec<[f64; 2]>,
}

impl Curve {
    fn check(&self) -> anyhow::Result<()> {
        let is_rising = self.points.is_sorted_by(|one, next| one[0] < next[0]);
        let is_valid = self.points.iter().flatten().all(|it| it.is_finite() && *it >= 0.0);
        ensure!(
            is_rising && is_valid && self.points.first().is_some_and(|first| first[0] == 0.0),
            "curve.points needs times that rise from 0, and rates that are not negative"
        );
        ensure!(
            self.mean() > 0.0,
            "the curve has no buyers; it needs two times, and a rate above 0"
        );
        Ok(())
    }

    fn length_s(&self) -> f64 {
        self.points.last().map_or(0.0, |last| last[0])
    }

    fn mean(&self) -> f64 {
        self.points.windows(2).map(|pair| area(pair[0], pair[1])).sum::<f64>() / self.length_s()
    }

    /// The value of `traffic.orders` that stands for the curve's own rates.
    fn whole_mean(&self) -> f64 {
        self.mean().round().max(1.0)
    }

    /// Returns a function from the share of the time that has passed to the share of all arrivals.
    pub(crate) fn share_by(&self) -> impl Fn(f64) -> f64 {
        let mut totals = vec![0.0];
        for pair in self.points.windows(2) {
            totals.push(totals[totals.len() - 1] + area(pair[0], pair[1]));
        }

        move |elapsed| {
            let at_s = elapsed * self.length_s();
            let last = self.points.len() - 1;
            let next = self.points.partition_point(|point| point[0] <= at_s).min(last);
            let [from, to] = [self.points[next - 1], self.points[next]];
            let rate = from[1] + (to[1] - from[1]) * (at_s - from[0]) / (to[0] - from[0]);
            (totals[next - 1] + area(from, [at_s, rate])) / totals[last]
        }
    }
}

/// The buyers who arrive between two points.
fn area([from_s, from_rate]: [f64; 2], [to_s, to_rate]: [f64; 2]) -> f64 {
    (to_s - from_s) * f64::midpoint(from_rate, to_rate)
}

/// If `traffic.arrivals` names a file, relative to the scenario's `path`, returns the text with
/// that file's points. The other lines keep their numbers, for errors.
pub(crate) fn embed(mut text: String, path: &Path) -> anyhow::Result<String> {
    let traffic_text = |key: &str| {
        let file = DeTable::parse(&text).ok()?;
        let value = file.get_ref().get("traffic")?.get_ref().get(key)?;
        Some((value.get_ref().as_str()?.to_owned(), value.span()))
    };
    let file = traffic_text("arrivals").filter(|(name, _)| name.contains(['.', '/']));
    let Some((name, span)) = file else { return Ok(text) };
    let column = traffic_text("column").map(|(column, _)| column);

    let file = path.with_file_name(&name);
    let points = table::read(&file, column.as_deref())
        .with_context(|| format!("traffic.arrivals: {file:?}"))?;

    let rows: String = points.iter().map(|point| format!("  {point:?},\n")).collect();
    text.replace_range(span, "\"curve\"");
    Ok(format!("{text}\n# Read from {name:?}.\n[curve]\npoints = [\n{rows}]\n"))
}

/// The settings that follow from the curve, unless the scenario states them.
pub(crate) fn defaults(scenario: &Scenario) -> anyhow::Result<Table> {
    let Some(curve) = scenario.played_curve()? else { return Ok(Table::new()) };
    let mut length = scenario.traffic_length();
    let around = scenario.phases.warm_up.get() + scenario.phases.settle.get();

    if scenario.phases.faults.get().is_zero() {
        let length_s = curve.length_s();
        let speed = scenario.traffic.speed.unwrap_or(1.0);
        ensure!(
            length_s <= CURVE_LENGTH_MAX.as_secs_f64(),
            "the curve would play for {length_s:.0} s, but the limit is {}; set traffic.speed to \
             at least {}",
            Span::from(CURVE_LENGTH_MAX),
            (speed * length_s / CURVE_LENGTH_MAX.as_secs_f64()).ceil()
        );
        length = in_whole_ms(length_s);
        ensure!(
            length >= around + Duration::from_secs(1),
            "the curve would play for {}, but phases.warm_up and phases.settle take {}; lower \
             traffic.speed",
            Span::from(length),
            Span::from(around)
        );
    }

    let faults = Span::from(length - around).to_string();
    let orders = format!("{}/s", curve.whole_mean().min(u32::MAX.into()));
    let wall_time = Span::from(length + Guards::default().wall_time.get()).to_string();
    Ok(toml! {
        phases.faults = faults
        traffic.orders = orders
        guards.wall_time = wall_time
    })
}

fn in_whole_ms(seconds: f64) -> Duration {
    Duration::from_millis(crate::arrivals::round_down((seconds * 1_000.0).round()).into())
}

impl Scenario {
    /// The curve at `traffic.speed` and `traffic.size`.
    fn played_curve(&self) -> anyhow::Result<Option<Curve>> {
        let traffic = &self.traffic;
        let has_keys = traffic.speed.or(traffic.size).is_some() || traffic.column.is_some();
        let is_wanted = traffic.arrivals == Arrivals::Curve;
        ensure!(
            self.curve.is_some() == is_wanted && (is_wanted || !has_keys),
            "traffic.speed, size and column need a curve: set traffic.arrivals to a CSV file, or \
             to \"curve\" with a [curve] table"
        );
        let Some(curve) = &self.curve else { return Ok(None) };

        let [speed, size] = [traffic.speed, traffic.size].map(|factor| factor.unwrap_or(1.0));
        for (key, factor) in [("speed", speed), ("size", size)] {
            let is_valid = factor.is_normal() && factor > 0.0;
            ensure!(is_valid, "traffic.{key} must be a number above 0, but is {factor}");
        }

        let points = curve.points.iter().map(|[at_s, rate]| [at_s / speed, rate * size]);
        let played = Curve { points: points.collect() };
        played.check()?;
        Ok(Some(played))
    }

    /// Moves the factors into the curve's points, so that the phases and the rate alone decide the
    /// run from here on.
    pub(crate) fn apply_curve_factors(&mut self) -> anyhow::Result<()> {
        let Some(curve) = self.played_curve()? else { return Ok(()) };
        let length_s = self.traffic_length().as_secs_f64();
        let is_own_length = (length_s - curve.length_s()).abs() < 0.001;
        let is_own_rate = f64::from(self.traffic.orders.per_second()) == curve.whole_mean();
        self.curve = Some(curve);

        let (peak, _) = self.curve_peak().context("the curve has no peak")?;
        ensure!(
            peak <= ORDERS_PER_S_MAX.into(),
            "the curve's peak is above the limit of {ORDERS_PER_S_MAX}/s; lower traffic.size"
        );
        ensure!(
            self.traffic.speed.take().is_none() || is_own_length,
            "traffic.speed and phases.faults both set the length of the run; remove one"
        );
        ensure!(
            self.traffic.size.take().is_none() || is_own_rate,
            "traffic.size and traffic.orders both set the rate; remove one"
        );
        Ok(())
    }

    /// The mean arrival rate. Unlike `traffic.orders`, a curve's own mean is not rounded.
    pub(crate) fn mean_per_s(&self) -> f64 {
        let orders = f64::from(self.traffic.orders.per_second());
        self.curve.as_ref().filter(|curve| curve.whole_mean() == orders).map_or(orders, Curve::mean)
    }

    /// A curve's highest rate in this run, and when it first comes, from the start of the warm-up.
    #[must_use]
    pub fn curve_peak(&self) -> Option<(f64, Duration)> {
        let curve = self.curve.as_ref()?;
        let [at_s, rate] = curve.points.iter().rev().max_by(|a, b| a[1].total_cmp(&b[1]))?;
        let at = self.traffic_length().mul_f64(at_s / curve.length_s());
        Some((rate * self.mean_per_s() / curve.mean(), at))
    }
}
