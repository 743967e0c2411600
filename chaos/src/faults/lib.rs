//! Fault injection: fires the planned faults, and records each stage in the history.
//!
//! Each fault is undone before the next one fires, so no schedule removes the majority for longer
//! than it states. Only the faults of one condition, and those marked `beside`, may overlap
//! (`schedule`). They use different mechanisms (`scenario::Mechanism`), so undoing one leaves the
//! others in place.
//!
//! A target is chosen when its fault fires (`target`). Overlapping faults choose all their targets
//! when the first one fires. A fault that finds no target, or whose condition never becomes true,
//! is recorded as planned and never injected. The checker counts the faults that took effect (V20).

#![warn(clippy::print_stdout, clippy::print_stderr)]

mod clocks;
mod condition;
pub mod conflicts;
mod corruption;
mod crashes;
mod disks;
mod give_up;
mod grey;
pub mod limits;
mod links;
mod lost_disks;
mod lost_writes;
mod margin;
mod mistakes;
mod operators;
mod partitions;
pub mod plan;
mod resource_limits;
mod rotation;
mod schedule;
mod sealers;
mod target;
mod upgrades;

use std::time::Duration;

use anyhow::{Context, ensure};
use futures_util::future::{join, try_join_all};
use parking_lot::Mutex;
use stampede_chaos_cluster::limits::STATUS_DEADLINE;
use stampede_chaos_cluster::{Cluster, Node, NodeUnavailable};
use stampede_chaos_collect::LogFile;
use stampede_chaos_history::{FaultEvent, FaultStage, NodeRole, Record, Recorder};
use stampede_chaos_host::limits::{KILL_DEADLINE, STOP_DEADLINE};
use stampede_chaos_network::{LinkEffect, LinkState};
use stampede_chaos_scenario::{Action, ActionKind, FaultKind, Guards, Limit};
use stampede_chaos_traffic::provider::Provider;
use stampede_chaos_util::slowdown::Deadline;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use plan::{Plan, PlannedFault};
use schedule::Schedule;
use target::Target;

pub use margin::healthy_nodes;
pub use target::nodes_left;

/// How often to check for a fault's effect.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The systems that faults act on, and the files that record the results.
pub struct InjectionContext<'a> {
    pub cluster: &'a Cluster,
    pub provider: &'a Provider,
    pub recorder: &'a Recorder,
    pub log: &'a LogFile,
}

/// Results of the fault phase that the history does not hold.
#[derive(Debug, Default)]
pub struct InjectionReport {
    /// Descriptions of incorrect node behaviour.
    pub problems: Vec<String>,
    /// The reason why a guard refused a fault. Nothing fired after it.
    pub refused: Option<String>,
}

/// Injects the plan's faults, and calls `on_effect` for each fault that takes effect. Returns when
/// the last fault is undone, or when a guard refuses a fault. No fault fires after `end`, but a
/// fault that is already active runs to completion.
///
/// # Errors
/// [`NodeUnavailable`] if a node does not come back. Any other error means that the tool itself
/// failed, a process survived SIGKILL, or the history can no longer be written.
pub async fn inject(
    end: impl Future<Output = ()>,
    context: InjectionContext<'_>,
    (plan, needs_snapshot_install): (&Plan, bool),
    guards: &Guards,
    phase_start: Instant,
    on_effect: impl Fn(FaultKind),
) -> anyhow::Result<InjectionReport> {
    let InjectionContext { cluster, provider, recorder, log } = context;
    let kills = plan
        .faults
        .iter()
        .filter(|fault| needs_snapshot_install && fault.kind() == FaultKind::KILL_FOLLOWER);
    let lasts_until_purged = kills.map(|fault| fault.number).next();
    let problems = &Mutex::default();
    let injection =
        |fault| Injection { cluster, provider, recorder, log, fault, lasts_until_purged, problems };
    let report = |refused| InjectionReport { problems: problems.lock().clone(), refused };

    let mut schedule = Schedule::new(plan, phase_start);
    let mut end = std::pin::pin!(end);
    loop {
        let next = tokio::select! {
            biased;
            () = &mut end => None,
            next = schedule.next(cluster) => next,
        };
        let Some(aimed) = next else { break };
        for targeted in &aimed {
            injection(targeted.fault).record_planned(&targeted.targets)?;
        }
        if let Some(reason) = margin::refusal(cluster, guards, &aimed).await {
            return Ok(report(Some(reason)));
        }
        let injections =
            aimed.iter().filter(|targeted| !targeted.targets.is_empty()).map(|targeted| async {
                sleep(targeted.fires_after).await;
                if injection(targeted.fault).execute(&targeted.targets).await? {
                    on_effect(targeted.fault.kind());
                }
                anyhow::Ok(())
            });
        try_join_all(injections).await?;
        schedule.undone(Instant::now());
    }
    for fault in schedule.missed() {
        injection(fault).record_planned(&[])?;
    }
    Ok(report(None))
}

