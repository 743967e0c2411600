//! Warnings that connect a portal's credentials with its webhook endpoint.
//!
//! The checks run after a change has taken effect, so a failed look-up must not fail the command.

use stampede_domain::Role;
use stampede_proto::admin::endpoint_service_client::EndpointServiceClient as Client;
use stampede_proto::admin::{EndpointState, KeyHolder, ListEndpointsRequest};

use super::{accounts, valid_holders};
use crate::Global;
use crate::connection::Call;
use crate::output::note;

/// Warns of an endpoint whose name or accounts disagree with the API keys.
pub(crate) async fn compare_with_keys(global: &Global, portal: &str, prefix: &str) {
    let holders = match valid_holders(global).await {
        Ok(holders) => holders,
        Err(failure) => {
            note!("warning: the endpoint was not compared with the keys: {}", failure.message);
            return;
        }
    };
    let endpoint = KeyHolder {
        role: Role::Portal.name().to_owned(),
        name: portal.to_owned(),
        accounts: Some(prefix.to_owned()),
    };
    for warning in accounts::endpoint_warnings(&endpoint, &holders) {
        note!(
            "warning: {warning}; if that is not meant, run: stampede portal webhook disable {portal}"
        );
    }
}

/// Warns that a portal's endpoint outlives the credentials that were revoked.
pub(super) async fn warn_if_active(global: &Global, role: &str, name: &str) {
    if role != Role::Portal.name() {
        return;
    }
    let call = Call::read("reading the endpoints");
    let request = ListEndpointsRequest { portal: name.to_owned() };
    let endpoints = match global.admins().send(&call, Client::list_endpoints, &request).await {
        Ok(listed) => listed.endpoints,
        Err(failure) => {
            note!("warning: portal {name} may still get webhooks: {}", failure.message);
            return;
        }
    };
    let active = endpoints.into_iter().find(|endpoint| endpoint.state() == EndpointState::Active);
    if let Some(target) = active.and_then(|endpoint| endpoint.target) {
        note!(
            "warning: portal {name} still gets its events at {}; to stop that, run: stampede \
             portal webhook disable {name}",
            target.url
        );
    }
}
