//! Checks of the request fields that the peer port shares with the other ports.

use crate::errors::Failure;
use crate::limits;

/// # Errors
/// `INVALID_FIELD` if the length is not `N`.
pub fn fixed_bytes<const N: usize>(field: &'static str, bytes: &[u8]) -> Result<[u8; N], Failure> {
    bytes.try_into().map_err(|_| {
        Failure::invalid(field, format_args!("must have {N} bytes, has {}", bytes.len()))
    })
}

/// Checks a node's `host:port`. The host may be a name, which is resolved for each connection.
#[must_use]
pub fn is_host_port(address: &str) -> bool {
    let is_good = |(host, port): (&str, &str)| {
        !host.is_empty() && port.parse::<u16>().is_ok_and(|port| port != 0)
    };
    address.len() <= limits::ADDRESS_CHARS_MAX && address.rsplit_once(':').is_some_and(is_good)
}
