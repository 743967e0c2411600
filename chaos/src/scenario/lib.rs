//! Scenarios: the cluster, traffic, faults and bounds of a drill. The doc comments of the keys
//! become `docs/reference/scenario-keys.md`: after a change, run `make generate`.
//!
//! A scenario is one TOML file. Every value carries its unit ([`units`]), an unknown key is an
//! error, and `check` names the key of any value that is out of range. All random choices come from
//! the run's seed: `faults::plan` plans the faults, and `traffic::plan` each
//! buyer. The scenario itself decides nothing at run time.

#![warn(clippy::print_stdout, clippy::print_stderr)]

mod actions;
mod alerts;
pub mod arrivals;
mod check;
mod crash_point;
mod curve;
mod derived;
mod disaster;
mod documents;
mod errors;
mod failure;
mod faults;
mod former;
mod guards;
mod kinds;
mod lasts;
pub mod limits;
mod names;
mod network;
pub mod optional;
mod parameters;
mod refunds;
mod traffic;
mod units;
mod when;

use std::collections::BTreeSet;
use std::mem::take;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use serde::{Deserialize, Serialize};
use stampede_chaos_history::{Bounds, RequiredFault};

pub use actions::{Action, ActionKind, Mechanism};
pub use alerts::Alerts;
pub use arrivals::Arrivals;
pub use check::check as validate;
pub use crash_point::CrashPoint;
pub use curve::Curve;
pub use disaster::{Disaster, DisasterKind};
pub use documents::{Documents, UseCase};
pub use errors::invisible_cause;
pub use failure::FailureOf2024;
pub use faults::{FaultAt, Faults, RandomFaults, Required};
pub use guards::{Guards, MoneyAtRisk, RealTraffic};
pub use kinds::{Fault, FaultKind, FaultTarget};
pub use lasts::Lasts;
pub use network::{BackEnd, Network, Packets};
pub use parameters::{Limit, Parameters};
pub use refunds::{Mishap, RefundTimes, Refunds};
pub use traffic::balancer::{Balancer, BalancerProgram, Purchases};
pub use traffic::calls::Calls;
pub use traffic::merge;
pub use traffic::portals::{Flood, Portals, Webhooks};
pub use traffic::surge::{Surge, SurgeBuyers};
pub use traffic::{Bulk, Clients, Policy, Preset, Series, Shares, Traffic};
pub use units::{Multiple, Rate, Share, Size, Span};
pub use when::{FaultWhen, FaultsWhen, Measure, State, Threshold};

/// The name in the tool's client certificates.
pub const CALLER_NAME: &str = "drill";

