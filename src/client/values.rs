//! Parsers of the arguments that the commands of several crates take: durations, names and hosts.

use std::time::Duration;

use stampede_domain::{Caller, Credential, Role};
use stampede_input as input;
use stampede_input::typed;

use crate::note;

/// Parses a duration. Warns if a number is read as a fraction, although its point may be a
/// thousands separator.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    let duration = typed::duration(text)?;
    if let Some((number, whole)) = typed::ambiguous_number(text) {
        note!("warning: {number} in {text} is read as a fraction; for thousands, write {whole}");
    }
    Ok(duration)
}

pub fn parse_name(text: &str) -> Result<String, String> {
    let name = input::unquote(text).to_ascii_lowercase();
    Caller::new(Role::Admin, &name, Credential::Certificate)
        .map(|_| name)
        .map_err(|limit| limit.to_string())
}

/// Accepts a DNS name, which may start with `*.`, or an IP address.
pub fn parse_host(text: &str) -> Result<String, String> {
    let host =
        input::unquote(text).trim_matches(['[', ']']).trim_end_matches('.').to_ascii_lowercase();
    match rustls::pki_types::ServerName::try_from(host.strip_prefix("*.").unwrap_or(&host)) {
        Ok(_) => Ok(host),
        Err(_) => Err("must be a DNS name or an IP address, without a scheme or a port".to_owned()),
    }
}
