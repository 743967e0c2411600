//! The cluster file, which describes an external cluster: its addresses, the credentials, and the
//! commands that inject its faults. See `docs/drills/external-cluster.md`, and the examples in
//! `clusters/`.
//!
//! A command is a list of strings, run without a shell. `{id}` and the names of a node's
//! `variables` are placeholders. In a link's commands, `{from}` and `{to}` are the ids of the
//! sender and the receiver, and `{from.NAME}` and `{to.NAME}` their variables. `{{` and `}}` are
//! literal braces.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, bail, ensure};
use hyper::header::HeaderValue;
use hyper::http::uri::Authority;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use serde::{Deserialize, Serialize};
use stampede_chaos_client::{GatewaySecrets, NodeAddress};
use stampede_chaos_host::undo::{ConfirmedCommands, UndoCommand};
use stampede_chaos_model::serial_code::SerialCodes;
use stampede_chaos_network::{Dialer, External, Identity, client_config};
use stampede_chaos_scenario::{ActionKind, FaultKind, FaultTarget, Mechanism, Scenario, Share};
use stampede_chaos_util::text_file;

use super::balancer;
use super::links::LinkCommands;
use super::live::drain;

/// A command line, and the command that undoes it.
pub(crate) type UndoableCommand = (Vec<String>, UndoCommand);

/// The placeholders of the `impair` command. They are expanded only when a fault fires.
pub(crate) const NETEM: &str = "{netem}";
pub(crate) const SECONDS: &str = "{seconds}";

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
struct RawFile {
    /// The name that `Init` gives the cluster if it is not formed yet.
    #[serde(default = "default_name")]
    name: String,
    tls_dir: Option<PathBuf>,
    api_key_file: Option<PathBuf>,
    webhook_tls: Option<bool>,
    rest: Option<bool>,
    #[serde(default)]
    test_cluster: bool,
    serial_key_file: Option<PathBuf>,
    midtrans_keys_file: Option<PathBuf>,
    xendit_tokens_file: Option<PathBuf>,
    nodes: Vec<NodeEntry>,
    balancer: Option<BalancerEntry>,
    #[serde(default)]
    commands: Templates,
}

fn default_name() -> String {
    "drill".into()
}

#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NodeEntry {
    pub(crate) id: u16,
    pub(crate) client: String,
    pub(crate) admin: String,
    pub(crate) webhook: Option<String>,
    pub(crate) tls_name: Option<String>,
    #[serde(default)]
    pub(crate) variables: BTreeMap<String, String>,
}

/// The operator's load balancer. Its credentials default to those for the nodes.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
struct BalancerEntry {
    portals: String,
    public: String,
    tls_dir: Option<PathBuf>,
    tls_name: Option<String>,
    api_key_file: Option<PathBuf>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Templates {
    kill: Option<Template>,
    stop: Option<Template>,
    start: Option<Template>,
    pause: Option<Template>,
    resume: Option<Template>,
    cut: Option<Template>,
    heal: Option<Template>,
    impair: Option<Template>,
    restore: Option<Template>,
}

type Template = Vec<String>;

/// A parsed cluster file, with placeholders expanded and credentials read.
#[derive(Debug, Clone)]
pub struct ClusterFile {
    /// The text, with absolute paths to the credentials, so that a copy works in any folder.
    pub text: String,
    pub name: String,
    /// The operator says that the cluster has no customers, so most guards are lifted while its
    /// real ledger is empty.
    pub is_test_cluster: bool,
    /// The serial key and `gateways` are used only for a test cluster that is not formed yet.
    pub serial_key: Option<String>,
    pub gateways: Option<GatewaySecrets>,
    /// False if the client addresses pass only gRPC, as behind some proxies.
    pub(crate) has_rest: bool,
    pub nodes: Vec<ExternalNode>,
    /// The members that were taken out of `nodes`, because they were down before the run.
    pub(crate) absent: Vec<u16>,
    pub balancer: Option<NodeAddress>,
    pub cuts: LinkCommands,
    pub(crate) impairments: LinkCommands,
}

#[derive(Debug, Clone)]
pub struct ExternalNode {
    pub(crate) address: NodeAddress,
    pub(crate) kill: Option<UndoableCommand>,
    pub(crate) stop: Option<UndoableCommand>,
    pub(crate) pause: Option<UndoableCommand>,
}

impl ClusterFile {
    /// # Errors
    /// The file cannot be read, or as [`Self::parse`].
    pub fn load(path: &Path) -> anyhow::Result<Self> {
        Self::load_with(path, Self::parse)
    }

