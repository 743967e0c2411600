//! Detection of a cluster that does not come back, with the reasons that its nodes give.
//!
//! The watch runs beside the phases. It keeps its report on disk for as long as the outage lasts,
//! so that the checker sees the outage even if a guard stops the run.

use std::convert::Infallible;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context;
use futures_util::future::join_all;
use nix::sys::signal::Signal;
use stampede_chaos_cluster::{Cluster, Node};
use stampede_chaos_history::cluster::STORAGE_IO;
use stampede_chaos_history::cluster::repair::RepairSample;
use stampede_chaos_history::final_state::Outage;
use stampede_chaos_history::{Recorder, RunFolder};
use stampede_chaos_proto::admin::GetStatusResponse;
use stampede_chaos_util::slowdown::Deadline;
use tokio::sync::watch;

use crate::limits;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Service {
    /// The cluster serves, or the tool has no evidence of an outage.
    Presumed,
    /// The cluster does not serve, but still has time.
    Awaited,
    Lost,
}

pub(crate) struct OutageWatch {
    /// With a disaster, no outage before the heal is reported. During some of its steps no cluster
    /// runs, although no fault is active.
    has_disaster: bool,
    is_healed: AtomicBool,
    service: watch::Sender<Service>,
}

impl OutageWatch {
    pub(crate) fn new(has_disaster: bool) -> Self {
        let service = watch::Sender::new(Service::Presumed);
        Self { has_disaster, is_healed: AtomicBool::new(false), service }
    }

    /// Records the heal. After it, no fault excuses an outage, even if the fault still counts as
    /// active because its node never came back.
    pub(crate) fn note_heal(&self) {
        self.is_healed.store(true, Ordering::Relaxed);
    }

    /// Waits until the healed cluster serves or its time is up. [`Self::watch`] must be running.
    pub(crate) async fn is_service_lost(&self) -> bool {
        let mut receiver = self.service.subscribe();
        let decided = receiver.wait_for(|service| *service != Service::Awaited).await;
        decided.is_ok_and(|service| *service == Service::Lost)
    }

    /// Returns only if the report cannot be written.
    pub(crate) async fn watch(
        &self,
        cluster: &Cluster,
        recorder: &Recorder,
        folder: &RunFolder,
    ) -> anyhow::Result<Infallible> {
        let nodes = cluster.nodes();
        let mut start_ns = None;
        let mut timer = GraceTimer::default();
        loop {
            tokio::time::sleep(limits::OUTAGE_POLL_INTERVAL).await;
            let statuses = join_all(nodes.iter().map(Node::status_patiently)).await;
            let is_local = nodes.iter().all(Node::is_local);
            // Writes do not count as stalled while a disk is low. The machine's own disk may be
            // nearly full, and a node is then right to reject orders.
            let has_space = statuses.iter().flatten().all(|status| !status.disk_low);
            let is_stalled = is_local && has_space && self.have_writes_stalled(recorder);
            let serves = !is_stalled && statuses.iter().flatten().any(is_serving);
            // A silent external node proves no outage, because the tool's own connection may have
            // failed.
            let is_hidden = !is_local && statuses.contains(&None);
            if serves || is_hidden {
                start_ns = None;
                timer = GraceTimer::default();
                Outage::remove(folder).context("removing outage.json")?;
                self.service.send_replace(Service::Presumed);
                continue;
            }
            let since_ns = *start_ns.get_or_insert_with(|| recorder.now_ns());
            let is_overdue = timer.is_overdue(self.is_excused(recorder), limits::OUTAGE_DEADLINE);
            let failed = nodes.iter().filter(|node| keeps_exiting(node)).count();
            if is_overdue || 2 * failed >= nodes.len() {
                let outage = Outage { since_ns, reasons: reasons(nodes, &statuses).await };
                outage.write(folder).context("writing outage.json")?;
                self.service.send_replace(Service::Lost);
            } else {
                self.service.send_replace(Service::Awaited);
            }
        }
    }

    fn have_writes_stalled(&self, recorder: &Recorder) -> bool {
        let times = recorder.write_times();
        let sent_ns = times.sent_ns();
        let unanswered = Duration::from_nanos(sent_ns.saturating_sub(times.answered_ns()));
        let idle = Duration::from_nanos(recorder.now_ns().saturating_sub(sent_ns));
        self.is_healed.load(Ordering::Relaxed) && is_stall(unanswered, idle, *self.service.borrow())
    }

    fn is_excused(&self, recorder: &Recorder) -> bool {
        let has_fault = self.has_disaster || !recorder.faults().now().is_empty();
        has_fault && !self.is_healed.load(Ordering::Relaxed)
    }
}

/// The time that a cluster without service has left. It starts again after each fault.
#[derive(Default)]
struct GraceTimer(Option<Deadline>);

impl GraceTimer {
    fn is_overdue(&mut self, is_excused: bool, grace: Duration) -> bool {
        if is_excused {
            self.0 = None;
            return false;
        }
        self.0.get_or_insert_with(|| Deadline::after(grace)).has_passed()
    }
}

/// Whether writes have stalled. If the clients are idle, the lack of responses proves nothing. The
/// exception is a service that is already lost: the outage does not end because the clients give
/// up.
fn is_stall(unanswered: Duration, idle: Duration, service: Service) -> bool {
    let is_tested = idle < limits::WRITE_IDLE_MIN || service == Service::Lost;
    is_tested && unanswered >= limits::WRITE_STALL_MIN
}

