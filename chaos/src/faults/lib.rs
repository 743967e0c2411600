//! Fault injection: fires the planned faults, and records each stage in the history.
//!
//! Each fault is undone before the next one fires, so no schedule removes the majority for longer
//! than it states. Only the faults of one condition, and those marked `beside`, may overlap
//! (`schedule`). They belong to different exclusion groups (`scenario::ExclusionGroup`),
//! so undoing one leaves the others in place.
//!
//! A target is chosen when its fault fires (`target`). Overlapping faults choose all their targets
//! when the first one fires. A fault that finds no target, or whose condition never becomes true,
//! is recorded as planned and never injected. The checker counts the faults that took effect (V20).

#![warn(clippy::print_stdout, clippy::print_stderr)]

mod clocks;
mod commands;
mod condition;
pub mod conflicts;
mod corruption;
mod crashes;
mod disks;
mod give_up;
mod grey;
pub mod limits;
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
use stampede_chaos_cluster::limits::STATUS_DEADLINE;
use stampede_chaos_cluster::{Cluster, Node, NodeUnavailable};
use stampede_chaos_collect::LogFile;
use stampede_chaos_history::{FaultEvent, FaultStage, NodeRole, Record, Recorder};
use stampede_chaos_host::limits::{KILL_DEADLINE, STOP_DEADLINE};
use stampede_chaos_network::{Direction, LinkEffect, LinkState};
use stampede_chaos_scenario::{ExclusionGroup, FaultEffect, FaultKind, Guards, Span};
use stampede_chaos_traffic::provider::Provider;
use stampede_chaos_util::slowdown::Deadline;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use plan::{Plan, PlannedFault};
use schedule::Schedule;
use target::Target;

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
        .filter(|fault| needs_snapshot_install && fault.kind == FaultKind::KillFollower);
    let lasts_until_purged = kills.map(|fault| fault.number).next();
    let injection =
        |fault| Injection { cluster, provider, recorder, log, fault, lasts_until_purged };
    let mut injected = InjectionReport::default();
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
        injected.refused = margin::refusal(cluster, guards, &aimed).await;
        if injected.refused.is_some() {
            return Ok(injected);
        }
        let injections =
            aimed.iter().filter(|targeted| !targeted.targets.is_empty()).map(|targeted| async {
                let mut problems = Vec::new();
                sleep(targeted.fires_after).await;
                if injection(targeted.fault).execute(&targeted.targets, &mut problems).await? {
                    on_effect(targeted.fault.kind);
                }
                anyhow::Ok(problems)
            });
        injected.problems.extend(try_join_all(injections).await?.concat());
        schedule.undone(Instant::now());
    }
    for fault in schedule.missed() {
        injection(fault).record_planned(&[])?;
    }
    Ok(injected)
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
}

