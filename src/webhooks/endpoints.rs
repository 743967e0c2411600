//! `stampede.admin.v1.EndpointService`: sets and shows the portals' webhook endpoints.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use prost::Message as _;
use stampede_api::events::service::position_since;
use stampede_api::events::{Reader, TYPES};
use stampede_api::handler::{Handler, unexpected_reply};
use stampede_api::wire;
use stampede_base::clock;
use stampede_consensus::Consistency;
use stampede_domain::access::AccessState;
use stampede_domain::portal::{
    Endpoint, EndpointChange, EndpointState, EndpointTarget, PortalAccounts, PortalCommand,
    PortalName, SecretSeed,
};
use stampede_domain::{
    AccountId, LedgerTime, LedgerView as _, Outcome, Refusal, Role, serial_keys,
};
use stampede_net::Call;
use stampede_net::errors::{Failure, Reason};
use stampede_net::security::Rights;
use stampede_peers::ClusterNode;
use stampede_proto::admin::change_endpoint_request::Change;
use stampede_proto::admin::endpoint_service_server::EndpointService;
use stampede_proto::{admin, v1};
use stampede_storage::{RocksView, StorageError};
use tokio::time::Instant;
use tonic::{Request, Response, Status};

use crate::address::{self, Destination};
use crate::secret::Secret;
use crate::{limits, sender};

pub struct Endpoints {
    pub handler: Handler<ClusterNode>,
}

fn portal(name: &str) -> Result<PortalName, Failure> {
    PortalName::new(name).map_err(|limit| Failure::invalid("portal", limit))
}

/// Returns the account prefix of the portal's valid API keys, or `PORTAL.` if it has no such key.
fn prefix_of_keys(portal: PortalName, access: &AccessState) -> Result<String, Failure> {
    let holders = access
        .key_holders(LedgerTime(clock::unix_ms()))
        .filter(|it| it.role == Role::Portal && it.name() == portal.as_str());
    let default = format!("{portal}.");
    let prefixes: BTreeSet<_> =
        holders.map(|holder| holder.accounts().unwrap_or(&default)).collect();
    if prefixes.len() > 1 {
        let why = format!(
            "must be given (--accounts), because the keys of {portal} have the prefixes \
             {prefixes:?}"
        );
        return Err(Failure::invalid("set.account_prefix", why));
    }
    Ok(prefixes.first().copied().unwrap_or(&default).to_owned())
}

fn target(
    portal: PortalName,
    set: &admin::EndpointTarget,
    access: &AccessState,
) -> Result<EndpointTarget, Failure> {
    let networks = address::networks(&set.allowed_networks)
        .map_err(|why| Failure::invalid("set.allowed_networks", why))?;
    let allowed_networks = networks.iter().map(ToString::to_string).collect();
    let destination =
        Destination::new(&set.url, networks).map_err(|why| Failure::invalid("set.url", why))?;
    let url = destination.url.to_string();
    let account_prefix =
        set.account_prefix.clone().map_or_else(|| prefix_of_keys(portal, access), Ok)?;
    if !account_prefix.is_empty() {
        AccountId::new(&account_prefix)
            .map_err(|limit| Failure::invalid("set.account_prefix", limit))?;
    }
    let invalid_ca = |why: String| Failure::invalid("set.ca_pem", why);
    check_ca(&set.ca_pem, destination.url.scheme()).map_err(invalid_ca)?;
    sender::client(destination, &set.ca_pem)
        .map_err(|why| invalid_ca(format!("must have the CAs to trust: {why}")))?;
    Ok(EndpointTarget {
        url,
        account_prefix,
        allowed_networks,
        ca_pem: set.ca_pem.clone(),
        event_types: event_types(&set.event_types)?,
    })
}

/// Validates the chosen event types and removes duplicates. An empty result means all types.
fn event_types(chosen: &[String]) -> Result<Vec<String>, Failure> {
    if matches!(chosen, [only] if only == "all") {
        return Ok(Vec::new());
    }
    if let Some(unknown) = chosen.iter().find(|name| !TYPES.contains(&name.as_str())) {
        let why = format!("has the unknown type `{unknown:.40}`: choose from {}", TYPES.join(", "));
        return Err(Failure::invalid("set.event_types", why));
    }
    Ok(TYPES.into_iter().map(str::to_owned).filter(|name| chosen.contains(name)).collect())
}

