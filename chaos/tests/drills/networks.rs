//! The namespace-based network back ends, with a real kernel at both ends of each link.
//!
//! The tests cover delivery, loss and clean-up. They need root, TUN and nftables, and report that
//! they were skipped without them.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use stampede_chaos_host::undo::{Journal, pending, scan};
use stampede_chaos_network::{Dialer, Impairment, LinkEffect, LinkState, Network, host};
use stampede_chaos_scenario::{BackEnd, Share};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream, UdpSocket};
use tokio::time::timeout;

use crate::support::requires::has_network;
use crate::support::{HANG_TIMEOUT, Killed, drill_links, machine};

const PORT: u16 = 7_701;

/// Runs a test with each of these back ends that the machine supports.
fn with_each(back_ends: &[BackEnd], show: impl AsyncFn(BackEnd)) {
    for back_end in back_ends.iter().filter(|back_end| has_network(**back_end)) {
        tokio::runtime::Runtime::new().unwrap().block_on(show(*back_end));
    }
}

/// Two nodes.
fn make(back_end: BackEnd) -> (TempDir, Network) {
    let run = tempfile::tempdir().unwrap();
    let journal = Journal::create(run.path()).unwrap();
    let network = match back_end {
        BackEnd::Switch => Network::switch(&[1, 2], 7, run.path(), journal),
        _ => Network::nftables(&[1, 2], run.path(), journal),
    };
    (run, network.unwrap())
}

fn at(node: u16) -> SocketAddr {
    (host(BackEnd::Switch, node), PORT).into()
}

fn udp(network: &Network, node: u16) -> UdpSocket {
    let bind = || std::net::UdpSocket::bind(at(node)).unwrap();
    let socket = network.namespace(node).unwrap().within(bind).unwrap();
    socket.set_nonblocking(true).unwrap();
    UdpSocket::from_std(socket).unwrap()
}

async fn assert_receives(socket: &UdpSocket, what: &[u8]) {
    let mut heard = [0; 64];
    let length = timeout(HANG_TIMEOUT, socket.recv(&mut heard)).await.unwrap().unwrap();
    assert_eq!(std::str::from_utf8(&heard[..length]), std::str::from_utf8(what));
}

