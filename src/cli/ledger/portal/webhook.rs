//! `portal webhook`: the endpoints to which the leader sends the portals' events.

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand};
use serde_json::json;
use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::values::parse_duration;
use stampede_client::{Format, Global, note, terminal};
use stampede_domain::portal::PortalName;
use stampede_input as input;
use stampede_input::typed::time::{Time, Zone};
use stampede_proto::admin::change_endpoint_request::Change;
use stampede_proto::admin::endpoint_service_client::EndpointServiceClient as Client;
use stampede_proto::admin::{
    ChangeEndpointRequest, DeliveryFailure, EndpointState, EndpointTarget, FailureAction,
    GetEndpointSecretRequest, ListDeliveryFailuresRequest, WebhookEndpoint,
};

use super::{portal_name, unix_ms};
use crate::help::examples;
use crate::ledger::describe_commit_info;
use crate::output::{self, Record, short_name};
use crate::security::key::{compare_with_keys, fetch_endpoints};

#[derive(Debug, Subcommand)]
pub(crate) enum WebhookCommand {
    /// Create a portal's endpoint, or change it; an omitted option stays unchanged
    ///
    /// A new endpoint gets the events from now on. `secret` shows what they are signed with.
    #[command(after_help = examples!(
        "stampede portal webhook set shop https://shop.example/stampede",
        "stampede portal webhook set shop https://shop.example/stampede \\\n    --types order.paid,refund.due",
        "stampede portal webhook set shop https://shop.internal/stampede \\\n    --allow-network 10.1.0.0/16 --ca-file shop-ca.crt",
    ))]
    Set(SetArgs),
    /// List the endpoints, and why one takes no events
    List,
    /// Print the secret with which a portal verifies its webhooks
    Secret(Portal),
    /// Replace the secret; the old one signs too for a while
    ///
    /// Until that overlap ends, another rotation needs --overlap 0s, which ends both old secrets.
    RotateSecret {
        #[command(flatten)]
        portal: Portal,
        /// How long the old secret signs too; 0s if it has leaked
        #[arg(long, value_name = "DURATION", default_value = "24h", value_parser = parse_duration)]
        overlap: Duration,
    },
    /// List the events that an endpoint refuses or keeps failing on
    Failures(Portal),
    /// Send the listed failures again, or all events since a time
    #[command(after_help = examples!(
        "stampede portal webhook replay shop --failures",
        "stampede portal webhook replay shop --from 2024-09-02T14:00+07:00",
    ))]
    Replay(ReplayArgs),
    /// Empty the list of failures; its events stay in the feed
    DiscardFailures(Portal),
    /// Resume deliveries, starting with the events that have waited
    Enable(Portal),
    /// Pause deliveries; the events wait
    Disable(Portal),
    /// Remove an endpoint, with its secret and the events that wait for it
    Remove(Portal),
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct Portal {
    /// Name in the portal's credentials
    #[arg(value_parser = portal_name)]
    portal: PortalName,
}

#[derive(Debug, Args)]
pub(crate) struct SetArgs {
    #[command(flatten)]
    portal: Portal,
    /// HTTPS address of the receiver. The audit trail records it, so it must contain no secret
    url: String,
    /// Prefix of the account ids whose events it gets; "" for all [default: that of the portal's
    /// API keys, or the name and a dot]
    #[arg(long, value_name = "PREFIX")]
    accounts: Option<String>,
    /// Allow accounts that overlap another portal's
    #[arg(long)]
    share_accounts: bool,
    /// Internal addresses or networks that the URL may lead to, such as 10.1.0.0/16, or none
    #[arg(long, value_name = "NETWORK", value_delimiter = ',')]
    allow_network: Vec<String>,
    /// PEM file of the CAs to trust, or none for those of the node's system
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// Types of event to send, such as order.paid, or all; ledger.* events are always sent
    #[arg(long, value_name = "TYPE", value_delimiter = ',')]
    types: Vec<String>,
}

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("which").required(true))]
pub(crate) struct ReplayArgs {
    #[command(flatten)]
    portal: Portal,
    /// Start the retry schedule of the listed failures again
    #[arg(long, group = "which")]
    failures: bool,
    /// Send every event from this time on: 2024-09-02, 2024-09-02T14:00+07:00, or Unix milliseconds
    #[arg(long, value_name = "TIME", group = "which", value_parser = Time::parse_typed)]
    from: Option<Time>,
    /// Zone of a time that names none: Asia/Jakarta, WIB or +07:00
    #[arg(long, value_name = "ZONE", default_value = "UTC", allow_hyphen_values = true, value_parser = Zone::parse)]
    zone: Zone,
}