/// Refuses to start a new overlap of secrets before the previous rotation's overlap has ended. At
/// most two secrets sign a request, so the new rotation would drop the oldest secret, which the
/// portal may still use. The ledger checks `version`, so the endpoint cannot change after this
/// check.
fn check_no_overlap(endpoint: &Endpoint, version: u32) -> Result<(), Failure> {
    let Some((_, until)) = endpoint.previous_secret else { return Ok(()) };
    // With any other version, the ledger replays the request or refuses it.
    let is_next = endpoint.version.checked_add(1) == Some(version);
    if !is_next || until.0 <= clock::unix_ms() {
        return Ok(());
    }
    let end = humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(until.0));
    let why = format!(
        "must be 0 until {end}, because the portal may use its previous secret until then: wait, \
         or pass --overlap 0s to end both of its secrets at once"
    );
    Err(Failure::invalid("rotate_secret_overlap_ms", why))
}

/// Checks that `pem` holds only certificates. The text is recorded permanently in the audit trail,
/// so it must not include a private key.
fn check_ca(pem: &str, scheme: &str) -> Result<(), String> {
    let certificates = pem.matches("-----BEGIN CERTIFICATE-----").count();
    match pem {
        "" => Ok(()),
        _ if scheme != "https" => {
            Err("has no effect unless the URL starts with https://".to_owned())
        }
        _ if pem.len() > limits::ENDPOINT_CA_BYTES_MAX => {
            Err(format!("must have at most {} bytes", limits::ENDPOINT_CA_BYTES_MAX))
        }
        _ if certificates == 0 || certificates != pem.matches("-----BEGIN").count() => {
            Err("must be certificates in PEM, and no private key".to_owned())
        }
        _ => Ok(()),
    }
}

fn state(number: i32) -> Result<EndpointState, Failure> {
    match admin::EndpointState::try_from(number) {
        Ok(admin::EndpointState::Active) => Ok(EndpointState::Active),
        Ok(admin::EndpointState::Disabled) => Ok(EndpointState::Disabled),
        Ok(admin::EndpointState::Removed) => Ok(EndpointState::Removed),
        _ => Err(Failure::invalid("state", "must be ACTIVE, DISABLED or REMOVED")),
    }
}

fn describe(endpoint: Endpoint, restored_at_index: u64) -> admin::WebhookEndpoint {
    let held = endpoint
        .is_held(restored_at_index)
        .then(|| "held after a restore: check it, and then enable it".to_owned());
    let state = match endpoint.state {
        _ if held.is_some() => admin::EndpointState::Disabled,
        EndpointState::Active => admin::EndpointState::Active,
        EndpointState::Disabled => admin::EndpointState::Disabled,
        EndpointState::Gone => admin::EndpointState::Gone,
        EndpointState::Removed => admin::EndpointState::Removed,
    };
    let exists = endpoint.exists();
    let EndpointTarget { url, account_prefix, allowed_networks, ca_pem, event_types } =
        endpoint.target;
    admin::WebhookEndpoint {
        portal: endpoint.portal.to_string(),
        version: endpoint.version,
        state: state.into(),
        target: exists.then_some(admin::EndpointTarget {
            url,
            account_prefix: Some(account_prefix),
            allowed_networks,
            ca_pem,
            event_types,
        }),
        next_log_index: endpoint.progress.cursor.log_index,
        failures: endpoint.progress.failed_events().try_into().unwrap_or(u32::MAX),
        problem: held
            .or(endpoint.progress.problem.map(|problem| problem.to_string()))
            .unwrap_or_default(),
        previous_secret_until_ms: endpoint
            .previous_secret
            .map_or(0, |(_, until)| wire::ms(until.0)),
    }
}

fn list(
    view: &RocksView,
    only: Option<PortalName>,
) -> Result<Vec<admin::WebhookEndpoint>, StorageError> {
    let restored_at_index = view.totals()?.restored_at_index;
    let describe = |endpoint| describe(endpoint, restored_at_index);
    let Some(portal) = only else {
        return Ok(view.endpoints()?.into_iter().map(describe).collect());
    };
    let state = admin::EndpointState::Removed.into();
    let none = || admin::WebhookEndpoint {
        portal: portal.to_string(),
        state,
        ..admin::WebhookEndpoint::default()
    };
    Ok(vec![view.get::<Endpoint>(&portal)?.map_or_else(none, describe)])
}

fn failures(
    reader: &Reader,
    endpoint: &Endpoint,
) -> Result<Vec<admin::DeliveryFailure>, StorageError> {
    let progress = &endpoint.progress;
    let singles = progress.failures.iter().map(|failure| (*failure, 0));
    let ranges =
        progress.overflow.iter().map(|range| (range.first, range.events.saturating_sub(1)));
    let mut entries: Vec<_> = singles.chain(ranges).collect();
    entries.sort_by_key(|(failure, _)| failure.position);
    let listed = entries.into_iter().map(|(failure, further_events)| {
        let mut event = reader.event_at(failure.position)?.map(|event| event.message.clone());
        // A clerk may read this list, but must not see documents' digests or references.
        event.iter_mut().for_each(|event| event.document = None);
        let next_retry_at_ms = failure.retry_at.map_or(0, |at| wire::ms(at.0));
        Ok(admin::DeliveryFailure {
            event,
            problem: failure.problem.to_string(),
            retries: failure.retries,
            next_retry_at_ms,
            further_events,
        })
    });
    listed.collect()
}

