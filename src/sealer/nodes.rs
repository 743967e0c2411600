//! Calls to the nodes, with failover and retries. Every call is idempotent.
//!
//! The sealer uses separate connections for the calls that it makes for a client and for its own
//! calls. If a call has no API key, the node identifies it by the connection's certificate. On a
//! shared connection, a client without a key would therefore get the sealer's role.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use arc_swap::ArcSwap;
use hyper::HeaderMap;
use hyper_util::client::legacy::connect::HttpConnector;
use stampede_config::tls_dir::{self, client};
use stampede_domain::Refusal;
use stampede_net::errors::{Effect, Reason};
use stampede_net::security::{Connector, Dialer, Validity, bearer_key};
use stampede_peers::{Fault, is_connect_error};
use stampede_proto::v1::document_service_client::DocumentServiceClient;
use stampede_proto::v1::{CheckSealingRequest, CheckSealingResponse};
use tokio::time::{Instant, sleep, timeout};
use tonic::metadata::{Ascii, MetadataValue};
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Response, Status};
use tonic_types::StatusExt as _;

use super::settings::Settings;
use crate::limits;

type Authorization = Option<MetadataValue<Ascii>>;

/// Connections to every node, for one version of the sealer's credentials. They open when used.
pub(super) struct Connections {
    links: Vec<Link>,
    own_key: Authorization,
    /// Validity period of the sealer's client certificate, if it has one.
    pub(super) validity: Option<Validity>,
}

struct Link {
    for_callers: Channel,
    own: Channel,
}

impl Connections {
    pub(super) fn new(settings: &Settings, previous: Option<&Self>) -> Result<Self, String> {
        let mut for_callers = Dialer::Plaintext;
        let mut own = Dialer::Plaintext;
        let mut validity = None;
        if let Some(folder) = &settings.tls_dir {
            let pair = client::read_pair(folder)?;
            if pair.is_none() && previous.is_some_and(|previous| previous.validity.is_some()) {
                return Err(tls_dir::within(folder, "tls.crt and tls.key are missing"));
            }
            for_callers = client::dialer(folder, None)?;
            own = client::dialer(folder, pair.as_ref())?;
            let certificate = pair.map(|pair| pair.certificate()).transpose()?;
            validity = certificate
                .map(|it| Validity { not_before: it.not_before, not_after: it.not_after });
        }
        let own_key = settings.api_key_file.as_deref().map(client::read_key).transpose()?;
        let link = |address: &String| {
            Ok(Link { for_callers: connect(address, &for_callers)?, own: connect(address, &own)? })
        };
        let links = settings.servers.iter().map(link).collect::<Result<_, String>>()?;
        Ok(Self { links, own_key: own_key.and_then(|key| authorization(&key.reveal())), validity })
    }
}

fn connect(address: &str, dialer: &Dialer) -> Result<Channel, String> {
    let mut tcp = HttpConnector::new();
    tcp.set_nodelay(true);
    tcp.set_connect_timeout(Some(limits::SEALER_CONNECT_TIMEOUT));
    let endpoint = Endpoint::from_shared(format!("http://{address}"));
    Ok(endpoint
        .map_err(|_| format!("--server has {address:?}, which is not a valid host:port"))?
        .http2_keep_alive_interval(limits::SEALER_KEEP_ALIVE_INTERVAL)
        .keep_alive_timeout(limits::SEALER_KEEP_ALIVE_TIMEOUT)
        .keep_alive_while_idle(true)
        .connect_with_connector_lazy(Connector::Tcp(tcp, dialer.clone())))
}

fn authorization(key: &str) -> Authorization {
    let mut value = MetadataValue::try_from(format!("Bearer {key}")).ok()?;
    value.set_sensitive(true);
    Some(value)
}

/// The party whose rights a call has.
pub(super) enum Party {
    /// The client of a request, with its API key if it sent one.
    Caller(Authorization),
    Sealer,
}

impl Party {
    pub(super) fn caller_of(headers: &HeaderMap) -> Self {
        Self::Caller(bearer_key(headers).and_then(authorization))
    }
}

/// Policy for a round in which no node could be used.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum IfUnreachable {
    /// Fails at once, unless an earlier attempt may have taken effect.
    Fail,
    Wait,
}

