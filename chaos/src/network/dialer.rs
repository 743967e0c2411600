//! Dialer that connects the tool to a node: through a socket in a local node's network namespace,
//! or by the name of an external node.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};

use hyper::Uri;
use hyper::header::HeaderValue;
use hyper_util::rt::TokioIo;
use socket2::SockRef;
use stampede_chaos_util::slowdown::timeout;
use tokio::net::{TcpSocket, TcpStream, lookup_host};
use tower_service::Service;

use super::{Identity, Namespace, Role};
use crate::limits;

/// Connects to loopback addresses in a namespace, or in the host's network if there is none.
#[derive(Debug, Clone, Default)]
pub struct Dialer {
    namespace: Option<Namespace>,
    /// The certificates that [`super::Connector`] presents. `None` if the cluster has no TLS.
    pub(crate) identity: Option<Identity>,
    /// The caller speaks only HTTP/1.1.
    pub(crate) speaks_http1: bool,
    /// Set only for a node that the tool did not start.
    pub external: Option<External>,
}

/// The settings of calls to an external node.
#[derive(Debug, Clone, Default)]
pub struct External {
    /// The drill whose ledger every call uses. `None` selects the real ledger.
    pub drill_id: Option<u64>,
    /// The `authorization` header of every gRPC and REST call.
    pub authorization: Option<HeaderValue>,
    /// The webhook port has no TLS, even if the other ports do.
    pub has_plain_webhook: bool,
    /// The server is an operator's load balancer.
    pub is_balancer: bool,
}

impl Dialer {
    #[must_use]
    pub fn to(namespace: Option<&Namespace>) -> Self {
        Self { namespace: namespace.cloned(), ..Self::default() }
    }

    pub fn external(external: External) -> Self {
        Self { external: Some(external), ..Self::default() }
    }

    pub fn with_identity(self, identity: Option<Identity>) -> Self {
        Self { identity, ..self }
    }

    /// The same dialer, with the certificate of `role`. A dialer without TLS is unchanged.
    pub fn in_role(&self, role: Role) -> Self {
        self.clone()
            .with_identity(self.identity.clone().map(|identity| Identity { role, ..identity }))
    }

    pub fn has_second_clerk(&self) -> bool {
        self.identity.as_ref().is_some_and(Identity::has_second_clerk)
    }

    /// The same dialer, for calls to a drill's ledger.
    pub fn in_drill(&self, drill_id: u64) -> Self {
        let external =
            External { drill_id: Some(drill_id), ..self.external.clone().unwrap_or_default() };
        Self { external: Some(external), ..self.clone() }
    }

    /// The same dialer, for a client that speaks HTTP/1.1. An operator's load balancer may still
    /// choose HTTP/2: with a connection for each call, a brief delay would cause a burst of TLS
    /// handshakes, and a drill would measure those.
    pub fn for_http1(&self) -> Self {
        let is_balancer = self.external.as_ref().is_some_and(|external| external.is_balancer);
        Self { speaks_http1: !is_balancer, ..self.clone() }
    }

    /// The same dialer, for the webhook port.
    pub fn for_webhooks(&self) -> Self {
        let is_plain = self.external.as_ref().is_some_and(|external| external.has_plain_webhook);
        self.for_http1().with_identity(self.identity.clone().filter(|_| !is_plain))
    }

    pub fn drill_id(&self) -> Option<u64> {
        self.external.as_ref()?.drill_id
    }

    pub const fn has_tls(&self) -> bool {
        self.identity.is_some()
    }

    /// # Errors
    /// The connection is refused, or is not established within [`limits::CONNECT_DEADLINE`]. An
    /// external node has [`limits::EXTERNAL_CONNECT_DEADLINE`].
    pub async fn connect(&self, address: SocketAddr) -> io::Result<TcpStream> {
        let open = if address.is_ipv4() { TcpSocket::new_v4 } else { TcpSocket::new_v6 };
        let socket = match &self.namespace {
            Some(namespace) => namespace.within(open)??,
            None => open()?,
        };
        if self.namespace.is_some() {
            SockRef::from(&socket).set_tcp_user_timeout(Some(limits::UNACKNOWLEDGED_TIMEOUT))?;
        }
        let deadline = if self.external.is_some() {
            limits::EXTERNAL_CONNECT_DEADLINE
        } else {
            limits::CONNECT_DEADLINE
        };
        let stream = timeout(deadline, socket.connect(address)).await??;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    /// Resolves `host:port` each time, because a restarted pod has another address, and connects to
    /// the first address that accepts. IPv4 comes first.
    pub async fn dial(&self, address: &str) -> io::Result<TcpStream> {
        // Report a failed look-up as a refused connection, because in both cases nothing was sent.
        let unresolved = |why: String| {
            io::Error::new(io::ErrorKind::ConnectionRefused, format!("resolving {address}: {why}"))
        };
        let resolved = timeout(limits::RESOLVE_DEADLINE, lookup_host(address)).await;
        let resolved = resolved.map_err(|_| unresolved("no response".into()))?;
        let mut addresses: Vec<SocketAddr> =
            resolved.map_err(|error| unresolved(error.to_string()))?.collect();
        addresses.sort_by_key(SocketAddr::is_ipv6);
        let mut first_error = None;
        for address in addresses {
            match self.connect(address).await {
                Ok(stream) => return Ok(stream),
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        Err(first_error.unwrap_or_else(|| unresolved("it has no address".into())))
    }
}

pub(crate) fn authority(uri: &Uri) -> io::Result<&str> {
    let no_address =
        || io::Error::new(io::ErrorKind::InvalidInput, format!("{uri} has no address"));
    Ok(uri.authority().ok_or_else(no_address)?.as_str())
}

impl Service<Uri> for Dialer {
    type Response = TokioIo<TcpStream>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<Self::Response>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let dialer = self.clone();
        Box::pin(async move { dialer.dial(authority(&uri)?).await.map(TokioIo::new) })
    }
}
