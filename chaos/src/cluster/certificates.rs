//! Certificates of a local cluster with TLS, made with `stampede cert …` as an operator would.
//!
//! They are in a private temporary folder, so that no key is ever in the run's folder:
//!
//! ```text
//! ca-RANDOM/   a CA, with a folder for each certificate that it issued
//! node-N/      the security.tls_dir of a node
//! admin/       the --tls-dir of the operator's commands
//! sealer/      the --tls-dir of the sealers
//! ```

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use parking_lot::Mutex;
use stampede_chaos_host::undo::Journal;
use stampede_chaos_network::{Configs, Identity, Role, client_config};
use stampede_chaos_scenario::{CALLER_NAME, Scenario};
use tempfile::TempDir;
use tokio::process::Command;
use tokio::sync::watch;
use toml::Table;

use super::member_commands::{run_to_end, stdout_of_success};
use crate::limits;

const AUTHORITIES: &str = "ca.crt";
const BALANCER: &str = "balancer";
const SEALER: &str = "sealer";

/// A CA, with a certificate for each node and each role.
#[derive(Clone)]
pub struct Authority {
    folder: PathBuf,
    /// The CA's own certificate.
    pem: String,
    has_portals: bool,
}

impl Authority {
    fn client_folder(&self, role: Role) -> PathBuf {
        // The shared connections carry the calls of all portals. They use the admin's certificate,
        // because with a portal's certificate every order would count against that one portal's
        // quota.
        let role = if self.has_portals && role == Role::Portal { Role::Admin } else { role };
        self.folder.join(format!("{}-{}", role.name(), caller_name(role)))
    }

    fn configs(&self, trusted: &[&Self]) -> anyhow::Result<Configs> {
        let [portal, clerk, second_clerk, admin] =
            Role::ALL.map(|role| client_config(&bundle(trusted), Some(&self.client_folder(role))));
        Ok([portal?, clerk?, second_clerk?, admin?])
    }

    /// Returns an admin identity that this CA issued. The identity trusts servers whose
    /// certificates come from the `trusted` CAs, and is never renewed.
    pub fn admin(&self, trusted: &[&Self]) -> anyhow::Result<Identity> {
        Ok(Identity::local_admin(watch::channel(self.configs(trusted)?).1))
    }
}

fn caller_name(role: Role) -> &'static str {
    if role == Role::SecondClerk { "drill-second" } else { CALLER_NAME }
}

fn bundle(authorities: &[&Authority]) -> String {
    authorities.iter().map(|authority| authority.pem.as_str()).collect()
}

/// Everything that is needed to run `stampede cert`.
struct Issuer {
    program: PathBuf,
    cluster_name: String,
    nodes: u16,
    has_portals: bool,
    has_sealers: bool,
    /// The run folder. The commands run in it, so that the clean-up recognises them as part of the
    /// run.
    run: PathBuf,
    journal: Journal,
}

impl Issuer {
    fn node_names(&self) -> impl Iterator<Item = String> {
        (1..=self.nodes).map(node_name)
    }

    async fn create_authority(&self, within: &Path) -> anyhow::Result<Authority> {
        let folder = tempfile::Builder::new().prefix("ca-").tempdir_in(within)?.keep();
        self.cert(&folder, &["create-ca", &self.cluster_name]).await?;
        self.cert(&folder, &["create-node", &self.node_names().collect::<Vec<_>>().join(",")])
            .await?;
        for role in Role::ALL {
            self.cert(&folder, &["create-client", role.name(), caller_name(role)]).await?;
        }
        if self.has_sealers {
            self.cert(&folder, &["create-client", SEALER, CALLER_NAME]).await?;
        }
        let pem = fs::read_to_string(folder.join(AUTHORITIES))?;
        Ok(Authority { folder, pem, has_portals: self.has_portals })
    }

    async fn cert(&self, folder: &Path, arguments: &[&str]) -> anyhow::Result<()> {
        let mut command = Command::new(&self.program);
        command.arg("cert").args(arguments).arg("--dir").arg(folder).current_dir(&self.run);
        let shown = format!("stampede cert {}", arguments.join(" "));
        let deadline = limits::CERT_COMMAND_DEADLINE;
        let output = run_to_end(&mut command, None, &shown, &self.journal, deadline).await;
        let ran = output.and_then(|output| stdout_of_success(output, &shown));
        // The command involves no node, so its failure must not blame the cluster.
        ran.map(drop).map_err(|error| anyhow!("{error:#}"))
    }
}

fn node_name(node: u16) -> String {
    format!("node-{node}")
}

pub struct Certificates {
    issuer: Issuer,
    folder: TempDir,
    /// The CA of the clients' certificates.
    current: Mutex<Authority>,
    configs: watch::Sender<Configs>,
}

