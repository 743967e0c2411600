//! `context set|use|list|delete`: a cluster's addresses and credentials under a name.
//!
//! The file holds only paths, and no secret.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use clap::Subcommand;
use serde::{Deserialize, Serialize};
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_config::tls_dir;
use stampede_config::tls_dir::files::{PRIVATE, write_file};
use stampede_input as input;

use super::{parse_host, parse_name};
use crate::Global;
use crate::connection::addresses::{ADMIN, SEALER, SERVER, WEBHOOK};
use crate::connection::credentials::Credentials;
use crate::help::examples;
use crate::output::{self, note};

const FILE_VARIABLE: &str = "STAMPEDE_CONTEXTS_FILE";
/// The name that selects no context.
const NONE: &str = "none";
/// Variables that outrank the current context.
const OUTRANKING_VARIABLES: [&str; 5] = [
    "STAMPEDE_CONTEXT",
    SERVER.variable,
    ADMIN.variable,
    "STAMPEDE_TLS_DIR",
    "STAMPEDE_API_KEY_FILE",
];

#[derive(Debug, Subcommand)]
pub(crate) enum ContextCommand {
    /// Save --server, --admin, --tls-dir and --api-key-file under a name; the first becomes current
    ///
    /// An existing context keeps the values that are not given. An empty path removes one.
    #[command(after_help = examples!(
        "stampede context set production --hosts node-1,node-2,node-3 \\",
        "    --tls-dir certs/operator-on-call",
    ))]
    Set {
        /// Name of the context
        #[arg(value_parser = parse_name)]
        name: String,
        /// The nodes, if they use the default ports; this outranks --server and --admin
        #[arg(long, value_name = "HOST", value_delimiter = ',', value_parser = parse_host)]
        hosts: Vec<String>,
        /// Webhook addresses of the nodes, for `webhook replay`
        #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
        webhook: Vec<String>,
        /// Addresses or URLs of the sealers, for `stamp apply --out`
        #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
        sealer: Vec<String>,
    },
    /// Make a context the current one
    Use {
        /// Name of the context, or `none`
        #[arg(value_parser = parse_name)]
        name: String,
    },
    /// List the contexts
    List,
    /// Forget a context; its certificate and key stay on disk
    Delete {
        /// Name of the context
        #[arg(value_parser = parse_name)]
        name: String,
    },
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Context {
    pub(crate) server: Vec<String>,
    pub(crate) admin: Vec<String>,
    pub(crate) webhook: Vec<String>,
    pub(crate) sealer: Vec<String>,
    pub(crate) tls_dir: Option<PathBuf>,
    pub(crate) api_key_file: Option<PathBuf>,
}

impl Context {
    pub(crate) fn has_address(&self, address: &String) -> bool {
        let lists = [&self.server, &self.admin, &self.webhook, &self.sealer];
        lists.iter().any(|addresses| addresses.contains(address))
    }

