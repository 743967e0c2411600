//! The hidden command that runs a link sidecar, and adds one to a pod as an ephemeral container.
//!
//! Kubernetes can neither stop nor remove such a container. A second ephemeral container therefore
//! tells the sidecar to exit. Both stay in the pod's description until the pod is replaced.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, bail, ensure};
use serde_json::{Value, json};
use stampede_chaos_network::Impairment;
use stampede_chaos_network::switch::sidecar::{self, READY, from_netem, to_netem};

use super::{Leftover, PodLink, block_on};
use crate::limits;

/// The name of the command in the tool's command line.
pub(super) const COMMAND: &str = "link-sidecar";

#[derive(Debug, clap::Subcommand)]
pub enum LinkSidecar {
    /// Impair what this network namespace sends to a peer.
    Run {
        #[command(flatten)]
        terms: Terms,
        peer: String,
        address: Ipv4Addr,
        /// The Unix time at which it exits at the latest, however late it started.
        #[arg(long)]
        until: Option<u64>,
    },
    /// End the sidecar for a peer in this network namespace.
    Stop { peer: String },
    /// Start a sidecar in a pod.
    Add {
        #[command(flatten)]
        terms: Terms,
        /// An image whose entry point is this tool.
        #[arg(long)]
        image: String,
        #[command(flatten)]
        link: PodLink,
    },
    /// End a sidecar in a pod.
    Remove(PodLink),
}

#[derive(Debug, clap::Args)]
pub struct Terms {
    /// The impairment, such as "delay 20ms 10ms loss 1%".
    #[arg(long, value_parser = from_netem)]
    netem: Impairment,
    /// The time after which the sidecar exits by itself.
    #[arg(long)]
    seconds: u32,
}

impl LinkSidecar {
    /// # Errors
    /// The kernel or Kubernetes refuses, or a container does not start or exit in time.
    pub fn execute(&self) -> anyhow::Result<()> {
        match self {
            Self::Run { terms, peer, address, until } => {
                let seconds_left =
                    until.map_or(u64::MAX, |until| until.saturating_sub(unix_seconds()));
                let seconds = seconds_left.min(terms.seconds.into());
                ensure!(seconds > 0, "it started after its fault had ended");
                block_on(sidecar::run(peer, *address, terms.netem, Duration::from_secs(seconds)))?
            }
            Self::Stop { peer } => Ok(block_on(sidecar::stop(peer))??),
            Self::Add { terms, image, link } => link.add(terms, image),
            Self::Remove(link) => link.remove(),
        }
    }
}

impl PodLink {
    fn add(&self, terms: &Terms, image: &str) -> anyhow::Result<()> {
        let receiver = self.get("pod", &self.to)?;
        let address = receiver["status"]["podIP"]
            .as_str()
            .with_context(|| format!("the pod {} has no address", self.to))?;
        let netem = format!("--netem={}", to_netem(&terms.netem));
        let seconds = format!("--seconds={}", terms.seconds);
        let end = (unix_seconds() + u64::from(terms.seconds)).to_string();
        let args = [COMMAND, "run", &self.to, address, &netem, &seconds, "--until", &end];
        let name = self.start(
            json!({"image": image, "args": args, "securityContext": sidecar_rights()}),
            "",
        )?;
        poll_until(&format!("the sidecar {name} of {} did not start", self.from), || {
            let state = state(&self.get("pod", &self.from)?, &name);
            if state != State::Waiting {
                let log = self.kubectl(&["logs", &self.from, "--container", &name], "")?;
                ensure!(
                    state == State::Running,
                    "the sidecar {name} of {} exited: {}",
                    self.from,
                    log.trim()
                );
                return Ok(log.lines().any(|line| line == READY).then_some(()));
            }
            Ok(None)
        })
    }

