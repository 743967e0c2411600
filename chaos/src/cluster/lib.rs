//! The cluster under test: real node processes that the drill starts, or an external cluster
//! (`remote`) that it controls through the operator's commands.
//!
//! A local node gets its own disk and network where the scenario needs them, and keeps its ports
//! and data across restarts. Its standard error goes to the run folder.
//!
//! No local process outlives the tool. Each is killed when its owner is dropped. If the tool itself
//! is killed, the watchdog kills the nodes. They also stop by themselves, because the tool
//! holds the pipe to their standard input.

#![warn(clippy::print_stdout, clippy::print_stderr)]

mod balancer;
mod certificates;
mod commands;
mod config;
mod file;
mod hold;
pub mod limits;
mod links;
pub mod live;
mod local;
mod lost_disk;
mod member_commands;
mod node;
mod origin;
mod ports;
mod previous;
mod process_state;
mod program;
mod remote;
mod restore;
mod sealers;
mod self_check;
pub mod target;
mod unprivileged;

use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use parking_lot::Mutex;
use stampede_chaos_client::limits::{FORM_DEADLINE, MESSAGE_BYTES_MAX};
use stampede_chaos_client::{Channel, GatewaySecrets, NodeAddress, channel};
use stampede_chaos_history::{LiveFacts, Recorder, RunFolder};
use stampede_chaos_host::disk::Disk;
use stampede_chaos_host::limits::KILL_DEADLINE;
use stampede_chaos_host::resources::ControlGroup;
use stampede_chaos_host::undo::Journal;
use stampede_chaos_host::watchdog::Watchdog;
use stampede_chaos_network::{self as network, Dialer, Network};
use stampede_chaos_proto::admin::admin_service_client::AdminServiceClient;
use stampede_chaos_proto::admin::member_service_client::MemberServiceClient;
use stampede_chaos_proto::admin::{
    FinalizeUpgradeRequest, GetStatusRequest, GetStatusResponse, InitRequest, InitResponse,
    NodeRole as WireRole,
};
use stampede_chaos_proto::drill::drill_service_client::DrillServiceClient;
use stampede_chaos_scenario::{BackEnd, Scenario, merge};
use stampede_chaos_util::slowdown::timeout;

use local::{Files, LocalProcess, NodeResources};
use node::Control;
use previous::PREVIOUS_LEVEL;

pub use balancer::find_balancer;
pub use certificates::{Authority, Certificates};
pub use file::ClusterFile;
pub use hold::Hold;
pub use links::Links;
pub use live::health::Health;
pub use local::remove_data;
pub use member_commands::MemberCommands;
pub use node::{Clock, Node, NodeUnavailable};
pub use origin::Nodes;
pub use process_state::Exit;
pub use program::{Binaries, DRILL_CONTROLS, find_node_binary, node_version};
pub(crate) use restore::Spare;
pub use restore::{RestoreSource, RestoreTerms, Restored, Storage, archived_through};

pub type AdminApi = AdminServiceClient<Channel>;

pub struct Cluster {
    nodes: Vec<Node>,
    /// The members of an external cluster that were down before the run. They are not in `nodes`.
    absent: Vec<u16>,
    /// The network between the nodes, if the scenario needs one. Otherwise they call each other
    /// directly.
    network: Option<Network>,
    /// The links of an external cluster.
    links: Option<Links>,
    /// Only for local nodes.
    member_commands: Option<MemberCommands>,
    /// Only for local nodes with TLS.
    certificates: Option<Certificates>,
    serial_key: String,
    gateways: GatewaySecrets,
    name: String,
    /// Set if the drill has a ledger of its own.
    live: Option<LiveFacts>,
    /// Whether the scenario uses the nodes' `drill-controls`.
    uses_drill_controls: bool,
    /// The spare nodes, which exist only in a disaster with a complication.
    spare: OnceLock<Spare>,
    sealers: OnceLock<sealers::Sealers>,
    /// The load balancer that the tool started.
    balancer: Mutex<Option<balancer::Process>>,
    /// The operator's own load balancer, from the cluster file.
    pub external_balancer: Option<NodeAddress>,
    /// Keeps other drills off a local node's ports while it is down.
    ports: Option<ports::Claim>,
    /// The watchdog undoes any remaining faults when the last handle to its pipe is dropped.
    _watchdog: Watchdog,
}

