//! Guard against server-side request forgery: the addresses that an endpoint's URL may lead to.
//!
//! If the URL's host is an IP address, it is checked together with the URL. If the host is a name,
//! the HTTP client's resolver checks its addresses. The client connects only to addresses that the
//! resolver returns, so a later change of the DNS record cannot bypass the guard.

use std::error::Error;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, LazyLock};

use futures_util::future::BoxFuture;
use ipnet::IpNet;
use reqwest::Url;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use stampede_net::security::any_accepts_connections;
use tokio::net::lookup_host;

use crate::limits::{ENDPOINT_NETWORKS_MAX, ENDPOINT_URL_BYTES_MAX};

/// The networks that are not globally reachable, according to IANA's registries of special-purpose
/// addresses. In IPv6 they include everything outside 2000::/3. The list also has 168.63.129.16,
/// which is a platform service of Azure.
const INTERNAL: &str = "0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 168.63.129.16/32 \
                        169.254.0.0/16 172.16.0.0/12 192.0.0.0/24 192.0.2.0/24 192.88.99.0/24 \
                        192.168.0.0/16 198.18.0.0/15 198.51.100.0/24 203.0.113.0/24 224.0.0.0/3 \
                        ::/3 4000::/2 8000::/1 2001::/23 2001:db8::/32 2002::/16 3fff::/20";

fn is_internal(address: IpAddr) -> bool {
    static NETWORKS: LazyLock<Vec<IpNet>> = LazyLock::new(|| {
        INTERNAL.split_whitespace().map(|text| text.parse().expect("a valid network")).collect()
    });
    NETWORKS.iter().any(|network| network.contains(&address))
}

/// Unwraps an IPv4-mapped or NAT64 address to the IPv4 address that it leads to. Any other address
/// is returned unchanged.
fn destination(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V6(v6) if v6.segments()[..6] == [0x64, 0xff9b, 0, 0, 0, 0] => {
            let [.., a, b, c, d] = v6.octets();
            Ipv4Addr::new(a, b, c, d).into()
        }
        _ => address.to_canonical(),
    }
}

/// Parses the allowed networks. A plain address counts as a network with only that address.
pub(crate) fn networks(texts: &[String]) -> Result<Vec<IpNet>, String> {
    if texts.len() > ENDPOINT_NETWORKS_MAX {
        return Err(format!("must be at most {ENDPOINT_NETWORKS_MAX}, are {}", texts.len()));
    }
    let parse = |text: &String| {
        let network = text
            .trim()
            .parse::<IpNet>()
            .or_else(|_| text.trim().parse::<IpAddr>().map(|it| destination(it).into()));
        match network {
            Ok(network) if network == network.trunc() => Ok(network),
            Ok(network) => Err(format!(
                "has {network}, which may mean {} or {}: give one of them",
                network.addr(),
                network.trunc()
            )),
            Err(_) => {
                Err("must be addresses or networks, such as 10.1.2.3 or 10.1.0.0/16".to_owned())
            }
        }
    };
    texts.iter().map(parse).collect()
}

/// A validated URL, with the internal networks to which its host may resolve.
#[derive(Debug, Clone)]
pub(crate) struct Destination {
    pub(crate) url: Url,
    allowed: Vec<IpNet>,
}

