//! Keys of the section `gateways` that belong together.

use std::path::Path;

use super::Gateways;

/// The settings for one gateway's API. Each pair holds a configuration key and its value.
#[derive(Debug, Clone, Copy)]
pub struct GatewayApi<'a> {
    pub url: (&'static str, &'a str),
    pub address: (&'static str, &'a str),
    pub ca_file: (&'static str, Option<&'a Path>),
    pub key_file: (&'static str, Option<&'a Path>),
    /// The gateway's own term for the secret in `key_file`, for use in messages.
    pub secret: &'static str,
}

impl GatewayApi<'_> {
    pub const fn is_set(&self) -> bool {
        !self.url.1.is_empty() || !self.address.1.is_empty()
    }
}

impl Gateways {
    pub fn midtrans_api(&self) -> GatewayApi<'_> {
        GatewayApi {
            url: ("gateways.midtrans_status_url", &self.midtrans_status_url),
            address: ("gateways.midtrans_status_address", &self.midtrans_status_address),
            ca_file: ("gateways.midtrans_ca_file", self.midtrans_ca_file.as_deref()),
            key_file: ("gateways.midtrans_keys_file", self.midtrans_keys_file.as_deref()),
            secret: "server key",
        }
    }

    pub fn xendit_api(&self) -> GatewayApi<'_> {
        GatewayApi {
            url: ("gateways.xendit_api_url", &self.xendit_api_url),
            address: ("gateways.xendit_api_address", &self.xendit_api_address),
            ca_file: ("gateways.xendit_ca_file", self.xendit_ca_file.as_deref()),
            key_file: ("gateways.xendit_api_key_file", self.xendit_api_key_file.as_deref()),
            secret: "API key",
        }
    }

    /// Whether the webhook port is opened.
    pub const fn has_webhooks(&self) -> bool {
        self.midtrans_keys_file.is_some()
            || self.midtrans_snap_key_file.is_some()
            || self.xendit_tokens_file.is_some()
    }
}
