//! The `stampede` binary. It runs the command line with mimalloc, which costs a leader less CPU
//! than the system allocator.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    stampede::operations::cli::run()
}
