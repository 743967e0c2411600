//! Ports for the servers that tests start.

use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::Range;

/// Below the ephemeral range and outside the drills' range, so that a port stays free while its
/// server is down.
const PORTS: Range<u16> = 10_000..20_000;

/// Returns a TCP port that no other test gets while this process runs.
///
/// Tests can be separate processes. Each reserves a port by holding the UDP port of that number.
pub fn free_port() -> u16 {
    // Under `cargo test` one process holds the reservations of all tests, which the usual limit of
    // 1,024 open files does not allow.
    rlimit::increase_nofile_limit(u64::MAX).unwrap();

    // Processes start at different ports, so that a port is seldom used again at once.
    let first = std::process::id() as usize * 97 % PORTS.len();
    for port in PORTS.cycle().skip(first).take(PORTS.len()) {
        let address = (Ipv4Addr::LOCALHOST, port);
        if let Ok(reservation) = UdpSocket::bind(address)
            && TcpListener::bind(address).is_ok()
        {
            std::mem::forget(reservation);
            return port;
        }
    }
    panic!("no port in {PORTS:?} is free");
}
