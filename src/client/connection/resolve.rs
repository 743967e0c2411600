//! Recognition of a typed address among those that the cluster has recorded.

use std::net::IpAddr;

use futures_util::future::join_all;
use stampede_input::endpoint;
use tokio::net::lookup_host;
use tokio::time::timeout;

use crate::limits::CLI_CONNECT_TIMEOUT;

/// Returns the addresses in `known` that are spellings of `typed`. If there are none, returns the
/// one address that resolves to the same IP address. A name that resolves to several nodes matches
/// nothing.
pub async fn recognize<'a>(typed: &str, known: impl IntoIterator<Item = &'a str>) -> Vec<&'a str> {
    recognize_with(typed, known, resolve).await
}

async fn recognize_with<'a>(
    typed: &str,
    known: impl IntoIterator<Item = &'a str>,
    resolve: impl AsyncFn(&str) -> Vec<IpAddr>,
) -> Vec<&'a str> {
    let at_port =
        known.into_iter().filter(|address| endpoint::port(address) == endpoint::port(typed));
    let (same, others): (Vec<_>, Vec<_>) =
        at_port.partition(|address| endpoint::is_same(address, typed));
    if !same.is_empty() || others.is_empty() {
        return same;
    }
    let ips = resolve(typed).await;
    let matches = async |address: &'a str| {
        (!ips.is_empty() && resolve(address).await.iter().any(|ip| ips.contains(ip)))
            .then_some(address)
    };
    let found: Vec<&str> =
        join_all(others.into_iter().map(matches)).await.into_iter().flatten().collect();
    if found.iter().all(|address| endpoint::is_same(address, found[0])) {
        found
    } else {
        Vec::new()
    }
}

/// A name that cannot be resolved in time has no addresses.
async fn resolve(address: &str) -> Vec<IpAddr> {
    let found = timeout(CLI_CONNECT_TIMEOUT, lookup_host(address)).await;
    found.into_iter().flatten().flatten().map(|socket| socket.ip().to_canonical()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn name_stands_for_the_one_node_that_it_resolves_to() {
        let dns = async |address: &str| {
            let hosts: &[u8] = match address.split_once(':').unwrap().0 {
                "192.0.2.1" | "one" => &[1],
                "192.0.2.2" | "two" => &[2],
                "all" => &[1, 2],
                _ => &[],
            };
            hosts.iter().map(|host| IpAddr::from([192, 0, 2, *host])).collect()
        };
        for (typed, expected) in [
            ("one:7701", &["192.0.2.1:7701"][..]),
            ("192.0.2.2:7701", &["two:7701"]),
            ("GONE:7701", &["gone:7701"]),
            ("one:7711", &[]),
            ("all:7701", &[]),
            ("unknown:7701", &[]),
        ] {
            let known = ["192.0.2.1:7701", "two:7701", "gone:7701"];
            assert_eq!(recognize_with(typed, known, &dns).await, expected, "{typed}");
        }
        assert_eq!(resolve("[::ffff:127.0.0.1]:1").await, [IpAddr::from([127, 0, 0, 1])]);
    }
}
