//! The fields of an audit line for the commands that configure portals.
//!
//! A field of feature level 3 is left out while it is empty, so that older lines stay as they are.

use serde_json::{Value, json};
use stampede_domain::portal::{
    DeliveryReport, EndpointChange, FailedDelivery, FailureRange, FeedPosition, Limit,
    PortalCommand, SecretSeed,
};

pub(super) fn command(command: &PortalCommand) -> Value {
    let mut fields = match command {
        PortalCommand::SetQuota { portal, terms } => json!({
            "portal": portal.map(|portal| portal.to_string()),
            "version": terms.version,
            "portal_limit": limit(terms.portal),
            "account_limit": limit(terms.account),
        }),
        PortalCommand::ChangeEndpoint { portal, version, change, .. } => {
            let mut fields = endpoint_change(change);
            fields["portal"] = json!(portal.as_str());
            fields["version"] = json!(version);
            fields
        }
        PortalCommand::RecordDeliveries {
            portal,
            revision,
            report: DeliveryReport { cursor, failures, overflow, problem },
        } => {
            let failure = |failure: &FailedDelivery| position(failure.position);
            let mut fields = json!({
                "portal": portal.as_str(),
                "revision": revision,
                "cursor": position(*cursor),
                "failures": failures.as_ref().map(|failures| failures.iter().map(failure).collect::<Vec<_>>()),
                "is_failing": problem.is_some(),
            });
            if !overflow.is_empty() {
                fields["overflow"] = overflow.iter().map(failure_range).collect();
            }
            fields
        }
    };
    fields["command"] = json!(command.name());
    fields
}

fn limit(limit: Limit) -> Value {
    match limit {
        Limit::Inherited => json!("default"),
        Limit::Unlimited => json!("none"),
        Limit::Stamps(stamps) => json!(stamps),
    }
}

fn endpoint_change(change: &EndpointChange) -> Value {
    let key_check = |secret: &SecretSeed| hex::encode(secret.key);
    match change {
        EndpointChange::Set { target, secret } => {
            let mut fields = json!({
                "url": target.url,
                "account_prefix": target.account_prefix,
                "allowed_networks": target.allowed_networks,
                "ca_pem": target.ca_pem,
                "key_check": key_check(secret),
            });
            if !target.event_types.is_empty() {
                fields["event_types"] = json!(target.event_types);
            }
            fields
        }
        EndpointChange::RotateSecret { secret, overlap_ms } => {
            json!({"key_check": key_check(secret), "overlap_ms": overlap_ms})
        }
        EndpointChange::SetState(state) => json!({"state": state.name()}),
        EndpointChange::Replay(from) => json!({"cursor": position(*from)}),
        EndpointChange::RetryFailures | EndpointChange::DiscardFailures => json!({}),
    }
}

fn failure_range(range: &FailureRange) -> Value {
    json!({
        "type": range.event_type,
        "first": position(range.first.position),
        "last": position(range.last),
        "events": range.events,
    })
}

fn position(FeedPosition { log_index, event }: FeedPosition) -> Value {
    json!(format!("{log_index}.{event}"))
}