    fn load_with(
        path: &Path,
        parse: fn(String, &Path) -> anyhow::Result<Self>,
    ) -> anyhow::Result<Self> {
        let text = text_file::read(path)?;
        let parsed = || parse(text, path.canonicalize()?.parent().unwrap_or(Path::new(".")));
        parsed().with_context(|| format!("cluster file {}", path.display()))
    }

    /// Reads the text of a cluster file. Its relative paths start at `folder`.
    ///
    /// # Errors
    /// It has an unknown key, an unknown variable or an invalid address, or a file that it names
    /// cannot be read.
    pub fn parse(text: String, folder: &Path) -> anyhow::Result<Self> {
        if let Some(cause) = stampede_chaos_scenario::invisible_cause(&text) {
            anyhow::bail!(cause);
        }
        let file: RawFile = toml::from_str(&text)?;
        let secret =
            |key: &str, file: &Path| first_line(&folder.join(file)).with_context(|| key.to_owned());
        let gateways = match (&file.midtrans_keys_file, &file.xendit_tokens_file) {
            (Some(keys), Some(tokens)) => Some(GatewaySecrets {
                midtrans_server_key: secret("midtrans_keys_file", keys)?,
                xendit_callback_token: secret("xendit_tokens_file", tokens)?,
            }),
            (None, None) => None,
            _ => bail!("midtrans_keys_file and xendit_tokens_file: give both or neither"),
        };
        let serial_key = file
            .serial_key_file
            .as_ref()
            .map(|name| secret("serial_key_file", name))
            .transpose()?;
        ensure!(
            serial_key.as_deref().is_none_or(|key| SerialCodes::from_hex(key).is_some()),
            "serial_key_file must hold 64 hexadecimal digits"
        );
        ensure!(
            !file.test_cluster || serial_key.is_some(),
            "test_cluster needs serial_key_file: add it, or remove test_cluster for a live drill"
        );
        let credentials = Credentials::read(&file, folder)?;
        let balancer = file.balancer.as_ref().map(|entry| entry.address(&credentials, folder));
        let balancer = balancer.transpose()?;
        let text = with_absolute_credentials(text, folder)?;
        Ok(Self {
            serial_key,
            gateways,
            balancer,
            ..Self::without_secrets(text, file, &credentials)?
        })
    }

    fn without_secrets(
        text: String,
        file: RawFile,
        credentials: &Credentials,
    ) -> anyhow::Result<Self> {
        let ids: BTreeSet<u16> = file.nodes.iter().map(|node| node.id).collect();
        ensure!(ids.len() == file.nodes.len(), "nodes.id: two nodes have the same id");
        ensure!(!ids.contains(&0), "nodes.id must be 1 to {}", u16::MAX);
        let nodes = file.nodes.iter().map(|node| external_node(node, &file.commands, credentials));
        let nodes = nodes.collect::<anyhow::Result<_>>()?;
        let commands = &file.commands;
        let cuts =
            link_commands(&file.nodes, ["cut", "heal"], [&commands.cut, &commands.heal], "cut")?;
        let impairments = link_commands(
            &file.nodes,
            ["impair", "restore"],
            [&commands.impair, &commands.restore],
            "impairment",
        )?;
        let has_rest = file.rest != Some(false);
        Ok(Self {
            text,
            name: file.name,
            is_test_cluster: file.test_cluster,
            serial_key: None,
            gateways: None,
            has_rest,
            nodes,
            absent: Vec::new(),
            balancer: None,
            cuts,
            impairments,
        })
    }

    /// As [`Self::load`], but does not read the serial key or the gateways' secrets. Unreadable
    /// credentials are no error, because most of a clean-up works without them.
    pub fn load_for_clean_up(path: &Path) -> anyhow::Result<Self> {
        Self::load_with(path, Self::parse_for_clean_up)
    }

    pub fn parse_for_clean_up(text: String, folder: &Path) -> anyhow::Result<Self> {
        let file = toml::from_str(&text)?;
        let credentials = Credentials::read(&file, folder).unwrap_or_default();
        Self::without_secrets(text, file, &credentials)
    }

    /// The undo commands that the file at `path` authorises.
    ///
    /// # Errors
    /// The file cannot be read, or is invalid.
    pub fn load_confirmed(path: &Path) -> anyhow::Result<ConfirmedCommands> {
        Ok(Self::load_for_clean_up(path)?.confirmed())
    }

