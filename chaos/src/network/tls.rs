//! TLS for the tool's connections: a client certificate for each role, and the connector that
//! presents it.
//!
//! The certificates can be replaced during a run. An open connection keeps its old certificates, so
//! [`Renewal`] tells the connection's owner to reconnect.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::task::{Context, Poll};

use anyhow::Context as _;
use futures_util::future::BoxFuture;
use hyper::Uri;
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::rt::TokioIo;
use rustls::client::Resumption;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{AlertDescription, ClientConfig, RootCertStore};
use stampede_chaos_util::text_file;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tower_service::Service;

use super::Dialer;
use super::dialer::authority;

/// The ALPN names of HTTP/1.1 and HTTP/2.
const HTTP1: &[u8] = b"http/1.1";
const HTTP2: &[u8] = b"h2";

/// The roles in which the tool calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Portal,
    Clerk,
    /// A clerk under another name, who approves the first one's large entries.
    SecondClerk,
    Admin,
}

impl Role {
    pub const ALL: [Self; 4] = [Self::Portal, Self::Clerk, Self::SecondClerk, Self::Admin];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Portal => "portal",
            Self::Clerk | Self::SecondClerk => "clerk",
            Self::Admin => "admin",
        }
    }
}

/// The TLS configuration of each role, in the order of [`Role::ALL`].
pub type Configs = [Arc<ClientConfig>; Role::ALL.len()];

/// Builds a TLS configuration that trusts the CAs in the PEM text `authorities`. If `folder` is
/// given, its `tls.crt` and `tls.key` are the client's certificate and key.
pub fn client_config(
    authorities: &str,
    folder: Option<&Path>,
) -> anyhow::Result<Arc<ClientConfig>> {
    let mut roots = RootCertStore::empty();
    // The parser skips a certificate that does not begin at the start of a line. That can happen
    // after a byte order mark, or when files were joined with `cat`.
    let authorities = authorities.replace("-----BEGIN", "\n-----BEGIN");
    for authority in CertificateDer::pem_slice_iter(authorities.as_bytes()) {
        roots.add(authority?)?;
    }
    anyhow::ensure!(!roots.is_empty(), "ca.crt holds no certificate");
    let provider = Arc::new(crypto_provider());
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots);
    let mut config = match folder {
        Some(folder) => {
            let pem = text_file::read(&folder.join("tls.crt"))?;
            let chain = CertificateDer::pem_slice_iter(pem.as_bytes());
            let chain = chain.collect::<Result<Vec<_>, _>>().context("reading tls.crt")?;
            let pem = text_file::read(&folder.join("tls.key"))?;
            let key = PrivateKeyDer::from_pem_slice(pem.as_bytes());
            builder
                .with_client_auth_cert(chain, key.context("reading tls.key")?)
                .context("using tls.crt with tls.key")?
        }
        None => builder.with_no_client_auth(),
    };
    config.alpn_protocols = vec![HTTP2.to_vec(), HTTP1.to_vec()];
    // A resumed session would skip the certificates that a drill is meant to test.
    config.resumption = Resumption::disabled();
    Ok(Arc::new(config))
}

/// A role, and the tool's current certificates.
#[derive(Debug, Clone)]
pub struct Identity {
    pub(crate) role: Role,
    pub(crate) configs: watch::Receiver<Configs>,
    /// The name that the server's certificate must have. `None`: the host of the dialled address.
    pub(crate) server_name: Option<ServerName<'static>>,
}

impl Identity {
    /// The admin's identity for local nodes. Their certificates name the loopback address,
    /// whichever namespace they run in.
    pub fn local_admin(configs: watch::Receiver<Configs>) -> Self {
        Self { role: Role::Admin, configs, server_name: Some(std::net::Ipv4Addr::LOCALHOST.into()) }
    }

    /// Whether the second clerk has a certificate of its own.
    pub(crate) fn has_second_clerk(&self) -> bool {
        let [_, clerk, second_clerk, _] = &*self.configs.borrow();
        !Arc::ptr_eq(clerk, second_clerk)
    }

    /// One certificate for every kind of call. It is never renewed.
    pub fn fixed(config: &Arc<ClientConfig>, server_name: Option<ServerName<'static>>) -> Self {
        Self {
            role: Role::Admin,
            configs: watch::channel(Role::ALL.map(|_| Arc::clone(config))).1,
            server_name,
        }
    }
}

/// Signal that the tool's certificates were replaced. Without TLS, it never comes.
pub struct Renewal(Option<watch::Receiver<Configs>>);

impl Renewal {
    pub fn for_dialer(dialer: &Dialer) -> Self {
        let mut renewal = Self(dialer.identity.as_ref().map(|identity| identity.configs.clone()));
        renewal.take();
        renewal
    }

