//! `drain --before-stop`: a hook that holds a supervisor's stop back while the majority needs the
//! node. It needs only that node's local socket, because the node asks its peers.
//!
//! Several nodes may be told to stop at once. Each drains itself before it looks at the others, so
//! of any two, at least one sees that the other is leaving.

use std::collections::BTreeSet;

use stampede_base::exit::{Code, Failure};
use stampede_proto::admin::report_service_client::ReportServiceClient;
use stampede_proto::admin::{GetNodesRequest, NodeDetails};
use tokio::time::{Instant, sleep};

use super::set_drained;
use crate::connection::Call;
use crate::limits::{BALANCER_NOTICE_TIME, HEALTH_POLL_INTERVAL, STOP_SETTLE_TIME};
use crate::status::status_within;
use crate::{Global, note};

/// The readiness check that a drained node fails.
const SERVING: &str = "serving";
/// A node that fails one of these readiness checks adds nothing to a quorum.
const VOTING: [&str; 3] = ["running", "leader", "ledger"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stop {
    Now,
    /// The reason may pass, as in an election, so it must last for [`STOP_SETTLE_TIME`].
    IfLasting,
    NotYet,
}

pub async fn run(global: &Global) -> Result<(), Failure> {
    let [address] = &global.admin[..] else {
        let message = "--before-stop applies to one node, but --admin names several";
        return Err(Failure::new(Code::Usage, message, "pass only that node's address or socket"));
    };

    let began = Instant::now();
    let mut last_needed = began;
    loop {
        let stop = match drain_and_decide(global, address).await {
            Ok(stop) => stop,
            Err(failure) if failure.code == Code::Denied => return Err(failure),
            // A node that does not respond is best stopped.
            Err(_) => Stop::IfLasting,
        };

        match stop {
            Stop::Now if began.elapsed() >= BALANCER_NOTICE_TIME => break,
            Stop::IfLasting if last_needed.elapsed() >= STOP_SETTLE_TIME => break,
            Stop::NotYet => last_needed = Instant::now(),
            Stop::Now | Stop::IfLasting => {}
        }
        sleep(HEALTH_POLL_INTERVAL).await;
    }

    note!("the node may now be stopped");
    Ok(())
}

async fn drain_and_decide(global: &Global, address: &str) -> Result<Stop, Failure> {
    set_drained(global, address, true, "stampede drain --before-stop".to_owned()).await?;
    let status = status_within(global, address, global.timeout).await?;
    let voters = status.members.iter().filter(|member| member.voter);
    let voters = voters.map(|member| member.node_id).collect();

    let call = Call::read("asking for the state of the other nodes");
    let node = global.admin_at(address);
    let survey = node.send(&call, ReportServiceClient::get_nodes, &GetNodesRequest {}).await?;
    Ok(decide(status.node_id, &voters, &survey.nodes))
}

fn decide(me: u64, voters: &BTreeSet<u64>, responding: &[NodeDetails]) -> Stop {
    // With fewer than three voters, every restart pauses the sales, however long it waits.
    if !voters.contains(&me) || voters.len() < 3 {
        return Stop::Now;
    }
    let Some(own) = responding.iter().find(|node| node.node_id == me) else {
        return Stop::IfLasting;
    };
    // A node shares a survey among its callers, so this one may be from before the drain.
    if !is_drained(own) {
        return Stop::NotYet;
    }

    let is_other_voter = |node: &&NodeDetails| node.node_id != me && voters.contains(&node.node_id);
    let others: Vec<_> = responding.iter().filter(is_other_voter).collect();
    let voting = || others.iter().filter(|node| votes(node));
    let quorum = voters.len() / 2 + 1;

    let staying = voting().filter(|node| !is_drained(node)).count();
    if staying >= quorum {
        return Stop::Now;
    }

    // Of the nodes that wait to stop, the one with the highest id goes first.
    let going_later = voting().filter(|node| is_drained(node) && node.node_id < me).count();
    let is_next = staying + going_later >= quorum;
    let is_cluster_stopping = others.iter().all(|node| is_drained(node));
    if is_next || is_cluster_stopping || !votes(own) { Stop::IfLasting } else { Stop::NotYet }
}

fn is_drained(node: &NodeDetails) -> bool {
    node.failing_checks.iter().any(|check| check == SERVING)
}

fn votes(node: &NodeDetails) -> bool {
    !node.failing_checks.iter().any(|check| VOTING.contains(&check.as_str()))
}

#[cfg(test)]
mod tests {
    use stampede_node::readiness::READINESS;

    use super::*;

    /// Each letter is a voter: ready, drained, cut off, both of those (`x`), or `-` for down.
    fn decision(me: u64, states: &str) -> Stop {
        let voters = (1..).take(states.len()).collect();
        let up = (1..).zip(states.chars()).filter(|(_, state)| *state != '-');
        let nodes = up.map(|(node_id, state)| {
            let failing: &[&str] = match state {
                'd' => &[SERVING],
                'c' => &["leader"],
                'x' => &["leader", SERVING],
                _ => &[],
            };
            let failing_checks = failing.iter().map(ToString::to_string).collect();
            NodeDetails { node_id, failing_checks, ..NodeDetails::default() }
        });
        decide(me, &voters, &nodes.collect::<Vec<_>>())
    }

    #[test]
    fn node_waits_only_while_a_working_majority_needs_it() {
        for (me, states, expected) in [
            (3, "rrd", Stop::Now),
            (3, "rrr", Stop::NotYet),
            (3, "-rd", Stop::NotYet),
            (3, "crd", Stop::NotYet),
            (4, "-rr", Stop::Now),
            (2, "rd", Stop::Now),
            // Two are told to stop at once.
            (3, "rdd", Stop::IfLasting),
            (2, "rdd", Stop::NotYet),
            (2, "rd-", Stop::NotYet),
            (4, "rrrdd", Stop::Now),
            (4, "rrddd", Stop::IfLasting),
            (3, "rrddd", Stop::NotYet),
            // The whole cluster is stopped, or is down already.
            (1, "ddd", Stop::IfLasting),
            (2, "-dd", Stop::IfLasting),
            (3, "c-x", Stop::IfLasting),
        ] {
            assert_eq!(decision(me, states), expected, "node {me} of {states}");
        }
    }

    #[test]
    fn checks_have_the_names_that_a_node_reports() {
        assert!(VOTING.iter().chain([&SERVING]).all(|name| READINESS.contains(name)));
    }
}
