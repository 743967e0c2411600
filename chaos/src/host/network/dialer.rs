//! Dialer that connects the tool to a node through a socket in the node's network namespace.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};

use hyper::Uri;
use hyper_util::rt::TokioIo;
use tokio::net::{TcpSocket, TcpStream};
use tower_service::Service;

use super::{Identity, Namespace, Role};
use crate::limits;

/// Connects to loopback addresses in a namespace, or in the host's network if there is none.
#[derive(Debug, Clone, Default)]
pub struct Dialer {
    namespace: Option<Namespace>,
    /// For a cluster with TLS. [`super::Connector`] uses it.
    pub(super) identity: Option<Identity>,
}

impl Dialer {
    #[must_use]
    pub fn to(namespace: Option<&Namespace>) -> Self {
        Self { namespace: namespace.cloned(), identity: None }
    }

    pub(crate) fn with_identity(self, identity: Option<Identity>) -> Self {
        Self { identity, ..self }
    }

    /// The same dialer, with the certificate of another role if it has one.
    pub(crate) fn in_role(&self, role: Role) -> Self {
        self.clone().with_identity(self.identity.clone().map(|identity| Identity { role, ..identity }))
    }

    pub(crate) const fn has_tls(&self) -> bool {
        self.identity.is_some()
    }

    /// # Errors
    /// The connection is refused, or is not established within [`limits::CONNECT_DEADLINE`].
    pub async fn connect(&self, address: SocketAddr) -> io::Result<TcpStream> {
        let socket = match &self.namespace {
            Some(namespace) => namespace.within(TcpSocket::new_v4)??,
            None => TcpSocket::new_v4()?,
        };
        let stream = tokio::time::timeout(limits::CONNECT_DEADLINE, socket.connect(address)).await??;
        stream.set_nodelay(true)?;
        Ok(stream)
    }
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
        Box::pin(async move {
            let address = uri.authority().and_then(|authority| authority.as_str().parse().ok());
            let no_address = || io::Error::new(io::ErrorKind::InvalidInput, format!("{uri} has no address"));
            dialer.connect(address.ok_or_else(no_address)?).await.map(TokioIo::new)
        })
    }
}
