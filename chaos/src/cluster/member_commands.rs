//! An operator's commands against the running cluster: `stampede member`, `stampede reconcile`, the
//! creation of API keys and the steps after a restore.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};
use std::time::Duration;

use anyhow::{Context, anyhow};
use hyper::header::HeaderValue;
use serde::Deserialize;
use stampede_chaos_client::NodeAddress;
use stampede_chaos_client::limits::FORM_DEADLINE;
use stampede_chaos_history::Release;
use stampede_chaos_host::undo::{Journal, ProcessIdentity, Undo};
use stampede_chaos_network::Namespace;
use stampede_chaos_proto::admin::GetStatusResponse;
use stampede_chaos_scenario::limits::FEE_IDR_MAX;
use stampede_chaos_util::slowdown::{self, timeout};
use tokio::process::Command;
use tokio::time::sleep;

use super::config::{Member, loopback};
use super::local::{self, LocalProcess};
use super::{Certificates, Cluster, NodeUnavailable, node_version};
use crate::limits;

/// How often to ask whether the nodes have applied an entry.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Clone)]
pub struct MemberCommands {
    program: PathBuf,
    /// The admin addresses of all nodes. The command finds the leader among them.
    admins: String,
    /// For a cluster with TLS.
    tls_dir: Option<PathBuf>,
    cluster_name: String,
    /// The run folder. It is the commands' working directory, which identifies them as part of the
    /// run.
    folder: PathBuf,
    journal: Journal,
    /// The network in which `stampede member` runs, if it is not the host's.
    namespace: Option<Namespace>,
}

/// What `member add` prints.
#[derive(Deserialize)]
struct Added {
    token: String,
}

impl MemberCommands {
    pub(crate) fn new(
        program: &Path,
        members: &[Member],
        cluster_name: &str,
        folder: &Path,
        journal: Journal,
    ) -> Self {
        let admins: Vec<String> =
            members.iter().map(|member| loopback(member.ports.admin)).collect();
        let program = program.to_owned();
        let cluster_name = cluster_name.to_owned();
        let folder = folder.to_owned();
        let admins = admins.join(",");
        Self { program, admins, tls_dir: None, cluster_name, folder, journal, namespace: None }
    }

    pub(crate) fn with_tls_dir(self, tls_dir: Option<PathBuf>) -> Self {
        Self { tls_dir, ..self }
    }

    /// Runs `member add`, and returns a join token for one node.
    ///
    /// # Errors
    /// [`NodeUnavailable`] if the command failed. Any other error means that it could not be run.
    pub async fn add(&self) -> anyhow::Result<String> {
        let printed = self.run(&["add"]).await?;
        let added: Added = serde_json::from_slice(&printed)
            .context("parsing the output of `stampede member add`")?;
        Ok(added.token)
    }

    /// Runs `member replace OLD --with NEW`. When it returns, `new` is a voter and `old` is no
    /// longer a member.
    ///
    /// # Errors
    /// As [`Self::add`].
    pub async fn replace(&self, old: u64, new: u64) -> anyhow::Result<()> {
        let old = old.to_string();
        let new = new.to_string();
        let wait = format!("{}s", slowdown::scaled(limits::CAUGHT_UP_WITHIN).as_secs());
        let name = &self.cluster_name;
        let arguments = ["replace", &old, "--with", &new, "--wait", &wait, "--confirm", name];
        self.run(&arguments).await.map(drop)
    }

    /// Runs `member give-up`. When it returns, a leader has removed the member.
    ///
    /// # Errors
    /// As [`Self::add`].
    pub async fn give_up(&self, member: u64) -> anyhow::Result<()> {
        let member = member.to_string();
        self.run(&["give-up", &member, "--confirm", &self.cluster_name]).await.map(drop)
    }

    /// Runs `member promote`. When it returns, the learner is a voter.
    ///
    /// # Errors
    /// As [`Self::add`].
    pub async fn promote(&self, learner: u64) -> anyhow::Result<()> {
        let learner = learner.to_string();
        self.run(&["promote", &learner]).await.map(drop)
    }

    /// Runs `reconcile --apply` on a statement from Midtrans. A non-zero exit code is not an error.
    pub async fn reconcile(
        &self,
        statement: &Path,
        nodes: &[NodeAddress],
    ) -> anyhow::Result<Output> {
        let servers = nodes.iter().map(|node| node.client.as_str()).collect::<Vec<_>>().join(",");
        let mut command = Command::new(&self.program);
        command.args(["reconcile", "--gateway", "midtrans"]).arg(statement);
        command.args(["--apply", "--yes", "--fee-max-idr", &FEE_IDR_MAX.to_string()]);
        command.args(["--server", &servers, "--admin", &self.admins]).current_dir(&self.folder);
        command.args(tls_arguments(self.tls_dir.as_deref()));
        let deadline = limits::RECONCILE_DEADLINE;
        run_to_end(&mut command, None, "stampede reconcile", &self.journal, deadline).await
    }