/// The name and text of each built-in scenario.
pub const BUILT_IN: [(&str, &str); 59] = [
    ("bit-flips", include_str!("../../scenarios/bit-flips.toml")),
    ("bridge", include_str!("../../scenarios/bridge.toml")),
    ("casn2024-full", include_str!("../../scenarios/casn2024-full.toml")),
    ("casn2024-leader-kill", include_str!("../../scenarios/casn2024-leader-kill.toml")),
    ("certificate-rotation", include_str!("../../scenarios/certificate-rotation.toml")),
    ("clean", include_str!("../../scenarios/clean.toml")),
    ("clock-jump", include_str!("../../scenarios/clock-jump.toml")),
    ("crash-points", include_str!("../../scenarios/crash-points.toml")),
    ("disk-failure", include_str!("../../scenarios/disk-failure.toml")),
    ("disk-floor", include_str!("../../scenarios/disk-floor.toml")),
    ("disk-full", include_str!("../../scenarios/disk-full.toml")),
    ("five-nodes", include_str!("../../scenarios/five-nodes.toml")),
    ("flapping-node", include_str!("../../scenarios/flapping-node.toml")),
    ("front-door", include_str!("../../scenarios/front-door.toml")),
    ("grey-failures", include_str!("../../scenarios/grey-failures.toml")),
    ("install-interrupted", include_str!("../../scenarios/install-interrupted.toml")),
    ("isolate-leader", include_str!("../../scenarios/isolate-leader.toml")),
    ("isolate-leader-one-way", include_str!("../../scenarios/isolate-leader-one-way.toml")),
    ("isolate-leader-switch", include_str!("../../scenarios/isolate-leader-switch.toml")),
    ("kill-handover", include_str!("../../scenarios/kill-handover.toml")),
    ("leader-kill", include_str!("../../scenarios/leader-kill.toml")),
    ("limit-cpu", include_str!("../../scenarios/limit-cpu.toml")),
    ("limit-descriptors", include_str!("../../scenarios/limit-descriptors.toml")),
    ("limit-memory", include_str!("../../scenarios/limit-memory.toml")),
    ("lose-majority", include_str!("../../scenarios/lose-majority.toml")),
    ("lossy-links", include_str!("../../scenarios/lossy-links.toml")),
    ("lost-disk", include_str!("../../scenarios/lost-disk.toml")),
    ("lost-notices", include_str!("../../scenarios/lost-notices.toml")),
    ("lost-tail", include_str!("../../scenarios/lost-tail.toml")),
    ("maintenance", include_str!("../../scenarios/maintenance.toml")),
    ("majorities-ring", include_str!("../../scenarios/majorities-ring.toml")),
    ("noisy-portal", include_str!("../../scenarios/noisy-portal.toml")),
    ("old-data", include_str!("../../scenarios/old-data.toml")),
    ("old-disk", include_str!("../../scenarios/old-disk.toml")),
    ("operator-mistakes", include_str!("../../scenarios/operator-mistakes.toml")),
    ("overload-3x", include_str!("../../scenarios/overload-3x.toml")),
    ("paid-and-paused", include_str!("../../scenarios/paid-and-paused.toml")),
    ("pause-leader", include_str!("../../scenarios/pause-leader.toml")),
    ("payments-storm", include_str!("../../scenarios/payments-storm.toml")),
    ("portal-webhooks", include_str!("../../scenarios/portal-webhooks.toml")),
    ("power-cut", include_str!("../../scenarios/power-cut.toml")),
    ("refund-restore", include_str!("../../scenarios/refund-restore.toml")),
    ("refund-rush", include_str!("../../scenarios/refund-rush.toml")),
    ("replace-interrupted", include_str!("../../scenarios/replace-interrupted.toml")),
    ("restart-all", include_str!("../../scenarios/restart-all.toml")),
    ("restore-beside-old", include_str!("../../scenarios/restore-beside-old.toml")),
    ("restore-from-backup", include_str!("../../scenarios/restore-from-backup.toml")),
    ("restore-twice", include_str!("../../scenarios/restore-twice.toml")),
    ("revert-all-disks", include_str!("../../scenarios/revert-all-disks.toml")),
    ("rolling-restart", include_str!("../../scenarios/rolling-restart.toml")),
    ("rolling-upgrade", include_str!("../../scenarios/rolling-upgrade.toml")),
    ("slow-client-deadlines", include_str!("../../scenarios/slow-client-deadlines.toml")),
    ("slow-link", include_str!("../../scenarios/slow-link.toml")),
    ("smoke", include_str!("../../scenarios/smoke.toml")),
    ("snapshot-churn", include_str!("../../scenarios/snapshot-churn.toml")),
    ("stall-disk-leader", include_str!("../../scenarios/stall-disk-leader.toml")),
    ("stamp-documents", include_str!("../../scenarios/stamp-documents.toml")),
    ("swarm", include_str!("../../scenarios/swarm.toml")),
    ("weekly", include_str!("../../scenarios/weekly.toml")),
];

#[derive(Debug, Clone, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// The scenario's name. It consists of `a-z`, `0-9` and `-`, because it becomes part of the run
    /// folder's name.
    pub name: String,
    /// What the run is expected to show.
    pub hypothesis: String,
    /// If `true`, `stampede-chaos suite` runs no other scenario at the same time.
    #[serde(default)]
    pub alone: bool,
    /// The failures of 2024 that the faults must put to the test. The tool adds those that the
    /// traffic provokes.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub provokes: BTreeSet<FailureOf2024>,
    #[serde(default)]
    pub cluster: Cluster,
    #[serde(default)]
    pub phases: Phases,
    #[serde(default, deserialize_with = "traffic::with_preset")]
    pub traffic: Traffic,
    /// See "A recorded curve" in the manual.
    pub curve: Option<Curve>,
    #[serde(default)]
    pub clients: Clients,
    #[serde(default)]
    pub network: Network,
    #[serde(default)]
    pub faults: Faults,
    pub disaster: Option<Disaster>,
    pub refunds: Option<Refunds>,
    pub documents: Option<Documents>,
    pub portals: Option<Portals>,
    pub surge: Option<Surge>,
    pub balancer: Option<Balancer>,
    #[serde(default)]
    pub calls: Calls,
    #[serde(default)]
    pub required: Required,
    #[serde(default)]
    pub bounds: TimeBounds,
    #[serde(default)]
    pub guards: Guards,
    #[serde(default, skip_serializing_if = "Alerts::is_empty")]
    pub alerts: Alerts,
}

