//! Comparison of `host:port` addresses that may be spelt differently. It looks up no name.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

#[derive(PartialEq, Eq)]
enum Host {
    Ip(IpAddr),
    /// In lower case, and without a final dot.
    Name(String),
}

fn parse(address: &str) -> Option<(Host, u16)> {
    let (host, port) = super::address(address).rsplit_once(':')?;
    let host = match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(ip) => Host::Ip(ip.to_canonical()),
        Err(_) => Host::Name(host.trim_end_matches('.').to_ascii_lowercase()),
    };
    Some((host, port.parse().ok()?))
}

pub fn port(address: &str) -> Option<u16> {
    parse(address).map(|(_, port)| port)
}

/// Whether two addresses name the same host. `localhost` is `127.0.0.1` or `::1`.
pub fn is_same_host(one: &str, other: &str) -> bool {
    match parse(one).zip(parse(other)) {
        Some(
            ((Host::Name(name), _), (Host::Ip(ip), _)) | ((Host::Ip(ip), _), (Host::Name(name), _)),
        ) => name == "localhost" && (ip == Ipv4Addr::LOCALHOST || ip == Ipv6Addr::LOCALHOST),
        Some(((one, _), (other, _))) => one == other,
        None => false,
    }
}

/// Whether two addresses name the same port of the same host.
pub fn is_same(one: &str, other: &str) -> bool {
    one == other || port(one) == port(other) && is_same_host(one, other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spelling_does_not_matter_but_host_and_port_do() {
        for (one, other, expected) in [
            ("Node-1.Example.:7701", "node-1.example:07701", true),
            ("[2001:DB8:0:0::1]:7701", "[2001:db8::1]:7701", true),
            ("[::ffff:192.0.2.1]:7701", "192.0.2.1:7701", true),
            ("LOCALHOST:7701", "127.0.0.1:7701", true),
            ("localhost:7701", "[::1]:7701", true),
            ("http://node-1:7701/", "node-1:7701", true),
            ("localhost:7701", "127.0.0.2:7701", false),
            ("[::1]:7701", "127.0.0.1:7701", false),
            ("node-1:7701", "node-1:7711", false),
            ("node-1:7701", "node-2:7701", false),
            ("unix:/a", "unix:/b", false),
        ] {
            assert_eq!([is_same(one, other), is_same(other, one)], [expected; 2], "{one} {other}");
        }
    }
}
