//! Diagnosis for `status` and `health`, from the problems that the nodes report about each other.

use std::collections::BTreeSet;

use stampede_input::endpoint;
use stampede_peers::Cause;
use stampede_proto::admin::{GetStatusResponse, Member, Problem};

use super::waiting::has_stores;

/// The `Problem::cause` that is reported if the measured delays are too long for the Raft timeouts.
pub const TIMING: &str = "timing";

/// Returns the problems without repeats: many nodes see the same one.
pub fn distinct_problems(answers: &[GetStatusResponse]) -> Vec<&Problem> {
    let mut seen = BTreeSet::new();
    problems(answers)
        .filter(|problem| {
            seen.insert((&problem.cause, (problem.cause != TIMING).then_some(problem.peer_id)))
        })
        .collect()
}

/// Returns the reported problems, except refused connections to a node without stores. Such a node
/// reports its own problem. Its peers see only a closed port, and would wrongly advise starting it.
fn problems(answers: &[GetStatusResponse]) -> impl Iterator<Item = &Problem> {
    let is_explained = move |problem: &Problem| {
        problem.cause == Cause::Refused.name()
            && answers.iter().any(|status| status.node_id == problem.peer_id && !has_stores(status))
    };
    answers.iter().flat_map(|status| &status.problems).filter(move |problem| !is_explained(problem))
}

fn breaks_contact(problem: &Problem) -> bool {
    use super::fitness::{CATCHING_UP, CAUSE as UNFIT, ELECTION_IN_DOUBT, NO_ROUTE, NO_SUCCESSOR};

    let of_fitness = [UNFIT, CATCHING_UP, ELECTION_IN_DOUBT, NO_ROUTE, NO_SUCCESSOR];
    let others = [TIMING, super::backups::CAUSE, Cause::SerialKey.name()];
    let of_clocks = [super::clocks::UNCONFIRMED, super::clocks::WRONG_TIME];
    !of_fitness.iter().chain(&others).chain(&of_clocks).any(|cause| *cause == problem.cause)
}

/// Returns the best explanation of why `node` does not respond, or has no contact with a leader.
pub(crate) fn cause_at(answers: &[GetStatusResponse], node: u64) -> Option<&Problem> {
    let all = || problems(answers);
    let to_it = all().find(|problem| problem.peer_id == node && breaks_contact(problem));
    let Some(status) = answers.iter().find(|status| status.node_id == node) else { return to_it };
    let from_it = || {
        status
            .problems
            .iter()
            .find(|problem| breaks_contact(problem) && takes_part(answers, problem.peer_id))
    };
    to_it.or_else(from_it).or_else(|| all().find(|problem| problem.cause == TIMING))
}

/// Returns the best explanation of why there is no leader. If the running voters are a majority,
/// their problems come first, because they could elect a leader without the nodes that are down.
pub(crate) fn cause_of_no_leader<'a>(
    answers: &'a [GetStatusResponse],
    voters: &BTreeSet<u64>,
) -> Option<&'a Problem> {
    let running: Vec<u64> =
        voters.iter().copied().filter(|voter| takes_part(answers, *voter)).collect();
    let among_running = running.iter().filter(|_| running.len() > voters.len() / 2);
    among_running
        .chain(voters.iter().filter(|voter| !running.contains(voter)))
        .find_map(|voter| cause_at(answers, *voter))
}

/// Returns the members according to the most up-to-date node. Nodes that know no members, as during
/// a rebuild, are ignored.
pub(super) fn members(answers: &[GetStatusResponse]) -> &[Member] {
    let informed = answers.iter().filter(|status| !status.members.is_empty());
    informed
        .max_by_key(|status| (status.committed_index, status.members.len()))
        .map_or(&[], |status| &status.members)
}

fn responds(answers: &[GetStatusResponse], node: u64) -> bool {
    answers.iter().any(|status| status.node_id == node)
}

fn takes_part(answers: &[GetStatusResponse], node: u64) -> bool {
    answers.iter().any(|status| status.node_id == node && has_stores(status))
}

/// Returns the id of the member behind an admin `address` that did not respond, if the other nodes'
/// responses identify it. `silent` is the number of addresses that did not respond.
pub fn silent_node(answers: &[GetStatusResponse], address: &str, silent: usize) -> Option<u64> {
    let members = members(answers);
    let absent: Vec<&Member> =
        members.iter().filter(|member| !responds(answers, member.node_id)).collect();
    let mut configured = answers.iter().flat_map(|status| &status.admin_addresses);
    let is_absent = |node_id| absent.iter().any(|member| member.node_id == node_id);
    if let Some(known) = configured
        .find(|known| endpoint::is_same(&known.address, address) && is_absent(known.node_id))
    {
        return Some(known.node_id);
    }
    // No configuration lists a node that joined with a token, so its id must be inferred. Only
    // members that are reported as down are candidates.
    let is_down = |member: &&&Member| cause_at(answers, member.node_id).is_some();
    let on_host: Vec<&Member> = members
        .iter()
        .filter(|member| endpoint::is_same_host(&member.peer_address, address))
        .collect();
    let candidates = if on_host.len() == 1 { &on_host } else { &absent };
    let is_only_one = on_host.len() == 1 || absent.len() == 1 && silent == 1;
    candidates
        .iter()
        .find(is_down)
        .map(|member| member.node_id)
        .filter(|node_id| is_only_one && is_absent(*node_id))
}

