//! stampede in the comparison: three nodes with the default configuration, loaded at the leader.

use std::ops::Range;
use std::time::Duration;

use super::failover;
use super::loads::{Kind, Load};
use super::system::{Ledger, Servers};
use crate::load::grpc::connections_for;
use crate::load::orders::{self, Ids};
use crate::load::realistic::{Api, Unpaid};
use crate::load::{Plan, Window};
use crate::support::cluster::Cluster;
use crate::support::failed::BenchError;

impl Servers for Cluster {
    fn pids(&self) -> Vec<u32> {
        self.nodes().map(|node| self.pid(node)).collect()
    }

    async fn preload(&self, count: u64) -> Result<Range<u64>, BenchError> {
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
        callers: usize,
        numbers: &Range<u64>,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        self.buyers(connections_for(callers)).await?.reads(callers, numbers, plan).await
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
    type Unpaid = Unpaid;

    async fn place_unpaid(&self, _load: Load) -> Result<Unpaid, BenchError> {
        self.buyers(1).await?.place_unpaid().await
    }

    async fn sell(
        &self,
        unpaid: &Unpaid,
        Load { kind, callers, size }: Load,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        let api = if kind == Kind::Rest { Api::Rest } else { Api::Grpc };
        self.buyers(connections_for(callers)).await?.sales(unpaid, api, callers, size, plan).await
    }

    async fn fill(&self, orders: u64) -> Result<Range<u64>, BenchError> {
        self.buyers(1).await?.fill(orders).await
    }

    async fn stamp(
        &self,
        callers: usize,
        issued: &Range<u64>,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        self.buyers(connections_for(callers)).await?.stampings(issued, callers, plan).await
    }

    async fn count_stampings(&self) -> Result<u64, BenchError> {
        Ok(self
            .status(self.leader().await)
            .await
            .and_then(|status| status.totals)
            .map_or(0, |totals| totals.stampings))
    }
}

pub async fn failover_pause() -> Result<Duration, BenchError> {
    let mut cluster = Cluster::start().await;
    cluster.caught_up().await;
    let leader = cluster.leader().await;
    let mut followers = Vec::new();
    for node in cluster.nodes().filter(|node| *node != leader) {
        followers.extend(cluster.connections(node, "portal", 1).await?);
    }
    failover::pause(&followers, orders::PLACE_ORDER, orders::new_order, || cluster.kill(leader))
        .await
}