impl Injection<'_> {
    fn record_stage(&self, stage: FaultStage, target: Target) -> anyhow::Result<()> {
        Ok(self.recorder.record(Record::Fault(FaultEvent {
            at_ns: self.recorder.now_ns(),
            fault: self.fault.number,
            stage,
            kind: self.fault.kind.name().into(),
            node: target.node,
            role: target.role,
            term: target.term,
        }))?)
    }

    fn record_planned(&self, targets: &[Target]) -> anyhow::Result<()> {
        const NO_TARGET: Target = Target { node: 0, role: NodeRole::Unknown, term: 0 };
        let planned = if targets.is_empty() { &[NO_TARGET] } else { targets };
        planned.iter().try_for_each(|target| self.record_stage(FaultStage::Planned, *target))
    }

    /// Fires the fault, waits for its effect and its duration, and undoes it. Returns whether it
    /// took effect.
    async fn execute(
        &self,
        targets: &[Target],
        problems: &mut Vec<String>,
    ) -> anyhow::Result<bool> {
        let parameters = self.fault.parameters;
        match parameters.effect_of(self.fault.kind) {
            FaultEffect::Ends => self.terminate(targets, problems).await,
            FaultEffect::Pauses => match parameters.delay {
                Some(pause) => self.starve(single_target(targets)?, pause.get()).await,
                None => self.pause(single_target(targets)?).await,
            },
            FaultEffect::CutsPower => self.cut_power(targets).await,
            FaultEffect::StallsDisks => self.stall_disks(targets).await,
            FaultEffect::FailsDisks => self.fail_disks(targets, problems).await,
            FaultEffect::FillsDisks => self.fill_disk(single_target(targets)?, problems).await,
            FaultEffect::LowersDisks => self.reduce_free_space(targets, problems).await,
            FaultEffect::Damages => self.corrupt(targets, problems).await,
            FaultEffect::MakesMistakes => self.make_mistake(targets).await,
            FaultEffect::LosesDisks if self.fault.kind == FaultKind::GiveUpMember => {
                self.give_up_member(targets, problems).await
            }
            FaultEffect::LosesDisks => self.lose_disks(targets, problems).await,
            FaultEffect::LosesWrites if self.fault.kind.is_in_outage() => {
                self.lose_writes_in_outage(targets).await
            }
            FaultEffect::LosesWrites => self.lose_writes(single_target(targets)?).await,
            FaultEffect::Crashes => self.crash(targets, problems).await,
            FaultEffect::InterruptsInstalls => self.interrupt_install(targets).await,
            FaultEffect::EndsHandovers => self.kill_in_handover(single_target(targets)?).await,
            FaultEffect::SlowsDisks => self.slow_disk(single_target(targets)?).await,
            FaultEffect::TearsLogs if self.fault.kind.tears_page() => {
                self.tear_pages(targets).await
            }
            FaultEffect::TearsLogs => self.tear_log(single_target(targets)?).await,
            FaultEffect::EndsStarts => self.crash_loop(single_target(targets)?).await,
            FaultEffect::Drains => self.drain(single_target(targets)?).await,
            FaultEffect::StartsWrongly => self.start_misconfigured(single_target(targets)?).await,
            FaultEffect::ChangesPrograms => {
                self.change_program(single_target(targets)?, problems).await
            }
            FaultEffect::RaisesLevel => self.finalize_upgrade(single_target(targets)?).await,
            FaultEffect::ReplacesCertificates => self.rotate_certificates(targets, problems).await,
            FaultEffect::StopsNotices | FaultEffect::SlowsNotices => {
                self.withhold_notifications(targets).await
            }
            FaultEffect::EndsSealers => self.kill_sealer(targets).await,
            FaultEffect::WrongsClocks => self.skew_clocks(targets).await,
            FaultEffect::LimitsCpu => self.limit_cpu(targets).await,
            FaultEffect::LimitsMemory => self.limit_memory(targets, problems).await,
            FaultEffect::LimitsDescriptors => self.limit_descriptors(targets, problems).await,
            FaultEffect::Cuts if self.cluster.links().is_some() => {
                self.partition_by_commands(targets).await
            }
            FaultEffect::Slows | FaultEffect::LosesPackets if self.cluster.links().is_some() => {
                self.impair_by_commands(targets).await
            }
            FaultEffect::Cuts => match parameters.point {
                Some(point) => self.block(single_target(targets)?, point.name()).await,
                None => self.change_network(targets, LinkState::Cut, LinkEffect::Cut).await,
            },
            FaultEffect::Resets => {
                self.change_network(targets, LinkState::Reset, LinkEffect::Reset).await
            }
            FaultEffect::Slows => {
                self.change_network(
                    targets,
                    LinkState::Impaired(self.fault.impairment()),
                    LinkEffect::Late,
                )
                .await
            }
            FaultEffect::LosesPackets => {
                self.change_network(
                    targets,
                    LinkState::Impaired(self.fault.impairment()),
                    LinkEffect::Lost,
                )
                .await
            }
            FaultEffect::CorruptsPackets => {
                self.change_network(
                    targets,
                    LinkState::Impaired(self.fault.impairment()),
                    LinkEffect::Corrupted,
                )
                .await
            }
        }
    }

    async fn terminate(
        &self,
        targets: &[Target],
        problems: &mut Vec<String>,
    ) -> anyhow::Result<bool> {
        let mut hit = Vec::new();
        for target in targets {
            let node = self.cluster.node(target.node);
            let was_running = if self.fault.kind.is_orderly() {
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
            let Termination { by_fault, problem } =
                wait_for_exit(self.cluster.node(target.node), self.fault.kind).await?;
            if by_fault {
                self.record_stage(FaultStage::Effective, *target)?;
            }
            took_effect |= by_fault;
            problems
                .extend(problem.map(|problem| format!("fault {}: {problem}", self.fault.number)));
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

    /// Takes effect when the network has applied the effect `hit` to traffic on one of the links.
    async fn change_network(
        &self,
        targets: &[Target],
        link_state: LinkState,
        hit: LinkEffect,
    ) -> anyhow::Result<bool> {
        let network =
            self.cluster.network().context("this fault needs a network that the tool controls")?;
        let all: Vec<u16> = self.cluster.nodes().iter().map(Node::id).collect();
        let directions: Vec<Direction> = partitions::directions(
            self.fault.kind,
            self.fault.choice,
            &target::nodes(targets),
            &all,
        );
        let begun = Instant::now();
        network.set(directions.iter().copied(), link_state)?;
        for target in targets {
            self.record_stage(FaultStage::Injected, *target)?;
        }
        let lasts = self.fault.lasts();
        // An error of the back end can be ignored here, because healing the links will report it.
        let has_hit = |direction: &Direction| network.has_hit(*direction, hit).unwrap_or_default();
        let took_effect = poll_until(lasts, || async { directions.iter().any(has_hit) }).await;
        if took_effect {
            for target in targets {
                self.record_stage(FaultStage::Effective, *target)?;
            }
        }
        if self.fault.kind == FaultKind::FlapFollower {
            let mut link_states = [LinkState::Free, link_state].into_iter().cycle();
            while begun.elapsed() + limits::FLAP_INTERVAL < lasts {
                sleep(limits::FLAP_INTERVAL).await;
                network.set(
                    directions.iter().copied(),
                    link_states.next().expect("a cycle has no end"),
                )?;
            }
        }
        sleep_until(begun + lasts).await;
        network.set(directions, LinkState::Free)?;
        for target in targets {
            self.wait_healed(*target).await?;
        }
        Ok(took_effect)
    }

    /// Takes effect when a notification is due and not sent.
    async fn withhold_notifications(&self, targets: &[Target]) -> anyhow::Result<bool> {
        let record =
            |stage| targets.iter().try_for_each(|target| self.record_stage(stage, *target));
        let begun = Instant::now();
        let lasts = self.fault.lasts();
        let trouble =
            self.provider.trouble(self.fault.parameters.delay.map_or(Duration::MAX, Span::get));
        record(FaultStage::Injected)?;
        let took_effect = poll_until(lasts, || async { trouble.keeps_one_back() }).await;
        if took_effect {
            record(FaultStage::Effective)?;
        }
        sleep_until(begun + lasts).await;
        drop(trouble);
        record(FaultStage::Healed)?;
        Ok(took_effect)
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
        if self.fault.kind.effect().means() != ExclusionGroup::Links {
            node.wait_ready(node.restart_deadline()).await?;
        }
        if self.fault.kind.ends() {
            self.wait_repaired(node).await?;
        }
        self.record_stage(FaultStage::Healed, target)
    }
}

fn single_target(targets: &[Target]) -> anyhow::Result<Target> {
    let [target] = targets.try_into().context("this kind of fault needs exactly one target")?;
    Ok(target)
}

/// Sends SIGKILL and waits for the process to exit. Returns false if it had already exited.
async fn kill(node: &Node) -> anyhow::Result<bool> {
    let was_running = node.kill().await?;
    node.wait_down(KILL_DEADLINE)
        .await
        .with_context(|| format!("node {} survived SIGKILL", node.id()))?;
    Ok(was_running)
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

/// How a signalled process exited.
struct Termination {
    /// False if the process had to be killed afterwards, so the fault did not take effect.
    by_fault: bool,
    problem: Option<String>,
}

/// Waits for a signalled process to exit, and kills it if it does not.
async fn wait_for_exit(node: &Node, kind: FaultKind) -> anyhow::Result<Termination> {
    let id = node.id();
    if let Some(exit) = node.wait_down(STOP_DEADLINE).await {
        // The exit code of an external node is unknown.
        let is_disorderly = kind.is_orderly() && node.is_local() && !exit.is_success();
        let problem = is_disorderly.then(|| {
            format!("node {id} was stopped by SIGTERM and exited with {}", node.describe(exit))
        });
        return Ok(Termination { by_fault: true, problem });
    }
    // The process may have exited just now, which `kill` tolerates.
    kill(node).await?;
    let waited_s = STOP_DEADLINE.as_secs();
    let problem =
        format!("node {id} did not exit within {waited_s} s of its signal and was killed");
    Ok(Termination { by_fault: false, problem: Some(problem) })
}
