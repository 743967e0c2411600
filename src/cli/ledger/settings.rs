//! `settings get|set`: replicated settings, which are the same on all nodes. Per-node settings are
//! in the configuration files; see `config`.

use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::json;

use super::describe_receipt;
use crate::cli::Global;
use crate::cli::connection::Call;
use crate::cli::output::{self, Format};
use crate::cli::values;
use crate::input::typed;
use crate::operations::exit::Failure;
use crate::proto::admin::admin_service_client::AdminServiceClient as Client;
use crate::proto::admin::{GetPolicyRequest, GetPolicyResponse, Policy, SetPolicyRequest};

#[derive(Debug, Subcommand)]
pub(crate) enum SettingsCommand {
    /// Show the current void policy: the refund percentage and the void window
    Get,
    /// Change the policy for future voids; omitted values stay unchanged
    ///
    /// Refunds that are already due do not change.
    Set(SetArgs),
}

#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
pub(crate) struct SetArgs {
    /// Percentage of the payment that a void refunds
    #[arg(long, value_name = "PERCENT", value_parser = typed::percent)]
    void_refund_percent: Option<u32>,
    /// Time after issue during which an order can be voided, such as 3days
    #[arg(long, value_name = "DURATION", value_parser = values::duration)]
    void_window: Option<Duration>,
    /// Policy version to create; defaults to the next one. To retry safely, pass the same version
    /// and terms
    #[arg(long, requires_all = ["void_refund_percent", "void_window"])]
    version: Option<u32>,
}

pub(crate) async fn run(global: &Global, command: SettingsCommand) -> Result<(), Failure> {
    let record = match command {
        SettingsCommand::Get => {
            let policy = get(global).await?;
            vec![
                ("policy_version", json!(policy.version)),
                ("void_refund_percent", json!(policy.void_refund_percent)),
                ("void_window", json!(describe_window(global, policy.void_window_ms))),
                ("set_at_ms", json!(policy.set.map(|_| policy.set_at_ms))),
            ]
        }
        SettingsCommand::Set(args) => set(global, args).await?,
    };
    output::print_record(global.output, record);
    Ok(())
}

pub(super) async fn fetch(global: &Global) -> Result<GetPolicyResponse, Failure> {
    global.admins().send(&Call::read("reading the policy"), Client::get_policy, &GetPolicyRequest {}).await
}

async fn get(global: &Global) -> Result<Policy, Failure> {
    Ok(fetch(global).await?.policy.unwrap_or_default())
}

async fn set(global: &Global, args: SetArgs) -> Result<output::Record, Failure> {
    let now = get(global).await?;
    let given_ms = args.void_window.map(|window| i64::try_from(window.as_millis()).unwrap_or(i64::MAX));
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
    record.extend(describe_receipt(set.receipt));
    Ok(record)
}

fn describe_window(global: &Global, ms: i64) -> String {
    if global.output == Format::Table { output::duration(ms.unsigned_abs()) } else { window(ms) }
}

fn window(ms: i64) -> String {
    humantime::format_duration(Duration::from_millis(u64::try_from(ms).unwrap_or(0))).to_string()
}