    /// Runs a `recover` subcommand against a restored cluster. A non-zero exit code is not an
    /// error.
    pub async fn recover(&self, arguments: &[&str]) -> anyhow::Result<Output> {
        let (mut command, shown) = self.json_command("recover", arguments);
        let deadline = limits::RESTORE_COMMAND_DEADLINE;
        run_to_end(&mut command, None, &shown, &self.journal, deadline).await
    }

    /// Returns a command that prints JSON, and the text that names it in error messages.
    fn json_command(&self, group: &str, arguments: &[&str]) -> (Command, String) {
        let mut command = Command::new(&self.program);
        command.arg(group).args(arguments).args(["--output", "json", "--admin", &self.admins]);
        command.args(tls_arguments(self.tls_dir.as_deref())).current_dir(&self.folder);
        (command, format!("stampede {group} {}", arguments.join(" ")))
    }

    /// Runs a `member` subcommand, and returns its output.
    async fn run(&self, arguments: &[&str]) -> anyhow::Result<Vec<u8>> {
        let (mut command, shown) = self.json_command("member", arguments);

        let namespace = self.namespace.as_ref();
        let deadline = limits::MEMBER_COMMAND_DEADLINE;
        let output = run_to_end(&mut command, namespace, &shown, &self.journal, deadline).await?;
        stdout_of_success(output, &shown)
    }
}

pub(crate) fn tls_arguments(tls_dir: Option<&Path>) -> impl Iterator<Item = &OsStr> {
    tls_dir.into_iter().flat_map(|folder| ["--tls-dir".as_ref(), folder.as_os_str()])
}

/// # Errors
/// [`NodeUnavailable`] if the command failed.
pub(crate) fn stdout_of_success(output: Output, shown: &str) -> anyhow::Result<Vec<u8>> {
    let Output { status, stdout, stderr } = output;
    if status.success() {
        return Ok(stdout);
    }
    Err(NodeUnavailable(format!(
        "`{shown}` failed with {status}: {}",
        String::from_utf8_lossy(&stderr).trim()
    ))
    .into())
}

/// Runs an operator's command, in a node's network if `namespace` is set. `shown` names the command
/// in error messages. A non-zero exit code is not an error.
pub(crate) async fn run_to_end(
    command: &mut Command,
    namespace: Option<&Namespace>,
    shown: &str,
    journal: &Journal,
    deadline: Duration,
) -> anyhow::Result<Output> {
    command
        // Any addresses and credentials in the user's environment belong to another cluster.
        .env("STAMPEDE_CONTEXT", "none")
        .env_remove("STAMPEDE_TLS_DIR")
        .env_remove("STAMPEDE_API_KEY_FILE")
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        // A separate process group does not receive the Ctrl-C that ends the tool.
        .process_group(0)
        .kill_on_drop(true);
    let child = local::spawn(command, namespace).with_context(|| format!("starting `{shown}`"))?;
    let pid = child.id().context("the new process has no id")?;
    let undo = Undo::Kill(
        ProcessIdentity::of(pid)
            .with_context(|| format!("identifying the process of `{shown}`"))?,
    );
    journal.will(&undo).context("writing the undo journal")?;
    let ended = timeout(deadline, child.wait_with_output()).await;
    let late =
        |_| NodeUnavailable(format!("`{shown}` did not finish within {} s", deadline.as_secs()));
    let output = ended.map_err(late)?.with_context(|| format!("waiting for `{shown}`"))?;
    journal.done(&undo).context("writing the undo journal")?;
    Ok(output)
}

impl Cluster {
    /// The `member` commands, run where they reach the current leader.
    ///
    /// # Errors
    /// The nodes are external.
    pub async fn commands_at_leader(&self) -> anyhow::Result<MemberCommands> {
        let commands = self.member_commands().context("the tool did not start these nodes")?;
        let namespace = self.command_host().await?.resources.namespace.clone();
        Ok(MemberCommands { namespace, ..commands.clone() })
    }

    /// The node beside which a command runs. In a namespace, a command reaches only that
    /// namespace's node, so this is the leader if there is one.
    async fn command_host(&self) -> anyhow::Result<&LocalProcess> {
        let node = self.leader().await.map_or(&self.nodes[0], |(id, _)| self.node(id));
        node.local()
    }

    /// Creates an API key for each portal, and returns each name with its `Authorization` header.
    pub async fn admit_portals(
        &self,
        names: Vec<String>,
    ) -> anyhow::Result<Vec<(String, HeaderValue)>> {
        let mut keys = Vec::new();
        for name in names {
            let key = self.create_portal_key(&name, None).await?;
            keys.push((name, key));
        }
        Ok(keys)
    }

