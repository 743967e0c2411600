//! Fault-injectable network between the nodes of a drill. The scenario chooses one of three back
//! ends.
//!
//! | back end | nodes | a cut | needs |
//! |---|---|---|---|
//! | `proxies` | all on the host's loopback | buffers data, as TCP would | nothing |
//! | `switch` | each in a network namespace, linked through the tool | drops packets | root, TUN |
//! | `nftables` | each in a network namespace, on a kernel bridge | drops packets | root, `nft` |
//!
//! Client and admin requests bypass this network: a node that is partitioned from its peers stays
//! reachable for its clients, and must not give them wrong responses. If each node has a namespace,
//! the tool creates its sockets there and connects over that loopback ([`Dialer`]). The host's
//! network is never changed, and no address or name on it is used. Only a [`Firewall`] can keep
//! clients from a node.
//!
//! An unnamed namespace disappears with its last process ([`Namespace`]). The undo journal still
//! records the namespaces, so that `heal` looks for processes left in them. It recognises them by
//! their interface, which is named after the run.

#![warn(clippy::print_stdout, clippy::print_stderr)]

mod dialer;
mod firewall;
pub mod limits;
mod link_state;
mod namespace;
mod nftables;
pub mod probe;
mod proxies;
mod routes;
pub mod switch;
mod tls;
mod tun;

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::Context;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use stampede_chaos_host::undo::{Journal, Undo, name_of};
use stampede_chaos_scenario::BackEnd;
use tokio::task::JoinSet;

pub use dialer::Dialer;
pub use dialer::External;
pub use firewall::Firewall;
pub(crate) use link_state::LinkMatrix;
pub use link_state::{Impairment, LinkEffect, LinkState};
pub use namespace::Namespace;
pub use tls::{Configs, Connector, Identity, Renewal, Role, client_config, crypto_provider};

/// Node ids of the sender and the receiver.
pub type Direction = (u16, u16);

/// The number of the load balancer's host, if it is on the network. No node has this id, so no
/// partition affects its links.
pub const BALANCER_HOST: u16 = 254;

/// Link control, as implemented by a back end.
trait LinkControl: Send + Sync {
    fn set(&self, directions: &[Direction], link_state: LinkState) -> anyhow::Result<()>;

    /// Returns how often `hit` occurred since the direction was last set.
    fn hits(&self, direction: Direction, hit: LinkEffect) -> anyhow::Result<u64>;
}

pub struct Network {
    directions: Vec<Direction>,
    control: Box<dyn LinkControl>,
    /// The last state set for each direction. A direction that was never set is free.
    link_states: Mutex<BTreeMap<Direction, LinkState>>,
    /// The address that one node dials to reach another, if it is not the other's own.
    dials: BTreeMap<Direction, SocketAddr>,
    /// Namespace of each node; empty if the nodes use the host's network.
    namespaces: BTreeMap<u16, Namespace>,
    /// The undo record for the namespaces.
    undo: Option<(PathBuf, Journal, Undo)>,
    /// Tasks that forward traffic between nodes, if the tool does so. They stop on drop.
    _forwarders: JoinSet<()>,
}

impl Network {
    /// A network in the host's namespace, without forwarders.
    fn new(directions: Vec<Direction>, control: impl LinkControl + 'static) -> Self {
        Self {
            directions,
            control: Box::new(control),
            link_states: Mutex::default(),
            dials: BTreeMap::new(),
            namespaces: BTreeMap::new(),
            undo: None,
            _forwarders: JoinSet::new(),
        }
    }