    /// The undo commands that this file authorises.
    #[must_use]
    pub fn confirmed(&self) -> ConfirmedCommands {
        let node_commands = self.nodes.iter().flat_map(|node| node.kill.iter().chain(&node.pause));
        let all = node_commands.chain(self.cuts.values()).chain(self.impairments.values());
        let mut confirmed = all.map(|(_, undo)| undo.command.clone()).collect();
        self.nodes.iter().for_each(|node| drain::confirm_undo(&node.address, &mut confirmed));
        confirmed
    }

    /// Resizes a three-node scenario to fit a larger cluster, provided that each of its faults hits
    /// either one node or all nodes. Any other scenario is returned unchanged.
    #[must_use]
    pub fn resized(&self, mut scenario: Scenario) -> Scenario {
        let suits_any_size = |kind: FaultKind| {
            !kind.role().is_empty()
                || kind.target == FaultTarget::All
                || kind.action == ActionKind::LosePackets
                || kind.action.mechanism() == Mechanism::Provider
        };
        if scenario.cluster.nodes == 3 && scenario.faults.kinds().all(suits_any_size) {
            scenario.cluster.nodes =
                u16::try_from(self.nodes.len() + self.absent.len()).unwrap_or(u16::MAX).max(3);
        }
        scenario
    }

    /// Checks that `scenario` can run against this cluster.
    ///
    /// # Errors
    /// The number of nodes differs, or the scenario needs an address, secret or fault that the file
    /// does not provide.
    pub fn serves(&self, scenario: &Scenario) -> anyhow::Result<()> {
        ensure!(
            !scenario.cluster.tls || self.nodes.iter().all(|node| node.address.door.has_tls()),
            "cluster.tls is supported only on nodes that the tool starts itself, or with tls_dir \
             in the cluster file"
        );
        reject_local_feature("traffic.bulk", scenario.traffic.bulk.is_some())?;
        reject_local_feature("traffic.reconcile", scenario.traffic.reconcile)?;
        let nodes = self.nodes.len() + self.absent.len();
        let wanted = scenario.cluster.nodes;
        ensure!(
            nodes == usize::from(wanted),
            "the scenario is for {wanted} nodes, but this cluster file has {nodes}"
        );
        let share = scenario.traffic.shares.through_webhook;
        // A live drill skips webhooks if it cannot send them.
        if share > Share::default() && self.is_test_cluster {
            ensure!(
                self.gateways.is_some(),
                "traffic.shares.through_webhook is {share}, but this file lacks \
                 midtrans_keys_file and xendit_tokens_file: add them, or remove test_cluster \
                 for a live drill"
            );
            if let Some(node) = self.nodes.iter().find(|node| node.address.webhook.is_empty()) {
                bail!(
                    "traffic.shares.through_webhook is {share}, but node {} has no webhook address \
                     in this cluster file",
                    node.address.node
                );
            }
        }
        reject_local_feature("[refunds]", scenario.refunds.is_some())?;
        reject_local_feature("[documents]", scenario.documents.is_some())?;
        reject_local_feature("[portals]", scenario.portals.is_some())?;
        ensure!(
            self.is_test_cluster
                || scenario.surge.is_none_or(|it| it.times_capacity.get().is_none()),
            "surge.times_capacity would overload a cluster with customers: set it to false, and \
             give the peak in surge.orders"
        );
        reject_local_feature("a disaster", scenario.disaster.is_some())?;
        ensure!(
            scenario.purchases().is_none() || scenario.balancer_program().is_some(),
            "balancer.purchases is supported only on nodes that the tool starts itself, or \
             with balancer.program"
        );
        if scenario.balancer_program().is_some() {
            ensure!(
                self.balancer.is_some(),
                "balancer.program needs your load balancer's addresses: add [balancer] with \
                 portals and public to this cluster file"
            );
            ensure!(
                !self.is_test_cluster || self.gateways.is_some(),
                "balancer.program sends notifications: add midtrans_keys_file and \
                 xendit_tokens_file, or remove test_cluster for a live drill"
            );
        }
        scenario.faults.kinds().try_for_each(|kind| self.check_supported(kind))
    }

