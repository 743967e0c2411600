//! `member replace OLD --with NEW`: waits for the new node to join and catch up, then swaps the two
//! in one joint-consensus change.
//!
//! The cluster holds all state, and each step first checks what is already done. So the command or
//! the leader may be killed at any step, and running the command again resumes it.

use std::time::Duration;

use clap::Args;
use stampede_base::exit::{Code, Failure};
use stampede_client::confirmation::Confirmation;
use stampede_client::connection::resolve::recognize;
use stampede_client::connection::{Call, Servers};
use stampede_client::limits::MEMBER_POLL_INTERVAL;
use stampede_client::members::{create_token, list_members};
use stampede_client::values::parse_duration;
use stampede_client::{Global, note, terminal};
use stampede_domain::limits;
use stampede_proto::admin::{ListMembersResponse, Member, MemberPlan, ReplaceMemberRequest};
use tokio::time::{Instant, sleep};

use super::Client;
use super::plan::{self, NodeOrAddress};

#[derive(Debug, Args)]
pub(crate) struct ReplaceArgs {
    /// Id of the member to remove
    old: u64,
    /// The new node: its id if it has already joined, otherwise the host:port at which the other
    /// nodes will reach its peer listener
    #[arg(long, value_name = "ID|HOST:PORT")]
    with: NodeOrAddress,
    /// How long to wait for the new node to join and catch up
    #[arg(long, default_value = "1h", value_parser = parse_duration)]
    wait: Duration,
    #[command(flatten)]
    confirmation: Confirmation,
}

pub(super) async fn run(global: &Global, args: &ReplaceArgs) -> Result<(), Failure> {
    let servers = global.admins();
    let deadline = Instant::now() + args.wait;
    let members = list_members(&servers).await?;
    let found = new_member(&members, args).await;
    if found.is_none() && !is_member(&members, args.old) {
        let message = format!(
            "node {} is not a member, and neither is {}",
            args.old,
            describe_target(&args.with)
        );
        return Err(Failure::new(
            Code::NotFound,
            message,
            "list the members with `stampede member list`",
        ));
    }
    if args.confirmation.dry_run {
        return print_dry_run(global, &servers, args, &members, found).await;
    }
    // Skip the prompt if the replacement is already complete, with two exceptions. A given
    // `--confirm` is still checked below. And a `--with` node with a lower id than the old member
    // is probably a mistake, because node ids only rise.
    if let Some(new) = found.filter(|new| new.node_id > args.old && !is_member(&members, args.old))
        && args.confirmation.confirm.is_none()
        && let Some(done) =
            swap(&servers, args.old, new.node_id, true).await?.filter(|plan| plan.was_done)
    {
        plan::print(global, new.node_id, Some(&done), false);
        note_unchanged(&members, args.old, new.node_id);
        return Ok(());
    }
    note!(
        "replacing node {} with {}: {}",
        args.old,
        describe_target(&args.with),
        plan::describe_quorum(members.quorum.as_ref())
    );
    args.confirmation.require(&members.cluster_name)?;
    let new = match found {
        Some(new) => new.node_id,
        None => wait_for_join(&servers, args, deadline).await?,
    };
    note!("step 2 of 3: node {new} is a member; waiting until it has caught up");
    wait_for_catch_up(&servers, args, new, deadline).await?;
    note!("step 3 of 3: swapping nodes {} and {new} in one change", args.old);
    let made = swap(&servers, args.old, new, false).await?;
    plan::print(global, new, made.as_ref(), false);
    if is_member(&members, args.old) {
        note!(
            "node {} was removed: its process exits by itself, and its id is never reused",
            args.old
        );
    } else if made.is_some_and(|made| made.was_done) {
        note_unchanged(&members, args.old, new);
    }
    Ok(())
}

fn note_unchanged(members: &ListMembersResponse, old: u64, new: u64) {
    let quorum = plan::describe_quorum(members.quorum.as_ref());
    note!(
        "nothing was changed: node {old} is already removed, and node {new} already votes; \
         {quorum}"
    );
}

fn describe_target(with: &NodeOrAddress) -> String {
    match with {
        NodeOrAddress::Node(id) => format!("node {id}"),
        NodeOrAddress::PeerAddress(address) => format!("a new node at {address}"),
    }
}

fn is_member(members: &ListMembersResponse, node_id: u64) -> bool {
    members.members.iter().any(|member| member.node_id == node_id)
}