#[derive(Debug, Clone, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Cluster {
    /// The number of nodes, from 1 to 7.
    pub nodes: u16,
    /// Share of one core that each node may use.
    pub cpu: Option<Share>,
    /// If `true`, every port requires TLS, and the nodes enforce roles.
    pub tls: bool,
    /// Settings that the tool merges into each node's configuration.
    pub config: toml::Table,
}

impl Default for Cluster {
    fn default() -> Self {
        Self { nodes: 3, cpu: None, tls: false, config: toml::Table::new() }
    }
}

impl Cluster {
    /// The value of a key in `config`.
    pub(crate) fn setting(&self, section: &str, key: &str) -> Option<&toml::Value> {
        self.config.get(section)?.get(key)
    }

    pub fn distrusts_restarts(&self) -> bool {
        self.setting("repair", "distrust_restarts") == Some(&toml::Value::Boolean(true))
    }

    pub fn has_serial_leases(&self) -> bool {
        self.setting("backup", "serial_leases") == Some(&toml::Value::Boolean(true))
    }

    /// The start of every account id. With roles, a portal orders only under its own name.
    #[inline]
    pub fn account_prefix(&self) -> String {
        if self.tls { format!("{CALLER_NAME}.account-") } else { "account-".to_owned() }
    }
}

/// The phases of a run. Traffic runs through all three.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Phases {
    /// The time before the first fault. The latency in this phase is the baseline.
    pub warm_up: Span,
    /// The length of the fault phase. With a bulk load, the phase ends earlier if the load
    /// finishes. With a recorded curve, the default is what the other phases leave of its length.
    pub faults: Span,
    /// The time for which buyers keep arriving after the heal.
    pub settle: Span,
}

impl Default for Phases {
    fn default() -> Self {
        Self {
            warm_up: Span::from_millis(2_000),
            // Validation refuses this, unless a curve supplies the length.
            faults: Span::default(),
            settle: Span::from_millis(6_000),
        }
    }
}

/// Bounds for V12, V14, V15, V22 and V23; see `docs/drills/invariants.md`.
#[derive(Debug, Clone, Copy, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct TimeBounds {
    /// Once a majority is healthy, a write must succeed within this time (V14).
    pub first_success: Span,
    /// The highest p99 latency of writes during each fault, and over all of the traffic. It
    /// includes retries (V14).
    pub p99: Option<Span>,
    /// Once a majority is healthy, the p99 latency must be normal within this time (V14).
    pub p99_back: Span,
    /// A p99 of up to this multiple of the warm-up's p99 is normal.
    pub p99_factor: f64,
    /// A p99 of up to this value is always normal.
    pub p99_floor: Span,
    /// Within this time after the heal, every unknown outcome must be resolved (V12), and each node
    /// must accept an order. If a request's sender gave up, the time counts from when the tool
    /// looks the request up.
    pub known: Span,
    /// This long after the last fault or hold, the service must be back at its earlier level (V15).
    pub whole_again: Span,
    /// The fraction of its peak rate of issued orders that the cluster must keep in a surge, such
    /// as `0.8` (V22).
    pub goodput_share: Option<f64>,
    /// The share by which a node's memory, descriptors and disk use may grow between the middle
    /// third and the final third of the fault phase (V23).
    pub growth: Option<Share>,
    /// The most resident memory that a node may use (V23).
    pub memory: Option<Size>,
    /// Maximum number of calls that fail after the warm-up, even if their retries succeed. This
    /// bound also applies with `--fail-on safety`.
    pub failed_calls: Option<u64>,
}

impl TimeBounds {
    /// Whether the nodes' resource use must be sampled.
    #[must_use]
    pub fn need_footprints(&self) -> bool {
        self.growth.is_some() || self.memory.is_some()
    }
}

impl Default for TimeBounds {
    fn default() -> Self {
        Self {
            first_success: Span::from_millis(5_000),
            p99: None,
            p99_back: Span::from_millis(10_000),
            p99_factor: 3.0,
            p99_floor: Span::from_millis(250),
            known: Span::from_millis(30_000),
            whole_again: Span::from_millis(3_000),
            goodput_share: None,
            growth: None,
            memory: None,
            failed_calls: None,
        }
    }
}

