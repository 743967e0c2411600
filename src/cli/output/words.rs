//! Durations in text for people.

use std::time::Duration;

use super::counted;

/// Formats a duration as flags take it. Days are the largest unit, because humantime would write 31
/// of them as `1month 13h 26m 24s`.
pub(crate) fn duration(ms: u64) -> String {
    const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
    let days = counted(ms / DAY_MS, "day").replace(' ', "");
    let rest = humantime::format_duration(Duration::from_millis(ms % DAY_MS));
    match (ms / DAY_MS, ms % DAY_MS) {
        (0, _) => rest.to_string(),
        (_, 0) => days,
        _ => format!("{days} {rest}"),
    }
}

#[cfg(test)]
mod tests {
    use stampede_input::typed;

    use super::*;
    use crate::output::rupiah;

    #[test]
    fn amount_has_no_point_or_comma_and_can_be_typed_back() {
        for (idr, shown) in
            [(0, "Rp0"), (999, "Rp999"), (2_000, "Rp2 000"), (1_234_567, "Rp1 234 567")]
        {
            assert_eq!((rupiah(idr).as_str(), typed::rupiah(shown)), (shown, Ok(idr)));
        }
        assert_eq!(rupiah(-2_000), "-Rp2 000");
    }

    #[test]
    fn duration_has_units_and_can_be_typed_back() {
        for (ms, shown) in [
            (0, "0s"),
            (1_500, "1s 500ms"),
            (86_400_000, "1day"),
            (90_000_000, "1day 1h"),
            (2_678_400_000, "31days"),
        ] {
            assert_eq!(duration(ms), shown);
            assert_eq!(typed::duration(shown), Ok(Duration::from_millis(ms)));
        }
    }
}
