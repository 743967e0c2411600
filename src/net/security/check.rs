//! The check of certificates that a node, `config validate` and `cert inspect` share.
//!
//! The last step runs TLS handshakes in memory, with the configurations that real connections will
//! use. A certificate that passes may still be refused by some clients. [`Findings`] lists such
//! problems.

use std::sync::Arc;

use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, ClientConnection, Connection, Error, ServerConfig, ServerConnection};

use super::diagnosis::{self, Purpose};
use super::key_pair::{self, KeyPair};
use super::verifier::{Authorities, Clients, Servers};

/// Problems with certificates that do not prevent a node from loading them.
#[derive(Debug, Default)]
pub struct Findings {
    /// Problems that keep clients from connecting. They fail `config validate` and `cert inspect`.
    /// A node only logs them, because it can still replicate.
    pub mistakes: Vec<String>,
    pub warnings: Vec<String>,
}

/// A placeholder host, for a handshake in which the client does not verify the host name.
pub(super) fn any_host() -> ServerName<'static> {
    ServerName::from(std::net::Ipv4Addr::LOCALHOST)
}

pub(super) fn handshake(
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
    host: ServerName<'static>,
) -> Result<(), Error> {
    let failed = |error: std::io::Error| Error::General(error.to_string());
    let mut ends: [Connection; 2] =
        [ClientConnection::new(client, host)?.into(), ServerConnection::new(server)?.into()];
    while ends.iter().any(|end| end.is_handshaking()) {
        let [from, to] = &mut ends;
        let mut flight = Vec::new();
        while from.wants_write() {
            from.write_tls(&mut flight).map_err(failed)?;
        }
        if flight.is_empty() {
            return Err(Error::HandshakeNotComplete);
        }
        let mut unread = flight.as_slice();
        while !unread.is_empty() {
            to.read_tls(&mut unread).map_err(failed)?;
            to.process_new_packets()?;
        }
        ends.reverse();
    }
    Ok(())
}

/// Converts `host` to a TLS server name. Returns `None` if the key pair's certificate is not valid
/// for that name.
fn verified_host(pair: &KeyPair, host: &str) -> Option<ServerName<'static>> {
    let name = ServerName::try_from(host.trim_matches(['[', ']']).replace('*', "any")).ok()?;
    verify_server_name(&ParsedCertificate::try_from(&pair.chain()[0]).ok()?, &name)
        .ok()
        .map(|()| name)
}

pub(super) fn hosts_of(pair: &KeyPair) -> Vec<String> {
    pair.certificate().map(|own| own.hosts).unwrap_or_default()
}

/// Returns the first host in the key pair's certificate that passes a client's check of the host
/// name.
pub(super) fn first_host(pair: &KeyPair) -> Option<ServerName<'static>> {
    hosts_of(pair).iter().find_map(|host| verified_host(pair, host))
}

impl Findings {
    /// Checks a server's certificate. `hosts` are the names at which clients call the server.
    pub(super) fn for_server(
        pair: &KeyPair,
        authorities: &[CertificateDer<'_>],
        hosts: &[String],
    ) -> Self {
        let chain = pair.chain();
        let named = hosts_of(pair);
        let is_refused = |host: &&String| verified_host(pair, host).is_none();
        let mut mistakes = diagnosis::for_other_libraries(chain, authorities);
        mistakes.extend(hosts.iter().filter(is_refused).map(|host| {
            format!(
                "tls.crt is not valid for {host}, at which clients call this node: add that name, \
                 or correct the address"
            )
        }));
        if first_host(pair).is_none() {
            mistakes.push(
                "tls.crt has no usable DNS name or IP address among its alternative names, so \
                 clients refuse it"
                    .into(),
            );
        }
        let mut warnings = diagnosis::authority_warnings(authorities);
        warnings.extend(diagnosis::ed25519_warning(chain, authorities));
        warnings.extend(named.iter().filter(is_refused).map(|host| {
            format!(
                "tls.crt has {host:?} as a DNS name, which matches nothing: an IP address needs a \
                 name of the type IP"
            )
        }));
        Self { mistakes, warnings }
    }

    /// Checks the pair of an HTTPS port, whose clients bring their own CAs.
    ///
    /// # Errors
    /// No handshake can succeed.
    pub fn for_https(pair: &KeyPair) -> Result<Self, String> {
        let client = key_pair::client(Servers::Itself(pair.chain()[0].clone()), None);
        let server = pair.server(rustls::server::WebPkiClientVerifier::no_client_auth(), &[]);
        handshake(client, server, any_host())
            .map_err(|error| diagnosis::explain_own_certificate(&pair.chain()[0], &error))?;
        let mut findings = Self::for_server(pair, &[], &[]);
        findings.mistakes.extend(diagnosis::public_server_problems(pair.chain()));
        Ok(findings)
    }

    /// Checks a client's CAs, and its pair if it has one.
    ///
    /// # Errors
    /// The client could not connect to a node that trusts the same CAs.
    pub fn for_client(
        pair: Option<&KeyPair>,
        encoded: &[CertificateDer<'static>],
    ) -> Result<Self, String> {
        let authorities = Authorities::new(encoded)?;
        let warnings = diagnosis::authority_warnings(encoded);
        if let Some(pair) = pair {
            let client = key_pair::client(Servers::Itself(pair.chain()[0].clone()), Some(pair));
            let server =
                pair.server(Arc::new(Clients { authorities, need_certificate: true }), &[]);
            let explain = |error| {
                diagnosis::explain_refusal(&error, pair.chain(), encoded, &[Purpose::Client])
            };
            handshake(client, server, any_host()).map_err(explain)?;
        } else if warnings.len() == encoded.len() {
            return Err(warnings.join("; "));
        }
        Ok(Self { mistakes: Vec::new(), warnings })
    }

    #[must_use]
    pub fn map(self, describe: impl Fn(&str) -> String) -> Self {
        let all =
            |problems: Vec<String>| problems.iter().map(|problem| describe(problem)).collect();
        Self { mistakes: all(self.mistakes), warnings: all(self.warnings) }
    }

    pub fn add(&mut self, other: Self) {
        self.mistakes.extend(other.mistakes);
        self.warnings.extend(other.warnings);
    }
}
