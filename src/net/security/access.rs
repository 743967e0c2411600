//! Authentication of each gRPC call, and its check against the table of methods.
//!
//! Credentials are checked whenever a call has them, even if roles are not enforced yet. So clients
//! can test their credentials before enforcement begins. An API key takes precedence over the
//! connection's certificate, which may belong to a proxy.

use std::convert::Infallible;
use std::future::ready;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, TryFutureExt as _};
use hyper::header::AUTHORIZATION;
use hyper::{HeaderMap, Request, Response};
use stampede_base::clock;
use stampede_domain::access::AccessState;
use stampede_domain::{Caller, Credential, DrillId, LedgerTime, Role};
use stampede_storage::RocksLedger;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::service::Routes;

use super::accept::{Proof, Remote};
use super::api_key::{self, SecretKey};
use super::certificate::Holder;
use super::denials::{Denial, Denials};
use super::recorder::Recorder;
use super::revocable::{Basis, Grant, Revocable};
use super::rights::Rights;
use super::tls::{Tls, TlsMode};
use crate::drill_ledger::{self, METADATA_KEY as DRILL_KEY};
use crate::errors::{Failure, Reason};
use crate::methods::{self, Allowed, Method};
use crate::metrics::CallMetrics;
use crate::subject::Notes;

/// The access policy of a node. The default checks nothing.
#[derive(Clone, Default)]
pub struct Access(Option<Arc<Policy>>);

pub(super) struct Policy {
    /// Callers without credentials are denied.
    enforces_roles: bool,
    requires_tls: bool,
    /// The cluster of the node's certificate, or empty without TLS.
    cluster: String,
    pub(super) tls: Option<Tls>,
    pub(super) ledger: RocksLedger,
    is_behind: Box<dyn Fn() -> bool + Send + Sync>,
    pub(super) denials: Arc<Denials>,
    pub(super) recorder: OnceLock<Arc<Recorder>>,
}

/// Why a call is denied, with its message.
enum Denied {
    For(Denial, String),
    /// The credentials are genuine, but revoked or expired.
    Ended(String),
}

/// Services that require credentials on any node with TLS, even if roles are not enforced.
/// Otherwise an anonymous caller could create a key that stays valid after enforcement begins.
const CREDENTIAL_SERVICES: [&str; 2] =
    ["/stampede.admin.v1.KeyService/", "/stampede.admin.v1.CredentialService/"];

impl Access {
    /// `is_behind` says whether this node may not yet have applied the latest changes of API keys
    /// to `ledger`.
    #[must_use]
    pub fn new(
        enforces_roles: bool,
        tls: Option<&Tls>,
        ledger: RocksLedger,
        is_behind: impl Fn() -> bool + Send + Sync + 'static,
        denials: Arc<Denials>,
    ) -> Self {
        let requires_tls = tls.is_some_and(|tls| tls.mode == TlsMode::Require);
        let cluster = tls.map(|tls| tls.current().cluster.clone()).unwrap_or_default();
        let tls = tls.cloned();
        let is_behind = Box::new(is_behind);
        let recorder = OnceLock::new();
        Self(Some(Arc::new(Policy {
            enforces_roles,
            requires_tls,
            cluster,
            tls,
            ledger,
            is_behind,
            denials,
            recorder,
        })))
    }

    /// Sets the recorder that writes exports and the use of credentials to the Raft log.
    pub fn recording_with(self, recorder: Recorder) -> Self {
        if let Some(policy) = &self.0 {
            policy.recorder.get_or_init(|| Arc::new(recorder));
        }
        self
    }

    /// Checks that an HTTP request uses TLS if the node requires it. This covers static pages too:
    /// a page served in plaintext could be forged, and its user would send credentials in
    /// plaintext.
    ///
    /// # Errors
    /// `TLS_REQUIRED`.
    pub fn check_encryption(&self, remote: &Remote) -> Result<(), Failure> {
        match &self.0 {
            Some(policy) if policy.requires_tls && matches!(remote.proof(), Proof::Plaintext) => {
                Err(policy.denials.deny(
                    Denial::TlsRequired,
                    remote.address,
                    "this port requires TLS: use https://".to_owned(),
                ))
            }
            _ => Ok(()),
        }
    }

