//! A cluster with every feature of a deployment on, and the checks that each did its work.

use std::fs;
use std::time::{Duration, Instant};

use serde_json::Value;
use stampede_test_support::gateways::{Gateways, midtrans};
use tempfile::TempDir;

use super::receiver::Receiver;
use super::refunds::Refunds;
use crate::compare::nodes::set_quotas;
use crate::compare::system::{Servers, eventually};
use crate::load::Window;
use crate::load::buyers::Buyers;
use crate::support::cluster::Cluster;
use crate::support::failed::BenchError;
use crate::support::{process, settings};

/// Each look at the backups starts a process, which takes CPU time from the nodes.
const BACKUP_POLL: Duration = Duration::from_millis(200);

pub struct Deployment {
    pub cluster: Cluster,
    portal_key: String,
    clerk_key: String,
    receiver: Receiver,
    refunds: Refunds,
    /// The backups and the secrets.
    folder: TempDir,
}

/// The work that one load caused beside its sales.
#[derive(Clone, Copy, Default)]
pub struct Background {
    /// The rate of sales if the wait for their last webhook counts as part of the load.
    pub sustained_per_second: f64,
    pub webhooks: usize,
    pub webhook_lag_ms_p50: u64,
    pub webhook_lag_ms_max: u64,
    pub refunds: u64,
    pub archived_through: u64,
}

impl Deployment {
    pub async fn start() -> Result<Self, BenchError> {
        let folder = TempDir::new()?;
        let gateways = Gateways::start();
        let cluster = Cluster::start_with_tls(&configure(&folder, &gateways).await?).await;
        set_quotas(&cluster).await?;

        let portal_key = create_key(&cluster, "portal").await?;
        // A gateway gets no printed codes, which would spare work that the bare cluster does.
        let clerk_key = create_key(&cluster, "clerk").await?;
        let receiver = Receiver::register(&cluster).await?;
        let refunds = Refunds::turn_on(&cluster, gateways).await?;
        Ok(Self { cluster, portal_key, clerk_key, receiver, refunds, folder })
    }

    /// Returns buyers at the leader, who have API keys and no certificates.
    pub async fn buyers(&self, connections: usize) -> Result<Buyers, BenchError> {
        let leader = self.cluster.leader().await;
        let connect = |key| self.cluster.connections_with_key(leader, key, connections);
        Ok(Buyers::new(connect(&self.portal_key).await?, connect(&self.clerk_key).await?))
    }

    /// Runs `sales` with their share of refunds. It fails unless every order is issued, announced
    /// by a webhook and archived, and every refund is paid.
    pub async fn run(
        &self,
        sales: impl Future<Output = Result<Window, BenchError>>,
    ) -> Result<(Window, Background), BenchError> {
        let buyers = self.buyers(1).await?;
        let issued_before = self.cluster.count_issued().await?;

        let begun = Instant::now();
        let (window, refunds) = self.refunds.make_due_during(&buyers, sales).await?;
        let selling = begun.elapsed();
        let last_index = self.applied_index().await?;

        let lags_ms = self.receiver.take_lags_ms(window.completed).await?;
        let selling_share = selling.div_duration_f64(begun.elapsed());

        let issued = self.cluster.count_issued().await?;
        BenchError::check_issued(issued_before + window.completed, issued)?;
        self.refunds.until_paid(&self.cluster).await?;
        let archived_through = self.until_backup_reaches("archived_through", last_index).await?;

        let background = Background {
            sustained_per_second: window.per_second() * selling_share,
            webhooks: lags_ms.len(),
            webhook_lag_ms_p50: lags_ms.get(lags_ms.len() / 2).copied().unwrap_or_default(),
            webhook_lag_ms_max: lags_ms.last().copied().unwrap_or_default(),
            refunds,
            archived_through,
        };
        Ok((window, background))
    }

    /// Waits for the first backup, before which nothing is archived.
    pub async fn until_backed_up(&self) -> Result<(), BenchError> {
        self.until_backup_reaches("log_index", 0).await.map(drop)
    }

    async fn applied_index(&self) -> Result<u64, BenchError> {
        let status = self.cluster.status(self.cluster.leader().await).await;
        let status = status.ok_or_else(|| BenchError::failed("reading the status", "no answer"))?;
        Ok(status.applied_index)
    }

    /// Waits until a column of `backup list` reaches a log index, and returns the column's value.
    async fn until_backup_reaches(&self, column: &str, index: u64) -> Result<u64, BenchError> {
        eventually(async || {
            tokio::time::sleep(BACKUP_POLL).await;
            let mut list = settings::stampede();
            list.args(["backup", "list", "-o", "json"]).arg(self.folder.path().join("backups"));
            let backups = process::run(list).await?.json()?;

            backups[0][column].as_u64().filter(|reached| *reached >= index).ok_or_else(|| {
                BenchError::failed("backing up", format!("{column} is below {index}: {backups}"))
            })
        })
        .await
    }
}

/// Writes the secrets into `folder`, and returns the sections of a node's configuration.
async fn configure(folder: &TempDir, gateways: &Gateways) -> Result<String, BenchError> {
    let folder = folder.path();
    fs::write(folder.join("midtrans.keys"), midtrans::SERVER_KEY)?;
    fs::create_dir(folder.join("backups"))?;

    let mut keygen = settings::stampede();
    keygen.args(["backup", "keygen", "-o", "json"]).arg(folder.join("identity.txt"));
    let recipient = text(&process::run(keygen).await?.json()?, "recipient")?;

    let folder = folder.display();
    let midtrans = gateways.midtrans;
    Ok(format!(
        r#"
[raft]
profile = "zone"

[gateways]
midtrans_keys_file = "{folder}/midtrans.keys"
midtrans_status_address = "{midtrans}"

[refunds]
# The default would leave most refunds until after the window.
per_second = 200

[backup]
target = "{folder}/backups"
recipients = ["{recipient}"]
# The default is longer than a window.
archive_interval = "1s"
serial_leases = true
lease_stamps_min = 10000000
"#
    ))
}

async fn create_key(cluster: &Cluster, role: &str) -> Result<String, BenchError> {
    let create = cluster.command(&["key", "create", role, "bench"]).await;
    text(&process::run(create).await?.json()?, "key")
}

fn text(output: &Value, key: &str) -> Result<String, BenchError> {
    let missing = || BenchError::failed("reading a command's output", format!("it has no {key}"));
    output[key].as_str().map(str::to_owned).ok_or_else(missing)
}
