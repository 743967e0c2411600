//! The entry point, and the only code that a new commit recompiles.

use std::process::ExitCode;

/// Source revision of this build, or `unknown`. `.cargo/revision.rs` finds it.
pub const REVISION: &str = env!("BUILD_REVISION");

/// Runs the command line with the arguments of this process.
#[must_use]
pub fn run() -> ExitCode {
    stampede_base::build_info::set_revision(REVISION);
    stampede_cli::run()
}
