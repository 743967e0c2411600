//! Discovery of a deployed cluster, for `--target`. It writes the text of a cluster file, so a
//! discovered cluster is drilled like any other.

mod compose;
mod kubernetes;
pub mod network_policy;
pub mod sidecar;

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, bail, ensure};
use serde::Serialize;
use serde_json::Value;
use tempfile::TempDir;

use super::ClusterFile;
use super::file::NodeEntry;
use super::live::health::reported_ids;
use super::live::lease;

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Platform {
    /// A Docker Compose project on this machine.
    Compose,
    /// A release of the Helm chart, through kubectl.
    Kubernetes,
}

/// The flags that select a deployed cluster.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Target {
    /// Find the nodes of a deployed cluster, and the commands that inject its faults.
    #[arg(long = "target", id = "target", value_enum, value_name = "PLATFORM")]
    pub platform: Option<Platform>,
    /// The Compose project (default: the only one that has stampede nodes).
    #[arg(long, requires = "target", conflicts_with_all = ["namespace", "release"])]
    pub project: Option<String>,
    /// The Kubernetes namespace (default: that of kubectl's context).
    #[arg(long, requires = "target")]
    pub namespace: Option<String>,
    /// The Helm release (default: the only one in the namespace).
    #[arg(long, requires = "target")]
    pub release: Option<String>,
    /// A folder with ca.crt, and tls.crt and tls.key of the role drill (default for Compose: the
    /// certificate of its service drill-certificate).
    #[arg(long, requires = "target", value_name = "FOLDER")]
    pub credentials: Option<PathBuf>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Run,
    Saving,
    /// Calls no node.
    CleanUp,
}

/// A discovered cluster.
pub struct Discovered {
    /// The text of its cluster file.
    pub text: String,
    pub leftovers: Vec<Leftover>,
    /// The temporary copy of the credentials to which `text` refers. It is deleted on drop.
    _copied: Option<TempDir>,
}

/// An earlier drill's fault that is still active on the platform. Such faults are looked up there,
/// because the undo journal can be lost with the drill's pod.
#[derive(Debug)]
pub struct Leftover {
    pub what: String,
    undo: Vec<String>,
}

impl Leftover {
    /// # Errors
    /// The platform's program fails.
    pub fn undo(&self) -> anyhow::Result<()> {
        output_of(&self.undo.iter().map(String::as_str).collect::<Vec<_>>(), "").map(drop)
    }
}

impl Target {
    /// The flags that were given, each with a leading space.
    #[must_use]
    pub fn flags(&self) -> String {
        let platform = self
            .platform
            .and_then(|it| clap::ValueEnum::to_possible_value(&it))
            .map(|it| it.get_name().to_owned());
        let credentials = self.credentials.as_ref().map(|folder| folder.display().to_string());
        let values = [&platform, &self.project, &self.namespace, &self.release, &credentials];
        let flags =
            ["target", "project", "namespace", "release", "credentials"].into_iter().zip(values);
        flags.filter_map(|(flag, value)| Some(format!(" --{flag} {}", value.as_ref()?))).collect()
    }

    /// Discovers the cluster, or returns `None` without `--target`. `tool` is this program, which
    /// some commands run. Discovery may call the nodes, and uses the platform's own credentials if
    /// the flags name none.
    ///
    /// # Errors
    /// The platform's program is missing or fails, the flags do not select exactly one cluster, or
    /// a running drill has an active fault.
    pub fn discover(&self, tool: &Path) -> anyhow::Result<Option<Discovered>> {
        self.find(tool, true, Purpose::Run)
    }

    /// As [`Self::discover`], for a file that the user saves. A comment at its top names each pod
    /// whose node did not report its id.
    pub fn discover_for_saving(&self, tool: &Path) -> anyhow::Result<Option<Discovered>> {
        self.find(tool, false, Purpose::Saving)
    }

    /// As [`Self::discover`], but calls no node, and continues without the platform's credentials
    /// if they cannot be copied.
    pub fn discover_for_clean_up(&self, tool: &Path) -> anyhow::Result<Option<Discovered>> {
        self.find(tool, true, Purpose::CleanUp)
            .or_else(|_| self.find(tool, false, Purpose::CleanUp))
    }

    fn find(
        &self,
        tool: &Path,
        takes_credentials: bool,
        purpose: Purpose,
    ) -> anyhow::Result<Option<Discovered>> {
        let (mut file, copied) = match self.platform {
            None => return Ok(None),
            Some(Platform::Compose) => {
                ensure!(
                    self.namespace.is_none() && self.release.is_none(),
                    "--target compose takes --project instead"
                );
                compose::discover(
                    self.project.as_deref(),
                    takes_credentials && self.credentials.is_none(),
                    tool,
                )?
            }
            Some(Platform::Kubernetes) => {
                ensure!(
                    self.project.is_none(),
                    "--target kubernetes takes --namespace and --release instead of --project"
                );
                (
                    kubernetes::discover(
                        self.namespace.as_deref(),
                        self.release.as_deref(),
                        tool,
                        purpose == Purpose::Run,
                    )?,
                    None,
                )
            }
        };
        let folder = self.credentials.as_deref().or(copied.as_ref().map(TempDir::path));
        file.tls_dir = folder.map(std::path::absolute).transpose()?;
        if file.tls_dir.is_none() {
            file.nodes.iter_mut().for_each(|node| node.tls_name = None);
        }

        if purpose == Purpose::Run && !file.leftovers.is_empty() {
            // The faults may belong to a drill that is still running, and must then not be treated
            // as leftovers.
            block_on(lease::ensure_free(&file.parsed()?))??;
        }

        let mut comments = String::new();
        if purpose != Purpose::CleanUp && self.platform == Some(Platform::Kubernetes) {
            comments = take_reported_ids(&mut file)?;
        }
        file.nodes.sort_by_key(|node| node.id);

        Ok(Some(Discovered {
            text: comments + toml::to_string(&file)?.as_str(),
            leftovers: file.leftovers,
            _copied: copied,
        }))
    }
}

