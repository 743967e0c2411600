//! Clean-up after a killed drill that uses network namespaces: no namespace, link or node remains.

use stampede_chaos_host::undo::{is_alive, scan};
use stampede_chaos_scenario::BackEnd;

use super::drill::{Drill, OBEDIENT_NODE, STUBBORN_NODE};
use super::kill_delays::KillDelays;
use crate::support::requires::has_network;
use crate::support::{drill_links, until};

/// Nodes in namespaces of their own; `BACK_END` is to be replaced.
const SWITCHED: &str = r#"
[network]
back_end = "BACK_END"
"#;

/// Faults to append to `SWITCHED`. The partition is active while the node is paused.
const CUT_AND_PAUSE: &str = r#"
[[faults.at]]
kind = "isolate-leader"
at = "100ms"
lasts = "8s"

[[faults.at]]
kind = "pause-follower"
at = "400ms"
lasts = "8s"
beside = true
"#;

impl Drill {
    /// `program` is the script that the nodes run.
    fn with_namespaces(back_end: BackEnd, program: &str) -> Self {
        Self::start(&SWITCHED.replace("BACK_END", back_end.name()), Some(program))
    }
}

/// Back ends with namespaces that this machine has.
fn networks() -> impl Iterator<Item = BackEnd> {
    [BackEnd::Switch, BackEnd::Nftables].into_iter().filter(|back_end| has_network(*back_end))
}

#[test]
fn watchdog_removes_namespaces() {
    for back_end in networks() {
        let mut drill = Drill::with_namespaces(back_end, STUBBORN_NODE);
        drill.until("three nodes were in their namespaces", Drill::is_up);
        let in_namespaces = scan(&drill.run)
            .unwrap()
            .iter()
            .filter(|left| left.contains("network namespace"))
            .count();
        assert_eq!(
            (in_namespaces, drill_links()),
            (3, Vec::new()),
            "the machine's own network is left alone"
        );
        drill.tool.kill_and_await_watchdog(&drill.run);
        assert_eq!((scan(&drill.run).unwrap(), drill_links()), (Vec::new(), Vec::new()));
    }
}

#[test]
fn heal_removes_namespaces() {
    let mut delays = KillDelays::from_printed_seed();
    for back_end in networks() {
        let mut drill = Drill::with_namespaces(back_end, STUBBORN_NODE);
        drill.until("three nodes were in their namespaces", Drill::is_up);
        let nodes = drill.nodes();
        drill.kill_both();
        if back_end == BackEnd::Nftables {
            // The bridge disappears with the tool, and so does each node's link, by which a scan
            // recognises the node.
            until("the links have gone", || scan(&drill.run).unwrap().is_empty());
        }
        assert!(nodes.iter().all(is_alive), "they are deaf");
        drill.heal();
        until("no node is left", || !nodes.iter().any(is_alive));
        // While namespaces are made, and nodes started.
        for after_ms in [0..3, 3..10, 10..20, 20..40, 40..80] {
            let mut drill = Drill::with_namespaces(back_end, OBEDIENT_NODE);
            drill.until("it had begun", |drill| drill.has_begun(1));
            delays.wait(after_ms);
            drill.kill_both();
            drill.heal();
        }
        assert_eq!(drill_links(), Vec::<String>::new());
    }
}

/// A paused node does not see its standard input close.
#[test]
fn paused_node_and_partition_are_cleaned_up() {
    let mut delays = KillDelays::from_printed_seed();
    // Prefer nftables, whose rules are in the kernel. The other back ends' partitions end with the
    // tool.
    let back_end =
        networks().max_by_key(|back_end| *back_end == BackEnd::Nftables).unwrap_or_default();
    let scenario = SWITCHED.replace("BACK_END", back_end.name()) + CUT_AND_PAUSE;
    for has_watchdog in [true, false] {
        let mut drill = Drill::start(&scenario, None);
        drill.until("a node was paused", Drill::is_paused);
        let nodes = drill.nodes();
        delays.wait(0..500);
        if has_watchdog {
            drill.tool.kill_and_await_watchdog(&drill.run);
        } else {
            drill.kill_both();
            drill.heal();
        }
        until("no node is left", || !nodes.iter().any(is_alive));
        assert_eq!((scan(&drill.run).unwrap(), drill_links()), (Vec::new(), Vec::new()));
    }
}
