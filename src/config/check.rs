//! Cross-key validation: finds values that are valid alone but inconsistent together.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use stampede_consensus::limits::MEMBERS_MAX;
use stampede_input::endpoint;
use stampede_net::security::TlsMode;

use super::{Config, ConfigError, GatewayApi};

/// An election must not start because one heartbeat was late.
const HEARTBEATS_PER_ELECTION_MIN: u32 = 2;

/// Checks the configuration, and returns its warnings if it has no errors.
pub(super) fn check(config: &Config) -> Result<Vec<String>, ConfigError> {
    let mut problems = Vec::new();
    check_raft_times(config, &mut problems);
    check_members(config, &mut problems);
    check_gateways(config, &mut problems);
    check_tls(config, &mut problems);
    let warnings = check_listeners(config, &mut problems);
    if problems.is_empty() { Ok(warnings) } else { Err(ConfigError { problems }) }
}

fn check_raft_times(config: &Config, problems: &mut Vec<String>) {
    let raft = &config.raft;
    let shown = |duration| humantime::format_duration(duration).to_string();
    let least = raft.heartbeat * HEARTBEATS_PER_ELECTION_MIN;
    if raft.election_timeout_min < least {
        problems.push(format!(
            "raft.election_timeout_min must be at least {HEARTBEATS_PER_ELECTION_MIN} times \
             raft.heartbeat ({}), but is {}",
            shown(least),
            shown(raft.election_timeout_min)
        ));
    }
    // With equal bounds, all nodes would time out together and split every vote.
    if raft.election_timeout_max <= raft.election_timeout_min {
        problems.push(format!(
            "raft.election_timeout_max must be greater than raft.election_timeout_min ({}), but \
             is {}",
            shown(raft.election_timeout_min),
            shown(raft.election_timeout_max)
        ));
    }
}

fn check_members(config: &Config, problems: &mut Vec<String>) {
    let members = &config.cluster.members;
    // A node that joins with a token does not use this list.
    let joins = config.node.id == 0;
    if (members.is_empty() && !joins) || members.len() > MEMBERS_MAX {
        problems.push(format!(
            "cluster.members must list 1 to {MEMBERS_MAX} members, but lists {}",
            members.len()
        ));
    }
    if !joins && !members.iter().any(|member| member.id == config.node.id) {
        problems.push(format!(
            "cluster.members does not list this node: node.id is {}",
            config.node.id
        ));
    }
    let mut ids = BTreeSet::new();
    let mut addresses = BTreeSet::new();
    for member in members {
        if member.id == 0 {
            problems.push("cluster.members: an id must be 1 or higher, but is 0".to_owned());
        }
        if !ids.insert(member.id) {
            problems.push(format!("cluster.members lists id {} twice", member.id));
        }
        for address in
            [Some(&member.client), Some(&member.peer), member.admin.as_ref()].into_iter().flatten()
        {
            if !addresses.insert(address) {
                problems.push(format!("cluster.members lists address {address} twice"));
            }
        }
    }
}

fn check_gateways(config: &Config, problems: &mut Vec<String>) {
    let gateways = &config.gateways;
    let midtrans = gateways.midtrans_api();
    let xendit = gateways.xendit_api();
    check_api(config, &midtrans, problems);
    check_api(config, &xendit, problems);
    if !xendit.is_set() && gateways.xendit_api_key_file.is_some() {
        problems.push(
            "gateways.xendit_api_key_file requires gateways.xendit_api_url, which is not set"
                .to_owned(),
        );
    }
}

fn check_api(config: &Config, api: &GatewayApi<'_>, problems: &mut Vec<String>) {
    let GatewayApi {
        url: (url_key, url),
        address: (address_key, address),
        ca_file: (ca_file_key, ca_file),
        key_file: (key_file_key, key_file),
        secret,
    } = *api;
    for (key, _) in [api.address, api.url]
        .into_iter()
        .filter(|(_, value)| !value.is_empty() && key_file.is_none())
    {
        problems.push(format!("{key} requires {key_file_key}, which is not set"));
    }
    if !url.is_empty() && !address.is_empty() {
        problems.push(format!("{url_key} and {address_key} are both set: remove one"));
    }
    if url.is_empty() && ca_file.is_some() {
        problems.push(format!("{ca_file_key} requires {url_key}, which is not set"));
    }
    let host = address.rsplit_once(':').map_or("", |(host, _)| host.trim_matches(['[', ']']));
    let is_here = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
    if !address.is_empty() && !is_here && !config.security.insecure {
        problems.push(format!(
            "{address_key} is {address}, which is not a loopback address, so the {secret} would \
             be sent unencrypted: use {url_key} or a proxy on 127.0.0.1, or set security.insecure \
             = true and keep the network private"
        ));
    }
}

