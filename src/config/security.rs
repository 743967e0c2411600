//! Protection that follows from the keys of the `security` section.

use std::path::PathBuf;

use stampede_net::security::TlsMode;

use super::{Config, Security};
use crate::metrics_token::MetricsToken;

pub(super) const TLS_MODES: &[&str] = &["require", "prefer", "accept"];
pub(super) const ROLES: &[&str] = &["auto", "enforce", "open"];
const LOCAL_SOCKET: &str = "admin.sock";

/// The value of `security.roles`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Roles {
    Auto,
    Enforce,
    Open,
}

impl Security {
    #[must_use]
    pub fn requires_tls(&self) -> bool {
        self.tls_dir.is_some() && self.tls == TlsMode::Require
    }

    #[must_use]
    pub fn enforces_roles(&self) -> bool {
        self.roles == Roles::Enforce || self.roles == Roles::Auto && self.requires_tls()
    }
}

impl Config {
    #[must_use]
    pub fn local_socket(&self) -> Option<PathBuf> {
        let default =
            || self.security.enforces_roles().then(|| self.node.data_dir.join(LOCAL_SOCKET));
        self.listen.local_socket.clone().or_else(default)
    }

    /// Returns the token that a scrape needs, if any. A node that takes both its calls and its
    /// scrapes only from its own machine, as in a drill, needs none.
    #[must_use]
    pub fn metrics_token(&self) -> Option<MetricsToken> {
        let file = self.security.metrics_token_file.clone();
        let is_local =
            self.listen.client.ip().is_loopback() && self.listen.metrics.ip().is_loopback();
        let is_needed = file.is_some() || (self.security.enforces_roles() && !is_local);
        is_needed.then_some(MetricsToken { setting: "security.metrics_token_file", file })
    }

    /// Describes how the listener `name` is unprotected, or returns `None` if it is protected.
    pub(super) fn exposure_of(&self, name: &str) -> Option<&'static str> {
        let security = &self.security;
        if name == "webhook" && self.gateways.tls && self.gateways.tls_dir.is_some() {
            None
        } else if security.tls_dir.is_none() {
            Some("its traffic is neither encrypted nor authenticated")
        } else if !security.requires_tls() {
            Some("it accepts plaintext until security.tls is `require`")
        } else if ["client", "admin"].contains(&name) && !security.enforces_roles() {
            Some("it serves callers without credentials while security.roles is `open`")
        } else {
            None
        }
    }
}
