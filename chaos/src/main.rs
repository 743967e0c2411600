//! Entry point of the drill tool.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), " (", env!("BUILD_REVISION"), ")");

fn main() -> ExitCode {
    stampede_chaos_cli::main(VERSION, env!("BUILD_REVISION"))
}
