//! `status` and `health`: the cluster as its operators see it, once or again and again.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use futures_util::future::join_all;
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::limits::{HEALTH_LOOK_PAUSE, HEALTH_LOOK_WITHIN, READY_APPLY_LAG_ENTRIES_MAX};
use crate::operations::cli::Global;
use crate::operations::cli::connection::{Call, Servers};
use crate::operations::cli::exit::{Code, Failure};
use crate::operations::cli::ledger::order::short_name;
use crate::operations::cli::output::{self, Record};
use crate::proto::admin::admin_service_client::AdminServiceClient as Client;
use crate::proto::admin::{GetStatusRequest, GetStatusResponse, NodeRole};

#[derive(Debug, Args)]
pub(crate) struct StatusArgs {
    /// Look again and again, so far apart, until Ctrl-C; a JSON array a look with -o json, a document with -o yaml
    #[arg(long, value_name = "EVERY", num_args = 0..=1, default_missing_value = "2s", value_parser = output::parse_every)]
    watch: Option<Duration>,
}

#[derive(Debug, Args)]
pub(crate) struct HealthArgs {
    /// Wait, as long as --timeout says, until the cluster is healthy
    #[arg(long)]
    wait: bool,
    /// Content with a cluster that works, but lacks a voter or can spare none
    #[arg(long)]
    allow_degraded: bool,
}

/// All nodes that were named, asked at once.
struct Look {
    rows: Vec<Record>,
    answers: Vec<GetStatusResponse>,
    /// Why the others did not answer.
    silent: Vec<String>,
}

/// One row for each node that was named.
pub(crate) async fn status(global: &Global, args: &StatusArgs) -> Result<(), Failure> {
    let Some(every) = args.watch else {
        let look = look(global, global.timeout).await;
        output::print_records(global.output, &COLUMNS, look.rows);
        look.silent.iter().for_each(|told| eprintln!("{told}"));
        return in_a_word(judge(&look.answers, global.admin.len()));
    };
    loop {
        // One that does not answer holds nobody up.
        let look = look(global, global.timeout.min(HEALTH_LOOK_WITHIN)).await;
        if output::print_look(global.output, &COLUMNS, look.rows).is_err() {
            return Ok(());
        }
        look.silent.iter().for_each(|told| eprintln!("{told}"));
        if let Err(failure) = in_a_word(judge(&look.answers, global.admin.len())) {
            eprintln!("{}", failure.message);
        }
        sleep(every).await;
    }
}

fn in_a_word(judged: Result<(), Failure>) -> Result<(), Failure> {
    let word = word(&judged);
    judged.map_err(|failure| Failure { message: format!("{word}: {}", failure.message), ..failure })
}

/// Exit code as of `status`; one line, or one object, that says why.
pub(crate) async fn health(global: &Global, args: &HealthArgs) -> Result<(), Failure> {
    let deadline = Instant::now() + global.timeout;
    loop {
        let left = deadline.saturating_duration_since(Instant::now());
        let look = look(global, if args.wait { left.min(HEALTH_LOOK_WITHIN) } else { left }).await;
        let judged = judge(&look.answers, global.admin.len());
        let is_good = match &judged {
            Ok(()) => true,
            Err(failure) => args.allow_degraded && failure.code == Code::Degraded,
        };
        let is_over = Instant::now() + HEALTH_LOOK_PAUSE >= deadline;
        if is_good || is_over || !args.wait {
            output::print_record(global.output, verdict(&look, &judged));
            return match judged {
                Err(failure) if !is_good && args.wait => Err(Failure::new(
                    Code::TimedOut,
                    format!("not healthy within {}: {}", humantime::format_duration(global.timeout), failure.message),
                    failure.next,
                )),
                Err(failure) if !is_good => Err(failure),
                _ => Ok(()),
            };
        }
        sleep(HEALTH_LOOK_PAUSE).await;
    }
}

fn verdict(look: &Look, judged: &Result<(), Failure>) -> Record {
    let voters = voters(&look.answers).len();
    let leader = look.answers.iter().find(|status| status.hears_leader).map(|status| status.leader_id);
    vec![
        ("verdict", json!(word(judged))),
        ("reason", json!(judged.as_ref().err().map(|failure| &failure.message))),
        ("leader", json!(leader)),
        ("voters", json!(voters)),
        ("asked", json!(look.answers.len() + look.silent.len())),
        ("hear_leader", json!(look.answers.iter().filter(|status| status.hears_leader).count())),
    ]
}