    /// Starts proxies for nodes whose peer listeners are at these addresses.
    ///
    /// # Errors
    /// There is no free port.
    pub fn proxies(peers: &BTreeMap<u16, SocketAddr>) -> BoxFuture<'_, anyhow::Result<Self>> {
        Box::pin(async move {
            let directions = directions(peers.keys().copied());
            let matrix = LinkMatrix::new(&directions);
            let (dials, forwarders) = proxies::start(peers, &matrix, &directions).await?;
            Ok(Self { dials, _forwarders: forwarders, ..Self::new(directions, matrix) })
        })
    }

    /// Creates a namespace for each node, with the tool as the switch between them. `seed`
    /// determines which packets are affected.
    ///
    /// # Errors
    /// The process is not root, or `ip` or TUN is missing.
    pub fn switch(nodes: &[u16], seed: u64, run: &Path, journal: Journal) -> anyhow::Result<Self> {
        let (link, undo) = record_namespaces(run, &journal)?;
        let mut namespaces = BTreeMap::new();
        let mut ends = BTreeMap::new();
        for &node in nodes {
            let namespace = Namespace::make()?;
            let end = namespace
                .within(|| tun::open(&link))?
                .with_context(|| format!("creating the TUN device {link}"))?;
            set_up(&namespace, node, &link)?;
            namespaces.insert(node, namespace);
            ends.insert(node, end);
        }
        let directions = directions(nodes.iter().copied());
        let matrix = LinkMatrix::new(&directions);
        let forwarders = switch::start(ends, seed, &matrix)?;
        let undo = Some((run.to_owned(), journal, undo));
        Ok(Self { namespaces, undo, _forwarders: forwarders, ..Self::new(directions, matrix) })
    }

    /// Creates a namespace for each node, all on one bridge and filtered by the kernel.
    ///
    /// # Errors
    /// The process is not root, `ip` or `nft` is missing, or the kernel has no bridge support.
    pub fn nftables(nodes: &[u16], run: &Path, journal: Journal) -> anyhow::Result<Self> {
        let (link, undo) = record_namespaces(run, &journal)?;
        let hub = nftables::make_hub()?;
        let mut namespaces = BTreeMap::new();
        for &node in nodes {
            let namespace = Namespace::make()?;
            nftables::plug_in(&hub, &namespace, node, &link)?;
            set_up(&namespace, node, &link)?;
            namespaces.insert(node, namespace);
        }
        let rules = nftables::Rules::new(hub, namespaces.clone());
        let undo = Some((run.to_owned(), journal, undo));
        Ok(Self { namespaces, undo, ..Self::new(directions(nodes.iter().copied()), rules) })
    }

    /// Returns the address that the sender dials, if it is not the receiver's own.
    #[must_use]
    pub fn dial(&self, direction: Direction) -> Option<SocketAddr> {
        self.dials.get(&direction).copied()
    }

    /// Returns a node's namespace, or `None` if it uses the host's network.
    #[must_use]
    pub fn namespace(&self, node: u16) -> Option<&Namespace> {
        self.namespaces.get(&node)
    }

    /// # Errors
    /// The back end cannot change the links.
    pub fn set(
        &self,
        directions: impl IntoIterator<Item = Direction>,
        link_state: LinkState,
    ) -> anyhow::Result<()> {
        let directions: Vec<Direction> = directions.into_iter().collect();
        self.control.set(&directions, link_state)?;
        let mut link_states = self.link_states.lock();
        link_states.extend(directions.into_iter().map(|direction| (direction, link_state)));
        Ok(())
    }

    /// Returns the current state of every direction between nodes.
    #[must_use]
    pub fn link_states(&self) -> BTreeMap<Direction, LinkState> {
        let set = self.link_states.lock();
        self.directions
            .iter()
            .filter(|(from, to)| *from != BALANCER_HOST && *to != BALANCER_HOST)
            .map(|direction| (*direction, set.get(direction).copied().unwrap_or_default()))
            .collect()
    }

    /// Makes every link free.
    ///
    /// # Errors
    /// The back end cannot change the links.
    pub fn heal(&self) -> anyhow::Result<()> {
        self.set(self.directions.iter().copied(), LinkState::Free)
    }

    /// Returns whether `hit` has occurred on this direction since the last [`Self::set`].
    ///
    /// # Errors
    /// The counters cannot be read.
    pub fn has_hit(&self, direction: Direction, hit: LinkEffect) -> anyhow::Result<bool> {
        Ok(self.control.hits(direction, hit)? > 0)
    }

    /// Confirms that no process is left in the namespaces. The namespaces disappear when the
    /// network is dropped or the tool dies.
    ///
    /// # Errors
    /// A process is still in one of the namespaces.
    pub fn release(&self) -> anyhow::Result<()> {
        let Some((run, journal, undo)) = &self.undo else { return Ok(()) };
        undo.execute(run)?;
        journal.done(undo).context("writing the undo journal")
    }
}

/// Returns the host of a node's peer listener. It is the same in every run, because it is reachable
/// only from the run's namespaces.
#[must_use]
pub fn host(back_end: BackEnd, node: u16) -> Ipv4Addr {
    match back_end {
        BackEnd::Proxies => Ipv4Addr::LOCALHOST,
        BackEnd::Switch | BackEnd::Nftables => address(node),
    }
}

/// Returns an address in a private range (RFC 1918).
fn address(node: u16) -> Ipv4Addr {
    let [high, low] = node.to_be_bytes();
    Ipv4Addr::new(10, 77, high, low)
}

fn directions(nodes: impl Iterator<Item = u16> + Clone) -> Vec<Direction> {
    let pairs = nodes.clone().flat_map(|from| nodes.clone().map(move |to| (from, to)));
    pairs.filter(|(from, to)| from != to).collect()
}

/// Records the namespaces in the undo journal. `run` is the run's folder.
fn record_namespaces(run: &Path, journal: &Journal) -> anyhow::Result<(String, Undo)> {
    let link = name_of(&run.canonicalize().with_context(|| format!("finding {}", run.display()))?);
    let undo = Undo::Namespaces { link: link.clone() };
    journal.will(&undo).context("writing the undo journal")?;
    Ok((link, undo))
}

/// Configures the loopback, which the tool and the node use, and the link to the peers.
fn set_up(namespace: &Namespace, node: u16, link: &str) -> anyhow::Result<()> {
    let address = address(node);
    let mtu = switch::MTU_BYTES;
    let script = format!(
        "link set dev lo up\n\
         link set dev {link} mtu {mtu} addrgenmode none\n\
         address add {address}/16 dev {link}\n\
         link set dev {link} up\n"
    );
    namespace.command("ip", &["-batch", "-"], &script).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_get_distinct_addresses_and_all_directions() {
        assert_eq!(host(BackEnd::Switch, 1).to_string(), "10.77.0.1");
        assert_eq!(host(BackEnd::Proxies, 1), host(BackEnd::Proxies, 2));
        assert_eq!(
            directions([1, 2, 3].into_iter()),
            [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)]
        );
    }
}
