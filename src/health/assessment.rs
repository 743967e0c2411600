//! Health assessment: derives the cluster's condition and the next step from the nodes' statuses.

use std::collections::BTreeSet;

use stampede_backup::leases::HISTORY_PENDING;
use stampede_base::exit::{Code, Failure, counted};
use stampede_peers::Cause;
use stampede_proto::admin::{GetStatusResponse, NodeRole, Problem};

use super::waiting::has_stores;
use super::{backups, clocks, diagnosis, fitness, gateways, level, repairs};
use crate::limits::READY_APPLY_LAG_ENTRIES_MAX;

/// Determines the exit code of `status` from the worst condition that the responses show. `answers`
/// must not be empty. `asked` counts the addresses, and `unasked` has the members that are known to
/// have none of them.
pub fn assess(
    answers: &[GetStatusResponse],
    asked: usize,
    unasked: &BTreeSet<u64>,
) -> Result<(), Failure> {
    let health = backups::add_to(assess_members(answers, asked, unasked), answers);
    let health = gateways::add_to(health, answers);
    level::add_to(health, answers)
}

fn assess_members(
    answers: &[GetStatusResponse],
    asked: usize,
    unasked: &BTreeSet<u64>,
) -> Result<(), Failure> {
    repairs::check_history(answers)?;
    // After `init`, a member stays uninitialised until a leader has reached it. So if the other
    // nodes report a problem with that member, give that problem as the cause.
    let mut waiting = answers.iter().filter(|status| is_uninitialized(status));
    if let Some((id, cause)) = waiting
        .find_map(|status| Some((status.node_id, diagnosis::cause_at(answers, status.node_id)?)))
    {
        let (message, next) = explained(
            format!("node {id} is uninitialised, but other nodes belong to a cluster"),
            "",
            Some(cause),
        );
        let next = add_quorum_advice(next, answers);
        return Err(Failure::new(Code::Unhealthy, message, next));
    }
    if answers.iter().all(is_uninitialized) {
        return Err(not_initialized(answers));
    }
    if let Some((message, next)) = cluster_problem(answers) {
        let next = add_quorum_advice(next, answers);
        return Err(Failure::new(Code::Unhealthy, message, next));
    }
    let voters = voters(answers);
    if answers.iter().all(|status| !status.hears_leader) {
        return Err(no_leader(answers, &voters, asked));
    }
    if let Some(in_repair) = repairs::in_repair(answers).filter(|_| voters.is_empty()) {
        let code = if asked > answers.len() { Code::Unhealthy } else { Code::Degraded };
        let message = format!("{in_repair}, and no node that responded knows the members");
        return Err(Failure::new(
            code,
            message,
            "pass the admin addresses of all members to --admin, and check that they run",
        ));
    }
    let voter_statuses =
        || voters.iter().filter_map(|voter| answers.iter().find(|status| status.node_id == *voter));
    let mut reasons: Vec<(String, String)> =
        voter_statuses().filter_map(|status| unhealthy_reason(status, answers)).collect();
    // The advice comes from the first reason, so repairs, which need no action, go last.
    reasons.sort_by_key(|(_, next)| next == repairs::WAIT);
    // Count silent addresses only up to the number of absent voters. Any further silent address
    // belongs to a learner or a removed node.
    let absent: BTreeSet<u64> = voters
        .iter()
        .copied()
        .filter(|voter| answers.iter().all(|status| status.node_id != *voter))
        .collect();
    let maybe_asked = &absent - unasked;
    let silent = maybe_asked.len().min(asked - answers.len());
    let voters = voters.len();
    let lost = reasons.len() + silent;
    let unasked = absent.len() - silent;
    if silent > 0 {
        let ids: Vec<String> = maybe_asked.iter().map(|id| format!("node {id}")).collect();
        let ids = ids.join(if silent == ids.len() { ", " } else { " or " });
        let cause = maybe_asked.iter().find_map(|voter| diagnosis::cause_at(answers, *voter));
        let replaying = answers.iter().flat_map(|status| &status.problems).find(|problem| {
            problem.cause == fitness::CATCHING_UP && maybe_asked.contains(&problem.peer_id)
        });
        let next = cause.map_or(
            "check that those nodes run; the lines above say why they did not respond",
            |cause| &cause.next_step,
        );

        let why = format!("no response from {silent} of {} ({ids})", counted(voters, "voter"));
        // A node that is down matters more than one that is drained or behind.
        reasons.insert(0, explained(why, next, replaying.filter(|_| silent == 1)));
    }
    let why = reasons.iter().map(|(why, _)| why.as_str()).collect::<Vec<_>>().join(", ");
    let bring_back = reasons.first().map_or("", |(_, next)| next);
    // A majority is more than half; with exactly that many left, the next loss stops the cluster.
    let Some(to_spare) = (voters - lost).checked_sub(voters / 2 + 1) else {
        return Err(Failure::new(Code::Unhealthy, why, bring_back));
    };
    let (message, next) = match (lost, unasked, to_spare) {
        (0, 0, 0) => (
            format!("a cluster of {voters} cannot tolerate a failure: losing one node stops it"),
            "add voters with `stampede member add`: three tolerate one failure, five tolerate two",
        ),
        (0, 0, _) => return Ok(()),
        (0, _, _) => (
            format!(
                "{unasked} of {voters} members {} not queried ({}), so the cluster's fault \
                 tolerance is unknown",
                if unasked == 1 { "was" } else { "were" },
                repairs::nodes(&absent)
            ),
            "pass the admin addresses of all members to --admin, or put them in the context; \
             `stampede member list` shows the members",
        ),
        (_, _, 0) => (format!("{why}; one more failure stops the cluster"), bring_back),
        _ => (format!("{why}; at most {to_spare} more may be lost"), bring_back),
    };
    Err(Failure::new(Code::Degraded, message, next))
}

