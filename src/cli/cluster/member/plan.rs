//! Display of a membership plan, and the confirmation prompt before it is executed.

use std::str::FromStr;

use clap::Args;
use serde_json::json;
use stampede_base::exit::{Code, Failure};
use stampede_proto::admin::{MemberPlan, Quorum};

use crate::Global;
use crate::output::{self, Record, note};

/// Flags of an irreversible command.
#[derive(Debug, Args)]
pub(crate) struct Confirmation {
    /// Show the plan, without changing anything
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Confirm with the cluster's name; a terminal prompts for it if omitted
    #[arg(long, value_name = "CLUSTER_NAME")]
    pub(crate) confirm: Option<String>,
}

impl Confirmation {
    /// # Errors
    /// Fails if the name is wrong, or if none was given and there is no terminal to prompt on.
    pub(crate) fn require(&self, cluster_name: &str) -> Result<(), Failure> {
        self.require_for("cannot be undone", cluster_name)
    }

    /// `harm` completes a sentence whose subject is the change.
    pub(crate) fn require_for(&self, harm: &str, cluster_name: &str) -> Result<(), Failure> {
        let Some(typed) =
            self.confirm.clone().or_else(|| output::prompt("type the cluster's name to continue:"))
        else {
            let message = format!(
                "this change to cluster {cluster_name} {harm}, and there is no terminal to \
                 confirm it on"
            );
            return Err(Failure::new(
                Code::Usage,
                message,
                format!("add --confirm {cluster_name}, or preview it with --dry-run"),
            ));
        };
        if typed == cluster_name {
            return Ok(());
        }
        let message = format!("the cluster is {cluster_name}, not {typed}: nothing was changed");
        Err(Failure::new(
            Code::RefusedForSafety,
            message,
            "check that --admin points to the intended cluster",
        ))
    }
}

/// Value of `--with`: a member's id, or the peer address of a node that will join.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum NodeOrAddress {
    Node(u64),
    PeerAddress(String),
}

impl FromStr for NodeOrAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.parse::<u64>() {
            Ok(0) => Err("node ids start at 1".to_owned()),
            Ok(id) => Ok(Self::Node(id)),
            Err(_) if stampede_net::fields::is_host_port(text) => {
                Ok(Self::PeerAddress(text.to_owned()))
            }
            Err(_) => Err("must be a node id, or the host:port of its peer listener".to_owned()),
        }
    }
}

pub(super) fn describe_quorum(quorum: Option<&Quorum>) -> String {
    quorum_text(quorum, |voters| output::counted(voters, "voter"))
}

/// Describes a quorum for the output record. It says "voters" even for one voter, because scripts
/// may match on the text.
fn quorum_value(quorum: Option<&Quorum>) -> String {
    quorum_text(quorum, |voters| format!("{voters} voters"))
}

fn quorum_text(quorum: Option<&Quorum>, voters: fn(usize) -> String) -> String {
    let Some(quorum) = quorum else { return "unknown".to_owned() };
    let voters = voters(quorum.voter_ids.len());
    let heard = quorum.heard_ids.len();
    let more = heard.saturating_sub(quorum.size as usize);
    format!("{voters}, quorum {}, {heard} reachable: {more} more may be lost", quorum.size)
}

pub(super) fn describe_change(change: &str, plan: Option<&MemberPlan>) -> String {
    let before = plan.and_then(|plan| plan.before.as_ref());
    let after = plan.and_then(|plan| plan.after.as_ref());
    format!("{change}\n  before: {}\n  after:  {}", describe_quorum(before), describe_quorum(after))
}

pub(super) fn print(global: &Global, node_id: u64, plan: Option<&MemberPlan>, dry_run: bool) {
    let mut record = record(node_id, plan, dry_run);
    let removal = plan.filter(|plan| !plan.certificate.is_empty());
    record.extend(removal.map(|plan| ("certificate", json!(plan.certificate))));
    output::print_record(global.output, record);
    if let Some(plan) = removal {
        note!("{}", plan.certificate_note);
    }
}

fn record(node_id: u64, plan: Option<&MemberPlan>, dry_run: bool) -> Record {
    // These values appear in JSON output, and scripts match on them.
    let outcome = match plan {
        Some(plan) if plan.was_done => "was done before",
        _ if dry_run => "nothing was changed",
        _ => "done",
    };
    let ids = |quorum: Option<&Quorum>| json!(quorum.map(|quorum| quorum.voter_ids.clone()));
    let before = plan.and_then(|plan| plan.before.as_ref());
    let after = plan.and_then(|plan| plan.after.as_ref());
    vec![
        ("node", json!(node_id)),
        ("outcome", json!(outcome)),
        ("voters_before", ids(before)),
        ("voters_after", ids(after)),
        ("quorum_before", json!(quorum_value(before))),
        ("quorum_after", json!(quorum_value(after))),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_node_id_or_peer_address() {
        assert_eq!("4".parse(), Ok(NodeOrAddress::Node(4)));
        assert_eq!("node-4:7701".parse(), Ok(NodeOrAddress::PeerAddress("node-4:7701".to_owned())));
        for bad in ["0", "node-4", ":7701", "node-4:0", ""] {
            assert!(bad.parse::<NodeOrAddress>().is_err(), "{bad}");
        }
    }

    #[test]
    fn confirmation_requires_the_cluster_name() {
        let given =
            |confirm: &str| Confirmation { dry_run: false, confirm: Some(confirm.to_owned()) };
        assert!(given("rush").require("rush").is_ok());
        assert_eq!(given("rush").require("other").unwrap_err().code, Code::RefusedForSafety);
    }
}
