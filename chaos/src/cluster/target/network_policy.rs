//! The command that cuts and heals a link between two pods, with a NetworkPolicy.
//!
//! Kubernetes allows traffic that any policy allows. Each receiver therefore has a single policy,
//! which lists every sender that is cut off. Several links change at once, so a write that loses a
//! race is tried again.

use serde_json::{Value, json};

use super::kubectl;

/// The tool's hidden subcommand.
pub const COMMAND: &str = "kubernetes-link";
/// The prefix of each policy's name.
pub(super) const PREFIX: &str = "stampede-drill-";
const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";
const SENDERS: &str = "/spec/ingress/0/from/0/podSelector/matchExpressions/0/values";
/// The limit exceeds the number of writes that can race, which is two for each other node.
const ATTEMPTS_MAX: usize = 16;

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Action {
    Cut,
    Heal,
}

#[derive(Debug, clap::Args)]
pub struct Link {
    action: Action,
    /// The sender's pod.
    from: String,
    /// The receiver's pod.
    to: String,
    /// Flags for kubectl.
    #[arg(last = true)]
    scope: Vec<String>,
}

impl Link {
    /// # Errors
    /// kubectl loses the race in every attempt, or fails for another reason.
    pub fn change(&self) -> anyhow::Result<()> {
        let is_race = |error: &anyhow::Error| {
            ["(Conflict)", "(AlreadyExists)", "(NotFound)"]
                .iter()
                .any(|reason| error.to_string().contains(reason))
        };
        for _ in 1..ATTEMPTS_MAX {
            match self.attempt() {
                Err(error) if is_race(&error) => {}
                result => return result,
            }
        }
        self.attempt()
    }

    fn attempt(&self) -> anyhow::Result<()> {
        let name = format!("{PREFIX}{}", self.to);
        let found = kubectl(
            &self.scope,
            &["get", "networkpolicy", &name, "--ignore-not-found", "--output=json"],
            "",
        )?;
        if found.trim().is_empty() {
            let policy = policy(&name, &self.to, &[&self.from]).to_string();
            return match self.action {
                Action::Cut => {
                    kubectl(&self.scope, &["create", "--validate=false", "--filename=-"], &policy)
                        .map(drop)
                }
                Action::Heal => Ok(()),
            };
        }
        let found: Value = serde_json::from_str(&found)?;
        let listed = found
            .pointer(SENDERS)
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
            .filter_map(Value::as_str);
        let mut senders: Vec<&str> = listed.filter(|sender| *sender != self.from).collect();
        senders.extend((self.action == Action::Cut).then_some(self.from.as_str()));
        // The delete cannot lose a sender that was added after the read, because a run never cuts
        // and heals links at the same time.
        if senders.is_empty() {
            return kubectl(
                &self.scope,
                &["delete", "networkpolicy", &name, "--ignore-not-found", "--wait=false"],
                "",
            )
            .map(drop);
        }
        let mut patch = policy(&name, &self.to, &senders);
        patch["metadata"]["resourceVersion"] = found["metadata"]["resourceVersion"].clone();
        kubectl(
            &self.scope,
            &["patch", "networkpolicy", &name, "--type=merge", "--patch", &patch.to_string()],
            "",
        )
        .map(drop)
    }
}

/// Allows everything into `receiver`, except that `senders` cannot reach its peer port.
fn policy(name: &str, receiver: &str, senders: &[&str]) -> Value {
    let others = json!({"podSelector": {"matchExpressions": [{"key": POD_NAME, "operator": "NotIn", "values": senders}]}});
    let open = ["client", "webhook", "admin", "metrics"].map(|port| json!({"port": port}));
    json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": name},
        "spec": {
            "podSelector": {"matchLabels": {POD_NAME: receiver}},
            "policyTypes": ["Ingress"],
            "ingress": [{"from": [others]}, {"ports": open}],
        },
    })
}
