//! `sealer`: runs a sealer until it is asked to stop.

use std::net::SocketAddr;
use std::num::NonZero;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::ArgAction;
use clap::builder::PossibleValuesParser;
use stampede_base::exit::{Code, Failure};
use stampede_client::Global;
use stampede_client::connection::addresses::SERVER;
use stampede_client::connection::credentials::without_scheme;
use stampede_client::contexts::Context;
use stampede_config::{Log, LogFormat, LogLevel, Size};
use stampede_input as input;
use stampede_input::typed;
use stampede_node::assembly::stop::StopRequests;
use stampede_node::telemetry;
use stampede_sealer as sealer;
use stampede_sealer::limits::{SEALER_FILE_BYTES, SEALER_WORKERS, SEALER_WORKERS_DEFAULT};
use stampede_sealer::{PairFiles, Settings, worker};

use super::cannot_start;
use crate::limits::RUNTIME_SHUTDOWN_TIMEOUT;

#[derive(Debug, clap::Args)]
pub(super) struct SealerArgs {
    /// Signing certificate in PEM format, followed by its chain
    #[arg(long, value_name = "FILE", env = "STAMPEDE_SEALER_SIGNING_CERT")]
    signing_cert: String,
    /// Its private key: ECDSA P-256 or RSA, without a password
    #[arg(long, value_name = "FILE", env = "STAMPEDE_SEALER_SIGNING_KEY")]
    signing_key: String,
    /// Address that publishes the nodes' /verify/ pages, as in serials.public_url; every label
    /// leads there
    #[arg(long, value_name = "URL", env = "STAMPEDE_SEALER_PUBLIC_URL", value_parser = parse_url)]
    public_url: String,
    /// Address for documents
    #[arg(long, value_name = "IP:PORT", env = "STAMPEDE_SEALER_LISTEN", default_value = "127.0.0.1:7705", value_parser = parse_listen)]
    listen: SocketAddr,
    /// Address for /metrics and the probes, in plain HTTP
    #[arg(long, value_name = "IP:PORT", env = "STAMPEDE_SEALER_METRICS_LISTEN", default_value = "127.0.0.1:9465", value_parser = parse_listen)]
    metrics_listen: SocketAddr,
    /// File with the bearer tokens of /metrics, one on each line. Without it, a sealer that has
    /// credentials refuses every scrape, unless it listens only on loopback
    #[arg(long, value_name = "FILE", env = "STAMPEDE_SEALER_METRICS_TOKEN_FILE")]
    metrics_token_file: Option<String>,
    /// Serve documents over HTTPS with this certificate chain
    #[arg(long, value_name = "FILE", env = "STAMPEDE_SEALER_HTTPS_CERT")]
    https_cert: Option<String>,
    /// Its private key
    #[arg(long, value_name = "FILE", env = "STAMPEDE_SEALER_HTTPS_KEY")]
    https_key: Option<String>,
    /// Allow connections without TLS beyond this machine, because a proxy ends TLS or the network
    /// is private
    #[arg(long, env = "STAMPEDE_SEALER_ALLOW_PLAINTEXT", action = ArgAction::SetTrue, value_parser = parse_flag)]
    allow_plaintext: bool,
    /// Processes that read documents [default: one for each core, but 2 to 8]
    #[arg(long, value_name = "N", env = "STAMPEDE_SEALER_WORKERS", value_parser = parse_workers)]
    workers: Option<usize>,
    /// Largest document
    #[arg(long, value_name = "SIZE", env = "STAMPEDE_SEALER_MAX_FILE_SIZE", default_value = "25MiB", value_parser = parse_size)]
    max_file_size: Size,
    /// Least severe level that is logged
    #[arg(
        long,
        value_name = "LEVEL",
        env = "STAMPEDE_SEALER_LOG_LEVEL",
        default_value = "info",
        ignore_case = true
    )]
    #[arg(value_parser = PossibleValuesParser::new(["error", "warn", "info"]))]
    log_level: String,
    /// Format of the log
    #[arg(
        long,
        value_name = "FORMAT",
        env = "STAMPEDE_SEALER_LOG_FORMAT",
        default_value = "json",
        ignore_case = true
    )]
    #[arg(value_parser = PossibleValuesParser::new(["json", "text"]))]
    log_format: String,
    /// Stop when standard input closes, so that the sealer exits if its parent process dies
    #[arg(long)]
    exit_with_stdin: bool,
}

fn parse_url(text: &str) -> Result<String, String> {
    sealer::public_url(input::unquote(text))
}

fn parse_listen(text: &str) -> Result<SocketAddr, &'static str> {
    let address = input::address(input::unquote(text)).replace("localhost:", "127.0.0.1:");
    address
        .parse()
        .map_err(|_| "must be an IP address and a port, such as 127.0.0.1:7705 or 0.0.0.0:7705")
}

fn parse_flag(text: &str) -> Result<bool, &'static str> {
    let text = input::unquote(text);
    input::boolean(text).or(text.is_empty().then_some(false)).ok_or("must be true or false")
}

