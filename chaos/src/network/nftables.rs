//! nftables back end: nodes share a kernel bridge, and a cut is a rule in the receiver's namespace.
//! No packet passes through the tool.
//!
//! A cut from i to j is a table in j's namespace that drops packets from i. The table is recreated
//! for each cut, so its counter starts at zero. It is deleted when the cut ends, or with the
//! namespace. The bridge has its own namespace, which contains no process.

use std::collections::BTreeMap;
use std::fmt::Write;

use anyhow::{Context, bail};
use serde_json::Value;

use super::link_state::{LinkEffect, LinkState};
use super::{Direction, LinkControl, Namespace, address};

const BRIDGE: &str = "bridge";

pub(crate) fn make_hub() -> anyhow::Result<Namespace> {
    let hub = Namespace::make()?;
    hub.command(
        "ip",
        &["-batch", "-"],
        &format!("link add name {BRIDGE} type bridge\nlink set dev {BRIDGE} up\n"),
    )?;
    Ok(hub)
}

/// Connects a node to the bridge with a veth pair. The node's end is named `link`.
pub(crate) fn plug_in(
    hub: &Namespace,
    namespace: &Namespace,
    node: u16,
    link: &str,
) -> anyhow::Result<()> {
    let there = namespace.path();
    let script = format!(
        "link add name node-{node} type veth peer name {link} netns {there}\nlink set dev \
         node-{node} master {BRIDGE} up\n"
    );
    hub.command("ip", &["-batch", "-"], &script).map(drop)
}

pub(crate) struct Rules {
    /// Keeps the bridge's namespace alive.
    _hub: Namespace,
    namespaces: BTreeMap<u16, Namespace>,
}

impl Rules {
    pub(crate) fn new(hub: Namespace, namespaces: BTreeMap<u16, Namespace>) -> Self {
        Self { _hub: hub, namespaces }
    }
}

impl LinkControl for Rules {
    /// Applies all changes for one receiver atomically.
    fn set(&self, directions: &[Direction], link_state: LinkState) -> anyhow::Result<()> {
        for (to, namespace) in &self.namespaces {
            let senders =
                directions.iter().filter(|(_, receiver)| receiver == to).map(|(from, _)| *from);
            let mut script = String::new();
            for from in senders {
                // Declare the table first, so that deleting it cannot fail.
                let table = table(from);
                writeln!(script, "table inet {table}\ndelete table inet {table}")?;
                match link_state {
                    LinkState::Free => {}
                    LinkState::Cut => script.push_str(&cut(from)),
                    LinkState::Reset | LinkState::Impaired(_) => {
                        bail!("the nftables back end can only cut links")
                    }
                }
            }
            if !script.is_empty() {
                namespace.command("nft", &["-f", "-"], &script)?;
            }
        }
        Ok(())
    }

    fn hits(&self, (from, to): Direction, hit: LinkEffect) -> anyhow::Result<u64> {
        if hit != LinkEffect::Cut {
            return Ok(0);
        }
        dropped(&self.namespaces[&to], &table(from))
    }
}

/// Returns the number of packets that `table` has dropped.
pub(crate) fn dropped(namespace: &Namespace, table: &str) -> anyhow::Result<u64> {
    let listed = namespace.command("nft", &["-j", "list", "ruleset"], "")?;
    let listed: Value = serde_json::from_str(&listed).context("parsing the output of nft")?;
    Ok(packets(&listed, table))
}

fn table(from: u16) -> String {
    format!("from_{from}")
}

fn cut(from: u16) -> String {
    drop_rule(&table(from), "input", &format!("ip saddr {}", address(from)))
}

/// Returns a table that drops and counts the packets at `hook` which match `condition`.
pub(crate) fn drop_rule(table: &str, hook: &str, condition: &str) -> String {
    format!(
        "table inet {table} {{\nchain {hook} {{\ntype filter hook {hook} priority 0; policy \
         accept;\n{condition} counter drop\n}}\n}}\n"
    )
}

/// Returns the number of packets that matched the rules of `table`; 0 if there is no such table
/// (libnftables-json(5)).
fn packets(ruleset: &Value, table: &str) -> u64 {
    let rules = ruleset["nftables"].as_array().into_iter().flatten().map(|object| &object["rule"]);
    let statements = rules
        .filter(|rule| rule["table"] == table)
        .filter_map(|rule| rule["expr"].as_array())
        .flatten();
    statements.filter_map(|statement| statement["counter"]["packets"].as_u64()).sum()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn dropped_packets_are_read_from_nft_output() {
        let rule = |table: &str, packets: u64| {
            let counter = json!({"counter": {"packets": packets, "bytes": 60 * packets}});
            json!({"rule": {"table": table, "expr": [{"match": {"right": "10.77.0.1"}}, counter, {"drop": null}]}})
        };
        let chain = json!({"chain": {"table": "from_1", "prio": 7}});
        let ruleset = json!({"nftables": [{"metainfo": {"version": "1"}}, chain, rule("from_1", 3), rule("from_10", 5)]});
        assert_eq!([1, 10, 2].map(|from| packets(&ruleset, &table(from))), [3, 5, 0]);
    }
}
