//! The real load balancer of a local cluster: HAProxy or nginx, with the unchanged file from
//! `stampede generate balancer`.
//!
//! If the nodes have network namespaces, the load balancer gets one too, on the same network. A
//! node's firewall then drops its packets like those of any other machine.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::{env, fs};

use anyhow::{Context, bail};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use stampede_chaos_client::NodeAddress;
use stampede_chaos_history::RunFolder;
use stampede_chaos_history::balancer::ANY_NODE;
use stampede_chaos_host::limits::KILL_DEADLINE;
use stampede_chaos_host::undo::{Journal, ProcessIdentity, Undo};
use stampede_chaos_network::{
    self as network, BALANCER_HOST, Dialer, External, Identity, Namespace, client_config,
};
use stampede_chaos_scenario::{BackEnd, BalancerProgram, CALLER_NAME, Scenario};
use stampede_chaos_util::slowdown::{Deadline, timeout};
use tokio::process::{Child, Command};
use tokio::time::sleep;
use toml::Table;

use crate::config::{Member, loopback};
use crate::local::{append_to, spawn};
use crate::ports::{self, Ports};
use crate::{Cluster, limits};

/// Distributions install both programs here, which may not be on an ordinary user's `PATH`.
const SYSTEM_PROGRAMS: &str = "/usr/sbin";
const LOG: &str = "output.log";

/// # Errors
/// The program is not installed.
pub fn find_balancer(program: BalancerProgram) -> anyhow::Result<PathBuf> {
    let name = program.name();
    let path = env::var_os("PATH").unwrap_or_default();
    let folders = env::split_paths(&path).chain([SYSTEM_PROGRAMS.into()]);

    let found = folders.map(|folder| folder.join(name)).find(|file| file.is_file());
    let found = found.with_context(|| {
        format!(
            "{name} is neither on the PATH nor in {SYSTEM_PROGRAMS}. Install your distribution's \
             package, or run `make drill-tools` in a checkout"
        )
    })?;
    Ok(std::path::absolute(found)?)
}

/// The settings with which a node in a namespace listens for both the tool and the load balancer.
pub(crate) fn node_settings(member: &Member) -> Table {
    let on_every_interface = |port| SocketAddr::from((Ipv4Addr::UNSPECIFIED, port)).to_string();
    let client = on_every_interface(member.ports.client);
    let admin = on_every_interface(member.ports.admin);
    let webhook = on_every_interface(member.ports.webhook);
    let advertised = loopback(member.ports.client);
    toml::toml! {
        [advertise]
        client = advertised

        [listen]
        client = client
        admin = admin
        webhook = webhook
    }
}

/// The load balancer's addresses, in the form of a node's. The tool sends it no admin calls.
pub(crate) fn address(portals: String, public: String, dialer: Dialer) -> NodeAddress {
    NodeAddress {
        node: ANY_NODE,
        client: portals,
        admin: String::new(),
        webhook: public,
        door: dialer,
    }
}

impl Cluster {
    /// Returns the address of the scenario's real load balancer, if it has one. For a local
    /// cluster, which must be formed, this starts the load balancer.
    ///
    /// # Errors
    /// The program is missing, or does not start with the generated file.
    pub async fn open_balancer(
        &self,
        scenario: &Scenario,
        folder: &RunFolder,
    ) -> anyhow::Result<Option<NodeAddress>> {
        let Some(program) = scenario.balancer_program() else { return Ok(None) };
        let Some(nodes) = &self.ports else {
            let address = self.external_balancer.clone();
            return address.context("the cluster file has no [balancer]").map(Some);
        };

        let certificates = self.certificates().context("it needs cluster.tls = true")?;
        let tls_dir = certificates.issue_for_balancer().await?;
        let claim = ports::claim(1)?;
        let listen = claim.ports[0];

        let directory = folder.nodes().canonicalize()?;
        let input = generator_input(scenario.back_end(), &nodes.ports, listen, &tls_dir);
        fs::write(directory.join("balancer.toml"), input).context("writing balancer.toml")?;
        self.operate(&["generate", "balancer", "--dir"], |command| command.arg(&directory)).await?;

        let namespace = self.network().and_then(|network| network.namespace(BALANCER_HOST));
        let journal = &self.nodes[0].local()?.journal;
        let mut process =
            Process::start(program, &directory.join("balancer"), namespace, journal, claim)?;
        let listening = process.wait_listening(&Dialer::to(namespace)).await;
        *self.balancer.lock() = Some(process);
        listening?;

        // The load balancer terminates TLS, so the portal has an API key and no certificate.
        let tls = client_config(&fs::read_to_string(tls_dir.join("ca.crt"))?, None)?;
        let authorization = Some(self.create_portal_key(CALLER_NAME, None).await?);
        let mut dialer = Dialer::to(namespace).with_identity(Some(Identity::fixed(&tls, None)));
        dialer.external = Some(External { authorization, ..External::default() });
        Ok(Some(address(loopback(listen.client), loopback(listen.webhook), dialer)))
    }