/// Finds the new member. An address matches the newest member there, and may be the old member's
/// address: a node that lost its disk rejoins under a new id.
async fn new_member<'a>(
    members: &'a ListMembersResponse,
    args: &ReplaceArgs,
) -> Option<&'a Member> {
    let others = members.members.iter().filter(|member| member.node_id != args.old);
    let addresses = match &args.with {
        NodeOrAddress::Node(_) => Vec::new(),
        NodeOrAddress::PeerAddress(typed) => {
            recognize(typed, others.clone().map(|member| member.peer_address.as_str())).await
        }
    };
    let fits = |member: &&Member| match &args.with {
        NodeOrAddress::Node(id) => member.node_id == *id,
        NodeOrAddress::PeerAddress(_) => addresses.contains(&member.peer_address.as_str()),
    };
    others.filter(fits).max_by_key(|member| member.node_id)
}

/// Step 1: prints a join token, and waits for a node to join with it.
async fn wait_for_join(
    servers: &Servers,
    args: &ReplaceArgs,
    deadline: Instant,
) -> Result<u64, Failure> {
    if let NodeOrAddress::Node(id) = args.with {
        let message = format!("node {id} is not a member");
        return Err(Failure::new(
            Code::NotFound,
            message,
            "if it has not joined yet, pass its host:port to --with",
        ));
    }
    let least = limits::JOIN_TOKEN_VALID_MS_MIN;
    let most = limits::JOIN_TOKEN_VALID_MS_MAX;
    let valid_for = args.wait.clamp(Duration::from_millis(least), Duration::from_millis(most));
    let (token, _) = create_token(servers, valid_for).await?;
    terminal::note_lines(&format!(
        "step 1 of 3: start the new node with an empty data directory and no node.id in its \
         configuration:\n  stampede node --config FILE --join {token}"
    ));
    loop {
        if let Some(new) = new_member(&list_members(servers).await?, args).await {
            return Ok(new.node_id);
        }
        pause(deadline, args, || {
            format!("{} has not joined within {}", describe_target(&args.with), wait_limit(args))
        })
        .await?;
    }
}

/// Step 2: waits for the new node to catch up. A lagging voter would delay every write that needs
/// its acknowledgement.
async fn wait_for_catch_up(
    servers: &Servers,
    args: &ReplaceArgs,
    new: u64,
    deadline: Instant,
) -> Result<(), Failure> {
    loop {
        let members = list_members(servers).await?;
        let Some(member) = members.members.iter().find(|member| member.node_id == new) else {
            let message = format!("node {new} is no longer a member");
            return Err(Failure::new(
                Code::NotFound,
                message,
                "list the members with `stampede member list`",
            ));
        };
        if member.voter || (member.heard && member.lag_entries <= members.promote_lag_entries_max) {
            return Ok(());
        }
        let lacks = || match member.heard {
            true => format!(
                "node {new} is still {} log {} behind after {}",
                member.lag_entries,
                if member.lag_entries == 1 { "entry" } else { "entries" },
                wait_limit(args)
            ),
            false => {
                format!("node {new} did not respond to the leader within {}", wait_limit(args))
            }
        };
        pause(deadline, args, lacks).await?;
    }
}

fn wait_limit(args: &ReplaceArgs) -> humantime::FormattedDuration {
    humantime::format_duration(args.wait)
}

async fn pause(
    deadline: Instant,
    args: &ReplaceArgs,
    late: impl FnOnce() -> String,
) -> Result<(), Failure> {
    if Instant::now() + MEMBER_POLL_INTERVAL > deadline {
        let with = match &args.with {
            NodeOrAddress::Node(id) => id.to_string(),
            NodeOrAddress::PeerAddress(address) => address.clone(),
        };
        let again = format!(
            "run the command again to resume: stampede member replace {} --with {with}",
            args.old
        );
        return Err(Failure::new(Code::TimedOut, late(), again));
    }
    sleep(MEMBER_POLL_INTERVAL).await;
    Ok(())
}

/// Step 3: swaps the members.
async fn swap(
    servers: &Servers,
    old: u64,
    new: u64,
    dry_run: bool,
) -> Result<Option<MemberPlan>, Failure> {
    let again = format!("stampede member replace {old} --with {new}");
    let call = Call::write("swapping the nodes", "stampede member list", again);
    let message = ReplaceMemberRequest { old_node_id: old, new_node_id: new, dry_run };
    let made = servers.send(&call, Client::replace_member, &message).await?;
    Ok(made.plan)
}

async fn print_dry_run(
    global: &Global,
    servers: &Servers,
    args: &ReplaceArgs,
    members: &ListMembersResponse,
    found: Option<&Member>,
) -> Result<(), Failure> {
    let Some(new) = found else {
        note!(
            "would create a token, wait for {} to join and catch up, and swap it with node {} in \
             one change; currently {}",
            describe_target(&args.with),
            args.old,
            plan::describe_quorum(members.quorum.as_ref())
        );
        return Ok(());
    };
    let planned = swap(servers, args.old, new.node_id, true).await?;
    plan::print(global, new.node_id, planned.as_ref(), true);
    Ok(())
}
