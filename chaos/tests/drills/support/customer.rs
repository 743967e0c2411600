//! A customer who uses a live cluster through the product's client while a drill runs.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};

use super::node_program;

/// The product's client, which repeats a call until it knows the outcome, and prints JSON.
pub fn client(arguments: &str, servers: &str, admins: &str, tls_dir: &Path) -> Command {
    let mut command = Command::new(node_program());
    command.args(arguments.split(' ')).args(["--server", servers, "--admin", admins]);
    command.args(["--context", "none", "--timeout", "60s", "--output", "json"]);
    command.arg("--tls-dir").arg(tls_dir);
    command
}

/// Repeats `buy` on another thread until `work` ends. Returns the results of both.
pub fn buying_during<P: Send, T>(
    buy: impl Fn() -> P + Sync,
    work: impl FnOnce() -> T,
) -> (T, Vec<P>) {
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let customer = scope.spawn(|| {
            let mut purchases = vec![buy()];
            while !is_done.load(Ordering::Relaxed) {
                purchases.push(buy());
            }
            purchases
        });
        let result = catch_unwind(AssertUnwindSafe(work));
        is_done.store(true, Ordering::Relaxed);
        (result.unwrap_or_else(|panic| resume_unwind(panic)), customer.join().unwrap())
    })
}
