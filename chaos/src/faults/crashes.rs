//! Precisely timed crashes: at a crash point, during a snapshot install or a leadership transfer,
//! and during start-up. The node defines its crash points in `src/storage/crash_point.rs`.

use std::time::Duration;

use anyhow::ensure;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stampede_chaos_cluster::{Exit, Node, NodeUnavailable};
use stampede_chaos_history::FaultStage;
use stampede_chaos_host::limits::KILL_DEADLINE;
use stampede_chaos_proto::admin::TransferLeaderRequest;
use stampede_chaos_scenario::CrashPoint;
use stampede_chaos_util::slowdown::Deadline;
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep};

use super::{Injection, POLL_INTERVAL, Target, kill, poll_until, wait_killed};
use crate::limits;

/// The signal with which a process aborts at a crash point.
const SIGABRT: i32 = 6;

/// The leader is killed within this time after it begins a leadership transfer. In this window it
/// contacts the successor, which starts an election.
const HANDOVER_WINDOW_US: u32 = 1_500;
/// How often to check whether the transfer has begun.
const HANDOVER_POLL_INTERVAL: Duration = Duration::from_micros(100);

/// The steps of a snapshot install: received, verified, switched to.
const INSTALL_CRASH_POINTS: [CrashPoint; 3] = [
    CrashPoint::named("snapshot.receive.before_finish"),
    CrashPoint::named("snapshot.install.before_switch"),
    CrashPoint::named("snapshot.install.after_switch"),
];

impl Injection<'_> {
    /// Takes effect when the process aborts at the crash point. A process that does not reach the
    /// point in time is killed, and the fault then has not taken effect.
    pub(crate) async fn crash(&self, target: Target, point: CrashPoint) -> anyhow::Result<bool> {
        let node = self.cluster.node(target.node);
        node.will_end();
        // A busy node may abort at the crash point before it has answered the call that armed the
        // point.
        if node.arm(Some(point)).await.is_err() && !has_aborted_at(node, point).await? {
            node.will_go_on();
            if !node.is_running() {
                self.report(&format!(
                    "node {} exited unexpectedly before its crash point could be armed",
                    target.node
                ));
                node.start().await?;
            }
            return Ok(false);
        }

        self.record_stage(FaultStage::Injected, target)?;
        if point.is_of_snapshots() {
            // The error is ignored, because the process may abort before it responds.
            let _aborted = node.trigger_snapshot().await;
        }
        let took_effect = wait_for_abort(node, point, limits::CRASH_POINT_TIMEOUT).await?;
        if took_effect {
            self.record_stage(FaultStage::Effective, target)?;
        }
        self.restart_after_fault(target).await?;
        Ok(took_effect)
    }

    /// Keeps the node down until it needs a snapshot, then aborts it at each step of the install.
    /// Takes effect when it has aborted at all of them.
    pub(crate) async fn interrupt_install(&self, target: Target) -> anyhow::Result<bool> {
        let node = self.cluster.node(target.node);
        let Some(status) = node.status().await else { return Ok(false) };
        if !node.kill().await? {
            return Ok(false);
        }
        self.record_stage(FaultStage::Injected, target)?;
        wait_killed(node).await?;
        sleep(self.fault.lasts()).await;

        let mut interrupted = self.wait_purged(status.last_log_index).await;
        for point in INSTALL_CRASH_POINTS {
            if interrupted {
                node.start_armed(point)?;
                interrupted = wait_for_abort(node, point, limits::CRASH_POINT_TIMEOUT).await?;
            }
        }
        if interrupted {
            self.record_stage(FaultStage::Effective, target)?;
        }
        node.start().await?;
        self.wait_healed(target).await?;
        Ok(interrupted)
    }

    /// Waits until all other nodes have purged their logs beyond `index`, so that only a snapshot
    /// has the next entries.
    pub(crate) async fn wait_purged(&self, index: u64) -> bool {
        let running = || self.cluster.nodes().iter().filter(|node| node.is_running());
        poll_until(limits::PURGED_WITHIN, || async {
            for node in running() {
                let _next_poll_retries = node.trigger_snapshot().await;
            }
            let statuses = self.cluster.statuses().await;
            !statuses.is_empty() && statuses.iter().all(|(_, status)| status.purged_index > index)
        })
        .await
    }

    /// Kills the leader during a leadership transfer. Takes effect if the leader had logged the
    /// start of the transfer, but had not yet reported its completion.
    pub(crate) async fn kill_in_handover(&self, target: Target) -> anyhow::Result<bool> {
        let node = self.cluster.node(target.node);
        let mut admin = node.admin_api();
        let handing_over =
            tokio::spawn(
                async move { admin.transfer_leader(TransferLeaderRequest::default()).await },
            );
        // This wait blocks the thread, because the runtime's timers are too coarse: their
        // resolution is a millisecond, and a transfer takes only a few milliseconds.
        let has_begun = block_in_place(|| {
            self.wait_mid_handover(node, target.term, || handing_over.is_finished())
        })?;
        let is_in_the_middle = has_begun && !handing_over.is_finished();
        handing_over.abort();
        if !node.kill().await? {
            return Ok(false);
        }
        self.record_stage(FaultStage::Injected, target)?;
        wait_killed(node).await?;
        if is_in_the_middle {
            self.record_stage(FaultStage::Effective, target)?;
        }
        self.restart_after_fault(target).await?;
        Ok(is_in_the_middle)
    }

    /// Blocks until a random moment after the node has logged the start of the transfer. Returns
    /// false if it never did.
    fn wait_mid_handover(
        &self,
        node: &Node,
        term: u64,
        is_answered: impl Fn() -> bool,
    ) -> anyhow::Result<bool> {
        let end = Deadline::after(limits::HANDOVER_START_TIMEOUT);
        while !logged_handover_begun(&node.last_words()?, term) {
            if is_answered() || end.has_passed() {
                return Ok(false);
            }
            std::thread::sleep(HANDOVER_POLL_INTERVAL);
        }
        std::thread::sleep(Duration::from_micros((self.fault.choice % HANDOVER_WINDOW_US).into()));
        Ok(true)
    }

    /// Takes effect when a process is killed before its first response, while it reads or rewrites
    /// its logs.
    pub(crate) async fn crash_loop(&self, target: Target) -> anyhow::Result<bool> {
        let node = self.cluster.node(target.node);
        if !kill(node).await? {
            return Ok(false);
        }
        self.record_stage(FaultStage::Injected, target)?;
        let mut rng = ChaCha8Rng::seed_from_u64(self.fault.choice.into());
        let end = Instant::now() + self.fault.lasts();
        let mut took_effect = false;
        while Instant::now() < end {
            node.start().await?;
            let is_starting = node
                .wait_ready(rng.random_range(Duration::ZERO..limits::CRASH_LOOP_LIFE_MAX))
                .await
                .is_err();
            ensure!(
                kill(node).await?,
                NodeUnavailable(format!(
                    "fault {}: node {} exited during start-up",
                    self.fault.number, target.node
                ))
            );
            if is_starting && !took_effect {
                took_effect = true;
                self.record_stage(FaultStage::Effective, target)?;
            }
        }
        node.start().await?;
        self.wait_healed(target).await?;
        Ok(took_effect)
    }
}

