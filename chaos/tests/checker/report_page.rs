//! `report.html`: it is self-contained, its links resolve, and it escapes hostile names.

use serde_json::json;
use stampede_chaos_checks::verdict::Ruling;
use stampede_chaos_history::*;
use stampede_chaos_report::summary::Summary;
use stampede_chaos_run::recheck::recheck;
use stampede_chaos_util::stats::MS;

use crate::fixtures::{Run, clean};
use crate::mutations::{answer, faults, is_issue, serials};

/// What would be a tag, an attribute's end, or the script's end if it were not escaped.
const HOSTILE: &str = "</script><img src=x onerror=\"alert(1)\">'&";

fn page_of(run: &Run) -> String {
    let (_root, written) = run.write_temporary();
    recheck(&written).unwrap();
    std::fs::read_to_string(written.report()).unwrap()
}

fn broken_run() -> Run {
    let mut run = clean(7, 600, 12);
    serials(answer(&mut run, 0, is_issue)).first_number += 100_000;
    run
}

fn ids(page: &str) -> Vec<&str> {
    page.split(" id=\"").skip(1).map(|rest| rest.split('"').next().unwrap()).collect()
}

fn plotted_ms(page: &str) -> u64 {
    let (_, rest) = page.split_once("data-length-ms=\"").unwrap();
    rest.split('"').next().unwrap().parse().unwrap()
}

fn phase_ms(run: &Run, wanted: Phase) -> u64 {
    let start_ms = |record: &Record| match record {
        Record::Phase { at_ns, phase } if *phase == wanted => Some(at_ns / MS),
        _ => None,
    };
    run.records.iter().find_map(start_ms).unwrap()
}

#[test]
fn run_data_is_escaped() {
    let mut run = broken_run();
    run.facts.scenario = HOSTILE.into();
    run.facts.command = HOSTILE.into();
    run.facts.versions.insert(HOSTILE.into(), HOSTILE.into());
    run.facts.problems.push(HOSTILE.into());
    for record in &mut run.records {
        match record {
            Record::Fault(event) => event.kind = HOSTILE.into(),
            Record::Invoke(Invoke { request: Request::PlaceOrder { account, .. }, .. }) => {
                *account = HOSTILE.into()
            }
            Record::Invoke(Invoke { request: Request::RecordPayment { payment, .. }, .. }) => {
                payment.gateway = HOSTILE.into()
            }
            Record::Return(Return {
                outcome: Outcome::Unknown { why: reason } | Outcome::NotDone { reason },
                ..
            }) => {
                *reason = HOSTILE.into();
            }
            _ => {}
        }
    }
    let page = page_of(&run);
    assert!(
        page.contains("&lt;/script&gt;&lt;img src=x onerror=&quot;alert(1)&quot;&gt;"),
        "it is shown, harmless"
    );
    assert!(!page.contains("<img"), "no tag of the run's");
    assert_eq!(page.matches("</script>").count(), 1, "the script ends where ours does");
}

#[test]
fn page_loads_no_external_resources() {
    let page = page_of(&broken_run());
    for asks in [
        "http:",
        "https:",
        "src=",
        "url(",
        "@import",
        "<link",
        "fetch(",
        "XMLHttpRequest",
        "import(",
    ] {
        assert!(!page.contains(asks), "{asks}");
    }
    let links = page.split(" href=\"").skip(1);
    assert!(
        links.clone().count() > 0 && links.clone().all(|link| link.starts_with('#')),
        "links stay in the page"
    );
}

#[test]
fn violation_links_resolve() {
    let page = page_of(&broken_run());
    let ids = ids(&page);
    let links: Vec<&str> =
        page.split(" href=\"#").skip(1).map(|rest| rest.split('"').next().unwrap()).collect();
    for kind in ["op-", "entry-", "violation-", "violations-"] {
        assert!(links.iter().any(|link| link.starts_with(kind)), "no link to a {kind}");
    }
    let lost: Vec<&&str> = links.iter().filter(|link| !ids.contains(link)).collect();
    assert!(lost.is_empty(), "{lost:?}");
    let mut unique = ids.clone();
    unique.sort_unstable();
    unique.dedup();
    assert_eq!(unique.len(), ids.len(), "an anchor stands for one place");
}