    fn check_supported(&self, kind: FaultKind) -> anyhow::Result<()> {
        use ActionKind::*;

        let has = |command: fn(&ExternalNode) -> &Option<UndoableCommand>| {
            self.nodes.iter().all(|node| command(node).is_some())
        };
        let (has_commands, commands) = match kind.action {
            Stop => (has(|node| &node.stop), "stop"),
            Kill => (has(|node| &node.kill), "kill and start"),
            Pause => (has(|node| &node.pause), "pause and resume"),
            Isolate | Mute | Deafen | MuteToOne | Bridge | MajoritiesRing | Flap => {
                (!self.cuts.is_empty(), "cut and heal")
            }
            Slow | LosePackets => (!self.impairments.is_empty(), "impair and restore"),
            Drain | ProviderDown | ProviderSlow => return Ok(()),
            _ => bail!("{} is supported only on nodes that the tool starts itself", kind.name()),
        };
        ensure!(
            has_commands,
            "this cluster file has no command for {commands}, which {} needs",
            kind.name()
        );
        Ok(())
    }
}

fn reject_local_feature(feature: &str, is_used: bool) -> anyhow::Result<()> {
    ensure!(!is_used, "{feature} is supported only on nodes that the tool starts itself");
    Ok(())
}

/// The credentials that the tool presents to the nodes.
#[derive(Default)]
struct Credentials {
    tls: Option<Arc<ClientConfig>>,
    calls: External,
}

impl Credentials {
    fn read(file: &RawFile, folder: &Path) -> anyhow::Result<Self> {
        let tls = file
            .tls_dir
            .as_ref()
            .map(|name| read_tls(&folder.join(name)).context("tls_dir"))
            .transpose()?;
        let key = file
            .api_key_file
            .as_ref()
            .map(|name| read_api_key(&folder.join(name)).context("api_key_file"));
        let calls = External {
            drill_id: None,
            authorization: key.transpose()?,
            has_plain_webhook: file.webhook_tls == Some(false),
            is_balancer: false,
        };
        if tls.is_none() {
            ensure!(file.webhook_tls != Some(true), "webhook_tls needs tls_dir");
            ensure!(
                file.nodes.iter().all(|node| node.tls_name.is_none()),
                "nodes.tls_name needs tls_dir"
            );
            let mut addresses = file.nodes.iter().flat_map(|node| [&node.client, &node.admin]);
            if let Some(remote) =
                addresses.find(|address| calls.authorization.is_some() && !is_loopback(address))
            {
                bail!(
                    "api_key_file: the key would travel to {remote} in plaintext; set tls_dir to \
                     a folder with the cluster's ca.crt"
                );
            }
        }
        Ok(Self { tls, calls })
    }