async fn look(global: &Global, within: Duration) -> Look {
    let asked = global.admin.iter().map(async |address| (address, status_within(global, address, within).await));
    let (mut rows, mut answers, mut silent) = (Vec::new(), Vec::new(), Vec::new());
    let told = join_all(asked).await;
    // The leader alone knows what others lack.
    let leader = told.iter().filter_map(|(_, status)| status.as_ref().ok()).find(|status| status.role() == NodeRole::Leader);
    let leader = leader.cloned();
    for (address, status) in told {
        match status {
            Ok(status) => {
                rows.push(describe(address, &status, leader.as_ref()));
                answers.push(status);
            }
            Err(failure) => {
                silent.push(format!("{address}: {}", failure.message));
                rows.push(unreachable_row(address));
            }
        }
    }
    Look { rows, answers, silent }
}

const COLUMNS: [&str; 14] = [
    "admin",
    "node",
    "role",
    "term",
    "leader",
    "last",
    "committed",
    "applied",
    "lag",
    "snapshot",
    "digest",
    "disk",
    "version",
    "cluster",
];

fn describe(address: &str, status: &GetStatusResponse, leader: Option<&GetStatusResponse>) -> Record {
    let digest: String = status.digest.chars().take(12).collect();
    let known_to = |leader: &GetStatusResponse| leader.members.iter().find(|member| member.node_id == status.node_id).cloned();
    let lag = leader.and_then(known_to).map(|member| member.lag_entries);
    vec![
        ("admin", json!(address)),
        ("node", json!(status.node_id)),
        ("role", short_name(status.role().as_str_name(), "NODE_ROLE_")),
        ("term", json!(status.term)),
        ("leader", json!(status.hears_leader.then_some(status.leader_id))),
        ("last", json!(status.last_log_index)),
        ("committed", json!(status.committed_index)),
        ("applied", json!(status.applied_index)),
        ("lag", json!(lag)),
        ("snapshot", json!(status.snapshot_index)),
        ("digest", json!(digest)),
        ("disk", json!(if status.disk_low { "low" } else { "ok" })),
        ("version", json!(status.version)),
        ("cluster", json!(status.cluster_name)),
    ]
}

fn unreachable_row(address: &str) -> Record {
    let known = |column: &str| match column {
        "admin" => json!(address),
        "role" => json!("unreachable"),
        _ => json!(null),
    };
    COLUMNS.map(|column| (column, known(column))).to_vec()
}

/// In a word, and as exit codes 0, 11, 3 and 10.
fn word(judged: &Result<(), Failure>) -> &'static str {
    match judged.as_ref().map_err(|failure| failure.code) {
        Ok(()) => "healthy",
        Err(Code::Degraded) => "degraded",
        Err(Code::Unreachable) => "unreachable",
        Err(_) => "unhealthy",
    }
}

/// The exit code of `status`: the worst that can be told from the nodes that were asked.
fn judge(answers: &[GetStatusResponse], asked: usize) -> Result<(), Failure> {
    if answers.is_empty() {
        return Err(Failure::new(Code::Unreachable, "no node answered", "check that they run, or name others with --admin"));
    }
    if let Some((message, next)) = what_is_wrong(answers) {
        return Err(Failure::new(Code::Unhealthy, message, next));
    }
    let voters = voters(answers);
    let of_voters = || voters.iter().filter_map(|voter| answers.iter().find(|status| status.node_id == *voter));
    let mut why: Vec<String> = of_voters().filter_map(lost).collect();
    // An address that is silent while all voters answer is that of a learner, or of a node that was removed.
    let absent = voters.len() - of_voters().count();
    let silent = absent.min(asked - answers.len());
    let (voters, lost, unasked) = (voters.len(), why.len() + silent, absent - silent);
    why.extend((silent > 0).then(|| format!("{silent} of {voters} do not answer")));
    let (why, bring_back) = (why.join(", "), "bring them back, undrain them, make room on their disks, or replace them");
    // A majority is more than half; with exactly that many left, the next loss stops the cluster.
    let Some(to_spare) = (voters - lost).checked_sub(voters / 2 + 1) else {
        return Err(Failure::new(Code::Unhealthy, why, bring_back));
    };
    let (message, next) = match (lost, unasked, to_spare) {
        (0, 0, 0) => (
            format!("a cluster of {voters} has no node to spare: one loss stops it"),
            "`stampede member add`: of three voters one may be lost, of five two",
        ),
        (0, 0, _) => return Ok(()),
        (0, _, _) => (
            format!("{unasked} of {voters} members were not asked: whether one more loss stops the cluster is not known"),
            "name the operator addresses of all members with --admin",
        ),
        (_, _, 0) => (format!("{why}; one more loss stops the cluster"), bring_back),
        _ => (format!("{why}; at most {to_spare} more may be lost"), bring_back),
    };
    Err(Failure::new(Code::Degraded, message, next))
}

