//! Standard streams of a command: data on standard output, messages on standard error, and
//! questions to a person.
//!
//! Messages may quote a webhook, a file or a server, so their control characters are escaped.

use std::io::{self, BufRead as _, IsTerminal as _, Write as _};
use std::sync::OnceLock;
use std::time::{Duration, SystemTime};

use stampede_base::escape::{escape, escape_lines};
use stampede_base::exit::{Code, Failure};

/// Formats one line of a message, and prints it on standard error.
#[macro_export]
macro_rules! note {
    ($($format:tt)*) => {
        $crate::terminal::note_line(&format!($($format)*))
    };
}

pub fn print_line(line: &str) {
    print(&format!("{line}\n"));
}

/// Prints text. A closed pipe (`| head`) is not an error: the reader has all that it wanted.
pub fn print(text: &str) {
    let _ = write(text);
}

/// # Errors
/// Fails if standard output is closed or cannot be written.
pub fn write_line(line: &str) -> io::Result<()> {
    write(&format!("{line}\n"))
}

/// # Errors
/// Fails if standard output is closed or cannot be written.
pub fn write(text: &str) -> io::Result<()> {
    let mut stdout = io::stdout().lock();
    stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush()).inspect_err(|error| {
        if error.kind() != io::ErrorKind::BrokenPipe {
            WRITE_ERROR.get_or_init(|| error.to_string());
        }
    })
}

/// First error on standard output other than a closed pipe, such as a full disk.
static WRITE_ERROR: OnceLock<String> = OnceLock::new();

/// # Errors
/// Fails if some earlier output could not be written.
pub fn check_written() -> Result<(), Failure> {
    let Some(error) = WRITE_ERROR.get() else { return Ok(()) };
    let message = format!("cannot write to standard output: {error}");
    Err(Failure::new(
        Code::Failed,
        message,
        "send the output to a disk with free space; the command itself took effect",
    ))
}

/// Prints one line on standard error.
pub fn note_line(line: &str) {
    note_lines(&escape(line));
}

/// Prints several lines on standard error. Line breaks are not escaped, so they must come from this
/// program and not from untrusted text.
///
/// A closed pipe or a full log volume loses the text, but changes neither the command's work nor
/// its exit code.
pub fn note_lines(lines: &str) {
    let _unwritten = writeln!(io::stderr(), "{}", escape_lines(lines));
}

pub fn note_failure(Failure { code, message, next }: Failure) {
    // Keep the line breaks of a configuration error, which has one line for each problem.
    let message = if code == Code::Configuration { message } else { escape(&message).into_owned() };
    note_lines(&Failure::new(code, message, escape(&next)).to_string());
}

/// Whether a person can see and answer a question. All three streams must be terminals, because a
/// script that was started at a terminal may redirect its output and so hide the question.
pub fn is_interactive() -> bool {
    io::stdin().is_terminal() && io::stdout().is_terminal() && io::stderr().is_terminal()
}

/// Asks a question that a person answers with yes or no. Without a terminal, the answer is no.
pub fn agrees(question: &str) -> bool {
    prompt(&format!("{question} [y/N]"))
        .is_some_and(|reply| ["y", "yes"].contains(&reply.to_ascii_lowercase().as_str()))
}

/// Prompts on the terminal and returns the reply, or `None` if there is no terminal.
pub fn prompt(question: &str) -> Option<String> {
    io::stdin().is_terminal().then(|| {
        note_line(question);
        let mut line = String::new();
        // A read error counts as an empty reply.
        let _ = io::stdin().lock().read_line(&mut line);
        line.trim().to_owned()
    })
}

/// Formats a time as RFC 3339 in UTC, to the second. Returns `None` after the year 9999.
pub fn date(unix_ms: u64) -> Option<String> {
    const YEAR_10000_MS: u64 = 253_402_300_800_000;
    let time = SystemTime::UNIX_EPOCH + Duration::from_millis(unix_ms);
    (unix_ms < YEAR_10000_MS).then(|| humantime::format_rfc3339_seconds(time).to_string())
}
