//! `node`: loads the configuration, then runs a node until it is asked to stop.

use std::num::NonZero;
use std::os::unix::process::CommandExt as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::Command;

use stampede_base::exit::Failure;
use stampede_config::LoadedConfig;
use stampede_input as input;
use stampede_node::assembly::stop::StopRequests;
use stampede_node::{assembly, telemetry};
use tokio::runtime::Runtime;

use super::cannot_start;
use super::configuration::{self, ConfigArgs};
use crate::limits::RUNTIME_SHUTDOWN_TIMEOUT;

#[derive(Debug, clap::Args)]
pub(super) struct NodeArgs {
    #[command(flatten)]
    config: ConfigArgs,
    /// Join a cluster with this token from `stampede member add`; ignored once the node has joined
    #[arg(long, value_name = "TOKEN", env = "STAMPEDE_JOIN", hide_env_values = true)]
    join: Option<String>,
    /// Let the data directory's id, or a token on an empty directory, take the place of node.id
    #[arg(long, env = "STAMPEDE_PREFER_STORED_ID")]
    prefer_stored_id: bool,
    /// Stop when standard input closes, so that the node exits if its parent process dies
    #[arg(long)]
    exit_with_stdin: bool,
}

impl NodeArgs {
    fn token(&self) -> Option<&str> {
        self.join.as_deref().map(input::unquote).filter(|token| !token.is_empty())
    }

    fn load(&self) -> Result<LoadedConfig, Failure> {
        let mut loaded = configuration::load(&self.config)?;
        if self.prefer_stored_id {
            assembly::prefer_stored_id(&mut loaded.config, self.token().is_some())?;
        }
        Ok(loaded)
    }
}

pub(super) fn run(args: &NodeArgs) -> Result<(), Failure> {
    let ended = args.load().and_then(|loaded| run_node(args, &loaded));
    if let Err(failure) = &ended {
        telemetry::write(format!("{failure}\n").as_bytes());
    }
    telemetry::flush();
    // Exit at once, for two reasons. Returning would print the failure directly, which blocks if
    // standard error is not read. And an ordinary exit would crash, by destroying RocksDB's static
    // objects during a flush.
    signal_hook::low_level::exit(ended.map_or_else(|failure| failure.code.number().into(), |()| 0))
}

fn run_node(args: &NodeArgs, loaded: &LoadedConfig) -> Result<(), Failure> {
    let log = telemetry::start(&loaded.config.log, Some(&loaded.config.traces));
    telemetry::queue_panics();
    // Consensus, peer and admin traffic get their own runtime. A surge of clients fills every queue
    // of the client runtime, and heartbeats delayed there would make the leader step down. Half the
    // cores are enough for one Raft group: on two cores, a second thread costs more in wake-ups
    // than it contributes.
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    let consensus = runtime((cores / 2).max(1), "consensus").map_err(cannot_start)?;
    let asked = usize::try_from(loaded.config.node.worker_threads).unwrap_or(0);
    let clients =
        runtime(if asked == 0 { cores } else { asked }, "clients").map_err(cannot_start)?;
    let running = async {
        let requests = StopRequests::listen(args.exit_with_stdin).map_err(cannot_start)?;
        assembly::run(loaded, &log, args.token(), requests, clients.handle()).await
    };
    let ended = catch_unwind(AssertUnwindSafe(|| consensus.block_on(running)))
        .unwrap_or_else(|_| Err(assembly::fatal::of_consensus("the main task ended", None).into()));

    if let Err(assembly::Ended { failure, restarts: true }) = &ended {
        tracing::error!(
            event = "repair_restart",
            reason = failure.message,
            "restarting to repair this node"
        );
        telemetry::flush();
        let error = restart();
        tracing::error!(event = "repair_not_restarted", %error, "failed to restart: the next start repairs this node");
    }

    let panic = telemetry::last_panic();
    let ended =
        ended.map_err(|ended| assembly::fatal::blame_panic(ended.failure, panic.as_deref()));
    if let Err(Failure { code, message, next }) = &ended {
        tracing::error!(
            event = "fatal",
            reason = message,
            exit_code = code.number(),
            next,
            "fatal error, the node is exiting"
        );
    }
    // A stuck blocking call must not keep the process alive. All acknowledged writes are on disk.
    clients.shutdown_timeout(RUNTIME_SHUTDOWN_TIMEOUT / 2);
    consensus.shutdown_timeout(RUNTIME_SHUTDOWN_TIMEOUT / 2);
    ended
}

/// Replaces this process with a new run of the same command. The process id stays the same, so a
/// supervisor notices nothing. Returns only on failure.
fn restart() -> std::io::Error {
    match std::env::current_exe() {
        Ok(program) => {
            let mut arguments = std::env::args_os();
            Command::new(program).arg0(arguments.next().unwrap_or_default()).args(arguments).exec()
        }
        Err(error) => error,
    }
}

fn runtime(worker_threads: usize, name: &str) -> std::io::Result<Runtime> {
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(worker_threads)
        .thread_name(name)
        .enable_all()
        .build()
}
