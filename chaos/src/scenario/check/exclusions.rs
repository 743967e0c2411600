//! The features that cannot be used together in one scenario.
//!
//! The table in `docs/reference/scenario-keys.md` is generated from this file. After a change, run
//! `make generate`.

use std::collections::BTreeSet;

use anyhow::ensure;

use crate::{ActionKind, BackEnd, FaultKind, FaultTarget, Scenario, Share};

/// A feature's name in Markdown, and the test of whether a scenario uses it.
struct Feature(&'static str, fn(&Scenario) -> bool);

/// No feature of `any_of` can be combined with a feature of `excludes`.
struct Exclusion {
    any_of: &'static [Feature],
    excludes: &'static [Feature],
    reason: &'static str,
}

const EXCLUSIONS: &[Exclusion] = &[
    Exclusion {
        any_of: &[DISASTER],
        excludes: &[NETWORK_FAULTS, BACK_END, DISK_FAULTS, REPLACEMENT],
        reason: "the tool restores only the initial members, on the host's own network and disk",
    },
    Exclusion {
        any_of: &[DISASTER],
        excludes: &[BULK, PREFILL],
        reason: "the tool does not recover these orders after a restore",
    },
    Exclusion {
        any_of: &[DISASTER],
        excludes: &[WRONG_ENTRY, WRONG_SETTLEMENT],
        reason: "a correction names its entry by a log position, which the new cluster may reuse",
    },
    Exclusion {
        any_of: &[LOST_NOTICES],
        excludes: &[DISASTER, BULK, REFUNDS],
        reason: "the ledger would have charges or payouts that the provider's statement lacks",
    },
    Exclusion {
        any_of: &[COMPLICATION],
        excludes: &[WEBHOOKS, REFUNDS],
        reason: "the third cluster would also pay refunds and send webhooks, and the checker \
                 lacks its log",
    },
    Exclusion {
        any_of: &[FLOORS],
        excludes: &[COMPLICATION],
        reason: "a floor would not cover the third cluster's orders",
    },
    Exclusion {
        any_of: &[FLOORS, SUCCESSORS],
        excludes: &[SERIAL_LEASES],
        reason: "with leases, every series goes on",
    },
    Exclusion {
        any_of: &[REFUNDS],
        excludes: &[SETTLEMENTS_IN_DISASTER],
        reason: "the recovery has no statement from the gateway `bank`, so the share must be 0%",
    },
    Exclusion {
        any_of: &[REFUNDS, DOCUMENTS, PORTALS],
        excludes: &[BULK],
        reason: "their checks keep all their evidence in memory",
    },
    Exclusion {
        any_of: &[REFUNDS, WEBHOOKS],
        excludes: &[BACK_END],
        reason: "the nodes cannot reach the provider or the endpoints from their own network",
    },
    Exclusion {
        any_of: &[DOCUMENTS],
        excludes: &[BACK_END],
        reason: "the sealers cannot reach the nodes' network",
    },
    Exclusion {
        any_of: &[RECONCILE, GIVE_UP],
        excludes: &[BACK_END],
        reason: "the operator's command calls several nodes, but can reach only one",
    },
    Exclusion {
        any_of: &[PORTALS],
        excludes: &[PREFILL],
        reason: "all of the prefill's orders must succeed, but a quota could refuse some",
    },
    Exclusion {
        any_of: &[FLOOD],
        excludes: &[STREAM, REST],
        reason: "only gRPC calls carry a portal's key, so both shares must be 0%",
    },
    Exclusion {
        any_of: &[PURCHASES],
        excludes: &[DISASTER, PORTALS, REFUNDS],
        reason: "these buyers do not handle retired series, quotas or refunds",
    },
    Exclusion {
        any_of: &[BALANCER_PROGRAM],
        excludes: &[DOCUMENTS, ROTATION, LOST_NOTICES],
        reason: "the tool does not route sealers through the load balancer, reload its \
                 certificates, or reconcile its buyers' payments",
    },
    Exclusion {
        any_of: &[BALANCER_PROGRAM],
        excludes: &[UPGRADE],
        reason: "the previous program may not answer the load balancer's health checks",
    },
    Exclusion {
        any_of: &[SURGE],
        excludes: &[DISASTER, BULK],
        reason: "the fault phase could end before the surge is over",
    },
    Exclusion {
        any_of: &[STOP_SERIES],
        excludes: &[DISASTER, UPGRADE],
        reason: "the operator's calls need one history, at feature level 6 from its start",
    },
    Exclusion {
        any_of: &[GROWTH, MEMORY],
        excludes: &[DISK_FAULTS],
        reason: "a disk cannot be unmounted while the tool measures its files",
    },
    Exclusion {
        any_of: &[INTERRUPTED_REPLACEMENT],
        excludes: &[QUORUM_MARGIN],
        reason: "the fault takes the leader down too",
    },
];

const BULK: Feature = Feature("`traffic.bulk`", |it| it.traffic.bulk.is_some());
const PREFILL: Feature = Feature("`traffic.prefill`", |it| it.traffic.prefill > 0);
const RECONCILE: Feature = Feature("`traffic.reconcile`", |it| it.traffic.reconcile);
const REST: Feature = Feature("`traffic.shares.through_rest`", |it| it.traffic.uses_rest());
const STREAM: Feature = Feature("`traffic.shares.through_stream`", |it| {
    it.traffic.shares.through_stream > Share::default()
});
const WRONG_ENTRY: Feature =
    Feature("`traffic.shares.wrong_entry`", |it| it.traffic.shares.wrong_entry > Share::default());
const WRONG_SETTLEMENT: Feature = Feature("`traffic.shares.wrong_settlement`", |it| {
    it.traffic.shares.wrong_settlement > Share::default()
});
const LOST_NOTICES: Feature = Feature(
    "lost notifications (`traffic.shares.lost_notice` or `traffic.notice_retry_max`)",
    |it| it.traffic.loses_notices(),
);

const REFUNDS: Feature = Feature("`refunds`", |it| it.refunds.is_some());
const DOCUMENTS: Feature = Feature("`documents`", |it| it.documents.is_some());
const PORTALS: Feature = Feature("`portals`", |it| it.portals.is_some());
const WEBHOOKS: Feature = Feature("`portals.webhooks`", |it| {
    it.portals.is_some_and(|portals| portals.webhooks.is_some())
});
const FLOOD: Feature =
    Feature("`portals.flood`", |it| it.portals.is_some_and(|portals| portals.flood.is_some()));
const SURGE: Feature = Feature("`surge`", |it| it.surge.is_some());
const STOP_SERIES: Feature = Feature("`calls.stop_series`", |it| it.calls.stop_series);
const PURCHASES: Feature = Feature("`balancer.purchases`", |it| it.purchases().is_some());
const BALANCER_PROGRAM: Feature =
    Feature("`balancer.program`", |it| it.balancer_program().is_some());

const DISASTER: Feature = Feature("a disaster", |it| it.disaster.is_some());
const COMPLICATION: Feature = Feature("`disaster.complication`", |it| {
    it.disaster.as_ref().is_some_and(|disaster| disaster.complication.is_some())
});
const FLOORS: Feature = Feature("`disaster.floors`", |it| {
    it.disaster.as_ref().is_some_and(|disaster| !disaster.floors.is_empty())
});
const SUCCESSORS: Feature = Feature("`disaster.successors`", |it| {
    it.disaster.as_ref().is_some_and(|disaster| !disaster.successors.is_empty())
});
const SERIAL_LEASES: Feature =
    Feature("`cluster.config.backup.serial_leases`", |it| it.cluster.has_serial_leases());
const SETTLEMENTS_IN_DISASTER: Feature =
    Feature("`traffic.shares.settle_refund` in a disaster", |it| {
        it.disaster.is_some() && it.traffic.shares.settle_refund > Share::default()
    });

const BACK_END: Feature =
    Feature("a `network.back_end` other than `proxies`", |it| it.back_end() != BackEnd::Proxies);
const NETWORK_FAULTS: Feature = Feature("network faults", |it| it.faults.need_network());
const DISK_FAULTS: Feature = Feature("disk faults", |it| it.faults.need_disks());
const UPGRADE: Feature = Feature("an upgrade", |it| it.faults.upgrade());
const ROTATION: Feature =
    Feature("`rotate-certificates`", |it| it.faults.have(ActionKind::RotateCertificates));
const GIVE_UP: Feature = Feature("`give-up-member`", |it| it.faults.have(ActionKind::GiveUpMember));
const REPLACEMENT: Feature = Feature("a fault that wipes a disk", |it| {
    it.faults.kinds().any(|kind| kind.action.loses_disk())
});
const INTERRUPTED_REPLACEMENT: Feature =
    Feature("`interrupt-replacement`", |it| it.faults.have(ActionKind::InterruptReplacement));

const GROWTH: Feature = Feature("`bounds.growth`", |it| it.bounds.growth.is_some());
const MEMORY: Feature = Feature("`bounds.memory`", |it| it.bounds.memory.is_some());
const QUORUM_MARGIN: Feature =
    Feature("`guards.quorum_margin`", |it| it.guards.quorum_margin.is_some());

/// The error has a line for every conflict, and for every fault whose substitute would avoid one.
pub(super) fn check(scenario: &Scenario) -> anyhow::Result<()> {
    let mut lines = conflicts(scenario);

    let mut on_proxies = scenario.clone();
    on_proxies.network.back_end = Some(BackEnd::Proxies);
    if conflicts(&on_proxies) != lines {
        lines.extend(substitutes(scenario));
    }

    ensure!(lines.is_empty(), "{}", lines.join("\n  "));
    Ok(())
}

fn conflicts(scenario: &Scenario) -> Vec<String> {
    let describe = |Exclusion { any_of, excludes, reason }: &Exclusion| {
        let ones = used(any_of, scenario)?.join(" and ");
        let others = used(excludes, scenario)?.join(" or ");
        Some(format!("{ones} cannot be combined with {others}: {reason}").replace('`', ""))
    };
    EXCLUSIONS.iter().filter_map(describe).collect()
}

/// The names of those features that the scenario uses, if it uses any.
fn used(features: &[Feature], scenario: &Scenario) -> Option<Vec<&'static str>> {
    let used = features.iter().filter(|Feature(_, is_used)| is_used(scenario));
    let names: Vec<&str> = used.map(|Feature(name, _)| *name).collect();
    (!names.is_empty()).then_some(names)
}

