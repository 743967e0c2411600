//! `settings get|set`: replicated settings, which are the same on all nodes. Per-node settings are
//! in the configuration files; see `config`.

pub(super) mod refunds;

use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand};
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::values::parse_duration;
use stampede_client::{Format, Global, note};
use stampede_input::typed;
use stampede_proto::admin::admin_service_client::AdminServiceClient as Client;
use stampede_proto::admin::{GetPolicyRequest, GetPolicyResponse, Policy, SetPolicyRequest};

use super::describe_commit_info;
use crate::help::examples;
use crate::output;

#[derive(Debug, Subcommand)]
pub(crate) enum SettingsCommand {
    /// Show the void policy and the refund policy
    Get,
    /// Change the void policy or the refund policy; omitted values stay unchanged
    ///
    /// The void policy does not change refunds that are already due. The refund policy applies to
    /// them too, so a change that pays more by itself shows their number and sum, and asks first.
    #[command(after_help = examples!(
        "stampede settings set --void-refund-percent 75",
        "stampede settings set --automatic-refunds xendit --daily-refund-cap-idr 5000000",
        "stampede settings set --second-clerk-above-idr 1000000",
    ))]
    Set(SetArgs),
}

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("change").required(true).multiple(true))]
pub(crate) struct SetArgs {
    /// Percentage of the payment that a void refunds
    #[arg(long, value_name = "PERCENT", group = "change", value_parser = typed::percent)]
    void_refund_percent: Option<u32>,
    /// Time after issue during which an order can be voided, such as 3days
    #[arg(long, value_name = "DURATION", group = "change", value_parser = parse_duration)]
    void_window: Option<Duration>,
    /// Version of the void policy to create; defaults to the next one. To retry safely, pass the
    /// same version and terms
    #[arg(long, group = "change", requires_all = ["void_refund_percent", "void_window"])]
    version: Option<u32>,
    #[command(flatten)]
    refunds: refunds::RefundArgs,
    /// Skip the confirmation prompt, for scripts
    #[arg(long)]
    yes: bool,
}

pub(crate) async fn run(global: &Global, command: SettingsCommand) -> Result<(), Failure> {
    let record = match command {
        SettingsCommand::Get => {
            let policy = get(global).await?;
            let mut record = vec![
                ("policy_version", json!(policy.version)),
                ("void_refund_percent", json!(policy.void_refund_percent)),
                ("void_window", json!(describe_window(global, policy.void_window_ms))),
                ("set_at_ms", json!(policy.set.map(|_| policy.set_at_ms))),
            ];
            record.extend(get_refund_policy(global).await?);
            record
        }
        SettingsCommand::Set(args)
            if args.void_refund_percent.is_some() || args.void_window.is_some() =>
        {
            set(global, args).await?
        }
        SettingsCommand::Set(args) => refunds::set(global, &args.refunds, args.yes).await?,
    };
    output::print_record(global.output, record);
    Ok(())
}

pub(super) async fn fetch(global: &Global) -> Result<GetPolicyResponse, Failure> {
    global
        .admins()
        .send(&Call::read("reading the policy"), Client::get_policy, &GetPolicyRequest {})
        .await
}

async fn get(global: &Global) -> Result<Policy, Failure> {
    Ok(fetch(global).await?.policy.unwrap_or_default())
}

/// Returns the refund policy as output fields, or no fields if the caller, such as a portal, is not
/// allowed to read it.
async fn get_refund_policy(global: &Global) -> Result<output::Record, Failure> {
    match refunds::fetch(global).await {
        Ok(found) => {
            let spent = ("refunded_today_idr", json!(found.spent_today_idr));
            Ok([refunds::describe(&found.policy.unwrap_or_default()), vec![spent]].concat())
        }
        Err(failure) if failure.code == Code::Denied => {
            note!("the refund policy is left out: {}", failure.message);
            Ok(Vec::new())
        }
        Err(failure) => Err(failure),
    }
}

async fn set(global: &Global, args: SetArgs) -> Result<output::Record, Failure> {
    let now = get(global).await?;
    let given_ms =
        args.void_window.map(|window| i64::try_from(window.as_millis()).unwrap_or(i64::MAX));
    let message = SetPolicyRequest {
        version: args.version.unwrap_or(now.version.saturating_add(1)),
        void_refund_percent: args.void_refund_percent.unwrap_or(now.void_refund_percent),
        void_window_ms: given_ms.unwrap_or(now.void_window_ms),
    };
    let again = format!(
        "stampede settings set --version {} --void-refund-percent {} --void-window {}",
        message.version,
        message.void_refund_percent,
        window(message.void_window_ms).replace(' ', "")
    );
    let call = Call::write("setting the policy", "stampede settings get", again);
    let set = global.admins().send(&call, Client::set_policy, &message).await?;
    let mut record = vec![
        ("policy_version", json!(message.version)),
        ("void_refund_percent", json!(message.void_refund_percent)),
        ("void_window", json!(describe_window(global, message.void_window_ms))),
    ];
    record.extend(describe_commit_info(set.receipt));
    Ok(record)
}

fn describe_window(global: &Global, ms: i64) -> String {
    if global.output == Format::Table { output::duration(ms.unsigned_abs()) } else { window(ms) }
}

fn window(ms: i64) -> String {
    humantime::format_duration(Duration::from_millis(u64::try_from(ms).unwrap_or(0))).to_string()
}
