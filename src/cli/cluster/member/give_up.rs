//! `member give-up`: lets a majority that waits for absent members go on without them.

use clap::Args;
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::confirmation::Confirmation;
use stampede_client::connection::Call;
use stampede_client::limits::CLI_RETRY_DELAY;
use stampede_client::{Global, note};
use stampede_proto::admin::repair_service_client::RepairServiceClient as Client;
use stampede_proto::admin::{GiveUpMembersRequest, GiveUpMembersResponse};
use tokio::time::{Instant, sleep};

use crate::output;

const RISK: &str = "risk: no acknowledged write is known to be missing. But if a remaining disk \
                    has lost one whose only other copy is on an absent member, that write is \
                    lost, and its serials are sold again. Starting the absent members risks \
                    nothing.";

#[derive(Debug, Args)]
pub(crate) struct GiveUpArgs {
    /// Ids of all members that the cluster waits for
    #[arg(required = true, value_name = "NODE_ID")]
    node_ids: Vec<u64>,
    #[command(flatten)]
    confirmation: Confirmation,
    /// Do not ask for the cluster's name
    #[arg(long, conflicts_with = "confirm")]
    yes: bool,
}

pub(super) async fn run(global: &Global, args: &GiveUpArgs) -> Result<(), Failure> {
    let servers = global.admins();
    let request = |dry_run| GiveUpMembersRequest { node_ids: args.node_ids.clone(), dry_run };
    let check = Call::read("checking the absent members");
    let plan = servers.send(&check, Client::give_up_members, &request(true)).await?;
    let named = join(&args.node_ids, ", ");
    if !plan.was_begun {
        let voters = join(&plan.remaining_voter_ids, ", ");
        note!("permanently giving up node {named}: voters {voters} go on with all that they hold");
        note!("{RISK}");
    }
    // A repeated command continues even if the members are already removed, because an interrupted
    // run may not have written the audit record.
    if args.confirmation.dry_run {
        print(global, args, &plan);
        return Ok(());
    }
    if !args.yes {
        args.confirmation.require(&plan.cluster_name)?;
    }
    let again = format!("stampede member give-up {}", join(&args.node_ids, " "));
    let call = Call::write("giving up the members", "stampede status", again);
    let deadline = Instant::now() + global.timeout;
    let mut progress = servers.send(&call, Client::give_up_members, &request(false)).await?;
    // From here on, no error may say that nothing was changed.
    let unfinished = |cause: &str| {
        Failure::new(
            Code::OutcomeUnknown,
            format!("node {named} is given up, but its removal is not confirmed: {cause}"),
            "keep all other members running on this release, and keep every member's data; once \
             there is a leader, repeat this command, which records it in the audit trail; if \
             `stampede status` shows lost history, or too few voters remain, pass the data of all \
             members to `stampede recover`",
        )
    };
    while !progress.removed {
        if Instant::now() >= deadline {
            return Err(unfinished("the timeout has passed"));
        }
        sleep(CLI_RETRY_DELAY).await;
        let polled = servers.send(&call, Client::give_up_members, &request(false)).await;
        progress = polled.map_err(|failure| unfinished(&failure.message))?;
    }
    print(global, args, &progress);
    note!("replace each voter that was given up: see `stampede member add`");
    Ok(())
}

fn join(node_ids: &[u64], separator: &str) -> String {
    node_ids.iter().map(u64::to_string).collect::<Vec<_>>().join(separator)
}

fn print(global: &Global, args: &GiveUpArgs, response: &GiveUpMembersResponse) {
    let outcome = match (response.removed, response.was_begun) {
        (true, _) => "removed",
        (false, true) => "begun",
        (false, false) => "planned",
    };
    let record = vec![
        ("nodes", json!(args.node_ids)),
        ("outcome", json!(outcome)),
        ("voters_after", json!(response.remaining_voter_ids)),
    ];
    output::print_record(global.output, record);
    for certificate_note in &response.certificate_notes {
        note!("{certificate_note}");
    }
}
