//! Disk loss, in which a node forgets its votes and the entries that it acknowledged.
//!
//! Such a node must not take part under its old id. It is first restarted unchanged, and must
//! refuse. It is then replaced as an operator would: it joins as a learner with a token, and takes
//! over the old member's vote. The leader may be crashed in the middle of that change.
//!
//! The new member has the old one's addresses, so network faults affect it as they did the old one.
//! Such a fault may overlap any step, and delay it until the links are healed.

use std::pin::pin;
use std::time::Duration;

use anyhow::ensure;
use stampede_chaos_cluster::{Exit, MemberCommands, Node, NodeUnavailable};
use stampede_chaos_collect as collect;
use stampede_chaos_history::cluster::INVALID_CONFIGURATION;
use stampede_chaos_history::{FaultStage, NodeRole, wire};
use stampede_chaos_proto::admin::GetStatusResponse;
use stampede_chaos_scenario::limits::OVERLAPPING_FAULT_MAX;
use stampede_chaos_scenario::{ActionKind, CrashPoint};
use stampede_chaos_util::say_aside;
use stampede_chaos_util::slowdown::{Deadline, timeout};
use tokio::time::sleep;

use super::crashes::wait_for_abort;
use super::{Injection, POLL_INTERVAL, Target, poll_until, wait_killed};
use crate::limits;

/// A node reaches this crash point only in the middle of a membership change.
const JOINT: CrashPoint = CrashPoint::named("ledger.apply.joint");

