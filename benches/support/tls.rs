//! Throughput with TLS and roles against without: two clusters that take turns under the same load.

use std::time::Duration;

use super::cluster::Cluster;
use super::failed::BenchError;
use crate::load::buyers::Buyers;
use crate::load::orders::Ids;
use crate::load::{Plan, Window};

/// An even number, so that each cluster goes first equally often.
const ROUNDS: usize = 4;
const WINDOW: Duration = Duration::from_secs(5);
/// Before each window: for the other cluster's background work to end.
const WARM_UP: Duration = Duration::from_secs(1);
const CONNECTIONS_PER_ROLE: usize = 4;

#[derive(Clone, Copy)]
enum Load {
    Unary,
    Batches,
}

impl Load {
    const fn name(self) -> &'static str {
        match self {
            Self::Unary => "unary, 64 in flight",
            Self::Batches => "batch, 2 x 1000",
        }
    }

    async fn measure(self, cluster: &Cluster) -> Result<Window, BenchError> {
        let leader = cluster.leader().await;
        let connections = |role| cluster.connections(leader, role, CONNECTIONS_PER_ROLE);
        // A gateway gets no printed codes, which would spare the cluster with roles some work.
        let buyers = Buyers::new(connections("portal").await?, connections("clerk").await?);
        let plan = Plan::Time { warm_up: WARM_UP, length: WINDOW };
        let window = match self {
            Self::Unary => buyers.unary(64, plan).await?,
            Self::Batches => buyers.batches(2, 1_000, Ids::Ordered, plan).await?,
        };
        cluster.caught_up().await;
        Ok(window)
    }
}

pub async fn with_and_without() -> Result<(), BenchError> {
    println!("{:34} {:>10} {:>9} {:>9}", "TLS and roles", "orders/s", "p50 ms", "p99 ms");
    for load in [Load::Unary, Load::Batches] {
        let clusters = [Cluster::start().await, Cluster::start_with_tls().await];
        let (mut totals, mut rounds) = ([Window::default(), Window::default()], Vec::new());
        for round in 0..ROUNDS {
            let mut rates = [0.0; 2];
            for side in [round % 2, 1 - round % 2] {
                let window = load.measure(&clusters[side]).await?;
                rates[side] = window.per_second();
                totals[side].extend(window);
            }
            rounds.push(format!("{:.0} %", 100.0 * rates[1] / rates[0]));
        }
        let ([without, with], name) = (totals, load.name());
        println!("{:34} {without}\n{:34} {with}", format!("{name}, without"), format!("{name}, with"));
        let percent = 100.0 * with.per_second() / without.per_second();
        println!("with TLS and roles: {percent:.0} % (rounds: {}; target: at least 85 %)\n", rounds.join(", "));
    }
    Ok(())
}
