//! Guards that stop a run: wall time, disk use, loss of contact, money at risk, real traffic and
//! alerts.
//!
//! `guards.quorum_margin` is checked before each fault instead, in `faults`.

use std::path::Path;
use std::time::Duration;

use futures_util::future::OptionFuture;
use stampede_chaos_cluster::limits::GUARD_POLL_INTERVAL;
use stampede_chaos_cluster::{Cluster, Node};
use stampede_chaos_history::Recorder;
use stampede_chaos_host::resources::footprint::bytes_below;
use stampede_chaos_proto::admin::GetStatusResponse;
use stampede_chaos_scenario::{Guards, MoneyAtRisk};
use stampede_chaos_util::slowdown::{self, Deadline};
use tokio::time::Instant;

use super::monitoring::AlertWatch;
use super::production::real_traffic;
use crate::limits;

/// Waits until a guard trips, and returns the reason. The text also explains each node that exited
/// unexpectedly or waits for a repair.
pub(crate) async fn trip(
    guards: &Guards,
    folder: &Path,
    cluster: &Cluster,
    (alerts, recorder): (Option<&AlertWatch>, &Recorder),
) -> String {
    let reason = tokio::select! {
        Some(reason) = OptionFuture::from(guards.real_traffic.map(|limit| real_traffic::trip(limit, cluster))) => reason,
        Some(reason) = OptionFuture::from(alerts.map(|alerts| alerts.trip(recorder))) => reason,
        reason = watch_time_and_disk(guards, folder) => reason,
        reason = watch_nodes(guards, cluster) => reason,
    };
    let causes = cluster.nodes().iter().filter_map(|node| {
        let log = if node.is_running() { node.last_words().ok() } else { None };
        let cause = log.and_then(|log| repair_awaited(&log));
        let waiting = cause.map(|cause| format!("node {} waits for a repair: {cause}", node.id()));
        waiting.or_else(|| node.unexpected_exit_reports().pop())
    });
    [reason].into_iter().chain(causes).collect::<Vec<_>>().join("; ")
}

/// Returns the cause, if the last line of a node's log says that it waits for a repair.
fn repair_awaited(log: &str) -> Option<String> {
    let line: serde_json::Value = serde_json::from_str(log.lines().next_back()?).ok()?;
    let cause = line["detail"].as_str().filter(|_| line["event"] == "repair_waiting")?;
    Some(cause.replace(char::is_control, " "))
}

async fn watch_time_and_disk(guards: &Guards, folder: &Path) -> String {
    let deadline = Deadline::after(guards.wall_time.get());
    loop {
        tokio::time::sleep(deadline.remaining().min(limits::GUARD_INTERVAL)).await;
        if deadline.has_passed() {
            return format!("guards.wall_time: the run took longer than {}", guards.wall_time);
        }
        let bytes = bytes_below(folder);
        if bytes > guards.disk.bytes() {
            return format!(
                "guards.disk: the run's folder uses {} MiB, and the limit is {}",
                bytes >> 20,
                guards.disk
            );
        }
    }
}

async fn watch_nodes(guards: &Guards, cluster: &Cluster) -> String {
    let mut silence =
        guards.no_contact.map(|allowed| NoContactGuard { allowed: allowed.get(), last: None });
    let mut money = guards.money_at_risk.map(|allowed| MoneyGuard { allowed, above_since: None });
    if silence.is_none() && money.is_none() {
        std::future::pending::<()>().await;
    }
    loop {
        tokio::time::sleep(GUARD_POLL_INTERVAL).await;
        let are_exits_expected = cluster.nodes().iter().all(Node::is_exit_expected);
        let statuses = cluster.statuses().await;
        let now = Instant::now();
        // The time that other programs took does not count as silence.
        let slowed_now = now - slowdown::time_lost();
        let silent = silence.as_mut().and_then(|silence| {
            silence.observe(!statuses.is_empty(), are_exits_expected, slowed_now)
        });
        let at_risk = money.as_mut().and_then(|money| money.observe(at_risk_idr(&statuses), now));
        if let Some(reason) = silent.or(at_risk) {
            return reason;
        }
    }
}

