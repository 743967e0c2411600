//! Classification of failed calls by their cause, each with the next step that fits it.

use std::error::Error;
use std::{fmt, io};

use stampede_net::errors::{Reason, reason_of};
use stampede_net::security::HandshakeError;
use strum::IntoStaticStr;
use tonic::{Code, ConnectError, Status};

use super::rejection::Rejection;

#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Cause {
    /// The host name does not resolve.
    Dns,
    /// Nothing listens at the address.
    Refused,
    Timeout,
    /// Another node, cluster or service responds at the address.
    WrongPeer,
    /// The right node responds, but its data directory belongs to no cluster.
    NoCluster,
    /// The node responds, but has another serial key.
    SerialKey,
    /// One side refuses the other's certificate, or only one uses TLS.
    Tls,
    /// Any other failure of the connection.
    Network,
}

impl Cause {
    /// Returns the name in log lines and in the admin API.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }

    #[must_use]
    pub const fn next_step(self) -> &'static str {
        match self {
            Self::Dns => "correct the host name or its DNS record",
            Self::Refused => "start the node, or check that it listens on that address",
            Self::Timeout => {
                "check that the machine is up and not overloaded, and that no firewall drops that \
                 port"
            }
            Self::WrongPeer => {
                "point that address at the right node again: check its DNS record, port forwarding \
                 and `dial`"
            }
            Self::NoCluster => {
                "start that node on its own data directory; if its disk is lost, replace it with \
                 `stampede member replace`"
            }
            Self::SerialKey => {
                "restart the node that differs with the same serials.key_file and \
                 serials.more_key_files as the others"
            }
            Self::Tls => {
                "check that both sides use TLS, and compare their folders with `stampede cert \
                 inspect`"
            }
            Self::Network => "check the address, and the network and any proxy on the way to it",
        }
    }
}

/// A failed call. Its text does not include the address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    pub cause: Cause,
    detail: String,
    /// Set if the peer responded, and its identity check rejected the call.
    pub(super) rejection: Option<Rejection>,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.detail)
    }
}

fn chain<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| error.source())
}

/// Whether the call failed before there was a connection, so that nothing was sent.
pub fn is_connect_error(status: &Status) -> bool {
    chain(status).any(|error| error.is::<ConnectError>())
}

impl Fault {
    pub fn new(cause: Cause, detail: impl Into<String>) -> Self {
        Self { cause, detail: detail.into(), rejection: None }
    }

    /// Classifies a connection error by its innermost cause, which comes from the operating system.
    /// The libraries' outer errors only say "transport error".
    #[must_use]
    pub fn of_error(error: &(dyn Error + 'static)) -> Self {
        let reason = chain(error).last().unwrap_or(error);
        if reason.is::<HandshakeError>() {
            return Self::new(Cause::Tls, reason.to_string());
        }
        // Match the text, because hyper-util does not export the type of this error.
        if chain(error).any(|error| error.to_string() == "dns error") {
            return Self::new(Cause::Dns, format!("the host name does not resolve: {reason}"));
        }
        match chain(error).find_map(|error| error.downcast_ref::<io::Error>()).map(io::Error::kind)
        {
            Some(io::ErrorKind::ConnectionRefused) => {
                Self::new(Cause::Refused, "connection refused")
            }
            Some(io::ErrorKind::TimedOut) => Self::new(Cause::Timeout, "connection timed out"),
            _ => Self::new(Cause::Network, reason.to_string()),
        }
    }

    /// Classifies the status of a failed call to a peer port.
    pub(super) fn from_status(status: &Status) -> Self {
        let reason = reason_of(status);
        let is = |known: Reason| known.name() == reason;
        let message = status.message();
        let rejection = Rejection::from_status(status);
        let fault = match status.code() {
            _ if is(Reason::OtherCluster) || is(Reason::SameNode) => {
                Self::new(Cause::WrongPeer, message)
            }
            _ if rejection == Some(Rejection::WrongRecipient) => {
                Self::new(Cause::WrongPeer, message)
            }
            _ if rejection == Some(Rejection::NoCluster) => Self::new(Cause::NoCluster, message),
            _ if is(Reason::TlsRequired) || is(Reason::CredentialsInvalid) => {
                Self::new(Cause::Tls, message)
            }
            Code::Unimplemented => {
                Self::new(Cause::WrongPeer, "the server there is not the peer port of a node")
            }
            Code::DeadlineExceeded => Self::new(Cause::Timeout, message),
            _ => status.source().map_or_else(|| Self::new(Cause::Network, message), Self::of_error),
        };
        Self { rejection, ..fault }
    }
}

#[cfg(test)]
mod tests {
    use stampede_net::errors::Failure;

    use super::*;

    #[tokio::test]
    async fn connection_error_keeps_its_cause() {
        let closed = std::net::TcpListener::bind("127.0.0.1:0")
            .expect("a free port")
            .local_addr()
            .expect("bound");
        // The resolver rejects an empty label without asking a server.
        for (address, cause) in
            [(closed.to_string(), Cause::Refused), ("no..name:7701".to_owned(), Cause::Dns)]
        {
            let endpoint = tonic::transport::Endpoint::from_shared(format!("http://{address}"))
                .expect("a URL");
            let fault = Fault::of_error(&endpoint.connect().await.expect_err("nothing is there"));
            assert_eq!(fault.cause, cause, "{fault}");
        }
        assert_eq!(
            Fault::of_error(&io::Error::from(io::ErrorKind::TimedOut)).cause,
            Cause::Timeout
        );
    }

    #[test]
    fn refusal_is_a_wrong_peer_only_if_it_is_about_identity() {
        let cause = |reason, message: &str| {
            Fault::from_status(&Failure::new(reason, message).status()).cause
        };
        let misdirected = Rejection::WrongRecipient.failure("any".to_owned());
        assert_eq!(Fault::from_status(&misdirected.status()).cause, Cause::WrongPeer);
        assert_eq!(cause(Reason::OtherCluster, "any"), Cause::WrongPeer);
        assert_eq!(cause(Reason::PeerRefused, "no quorum"), Cause::Network);
    }
}
