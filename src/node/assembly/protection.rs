//! A node's certificates and gateway secrets, and the protection of each port that follows from
//! them.

use std::io;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use arc_swap::{ArcSwap, ArcSwapOption};
use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_config::Config;
use stampede_config::gateway_secrets::{self, Digests, SecretFile};
use stampede_config::tls_dir::{self, check};
use stampede_gateways::{Secret, SharedSecrets, SharedSnapKeys, SnapKey};
use stampede_health::limits::READY_APPLY_LAG_ENTRIES_MAX;
use stampede_net::Listener;
use stampede_net::security::{
    Acceptor, Access, Certificate, Dialer, Findings, HttpsCertificate, Port, Recorder, Tls,
    format_time,
};
use stampede_peers::{ClusterNode, node_keys};
use strum::IntoEnumIterator;
use tokio::net::{TcpListener, UnixListener};

use super::join::advertised_addresses;
use super::reload::{self, Files};
use super::{RunningNode, read_gateway_secrets};
use crate::limits::RELOAD_INTERVAL;
use crate::metrics::{Reloaded, SecurityStats};

/// Reads the node's own certificates, and the webhook port's. Also returns the problems that did
/// not prevent loading.
///
/// # Errors
/// Names the key, the file and the problem.
pub fn check_certificates(config: &Config) -> Result<(SecurityStats, Findings), Failure> {
    let refused =
        |key: &'static str| move |problem| certificate_failure(format!("{key}: {problem}"));
    let node =
        config.security.tls_dir.as_deref().map(|folder| check::node(folder, &client_hosts(config)));
    let (node, node_findings) = node.transpose().map_err(refused("security.tls_dir"))?.unzip();
    let webhook = config.gateways.tls_dir.as_deref().map(check::https);
    let (webhook, webhook_findings) =
        webhook.transpose().map_err(refused("gateways.tls_dir"))?.unzip();
    let mut findings = node_findings.unwrap_or_default();
    findings.add(webhook_findings.unwrap_or_default());
    let webhook =
        webhook.map(|pair| Arc::new(ArcSwap::from_pointee(HttpsCertificate::from(&pair))));
    Ok((
        SecurityStats::new(node.map(|node| Tls::new(node, config.security.tls)), webhook),
        findings,
    ))
}

pub fn certificate_failure(message: String) -> Failure {
    Failure::new(
        Code::Configuration,
        message,
        "see `stampede cert inspect` and docs/operate/certificates.md",
    )
}

/// Returns the hosts at which the configuration tells clients to call this node.
fn client_hosts(config: &Config) -> Vec<String> {
    let me = config.cluster.members.iter().find(|member| member.id == config.node.id);
    let addresses = advertised_addresses(config)
        .ok()
        .map(|at| at.client)
        .into_iter()
        .chain(me.and_then(|me| me.admin.clone()));
    let mut hosts: Vec<_> =
        addresses.filter_map(|address| Some(address.rsplit_once(':')?.0.to_owned())).collect();
    hosts.dedup();
    hosts
}

fn log_findings(findings: &Findings) {
    for problem in findings.mistakes.iter().chain(&findings.warnings) {
        tracing::warn!(event = "certificate_problem", "{problem}");
    }
}

/// Logs a reload. Warns of each name in `previous` that the new certificate lacks, because clients
/// that use that name will now fail.
fn log_reload(files: Reloaded, previous: &[String], own: &Certificate, mut findings: Findings) {
    let names = own.hosts.join(",");
    let expires_at = format_time(own.not_after);
    tracing::info!(
        event = "reloaded",
        files = files.name(),
        names,
        expires_at,
        "certificates reloaded"
    );
    let dropped = previous.iter().filter(|host| !own.hosts.contains(host));
    findings
        .warnings
        .extend(dropped.map(|host| format!("the new certificate no longer has the name {host:?}")));
    log_findings(&findings);
}

/// Logs the certificates' problems again each time a CA expires. Runs for as long as the runtime
/// lives.
async fn watch_authorities(tls: Tls) {
    let mut since = clock::unix_ms() / 1_000;
    loop {
        tokio::time::sleep(RELOAD_INTERVAL).await;
        let certificates = tls.current();
        let now = clock::unix_ms() / 1_000;
        if certificates.next_expiry(&[], std::mem::replace(&mut since, now)) < now {
            log_findings(&certificates.findings(&[]));
        }
    }
}

