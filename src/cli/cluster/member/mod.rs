//! `member`: cluster membership, and an operator's decisions about the members' data.
//!
//! The cluster holds all state and every step is idempotent, so an interrupted command can simply
//! be run again. Only the leader serves these calls: other nodes return `NOT_LEADER`, and the next
//! address is tried. The exception is `give-up`, which is for a cluster without a leader.

mod give_up;
mod overrides;
pub(crate) mod plan;
mod replace;
mod set_address;

use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::confirmation::Confirmation;
use stampede_client::connection::Call;
use stampede_client::members::{create_token, list_members};
use stampede_client::values::parse_duration;
use stampede_client::{Global, note, terminal};
use stampede_proto::admin::member_service_client::MemberServiceClient as Client;
use stampede_proto::admin::{
    ListMembersResponse, Member, PromoteMemberRequest, RemoveMemberRequest,
};

use crate::help::examples;
use crate::output::{self, Record};

#[derive(Debug, Subcommand)]
pub(crate) enum MemberCommand {
    /// List the members as the leader sees them, and how many more failures the cluster tolerates
    List,
    /// Create a token with which one new node can join as a learner (a non-voting member)
    Add(AddArgs),
    /// Promote a learner to voter
    Promote(PromoteArgs),
    /// Remove a member permanently; its id is never reused
    Remove(RemoveArgs),
    /// Replace a member with a new node
    ///
    /// Waits for the new node to join and catch up, then swaps the two in one membership change. If
    /// the command is interrupted, run it again to resume.
    #[command(after_help = examples!(
        "stampede member replace 3 --with node-4:7701 --dry-run",
        "stampede member replace 3 --with node-4:7701 --confirm stamps",
    ))]
    Replace(replace::ReplaceArgs),
    /// Give up the absent members that a cluster in repair waits for, and go on without them
    ///
    /// Needs no leader, but a majority of the voters; pass them all to --admin. The members can
    /// never return, so start them instead if you can.
    #[command(after_help = examples!(
        "stampede member give-up 3 --dry-run",
        "stampede member give-up 3 --confirm stamps",
    ))]
    GiveUp(give_up::GiveUpArgs),
    /// Sell without the backup target's confirmation that the members' disks are no old copies
    ///
    /// After most voters have rebooted, the cluster waits for its backup target. Make the target
    /// reachable instead if you can.
    TrustDisks(overrides::TrustArgs),
    /// Confirm the members' date, after their clocks have jumped ahead or a shutdown of over a week
    TrustClocks(overrides::TrustArgs),
    /// Name the right ledger when the voters' ledgers differ and no majority agrees
    ///
    /// The members with another ledger stop serving, and are rebuilt once a majority has the right
    /// one. Start the absent voters instead if you can.
    #[command(after_help = examples!(
        "stampede member choose-ledger 1 --dry-run",
        "stampede member choose-ledger 1 --confirm stamps",
    ))]
    ChooseLedger(overrides::ChooseLedgerArgs),
    /// Change the addresses of one member, or with --offline those of all members
    ///
    /// To change a peer address, stop that node first. If the other nodes have no leader without
    /// it, stop them all, edit their configuration, and run the command with --offline on each.
    SetAddress(set_address::SetAddressArgs),
}

#[derive(Debug, Args)]
pub(crate) struct AddArgs {
    /// How long the token is valid
    #[arg(long, default_value = "1h", value_parser = parse_duration)]
    valid_for: Duration,
}

