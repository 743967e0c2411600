//! `portal`: what the cluster keeps for each portal.

mod events;
mod quota;
mod webhook;

use clap::Subcommand;
use stampede_base::exit::{Code, Failure};
use stampede_client::Global;
use stampede_domain::portal::PortalName;
use stampede_input as input;
use stampede_input::typed::time::{Time, Zone};

use crate::help::examples;

#[derive(Debug, Subcommand)]
pub(crate) enum PortalCommand {
    /// Show or limit the stamps that unpaid orders reserve
    #[command(subcommand)]
    Quota(quota::QuotaCommand),
    /// Print the events that a portal gets, as one JSON object per line
    ///
    /// A run that continues with a line's `cursor` misses no later event, and may repeat some.
    #[command(after_help = examples!("stampede portal events --from 2024-09-02", "stampede portal events --now --follow"))]
    Events(events::EventsArgs),
    /// Manage the endpoints to which a portal's events are sent
    #[command(subcommand)]
    Webhook(webhook::WebhookCommand),
}

pub(crate) async fn run(global: &Global, command: PortalCommand) -> Result<(), Failure> {
    match command {
        PortalCommand::Quota(command) => quota::run(global, command).await,
        PortalCommand::Events(args) => events::run(global, &args).await,
        PortalCommand::Webhook(command) => webhook::run(global, command).await,
    }
}

fn portal_name(text: &str) -> Result<PortalName, String> {
    PortalName::new(input::trim(text)).map_err(|limit| limit.to_string())
}

fn unix_ms(from: Time, zone: Zone) -> Result<i64, Failure> {
    from.unix_ms(zone)
        .map_err(|why| Failure::new(Code::Usage, format!("--from {why}"), "correct it"))
}
