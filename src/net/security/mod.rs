//! TLS, authentication and authorization. `docs/operate/security.md` has the threat model.
//!
//! A connection is trusted while its certificate chains to a current CA and has not expired
//! (`stream`). A call is allowed if its credentials name a role that the method's row lists
//! ([`Access`]). Within the method, the caller's [`Rights`] decide which orders it may see or
//! change.

mod accept;
mod access;
pub mod api_key;
mod certificate;
mod check;
mod denials;
mod diagnosis;
mod dial;
mod key_pair;
mod recorder;
mod revocable;
mod rights;
mod stream;
mod tls;
mod verifier;
mod without_ledger;

pub use accept::{Acceptor, Remote};
pub use access::{Access, Guarded, bearer_key};
pub use certificate::{Certificate, Holder, Identity};
pub use check::Findings;
pub use denials::{Denial, Denials, publish_denials};
pub use diagnosis::format_time;
pub use dial::{Connector, Dialer, HandshakeError, any_accepts_connections};
pub use key_pair::{KeyPair, order_chain, read_certificates};
pub use recorder::{Export, Recorder};
pub use rights::Rights;
pub use stream::Stream;
pub use tls::{
    HttpsCertificate, KEY_REFUSED, NodeCertificates, Port, Tls, TlsMode, Validity, install_provider,
};
pub use without_ledger::AccessWithoutLedger;
