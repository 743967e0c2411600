//! Results of the breadth benchmark, as JSON and as a Markdown table.

use std::fmt;
use std::time::Duration;

use serde::Serialize;

use super::calls::Answer;
use crate::support::failed::BenchError;
use crate::support::machine::Machine;
use crate::support::results::{self, grouped, median};
use crate::support::settings;

#[derive(Serialize)]
pub struct Report {
    machine: Machine,
    version: String,
    /// The paid orders of the two ledgers.
    orders: [u64; 2],
    rows: Vec<RowResult>,
}

#[derive(Serialize)]
struct RowResult {
    name: String,
    /// In the order of [`Report::orders`].
    ledgers: Vec<Outcome>,
    cpu_ratio: Option<f64>,
}

#[derive(Serialize)]
#[serde(untagged)]
pub enum Outcome {
    Measured(Timing),
    Failed { error: String },
}

#[derive(Serialize)]
pub struct Timing {
    calls: usize,
    count: u64,
    wall_ms: f64,
    wall_ms_max: f64,
    cpu_ms: f64,
    command_memory_peak_mib: u64,
}

impl Timing {
    pub fn of(answers: &[Answer], cpu_per_call: Duration) -> Self {
        let wall_ms = || answers.iter().map(|answer| answer.took.as_secs_f64() * 1e3);
        let memory_mib = answers.iter().map(|answer| answer.resident_mib_max);
        Self {
            calls: answers.len(),
            count: answers[0].count,
            wall_ms: median(wall_ms()).expect("a row makes one call at least"),
            wall_ms_max: wall_ms().fold(0.0, f64::max),
            cpu_ms: cpu_per_call.as_secs_f64() * 1e3,
            command_memory_peak_mib: memory_mib.max().unwrap_or(0),
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Measured(Timing { wall_ms, cpu_ms, .. }) => {
                write!(f, "{} ms, CPU {} ms", rounded(*wall_ms), rounded(*cpu_ms))
            }
            Self::Failed { error } => write!(f, "failed: {error}"),
        }
    }
}

impl Report {
    pub fn new(version: String, orders: [u64; 2]) -> Self {
        Self { machine: Machine::this(), version, orders, rows: Vec::new() }
    }

    /// Adds a row's outcome on the next ledger. A run is long, so this saves the results so far.
    pub fn add(&mut self, name: &str, outcome: Outcome) -> Result<(), BenchError> {
        if let Some(row) = self.rows.iter_mut().find(|row| row.name == name) {
            row.ledgers.push(outcome);
            if let [Outcome::Measured(smaller), Outcome::Measured(larger)] = &row.ledgers[..] {
                row.cpu_ratio = (smaller.cpu_ms > 0.0).then_some(larger.cpu_ms / smaller.cpu_ms);
            }
        } else {
            let name = name.to_owned();
            self.rows.push(RowResult { name, ledgers: vec![outcome], cpu_ratio: None });
        }
        results::save_json("breadth", &*self)
    }

    /// Prints and saves the table. Fails if a row has failed.
    pub fn finish(&self) -> Result<(), BenchError> {
        let [smaller, larger] = self.orders.map(|orders| grouped(orders as f64));
        let header = format!(
            "| row | ms at {smaller} | slowest | CPU | ms at {larger} | slowest | CPU | CPU ratio \
             |\n|---|---:|---:|---:|---:|---:|---:|---:|\n"
        );
        let lines: String = self.rows.iter().map(RowResult::line).collect();
        let table = [header, lines].concat();
        std::fs::write(settings::output("breadth.md")?, &table)?;
        println!(
            "\n{table}\nresults: {0}.json and {0}.md\n",
            settings::output("breadth")?.display()
        );

        let has_failed = |row: &&RowResult| {
            row.ledgers.iter().any(|outcome| matches!(outcome, Outcome::Failed { .. }))
        };
        let failed: Vec<_> =
            self.rows.iter().filter(has_failed).map(|row| row.name.as_str()).collect();
        if failed.is_empty() { Ok(()) } else { Err(BenchError::failed("a row", failed.join(", "))) }
    }
}

impl RowResult {
    fn line(&self) -> String {
        let cells = |outcome: &Outcome| match outcome {
            Outcome::Measured(timing) => {
                [timing.wall_ms, timing.wall_ms_max, timing.cpu_ms].map(rounded).join(" | ")
            }
            Outcome::Failed { .. } => "failed | - | -".to_owned(),
        };
        let ledgers: Vec<_> = self.ledgers.iter().map(cells).collect();
        let ratio = self.cpu_ratio.map_or_else(|| "-".to_owned(), rounded);
        format!("| `{}` | {} | {ratio} |\n", self.name, ledgers.join(" | "))
    }
}

/// Keeps two digits of a small value.
fn rounded(value: f64) -> String {
    let decimals = if value < 1.0 { 2 } else { 1 };
    if value < 10.0 { format!("{value:.decimals$}") } else { grouped(value) }
}