/// The time for which an unpaid order with this payment window stays reserved.
#[must_use]
pub fn with_grace(window: Duration) -> Duration {
    let window_ms = i64::try_from(window.as_millis()).unwrap_or(i64::MAX);
    window + Duration::from_millis(stampede_chaos_model::grace_ms(window_ms).unsigned_abs())
}

impl Scenario {
    /// Loads a file or a built-in scenario, and returns it with its text.
    ///
    /// # Errors
    /// The file cannot be read, or has an unknown key, a value without its unit or a value out of
    /// range.
    pub fn load(path_or_name: &str) -> anyhow::Result<(Self, String)> {
        let (scenario, text) = Self::load_unchecked(path_or_name)?;
        validate(&scenario).with_context(|| format!("scenario {path_or_name}"))?;
        Ok((scenario, text))
    }

    /// Like [`Self::load`], but leaves it to the caller to [`validate`] the values.
    ///
    /// # Errors
    /// The file cannot be read, or has an unknown key or a value without its unit.
    pub fn load_unchecked(path_or_name: &str) -> anyhow::Result<(Self, String)> {
        let path = Path::new(path_or_name);
        let text = match BUILT_IN.iter().find(|(name, _)| *name == path_or_name) {
            _ if path.is_file() => {
                let text = stampede_chaos_util::text_file::read(path)?;
                curve::embed(text, path).with_context(|| format!("scenario {path_or_name}"))?
            }
            Some((_, text)) => (*text).to_owned(),
            None => bail!(
                "{path_or_name} is neither a file nor a built-in scenario; the built-in scenarios \
                 are {}",
                BUILT_IN.map(|(name, _)| name).join(", ")
            ),
        };
        let scenario = Self::read(&text).with_context(|| format!("scenario {path_or_name}"))?;
        Ok((scenario, text))
    }

    /// # Errors
    /// As [`Self::load`].
    pub fn parse(text: &str) -> anyhow::Result<Self> {
        let scenario = Self::read(text)?;
        validate(&scenario)?;
        Ok(scenario)
    }

    /// Parses the file of a run by release 0.6.0 or earlier, with the meaning that it had then.
    ///
    /// # Errors
    /// As [`Self::load`].
    pub fn parse_former(text: &str) -> anyhow::Result<Self> {
        Self::parse(&former::upgrade(text.parse()?)?.to_string())
    }

    fn read(text: &str) -> anyhow::Result<Self> {
        let explain = |error| anyhow!(errors::explain(text, error));
        let file: toml::Table = toml::from_str(text).map_err(explain)?;
        former::refuse_former_keys(&file)?;

        // The text is first read as it is, so that an error has its line number.
        let given: Self = toml::from_str(text).map_err(explain)?;

        let mut whole = derived::all(&given);
        merge(&mut whole, &curve::defaults(&given)?);
        merge(&mut whole, &file);

        let mut scenario: Self = whole.try_into()?;
        scenario.apply_curve_factors()?;
        Ok(scenario)
    }

    /// Sets `cluster.tls` in a scenario's text, and returns the result as [`Self::load`] does.
    ///
    /// # Errors
    /// The scenario is invalid, or cannot run with TLS.
    pub fn with_tls(text: &str) -> anyhow::Result<(Self, String)> {
        let mut file: toml::Table = toml::from_str(text)?;
        merge(&mut file, &toml::toml! { cluster.tls = true });
        let text = toml::to_string(&file)?;
        Ok((Self::parse(&text).context("--tls")?, text))
    }

    /// Whether the tool must carry the traffic between the nodes.
    #[must_use]
    pub fn needs_network(&self) -> bool {
        self.faults.need_network() || self.back_end() != BackEnd::Proxies
    }

    /// Whether each node needs its own control group.
    #[must_use]
    pub fn needs_groups(&self) -> bool {
        self.cluster.cpu.is_some() || self.faults.need_groups()
    }

    #[must_use]
    pub fn purchases(&self) -> Option<Purchases> {
        self.balancer?.purchases
    }

    #[must_use]
    pub fn balancer_program(&self) -> Option<BalancerProgram> {
        self.balancer?.program
    }

    /// How long buyers arrive.
    #[must_use]
    pub fn traffic_length(&self) -> Duration {
        self.phases.warm_up.get() + self.phases.faults.get() + self.phases.settle.get()
    }

