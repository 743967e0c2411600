//! Generation of the nodes' configuration files and secrets.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use stampede_chaos_client::{GatewaySecrets, NodeAddress};
use stampede_chaos_network::Dialer;
use stampede_chaos_scenario::merge;
use toml::{Table, Value};

use super::ports::Ports;
use crate::limits;

/// Relative to the node's directory, or to its own disk.
pub(crate) const DATA_DIRECTORY: &str = "data";
/// The name of the backup target in its storage folder.
pub(crate) const TARGET: &str = "target";
/// The name of a survivor's data directory once it is moved aside.
pub(crate) const SURVIVOR: &str = "survivor";

#[derive(Debug, Clone, Copy)]
pub(crate) struct Member {
    pub(crate) id: u16,
    /// The address of the peer listener. All other listeners are on loopback.
    pub(crate) host: Ipv4Addr,
    pub(crate) ports: Ports,
}

impl Member {
    pub(crate) fn peer(&self) -> SocketAddr {
        (self.host, self.ports.peer).into()
    }

    pub(crate) fn metrics(&self) -> String {
        loopback(self.ports.metrics)
    }

    pub(crate) fn address(&self, dialer: Dialer) -> NodeAddress {
        let Ports { client, admin, webhook, .. } = self.ports;
        let client = loopback(client);
        let admin = loopback(admin);
        let webhook = loopback(webhook);
        NodeAddress { node: self.id, client, admin, webhook, door: dialer }
    }
}

pub(crate) fn loopback(port: u16) -> String {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port)).to_string()
}

/// Derives 64 hexadecimal digits from the seed. The key is not secret, because this cluster sells
/// nothing.
pub(crate) fn serial_key(seed: u64) -> String {
    blake3::hash(format!("stampede drill {seed}").as_bytes()).to_hex().to_string()
}

/// The secret files, which all nodes share.
#[derive(Debug, Clone)]
pub(crate) struct SecretFiles {
    serial_key: PathBuf,
    midtrans_keys: PathBuf,
    xendit_tokens: PathBuf,
}

impl SecretFiles {
    pub(crate) fn write(folder: &Path, serial_key: &str) -> anyhow::Result<Self> {
        let write = |name: &str, secret: &str| {
            let path = folder.join(name);
            std::fs::write(&path, format!("{secret}\n"))
                .with_context(|| format!("writing {}", path.display()))?;
            path.canonicalize().with_context(|| format!("resolving {}", path.display()))
        };
        let gateways = GatewaySecrets::default();
        Ok(Self {
            serial_key: write("serial.key", serial_key)?,
            midtrans_keys: write("midtrans.keys", &gateways.midtrans_server_key)?,
            xendit_tokens: write("xendit.tokens", &gateways.xendit_callback_token)?,
        })
    }
}

/// The settings with which the nodes call the provider at `address` in place of both gateways.
pub(crate) fn provider_settings(
    folder: &Path,
    address: SocketAddr,
    status_lag: Duration,
) -> anyhow::Result<Table> {
    let key_file = folder.join("xendit.key");
    std::fs::write(&key_file, "drill-api-key\n")
        .with_context(|| format!("writing {}", key_file.display()))?;
    let address = address.to_string();
    let key_file = key_file.display().to_string();
    let same_address = address.clone();
    let status_lag = format!("{}ms", status_lag.as_millis());
    Ok(toml::toml! {
        [gateways]
        midtrans_status_address = address
        // The checker expects each payment in the log to come from a call in the history.
        midtrans_polls_per_second = 0
        xendit_api_address = same_address
        xendit_api_key_file = key_file
        [refunds]
        status_lag = status_lag
    })
}

/// Renders a node's configuration. Each key in `overrides` replaces the generated key. `dial`
/// returns the address at which this node calls a peer, if the peer's own address is not to be
/// used. `data` is the data directory.
pub(crate) fn node_file(
    member: &Member,
    members: &[Member],
    dial: &dyn Fn(u16) -> Option<SocketAddr>,
    data: &Path,
    secrets: &SecretFiles,
    overrides: &Table,
) -> anyhow::Result<String> {
    let mut file = toml::toml! {
        [node]
        id = (i64::from(member.id))
        data_dir = (text(data)?)
        disk_floor = (limits::DISK_FLOOR)
        [cluster]
        name = "drill"
        [security]
        // A node listens beyond loopback only with `insecure`. The setting is safe here, because
        // such a node has its own network namespace, where only its peers can reach it.
        insecure = (!member.host.is_loopback())
        [backup]
        // A scenario decides on leases, because its checks and its disaster depend on them.
        serial_leases = false
        [serials]
        key_file = (text(&secrets.serial_key)?)
        public_url = (crate::sealers::PUBLIC_URL)
        [gateways]
        midtrans_keys_file = (text(&secrets.midtrans_keys)?)
        xendit_tokens_file = (text(&secrets.xendit_tokens)?)
    };
    merge(&mut file, &addresses(member, members, dial));
    merge(&mut file, overrides);
    toml::to_string_pretty(&file).context("writing a node's configuration")
}

