//! Spare nodes, on which a third cluster runs beside the old and the new one of a disaster.
//!
//! The log records each member's peer address. A spare node therefore takes over the peer address
//! of an old node, and the new cluster gets different peer addresses. All other ports of a spare
//! node are new, so the load never reaches it. The history does not record spare nodes.

use std::net::Ipv4Addr;
use std::sync::atomic::AtomicBool;

use anyhow::{Context, ensure};
use stampede_chaos_scenario::merge;
use tokio::process::Command;

use super::{Storage, TARGET, text};
use crate::config::{self, Member};
use crate::local::{Files, LocalProcess, NodeResources};
use crate::node::Control;
use crate::ports::{self, Claim, Ports};
use crate::{Cluster, Node};

pub struct Spare {
    nodes: Vec<Node>,
    _ports: Claim,
}

impl Cluster {
    /// Writes the configuration of the spare nodes, and gives the regular nodes new peer addresses
    /// for their next start. After this call, no regular node may restart before the disaster.
    pub fn prepare_spare(&self) -> anyhow::Result<&Spare> {
        let own =
            &self.ports.as_ref().context("spare nodes need a cluster that the tool started")?.ports;
        let claim = ports::claim(u16::try_from(own.len())?)?;
        let moved = members(own, &claim.ports);
        let spare = members(&claim.ports, own);
        let mut nodes = Vec::new();
        for (at, node) in self.nodes.iter().enumerate() {
            nodes.push(create_spare_node(node, &spare[at], &spare)?);
            node.reconfigure(&config::addresses(&moved[at], &moved, &|_| None))?;
        }
        Ok(self.spare.get_or_init(|| Spare { nodes, _ports: claim }))
    }

    pub fn spare(&self) -> anyhow::Result<&Spare> {
        self.spare.get().context("there are no spare nodes")
    }
}

/// Returns members that take their peer port from `peers`, and all other ports from `ports`.
fn members(ports: &[Ports], peers: &[Ports]) -> Vec<Member> {
    let ports = ports.iter().zip(peers).map(|(ports, peers)| Ports { peer: peers.peer, ..*ports });
    ports.zip(1..).map(|(ports, id)| Member { id, host: Ipv4Addr::LOCALHOST, ports }).collect()
}

/// A node with the program and the settings of `node`, in a folder of its own.
fn create_spare_node(node: &Node, member: &Member, members: &[Member]) -> anyhow::Result<Node> {
    let local = node.local()?;
    let directory = node.nodes_folder()?.join(format!("spare-{}", member.id));
    std::fs::create_dir(&directory).with_context(|| format!("creating {}", directory.display()))?;
    let data = directory.join(config::DATA_DIRECTORY);
    let config = directory.join("node.toml");

    let mut settings = node.settings()?;
    let data_dir = text(&data)?;
    merge(&mut settings, &toml::toml! { node.data_dir = data_dir });
    merge(&mut settings, &config::addresses(member, members, &|_| None));
    if let Some(socket) =
        settings.get_mut("listen").and_then(|listen| listen.get_mut("local_socket"))
    {
        *socket = format!("{}2", socket.as_str().unwrap_or_default()).into();
    }

    let files = Files {
        directory,
        config,
        data,
        metrics: member.metrics(),
        admin_tls_dir: local.files.admin_tls_dir.clone(),
    };
    let process = LocalProcess {
        binaries: local.binaries.clone(),
        files,
        resources: NodeResources { disk: None, namespace: None, group: None },
        journal: local.journal.clone(),
        has_previous_program: AtomicBool::new(node.has_previous_program()),
        ports: ports::Hold::default(),
    };
    let spare = Node::new(member.address(node.address().door), Control::Local(process), None);
    spare.write_settings(&settings)?;
    Ok(spare)
}

impl Spare {
    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// The spare node that has the id and the peer address of `node`.
    pub fn counterpart(&self, node: &Node) -> &Node {
        self.nodes.iter().find(|spare| spare.id() == node.id()).expect("every node has a spare one")
    }

    /// Copies the data of a running node to its spare node, as a volume snapshot would.
    pub async fn copy_disk(&self, node: &Node) -> anyhow::Result<()> {
        let from = node.data()?;
        let to = self.counterpart(node).data()?;
        node.pause().await?;
        let copied =
            Command::new("cp").arg("-a").arg(from).arg(to).kill_on_drop(true).status().await;
        node.resume().await?;
        let status = copied.context("starting cp")?;
        ensure!(status.success(), "failed to copy {}: {status}", from.display());
        Ok(())
    }

    /// Moves the data of a node that is down to its spare node, which keeps the old backup target.
    pub fn take_disk(&self, node: &Node) -> anyhow::Result<()> {
        let data = node.data()?;
        let spare = self.counterpart(node);
        spare.lose_disk()?;
        std::fs::rename(data, spare.data()?)
            .with_context(|| format!("moving {}", data.display()))?;
        let target = spare.storage(Storage::Old)?.join(TARGET);
        let target = text(&target)?;
        spare.reconfigure(&toml::toml! { backup.target = target })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_peer_port_is_exchanged() {
        let from = |first| Ports {
            client: first,
            peer: first + 1,
            admin: first + 2,
            metrics: first + 3,
            webhook: first + 4,
        };
        let [member] = members(&[from(10)], &[from(20)])[..] else {
            panic!("one node gives one member")
        };
        assert_eq!((member.id, member.ports), (1, Ports { peer: 21, ..from(10) }));
    }
}
