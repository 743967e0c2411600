//! Results of the comparison: every round, the medians, and their ratios.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;

use super::loads::{Kind, Load};
use super::system::{Stats, System};
use crate::support::machine::Machine;
use crate::support::results::median;

/// Loads of which each system's fastest counts.
pub struct Group {
    pub name: &'static str,
    pub unit: &'static str,
    contains: fn(Load) -> bool,
}

const fn group(name: &'static str, unit: &'static str, contains: fn(Load) -> bool) -> Group {
    Group { name, unit, contains }
}

pub const GROUPS: [Group; 11] = [
    group("realistic, one client", "orders/s", |it| {
        it.kind == Kind::Sale && it.callers == 1 && it.size == 1
    }),
    group("realistic, best unary", "orders/s", |it| {
        it.kind == Kind::Sale && it.callers > 1 && it.size == 1
    }),
    group("realistic, best batch", "orders/s", |it| it.kind == Kind::Sale && it.size > 1),
    group("stampings", "stampings/s", |it| it.kind == Kind::Stamp),
    group("stale reads", "reads/s", |it| it.kind == Kind::Stale),
    group("reads of old orders", "linearizable, reads/s", |it| it.kind == Kind::Lookup),
    group("one client", "orders/s", |it| it.kind == Kind::Unary && it.callers == 1),
    group("best unary", "orders/s", |it| it.kind == Kind::Unary && it.callers > 1),
    group("best batch", "orders/s", |it| it.kind == Kind::Batch),
    group("batches with random ids", "orders/s", |it| it.kind == Kind::Random),
    group("reads", "reads/s", |it| it.kind == Kind::Read),
];
/// Kinds that are compared with another of stampede's own in the same shape.
const OWN_RATIOS: [(Kind, Kind); 3] =
    [(Kind::Rest, Kind::Sale), (Kind::Stream, Kind::Batch), (Kind::Random, Kind::Batch)];

#[derive(Serialize)]
pub struct Report {
    pub machine: Machine,
    pub versions: BTreeMap<System, String>,
    results: Vec<Row>,
    failover: BTreeMap<System, Pauses>,
    failover_loaded: BTreeMap<System, Pauses>,
    failover_silent: BTreeMap<System, Pauses>,
    ratios: Vec<Ratio>,
}

#[derive(Serialize)]
pub struct Row {
    system: System,
    load: Load,
    seconds: u64,
    median: Stats,
    pub rounds: Vec<Stats>,
}

#[derive(Default, Serialize)]
pub struct Pauses {
    median_ms: f64,
    pub pauses_ms: Vec<f64>,
}

#[derive(Serialize)]
struct Ratio {
    name: String,
    against: String,
    per_second: f64,
    against_per_second: f64,
    ratio: f64,
}

impl Ratio {
    fn new(name: &str, against: &str, ours: &Row, other: &Row) -> Self {
        let per_second = ours.median.per_second;
        let against_per_second = other.median.per_second;
        let ratio = per_second / against_per_second;
        Self { name: name.into(), against: against.into(), per_second, against_per_second, ratio }
    }
}

impl Report {
    pub fn new() -> Self {
        let machine = Machine::this();
        Self {
            machine,
            versions: BTreeMap::new(),
            results: Vec::new(),
            failover: BTreeMap::new(),
            failover_loaded: BTreeMap::new(),
            failover_silent: BTreeMap::new(),
            ratios: Vec::new(),
        }
    }

    pub fn add(&mut self, system: System, load: Load, length: Duration, stats: Stats) {
        print_row(system, load, &stats);
        match self.results.iter_mut().find(|row| (row.system, row.load) == (system, load)) {
            Some(row) => {
                row.rounds.push(stats);
                row.median = medians(&row.rounds);
            }
            None => self.results.push(Row {
                system,
                load,
                seconds: length.as_secs(),
                median: stats,
                rounds: vec![stats],
            }),
        }
        self.ratios = self.ratios();
    }

