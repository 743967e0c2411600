//! Other programs that tests run beside a cluster.

use std::io::Write as _;
use std::process::{Command, Stdio};

/// Returns whether the program is installed and succeeds with these arguments.
pub(crate) fn can_run(program: &str, args: &[&str]) -> bool {
    Command::new(program).args(args).output().is_ok_and(|output| output.status.success())
}

/// Returns a curl that uses no proxy, prints no progress, and gives up after a minute.
pub(crate) fn curl_command() -> Command {
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--show-error", "--noproxy", "*", "--max-time", "60"]);
    curl
}

/// Runs `stampede` at a terminal, and types `reply`. Returns the exit code and the screen.
pub(crate) fn type_at_terminal(args: &str, reply: &str) -> (i32, String) {
    let line = format!("'{}' {args}", env!("CARGO_BIN_EXE_stampede"));
    let mut script = Command::new("script");
    script.args(["-qec", &line, "/dev/null"]).env("STAMPEDE_CONTEXT", "none");
    let mut child = script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();

    let mut keyboard = child.stdin.take().unwrap();
    keyboard.write_all(reply.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
}
