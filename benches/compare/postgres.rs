//! PostgreSQL in the comparison: a primary and two standbys with quorum commit, loaded by pgbench.

use std::fs::{self, File};
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use tempfile::TempDir;

use super::loads::{Kind, Load};
use super::sql;
use super::system::{Ledger, Servers, eventually};
use crate::load::{Plan, Window};
use crate::support::failed::BenchError;
use crate::support::{machine, process, settings};

/// PostgreSQL refuses to run as root, so root runs it as this user and group.
const NOBODY: u32 = 65_534;
/// A standby refuses to start with fewer connections than `initdb` had.
const SPARE_CONNECTIONS: usize = 100;
/// pgbench's time limit includes connecting, so it is extended at this rate.
const CONNECTS_PER_SECOND: u64 = 64;
const SERVERS: [&str; 3] = ["primary", "standby1", "standby2"];
const SETTINGS: [&str; 14] = [
    "listen_addresses=127.0.0.1",
    "unix_socket_directories=",
    // A commit is on two of three disks, as with Raft.
    "fsync=on",
    "synchronous_commit=on",
    "synchronous_standby_names=ANY 1 (standby1, standby2)",
    // No eviction, checkpoint or vacuum during a window.
    "shared_buffers=1GB",
    "max_wal_size=16GB",
    "checkpoint_timeout=1h",
    "autovacuum=off",
    // Statements are planned once, while the tables are empty, and must still use the indexes.
    "plan_cache_mode=force_generic_plan",
    "enable_seqscan=off",
    "enable_hashjoin=off",
    "enable_mergejoin=off",
    "jit=off",
];
/// True when both standbys count towards the quorum, and no other client is connected.
const IS_IDLE: &str = "SELECT count(*) = 2 AND (SELECT count(*) FROM pg_stat_activity WHERE \
                       backend_type = 'client backend') = 1
    FROM pg_stat_replication WHERE sync_state = 'quorum'";

pub struct Postgres {
    servers: Vec<Child>,
    ports: Vec<u16>,
    is_root: bool,
    folder: TempDir,
}

/// Debian keeps the programs of each major version outside the `PATH`.
fn newest_of_debian() -> Option<PathBuf> {
    let versions = fs::read_dir("/usr/lib/postgresql")
        .ok()?
        .flatten()
        .filter(|entry| entry.path().join("bin/initdb").exists());
    Some(
        versions
            .max_by_key(|entry| entry.file_name().to_string_lossy().parse::<u32>().ok())?
            .path()
            .join("bin"),
    )
}

fn program(name: &str) -> Command {
    let mut command = Command::new(
        settings::path("BENCH_POSTGRES_BIN")
            .or_else(newest_of_debian)
            .unwrap_or_default()
            .join(name),
    );
    // A developer's variables could point a client at another database.
    for (name, _) in
        std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("PG"))
    {
        command.env_remove(name);
    }
    command
}

pub async fn version() -> Result<String, BenchError> {
    process::version(program("postgres"), "BENCH_POSTGRES_BIN").await
}

impl Postgres {
    pub async fn start(Load { kind, callers, .. }: Load) -> Result<Self, BenchError> {
        let folder = TempDir::new()?;
        let is_root = folder.path().metadata()?.uid() == 0;
        if is_root {
            std::os::unix::fs::chown(folder.path(), Some(NOBODY), Some(NOBODY))?;
        }
        let mut postgres =
            Self { servers: Vec::new(), ports: machine::free_ports(3), is_root, folder };
        postgres.create_data().await?;
        let log_path = postgres.folder.path().join("log");
        let log = File::create(&log_path)?;
        let with_log = |error| {
            BenchError::failed(
                "starting PostgreSQL",
                format!("{error}\n{}", process::log_tail(&log_path)),
            )
        };
        for (server, name) in SERVERS.into_iter().enumerate() {
            let port = postgres.ports[server].to_string();
            let connections = (callers + SPARE_CONNECTIONS).to_string();
            let mut command = postgres
                .as_owner(program("postgres"), &["-D", name, "-p", &port, "-N", &connections]);
            command
                .arg(format!("--primary_conninfo={} application_name={name}", postgres.address(0)));
            command.args(SETTINGS.map(|setting| format!("--{setting}")));
            postgres.servers.push(
                command
                    .stdin(Stdio::null())
                    .stdout(Stdio::null())
                    .stderr(log.try_clone()?)
                    .spawn()?,
            );
            postgres.until(server, "SELECT true").await.map_err(with_log)?;
        }
        postgres.settle().await.map_err(with_log)?;
        postgres
            .query(0, if kind.is_realistic() { sql::realistic::SCHEMA } else { sql::SCHEMA })
            .await?;
        Ok(postgres)
    }

    /// A copy of a stopped primary is a valid standby.
    async fn create_data(&self) -> Result<(), BenchError> {
        let init = ["--auth=trust", "--username=bench", "--no-locale", "--no-sync", SERVERS[0]];
        process::run(self.as_owner(program("initdb"), &init)).await?;
        for standby in &SERVERS[1..] {
            process::run(self.as_owner(Command::new("cp"), &["-Rp", SERVERS[0], standby])).await?;
            File::create(self.folder.path().join(standby).join("standby.signal"))?;
        }
        Ok(())
    }

    fn as_owner(&self, mut command: Command, arguments: &[&str]) -> Command {
        if self.is_root {
            command.uid(NOBODY).gid(NOBODY);
        }
        command.current_dir(self.folder.path()).args(arguments);
        command
    }

    fn address(&self, server: usize) -> String {
        format!(
            "host=127.0.0.1 port={} user=bench dbname=postgres sslmode=disable gssencmode=disable",
            self.ports[server]
        )
    }