/// The injection of one fault.
struct Injection<'a> {
    cluster: &'a Cluster,
    provider: &'a Provider,
    recorder: &'a Recorder,
    log: &'a LogFile,
    fault: &'a PlannedFault,
    /// The number of the kill fault that keeps its node down until the node needs a snapshot. A
    /// fixed duration would not do, because a slow machine writes too few entries in it.
    lasts_until_purged: Option<u32>,
    problems: &'a Mutex<Vec<String>>,
}

impl Injection<'_> {
    fn record_stage(&self, stage: FaultStage, target: Target) -> anyhow::Result<()> {
        Ok(self.recorder.record(Record::Fault(FaultEvent {
            at_ns: self.recorder.now_ns(),
            fault: self.fault.number,
            stage,
            kind: self.fault.name().into(),
            node: target.node,
            role: target.role,
            term: target.term,
        }))?)
    }

    fn record_for_all(&self, stage: FaultStage, targets: &[Target]) -> anyhow::Result<()> {
        targets.iter().try_for_each(|target| self.record_stage(stage, *target))
    }

    /// Reports incorrect behaviour of a node.
    fn report(&self, problem: &str) {
        let number = self.fault.number;
        self.problems.lock().push(format!("fault {number} ({}): {problem}", self.fault.name()));
    }

    fn record_planned(&self, targets: &[Target]) -> anyhow::Result<()> {
        const NO_TARGET: Target = Target { node: 0, role: NodeRole::Unknown, term: 0 };
        let planned = if targets.is_empty() { &[NO_TARGET] } else { targets };
        self.record_for_all(FaultStage::Planned, planned)
    }

    /// Fires the fault, waits for its effect and its duration, and undoes it. Returns whether it
    /// took effect.
    async fn execute(&self, targets: &[Target]) -> anyhow::Result<bool> {
        use Action::*;

        // The only target of an action that allows no more.
        let target = *targets.first().context("the fault has no target")?;
        match self.fault.fault.action {
            Kill | Stop => self.terminate(targets).await,
            Pause => on_each(targets, |target| self.pause(target)).await,
            Starve { delay } => self.starve(target, delay.get()).await,
            KillHandover => self.kill_in_handover(target).await,
            CrashLoop => self.crash_loop(target).await,
            Drain => self.drain(target).await,
            WrongId | WrongDisk => self.start_misconfigured(target).await,
            KillSealer => self.kill_sealer(targets).await,

            Isolate | Mute | Deafen | MuteToOne | Bridge | MajoritiesRing | Flap => {
                self.cut_links(targets).await
            }
            Reset => self.change_network(targets, LinkState::Reset, LinkEffect::Reset).await,
            Slow { .. } => self.impair_links(targets, LinkEffect::Late).await,
            LosePackets { .. } => self.impair_links(targets, LinkEffect::Lost).await,
            CorruptPackets { .. } => self.impair_links(targets, LinkEffect::Corrupted).await,
            BlockPorts => self.block(target, Some("listen")).await,
            BlockPeerPort => self.block(target, Some("listen.peer")).await,
            DeadMachine => on_each(targets, |target| self.block(target, None)).await,

            PowerCut => self.cut_power(targets).await,
            StallDisk => on_each(targets, |target| self.stall_disk(target)).await,
            SlowDisk { delay } => {
                on_each(targets, |target| self.slow_disk(target, delay.get())).await
            }
            FailDisk => self.fail_disk(target).await,
            FillDisk => self.fill_disk(target).await,
            LowDisk => self.reduce_free_space(targets).await,
            DeniedFolder | MissingFolder | LateMount | LostSnapshots | NoSpace | ReadOnly => {
                self.make_mistake(targets).await
            }

            FlipLog | FlipLedger => self.corrupt(target).await,
            TearLog => self.tear_log(target).await,
            TearPage => self.tear_pages(targets).await,
            LoseTail | OldDisk => self.lose_writes(target).await,
            LoseTailInOutage | OldDiskInOutage => self.lose_writes_in_outage(targets).await,
            LoseDisk | InterruptReplacement => self.lose_disk(target).await,
            GiveUpMember => self.give_up_member(targets).await,

            Upgrade | RollBack => self.change_program(target).await,
            FinalizeUpgrade => self.finalize_upgrade(target).await,
            RotateCertificates => self.rotate_certificates(targets).await,

            ClockAhead { offset }
            | ClockBehind { offset }
            | ClockStrobe { offset }
            | ClockFast { offset } => self.skew_clock(target, offset).await,
            Crash { point } => self.crash(target, point).await,
            CrashInstall => self.interrupt_install(target).await,

            LimitCpu { limit } | LimitMemory { limit } | LimitDescriptors { limit } => {
                match limit {
                    Limit::Cpu(share) => self.limit_cpu(target, share).await,
                    Limit::Memory(size) => self.limit_memory(target, size.bytes()).await,
                    Limit::Descriptors(spare) => self.limit_descriptors(target, spare).await,
                }
            }
            ProviderDown => self.withhold_notifications(targets, Duration::MAX).await,
            ProviderSlow { delay } => self.withhold_notifications(targets, delay.get()).await,
        }
    }

    fn action(&self) -> ActionKind {
        self.fault.kind().action
    }

    async fn terminate(&self, targets: &[Target]) -> anyhow::Result<bool> {
        let mut hit = Vec::new();
        for target in targets {
            let node = self.cluster.node(target.node);
            let was_running = if self.action().is_orderly() {
                node.stop_gracefully().await?
            } else {
                node.kill().await?
            };
            // A node that has just exited by itself does not count as hit by the fault.
            if was_running {
                self.record_stage(FaultStage::Injected, *target)?;
                hit.push(*target);
            }
        }
        let mut took_effect = false;
        for target in &hit {
            if self.wait_for_exit(self.cluster.node(target.node)).await? {
                self.record_stage(FaultStage::Effective, *target)?;
                took_effect = true;
            }
        }

        let end = Instant::now() + self.fault.lasts();
        if self.lasts_until_purged == Some(self.fault.number)
            && self.cluster.nodes().iter().all(Node::is_local)
        {
            let last_index =
                self.cluster.statuses().await.iter().map(|(_, status)| status.last_log_index).max();
            sleep_until(end).await;
            // If the logs are not purged in time, V20 reports the missing snapshot install.
            self.wait_purged(last_index.unwrap_or_default()).await;
        }
        try_join_all(hit.iter().map(|target| self.restart_by(end, *target))).await?;

        // An early return of the nodes must not bring the next fault forward.
        sleep_until(end).await;
        Ok(took_effect)
    }

    /// Waits for a signalled process to exit. Returns false if it had to be killed afterwards.
    async fn wait_for_exit(&self, node: &Node) -> anyhow::Result<bool> {
        let id = node.id();
        let Some(exit) = node.wait_down(STOP_DEADLINE).await else {
            // The process may have exited just now, which `kill` tolerates.
            kill(node).await?;
            let waited_s = STOP_DEADLINE.as_secs();
            self.report(&format!(
                "node {id} did not exit within {waited_s} s of its signal and was killed"
            ));
            return Ok(false);
        };

        // The exit code of an external node is unknown.
        if self.action().is_orderly() && node.is_local() && !exit.is_success() {
            let exit = node.describe(exit);
            self.report(&format!("node {id} was stopped by SIGTERM and exited with {exit}"));
        }
        Ok(true)
    }

    /// Starts the node at `end`. If its supervisor brings it back sooner, the fault ends then.
    async fn restart_by(&self, end: Instant, target: Target) -> anyhow::Result<()> {
        let node = self.cluster.node(target.node);
        tokio::select! {
            () = sleep_until(end) => {}
            () = node.wait_for_supervisor() => {}
        }

        // `start` runs in both cases, because it may have more to undo than the exit.
        node.start().await?;
        self.wait_healed(target).await
    }

    /// The duration of the pause counts from the signal. The pause lasts at least
    /// `STATUS_DEADLINE`, because the tool needs that long to see that the node does not respond.
    async fn pause(&self, target: Target) -> anyhow::Result<bool> {
        let node = self.cluster.node(target.node);
        let mut took_effect = false;
        if node.pause().await? {
            self.record_stage(FaultStage::Injected, target)?;
            let effect = async {
                // This timeout is in real time, so that a busy machine does not prolong the pause.
                let misses_a_poll = || async {
                    !matches!(timeout(STATUS_DEADLINE, node.status()).await, Ok(Some(_)))
                };
                let is_silent = poll_until(KILL_DEADLINE, misses_a_poll).await;
                if is_silent {
                    self.record_stage(FaultStage::Effective, target)?;
                }
                anyhow::Ok(is_silent)
            };
            let (is_silent, ()) = join(effect, sleep(self.fault.lasts())).await;
            took_effect = is_silent?;
        }
        node.resume().await?;
        self.wait_healed(target).await?;
        Ok(took_effect)
    }

    /// Takes effect when a notification is due and not sent.
    async fn withhold_notifications(
        &self,
        targets: &[Target],
        delay: Duration,
    ) -> anyhow::Result<bool> {
        let trouble = self.provider.trouble(delay);
        let took_effect = self.hold_until_end(targets, || trouble.keeps_one_back()).await?;
        drop(trouble);
        self.record_for_all(FaultStage::Healed, targets)?;
        Ok(took_effect)
    }

    /// Records a fault that is now in place, and waits for its effect and for its end. Returns
    /// whether it took effect.
    async fn hold_until_end(
        &self,
        targets: &[Target],
        has_effect: impl Fn() -> bool,
    ) -> anyhow::Result<bool> {
        let end = Instant::now() + self.fault.lasts();
        let took_effect = self.wait_for_effect(targets, || async { has_effect() }).await?;
        sleep_until(end).await;
        Ok(took_effect)
    }

    /// Records a fault that is now in place, and waits at most its duration for its effect.
    async fn wait_for_effect<F: Future<Output = bool>>(
        &self,
        targets: &[Target],
        has_effect: impl Fn() -> F,
    ) -> anyhow::Result<bool> {
        self.record_for_all(FaultStage::Injected, targets)?;
        let took_effect = poll_until(self.fault.lasts(), has_effect).await;
        if took_effect {
            self.record_for_all(FaultStage::Effective, targets)?;
        }
        Ok(took_effect)
    }

    /// Keeps the node down for the fault's duration, and starts it.
    async fn restart_after_fault(&self, target: Target) -> anyhow::Result<()> {
        sleep(self.fault.lasts()).await;
        self.cluster.node(target.node).start().await?;
        self.wait_healed(target).await
    }

    async fn wait_all_healed(&self, targets: &[Target]) -> anyhow::Result<()> {
        for target in targets {
            self.wait_healed(*target).await?;
        }
        Ok(())
    }

    async fn wait_healed(&self, target: Target) -> anyhow::Result<()> {
        let node = self.cluster.node(target.node);
        // If the node has exited meanwhile, the supervisor restarts it.
        let answers =
            poll_until(node.restart_deadline(), || async { node.status().await.is_some() }).await;
        let fault = self.fault.number;
        let node_id = target.node;
        ensure!(
            answers,
            NodeUnavailable(format!("after fault {fault}: node {node_id} does not respond"))
        );
        // A network fault starts no process, and an overlapping fault may be ending this one.
        if !self.action().is_on_network() {
            node.wait_ready(node.restart_deadline()).await?;
        }
        if self.fault.kind().ends() {
            self.wait_repaired(node).await?;
        }
        self.record_stage(FaultStage::Healed, target)
    }
}

/// Injects a fault on all its targets at once. Returns whether it took effect on any.
async fn on_each<F: Future<Output = anyhow::Result<bool>>>(
    targets: &[Target],
    inject: impl Fn(Target) -> F,
) -> anyhow::Result<bool> {
    Ok(try_join_all(targets.iter().copied().map(inject)).await?.contains(&true))
}

/// Sends SIGKILL and waits for the process to exit. Returns false if it had already exited.
async fn kill(node: &Node) -> anyhow::Result<bool> {
    let was_running = node.kill().await?;
    wait_killed(node).await?;
    Ok(was_running)
}

async fn wait_killed(node: &Node) -> anyhow::Result<()> {
    let exit = node.wait_down(KILL_DEADLINE).await;
    exit.map(drop).with_context(|| format!("node {} survived SIGKILL", node.id()))
}

/// Polls until `is_met` or the `deadline`, and returns whether the condition was met. A busy
/// machine stretches the deadline.
async fn poll_until<F: Future<Output = bool>>(deadline: Duration, is_met: impl Fn() -> F) -> bool {
    let end = Deadline::after(deadline);
    while !is_met().await {
        if end.has_passed() {
            return false;
        }
        sleep(POLL_INTERVAL).await;
    }
    true
}
