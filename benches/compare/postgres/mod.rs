//! PostgreSQL in the comparison: a primary and two standbys with quorum commit.

mod client;
mod work;

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use stampede_storage::limits::STORAGE_MEMORY_BYTES;
use tempfile::TempDir;
use tokio::sync::Mutex;

use self::client::Client;
use super::loads::{self, Kind};
use super::system::eventually;
use crate::support::failed::BenchError;
use crate::support::{machine, process, settings};

/// PostgreSQL refuses to run as root, so root runs it as this user and group.
const NOBODY: u32 = 65_534;
/// A standby refuses to start with fewer connections than `initdb` had.
const SPARE_CONNECTIONS: usize = 100;
const SERVERS: [&str; 3] = ["primary", "standby1", "standby2"];
const SETTINGS: [&str; 12] = [
    "listen_addresses=127.0.0.1",
    "unix_socket_directories=",
    // A commit is on two of three disks, as with Raft.
    "fsync=on",
    "synchronous_commit=on",
    "synchronous_standby_names=ANY 1 (standby1, standby2)",
    // Checkpoints and autovacuum run. The default of 1 GB would cause far more full-page writes.
    "max_wal_size=4GB",
    // A checkpoint must not remove what the slower standby still needs.
    "wal_keep_size=1GB",
    // A plan is reused, and must use the indexes even if it was made for empty tables.
    "plan_cache_mode=force_generic_plan",
    "enable_seqscan=off",
    "enable_hashjoin=off",
    "enable_mergejoin=off",
    "jit=off",
];
const HAS_BOTH_STANDBYS: &str =
    "SELECT count(*) = 2 FROM pg_stat_replication WHERE sync_state = 'quorum'";

pub struct Postgres {
    servers: Vec<Child>,
    /// A connection for each caller. They stay open, so that no window pays for connecting.
    clients: Vec<Mutex<Client>>,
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
    pub async fn start(kind: Kind, callers: usize) -> Result<Self, BenchError> {
        let callers = callers.max(loads::FILL.callers);
        let folder = TempDir::new()?;
        let is_root = folder.path().metadata()?.uid() == 0;
        if is_root {
            std::os::unix::fs::chown(folder.path(), Some(NOBODY), Some(NOBODY))?;
        }
        let mut postgres = Self {
            servers: Vec::new(),
            clients: Vec::new(),
            ports: machine::free_ports(3),
            is_root,
            folder,
        };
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
            command.arg(format!("--shared_buffers={STORAGE_MEMORY_BYTES}B"));
            postgres.servers.push(
                command
                    .stdin(Stdio::null())
                    .stdout(Stdio::null())
                    .stderr(log.try_clone()?)
                    .spawn()?,
            );
            postgres.until(server, "SELECT true").await.map_err(with_log)?;
        }
        postgres.until_replicated().await.map_err(with_log)?;
        postgres.query(0, &work::schema(kind)).await?;
        for slot in 0..callers {
            let client = Client::connect(postgres.ports[0], slot).await?;
            postgres.clients.push(Mutex::new(client));
        }
        Ok(postgres)
    }

    pub fn data_dirs(&self) -> [PathBuf; 3] {
        SERVERS.map(|name| self.folder.path().join(name))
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

    async fn until_replicated(&self) -> Result<(), BenchError> {
        self.until(0, HAS_BOTH_STANDBYS).await?;
        let end = self.query(0, "SELECT pg_current_wal_flush_lsn()").await?;
        for standby in 1..SERVERS.len() {
            self.until_replayed(standby, &end).await?;
        }
        Ok(())
    }

    /// Waits until a standby has replayed the WAL up to `end`. After a long fill that takes
    /// minutes, so the wait fails only if the standby stops making progress.
    async fn until_replayed(&self, standby: usize, end: &str) -> Result<(), BenchError> {
        const REPLAYED: &str = "SELECT pg_last_wal_replay_lsn()";
        const STEP_BYTES: u64 = 64 << 20;
        while self.query(standby, &format!("{REPLAYED} >= '{end}'")).await? != "t" {
            let start = self.query(standby, REPLAYED).await?;
            let goal = format!("least('{start}'::pg_lsn + {STEP_BYTES}, '{end}'::pg_lsn)");
            self.until(standby, &format!("{REPLAYED} >= {goal}")).await?;
        }
        Ok(())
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
