//! Throughput with TLS and roles against without: two clusters that take turns under the same load.

use std::time::Duration;

use tonic::transport::Channel;

use super::cluster::Cluster;
use super::failed::BenchError;
use super::load::{self, Window};

/// An even number, so that each cluster goes first equally often.
const ROUNDS: usize = 4;
const WINDOW: Duration = Duration::from_secs(5);
/// Before each window: for connections to open, and the other cluster's background work to end.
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

    async fn run(self, portal: &[Channel], clerk: &[Channel], length: Duration) -> Result<Window, BenchError> {
        match self {
            Self::Unary => load::unary_in_roles(portal, clerk, 64, length).await,
            Self::Batches => load::batches_in_roles(portal, clerk, 2, 1_000, length).await,
        }
    }

    async fn measure(self, cluster: &Cluster) -> Result<Window, BenchError> {
        let address = cluster.client_address(cluster.leader().await);
        let channels = |role| (0..CONNECTIONS_PER_ROLE).map(|_| cluster.channel(&address, role)).collect::<Vec<_>>();
        // A gateway gets no printed codes, which would spare the cluster with roles some work.
        let (portal, clerk) = (channels("portal"), channels("clerk"));
        self.run(&portal, &clerk, WARM_UP).await?;
        let window = self.run(&portal, &clerk, WINDOW).await?;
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
                rates[side] = window.orders_per_second();
                totals[side].extend(window);
            }
            rounds.push(format!("{:.0} %", 100.0 * rates[1] / rates[0]));
        }
        let ([without, with], name) = (totals, load.name());
        println!("{:34} {without}\n{:34} {with}", format!("{name}, without"), format!("{name}, with"));
        let percent = 100.0 * with.orders_per_second() / without.orders_per_second();
        println!("with TLS and roles: {percent:.0} % (rounds: {}; target: at least 85 %)\n", rounds.join(", "));
    }
    Ok(())
}