impl Injection<'_> {
    /// Takes effect when the node, with an empty disk and its old configuration, takes no part and
    /// logs how to rejoin.
    pub(crate) async fn lose_disk(&self, target: Target) -> anyhow::Result<bool> {
        let node = self.cluster.node(target.node);
        // A node that does not respond now is skipped, because the member id to replace is unknown.
        let Some(old) = node.status().await.map(|status| status.node_id) else { return Ok(false) };
        if !node.kill().await? {
            return Ok(false);
        }
        self.record_stage(FaultStage::Injected, target)?;
        wait_killed(node).await?;
        node.lose_disk()?;
        sleep(self.fault.lasts()).await;

        let refused = self.restart_unchanged(node, old).await?;
        match &refused {
            Ok(()) => self.record_stage(FaultStage::Effective, target)?,
            Err(problem) => self.report(problem),
        }

        // Wipe the disk again, to remove any files that the refused start has created.
        node.lose_disk()?;
        self.replace_member(node, old).await?;
        self.wait_healed(target).await?;
        Ok(refused.is_ok())
    }

    /// Restarts the node unchanged, and waits for it to refuse. The inner error says what it did
    /// instead. The node is down when this returns.
    async fn restart_unchanged(&self, node: &Node, old: u64) -> anyhow::Result<Result<(), String>> {
        node.start().await?;
        node.will_end();
        let refused = self.wait_for_refusal(node, old).await?;
        // The node may already have exited.
        let _exited = node.kill().await?;
        wait_killed(node).await?;
        Ok(refused)
    }

    /// Waits until the wiped node refuses to take part. If its configuration has the old id, the
    /// node keeps running and refuses calls to that id. Without an id, it exits at once.
    async fn wait_for_refusal(&self, node: &Node, old: u64) -> anyhow::Result<Result<(), String>> {
        let id = node.id();
        let end = Deadline::after(limits::REFUSAL_TIMEOUT + self.network_delay_max());
        let rejoin_hint = format!("stampede member replace {old} --with");
        loop {
            match node.wait_down(POLL_INTERVAL).await {
                Some(Exit { code: Some(INVALID_CONFIGURATION), .. }) => return Ok(Ok(())),
                Some(exit) => {
                    return Ok(Err(format!(
                        "node {id} lost its disk and exited with {}, not {INVALID_CONFIGURATION}",
                        node.describe(exit)
                    )));
                }
                None => {}
            }
            if let Some(status) = collect::recorded_status(node, self.recorder).await? {
                if takes_part(&status) {
                    let role = wire::node_role(status.role).name();
                    return Ok(Err(format!(
                        "node {id} lost its disk, but still takes part as a {role}"
                    )));
                }
                if node.times_logged(&rejoin_hint)? > 0 {
                    return Ok(Ok(()));
                }
            }
            if end.has_passed() {
                return Ok(Err(format!("node {id} lost its disk, but did not log how to rejoin")));
            }
        }
    }

    /// Joins the node as a learner with a token, then replaces the old member with it.
    async fn replace_member(&self, node: &Node, old: u64) -> anyhow::Result<()> {
        let new = self.join_as_learner(node, old).await?;
        let replace =
            self.run_at_leader(|commands| async move { commands.replace(old, new).await });

        if self.action() == ActionKind::InterruptReplacement {
            self.crash_leader_during(replace, JOINT).await?;
            let within = limits::CHANGE_FINISHED_WITHIN + self.network_delay_max();
            if !poll_until(within, || self.is_replaced(old, new)).await {
                self.report(&format!(
                    "the cluster did not finish replacing member {old} with {new} after its \
                     leader crashed"
                ));
            }
        } else {
            replace.await?;
        }
        self.wait_for_vote(node).await
    }

    /// The longest time for which a network fault can hold up a step.
    fn network_delay_max(&self) -> Duration {
        if self.cluster.network().is_some() { OVERLAPPING_FAULT_MAX } else { Duration::ZERO }
    }

    /// Runs an operator's command. A network fault may make the cluster refuse it, or depose the
    /// only node that it reaches. So in a run with such faults, a command that fails is repeated.
    async fn run_at_leader<T, F: Future<Output = anyhow::Result<T>>>(
        &self,
        command: impl Fn(MemberCommands) -> F,
    ) -> anyhow::Result<T> {
        let end = Deadline::after(limits::MEMBER_COMMAND_REPEATED_FOR);
        loop {
            let may_repeat = self.cluster.network().is_some() && !end.has_passed();
            let commands = self.cluster.commands_at_leader().await?;
            match command(commands).await {
                Err(error) if may_repeat && error.is::<NodeUnavailable>() => {
                    say_aside!("fault {}: repeating a command: {error}", self.fault.number);
                }
                result => return result,
            }
            sleep(limits::MEMBER_COMMAND_PAUSE).await;
        }
    }

    /// Runs an operator's command until the leader aborts at `point`, and restarts the leader. The
    /// command is killed first, so that its retries cannot finish the work.
    async fn crash_leader_during(
        &self,
        command: impl Future<Output = anyhow::Result<()>>,
        point: CrashPoint,
    ) -> anyhow::Result<()> {
        let failure = |what| NodeUnavailable(format!("fault {}: {what}", self.fault.number));
        let leader = timeout(limits::TARGET_WAIT_MAX, self.cluster.wait_leader()).await;
        let (leader, _) = leader.map_err(|_| failure("there is no leader to crash"))?;
        let leader = self.cluster.node(leader);
        leader.arm(Some(point)).await?;
        leader.will_end();

        let mut aborted = pin!(wait_for_abort(leader, point, limits::CRASH_POINT_TIMEOUT));
        let has_aborted = tokio::select! {
            has_aborted = &mut aborted => has_aborted?,
            // The command may fail because of the crash, before the tool sees the exit.
            _ = command => aborted.await?,
        };
        ensure!(has_aborted, failure("the leader did not reach its crash point"));

        leader.start().await?;
        Ok(leader.wait_ready(leader.restart_deadline()).await?)
    }

    /// Whether the leader reports a uniform configuration in which `new` votes and `old` does not.
    async fn is_replaced(&self, old: u64, new: u64) -> bool {
        let Some((leader, _)) = self.cluster.leader().await else { return false };
        let Some(list) = self.cluster.node(leader).members().await else { return false };
        let votes = |id| list.members.iter().any(|member| member.node_id == id && member.voter);
        !list.joint && votes(new) && !votes(old)
    }

    /// Starts a wiped node, which was member `old`, with a token. Returns its new member id.
    pub(crate) async fn join_as_learner(&self, node: &Node, old: u64) -> anyhow::Result<u64> {
        let token = self.run_at_leader(|commands| async move { commands.add().await }).await?;
        node.start_joining(&token)?;
        let is_member = |status: &GetStatusResponse| takes_part(status) && status.node_id != old;
        self.wait_for_status(node, limits::JOINED_WITHIN, is_member, "joined with its token").await
    }

    pub(crate) async fn wait_for_vote(&self, node: &Node) -> anyhow::Result<()> {
        let has_vote = |status: &GetStatusResponse| wire::node_role(status.role).has_vote();
        self.wait_for_status(node, limits::VOTE_KNOWN_WITHIN, has_vote, "become a voter")
            .await
            .map(drop)
    }

    /// Waits for a matching status, records it in the history, and returns the node's member id.
    async fn wait_for_status(
        &self,
        node: &Node,
        within: Duration,
        accept: impl Fn(&GetStatusResponse) -> bool,
        what: &str,
    ) -> anyhow::Result<u64> {
        let id = node.id();
        let fault = self.fault.number;
        let within = within + self.network_delay_max();
        let end = Deadline::after(within);
        while !end.has_passed() && node.is_running() {
            if let Some(status) =
                collect::recorded_status(node, self.recorder).await?.filter(&accept)
            {
                return Ok(status.node_id);
            }
            sleep(POLL_INTERVAL).await;
        }
        let within_s = within.as_secs();
        Err(NodeUnavailable(format!(
            "after fault {fault}: node {id} exited, or had not {what} within {within_s} s"
        ))
        .into())
    }
}

/// Whether the node belongs to a cluster, in any role.
fn takes_part(status: &GetStatusResponse) -> bool {
    !matches!(
        wire::node_role(status.role),
        NodeRole::Unknown | NodeRole::Uninitialized | NodeRole::Shutdown
    )
}

#[cfg(test)]
mod tests {
    use stampede_chaos_proto::admin::NodeRole as WireRole;

    use super::*;

    #[test]
    fn uninitialised_node_takes_no_part() {
        let says = |role: WireRole| {
            takes_part(&GetStatusResponse { role: role.into(), ..GetStatusResponse::default() })
        };
        assert!(
            [WireRole::Learner, WireRole::Follower, WireRole::Candidate, WireRole::Leader]
                .into_iter()
                .all(says)
        );
        assert!(
            ![WireRole::Unspecified, WireRole::Uninitialized, WireRole::Shutdown]
                .into_iter()
                .any(says)
        );
    }
}
