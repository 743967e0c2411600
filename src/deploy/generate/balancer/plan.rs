//! The keys of `balancer.toml`, and the checked values that the templates get.
//!
//! No template quotes a value, so every value is parsed here into a form that needs no quotes.

use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU16;
use std::path::Path;
use std::time::Duration;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use stampede_config::Config;
use stampede_consensus::limits::CALL_DEADLINE_MAX;
use stampede_gateways::limits::MIDTRANS_STATUS_TIMEOUT;
use stampede_input as input;
use stampede_net::balancer;
use stampede_net::limits::CONNECTION_CALLS_MAX;

use crate::generate::is_plain_path;
use crate::generate::machine::{at_port, parse_machine};
use crate::limits::{
    BALANCER_ATTEMPT_TIMEOUT_MIN, BALANCER_MACHINE_CHECK_DIVISOR, BALANCER_RESPONSE_MARGIN,
    BALANCER_UNACKNOWLEDGED_DIVISOR,
};

const SEALER_PORT: u16 = 7705;
/// The default client, webhook and admin ports.
const NODE_PORTS: [u16; 3] = [7700, 7702, 7703];
/// The places of nginx's stream module on Debian and Red Hat.
const STREAM_MODULES: [&str; 2] = [
    "/usr/lib/nginx/modules/ngx_stream_module.so",
    "/usr/lib64/nginx/modules/ngx_stream_module.so",
];

/// `cluster-config/balancer/balancer.toml` describes the keys.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Settings {
    servers: Servers,
    listen: Listen,
    process: Process,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Servers {
    nodes: Vec<Node>,
    sealers: Vec<String>,
    tls: Option<bool>,
    tls_name: Option<String>,
    webhook_tls: Option<bool>,
    webhook_tls_name: Option<String>,
    webhook_ca_file: Option<String>,
    midtrans_status_check: Option<bool>,
    attempt_timeout: Option<String>,
}

