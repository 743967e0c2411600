//! Assessment of forks and of nodes in repair, for `status` and `health`.
//!
//! A node in repair can look uninitialised, partitioned or diverged, and so can the nodes of a
//! fork. The advice for those conditions would discard data, so repairs and forks are checked
//! first.

use std::collections::BTreeSet;

use stampede_base::exit::{Code, Failure};
use stampede_proto::admin::{Fork, GetStatusResponse, HaltCause};

use super::diagnosis;
use super::waiting::{has_stores, resumes_if_whole};

pub(super) const WAIT: &str =
    "no action is needed: a repair finishes by itself; wait for it with `stampede health --wait`";
const ASK_ALL: &str =
    "pass the admin addresses of all members to --admin, and start those that do not respond";
const IF_GIVEN_UP: &str =
    "a member that was given up cannot rejoin: see \"Giving up a member\" in the manual";
const COMPARE: &str =
    "keep every node's data, and list the orders of each history with `stampede recover compare`";
pub(super) const LOST_MAJORITY_STEPS: &str = "with the installer, run `stampede generate cluster prod --restore --hosts HOSTS \
     --survivor HOST`, and the commands that it prints; first read \
     docs/operate/disaster-recovery.md#recover-from-a-lost-majority";
pub const HISTORY_LOST: &str =
    "history is lost: no remaining node has all writes that may have been acknowledged";
pub const LEDGERS_DISAGREE: &str =
    "sales have stopped, because the voters' ledgers differ and no majority agrees";
pub const CHOOSE_LEDGER: &str = "start every voter that is down, which lets a majority decide; if none can, run \
     `stampede check invariants` against each node, and name the right ledger with `stampede \
     member choose-ledger NODE_ID --dry-run`";

pub(super) fn fork_message(node: u64, other_node: u64, log_index: u64) -> String {
    format!(
        "the history has forked: nodes {node} and {other_node} have committed different entries \
         by log index {log_index}"
    )
}

pub fn fork_failure(code: Code, fork: &Fork) -> Failure {
    let halted =
        |why: &str| format!("the cluster has halted: node {} found that {why}", fork.node_id);
    let (message, next) = match fork.cause() {
        HaltCause::Nodes => {
            (fork_message(fork.node_id, fork.other_node_id, fork.log_index), COMPARE)
        }
        HaltCause::TargetHistory => (
            halted(
                "the backup target has history that the nodes lack, as after a start on old \
                 copies of their disks",
            ),
            "keep every node's data and the target, and go on with `stampede recover` or \
             `stampede backup restore`",
        ),
        HaltCause::RestoredElsewhere => (
            halted(
                "a restore is recorded in the backup target, so another cluster continues this one",
            ),
            "stop these nodes and keep their data; if the restored cluster was never used, go on \
             with `stampede recover`, and pass its id to --unused-restore",
        ),
    };
    Failure::new(code, message, next)
}

/// Returns the advice for a diverged node. `by_hand` is what to do if it does not repair itself.
pub fn rebuild_or(by_hand: &str) -> String {
    format!(
        "in a cluster that sells it rebuilds itself, unless `repair.automatic` is off; otherwise \
         {by_hand}"
    )
}

/// # Errors
/// A node reports a fork or lost history. Neither ends without an operator.
pub(super) fn check_history(answers: &[GetStatusResponse]) -> Result<(), Failure> {
    if let Some(fork) = answers.iter().find_map(|status| status.fork.as_ref()) {
        return Err(fork_failure(Code::Unhealthy, fork));
    }
    if answers.iter().filter_map(|status| status.repair.as_ref()).any(|repair| repair.history_lost)
    {
        let next = "keep every node's data; waiting does not help, and `stampede recover` is the \
                    way on: pass it the data of any member that was given up too, which may have \
                    those writes";
        return Err(Failure::new(Code::Unhealthy, HISTORY_LOST, next));
    }
    Ok(())
}

