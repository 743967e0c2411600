//! The work that a node keeps timing for its [`Fitness`], and the exchange of the results.
//!
//! Every member calls every other. Only the calls between followers can tell a slow leader from a
//! slow cluster. Reports travel in requests and in responses, so they still reach a node that can
//! only open connections. The layer that serves clients times [`Step::Ledger`].

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::type_config::TypeConfigExt;
use parking_lot::MutexGuard;
use stampede_domain::FeatureLevel;
use stampede_storage::{LedgerStore as _, LogStore as _};

use super::Health;
use super::cut_off::CutOffTimer;
use super::fitness::{Fitness, FitnessStatus, Step};
use crate::admission::{PriorityClass, Throttle};
use crate::limits;
use crate::peer_link::{PeerLink as _, Peers};
use crate::proto::{DigestRequest, FitnessReport};
use crate::types::{ConfigOf, NodeTypes};

impl<T: NodeTypes> Health<T> {
    /// Locks this node's fitness measure. Call no other method of the node while the lock is held.
    pub fn fitness(&self) -> MutexGuard<'_, Fitness> {
        let mut fitness = self.fitness.lock();
        fitness.measured.observe(self.peers());
        fitness
    }

    /// Times the disk and the writes, assesses this node, and paces its proposals.
    pub(crate) async fn assess_fitness(self: Arc<Self>) {
        let mut awaited = [None; 2];
        let mut synced = 0;
        let mut completed = 0;
        let mut logged = Logged::default();
        let mut cut_off = CutOffTimer::started_at(Duration::ZERO, self.replica.time.local_ms());
        while self.replica.is_running() {
            self.time_disk(&mut awaited);
            self.time_log(&mut synced);
            let leads = self.replica.cluster.my_term().is_some();
            self.time_writes(leads, &mut completed);
            self.measure_traffic();
            self.time_leader_contact(&mut cut_off);

            let voters = self.replica.cluster.membership().voter_ids().collect();
            self.measure_backlog();
            self.fitness().assess(voters, leads);

            let status = self.fitness().status();
            self.replica.proposer.pace(status.throttle);
            logged.follow(&status);

            ConfigOf::<T>::sleep(limits::FITNESS_INTERVAL).await;
        }
    }

    fn time_leader_contact(&self, cut_off: &mut CutOffTimer) {
        let uptime = self.replica.uptime();
        let unix_ms = self.replica.time.local_ms();
        if self.hears_leader() {
            *cut_off = CutOffTimer::started_at(uptime, unix_ms);
        } else {
            self.fitness().measured.record_no_leader();
        }
        self.is_cut_off.store(cut_off.has_run_out(uptime, unix_ms), Ordering::Release);
    }

    fn measure_traffic(&self) {
        let classes = [PriorityClass::NewOrder, PriorityClass::Batch];
        let shed = classes.iter().map(|class| self.replica.metrics.shed.of(*class).get()).sum();
        self.fitness()
            .measured
            .record_traffic(self.replica.proposer.own_commands_answered.get(), shed);
    }

    fn measure_backlog(&self) {
        let applied_end = self.replica.ledger.meta().applied.map_or(0, |applied| applied.index + 1);
        let committed_end = self.replica.log.committed_and_last().0.map_or(0, |id| id.index + 1);
        let bytes = self.replica.log.with_sizes(|sizes| sizes.bytes(applied_end..committed_end));
        self.fitness().measured.backlog_bytes = bytes;
    }

    /// Times how long it takes until each store with pending writes has completed one. `awaited`
    /// has the progress of the log and of the ledger at the start of that wait.
    fn time_disk(&self, awaited: &mut [Option<u64>; 2]) {
        let applied = self.replica.ledger.meta().applied.map_or(0, |applied| applied.index);
        let committed = self.replica.log.committed_and_last().0.map_or(0, |id| id.index);
        let progress = [self.replica.log.appends_synced(), (applied, committed)];
        let pending = progress.map(|(done, due)| (done < due).then_some(done));

        if pending.iter().zip(&*awaited).any(|(now, before)| now.is_some() && now == before) {
            return;
        }

        self.fitness().finish(Step::Disk);
        if pending.iter().any(Option::is_some) {
            self.fitness().begin(Step::Disk);
        }
        *awaited = pending;
    }

    /// Like [`Self::time_disk`], for the log alone. A vote does not wait for the ledger.
    fn time_log(&self, synced_before: &mut u64) {
        let (synced, queued) = self.replica.log.appends_synced();
        let has_completed = std::mem::replace(synced_before, synced) != synced;
        let sync = self.replica.log.store().sync_time();
        self.fitness().measured.record_log(sync, has_completed, synced < queued);
    }

    /// Keeps timing a slow log while it is idle. Not without a leader, because a vote would have to
    /// wait for this sync.
    pub(crate) async fn time_slow_syncs(self: Arc<Self>) {
        while self.replica.is_running() {
            let before = self.replica.log.appends_synced();
            ConfigOf::<T>::sleep(limits::SLOW_SYNC_PROBE_INTERVAL).await;

            let is_idle = self.replica.log.appends_synced() == before;
            let is_slow = self.fitness().measured.syncs_too_slowly(self.replica.id());
            if is_idle && is_slow && self.hears_leader() && self.replica.log.flush().await.is_err()
            {
                return;
            }
        }
    }

    /// Times how long writes wait while none completes. Unlike their latency, this stays short in a
    /// surge. `completed` is the progress at the last call.
    fn time_writes(&self, leads: bool, completed: &mut u64) {
        let progress = if leads {
            self.replica.ledger.meta().applied.map_or(0, |applied| applied.index)
        } else {
            self.replica.metrics.commands_answered.get()
        };

        let has_advanced = std::mem::replace(completed, progress) != progress;
        if has_advanced || !self.replica.proposer.has_waiters() {
            self.fitness().finish(Step::Write);
        } else {
            self.fitness().begin(Step::Write);
        }
    }

    /// Times the steps of a linearizable read. These reads are never shed.
    pub(crate) async fn time_reads(self: Arc<Self>) {
        while self.replica.is_running() {
            self.fitness().begin(Step::Leader);
            let deadline = ConfigOf::<T>::now() + limits::FITNESS_CALL_TIMEOUT;
            if let Ok(index) = self.replica.reads.probe(deadline).await {
                self.fitness().finish(Step::Leader);

                self.fitness().begin(Step::Apply);
                if !self.replica.reads.applied(index).await {
                    return;
                }
                self.fitness().finish(Step::Apply);
            }

            ConfigOf::<T>::sleep(limits::FITNESS_READ_INTERVAL).await;
        }
    }

    /// Runs one task for each other member, so that a silent member delays no other's reports.
    pub(crate) async fn exchange_reports(self: Arc<Self>) {
        let mut cluster = self.replica.cluster.clone();
        let mut called = BTreeSet::from([self.replica.id()]);
        loop {
            for (peer, _) in cluster.membership().nodes() {
                if called.insert(*peer) {
                    drop(ConfigOf::<T>::spawn(self.clone().exchange_reports_with(*peer)));
                }
            }

            if !cluster.changed().await {
                return;
            }
        }
    }

    async fn exchange_reports_with(self: Arc<Self>, peer: u64) {
        while self.replica.is_running() {
            ConfigOf::<T>::sleep(limits::FITNESS_INTERVAL).await;

            let Some(member) = self.replica.cluster.member(peer) else {
                self.lock_peers().forget_exchange(peer);
                if self.replica.was_removed(peer) {
                    return;
                }
                continue;
            };
            // A restored node lists members that belong to no cluster before `init`.
            if self.replica.restored_members().is_some() {
                continue;
            }

            let link = self.replica.links.get(peer, &member);
            let ours = self.report_for(peer);
            self.lock_peers().begin_call(peer);
            let Some(theirs) = self.send_report(&link, ours).await else { continue };
            self.lock_peers().finish_call(peer);
            self.record_report(theirs);
        }
    }

    /// Returns the peer's report, or `None` if the call failed.
    async fn send_report(
        &self,
        link: &<T::Peers as Peers>::Link,
        report: FitnessReport,
    ) -> Option<FitnessReport> {
        let level = self.replica.ledger.meta().cluster.level;
        if level >= FeatureLevel::SIX {
            return link.fitness(report, limits::FITNESS_CALL_TIMEOUT).await.ok();
        }

        // The peer may run release 0.6.0, which takes reports only in the digest call. Trying both
        // calls would double the delay that this exchange measures.
        let request = DigestRequest { log_index: 0, fitness: Some(report) };
        link.digest(request, limits::FITNESS_CALL_TIMEOUT).await.ok()?.fitness
    }

    fn report_for(&self, peer: u64) -> FitnessReport {
        self.measure_backlog();
        let hears_leader = self.hears_leader();
        let report = self.fitness().report(hears_leader);
        FitnessReport {
            recipient_diverged_at: self.divergence.diverged_at(peer),
            sound_at: self.divergence.sound_at(),
            trusted_time_ms: self.replica.time.trusted_ms(),
            undecided_at: self.divergence.undecided_at(),
            ..report
        }
    }

    fn record_report(&self, report: FitnessReport) {
        self.learn_trusted_time(&report);
        self.learn_of_divergence(&report);
        self.lock_peers().record_report(report);
    }

    /// Records a peer's fitness report, and returns this node's.
    pub fn on_fitness(&self, report: FitnessReport) -> FitnessReport {
        let peer = report.node_id;
        self.learn_trusted_time(&report);
        self.learn_of_divergence(&report);
        let prompt_within = self.replica.settings.election_timeout_min;
        self.lock_peers().record_pushed_report(report, prompt_within);
        self.report_for(peer)
    }

    fn learn_of_divergence(&self, report: &FitnessReport) {
        let gate = &self.replica.gate;
        // After a fork the minority may be right, and a member that was given up has no say.
        if gate.fork().is_some() || gate.check_peer(report.node_id).is_err() {
            return;
        }

        let me = self.replica.id();
        let leads = self.replica.cluster.my_term().is_some();
        self.divergence.record_report(me, report, gate.is_rebuilding(), leads);
        self.abort_requests_if_diverged();
    }

    /// Aborts the admitted requests, which would otherwise be served from the diverged ledger.
    pub(crate) fn abort_requests_if_diverged(&self) {
        if self.doubts_ledger() {
            self.replica.abort_waiters();
        }
    }
}

