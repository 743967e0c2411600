//! Client side of a connection, for calls to peers and for the command line.

use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use hyper::Uri;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioIo;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{AlertDescription as Alert, CertificateError, ClientConfig};
use tokio::io::AsyncBufReadExt as _;
use tokio::net::{TcpStream, UnixStream};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tonic::codegen::Service;

use super::certificate::Certificate;
use super::key_pair::{self, KeyPair};
use super::stream::{Open, Stream, Trust};
use super::tls::{HTTP2, KEY_REFUSED, Tls, TlsMode};
use super::verifier::{Authorities, Servers};
use crate::limits::{TLS_ACCEPTANCE_WAIT, TLS_HANDSHAKE_TIMEOUT};

/// A failed TLS handshake. No request was sent.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct HandshakeError(String);

impl From<io::Error> for HandshakeError {
    fn from(error: io::Error) -> Self {
        use rustls::Error::{AlertReceived, General, InvalidCertificate, InvalidMessage};
        Self(match error.get_ref().and_then(|inner| inner.downcast_ref()) {
            Some(AlertReceived(Alert::CertificateExpired)) => {
                "the server refused our certificate, which has expired, or whose CA has".to_owned()
            }
            Some(AlertReceived(Alert::UnknownCA | Alert::DecryptError)) => {
                "the server refused our certificate, because it does not trust its CA".to_owned()
            }
            Some(AlertReceived(Alert::CertificateRequired)) => {
                "the server requires a client certificate".to_owned()
            }
            Some(InvalidCertificate(
                CertificateError::UnknownIssuer | CertificateError::BadSignature,
            )) => "the server's certificate was not issued by a CA in our ca.crt".to_owned(),
            Some(InvalidCertificate(CertificateError::Expired)) => {
                "the server's CA in our ca.crt has expired, or is not valid yet".to_owned()
            }
            Some(InvalidCertificate(problem)) => {
                format!("the server's certificate is invalid: {problem}")
            }
            Some(InvalidMessage(_)) => "the server does not speak TLS".to_owned(),
            Some(General(problem)) => format!("the server is refused: {problem}"),
            _ => format!("the TLS handshake failed: {error}"),
        })
    }
}

/// The protection of outgoing connections.
#[derive(Debug, Clone, Default)]
pub enum Dialer {
    #[default]
    Plaintext,
    /// A node, which requires its peers to be nodes of its cluster.
    Node(Tls),
    /// A client, which checks the server's host name.
    Client(Arc<ClientConfig>),
}

impl Dialer {
    /// Returns the dialer of a node with these certificates.
    #[must_use]
    pub fn of_node(tls: Option<&Tls>) -> Self {
        tls.filter(|tls| tls.mode != TlsMode::Accept)
            .map_or(Self::Plaintext, |tls| Self::Node(tls.clone()))
    }

    /// Returns the dialer of a client that trusts `authorities`, and identifies itself with `pair`.
    ///
    /// # Errors
    /// A CA's certificate is unusable.
    pub fn of_client(
        authorities: &[CertificateDer<'static>],
        pair: Option<&KeyPair>,
    ) -> Result<Self, String> {
        Ok(Self::Client(key_pair::client(Servers::Host(Authorities::new(authorities)?), pair)))
    }

    /// Secures a connection to `host`. The connection is for gRPC if `is_grpc` is set, and for
    /// HTTP/1 otherwise.
    ///
    /// # Errors
    /// Either side refused the other.
    pub async fn secure(
        &self,
        tcp: TcpStream,
        host: &str,
        is_grpc: bool,
    ) -> Result<Stream, HandshakeError> {
        let (config, node) = match self {
            Self::Plaintext => return Ok(Stream::open(Open::new(tcp))),
            Self::Client(config) => (config.clone(), None),
            Self::Node(tls) => {
                let certificates = tls.current();
                (certificates.dial.clone(), Some((tls, certificates)))
            }
        };
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
        let name =
            name.map_err(|_| HandshakeError(format!("{host:?} is not a valid name for TLS")))?;
        let protocols = if is_grpc { vec![HTTP2.to_vec()] } else { Vec::new() };
        let connected = timeout(
            TLS_HANDSHAKE_TIMEOUT,
            TlsConnector::from(config).with_alpn(protocols).connect(name, tcp),
        )
        .await;
        let mut stream =
            connected.map_err(|_| HandshakeError("the TLS handshake timed out".to_owned()))??;
        if is_grpc && let Ok(first) = timeout(TLS_ACCEPTANCE_WAIT, stream.fill_buf()).await {
            first?;
        }
        let Some((chain @ [own, ..], (tls, certificates))) =
            stream.get_ref().1.peer_certificates().zip(node)
        else {
            return Ok(Stream::open(Open::new(stream)));
        };
        let own = Certificate::parse(own).map_err(HandshakeError)?;
        if tls.refused_since(&own.public_key).is_some() {
            return Err(HandshakeError(format!(
                "the server's certificate {KEY_REFUSED}, and needs to be issued again"
            )));
        }
        let trust = Some(Trust::new(tls, certificates, chain, &own));
        Ok(Stream::open(Open { trust, ..Open::new(stream) }))
    }
}

/// Opens the connections of a gRPC channel.
#[derive(Clone)]
pub enum Connector {
    Tcp(HttpConnector, Dialer),
    /// A node's local socket.
    Local(PathBuf),
}

impl Service<Uri> for Connector {
    type Response = TokioIo<Stream>;
    type Error = Box<dyn Error + Send + Sync>;
    type Future = BoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let connector = self.clone();
        Box::pin(async move {
            Ok(TokioIo::new(match connector {
                Self::Local(path) => Stream::open(Open::new(UnixStream::connect(path).await?)),
                Self::Tcp(mut tcp, dialer) => {
                    let tcp = tcp.call(uri.clone()).await?.into_inner();
                    dialer.secure(tcp, uri.host().unwrap_or_default(), true).await?
                }
            }))
        })
    }
}

/// Whether any of the addresses accepts a connection. They are tried together, so that a silent one
/// does not hide the others.
pub async fn any_accepts_connections(addresses: impl Iterator<Item = SocketAddr>) -> bool {
    let attempts: FuturesUnordered<_> = addresses.map(TcpStream::connect).collect();
    attempts.any(|attempt| std::future::ready(attempt.is_ok())).await
}