impl Certificates {
    /// Creates a CA and installs its certificates, if the scenario has TLS.
    pub(crate) async fn for_scenario(
        scenario: &Scenario,
        program: &Path,
        cluster_name: &str,
        run: &Path,
        journal: &Journal,
    ) -> anyhow::Result<Option<Self>> {
        if !scenario.cluster.tls {
            return Ok(None);
        }
        let program = program.to_owned();
        let cluster_name = cluster_name.to_owned();
        let run = run.to_owned();
        let issuer = Issuer {
            program,
            cluster_name,
            nodes: scenario.cluster.nodes,
            has_portals: scenario.portals.is_some(),
            has_sealers: scenario.documents.is_some(),
            run,
            journal: journal.clone(),
        };
        Self::create(issuer).await.map(Some).context("creating the certificates")
    }

    async fn create(issuer: Issuer) -> anyhow::Result<Self> {
        let folder = tempfile::Builder::new()
            .prefix("stampede-drill-")
            .permissions(Permissions::from_mode(0o700))
            .tempdir()?;
        let first = issuer.create_authority(folder.path()).await?;
        let configs = watch::Sender::new(first.configs(&[&first])?);
        let certificates = Self { issuer, folder, current: Mutex::new(first.clone()), configs };
        certificates.set_trust_of_nodes(&[&first])?;
        certificates.install_on_nodes(&first)?;
        certificates.install_on_clients(&first, &[&first])?;
        Ok(certificates)
    }

    /// The settings that turn on TLS and roles for a node.
    pub(crate) fn node_settings(&self, node: u16) -> anyhow::Result<Table> {
        let folder = self.folder.path().join(node_name(node));
        let folder = folder.to_str().context("the temporary folder's name is not valid UTF-8")?;
        // The path of a socket in the data directory could exceed the kernel's limit.
        let socket = format!("{folder}.sock");
        Ok(toml::toml! {
            [security]
            tls_dir = folder
            insecure = false
            [listen]
            local_socket = socket
        })
    }

    /// The identity with which the tool calls as an admin. It always has the current certificates.
    pub(crate) fn identity(&self) -> Identity {
        Identity::local_admin(self.configs.subscribe())
    }

    pub(crate) fn admin_folder(&self) -> PathBuf {
        self.folder.path().join(Role::Admin.name())
    }

    pub(crate) fn sealer_folder(&self) -> PathBuf {
        self.folder.path().join(SEALER)
    }

    /// Issues the load balancer's server certificate, and returns its folder.
    pub(crate) async fn issue_for_balancer(&self) -> anyhow::Result<PathBuf> {
        let authority = self.current().folder;
        self.issuer.cert(&authority, &["create-node", BALANCER]).await?;
        Ok(authority.join(BALANCER))
    }

    pub fn current(&self) -> Authority {
        self.current.lock().clone()
    }

    /// Creates another CA with its certificates, and installs none of them.
    pub async fn create_authority(&self) -> anyhow::Result<Authority> {
        self.issuer.create_authority(self.folder.path()).await
    }

    pub fn set_trust_of_nodes(&self, trusted: &[&Authority]) -> anyhow::Result<()> {
        self.issuer.node_names().try_for_each(|name| {
            replace(&self.folder.path().join(name), AUTHORITIES, &bundle(trusted))
        })
    }

    pub fn install_on_nodes(&self, authority: &Authority) -> anyhow::Result<()> {
        self.issuer.node_names().try_for_each(|name| {
            copy_pair(&authority.folder.join(&name), &self.folder.path().join(name))
        })
    }

    /// Makes the tool's clients and the sealers reconnect with the certificates of `authority`.
    pub fn install_on_clients(
        &self,
        authority: &Authority,
        trusted: &[&Authority],
    ) -> anyhow::Result<()> {
        replace(&self.admin_folder(), AUTHORITIES, &bundle(trusted))?;
        copy_pair(&authority.client_folder(Role::Admin), &self.admin_folder())?;
        if self.issuer.has_sealers {
            let issued = authority.folder.join(format!("{SEALER}-{CALLER_NAME}"));
            replace(&self.sealer_folder(), AUTHORITIES, &bundle(trusted))?;
            copy_pair(&issued, &self.sealer_folder())?;
        }
        self.configs.send_replace(authority.configs(trusted)?);
        self.current.lock().clone_from(authority);
        Ok(())
    }
}

fn copy_pair(from: &Path, to: &Path) -> anyhow::Result<()> {
    ["tls.key", "tls.crt"]
        .into_iter()
        .try_for_each(|name| replace(to, name, &fs::read_to_string(from.join(name))?))
}

/// Replaces a file atomically, by a rename. Only the owner can read the new file.
fn replace(folder: &Path, name: &str, text: &str) -> anyhow::Result<()> {
    fs::create_dir_all(folder)?;
    let file = tempfile::NamedTempFile::new_in(folder)?;
    fs::write(file.path(), text)?;
    file.persist(folder.join(name))
        .map(drop)
        .with_context(|| format!("replacing {name} in {}", folder.display()))
}