#[derive(Deserialize)]
#[serde(untagged, deny_unknown_fields)]
#[serde(expecting = "a node must be a host name, or a table with client, webhook and admin")]
enum Node {
    Host(String),
    Addresses { client: String, webhook: String, admin: String },
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Listen {
    public: Option<String>,
    gateway_sources: Vec<String>,
    verifications_per_second: Option<NonZeroU16>,
    portals: Option<String>,
    client: Option<String>,
    admin: Option<String>,
    status: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Process {
    tls_dir: Option<String>,
    foreground: bool,
    follow_dns: bool,
}

#[derive(Serialize)]
pub(super) struct Plan {
    /// The addresses of the nodes' three ports, each in the order of the nodes.
    pub(super) clients: Vec<String>,
    webhooks: Vec<String>,
    admins: Vec<String>,
    sealers: Vec<String>,
    /// `None` stands for plaintext.
    trust: Option<Trust>,
    webhook_trust: Option<Trust>,
    /// The webhook port has a certificate of its own, whose name the settings do not give.
    pub(super) lacks_webhook_name: bool,
    /// The settings do not name the admin port, which releases before 0.7.0 took as open.
    pub(super) omits_admin_port: bool,
    listen: Listeners,
    gateway_sources: Vec<String>,
    verifications_per_second: u16,
    tls_dir: String,
    foreground: bool,
    follow_dns: bool,
    /// For an nginx in the foreground, whose own prefix hides the modules of this machine.
    stream_module: Option<&'static str>,
    routes: Vec<String>,
    methods: Vec<&'static str>,
    /// The calls that one HTTP/2 connection may have in flight, as at a node.
    streams_max: u32,
    attempt_header: &'static str,
    attempt_ms: u128,
    /// The time without a response after which a node counts as failed.
    silence_ms: u128,
    midtrans_silence_ms: u128,
    /// The time for which a node's machine may leave data unacknowledged.
    unacknowledged_ms: u128,
    /// The interval and the timeout of the check that a node's machine accepts connections.
    machine_check_ms: u128,
}

/// The requirements on a server's certificate.
#[derive(Clone, Serialize)]
struct Trust {
    ca_file: String,
    name: String,
}

#[derive(Serialize)]
struct Listeners {
    public: SocketAddr,
    portals: SocketAddr,
    client: Option<SocketAddr>,
    admin: Option<SocketAddr>,
    status: SocketAddr,
}

pub(super) fn check_syntax(text: &str) -> Result<(), String> {
    input::toml_file::parse::<Settings>(text).map(drop)
}

impl Plan {
    /// `config` is the nodes' configuration, which provides the defaults.
    pub(super) fn new(text: &str, config: Option<&Config>) -> Result<Self, String> {
        let Settings { servers, listen, process } = input::toml_file::parse(text)?;
        let [clients, webhooks, admins] = servers.node_addresses(config)?;

        let tls_dir = process.tls_dir.as_deref().unwrap_or("/etc/stampede-balancer");
        let tls_dir = value("process.tls_dir", tls_dir, parse_path)?;
        let [trust, webhook_trust] = servers.trust(&tls_dir, config)?;
        let has_own_certificate = config.is_some_and(|config| config.gateways.tls_dir.is_some());

        let attempt = servers.attempt_timeout(config)?;
        let silence = attempt + BALANCER_RESPONSE_MARGIN;
        let mut midtrans_silence = silence;
        if servers.midtrans_status_check.unwrap_or(config.is_some_and(checks_midtrans_status)) {
            midtrans_silence += MIDTRANS_STATUS_TIMEOUT;
        }

        Ok(Self {
            clients,
            webhooks,
            admins,
            sealers: values("servers.sealers", &servers.sealers, parse_sealer)?,
            trust,
            webhook_trust,
            lacks_webhook_name: has_own_certificate && servers.webhook_tls_name.is_none(),
            omits_admin_port: listen.admin.is_none(),
            listen: listen.addresses()?,
            gateway_sources: values(
                "listen.gateway_sources",
                &listen.gateway_sources,
                parse_range,
            )?,
            verifications_per_second: listen.verifications_per_second.map_or(10, NonZeroU16::get),
            tls_dir,
            foreground: process.foreground,
            follow_dns: process.follow_dns,
            stream_module: STREAM_MODULES.into_iter().find(|file| Path::new(file).exists()),
            routes: balancer::short_routes(),
            methods: balancer::short_methods(),
            streams_max: CONNECTION_CALLS_MAX,
            attempt_header: balancer::ATTEMPT_TIMEOUT_HEADER,
            attempt_ms: attempt.as_millis(),
            silence_ms: silence.as_millis(),
            midtrans_silence_ms: midtrans_silence.as_millis(),
            unacknowledged_ms: (attempt / BALANCER_UNACKNOWLEDGED_DIVISOR).as_millis(),
            machine_check_ms: (attempt / BALANCER_MACHINE_CHECK_DIVISOR).as_millis(),
        })
    }
}

fn checks_midtrans_status(config: &Config) -> bool {
    let gateways = &config.gateways;
    !gateways.midtrans_status_url.is_empty() || !gateways.midtrans_status_address.is_empty()
}

impl Servers {
    /// Returns the addresses of the client ports, the webhook ports and the admin ports.
    fn node_addresses(&self, config: Option<&Config>) -> Result<[Vec<String>; 3], String> {
        const KEY: &str = "servers.nodes";
        if self.nodes.is_empty() {
            return Err(format!("{KEY} lists no node: name the nodes there, or in --hosts"));
        }
        let ports = config.map_or(NODE_PORTS, |Config { listen, .. }| {
            [listen.client.port(), listen.webhook.port(), listen.admin.port()]
        });

        let mut lists = [const { Vec::new() }; 3];
        for node in &self.nodes {
            let addresses = match node {
                Node::Host(host) => {
                    let host = value(KEY, host, parse_machine)?;
                    ports.map(|port| at_port(&host, port))
                }
                Node::Addresses { client, webhook, admin } => {
                    [client, webhook, admin].map(String::clone)
                }
            };
            for (list, address) in lists.iter_mut().zip(addresses) {
                list.push(value(KEY, &address, parse_address)?);
            }
        }
        Ok(lists)
    }

    /// Returns the requirements on the nodes and sealers, and those on the webhook port.
    fn trust(&self, tls_dir: &str, config: Option<&Config>) -> Result<[Option<Trust>; 2], String> {
        let name = self.tls_name.as_deref().unwrap_or("localhost");
        let name = value("servers.tls_name", name, parse_machine)?;
        let of_cluster = Trust { ca_file: format!("{tls_dir}/ca.crt"), name };

        let mut of_webhook = of_cluster.clone();
        if let Some(name) = &self.webhook_tls_name {
            of_webhook.name = value("servers.webhook_tls_name", name, parse_machine)?;
            "/etc/ssl/certs/ca-certificates.crt".clone_into(&mut of_webhook.ca_file);
        }
        if let Some(file) = &self.webhook_ca_file {
            of_webhook.ca_file = value("servers.webhook_ca_file", file, parse_path)?;
        }

        let has_tls = self.tls.unwrap_or(config.is_none_or(|it| it.security.tls_dir.is_some()));
        let has_certificate = has_tls || self.webhook_tls_name.is_some();
        let is_turned_off = config.is_some_and(|config| !config.gateways.tls);
        let has_webhook_tls = self.webhook_tls.unwrap_or(has_certificate && !is_turned_off);
        Ok([has_tls.then_some(of_cluster), has_webhook_tls.then_some(of_webhook)])
    }

    fn attempt_timeout(&self, config: Option<&Config>) -> Result<Duration, String> {
        let Some(text) = &self.attempt_timeout else {
            let election = config.map_or(Duration::ZERO, |config| config.raft.election_timeout_max);
            return Ok((2 * election).clamp(BALANCER_ATTEMPT_TIMEOUT_MIN, CALL_DEADLINE_MAX));
        };

        value("servers.attempt_timeout", text, |text| {
            let timeout = input::duration(text)?;
            if (BALANCER_ATTEMPT_TIMEOUT_MIN..=CALL_DEADLINE_MAX).contains(&timeout) {
                return Ok(timeout);
            }
            Err(format!("must be from {BALANCER_ATTEMPT_TIMEOUT_MIN:?} to {CALL_DEADLINE_MAX:?}"))
        })
    }
}

impl Listen {
    fn addresses(&self) -> Result<Listeners, String> {
        let mut taken: Vec<SocketAddr> = Vec::new();
        let mut address = |key: &str, text: &Option<String>, default: &str| {
            value(key, text.as_deref().unwrap_or(default), |text| {
                let malformed = |_| format!("must be an IP address and a port, such as {default}");
                let address: SocketAddr = text.parse().map_err(malformed)?;
                // HAProxy would accept this, and give each connection to either listener.
                if taken.contains(&address) {
                    return Err("another key under [listen] has the same address".to_owned());
                }
                taken.push(address);
                Ok(address)
            })
        };

        let public = address("listen.public", &self.public, "0.0.0.0:443")?;
        let portals = address("listen.portals", &self.portals, "0.0.0.0:8443")?;
        let status = address("listen.status", &self.status, "0.0.0.0:8404")?;

        let mut optional = |key: &str, text: &Option<String>, default: &str| match text.as_deref() {
            Some("") => Ok(None),
            _ => address(key, text, default).map(Some),
        };
        let client = optional("listen.client", &self.client, "0.0.0.0:7700")?;
        let admin = match &self.admin {
            Some(_) => optional("listen.admin", &self.admin, "0.0.0.0:7703")?,
            None => None,
        };
        Ok(Listeners { public, portals, client, admin, status })
    }
}

/// Parses the value of a key, and names both in an error.
fn value<T>(
    key: &str,
    text: &str,
    parse: impl FnOnce(&str) -> Result<T, String>,
) -> Result<T, String> {
    parse(input::trim(text)).map_err(|problem| format!("{key} has {text:?}: {problem}"))
}

fn values(
    key: &str,
    texts: &[String],
    parse: fn(&str) -> Result<String, String>,
) -> Result<Vec<String>, String> {
    texts.iter().map(|text| value(key, text, parse)).collect()
}

fn parse_address(text: &str) -> Result<String, String> {
    let parts = text.rsplit_once(':');
    let parts = parts.and_then(|(host, port)| parse_machine(host).ok().zip(port.parse().ok()));
    match parts {
        Some((host, port @ 1..)) => Ok(at_port(&host, port)),
        _ => Err("must have the form HOST:PORT, without a scheme".to_owned()),
    }
}

pub(super) fn parse_sealer(text: &str) -> Result<String, String> {
    match parse_machine(text) {
        Ok(host) => Ok(at_port(&host, SEALER_PORT)),
        Err(_) => parse_address(input::unquote(text)),
    }
}

fn parse_range(text: &str) -> Result<String, String> {
    let range = text.parse::<IpNet>().or_else(|_| text.parse::<IpAddr>().map(IpNet::from));
    let range = range.map_err(|_| "must be an IP address, or a range such as 192.0.2.0/24")?;
    Ok(range.trunc().to_string())
}

fn parse_path(text: &str) -> Result<String, String> {
    if text.starts_with('/') && is_plain_path(text) {
        return Ok(text.trim_end_matches('/').to_owned());
    }
    Err("must be an absolute path of letters, digits, dots, dashes and underscores".to_owned())
}
