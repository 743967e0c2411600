//! Server side of a connection: tells TLS from plaintext by the first byte, and runs the handshake.
//!
//! A gRPC port lets a plaintext client speak HTTP/2 even if TLS is required. Its calls are then
//! refused with a status that says why, and health checks work for probes that cannot use TLS.

use std::io::{self, ErrorKind};
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use stampede_domain::access::PublicKeyHash;
use tokio::io::{AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpStream, UnixStream};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

use super::certificate::Certificate;
use super::denials::{Denial, Denials};
use super::stream::{Open, Stream, Trust};
use super::tls::{HTTP2, HttpsCertificate, Port, Tls, TlsMode};
use crate::limits::{CALL_BYTES_MAX, TLS_HANDSHAKE_TIMEOUT};

/// The first byte of a TLS handshake. No HTTP request starts with it.
const HANDSHAKE_RECORD: u8 = 0x16;
const HTTPS_REQUIRED: &[u8] = b"HTTP/1.0 400 Bad Request\r\n\r\nThis port requires HTTPS.\n";

/// What a connection has proved about its client.
#[derive(Debug)]
pub(super) enum Proof {
    Plaintext,
    /// With the client's verified certificate, if it sent one.
    Tls(Option<Box<Certificate>>),
    /// The client is this user of the node's machine.
    LocalUser(u32),
}

/// The client of a connection. Clones are cheap.
#[derive(Debug, Clone, Default)]
pub struct Remote {
    pub(super) address: Option<IpAddr>,
    /// Set before the first request is read.
    proof: Arc<OnceLock<Proof>>,
}

impl Remote {
    pub const fn address(&self) -> Option<IpAddr> {
        self.address
    }

    pub fn uses_tls(&self) -> bool {
        matches!(self.proof(), Proof::Tls(_))
    }

    /// Returns the key of the client's certificate.
    pub fn public_key(&self) -> Option<&PublicKeyHash> {
        if let Proof::Tls(Some(certificate)) = self.proof() {
            Some(&certificate.public_key)
        } else {
            None
        }
    }

    pub(super) fn proof(&self) -> &Proof {
        self.proof.get().unwrap_or(&Proof::Plaintext)
    }
}

/// The protection of one port's connections.
#[derive(Clone, Default)]
pub enum Acceptor {
    #[default]
    Plaintext,
    Node(Tls, Port, Arc<Denials>),
    /// HTTPS with a certificate of its own, such as a public one.
    Https(Arc<ArcSwap<HttpsCertificate>>, Arc<Denials>),
}

impl Acceptor {
    #[must_use]
    pub fn accept(&self, tcp: TcpStream) -> (Stream, Remote) {
        let remote = Remote {
            address: tcp.peer_addr().ok().map(|address| address.ip()),
            ..Remote::default()
        };
        let (Self::Node(.., denials) | Self::Https(_, denials)) = self else {
            return (Stream::open(Open::new(tcp)), remote);
        };
        let acceptor = self.clone();
        let denials = denials.clone();
        let Remote { address, proof } = remote.clone();
        let handshake = async move {
            let stalled = |_| Err(io::Error::new(ErrorKind::TimedOut, "it did not finish in time"));
            let opened = timeout(TLS_HANDSHAKE_TIMEOUT, acceptor.handshake(tcp))
                .await
                .unwrap_or_else(stalled);
            // A load balancer's health check connects and closes at once. Do not count that as a
            // denial.
            let is_check = |error: &io::Error| {
                matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset)
            };
            if let Some(error) = opened.as_ref().err().filter(|error| !is_check(error)) {
                denials.record(
                    Denial::Handshake,
                    address,
                    &format!("a TLS handshake failed: {error}"),
                );
            }
            let (open, proved) = opened?;
            proof.get_or_init(|| proved);
            Ok(open)
        };
        (Stream::opening(handshake), remote)
    }

    /// Counts and logs a call that was denied for its connection's certificate.
    pub fn record_denial(&self, remote: &Remote, message: &str) {
        if let Self::Node(.., denials) | Self::Https(_, denials) = self {
            denials.record(Denial::CredentialsInvalid, remote.address, message);
        }
    }

    /// Accepts a connection to the local socket, if it comes from root or from `owner`.
    #[must_use]
    pub(crate) fn accept_local(socket: UnixStream, owner: u32) -> Option<(Stream, Remote)> {
        let user = socket
            .peer_cred()
            .ok()
            .map(|peer| peer.uid())
            .filter(|user| [0, owner].contains(user))?;
        Some((
            Stream::open(Open::new(socket)),
            Remote { address: None, proof: Arc::new(Proof::LocalUser(user).into()) },
        ))
    }

    async fn handshake(self, mut tcp: TcpStream) -> io::Result<(Open, Proof)> {
        let mut first = [0];
        if tcp.peek(&mut first).await? == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        let (config, node) = match &self {
            Self::Node(tls, port, _) if first == [HANDSHAKE_RECORD] => {
                let certificates = tls.current();
                (certificates.server(*port), Some((tls, certificates)))
            }
            Self::Https(certificate, _) if first == [HANDSHAKE_RECORD] => {
                (certificate.load().config.clone(), None)
            }
            Self::Node(Tls { mode: TlsMode::Require, .. }, Port::Http, _) | Self::Https(..) => {
                tcp.write_all(HTTPS_REQUIRED).await?;
                linger(tcp).await;
                return Err(io::Error::other("the client sent plain HTTP"));
            }
            Self::Plaintext | Self::Node(..) => return Ok((Open::new(tcp), Proof::Plaintext)),
        };
        let stream = match TlsAcceptor::from(config).accept(tcp).into_fallible().await {
            Ok(stream) => stream,
            Err((error, tcp)) => {
                linger(tcp).await;
                return Err(error);
            }
        };
        let is_http2 = stream.get_ref().1.alpn_protocol() == Some(HTTP2);
        let Some((chain @ [own, ..], (tls, certificates))) =
            stream.get_ref().1.peer_certificates().zip(node)
        else {
            return Ok((Open { is_http2, ..Open::new(stream) }, Proof::Tls(None)));
        };
        let certificate = Certificate::parse(own).map_err(io::Error::other)?;
        let trust = Some(Trust::new(tls, certificates, chain, &certificate));
        Ok((
            Open { io: Box::new(stream), trust, is_http2 },
            Proof::Tls(Some(Box::new(certificate))),
        ))
    }
}

/// Reads what the client has sent before closing. Unread data would reset the connection, and the
/// client could lose the reason for its refusal.
async fn linger(mut tcp: impl tokio::io::AsyncRead + AsyncWrite + Unpin) {
    let _ = tcp.shutdown().await;
    let mut rest = tcp.take(CALL_BYTES_MAX as u64);
    let _ = timeout(TLS_HANDSHAKE_TIMEOUT / 10, tokio::io::copy(&mut rest, &mut tokio::io::sink()))
        .await;
}
