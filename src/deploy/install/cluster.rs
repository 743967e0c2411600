//! The installer's calls to the running cluster. The addresses and credentials are the folder's.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::future::join_all;
use stampede_base::exit::Failure;
use stampede_client::connection::credentials::Credentials;
use stampede_client::connection::{Call, Servers};
use stampede_client::limits::{BALANCER_NOTICE_TIME, HEALTH_POLL_INTERVAL, HEALTH_POLL_TIMEOUT};
use stampede_client::status::status_within;
use stampede_client::{Global, contexts, drain, note};
use stampede_config::{Config, serial_key};
use stampede_domain::Role;
use stampede_proto::admin::admin_service_client::AdminServiceClient;
use stampede_proto::admin::{GetSerialKeysRequest, GetStatusRequest};
use tokio::time::{Instant, sleep};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;

use super::changes::refuse;
use super::survey::{Node, Restart, Survey};
use crate::generate::folder::newest_client;
use crate::generate::machine::{CERTS, at_port, host_of, member_hosts};
use crate::generate::secrets;

pub(super) struct Cluster {
    /// Has the admin address of each of `hosts`.
    pub(super) global: Global,
    hosts: Vec<String>,
    client_port: u16,
    /// The node that this run has drained, and has not yet restarted or removed.
    drained: Cell<Option<u64>>,
}

impl Cluster {
    /// Finds the cluster through the listed hosts, and adds the members that are not listed.
    pub(super) async fn find(
        global: &Global,
        dir: &Path,
        config: &Config,
        listed: &[String],
    ) -> (Self, Survey) {
        let credentials = credentials(global, dir, config);
        let at = |hosts: &[String]| {
            let admin = hosts.iter().map(|host| admin_address(config, host)).collect();
            let global = global.aimed_at(admin, credentials.clone());
            let client_port = config.listen.client.port();
            Self { global, hosts: hosts.to_vec(), client_port, drained: Cell::default() }
        };

        let survey = at(listed).survey().await;
        let others = if survey.0.is_empty() { member_hosts(config) } else { survey.member_hosts() };
        let hosts: BTreeSet<_> = listed.iter().cloned().chain(others).collect();

        let cluster = at(&Vec::from_iter(hosts));
        let survey = cluster.survey_until(|it| it.has_leader() || it.members().is_empty()).await;
        (cluster, survey)
    }

    /// Gives a brief disturbance, such as an election, time to pass. Returns the last survey.
    pub(super) async fn survey_until(&self, is_settled: impl Fn(&Survey) -> bool) -> Survey {
        self.survey_within(self.global.timeout, is_settled).await
    }

    pub(super) async fn survey_within(
        &self,
        within: Duration,
        is_settled: impl Fn(&Survey) -> bool,
    ) -> Survey {
        let deadline = Instant::now() + within;
        loop {
            let survey = self.survey().await;
            if is_settled(&survey) || Instant::now() >= deadline {
                return survey;
            }
            sleep(HEALTH_POLL_INTERVAL).await;
        }
    }

    /// Fails with the cause if no node responds.
    pub(super) async fn check_contact(&self) -> Result<(), Failure> {
        let call = Call::read("asking the running nodes for their state");
        let servers = self.global.admins();
        let response =
            servers.send(&call, AdminServiceClient::get_status, &GetStatusRequest {}).await;
        response.map(drop).map_err(|failure| {
            let next = format!(
                "{}; if the nodes' certificates have expired, renew them in a run that changes \
                 nothing else; if the cluster is down anyway, stop its nodes with systemctl first",
                failure.next
            );
            Failure { next, ..failure }
        })
    }

    /// Stops calling a machine that has left the cluster.
    pub(super) fn keep_only(&mut self, hosts: &[String]) {
        let all = self.hosts.drain(..).zip(self.global.admin.drain(..));
        (self.hosts, self.global.admin) = all.filter(|(host, _)| hosts.contains(host)).unzip();
    }

    pub(super) async fn survey(&self) -> Survey {
        let nodes = self.hosts.iter().zip(&self.global.admin).map(async |(host, address)| {
            let status = status_within(&self.global, address, HEALTH_POLL_TIMEOUT).await.ok()?;
            let member = status.members.iter().find(|member| member.node_id == status.node_id);
            let client = member.map(|member| member.client_address.clone());
            let is_ready = self.is_ready(client.unwrap_or(at_port(host, self.client_port))).await;
            Some(Node { host: host.clone(), status, is_ready })
        });
        Survey(join_all(nodes).await.into_iter().flatten().collect())
    }

