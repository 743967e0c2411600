//! Commands for certificates, API keys and contexts.

pub(super) mod cert;
pub(super) mod context;
pub(super) mod key;

use stampede_domain::{Caller, Credential, Role};
use stampede_input as input;

fn parse_role(text: &str) -> Result<Role, String> {
    Role::named(&input::unquote(text).to_ascii_lowercase())
}

pub(super) fn parse_name(text: &str) -> Result<String, String> {
    let name = input::unquote(text).to_ascii_lowercase();
    Caller::new(Role::Admin, &name, Credential::Certificate)
        .map(|_| name)
        .map_err(|limit| limit.to_string())
}

/// Accepts a DNS name, which may start with `*.`, or an IP address.
pub(super) fn parse_host(text: &str) -> Result<String, String> {
    let host =
        input::unquote(text).trim_matches(['[', ']']).trim_end_matches('.').to_ascii_lowercase();
    match rustls::pki_types::ServerName::try_from(host.strip_prefix("*.").unwrap_or(&host)) {
        Ok(_) => Ok(host),
        Err(_) => Err("must be a DNS name or an IP address, without a scheme or a port".to_owned()),
    }
}
