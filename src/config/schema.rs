//! Configuration schema: the name, kind, default, bounds and description of every key.
//!
//! The macro generates a struct with typed fields and a list of [`Key`]s from each section, so the
//! documentation, the parser and the fields cannot drift apart. `config print` shows the doc
//! comments below.
//!
//! A key that is deleted from here gets a row in `removed`.

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::path::PathBuf;
use std::time::Duration;

use bytesize::{GIB, MIB, TIB};
use stampede_net::security::TlsMode;
use strum::VariantNames;

use super::layers::{FromValue, Values};
use super::profile::Profile;
use super::security::{ROLES, Roles, TLS_MODES};
use super::size::Size;
use super::value::{Kind, LOG_FORMATS, LOG_LEVELS, LogFormat, LogLevel, MemberAddresses};
use crate::limits;

pub(super) struct Key {
    /// `section.field`
    pub(super) name: &'static str,
    pub(super) doc: &'static [&'static str],
    pub(super) kind: Kind,
}

/// A section's name, and the lines of its description.
type Section = (&'static str, &'static [&'static str]);

macro_rules! sections {
    ($( $(#[doc = $section_doc:literal])* $section:ident : $name:ident { $( $(#[doc = $doc:literal])* $field:ident : $type:ty = $kind:expr; )* } )*) => {
        $(
            $(#[doc = $section_doc])*
            #[derive(Debug, Clone)]
            pub struct $name { $( $(#[doc = $doc])* pub $field: $type, )* }
        )*

        /// The checked values of all keys.
        #[derive(Debug, Clone)]
        pub struct Config { $( pub $section: $name, )* }

        pub(super) const SECTIONS: &[Section] = &[ $( (stringify!($section), &[ $( $section_doc ),* ]), )* ];

        pub(super) const KEYS: &[Key] = &[ $( $( Key {
            name: concat!(stringify!($section), ".", stringify!($field)),
            doc: &[ $( $doc ),* ],
            kind: $kind,
        }, )* )* ];

        impl Config {
            pub(super) fn from_values(values: &Values) -> Self {
                Self {
                    $( $section: $name {
                        $( $field: <$type>::from_value(values.get(concat!(stringify!($section), ".", stringify!($field)))), )*
                    }, )*
                }
            }
        }
    };
}

const fn loopback(port: u16) -> Kind {
    Kind::Listen { default: SocketAddr::V4(SocketAddrV4::new(Ipv4Addr::LOCALHOST, port)) }
}

const fn millis(default: u64, min: u64, max: u64) -> Kind {
    Kind::Duration {
        default: Duration::from_millis(default),
        min: Duration::from_millis(min),
        max: Duration::from_millis(max),
    }
}

const fn bytes(default: u64, min: u64, max: u64) -> Kind {
    Kind::Size { default: Size::of(default), min: Size::of(min), max: Size::of(max) }
}

const MINUTE_MS: u64 = 60_000;

sections! {
    /// This node.
    node: Node {
        /// Id of this node in `cluster.members`. Use 0 on a node that joins with a token: the
        /// cluster assigns the id, and the data directory stores it.
        /// Never reuse an id, either for another node or for this one after it has lost its disk.
        /// If wrong: the node refuses a data directory that belongs to another id (exit code 22).
        id: u64 = Kind::Integer { default: Some(0), min: 0, max: stampede_domain::limits::NODE_ID_MAX };
        /// Display name in logs and metrics. If empty, it is `node-` followed by the id.
        /// If wrong: nothing breaks, but two nodes with the same name are hard to tell apart.
        name: String = Kind::Name { default: "", chars_max: stampede_consensus::limits::NODE_NAME_CHARS_MAX };
        /// Directory for all durable state: identity, Raft log, ledger and snapshots.
        /// If wrong: a member with an empty directory cannot take part and must be replaced. A disk
        /// that acknowledges syncs it has not completed can lose orders.
        data_dir: PathBuf = Kind::Path;
        /// Number of threads that serve client and gateway requests; 0 means one per core.
        /// (Consensus has its own threads, half as many as there are cores.)
        /// If wrong: with too few, requests wait while cores are idle. With many more than there
        /// are cores, consensus waits for CPU time.
        worker_threads: u64 = Kind::Integer { default: Some(0), min: 0, max: 1_024 };
        /// Minimum free space on the disk of `data_dir` for accepting new orders. A leader with
        /// less transfers leadership. If no majority of the voters has this much, new orders are
        /// rejected (DISK_LOW) until free space is 25% above the minimum; existing orders can still
        /// be paid and stamped. With "0B", orders are accepted until the disk is full and the node
        /// exits.
        /// If wrong: if too small, the node exits while orders are still unpaid. If larger than the
        /// disk, no order is ever accepted.
        disk_floor: Size = bytes(limits::MINIMUM_FREE_SPACE_BYTES_DEFAULT, 0, limits::MINIMUM_FREE_SPACE_BYTES_MAX);
        /// Memory for the stores' caches and write buffers together. The process needs more than
        /// this, for requests in flight.
        /// If wrong: if too small, a large ledger is read from disk more often, and throughput
        /// falls. If too large, the node is killed for lack of memory.
        storage_memory: Size = bytes(stampede_storage::limits::STORAGE_MEMORY_BYTES as u64, 32 * MIB, 64 * GIB);
        /// Time limit for a graceful shutdown: transferring leadership, completing in-flight
        /// requests and flushing the stores.
        /// If wrong: if too short, in-flight requests end with an unknown outcome. If longer than
        /// the supervisor's stop timeout, the supervisor kills the node.
        shutdown_timeout: Duration = millis(10_000, 100, 10 * MINUTE_MS);
    }

    /// The cluster that `stampede init` creates. After that, membership is stored in the Raft log,
    /// and only `dial` is read from the list here.
    cluster: Cluster {
        /// Display name. Destructive commands ask for it as confirmation. `init` can override it.
        /// If wrong: nothing breaks, but the name cannot be changed after `init`.
        name: String = Kind::Name { default: "stampede", chars_max: stampede_api::limits::CLUSTER_NAME_CHARS_MAX };
        /// All members, including this node unless it joins with a token. The list is the same on
        /// all nodes except for `dial`, the address that this node uses for a peer that it cannot
        /// reach at its `peer` address.
        /// If wrong: `init` fails if it cannot reach a member. A wrong `client` address redirects
        /// clients to an address where there is no leader.
        members: Vec<MemberAddresses> = Kind::Members;
    }

    /// Listen addresses. They must be loopback addresses unless `security.tls_dir` or
    /// `security.insecure` is set.
    listen: Listen {
        /// Client API for portals and gateways (gRPC and REST), and the verification page.
        /// If wrong: portals cannot connect. If any address in this section is already in use, the
        /// node does not start.
        client: SocketAddr = loopback(7700);
        /// Raft traffic from the other nodes (gRPC).
        /// If wrong: the leader cannot reach this node, and the cluster has one voter fewer.
        peer: SocketAddr = loopback(7701);
        /// Webhook notifications from payment gateways (HTTP). Opened only if `gateways` configures
        /// a secret.
        /// If wrong: notifications do not arrive, and buyers who have paid wait for their stamps
        /// until one is redelivered.
        webhook: SocketAddr = loopback(7702);
        /// Admin API for operators (gRPC), and the console.
        /// If wrong: without roles, anyone who can reach it can remove members and settle refunds.
        /// Keep it off the client network.
        admin: SocketAddr = loopback(7703);
        /// Metrics and health probes (HTTP).
        /// If wrong: Prometheus and load balancers consider the node down.
        metrics: SocketAddr = loopback(9464);
        /// Unix socket with the admin API, at which root and the node's own user are admins without
        /// credentials. If empty, it is `admin.sock` in `node.data_dir` while roles are enforced.
        /// If wrong: the node does not start if it cannot create the socket.
        local_socket: Option<PathBuf> = Kind::OptionalPath;
    }

    /// Addresses at which a node that joins with a token is reached. Other nodes take theirs from
    /// `cluster.members`, and repeat one here only to confirm that it is forwarded to a listener
    /// with another port. If empty, the listen address is used.
    advertise: Advertise {
        /// Advertised address of the client listener.
        /// If wrong: clients are redirected to an address where there is no leader.
        client: String = Kind::OptionalAddress;
        /// Advertised address of the peer listener.
        /// If wrong: the leader cannot reach the node, which stays a learner.
        peer: String = Kind::OptionalAddress;
    }

    /// Consensus. Use the same values on all nodes.
    raft: Raft {
        /// Distance between the nodes: `local` for one machine or rack (round trips up to 15 ms),
        /// `zone` for several machines or zones (50 ms), `region` for distant data centres (200
        /// ms). It sets the next three keys, unless they are set themselves; their defaults are
        /// `local`.
        /// If wrong: if too short, leaders keep changing or none is elected, and `stampede status`
        /// names the profile that fits. If too long, writes pause for longer when a leader hangs.
        profile: Profile = Kind::Choice { default: "local", among: Profile::VARIANTS };
        /// Interval between the heartbeats of an idle leader.
        /// If wrong: if too long, followers take a late heartbeat for the leader's failure.
        heartbeat: Duration = millis(30, 1, 10_000);
        /// Lower bound of the election timeout. A node repeats a failed election after a random
        /// time between this and `election_timeout_max`. A voter must sync its vote within it.
        /// If wrong: if too short, every pause of a machine or of the network causes an election.
        /// If a round trip takes over two thirds of it, leaders step down.
        election_timeout_min: Duration = millis(100, 5, MINUTE_MS);
        /// Upper bound of the election timeout, and the length of the leader lease. If a leader
        /// hangs or is cut off, writes pause for at most about this long.
        /// If wrong: if too close to the lower bound, votes are split. If too long, orders stall
        /// for that long.
        election_timeout_max: Duration = millis(150, 5, 2 * MINUTE_MS);
        /// Maximum number of entries between two snapshots. Nodes take theirs earlier, in turns.
        /// If wrong: with too few, writes wait for frequent flushes. With too many, the log fills
        /// the disk.
        snapshot_after_entries: u64 = Kind::Integer { default: Some(500_000), min: 100, max: 1_000_000_000 };
        /// Maximum size of the log between two snapshots.
        /// If wrong: if too small, snapshots are frequent. If too large, the log fills the disk.
        snapshot_after_log: Size = bytes(stampede_consensus::limits::LOG_BYTES_DEFAULT, MIB, TIB);
        /// Maximum number of entries in one AppendEntries message.
        /// If wrong: with too few, a lagging follower catches up slowly, or never.
        append_entries_max: u64 = Kind::Integer { default: Some(256), min: 1, max: 10_000 };
        /// Maximum number of command entries that this node has proposed but not yet applied.
        /// Further commands wait and are batched.
        /// If wrong: with too few, writes wait for distant peers. With too many, batches are small
        /// and throughput falls.
        entries_in_flight_max: u64 = Kind::Integer { default: Some(2), min: 1, max: 1_000 };
        /// Maximum number of entries kept behind a snapshot. A node that missed less than this and
        /// `log_kept_after_snapshot` catches up without a snapshot.
        /// If wrong: with too few, every restart sends the whole ledger over the network. With too
        /// many, the log fills the disk.
        entries_kept_after_snapshot: u64 = Kind::Integer { default: Some(500_000), min: 0, max: 1_000_000_000 };
        /// Maximum size of the log that is kept behind a snapshot.
        /// If wrong: if too small, a restart under load sends the whole ledger over the network. If
        /// too large, the log fills the disk.
        log_kept_after_snapshot: Size = bytes(stampede_consensus::limits::LOG_BYTES_DEFAULT, 0, TIB);
        /// Maximum log size that the leader keeps behind its snapshot while a node is receiving an
        /// earlier one, or catching up after it.
        /// If wrong: if less than is written during a transfer, the node needs another snapshot. If
        /// too large, a slow transfer takes the leader's disk down to `node.disk_floor`.
        log_kept_for_catch_up: Size = bytes(stampede_consensus::limits::CATCH_UP_LOG_BYTES_DEFAULT, 0, TIB);
        /// Maximum number of bytes of a snapshot to send to one node per second.
        /// If wrong: if too high, a transfer slows down the leader's writes. If too low, the
        /// cluster runs with one node fewer for longer.
        snapshot_max_rate: Size = bytes(stampede_consensus::limits::SNAPSHOT_RATE_DEFAULT, stampede_consensus::limits::SNAPSHOT_RATE_MIN, TIB);
    }

    /// Repair of a node whose disk has lost or damaged data. See docs/operate/disks.md.
    repair: Repair {
        /// From feature level 2, such a node keeps the damaged files, gets the data back from the
        /// others and rejoins under its own id. With `false` it exits with 21 or 22.
        /// If wrong: with `false`, a power cut can leave nodes down until an operator comes.
        automatic: bool = Kind::Flag { default: true };
        /// Maximum number of repairs in 24 hours. A node that needs more exits, as its disk keeps
        /// failing. Torn writes, which any power cut can leave, do not count.
        /// If wrong: if too high, a failing disk stays in service.
        max_per_day: u64 = Kind::Integer { default: Some(3), min: 1, max: stampede_storage::limits::REPAIRS_LISTED_MAX as u64 - 1 };
        /// Treats every start as one after a reboot: the node votes only after a leader, or all
        /// other members, have confirmed what it may have forgotten. Set it on all nodes if old
        /// files might be copied over a data directory in place.
        /// If wrong: with `true`, a restart while another of three voters is down stops the cluster
        /// until that voter returns, even with a backup target.
        distrust_restarts: bool = Kind::Flag { default: false };
    }

    /// Serial codes printed on stamps.
    serials: Serials {
        /// File with the secret key: 64 hexadecimal digits, the same on all nodes. Lines that begin
        /// with # are comments.
        /// If wrong: a node is not ready if its series were opened with a different key. If the key
        /// is lost, no code can be verified; if it leaks, any code can be forged.
        key_file: PathBuf = Kind::Path;
        /// Files with further keys, for `stampede serial-key rotate`. The ledger decides which key
        /// a series uses, so the order does not matter. Keep every key that it has ever used.
        /// If wrong: a node that lacks one of the ledger's keys is not ready, and neither prints
        /// nor verifies that key's codes.
        more_key_files: Vec<PathBuf> = Kind::Paths;
        /// Public address of the proxy that publishes the client port's /verify/ pages, such as
        /// `https://meterai.example`. QR images lead there. If empty, a node refuses them, except
        /// in a trial on loopback without TLS.
        /// If wrong: the QR images on stamped documents lead nowhere, and cannot be changed.
        public_url: String = Kind::OptionalHttpsUrl;
    }

    /// Payment gateways that send webhook notifications to this node. Each file has one secret per
    /// line, or two during a rotation; lines that begin with # are comments. The files are read
    /// again when they change. A gateway without a file is disabled.
    gateways: Gateways {
        /// File with the server keys of the Midtrans merchant.
        /// If wrong: genuine notifications are rejected as forged, and buyers who have paid get no
        /// stamps until the notifications are redelivered.
        midtrans_keys_file: Option<PathBuf> = Kind::OptionalPath;
        /// PEM file with Midtrans' public key, which signs its BI-SNAP notifications.
        /// If wrong: those notifications are rejected as forged, and buyers who have paid get no
        /// stamps until they are redelivered.
        midtrans_snap_key_file: Option<PathBuf> = Kind::OptionalPath;
        /// Midtrans' API, which confirms each payment before it is recorded, and pays refunds:
        /// `https://api.midtrans.com` or `https://api.sandbox.midtrans.com`. Without this or
        /// `midtrans_status_address`, a node accepts only a server key that starts with `SB-`.
        /// If wrong: notifications of paid charges are not recorded, and that host gets the server
        /// key.
        midtrans_status_url: String = Kind::OptionalHttpsUrl;
        /// PEM file with the only CAs to trust for `midtrans_status_url`, read at startup. If
        /// empty, the system's CAs are trusted.
        /// If wrong: notifications of paid charges get a 503 response.
        midtrans_ca_file: Option<PathBuf> = Kind::OptionalPath;
        /// Alternative to `midtrans_status_url`: a proxy on this machine that takes plain HTTP and
        /// connects to Midtrans over TLS.
        /// If wrong: notifications of paid charges get a 503 response while that address does not
        /// respond.
        midtrans_status_address: String = Kind::OptionalAddress;
        /// The largest fee on top of the price, in rupiah, that is taken from a Midtrans
        /// notification when the status API does not confirm it. Midtrans does not sign the fee.
        /// If wrong: buyers who paid a higher fee get a refund instead of stamps.
        midtrans_fee_max_idr: u64 = Kind::Integer { default: Some(stampede_gateways::limits::UNCONFIRMED_FEE_IDR_DEFAULT), min: 0, max: stampede_domain::limits::PAYMENT_AMOUNT_IDR_MAX };
        /// How many unpaid orders per second the leader may ask the status API about, so that a
        /// lost notification heals by itself. 0 turns that off.
        /// If wrong: Midtrans may throttle the merchant, and with it the confirmation of payments.
        midtrans_polls_per_second: u64 = Kind::Integer { default: Some(stampede_gateways::limits::MIDTRANS_POLLS_PER_SECOND_DEFAULT), min: 0, max: stampede_net::limits::MIDTRANS_POLLS_PER_SECOND_MAX };
        /// File with the callback tokens (x-callback-token) of the Xendit account.
        /// If wrong: the effect is the same as with wrong Midtrans keys. Anyone who knows a token
        /// can report any payment.
        xendit_tokens_file: Option<PathBuf> = Kind::OptionalPath;
        /// Xendit's API, which pays refunds and makes payout links: `https://api.xendit.co`.
        /// If wrong: Xendit's refunds stay due, no payout link is made, and that host gets the API
        /// key.
        xendit_api_url: String = Kind::OptionalHttpsUrl;
        /// File with the one secret key for that API.
        /// If wrong: Xendit's refunds stay due. Anyone who knows the key can pay out the balance.
        xendit_api_key_file: Option<PathBuf> = Kind::OptionalPath;
        /// PEM file with the only CAs to trust for `xendit_api_url`, read at startup. If empty, the
        /// system's CAs are trusted.
        /// If wrong: Xendit's refunds stay due, and no payout link is made.
        xendit_ca_file: Option<PathBuf> = Kind::OptionalPath;
        /// Alternative to `xendit_api_url`: a proxy on this machine that takes plain HTTP and
        /// connects to Xendit over TLS. It must not repeat or hold back a request.
        /// If wrong: Xendit's refunds stay due while that address does not respond.
        xendit_api_address: String = Kind::OptionalAddress;
        /// Whether the webhook port serves HTTPS if there is a certificate for it. Turn it off
        /// behind a proxy that ends TLS and forwards plain HTTP.
        /// If wrong: notifications do not arrive, or Xendit's token crosses the network in
        /// plaintext.
        tls: bool = Kind::Flag { default: true };
        /// Folder with `tls.crt` and `tls.key` for the webhook port, such as a public certificate.
        /// If empty, the port uses the certificate in `security.tls_dir`.
        /// If wrong: a gateway that does not trust the certificate delivers nothing.
        tls_dir: Option<PathBuf> = Kind::OptionalPath;
    }

    /// Pace of automatic refunds, which `stampede settings set` turns on. Use the same values on
    /// all nodes. See docs/finance/automatic-refunds.md.
    refunds: Refunds {
        /// Time limit for a call to a gateway. A request without an answer is looked up, and is
        /// sent again only if the gateway still lacks it after twice this time and `status_lag`.
        /// If wrong: if too short, requests end without an answer, and their refunds wait. If too
        /// long, refunds wait after a change of leader.
        request_timeout: Duration = millis(stampede_refunds::limits::REFUND_REQUEST_TIMEOUT_MS_DEFAULT, 100, 2 * MINUTE_MS);
        /// The longest time that a gateway may take to show a payment or a transfer in its status
        /// and lists. Until then, a look-up that misses one proves nothing.
        /// If wrong: if too short, and the gateway accepts a key twice, a refund can be paid twice.
        /// If too long, refunds wait after a lost request or a restore.
        status_lag: Duration = millis(stampede_refunds::limits::REFUND_STATUS_LAG_MS_DEFAULT, 0, 12 * 60 * MINUTE_MS);
        /// Wait before a refund that could not be paid is tried again. It doubles with each try, up
        /// to 16 times this value.
        /// If wrong: if too short, a lack of balance fills the log with failed attempts. If too
        /// long, buyers wait after the cause has gone.
        retry_interval: Duration = millis(stampede_refunds::limits::REFUND_RETRY_INTERVAL_MS_DEFAULT, 10, 60 * MINUTE_MS);
        /// How many refunds per second the leader works on at Midtrans. Xendit gets half as many,
        /// because the portal shares its 600 requests a minute. Use 1 in Xendit's test mode.
        /// If wrong: if too high, a gateway may throttle the merchant, and with it the confirmation
        /// of payments. If too low, a backlog takes long.
        per_second: u64 = Kind::Integer { default: Some(stampede_refunds::limits::REFUNDS_PER_SECOND_DEFAULT), min: 1, max: stampede_refunds::limits::REFUNDS_PER_SECOND_MAX };
    }

    /// Scheduled backups and the audit archive. Use the same values on all nodes.
    backup: Backup {
        /// A folder that all nodes share, or s3://bucket/prefix with the credentials and endpoint
        /// in the AWS_* environment variables. If empty, the node takes no backups.
        /// If wrong: the node keeps serving, but `health` reports it. A folder on the disk of
        /// `node.data_dir` is lost together with the ledger.
        target: String = Kind::BackupTarget;
        /// Time between two backups. Nodes remove none: run `stampede backup prune`.
        /// If wrong: if too short, the target fills up. If too long, many archived records have to
        /// be replayed after a backup.
        interval: Duration = millis(6 * 60 * MINUTE_MS, 1_000, 30 * 24 * 60 * MINUTE_MS);
        /// Time between two writes of new audit records to the target; "0s" turns archiving off.
        /// If wrong: the writes of about this long are lost together with the cluster. If too
        /// short, the target holds very many small objects.
        archive_interval: Duration = millis(10_000, 0, 60 * MINUTE_MS);
        /// Maximum bytes a second for backups, and as many for the archive; "0B" means no limit.
        /// If wrong: if too high, a backup slows down writes. If too low, it is never up to date.
        max_rate: Size = bytes(stampede_backup::limits::BACKUP_RATE_DEFAULT, 0, stampede_backup::limits::BACKUP_RATE_MAX);
        /// Records a ceiling for each series in the target before issuing up to it, so that a
        /// restore continues the series without a floor. Without a target it has no effect.
        /// If wrong: if off, a restore retires each series that is given no floor. If on, orders
        /// stop once the target has been unavailable until a ceiling.
        serial_leases: bool = Kind::Flag { default: true };
        /// Time of sales, at the recent rate, that a new lease covers. It is renewed at half.
        /// If wrong: if too short, a short outage of the target stops orders. If too long, a
        /// restore skips many serials.
        lease_ahead: Duration = millis(3 * 24 * 60 * MINUTE_MS, 1_000, 90 * 24 * 60 * MINUTE_MS);
        /// Fewest stamps in a new lease, unless that is more than half of the free stock.
        /// If wrong: if too low, a sudden rush stops while the target is unavailable. If too high,
        /// a restore skips many serials.
        lease_stamps_min: u64 = Kind::Integer { default: Some(stampede_backup::limits::LEASE_STAMPS_MIN_DEFAULT), min: 1, max: stampede_domain::limits::SERIES_CAPACITY_MAX };
        /// Public keys, from `stampede backup keygen` or `age-keygen`, to which backups and the
        /// archive are encrypted. If empty, they are not encrypted.
        /// If wrong: nothing can be restored without the private key of one of them.
        recipients: Vec<String> = Kind::Recipients;
        /// Time between two checks that a restore from the target would work.
        /// If wrong: damage goes unnoticed for this long. Each check lists the target, and reads
        /// about 64 MiB of it.
        check_interval: Duration = Kind::Duration {
            default: stampede_backup::limits::BACKUP_CHECK_INTERVAL_DEFAULT,
            min: Duration::from_millis(100),
            max: Duration::from_secs(24 * 60 * 60),
        };
    }

    /// Network access to this node.
    security: Security {
        /// Folder with `ca.crt`, `tls.crt` and `tls.key`, from `stampede cert create-node` or
        /// another CA. It turns TLS on for every port, and is read again when it changes.
        /// If wrong: the node does not start, or its peers refuse it.
        tls_dir: Option<PathBuf> = Kind::OptionalPath;
        /// With `tls_dir`: `require` refuses plaintext. A running cluster gets there through
        /// `accept`, which accepts both, and `prefer`, which also calls its peers with TLS.
        /// If wrong: nodes that are more than one step apart cannot reach each other.
        tls: TlsMode = Kind::Choice { default: "require", among: TLS_MODES };
        /// `enforce` denies callers without a client certificate or an API key, and `open` lets
        /// them do everything. `auto` enforces roles if TLS is required.
        /// If wrong: clients without credentials are denied, or anyone can record payments.
        roles: Roles = Kind::Choice { default: "auto", among: ROLES };
        /// With `tls_dir`: whether the metrics port serves HTTPS.
        /// If wrong: Prometheus and load balancers consider the node down.
        metrics_tls: bool = Kind::Flag { default: true };
        /// File with the bearer tokens of `/metrics`, one on each line. It is read at each scrape.
        /// Without it, a node that enforces roles refuses every scrape, unless its client and
        /// metrics ports are both on loopback. Probes need no token.
        /// If wrong: Prometheus considers the node down.
        metrics_token_file: Option<PathBuf> = Kind::OptionalPath;
        /// Allows listening on non-loopback addresses although TLS or roles are not required.
        /// If wrong: anyone with access to the network can record payments that were never made.
        insecure: bool = Kind::Flag { default: false };
    }

    /// Logging to standard error.
    log: Log {
        /// Least severe level that is logged.
        /// If wrong: `debug` writes gigabytes a day. Above `info`, changes of leader and of peer
        /// state are not logged.
        level: LogLevel = Kind::Choice { default: "info", among: LOG_LEVELS };
        /// `json` writes one object per line; `text` is for human readers.
        /// If wrong: a log collector cannot extract fields from `text`.
        format: LogFormat = Kind::Choice { default: "json", among: LOG_FORMATS };
    }

    /// OpenTelemetry traces of calls. See docs/operate/tracing.md.
    traces: Traces {
        /// Base URL of a collector that takes OTLP over HTTP, such as `http://127.0.0.1:4318`. If
        /// empty, OTEL_EXPORTER_OTLP_ENDPOINT applies. With neither, nothing is traced.
        /// If wrong: the node keeps serving, and logs that it cannot export its spans.
        endpoint: String = Kind::OptionalHttpUrl;
        /// How many calls a second this node traces at their callers' request. It traces as many
        /// again of the calls without a `traceparent`. 0 turns traces off.
        /// If wrong: if too low, the call that you look for has no trace. If too high, traces take
        /// CPU time from sales in a rush.
        calls_per_second: u64 = Kind::Integer { default: Some(limits::TRACED_CALLS_PER_SECOND_DEFAULT), min: 0, max: limits::TRACED_CALLS_PER_SECOND_MAX };
    }
}