/// The event is documented in `cluster-config/monitoring/log.md`.
fn logged_handover_begun(log_tail: &str, term: u64) -> bool {
    let mut lines =
        log_tail.lines().filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok());
    lines.any(|line| line["event"] == "hand_over_begun" && line["term"] == term)
}

/// Distinguishes a crash point from other aborts: the process logs the point just before it exits.
/// Only the last lines are searched. The same message from an earlier process is not among them,
/// because the start-up lines of the current process follow it.
fn logged_crash_point(log_tail: &str, point: CrashPoint) -> bool {
    const LINES: usize = 3;
    let message = format!("crash point {}", point.name());
    log_tail.lines().rev().take(LINES).any(|line| line == message)
}

async fn has_aborted_at(node: &Node, point: CrashPoint) -> anyhow::Result<bool> {
    let exit = node.wait_down(KILL_DEADLINE).await;
    Ok(exit.is_some_and(|exit| exit.signal == Some(SIGABRT))
        && logged_crash_point(&node.last_words()?, point))
}

/// Returns whether the process aborted at `point`. The process is gone either way.
pub(crate) async fn wait_for_abort(
    node: &Node,
    point: CrashPoint,
    within: Duration,
) -> anyhow::Result<bool> {
    let end = Deadline::after(within);
    while !end.has_passed() {
        match node.wait_down(POLL_INTERVAL).await {
            Some(Exit { signal: Some(SIGABRT), .. })
                if logged_crash_point(&node.last_words()?, point) =>
            {
                return Ok(true);
            }
            Some(exit) => {
                return Err(NodeUnavailable(format!(
                    "node {} exited with {} instead of aborting at its crash point",
                    node.id(),
                    node.describe(exit)
                ))
                .into());
            }
            None => {}
        }
    }
    // The process may have aborted just now, which `kill` tolerates.
    kill(node).await?;
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn handover_of_earlier_term_is_ignored() {
        let words = concat!(
            "end of a line\"}\n",
            r#"{"event":"hand_over_begun","term":4,"to":2}"#,
            "\n",
            r#"{"event":"stopped","term":5}"#
        );
        assert!(logged_handover_begun(words, 4) && !logged_handover_begun(words, 5));
    }

    #[test]
    fn abort_counts_only_if_crash_point_was_logged_last() {
        let point = CrashPoint::named("log.append.before_done");
        let armed = "WARN a drill armed a crash point point=\"log.append.before_done\"\n";
        let started = "INFO a\nINFO b\nINFO c\nINFO d\n";
        assert!(logged_crash_point(&format!("{armed}crash point log.append.before_done\n"), point));
        assert!(!logged_crash_point(armed, point), "it was armed, and aborted for another reason");
        assert!(
            !logged_crash_point(
                &format!("crash point log.append.before_done\n{started}{armed}"),
                point
            ),
            "an earlier process said it"
        );
        assert!(!logged_crash_point("crash point log.append.before_done_twice\n", point));
    }
}
