//! Builder of the short scenarios that the tests run.

use std::fmt;

use stampede_chaos_scenario::Scenario;
use toml::{Table, Value};

/// With the default timeouts, unoptimised nodes on a busy machine hold one election after another.
pub const LONG_ELECTION_TIMEOUTS: &str = r#"
heartbeat = "50ms"
election_timeout_min = "400ms"
election_timeout_max = "800ms"
"#;

const STEADY_TRAFFIC: &str = r#"
[traffic]
like = "plain"
orders = "30/s"
accounts = 100
payment_window = "1s"
think_time_max = "50ms"
notice_delay_max = "50ms"
repeat_delay_max = "200ms"
shares = { through_stream = "40%" }
series = [{ code = "EM1", first_number = 1, capacity = 100000, face_value_idr = 10000, share = "100%" }]
"#;

/// A scenario file, which `to_string` renders. It is not validated: that is the tool's job.
#[must_use]
pub struct ScenarioBuilder(Table);

impl ScenarioBuilder {
    /// Starts a scenario for three nodes.
    pub fn new(name: &str, hypothesis: &str) -> Self {
        Self(Table::new()).with(&format!("name = {name:?}\nhypothesis = {hypothesis:?}"))
    }

    /// Merges in more TOML. Tables are merged key by key, and any other value is replaced.
    pub fn with(mut self, text: &str) -> Self {
        merge(&mut self.0, text.parse().unwrap());
        self
    }

    /// Merges in these tables of a built-in scenario, if it has them.
    pub fn with_tables_of(mut self, name: &str, tables: &[&str]) -> Self {
        let mut built_in: Table = Scenario::load(name).unwrap().1.parse().unwrap();
        built_in.retain(|key, _| tables.contains(&key));
        merge(&mut self.0, built_in);
        self
    }

    pub fn phases(self, warm_up: &str, faults: &str, settle: &str) -> Self {
        self.with(&format!(
            "phases = {{ warm_up = {warm_up:?}, faults = {faults:?}, settle = {settle:?} }}"
        ))
    }

    pub fn long_election_timeouts(self) -> Self {
        self.with(&format!("[cluster.config.raft]{LONG_ELECTION_TIMEOUTS}"))
    }

    /// Snapshots and purges happen during the run, so that a fault can interrupt one.
    pub fn frequent_snapshots(self) -> Self {
        self.with("cluster.config.raft.snapshot_after_entries = 200")
            .with("cluster.config.raft.entries_kept_after_snapshot = 100")
    }

    /// Unoptimised nodes on a busy machine would miss the default deadline, and the retries would
    /// swamp them.
    pub fn long_deadline(self) -> Self {
        self.with("clients.attempt_deadline = '2s'")
    }

    /// The built-in mix of buyers, at this rate.
    pub fn ordinary_traffic(self, orders: &str) -> Self {
        self.with(&format!("traffic.orders = {orders:?}"))
    }

    /// Light traffic in one series, from buyers who only order and pay, without much delay.
    pub fn steady_traffic(self) -> Self {
        self.with(STEADY_TRAFFIC)
    }

    /// Appends a fault, and requires one of its kind to take effect.
    pub fn required_fault(mut self, kind: &str, at: &str, lasts: &str) -> Self {
        let fault: Table =
            format!("kind = {kind:?}\nat = {at:?}\nlasts = {lasts:?}").parse().unwrap();
        let faults = self.0.entry("faults").or_insert(Table::new().into()).as_table_mut().unwrap();
        faults
            .entry("at")
            .or_insert(Value::Array(Vec::new()))
            .as_array_mut()
            .unwrap()
            .push(fault.into());
        self.with(&format!("required.{kind} = 1"))
    }

    /// Appends a fault at each of these times, of which one must take effect.
    pub fn repeated_fault(self, kind: &str, times: &[&str], lasts: &str) -> Self {
        times.iter().fold(self, |scenario, at| scenario.required_fault(kind, at, lasts))
    }
}

impl From<Table> for ScenarioBuilder {
    fn from(scenario: Table) -> Self {
        Self(scenario)
    }
}

impl fmt::Display for ScenarioBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

fn merge(base: &mut Table, additions: Table) {
    for (key, value) in additions {
        match (base.get_mut(&key), value) {
            (Some(Value::Table(inner)), Value::Table(value)) => merge(inner, value),
            (_, value) => drop(base.insert(key, value)),
        }
    }
}