impl Cluster {
    /// Writes the nodes' configuration and starts none of them yet.
    ///
    /// # Errors
    /// A program is too old, there are no free ports, a file cannot be written, or the watchdog
    /// cannot be started.
    pub async fn prepare(
        scenario: &Scenario,
        seed: u64,
        binaries: &Binaries,
        folder: &RunFolder,
        recorder: &Recorder,
    ) -> anyhow::Result<Self> {
        binaries.check_releases().await?;
        let root = folder.root().canonicalize()?;
        let claim = ports::claim(scenario.cluster.nodes)?;
        let journal = Journal::create(&root).context("creating the undo journal")?;
        let watchdog =
            Watchdog::start(&binaries.tool, &root, None).context("starting the watchdog")?;
        let member = |(ports, id)| config::Member {
            id,
            host: network::host(scenario.back_end(), id),
            ports,
        };
        let members: Vec<config::Member> =
            claim.ports.iter().copied().zip(1..).map(member).collect();
        let network = match scenario.needs_network() {
            true => Some(make_network(scenario, &members, seed, &root, journal.clone()).await?),
            false => None,
        };
        let serial_key = config::serial_key(seed);
        let secrets = config::SecretFiles::write(&folder.nodes(), &serial_key)?;
        let overrides = shared_settings(scenario, &root, &claim)?;
        let name = "drill".to_owned();
        let certificates =
            Certificates::for_scenario(scenario, &binaries.node, &name, &root, &journal).await?;
        let admin_tls_dir = certificates.as_ref().map(Certificates::admin_folder);

        let mut nodes = Vec::new();
        for member in &members {
            let directory = create_node_directory(folder, member.id)?;
            let dial = |to: u16| network.as_ref()?.dial((member.id, to));
            let namespace =
                network.as_ref().and_then(|network| network.namespace(member.id)).cloned();
            let disk = match scenario.faults.need_disks() {
                true => Some(
                    Disk::make(&directory, limits::DISK_BYTES, journal.clone(), watchdog.clone())
                        .context("creating a disk")?,
                ),
                false => None,
            };
            let data =
                disk.as_ref().map_or(directory.as_path(), Disk::at).join(config::DATA_DIRECTORY);
            let group = match scenario.needs_groups() {
                true => Some(ControlGroup::make(
                    &root,
                    member.id,
                    scenario.cluster.cpu,
                    journal.clone(),
                )?),
                false => None,
            };
            let mut settings = certificates
                .as_ref()
                .map(|tls| tls.node_settings(member.id))
                .transpose()?
                .unwrap_or_default();
            if namespace.is_some() && scenario.balancer_program().is_some() {
                merge(&mut settings, &balancer::node_settings(member));
            }
            merge(&mut settings, &overrides);
            let text = config::node_file(member, &members, &dial, &data, &secrets, &settings)?;
            let config = directory.join("node.toml");
            let admin_tls_dir = admin_tls_dir.clone();
            let files = Files { config, metrics: member.metrics(), admin_tls_dir, directory, data };
            std::fs::write(&files.config, text)
                .with_context(|| format!("writing {}", files.config.display()))?;
            let dialer = Dialer::to(namespace.as_ref())
                .with_identity(certificates.as_ref().map(Certificates::identity));
            let address = member.address(dialer);
            let own = NodeResources { disk, namespace, group };
            let binaries = binaries.clone();
            let has_previous_program = scenario.faults.upgrade().into();
            let journal = journal.clone();
            let ports = ports::Hold::default();
            let local = LocalProcess {
                binaries,
                files,
                resources: own,
                journal,
                has_previous_program,
                ports,
            };
            nodes.push(Node::new(address, Control::Local(local), recorder.clone()));
        }
        let commands = MemberCommands::new(&binaries.node, &members, &name, &root, journal)
            .with_tls_dir(admin_tls_dir);
        Ok(Self {
            nodes,
            absent: Vec::new(),
            network,
            links: None,
            member_commands: Some(commands),
            certificates,
            serial_key,
            gateways: GatewaySecrets::default(),
            name,
            live: None,
            uses_drill_controls: scenario.faults.need_controls(),
            spare: OnceLock::new(),
            sealers: OnceLock::new(),
            balancer: Mutex::default(),
            external_balancer: None,
            ports: Some(claim),
            _watchdog: watchdog,
        })
    }

