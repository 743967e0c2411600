//! The command that cuts and heals a link between two pods, with a NetworkPolicy.
//!
//! Kubernetes allows traffic that any policy allows. Each receiver therefore has a single policy,
//! which lists every sender that is cut off. Several links change at once, so a write that loses a
//! race is tried again.

use serde_json::{Value, json};

use super::PodLink;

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
    #[command(flatten)]
    pods: PodLink,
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
        let PodLink { from, to, .. } = &self.pods;
        let kubectl = |words: &[&str], input: &str| self.pods.kubectl(words, input).map(drop);
        let name = format!("{PREFIX}{to}");
        let found = self.pods.get("networkpolicy", &name)?;
        if found.is_null() {
            let policy = policy(&name, to, &[from]).to_string();
            return match self.action {
                Action::Cut => kubectl(&["create", "--validate=false", "--filename=-"], &policy),
                Action::Heal => Ok(()),
            };
        }

        let listed = found
            .pointer(SENDERS)
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
            .filter_map(Value::as_str);
        let mut senders: Vec<&str> = listed.filter(|sender| *sender != from.as_str()).collect();
        senders.extend((self.action == Action::Cut).then_some(from.as_str()));
        // The delete cannot lose a sender that was added after the read, because a run never cuts
        // and heals links at the same time.
        if senders.is_empty() {
            let delete = ["delete", "networkpolicy", &name, "--ignore-not-found", "--wait=false"];
            return kubectl(&delete, "");
        }
        let mut patch = policy(&name, to, &senders);
        patch["metadata"]["resourceVersion"] = found["metadata"]["resourceVersion"].clone();
        let patch = patch.to_string();
        kubectl(&["patch", "networkpolicy", &name, "--type=merge", "--patch", &patch], "")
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
