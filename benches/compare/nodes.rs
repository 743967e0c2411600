//! stampede in the comparison: three nodes with the default configuration, loaded at the leader.

use std::ops::Range;

use stampede_proto::v1::ReadConsistency;
use tonic::Status;

use super::failover::RaftGroup;
use super::ledger::{self, Ledger};
use super::loads::{Kind, Load};
use super::system::{Servers, eventually};
use crate::load::grpc::{Connection, connections_for};
use crate::load::orders::{self, Ids};
use crate::load::realistic::{ACCOUNT_QUOTA_STAMPS, PORTAL_QUOTA_STAMPS, Stamps, Unpaid};
use crate::load::{Plan, Window};
use crate::support::cluster::Cluster;
use crate::support::failed::BenchError;
use crate::support::{process, scrape};

/// Table files of this size hold orders. The flushes of a new cluster write a few kilobytes.
const FLUSHED_MIB_MIN: f64 = 8.0;

impl Servers for Cluster {
    fn pids(&self) -> Vec<u32> {
        self.nodes().map(|node| self.pid(node)).collect()
    }

    async fn preload(&self, kind: Kind, count: u64) -> Result<Range<u64>, BenchError> {
        if kind.is_realistic() {
            let numbers = ledger::fill(self, count).await?;
            confirm_flush(self).await?;
            return Ok(numbers);
        }
        let first = orders::next_number();
        self.buyers(1).await?.batches(1, 100, Ids::Ordered, Plan::Orders(count)).await?;
        Ok(first..orders::next_number())
    }

    async fn write(
        &self,
        Load { kind, callers, size }: Load,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        let buyers = self.buyers(connections_for(callers)).await?;
        match kind {
            Kind::Batch => buyers.batches(callers, size, Ids::Ordered, plan).await,
            Kind::Random => buyers.batches(callers, size, Ids::Random, plan).await,
            Kind::Stream => buyers.stream(callers, size, plan).await,
            _ => buyers.unary(callers, plan).await,
        }
    }

    async fn read(
        &self,
        Load { kind, callers, .. }: Load,
        numbers: &Range<u64>,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        let consistency = if kind == Kind::Stale {
            ReadConsistency::Stale
        } else {
            ReadConsistency::Linearizable
        };
        self.buyers(connections_for(callers))
            .await?
            .reads(callers, numbers, consistency, plan)
            .await
    }

    async fn settle(&self) -> Result<(), BenchError> {
        self.caught_up().await;
        Ok(())
    }

    async fn count_issued(&self) -> Result<u64, BenchError> {
        Ok(self.orders_issued(self.leader().await).await)
    }
}

impl Ledger for Cluster {
    async fn open_sales(&self) -> Result<Unpaid, BenchError> {
        set_quotas(self).await?;
        self.buyers(1).await?.place_unpaid().await
    }

    async fn sell(
        &self,
        unpaid: &Unpaid,
        Load { kind, callers, size }: Load,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        let api = kind.api();
        self.buyers(connections_for(callers)).await?.sales(unpaid, api, callers, size, plan).await
    }

    async fn stamp(
        &self,
        stamps: &Stamps,
        callers: usize,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        self.buyers(connections_for(callers)).await?.stampings(stamps, callers, plan).await
    }

    async fn count_stampings(&self) -> Result<u64, BenchError> {
        Ok(self
            .status(self.leader().await)
            .await
            .and_then(|status| status.totals)
            .map_or(0, |totals| totals.stampings))
    }
}

impl RaftGroup for Cluster {
    async fn leading_member(&self) -> Result<usize, BenchError> {
        Ok(self.leader().await as usize - 1)
    }

    async fn connect(&self, member: usize) -> Result<Connection, BenchError> {
        Ok(self.connections(member as u64 + 1, "portal", 1).await?.remove(0))
    }

    async fn write_one(&self, connection: &Connection) -> Result<(), Status> {
        connection.call(orders::PLACE_ORDER, &orders::new_order()).await
    }
}

pub async fn set_quotas(cluster: &Cluster) -> Result<(), BenchError> {
    let set = async |flags: &str| {
        let mut command = cluster.command(&["portal", "quota", "set"]).await;
        command.args(flags.split(' '));
        process::run(command).await.map(drop)
    };
    if set("--help").await.is_err() {
        println!("this build of stampede has no quotas");
        return Ok(());
    }
    let flags =
        format!("--portal-limit {PORTAL_QUOTA_STAMPS} --account-limit {ACCOUNT_QUOTA_STAMPS}");
    // A new cluster may still be raising its feature level.
    eventually(async || set(&flags).await).await
}

async fn confirm_flush(cluster: &Cluster) -> Result<(), BenchError> {
    cluster.caught_up().await;
    for node in cluster.nodes() {
        let mib = eventually(async || flushed_mib(cluster, node).await).await?;
        println!("node {node} has flushed {mib:.0} MiB of its ledger");
    }
    Ok(())
}

/// Returns the size of a ledger's table files. It fails unless they hold orders and are at rest.
async fn flushed_mib(cluster: &Cluster, node: u64) -> Result<f64, BenchError> {
    let page = scrape::get(&cluster.metrics_address(node), "/metrics").await.unwrap_or_default();
    let mib = ledger_gauge(&page, "stampede_storage_tables_bytes")? / (1024.0 * 1024.0);
    let compactions = ledger_gauge(&page, "stampede_storage_compactions_running")?;
    if mib < FLUSHED_MIB_MIN || compactions > 0.0 {
        let cause = format!("node {node} has {mib:.0} MiB of tables and {compactions} compactions");
        return Err(BenchError::failed("waiting for a flush", cause));
    }
    Ok(mib)
}

fn ledger_gauge(page: &str, name: &str) -> Result<f64, BenchError> {
    page.lines()
        .find(|line| line.starts_with(name) && line.contains(r#"store="ledger""#))
        .and_then(|line| line.rsplit_once(' ')?.1.parse().ok())
        .ok_or_else(|| BenchError::failed("a scrape", format!("{name} is missing")))
}
