//! IPv4 routes of this process's network namespace, for a container that has no `ip` program.
//!
//! The messages are those of rtnetlink(7).

use std::io::{self, Read as _};
use std::net::Ipv4Addr;

use anyhow::{Context, ensure};
use nix::libc;
use socket2::{Domain, Socket, Type};

/// The length of `nlmsghdr`.
const HEADER_BYTES: usize = 16;

/// Returns the interface through which packets to `address` leave.
pub(crate) fn interface_to(address: Ipv4Addr) -> anyhow::Result<String> {
    let table = std::fs::read_to_string("/proc/net/route").context("reading the routes")?;
    Ok(best_route(&table, address)
        .with_context(|| format!("there is no route to {address}"))?
        .to_owned())
}

fn best_route(table: &str, address: Ipv4Addr) -> Option<&str> {
    let address = u32::from_ne_bytes(address.octets());
    let matching = table.lines().filter_map(|line| {
        let columns: Vec<&str> = line.split_whitespace().collect();
        let hex = |column: usize| u32::from_str_radix(columns.get(column)?, 16).ok();
        let destination = hex(1)?;
        let mask = hex(7)?;
        (address & mask == destination).then(|| (mask.count_zeros(), columns[0]))
    });
    matching.min_by_key(|(host_bits, _)| *host_bits).map(|(_, interface)| interface)
}

/// Routes the packets for `address` to the interface `to` instead of `from`, and brings `to` up.
///
/// # Errors
/// The process lacks `NET_ADMIN`, or the diversion would cut the link.
pub(crate) fn divert(
    address: Ipv4Addr,
    from: &str,
    to: &str,
    mtu_bytes_max: u32,
) -> anyhow::Result<()> {
    let filter =
        |interface: &str| read_number(&format!("/proc/sys/net/ipv4/conf/{interface}/rp_filter"));
    ensure!(
        filter("all")?.max(filter(from)?) != 1,
        "strict reverse-path filtering would drop all packets from {address}: set the node's \
         net.ipv4.conf.all.rp_filter to 2"
    );
    let index = read_number(&format!("/sys/class/net/{to}/ifindex"))?;
    let mtu_bytes = read_number(&format!("/sys/class/net/{from}/mtu"))?.min(mtu_bytes_max);
    // `ifinfomsg`: the family and type, the index, the flags, and the mask of those that change.
    let up = libc::IFF_UP.unsigned_abs();
    let link = [
        [0, index, up, up].map(u32::to_ne_bytes).concat(),
        attribute(libc::IFLA_MTU, mtu_bytes.to_ne_bytes()),
    ];
    request(libc::RTM_NEWLINK, 0, &link.concat()).with_context(|| format!("bringing {to} up"))?;
    // `rtmsg`, with a prefix of 32 bits and no flags.
    let family = u8::try_from(libc::AF_INET)?;
    let route = [
        vec![
            family,
            32,
            0,
            0,
            libc::RT_TABLE_MAIN,
            libc::RTPROT_BOOT,
            libc::RT_SCOPE_LINK,
            libc::RTN_UNICAST,
            0,
            0,
            0,
            0,
        ],
        attribute(libc::RTA_DST, address.octets()),
        attribute(libc::RTA_OIF, index.to_ne_bytes()),
    ];
    request(libc::RTM_NEWROUTE, libc::NLM_F_CREATE | libc::NLM_F_EXCL, &route.concat())
        .with_context(|| format!("adding a route to {address}"))
}

fn read_number(path: &str) -> anyhow::Result<u32> {
    let read = || anyhow::Ok(std::fs::read_to_string(path)?.trim().parse()?);
    read().with_context(|| format!("reading {path}"))
}

fn attribute(kind: u16, value: [u8; 4]) -> Vec<u8> {
    [&8_u16.to_ne_bytes()[..], &kind.to_ne_bytes(), &value].concat()
}

/// Sends one message to the kernel, and waits for its acknowledgement.
fn request(kind: u16, flags: i32, body: &[u8]) -> anyhow::Result<()> {
    let length = u32::try_from(HEADER_BYTES + body.len())?;
    let flags = u16::try_from(libc::NLM_F_REQUEST | libc::NLM_F_ACK | flags)?;
    let mut socket =
        Socket::new(Domain::from(libc::AF_NETLINK), Type::RAW, Some(libc::NETLINK_ROUTE.into()))?;
    socket.send(
        &[&length.to_ne_bytes()[..], &kind.to_ne_bytes(), &flags.to_ne_bytes(), &[0; 8], body]
            .concat(),
    )?;
    // The header is followed by 0 or a negated error number. The rest is discarded.
    let mut response = [0; HEADER_BYTES + 4];
    socket.read_exact(&mut response)?;
    match i32::from_ne_bytes(response[HEADER_BYTES..].try_into()?) {
        0 => Ok(()),
        error => Err(io::Error::from_raw_os_error(-error).into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn longest_prefix_wins() {
        let hex = |octets| format!("{:08X}", u32::from_ne_bytes(octets));
        let row = |interface, destination, mask| {
            format!("{interface} {} 0 1 0 0 0 {} 0 0 0\n", hex(destination), hex(mask))
        };
        let local = row("eth1", [192, 0, 2, 0], [255, 255, 255, 0]);
        let table = format!("Iface Destination\n{}{local}", row("eth0", [0; 4], [0; 4]));
        let [near, far] = [[192, 0, 2, 7], [198, 51, 100, 7]].map(Ipv4Addr::from);
        assert_eq!(
            [best_route(&table, near), best_route(&table, far), best_route(&local, far)],
            [Some("eth1"), Some("eth0"), None]
        );
    }
}