    async fn query(&self, server: usize, statement: &str) -> Result<String, BenchError> {
        let mut psql = program("psql");
        psql.args([
            "--no-psqlrc",
            "--no-align",
            "--tuples-only",
            "--quiet",
            "--command",
            statement,
            &self.address(server),
        ]);
        Ok(process::run(psql).await?.stdout.trim().to_owned())
    }

    async fn count(&self, statement: &str) -> Result<u64, BenchError> {
        self.query(0, statement)
            .await?
            .parse()
            .map_err(|error| BenchError::failed("counting PostgreSQL's rows", error))
    }

    async fn until(&self, server: usize, condition: &str) -> Result<(), BenchError> {
        eventually(async || match self.query(server, condition).await?.as_str() {
            "t" => Ok(()),
            _ => Err(BenchError::failed("waiting for PostgreSQL", condition)),
        })
        .await
    }

    async fn pgbench(
        &self,
        script: &str,
        callers: usize,
        size: usize,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        let script_path = self.folder.path().join("script.sql");
        let logs = TempDir::new()?;
        fs::write(&script_path, script)?;
        let limit = match plan {
            Plan::Time { .. } => {
                format!("--time={}", plan.length().as_secs() + callers as u64 / CONNECTS_PER_SECOND)
            }
            Plan::Orders(orders) => {
                format!("--transactions={}", orders.div_ceil((callers * size) as u64))
            }
        };
        let mut pgbench = program("pgbench");
        pgbench.args([
            "--no-vacuum",
            "--protocol=prepared",
            "--define=pass=0",
            &limit,
            "--client",
            &callers.to_string(),
        ]);
        pgbench
            .args(["--log", "--log-prefix"])
            .arg(logs.path().join("log"))
            .arg("--file")
            .arg(script_path)
            .arg(self.address(0));
        process::run(pgbench).await?;
        let log = fs::read_dir(logs.path())?
            .map(|file| fs::read_to_string(file?.path()))
            .collect::<Result<String, _>>()?;
        let passes = passes(&log).ok_or_else(|| {
            BenchError::failed("pgbench", "its log is empty or has a failed transaction")
        })?;
        Ok(Window::of(&passes, size, plan.warm_up()))
    }
}

/// Reads pgbench's log, whose columns are client, pass, latency in microseconds, script, and the
/// end in seconds and microseconds. Time starts at the first pass, which excludes connecting.
fn passes(log: &str) -> Option<Vec<Range<Duration>>> {
    let pass = |line: &str| {
        let mut columns = line.split(' ').map(|column| column.parse::<u64>().ok());
        let latency = Duration::from_micros(columns.nth(2)??);
        let end = Duration::from_secs(columns.nth(1)??) + Duration::from_micros(columns.next()??);
        Some(end.checked_sub(latency)?..end)
    };
    let passes: Vec<_> = log.lines().map(pass).collect::<Option<_>>()?;
    let start = passes.iter().map(|pass| pass.start).min()?;
    Some(passes.into_iter().map(|pass| pass.start - start..pass.end - start).collect())
}

impl Servers for Postgres {
    fn pids(&self) -> Vec<u32> {
        self.servers.iter().map(Child::id).collect()
    }

    async fn preload(&self, count: u64) -> Result<Range<u64>, BenchError> {
        Ok(0..self
            .write(Load { kind: Kind::Batch, callers: 1, size: 100 }, Plan::Orders(count))
            .await?
            .completed)
    }

    async fn write(&self, load: Load, plan: Plan) -> Result<Window, BenchError> {
        self.pgbench(&sql::write_script(load), load.callers, load.size, plan).await
    }

    async fn read(
        &self,
        callers: usize,
        numbers: &Range<u64>,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        self.pgbench(&sql::read_script(numbers.start, numbers.end - 1), callers, 1, plan).await
    }

    async fn settle(&self) -> Result<(), BenchError> {
        self.until(0, IS_IDLE).await?;
        let end = self.query(0, "SELECT pg_current_wal_flush_lsn()").await?;
        for standby in 1..SERVERS.len() {
            self.until(standby, &format!("SELECT pg_last_wal_replay_lsn() >= '{end}'")).await?;
        }
        Ok(())
    }

    async fn count_issued(&self) -> Result<u64, BenchError> {
        self.count(sql::COUNT_ISSUED).await
    }
}

impl Ledger for Postgres {
    type Unpaid = ();

    async fn place_unpaid(&self, load: Load) -> Result<(), BenchError> {
        self.query(0, &sql::realistic::place_first(sql::realistic::unpaid_orders(load)))
            .await
            .map(drop)
    }

    async fn sell(&self, (): &(), load: Load, plan: Plan) -> Result<Window, BenchError> {
        self.pgbench(&sql::realistic::sales_script(load), load.callers, load.size, plan).await
    }

    async fn fill(&self, orders: u64) -> Result<Range<u64>, BenchError> {
        // The vacuum removes the rows and index entries that paying left dead.
        for statement in
            [&sql::realistic::place_first(orders), &sql::realistic::pay_first(orders), "VACUUM"]
        {
            self.query(0, statement).await?;
        }
        Ok(0..orders)
    }

    async fn stamp(
        &self,
        callers: usize,
        _issued: &Range<u64>,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        self.pgbench(&sql::realistic::stamp_script(callers), callers, 1, plan).await
    }

    async fn count_stampings(&self) -> Result<u64, BenchError> {
        self.count(sql::realistic::COUNT_STAMPINGS).await
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        // Immediate shutdown. Unlike SIGKILL, it ends the server's children and frees shared
        // memory.
        for server in &mut self.servers {
            if process::signal(server.id(), "QUIT") {
                server.wait().expect("a child can be waited for");
            }
        }
    }
}