/// Returns a phrase such as "nodes 1, 2 are in repair", or `None` if no node is in repair.
pub(super) fn in_repair(answers: &[GetStatusResponse]) -> Option<String> {
    let ids = ids_where(answers, |status| status.repair.is_some());
    (!ids.is_empty())
        .then(|| format!("{} {} in repair", nodes(&ids), if ids.len() == 1 { "is" } else { "are" }))
}

/// If repairs explain why there is no leader, returns that explanation and the next step.
/// `has_silent` says whether any queried address failed to respond.
pub(super) fn cause_of_no_leader(
    answers: &[GetStatusResponse],
    voters: &BTreeSet<u64>,
    has_silent: bool,
) -> Option<(String, String)> {
    let in_repair = in_repair(answers)?;
    let intact = ids_where(answers, |status| status.repair.is_none());
    // If the intact voters are a majority, they can elect a leader by themselves. The repairs are
    // then not the cause.
    if voters.intersection(&intact).count() > voters.len() / 2 {
        return None;
    }
    let responding: BTreeSet<u64> = answers.iter().map(|status| status.node_id).collect();
    let absent = voters - &responding;
    let repairs = answers.iter().filter_map(|status| status.repair.as_ref());
    let reported: BTreeSet<u64> = repairs.flat_map(|repair| &repair.waits_for).copied().collect();
    let awaited = if reported.is_empty() && has_silent { &absent } else { &reported };
    let down = awaited - &responding;
    let without_stores = ids_where(answers, |status| !has_stores(status));
    let missing = &down | &without_stores;
    let rest_is_majority = (voters - &missing).len() > voters.len() / 2;
    let blocking = if rest_is_majority { &missing & awaited } else { missing };
    let cause_at = |nodes: &BTreeSet<u64>| {
        nodes.difference(&without_stores).find_map(|node| diagnosis::cause_at(answers, *node))
    };
    let next = if !blocking.is_empty() {
        let can_give_up = rest_is_majority && !reported.is_empty();
        let mut steps = steps_without_loss(answers, &down);
        if voters.is_empty() {
            steps.push(ASK_ALL.to_owned());
        }
        steps.push(last_resort(&blocking, can_give_up));
        steps.join("; ")
    } else if !awaited.is_empty() {
        let next = cause_at(awaited)
            .map_or("check the network between the members", |cause| &cause.next_step);
        format!("the repair needs every member to respond on its peer port: {next}; {IF_GIVEN_UP}")
    } else if absent.is_empty() && !voters.is_empty() {
        cause_at(voters).map_or(WAIT, |cause| &cause.next_step).to_owned()
    } else {
        ASK_ALL.to_owned()
    };
    let mut cause = in_repair;
    if !awaited.is_empty() {
        cause.push_str(&format!(", waiting for {}", nodes(awaited)));
    }
    if !without_stores.is_empty() {
        cause.push_str(&format!("; the stores of {} are unusable", nodes(&without_stores)));
    }
    Some((cause, next))
}

fn steps_without_loss(answers: &[GetStatusResponse], down: &BTreeSet<u64>) -> Vec<String> {
    let mut steps = Vec::new();
    if !down.is_empty() {
        steps.push(format!("start or reconnect {}, which loses nothing", nodes(down)));
    }
    let resumable = ids_where(answers, resumes_if_whole);
    if !resumable.is_empty() {
        steps.push(format!(
            "put back any files of {} that were moved or are not mounted, which loses nothing",
            nodes(&resumable)
        ));
    }
    steps
}

/// Returns the advice for the case that the `blocking` members never return with their data.
fn last_resort(blocking: &BTreeSet<u64>, can_give_up: bool) -> String {
    if !can_give_up {
        return format!(
            "only if no majority of the voters can return with their data, keep every node's \
             files and use `stampede recover`: {LOST_MAJORITY_STEPS}"
        );
    }
    let ids: Vec<String> = blocking.iter().map(ToString::to_string).collect();
    format!(
        "only if the data of {} is gone for good, run `stampede member give-up {} --dry-run`, \
         which says what is risked; if that finds lost history, use `stampede recover`",
        nodes(blocking),
        ids.join(" ")
    )
}

