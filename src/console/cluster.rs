//! Survey of the cluster: asks every member for its summary, and combines the responses.
//!
//! It runs only when a console asks, so a cluster that no one watches does no extra work.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Instant;

use futures_util::future::join_all;
use parking_lot::Mutex;
use stampede_api::wire;
use stampede_base::clock;
use stampede_consensus::proto::SummaryResponse;
use stampede_consensus::{MemberStatus, Peers as _};
use stampede_peers::PeerProbe;
use stampede_proto::admin::{
    BackupStatus, ClusterMember, GetClusterResponse, Member, MemberContact, NodeDetails, NodeRole,
};

use super::rates::{self, Sample};
use super::summary;
use crate::{Diagnostics, Sources, limits};

/// The id and the peer address of a member.
type Target = (u64, String);

/// The result of a survey: the state of the cluster, and the details that the members reported.
pub(super) type Surveyed = (GetClusterResponse, Vec<NodeDetails>);

pub(super) struct Survey {
    sources: Sources,
    diagnostics: Arc<dyn Diagnostics>,
    /// Kept between surveys, so that each peer needs one connection.
    probes: Mutex<BTreeMap<Target, Arc<PeerProbe>>>,
    /// The samples within [`limits::CONSOLE_RATE_WINDOW`], oldest first.
    recent: Mutex<VecDeque<(Instant, Sample)>>,
}

impl Survey {
    pub(super) fn new(sources: Sources, diagnostics: Arc<dyn Diagnostics>) -> Self {
        Self { sources, diagnostics, probes: Mutex::default(), recent: Mutex::default() }
    }

    pub(super) async fn run(self: Arc<Self>) -> Surveyed {
        let status = self.sources.node().status();
        let begun = Instant::now();
        let sampled_at_ms = wire::ms(clock::unix_ms());
        let me = status.node_id;
        let own = summary::node_summary(
            self.sources.node(),
            &self.sources.calls,
            Some(&*self.diagnostics),
        );
        let mut sample = Sample::from([(me, (begun, own))]);
        let listed = |member: &MemberStatus| ClusterMember {
            node_id: member.node_id,
            client_address: member.client_address.clone(),
            voter: member.voter,
            ..ClusterMember::default()
        };
        let mut members: BTreeMap<_, _> =
            status.members.iter().map(|member| (member.node_id, listed(member))).collect();
        // Always list this node, although the membership is empty before `init`.
        members.entry(me).or_default().node_id = me;
        let ask = |((node_id, _), probe): (Target, Arc<PeerProbe>)| async move {
            let response = probe.summary(limits::CONSOLE_PEER_TIMEOUT).await;
            (node_id, response, Instant::now())
        };
        let probes = self.probes_of(status.members.iter().filter(|member| member.node_id != me));
        for (node_id, response, at) in join_all(probes.into_iter().map(ask)).await {
            let member = members.entry(node_id).or_default();
            match response {
                Ok(summary) => drop(sample.insert(node_id, (at, summary))),
                Err(fault) => {
                    member.set_contact(MemberContact::Unreachable);
                    member.problem = format!("{fault}; {}", fault.cause.next_step());
                }
            }
        }
        let details =
            sample.values_mut().filter_map(|(_, summary)| summary.details.take()).collect();
        let (since, before) = self.remember(begun, &sample).unwrap_or((begun, Sample::new()));
        let cluster = GetClusterResponse {
            cluster_name: self.sources.identity.data().identity().cluster_name,
            node_id: me,
            sampled_at_ms,
            window_ms: i64::try_from(begun.duration_since(since).as_millis()).unwrap_or(i64::MAX),
            ..combine(members.into_values().collect(), &before, &sample)
        };
        (cluster, details)
    }

    /// Returns a probe for each of these members, and closes the probes of former members.
    fn probes_of<'a>(
        &self,
        members: impl Iterator<Item = &'a MemberStatus>,
    ) -> BTreeMap<Target, Arc<PeerProbe>> {
        let peers = &self.sources.peers;
        let mut probes = self.probes.lock();
        let probe = |member: &MemberStatus| {
            let target = (
                member.node_id,
                peers.moved_to(member.node_id).unwrap_or_else(|| member.peer_address.clone()),
            );
            let probe = probes
                .get(&target)
                .cloned()
                .unwrap_or_else(|| Arc::new(peers.probe(target.0, &target.1)));
            (target, probe)
        };
        *probes = members.map(probe).collect();
        probes.clone()
    }

    /// Stores `sample`. Returns the oldest of the earlier samples within `CONSOLE_RATE_WINDOW`.
    fn remember(&self, at: Instant, sample: &Sample) -> Option<(Instant, Sample)> {
        let mut recent = self.recent.lock();
        recent.retain(|(taken, _)| at.duration_since(*taken) <= limits::CONSOLE_RATE_WINDOW);
        let oldest = recent.front().cloned();
        recent.push_back((at, sample.clone()));
        oldest
    }
}

fn combine(mut members: Vec<ClusterMember>, before: &Sample, now: &Sample) -> GetClusterResponse {
    let reports = || now.values().filter_map(|(_, summary)| summary.report.as_ref());
    // A deposed leader may still believe that it leads, so trust the report with the highest term.
    let leader_id = reports()
        .filter(|it| it.leader_id != 0)
        .max_by_key(|it| it.term)
        .map_or(0, |it| it.leader_id);
    let leads = |summary: &&SummaryResponse| {
        summary.report.as_ref().is_some_and(|it| it.role() == NodeRole::Leader)
    };
    let replicas = now
        .get(&leader_id)
        .map(|(_, summary)| summary)
        .filter(leads)
        .map_or(&[][..], |it| &it.members);
    for member in &mut members {
        member.lag_entries =
            replicas.iter().find(|it| it.node_id == member.node_id).and_then(Member::known_lag);
        if let Some((_, summary)) = now.get(&member.node_id) {
            member.set_contact(MemberContact::Responded);
            member.report.clone_from(&summary.report);
            member.p99_ms = rates::p99_ms(before, now, [member.node_id]);
        }
    }
    let newest = |backup: &BackupStatus| (backup.taken_at_ms, backup.interval_ms);
    GetClusterResponse {
        leader_id,
        members,
        orders_per_second: rates::orders_per_second(before, now),
        p99_ms: rates::p99_ms(before, now, now.keys().copied()),
        backup: Some(
            reports().filter_map(|report| report.backup).max_by_key(newest).unwrap_or_default(),
        ),
        ..GetClusterResponse::default()
    }
}