pub(super) async fn run(global: &Global, command: WebhookCommand) -> Result<(), Failure> {
    let state = |state: EndpointState| Change::State(state.into());
    let (Portal { portal }, change) = match command {
        WebhookCommand::List => return list(global).await,
        WebhookCommand::Secret(Portal { portal }) => return secret(global, portal).await,
        WebhookCommand::Failures(Portal { portal }) => return failures(global, portal).await,
        WebhookCommand::Set(args) => return set(global, args).await,
        WebhookCommand::RotateSecret { portal, overlap } => (
            portal,
            Change::RotateSecretOverlapMs(overlap.as_millis().try_into().unwrap_or(u64::MAX)),
        ),
        WebhookCommand::Replay(ReplayArgs { portal, from: Some(time), zone, .. }) => {
            (portal, Change::ReplaySinceMs(unix_ms(time, zone)?))
        }
        WebhookCommand::Replay(args) => {
            (args.portal, Change::Failures(FailureAction::Retry.into()))
        }
        WebhookCommand::DiscardFailures(portal) => {
            (portal, Change::Failures(FailureAction::Discard.into()))
        }
        WebhookCommand::Enable(portal) => (portal, state(EndpointState::Active)),
        WebhookCommand::Disable(portal) => (portal, state(EndpointState::Disabled)),
        WebhookCommand::Remove(portal) => (portal, state(EndpointState::Removed)),
    };
    submit(global, &fetch_one(global, portal).await?, change, false).await
}

async fn fetch_one(global: &Global, portal: PortalName) -> Result<WebhookEndpoint, Failure> {
    Ok(fetch_endpoints(global, portal.as_str()).await?.pop().unwrap_or_default())
}

async fn list(global: &Global) -> Result<(), Failure> {
    let columns = [
        "portal",
        "state",
        "url",
        "accounts",
        "allowed_networks",
        "ca",
        "next_log_index",
        "failures",
        "problem",
        "version",
        "types",
        "overlap_ends_at_ms",
    ];
    output::print_records(
        global.output,
        &columns,
        fetch_endpoints(global, "").await?.iter().map(describe).collect(),
    );
    Ok(())
}

async fn secret(global: &Global, portal: PortalName) -> Result<(), Failure> {
    let request = GetEndpointSecretRequest { portal: portal.to_string() };
    let secret = global
        .admins()
        .send(&Call::read("reading the secret"), Client::get_endpoint_secret, &request)
        .await?
        .secret;
    match global.output {
        // Print only the secret, so that the output can be redirected into a file.
        Format::Table => terminal::print_line(&secret),
        format => output::print_record(
            format,
            vec![("portal", json!(request.portal)), ("secret", json!(secret))],
        ),
    }
    Ok(())
}