fn parse_workers(text: &str) -> Result<usize, String> {
    let workers = Some(typed::count(text)?).filter(|workers| SEALER_WORKERS.contains(workers));
    workers.ok_or_else(|| format!("must be {} to {}", SEALER_WORKERS.start(), SEALER_WORKERS.end()))
}

fn parse_size(text: &str) -> Result<Size, String> {
    let size = input::unquote(text)
        .parse::<Size>()
        .ok()
        .filter(|size| SEALER_FILE_BYTES.contains(&size.bytes()));
    let [min, max] =
        [SEALER_FILE_BYTES.start(), SEALER_FILE_BYTES.end()].map(|bytes| Size::of(*bytes));
    size.ok_or_else(|| format!("must be a size with a unit, such as 25MiB, from {min} to {max}"))
}

impl SealerArgs {
    /// Builds the settings from flags and environment variables alone, because a service must not
    /// depend on its user's current context.
    fn settings(&self, global: &Global) -> Result<Settings, Failure> {
        let path = |text: &String| PathBuf::from(input::unquote(text));
        let given = |text: &Option<String>| {
            text.as_ref().map(path).filter(|path| !path.as_os_str().is_empty())
        };
        let https = match (given(&self.https_cert), given(&self.https_key)) {
            (Some(certificate), Some(key)) => Some(PairFiles { certificate, key }),
            (None, None) => None,
            _ => {
                return Err(Failure::new(
                    Code::Usage,
                    "--https-cert and --https-key belong together",
                    "pass both, or neither",
                ));
            }
        };
        let Context { server, tls_dir, api_key_file, .. } =
            Context::default().overridden_by(global)?;
        let address = |address: &String| {
            if tls_dir.is_none() && without_scheme(address) != address {
                return Err(Failure::new(
                    Code::Usage,
                    format!("{address} needs a CA to trust"),
                    "pass --tls-dir with its ca.crt",
                ));
            }
            input::host_port(without_scheme(address)).map_err(|problem| {
                Failure::new(
                    Code::Usage,
                    format!("--server: {problem}"),
                    "pass the nodes' client addresses",
                )
            })
        };
        let servers = SERVER.or_default(server).iter().map(address).collect::<Result<_, _>>()?;
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        Ok(Settings {
            signing: PairFiles {
                certificate: path(&self.signing_cert),
                key: path(&self.signing_key),
            },
            https,
            public_url: self.public_url.clone(),
            listen: self.listen,
            metrics_listen: self.metrics_listen,
            metrics_token_file: given(&self.metrics_token_file),
            allows_plaintext: self.allow_plaintext,
            workers: self.workers.unwrap_or(
                cores.clamp(*SEALER_WORKERS_DEFAULT.start(), *SEALER_WORKERS_DEFAULT.end()),
            ),
            file_size_max: self.max_file_size,
            servers,
            tls_dir,
            api_key_file,
        })
    }

    fn log(&self) -> Log {
        let level = match self.log_level.to_ascii_lowercase().as_str() {
            "error" => LogLevel::Error,
            "warn" => LogLevel::Warn,
            _ => LogLevel::Info,
        };
        Log {
            level,
            format: if self.log_format.eq_ignore_ascii_case("text") {
                LogFormat::Text
            } else {
                LogFormat::Json
            },
        }
    }
}

pub(super) fn run(global: &Global, args: &SealerArgs) -> Result<(), Failure> {
    let settings = args.settings(global)?;
    let _control = telemetry::start(&args.log(), None);
    telemetry::queue_panics();
    for warning in stampede_config::removed_variables() {
        tracing::warn!(event = "configuration", "{warning}");
    }

    let runtime = tokio::runtime::Builder::new_multi_thread()
        .thread_name("sealer")
        .enable_all()
        .build()
        .map_err(cannot_start)?;
    let ended = runtime.block_on(async {
        sealer::run(settings, StopRequests::listen(args.exit_with_stdin).map_err(cannot_start)?)
            .await
    });
    runtime.shutdown_timeout(RUNTIME_SHUTDOWN_TIMEOUT);
    if let Err(failure @ Failure { code, message, next }) = &ended {
        tracing::error!(
            event = "fatal",
            reason = message,
            exit_code = code.number(),
            next,
            "fatal error, the sealer is exiting"
        );
        telemetry::write(format!("{failure}\n").as_bytes());
    }
    telemetry::flush();
    // Exit at once. Returning would print the failure directly, which blocks if standard error is
    // not read.
    signal_hook::low_level::exit(ended.map_or_else(|failure| failure.code.number().into(), |()| 0))
}

/// Runs a worker, if a sealer started this process as one. The worker command is parsed by hand,
/// because clap's shell completions would offer it even if it were hidden. A worker reports an
/// error only through its exit code.
pub(super) fn run_if_worker() -> Option<ExitCode> {
    let mut arguments = std::env::args_os().skip(1);
    arguments.next().filter(|command| command == worker::COMMAND)?;
    let heap_bytes = arguments.next()?.to_str()?.parse().ok()?;
    Some(worker::run(heap_bytes).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS))
}
