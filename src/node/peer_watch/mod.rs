//! Peer watch: probes every member. It reports why a member cannot be used, whether the
//! measured delays are too long for the Raft timeouts, and whether the gateways' secrets differ.
//!
//! The findings go to the log, `status` and the metrics. Nothing acts on them.

mod fingerprints;
mod timing;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use parking_lot::Mutex;
use stampede_consensus::proto::SecretFingerprints;
use stampede_consensus::{NodeStatus, Peers as _};
use stampede_peers::limits::PEERS_POLL_INTERVAL;
use stampede_peers::{Cause, Fault, GrpcPeers, PeerProbe};
use stampede_proto::admin::Problem;
use stampede_storage::log::LogLatencies;
use tokio::time::sleep;

pub(crate) use self::fingerprints::Fingerprinter;
use stampede_config::Timing;
use stampede_health::diagnosis::TIMING;
use stampede_health::gateways::{self, Difference};

use self::timing::{Delays, SyncTimes, Window};
use crate::limits::PEER_PROBE_FAILURES_MIN;

/// Results of the latest round of probes.
#[derive(Debug, Clone, Default)]
pub struct Findings {
    /// Median round trip to each peer that responds.
    pub round_trips: BTreeMap<u64, Duration>,
    /// Round trip and sync time as a share of what the Raft timing allows. Above 1, the timing is
    /// too short.
    pub timing_usage: f64,
    pub problems: Vec<Problem>,
    pub(crate) secret_differences: Vec<Difference>,
}

pub type SharedFindings = Arc<Mutex<Findings>>;

struct Peer {
    probe: PeerProbe,
    round_trips: Window,
    /// Probes in a row that found a fault.
    failures: u32,
    /// The fault that was logged and has not ended.
    fault: Option<Fault>,
    /// From the latest response. They outlast a single failed probe.
    gateway_secrets: Vec<SecretFingerprints>,
}

pub(crate) struct PeerWatch {
    links: GrpcPeers,
    timing: Timing,
    log_times: Arc<LogLatencies>,
    /// By node id and peer address.
    peers: BTreeMap<(u64, String), Peer>,
    sync_times: SyncTimes,
    syncs: Window,
    is_misfit: bool,
    fingerprinter: Fingerprinter,
    logged_differences: Vec<Difference>,
}

impl PeerWatch {
    #[must_use]
    pub(crate) fn new(
        links: GrpcPeers,
        timing: Timing,
        log_times: Arc<LogLatencies>,
        fingerprinter: Fingerprinter,
    ) -> Self {
        let (peers, sync_times, syncs) = Default::default();
        Self {
            links,
            timing,
            log_times,
            peers,
            sync_times,
            syncs,
            is_misfit: false,
            fingerprinter,
            logged_differences: Vec::new(),
        }
    }

    /// Never completes.
    pub(crate) async fn run(mut self, status: impl Fn() -> NodeStatus, findings: SharedFindings) {
        loop {
            let found = self.round(&status()).await;
            *findings.lock() = found;
            sleep(PEERS_POLL_INTERVAL).await;
        }
    }

    async fn round(&mut self, status: &NodeStatus) -> Findings {
        let me = status.node_id;
        let mut known = std::mem::take(&mut self.peers);
        // Probe no member before `init`. A restored node already lists members then, but they
        // belong to no cluster yet.
        for member in
            status.members.iter().filter(|member| status.initialized && member.node_id != me)
        {
            let key = (
                member.node_id,
                self.links.moved_to(member.node_id).unwrap_or_else(|| member.peer_address.clone()),
            );
            let peer = known.remove(&key).unwrap_or_else(|| Peer {
                probe: self.links.probe(key.0, &key.1),
                round_trips: Window::default(),
                failures: 0,
                fault: None,
                gateway_secrets: Vec::new(),
            });
            self.peers.insert(key, peer);
        }
        let problems =
            join_all(self.peers.iter_mut().map(|((id, _), peer)| peer.examine(me, *id))).await;
        let round_trips = self
            .peers
            .iter()
            .filter_map(|((id, _), peer)| Some((*id, peer.round_trips.median()?)))
            .collect();
        let mut findings = Findings {
            round_trips,
            timing_usage: 0.0,
            problems: problems.into_iter().flatten().collect(),
            secret_differences: self.compare_secrets(me),
        };
        self.check_timing(me, &mut findings);
        findings.problems.extend(gateways::problem(&findings.secret_differences));
        findings
    }

    fn compare_secrets(&mut self, me: u64) -> Vec<Difference> {
        let of_peers = self.peers.iter().map(|((id, _), peer)| (*id, peer.gateway_secrets.clone()));
        let reports = of_peers.chain([(me, self.fingerprinter.current())]).collect();
        let differences = fingerprints::compare(&reports);

        let logged = std::mem::replace(&mut self.logged_differences, differences.clone());
        differences.iter().filter(|found| !logged.contains(found)).for_each(Difference::log);
        differences
    }

    fn check_timing(&mut self, me: u64, findings: &mut Findings) {
        self.syncs
            .advance(Instant::now(), self.sync_times.mean_since_last(&self.log_times.sync_us));
        let Some((&peer, &round_trip)) =
            findings.round_trips.iter().max_by_key(|(_, round_trip)| **round_trip)
        else {
            return;
        };
        let delays = Delays { peer, round_trip, sync: self.syncs.median().unwrap_or_default() };
        findings.timing_usage = delays.usage(&self.timing);
        let misfit = delays.misfit(me, &self.timing);
        match (&misfit, std::mem::replace(&mut self.is_misfit, misfit.is_some())) {
            (Some((description, next)), false) => {
                tracing::warn!(event = "timing_too_short", peer, next, "{description}")
            }
            (None, true) => tracing::info!(
                event = "timing_fits",
                "round trips and syncs fit the Raft timing again"
            ),
            _ => {}
        }
        let problem = |(description, next_step)| Problem {
            cause: TIMING.to_owned(),
            peer_id: peer,
            description,
            next_step,
        };
        findings.problems.extend(misfit.map(problem));
    }
}

impl Peer {
    async fn examine(&mut self, me: u64, peer: u64) -> Option<Problem> {
        let probed = self.probe.run().await;
        self.round_trips.advance(Instant::now(), probed.round_trip);
        let address = &self.probe.address;
        let Some(fault) = probed.fault else {
            self.failures = 0;
            self.gateway_secrets = probed.gateway_secrets;
            if self.fault.take().is_some() {
                tracing::info!(
                    event = "peer_problem_ended",
                    peer,
                    address,
                    "the problem with this peer has ended"
                );
            }
            return None;
        };
        self.failures = self.failures.saturating_add(1);
        if self.failures < PEER_PROBE_FAILURES_MIN {
            return None;
        }
        self.gateway_secrets.clear();
        let cause = fault.cause.name();
        let next = fault.cause.next_step();
        let description = match fault.cause {
            Cause::SerialKey => {
                format!("node {me} disagrees with node {peer} at {address}: {fault}")
            }
            _ => format!("node {me} cannot reach node {peer} at {address}: {fault}"),
        };
        if self.fault.as_ref().is_none_or(|logged| logged.cause != fault.cause) {
            tracing::warn!(event = "peer_problem", peer, address, cause, next, "{description}");
        }
        self.fault = Some(fault);
        Some(Problem {
            cause: cause.to_owned(),
            peer_id: peer,
            description,
            next_step: next.to_owned(),
        })
    }
}