/// Suggests a substitute for each fault that the proxies cannot inject.
fn substitutes(scenario: &Scenario) -> BTreeSet<String> {
    let suggest = |kind: FaultKind| {
        let substitute = substitute(kind)?;
        let is_excluded = scenario.disaster.is_some() && substitute.action.is_on_network();
        (!is_excluded).then(|| {
            format!(
                "{} needs such a back end; on the proxies, its nearest substitute is {}",
                kind.name(),
                substitute.name()
            )
        })
    };
    scenario.faults.kinds().filter_map(suggest).collect()
}

fn substitute(kind: FaultKind) -> Option<FaultKind> {
    match kind.action {
        ActionKind::LosePackets | ActionKind::CorruptPackets => {
            Some(ActionKind::Slow.on(FaultTarget::Leader))
        }
        ActionKind::BlockPeerPort => Some(ActionKind::Isolate.on(kind.target)),
        // A paused node also leaves its peers and its clients without an answer.
        ActionKind::BlockPorts | ActionKind::DeadMachine => Some(ActionKind::Pause.on(kind.target)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str =
        concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/reference/scenario-keys.md");
    const BEGIN: &str = "<!-- exclusions: written by `make generate` -->";
    const END: &str = "<!-- /exclusions -->";

    fn names(features: &[Feature]) -> String {
        let names: Vec<&str> = features.iter().map(|Feature(name, _)| *name).collect();
        names.join(", ")
    }

    /// The blank lines separate the table from the markers around it.
    fn markdown_table() -> String {
        let row = |Exclusion { any_of, excludes, reason }: &Exclusion| {
            format!("| {} | {} | {reason} |\n", names(any_of), names(excludes))
        };
        let rows: String = EXCLUSIONS.iter().map(row).collect();
        format!("\n\n| any of these | cannot be combined with | because |\n|---|---|---|\n{rows}\n")
    }

    #[test]
    fn generated_exclusions_are_current() {
        stampede_chaos_util::manual::assert_table_is_current(PAGE, BEGIN, END, &markdown_table());
    }

    #[test]
    fn one_error_has_every_conflict_and_the_nearest_substitute() {
        let parse = |back_end: &str, kind: &str| {
            Scenario::parse(&format!(
                "name = 'mine'
                hypothesis = 'it holds'
                network.back_end = '{back_end}'
                phases.faults = '20s'
                faults.at = [{{ kind = '{kind}', at = '1s', lasts = '1s' }}]
                [refunds]
                [documents]
                [portals.webhooks]"
            ))
        };

        // With the proxies, the error anticipates the conflicts of the back end that it advises.
        for back_end in ["proxies", "switch"] {
            let error = parse(back_end, "dead-machine").unwrap_err().to_string();
            for expected in [
                "refunds and portals.webhooks cannot be combined with a network.back_end",
                "documents cannot be combined with a network.back_end",
                "dead-machine needs such a back end; on the proxies, its nearest substitute is \
                 pause-leader",
            ] {
                assert!(error.contains(expected), "{error}");
            }
        }
        parse("proxies", "pause-leader").unwrap();
    }

    #[test]
    fn member_is_replaced_on_the_switch_but_not_given_up() {
        let (mut scenario, _) = Scenario::load("lost-disk").unwrap();
        scenario.network.back_end = Some(BackEnd::Switch);
        crate::validate(&scenario).unwrap();

        scenario.faults.at[0].kind = ActionKind::GiveUpMember.on(FaultTarget::Cluster);
        assert_eq!(
            crate::validate(&scenario).unwrap_err().to_string(),
            "give-up-member cannot be combined with a network.back_end other than proxies: the \
             operator's command calls several nodes, but can reach only one"
        );
    }
}
