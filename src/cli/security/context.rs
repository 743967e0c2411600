//! `context set|use|list|delete`: a cluster's addresses and credentials under a name.

use std::path::PathBuf;

use clap::Subcommand;
use serde_json::json;
use stampede_base::exit::Failure;
use stampede_client::connection::addresses::{ADMIN, SEALER, SERVER, WEBHOOK};
use stampede_client::connection::credentials::Credentials;
use stampede_client::contexts::{Context, Contexts, NONE, check_name, warn_if_outranked};
use stampede_client::values::{parse_host, parse_name};
use stampede_client::{Global, note};

use crate::help::examples;
use crate::output;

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

pub(crate) fn run(global: &Global, command: ContextCommand) -> Result<(), Failure> {
    let mut all = Contexts::read()?;
    match command {
        ContextCommand::List => {
            print(&all, global);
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
    print(&all, global);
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

fn print(all: &Contexts, global: &Global) {
    let describe = |(name, context): (&String, &Context)| {
        let shown =
            |path: &Option<PathBuf>| json!(path.as_ref().map(|path| path.display().to_string()));
        vec![
            ("name", json!(name)),
            ("current", json!(all.current.as_ref() == Some(name))),
            ("server", json!(context.server)),
            ("admin", json!(context.admin)),
            ("tls_dir", shown(&context.tls_dir)),
            ("api_key_file", shown(&context.api_key_file)),
            ("sealer", json!(context.sealer)),
        ]
    };
    let columns = ["name", "current", "server", "admin", "tls_dir", "api_key_file", "sealer"];
    output::print_records(global.output, &columns, all.contexts.iter().map(describe).collect());
}
