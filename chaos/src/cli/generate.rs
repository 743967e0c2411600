//! The `generate` command: shell completions and manual pages from the command definitions.

use std::path::PathBuf;

use anyhow::Context;
use clap::Subcommand;
use clap_complete::Shell;
use clap_mangen::Man;

#[derive(Subcommand)]
pub(crate) enum Generate {
    /// Print a completion script: `source <(stampede-chaos generate completion bash)`
    Completion {
        /// The shell to generate the script for.
        shell: Shell,
    },
    /// Print the manual page, or write one page for each command with --dir.
    Man {
        /// An existing folder to write to; files with the same names are replaced.
        #[arg(long)]
        dir: Option<PathBuf>,
    },
}

/// Returns the text for standard output.
pub(crate) fn run(what: &Generate, mut command: clap::Command) -> anyhow::Result<String> {
    let mut text = Vec::new();
    match what {
        Generate::Completion { shell } => {
            clap_complete::generate(*shell, &mut command, "stampede-chaos", &mut text)
        }
        Generate::Man { dir: None } => {
            Man::new(command).render(&mut text).context("rendering the manual")?
        }
        Generate::Man { dir: Some(dir) } => {
            clap_mangen::generate_to(command, dir).with_context(|| {
                format!(
                    "cannot write to {}; --dir must name an existing, writable folder",
                    dir.display()
                )
            })?
        }
    }
    Ok(String::from_utf8(text)?)
}
