//! Value kinds of configuration keys: parsing from TOML or text, bounds checks and printing.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Deserialize;
use stampede_backup::encryption::Recipients;
use stampede_backup::location::Location;
use stampede_input as input;

use super::size::Size;

/// The values that a key accepts. Bounds are inclusive. A kind without a default is required.
#[derive(Debug, Clone, Copy)]
pub(super) enum Kind {
    Integer {
        default: Option<u64>,
        min: u64,
        max: u64,
    },
    Duration {
        default: Duration,
        min: Duration,
        max: Duration,
    },
    Size {
        default: Size,
        min: Size,
        max: Size,
    },
    /// A name of 1 to `chars_max` characters from a-z, 0-9 and `-`. It may be empty only if the
    /// default is empty.
    Name {
        default: &'static str,
        chars_max: usize,
    },
    Flag {
        default: bool,
    },
    Listen {
        default: SocketAddr,
    },
    Path,
    /// Empty stands for none.
    OptionalPath,
    /// A TOML array, or text with commas between the paths.
    Paths,
    /// `host:port`; empty stands for none.
    OptionalAddress,
    /// `https://host`, with an optional port and path; empty stands for none.
    OptionalHttpsUrl,
    /// The same, or with `http://`.
    OptionalHttpUrl,
    /// A folder or `s3://bucket/prefix`; empty stands for none.
    BackupTarget,
    /// Public keys of `age`: a TOML array, or text with commas between them.
    Recipients,
    Choice {
        default: &'static str,
        among: &'static [&'static str],
    },
    Members,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Value {
    Integer(u64),
    Duration(Duration),
    Size(Size),
    Text(String),
    Flag(bool),
    Listen(SocketAddr),
    Path(PathBuf),
    OptionalPath(Option<PathBuf>),
    Paths(Vec<PathBuf>),
    Texts(Vec<String>),
    Members(Vec<MemberAddresses>),
}