fn check_tls(config: &Config, problems: &mut Vec<String>) {
    if config.security.tls_dir.is_none() && config.security.tls != TlsMode::Require {
        problems.push("security.tls requires security.tls_dir, which is not set".to_owned());
    }
    if config.gateways.tls_dir.is_some() && !config.gateways.tls {
        problems.push("gateways.tls_dir is set, but gateways.tls is false: remove one".to_owned());
    }
}

fn check_listeners(config: &Config, problems: &mut Vec<String>) -> Vec<String> {
    let listen = &config.listen;
    let mut listeners = vec![
        ("client", listen.client),
        ("peer", listen.peer),
        ("admin", listen.admin),
        ("metrics", listen.metrics),
    ];
    if config.gateways.has_webhooks() {
        listeners.push(("webhook", listen.webhook));
    }
    let mut taken: Vec<(&str, SocketAddr)> = Vec::new();
    let mut warnings = Vec::new();
    for (name, address) in listeners {
        // Port 0 picks any free port, so it never conflicts.
        if let Some((other, _)) =
            taken.iter().find(|(_, other)| *other == address && address.port() != 0)
        {
            problems
                .push(format!("listen.{name} and listen.{other} are the same address, {address}"));
        }
        taken.push((name, address));
        // Clients and peers connect to the ports in `cluster.members`, so these two listeners
        // cannot use port 0, which picks any free port.
        if address.port() == 0 && ["client", "peer"].contains(&name) {
            problems.push(format!(
                "listen.{name} must use the port given in cluster.members, but uses port 0"
            ));
        }
        let Some(exposure) = config.exposure_of(name).filter(|_| !address.ip().is_loopback())
        else {
            continue;
        };
        let exposed = format!("listen.{name} is {address}, which is not a loopback address");
        if config.security.insecure {
            warnings.push(format!("{exposed}: {exposure} (security.insecure = true)"));
        } else {
            problems.push(format!(
                "{exposed}, and {exposure}: require TLS with security.tls_dir (see \
                 docs/operate/security.md), listen on 127.0.0.1, or set security.insecure = true \
                 and keep the network private"
            ));
        }
    }
    warnings
}

/// A listener whose port is not the one in this node's entry of `cluster.members`.
pub(super) struct PortMismatch {
    pub(super) message: String,
    /// Whether the ports differ although the IP address is the same, so that peers cannot connect.
    /// NAT or a container's port mapping cannot explain this, because both change the address too.
    pub(super) is_mistake: bool,
}

pub(super) fn port_mismatches(config: &Config) -> Vec<PortMismatch> {
    let members = &config.cluster.members;
    let Some(me) = members.iter().find(|member| member.id == config.node.id) else {
        return Vec::new();
    };
    let has_callers = members.len() > 1 && me.dial.is_none();
    let listeners = [
        ("peer", config.listen.peer, &me.peer, &config.advertise.peer, has_callers),
        ("client", config.listen.client, &me.client, &config.advertise.client, false),
    ];
    let mut mismatches = Vec::new();
    for (name, listens, listed, advertised, is_needed) in listeners {
        let Some((host, port)) = listed.rsplit_once(':') else { continue };
        if port.parse() == Ok(listens.port()) || endpoint::is_same(advertised, listed) {
            continue;
        }
        let is_same_host = host.trim_matches(['[', ']']).parse() == Ok(listens.ip())
            || host.eq_ignore_ascii_case("localhost") && listens.ip().is_loopback();
        let message = format!(
            "listen.{name} is {listens}, but cluster.members lists node {} at {listed}: use the \
             same port in both; if that port is forwarded to this one, confirm it with \
             advertise.{name} = \"{listed}\"",
            me.id
        );
        mismatches.push(PortMismatch { message, is_mistake: is_needed && is_same_host });
    }
    mismatches
}