/// Builds the error for an uninitialised cluster. The advice covers both a new cluster and one that
/// lost its disks, because their empty nodes look the same.
fn not_initialized(answers: &[GetStatusResponse]) -> Failure {
    let next = match answers.iter().find(|status| is_restored_and_waiting(status)) {
        Some(restored) => format!(
            "node {} holds a restored ledger: start all members, and run `stampede init`",
            restored.node_id
        ),
        None => "if this cluster has ever sold, start its nodes on their own disks, or if those \
                 are lost, use `stampede backup restore` (docs/operate/disaster-recovery.md); \
                 only if it is new, run `stampede init`"
            .to_owned(),
    };
    Failure::new(Code::Unhealthy, "the cluster is not initialised", next)
}

/// Whether the node holds a restored ledger and is still waiting for `init`.
pub fn is_restored_and_waiting(status: &GetStatusResponse) -> bool {
    is_uninitialized(status) && status.applied_index > 0
}

/// Returns a warning if a node has no backup target. The cluster still counts as healthy, because
/// an external job, which the nodes cannot see, may be taking the backups.
pub fn backup_warning(answers: &[GetStatusResponse]) -> Option<String> {
    let lacks_target = |status: &&GetStatusResponse| {
        let is_rehearsal = status.recovery.as_ref().is_some_and(|recovery| recovery.rehearsal);
        status.takes_no_backups && !is_rehearsal
    };
    let first = answers.iter().find(lacks_target)?;
    let subject = if answers.iter().all(|status| status.takes_no_backups) {
        "the nodes take".to_owned()
    } else {
        format!("node {} takes", first.node_id)
    };
    Some(format!(
        "{subject} no backups, so sales can be lost with the disks; set backup.target on every \
         node, as docs/operate/backup.md describes"
    ))
}

fn no_leader(answers: &[GetStatusResponse], voters: &BTreeSet<u64>, asked: usize) -> Failure {
    let symptom = "no node is in contact with a leader";
    if let Some((cause, next)) = repairs::cause_of_no_leader(answers, voters, asked > answers.len())
    {
        return Failure::new(Code::Unhealthy, format!("{symptom}: {cause}"), next);
    }
    let next = "check that a majority of voters are running and can reach each other";
    let (message, next) =
        explained(symptom.to_owned(), next, diagnosis::cause_of_no_leader(answers, voters));
    let next = add_quorum_advice(next, answers);

    let Some(diverged) = answers.iter().find(|status| status.ledger_differs) else {
        return Failure::new(Code::Unhealthy, message, next);
    };
    Failure::new(
        Code::Unhealthy,
        format!(
            "{message}; node {} has diverged from the majority's ledger, and may block an election",
            diverged.node_id
        ),
        next,
    )
}

