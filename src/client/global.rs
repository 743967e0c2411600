//! Global options, which every command accepts: the nodes, the credentials and the output format.

use std::time::Duration;

use clap::Args;
use stampede_base::exit::Failure;

use crate::connection::credentials::Credentials;
use crate::connection::known_clusters::KnownClusters;
use crate::connection::sealer::Sealers;
use crate::connection::{Servers, addresses};
use crate::contexts::{self, Context};
use crate::limits::CLI_TIMEOUT;
use crate::values::parse_duration;

#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Global options")]
pub struct Global {
    /// Client addresses of the nodes, as comma-separated host:port; tried in order [default: the
    /// context's, or 127.0.0.1:7700]
    #[arg(long, global = true, value_name = "HOST:PORT", env = addresses::SERVER.variable, value_delimiter = ',')]
    pub server: Vec<String>,
    /// Admin addresses of the nodes, as comma-separated host:port, or unix:PATH for a node's local
    /// socket [default: the context's, or 127.0.0.1:7703]
    #[arg(long, global = true, value_name = "HOST:PORT", env = addresses::ADMIN.variable, value_delimiter = ',')]
    pub admin: Vec<String>,
    /// Context that provides the addresses and credentials, or `none` [default: the current one]
    #[arg(long, global = true, value_name = "NAME", env = "STAMPEDE_CONTEXT")]
    pub context: Option<String>,
    /// The selected context and its name.
    #[arg(skip)]
    selected: Option<(String, Context)>,
    /// Use TLS: folder with ca.crt, and with tls.crt and tls.key for a client certificate
    #[arg(long, global = true, value_name = "DIR", env = "STAMPEDE_TLS_DIR")]
    pub tls_dir: Option<String>,
    /// File with an API key
    #[arg(long, global = true, value_name = "FILE", env = "STAMPEDE_API_KEY_FILE")]
    pub api_key_file: Option<String>,
    #[arg(skip)]
    pub credentials: Credentials,
    #[arg(skip)]
    pub known_clusters: KnownClusters,
    #[arg(skip)]
    pub webhook: Vec<String>,
    #[arg(skip)]
    sealer: Vec<String>,
    /// Time limit for the whole command, including retries [default: 10s; longer for a sealer]
    #[arg(id = "timeout", long = "timeout", global = true, value_name = "DURATION", value_parser = parse_duration)]
    given_timeout: Option<Duration>,
    #[arg(skip = CLI_TIMEOUT)]
    pub timeout: Duration,
    /// Output format
    #[arg(short, long, global = true, value_name = "FORMAT", value_enum, ignore_case = true, default_value_t = Format::Table)]
    pub output: Format,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    Table,
    Json,
    Yaml,
    Csv,
}

impl Global {
    pub fn servers(&self) -> Servers {
        Servers {
            addresses: self.server.clone(),
            context: self.context_of(&self.server),
            flag: "--server",
            timeout: self.timeout,
            credentials: self.credentials.clone(),
        }
    }

    pub fn admins(&self) -> Servers {
        Servers {
            addresses: self.admin.clone(),
            context: self.context_of(&self.admin),
            flag: "--admin",
            timeout: self.timeout,
            credentials: self.credentials.clone(),
        }
    }

    /// Returns the sealers to call. `given` has the values of `--sealer`, which override the
    /// context.
    pub fn sealers(&self, given: &[String]) -> Result<Sealers, Failure> {
        let given = addresses::SEALER.resolve_urls(given)?;
        let addresses = if given.is_empty() { self.sealer.clone() } else { given };
        Ok(Sealers {
            context: self.context_of(&addresses),
            addresses,
            timeout: self.given_timeout,
            credentials: self.credentials.clone(),
        })
    }

    /// Returns the name of the selected context, if it has one of these addresses.
    pub fn context_of(&self, addresses: &[String]) -> Option<String> {
        let (name, context) = self.selected.as_ref()?;
        addresses.iter().any(|address| context.has_address(address)).then(|| name.clone())
    }

    /// Returns the admin port of one node.
    pub fn admin_at(&self, address: &str) -> Servers {
        Servers { addresses: vec![address.to_owned()], ..self.admins() }
    }

    /// Returns the options for calls to these admin ports.
    pub fn aimed_at(&self, admin: Vec<String>, credentials: Credentials) -> Self {
        let timeout = self.given_timeout.unwrap_or(CLI_TIMEOUT);
        Self { admin, credentials, timeout, ..self.clone() }
    }

    /// Returns the options for a long run of calls, which share their connections.
    pub fn keeping_connections(&self) -> Self {
        let mut global = self.clone();
        global.credentials.keep_connections();
        global
    }

    /// Fills in from the selected context the options that no flag or environment variable has set.
    pub fn in_context(self) -> Result<Self, Failure> {
        let selected = contexts::selected(self.context.as_deref())?;
        let contexts_file = contexts::file().filter(|_| selected.is_some());
        let (_, saved) = selected.clone().unwrap_or_default();
        let context = saved.overridden_by(&self)?;

        Ok(Self {
            selected,
            known_clusters: KnownClusters::new(context.tls_dir.as_deref(), contexts_file),
            server: addresses::SERVER.or_default(context.server),
            admin: addresses::ADMIN.or_default(context.admin),
            webhook: addresses::WEBHOOK.or_default(context.webhook),
            sealer: addresses::SEALER.or_default(context.sealer),
            timeout: self.given_timeout.unwrap_or(CLI_TIMEOUT),
            credentials: Credentials::read(
                context.tls_dir.as_deref(),
                context.api_key_file.as_deref(),
            ),
            ..self
        })
    }
}