    /// Creates a portal's API key, and returns the `Authorization` header. The key is never stored
    /// in the run folder. A key with an `account_prefix` may share other portals' accounts.
    pub(crate) async fn create_portal_key(
        &self,
        name: &str,
        account_prefix: Option<&str>,
    ) -> anyhow::Result<HeaderValue> {
        let folder = tempfile::Builder::new().prefix("stampede-drill-").tempdir()?;
        let file = folder.path().join("portal.key");
        let admins = self.joined_addresses(|address| address.admin);
        let tls_dir = self.certificates().map(Certificates::admin_folder);
        let mut accounts = Vec::new();
        if let Some(prefix) = account_prefix {
            accounts.extend(["--accounts", prefix]);
            // Release 0.6.0 allows any overlap, and does not know the flag.
            let version = node_version(&self.command_host().await?.binaries).await;
            if Release::parse(&version) != Some(Release::new(0, 6)) {
                accounts.push("--share-accounts");
            }
        }

        self.operate(&["key", "create", "portal", name], |command| {
            command
                .args(&accounts)
                .arg("--file")
                .arg(&file)
                .args(["--admin", &admins])
                .args(tls_arguments(tls_dir.as_deref()))
        })
        .await?;
        // A node refuses the key until it has applied the log entry that created the key.
        let applied =
            self.wait_until_all(|status, first| status.applied_index == first.applied_index);
        applied.await.context("waiting for every node to know the portal's key")?;
        Ok(format!("Bearer {}", std::fs::read_to_string(file)?.trim()).try_into()?)
    }

    /// Waits until `holds` is true of every node. Its arguments are that node's status and the
    /// first node's status.
    pub(crate) async fn wait_until_all(
        &self,
        holds: impl Fn(&GetStatusResponse, &GetStatusResponse) -> bool,
    ) -> anyhow::Result<()> {
        let polling = async {
            loop {
                let statuses = self.statuses().await;
                if statuses.len() == self.nodes.len()
                    && statuses.iter().all(|(_, status)| holds(status, &statuses[0].1))
                {
                    return;
                }
                sleep(POLL_INTERVAL).await;
            }
        };
        Ok(timeout(FORM_DEADLINE, polling).await?)
    }

    pub(crate) fn joined_addresses(&self, select: fn(NodeAddress) -> String) -> String {
        self.addresses().into_iter().map(select).collect::<Vec<_>>().join(",")
    }

    /// Runs an operator's command during set-up. The traffic has not begun, so a failure blames the
    /// tool and not the cluster.
    pub(crate) async fn operate(
        &self,
        words: &[&str],
        add_flags: impl FnOnce(&mut Command) -> &mut Command,
    ) -> anyhow::Result<()> {
        let LocalProcess { binaries, journal, files, resources, .. } = self.command_host().await?;

        let mut command = Command::new(&binaries.node);
        let shown = format!("stampede {}", words.join(" "));
        add_flags(command.args(words).current_dir(&files.directory));

        let namespace = resources.namespace.as_ref();
        let deadline = limits::CERT_COMMAND_DEADLINE;
        let output = run_to_end(&mut command, namespace, &shown, journal, deadline).await;
        let ran = output.and_then(|output| stdout_of_success(output, &shown));
        ran.map(drop).map_err(|error| anyhow!("{error:#}"))
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_host::undo::pending;

    use super::*;

    /// Returns commands that run `script`. Their program is a shell, which reads the argument
    /// `member` as the name of a script in its working directory.
    fn commands(script: &str) -> (tempfile::TempDir, MemberCommands) {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("member"), script).unwrap();
        let journal = Journal::create(folder.path()).unwrap();
        let commands =
            MemberCommands::new(Path::new("/bin/sh"), &[], "drill", folder.path(), journal);
        (folder, commands)
    }

    #[tokio::test]
    async fn command_runs_with_operator_arguments_in_run_folder() {
        let (folder, commands) = commands(
            r#"echo "$*" > arguments; echo '{"token": "stampede1-07", "expires_at_ms": 1}'"#,
        );
        assert_eq!(commands.add().await.unwrap(), "stampede1-07");
        let arguments = || std::fs::read_to_string(folder.path().join("arguments")).unwrap();
        assert!(arguments().starts_with("add --output json"), "{}", arguments());
        commands.replace(3, 4).await.unwrap();
        assert!(
            arguments().starts_with("replace 3 --with 4 --wait")
                && arguments().contains("--confirm drill"),
            "{}",
            arguments()
        );
        assert!(pending(folder.path()).unwrap().is_empty());
    }

    #[tokio::test]
    async fn refusal_blames_cluster_and_missing_binary_blames_tool() {
        let (_folder, refused) = commands("echo 'error: QUORUM_AT_RISK' >&2; exit 5");
        let error = refused.replace(3, 4).await.unwrap_err();
        assert!(
            error.is::<NodeUnavailable>()
                && error.to_string().contains("exit status: 5: error: QUORUM_AT_RISK"),
            "{error}"
        );
        let (_folder, mut gone) = commands("");
        gone.program = "/nobody".into();
        assert!(!gone.add().await.unwrap_err().is::<NodeUnavailable>());
    }
}