/// A cluster member as `init` creates it.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MemberAddresses {
    /// Node id, 1 or higher; never used again for another node.
    pub id: u64,
    /// `host:port` of its client listener, as clients and peers reach it.
    pub client: String,
    /// `host:port` of its peer listener, as the other nodes reach it.
    pub peer: String,
    /// `host:port` of its operator listener, for `status`; optional.
    pub admin: Option<String>,
    /// Optional `host:port` that this node dials instead of `peer`, such as the local end of a
    /// tunnel. It may differ from node to node, and stays in use after `init`.
    pub dial: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogFormat {
    Json,
    Text,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogLevel {
    Error,
    Warn,
    Info,
    Debug,
    Trace,
}

pub(super) const LOG_FORMATS: &[&str] = &["json", "text"];
pub(super) const LOG_LEVELS: &[&str] = &["error", "warn", "info", "debug", "trace"];

impl Kind {
    /// Parses a value from a file in `directory`. Relative paths are resolved against that
    /// directory, not the working directory.
    pub(super) fn read_toml(&self, value: &toml::Value, directory: &Path) -> Result<Value, String> {
        match (self, value) {
            (Self::Integer { .. }, toml::Value::Integer(number)) => self.bounded(Value::Integer(
                u64::try_from(*number).map_err(|_| format!("{} is negative", *number))?,
            )),
            (Self::Flag { .. }, toml::Value::Boolean(flag)) => Ok(Value::Flag(*flag)),
            (Self::Path, toml::Value::String(text)) => {
                Ok(Value::Path(directory.join(checked_path(text)?)))
            }
            (Self::OptionalPath, toml::Value::String(text)) => {
                Ok(Value::OptionalPath((!text.is_empty()).then(|| directory.join(text))))
            }
            (Self::BackupTarget, toml::Value::String(text))
                if matches!(text.parse(), Ok(Location::Folder(_))) =>
            {
                Ok(Value::Text(directory.join(text).display().to_string()))
            }
            (Self::Paths, _) => read_paths(value, directory),
            (Self::Recipients, toml::Value::Array(_)) => {
                read_recipients(Vec::deserialize(value.clone()).ok())
            }
            (Self::Members, toml::Value::Array(_)) => read_members(value),
            (_, toml::Value::String(text)) => self.read_text(text),
            (Self::Integer { .. } | Self::Flag { .. } | Self::Members, other) => {
                Err(format!("expected {}, found {}", self.describe(), describe_toml(other)))
            }
            (_, other) => Err(format!(
                "expected {} in quotes, found {}",
                self.describe(),
                describe_toml(other)
            )),
        }
    }

    /// Parses a value from an environment variable or a flag.
    pub(super) fn read_text(&self, typed: &str) -> Result<Value, String> {
        let text = input::unquote(typed);
        let unreadable = || format!("expected {}, found {text:?}", self.describe());
        // A file's name may really end in a space or a quote, so keep the text as typed if such a
        // file exists.
        let path = || if text != typed && Path::new(typed).exists() { typed } else { text };
        let value = match self {
            Self::Integer { .. } => {
                Value::Integer(text.replace('_', "").parse().map_err(|_| unreadable())?)
            }
            Self::Duration { .. } => {
                Value::Duration(input::duration(text).map_err(|_| unreadable())?)
            }
            Self::Size { .. } => Value::Size(text.parse().map_err(|()| unreadable())?),
            Self::Flag { .. } => Value::Flag(input::boolean(text).ok_or_else(unreadable)?),
            Self::Listen { .. } => {
                let address =
                    input::address(text).to_ascii_lowercase().replace("localhost:", "127.0.0.1:");
                Value::Listen(address.parse().map_err(|_| unreadable())?)
            }
            Self::Path => Value::Path(PathBuf::from(checked_path(path())?)),
            Self::OptionalPath => {
                Value::OptionalPath((!text.is_empty()).then(|| PathBuf::from(path())))
            }
            Self::Paths if text.starts_with('[') => {
                read_paths(&text.parse().map_err(|_| unreadable())?, Path::new(""))?
            }
            Self::Paths => read_paths(&text.into(), Path::new(""))?,
            Self::Recipients => {
                let items =
                    text.trim_matches(['[', ']']).split([',', ' ', '\n']).map(input::unquote);
                read_recipients(Some(
                    items.filter(|item| !item.is_empty()).map(str::to_owned).collect(),
                ))?
            }
            Self::Name { .. } => Value::Text(text.to_owned()),
            Self::Choice { .. } => {
                Value::Text(text.to_ascii_lowercase().replace("warning", "warn"))
            }
            Self::OptionalAddress if text.is_empty() => Value::Text(String::new()),
            Self::OptionalAddress => Value::Text(input::host_port(text)?),
            Self::OptionalHttpsUrl | Self::OptionalHttpUrl if text.is_empty() => {
                Value::Text(String::new())
            }
            Self::OptionalHttpsUrl => Value::Text(https_url(text)?),
            Self::OptionalHttpUrl => Value::Text(plain_url(text, &["http", "https"])?),
            Self::BackupTarget if text.is_empty() => Value::Text(String::new()),
            Self::BackupTarget => Value::Text(text.parse::<Location>()?.to_string()),
            Self::Members => {
                let table =
                    format!("members = {text}").parse::<toml::Table>().map_err(|_| unreadable())?;
                read_members(table.get("members").ok_or_else(unreadable)?)?
            }
        };
        self.bounded(value)
    }

    fn bounded(&self, value: Value) -> Result<Value, String> {
        let is_within = match (self, &value) {
            (Self::Integer { min, max, .. }, Value::Integer(got)) => (min..=max).contains(&got),
            (Self::Duration { min, max, .. }, Value::Duration(got)) => (min..=max).contains(&got),
            (Self::Size { min, max, .. }, Value::Size(got)) => (min..=max).contains(&got),
            (Self::Choice { among, .. }, Value::Text(got)) => among.contains(&got.as_str()),
            (Self::Name { default, chars_max }, Value::Text(got)) => {
                (!got.is_empty() || default.is_empty())
                    && got.len() <= *chars_max
                    && got
                        .bytes()
                        .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-')
            }
            _ => true,
        };
        if is_within {
            Ok(value)
        } else {
            Err(format!("must be {}, but is {}", self.describe(), value.print()))
        }
    }

    pub(super) fn default_value(&self) -> Option<Value> {
        match self {
            Self::Integer { default, .. } => default.map(Value::Integer),
            Self::Duration { default, .. } => Some(Value::Duration(*default)),
            Self::Size { default, .. } => Some(Value::Size(*default)),
            Self::Name { default, .. } | Self::Choice { default, .. } => {
                Some(Value::Text((*default).to_owned()))
            }
            Self::Flag { default } => Some(Value::Flag(*default)),
            Self::Listen { default } => Some(Value::Listen(*default)),
            Self::OptionalPath => Some(Value::OptionalPath(None)),
            Self::Recipients => Some(Value::Texts(Vec::new())),
            Self::Paths => Some(Value::Paths(Vec::new())),
            Self::OptionalAddress
            | Self::OptionalHttpsUrl
            | Self::OptionalHttpUrl
            | Self::BackupTarget => Some(Value::Text(String::new())),
            Self::Members => Some(Value::Members(Vec::new())),
            Self::Path => None,
        }
    }

    /// Describes the accepted values, for error messages and `config print`.
    pub(super) fn describe(&self) -> String {
        match self {
            Self::Integer { min, max, .. } => format!("a number, {min} to {max}"),
            Self::Duration { min, max, .. } => {
                format!(
                    "a duration with a unit, {} to {}",
                    humantime::format_duration(*min),
                    humantime::format_duration(*max)
                )
            }
            Self::Size { min, max, .. } => {
                format!("a size with a unit (such as 500MB or 1.5GiB), {min} to {max}")
            }
            Self::Name { chars_max, .. } => format!("1 to {chars_max} of a-z 0-9 -"),
            Self::Flag { .. } => "true or false".to_owned(),
            Self::Listen { .. } => "an address, ip:port".to_owned(),
            Self::Path => "a path".to_owned(),
            Self::OptionalPath => "a path, or nothing".to_owned(),
            Self::Recipients => "a list of public keys, age1...".to_owned(),
            Self::Paths => "a list of paths".to_owned(),
            Self::OptionalAddress => "host:port, or nothing".to_owned(),
            Self::OptionalHttpsUrl => "an https:// URL, or nothing".to_owned(),
            Self::OptionalHttpUrl => "an http:// or https:// URL, or nothing".to_owned(),
            Self::BackupTarget => "a folder, s3://bucket/prefix, or nothing".to_owned(),
            Self::Choice { among, .. } => format!("one of {}", among.join(", ")),
            Self::Members => "a list of { id, client, peer, admin, dial }".to_owned(),
        }
    }
}

impl Value {
    /// Formats the value as TOML.
    pub(super) fn print(&self) -> String {
        match self {
            Self::Integer(number) => number.to_string(),
            Self::Duration(duration) => format!("\"{}\"", humantime::format_duration(*duration)),
            Self::Size(size) => format!("\"{size}\""),
            Self::Text(text) => toml::Value::String(text.clone()).to_string(),
            Self::Flag(flag) => flag.to_string(),
            Self::Listen(address) => format!("\"{address}\""),
            Self::Path(path) => toml::Value::String(path.display().to_string()).to_string(),
            Self::OptionalPath(path) => {
                let shown =
                    path.as_ref().map(|path| path.display().to_string()).unwrap_or_default();
                toml::Value::String(shown).to_string()
            }
            Self::Texts(texts) => toml::Value::from(texts.clone()).to_string(),
            Self::Paths(paths) => toml::Value::from(
                paths.iter().map(|path| path.display().to_string()).collect::<Vec<_>>(),
            )
            .to_string(),
            Self::Members(members) => {
                let lines: Vec<String> = members.iter().map(print_member).collect();
                if lines.is_empty() { "[]".to_owned() } else { format!("[\n{}]", lines.concat()) }
            }
        }
    }
}

fn print_member(member: &MemberAddresses) -> String {
    let admin =
        member.admin.as_ref().map(|address| format!(", admin = \"{address}\"")).unwrap_or_default();
    let dial =
        member.dial.as_ref().map(|address| format!(", dial = \"{address}\"")).unwrap_or_default();
    format!(
        "    {{ id = {}, client = \"{}\", peer = \"{}\"{admin}{dial} }},\n",
        member.id, member.client, member.peer
    )
}

fn checked_path(text: &str) -> Result<&str, String> {
    if text.is_empty() {
        Err("expected a path, found an empty string".to_owned())
    } else {
        Ok(text)
    }
}

fn read_paths(value: &toml::Value, directory: &Path) -> Result<Value, String> {
    let paths = match value {
        toml::Value::String(text) => {
            text.split(',').map(str::trim).filter(|path| !path.is_empty()).map(Into::into).collect()
        }
        _ => Vec::<String>::deserialize(value.clone()).map_err(|_| {
            format!("expected a list of paths in quotes, found {}", describe_toml(value))
        })?,
    };
    paths
        .iter()
        .map(|path| Ok(directory.join(checked_path(path)?)))
        .collect::<Result<_, _>>()
        .map(Value::Paths)
}

fn read_recipients(texts: Option<Vec<String>>) -> Result<Value, String> {
    let texts = texts.ok_or("expected a list of public keys in quotes")?;
    Recipients::parse(&texts).map(|_| Value::Texts(texts))
}

/// Parses an HTTPS URL. The error does not quote the text, which may contain a password.
pub fn https_url(text: &str) -> Result<String, String> {
    plain_url(text, &["https"])
}

fn plain_url(text: &str, schemes: &[&str]) -> Result<String, String> {
    let has_extras = |url: &reqwest::Url| {
        !url.username().is_empty()
            || url.password().is_some()
            || url.query().is_some()
            || url.fragment().is_some()
    };
    match reqwest::Url::parse(text) {
        Ok(url) if schemes.contains(&url.scheme()) && !has_extras(&url) => {
            Ok(url.as_str().trim_end_matches('/').to_owned())
        }
        _ => Err(format!(
            "expected a URL that starts with {}:// and has no user, password, query or fragment",
            schemes.join(":// or ")
        )),
    }
}

fn read_members(value: &toml::Value) -> Result<Value, String> {
    let mut members = Vec::<MemberAddresses>::deserialize(value.clone())
        .map_err(|error| error.message().to_owned())?;
    for MemberAddresses { id, client, peer, admin, dial } in &mut members {
        for address in [client, peer].into_iter().chain(admin).chain(dial) {
            *address =
                input::host_port(address).map_err(|problem| format!("member {id}: {problem}"))?;
        }
    }
    Ok(Value::Members(members))
}

fn describe_toml(value: &toml::Value) -> String {
    match value {
        toml::Value::String(text) => format!("the string {text:?}"),
        toml::Value::Integer(number) => format!("the number {number}"),
        toml::Value::Boolean(flag) => format!("{flag}"),
        other => format!("a {}", other.type_str()),
    }
}