/// Reads the key of Xendit's API, and those of Midtrans' SNAP notifications.
pub(super) fn read_gateway_keys(
    config: &Config,
) -> Result<(Option<Secret>, Vec<SnapKey>), Failure> {
    gateway_secrets::xendit_api_key(&config.gateways)
        .and_then(|api_key| Ok((api_key, gateway_secrets::snap_keys(&config.gateways)?)))
        .map_err(|problem| {
            Failure::new(
                Code::Configuration,
                problem,
                "write the key as shown in the gateway's dashboard",
            )
        })
}

pub(super) struct Protection {
    pub(super) gateway_secrets: SharedSecrets,
    pub(super) xendit_api_key: Arc<ArcSwapOption<Secret>>,
    pub(super) snap_keys: SharedSnapKeys,
    pub(super) secret_digests: Arc<ArcSwap<Digests>>,
    pub(super) stats: Arc<SecurityStats>,
}

impl Protection {
    /// Reads the files, and reloads them for as long as the runtime lives.
    pub(super) fn watch(config: &Config) -> Result<Self, Failure> {
        let gateways = config.gateways.clone();
        let secret_files = SecretFile::iter().filter_map(|file| file.path(&gateways));
        let secret_files = Files::new(secret_files.map(PathBuf::from));
        let in_folder = |folder: &Option<PathBuf>| {
            folder.clone().map(|at| (Files::new(tls_dir::FILES.map(|name| at.join(name))), at))
        };
        let node_files = in_folder(&config.security.tls_dir);
        let webhook_files = in_folder(&gateways.tls_dir);
        let hangups = reload::hangups()?;
        let digests = gateway_secrets::digests(&gateways).map_err(|problem| {
            Failure::new(
                Code::Configuration,
                problem,
                "correct the path, or the file's permissions",
            )
        })?;
        let secret_digests = Arc::new(ArcSwap::from_pointee(digests));
        let gateway_secrets = SharedSecrets::new(Arc::new(read_gateway_secrets(config)?).into());
        let (api_key, snap_keys) = read_gateway_keys(config)?;
        let xendit_api_key = Arc::new(ArcSwapOption::from_pointee(api_key));
        let snap_keys = Arc::new(ArcSwap::from_pointee(snap_keys));
        let (stats, findings) = check_certificates(config)?;
        let stats = Arc::new(stats);
        log_findings(&findings);

        let secrets = gateway_secrets.clone();
        let api_key = xendit_api_key.clone();
        let snap = snap_keys.clone();
        let digests = secret_digests.clone();
        reload::watch(Reloaded::GatewaySecrets, secret_files, hangups, stats.clone(), move || {
            let new_digests = gateway_secrets::digests(&gateways)?;
            let new = gateway_secrets::read(&gateways)?;
            let new_api_key = gateway_secrets::xendit_api_key(&gateways)?;
            let files = Reloaded::GatewaySecrets.name();
            let midtrans = new.midtrans.len();
            let xendit = new.xendit.len();
            snap.store(Arc::new(gateway_secrets::snap_keys(&gateways)?));
            secrets.store(Arc::new(new));
            api_key.store(new_api_key.map(Arc::new));
            digests.store(Arc::new(new_digests));
            tracing::info!(
                event = "reloaded",
                files,
                midtrans,
                xendit,
                "gateway secrets reloaded; other settings need a restart"
            );
            Ok(())
        });
        if let Some(((files, folder), tls)) = node_files.zip(stats.node.clone()) {
            let hosts = client_hosts(config);
            tokio::spawn(watch_authorities(tls.clone()));
            reload::watch(
                Reloaded::NodeCertificates,
                files,
                reload::hangups()?,
                stats.clone(),
                move || {
                    let previous = tls.current();
                    let (certificates, findings) = check::node(&folder, &hosts)?;
                    tls.replace(certificates)
                        .map_err(|problem| tls_dir::within(&folder, &problem))?;
                    log_reload(
                        Reloaded::NodeCertificates,
                        &previous.own.hosts,
                        &tls.current().own,
                        findings,
                    );
                    Ok(())
                },
            );
        }
        if let Some(((files, folder), certificate)) = webhook_files.zip(stats.webhook.clone()) {
            reload::watch(
                Reloaded::WebhookCertificate,
                files,
                reload::hangups()?,
                stats.clone(),
                move || {
                    let (pair, findings) = check::https(&folder)?;
                    let previous = certificate.swap(Arc::new((&pair).into()));
                    log_reload(
                        Reloaded::WebhookCertificate,
                        &previous.hosts,
                        &pair.certificate()?,
                        findings,
                    );
                    Ok(())
                },
            );
        }
        Ok(Self { gateway_secrets, xendit_api_key, snap_keys, secret_digests, stats })
    }