/// The state of the guard `guards.no_contact`.
struct NoContactGuard {
    allowed: Duration,
    /// The last time at which a node responded, or at which all nodes were expected to be down.
    /// `None` until the first response.
    last: Option<Instant>,
}

impl NoContactGuard {
    /// `are_exits_expected`: every node is expected to exit, because of a fault or the end of the
    /// run.
    fn observe(
        &mut self,
        any_responds: bool,
        are_exits_expected: bool,
        now: Instant,
    ) -> Option<String> {
        let is_silent = self.last.is_some() && !any_responds && !are_exits_expected;
        if !is_silent {
            self.last = if any_responds { Some(now) } else { self.last.map(|_| now) };
            return None;
        }
        let silent = now.duration_since(self.last?);
        let allowed = humantime::format_duration(self.allowed);
        (silent > self.allowed)
            .then(|| format!("guards.no_contact: no node has responded for more than {allowed}"))
    }
}

/// The state of the guard `guards.money_at_risk`.
struct MoneyGuard {
    allowed: MoneyAtRisk,
    above_since: Option<Instant>,
}

impl MoneyGuard {
    /// Returns the reason to stop once the amount has been above the limit for too long.
    /// `at_risk_idr` is `None` if no node reports it. Such a poll does not reset the timer.
    fn observe(&mut self, at_risk_idr: Option<u64>, now: Instant) -> Option<String> {
        let at_risk = at_risk_idr?;
        let above = self.allowed.above_idr;
        let lasts = self.allowed.lasts;
        if at_risk <= above {
            self.above_since = None;
            return None;
        }
        let since = *self.above_since.get_or_insert(now);
        (now.duration_since(since) >= lasts.get()).then(|| {
            format!(
                "guards.money_at_risk: {at_risk} IDR received but neither issued nor refunded; \
                 above the limit of {above} IDR for {lasts}"
            )
        })
    }
}