/// The settings that say where a node listens, and where it finds its peers.
pub(crate) fn addresses(
    member: &Member,
    members: &[Member],
    dial: &dyn Fn(u16) -> Option<SocketAddr>,
) -> Table {
    let members: Vec<Value> =
        members.iter().map(|other| member_entry(other, dial(other.id))).collect();
    let [client, admin, webhook] =
        [member.ports.client, member.ports.admin, member.ports.webhook].map(loopback);
    let peer = member.peer().to_string();
    let metrics = member.metrics();
    toml::toml! {
        [cluster]
        members = members
        [listen]
        client = client
        peer = peer
        admin = admin
        metrics = metrics
        webhook = webhook
    }
}

/// Removes `node.id`. The id then comes from the data directory, or from the leader that admits the
/// node.
pub(crate) fn without_id(file: &str) -> anyhow::Result<String> {
    let mut file: Table = toml::from_str(file).context("reading a node's configuration")?;
    if let Some(node) = file.get_mut("node").and_then(Value::as_table_mut) {
        node.remove("id");
    }
    toml::to_string_pretty(&file).context("writing a node's configuration")
}

pub(crate) fn read(path: &Path) -> anyhow::Result<Table> {
    let file = stampede_chaos_util::text_file::read(path)?;
    toml::from_str(&file).with_context(|| format!("parsing {}", path.display()))
}

/// Returns the addresses of the listeners whose keys start with `prefix`, such as `listen.peer`.
pub(crate) fn listen_addresses(path: &Path, prefix: &str) -> anyhow::Result<Vec<SocketAddr>> {
    let file = read(path)?;
    let listeners = file.get("listen").and_then(Value::as_table).context("it has no [listen]")?;
    let chosen = listeners.iter().filter(|(name, _)| format!("listen.{name}").starts_with(prefix));
    Ok(chosen.filter_map(|(_, value)| value.as_str()?.parse().ok()).collect())
}

pub(crate) fn text(path: &Path) -> anyhow::Result<&str> {
    path.to_str().with_context(|| format!("{} is not valid UTF-8", path.display()))
}

fn member_entry(member: &Member, dial: Option<SocketAddr>) -> Value {
    let mut entry = toml::toml! {
        id = (i64::from(member.id))
        client = (loopback(member.ports.client))
        peer = (member.peer().to_string())
        admin = (loopback(member.ports.admin))
    };
    entry.extend(dial.map(|address| ("dial".to_owned(), address.to_string().into())));
    entry.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The configuration of the first of the nodes at these hosts.
    fn first_node_file(hosts: &[Ipv4Addr], overrides: &str) -> Table {
        let ports = Ports { client: 1, peer: 2, admin: 3, metrics: 4, webhook: 5 };
        let members: Vec<_> =
            hosts.iter().zip(1..).map(|(&host, id)| Member { id, host, ports }).collect();
        let folder = tempfile::tempdir().unwrap();
        let secrets = SecretFiles::write(folder.path(), "07").unwrap();
        let overrides = toml::from_str(overrides).unwrap();
        let file =
            node_file(&members[0], &members, &|_| None, Path::new("/d"), &secrets, &overrides);
        toml::from_str(&file.unwrap()).unwrap()
    }

    #[test]
    fn only_peer_listener_uses_namespace_address() {
        let file = first_node_file(&[1, 2].map(|id| Ipv4Addr::new(10, 77, 0, id)), "");
        assert_eq!(file["listen"]["peer"].as_str(), Some("10.77.0.1:2"));
        assert_eq!(file["listen"]["admin"].as_str(), Some("127.0.0.1:3"));
        assert_eq!(file["cluster"]["members"][1]["peer"].as_str(), Some("10.77.0.2:2"));
        assert_eq!(file["security"]["insecure"].as_bool(), Some(true), "needed beyond loopback");
    }

    #[test]
    fn scenario_overrides_single_keys() {
        let overrides = "raft.snapshot_after_entries = 500\nnode.worker_threads = 1";
        let file = first_node_file(&[Ipv4Addr::LOCALHOST], overrides);
        assert_eq!(file["node"]["id"].as_integer(), Some(1));
        assert_eq!(file["node"]["worker_threads"].as_integer(), Some(1));
        assert_eq!(file["raft"]["snapshot_after_entries"].as_integer(), Some(500));
        assert_eq!(file["cluster"]["members"][0]["peer"].as_str(), Some("127.0.0.1:2"));
        assert_eq!(file["security"]["insecure"].as_bool(), Some(false));
    }

    #[test]
    fn without_id_removes_only_node_id() {
        let file = "[node]\nid = 3\ndata_dir = \"/d\"\n\n[[cluster.members]]\nid = 3\n";
        let left: Table = toml::from_str(&without_id(file).unwrap()).unwrap();
        assert_eq!((left["node"].get("id"), left["node"]["data_dir"].as_str()), (None, Some("/d")));
        assert_eq!(left["cluster"]["members"][0]["id"].as_integer(), Some(3));
        assert_eq!(without_id(&without_id(file).unwrap()).unwrap(), without_id(file).unwrap());
    }
}