fn ids_where(
    answers: &[GetStatusResponse],
    matches: impl Fn(&GetStatusResponse) -> bool,
) -> BTreeSet<u64> {
    answers.iter().filter(|status| matches(status)).map(|status| status.node_id).collect()
}

pub fn nodes(ids: &BTreeSet<u64>) -> String {
    let listed: Vec<String> = ids.iter().map(ToString::to_string).collect();
    format!("node{} {}", if ids.len() == 1 { "" } else { "s" }, listed.join(", "))
}

#[cfg(test)]
mod tests {
    use stampede_api::wire::waiting::WaitingNode;
    use stampede_proto::admin::{Member, NodeRole, Problem, RepairStatus};

    use super::super::assessment::{assess, check_quorum_without, prefix_health_word};
    use super::*;

    type Status = GetStatusResponse;

    fn follower(node_id: u64) -> Status {
        Status {
            node_id,
            role: NodeRole::Follower.into(),
            committed_index: 5,
            applied_index: 5,
            digest: "d1".to_owned(),
            hears_leader: true,
            members: (1..=3)
                .map(|node_id| Member { node_id, voter: true, ..Member::default() })
                .collect(),
            ..Status::default()
        }
    }

    fn leaderless(node_id: u64) -> Status {
        Status { hears_leader: false, ..follower(node_id) }
    }

    fn repair(state: &str, cause: &str) -> RepairStatus {
        RepairStatus { state: state.to_owned(), cause: cause.to_owned(), ..RepairStatus::default() }
    }

    fn waiting(node_id: u64, waits_for: &[u64]) -> Status {
        let repair =
            RepairStatus { waits_for: waits_for.to_vec(), ..repair("waiting", "torn_write") };
        Status { repair: Some(repair), ..leaderless(node_id) }
    }

    /// Returns the status of a node that has set its stores aside.
    fn rebuilding(node_id: u64) -> Status {
        let repair = Some(repair("catching_up", "corruption"));
        Status {
            node_id,
            role: NodeRole::Learner.into(),
            hears_leader: true,
            repair,
            ..Status::default()
        }
    }

    fn cannot_reach(peer_id: u64, status: Status) -> Status {
        let problem = Problem {
            cause: "dns".into(),
            peer_id,
            description: "no such host".into(),
            next_step: "fix DNS".into(),
        };
        Status { problems: vec![problem], ..status }
    }

    fn assessed_failure(answers: &[Status], asked: usize) -> Failure {
        prefix_health_word(assess(answers, asked, &BTreeSet::new())).unwrap_err()
    }

    #[test]
    fn fork_comes_before_every_other_verdict() {
        let forked = Status {
            fork: Some(Fork { node_id: 3, other_node_id: 1, log_index: 6, ..Fork::default() }),
            ..leaderless(3)
        };
        let lost = RepairStatus { history_lost: true, ..repair("waiting", "lost_writes") };
        for other in [
            follower(1),
            Status { ledger_differs: true, ..follower(1) },
            Status { digest: "d2".to_owned(), ..follower(1) },
            Status { role: NodeRole::Shutdown.into(), ..follower(1) },
            cannot_reach(1, Status { role: NodeRole::Uninitialized.into(), ..leaderless(1) }),
            Status { repair: Some(lost), ..leaderless(1) },
            rebuilding(1),
        ] {
            let failure = assessed_failure(&[other, forked.clone()], 3);
            assert_eq!(
                failure.message,
                "unhealthy: the history has forked: nodes 3 and 1 have committed different \
                 entries by log index 6"
            );
            assert!(failure.next.contains("`stampede recover compare`"), "{failure}");
            assert!(
                !["corrupt", "diverged", "replace"].iter().any(|word| failure.next.contains(word)),
                "{failure}"
            );
        }
    }