/// The last error of a call that did not succeed.
pub(super) struct Failed {
    pub(super) status: Status,
    /// `None` if no node gave a reason, or if the reason concerns the sealer's connection rather
    /// than the call.
    pub(super) reason: Option<Reason>,
    /// Whether an attempt may have taken effect.
    pub(super) is_uncertain: bool,
}

impl Failed {
    pub(super) fn cause(&self) -> String {
        match std::error::Error::source(&self.status) {
            Some(source) => Fault::of_error(source).to_string(),
            None => self.status.message().to_owned(),
        }
    }
}

/// Meaning of one failed attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AttemptFailure {
    /// Every node would refuse the call. `is_final` means that the refusal also shows that no
    /// earlier attempt took effect.
    Refused {
        is_final: bool,
    },
    /// The call did not reach a service.
    Unreachable,
    NotDone,
    Uncertain,
}

fn classify(status: &Status) -> (AttemptFailure, Option<Reason>) {
    let Some(reason) =
        status.get_details_error_info().and_then(|info| Reason::from_name(&info.reason))
    else {
        return (
            if is_connect_error(status) {
                AttemptFailure::Unreachable
            } else {
                AttemptFailure::Uncertain
            },
            None,
        );
    };
    let failure = match (Refusal::of_reason(reason.name(), ""), reason.effect()) {
        // The node is too old, the port is wrong, or the sealer lacks --tls-dir. The caller is not
        // at fault, so treat the node as unreachable.
        _ if matches!(reason, Reason::Unsupported | Reason::TlsRequired) => {
            return (AttemptFailure::Unreachable, None);
        }
        (Some(refusal), _) => AttemptFailure::Refused { is_final: !refusal.may_pass() },
        (None, Effect::None) => {
            AttemptFailure::Refused { is_final: reason == Reason::InvalidField }
        }
        (None, Effect::Retry) => AttemptFailure::NotDone,
        (None, Effect::Unknown) => AttemptFailure::Uncertain,
    };
    (failure, Some(reason))
}

pub(super) struct Nodes {
    connections: Arc<ArcSwap<Connections>>,
    /// Index of the node to ask first. It moves on when that node fails.
    first: AtomicUsize,
}

impl Nodes {
    pub(super) const fn new(connections: Arc<ArcSwap<Connections>>) -> Self {
        Self { connections, first: AtomicUsize::new(0) }
    }

    pub(super) async fn check_sealing(
        &self,
        party: &Party,
    ) -> Result<CheckSealingResponse, Failed> {
        let send = |channel, request| async move {
            DocumentServiceClient::new(channel).check_sealing(request).await
        };
        self.call(party, IfUnreachable::Fail, CheckSealingRequest {}, send).await
    }

    /// Checks that the cluster allows this sealer to record seals.
    ///
    /// # Errors
    /// The error says why the sealer could not record a seal.
    pub(super) async fn check_own_credentials(&self) -> Result<(), String> {
        match self.check_sealing(&Party::Sealer).await {
            Ok(rights) if rights.may_record_seals => Ok(()),
            Ok(_) => Err("the credentials in --tls-dir or --api-key-file do not have the role \
                          sealer"
                .to_owned()),
            Err(failed) if failed.reason.is_some() => Err(failed.cause()),
            Err(failed) => Err(format!("no node in --server can be used: {}", failed.cause())),
        }
    }

