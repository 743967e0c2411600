//! `log-level show|set|reset`: log filters of running nodes. An override expires automatically.

use std::time::Duration;

use clap::{Args, Subcommand};
use futures_util::future::join_all;
use serde_json::json;
use stampede_api::limits::LOG_FILTER_DURATION_MAX;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::Call;
use stampede_client::values::parse_duration;
use stampede_client::{Global, note};
use stampede_node::telemetry::LogFilter;
use stampede_proto::admin::support_service_client::SupportServiceClient as Client;
use stampede_proto::admin::{GetLogLevelRequest, LogLevel, SetLogLevelRequest};

use crate::output::{self, Record, counted};

#[derive(Debug, Subcommand)]
pub(crate) enum LogLevelCommand {
    /// Show each node's log filter, and when it reverts to the configured one
    Show,
    /// Override the log filter temporarily on each node in --admin
    Set(SetArgs),
    /// Restore the configured log filter now
    Reset,
}

#[derive(Debug, Args)]
pub(crate) struct SetArgs {
    /// Level for stampede's own lines: off, error, warn, info, debug or trace; add libraries as in
    /// `debug,openraft=info`
    filter: LogFilter,
    /// How long the override lasts before the configured filter returns
    #[arg(long = "for", value_name = "DURATION", default_value = "10m", value_parser = parse_for)]
    within: Duration,
}

pub(crate) async fn run(global: &Global, command: &LogLevelCommand) -> Result<(), Failure> {
    let set = match command {
        LogLevelCommand::Show => None,
        LogLevelCommand::Set(args) => {
            let for_ms = i64::try_from(args.within.as_millis()).unwrap_or(i64::MAX);
            Some(SetLogLevelRequest { filter: args.filter.to_string(), for_ms })
        }
        LogLevelCommand::Reset => Some(SetLogLevelRequest::default()),
    };
    let responses =
        join_all(global.admin.iter().map(|address| get_or_set(global, address, set.as_ref())))
            .await;
    let mut rows = Vec::new();
    let mut failures = Vec::new();
    for (address, level) in global.admin.iter().zip(responses) {
        match level {
            Ok(level) => rows.push(describe(address, &level)),
            Err(failure) => {
                note!("{address}: {}", failure.message);
                failures.push(failure);
            }
        }
    }
    output::print_records(global.output, &["admin", "filter", "configured", "back_in"], rows);
    if let Some(last) = failures.pop() {
        let message = format!(
            "{} of {}: {}",
            failures.len() + 1,
            counted(global.admin.len(), "node"),
            last.message
        );
        return Err(Failure { message, ..last });
    }
    Ok(())
}

/// Gets or sets the filter of one node. Both calls are safe to retry.
async fn get_or_set(
    global: &Global,
    address: &str,
    set: Option<&SetLogLevelRequest>,
) -> Result<LogLevel, Failure> {
    let servers = global.admin_at(address);
    let level = match set {
        None => {
            let call = Call::read("reading the log level");
            let got = servers.send(&call, Client::get_log_level, &GetLogLevelRequest {});
            got.await?.level
        }
        Some(message) => {
            let call =
                Call::write("setting the log level", "stampede log-level show", "the same command");
            let set = servers.send(&call, Client::set_log_level, message);
            set.await?.level
        }
    };
    level.ok_or_else(|| {
        Failure::new(
            Code::Failed,
            format!("{address} returned no log level"),
            "check that the node runs the same version",
        )
    })
}

fn describe(address: &str, level: &LogLevel) -> Record {
    let left = Duration::from_secs(u64::try_from(level.left_ms).unwrap_or(0).div_ceil(1_000));
    vec![
        ("admin", json!(address)),
        ("filter", json!(level.filter)),
        ("configured", json!(level.configured_filter)),
        (
            "back_in",
            json!((level.left_ms > 0).then(|| humantime::format_duration(left).to_string())),
        ),
    ]
}

fn parse_for(text: &str) -> Result<Duration, String> {
    let given = parse_duration(text)?;
    if (Duration::from_secs(1)..=LOG_FILTER_DURATION_MAX).contains(&given) {
        return Ok(given);
    }
    Err(format!("must be 1s to {}", humantime::format_duration(LOG_FILTER_DURATION_MAX)))
}