    #[test]
    fn repair_under_a_leader_is_degraded_and_needs_no_operator() {
        for (third, cause) in [
            (waiting(3, &[]), "torn_write"),
            (Status { digest: "d2".to_owned(), ..waiting(3, &[]) }, "torn_write"),
            (rebuilding(3), "corruption"),
            (
                Status {
                    role: NodeRole::Uninitialized.into(),
                    hears_leader: false,
                    ..rebuilding(3)
                },
                "corruption",
            ),
            (Status { ledger_differs: true, ..rebuilding(3) }, "corruption"),
            // This node knows the leader's commit position, but no members yet.
            (Status { committed_index: 6, ..rebuilding(3) }, "corruption"),
        ] {
            let all = [cannot_reach(3, follower(1)), follower(2), third];
            let failure = assessed_failure(&all, 3);
            assert_eq!(
                failure.message,
                format!(
                    "degraded: node 3 is in repair ({cause}); one more failure stops the cluster"
                )
            );
            assert_eq!(failure.next, WAIT);
            assert_eq!(check_quorum_without(1, &all).unwrap_err().code, Code::RefusedForSafety);
            assert!(check_quorum_without(3, &all).is_ok());
        }
    }

    #[test]
    fn node_that_needs_an_operator_decides_the_next_step() {
        let failure = assessed_failure(
            &[rebuilding(1), follower(2), Status { disk_low: true, ..follower(3) }],
            3,
        );
        assert!(
            failure.message.contains("node 1 is in repair") && failure.next.contains("free space"),
            "{failure}"
        );
    }

    #[test]
    fn rebuilding_node_alone_does_not_know_the_voters() {
        for (asked, word) in [(1, "degraded"), (3, "unhealthy")] {
            let message = assessed_failure(&[rebuilding(3)], asked).message;
            assert_eq!(
                message,
                format!(
                    "{word}: node 3 is in repair, and no node that responded knows the members"
                )
            );
        }
    }

    #[test]
    fn cluster_without_a_leader_names_the_node_that_it_waits_for() {
        let start_3 = "start or reconnect node 3, which loses nothing; only if";
        let empty = Status { hears_leader: false, ..rebuilding(1) };
        let catching_up =
            Status { repair: Some(repair("catching_up", "old_copy")), ..leaderless(1) };
        let all_wait = |first| vec![first, waiting(2, &[]), waiting(3, &[])];
        let table = [
            (
                vec![waiting(1, &[3]), waiting(2, &[3])],
                3,
                ": nodes 1, 2 are in repair, waiting for node 3",
                start_3,
            ),
            (
                vec![waiting(1, &[3]), leaderless(2)],
                2,
                ": node 1 is in repair, waiting for node 3",
                start_3,
            ),
            (
                vec![empty.clone(), leaderless(2)],
                3,
                ": node 1 is in repair, waiting for node 3",
                start_3,
            ),
            (
                vec![catching_up, leaderless(2)],
                3,
                ": node 1 is in repair, waiting for node 3",
                start_3,
            ),
            (
                vec![waiting(1, &[2, 3])],
                3,
                ": node 1 is in repair, waiting for nodes 2, 3",
                "start or reconnect nodes 2, 3",
            ),
            // In the rows below, no node is known to be down, so `recover` would be bad advice.
            (
                all_wait(cannot_reach(3, waiting(1, &[3]))),
                3,
                ": nodes 1, 2, 3 are in repair, waiting for node 3",
                "fix DNS",
            ),
            (all_wait(waiting(1, &[])), 3, ": nodes 1, 2, 3 are in repair", WAIT),
            (vec![waiting(1, &[])], 1, ": node 1 is in repair", "--admin"),
            (vec![empty], 3, ": node 1 is in repair", "--admin"),
            (vec![waiting(1, &[3]), leaderless(2), leaderless(3)], 3, "", "can reach each other"),
        ];
        for (answers, asked, cause, next) in table {
            let failure = assessed_failure(&answers, asked);
            assert_eq!(
                failure.message,
                format!("unhealthy: no node is in contact with a leader{cause}")
            );
            assert!(failure.next.contains(next), "{failure}");
            assert_eq!(failure.next.contains("recover"), next.starts_with("start"), "{failure}");
        }
    }