impl Destination {
    /// Validates an endpoint's URL. The error has no subject ("must have…"), because the caller
    /// puts the field's name before it. The error never quotes the URL.
    pub(crate) fn new(text: &str, allowed: Vec<IpNet>) -> Result<Self, String> {
        // The parser turns every spelling of an address, such as 0x7f.1, into the usual one.
        let url = Url::parse(text).ok().filter(|url| ["https", "http"].contains(&url.scheme()));
        let url = url.ok_or("must be a URL such as https://shop.example/stampede")?;
        if url.as_str().len() > ENDPOINT_URL_BYTES_MAX {
            return Err(format!("must have at most {ENDPOINT_URL_BYTES_MAX} bytes"));
        }
        if !url.username().is_empty() || url.password().is_some() {
            return Err("must have no user or password, because the audit trail records it: \
                        verify the signature instead"
                .into());
        }
        if url.fragment().is_some() || url.port() == Some(0) {
            return Err("must have neither a # nor the port 0".to_owned());
        }
        let host =
            url.host_str().unwrap_or_default().trim_matches(['[', ']']).trim_end_matches('.');
        let addresses: Vec<IpAddr> = match host {
            "localhost" => vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()],
            _ => host.parse().into_iter().collect(),
        };
        let checked = Self { url, allowed };
        let is_loopback = addresses.iter().any(|address| address.to_canonical().is_loopback());
        if checked.is_plain() && !is_loopback {
            return Err(
                "must start with https://, unless its host is a loopback address".to_owned()
            );
        }
        match addresses.first() {
            Some(first) if !addresses.iter().any(|address| checked.allows(*address)) => {
                Err(format!(
                    "leads to the internal address {}: add it to the allowed networks \
                     (--allow-network) if that is intended",
                    destination(*first)
                ))
            }
            _ => Ok(checked),
        }
    }

    pub(super) fn is_plain(&self) -> bool {
        self.url.scheme() == "http"
    }

    /// Whether one of the host's allowed addresses accepts a connection. The caller sets the time
    /// limit.
    pub(super) async fn accepts_connections(&self) -> bool {
        let host = self.url.host_str().unwrap_or_default();
        let port = self.url.port_or_known_default().unwrap_or_default();
        let Ok(found) = lookup_host(format!("{host}:{port}")).await else { return false };
        any_accepts_connections(found.filter(|address| self.allows(address.ip()))).await
    }

    fn allows(&self, address: IpAddr) -> bool {
        let reached = destination(address);
        let is_allowed =
            !is_internal(reached) || self.allowed.iter().any(|network| network.contains(&reached));
        is_allowed && (!self.is_plain() || address.to_canonical().is_loopback())
    }
}

#[derive(Debug, thiserror::Error)]
#[error("the name resolves only to addresses that are not allowed: {0:?}")]
pub(super) struct NotAllowed(Vec<IpAddr>);

type LookUp = fn(String) -> BoxFuture<'static, io::Result<Vec<IpAddr>>>;

/// Resolver that returns only allowed addresses.
pub(super) struct Resolver {
    destination: Arc<Destination>,
    look_up: LookUp,
}

impl Resolver {
    pub(super) fn with_system_dns(destination: Destination) -> Self {
        let look_up: LookUp = |name| {
            Box::pin(
                async move { Ok(lookup_host((name, 0)).await?.map(|found| found.ip()).collect()) },
            )
        };
        Self { destination: Arc::new(destination), look_up }
    }
}

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        let destination = Arc::clone(&self.destination);
        let found = (self.look_up)(name.as_str().to_owned());
        Box::pin(async move {
            let (allowed, others): (Vec<_>, _) =
                found.await?.into_iter().partition(|address| destination.allows(*address));
            if allowed.is_empty() {
                return Err(Box::new(NotAllowed(others)) as Box<dyn Error + Send + Sync>);
            }
            // The client replaces port 0 with the URL's port.
            Ok(Box::new(allowed.into_iter().map(|address| SocketAddr::new(address, 0))) as Addrs)
        })
    }
}

/// No test here opens a socket or asks a name server.
#[cfg(test)]
mod tests {
    use super::*;

    fn check(url: &str, allowed: &[&str]) -> Result<Destination, String> {
        let allowed: Vec<_> = allowed.iter().map(ToString::to_string).collect();
        Destination::new(url, networks(&allowed)?)
    }

