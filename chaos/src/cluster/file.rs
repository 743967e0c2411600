//! The cluster file, which describes an external cluster: its addresses, its secrets, and the
//! commands that kill, pause and partition its nodes. See `docs/drills/external-cluster.md`, and
//! the examples in `clusters/`.
//!
//! A command is a list of strings, run without a shell. `{id}` and the names of a node's
//! `variables` are placeholders. In `cut` and `heal`, `{from}` and `{to}` are the ids of the sender
//! and the receiver, and `{from.NAME}` and `{to.NAME}` their variables. `{{` and `}}` are literal
//! braces.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use serde::Deserialize;

use crate::client::{GatewaySecrets, NodeAddress};
use crate::host::network::{Dialer, Direction};
use crate::host::undo::{ConfirmedCommands, UndoCommand};
use crate::model::serial_code::SerialCodes;
use crate::scenario::{FaultEffect, FaultKind, Scenario, Share};

/// A command line, and the command that undoes it.
pub(super) type UndoableCommand = (Vec<String>, UndoCommand);

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
struct RawFile {
    /// The name that `Init` gives the cluster if it is not formed yet.
    #[serde(default = "default_name")]
    name: String,
    serial_key_file: PathBuf,
    midtrans_keys_file: Option<PathBuf>,
    xendit_tokens_file: Option<PathBuf>,
    nodes: Vec<NodeEntry>,
    #[serde(default)]
    commands: Templates,
}

