//! Configuration sources (files, environment variables, flags) and their precedence.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use stampede_input as input;
use stampede_net::security::TlsMode;

use super::profile::Profile;
use super::schema::{KEYS, Key, SECTIONS};
use super::security::Roles;
use super::size::Size;
use super::value::{LogFormat, LogLevel, MemberAddresses, Value};
use super::{ConfigError, removed};

/// Prefix of configuration variables: `STAMPEDE_RAFT__HEARTBEAT` sets `raft.heartbeat`.
const ENVIRONMENT_PREFIX: &str = "STAMPEDE_";
/// Separator between the section and the field in a variable's name.
const ENVIRONMENT_SEPARATOR: &str = "__";
/// Variables with the same prefix that are not configuration keys. The CLI, the Compose file, the
/// build and the tests use them.
const OTHER_VARIABLES: [&str; 23] = [
    "PORTAL_LIMIT",
    "ACCOUNT_LIMIT",
    "TLS_DIR",
    "API_KEY_FILE",
    "CONTEXT",
    "CONTEXTS_FILE",
    "IMAGE",
    "SERVER",
    "ADMIN",
    "WEBHOOK",
    "SEALER",
    "JOIN",
    "PREFER_STORED_ID",
    "INSTALLER",
    "REVISION",
    "SIM_SEED",
    "SIM_TRACE",
    "CRASH_POINT",
    "CRASH_BY_PANIC",
    "LEVEL_CAP",
    "OLD_MEMBERS_AT",
    "CRASH_TEST_DIR",
    "PLANTED_BUG",
];
/// What follows [`ENVIRONMENT_PREFIX`] in the variables that configure the sealer.
const SEALER_PREFIX: &str = "SEALER_";
/// Fragments of the variable names that Kubernetes sets for each service in the pod's namespace,
/// including a service named `stampede`.
const KUBERNETES_FRAGMENTS: [&str; 3] = ["SERVICE_HOST", "SERVICE_PORT", "PORT_"];

/// Configuration sources in reading order. For each key, the last source wins.
#[derive(Debug, Clone, Default)]
pub struct Sources {
    pub files: Vec<PathBuf>,
    /// Names and values. Variables of other programs are ignored.
    pub environment: Vec<(String, String)>,
    /// `section.field=value`
    pub flags: Vec<String>,
}

impl Sources {
    /// Combines the files and flags of a command line with the environment of this process.
    #[must_use]
    pub fn of_process(files: Vec<PathBuf>, flags: Vec<String>) -> Self {
        let environment = std::env::vars_os()
            .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
            .collect();
        Self { files, environment, flags }
    }
}

/// The source that set a value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Origin {
    Default,
    File(PathBuf),
    Environment(String),
    Flag,
    /// The timing of `raft.profile`.
    Profile(Profile),
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Default => f.write_str("default"),
            Self::File(path) => path.display().fmt(f),
            Self::Environment(name) => write!(f, "environment {name}"),
            Self::Flag => f.write_str("flag --set"),
            Self::Profile(profile) => write!(f, "raft.profile {}", profile.name()),
        }
    }
}

#[derive(Debug, Clone, Default)]
pub(super) struct Values {
    by_key: BTreeMap<&'static str, (Value, Origin)>,
}

impl Values {
    /// Returns the value of a schema key. [`Self::fill_defaults`] must have succeeded.
    pub(super) fn get(&self, name: &str) -> &Value {
        &self.by_key.get(name).expect("every key of the schema has a value after fill_defaults").0
    }

    pub(super) fn with_origin(&self, name: &str) -> Option<&(Value, Origin)> {
        self.by_key.get(name)
    }

    pub(super) fn files(&self) -> BTreeSet<PathBuf> {
        let source_file = |(_, origin): &(Value, Origin)| {
            if let Origin::File(path) = origin { Some(path.clone()) } else { None }
        };
        self.by_key.values().filter_map(source_file).collect()
    }