    /// Authorizes a call of `method`, and attaches its caller's [`Rights`] and its drill to the
    /// request. The returned value can cut the response off if the credentials are revoked later.
    ///
    /// # Errors
    /// `TLS_REQUIRED`, `CREDENTIALS_INVALID`, `NOT_PERMITTED` or `CATCHING_UP`.
    pub fn authorize<B>(
        &self,
        request: &mut Request<B>,
        method: Option<&Method>,
        remote: &Remote,
    ) -> Result<Revocable, Failure> {
        let drill = drill_of(request.headers(), method)?;
        if let Some(drill) = drill {
            request.extensions_mut().insert(drill);
        }
        let Some(policy) = &self.0 else { return Ok(Revocable::NEVER) };
        let path = request.uri().path();
        // Call `is_behind` before reading the keys. If the node has caught up by now, the keys read
        // below are current.
        let is_behind = (policy.is_behind)();
        let state = policy.ledger.access();
        let now = LedgerTime(clock::unix_ms());
        let note_use = |grant: &Grant| policy.note_use(grant, &state, now);
        let notes = request.extensions().get();
        let checked = policy.check(
            (path, method),
            request.headers(),
            remote.proof(),
            (&state, now),
            notes,
            note_use,
        );
        let needs_current_keys = || match &checked {
            Ok(None | Some(Grant { basis: Basis::LocalSocket, .. })) | Err(Denied::Ended(_)) => {
                false
            }
            Ok(Some(_)) => method.is_some_and(|method| !method.is_served_while_behind),
            Err(Denied::For(denial, _)) => {
                *denial == Denial::CredentialsInvalid && bearer_key(request.headers()).is_some()
            }
        };
        if is_behind && needs_current_keys() {
            return Err(Failure::new(
                Reason::CatchingUp,
                "this node has not caught up with a leader, or has had none for minutes, so it \
                 cannot check credentials",
            ));
        }
        let checked = checked.map_err(|denied| match denied {
            Denied::For(denial, message) => policy.denials.deny(denial, remote.address, message),
            Denied::Ended(message) => policy.denials.deny_ended(remote.address, message),
        })?;
        let Some(grant @ Grant { caller, .. }) = checked else { return Ok(Revocable::NEVER) };
        if caller.role != Role::Admin && (caller.role == Role::Drill) != drill.is_some() {
            let must = if drill.is_some() { "may not send" } else { "must send" };
            return Err(policy.denials.deny(
                Denial::NotPermitted,
                remote.address,
                format!("{caller} {must} the metadata {DRILL_KEY}"),
            ));
        }
        request.extensions_mut().insert(Rights::new(&grant, drill, remote.address, policy.clone()));
        Ok(Revocable::new(grant, policy.clone()))
    }
}

impl Policy {
    pub(super) fn note_use(&self, grant: &Grant, state: &AccessState, now: LedgerTime) {
        if let Some(recorder) = self.recorder.get() {
            recorder.note_use(grant, state, now);
        }
    }

    /// Returns the caller, or `None` if the call is allowed without one. Valid credentials are
    /// passed to `note_use`, even if their role may not make the call. `notes` gets the caller
    /// of any genuine credentials, even if they have ended.
    fn check(
        &self,
        (path, method): (&str, Option<&Method>),
        headers: &HeaderMap,
        proof: &Proof,
        (state, now): (&AccessState, LedgerTime),
        notes: Option<&Notes>,
        note_use: impl FnOnce(&Grant),
    ) -> Result<Option<Grant>, Denied> {
        let (method, allowed) =
            method.map_or(("this method", None), |method| (method.name, Some(method.allowed)));
        let is_plaintext = matches!(proof, Proof::Plaintext);
        if allowed == Some(Allowed::Anyone) {
            return Ok(None);
        }
        if is_plaintext && self.requires_tls {
            return Err(Denied::For(Denial::TlsRequired, "this port requires TLS".to_owned()));
        }
        if allowed == Some(Allowed::Public) {
            return Ok(None);
        }
        let invalid = |problem| Denied::For(Denial::CredentialsInvalid, problem);
        if allowed == Some(Allowed::Nodes) {
            match proof {
                Proof::Plaintext => self.denials.unprotected_calls.add(1),
                Proof::Tls(Some(certificate)) => {
                    certificate.check_node_of(&self.cluster).map_err(invalid)?
                }
                Proof::Tls(None) | Proof::LocalUser(_) => {
                    return Err(invalid("only a node may call a peer".to_owned()));
                }
            }
            return Ok(None);
        }
        let identified = self.identify(headers, proof, state).map_err(invalid)?;
        let guards_keys = || {
            !self.cluster.is_empty()
                && CREDENTIAL_SERVICES.iter().any(|service| path.starts_with(service))
        };
        if identified.is_none() && (self.enforces_roles || guards_keys()) {
            return Err(invalid(format!("{method} needs a client certificate or an API key")));
        }
        if let Some(grant) = &identified {
            if let Some(notes) = notes {
                notes.subject().set_caller(&grant.caller);
            }
            grant.check(state, now).map_err(Denied::Ended)?;
            note_use(grant);
            if !allowed.is_some_and(|allowed| allowed.includes(grant.caller.role)) {
                return Err(Denied::For(
                    Denial::NotPermitted,
                    format!("{} may not call {method}", grant.caller),
                ));
            }
        }
        if is_plaintext || identified.is_none() {
            self.denials.unprotected_calls.add(1);
        }
        Ok(identified)
    }

