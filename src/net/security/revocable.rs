//! Checks for revoked or expired credentials, both when a call starts and while it is open.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use hyper::Response;
use hyper::body::{Body as HttpBody, Frame};
use stampede_base::clock;
use stampede_domain::access::{AccessState, KeyId, PublicKeyHash};
use stampede_domain::caller::CredentialId;
use stampede_domain::{Caller, LedgerTime};
use tokio::time::{Instant, Interval, interval_at};
use tonic::Status;
use tonic::body::Body;

use super::access::Policy;
use crate::errors::{Failure, Reason};
use crate::limits::REVOCATION_CHECK_INTERVAL;

/// A caller, and the credentials that it has proved.
#[derive(Debug, Clone, Copy)]
pub(super) struct Grant {
    pub(super) caller: Caller,
    pub(super) basis: Basis,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Basis {
    LocalSocket,
    Key(KeyId),
    Certificate { public_key: PublicKeyHash, valid_from: LedgerTime, expires_at: LedgerTime },
}

impl Grant {
    pub(super) fn credential_id(&self) -> Option<CredentialId> {
        match &self.basis {
            Basis::LocalSocket => None,
            Basis::Key(id) => Some(*id),
            Basis::Certificate { public_key, .. } => public_key.first_chunk().copied(),
        }
    }

    /// Says why the credentials are no longer valid at `now`, if they are not.
    pub(super) fn check(&self, state: &AccessState, now: LedgerTime) -> Result<(), String> {
        let (kind, ended) = match &self.basis {
            Basis::LocalSocket => return Ok(()),
            Basis::Key(id) => match (state.keys.get(id), state.expiry_of(id)) {
                (Some(key), _) if key.revoked_at.is_some() => ("API key", "is revoked".to_owned()),
                (Some(_), Some(expires_at)) if expires_at <= now => {
                    ("API key", format!("expired at {}", date(expires_at)))
                }
                (Some(_), _) => return Ok(()),
                (None, _) => ("API key", "is revoked or has expired".to_owned()),
            },
            Basis::Certificate { public_key, valid_from, .. } => {
                match state.name_revoked_until(&self.caller) {
                    _ if state.revoked_certificates.contains_key(public_key) => {
                        ("certificate", "is revoked".to_owned())
                    }
                    // A certificate that becomes valid at exactly `until` counts as revoked, to be
                    // safe.
                    Some(until) if *valid_from <= until => (
                        "certificate",
                        format!(
                            "is revoked, like each of that name whose validity begins by {}",
                            date(until)
                        ),
                    ),
                    _ => return Ok(()),
                }
            }
        };
        Err(format!(
            "the {kind} {} of {} {ended}",
            hex::encode(self.credential_id().unwrap_or_default()),
            self.caller
        ))
    }
}

fn date(time: LedgerTime) -> impl std::fmt::Display {
    humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(time.0))
}

/// The credentials of an authorized call, kept so that they can be checked again while the response
/// is sent.
pub struct Revocable(Option<(Grant, Arc<Policy>)>);

impl Revocable {
    pub(super) const NEVER: Self = Self(None);

    pub(super) const fn new(grant: Grant, policy: Arc<Policy>) -> Self {
        Self(Some((grant, policy)))
    }

    /// Withholds a response if its credentials were revoked or expired while the call waited.
    pub fn recheck(self, response: Response<Body>) -> Response<Body> {
        let ended = self.0.and_then(|(grant, policy)| {
            grant.check(&policy.ledger.access(), LedgerTime(clock::unix_ms())).err()
        });
        ended.map_or(response, |ended| {
            Failure::new(Reason::CredentialsInvalid, ended).status().into_http()
        })
    }

    /// Makes a response end with `ACCESS_REVOKED` once its credentials are revoked or expire.
    pub fn watch(self, response: Response<Body>) -> Response<Body> {
        let Some((grant, policy)) = self.0.filter(|_| !response.body().is_end_stream()) else {
            return response;
        };
        let checked_from = Instant::now() + REVOCATION_CHECK_INTERVAL;
        response.map(|body| {
            Body::new(WatchedBody { body: Some(body), grant, policy, checked_from, checks: None })
        })
    }
}

struct WatchedBody {
    /// `None` once the response was cut off.
    body: Option<Body>,
    grant: Grant,
    policy: Arc<Policy>,
    /// The time of the first check. A response that completes earlier is always delivered, so a
    /// caller that revokes its own key still gets the answer.
    checked_from: Instant,
    /// Wakes an idle stream. A response that never waits needs no timer.
    checks: Option<Interval>,
}

impl HttpBody for WatchedBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let Self { body: open, grant, policy, checked_from, checks } = &mut *self;
        let Some(body) = open else { return Poll::Ready(None) };
        if Instant::now() >= *checked_from {
            let state = policy.ledger.access();
            let now = LedgerTime(clock::unix_ms());
            if let Err(ended) = grant.check(&state, now) {
                *open = None;
                let mut trailers = hyper::HeaderMap::new();
                let status = Failure::new(Reason::AccessRevoked, ended).status();
                return Poll::Ready(Some(
                    status.add_header(&mut trailers).map(|()| Frame::trailers(trailers)),
                ));
            }
            policy.note_use(grant, &state, now);
        }
        let frame = Pin::new(body).poll_frame(context);
        if frame.is_pending() {
            let checks =
                checks.get_or_insert_with(|| interval_at(*checked_from, REVOCATION_CHECK_INTERVAL));
            while checks.poll_tick(context).is_ready() {}
        }
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Body::is_end_stream)
    }
}

#[cfg(test)]
mod tests {
    use stampede_domain::access::life_cycle::{LifeCycleChange, RevokedName};
    use stampede_domain::limits::REVOKED_NAME_MARGIN_MS;
    use stampede_domain::{Credential, Role};

    use super::*;

    #[test]
    fn credentials_end_at_the_exact_instant() {
        let mut state = AccessState::default();
        let caller = Caller::new(Role::Clerk, "desk", Credential::ApiKey).unwrap();
        let revoked =
            RevokedName { holder: caller, in_every_role: false, valid_from_until: LedgerTime(0) };
        let key = LifeCycleChange::CreateExpiringKey {
            id: [1; 8],
            secret: [2; 32],
            holder: caller,
            expires_at: LedgerTime(2_000),
        };
        for change in [LifeCycleChange::RevokeName(revoked), key] {
            state.apply(change.into(), LedgerTime(0)).unwrap();
        }
        let check = |basis, now| Grant { caller, basis }.check(&state, LedgerTime(now));
        assert_eq!(check(Basis::Key([1; 8]), 1_999), Ok(()));
        let expired = "the API key 0101010101010101 of clerk desk expired at 1970-01-01T00:00:02Z";
        assert_eq!(check(Basis::Key([1; 8]), 2_000), Err(expired.to_owned()));
        let valid_from = |ms| Basis::Certificate {
            public_key: [3; 32],
            valid_from: LedgerTime(ms),
            expires_at: LedgerTime(u64::MAX),
        };
        assert!(check(valid_from(REVOKED_NAME_MARGIN_MS), u64::MAX).is_err());
        assert_eq!(check(valid_from(REVOKED_NAME_MARGIN_MS + 1), u64::MAX), Ok(()));
    }
}