    /// Fills in each unset timing key from `raft.profile`. Returns a warning for each key that is
    /// set below the profile's value, because such a leftover setting defeats the profile.
    pub(super) fn apply_profile(&mut self) -> Vec<String> {
        let Some((profile, _)) = self.by_key.get("raft.profile") else { return Vec::new() };
        let profile = Profile::from_value(profile);
        let timing = profile.timing();
        let mut warnings = Vec::new();
        for (key, wanted) in [
            ("raft.heartbeat", timing.heartbeat),
            ("raft.election_timeout_min", timing.election_timeout_min),
            ("raft.election_timeout_max", timing.election_timeout_max),
        ] {
            let (value, origin) = self
                .by_key
                .entry(key)
                .or_insert((Value::Duration(wanted), Origin::Profile(profile)));
            if Duration::from_value(value) < wanted {
                let wanted = humantime::format_duration(wanted);
                let name = profile.name();
                warnings.push(format!(
                    "{key} in {origin} is {}, which overrides the {wanted} of raft.profile {name}",
                    value.print()
                ));
            }
        }
        warnings
    }

    pub(super) fn fill_defaults(&mut self) -> Result<(), ConfigError> {
        let mut problems = Vec::new();
        for key in KEYS {
            if self.by_key.contains_key(key.name) {
                continue;
            }
            match key.kind.default_value() {
                Some(value) => drop(self.by_key.insert(key.name, (value, Origin::Default))),
                None => problems.push(format!(
                    "{} is missing and has no default: expected {}",
                    key.name,
                    key.kind.describe()
                )),
            }
        }
        if problems.is_empty() { Ok(()) } else { Err(ConfigError { problems }) }
    }
}

/// Returns the values that the sources set, and warnings.
pub(super) fn merge(sources: &Sources) -> Result<(Values, Vec<String>), ConfigError> {
    let mut reader = Reader::default();
    for path in &sources.files {
        reader.read_file(path);
    }
    for (name, text) in &sources.environment {
        reader.read_variable(name, text);
    }
    for flag in &sources.flags {
        reader.read_flag(flag);
    }

    let Reader { values, problems, warnings } = reader;
    let problems: Vec<_> = problems.iter().map(|text| input::toml_file::abridge(text)).collect();
    if problems.is_empty() { Ok((values, warnings)) } else { Err(ConfigError { problems }) }
}

/// The result of the sources that have been read so far.
#[derive(Default)]
struct Reader {
    values: Values,
    problems: Vec<String>,
    warnings: Vec<String>,
}

impl Reader {
    fn read_file(&mut self, path: &Path) {
        let shown = path.display();
        let parse = |text: String| input::toml_file::parse::<toml::Table>(&text);
        let table = match input::read_file(path).map(parse) {
            Ok(Ok(table)) => table,
            Ok(Err(error)) => {
                return self.problems.push(format!("{shown} is not valid TOML: {error}"));
            }
            Err(error) => return self.problems.push(format!("cannot read {shown}: {error}")),
        };

        let directory = path.parent().unwrap_or(Path::new(""));
        let known: Vec<&str> = SECTIONS.iter().map(|(name, _)| *name).collect();
        for (section, fields) in &table {
            if !known.contains(&section.as_str()) && !removed::had_section(section) {
                self.problems.push(format!(
                    "unknown key {section} in {shown}; the sections are {}",
                    known.join(", ")
                ));
                continue;
            }
            let Some(fields) = fields.as_table() else {
                self.problems.push(format!("{section} in {shown} must be a section: [{section}]"));
                continue;
            };
            for (field, value) in fields {
                let name = format!("{section}.{field}");
                let origin = Origin::File(path.to_owned());
                self.set(&name, origin, |key| key.kind.read_toml(value, directory));
            }
        }
    }

    fn read_variable(&mut self, variable: &str, text: &str) {
        let Some(rest) = input::trim(variable).strip_prefix(ENVIRONMENT_PREFIX) else { return };
        let is_empty = input::unquote(text).is_empty();
        let Some((section, field)) = rest.split_once(ENVIRONMENT_SEPARATOR) else {
            let is_from_kubernetes = rest.ends_with("PORT")
                || KUBERNETES_FRAGMENTS.iter().any(|fragment| rest.contains(fragment));
            let is_known = OTHER_VARIABLES.contains(&rest) || rest.starts_with(SEALER_PREFIX);
            if !is_empty && !is_known && !is_from_kubernetes {
                self.warnings.push(format!(
                    "ignoring unknown variable {variable}; the closest match is {}",
                    nearest_variable(rest)
                ));
            }
            return;
        };

        let name = format!("{section}.{field}").to_ascii_lowercase();
        // Deployment templates leave a variable empty to mean unset, so an empty variable is
        // ignored. The exception is a key that accepts an empty value, which is then cleared.
        if is_empty && find(&name).is_some_and(|key| key.kind.read_text("").is_err()) {
            return;
        }
        self.set(&name, Origin::Environment(variable.to_owned()), |key| key.kind.read_text(text));
    }