    /// Stops a local load balancer. Returns a message if it had exited, or did not stop.
    pub(crate) async fn stop_balancer(&self) -> Option<String> {
        let process = self.balancer.lock().take()?;
        process.stop().await.err().map(|error| format!("the load balancer: {error:#}"))
    }
}

/// The text of `balancer.toml`.
fn generator_input(back_end: BackEnd, nodes: &[Ports], listen: Ports, tls_dir: &Path) -> String {
    let server = |(ports, id): (&Ports, u16)| {
        let at = |port| SocketAddr::from((network::host(back_end, id), port)).to_string();
        toml::toml! {
            client = (at(ports.client))
            webhook = (at(ports.webhook))
            admin = (at(ports.admin))
        }
    };
    let servers: Vec<Table> = nodes.iter().zip(1..).map(server).collect();
    let servers = toml::Value::from(servers);

    let input = toml::toml! {
        [servers]
        nodes = servers
        tls = true
        webhook_tls = true
        tls_name = "localhost"
        [listen]
        public = (loopback(listen.webhook))
        portals = (loopback(listen.client))
        client = (loopback(listen.peer))
        admin = (loopback(listen.admin))
        status = (loopback(listen.metrics))
        [process]
        tls_dir = (tls_dir.display().to_string())
        foreground = true
    };
    input.to_string()
}

/// A running load balancer. It is killed with its workers when it is dropped.
pub(crate) struct Process {
    child: Child,
    log: PathBuf,
    journal: Journal,
    undo: Undo,
    claim: ports::Claim,
}

impl Process {
    fn start(
        program: BalancerProgram,
        directory: &Path,
        namespace: Option<&Namespace>,
        journal: &Journal,
        claim: ports::Claim,
    ) -> anyhow::Result<Self> {
        let log = directory.join(LOG);
        let mut command = Command::new(find_balancer(program)?);
        match program {
            BalancerProgram::Haproxy => command.args(["-db", "-f", "haproxy.cfg"]),
            BalancerProgram::Nginx => {
                command.args(["-c", "nginx.conf", "-e", "stderr", "-p"]).arg(directory)
            }
        };
        command
            // The clean-up recognises the process and its workers by their working directory.
            .current_dir(directory)
            .stdin(Stdio::null())
            .stdout(append_to(&log)?)
            .stderr(append_to(&log)?)
            .process_group(0)
            .kill_on_drop(true);

        let child = spawn(&mut command, namespace).context(program.name())?;
        let pid = child.id().context("the new process has no id")?;
        let undo = Undo::Kill(ProcessIdentity::of(pid)?);
        journal.will(&undo).context("writing the undo journal")?;
        Ok(Self { child, log, journal: journal.clone(), undo, claim })
    }

    async fn wait_listening(&mut self, dialer: &Dialer) -> anyhow::Result<()> {
        let status = loopback(self.claim.ports[0].metrics);
        let deadline = Deadline::after(limits::READY_DEADLINE);

        while dialer.dial(&status).await.is_err() {
            if self.child.try_wait()?.is_some() || deadline.has_passed() {
                bail!("it does not listen: {}", fs::read_to_string(&self.log)?.trim());
            }
            sleep(limits::BALANCER_POLL_INTERVAL).await;
        }
        Ok(())
    }

    async fn stop(mut self) -> anyhow::Result<()> {
        let early_exit = self.child.try_wait()?;
        self.signal_group(Signal::SIGTERM);
        timeout(KILL_DEADLINE, self.child.wait()).await.context("it survived SIGTERM")??;
        self.journal.done(&self.undo).context("writing the undo journal")?;

        if let Some(status) = early_exit {
            bail!("it exited unexpectedly with {status}; see {}", self.log.display());
        }
        Ok(())
    }

    /// Does nothing once the process has been reaped, because its id may then be reused.
    fn signal_group(&self, signal: Signal) {
        if let Some(pid) = self.child.id() {
            let _already_exited = killpg(Pid::from_raw(pid.cast_signed()), signal);
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.signal_group(Signal::SIGKILL);
    }
}