fn is_serving(status: &GetStatusResponse) -> bool {
    status.hears_leader && !status.ledger_differs && status.fork.is_none()
}

/// Whether the node is down, and has exited more often than the supervisor restarts it. Exits that
/// the machine may have caused are not counted.
fn keeps_exiting(node: &Node) -> bool {
    let exits = node.unexpected_exits();
    let own = exits.iter().filter(|exit| {
        // A disk failure does not count, because the machine's own disk may be the cause.
        exit.signal != Some(Signal::SIGKILL as i32) && exit.code != Some(STORAGE_IO)
    });
    node.ended_by_itself() && own.count() > limits::SUPERVISED_RESTARTS_MAX
}

/// Returns a sentence for each node. The nodes that name a cause come first.
async fn reasons(nodes: &[Node], statuses: &[Option<GetStatusResponse>]) -> Vec<String> {
    let mut causes = Vec::new();
    let mut symptoms = Vec::new();
    for (node, status) in nodes.iter().zip(statuses) {
        let id = node.id();
        let cause = match node.wait_down(Duration::ZERO).await {
            Some(exit) => Some(format!("exited with {}", node.describe(exit))),
            None => status.as_ref().and_then(reported_cause).or_else(|| logged_cause(node)),
        };
        match (cause, status) {
            (Some(cause), _) => causes.push(format!("node {id} {cause}")),
            (None, Some(status)) if status.hears_leader => {
                symptoms.push(format!("node {id} has a leader, but no write succeeds"));
            }
            (None, Some(_)) => symptoms.push(format!("node {id} has no leader")),
            (None, None) => symptoms.push(format!("node {id} does not respond")),
        }
    }
    causes.append(&mut symptoms);
    causes
}

fn reported_cause(status: &GetStatusResponse) -> Option<String> {
    if let Some(dead_end) = RepairSample::from_status(status).dead_end() {
        return Some(format!("reports {dead_end}"));
    }
    if let Some(repair) = &status.repair {
        return Some(format!("waits for a repair ({}: {})", repair.cause, repair.detail));
    }
    if status.ledger_differs {
        return Some("reports that its ledger differs from the others".to_owned());
    }
    // Problems with reaching a peer or with backups are skipped. An unreachable peer is only a
    // symptom, and that peer's own report gives the cause.
    let is_own = |cause: &str| !matches!(cause, "refused" | "timeout" | "backup");
    let problem = status.problems.iter().find(|problem| is_own(&problem.cause))?;
    Some(format!("reports: {}", problem.description))
}

/// Only a local node has a log that the tool can read.
fn logged_cause(node: &Node) -> Option<String> {
    last_error(&node.last_words().ok()?)
}

/// The last error, or wait for a repair, in a node's log. Lines without an event come from
/// libraries and are skipped.
fn last_error(log: &str) -> Option<String> {
    log.lines().rev().find_map(|line| {
        let line: serde_json::Value = serde_json::from_str(line).ok()?;
        let event = line["event"].as_str()?;
        let text =
            ["reason", "detail", "message"].into_iter().find_map(|key| line[key].as_str())?;
        (line["level"] == "ERROR" || event == "repair_waiting").then(|| format!("logged: {text}"))
    })
}

#[cfg(test)]
mod tests {
    use stampede_chaos_proto::admin::{Fork, RepairStatus};

    use super::*;

    #[test]
    fn fault_excuses_an_outage_and_restarts_its_time() {
        let hour = Duration::from_secs(3_600);
        let mut timer = GraceTimer::default();
        assert!(timer.is_overdue(false, Duration::ZERO));
        assert!(timer.is_overdue(false, hour), "the first deadline stands");
        assert!(!timer.is_overdue(true, Duration::ZERO));
        assert!(!timer.is_overdue(false, hour));
    }

    #[test]
    fn only_clients_that_keep_writing_prove_a_stall() {
        let minute = Duration::from_secs(60);
        assert!(is_stall(minute, Duration::ZERO, Service::Presumed));
        assert!(!is_stall(minute, minute, Service::Awaited));
        assert!(is_stall(minute, minute, Service::Lost));
        assert!(!is_stall(Duration::ZERO, Duration::ZERO, Service::Lost));
    }

    #[test]
    fn status_gives_the_cause_of_an_outage() {
        let mut status = GetStatusResponse { hears_leader: true, ..GetStatusResponse::default() };
        assert!(is_serving(&status));
        assert_eq!(reported_cause(&status), None);
        status.repair = Some(RepairStatus {
            cause: "corruption".into(),
            detail: "an index lacks entries".into(),
            ..RepairStatus::default()
        });
        assert_eq!(
            reported_cause(&status).unwrap(),
            "waits for a repair (corruption: an index lacks entries)"
        );
        status.fork = Some(Fork::default());
        assert!(!is_serving(&status));
        assert!(reported_cause(&status).unwrap().starts_with("reports a fork"));
    }

    #[test]
    fn log_gives_the_last_error_of_the_node_itself() {
        let log = [
            r#"{"level":"ERROR","event":"fatal","message":"exiting","reason":"no space"}"#,
            r#"{"level":"ERROR","message":"a library"}"#,
            r#"{"level":"WARN","event":"peer_gone","message":"peer is unreachable"}"#,
        ];
        assert_eq!(last_error(&log.join("\n")).unwrap(), "logged: no space");
        assert_eq!(last_error(&log[1..].join("\n")), None);
    }
}