#[test]
fn plots_share_one_time_range_and_have_both_resolutions() {
    let run = clean(7, 600, 12);
    let page = page_of(&run);
    let whole = format!("viewBox=\"0 0 {} 1000\"", plotted_ms(&page));
    // Six plots, a lane for the one kind of fault, three for the nodes.
    assert_eq!(page.matches("<svg ").count(), 10);
    assert_eq!(page.matches(&whole).count(), 10, "without a script each shows the whole range");
    for detail in
        ["<g class=\"coarse\" data-slice-ms=\"200\">", "<g class=\"fine\" data-slice-ms=\"50\">"]
    {
        assert_eq!(page.matches(detail).count(), 6, "{detail}");
    }
    assert_eq!(page.matches("class=\"effective\"").count(), 2, "two kills");
}

#[test]
fn plots_end_with_the_traffic_unless_a_violation_was_seen_later() {
    let mut run = clean(7, 600, 12);
    run.records.pop();
    let end_ms = phase_ms(&run, Phase::Scan) + 30_000;
    let at_ns = end_ms * MS;
    run.records.push(Record::Phase { at_ns, phase: Phase::End });

    let page = page_of(&run);
    assert!(plotted_ms(&page).abs_diff(phase_ms(&run, Phase::Heal)) < 200);
    assert!(!page.contains(">scan</span>"));

    for (node, digest) in [(1, "one"), (2, "another")] {
        let digest = Record::Digest { at_ns, node, log_index: 5, digest: digest.into() };
        run.records.insert(run.records.len() - 1, digest);
    }
    let page = page_of(&run);
    assert_eq!(plotted_ms(&page), end_ms);

    // The page opens on the range from the last kill, which the explanation names, to the violation.
    let opening = page.split("id=\"explanation\"").nth(1).unwrap();
    let last_kill = page.split("id=\"fault-2\"").nth(1).unwrap();
    let from_ms = |html: &str| html.split("data-from-ms=").nth(1).unwrap()[..6].to_owned();
    assert_eq!(from_ms(opening), from_ms(last_kill));
    assert!(opening.contains(&format!("data-to-ms=\"{}\"", end_ms + 5_000)));
}

#[test]
fn only_a_deliberate_overload_is_kept_out_of_the_figures_for_buyers() {
    let mut run = clean(7, 600, 12);
    assert!(!page_of(&run).contains("the surge"));

    let first_kill = faults(&mut run).find(|event| event.stage == FaultStage::Injected);
    let lasts_ms = first_kill.unwrap().at_ns / MS - phase_ms(&run, Phase::Faults) + 100;
    run.facts.plan = json!({ "surge": {
        "at": "0s", "ramp": "0s", "lasts": format!("{lasts_ms}ms"), "orders": "9/s",
        "drained_within": "100ms",
    }});

    let page = page_of(&run);
    let (banner, rest) = page.split_once("</header>").unwrap();
    assert!(banner.contains("<dt>Surge</dt><dd>a peak of ") && !page.contains("outside the surge"));
    assert_eq!(rest.matches(">kill-leader in the surge<").count(), 2, "once in each table");
    assert!(rest.contains("<rect class=\"surge\""));

    let folder = tempfile::tempdir().unwrap();
    let mut verdict = recheck(&run.write(&folder.path().join("run"))).unwrap();
    let mut is_kept_out = |capacity_per_s, orders_shed| {
        verdict.sizing = Some(Sizing { capacity_per_s, orders_per_s: 1, orders_per_s_max: 1 });
        verdict.stats.as_mut().unwrap().surge.as_mut().unwrap().orders_shed = orders_shed;
        let summary = Summary::of(&verdict);
        let is_kept_out = summary.buyers.concat().contains("outside the surge, ");
        assert_eq!(summary.surge.unwrap().starts_with("a deliberate overload"), is_kept_out);
        is_kept_out
    };
    assert!(is_kept_out(1, 1) && !is_kept_out(1, 0) && !is_kept_out(1_000_000, 1));
}

#[test]
fn empty_run_has_a_page() {
    let mut run = clean(7, 600, 12);
    run.records.clear();
    let page = page_of(&run);
    assert!(page.contains(&format!("<h1 class=\"{}\">", Ruling::Inconclusive.word())));
    assert!(!page.contains("NaN") && !page.contains("inf%"));
}
