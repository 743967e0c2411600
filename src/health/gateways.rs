//! The problem of nodes that hold different secrets for a gateway, and its effect on the cluster's
//! health.
//!
//! All nodes stay ready, because only the gateway knows which secret is right.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use stampede_base::exit::Failure;
use stampede_config::gateway_secrets::SecretFile;
use stampede_proto::admin::{GetStatusResponse, Problem};

use super::{backups, repairs};

const CAUSE: &str = "gateway_secrets";
/// It must be safe in each step of a rotation, when the odd node may be the one that is right.
const NEXT_STEP: &str = "during a rotation, finish the current step on every node before you take \
                         the next; otherwise give every node the secret that the gateway's \
                         dashboard shows, and check that it logs `reloaded`; remove no secret \
                         that the gateway may still send";

/// A file of secrets that is not the same on all nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference {
    pub file: SecretFile,
    /// The nodes that hold each set of secrets. A letter stands for a secret.
    pub holders: BTreeMap<BTreeSet<char>, BTreeSet<u64>>,
}

impl Difference {
    pub fn log(&self) {
        let gateway = self.file.gateway().to_lowercase();
        tracing::warn!(event = "gateway_secrets_differ", gateway, next = NEXT_STEP, "{self}");
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let describe = |(letters, nodes): (&BTreeSet<char>, _)| {
            let letters: Vec<String> = letters.iter().map(char::to_string).collect();
            let secrets = match &letters[..] {
                [] => "none".to_owned(),
                [one] => format!("secret {one}"),
                several => format!("secrets {}", several.join(" and ")),
            };
            format!("{secrets} on {}", repairs::nodes(nodes))
        };
        let holders: Vec<String> = self.holders.iter().map(describe).collect();
        write!(
            f,
            "the nodes' {} secrets differ in {}: {}",
            self.file.gateway(),
            self.file.key(),
            holders.join("; ")
        )
    }
}

pub fn problem(differences: &[Difference]) -> Option<Problem> {
    let described: Vec<String> = differences.iter().map(ToString::to_string).collect();
    (!described.is_empty()).then(|| Problem {
        cause: CAUSE.to_owned(),
        peer_id: 0,
        description: described.join("; also, "),
        next_step: NEXT_STEP.to_owned(),
    })
}

/// Reports the cluster as degraded if a node sees a difference. The installer does not stop for
/// one, because it changes secrets node by node.
pub(super) fn add_to(
    health: Result<(), Failure>,
    answers: &[GetStatusResponse],
) -> Result<(), Failure> {
    let mut problems = answers.iter().flat_map(|status| &status.problems);
    match problems.find(|problem| problem.cause == CAUSE) {
        Some(problem) => backups::degrade(health, problem),
        None => health,
    }
}