/// Extends `next` if there is no leader, and too few voters have responded to elect one. A recovery
/// comes last, because it can lose writes.
fn add_quorum_advice(next: String, answers: &[GetStatusResponse]) -> String {
    let voters = voters(answers);
    let with_data = answers.iter().filter(|status| !is_uninitialized(status));
    let present: BTreeSet<u64> = with_data.map(|status| status.node_id).collect();
    let has_majority = voters.intersection(&present).count() > voters.len() / 2;
    if voters.is_empty() || has_majority || answers.iter().any(|status| status.hears_leader) {
        return next;
    }

    format!(
        "{next}; bringing a majority of the voters back on their own disks loses nothing; only if \
         a majority's disks are lost for good, recover from a survivor: {}",
        repairs::LOST_MAJORITY_STEPS
    )
}

/// Whether the node belongs to no cluster yet. A node that is rebuilding its stores reports the
/// same role, but is still a member.
pub fn is_uninitialized(status: &GetStatusResponse) -> bool {
    status.role() == NodeRole::Uninitialized && status.repair.is_none()
}

/// Returns the word that sums up the cluster's health.
pub fn health_word(health: &Result<(), Failure>) -> &'static str {
    match health.as_ref().map_err(|failure| failure.code) {
        Ok(()) => "healthy",
        Err(Code::Degraded) => "degraded",
        Err(Code::Unreachable) => "unreachable",
        Err(Code::Denied) => "denied",
        Err(_) => "unhealthy",
    }
}

/// Prefixes a failure's message with its [`health_word`].
pub fn prefix_health_word(health: Result<(), Failure>) -> Result<(), Failure> {
    let word = health_word(&health);
    health.map_err(|failure| Failure { message: format!("{word}: {}", failure.message), ..failure })
}

/// Checks that the cluster would keep its quorum without `node`.
///
/// # Errors
/// The healthy voters other than `node` are not a majority.
pub fn check_quorum_without(node: u64, all: &[GetStatusResponse]) -> Result<(), Failure> {
    let voters = voters(all).len();
    let left = healthy_voters(all).into_iter().filter(|voter| *voter != node).count();
    let quorum = voters / 2 + 1;
    if left >= quorum {
        return Ok(());
    }
    Err(Failure::new(
        Code::RefusedForSafety,
        format!(
            "without node {node}, {left} of {} {} known to be healthy, and the quorum is {quorum}",
            counted(voters, "voter"),
            if left == 1 { "is" } else { "are" }
        ),
        "find the others with `stampede status` (pass all nodes to --admin), and undrain or \
         restore them first",
    ))
}

/// Returns the reason why this node is unhealthy, if it is, and the next step.
fn unhealthy_reason(
    status: &GetStatusResponse,
    answers: &[GetStatusResponse],
) -> Option<(String, String)> {
    let id = status.node_id;
    let slow = status.problems.iter().find(|problem| problem.cause == fitness::CAUSE);
    let pending = status.problems.iter().find(|problem| problem.cause == HISTORY_PENDING);
    let (why, next) = match status {
        status if !has_stores(status) => {
            let problem = status.problems.first();
            let next = problem.map_or(repairs::WAIT, |problem| &problem.next_step);
            ("cannot use its stores", next.to_owned())
        }
        GetStatusResponse { repair: Some(repair), .. } => {
            return Some((
                format!("node {id} is in repair ({})", repair.cause),
                repairs::WAIT.to_owned(),
            ));
        }
        // Other nodes are in contact with a leader, so this one is partitioned from them.
        status if !status.hears_leader => {
            let why = format!("node {id} is not in contact with a leader");
            let next = "check the network between it and the leader";
            return Some(explained(why, next, diagnosis::cause_at(answers, id)));
        }
        status if status.ledger_differs => (
            "has diverged from the majority's ledger",
            repairs::rebuild_or(&format!(
                "keep its data, and replace it with `stampede member replace {id}`"
            )),
        ),
        status if status.other_serial_key => {
            ("lacks one of the cluster's serial keys", Cause::SerialKey.next_step().to_owned())
        }
        // Low disk space counts as unhealthy, because the node exits once its disk is full.
        status if status.disk_low => {
            ("is low on disk space", "free space on its disk, or enlarge it".to_owned())
        }
        status if status.draining => (
            "is drained or shutting down",
            format!("restart it, or return it to service with `stampede undrain {id}`"),
        ),
        status if slow.is_none() && status.apply_lag_entries > READY_APPLY_LAG_ENTRIES_MAX => {
            ("is catching up", "wait for it with `stampede health --wait`".to_owned())
        }
        _ => return pending.or(slow).map(|it| (it.description.clone(), it.next_step.clone())),
    };
    Some((format!("node {id} {why}"), next))
}

