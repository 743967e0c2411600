//! etcd in the comparison: three members, for which an order is two unconditional puts.

use std::fs::File;
use std::ops::Range;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use futures_util::future::try_join_all;
use prost::Message;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use stampede_net::security::Dialer;
use tempfile::TempDir;
use tonic::Status;

use super::failover::RaftGroup;
use super::loads::{Kind, Load};
use super::system::{Servers, eventually};
use crate::load::grpc::{Connection, connections_for};
use crate::load::orders::{self, Ids};
use crate::load::{Plan, Window, closed_loop};
use crate::support::failed::BenchError;
use crate::support::{machine, process, settings};

const PUT: &str = "http://localhost/etcdserverpb.KV/Put";
const RANGE: &str = "http://localhost/etcdserverpb.KV/Range";
const TXN: &str = "http://localhost/etcdserverpb.KV/Txn";
const STATUS: &str = "http://localhost/etcdserverpb.Maintenance/Status";
/// First bytes of the keys.
const ORDERS: u8 = b'o';
const PAYMENTS: u8 = b'p';
/// The size of a value that is read: about that of an order and its payment in the ledger.
const RECORD_BYTES: usize = 300;
/// etcd allows a transaction 128 operations.
const PRELOAD_BATCH_ORDERS: usize = 100;
const PRELOAD_CALLERS: usize = 8;
/// The heartbeat and the minimum election timeout of stampede's profile `zone`.
pub const FAILOVER_TIMING: [&str; 2] = ["--heartbeat-interval=100", "--election-timeout=500"];
const STATUS_TIMEOUT: Duration = Duration::from_secs(5);

pub struct Etcd {
    members: Vec<Child>,
    client_ports: Vec<u16>,
    folder: TempDir,
}

fn program() -> Command {
    let mut command = Command::new(settings::path("BENCH_ETCD").unwrap_or_else(|| "etcd".into()));
    // etcd takes its flags from variables too.
    for (name, _) in
        std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("ETCD_"))
    {
        command.env_remove(name);
    }
    command
}

pub async fn version() -> Result<String, BenchError> {
    process::version(program(), "BENCH_ETCD").await
}

impl Etcd {
    pub async fn start(flags: &[&str]) -> Result<Self, BenchError> {
        let ports = machine::free_ports(6);
        let mut etcd = Self {
            members: Vec::new(),
            client_ports: ports[..3].to_vec(),
            folder: TempDir::new()?,
        };
        let url = |index: usize| format!("http://127.0.0.1:{}", ports[index]);
        let cluster = [0, 1, 2].map(|member| format!("m{member}={}", url(3 + member))).join(",");
        let log_path = etcd.folder.path().join("log");
        let log = File::create(&log_path)?;
        for member in 0..3 {
            let name = format!("m{member}");
            let client = url(member);
            let peer = url(3 + member);
            let mut command = program();
            command
                .args(["--name", &name, "--initial-cluster", &cluster, "--data-dir"])
                .arg(etcd.folder.path().join(&name));
            command.args(["--listen-client-urls", &client, "--advertise-client-urls", &client]);
            command.args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
            command.args(["--logger=zap", "--log-level=error"]).args(flags);
            etcd.members.push(
                command
                    .stdin(Stdio::null())
                    .stdout(Stdio::null())
                    .stderr(log.try_clone()?)
                    .spawn()?,
            );
        }
        let with_log = |error| {
            BenchError::failed(
                "starting etcd",
                format!("{error}\n{}", process::log_tail(&log_path)),
            )
        };
        etcd.leading_member().await.map_err(with_log)?;
        Ok(etcd)
    }

    async fn statuses(&self) -> Result<Vec<StatusResponse>, BenchError> {
        let all = try_join_all(
            (0..3).map(async |member| call(&self.connect(member).await?, STATUS, &()).await),
        );
        tokio::time::timeout(STATUS_TIMEOUT, all)
            .await
            .map_err(|error| BenchError::failed("etcd's status", error))?
    }

    async fn at_leader(&self, callers: usize) -> Result<Vec<Connection>, BenchError> {
        let leader = self.leading_member().await?;
        try_join_all((0..connections_for(callers)).map(|_| self.connect(leader))).await
    }
}

impl Servers for Etcd {
    fn pids(&self) -> Vec<u32> {
        self.members.iter().map(Child::id).collect()
    }

    /// Stores each order with its payment as one value, so that a read needs one key.
    async fn preload(&self, _kind: Kind, count: u64) -> Result<Range<u64>, BenchError> {
        let first = orders::next_number();
        let connections = self.at_leader(1).await?;
        closed_loop(PRELOAD_CALLERS, PRELOAD_BATCH_ORDERS, Plan::Orders(count), |_| {
            let connection = &connections[0];
            async move || {
                let numbers = orders::reserve(PRELOAD_BATCH_ORDERS as u64);
                let puts = TxnRequest { success: numbers.map(put_record).collect() };
                call::<()>(connection, TXN, &puts).await
            }
        })
        .await?;
        Ok(first..orders::next_number())
    }