    fn without_stores(node_id: u64, resumes_if_whole: bool) -> Status {
        crate::waiting::status(&WaitingNode {
            node_id,
            cause: "corruption".to_owned(),
            detail: "/data/ledger is missing".to_owned(),
            resumes_if_whole,
        })
    }

    #[test]
    fn giving_up_is_advised_only_for_an_awaited_member_that_a_majority_can_spare() {
        let table = [
            (vec![waiting(1, &[3]), leaderless(2)], Some(3)),
            (vec![waiting(1, &[3]), leaderless(2), without_stores(3, true)], Some(3)),
            // Node 4 is a learner.
            (vec![waiting(1, &[4]), waiting(2, &[4]), leaderless(3)], Some(4)),
            (vec![waiting(1, &[2, 3])], None),
            (vec![waiting(1, &[2, 3]), without_stores(2, true)], None),
            (vec![waiting(1, &[3]), waiting(2, &[3]), leaderless(3)], None),
            (vec![waiting(1, &[]), leaderless(2), without_stores(3, true)], None),
            (vec![leaderless(1), without_stores(2, true)], None),
        ];
        for (answers, member) in table {
            let next = assessed_failure(&answers, 3).next;
            let advised = (1..=4).find(|id| next.contains(&format!("member give-up {id} --")));
            assert_eq!(advised, member, "{next}");
        }
    }

    #[test]
    fn putting_files_back_is_advised_only_where_it_helps() {
        let all = [without_stores(1, true), without_stores(2, false), without_stores(3, true)];
        let failure = assessed_failure(&all, 3);
        assert_eq!(failure.code, Code::Unhealthy);
        assert!(failure.message.ends_with("the stores of nodes 1, 2, 3 are unusable"), "{failure}");
        assert!(failure.next.starts_with("put back any files of nodes 1, 3 "), "{failure}");
    }

    #[test]
    fn node_without_stores_is_not_mistaken_for_a_stopped_or_foreign_one() {
        let refused = Problem { cause: "refused".into(), peer_id: 3, ..Problem::default() };
        let peer = |node_id| Status {
            cluster_id: "a".to_owned(),
            problems: vec![refused.clone()],
            ..follower(node_id)
        };
        let all = [peer(1), peer(2), without_stores(3, true)];
        assert_eq!(
            assessed_failure(&all, 3).message,
            "degraded: node 3 cannot use its stores; one more failure stops the cluster"
        );
        let problems = diagnosis::distinct_problems(&all);
        assert_eq!(problems.len(), 1);
        assert!(problems[0].description.ends_with("/data/ledger is missing"));
    }

    #[test]
    fn lost_history_names_recover() {
        let lost = Status {
            repair: Some(RepairStatus { history_lost: true, ..repair("waiting", "old_copy") }),
            ..leaderless(2)
        };
        let failure = assessed_failure(&[waiting(1, &[]), lost, leaderless(3)], 3);
        assert!(failure.message.starts_with("unhealthy: history is lost"), "{failure}");
        assert!(format!("{failure:?}").contains("member that was given up"), "{failure}");
        assert!(failure.next.contains("`stampede recover`"), "{failure}");
    }

    #[test]
    fn diverged_node_rebuilds_itself_or_is_replaced() {
        let failure = assessed_failure(
            &[follower(1), follower(2), Status { ledger_differs: true, ..follower(3) }],
            3,
        );
        for part in
            ["sells it rebuilds itself", "`repair.automatic`", "`stampede member replace 3`"]
        {
            assert!(failure.next.contains(part), "{failure}");
        }
    }
}
