//! Detection of delays in the tool or its machine, which excuse a missed objective.

use std::io;
use std::ops::Range;

use stampede_chaos_history::{Purpose, RunFolder};
use stampede_chaos_util::slowdown::Summary;
use stampede_chaos_util::stats::MS;

use crate::{Evidence, limits};

pub(crate) fn busy_excuse(slowdown: f64) -> String {
    format!("other programs slowed the run by a factor of {slowdown:.1}")
}

/// Runs on external nodes, and those of older tools, record no slowdown and count as not slowed.
pub(crate) fn read_slowdown(folder: &RunFolder) -> io::Result<Summary> {
    match std::fs::read(folder.slowdown()) {
        Ok(bytes) => Ok(serde_json::from_slice(&bytes)?),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            Ok(Summary { mean: 1.0, peak: 1.0 })
        }
        Err(error) => Err(error),
    }
}

/// The reason, if any, why slowness in `window` may be due to the tool or the machine.
pub(crate) fn lag_excuse(evidence: &Evidence, window: Range<u64>) -> Option<String> {
    if !evidence.moments.iter().any(|call| call.is_write() && window.contains(&call.invoked_ns)) {
        return Some("no write was sent in that period".into());
    }
    machine_excuse(evidence, window)
}

/// Like [`lag_excuse`], for a period in which buyers may only have waited.
pub(super) fn machine_excuse(evidence: &Evidence, window: Range<u64>) -> Option<String> {
    if let Some(lag_ms) = send_lags_ms(evidence, &window).max().filter(|lag_ms| is_late(*lag_ms)) {
        return Some(format!("the tool itself sent calls up to {lag_ms} ms late"));
    }
    let sync_ms = slow_syncs(evidence, &window).map(|sync| length_ms(&sync)).max()?;
    Some(format!(
        "the machine's own disk took {sync_ms} ms to sync {} bytes",
        limits::MACHINE_SYNC_BYTES
    ))
}

/// The share of `window`, from 0 to 1, in which neither the tool nor the machine was late. For
/// example, 0.9 means that lag can explain a loss of at most a tenth of the throughput.
///
/// The tool's lag is measured as the share of its calls that were late, because a few late calls
/// among many cost no throughput.
pub(crate) fn share_on_time(evidence: &Evidence, window: &Range<u64>) -> f64 {
    let sent = send_lags_ms(evidence, window).count();
    let in_time = send_lags_ms(evidence, window).filter(|lag_ms| !is_late(*lag_ms)).count();
    let within =
        |sync: Range<u64>| length_ms(&(sync.start.max(window.start)..sync.end.min(window.end)));
    let stalled_ms: u64 = slow_syncs(evidence, window).map(within).sum();
    let punctual_share = in_time as f64 / sent.max(1) as f64;
    let stalled_share = stalled_ms as f64 / length_ms(window).max(1) as f64;
    (punctual_share - stalled_share).max(0.0)
}

/// The delay between when each call was due and when it was sent. Only first attempts of single
/// calls count, because they wait for nothing but the tool. A batched call also waits for its
/// stream, and a retry for the previous attempt. Waiting for a slot on a connection is no excuse,
/// because the slots are held by calls that the node has not answered.
fn send_lags_ms(evidence: &Evidence, window: &Range<u64>) -> impl Iterator<Item = u64> {
    let firsts =
        evidence.moments.iter().filter(|call| call.purpose == Purpose::Traffic && !call.in_batch);
    let in_window =
        firsts.filter(|call| call.invoked_ns >= window.start && call.intended_ns < window.end);
    in_window.map(|call| length_ms(&(call.intended_ns..call.invoked_ns)))
}

fn is_late(lag_ms: u64) -> bool {
    u128::from(lag_ms) > limits::SEND_LAG_MAX.as_millis()
}

fn slow_syncs(evidence: &Evidence, window: &Range<u64>) -> impl Iterator<Item = Range<u64>> {
    let syncs = evidence.machine_syncs.iter().map(|sync| sync.at_ns..sync.end_ns());
    let in_window = syncs.filter(|sync| sync.end > window.start && sync.start < window.end);
    in_window.filter(|sync| u128::from(length_ms(sync)) > limits::MACHINE_SYNC_MAX.as_millis())
}

const fn length_ms(time: &Range<u64>) -> u64 {
    time.end.saturating_sub(time.start) / MS
}
