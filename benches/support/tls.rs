//! Throughput with TLS and roles against without: two clusters that take turns under the realistic
//! load.

use std::time::Duration;

use super::cluster::Cluster;
use super::failed::BenchError;
use crate::load::buyers::Buyers;
use crate::load::realistic::{Api, Unpaid};
use crate::load::{Plan, Window};

/// An even number, so that each cluster goes first equally often.
const ROUNDS: usize = 4;
const WINDOW: Duration = Duration::from_secs(5);
/// Before each window: for the other cluster's background work to end.
const WARM_UP: Duration = Duration::from_secs(1);
const CONNECTIONS_PER_ROLE: usize = 4;

/// The name of a load, its API, its callers and its orders a call.
const LOADS: [(&str, Api, usize, usize); 3] = [
    ("sale-64", Api::Grpc, 64, 1),
    ("rest-64", Api::Rest, 64, 1),
    ("sale-2x1000", Api::Grpc, 2, 1_000),
];

async fn buyers(cluster: &Cluster) -> Result<Buyers, BenchError> {
    let leader = cluster.leader().await;
    let connections = |role| cluster.connections(leader, role, CONNECTIONS_PER_ROLE);
    // A gateway gets no printed codes, which would spare the cluster with roles some work.
    Ok(Buyers::new(connections("portal").await?, connections("clerk").await?))
}

pub async fn with_and_without() -> Result<(), BenchError> {
    println!("{:34} {:>10} {:>9} {:>9}", "TLS and roles", "orders/s", "p50 ms", "p99 ms");
    for (name, api, callers, size) in LOADS {
        let clusters = [Cluster::start().await, Cluster::start_with_tls("").await];
        let unpaid: [Unpaid; 2] = [
            buyers(&clusters[0]).await?.place_unpaid().await?,
            buyers(&clusters[1]).await?.place_unpaid().await?,
        ];
        let mut totals = [Window::default(), Window::default()];
        let mut rounds = Vec::new();
        for round in 0..ROUNDS {
            let mut rates = [0.0; 2];
            for side in [round % 2, 1 - round % 2] {
                let plan = Plan::Time { warm_up: WARM_UP, length: WINDOW };
                let window = buyers(&clusters[side])
                    .await?
                    .sales(&unpaid[side], api, callers, size, plan)
                    .await?;
                clusters[side].caught_up().await;
                rates[side] = window.per_second();
                totals[side].extend(window);
            }
            rounds.push(format!("{:.0} %", 100.0 * rates[1] / rates[0]));
        }
        let [without, with] = totals;
        println!(
            "{:34} {without}\n{:34} {with}",
            format!("{name}, without"),
            format!("{name}, with")
        );
        let percent = 100.0 * with.per_second() / without.per_second();
        println!("with TLS and roles: {percent:.0} % (rounds: {})\n", rounds.join(", "));
    }
    Ok(())
}