/// Why the cluster cannot count on this node, if it cannot.
fn lost(status: &GetStatusResponse) -> Option<String> {
    let why = match status {
        // While others do, it is cut off from them.
        status if !status.hears_leader => "hears no leader",
        status if status.ledger_differs => "holds another ledger than most",
        status if status.other_serial_key => "has another serials.key_file than the cluster",
        // When it is full, the node ends.
        status if status.disk_low => "has a disk that is low",
        status if status.draining => "is drained, or stopping",
        status if status.apply_lag_entries > READY_APPLY_LAG_ENTRIES_MAX => "is catching up",
        _ => return None,
    };
    Some(format!("node {} {why}", status.node_id))
}

/// As the node knows them that is furthest.
pub(crate) fn voters(answers: &[GetStatusResponse]) -> BTreeSet<u64> {
    let furthest = answers.iter().max_by_key(|status| (status.committed_index, status.members.len()));
    furthest.iter().flat_map(|status| &status.members).filter(|member| member.voter).map(|member| member.node_id).collect()
}

/// Those that answered, and that the cluster can count on.
pub(crate) fn sound_voters(answers: &[GetStatusResponse]) -> BTreeSet<u64> {
    let sound = answers.iter().filter(|status| lost(status).is_none()).map(|status| status.node_id);
    &voters(answers) & &sound.collect()
}

/// What no loss of nodes explains, or leaves nothing that works, and what to do about it.
fn what_is_wrong(answers: &[GetStatusResponse]) -> Option<(String, &'static str)> {
    let without_cluster = answers.iter().find(|status| status.role() == NodeRole::Uninitialized);
    if answers.iter().all(|status| status.role() == NodeRole::Uninitialized) {
        return Some(("the cluster is not made yet".to_owned(), "stampede init --name NAME"));
    }
    if let Some(stopped) = answers.iter().find(|status| status.role() == NodeRole::Shutdown) {
        let message = format!("node {} has stopped after a fatal error", stopped.node_id);
        return Some((message, "its log says why; restart it, or replace it"));
    }
    if let Some(alone) = without_cluster {
        let message = format!("node {} belongs to no cluster, while others do", alone.node_id);
        return Some((message, "it must be a member, under its id and addresses; a lost disk comes back as a new member"));
    }
    if let Some(odd) = answers.iter().find(|status| status.ledger_differs && status.role() == NodeRole::Learner) {
        return Some((format!("learner {} holds another ledger than most", odd.node_id), "remove it, and let another join"));
    }
    for (at, one) in answers.iter().enumerate() {
        for other in &answers[at + 1..] {
            if one.cluster_id != other.cluster_id {
                let message = format!("nodes {} and {} belong to different clusters", one.node_id, other.node_id);
                return Some((message, "name the nodes of one cluster with --admin"));
            }
            let is_known = one.ledger_differs || other.ledger_differs;
            if one.applied_index == other.applied_index && one.digest != other.digest && !is_known {
                let (a, b, index) = (one.node_id, other.node_id, one.applied_index);
                let message = format!("nodes {a} and {b} hold different ledgers as of index {index}");
                return Some((message, "stop giving it calls; keep the data of both, and report this"));
            }
        }
    }
    if answers.iter().any(|status| status.refuses_new_orders) {
        let low: Vec<String> =
            answers.iter().filter(|status| status.disk_low).map(|status| status.node_id.to_string()).collect();
        let message =
            format!("new orders are refused (DISK_LOW): too few disks have room; low are those of nodes {}", low.join(", "));
        return Some((message, "make room on their disks, or enlarge them: orders are taken again by themselves"));
    }
    if answers.iter().all(|status| !status.hears_leader) {
        return Some(("no node hears a leader".to_owned(), "a majority must run and reach each other"));
    }
    None
}

pub(crate) async fn status_of(global: &Global, address: &str) -> Result<GetStatusResponse, Failure> {
    status_within(global, address, global.timeout).await
}