    fn remove(&self) -> anyhow::Result<()> {
        let mut is_asked = false;
        poll_until(&format!("the sidecar of {} for {} did not exit", self.from, self.to), || {
            let pod = self.get("pod", &self.from)?;
            let Some((_, container)) = active(&pod).find(|(peer, _)| *peer == self.to) else {
                return Ok(Some(()));
            };
            // Ask the sidecar to stop only once it runs. While it starts, it would miss the
            // request.
            if !is_asked
                && state(&pod, container["name"].as_str().unwrap_or_default()) == State::Running
            {
                let rights =
                    json!({"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}});
                let args = [COMMAND, "stop", &self.to];
                self.start(
                    json!({"image": container["image"], "args": args, "securityContext": rights}),
                    "",
                )?;
                is_asked = true;
            }
            Ok(None)
        })
    }

    /// Adds an ephemeral container to the sender's pod, and returns its name. Several links change
    /// at once, so a write that loses a race is tried again.
    fn start(&self, mut container: Value, query: &str) -> anyhow::Result<String> {
        poll_until(&format!("the pod {} kept changing", self.from), || {
            let mut pod = self.get("pod", &self.from)?;
            let namespace = pod["metadata"]["namespace"]
                .as_str()
                .with_context(|| format!("there is no pod {}", self.from))?;
            let path = format!(
                "/api/v1/namespaces/{namespace}/pods/{}/ephemeralcontainers{query}",
                self.from
            );
            let mut containers =
                pod["spec"]["ephemeralContainers"].as_array().cloned().unwrap_or_default();
            let name = format!("stampede-drill-{}", containers.len());
            container["name"] = json!(name);
            containers.push(container.clone());
            pod["spec"]["ephemeralContainers"] = json!(containers);
            match self.kubectl(&["replace", "--raw", &path, "--filename=-"], &pod.to_string()) {
                Err(error) if error.to_string().contains("(Conflict)") => Ok(None),
                result => result.map(|_| Some(name)),
            }
        })
    }
}

/// The sidecar runs as root, because only root keeps the capabilities that are added to a
/// container.
fn sidecar_rights() -> Value {
    json!({
        "runAsUser": 0, "runAsNonRoot": false, "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true,
        "capabilities": {"drop": ["ALL"], "add": ["NET_ADMIN", "NET_RAW", "MKNOD"]},
    })
}

/// Asks in a dry run whether `pod` may get a sidecar, so that a drill is refused before its first
/// fault.
pub(super) fn ensure_allowed(pod: &str, image: &str, scope: &[String]) -> anyhow::Result<()> {
    let link = PodLink { from: pod.to_owned(), to: String::new(), scope: scope.to_vec() };
    let Err(error) =
        link.start(json!({"image": image, "securityContext": sidecar_rights()}), "?dryRun=All")
    else {
        return Ok(());
    };
    let advice = if error.to_string().contains("violates PodSecurity") {
        "Kubernetes refuses the sidecars of slow and lossy links: label the namespace \
         pod-security.kubernetes.io/enforce=privileged, or turn the chart's drill.linkSidecars off"
    } else {
        "failed to check whether the nodes' pods may get the sidecars of slow and lossy links"
    };
    Err(error.context(advice))
}

#[allow(clippy::disallowed_methods, reason = "a deadline that another machine reads")]
fn unix_seconds() -> u64 {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

fn poll_until<T>(
    failure: &str,
    mut poll: impl FnMut() -> anyhow::Result<Option<T>>,
) -> anyhow::Result<T> {
    let end = Instant::now() + limits::SIDECAR_DEADLINE;
    while Instant::now() < end {
        if let Some(result) = poll()? {
            return Ok(result);
        }
        std::thread::sleep(limits::SIDECAR_POLL_INTERVAL);
    }
    bail!("after {} s, {failure}: see `kubectl describe pod`", limits::SIDECAR_DEADLINE.as_secs())
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Waiting,
    Running,
    Terminated,
}

fn state(pod: &Value, container: &str) -> State {
    let mut statuses = pod["status"]["ephemeralContainerStatuses"].as_array().into_iter().flatten();
    match statuses.find(|status| status["name"] == container).map(|status| &status["state"]) {
        Some(state) if state["terminated"].is_object() => State::Terminated,
        Some(state) if state["running"].is_object() => State::Running,
        _ => State::Waiting,
    }
}

/// Lists the pod's active sidecars, each as its peer and its container. A sidecar is active if it
/// runs, or if it waits to start and its end time has not passed.
fn active(pod: &Value) -> impl Iterator<Item = (&str, &Value)> {
    pod["spec"]["ephemeralContainers"].as_array().into_iter().flatten().filter_map(
        move |container| {
            // The positions are those of the arguments that `PodLink::add` passes.
            let args = &container["args"];
            let name = container["name"].as_str()?;
            let is_too_late = args[7]
                .as_str()
                .and_then(|end| end.parse().ok())
                .is_some_and(|end: u64| end <= unix_seconds());
            let may_run = state(pod, name) == State::Running
                || (state(pod, name) == State::Waiting && !is_too_late);
            let is_active = args[0] == COMMAND && args[1] == "run" && may_run;
            is_active.then_some((args[2].as_str()?, container))
        },
    )
}

pub(super) fn leftovers(pod: &Value, tool: &str, scope: &[String]) -> Vec<Leftover> {
    let name = pod["metadata"]["name"].as_str().unwrap_or_default();
    let leftover = |(peer, _): (&str, &Value)| Leftover {
        what: format!("the sidecar of {name} for its link to {peer}"),
        undo: [tool, COMMAND, "remove", name, peer, "--"]
            .map(str::to_owned)
            .into_iter()
            .chain(scope.to_vec())
            .collect(),
    };
    active(pod).map(leftover).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_sidecars_that_have_not_exited_are_leftovers() {
        let container = |name, verb, peer| json!({"name": name, "args": [COMMAND, verb, peer]});
        let status = |name, state: &str| json!({"name": name, "state": {state: {}}});
        let containers = [
            container("a", "run", "p-1"),
            container("b", "stop", "p-1"),
            container("c", "run", "p-2"),
            container("d", "run", "p-3"),
            json!({"name": "never-pulled", "args": [COMMAND, "run", "p-4", "", "", "", "--until", "1"]}),
            json!({"name": "debugger"}),
        ];
        let pod = json!({
            "metadata": {"name": "p-0"},
            "spec": {"ephemeralContainers": containers},
            "status": {"ephemeralContainerStatuses": [status("a", "terminated"), status("c", "running")]},
        });
        let undos: Vec<_> =
            leftovers(&pod, "tool", &[]).iter().map(|leftover| leftover.undo.join(" ")).collect();
        assert_eq!(
            undos,
            ["tool link-sidecar remove p-0 p-2 --", "tool link-sidecar remove p-0 p-3 --"]
        );
    }
}
