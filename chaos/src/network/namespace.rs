//! Unnamed network namespace, with its own interfaces, addresses and filter rules.
//!
//! It exists while a process is in it or holds it open, and everything in it disappears with it.
//! Killing the tool and the nodes therefore removes it without `heal`. (The kernel keeps the empty
//! namespace for as long as it retransmits a killed node's unsent data.) Concurrent drills never
//! share a namespace, so they can use the same addresses.
//!
//! Work in a namespace runs on a short-lived thread that enters it, so the tool's own threads never
//! leave the host's network. Sockets and processes created by that thread stay in the namespace.

use std::fs::File;
use std::io::{self, Write};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::thread;

use anyhow::{Context, ensure};
use nix::sched::{CloneFlags, setns, unshare};

/// Handle to a namespace. Clones are cheap and refer to the same one.
#[derive(Debug, Clone)]
pub struct Namespace(Arc<File>);

impl Namespace {
    /// Creates a namespace whose loopback is down.
    ///
    /// # Errors
    /// The process is not root, or the kernel has no network namespaces.
    pub(crate) fn make() -> anyhow::Result<Self> {
        let made = on_new_thread(|| {
            unshare(CloneFlags::CLONE_NEWNET)?;
            File::open("/proc/thread-self/ns/net")
        });
        Ok(Self(Arc::new(made?.context("creating a network namespace")?)))
    }

    /// Runs `work` in the namespace. Sockets and processes that it creates stay there.
    ///
    /// # Errors
    /// The namespace cannot be entered.
    pub fn within<T: Send>(&self, work: impl FnOnce() -> T + Send) -> io::Result<T> {
        on_new_thread(|| {
            setns(&*self.0, CloneFlags::CLONE_NEWNET)?;
            Ok(work())
        })?
    }

    /// Runs a program in the namespace with `script` as its input, and returns its output.
    ///
    /// # Errors
    /// The program is missing or fails.
    pub(crate) fn command(
        &self,
        program: &str,
        arguments: &[&str],
        script: &str,
    ) -> anyhow::Result<String> {
        self.within(|| {
            let input = Stdio::piped();
            let output = Stdio::piped();
            let error = Stdio::piped();
            let mut command = Command::new(program);
            let spawned = command.args(arguments).stdin(input).stdout(output).stderr(error).spawn();
            let mut child = spawned.with_context(|| format!("starting {program}"))?;
            // If the program exits without reading its input, its error is reported below.
            let _unread = child.stdin.take().expect("stdin is piped").write_all(script.as_bytes());
            let output =
                child.wait_with_output().with_context(|| format!("waiting for {program}"))?;
            let stderr = String::from_utf8_lossy(&output.stderr);
            ensure!(output.status.success(), "{program}: {} ({})", stderr.trim(), output.status);
            Ok(String::from_utf8_lossy(&output.stdout).into_owned())
        })?
    }

    /// Returns a path through which child processes can refer to the namespace.
    pub(crate) fn path(&self) -> String {
        use std::os::fd::AsRawFd;
        format!("/proc/{}/fd/{}", std::process::id(), self.0.as_raw_fd())
    }
}

fn on_new_thread<T: Send>(work: impl FnOnce() -> T + Send) -> io::Result<T> {
    thread::scope(|scope| {
        let thread = thread::Builder::new().name("namespace".into()).spawn_scoped(scope, work)?;
        Ok(thread.join().expect("the namespace thread panicked"))
    })
}