    /// The rate up to which the run measures the capacity, because a higher capacity would raise no
    /// rate. `None` if all rates are fixed, so that the run measures nothing.
    #[must_use]
    pub fn probe_rate_max(&self) -> Option<Rate> {
        let for_traffic = self.traffic.times_capacity.capacity_for(self.traffic.orders);
        let for_surge = self.surge.and_then(|it| it.times_capacity.capacity_for(it.orders));
        for_traffic.max(for_surge)
    }

    /// Fixes the rates for a measured capacity of `per_s` orders a second.
    #[must_use]
    pub fn where_served(&self, per_s: u32) -> Self {
        let mut sized = self.clone();
        let traffic = &mut sized.traffic;
        traffic.orders = take(&mut traffic.times_capacity).of(per_s, traffic.orders);
        if let Some(surge) = &mut sized.surge {
            surge.orders = take(&mut surge.times_capacity).of(per_s, surge.orders);
        }
        sized
    }

    /// The total number of buyers.
    #[must_use]
    pub fn buyers(&self) -> u32 {
        arrivals::round_down((self.traffic_length().as_secs_f64() * self.mean_per_s()).round())
    }

    /// The longest time that a buyer and its payment notifications take, not counting waits for
    /// responses.
    #[must_use]
    pub fn stay_max(&self) -> Duration {
        let traffic = &self.traffic;
        let is_ever_late = traffic.shares.pay_late > Share::default();
        let late = if is_ever_late {
            with_grace(traffic.payment_window.get()) + limits::LATE_PAYMENT_MAX
        } else {
            Duration::ZERO
        };
        traffic.think_time_max.get()
            + late
            + traffic.notice_delay_max.get()
            + traffic.repeat_delay_max.get().max(traffic.void_delay_max.get())
    }

    #[must_use]
    pub fn checker_bounds(&self) -> Bounds {
        let bounds = &self.bounds;
        Bounds {
            first_success_ms: bounds.first_success.ms(),
            p99_recovery_ms: bounds.p99_back.ms(),
            p99_factor: bounds.p99_factor,
            p99_floor_ms: bounds.p99_floor.ms(),
            p99_must_stay: true,
            p99_ms: bounds.p99.map(Span::ms),
            known_within_ms: bounds.known.ms(),
            whole_again_ms: Some(bounds.whole_again.ms()),
            goodput_share: bounds.goodput_share,
            memory_bytes: bounds.memory.map(Size::bytes),
            growth_share: bounds
                .growth
                .map(|share| f64::from(share.ppm()) / f64::from(Share::WHOLE)),
        }
    }

    /// The failures of 2024 whose conditions the run must reproduce. If it does not reproduce a
    /// failure's conditions, the run is inconclusive about that failure.
    #[must_use]
    pub fn provoked(&self) -> BTreeSet<FailureOf2024> {
        let shares = &self.traffic.shares;
        let mut provoked = self.provokes.clone();
        provoked.insert(FailureOf2024::PaidButNoQuota);
        // Count on no buyers if there is a bulk load, which may end the run before most arrive.
        let buyers = if self.traffic.bulk.is_some() { 0 } else { self.buyers() };
        let double_payments =
            u64::from(buyers) * u64::from(shares.double_payment.ppm()) / u64::from(Share::WHOLE);
        if double_payments >= limits::DOUBLE_PAYMENTS_EXPECTED_MIN {
            provoked.insert(FailureOf2024::PaidTwice);
        }
        // The clerk lists the refunds due throughout the run.
        if shares.settle_refund > Share::default() {
            provoked.insert(FailureOf2024::Unknown);
        }
        provoked
    }

    /// The required count of each fault kind. The plan adds the requirements of conditions.
    #[must_use]
    pub fn required_faults(&self) -> Vec<RequiredFault> {
        let required = |kind: &str, at_least, role: &str| RequiredFault {
            kind: kind.into(),
            at_least,
            role: role.into(),
            ..RequiredFault::default()
        };
        let counts = self.required_counts().into_iter();
        let faults = counts.map(|(kind, count)| required(kind.name(), count, kind.role()));
        let installs = self.required.snapshot_installs;
        let disaster = self.disaster.as_ref().map(|disaster| required(disaster.kind.name(), 1, ""));
        faults
            .chain(disaster)
            .chain((installs > 0).then(|| required(Required::SNAPSHOT_INSTALLS, installs, "")))
            .collect()
    }
}

#[cfg(test)]
mod manual;
#[cfg(test)]
mod tests;