/// What the log last said about this node.
#[derive(Default)]
struct Logged {
    is_catching_up: bool,
    is_slow: bool,
    /// The rounds until flow control may be logged again.
    quiet_rounds: u32,
}

impl Logged {
    /// Logs what has changed.
    fn follow(&mut self, status: &FitnessStatus) {
        self.quiet_rounds = self.quiet_rounds.saturating_sub(1);
        if status.throttle != Throttle::Off && self.quiet_rounds == 0 {
            tracing::info!(
                event = "requests_slowed",
                new_orders = status.throttle == Throttle::BatchesAndOrders,
                "this node slows requests, so that voters can catch up"
            );
            self.quiet_rounds = limits::FLOW_CONTROL_LOG_ROUNDS;
        }

        if status.is_catching_up && !self.is_catching_up {
            tracing::info!(
                event = "node_catching_up",
                backlog_bytes = status.backlog_bytes,
                "this node is catching up with the log"
            );
        }
        self.is_catching_up = status.is_catching_up;
        if status.is_catching_up {
            return;
        }

        match status.slow {
            Some(step) if !self.is_slow => tracing::warn!(
                event = "node_unfit",
                cause = step.name(),
                next = step.next_step(),
                "this node {}",
                step.symptom()
            ),
            None if self.is_slow => {
                tracing::info!(event = "node_fit", "this node is no longer slow")
            }
            Some(_) | None => {}
        }
        self.is_slow = status.slow.is_some();
    }
}