    /// Asks each node in turn, until one responds or refuses, or the time is up.
    pub(super) async fn call<Q: Clone, T, F: Future<Output = Result<Response<T>, Status>>>(
        &self,
        party: &Party,
        if_unreachable: IfUnreachable,
        message: Q,
        send: impl Fn(Channel, Request<Q>) -> F,
    ) -> Result<T, Failed> {
        // Start an attempt only if it can have its full timeout. A shortened attempt could time
        // out, and so turn a known outcome into an unknown outcome.
        let last_start =
            Instant::now() + limits::SEALER_CALL_TIMEOUT - limits::SEALER_ATTEMPT_TIMEOUT;
        let mut is_uncertain = false;
        loop {
            let connections = self.connections.load_full();
            let first = self.first.load(Ordering::Relaxed);
            let count = connections.links.len();
            let mut delay = stampede_net::limits::RETRY_DELAY;
            let mut is_reachable = false;
            for tried in 1..=count {
                let at = (first + tried - 1) % count;
                let link = &connections.links[at];
                let (channel, key) = match party {
                    Party::Caller(key) => (&link.for_callers, key),
                    Party::Sealer => (&link.own, &connections.own_key),
                };
                let mut request = Request::new(message.clone());
                request.set_timeout(limits::SEALER_ATTEMPT_TIMEOUT);
                if let Some(key) = key {
                    request.metadata_mut().insert("authorization", key.clone());
                }
                let status =
                    match timeout(limits::SEALER_ATTEMPT_TIMEOUT, send(channel.clone(), request))
                        .await
                    {
                        Ok(Ok(response)) => return Ok(response.into_inner()),
                        Ok(Err(status)) => status,
                        Err(_) => Status::deadline_exceeded("no response in time"),
                    };
                let (failure, reason) = classify(&status);
                match failure {
                    AttemptFailure::Uncertain => is_uncertain = true,
                    AttemptFailure::Refused { is_final: true } => is_uncertain = false,
                    _ => {}
                }
                is_reachable |= failure != AttemptFailure::Unreachable;
                let requested_delay =
                    status.get_details_retry_info().and_then(|retry| retry.retry_delay);
                delay = delay.max(requested_delay.unwrap_or_default());
                let is_refused = matches!(failure, AttemptFailure::Refused { .. });
                if !is_refused {
                    let _ = self.first.compare_exchange(
                        at,
                        (at + 1) % count,
                        Ordering::Relaxed,
                        Ordering::Relaxed,
                    );
                }
                let is_hopeless = tried == count
                    && !is_reachable
                    && !is_uncertain
                    && if_unreachable == IfUnreachable::Fail;
                let next_start =
                    if tried == count { Instant::now() + delay } else { Instant::now() };
                if is_refused || is_hopeless || next_start > last_start {
                    return Err(Failed { status, reason, is_uncertain });
                }
            }
            sleep(delay).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;
    use stampede_net::errors::Failure;

    use super::*;

    /// Makes a call whose attempts end as scripted, and returns whether its failure is uncertain.
    async fn outcome_of(script: &[Option<Reason>]) -> Result<(), bool> {
        let channel = connect("127.0.0.1:1", &Dialer::Plaintext).unwrap();
        let link = || Link { for_callers: channel.clone(), own: channel.clone() };
        let connections =
            Connections { links: vec![link(), link()], own_key: None, validity: None };
        let nodes = Nodes::new(Arc::new(ArcSwap::from_pointee(connections)));
        let script = Mutex::new(script.iter());
        let send = |_: Channel, _: Request<()>| {
            let next = script.lock().next().expect("no attempt follows the last");
            std::future::ready(
                next.map_or(Ok(Response::new(())), |reason| Err(Failure::new(reason, "").status())),
            )
        };
        let result = nodes.call(&Party::Sealer, IfUnreachable::Fail, (), send).await;
        assert_eq!(script.lock().len(), 0, "it gave up early");
        result.map_err(|failed| failed.is_uncertain)
    }

    #[tokio::test]
    async fn refusal_is_certain_only_if_no_earlier_attempt_can_have_used_a_stamp() {
        use Reason::{
            BalanceExhausted, CredentialsInvalid, LeaderChanged, NoLeader, OrderExhausted,
            TrafficHeld, Unsupported,
        };
        let table: [(&[Option<Reason>], _); 8] = [
            (&[Some(NoLeader), Some(LeaderChanged), Some(NoLeader), None], Ok(())),
            (&[Some(NoLeader), Some(BalanceExhausted)], Err(false)),
            (&[Some(TrafficHeld)], Err(false)),
            (&[Some(Unsupported), Some(Unsupported)], Err(false)),
            (
                &[
                    Some(LeaderChanged),
                    Some(Unsupported),
                    Some(Unsupported),
                    Some(Unsupported),
                    None,
                ],
                Ok(()),
            ),
            (&[Some(LeaderChanged), Some(NoLeader), Some(BalanceExhausted)], Err(true)),
            (&[Some(LeaderChanged), Some(CredentialsInvalid)], Err(true)),
            (&[Some(LeaderChanged), Some(OrderExhausted)], Err(false)),
        ];
        for (script, expected) in table {
            assert_eq!(outcome_of(script).await, expected, "{script:?}");
        }
    }
}