/// Money that was received but not settled, according to the node with the highest applied index.
/// The total `refund_due_idr` would not do, because it misses money that the ledger has lost track
/// of.
pub(crate) fn at_risk_idr(statuses: &[(u16, GetStatusResponse)]) -> Option<u64> {
    let newest =
        statuses.iter().map(|(_, status)| status).max_by_key(|status| status.applied_index)?;
    let totals = newest.totals?;
    let settled = [
        totals.issued_value_idr,
        totals.fees_idr,
        totals.held_idr,
        totals.refunded_idr,
        totals.reversed_idr,
    ];
    let settled_idr =
        settled.into_iter().fold(0, i64::saturating_add).saturating_sub(totals.lost_idr);
    // If more was settled than received, the checker reports it (V6).
    Some(totals.received_idr.saturating_sub(settled_idr).try_into().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use stampede_chaos_proto::admin::Totals;
    use stampede_chaos_scenario::{Size, Span};

    use super::*;

    #[test]
    fn cause_of_a_repair_is_quoted_only_while_the_node_waits() {
        let waiting = r#"{"event":"repair_waiting","detail":"snapshot 5 is\ncorrupt"}"#;
        assert_eq!(
            repair_awaited(&format!("cut line\n{waiting}\n")).unwrap(),
            "snapshot 5 is corrupt"
        );
        assert_eq!(
            [repair_awaited(&format!("{waiting}\n{{}}\n")), repair_awaited("")],
            [None, None]
        );
    }

    #[tokio::test]
    async fn disk_and_wall_time_guards_trip() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("big"), vec![0; 2048]).unwrap();
        let disk = Size::try_from("1KiB".to_owned()).unwrap();
        let guards = Guards { wall_time: Span::from_millis(60_000), disk, ..Guards::default() };
        assert!(watch_time_and_disk(&guards, folder.path()).await.starts_with("guards.disk"));
        let guards = Guards { wall_time: Span::from_millis(5), ..Guards::default() };
        assert!(watch_time_and_disk(&guards, folder.path()).await.starts_with("guards.wall_time"));
    }

    /// Each poll has its time in seconds, whether any node responds, and whether all nodes are
    /// expected to exit.
    fn silence(looks: &[(u64, bool, bool)]) -> Vec<bool> {
        let mut silence = NoContactGuard { allowed: Duration::from_secs(10), last: None };
        let start = Instant::now();
        let look = |(s, answers, stopping): &(u64, bool, bool)| {
            silence.observe(*answers, *stopping, start + Duration::from_secs(*s))
        };
        looks.iter().map(look).map(|reason| reason.is_some()).collect()
    }

    #[test]
    fn unresponsive_nodes_trip_no_contact() {
        let answers = |s| (s, true, false);
        let silent = |s| (s, false, false);
        assert_eq!(
            silence(&[answers(0), silent(1), silent(10), silent(11)]),
            [false, false, false, true]
        );
        assert_eq!(
            silence(&[answers(0), silent(9), answers(10), silent(20), silent(21)]),
            [false, false, false, false, true]
        );
    }

    #[test]
    fn starting_or_stopped_nodes_do_not_trip_no_contact() {
        let answers = |s| (s, true, false);
        let silent = |s| (s, false, false);
        let stopping = |s| (s, false, true);
        assert_eq!(silence(&[silent(0), silent(30)]), [false, false]);
        assert_eq!(silence(&[answers(0), stopping(5), stopping(60)]), [false, false, false]);
        let started_again =
            silence(&[answers(0), stopping(5), stopping(60), silent(61), silent(70), silent(71)]);
        assert_eq!(
            started_again,
            [false, false, false, false, false, true],
            "from when they should have come"
        );
    }

    /// Each poll has its time in seconds, and the reported amount at risk.
    fn money(looks: &[(u64, Option<u64>)]) -> Vec<bool> {
        let allowed = MoneyAtRisk { above_idr: 1_000, lasts: Span::from_millis(5_000) };
        let mut money = MoneyGuard { allowed, above_since: None };
        let start = Instant::now();
        let look = |(s, at_risk): &(u64, Option<u64>)| {
            money.observe(*at_risk, start + Duration::from_secs(*s))
        };
        looks.iter().map(look).map(|reason| reason.is_some()).collect()
    }

    #[test]
    fn money_guard_trips_only_if_the_risk_persists() {
        assert_eq!(
            money(&[(0, Some(1_001)), (4, Some(9_000)), (5, Some(1_001))]),
            [false, false, true]
        );
        assert_eq!(
            money(&[(0, Some(1_000)), (60, Some(1_000))]),
            [false, false],
            "so much is allowed"
        );
        assert_eq!(
            money(&[(0, Some(1_001)), (4, Some(0)), (5, Some(1_001)), (9, Some(1_001))]),
            [false; 4]
        );
        assert_eq!(
            money(&[(0, Some(1_001)), (9, None), (10, Some(1_001))]),
            [false, false, true],
            "a missing report does not reset the timer"
        );
        assert_eq!(money(&[(0, Some(1_001)), (9, None), (10, Some(0))]), [false; 3]);
    }

    #[test]
    fn money_at_risk_comes_from_the_newest_ledger() {
        let status = |applied_index, totals| {
            (1, GetStatusResponse { applied_index, totals, ..GetStatusResponse::default() })
        };
        let totals = |received_idr, refund_due_idr| {
            Some(Totals {
                received_idr,
                issued_value_idr: 60,
                held_idr: 5,
                refund_due_idr,
                refunded_idr: 20,
                ..Totals::default()
            })
        };
        assert_eq!(at_risk_idr(&[status(7, totals(100, 15)), status(6, totals(900, 0))]), Some(15));
        assert_eq!(
            at_risk_idr(&[status(7, totals(100, 0))]),
            Some(15),
            "money that is in no sum hangs too"
        );
        assert_eq!(at_risk_idr(&[status(7, totals(80, 0))]), Some(0));
        assert_eq!((at_risk_idr(&[]), at_risk_idr(&[status(7, None)])), (None, None));
    }
}