    fn read_flag(&mut self, flag: &str) {
        let Some((name, text)) = flag.split_once('=') else {
            return self.problems.push(format!("--set {flag}: expected section.field=value"));
        };
        let name = input::trim(name).to_ascii_lowercase();
        self.set(&name, Origin::Flag, |key| key.kind.read_text(text.trim()));
    }

    fn set(&mut self, name: &str, origin: Origin, read: impl Fn(&Key) -> Result<Value, String>) {
        let Some(key) = find(name) else {
            return match removed::warning(name, &origin) {
                Some(warning) => self.warnings.push(warning),
                None => self.problems.push(unknown(name, &origin)),
            };
        };
        match read(key) {
            Ok(value) => drop(self.values.by_key.insert(key.name, (value, origin))),
            Err(problem) => self.problems.push(format!("{name} in {origin}: {problem}")),
        }
    }
}

fn find(name: &str) -> Option<&'static Key> {
    KEYS.iter().find(|key| key.name == name)
}

/// Suggests the configuration variable with the smallest edit distance.
fn nearest_variable(rest: &str) -> String {
    let variables =
        KEYS.iter().map(|key| key.name.replace('.', ENVIRONMENT_SEPARATOR).to_ascii_uppercase());
    let nearest =
        variables.min_by_key(|variable| strsim::levenshtein(variable, rest)).unwrap_or_default();
    format!("{ENVIRONMENT_PREFIX}{nearest}")
}

/// Reports an unknown key and lists the keys of its section, so that a typo is easy to spot.
fn unknown(name: &str, origin: &Origin) -> String {
    let section = name.split_once('.').map_or(name, |(section, _)| section);
    let fields: Vec<&str> = KEYS
        .iter()
        .filter_map(|key| key.name.split_once('.'))
        .filter(|(prefix, _)| *prefix == section)
        .map(|(_, field)| field)
        .collect();
    if fields.is_empty() {
        return format!("unknown key {name} in {origin}");
    }
    format!("unknown key {name} in {origin}; [{section}] has {}", fields.join(", "))
}

/// Converts a [`Value`] to a field's type. The schema pairs each field with a kind that produces
/// the matching variant.
pub(super) trait FromValue: Sized {
    fn from_value(value: &Value) -> Self;
}

macro_rules! from_value {
    ($( $type:ty: $pattern:pat => $result:expr; )*) => {
        $( impl FromValue for $type {
            fn from_value(value: &Value) -> Self {
                match value {
                    $pattern => $result,
                    other => unreachable!("the schema gives this field a different kind: {other:?}"),
                }
            }
        } )*
    };
}

from_value! {
    u64: Value::Integer(number) => *number;
    Duration: Value::Duration(duration) => *duration;
    Size: Value::Size(size) => *size;
    String: Value::Text(text) => text.clone();
    bool: Value::Flag(flag) => *flag;
    SocketAddr: Value::Listen(address) => *address;
    PathBuf: Value::Path(path) => path.clone();
    Option<PathBuf>: Value::OptionalPath(path) => path.clone();
    Vec<PathBuf>: Value::Paths(paths) => paths.clone();
    Vec<String>: Value::Texts(texts) => texts.clone();
    Vec<MemberAddresses>: Value::Members(members) => members.clone();
    Profile: Value::Text(text) => text.parse().unwrap_or(Self::Local);
    TlsMode: Value::Text(text) => match text.as_str() {
        "accept" => Self::Accept,
        "prefer" => Self::Prefer,
        _ => Self::Require,
    };
    Roles: Value::Text(text) => match text.as_str() {
        "open" => Self::Open,
        "enforce" => Self::Enforce,
        _ => Self::Auto,
    };
    LogFormat: Value::Text(text) => if text == "text" { Self::Text } else { Self::Json };
    LogLevel: Value::Text(text) => match text.as_str() {
        "error" => Self::Error,
        "warn" => Self::Warn,
        "debug" => Self::Debug,
        "trace" => Self::Trace,
        _ => Self::Info,
    };
}