    fn identify(
        &self,
        headers: &HeaderMap,
        proof: &Proof,
        state: &AccessState,
    ) -> Result<Option<Grant>, String> {
        let (caller, basis) = match (bearer_key(headers), proof) {
            (_, Proof::LocalUser(user)) => {
                let caller =
                    Caller::new(Role::Admin, &format!("uid-{user}"), Credential::LocalSocket);
                (caller.map_err(|error| error.to_string())?, Basis::LocalSocket)
            }
            (Some(text), _) => {
                let key = SecretKey::parse(text).ok_or("the API key is malformed or incomplete")?;
                if headers
                    .get_all(AUTHORIZATION)
                    .iter()
                    .skip(1)
                    .any(|value| has_key(value.as_bytes()))
                {
                    return Err("the call has more than one API key: send one `authorization` \
                                header"
                        .to_owned());
                }
                // An unknown id and a wrong secret get the same error.
                let known = state.keys.get(&key.id).filter(|known| key.hash() == known.secret);
                (known.ok_or("the API key is unknown")?.holder, Basis::Key(key.id))
            }
            // Reject a key in the wrong place. If it were ignored, the call would silently get the
            // role of the connection's certificate.
            (None, _) if has_misplaced_key(headers) => {
                return Err("an API key must be sent as `authorization: Bearer stampede_...`, \
                            without quotes"
                    .to_owned());
            }
            (None, Proof::Tls(Some(certificate))) => match certificate.holder_in(&self.cluster)? {
                Holder::Client(caller) => {
                    let valid_from = LedgerTime(certificate.not_before.saturating_mul(1_000));
                    let expires_at = LedgerTime(certificate.not_after.saturating_mul(1_000));
                    let public_key = certificate.public_key;
                    (caller, Basis::Certificate { public_key, valid_from, expires_at })
                }
                Holder::Node => {
                    return Err("a node's certificate has no role: use a client's".to_owned());
                }
            },
            (None, Proof::Tls(None) | Proof::Plaintext) => return Ok(None),
        };
        Ok(Some(Grant { caller, basis }))
    }
}

fn has_key(value: &[u8]) -> bool {
    value
        .windows(api_key::PREFIX.len())
        .any(|part| part.eq_ignore_ascii_case(api_key::PREFIX.as_bytes()))
}

/// Whether the request has an API key in the wrong place, where other APIs commonly expect a key.
fn has_misplaced_key(headers: &HeaderMap) -> bool {
    let mut values = ["authorization", "x-api-key", "api-key", "apikey"]
        .into_iter()
        .flat_map(|name| headers.get_all(name));
    values.any(|value| {
        let basic = value
            .as_bytes()
            .split_at_checked(b"basic ".len())
            .filter(|(scheme, _)| scheme.eq_ignore_ascii_case(b"basic "));
        // In Basic authentication, a user name may start with `stampede_` too, so only a complete
        // key counts.
        let decoded = basic.and_then(|(_, encoded)| {
            String::from_utf8(BASE64.decode(encoded.trim_ascii()).ok()?).ok()
        });
        has_key(value.as_bytes())
            || decoded
                .is_some_and(|pair| pair.split(':').any(|part| SecretKey::parse(part).is_some()))
    })
}

/// Returns the drill that a call's metadata names, and fails if drills may not call the method.
/// Methods that need no credentials, such as health checks, ignore the metadata.
fn drill_of(headers: &HeaderMap, method: Option<&Method>) -> Result<Option<DrillId>, Failure> {
    let Some(value) = headers.get(DRILL_KEY) else { return Ok(None) };
    match method.map(|method| method.allowed) {
        Some(Allowed::Anyone | Allowed::Public) => Ok(None),
        Some(allowed) if allowed.includes(Role::Drill) => {
            let drill = value.to_str().ok().and_then(DrillId::parse);
            drill
                .map(Some)
                .ok_or_else(|| Failure::invalid(DRILL_KEY, "must be a decimal number above 0"))
        }
        _ => Err(Failure::new(Reason::NotPermitted, "a drill may not call this method")),
    }
}

/// Returns the API key of a call. A token of another system, such as a proxy's, is ignored.
pub fn bearer_key(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    Some(token.trim())
        .filter(|token| scheme.eq_ignore_ascii_case("bearer") && token.starts_with(api_key::PREFIX))
}

/// The services of a port, behind its access check and its call metrics.
#[derive(Clone)]
pub struct Guarded {
    pub access: Access,
    pub calls: Arc<CallMetrics>,
    pub real: Routes,
    /// The services for the calls of a drill.
    pub drills: Routes,
}

impl Service<Request<Body>> for Guarded {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let remote = request.extensions().get::<Remote>().cloned().unwrap_or_default();
        let method = methods::find(request.uri().path());
        let revocable = match self.access.authorize(&mut request, method, &remote) {
            Ok(revocable) => revocable,
            Err(failure) => return ready(Ok(failure.status().into_http())).boxed(),
        };

        let is_shared = method.is_some_and(|method| method.is_shared_with_drills);
        let (routes, calls) = if drill_ledger::drill_id(&request).is_some() && !is_shared {
            (&mut self.drills, self.calls.of_drills())
        } else {
            (&mut self.real, &self.calls)
        };
        let served = calls.count(method, routes.call(request));
        served.map_ok(|response| revocable.watch(response)).boxed()
    }
}