    /// Starts every node, initialises the cluster, and waits for its first leader. For an external
    /// cluster, it does only the steps that are still needed.
    ///
    /// # Errors
    /// A node does not come up, `Init` is refused, no leader is elected in time, or a drill that
    /// needs an empty ledger finds a used one.
    pub async fn form(&self, scenario: &Scenario) -> anyhow::Result<()> {
        if self.links.is_some() {
            return self.form_external(scenario).await;
        }
        for node in &self.nodes {
            node.start().await?;
        }
        for node in &self.nodes {
            node.wait_ready(limits::READY_DEADLINE).await?;
        }
        self.init().await
    }

    /// Initialises the cluster as `stampede init` does. Waits for its first leader, and until every
    /// node is at a feature level at which it accepts writes.
    async fn init(&self) -> anyhow::Result<()> {
        let first = self.nodes.first().context("the cluster has no nodes")?;
        let init = first.admin_api().init(InitRequest { cluster_name: self.name.clone() }).await;
        let formed = init.with_context(|| format!("calling Init on node {}", first.id()))?;

        let seconds = FORM_DEADLINE.as_secs();
        if timeout(FORM_DEADLINE, self.wait_leader()).await.is_err() {
            bail!("no leader within {seconds} s after Init");
        }

        // The first node raises the level only if it stays the leader.
        let InitResponse { level, supported_level, .. } = formed.into_inner();
        ensure!(
            supported_level >= PREVIOUS_LEVEL,
            "the nodes support only feature level {supported_level}, but a drill needs \
             {PREVIOUS_LEVEL}; start them with a current program, and without STAMPEDE_LEVEL_CAP"
        );
        if level == 0 && timeout(FORM_DEADLINE, self.finalize()).await.is_err() {
            bail!("the cluster is still at feature level 0, {seconds} s after Init");
        }
        let raised = self.wait_until_all(|status, _| status.level >= PREVIOUS_LEVEL);
        raised.await.with_context(|| {
            format!("waiting for feature level {PREVIOUS_LEVEL}, which a drill needs")
        })
    }