    fn dialer(&self, node: &NodeEntry) -> anyhow::Result<Dialer> {
        let name = node.tls_name.clone().map(ServerName::try_from).transpose();
        let name = name.with_context(|| {
            format!("nodes.tls_name of node {} must be a DNS name or an IP address", node.id)
        })?;
        Ok(Dialer::external(self.calls.clone())
            .with_identity(self.tls.as_ref().map(|tls| Identity::fixed(tls, name))))
    }
}

impl BalancerEntry {
    fn address(&self, defaults: &Credentials, folder: &Path) -> anyhow::Result<NodeAddress> {
        let portals = checked_address(&self.portals).context("balancer.portals")?;
        let public = checked_address(&self.public).context("balancer.public")?;

        let tls = match &self.tls_dir {
            Some(name) => Some(read_tls(&folder.join(name)).context("balancer.tls_dir")?),
            None => defaults.tls.clone(),
        };
        let authorization = match &self.api_key_file {
            Some(name) => Some(read_api_key(&folder.join(name)).context("balancer.api_key_file")?),
            None => defaults.calls.authorization.clone(),
        };
        let name = self.tls_name.clone().map(ServerName::try_from).transpose();
        let name = name.context("balancer.tls_name must be a DNS name or an IP address")?;

        ensure!(tls.is_some() || name.is_none(), "balancer.tls_name needs tls_dir");
        ensure!(
            tls.is_some() || authorization.is_none() || is_loopback(&portals),
            "the API key would travel to {portals} in plaintext; set balancer.tls_dir to a folder \
             with the load balancer's ca.crt"
        );

        let calls = External { authorization, is_balancer: true, ..External::default() };
        let dialer =
            Dialer::external(calls).with_identity(tls.map(|tls| Identity::fixed(&tls, name)));
        Ok(balancer::address(portals, public, dialer))
    }
}

fn with_absolute_credentials(text: String, folder: &Path) -> anyhow::Result<String> {
    let original: toml::Table = text.parse()?;
    let mut file = original.clone();

    make_credentials_absolute(&mut file, folder)?;
    if let Some(toml::Value::Table(balancer)) = file.get_mut("balancer") {
        make_credentials_absolute(balancer, folder)?;
    }
    Ok(if file == original { text } else { file.to_string() })
}

fn make_credentials_absolute(table: &mut toml::Table, folder: &Path) -> anyhow::Result<()> {
    for key in ["tls_dir", "api_key_file"] {
        if let Some(toml::Value::String(path)) = table.get_mut(key) {
            *path = std::path::absolute(folder.join(&*path))?.display().to_string();
        }
    }
    Ok(())
}

/// Reads the TLS files in `folder`. Only `ca.crt` is required, because a caller with an API key
/// needs no client certificate.
fn read_tls(folder: &Path) -> anyhow::Result<Arc<ClientConfig>> {
    let authorities = text_file::read(&folder.join("ca.crt"))?;
    let has_client_certificate =
        ["tls.crt", "tls.key"].iter().any(|name| folder.join(name).exists());
    client_config(&authorities, has_client_certificate.then_some(folder))
        .with_context(|| folder.display().to_string())
}

fn read_api_key(file: &Path) -> anyhow::Result<HeaderValue> {
    let header = HeaderValue::try_from(format!("Bearer {}", first_line(file)?));
    let mut header = header.with_context(|| format!("{} holds no API key", file.display()))?;
    header.set_sensitive(true);
    Ok(header)
}

pub(crate) fn is_loopback(address: &str) -> bool {
    address.starts_with("localhost:")
        || address.parse::<std::net::SocketAddr>().is_ok_and(|address| address.ip().is_loopback())
}

fn external_node(
    node: &NodeEntry,
    commands: &Templates,
    credentials: &Credentials,
) -> anyhow::Result<ExternalNode> {
    let id = node.id;
    let values = placeholders("", node);
    let command_pair =
        |names: [&str; 2], does: &Option<Template>, undoes: &Option<Template>, what: &str| {
            undoable_command(names, [does, undoes], &values, format!("{what} of node {id}"))
        };
    let address = |name: &str, address: &str| {
        checked_address(address).with_context(|| format!("nodes.{name} of node {id}"))
    };
    // A stop is undone by the same `start` command as a kill, so both write the same step to the
    // undo journal.
    let start = commands.stop.as_ref().and(commands.start.clone());
    Ok(ExternalNode {
        address: NodeAddress {
            node: id,
            client: address("client", &node.client)?,
            admin: address("admin", &node.admin)?,
            webhook: node
                .webhook
                .as_deref()
                .map(|webhook| address("webhook", webhook))
                .transpose()?
                .unwrap_or_default(),
            door: credentials.dialer(node)?,
        },
        kill: command_pair(["kill", "start"], &commands.kill, &commands.start, "the kill")?,
        stop: command_pair(["stop", "start"], &commands.stop, &start, "the kill")?,
        pause: command_pair(["pause", "resume"], &commands.pause, &commands.resume, "the pause")?,
    })
}

fn link_commands(
    nodes: &[NodeEntry],
    names: [&str; 2],
    pair: [&Option<Template>; 2],
    noun: &str,
) -> anyhow::Result<LinkCommands> {
    let mut links = BTreeMap::new();
    for (from, to) in nodes.iter().flat_map(|from| nodes.iter().map(move |to| (from, to))) {
        if from.id == to.id {
            continue;
        }
        let values =
            [placeholders("from", from), placeholders("to", to)].into_iter().flatten().collect();
        let command_pair = undoable_command(
            names,
            pair,
            &values,
            format!("the {noun} from node {} to node {}", from.id, to.id),
        )?;
        links.extend(command_pair.map(|command_pair| ((from.id, to.id), command_pair)));
    }
    Ok(links)
}

/// The values of a node's placeholders. `side` is `from` or `to` in a link command, and empty
/// otherwise.
fn placeholders(side: &str, node: &NodeEntry) -> BTreeMap<String, String> {
    let name =
        |name: &str| if side.is_empty() { name.to_owned() } else { format!("{side}.{name}") };
    let id = if side.is_empty() { "id".to_owned() } else { side.to_owned() };
    let variables = node.variables.iter().map(|(key, value)| (name(key), value.clone()));
    variables.chain([(id, node.id.to_string())]).collect()
}

/// Expands a command and its undo command.
fn undoable_command(
    names: [&str; 2],
    [inject, undo]: [&Option<Template>; 2],
    values: &BTreeMap<String, String>,
    what: String,
) -> anyhow::Result<Option<UndoableCommand>> {
    let [does, undoes] = names;
    ensure!(
        inject.is_some() == undo.is_some(),
        "commands.{does} and commands.{undoes}: give both or neither, because one undoes the other"
    );
    let (Some(inject), Some(undo)) = (inject, undo) else { return Ok(None) };
    let line = |name: &str, template: &Template| {
        ensure!(!template.is_empty(), "commands.{name} is empty");
        let kept = [NETEM, SECONDS].into_iter().filter(|_| name == "impair");
        let values = kept
            .map(|it| (it.trim_matches(['{', '}']).to_owned(), it.to_owned()))
            .chain(values.clone())
            .collect();
        let words =
            template.iter().map(|word| expand(word, &values)).collect::<anyhow::Result<Vec<_>>>();
        words.with_context(|| format!("commands.{name}, for {what}"))
    };
    let inject = line(does, inject)?;
    let command = line(undoes, undo)?;
    Ok(Some((inject, UndoCommand { what, command })))
}

fn expand(word: &str, values: &BTreeMap<String, String>) -> anyhow::Result<String> {
    let mut whole = String::new();
    let mut rest = word;
    while let Some(at) = rest.find(['{', '}']) {
        let (before, from) = rest.split_at(at);
        whole.push_str(before);
        if let Some(brace) = ["{{", "}}"].into_iter().find(|brace| from.starts_with(brace)) {
            whole.push_str(&brace[..1]);
            rest = &from[2..];
            continue;
        }
        let name = from.strip_prefix('{').and_then(|inner| inner.split_once('}'));
        let (name, behind) = name.with_context(|| {
            format!("{word:?}: unmatched brace (write {{{{ or }}}} for a brace)")
        })?;
        let known = || values.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
        whole.push_str(
            values
                .get(name)
                .with_context(|| format!("{{{name}}} is unknown; expected one of {}", known()))?,
        );
        rest = behind;
    }
    Ok(whole + rest)
}

/// Checks only that the address has the form `host:port`. The host is resolved for each new
/// connection.
fn checked_address(address: &str) -> anyhow::Result<String> {
    let is_valid = |parsed: Authority| {
        parsed.port_u16().is_some() && !parsed.host().is_empty() && !address.contains('@')
    };
    ensure!(address.parse().is_ok_and(is_valid), "{address:?} is not of the form host:port");
    Ok(address.to_owned())
}

fn first_line(file: &Path) -> anyhow::Result<String> {
    let text = text_file::read(file)?;
    let line = text.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with('#'));
    Ok(line.with_context(|| format!("{} is empty", file.display()))?.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXAMPLES: [(&str, &str); 3] = [
        ("ssh", include_str!("../../clusters/ssh.toml")),
        ("docker", include_str!("../../clusters/docker.toml")),
        ("kubectl", include_str!("../../clusters/kubectl.toml")),
    ];

    /// The keys of a test cluster.
    const SECRETS: &str = "test_cluster = true\nserial_key_file = 'serial.key'\n\
                           midtrans_keys_file = 'midtrans.keys'\n\
                           xendit_tokens_file = 'xendit.tokens'\n";

    /// Loads `text` from a folder that has the files of [`SECRETS`]. The examples' certificates are
    /// left out, because only the `stampede` program can create them.
    fn read(text: &str) -> anyhow::Result<ClusterFile> {
        let text = text.replace("tls_dir = \"certs/drill-weekly\"", "");
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(
            folder.path().join("serial.key"),
            format!("# of a test cluster\n{}\n", "07".repeat(32)),
        )
        .unwrap();
        for name in ["midtrans.keys", "xendit.tokens"] {
            std::fs::write(folder.path().join(name), format!("{name}\n")).unwrap();
        }
        let path = folder.path().join("cluster.toml");
        std::fs::write(&path, text).unwrap();
        ClusterFile::load(&path)
    }

    fn with(from: &str, to: &str) -> String {
        let text = format!("{SECRETS}{}", EXAMPLES[0].1);
        assert!(text.contains(from), "the example has no {from}");
        text.replacen(from, to, 1)
    }

    #[track_caller]
    fn assert_fails_with<T: std::fmt::Debug>(result: anyhow::Result<T>, expected: &str) {
        let error = format!("{:#}", result.expect_err(expected));
        assert!(error.contains(expected), "{error}");
    }

    fn words(line: &[String]) -> String {
        line.join(" ")
    }

    #[test]
    fn endless_file_is_refused() {
        let error = first_line(Path::new("/dev/zero")).unwrap_err().to_string();
        assert!(error.contains("/dev/zero: it has more than 8388608 bytes"), "{error}");
    }

    #[test]
    fn every_example_supports_kills_pauses_and_partitions() {
        for (name, text) in EXAMPLES {
            let file = read(text).unwrap_or_else(|error| panic!("{name}: {error:#}"));
            for scenario in ["leader-kill", "pause-leader", "isolate-leader", "paid-and-paused"] {
                let (scenario, _) = Scenario::load(scenario).unwrap();
                file.serves(&scenario).unwrap_or_else(|error| panic!("{name}: {error:#}"));
            }
        }
    }

    #[test]
    fn placeholders_expand_to_node_values() {
        let file = read(EXAMPLES[0].1).unwrap();
        let (kill, start) = file.nodes[1].kill.clone().unwrap();
        assert!(
            words(&kill).contains("drill@10.0.0.12")
                && words(&start.command).contains("drill@10.0.0.12"),
            "{kill:?}"
        );
        assert_eq!(start.what, "the kill of node 2");
        let (cut, heal) = &file.cuts[&(1, 3)];
        assert!(
            words(cut).contains("drill@10.0.0.13") && words(cut).contains("-s 10.0.0.11"),
            "at the receiver: {cut:?}"
        );
        assert_eq!(heal.what, "the cut from node 1 to node 3");
        assert_eq!(
            (file.cuts.len(), expand("{{.State}}", &BTreeMap::new()).unwrap()),
            (6, "{.State}".to_owned())
        );
        for (word, expected) in [
            ("{hots}", "is unknown; expected one of"),
            ("{id", "unmatched brace"),
            ("}", "unmatched brace"),
        ] {
            let values = [("host".to_owned(), String::new())].into();
            assert_fails_with(expand(word, &values), expected);
        }
    }

    #[test]
    fn only_impair_has_the_placeholders_of_a_fault() {
        let with_restore = |word| {
            read(&format!(
                "{}impair = ['{{to}}: {{netem}}', '{{seconds}}']\nrestore = ['{word}']",
                EXAMPLES[0].1
            ))
        };
        assert_eq!(
            with_restore("{to}").unwrap().impairments[&(1, 3)].0,
            ["3: {netem}", "{seconds}"]
        );
        assert_fails_with(with_restore("{netem}"), "{netem} is unknown");
    }

    #[test]
    fn live_drill_needs_no_webhook_address() {
        let file = read(&EXAMPLES[0].1.replace("webhook = ", "# webhook = ")).unwrap();
        file.serves(&Scenario::load("weekly").unwrap().0).unwrap();
    }

    #[test]
    fn errors_name_missing_or_unknown_key() {
        let of_cut = "{from.host}";
        for (text, expected) in [
            (with("[commands]", "[commands]\nreboot = [\"true\"]"), "unknown field `reboot`"),
            (with("id = 2", "id = 1"), "nodes.id: two nodes have the same id"),
            (with("id = 2", "id = 2\nhost = \"b\""), "unknown field `host`"),
            (with("10.0.0.12:7703", "10.0.0.12"), "nodes.admin of node 2"),
            (with("start = ", "resume = "), "duplicate key"),
            (with("start = ", "# start = "), "commands.kill and commands.start"),
            (
                with(of_cut, "{host}"),
                "commands.cut, for the cut from node 1 to node 2: {host} is unknown",
            ),
            (
                with("midtrans_keys_file", "# midtrans_keys_file"),
                "midtrans_keys_file and xendit_tokens_file",
            ),
            (with("serial_key_file", "# serial_key_file"), "test_cluster needs serial_key_file"),
            (with("serial.key", "no.key"), "serial_key_file: reading"),
            (with("serial.key", "xendit.tokens"), "serial_key_file must hold 64"),
            (with("10.0.0.12:7703", "http://b:7703"), "is not of the form host:port"),
            (with("\"certs/drill-weekly\"", "'.'"), "tls_dir: reading"),
            (with("id = 2", "id = 2\ntls_name = 'b'"), "nodes.tls_name needs tls_dir"),
            (
                with("serial_key_file", "webhook_tls = true\nserial_key_file"),
                "webhook_tls needs tls_dir",
            ),
            (
                with("test_cluster = true\nserial_key_file", "api_key_file"),
                "the key would travel to 10.0.0.11:7700 in plaintext",
            ),
        ] {
            assert_fails_with(read(&text), expected);
        }
    }

    #[test]
    fn scenario_grows_to_five_nodes_only_if_its_faults_suit_any_size() {
        let more = |id| {
            format!(
                "[[nodes]]\nid = {id}\nclient = 'a:1'\nadmin = 'a:2'\nwebhook = \
                 'a:3'\nvariables = {{ host = 'a', peer_port = '4' }}\n"
            )
        };
        let file = read(&format!("{}{}{}", EXAMPLES[0].1, more(4), more(5))).unwrap();
        let resized = |name| file.resized(Scenario::load(name).unwrap().0);
        for name in ["leader-kill", "isolate-leader", "restart-all"] {
            file.serves(&resized(name)).unwrap();
        }
        let (mut of_majority, _) = Scenario::load("leader-kill").unwrap();
        of_majority.faults.random[0].kind = ActionKind::Kill.on(FaultTarget::Majority);
        assert_eq!(file.resized(of_majority).cluster.nodes, 3);
    }

    #[test]
    fn balancer_drill_runs_without_its_dead_machine_and_keeps_the_key_secret() {
        let text = format!("{}[balancer]\nportals = 'a:1'\npublic = 'a:2'\n", EXAMPLES[0].1);
        let file = read(&text).unwrap();
        let (mut scenario, _) = Scenario::load("front-door").unwrap();
        scenario.cluster.tls = false;

        assert!(file.serves(&scenario).unwrap_err().to_string().contains("dead-machine"));
        assert_eq!(scenario.skip_unsupported(|part| file.serves(part).is_ok()), ["dead-machine"]);
        file.serves(&scenario).unwrap();
        assert!(!scenario.requires(ActionKind::DeadMachine.on(FaultTarget::Leader)));

        let error = read(&format!("{text}api_key_file = 'serial.key'")).unwrap_err();
        assert!(format!("{error:#}").contains("would travel to a:1 in plaintext"), "{error:#}");
    }

    #[test]
    fn undo_commands_load_without_the_secrets() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), EXAMPLES[0].1).unwrap();
        assert!(ClusterFile::load(file.path()).is_err());
        assert_eq!(
            ClusterFile::load_confirmed(file.path()).unwrap(),
            read(EXAMPLES[0].1).unwrap().confirmed()
        );
    }

    #[test]
    fn unsupported_fault_is_rejected_by_name() {
        let without = |commands: &str| {
            let mut file: toml::Table = EXAMPLES[0].1.parse().unwrap();
            file["commands"]
                .as_table_mut()
                .unwrap()
                .retain(|name, _| !commands.split(' ').any(|it| it == name));
            file.to_string()
        };
        let refused = |text: &str, scenario: &str| {
            let (scenario, _) = Scenario::load(scenario).unwrap();
            format!("{:#}", read(text).unwrap().serves(&scenario).expect_err("it cannot"))
        };
        for (commands, scenario, missing, fault) in [
            ("kill stop start", "leader-kill", "kill and start", "kill-leader"),
            ("stop", "rolling-restart", "stop", "stop-follower"),
            ("pause resume", "pause-leader", "pause and resume", "pause-leader"),
            ("cut heal", "isolate-leader", "cut and heal", "isolate-leader"),
        ] {
            let error = refused(&without(commands), scenario);
            let expected = format!("no command for {missing}, which {fault} needs");
            assert!(error.contains(&expected), "{error}");
        }
        for (scenario, expected) in [
            ("power-cut", "is supported only on nodes that the tool starts itself"),
            ("clock-jump", "is supported only on nodes"),
            ("lossy-links", "no command for impair and restore"),
            ("certificate-rotation", "cluster.tls is supported only on nodes"),
            ("slow-link", "no command for impair and restore, which slow-leader needs"),
            ("casn2024-full", "traffic.bulk is supported only"),
            ("stamp-documents", "[documents] is supported only"),
            ("portal-webhooks", "[portals] is supported only"),
            ("bridge", "the scenario is for 5 nodes, but this cluster file has 3"),
        ] {
            let error = refused(EXAMPLES[0].1, scenario);
            assert!(error.contains(expected), "{error}");
        }
        let silent = with("midtrans_keys_file", "# midtrans_keys_file").replacen(
            "xendit_tokens_file",
            "# xendit_tokens_file",
            1,
        );
        assert!(refused(&silent, "leader-kill").contains("traffic.shares.through_webhook is"));
        assert!(
            refused(&with("webhook = ", "# webhook = "), "leader-kill")
                .contains("node 1 has no webhook address")
        );
    }
}
