//! Display of a membership plan.

use std::str::FromStr;

use serde_json::json;
use stampede_client::{Global, note};
use stampede_proto::admin::{MemberPlan, Quorum};

use crate::output::{self, Record};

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
}