/// Returns a message and a next step. A known `cause` is appended to `symptom`, and supplies the
/// next step. Otherwise the result is `symptom` and `next`.
fn explained(symptom: String, next: &str, cause: Option<&Problem>) -> (String, String) {
    match cause {
        Some(cause) => (format!("{symptom}: {}", cause.description), cause.next_step.clone()),
        None => (symptom, next.to_owned()),
    }
}

/// Returns the voters according to the most up-to-date node.
pub fn voters(answers: &[GetStatusResponse]) -> BTreeSet<u64> {
    diagnosis::members(answers)
        .iter()
        .filter(|member| member.voter)
        .map(|member| member.node_id)
        .collect()
}

/// Returns the voters that responded and are healthy.
fn healthy_voters(answers: &[GetStatusResponse]) -> BTreeSet<u64> {
    let sound = answers
        .iter()
        .filter(|status| unhealthy_reason(status, answers).is_none())
        .map(|status| status.node_id);
    &voters(answers) & &sound.collect()
}

/// Finds a problem that node failures do not explain, or that stops the whole cluster. Returns its
/// description and the next step.
fn cluster_problem(answers: &[GetStatusResponse]) -> Option<(String, String)> {
    let without_cluster = answers.iter().find(|status| is_uninitialized(status));
    if let Some(stopped) = answers.iter().find(|status| status.role() == NodeRole::Shutdown) {
        let message = format!("node {} has stopped after a fatal error", stopped.node_id);
        return Some((message, "find the cause in its log, then restart or replace it".to_owned()));
    }
    if let Some(alone) = without_cluster {
        let message =
            format!("node {} is uninitialised, but other nodes belong to a cluster", alone.node_id);
        return Some((
            message,
            "check that its id and addresses are a member's; a node that lost its disk must join \
             as a new member"
                .to_owned(),
        ));
    }
    let mut learners = answers
        .iter()
        .filter(|status| status.role() == NodeRole::Learner && status.repair.is_none());
    if let Some(odd) = learners.find(|status| status.ledger_differs) {
        return Some((
            format!("learner {} has diverged from the majority's ledger", odd.node_id),
            repairs::rebuild_or("remove it and add a new node"),
        ));
    }
    let mut problems = answers.iter().flat_map(|status| &status.problems);
    if let Some(problem) = problems.find(|problem| problem.cause == clocks::UNCONFIRMED) {
        return Some((problem.description.clone(), problem.next_step.clone()));
    }
    if answers.iter().any(|status| status.ledgers_disagree) {
        return Some((repairs::LEDGERS_DISAGREE.to_owned(), repairs::CHOOSE_LEDGER.to_owned()));
    }
    for (at, one) in answers.iter().enumerate() {
        for other in &answers[at + 1..] {
            if has_stores(one) && has_stores(other) && one.cluster_id != other.cluster_id {
                let message = format!(
                    "nodes {} and {} belong to different clusters",
                    one.node_id, other.node_id
                );
                return Some((message, "pass only the nodes of one cluster to --admin".to_owned()));
            }
            let is_known =
                [one, other].iter().any(|status| status.ledger_differs || status.repair.is_some());
            if one.applied_index == other.applied_index && one.digest != other.digest && !is_known {
                let a = one.node_id;
                let b = other.node_id;
                let index = one.applied_index;
                let message = format!("nodes {a} and {b} have different ledgers at index {index}");
                let next = "the nodes notice this within seconds: run `stampede status` again";
                return Some((message, next.to_owned()));
            }
        }
    }
    if answers.iter().any(|status| status.refuses_new_orders) {
        let low: Vec<String> = answers
            .iter()
            .filter(|status| status.disk_low)
            .map(|status| status.node_id.to_string())
            .collect();
        let message = format!(
            "new orders are rejected (DISK_LOW): too few nodes have enough disk space; low on \
             nodes {}",
            low.join(", ")
        );
        return Some((
            message,
            "free space on those disks or enlarge them: orders are then accepted again \
             automatically"
                .to_owned(),
        ));
    }
    None
}

#[cfg(test)]
mod tests {
    use stampede_proto::admin::Member;

    use super::*;