async fn failures(global: &Global, portal: PortalName) -> Result<(), Failure> {
    let request = ListDeliveryFailuresRequest { portal: portal.to_string() };
    let listed = global
        .admins()
        .send(&Call::read("reading the failures"), Client::list_delivery_failures, &request)
        .await?;
    let describe = |failure: DeliveryFailure| {
        let event = failure.event.unwrap_or_default();
        vec![
            ("id", json!(event.id)),
            ("type", json!(event.r#type)),
            ("happened_at_ms", json!(event.time_ms)),
            ("order_id", json!(event.order_id)),
            ("problem", json!(failure.problem)),
            ("retries", json!(failure.retries)),
            ("next_retry_at_ms", json!(Some(failure.next_retry_at_ms).filter(|at| *at > 0))),
            ("further_events", json!(failure.further_events)),
        ]
    };
    let columns = [
        "id",
        "type",
        "happened_at_ms",
        "order_id",
        "problem",
        "retries",
        "next_retry_at_ms",
        "further_events",
    ];
    output::print_records(
        global.output,
        &columns,
        listed.failures.into_iter().map(describe).collect(),
    );
    Ok(())
}

async fn set(global: &Global, args: SetArgs) -> Result<(), Failure> {
    let is_none = |text: &str| input::trim(text).eq_ignore_ascii_case("none");
    let read_ca = |file: &PathBuf| {
        let usage = |why| {
            Failure::new(
                Code::Usage,
                format!("--ca-file {}: {why}", file.display()),
                "pass a PEM file of CAs",
            )
        };
        match file.to_str() {
            Some(name) if is_none(name) => Ok(String::new()),
            _ => match input::read_file(file).map_err(|error| usage(error.to_string()))? {
                pem if pem.trim().is_empty() => Err(usage("the file is empty".to_owned())),
                pem => Ok(pem),
            },
        }
    };
    let ca_pem = args.ca_file.as_ref().map(read_ca).transpose()?;
    let known = fetch_one(global, args.portal.portal).await?;
    let old = known.target.clone().unwrap_or_default();
    let event_types: Vec<_> =
        args.types.iter().map(|name| input::unquote(name).to_ascii_lowercase()).collect();
    let target = EndpointTarget {
        url: input::unquote(&args.url).to_owned(),
        account_prefix: args
            .accounts
            .map(|prefix| input::trim(&prefix).to_owned())
            .or(old.account_prefix),
        allowed_networks: match &args.allow_network[..] {
            [] => old.allowed_networks,
            [only] if is_none(only) => Vec::new(),
            _ => args.allow_network,
        },
        ca_pem: ca_pem.unwrap_or(old.ca_pem),
        event_types,
    };
    submit(global, &known, Change::Set(target), args.share_accounts).await
}

/// Changes the endpoint that was read as `known`, and prints the result.
async fn submit(
    global: &Global,
    known: &WebhookEndpoint,
    change: Change,
    share_accounts: bool,
) -> Result<(), Failure> {
    let portal = &known.portal;
    let has_new_secret =
        known.target.is_none() || matches!(change, Change::RotateSecretOverlapMs(_));
    let sets_state = matches!(change, Change::State(_));
    let sets_target = matches!(change, Change::Set(_));
    let is_replay = matches!(change, Change::ReplaySinceMs(_));
    let request = ChangeEndpointRequest {
        portal: portal.clone(),
        version: known.version.saturating_add(1),
        change: Some(change),
        share_accounts,
    };
    let call = Call::write(
        "changing the endpoint",
        "stampede portal webhook list",
        "repeat the command if the version is unchanged",
    );
    let receipt = global.admins().send(&call, Client::change_endpoint, &request).await?.receipt;
    let endpoint = fetch_endpoints(global, portal).await.map_err(|failure| Failure {
        message: format!("the endpoint was changed, but {}", failure.message),
        ..failure
    })?;
    let endpoint = endpoint.into_iter().next().unwrap_or_default();
    output::print_record(
        global.output,
        [describe(&endpoint), describe_commit_info(receipt)].concat(),
    );
    if sets_target && let Some(target) = &endpoint.target {
        compare_with_keys(global, portal, target.account_prefix()).await;
    }
    if has_new_secret {
        note!("give the portal its secret: stampede portal webhook secret {portal}");
    }
    if !sets_state && endpoint.state() != EndpointState::Active {
        note!("nothing is sent until: stampede portal webhook enable {portal}");
    } else if is_replay {
        note!("the leader sends the events; follow next_log_index: stampede portal webhook list");
    }
    Ok(())
}

fn describe(endpoint: &WebhookEndpoint) -> Record {
    let target = endpoint.target.as_ref();
    let types = target.map(|target| match &target.event_types[..] {
        [] => json!(["all"]),
        chosen => json!(chosen),
    });
    let overlap_end_ms = endpoint.previous_secret_until_ms;
    let is_overlapping = overlap_end_ms.unsigned_abs() > clock::unix_ms();
    vec![
        ("portal", json!(endpoint.portal)),
        ("state", short_name(endpoint.state().as_str_name(), "ENDPOINT_STATE_")),
        ("url", json!(target.map(|target| &target.url))),
        ("accounts", json!(target.map(|target| format!("{}*", target.account_prefix())))),
        ("allowed_networks", json!(target.map(|target| &target.allowed_networks))),
        ("ca", json!(target.map(|target| if target.ca_pem.is_empty() { "system" } else { "own" }))),
        ("next_log_index", json!(endpoint.next_log_index)),
        ("failures", json!(endpoint.failures)),
        ("problem", json!(Some(&endpoint.problem).filter(|problem| !problem.is_empty()))),
        ("version", json!(endpoint.version)),
        ("types", json!(types)),
        ("overlap_ends_at_ms", json!(is_overlapping.then_some(overlap_end_ms))),
    ]
}
