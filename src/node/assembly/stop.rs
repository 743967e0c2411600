//! Stop signals and graceful shutdown.
//!
//! Clients do not notice a graceful shutdown. Leadership moves first, while every port is open and
//! requests are still served: by this node as the leader, then by forwarding to the new leader.
//! Only then does each port close, after its last response. Membership never changes, because a
//! stopped node is expected to return.

use std::time::Duration;

use stampede_consensus::{NodeStatus, TransferError};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use crate::limits::TRANSFER_RETRY_DELAY;

/// Source of stop requests: SIGINT, SIGTERM and, optionally, the end of standard input.
pub struct StopRequests {
    interrupt: tokio::signal::unix::Signal,
    terminate: tokio::signal::unix::Signal,
    stdin_closed: Option<oneshot::Receiver<()>>,
    was_signalled: bool,
}

impl StopRequests {
    /// With `with_stdin`, closing standard input is also a stop request. That happens when the
    /// parent process exits.
    ///
    /// # Errors
    /// The signal handlers cannot be installed.
    pub fn listen(with_stdin: bool) -> std::io::Result<Self> {
        let stdin_closed = with_stdin.then(watch_stdin);
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            stdin_closed,
            was_signalled: false,
        })
    }

    pub async fn next(&mut self) -> &'static str {
        let stdin_closed = async {
            match self.stdin_closed.as_mut() {
                Some(closed) => drop(closed.await),
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = self.interrupt.recv() => self.signalled("SIGINT"),
            _ = self.terminate.recv() => self.signalled("SIGTERM"),
            () = stdin_closed => {
                self.stdin_closed = None;
                "standard input closed"
            }
        }
    }

    fn signalled(&mut self, name: &'static str) -> &'static str {
        self.was_signalled = true;
        name
    }

    /// Completes on a second signal, which asks for an immediate exit. Closing standard input does
    /// not count, because an exiting parent may both send a signal and close it.
    pub async fn insisted(&mut self) -> &'static str {
        loop {
            let was_signalled = self.was_signalled;
            let name = tokio::select! {
                _ = self.interrupt.recv() => self.signalled("SIGINT"),
                _ = self.terminate.recv() => self.signalled("SIGTERM"),
            };
            if was_signalled {
                return name;
            }
        }
    }
}

/// Uses a dedicated thread, because a read of standard input cannot be cancelled.
fn watch_stdin() -> oneshot::Receiver<()> {
    let (closed, is_closed) = oneshot::channel();
    std::thread::spawn(move || {
        // Input is discarded. An error counts as the end of input.
        let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        let _ = closed.send(());
    });
    is_closed
}

/// The operations that a leadership transfer needs from a node.
pub(crate) trait LeadershipTransfer: Sync {
    fn status(&self) -> NodeStatus;
    /// Whether this leader is in contact with a majority. Without one, no node can take over.
    fn hears_a_majority(&self) -> bool;
    /// Returns the time for one attempt.
    fn attempt_timeout(&self) -> Duration;
    fn transfer_leader(
        &self,
        within: Duration,
    ) -> impl Future<Output = Result<u64, TransferError>> + Send;
}

/// Tries to transfer leadership until this node is no longer the leader, no node can take over, or
/// `deadline` passes. Returns true if this node is not the leader.
///
/// When all nodes stop at once, the last leader loses its majority and does not wait for one.
pub(crate) async fn hand_over(node: &impl LeadershipTransfer, deadline: Instant) -> bool {
    loop {
        let status = node.status();
        if !status.leads() {
            return true;
        }
        let others = status
            .members
            .iter()
            .filter(|member| member.voter && member.node_id != status.node_id)
            .count();
        let left = deadline.saturating_duration_since(Instant::now());
        // A single voter has no successor.
        if others == 0 || left.is_zero() {
            return false;
        }
        match node.transfer_leader(left.min(node.attempt_timeout())).await {
            Ok(leader) => {
                tracing::info!(event = "leadership_handed_over", leader, "leadership transferred");
                return true;
            }
            Err(TransferError::NotLeader { .. }) => return true,
            Err(error) => {
                tracing::warn!(event = "hand_over_failed", %error, "leadership transfer failed");
                // Leave time for heartbeat responses, in case this node was re-elected.
                sleep(TRANSFER_RETRY_DELAY.min(left)).await;
                if node.status().leads() && !node.hears_a_majority() {
                    return false;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {

    use parking_lot::Mutex;
    use stampede_consensus::Role;
    use stampede_consensus::limits::TRANSFER_ATTEMPT_TIMEOUT;

    use super::*;
    use crate::readiness::tests::{healthy, member};

    /// A node that leads until a transfer succeeds. It returns the results in order, and then
    /// repeats the last.
    struct Scripted {
        answers: Mutex<Vec<Result<u64, TransferError>>>,
        status: Mutex<NodeStatus>,
        hears_a_majority: bool,
    }

    impl Scripted {
        fn leader(voters: u64, answers: &[Result<u64, TransferError>]) -> Self {
            let members = (1..=voters).map(member).collect();
            let status = NodeStatus {
                node_id: 1,
                role: Role::Leader,
                leader: Some(1),
                members,
                ..healthy()
            };
            Self {
                answers: Mutex::new(answers.to_vec()),
                status: Mutex::new(status),
                hears_a_majority: true,
            }
        }
    }

    impl LeadershipTransfer for Scripted {
        fn status(&self) -> NodeStatus {
            self.status.lock().clone()
        }

        fn hears_a_majority(&self) -> bool {
            self.hears_a_majority
        }

        fn attempt_timeout(&self) -> Duration {
            TRANSFER_ATTEMPT_TIMEOUT
        }

        async fn transfer_leader(&self, _within: Duration) -> Result<u64, TransferError> {
            let mut answers = self.answers.lock();
            let answer = if answers.len() > 1 { answers.remove(0) } else { answers[0].clone() };
            if answer.is_ok() {
                self.status.lock().role = Role::Follower;
            }
            answer
        }
    }

    fn in_a_while() -> Instant {
        Instant::now() + Duration::from_secs(60)
    }

    #[tokio::test]
    async fn transfer_is_retried_until_it_succeeds() {
        let node = Scripted::leader(
            3,
            &[Err(TransferError::Deadline), Err(TransferError::NotEligible(2)), Ok(3)],
        );
        assert!(hand_over(&node, in_a_while()).await);
        assert!(!node.status().leads());
    }

    #[tokio::test]
    async fn failing_transfer_ends_at_deadline() {
        let node = Scripted::leader(3, &[Err(TransferError::Deadline)]);
        let deadline = Instant::now() + Duration::from_millis(50);
        assert!(!hand_over(&node, deadline).await);
        assert!(Instant::now() >= deadline);
    }

    #[tokio::test]
    async fn leader_without_majority_tries_only_once() {
        let node = Scripted {
            hears_a_majority: false,
            ..Scripted::leader(3, &[Err(TransferError::Deadline)])
        };
        // The deadline is a minute away, so the transfer must end for another reason.
        let deadline = in_a_while();
        assert!(!hand_over(&node, deadline).await);
        assert!(Instant::now() < deadline);
    }

    #[tokio::test]
    async fn follower_and_single_voter_do_not_wait() {
        // The deadline is a minute away, so the transfer must end for another reason.
        let deadline = in_a_while();
        let node = Scripted::leader(1, &[Err(TransferError::Deadline)]);
        assert!(!hand_over(&node, deadline).await, "alone");
        node.status.lock().role = Role::Follower;
        assert!(hand_over(&node, deadline).await, "a follower");
        assert!(Instant::now() < deadline);
    }
}