    fn assess(answers: &[GetStatusResponse], asked: usize) -> Result<(), Failure> {
        super::assess(answers, asked, &BTreeSet::new())
    }

    fn node(hears_leader: bool) -> GetStatusResponse {
        let members =
            (1..=3).map(|node_id| Member { node_id, voter: true, ..Member::default() }).collect();
        GetStatusResponse {
            role: NodeRole::Follower.into(),
            cluster_id: "a".to_owned(),
            applied_index: 5,
            digest: "d1".to_owned(),
            leader_id: 1,
            hears_leader,
            members,
            ..GetStatusResponse::default()
        }
    }

    /// Assigns the node ids 1, 2 and so on.
    fn numbered(answers: &[GetStatusResponse]) -> Vec<GetStatusResponse> {
        (1..)
            .zip(answers)
            .map(|(node_id, status)| GetStatusResponse { node_id, ..status.clone() })
            .collect()
    }

    fn with_role(role: NodeRole) -> GetStatusResponse {
        GetStatusResponse { role: role.into(), ..node(true) }
    }

    #[test]
    fn diverged_node_is_named_while_there_is_no_leader() {
        let diverged = GetStatusResponse { ledger_differs: true, ..node(false) };
        let failure = assess(&numbered(&[node(false), diverged]), 3).unwrap_err();
        assert!(failure.message.contains("node 2 has diverged"), "{failure:?}");
    }

    #[test]
    fn exit_code_is_the_worst_observed_condition() {
        let other_cluster = GetStatusResponse { cluster_id: "b".to_owned(), ..node(true) };
        let other_ledger = GetStatusResponse { digest: "d2".to_owned(), ..node(true) };
        let odd = GetStatusResponse { ledger_differs: true, ..other_ledger.clone() };
        let odd_learner = GetStatusResponse { role: NodeRole::Learner.into(), ..odd.clone() };
        let with_members = |count| GetStatusResponse {
            members: node(true).members[..count].to_vec(),
            ..node(true)
        };
        let low = || GetStatusResponse { disk_low: true, ..node(true) };
        let refuses = || GetStatusResponse { refuses_new_orders: true, ..low() };
        let behind = GetStatusResponse { applied_index: 4, digest: "d0".to_owned(), ..node(true) };
        let table = [
            (vec![node(true), node(true), node(true)], 3, None),
            (vec![node(true), node(true), behind], 3, None),
            (vec![node(true)], 1, Some(Code::Degraded)),
            (vec![with_members(1)], 1, Some(Code::Degraded)),
            (vec![with_members(2); 2], 2, Some(Code::Degraded)),
            (vec![node(true), node(true), node(true), odd_learner], 4, Some(Code::Unhealthy)),
            (vec![with_role(NodeRole::Uninitialized); 3], 3, Some(Code::Unhealthy)),
            (
                vec![with_role(NodeRole::Uninitialized), node(true), node(true)],
                3,
                Some(Code::Unhealthy),
            ),
            (vec![with_role(NodeRole::Shutdown), node(true), node(true)], 3, Some(Code::Unhealthy)),
            (vec![node(true), node(true), other_cluster], 3, Some(Code::Unhealthy)),
            (vec![node(true), node(true), other_ledger], 3, Some(Code::Unhealthy)),
            (vec![node(true), node(true), odd], 3, Some(Code::Degraded)),
            (vec![node(false), node(false), node(false)], 3, Some(Code::Unhealthy)),
            (vec![node(true), node(true), node(false)], 3, Some(Code::Degraded)),
            (vec![node(true), node(true), low()], 3, Some(Code::Degraded)),
            (vec![refuses(), refuses(), refuses()], 3, Some(Code::Unhealthy)),
            (vec![node(true), node(true)], 3, Some(Code::Degraded)),
            (vec![node(true), node(false)], 3, Some(Code::Unhealthy)),
            (vec![node(true)], 3, Some(Code::Unhealthy)),
        ];
        for (answers, asked, expected) in table {
            assert_eq!(
                assess(&numbered(&answers), asked).err().map(|failure| failure.code),
                expected,
                "{answers:?}"
            );
        }
    }

    #[test]
    fn degraded_message_names_the_unhealthy_node() {
        let failure =
            prefix_health_word(assess(&numbered(&[node(true), node(true), node(false)]), 3))
                .unwrap_err();
        assert_eq!(
            failure.message,
            "degraded: node 3 is not in contact with a leader; one more failure stops the cluster"
        );
        let failure = prefix_health_word(assess(&numbered(&[node(true)]), 3)).unwrap_err();
        assert_eq!(failure.message, "unhealthy: no response from 2 of 3 voters (node 2, node 3)");
    }

