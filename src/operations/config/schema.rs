//! Every key, once: name, kind, default, bounds, and the words that `config print` shows.
//!
//! The macro makes of each section a struct with typed fields and a list of [`Key`]s, so that the documentation, the reader
//! and the fields cannot drift apart.

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::path::PathBuf;
use std::time::Duration;

use super::layers::{FromValue, Values};
use super::size::Size;
use super::value::{Kind, LOG_FORMATS, LOG_LEVELS, LogFormat, LogLevel, MemberAddresses};
use crate::limits;

pub(super) struct Key {
    /// `section.field`
    pub(super) name: &'static str,
    pub(super) doc: &'static [&'static str],
    pub(super) kind: Kind,
}

macro_rules! sections {
    ($( $(#[doc = $section_doc:literal])* $section:ident : $name:ident { $( $(#[doc = $doc:literal])* $field:ident : $type:ty = $kind:expr; )* } )*) => {
        $(
            $(#[doc = $section_doc])*
            #[derive(Debug, Clone)]
            pub struct $name { $( $(#[doc = $doc])* pub $field: $type, )* }
        )*

        /// A whole configuration, checked.
        #[derive(Debug, Clone)]
        pub struct Config { $( pub $section: $name, )* }

        impl Config {
            pub(super) fn from_values(values: &Values) -> Self {
                Self {
                    $( $section: $name {
                        $( $field: <$type>::from_value(values.get(concat!(stringify!($section), ".", stringify!($field)))), )*
                    }, )*
                }
            }
        }

        pub(super) const SECTIONS: &[(&str, &[&str])] = &[ $( (stringify!($section), &[ $( $section_doc ),* ]), )* ];

        pub(super) const KEYS: &[Key] = &[ $( $( Key {
            name: concat!(stringify!($section), ".", stringify!($field)),
            doc: &[ $( $doc ),* ],
            kind: $kind,
        }, )* )* ];
    };
}

const fn loopback(port: u16) -> Kind {
    Kind::Listen { default: SocketAddr::V4(SocketAddrV4::new(Ipv4Addr::LOCALHOST, port)) }
}

const fn millis(default: u64, min: u64, max: u64) -> Kind {
    Kind::Duration { default: Duration::from_millis(default), min: Duration::from_millis(min), max: Duration::from_millis(max) }
}

/// Milliseconds.
const MINUTE_MS: u64 = 60_000;

sections! {
    /// This node.
    node: Node {
        /// Which of `cluster.members` this node is; 0, of a node that joins by a token: what the cluster says and the data directory keeps.
        /// Never give an id to another node, nor to this one after its disk was lost.
        /// If wrong: the node refuses a data directory that is another id's (exit code 22).
        id: u64 = Kind::Integer { default: Some(0), min: 0, max: limits::NODE_ID_MAX };
        /// For people, in logs and metrics; empty is `node-` and the id.
        /// If wrong: nothing breaks; two nodes of one name are hard to tell apart.
        name: String = Kind::Name { default: "", chars_max: limits::NODE_NAME_CHARS_MAX };
        /// Where everything it must not forget is kept: identity, log, ledger, snapshots.
        /// If wrong: in an empty one a member takes no part, and has to be replaced; on a disk that lies about syncs, orders can be lost.
        data_dir: PathBuf = Kind::Path;
        /// Threads that serve the clients' and gateways' calls; 0 is one for each core. (Consensus has half as many as there are cores.)
        /// If wrong: with too few, calls wait while cores are idle; with many more than cores, consensus waits for one.
        worker_threads: u64 = Kind::Integer { default: Some(0), min: 0, max: 1_024 };
        /// Room that the disk of `data_dir` must have free for new orders. A leader with less hands over; when fewer than a majority of the
        /// voters have it, new orders are refused (DISK_LOW) until there is a quarter more, and what is ordered goes on being paid and
        /// stamped. "0B": orders are taken until the disk is full, which ends the node.
        /// If wrong: too small, and the node ends with orders unpaid; larger than the disk, and no order is ever taken.
        disk_floor: Size = Kind::Size { default: Size::of(limits::DISK_FLOOR_BYTES_DEFAULT), max: Size::of(limits::DISK_FLOOR_BYTES_MAX) };
        /// How long an orderly stop may take: leadership handed over, calls in flight answered, stores flushed.
        /// If wrong: too short, and calls in flight end unknown; longer than the supervisor waits, and it kills the node.
        shutdown_timeout: Duration = millis(10_000, 100, 10 * MINUTE_MS);
    }

    /// The cluster that `stampede init` makes. Afterwards the members are in the log, and the list here is not asked but for `dial`.
    cluster: Cluster {
        /// For people; commands that destroy will ask for it. `init` may be given another.
        /// If wrong: nothing breaks, but the name that `init` took stays for ever.
        name: String = Kind::Name { default: "stampede", chars_max: limits::CLUSTER_NAME_CHARS_MAX };
        /// All members, this node among them unless it joins by a token; equal on all nodes but for `dial`, where this node calls a peer
        /// that it cannot reach at its `peer` address.
        /// If wrong: `init` refuses members that it cannot reach; a wrong `client` sends callers to where no leader is.
        members: Vec<MemberAddresses> = Kind::Members;
    }

    /// Addresses to listen on. Not beyond loopback unless `security.insecure` is set.
    listen: Listen {
        /// Portals and gateways, gRPC.
        /// If wrong: portals find nobody. On any address that is taken, here and below, the node does not start.
        client: SocketAddr = loopback(7700);
        /// The other nodes, gRPC.
        /// If wrong: the node hears no leader, and the cluster has one voter less.
        peer: SocketAddr = loopback(7701);
        /// Notices of payment gateways, HTTP. Opened only if `gateways` names a secret.
        /// If wrong: gateways are not heard, and buyers who have paid wait for their stamps until a notice comes again.
        webhook: SocketAddr = loopback(7702);
        /// Operators, gRPC.
        /// If wrong: whoever reaches it can remove members and settle refunds: keep it off the clients' network.
        admin: SocketAddr = loopback(7703);
        /// Metrics and probes, HTTP.
        /// If wrong: Prometheus and load balancers take the node for down.
        metrics: SocketAddr = loopback(9464);
    }

    /// Where others reach a node that joins by a token; of others `cluster.members` says it. Empty is where it listens.
    advertise: Advertise {
        /// Of the clients' listener.
        /// If wrong: callers are sent to where no leader is.
        client: String = Kind::OptionalAddress;
        /// Of the peers' listener.
        /// If wrong: the leader does not reach the node, which stays a learner.
        peer: String = Kind::OptionalAddress;
    }

    /// Consensus. Times are for one data centre; give the same to all nodes.
    raft: Raft {
        /// How often a leader without work tells that it is there.
        /// If wrong: an answer may take three quarters of it; if the round trip is longer, leaders lose their office.
        heartbeat: Duration = millis(30, 1, 10_000);
        /// A follower that hears nothing for a random time between this and the next starts an election.
        /// If wrong: too short, and each pause of a machine or of the network is an election.
        election_timeout_min: Duration = millis(100, 5, MINUTE_MS);
        /// Also the leader's lease. The pause after a leader dies is about this plus the random time.
        /// If wrong: too near the least, and votes are split; too long, and orders stand still for as long.
        election_timeout_max: Duration = millis(150, 5, 2 * MINUTE_MS);
        /// A snapshot is built each time so many entries were applied since the last.
        /// If wrong: too few, and writes wait for flush after flush; too many, and the log fills the disk.
        snapshot_after_entries: u64 = Kind::Integer { default: Some(500_000), min: 100, max: 1_000_000_000 };
        /// Entries in one message to a follower.
        /// If wrong: with too few, a follower that was away catches up slowly, or never.
        append_entries_max: u64 = Kind::Integer { default: Some(256), min: 1, max: 10_000 };
        /// Entries of commands that this node has proposed and that are not applied yet; more commands wait, and go together.
        /// If wrong: with too few, writes wait for distant peers; with many, entries are small and fewer orders are served.
        entries_in_flight_max: u64 = Kind::Integer { default: Some(2), min: 1, max: 1_000 };
        /// Entries that stay in the log behind a snapshot: a node that was away for less needs no snapshot to catch up.
        /// If wrong: too few, and each restart sends the whole ledger over the network; too many, and the log fills the disk.
        entries_kept_after_snapshot: u64 = Kind::Integer { default: Some(500_000), min: 0, max: 1_000_000_000 };
    }

    /// The printed codes of stamps.
    serials: Serials {
        /// 64 hexadecimal digits, secret, equal on all nodes. Lines that begin with # are comments.
        /// If wrong: with another key than its series the node is not ready. Lost, no code can be verified; leaked, any can be forged.
        key_file: PathBuf = Kind::Path;
    }

    /// Payment gateways that send their notices here. A file holds one secret a line, two while one replaces the other; lines that
    /// begin with # are comments. Read at the start only. A gateway without a file is not listened to.
    gateways: Gateways {
        /// Server keys of the Midtrans merchant.
        /// If wrong: genuine notices are refused as forged, and their buyers have paid for nothing until they come again.
        midtrans_keys_file: Option<PathBuf> = Kind::OptionalPath;
        /// Where GET Status of Midtrans is asked before its money is recorded, in plain HTTP: a proxy on this machine that speaks TLS
        /// to api.midtrans.com. Without it a notice is believed as it stands.
        /// If wrong: notices of paid charges are answered with 503 while nobody answers there.
        midtrans_status_address: String = Kind::OptionalAddress;
        /// Callback tokens (x-callback-token) of the Xendit account.
        /// If wrong: as with Midtrans' keys. Whoever knows a token can tell of any payment.
        xendit_tokens_file: Option<PathBuf> = Kind::OptionalPath;
    }

    /// Who may reach this node.
    security: Security {
        /// Allows to listen beyond loopback although nothing is encrypted and nobody is asked who they are.
        /// If wrong: on a network that others reach, they can record payments that never came.
        insecure: bool = Kind::Flag { default: false };
    }

    /// The log on standard error.
    log: Log {
        /// Least severe level that is written.
        /// If wrong: `debug` writes gigabytes a day; above `info`, nothing tells of leaders and peers.
        level: LogLevel = Kind::Choice { default: "info", among: LOG_LEVELS };
        /// One JSON object a line, or text for people.
        /// If wrong: what collects the log finds no fields in text.
        format: LogFormat = Kind::Choice { default: "json", among: LOG_FORMATS };
    }
}