    async fn write(&self, load: Load, plan: Plan) -> Result<Window, BenchError> {
        let connections = self.at_leader(load.callers).await?;
        closed_loop(load.callers, 1, plan, |caller| {
            let connection = &connections[caller % connections.len()];
            async move || {
                let number = orders::reserve(1).start;
                call::<()>(connection, PUT, &put(ORDERS, number)).await?;
                call(connection, PUT, &put(PAYMENTS, number)).await
            }
        })
        .await
    }

    async fn read(
        &self,
        Load { callers, .. }: Load,
        numbers: &Range<u64>,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        let connections = self.at_leader(callers).await?;
        closed_loop(callers, 1, plan, |caller| {
            let connection = &connections[caller % connections.len()];
            let mut random = SmallRng::seed_from_u64(caller as u64);
            async move || {
                let read = RangeRequest {
                    key: key(PAYMENTS, random.random_range(numbers.clone())),
                    ..RangeRequest::default()
                };
                BenchError::check_issued(
                    1,
                    call::<RangeResponse>(connection, RANGE, &read).await?.count,
                )
            }
        })
        .await
    }

    async fn settle(&self) -> Result<(), BenchError> {
        eventually(async || {
            let statuses = self.statuses().await?;
            let is_level =
                statuses.iter().all(|status| status.header.revision == statuses[0].header.revision);
            is_level
                .then_some(())
                .ok_or_else(|| BenchError::failed("etcd's replication", "a member is behind"))
        })
        .await
    }

    async fn count_issued(&self) -> Result<u64, BenchError> {
        let all =
            RangeRequest { key: vec![PAYMENTS], range_end: vec![PAYMENTS + 1], count_only: true };
        Ok(call::<RangeResponse>(&self.connect(0).await?, RANGE, &all).await?.count)
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        self.members.iter_mut().for_each(kill);
    }
}

fn kill(member: &mut Child) {
    member.kill().and_then(|()| member.wait()).expect("a child can be killed");
}

impl RaftGroup for Etcd {
    async fn leading_member(&self) -> Result<usize, BenchError> {
        eventually(async || {
            let leader = self
                .statuses()
                .await?
                .iter()
                .position(|status| status.header.member_id == status.leader);
            leader.ok_or_else(|| BenchError::failed("etcd's election", "there is no leader"))
        })
        .await
    }

    async fn connect(&self, member: usize) -> Result<Connection, BenchError> {
        let opened = Connection::open(
            &format!("127.0.0.1:{}", self.client_ports[member]),
            &Dialer::Plaintext,
        )
        .await;
        opened.map_err(|status| BenchError::failed("connecting to etcd", status))
    }

    async fn write_one(&self, connection: &Connection) -> Result<(), Status> {
        connection.call(PUT, &put(ORDERS, orders::reserve(1).start)).await
    }
}

async fn call<R: Message + Default>(
    to: &Connection,
    method: &'static str,
    request: &impl Message,
) -> Result<R, BenchError> {
    to.call(method, request).await.map_err(|status| BenchError::call("a call to etcd", &status))
}

fn key(table: u8, number: u64) -> Vec<u8> {
    [&[table][..], Ids::Ordered.id_for_order(number).as_bytes()].concat()
}

fn put(table: u8, number: u64) -> PutRequest {
    PutRequest { key: key(table, number), value: b"bench.a BEN 2 20000".to_vec() }
}

fn put_record(number: u64) -> RequestOp {
    RequestOp {
        request_put: PutRequest { key: key(PAYMENTS, number), value: vec![1; RECORD_BYTES] },
    }
}

// The fields of etcd's v3 API that are used. Its client crate would need protoc, and would give
// etcd a more expensive client than stampede has.

#[derive(Message)]
struct PutRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

#[derive(Message)]
struct TxnRequest {
    #[prost(message, repeated, tag = "2")]
    success: Vec<RequestOp>,
}

#[derive(Message)]
struct RequestOp {
    #[prost(message, required, tag = "2")]
    request_put: PutRequest,
}

/// Linearizable, which is the default.
#[derive(Message)]
struct RangeRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    range_end: Vec<u8>,
    #[prost(bool, tag = "9")]
    count_only: bool,
}

#[derive(Message)]
struct RangeResponse {
    #[prost(uint64, tag = "4")]
    count: u64,
}

#[derive(Message)]
struct StatusResponse {
    #[prost(message, required, tag = "1")]
    header: ResponseHeader,
    #[prost(uint64, tag = "4")]
    leader: u64,
}

#[derive(Message)]
struct ResponseHeader {
    #[prost(uint64, tag = "2")]
    member_id: u64,
    #[prost(int64, tag = "3")]
    revision: i64,
}