    /// Records the members' TLS keys and refuses the keys of removed nodes, until `closed`.
    pub(super) fn lock_out_removed_nodes(
        &self,
        running: &RunningNode,
        closed: impl Future<Output = ()> + Send + 'static,
    ) {
        let Some(tls) = self.stats.node.clone() else { return };
        let keeping = node_keys::keep(running.node.clone(), running.peers.clone(), tls);
        tokio::spawn(async {
            tokio::select! {
                () = keeping => {}
                () = closed => {}
            }
        });
    }

    pub(super) fn dialer(&self) -> Dialer {
        Dialer::of_node(self.stats.node.as_ref())
    }

    pub(super) fn grpc(
        &self,
        tcp: TcpListener,
        port: Port,
        config: &Config,
        node: &ClusterNode,
    ) -> Listener {
        let tls = self.stats.node.as_ref();
        let denials = self.stats.denials.clone();
        let access = Access::new(
            config.security.enforces_roles(),
            tls,
            node.ledger().clone(),
            is_behind(node.clone()),
            denials,
        );
        let access = access.recording_with(Recorder::for_node(node));
        Listener { acceptor: self.acceptor(port), access, ..tcp.into() }
    }

    pub(super) fn metrics(&self, tcp: TcpListener, config: &Config) -> Listener {
        let acceptor = if config.security.metrics_tls {
            self.acceptor(Port::Http)
        } else {
            Acceptor::Plaintext
        };
        Listener { acceptor, ..tcp.into() }
    }

    pub(super) fn webhook(&self, tcp: TcpListener, config: &Config) -> Listener {
        let acceptor = match &self.stats.webhook {
            Some(certificate) => Acceptor::Https(certificate.clone(), self.stats.denials.clone()),
            None if config.gateways.tls => self.acceptor(Port::Http),
            None => Acceptor::Plaintext,
        };
        Listener { acceptor, ..tcp.into() }
    }

    pub(super) fn acceptor(&self, port: Port) -> Acceptor {
        self.stats.node.clone().map_or(Acceptor::Plaintext, |tls| {
            Acceptor::Node(tls, port, self.stats.denials.clone())
        })
    }
}

/// Returns a function that tells whether this node's ledger may lag too far to be trusted for
/// checking credentials.
fn is_behind(node: ClusterNode) -> impl Fn() -> bool + Send + Sync {
    move || {
        !node.health().has_caught_up()
            || node.health().is_cut_off()
            || node.health().entries_behind() > READY_APPLY_LAG_ENTRIES_MAX
    }
}

/// The file of the local socket, which is removed when this is dropped.
pub(super) struct SocketFile(PathBuf);

impl SocketFile {
    /// Returns the file, the socket and its owner.
    pub(super) fn bind(path: PathBuf) -> Result<(Self, (UnixListener, u32)), Failure> {
        let bound = bind_socket(&path).map_err(|error| {
            let message =
                format!("listen.local_socket: cannot listen on {}: {error}", path.display());
            Failure::new(
                Code::Failed,
                message,
                "set it to an unused path of at most 107 bytes, in a folder of the node's user",
            )
        })?;
        Ok((Self(path), bound))
    }
}

fn bind_socket(path: &Path) -> io::Result<(UnixListener, u32)> {
    let is_socket = path.symlink_metadata().is_ok_and(|stat| stat.file_type().is_socket());
    // A killed node leaves its socket behind.
    if is_socket && std::os::unix::net::UnixStream::connect(path).is_err() {
        std::fs::remove_file(path)?;
    }
    let socket = UnixListener::bind(path)?;
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600))?;
    Ok((socket, path.metadata()?.uid()))
}

impl Drop for SocketFile {
    fn drop(&mut self) {
        // If the removal fails, the next start removes the file.
        let _ = std::fs::remove_file(&self.0);
    }
}