fn default_name() -> String {
    "drill".into()
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
struct NodeEntry {
    id: u16,
    client: String,
    admin: String,
    webhook: Option<String>,
    #[serde(default)]
    variables: BTreeMap<String, String>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Templates {
    kill: Option<Template>,
    start: Option<Template>,
    pause: Option<Template>,
    resume: Option<Template>,
    cut: Option<Template>,
    heal: Option<Template>,
}

type Template = Vec<String>;

/// A parsed cluster file, with placeholders expanded and addresses resolved.
#[derive(Debug, Clone)]
pub struct ClusterFile {
    pub(super) path: PathBuf,
    /// The original text.
    pub(super) text: String,
    pub(super) name: String,
    pub(super) serial_key: String,
    /// `None` if the file has no gateway secrets, so that no notification can be signed.
    pub(super) gateways: Option<GatewaySecrets>,
    pub(super) nodes: Vec<ExternalNode>,
    pub(super) cuts: BTreeMap<Direction, UndoableCommand>,
}

#[derive(Debug, Clone)]
pub(super) struct ExternalNode {
    pub(super) address: NodeAddress,
    pub(super) kill: Option<UndoableCommand>,
    pub(super) pause: Option<UndoableCommand>,
}

impl ClusterFile {
    /// # Errors
    /// The file cannot be read, or has an unknown key, an unknown variable or an invalid address.
    pub fn load(path: &Path) -> anyhow::Result<Self> {
        let context = || format!("cluster file {}", path.display());
        let text = std::fs::read_to_string(path).with_context(context)?;
        let path = path.canonicalize().with_context(context)?;
        Self::parse(text, path).with_context(context)
    }

    fn parse(text: String, path: PathBuf) -> anyhow::Result<Self> {
        let RawFile { name, serial_key_file, midtrans_keys_file, xendit_tokens_file, nodes: entries, commands } =
            toml::from_str(&text)?;
        let ids: BTreeSet<u16> = entries.iter().map(|node| node.id).collect();
        ensure!(ids.len() == entries.len(), "nodes.id: two nodes have the same id");
        ensure!(!ids.contains(&0), "nodes.id must be 1 to {}", u16::MAX);
        let folder = path.parent().unwrap_or(Path::new("."));
        let secret = |key: &str, file: &Path| first_line(&folder.join(file)).with_context(|| key.to_owned());
        let gateways = match (midtrans_keys_file, xendit_tokens_file) {
            (Some(keys), Some(tokens)) => Some(GatewaySecrets {
                midtrans_server_key: secret("midtrans_keys_file", &keys)?,
                xendit_callback_token: secret("xendit_tokens_file", &tokens)?,
            }),
            (None, None) => None,
            _ => bail!("midtrans_keys_file and xendit_tokens_file: give both or neither"),
        };
        let nodes = entries.iter().map(|node| external_node(node, &commands)).collect::<anyhow::Result<_>>()?;
        let cuts = cuts(&entries, &commands)?;
        let serial_key = secret("serial_key_file", &serial_key_file)?;
        SerialCodes::from_hex(&serial_key).context("serial_key_file")?;
        Ok(Self { path, text, name, serial_key, gateways, nodes, cuts })
    }

    /// The undo commands that this file authorises.
    #[must_use]
    pub fn confirmed(&self) -> ConfirmedCommands {
        let of_nodes = self.nodes.iter().flat_map(|node| node.kill.iter().chain(&node.pause));
        of_nodes.chain(self.cuts.values()).map(|(_, recall)| recall.command.clone()).collect()
    }

    /// Checks that `scenario` can run against this cluster.
    ///
    /// # Errors
    /// The number of nodes differs, or the scenario needs an address, secret or fault that the file
    /// does not provide.
    pub fn serves(&self, scenario: &Scenario) -> anyhow::Result<()> {
        ensure!(!scenario.cluster.tls, "cluster.tls is supported only on nodes that the tool starts itself");
        let (nodes, wanted) = (self.nodes.len(), scenario.cluster.nodes);
        ensure!(nodes == usize::from(wanted), "the scenario is for {wanted} nodes, but this cluster file has {nodes}");
        let share = scenario.traffic.shares.through_webhook;
        if share > Share::default() {
            ensure!(
                self.gateways.is_some(),
                "traffic.shares.through_webhook is {share}, but this file lacks midtrans_keys_file and xendit_tokens_file"
            );
            let silent = self.nodes.iter().find(|node| node.address.webhook.is_empty()).map(|node| node.address.node);
            ensure!(
                silent.is_none(),
                "traffic.shares.through_webhook is {share}, but node {} has no webhook address in this cluster file",
                silent.unwrap_or_default()
            );
        }
        ensure!(scenario.disaster.is_none(), "a disaster is supported only on nodes that the tool starts itself");
        scenario.faults.kinds().try_for_each(|kind| self.check_supported(kind))
    }

    fn check_supported(&self, kind: FaultKind) -> anyhow::Result<()> {
        let has = |of: fn(&ExternalNode) -> &Option<UndoableCommand>| self.nodes.iter().all(|node| of(node).is_some());
        let (is_there, commands) = match kind.hurt() {
            FaultEffect::Ends if !kind.is_orderly() => (has(|node| &node.kill), "kill and start"),
            FaultEffect::Pauses => (has(|node| &node.pause), "pause and resume"),
            FaultEffect::Cuts => (!self.cuts.is_empty(), "cut and heal"),
            FaultEffect::StopsNotices | FaultEffect::SlowsNotices => return Ok(()),
            _ => bail!("{} is supported only on nodes that the tool starts itself", kind.name()),
        };
        ensure!(is_there, "this cluster file has no command for {commands}, which {} needs", kind.name());
        Ok(())
    }
}

fn external_node(node: &NodeEntry, commands: &Templates) -> anyhow::Result<ExternalNode> {
    let id = node.id;
    let values = placeholders("", node);
    let taken = |names: [&str; 2], does: &Option<Template>, undoes: &Option<Template>, what: &str| {
        undoable_command(
            names,
            does.as_ref().zip(undoes.as_ref()),
            does.is_some() != undoes.is_some(),
            &values,
            format!("{what} of node {id}"),
        )
    };
    let address = |name: &str, address: &str| resolve_ipv4(address).with_context(|| format!("nodes.{name} of node {id}"));
    Ok(ExternalNode {
        address: NodeAddress {
            node: id,
            client: address("client", &node.client)?,
            admin: address("admin", &node.admin)?,
            webhook: node.webhook.as_deref().map(|webhook| address("webhook", webhook)).transpose()?.unwrap_or_default(),
            door: Dialer::default(),
        },
        kill: taken(["kill", "start"], &commands.kill, &commands.start, "the kill")?,
        pause: taken(["pause", "resume"], &commands.pause, &commands.resume, "the pause")?,
    })
}

fn cuts(nodes: &[NodeEntry], commands: &Templates) -> anyhow::Result<BTreeMap<Direction, UndoableCommand>> {
    let mut cuts = BTreeMap::new();
    for (from, to) in nodes.iter().flat_map(|from| nodes.iter().map(move |to| (from, to))) {
        if from.id == to.id {
            continue;
        }
        let values = [placeholders("from", from), placeholders("to", to)].into_iter().flatten().collect();
        let (cut, heal) = (commands.cut.as_ref(), commands.heal.as_ref());
        let what = format!("the cut from node {} to node {}", from.id, to.id);
        let taken = undoable_command(["cut", "heal"], cut.zip(heal), cut.is_some() != heal.is_some(), &values, what)?;
        cuts.extend(taken.map(|taken| ((from.id, to.id), taken)));
    }
    Ok(cuts)
}

/// The values of a node's placeholders. `side` is `from` or `to` in a link command, and empty
/// otherwise.
fn placeholders(side: &str, node: &NodeEntry) -> BTreeMap<String, String> {
    let name = |name: &str| if side.is_empty() { name.to_owned() } else { format!("{side}.{name}") };
    let id = if side.is_empty() { "id".to_owned() } else { side.to_owned() };
    let variables = node.variables.iter().map(|(key, value)| (name(key), value.clone()));
    variables.chain([(id, node.id.to_string())]).collect()
}

/// Expands a command and its undo command. `is_half` means that the file has only one of the two.
fn undoable_command(
    names: [&str; 2],
    templates: Option<(&Template, &Template)>,
    is_half: bool,
    values: &BTreeMap<String, String>,
    what: String,
) -> anyhow::Result<Option<UndoableCommand>> {
    let [does, undoes] = names;
    ensure!(!is_half, "commands.{does} and commands.{undoes}: give both or neither, because one undoes the other");
    let Some((one, other)) = templates else { return Ok(None) };
    let line = |name: &str, template: &Template| {
        ensure!(!template.is_empty(), "commands.{name} is empty");
        let words = template.iter().map(|word| expand(word, values)).collect::<anyhow::Result<Vec<_>>>();
        words.with_context(|| format!("commands.{name}, for {what}"))
    };
    let (one, command) = (line(does, one)?, line(undoes, other)?);
    Ok(Some((one, UndoCommand { what, command })))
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
        let (name, behind) = name.with_context(|| format!("{word:?}: unmatched brace (write {{{{ or }}}} for a brace)"))?;
        let known = || values.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
        whole.push_str(values.get(name).with_context(|| format!("{{{name}}} is unknown; expected one of {}", known()))?);
        rest = behind;
    }
    Ok(whole + rest)
}

/// Resolves to an IPv4 address, because the tool's sockets are IPv4.
fn resolve_ipv4(address: &str) -> anyhow::Result<String> {
    let mut addresses = address.to_socket_addrs().with_context(|| format!("{address:?} is not a resolvable host:port"))?;
    let found = addresses.find(SocketAddr::is_ipv4);
    Ok(found.with_context(|| format!("{address:?} has no IPv4 address"))?.to_string())
}

fn first_line(file: &Path) -> anyhow::Result<String> {
    let text = std::fs::read_to_string(file).with_context(|| format!("reading {}", file.display()))?;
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

    /// Loads `text` from a folder that has the secret files which the examples name.
    fn read(text: &str) -> anyhow::Result<ClusterFile> {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("serial.key"), format!("# of a test cluster\n{}\n", "07".repeat(32))).unwrap();
        for name in ["midtrans.keys", "xendit.tokens"] {
            std::fs::write(folder.path().join(name), format!("{name}\n")).unwrap();
        }
        let path = folder.path().join("cluster.toml");
        std::fs::write(&path, text).unwrap();
        ClusterFile::load(&path)
    }

    fn with(from: &str, to: &str) -> String {
        let text = EXAMPLES[0].1;
        assert!(text.contains(from), "the example has no {from}");
        text.replacen(from, to, 1)
    }

    fn words(line: &[String]) -> String {
        line.join(" ")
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
        assert!(words(&kill).contains("drill@10.0.0.12") && words(&start.command).contains("drill@10.0.0.12"), "{kill:?}");
        assert_eq!(start.what, "the kill of node 2");
        let (cut, heal) = &file.cuts[&(1, 3)];
        assert!(words(cut).contains("drill@10.0.0.13") && words(cut).contains("-s 10.0.0.11"), "at the receiver: {cut:?}");
        assert_eq!(heal.what, "the cut from node 1 to node 3");
        assert_eq!((file.cuts.len(), expand("{{.State}}", &BTreeMap::new()).unwrap()), (6, "{.State}".to_owned()));
        for (word, expected) in
            [("{hots}", "is unknown; expected one of"), ("{id", "unmatched brace"), ("}", "unmatched brace")]
        {
            let error = format!("{:#}", expand(word, &[("host".to_owned(), String::new())].into()).unwrap_err());
            assert!(error.contains(expected), "{error}");
        }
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
            (with(of_cut, "{host}"), "commands.cut, for the cut from node 1 to node 2: {host} is unknown"),
            (with("midtrans_keys_file", "# midtrans_keys_file"), "midtrans_keys_file and xendit_tokens_file"),
            (with("serial.key", "no.key"), "serial_key_file: reading"),
            (with("serial.key", "xendit.tokens"), "serial_key_file"),
        ] {
            let error = format!("{:#}", read(&text).expect_err(expected));
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn unsupported_fault_is_rejected_by_name() {
        let without = |commands: [&str; 2]| {
            let mut file: toml::Table = EXAMPLES[0].1.parse().unwrap();
            file["commands"].as_table_mut().unwrap().retain(|name, _| !commands.contains(&name));
            file.to_string()
        };
        let refused = |text: &str, scenario: &str| {
            let (scenario, _) = Scenario::load(scenario).unwrap();
            format!("{:#}", read(text).unwrap().serves(&scenario).expect_err("it cannot"))
        };
        for (commands, scenario, expected) in [
            (["kill", "start"], "leader-kill", "no command for kill and start, which kill-leader needs"),
            (["pause", "resume"], "pause-leader", "no command for pause and resume, which pause-leader needs"),
            (["cut", "heal"], "isolate-leader", "no command for cut and heal, which isolate-leader needs"),
        ] {
            let error = refused(&without(commands), scenario);
            assert!(error.contains(expected), "{error}");
        }
        for (scenario, expected) in [
            ("power-cut", "is supported only on nodes that the tool starts itself"),
            ("clock-jump", "is supported only on nodes"),
            ("rolling-restart", "stop-follower is supported only on nodes"),
            ("certificate-rotation", "cluster.tls is supported only on nodes"),
            ("slow-link", "slow-leader is supported only on nodes"),
            ("bridge", "the scenario is for 5 nodes, but this cluster file has 3"),
        ] {
            let error = refused(EXAMPLES[0].1, scenario);
            assert!(error.contains(expected), "{error}");
        }
        let silent =
            with("midtrans_keys_file", "# midtrans_keys_file").replacen("xendit_tokens_file", "# xendit_tokens_file", 1);
        assert!(refused(&silent, "leader-kill").contains("traffic.shares.through_webhook is"));
        assert!(refused(&with("webhook = ", "# webhook = "), "leader-kill").contains("node 1 has no webhook address"));
    }
}