    /// Consumes the signal, and returns whether it had come.
    pub fn take(&mut self) -> bool {
        self.0.as_mut().is_some_and(|configs| configs.borrow_and_update().has_changed())
    }

    /// Waits for the signal, and consumes it.
    pub async fn wait(&mut self) {
        if let Some(configs) = &mut self.0
            && configs.changed().await.is_ok()
        {
            return;
        }
        std::future::pending().await
    }
}

/// A connection with or without TLS.
pub trait Socket: AsyncRead + AsyncWrite + Send + Unpin {
    /// Whether the TLS handshake chose HTTP/2.
    fn is_http2(&self) -> bool {
        false
    }
}

impl Socket for TcpStream {}

impl Socket for TlsStream<TcpStream> {
    fn is_http2(&self) -> bool {
        self.get_ref().1.alpn_protocol() == Some(HTTP2)
    }
}

impl Connection for Box<dyn Socket> {
    fn connected(&self) -> Connected {
        if self.is_http2() { Connected::new().negotiated_h2() } else { Connected::new() }
    }
}

/// Opens the connections of a gRPC or HTTP client, with TLS if the dialer has an identity.
#[derive(Clone)]
pub struct Connector(pub Dialer);

impl Connector {
    /// Connects to `host:port`, and verifies the server's certificate.
    pub async fn open(&self, address: &str) -> io::Result<Box<dyn Socket>> {
        let tcp = self.0.dial(address).await?;
        let Some(Identity { role, configs, server_name }) = &self.0.identity else {
            return Ok(Box::new(tcp));
        };
        let host =
            address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
        let name = server_name
            .clone()
            .map_or_else(|| ServerName::try_from(host.to_owned()), Ok)
            .map_err(io::Error::other)?;
        let config = Arc::clone(&configs.borrow()[*role as usize]);
        // A server that is offered both protocols chooses HTTP/2, so an HTTP/1.1 client must offer
        // only HTTP/1.1.
        let protocols =
            if self.0.speaks_http1 { vec![HTTP1.to_vec()] } else { config.alpn_protocols.clone() };
        Ok(Box::new(TlsConnector::from(config).with_alpn(protocols).connect(name, tcp).await?))
    }

    /// Whether the server says that it does not trust the CA of the client's certificate. With TLS
    /// 1.3, the alert arrives only after the handshake, so this method tries to read a byte.
    pub async fn is_distrusted_by(&self, address: &str) -> bool {
        let Err(error) = async { self.open(address).await?.read_u8().await }.await else {
            return false;
        };
        let cause = error.get_ref().and_then(|cause| cause.downcast_ref());
        matches!(cause, Some(rustls::Error::AlertReceived(AlertDescription::UnknownCA)))
    }
}

#[expect(deprecated, reason = "ring has no post-quantum key exchange, which a drill does not need")]
pub fn crypto_provider() -> rustls::crypto::CryptoProvider {
    rustls::crypto::ring::default_provider()
}

impl Service<Uri> for Connector {
    type Response = TokioIo<Box<dyn Socket>>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Self::Response>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let connector = self.clone();
        Box::pin(async move { connector.open(authority(&uri)?).await.map(TokioIo::new) })
    }
}

#[cfg(test)]
mod tests {
    use rustls::ServerConfig;
    use tokio::net::TcpListener;
    use tokio_rustls::TlsAcceptor;

    use super::*;
    use crate::External;

    /// Whether a REST client chooses HTTP/2 with a server that offers these protocols.
    async fn chooses_http2(is_balancer: bool, offered: &[&[u8]]) -> bool {
        let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let key = PrivateKeyDer::try_from(own.signing_key.serialize_der()).unwrap();
        let mut server = ServerConfig::builder_with_provider(Arc::new(crypto_provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![own.cert.der().clone()], key)
            .unwrap();
        server.alpn_protocols = offered.iter().map(|name| name.to_vec()).collect();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let accept = async {
            let (tcp, _) = listener.accept().await?;
            TlsAcceptor::from(Arc::new(server)).accept(tcp).await
        };

        let identity = Identity::fixed(&client_config(&own.cert.pem(), None).unwrap(), None);
        let dialer = Dialer::external(External { is_balancer, ..External::default() });
        let connector = Connector(dialer.with_identity(Some(identity)).for_http1());
        let (socket, _) = tokio::try_join!(connector.open(&address), accept).unwrap();
        socket.connected().is_negotiated_h2()
    }

    #[tokio::test]
    async fn rest_uses_http2_only_with_a_load_balancer_that_offers_it() {
        assert!(chooses_http2(true, &[HTTP2, HTTP1]).await);
        assert!(!chooses_http2(true, &[HTTP1]).await);
        assert!(!chooses_http2(false, &[HTTP2, HTTP1]).await);
    }
}
