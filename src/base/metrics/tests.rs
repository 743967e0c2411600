//! Tests of the page.

use std::time::Duration;

use super::Latencies;
use super::publish::{Label, Page};

#[test]
fn page_is_sorted_open_metrics() {
    let page = Page::render(|page| {
        let buckets = [(500, 1), (5_000, 0), (10_000, 2), (u64::MAX, 1)];
        page.histogram_of("wait_seconds", "Wait", buckets.into_iter(), 30_500, 1e3);
        page.gauges("lag", "Lag", [([("role", "b \"}")], f64::NAN), ([("role", "a")], 2.0)]);
        page.fractional_counters("cpu_seconds_total", "CPU", [([], 0.25_f64)]);
        page.counters("empty_total", "No series", None::<([Label<'_>; 1], u64)>);
    });
    let expected = r#"# HELP cpu_seconds CPU
# TYPE cpu_seconds counter
cpu_seconds_total 0.25
# HELP empty No series
# TYPE empty counter
# HELP lag Lag
# TYPE lag gauge
lag{role="a"} 2
lag{role="b \"}"} NaN
# HELP wait_seconds Wait
# TYPE wait_seconds histogram
wait_seconds_bucket{le="0.5"} 1
wait_seconds_bucket{le="5.0"} 1
wait_seconds_bucket{le="10.0"} 3
wait_seconds_bucket{le="+Inf"} 4
wait_seconds_count 4
wait_seconds_sum 30.5
# EOF
"#;
    assert_eq!(page, expected);
}

#[test]
fn lines_of_one_histogram_stay_together() {
    let took = Latencies::default();
    took.record(Duration::from_secs(1));
    let series = ["2", "1"].map(|peer| ([("peer", peer)], &took));
    let page = Page::render(|page| page.latencies_of("took", "Latency", series));
    let boundary = r#"
took_bucket{peer="1",le="+Inf"} 1
took_count{peer="1"} 1
took_sum{peer="1"} 1
took_bucket{peer="2",le="0.0005"} 0
"#;
    assert!(page.contains(boundary), "{page}");
}

#[test]
fn page_that_is_rendered_within_another_keeps_its_own_series() {
    let outer = Page::render(|page| {
        let inner = || Page::render(|page| page.counter("calls_total", "Calls", 7));
        let series = std::iter::once_with(|| {
            assert!(inner().contains("# TYPE calls counter\ncalls_total 7\n"));
            ([], 3)
        });
        page.counters("calls_total", "Calls", series);
    });
    assert!(outer.contains("# TYPE calls counter\ncalls_total 3\n"), "{outer}");
}

#[test]
fn published_series_lasts_for_one_page() {
    let page = |peer| Page::render(|page| page.gauges("up", "Up", [([("peer", peer)], true)]));
    assert!(page("old").contains("old"));
    assert!(!page("new").contains("old"));
}

#[test]
fn gauge_keeps_the_suffix_of_its_name() {
    let page = Page::render(|page| page.gauge("peer_count", "Peers", 2.0));
    assert!(page.contains("# TYPE peer_count gauge\npeer_count 2\n"), "{page}");
}
