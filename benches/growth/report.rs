//! Results of the growth benchmark.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;

use crate::compare::loads::Load;
use crate::load::Window;
use crate::support::machine::Machine;
use crate::support::results::median;

const MARK_SAMPLES_MIN: usize = 3;

#[derive(Serialize)]
pub struct Report {
    /// The name of its files.
    #[serde(skip)]
    pub name: String,
    machine: Machine,
    version: String,
    pub marks: Vec<Milestone>,
    pub seconds: BTreeMap<&'static str, f64>,
    pub replace: Option<Replace>,
    pub failures: Vec<String>,
    pub samples: Vec<Sample>,
    pub postgres: PostgresGrowth,
}

/// This is empty if PostgreSQL was not measured.
#[derive(Default, Serialize)]
pub struct PostgresGrowth {
    pub version: Option<String>,
    marks: Vec<Milestone>,
    pub samples: Vec<Sample>,
}

/// One step of the fill. Memory and disk are those of the node that uses most.
#[derive(Serialize)]
pub struct Sample {
    pub orders: u64,
    pub added: u64,
    pub per_second: f64,
    pub p99_ms: f64,
    pub retries: u64,
    /// PostgreSQL has none, because its processes share their memory.
    pub memory_mib: Option<u64>,
    pub memory_peak_mib: Option<u64>,
    pub disk_mib: u64,
}

impl Sample {
    pub fn new(orders: u64, window: &Window, disk_mib: u64) -> Self {
        Self {
            orders,
            added: window.completed,
            per_second: window.per_second(),
            p99_ms: window.latency_ms(99),
            retries: window.retries,
            memory_mib: None,
            memory_peak_mib: None,
            disk_mib,
        }
    }
}

#[derive(Serialize)]
pub struct Milestone {
    orders: u64,
    load: Load,
    per_second: f64,
    ratio_to_postgres: Option<f64>,
}

#[derive(Serialize)]
pub struct Replace {
    pub seconds: f64,
    pub by_snapshot: bool,
    pub before: Service,
    pub during: Service,
}

#[derive(Serialize)]
pub struct Service {
    per_second: f64,
    p99_ms: f64,
    retries: u64,
}

impl From<&Window> for Service {
    fn from(window: &Window) -> Self {
        Self {
            per_second: window.per_second(),
            p99_ms: window.latency_ms(99),
            retries: window.retries,
        }
    }
}

impl Milestone {
    /// Returns how many of the last samples make up the throughput.
    pub fn samples_counted(samples: usize) -> usize {
        MARK_SAMPLES_MIN.max(samples / 4)
    }

    /// Takes the throughput from the last quarter of the fill. A window after a pause would miss
    /// the compactions of a sustained load.
    pub fn after(samples: &[Sample], load: Load) -> Self {
        let recent = || samples.iter().rev().take(Self::samples_counted(samples.len()));
        let seconds: f64 = recent().map(|sample| sample.added as f64 / sample.per_second).sum();
        let per_second = recent().map(|sample| sample.added as f64).sum::<f64>() / seconds;
        Self {
            orders: samples.last().map_or(0, |sample| sample.orders),
            load,
            per_second,
            ratio_to_postgres: None,
        }
    }
}

impl fmt::Display for Milestone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at {} orders: {:.0} orders/s with {}", self.orders, self.per_second, self.load)?;
        if let Some(ratio) = self.ratio_to_postgres {
            write!(f, ", ratio to PostgreSQL {ratio:.2}")?;
        }
        Ok(())
    }
}

impl Report {
    pub fn new(name: String, version: String) -> Self {
        let (marks, seconds, failures, samples) = Default::default();
        Self {
            name,
            machine: Machine::this(),
            version,
            marks,
            seconds,
            replace: None,
            failures,
            samples,
            postgres: PostgresGrowth::default(),
        }
    }

    pub fn add_postgres_milestone(&mut self, mark: Milestone) {
        if let Some(ours) = self.marks.get_mut(self.postgres.marks.len()) {
            ours.ratio_to_postgres = Some(ours.per_second / mark.per_second);
        }
        self.postgres.marks.push(mark);
    }

    /// Returns the number of orders that the fill has issued.
    pub fn orders(&self) -> u64 {
        self.samples.last().map_or(0, |sample| sample.orders)
    }

    pub fn print(&self) {
        if let Some(Replace { seconds, by_snapshot, before, during }) = &self.replace {
            println!(
                "replace: {seconds:.1}s, from {}",
                if *by_snapshot { "a snapshot" } else { "the log" }
            );
            for (when, Service { per_second, p99_ms, retries }) in
                [("before", before), ("during", during)]
            {
                println!(
                    "  {when}: {per_second:.0} orders/s, p99 {p99_ms:.1} ms, {retries} retries"
                );
            }
        }
        for mark in &self.postgres.marks {
            let percent = 100.0 * mark.per_second / self.postgres.marks[0].per_second;
            println!("PostgreSQL {mark}, {percent:.0} % of its first throughput");
        }
        let Some((first, later)) = self.marks.split_first() else { return };
        println!("\n{first}");
        for mark in later {
            let percent = 100.0 * mark.per_second / first.per_second;
            println!("{mark}\n  {percent:.0} % of the first throughput");
        }
    }
}

/// Prints each system's median throughput at each milestone, and the ratio of the two.
pub fn print_medians(rounds: &[Report]) {
    let rate = |marks: fn(&Report) -> &[Milestone], index: usize| {
        median(rounds.iter().filter_map(|round| Some(marks(round).get(index)?.per_second)))
    };
    let first = &rounds[0];
    let marks = if first.marks.is_empty() { &first.postgres.marks } else { &first.marks };

    println!("medians of {} rounds", rounds.len());
    for (index, mark) in marks.iter().enumerate() {
        let ours = rate(|round| &round.marks, index);
        let theirs = rate(|round| &round.postgres.marks, index);

        let mut parts = Vec::new();
        parts.extend(ours.map(|rate| format!("stampede {rate:.0} orders/s")));
        parts.extend(theirs.map(|rate| format!("PostgreSQL {rate:.0} orders/s")));
        parts.extend(ours.zip(theirs).map(|(ours, theirs)| format!("ratio {:.2}", ours / theirs)));
        println!("at {} orders: {}", mark.orders, parts.join(", "));
    }
    println!();
}