fn time_left(deadline: Instant) -> Duration {
    deadline.saturating_duration_since(Instant::now())
}

impl Endpoints {
    /// Disables a portal's endpoint if it is active. Returns whether the portal has a disabled
    /// endpoint afterwards.
    ///
    /// # Errors
    /// The endpoint could not be read or changed.
    pub async fn disable(
        &self,
        name: &str,
        rights: &Rights,
        within: Duration,
    ) -> Result<bool, Failure> {
        let deadline = Instant::now() + within;
        let Some(known) = self.known(portal(name)?, deadline).await? else { return Ok(false) };
        if known.state != EndpointState::Active {
            return Ok(known.exists());
        }

        let asked = admin::ChangeEndpointRequest {
            portal: name.to_owned(),
            version: known.version.saturating_add(1),
            change: Some(Change::State(admin::EndpointState::Disabled.into())),
            share_accounts: false,
        };
        self.change(&asked, rights, deadline).await?;
        Ok(true)
    }

    async fn reader(&self, deadline: Instant) -> Result<Reader, Failure> {
        let (_, view) = self
            .handler
            .read(Consistency::Linearizable, time_left(deadline), |view| Ok(view.clone()))
            .await?;
        Ok(Reader { feed: Arc::default(), view, drill: None })
    }

    async fn known(
        &self,
        portal: PortalName,
        deadline: Instant,
    ) -> Result<Option<Endpoint>, Failure> {
        let look_up = move |view: &RocksView| view.get::<Endpoint>(&portal);
        let (_, known) =
            self.handler.read(Consistency::Linearizable, time_left(deadline), look_up).await?;
        Ok(known)
    }

    async fn existing(
        &self,
        name: &str,
        deadline: Instant,
    ) -> Result<(v1::ReadMark, Endpoint), Failure> {
        let portal = portal(name)?;
        let (mark, found) = self
            .handler
            .read(Consistency::Linearizable, time_left(deadline), move |view| {
                view.get::<Endpoint>(&portal)
            })
            .await?;
        let unknown = || Failure::refused(Refusal::EndpointUnknown, None).about("portal", name);
        Ok((mark, found.filter(Endpoint::exists).ok_or_else(unknown)?))
    }

    /// Returns a new seed under the ledger's current serial key, which every node must hold.
    async fn new_seed(&self, deadline: Instant) -> Result<SecretSeed, Failure> {
        let (_, keys) = self
            .handler
            .read(Consistency::Linearizable, time_left(deadline), serial_keys::of_ledger)
            .await?;
        let mut seed = SecretSeed {
            key: keys.last().copied().unwrap_or_else(|| self.handler.key_check()),
            salt: [0; 16],
        };
        let no_salt = |error| {
            Failure::new(Reason::NodeStopped, format!("the system gave no random bytes: {error}"))
        };
        getrandom::fill(&mut seed.salt).map_err(no_salt)?;
        Ok(seed)
    }

    async fn check_room(&self, portal: PortalName, deadline: Instant) -> Result<(), Failure> {
        let (_, all) = self
            .handler
            .read(Consistency::Linearizable, time_left(deadline), RocksView::endpoints)
            .await?;
        if all.len() < limits::ENDPOINTS_MAX || all.iter().any(|endpoint| endpoint.portal == portal)
        {
            return Ok(());
        }
        Err(Failure::invalid(
            "portal",
            format_args!(
                "cannot get an endpoint, because {} portals have one: remove one",
                all.len()
            ),
        ))
    }

    async fn validate_change(
        &self,
        portal: PortalName,
        change: Option<&Change>,
        deadline: Instant,
    ) -> Result<EndpointChange, Failure> {
        Ok(match change.ok_or_else(|| Failure::invalid("change", "is missing"))? {
            Change::Set(set) => {
                // `check_room` does a linearizable read, so the API keys read below are current.
                self.check_room(portal, deadline).await?;
                let mut target = target(portal, set, &self.handler.node().ledger().access())?;
                // A request without `event_types` keeps the types that were chosen earlier.
                if set.event_types.is_empty()
                    && let Some(known) = self.known(portal, deadline).await?
                {
                    target.event_types = known.target.event_types;
                }
                EndpointChange::Set { target, secret: self.new_seed(deadline).await? }
            }
            Change::RotateSecretOverlapMs(overlap_ms)
                if *overlap_ms > limits::SECRET_OVERLAP_MS_MAX =>
            {
                return Err(Failure::invalid(
                    "rotate_secret_overlap_ms",
                    "must be at most 30 days",
                ));
            }
            Change::RotateSecretOverlapMs(overlap_ms) => EndpointChange::RotateSecret {
                secret: self.new_seed(deadline).await?,
                overlap_ms: *overlap_ms,
            },
            Change::State(number) => EndpointChange::SetState(state(*number)?),
            Change::ReplaySinceMs(since_ms) => {
                let since_ms = *since_ms;
                let reader = self.reader(deadline).await?;
                let look_up = move || position_since(&reader, "replay_since_ms", since_ms);
                EndpointChange::Replay(self.handler.look_up_page(deadline, look_up).await??)
            }
            Change::Failures(action) => match admin::FailureAction::try_from(*action) {
                Ok(admin::FailureAction::Retry) => EndpointChange::RetryFailures,
                Ok(admin::FailureAction::Discard) => EndpointChange::DiscardFailures,
                _ => return Err(Failure::invalid("failures", "must be RETRY or DISCARD")),
            },
        })
    }