/// Returns the members that did not respond because none of the admin addresses is theirs, as
/// after a replacement. In doubt, a member counts as asked, and so as lost.
pub fn unasked_members(
    answers: &[GetStatusResponse],
    responding: &[&str],
    silent: &[&str],
) -> BTreeSet<u64> {
    let members = members(answers);
    let is_on_host = |member: &Member, address: &str| {
        endpoint::is_same_host(&member.peer_address, address)
            || endpoint::is_same_host(&member.client_address, address)
    };
    let members_on_host =
        |address: &str| members.iter().filter(|member| is_on_host(member, address)).count();
    // Hosts prove nothing if the nodes share one, or if the caller reaches them through a tunnel.
    let hosts_identify_nodes = responding.iter().all(|address| members_on_host(address) == 1);

    let may_listen_at = |member: &Member, address: &str| {
        let configured = answers.iter().flat_map(|status| &status.admin_addresses);
        let owners: Vec<u64> = configured
            .filter(|known| endpoint::is_same(&known.address, address))
            .map(|known| known.node_id)
            .collect();
        if owners.contains(&member.node_id) {
            return true;
        }
        if hosts_identify_nodes {
            return is_on_host(member, address);
        }
        // A member that is down may have taken over the address of the node that it replaced.
        owners.is_empty() || !is_heard_by_leader(answers, member.node_id)
    };

    members
        .iter()
        .filter(|member| !responds(answers, member.node_id))
        .filter(|member| !silent.iter().any(|address| may_listen_at(member, address)))
        .map(|member| member.node_id)
        .collect()
}

fn is_heard_by_leader(answers: &[GetStatusResponse], node: u64) -> bool {
    let mut reported = answers.iter().flat_map(|status| &status.members);
    reported.any(|member| member.node_id == node && member.heard)
}

#[cfg(test)]
mod tests {
    use stampede_proto::admin::AdminAddress;

    use super::*;

    fn node(node_id: u64, problems: &[(&str, u64)]) -> GetStatusResponse {
        let member = |node_id| Member {
            node_id,
            peer_address: format!("host-{node_id}:7701"),
            ..Member::default()
        };
        let problem = |(cause, peer_id): &(&str, u64)| Problem {
            cause: (*cause).to_owned(),
            peer_id: *peer_id,
            ..Problem::default()
        };
        let members = (1..=3).map(member).collect();
        let problems = problems.iter().map(problem).collect();
        GetStatusResponse { node_id, members, problems, ..GetStatusResponse::default() }
    }

    #[test]
    fn missing_leader_is_blamed_on_what_keeps_a_majority_apart() {
        let cause = |answers: &[_]| {
            cause_of_no_leader(answers, &[1, 2, 3].into()).map(|problem| problem.cause.clone())
        };
        assert_eq!(
            cause(&[node(1, &[("refused", 3), (TIMING, 2)]), node(2, &[])]).unwrap(),
            TIMING
        );
        assert_eq!(cause(&[node(1, &[("refused", 3)]), node(2, &[("dns", 1)])]).unwrap(), "dns");
        assert_eq!(cause(&[node(1, &[(TIMING, 2), ("refused", 3)])]).unwrap(), "refused");
        assert_eq!(cause(&[node(1, &[("serial_key", 2)]), node(2, &[])]), None);
    }

    #[test]
    fn member_is_unasked_if_no_silent_address_can_be_its_own() {
        let mut answers = [node(1, &[]), node(2, &[])];
        let by_host = ["host-1:7703", "host-2:7703"];
        assert_eq!(unasked_members(&answers, &by_host, &["replaced:7703"]), [3].into());
        assert_eq!(unasked_members(&answers, &by_host, &["host-3:7703"]), [].into());

        let tunnels = ["a:1", "a:2"];
        answers[0].admin_addresses = vec![AdminAddress { node_id: 9, address: "a:9".to_owned() }];
        assert_eq!(unasked_members(&answers, &tunnels, &["a:9"]), [].into());
        answers[0].members[2].heard = true;
        assert_eq!(unasked_members(&answers, &tunnels, &["a:9"]), [3].into());
        assert_eq!(unasked_members(&answers, &tunnels, &["a:3"]), [].into());
    }

    #[test]
    fn silent_address_gets_an_id_only_on_evidence() {
        let admin_addresses = vec![AdminAddress { node_id: 3, address: "a:3".to_owned() }];
        assert_eq!(
            silent_node(&[GetStatusResponse { admin_addresses, ..node(1, &[]) }], "A.:3", 2),
            Some(3)
        );
        let two_down = [node(1, &[("refused", 2), ("timeout", 3)])];
        assert_eq!(
            (silent_node(&two_down, "host-2:7703", 2), silent_node(&two_down, "a:2", 2)),
            (Some(2), None)
        );
        assert_eq!(silent_node(&[node(1, &[("refused", 3)]), node(2, &[])], "a:3", 1), Some(3));
        assert_eq!(
            silent_node(&[node(1, &[]), node(2, &[])], "a:9", 1),
            None,
            "node 3 runs, and was not asked"
        );
    }
}