pub(crate) async fn status_within(global: &Global, address: &str, within: Duration) -> Result<GetStatusResponse, Failure> {
    let call = Call::read("asking for the status");
    let servers = Servers { addresses: vec![address.to_owned()], within, ..global.admins() };
    servers.call(&call, async |to| Client::new(to.channel()).get_status(to.request(GetStatusRequest {})).await).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::admin::Member;

    fn node(hears_leader: bool) -> GetStatusResponse {
        let members = (1..=3).map(|node_id| Member { node_id, voter: true, ..Member::default() }).collect();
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

    /// Of nodes 1, 2, ….
    fn numbered(answers: &[GetStatusResponse]) -> Vec<GetStatusResponse> {
        (1..).zip(answers).map(|(node_id, status)| GetStatusResponse { node_id, ..status.clone() }).collect()
    }

    fn with_role(role: NodeRole) -> GetStatusResponse {
        GetStatusResponse { role: role.into(), ..node(true) }
    }

    #[test]
    fn the_exit_code_of_status_is_the_worst_that_can_be_told() {
        let other_cluster = GetStatusResponse { cluster_id: "b".to_owned(), ..node(true) };
        let other_ledger = GetStatusResponse { digest: "d2".to_owned(), ..node(true) };
        let odd = GetStatusResponse { ledger_differs: true, ..other_ledger.clone() };
        let odd_learner = GetStatusResponse { role: NodeRole::Learner.into(), ..odd.clone() };
        let of_members = |count| GetStatusResponse { members: node(true).members[..count].to_vec(), ..node(true) };
        let low = || GetStatusResponse { disk_low: true, ..node(true) };
        let refuses = || GetStatusResponse { refuses_new_orders: true, ..low() };
        let behind = GetStatusResponse { applied_index: 4, digest: "d0".to_owned(), ..node(true) };
        let table = [
            (vec![node(true), node(true), node(true)], 3, None),
            (vec![node(true), node(true), behind], 3, None),
            (vec![node(true)], 1, Some(Code::Degraded)),
            (vec![of_members(1)], 1, Some(Code::Degraded)),
            (vec![of_members(2); 2], 2, Some(Code::Degraded)),
            (vec![node(true), node(true), node(true), odd_learner], 4, Some(Code::Unhealthy)),
            (vec![], 3, Some(Code::Unreachable)),
            (vec![with_role(NodeRole::Uninitialized); 3], 3, Some(Code::Unhealthy)),
            (vec![with_role(NodeRole::Uninitialized), node(true), node(true)], 3, Some(Code::Unhealthy)),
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
            assert_eq!(judge(&numbered(&answers), asked).err().map(|failure| failure.code), expected, "{answers:?}");
        }
    }

    #[test]
    fn a_cluster_that_has_none_to_spare_is_degraded_and_says_who_is_missing() {
        let told = in_a_word(judge(&numbered(&[node(true), node(true), node(false)]), 3)).unwrap_err();
        assert_eq!(told.message, "degraded: node 3 hears no leader; one more loss stops the cluster");
        let told = in_a_word(judge(&numbered(&[node(true)]), 3)).unwrap_err();
        assert_eq!(told.message, "unhealthy: 2 of 3 do not answer");
    }

    #[test]
    fn voters_are_counted_and_not_addresses() {
        let told = |voters, answering: &[u64], asked| {
            let members: Vec<_> =
                (1..=6).map(|node_id| Member { node_id, voter: node_id <= voters, ..Member::default() }).collect();
            let answer = |node_id: &u64| GetStatusResponse { node_id: *node_id, members: members.clone(), ..node(true) };
            in_a_word(judge(&answering.iter().map(answer).collect::<Vec<_>>(), asked))
                .map_or_else(|told| told.message, |()| String::new())
        };
        assert_eq!(told(5, &[1, 2, 3, 4], 5), "degraded: 1 of 5 do not answer; at most 1 more may be lost");
        assert_eq!(told(5, &[1, 2, 3], 5), "degraded: 2 of 5 do not answer; one more loss stops the cluster");
        assert_eq!(told(5, &[1, 2], 5), "unhealthy: 3 of 5 do not answer");
        assert_eq!(told(3, &[1, 2, 3], 4), "", "the address of a node that was removed");
        for (third, who) in [(4, "a learner"), (2, "one of them twice")] {
            assert!(told(3, &[1, 2, third], 3).starts_with("degraded: 1 of 3 members were not asked"), "{who}");
        }
    }

    #[test]
    fn a_node_that_is_drained_or_still_catches_up_is_not_counted_on() {
        let drained = GetStatusResponse { draining: true, ..node(true) };
        let behind = GetStatusResponse { apply_lag_entries: READY_APPLY_LAG_ENTRIES_MAX + 1, ..node(true) };
        assert_eq!(sound_voters(&numbered(&[drained, node(true), behind])), [2].into());
    }

    #[test]
    fn the_lag_of_a_node_is_what_the_leader_says_it_lacks() {
        let member = |node_id, lag_entries| Member { node_id, lag_entries, ..Member::default() };
        let leader = GetStatusResponse { members: vec![member(1, 0), member(2, 7)], ..with_role(NodeRole::Leader) };
        let row = describe("a:1", &GetStatusResponse { node_id: 2, ..node(true) }, Some(&leader));
        assert_eq!(row.iter().find(|(name, _)| *name == "lag").unwrap().1, json!(7));
        assert!(row.iter().map(|(name, _)| *name).eq(COLUMNS));
        assert!(unreachable_row("a:1").iter().map(|(name, _)| *name).eq(COLUMNS));
    }
}