    async fn finalize(&self) {
        loop {
            let (leader, _) = self.wait_leader().await;
            let address = self.node(leader).address();
            let mut members = MemberServiceClient::new(channel(&address.admin, &address.door));
            if members.finalize_upgrade(FinalizeUpgradeRequest {}).await.is_ok() {
                return;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Waits for a leader, and returns its id and term.
    pub async fn wait_leader(&self) -> (u16, u64) {
        loop {
            if let Some(found) = self.leader().await {
                return found;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// The id and the term of the leader. If several nodes claim to lead, the highest term wins.
    pub async fn leader(&self) -> Option<(u16, u64)> {
        let leaders = self
            .statuses()
            .await
            .into_iter()
            .filter(|(_, status)| status.role() == WireRole::Leader);
        leaders.map(|(node, status)| (node, status.term)).max_by_key(|(_, term)| *term)
    }

    /// The status of each node that responds.
    pub async fn statuses(&self) -> Vec<(u16, GetStatusResponse)> {
        let answers = self
            .nodes
            .iter()
            .map(|node| async { node.status().await.map(|status| (node.id(), status)) });
        futures_util::future::join_all(answers).await.into_iter().flatten().collect()
    }

    #[must_use]
    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// The members that were down before the run, which leaves them alone.
    #[must_use]
    pub fn absent(&self) -> &[u16] {
        &self.absent
    }

    /// The number of members, including the absent ones.
    #[must_use]
    pub fn size(&self) -> usize {
        self.nodes.len() + self.absent.len()
    }

    #[must_use]
    pub fn network(&self) -> Option<&Network> {
        self.network.as_ref()
    }

    /// The links of an external cluster.
    #[must_use]
    pub fn links(&self) -> Option<&Links> {
        self.links.as_ref()
    }

    /// `None` for an external cluster.
    #[must_use]
    pub fn member_commands(&self) -> Option<&MemberCommands> {
        self.member_commands.as_ref()
    }

    /// Where local nodes call the gateways, in a scenario with refunds.
    pub fn provider_listener(&self) -> Option<&std::net::TcpListener> {
        self.ports.as_ref().map(|claim| &claim.first)
    }

    pub fn certificates(&self) -> Option<&Certificates> {
        self.certificates.as_ref()
    }

    #[must_use]
    pub fn node(&self, id: u16) -> &Node {
        self.nodes.iter().find(|node| node.id() == id).expect("ids come from this cluster")
    }

    #[must_use]
    pub fn addresses(&self) -> Vec<NodeAddress> {
        self.nodes.iter().map(Node::address).collect()
    }

    /// The drill's own ledger, in a live drill.
    #[must_use]
    pub fn live(&self) -> Option<LiveFacts> {
        self.live
    }

    /// The serial key, as 64 hexadecimal digits.
    #[must_use]
    pub fn serial_key(&self) -> &str {
        &self.serial_key
    }

    /// The secrets that the payment gateways share with the nodes.
    #[must_use]
    pub fn gateways(&self) -> &GatewaySecrets {
        &self.gateways
    }

    /// Undoes every fault: restarts and resumes nodes, heals partitions, restores disks and resets
    /// clocks. Every node responds when this returns.
    ///
    /// # Errors
    /// [`NodeUnavailable`] if a node does not come up. Any other error means that the tool itself
    /// failed.
    pub async fn heal(&self) -> anyhow::Result<()> {
        if let Some(network) = &self.network {
            network.heal()?;
        }
        if let Some(links) = &self.links {
            links.join().await?;
        }
        self.thaw();
        for node in &self.nodes {
            if let Some(disk) = node.disk() {
                if disk.is_dead() && node.is_running() {
                    let _exited = node.kill().await;
                    let gone = node.wait_down(KILL_DEADLINE).await;
                    gone.with_context(|| format!("node {} survived SIGKILL", node.id()))?;
                }
                disk.revive()?;
            }
            if let Some(group) = node.group() {
                group.lift()?;
            }
            if node.is_running() {
                node.resume().await?;
            } else {
                node.start().await?;
            }
        }
        for node in &self.nodes {
            node.wait_ready(node.restart_deadline()).await?;
            if self.uses_drill_controls {
                node.reset_clock().await?;
                node.arm(None).await?;
                node.will_go_on();
            }
        }
        Ok(())
    }

    /// Makes the local nodes write their ledgers from memory to disk, by taking a snapshot.
    pub async fn flush_ledgers(&self) -> anyhow::Result<()> {
        futures_util::future::try_join_all(self.running().map(Node::trigger_snapshot))
            .await
            .map(drop)
    }

    /// The local nodes that are running, spare ones included.
    fn running(&self) -> impl Iterator<Item = &Node> {
        let spare = self.spare.get().into_iter().flat_map(Spare::nodes);
        self.nodes.iter().chain(spare).filter(|node| node.is_local() && node.is_running())
    }

    /// Sends SIGTERM to every sealer and then every local node, and SIGKILL to those that do not
    /// stop within `deadline`. Returns a message for each unclean stop.
    pub async fn stop(&self, deadline: Duration) -> Vec<String> {
        let mut problems = self.stop_sealers(deadline).await;
        problems.extend(self.stop_balancer().await);
        let stops = self.running().map(|node| async move {
            // Skip a node that has just exited by itself. `Node::unexpected_exits` reports it.
            node.stop().ok().filter(|is_running| *is_running)?;
            match node.wait_down(deadline).await {
                Some(exit) if exit.is_success() => None,
                Some(exit) => Some(format!(
                    "node {} was stopped by SIGTERM and exited with {}",
                    node.id(),
                    node.describe(exit)
                )),
                None => Some(format!("node {} did not stop on SIGTERM and was killed", node.id())),
            }
        });
        problems.extend(futures_util::future::join_all(stops).await.into_iter().flatten());
        self.kill(KILL_DEADLINE).await;
        problems
    }

    /// Thaws all disks, because a process that writes to a frozen disk cannot be killed. The final
    /// clean-up reports a disk that fails to thaw.
    fn thaw(&self) {
        for disk in self.nodes.iter().filter_map(Node::disk).filter(|disk| disk.is_mounted()) {
            let _reported_at_the_end = disk.thaw();
        }
    }

    /// Unmounts the nodes' disks that are not in use. The nodes must have exited.
    pub fn release_disks(&self) {
        for disk in self.nodes.iter().filter_map(Node::disk) {
            // The disk is in the undo journal, so the final clean-up retries and reports a failure.
            let _in_use = disk.unmount();
        }
    }

    /// Removes the nodes' control groups. The nodes must have exited.
    pub fn release_groups(&self) {
        for group in self.nodes.iter().filter_map(Node::group) {
            // The group is in the undo journal, so the final clean-up retries and reports a
            // failure.
            let _in_use = group.release();
        }
    }

    /// Releases the nodes' network namespaces. The nodes must have exited.
    pub fn release_network(&self) {
        // The final clean-up finds and reports any process that is still in a namespace.
        let _in_use = self.network.as_ref().map(Network::release);
    }

    /// Sends SIGKILL to every sealer and local node, and waits up to `deadline` for the nodes.
    pub async fn kill(&self, deadline: Duration) {
        self.kill_sealers().await;
        // A load balancer that survives stays in the undo journal, for the final clean-up.
        self.stop_balancer().await;
        self.thaw();
        let kills = self.running().map(|node| async move {
            // The node may have exited just now. The wait below then ends when that exit is
            // recorded.
            let _exited = node.kill().await;
            node.wait_down(deadline).await;
        });
        futures_util::future::join_all(kills).await;
    }
}

/// The scenario's settings for all nodes. In a scenario with refunds, the settings also point the
/// nodes at the simulated payment provider.
fn shared_settings(
    scenario: &Scenario,
    run: &Path,
    claim: &ports::Claim,
) -> anyhow::Result<toml::Table> {
    let mut settings = restore::node_settings(scenario, run)?;
    if scenario.refunds.is_some() {
        let address = claim.first.local_addr()?;
        let status_lag = scenario.refund_times().status_lag;
        let provider = config::provider_settings(&run.join("nodes"), address, status_lag)?;
        merge(&mut settings, &provider);
    }
    Ok(settings)
}

fn create_node_directory(folder: &RunFolder, node: u16) -> std::io::Result<PathBuf> {
    let directory = folder.nodes().join(format!("node-{node}"));
    std::fs::create_dir_all(&directory)?;
    directory.canonicalize()
}

async fn make_network(
    scenario: &Scenario,
    members: &[config::Member],
    seed: u64,
    run: &Path,
    journal: Journal,
) -> anyhow::Result<Network> {
    let balancer = scenario.balancer_program().map(|_| network::BALANCER_HOST);
    let ids: Vec<u16> = members.iter().map(|member| member.id).chain(balancer).collect();
    let made = match scenario.back_end() {
        BackEnd::Proxies => {
            Network::proxies(&members.iter().map(|member| (member.id, member.peer())).collect())
                .await
        }
        BackEnd::Switch => Network::switch(&ids, seed, run, journal),
        BackEnd::Nftables => Network::nftables(&ids, run, journal),
    };
    made.context("creating the network")
}

/// Requests a node's status once.
pub(crate) async fn fetch_status(mut admin: AdminApi) -> Option<GetStatusResponse> {
    let answer = timeout(limits::STATUS_DEADLINE, admin.get_status(GetStatusRequest {})).await;
    answer.ok()?.ok().map(tonic::Response::into_inner)
}

/// Served only by builds with `drill-controls`.
pub(crate) type DrillClient = DrillServiceClient<Channel>;

pub(crate) fn drill_client(address: &str, dialer: &Dialer) -> DrillClient {
    DrillServiceClient::new(channel(address, dialer))
}

pub fn admin_client(address: &str, dialer: &Dialer) -> AdminApi {
    AdminServiceClient::new(channel(address, dialer)).max_decoding_message_size(MESSAGE_BYTES_MAX)
}