    async fn change(
        &self,
        asked: &admin::ChangeEndpointRequest,
        rights: &Rights,
        deadline: Instant,
    ) -> Result<v1::Receipt, Failure> {
        let portal = portal(&asked.portal)?;
        let version = asked.version;
        if version == 0 {
            return Err(Failure::invalid(
                "version",
                "must be one higher than the endpoint's version, is 0",
            ));
        }
        let change = self.validate_change(portal, asked.change.as_ref(), deadline).await?;
        if let EndpointChange::Set { target, .. } = &change
            && !asked.share_accounts
        {
            let wanted = PortalAccounts::new(portal.as_str(), Some(&target.account_prefix));
            self.handler.check_overlap(&wanted, time_left(deadline)).await?;
        }
        if matches!(asked.change, Some(Change::RotateSecretOverlapMs(1..)))
            && let Some(known) = self.known(portal, deadline).await?
        {
            check_no_overlap(&known, version)?;
        }
        let request = *blake3::hash(&asked.encode_to_vec())
            .as_bytes()
            .first_chunk()
            .expect("a hash has 32 bytes");
        let command = rights
            .attribute(PortalCommand::ChangeEndpoint { portal, version, request, change }.into())?;
        let (receipt, outcome) = self.handler.execute(command, time_left(deadline)).await?;
        if let Outcome::Refused(refusal) = outcome {
            return Err(Failure::refused(refusal, Some(receipt)).about("portal", &asked.portal));
        }
        if outcome == Outcome::PortalUpdated { Ok(receipt) } else { Err(unexpected_reply()) }
    }
}

#[tonic::async_trait]
impl EndpointService for Endpoints {
    async fn change_endpoint(
        &self,
        request: Request<admin::ChangeEndpointRequest>,
    ) -> Result<Response<admin::ChangeEndpointResponse>, Status> {
        let (call, request) = Call::begin(request);
        let receipt = self.change(&request, &call.rights, call.deadline.into()).await?;
        Ok(Response::new(admin::ChangeEndpointResponse { receipt: Some(receipt) }))
    }

    async fn list_endpoints(
        &self,
        request: Request<admin::ListEndpointsRequest>,
    ) -> Result<Response<admin::ListEndpointsResponse>, Status> {
        let (call, request) = Call::begin(request);
        let name = &request.portal;
        let only = (!name.is_empty()).then(|| portal(name)).transpose()?;
        let (mark, endpoints) = self
            .handler
            .read(Consistency::Linearizable, call.budget, move |view| list(view, only))
            .await?;
        Ok(Response::new(admin::ListEndpointsResponse { mark: Some(mark), endpoints }))
    }

    async fn get_endpoint_secret(
        &self,
        request: Request<admin::GetEndpointSecretRequest>,
    ) -> Result<Response<admin::GetEndpointSecretResponse>, Status> {
        let (call, request) = Call::begin(request);
        let (_, endpoint) = self.existing(&request.portal, call.deadline.into()).await?;
        let secret = Secret::derive(self.handler.keys(), endpoint.secret);
        let secret = secret.map_err(|why| Failure::new(Reason::SerialKeyMismatch, why))?.reveal();
        Ok(Response::new(admin::GetEndpointSecretResponse { secret }))
    }

    async fn list_delivery_failures(
        &self,
        request: Request<admin::ListDeliveryFailuresRequest>,
    ) -> Result<Response<admin::ListDeliveryFailuresResponse>, Status> {
        let (call, request) = Call::begin(request);
        let deadline = call.deadline.into();
        let (mark, endpoint) = self.existing(&request.portal, deadline).await?;
        let reader = self.reader(deadline).await?;
        let failures =
            self.handler.look_up_page(deadline, move || failures(&reader, &endpoint)).await?;
        Ok(Response::new(admin::ListDeliveryFailuresResponse { mark: Some(mark), failures }))
    }
}
