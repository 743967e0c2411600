//! Contexts: a cluster's addresses and credentials under a name.
//!
//! The file holds only paths, and no secret.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use stampede_base::exit::{Code, Failure};
use stampede_config::tls_dir;
use stampede_config::tls_dir::files::{PRIVATE, write_file};
use stampede_input as input;

use crate::connection::addresses::{ADMIN, SERVER, WEBHOOK};
use crate::connection::credentials::Credentials;
use crate::{Global, note};

const FILE_VARIABLE: &str = "STAMPEDE_CONTEXTS_FILE";
/// The name that selects no context.
pub const NONE: &str = "none";
/// Variables that outrank the current context.
const OUTRANKING_VARIABLES: [&str; 5] = [
    "STAMPEDE_CONTEXT",
    SERVER.variable,
    ADMIN.variable,
    "STAMPEDE_TLS_DIR",
    "STAMPEDE_API_KEY_FILE",
];

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Context {
    pub server: Vec<String>,
    pub admin: Vec<String>,
    pub webhook: Vec<String>,
    pub sealer: Vec<String>,
    pub tls_dir: Option<PathBuf>,
    pub api_key_file: Option<PathBuf>,
}

impl Context {
    pub(crate) fn has_address(&self, address: &String) -> bool {
        let lists = [&self.server, &self.admin, &self.webhook, &self.sealer];
        lists.iter().any(|addresses| addresses.contains(address))
    }

    pub fn overridden_by(self, flags: &Global) -> Result<Self, Failure> {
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
pub struct Contexts {
    pub current: Option<String>,
    pub contexts: BTreeMap<String, Context>,
}

pub(crate) fn file() -> Option<PathBuf> {
    let variable =
        |name| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let folder = variable("XDG_CONFIG_HOME").or_else(|| Some(variable("HOME")?.join(".config")));
    variable(FILE_VARIABLE).or_else(|| Some(folder?.join("stampede/contexts.toml")))
}

impl Contexts {
    pub fn read() -> Result<Self, Failure> {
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

    pub fn write(&self) -> Result<(), Failure> {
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

    pub fn get(&self, name: &str) -> Result<Context, Failure> {
        let unknown = || {
            Failure::new(
                Code::NotFound,
                format!("there is no context {name:?}"),
                "see `stampede context list`",
            )
        };
        self.contexts.get(name).cloned().ok_or_else(unknown)
    }
}

/// Returns the context that `name` selects, or else the current one, together with its name.
pub fn selected(name: Option<&str>) -> Result<Option<(String, Context)>, Failure> {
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
pub fn check_free(name: &str, certs: &Path) -> Result<(), Failure> {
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
pub fn select(name: &str, hosts: &[String], tls_dir: &Path) -> Result<(), Failure> {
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
pub fn set_hosts(name: &str, hosts: &[String]) -> Result<(), Failure> {
    let mut all = Contexts::read()?;
    let [server, admin, webhook] = [SERVER, ADMIN, WEBHOOK].map(|flag| flag.at_default_port(hosts));
    let context = Context { server, admin, webhook, ..all.get(name)? };
    all.contexts.insert(name.to_owned(), context);
    all.write()
}

/// Updates the addresses of the context `name`, if that is a context of the cluster with this CA.
pub fn follow(name: &str, authorities: &Path, addresses: Context) -> Result<(), Failure> {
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

pub fn check_name(name: &str) -> Result<(), Failure> {
    if name == NONE {
        Err(Failure::new(Code::Usage, "`none` stands for no context", "choose another name"))
    } else {
        Ok(())
    }
}

pub fn warn_if_outranked() {
    for name in OUTRANKING_VARIABLES
        .iter()
        .filter(|name| std::env::var_os(name).is_some_and(|value| !value.is_empty()))
    {
        note!("warning: {name} is set, and outranks the context: run `unset {name}`");
    }
}