    pub(crate) fn overridden_by(self, flags: &Global) -> Result<Self, Failure> {
        let or = |given: Vec<String>, saved| if given.is_empty() { saved } else { given };
        let path = |given: &Option<String>| {
            given.as_deref().map(input::unquote).filter(|path| !path.is_empty()).map(PathBuf::from)
        };
        let tls_dir = path(&flags.tls_dir);
        let api_key_file = path(&flags.api_key_file);
        // A node prefers an API key to a certificate. So if the flags give a certificate, drop the
        // context's key, which would override it.
        let has_certificate =
            || tls_dir.as_ref().is_some_and(|folder| folder.join("tls.crt").exists());
        let saved_key = self.api_key_file.filter(|_| !has_certificate());
        Ok(Self {
            server: or(SERVER.resolve(&flags.server)?, self.server),
            admin: or(ADMIN.resolve_hosts(&flags.admin)?, self.admin),
            webhook: self.webhook,
            sealer: self.sealer,
            tls_dir: tls_dir.or(self.tls_dir),
            api_key_file: api_key_file.or(saved_key),
        })
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Contexts {
    current: Option<String>,
    contexts: BTreeMap<String, Context>,
}

pub(crate) fn file() -> Option<PathBuf> {
    let variable =
        |name| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let folder = variable("XDG_CONFIG_HOME").or_else(|| Some(variable("HOME")?.join(".config")));
    variable(FILE_VARIABLE).or_else(|| Some(folder?.join("stampede/contexts.toml")))
}

impl Contexts {
    fn read() -> Result<Self, Failure> {
        // Treat an inaccessible default file as missing, because a service's user may inherit a
        // home folder that it cannot open. A file that the variable names gets no such exception.
        let is_named = std::env::var_os(FILE_VARIABLE).is_some_and(|value| !value.is_empty());
        let Some(file) = file().filter(|file| is_named || file.exists()) else {
            return Ok(Self::default());
        };
        let unusable = |cause: &dyn std::fmt::Display| {
            let message = format!("cannot read the contexts in {}: {cause}", file.display());
            Failure::new(
                Code::Configuration,
                message,
                "correct or remove that file, or pass --context none",
            )
        };
        match input::read_file(&file) {
            Ok(text) => input::toml_file::parse(&text).map_err(|why| unusable(&why)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(unusable(&error)),
        }
    }

    fn write(&self) -> Result<(), Failure> {
        let no_home = || {
            Failure::new(
                Code::Configuration,
                "there is no home folder",
                "set STAMPEDE_CONTEXTS_FILE",
            )
        };
        let text = toml::to_string(self)
            .map_err(|error| Failure::new(Code::Usage, error.to_string(), "use paths in UTF-8"))?;
        write_file(&file().ok_or_else(no_home)?, &text, PRIVATE, true)
    }

    fn get(&self, name: &str) -> Result<Context, Failure> {
        let unknown = || {
            Failure::new(
                Code::NotFound,
                format!("there is no context {name:?}"),
                "see `stampede context list`",
            )
        };
        self.contexts.get(name).cloned().ok_or_else(unknown)
    }

    fn print(&self, global: &Global) {
        let describe = |(name, context): (&String, &Context)| {
            let shown = |path: &Option<PathBuf>| {
                json!(path.as_ref().map(|path| path.display().to_string()))
            };
            vec![
                ("name", json!(name)),
                ("current", json!(self.current.as_ref() == Some(name))),
                ("server", json!(context.server)),
                ("admin", json!(context.admin)),
                ("tls_dir", shown(&context.tls_dir)),
                ("api_key_file", shown(&context.api_key_file)),
                ("sealer", json!(context.sealer)),
            ]
        };
        let columns = ["name", "current", "server", "admin", "tls_dir", "api_key_file", "sealer"];
        output::print_records(
            global.output,
            &columns,
            self.contexts.iter().map(describe).collect(),
        );
    }
}

/// Returns the context that `name` selects, or else the current one, together with its name.
pub(crate) fn selected(name: Option<&str>) -> Result<Option<(String, Context)>, Failure> {
    let name =
        name.map(|name| input::unquote(name).to_ascii_lowercase()).filter(|name| !name.is_empty());
    if name.as_deref() == Some(NONE) {
        return Ok(None);
    }

    let all = Contexts::read()?;
    let Some(name) = name.or(all.current.clone()) else { return Ok(None) };
    let context = all.get(&name)?;
    Ok(Some((name, context)))
}

/// Checks that [`select`] would not overwrite another cluster's context. A context belongs to
/// another cluster if its certificate is not in `certs`.
pub(crate) fn check_free(name: &str, certs: &Path) -> Result<(), Failure> {
    check_name(name)?;
    let Some(saved) = Contexts::read()?.contexts.remove(name) else { return Ok(()) };
    let is_free = saved.tls_dir.is_some_and(|folder| {
        // A context whose certificate folder was moved or deleted is unusable, so its name is free.
        folder.canonicalize().map_or(true, |folder| {
            certs.canonicalize().is_ok_and(|certs| folder.starts_with(certs))
        })
    });
    if is_free {
        return Ok(());
    }
    Err(Failure::new(
        Code::RefusedForSafety,
        format!(
            "the context {name} already exists, and its certificate is not in {}",
            certs.display()
        ),
        "pass that cluster's folder to --dir, choose another name, or see `stampede context \
         delete`",
    ))
}

/// Saves a context and makes it the current one. An existing context whose certificate folder still
/// exists keeps its addresses, because the members may have changed.
pub(crate) fn select(name: &str, hosts: &[String], tls_dir: &Path) -> Result<(), Failure> {
    let mut all = Contexts::read()?;
    let in_use = all
        .contexts
        .remove(name)
        .filter(|saved| saved.tls_dir.as_deref().is_some_and(Path::exists));
    let [server, admin, webhook] = [SERVER, ADMIN, WEBHOOK].map(|flag| flag.at_default_port(hosts));
    let context =
        in_use.unwrap_or_else(|| Context { server, admin, webhook, ..Context::default() });
    let tls_dir = Some(std::path::absolute(tls_dir).unwrap_or_else(|_| tls_dir.to_owned()));
    all.contexts.insert(name.to_owned(), Context { tls_dir, api_key_file: None, ..context });
    all.current = Some(name.to_owned());
    warn_if_outranked();
    all.write()
}

/// Points a context at the nodes on `hosts`.
pub(crate) fn set_hosts(name: &str, hosts: &[String]) -> Result<(), Failure> {
    let mut all = Contexts::read()?;
    let [server, admin, webhook] = [SERVER, ADMIN, WEBHOOK].map(|flag| flag.at_default_port(hosts));
    let context = Context { server, admin, webhook, ..all.get(name)? };
    all.contexts.insert(name.to_owned(), context);
    all.write()
}

/// Updates the addresses of the context `name`, if that is a context of the cluster with this CA.
pub(crate) fn follow(name: &str, authorities: &Path, addresses: Context) -> Result<(), Failure> {
    let mut all = Contexts::read()?;
    let Some(saved) = all.contexts.get_mut(name) else { return Ok(()) };
    let credentials = Credentials::read(saved.tls_dir.as_deref(), None);
    let ours = tls_dir::certificates(authorities).unwrap_or_default();
    if !ours.iter().any(|authority| credentials.trusts(authority)) {
        return Ok(());
    }

    saved.server = addresses.server;
    saved.admin = addresses.admin;
    saved.webhook = addresses.webhook;
    // The context may name sealers that the installer does not manage.
    if !addresses.sealer.is_empty() {
        saved.sealer = addresses.sealer;
    }
    all.write()
}

fn check_name(name: &str) -> Result<(), Failure> {
    if name == NONE {
        Err(Failure::new(Code::Usage, "`none` stands for no context", "choose another name"))
    } else {
        Ok(())
    }
}

fn warn_if_outranked() {
    for name in OUTRANKING_VARIABLES
        .iter()
        .filter(|name| std::env::var_os(name).is_some_and(|value| !value.is_empty()))
    {
        note!("warning: {name} is set, and outranks the context: run `unset {name}`");
    }
}

pub(crate) fn run(global: &Global, command: ContextCommand) -> Result<(), Failure> {
    let mut all = Contexts::read()?;
    match command {
        ContextCommand::List => {
            all.print(global);
            return Ok(());
        }
        ContextCommand::Set { name, hosts, webhook, sealer } => {
            check_name(&name)?;
            let context =
                updated(all.get(&name).unwrap_or_default(), global, &hosts, &webhook, &sealer)?;
            if all.contexts.is_empty() {
                all.current = Some(name.clone());
            }
            if all.current.as_ref() != Some(&name) {
                note!(
                    "context {name} is not the current one: select it with `stampede context use \
                     {name}`"
                );
            }
            all.contexts.insert(name, context);
        }
        ContextCommand::Use { name } if name == NONE => all.current = None,
        ContextCommand::Use { name } => {
            all.current = Some(all.get(&name).map(|_| name)?);
            warn_if_outranked();
        }
        ContextCommand::Delete { name } => {
            all.get(&name)?;
            all.contexts.remove(&name);
            all.current.take_if(|current| *current == name);
        }
    }
    all.write()?;
    all.print(global);
    Ok(())
}

fn updated(
    context: Context,
    flags: &Global,
    hosts: &[String],
    webhook: &[String],
    sealer: &[String],
) -> Result<Context, Failure> {
    let mut context = context.overridden_by(flags)?;
    if !hosts.is_empty() {
        [context.server, context.admin, context.webhook] =
            [SERVER, ADMIN, WEBHOOK].map(|flag| flag.at_default_port(hosts));
    }
    if !webhook.is_empty() {
        context.webhook = WEBHOOK.resolve(webhook)?;
    }
    if !sealer.is_empty() {
        context.sealer = SEALER.resolve_urls(sealer)?;
    }
    for (path, flag) in
        [(&mut context.tls_dir, &flags.tls_dir), (&mut context.api_key_file, &flags.api_key_file)]
    {
        let kept = path.take().filter(|_| flag.as_deref() != Some(""));
        *path = kept.map(|kept| std::path::absolute(&kept).unwrap_or(kept));
    }
    let credentials =
        Credentials::read(context.tls_dir.as_deref(), context.api_key_file.as_deref());
    credentials.dialer()?;
    context.sealer.iter().try_for_each(|address| credentials.url_of(address).map(drop))?;
    Ok(context)
}