#[derive(Debug, Args)]
pub(crate) struct PromoteArgs {
    /// Id of the learner
    node_id: u64,
    /// Show the plan and the quorum before and after, without changing anything
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
pub(crate) struct RemoveArgs {
    /// Id of the member
    node_id: u64,
    #[command(flatten)]
    confirmation: Confirmation,
}

pub(crate) async fn run(global: &Global, command: MemberCommand) -> Result<(), Failure> {
    match command {
        MemberCommand::List => show(global).await,
        MemberCommand::Add(args) => add(global, &args).await,
        MemberCommand::Promote(args) => promote(global, &args).await,
        MemberCommand::Remove(args) => remove(global, &args).await,
        MemberCommand::Replace(args) => replace::run(global, &args).await,
        MemberCommand::GiveUp(args) => give_up::run(global, &args).await,
        MemberCommand::TrustDisks(args) => overrides::trust_disks(global, &args).await,
        MemberCommand::TrustClocks(args) => overrides::trust_clocks(global, &args).await,
        MemberCommand::ChooseLedger(args) => overrides::choose_ledger(global, &args).await,
        MemberCommand::SetAddress(args) => set_address::run(global, args).await,
    }
}

async fn show(global: &Global) -> Result<(), Failure> {
    let members = list_members(&global.admins()).await?;
    let rows = members.members.iter().map(|member| describe(member, &members)).collect();
    output::print_records(
        global.output,
        &["node", "role", "reachable", "lag", "matched", "peer", "client"],
        rows,
    );
    note!("{}", plan::describe_quorum(members.quorum.as_ref()));
    if members.joint {
        note!(
            "a change of voters is in progress: the leader completes it once a majority of both \
             the old and the new voters responds"
        );
    }
    for token in members.tokens.iter().filter(|token| token.node_id == 0) {
        let expires = u64::try_from(token.expires_at_ms).unwrap_or(0);
        let expires = std::time::UNIX_EPOCH + Duration::from_millis(expires);
        let id = hex::encode(&token.token_id);
        let until = humantime::format_rfc3339_seconds(expires);
        note!("token {id} is unused and valid until {until}");
    }
    Ok(())
}

fn describe(member: &Member, all: &ListMembersResponse) -> Record {
    let role = match member.voter {
        _ if member.node_id == all.leader_id => "leader",
        true => "voter",
        false => "learner",
    };
    vec![
        ("node", json!(member.node_id)),
        ("role", json!(role)),
        ("reachable", json!(member.heard)),
        ("lag", json!(member.known_lag())),
        ("matched", json!(member.matched_index)),
        ("peer", json!(member.peer_address)),
        ("client", json!(member.client_address)),
    ]
}

async fn add(global: &Global, args: &AddArgs) -> Result<(), Failure> {
    let (text, expires_at_ms) = create_token(&global.admins(), args.valid_for).await?;
    output::print_record(
        global.output,
        vec![("token", json!(text)), ("expires_at_ms", json!(expires_at_ms))],
    );
    terminal::note_lines(
        "start the new node with an empty data directory and no node.id in its configuration:\n  \
         stampede node --config FILE --join TOKEN\nwatch it catch up with `stampede member \
         list`, then make it a voter with `stampede member promote ID`",
    );
    Ok(())
}

async fn promote(global: &Global, args: &PromoteArgs) -> Result<(), Failure> {
    let again = format!("stampede member promote {}", args.node_id);
    let call = Call::write("promoting the node", "stampede member list", again);
    let message = PromoteMemberRequest { node_id: args.node_id, dry_run: args.dry_run };
    let servers = global.admins();
    let made = servers.send(&call, Client::promote_member, &message).await?;
    plan::print(global, args.node_id, made.plan.as_ref(), args.dry_run);
    Ok(())
}

async fn remove(global: &Global, args: &RemoveArgs) -> Result<(), Failure> {
    let node_id = args.node_id;
    let again = format!("stampede member remove {node_id}");
    let call = Call::write("removing the node", "stampede member list", again);
    let servers = global.admins();
    let send = async |dry_run| {
        let message = RemoveMemberRequest { node_id, dry_run };
        servers.send(&call, Client::remove_member, &message).await
    };
    let planned = send(true).await?.plan;
    if args.confirmation.dry_run || planned.as_ref().is_some_and(|plan| plan.was_done) {
        plan::print(global, node_id, planned.as_ref(), args.confirmation.dry_run);
        return Ok(());
    }
    terminal::note_lines(&plan::describe_change(
        &format!("permanently removing node {node_id}"),
        planned.as_ref(),
    ));
    args.confirmation.require(&list_members(&servers).await?.cluster_name)?;
    plan::print(global, node_id, send(false).await?.plan.as_ref(), false);
    Ok(())
}
