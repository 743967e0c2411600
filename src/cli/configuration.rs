//! `config validate|print`: loads a node's configuration without starting the node.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use stampede_base::exit::{Code, Failure};
use stampede_client::{note, terminal};
use stampede_config::{LoadedConfig, Sources};
use stampede_node::assembly;

/// Configuration sources. Later ones override earlier ones key by key: files, then environment
/// variables, then flags.
#[derive(Debug, Clone, Args)]
pub(super) struct ConfigArgs {
    /// TOML configuration file; may be repeated, and later files override earlier ones
    #[arg(long = "config", value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Set one key, overriding files and environment variables; may be repeated
    #[arg(long = "set", value_name = "SECTION.KEY=VALUE")]
    set: Vec<String>,
}

#[derive(Debug, Subcommand)]
pub(super) enum ConfigCommand {
    /// Validate configuration files, environment variables and flags as `node` would
    Validate(ConfigArgs),
    /// Print the reference of all keys, or the effective configuration
    Print(PrintArgs),
}

#[derive(Debug, Args)]
pub(super) struct PrintArgs {
    #[command(flatten)]
    config: ConfigArgs,
    /// Print the values that a node started with these options would use, instead of the reference
    #[arg(long)]
    effective: bool,
    /// Show where each value comes from
    #[arg(long, requires = "effective")]
    show_origin: bool,
}

pub(super) fn run(command: &ConfigCommand) -> Result<(), Failure> {
    match command {
        ConfigCommand::Validate(args) => {
            let loaded = load(args)?;
            stampede_config::serial_key::read_keys(&loaded.config)?;
            assembly::read_gateway_secrets(&loaded.config)?;
            let (_, certificates) = assembly::check_certificates(&loaded.config)?;
            assembly::midtrans_status(&loaded.config)?;
            assembly::check_gateway_files(&loaded.config)?;
            let closed = loaded.config.metrics_token().and_then(|token| token.problem());
            for warning in loaded
                .warnings
                .iter()
                .filter(|warning| !loaded.mistakes.contains(warning))
                .chain(&certificates.warnings)
                .chain(&closed)
            {
                note!("warning: {warning}");
            }
            if !loaded.mistakes.is_empty() {
                let next = "correct it before the node starts, or its peers will not reach it";
                return Err(Failure::new(Code::Configuration, loaded.mistakes.join("\n"), next));
            }
            if !certificates.mistakes.is_empty() {
                return Err(assembly::certificate_failure(certificates.mistakes.join("\n")));
            }
            match loaded.config.node.id {
                0 => note!(
                    "the configuration is valid for a node that joins, or has joined, with a token"
                ),
                id => note!("the configuration of node {id} is valid"),
            }
        }
        ConfigCommand::Print(args) if args.effective => {
            terminal::print_line(
                stampede_config::effective(&load(&args.config)?, args.show_origin).trim_end(),
            );
        }
        ConfigCommand::Print(_) => terminal::print_line(stampede_config::reference().trim_end()),
    }
    Ok(())
}

pub(super) fn load(args: &ConfigArgs) -> Result<LoadedConfig, Failure> {
    stampede_config::load(&Sources::of_process(args.files.clone(), args.set.clone())).map_err(
        |error| {
            Failure::new(
                Code::Configuration,
                error.to_string(),
                "`stampede config print` shows every key with its meaning and bounds",
            )
        },
    )
}