async fn until_hit(network: &Network, direction: (u16, u16), hit: LinkEffect) {
    let is_hit = async {
        while !network.has_hit(direction, hit).unwrap() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(HANG_TIMEOUT, is_hit)
        .await
        .unwrap_or_else(|_| panic!("{hit:?} does not happen to what goes {direction:?}"));
}

/// A connection from the first node to the second: both ends.
async fn tcp(network: &Network) -> (TcpStream, TcpStream) {
    let listen = || std::net::TcpListener::bind(at(2)).unwrap();
    let listener = network.namespace(2).unwrap().within(listen).unwrap();
    listener.set_nonblocking(true).unwrap();
    let listener = TcpListener::from_std(listener).unwrap();
    let socket = network.namespace(1).unwrap().within(TcpSocket::new_v4).unwrap().unwrap();
    let dialled = timeout(HANG_TIMEOUT, socket.connect(at(2))).await.unwrap().unwrap();
    (dialled, listener.accept().await.unwrap().0)
}

fn impaired(loss: &str, corrupt: &str) -> LinkState {
    let share = |text: &str| Share::try_from(text.to_owned()).unwrap();
    let some = share("10%");
    let delay = Duration::from_millis(1);
    let loss = share(loss);
    let corrupt = share(corrupt);
    LinkState::Impaired(Impairment {
        delay,
        loss,
        corrupt,
        reorder: some,
        duplicate: some,
        ..Default::default()
    })
}

/// Test data in which no two parts are equal.
fn text(bytes: usize) -> Vec<u8> {
    (0_u32..).flat_map(u32::to_be_bytes).take(bytes).collect()
}

async fn send_over_bad_links(link_state: LinkState, hit: LinkEffect) {
    let (_run, network) = make(BackEnd::Switch);
    let (mut dialled, mut accepted) = tcp(&network).await;
    network.set([(1, 2), (2, 1)], link_state).unwrap();
    let sent = text(256 << 10);
    let to_send = sent.clone();
    let mut arrived = vec![0; sent.len()];
    let sending = async move {
        dialled.write_all(&to_send).await.unwrap();
        dialled
    };
    let both = async { tokio::join!(sending, accepted.read_exact(&mut arrived)) };
    let (_dialled, read) = timeout(HANG_TIMEOUT, both).await.unwrap();
    read.unwrap();
    assert!(arrived == sent, "what arrived is not what was sent");
    for hit in [hit, LinkEffect::Late, LinkEffect::Reordered, LinkEffect::Duplicated] {
        assert!(network.has_hit((1, 2), hit).unwrap(), "{hit:?}");
    }
    let refused = network.namespace(2).unwrap().within(bad_checksums).unwrap();
    assert_eq!(
        refused > 0,
        hit == LinkEffect::Corrupted,
        "{refused} packets were refused for what is in them"
    );
}

/// The TCP checksum errors of this namespace. `/proc/net/snmp` has a line of names and a line of
/// values.
fn bad_checksums() -> u64 {
    let table = std::fs::read_to_string("/proc/thread-self/net/snmp").unwrap();
    let mut lines =
        table.lines().filter(|line| line.starts_with("Tcp:")).map(str::split_whitespace);
    let names = lines.next().unwrap();
    let mut numbers = lines.next().unwrap();
    numbers
        .nth(names.clone().position(|name| name == "InCsumErrors").unwrap())
        .unwrap()
        .parse()
        .unwrap()
}

#[test]
fn tcp_data_survives_20_percent_loss() {
    with_each(&[BackEnd::Switch], async |_| {
        send_over_bad_links(impaired("20%", "0%"), LinkEffect::Lost).await
    });
}

#[test]
fn corrupted_packets_are_rejected_and_retransmitted() {
    with_each(&[BackEnd::Switch], async |_| {
        send_over_bad_links(impaired("0%", "20%"), LinkEffect::Corrupted).await
    });
}

#[test]
fn one_way_cut_drops_only_that_direction() {
    with_each(&[BackEnd::Switch, BackEnd::Nftables], async |back_end| {
        let (_run, network) = make(back_end);
        let one = udp(&network, 1);
        let two = udp(&network, 2);
        one.send_to(b"before", at(2)).await.unwrap();
        assert_receives(&two, b"before").await;
        network.set([(1, 2)], LinkState::Cut).unwrap();
        assert!(!network.has_hit((1, 2), LinkEffect::Cut).unwrap(), "nothing was sent yet");
        one.send_to(b"lost", at(2)).await.unwrap();
        until_hit(&network, (1, 2), LinkEffect::Cut).await;
        two.send_to(b"back", at(1)).await.unwrap();
        assert_receives(&one, b"back").await;
        assert!(!network.has_hit((2, 1), LinkEffect::Cut).unwrap());
        network.set([(1, 2)], LinkState::Free).unwrap();
        one.send_to(b"after", at(2)).await.unwrap();
        assert_receives(&two, b"after").await;
        network.set([(1, 2)], LinkState::Cut).unwrap();
        assert!(
            !network.has_hit((1, 2), LinkEffect::Cut).unwrap(),
            "a cut counts from its beginning"
        );
        network.heal().unwrap();
        one.send_to(b"healed", at(2)).await.unwrap();
        assert_receives(&two, b"healed").await;
    });
}

#[test]
fn concurrent_drills_have_separate_networks() {
    with_each(&[BackEnd::Switch, BackEnd::Nftables], async |back_end| {
        let (_run, network) = make(back_end);
        let (_other_run, other) = make(back_end);
        let from = udp(&network, 1);
        let to = udp(&network, 2);
        let other_from = udp(&other, 1);
        let other_to = udp(&other, 2);
        other_from.send_to(b"theirs", at(2)).await.unwrap();
        from.send_to(b"ours", at(2)).await.unwrap();
        assert_receives(&to, b"ours").await;
        assert_receives(&other_to, b"theirs").await;

        let listen = || std::net::TcpListener::bind(("127.0.0.1", 0)).unwrap();
        let listener = network.namespace(1).unwrap().within(listen).unwrap();
        let there = listener.local_addr().unwrap();
        assert!(Dialer::to(network.namespace(1)).connect(there).await.is_ok());
        assert!(
            Dialer::to(network.namespace(2)).connect(there).await.is_err(),
            "another node's loopback is another"
        );
        assert!(Dialer::default().connect(there).await.is_err(), "and the machine's is another");
    });
}

/// Namespaces and TUN devices that this process holds open.
fn open_network_handles() -> Vec<String> {
    let own = std::fs::read_link("/proc/self/ns/net").unwrap();
    let links = std::fs::read_dir("/proc/self/fd")
        .unwrap()
        .flatten()
        .filter_map(|fd| std::fs::read_link(fd.path()).ok());
    let is_of_a_network = |link: &std::path::PathBuf| {
        (link.to_string_lossy().starts_with("net:") && *link != own)
            || link == Path::new("/dev/net/tun")
    };
    links.filter(is_of_a_network).map(|link| link.display().to_string()).collect()
}

#[test]
fn scan_finds_process_in_namespace_and_release_frees_everything() {
    machine::reserve();
    for back_end in [BackEnd::Switch, BackEnd::Nftables] {
        if !has_network(back_end) {
            continue;
        }
        let before = open_network_handles();
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let (run, network) = runtime.block_on(async { make(back_end) });
        assert_ne!(open_network_handles(), before, "it is there");
        assert_eq!(drill_links(), Vec::<String>::new(), "and not in the machine's own network");
        let root = run.path().canonicalize().unwrap();
        assert_eq!(pending(&root).unwrap().len(), 1, "it is written down");
        let sleeper = network
            .namespace(2)
            .unwrap()
            .within(|| Killed::spawn(Command::new("sleep").arg("600")))
            .unwrap();
        assert_eq!(
            scan(&root).unwrap(),
            [format!("the network namespace of process {}", sleeper.id())]
        );
        drop(sleeper);
        network.release().unwrap();
        assert!(pending(&root).unwrap().is_empty() && scan(&root).unwrap().is_empty());
        drop(network);
        drop(runtime);
        assert_eq!((open_network_handles(), drill_links()), (before, Vec::new()));
    }
}
