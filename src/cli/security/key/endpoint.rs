//! The look-up of webhook endpoints, and warnings that connect them with a portal's credentials.
//!
//! The checks run after a change has taken effect, so a failed look-up must not fail the command.

use stampede_base::exit::Failure;
use stampede_client::connection::Call;
use stampede_client::{Global, note};
use stampede_domain::Role;
use stampede_domain::portal::PortalAccounts;
use stampede_proto::admin::endpoint_service_client::EndpointServiceClient as Client;
use stampede_proto::admin::{EndpointState, ListEndpointsRequest, WebhookEndpoint};

use super::{accounts_of, accounts_of_keys, listed};

/// Warns of an endpoint whose name or accounts match no credentials, as after a typing error.
pub(crate) async fn compare_with_keys(global: &Global, portal: &str, prefix: &str) {
    let listed = match listed(global).await {
        Ok(listed) => listed,
        Err(failure) => {
            note!("warning: the endpoint was not compared with the keys: {}", failure.message);
            return;
        }
    };

    let endpoint = PortalAccounts::new(portal, Some(prefix));
    let certificates = listed.certificates.iter();
    let of_certificates = certificates.filter_map(|seen| accounts_of(seen.holder.as_ref()?));
    if !accounts_of_keys(&listed).chain(of_certificates).any(|known| known == endpoint) {
        note!(
            "warning: `stampede key list` has no portal {portal} with the accounts {prefix}*; if \
             that is not meant, run: stampede portal webhook disable {portal}"
        );
    }
}

/// Returns the endpoint of `portal`, or all endpoints if that is empty.
pub(crate) async fn fetch_endpoints(
    global: &Global,
    portal: &str,
) -> Result<Vec<WebhookEndpoint>, Failure> {
    let call = Call::read("reading the endpoints");
    let request = ListEndpointsRequest { portal: portal.to_owned() };
    Ok(global.admins().send(&call, Client::list_endpoints, &request).await?.endpoints)
}

/// Warns that a portal's endpoint outlives the credentials that were revoked.
pub(super) async fn warn_if_active(global: &Global, role: &str, name: &str) {
    if role != Role::Portal.name() {
        return;
    }
    let endpoints = match fetch_endpoints(global, name).await {
        Ok(endpoints) => endpoints,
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
