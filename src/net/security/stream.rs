//! Byte stream of one connection, with or without TLS.
//!
//! A server's handshake runs inside the first read or write. It therefore never blocks the
//! listener, and counts against the port's connection limit. The other side's certificate is
//! checked again for as long as the connection lasts. Reads fail once a certificate in its chain
//! expires, its CA is removed, or the cluster refuses its key. The other side must then reconnect.

use std::io::{self, ErrorKind, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_util::future::BoxFuture;
use rustls::pki_types::{CertificateDer, UnixTime};
use stampede_domain::access::PublicKeyHash;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::certificate::Certificate;
use super::tls::{NodeCertificates, Tls};
use crate::limits::{TLS_DISTRUST_GRACE, TLS_HANDSHAKE_TIMEOUT};

pub(super) trait Io: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

/// The other side's certificate, and how long it stays trusted.
pub(super) struct Trust {
    tls: Tls,
    verified_with: Arc<NodeCertificates>,
    chain: Vec<CertificateDer<'static>>,
    /// The other side's key, kept in case the cluster refuses it later. It is `None` if the key was
    /// already refused at the handshake. Such a connection stays open, so that each call can be
    /// told why it is denied.
    public_key: Option<PublicKeyHash>,
    /// When the chain must be verified again, in Unix seconds. This is the next expiry of any CA or
    /// any certificate in the chain, although the chain may stay valid without that certificate.
    verified_until: u64,
    /// When the connection stops being trusted, in Unix seconds.
    until: u64,
}

impl Trust {
    pub(super) fn new(
        tls: &Tls,
        verified_with: Arc<NodeCertificates>,
        chain: &[CertificateDer<'static>],
        own: &Certificate,
    ) -> Self {
        let handshake_began =
            UnixTime::now().as_secs().saturating_sub(TLS_HANDSHAKE_TIMEOUT.as_secs() + 1);
        let verified_until = verified_with.next_expiry(chain, handshake_began);
        let public_key = Some(own.public_key).filter(|key| tls.refused_since(key).is_none());
        Self {
            tls: tls.clone(),
            verified_with,
            chain: chain.to_vec(),
            public_key,
            verified_until,
            until: own.not_after,
        }
    }

    fn check(&mut self) -> io::Result<()> {
        let now = UnixTime::now().as_secs();
        let grace = TLS_DISTRUST_GRACE.as_secs();
        let is_reloaded = !self.tls.is_current(&self.verified_with);
        let has_expiry = now > self.verified_until;
        if is_reloaded || has_expiry {
            self.verified_with = self.tls.current();
            if !self.verified_with.trusts(&self.chain) {
                // Count from the expiry or the reload, not from now. An idle connection reaches
                // this check much later, and must not gain time from that.
                let end = if has_expiry {
                    self.verified_until
                } else {
                    self.verified_with.loaded_at + grace
                };
                self.until = self.until.min(end);
            }
            self.verified_until = self.verified_with.next_expiry(&self.chain, now);
        }
        let is_refused = self
            .public_key
            .and_then(|key| self.tls.refused_since(&key))
            .is_some_and(|since| now > since + grace);
        if now > self.until || is_refused {
            return Err(io::Error::new(
                ErrorKind::PermissionDenied,
                "the certificate has expired, or is no longer trusted",
            ));
        }
        Ok(())
    }
}

pub(super) struct Open {
    pub(super) io: Box<dyn Io>,
    pub(super) trust: Option<Trust>,
    /// The client chose HTTP/2 in its TLS handshake.
    pub(super) is_http2: bool,
}

impl Open {
    pub(super) fn new(io: impl Io + 'static) -> Self {
        Self { io: Box::new(io), trust: None, is_http2: false }
    }
}

enum State {
    Opening(BoxFuture<'static, io::Result<Open>>),
    Open(Open),
    Failed,
}

pub struct Stream(State);

impl Stream {
    pub(super) fn open(open: Open) -> Self {
        Self(State::Open(open))
    }

    pub(super) fn opening(
        handshake: impl Future<Output = io::Result<Open>> + Send + 'static,
    ) -> Self {
        Self(State::Opening(Box::pin(handshake)))
    }

    /// Completes the handshake, if there is one, and returns whether the client chose HTTP/2 in it.
    pub(crate) async fn has_negotiated_http2(&mut self) -> io::Result<bool> {
        std::future::poll_fn(|context| self.poll_open(context).map_ok(|open| open.is_http2)).await
    }

    fn poll_open(&mut self, context: &mut Context<'_>) -> Poll<io::Result<&mut Open>> {
        if let State::Opening(handshake) = &mut self.0 {
            let opened = ready!(handshake.as_mut().poll(context));
            self.0 = State::Failed;
            self.0 = State::Open(opened?);
        }
        Poll::Ready(if let State::Open(open) = &mut self.0 {
            Ok(open)
        } else {
            Err(ErrorKind::NotConnected.into())
        })
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let open = ready!(self.poll_open(context))?;
        open.trust.as_mut().map_or(Ok(()), Trust::check)?;
        Pin::new(&mut open.io).poll_read(context, into)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut ready!(self.poll_open(context))?.io).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut ready!(self.poll_open(context))?.io).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        // Nothing is written before the handshake ends.
        if let State::Open(open) = &mut self.0 {
            Pin::new(&mut open.io).poll_flush(context)
        } else {
            Poll::Ready(Ok(()))
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if let State::Open(open) = &mut self.0 {
            Pin::new(&mut open.io).poll_shutdown(context)
        } else {
            Poll::Ready(Ok(()))
        }
    }
}