    /// Returns the pauses of each kind of failover, with its description.
    pub const fn failovers(&self) -> [(&'static str, &BTreeMap<System, Pauses>); 3] {
        [
            ("killed, idle", &self.failover),
            ("killed, under load", &self.failover_loaded),
            ("silent", &self.failover_silent),
        ]
    }

    pub fn add_pause(&mut self, system: System, load: Load, pause: Duration) {
        println!("{load:15} {:10} {:>6} ms", system.name(), pause.as_millis());
        let by_system = match load.kind {
            Kind::FailoverLoaded => &mut self.failover_loaded,
            Kind::FailoverSilent => &mut self.failover_silent,
            _ => &mut self.failover,
        };
        let pauses = by_system.entry(system).or_default();
        pauses.pauses_ms.push(pause.as_secs_f64() * 1e3);
        pauses.median_ms = median(pauses.pauses_ms.iter().copied()).unwrap_or_default();
    }

    pub fn best(&self, system: System, group: &Group) -> Option<&Row> {
        let rows =
            self.results.iter().filter(|row| row.system == system && (group.contains)(row.load));
        rows.max_by(|a, b| a.median.per_second.total_cmp(&b.median.per_second))
    }

    fn ratios(&self) -> Vec<Ratio> {
        let mut ratios = Vec::new();
        for other in [System::Postgres, System::Etcd] {
            ratios.extend(GROUPS.iter().filter_map(|group| {
                let ours = self.best(System::Stampede, group)?;
                Some(Ratio::new(group.name, other.name(), ours, self.best(other, group)?))
            }));
        }
        let ours = || self.results.iter().filter(|row| row.system == System::Stampede);
        for (kind, against) in OWN_RATIOS {
            ratios.extend(ours().filter(|row| row.load.kind == kind).filter_map(|row| {
                let other =
                    ours().find(|other| other.load == Load { kind: against, ..row.load })?;
                Some(Ratio::new(&row.load.to_string(), &other.load.to_string(), row, other))
            }));
        }
        ratios
    }

    pub fn print(&self) {
        if !self.results.is_empty() {
            print_header("medians");
            self.results.iter().for_each(|row| print_row(row.system, row.load, &row.median));
            println!(
                "CPU time and bytes written are per order, stamping or read, for three servers \
                 together\n"
            );
        }
        for Ratio { name, against, per_second, against_per_second, ratio, .. } in &self.ratios {
            println!(
                "{name:24} {per_second:>7.0}/s, {against:12} {against_per_second:>7.0}/s: ratio \
                 {ratio:.2}"
            );
        }
        for (fault, by_system) in self.failovers() {
            for (system, Pauses { median_ms, pauses_ms }) in by_system {
                let name = system.name();
                let count = pauses_ms.len();
                let max = pauses_ms.iter().copied().fold(0.0, f64::max);
                println!(
                    "failover pause, leader {fault:18} {name:8} median {median_ms:>4.0} ms, \
                     longest of {count} {max:>4.0} ms"
                );
            }
        }
    }
}

fn medians(rounds: &[Stats]) -> Stats {
    let of =
        |statistic: fn(&Stats) -> f64| median(rounds.iter().map(statistic)).unwrap_or_default();
    Stats {
        per_second: of(|round| round.per_second),
        p50_ms: of(|round| round.p50_ms),
        p99_ms: of(|round| round.p99_ms),
        server_cpu_us: of(|round| round.server_cpu_us),
        client_cpu_us: of(|round| round.client_cpu_us),
        bytes_written: of(|round| round.bytes_written),
        retries: of(|round| round.retries),
        commit_delay_us: median(rounds.iter().filter_map(|round| round.commit_delay_us)),
    }
}

pub fn print_header(title: &str) {
    println!("{title:25} per second   p50 ms   p99 ms  server µs  client µs    bytes  retries");
}

fn print_row(system: System, load: Load, stats: &Stats) {
    let Stats {
        per_second,
        p50_ms,
        p99_ms,
        server_cpu_us,
        client_cpu_us,
        bytes_written,
        retries,
        commit_delay_us,
    } = stats;
    let delay = commit_delay_us.map(|us| format!("  commit_delay={us:.0}")).unwrap_or_default();
    println!(
        "{load:14} {:10} {per_second:>10.0} {p50_ms:>8.2} {p99_ms:>8.2} {server_cpu_us:>10.1} \
         {client_cpu_us:>10.1} {bytes_written:>8.0} {retries:>8.0}{delay}",
        system.name()
    );
}