    #[test]
    fn internal_address_needs_an_allowance_in_every_spelling() {
        let hosts = [
            (
                "127.0.0.1",
                "127.0.0.1 127.1 2130706433 0x7f.1 0177.0.0.1 127.0.0.1. %31%32%37.0.0.1 \
                 １２７.0.0.1",
            ),
            (
                "127.0.0.1",
                "localhost LOCALHOST. [::ffff:127.0.0.1] [::ffff:7f00:1] [64:ff9b::7f00:1]",
            ),
            (
                "169.254.169.254",
                "169.254.169.254 0xa9fea9fe [::ffff:169.254.169.254] [64:ff9b::a9fe:a9fe]",
            ),
            ("0.0.0.0/8", "0 0.0.0.0"),
            ("10.0.0.0/8", "10.0.0.1 10.255.255.255"),
            ("172.16.0.0/12", "172.16.0.1 172.31.255.255"),
            ("192.168.0.0/16", "192.168.1.1"),
            ("100.64.0.0/10", "100.64.0.1 100.100.100.200 100.127.255.255"),
            ("168.63.129.16", "168.63.129.16"),
            ("224.0.0.0/3", "224.0.0.1 255.255.255.255"),
            ("::/96", "[::] [::1] [0:0:0:0:0:0:0:1] [::10.0.0.1]"),
            ("fc00::/7", "[fd00:ec2::254] [fc00::1]"),
            ("fe80::/9", "[fe80::1] [fec0::1]"),
            ("64:ff9b:1::/48", "[64:ff9b:1::a00:1]"),
            ("2000::/14", "[2002:7f00:1::] [2001::1]"),
        ];
        for (network, hosts) in hosts {
            for url in hosts.split(' ').map(|host| format!("https://{host}:8443/in")) {
                for others in [&[][..], &["198.18.0.0/15"]] {
                    let why = check(&url, others).expect_err(&url);
                    assert!(why.starts_with("leads to the internal address"), "{url}");
                }
                assert!(check(&url, &[network]).is_ok(), "{url} with {network}");
            }
        }
        for host in [
            "shop.example",
            "9.255.255.255",
            "100.128.0.0",
            "172.32.0.0",
            "[2400::1]",
            "[64:ff9b::b00:1]",
        ] {
            assert!(check(&format!("https://{host}/in?a=1"), &[]).is_ok(), "{host}");
        }
    }

    #[test]
    fn url_is_https_or_loopback_and_has_no_password() {
        let everything = ["0.0.0.0/0", "::/0"];
        for (url, why) in [
            ("http://shop.example/", "must start with https://"),
            ("http://10.0.0.1/", "must start with https://"),
            ("http://[64:ff9b::7f00:1]/", "must start with https://"),
            ("https://user:hunter2@shop.example/", "must have no user"),
            ("https://shop.example@10.0.0.1/", "must have no user"),
            ("https://shop.example/#a", "must have neither"),
            ("shop.example/in", "must be a URL"),
            ("file:///etc/hosts", "must be a URL"),
            ("", "must be a URL"),
        ] {
            let error = check(url, &everything).expect_err(url);
            assert!(error.starts_with(why) && !error.contains("hunter2"), "{url}");
        }
        assert!(check("http://localhost:8080/", &["127.0.0.1"]).is_ok());
        assert!(check("http://localhost:8080/", &[]).is_err());
        let why = check("https://a.example", &["10.1.2.3/8"]).unwrap_err();
        assert!(why.contains("may mean 10.1.2.3 or 10.0.0.0/8"), "{why}");
        assert!(check("https://a.example", &["all"]).is_err());
    }

    /// For this fake resolver, a host name is simply the list of addresses to return.
    async fn resolved(url: &str, allowed: &[&str], name: &str) -> Option<Vec<String>> {
        let look_up: LookUp = |name| {
            Box::pin(async move { Ok(name.split(',').map(|it| it.parse().unwrap()).collect()) })
        };
        let resolver = Resolver { destination: Arc::new(check(url, allowed).unwrap()), look_up };
        let found = resolver
            .resolve(name.parse().unwrap())
            .await
            .inspect_err(|error| assert!(error.is::<NotAllowed>()));
        found.ok().map(|found| found.map(|address| address.ip().to_string()).collect())
    }

    #[tokio::test]
    async fn name_resolves_only_to_allowed_addresses() {
        let url = "https://shop.example/";
        assert_eq!(resolved(url, &[], "169.254.169.254,::ffff:10.0.0.1,::1").await, None);
        assert_eq!(resolved(url, &[], "10.0.0.1,11.0.0.1").await.unwrap(), ["11.0.0.1"]);
        assert_eq!(
            resolved(url, &["10.0.0.0/24"], "10.0.1.1,10.0.0.1,127.0.0.1").await.unwrap(),
            ["10.0.0.1"]
        );
        let plain = resolved("http://localhost/", &["0.0.0.0/0"], "11.0.0.1,10.0.0.1,127.0.0.1");
        assert_eq!(plain.await.unwrap(), ["127.0.0.1"]);
    }
}
