//! Revocation of the credentials of a call that is already open.

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use hyper::Response;
use hyper::body::{Body as HttpBody, Frame};
use tokio::time::{Instant, Interval, interval_at};
use tonic::Status;
use tonic::body::Body;

use crate::limits::REVOCATION_CHECK_INTERVAL;
use crate::storage::RocksLedger;
use crate::storage::access::{AccessState, KeyId, PublicKeyHash};
use crate::transport::errors::{Failure, Reason};

/// The credentials with which a call was allowed.
#[derive(Debug, Clone, Copy)]
pub(super) enum Grant {
    Permanent,
    Key(KeyId),
    Certificate(PublicKeyHash),
}

impl Grant {
    pub(super) fn is_revoked(&self, state: &AccessState) -> bool {
        match self {
            Self::Permanent => false,
            Self::Key(id) => state.keys.get(id).is_none_or(|key| key.revoked_at.is_some()),
            Self::Certificate(public_key) => state.revoked_certificates.contains_key(public_key),
        }
    }
}

/// An allowed call, whose response is still to be watched.
pub(crate) struct Revocable(Option<(Grant, RocksLedger)>);

impl Revocable {
    pub(super) const NEVER: Self = Self(None);

    pub(super) fn new(grant: Grant, ledger: &RocksLedger) -> Self {
        Self(Some((grant, ledger.clone())))
    }

    /// Makes a response end with `ACCESS_REVOKED` once its credentials are revoked.
    pub(crate) fn watch(self, response: Response<Body>) -> Response<Body> {
        let Some((grant, ledger)) = self.0.filter(|_| !response.body().is_end_stream()) else { return response };
        let checked_from = Instant::now() + REVOCATION_CHECK_INTERVAL;
        response.map(|body| Body::new(WatchedBody { body: Some(body), grant, ledger, checked_from, checks: None }))
    }
}

struct WatchedBody {
    /// `None` once it was cut off.
    body: Option<Body>,
    grant: Grant,
    ledger: RocksLedger,
    /// A response that is complete before then is delivered, such as that of its own revocation.
    checked_from: Instant,
    /// Wakes an idle stream. A response that never waits needs no timer.
    checks: Option<Interval>,
}

impl HttpBody for WatchedBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let Self { body: open, grant, ledger, checked_from, checks } = &mut *self;
        let Some(body) = open else { return Poll::Ready(None) };
        if Instant::now() >= *checked_from && grant.is_revoked(&ledger.access().0) {
            *open = None;
            let (mut trailers, revoked) =
                (hyper::HeaderMap::new(), Failure::new(Reason::AccessRevoked, "the credentials were revoked"));
            return Poll::Ready(Some(revoked.status().add_header(&mut trailers).map(|()| Frame::trailers(trailers))));
        }
        let frame = Pin::new(body).poll_frame(context);
        if frame.is_pending() {
            let checks = checks.get_or_insert_with(|| interval_at(*checked_from, REVOCATION_CHECK_INTERVAL));
            while checks.poll_tick(context).is_ready() {}
        }
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Body::is_end_stream)
    }
}
