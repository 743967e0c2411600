//! Quantiles of a histogram, for the console and `top`.

/// Estimates a quantile of the observations that were made between the samples `before` and `now`.
/// Returns `None` if there were none. A sample lists each bucket's upper bound and cumulative
/// count.
///
/// Like Prometheus' `histogram_quantile`, this interpolates linearly within a bucket. If the
/// quantile falls into the unbounded last bucket, the result is that bucket's lower bound.
pub fn quantile(share: f64, before: &[(f64, f64)], now: &[(f64, f64)]) -> Option<f64> {
    // A restarted node counts from 0, so clamp negative differences.
    let observed: Vec<(f64, f64)> = now
        .iter()
        .map(|(bound, count)| {
            let earlier =
                before.iter().find(|(known, _)| known == bound).map_or(0.0, |(_, count)| *count);
            (*bound, (count - earlier).max(0.0))
        })
        .collect();
    let total = observed.last().map(|(_, count)| *count).filter(|count| *count > 0.0)?;
    let wanted = share * total;
    let at = observed.iter().position(|(_, count)| *count >= wanted)?;
    let (lower, below) = if at == 0 { (0.0, 0.0) } else { observed[at - 1] };
    let (upper, up_to) = observed[at];
    if upper.is_infinite() {
        return Some(lower);
    }
    let in_bucket = (up_to - below).max(f64::MIN_POSITIVE);
    Some(lower + (upper - lower) * (wanted - below) / in_bucket)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantile_covers_observations_between_samples() {
        let at = |a, b, c| vec![(0.1, a), (0.2, b), (f64::INFINITY, c)];
        let table = [
            (at(0.0, 0.0, 0.0), at(0.0, 0.0, 0.0), None),
            (at(5.0, 5.0, 5.0), at(5.0, 5.0, 5.0), None),
            (at(5.0, 5.0, 5.0), at(5.0, 105.0, 105.0), Some(0.199)),
            (at(0.0, 0.0, 0.0), at(100.0, 100.0, 100.0), Some(0.099)),
            (at(0.0, 0.0, 0.0), at(0.0, 0.0, 10.0), Some(0.2)),
            (at(50.0, 50.0, 50.0), at(1.0, 2.0, 2.0), None),
        ];
        for (before, now, expected) in table {
            let found = quantile(0.99, &before, &now);
            let is_near = found
                .zip(expected)
                .map_or(found == expected, |(a, b): (f64, f64)| (a - b).abs() < 1e-9);
            assert!(is_near, "{before:?} {now:?}: {found:?}");
        }
    }
}