/// The keys of a cluster file that discovery fills in.
#[derive(Debug, Default, Serialize)]
struct File {
    tls_dir: Option<PathBuf>,
    nodes: Vec<NodeEntry>,
    commands: BTreeMap<&'static str, Vec<String>>,
    #[serde(skip)]
    leftovers: Vec<Leftover>,
}

impl File {
    fn parsed(&self) -> anyhow::Result<ClusterFile> {
        ClusterFile::parse(toml::to_string(self)?, Path::new("."))
    }

    fn add_command(
        &mut self,
        name: &'static str,
        words: impl IntoIterator<Item = impl Into<String>>,
    ) {
        self.commands.insert(name, words.into_iter().map(Into::into).collect());
    }
}

/// Replaces the guessed ids with those that the nodes report. A replacement node keeps the old
/// pod's name, but has a new id. The commands need no change, because they name only pods.
/// Returns a comment for each id that is still a guess.
fn take_reported_ids(file: &mut File) -> anyhow::Result<String> {
    // A saved file may name credentials that only another machine has. A run parses the file again,
    // and reports the error then.
    let reported = match file.parsed() {
        Ok(parsed) => block_on(reported_ids(&parsed))?,
        Err(_) => vec![None; file.nodes.len()],
    };

    // A node that does not respond gets an unused id, under which the health check reports it.
    let mut taken: Vec<u16> = reported.iter().flatten().copied().collect();
    let mut comments = Vec::new();
    for (node, id) in file.nodes.iter_mut().zip(reported) {
        if let Some(id) = id {
            node.id = id;
            continue;
        }

        node.id = (node.id..=u16::MAX).find(|id| !taken.contains(id)).context("no id is free")?;
        taken.push(node.id);
        comments.push(format!(
            "# {} did not report its id, so {} is a guess. Check it with `stampede member list`.\n",
            node.variables["pod"], node.id
        ));
    }
    Ok(comments.concat())
}

pub fn block_on<T>(work: impl Future<Output = T>) -> std::io::Result<T> {
    Ok(tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work))
}

/// Escapes text for a command, in which braces mark placeholders.
fn literal(text: &str) -> String {
    text.replace('{', "{{").replace('}', "}}")
}

/// Returns the group named `wanted`, or the only group if no name is given. `what` is the flag that
/// selects a group.
fn pick<T>(
    mut groups: BTreeMap<String, T>,
    wanted: Option<&str>,
    what: &str,
    place: &str,
) -> anyhow::Result<T> {
    let names = groups.keys().cloned().collect::<Vec<_>>().join(", ");
    match wanted {
        _ if groups.is_empty() => bail!("found no stampede nodes {place}: start the cluster first"),
        Some(name) => groups
            .remove(name)
            .with_context(|| format!("--{what} {name} has no nodes {place}; found: {names}")),
        None if groups.len() > 1 => {
            bail!("found several clusters {place}: pass --{what} with one of {names}")
        }
        None => groups.into_values().next().context("there is one group"),
    }
}

#[derive(Debug, clap::Args)]
pub struct PodLink {
    /// The sender's pod.
    from: String,
    /// The receiver's pod.
    to: String,
    /// Flags for kubectl.
    #[arg(last = true)]
    scope: Vec<String>,
}

impl PodLink {
    /// Runs kubectl with the flags in `scope`, followed by `words`, and returns what it prints.
    fn kubectl(&self, words: &[&str], input: &str) -> anyhow::Result<String> {
        let mut command = vec!["kubectl"];
        command.extend(self.scope.iter().map(String::as_str));
        command.extend_from_slice(words);
        output_of(&command, input)
    }

    /// Returns null if there is no such object.
    fn get(&self, kind: &str, name: &str) -> anyhow::Result<Value> {
        let found =
            self.kubectl(&["get", kind, name, "--ignore-not-found", "--output=json"], "")?;
        Ok(if found.trim().is_empty() { Value::Null } else { serde_json::from_str(&found)? })
    }
}

/// Runs a program with `input`, and returns what it prints.
fn output_of(words: &[&str], input: &str) -> anyhow::Result<String> {
    let mut command = Command::new(words[0]);
    command.args(&words[1..]).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().with_context(|| {
        format!("failed to run {}: install it, and put it on the PATH", words[0])
    })?;
    let written = child.stdin.take().map_or(Ok(()), |mut stdin| stdin.write_all(input.as_bytes()));
    let output = child.wait_with_output()?;
    ensure!(
        output.status.success(),
        "`{}` failed: {}",
        words.join(" "),
        String::from_utf8_lossy(&output.stderr).trim()
    );
    written?;
    Ok(String::from_utf8(output.stdout)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unambiguous_cluster_is_picked() {
        let picked = |names: &[&str], wanted| {
            let groups =
                names.iter().map(|name| ((*name).to_owned(), (*name).to_owned())).collect();
            pick(groups, wanted, "project", "here").unwrap_or_else(|error| error.to_string())
        };
        assert_eq!([picked(&["a"], None), picked(&["a", "b"], Some("b"))], ["a", "b"]);
        assert!(picked(&["a", "b"], None).ends_with("pass --project with one of a, b"));
        assert!(picked(&["a"], Some("b")).ends_with("found: a"));
        assert!(picked(&[], None).starts_with("found no stampede nodes"));
    }
}