    #[test]
    fn node_that_still_replays_its_log_is_said_to_catch_up() {
        let peer = GetStatusResponse { problems: vec![fitness::catching_up(3)], ..node(true) };

        let failure = assess(&numbered(&[peer.clone(), peer]), 3).unwrap_err();

        assert_eq!(failure.code, Code::Degraded);
        assert!(failure.message.contains("(node 3): node 3 is catching up;"), "{failure}");
        assert!(failure.next.starts_with("wait for it"), "{failure}");
    }

    #[test]
    fn member_that_was_not_asked_is_not_called_silent() {
        let message = |responding| {
            let answers = numbered(&vec![node(true); responding]);
            super::assess(&answers, 3, &[3].into()).unwrap_err().message
        };
        assert!(message(2).starts_with("1 of 3 members was not queried (node 3)"));
        assert!(message(1).starts_with("no response from 1 of 3 voters (node 2);"));
    }

    #[test]
    fn recovery_is_advised_last_and_only_without_a_majority() {
        let next = |answers: &[_]| assess(&numbered(answers), 3).unwrap_err().next;
        let wiped = GetStatusResponse { role: NodeRole::Uninitialized.into(), ..node(false) };
        for advice in [next(&[node(false)]), next(&[node(false), wiped.clone(), wiped])] {
            let (first, last) = advice.split_once("lost for good").unwrap();
            assert!(first.contains("back on their own disks"), "{advice}");
            assert!(last.contains("--survivor HOST"), "{advice}");
        }
        assert!(!next(&[node(false), node(false)]).contains("recover"));
    }

    #[test]
    fn next_step_fits_the_cause() {
        let problems = vec![Problem {
            cause: "dns".into(),
            peer_id: 1,
            description: "stale".into(),
            next_step: "DNS".into(),
        }];
        for (third, next) in [
            (GetStatusResponse { draining: true, ..node(true) }, "stampede undrain 3"),
            (GetStatusResponse { disk_low: true, ..node(true) }, "free space"),
            (GetStatusResponse { other_serial_key: true, ..node(true) }, "serials.key_file"),
            (GetStatusResponse { problems, ..node(false) }, "DNS"),
        ] {
            let failure = assess(&numbered(&[node(true), node(true), third]), 3).unwrap_err();
            assert!(failure.next.contains(next), "{failure}");
        }
    }

    #[test]
    fn counts_voters_not_addresses() {
        let message = |voters, answering: &[u64], asked| {
            let members: Vec<_> = (1..=6)
                .map(|node_id| Member { node_id, voter: node_id <= voters, ..Member::default() })
                .collect();
            let answer = |node_id: &u64| GetStatusResponse {
                node_id: *node_id,
                members: members.clone(),
                ..node(true)
            };
            prefix_health_word(assess(&answering.iter().map(answer).collect::<Vec<_>>(), asked))
                .map_or_else(|failure| failure.message, |()| String::new())
        };
        assert_eq!(
            message(5, &[1, 2, 3, 4], 5),
            "degraded: no response from 1 of 5 voters (node 5); at most 1 more may be lost"
        );
        assert_eq!(
            message(5, &[1, 2, 3], 5),
            "degraded: no response from 2 of 5 voters (node 4, node 5); one more failure stops \
             the cluster"
        );
        assert_eq!(
            message(5, &[1, 2], 5),
            "unhealthy: no response from 3 of 5 voters (node 3, node 4, node 5)"
        );
        assert_eq!(message(3, &[1, 2, 3], 4), "", "the address of a node that was removed");
        for (third, who) in [(4, "a learner"), (2, "one of them twice")] {
            assert!(
                message(3, &[1, 2, third], 3)
                    .starts_with("degraded: 1 of 3 members was not queried"),
                "{who}"
            );
        }
    }

    #[test]
    fn drained_or_lagging_node_is_not_healthy() {
        let drained = GetStatusResponse { draining: true, ..node(true) };
        let behind =
            GetStatusResponse { apply_lag_entries: READY_APPLY_LAG_ENTRIES_MAX + 1, ..node(true) };
        assert_eq!(healthy_voters(&numbered(&[drained, node(true), behind])), [2].into());
    }
}
