//! Settings from the environment; docs/contributing/benchmarks.md lists them.

use std::fmt::Display;
use std::num::{NonZeroU32, NonZeroUsize};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::str::FromStr;
use std::time::Duration;

use super::failed::BenchError;

const ROUNDS: usize = 3;

fn text(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|text| !text.trim().is_empty())
}

pub fn parse<T: FromStr<Err: Display>>(name: &'static str, value: &str) -> Result<T, BenchError> {
    value
        .parse()
        .map_err(|error: T::Err| BenchError::Setting { name, cause: format!("{value:?}: {error}") })
}

pub fn value<T: FromStr<Err: Display>>(name: &'static str) -> Result<Option<T>, BenchError> {
    text(name).map(|text| parse(name, &text)).transpose()
}

/// Reads a list that is separated by spaces or commas.
pub fn list<T: FromStr<Err: Display>>(
    name: &'static str,
    default: &str,
) -> Result<Vec<T>, BenchError> {
    text(name)
        .as_deref()
        .unwrap_or(default)
        .replace(',', " ")
        .split_whitespace()
        .map(|item| parse(name, item))
        .collect()
}

pub fn rounds() -> Result<usize, BenchError> {
    Ok(value("BENCH_ROUNDS")?.map_or(ROUNDS, NonZeroUsize::get))
}

/// Returns the length of a measurement window, if it is set.
pub fn window() -> Result<Option<Duration>, BenchError> {
    let seconds = value::<NonZeroU32>("BENCH_SECONDS")?;
    Ok(seconds.map(|seconds| Duration::from_secs(seconds.get().into())))
}

pub fn path(name: &str) -> Option<PathBuf> {
    text(name).map(PathBuf::from)
}

/// Returns the path of the program under test.
pub fn program() -> PathBuf {
    path("BENCH_PROGRAM").unwrap_or_else(|| env!("CARGO_BIN_EXE_stampede").into())
}

/// Returns the path of the drill tool.
pub fn drill_tool() -> PathBuf {
    path("BENCH_DRILL_TOOL").unwrap_or_else(|| program().with_file_name("stampede-chaos"))
}

/// Returns a command for the program under test.
pub fn stampede() -> Command {
    let mut command = Command::new(program());
    command.env("STAMPEDE_CONTEXT", "none").stdin(Stdio::null());
    command
}

/// Creates the folder for results, and returns the path of a file in it.
pub fn output(file: &str) -> Result<PathBuf, BenchError> {
    let folder = path("BENCH_OUTPUT")
        .unwrap_or_else(|| Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("results"));
    std::fs::create_dir_all(&folder).map_err(|error| BenchError::Setting {
        name: "BENCH_OUTPUT",
        cause: format!("{}: {error}", folder.display()),
    })?;
    Ok(folder.join(file))
}