    async fn is_ready(&self, address: String) -> bool {
        let server = Servers { timeout: HEALTH_POLL_TIMEOUT, ..self.global.admin_at(&address) };
        let call = Call::read("checking a node's health");
        let response =
            server.send(&call, HealthClient::check, &HealthCheckRequest::default()).await;
        response.is_ok_and(|response| response.status() == ServingStatus::Serving)
    }

    /// Refuses a configuration that lacks a serial key of the ledger. No flag overrides this.
    pub(super) async fn check_serial_keys(&self, config: &Config) -> Result<(), Failure> {
        let ours: Vec<_> =
            serial_key::read_keys(config)?.checks().iter().map(hex::encode).collect();
        let call = Call::read("reading the serial keys");
        let servers = self.global.admins();
        let ledger = servers
            .send(&call, AdminServiceClient::get_serial_keys, &GetSerialKeysRequest {})
            .await?;

        match ledger.keys.iter().find(|key| !ours.contains(&key.key_check)) {
            None => Ok(()),
            Some(key) => refuse(
                format!("this folder is out of date: it lacks the serial key {}", key.key_check),
                "use the newest copy of the folder, or list that key's file in serials.more_key_files",
            ),
        }
    }

    /// Decides how a node may be restarted.
    pub(super) async fn restart(&self, host: &str) -> Result<Restart, Failure> {
        let is_settled =
            |survey: &Survey| survey.restart(host).is_ok_and(|how| how != Restart::Unready);
        self.survey_until(is_settled).await.restart(host)
    }

    /// Drains a node, and gives load balancers time to notice.
    pub(super) async fn drain(&self, id: u64) -> Result<(), Failure> {
        self.drained.set(Some(id));
        let drained = async {
            drain::until_drained(&self.global, id).await?;
            sleep(BALANCER_NOTICE_TIME).await;
            // Another node may have failed meanwhile.
            drain::until_drained(&self.global, id).await
        };

        let Err(failure) = drained.await else { return Ok(()) };
        refuse(
            format!("the cluster cannot spare node {id} now: {}", failure.message),
            "check `stampede health`, and run the installer again",
        )
    }

    /// Records that the drained node has been restarted or removed.
    pub(super) fn forget_drain(&self) {
        self.drained.set(None);
    }

    /// Ends the drain that a failure or an interruption has left.
    pub(super) async fn undrain(&self) {
        let Some(id) = self.drained.take() else { return };
        if drain::end_drain(&self.global, id).await.is_err() {
            note!("warning: if node {id} is still drained, run `stampede undrain {id}`");
        }
    }

    pub(super) async fn until_serving(&self, host: &str, wait: Duration) -> bool {
        until_steady(wait, async || self.survey().await.serves(host)).await
    }
}

/// Waits until `is_ready` has been true for long enough that load balancers have noticed.
pub(super) async fn until_steady(wait: Duration, is_ready: impl AsyncFn() -> bool) -> bool {
    let deadline = Instant::now() + wait;
    let mut since = None;
    loop {
        since = is_ready().await.then(|| since.unwrap_or_else(Instant::now));
        match since {
            Some(since) if since.elapsed() >= BALANCER_NOTICE_TIME => return true,
            None if Instant::now() >= deadline => return false,
            _ => sleep(HEALTH_POLL_INTERVAL).await,
        }
    }
}

pub(super) fn admin_address(config: &Config, host: &str) -> String {
    let founder = config.cluster.members.iter().find(|member| host_of(&member.peer) == host);
    let configured = founder.and_then(|member| member.admin.clone());
    configured.unwrap_or_else(|| at_port(host, config.listen.admin.port()))
}

/// Prefers the flags, then the context's admin certificate among the secrets, and then the newest
/// one there. Without the secrets, it takes the context's certificate from wherever that is.
fn credentials(global: &Global, dir: &Path, config: &Config) -> Credentials {
    let certs = secrets::place(dir).join(CERTS);
    let (_, saved) =
        contexts::selected(Some(&config.cluster.name)).ok().flatten().unwrap_or_default();
    let of_context = Credentials::read(saved.tls_dir.as_deref(), None);
    let own_key = of_context.certificate().map(|certificate| certificate.public_key);

    let own = newest_client(&certs, Role::Admin, |found| Some(found.public_key) == own_key);
    let of_folder = own.or_else(|| newest_client(&certs, Role::Admin, |_| true)).or(saved.tls_dir);
    let of_folder = of_folder.filter(|_| config.security.tls_dir.is_some());

    let given =
        |flag: &Option<String>| flag.clone().filter(|path| !path.is_empty()).map(PathBuf::from);
    let tls_dir = given(&global.tls_dir).or(of_folder);
    Credentials::read(tls_dir.as_deref(), given(&global.api_key_file).as_deref())
}
