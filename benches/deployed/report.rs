//! Results of `deployed`: every round, the medians, and their ratios to the bare cluster.

use super::deployment::Background;
use crate::compare::loads::Load;
use crate::compare::system::Stats;
use crate::load::Window;
use crate::support::results::median;

const RATE: &str = "orders/s";
const SUSTAINED_RATE: &str = "sustained orders/s";
const NODES_CPU: &str = "nodes' CPU µs";

/// A measured value with its label.
type Value = (&'static str, f64);

struct Row {
    name: String,
    rounds: Vec<Vec<Value>>,
}

impl Row {
    fn median(&self, label: &str) -> f64 {
        let values = self.rounds.iter().flatten().filter(|(other, _)| *other == label);
        median(values.map(|(_, value)| *value)).expect("the row has this label")
    }
}

#[derive(Default)]
pub struct Report(Vec<Row>);

impl Report {
    pub fn add_bare(&mut self, load: Load, stats: &Stats) {
        self.add(format!("{load} bare"), sales_values(stats));
    }

    pub fn add_deployed(&mut self, load: Load, stats: &Stats, background: &Background) {
        let mut values = sales_values(stats);
        values.push((SUSTAINED_RATE, background.sustained_per_second));
        self.add(format!("{load} deployed"), values);
        self.add(format!("{load} deployed, background"), background_values(background));
    }

    pub fn add_fixed_rate(
        &mut self,
        load: Load,
        percent: u8,
        per_second: f64,
        window: &Window,
        background: &Background,
    ) {
        let values = vec![
            ("offered orders/s", per_second),
            ("p50 ms", window.latency_ms(50)),
            ("p99 ms", window.latency_ms(99)),
            ("p99.9 ms", window.latency_ms_at_permille(999)),
            ("retries", window.retries as f64),
        ];
        self.add(format!("{load} at {percent} %"), values);
        self.add(format!("{load} at {percent} %, background"), background_values(background));
    }

    fn add(&mut self, name: String, values: Vec<Value>) {
        print_row(&name, values.iter().copied());
        match self.0.iter_mut().find(|row| row.name == name) {
            Some(row) => row.rounds.push(values),
            None => self.0.push(Row { name, rounds: vec![values] }),
        }
    }

    pub fn print(&self, loads: &[Load]) {
        for row in &self.0 {
            print_row(
                &row.name,
                row.rounds[0].iter().map(|&(label, _)| (label, row.median(label))),
            );
        }

        for load in loads {
            let row = |setup| self.0.iter().find(|row| row.name == format!("{load} {setup}"));
            let Some((bare, deployed)) = row("bare").zip(row("deployed")) else { continue };
            println!(
                "{load}, ratio of deployed to bare: rate {:.2}, sustained rate {:.2}, CPU {:.2}",
                deployed.median(RATE) / bare.median(RATE),
                deployed.median(SUSTAINED_RATE) / bare.median(RATE),
                deployed.median(NODES_CPU) / bare.median(NODES_CPU)
            );
        }
        println!();
    }
}

fn sales_values(stats: &Stats) -> Vec<Value> {
    vec![
        (RATE, stats.per_second),
        (NODES_CPU, stats.server_cpu_us),
        ("driver's CPU µs", stats.client_cpu_us),
        ("retries", stats.retries),
    ]
}

fn background_values(background: &Background) -> Vec<Value> {
    vec![
        ("webhooks", background.webhooks as f64),
        ("median lag ms", background.webhook_lag_ms_p50 as f64),
        ("longest lag ms", background.webhook_lag_ms_max as f64),
        ("refunds paid", background.refunds as f64),
        ("archived through entry", background.archived_through as f64),
    ]
}

fn print_row(name: &str, values: impl Iterator<Item = Value>) {
    let describe = |(label, value): Value| {
        let decimals = usize::from(value < 100.0 && value.fract() > 0.0);
        format!("{label} {value:.decimals$}")
    };
    println!("{name:33} {}", values.map(describe).collect::<Vec<_>>().join(", "));
}
