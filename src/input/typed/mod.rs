//! Parsers of amounts, counts, times and names, as Indonesian and English speakers type them.
//!
//! A value is accepted if it has only one possible meaning. Otherwise the error shows the expected
//! form.

pub mod dates;
pub mod days;
pub mod time;

use std::time::Duration;

use stampede_domain::limits::SETTLEMENT_REFERENCE_CHARS_MAX;
use stampede_domain::{Gateway, SettlementReference, serial_code};

use crate::limits::REFERENCE_DIGEST_DIGITS;

const INDONESIAN_UNITS: [(&str, &str); 7] = [
    ("detik", "s"),
    ("menit", "min"),
    ("jam", "h"),
    ("hari", "d"),
    ("minggu", "w"),
    ("bulan", "months"),
    ("tahun", "y"),
];

/// Parses digits that may be grouped in threes by one separator. A whole number has no fraction, so
/// three digits after a point or a comma are thousands.
fn whole_number(text: &str) -> Option<u64> {
    let separator = text.chars().find(|c| c.is_whitespace() || ".,_".contains(*c));
    let groups: Vec<_> = text.split(|c| Some(c) == separator).collect();
    let is_grouped = (1..=3).contains(&groups[0].len())
        && !text.starts_with('0')
        && groups[1..].iter().all(|group| group.len() == 3);
    let digits = groups.concat();
    digits.parse().ok().filter(|_| {
        (separator.is_none() || is_grouped) && digits.bytes().all(|byte| byte.is_ascii_digit())
    })
}

/// Parses `20000`, `Rp 20.000,00`, `IDR 20,000.00` or `Rp20.000,-`.
pub fn whole_rupiah(text: &str) -> Option<i64> {
    let text = text.to_ascii_lowercase();
    let bare = ["rp.", "rp", "idr"].iter().find_map(|unit| text.strip_prefix(unit));
    let bare = bare
        .or_else(|| ["idr", "rupiah"].iter().find_map(|unit| text.strip_suffix(unit)))
        .unwrap_or(&text)
        .trim();
    let whole =
        match bare.rfind([',', '.']).map(|at| (&bare[..at], &bare[at..=at], bare[at + 1..].trim()))
        {
            // Cents need a different separator than thousands. 20.000.00 is more likely a mistyped
            // 20.000.000 than an amount with cents.
            Some((whole, separator, "00" | "0")) if !whole.contains(separator) => whole,
            Some((whole, _, "-")) => whole,
            _ => bare,
        };
    whole_number(whole)?.try_into().ok()
}

/// The direction that an amount's sign gives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sign {
    Unsigned,
    /// A plus, or the `CR` of a bank statement.
    Credit,
    /// The `DB` or `DR` of a bank statement.
    Debit,
    /// A minus or brackets. In a list of payouts it may mean a payout or its return.
    Negative,
}

/// Parses whole rupiah with at most one sign, such as `-Rp20.000`, `Rp(20.000)` or `20,000.00 DB`.
pub(crate) fn signed_rupiah(text: &str) -> Option<(Sign, i64)> {
    if let Some(idr) = whole_rupiah(text) {
        return Some((Sign::Unsigned, idr));
    }
    let text = text.to_ascii_lowercase().replace(['\u{2212}', '\u{2013}'], "-");
    let bare = ["rp.", "rp", "idr"]
        .iter()
        .find_map(|unit| text.strip_prefix(unit))
        .unwrap_or(&text)
        .trim();
    let forms = [
        (Sign::Negative, "(", ")"),
        (Sign::Negative, "-", ""),
        (Sign::Negative, "", "-"),
        (Sign::Credit, "+", ""),
        (Sign::Credit, "", "cr"),
        (Sign::Debit, "", "db"),
        (Sign::Debit, "", "dr"),
    ];
    forms.into_iter().find_map(|(sign, before, after)| {
        Some((sign, whole_rupiah(bare.strip_prefix(before)?.strip_suffix(after)?.trim())?))
    })
}

/// Returns the ledger's form of a transfer's reference.
///
/// A reference that the ledger accepts is unchanged. Otherwise, each character except letters and
/// digits becomes a dash, and a digest is appended to keep similar references distinct. Existing
/// ledgers store these forms, so the rule must not change.
pub fn reference(text: &str) -> Result<String, &'static str> {
    let text = crate::trim(text).split_whitespace().collect::<Vec<_>>().join(" ");
    if SettlementReference::new(&text).is_ok() {
        return Ok(text);
    }
    if text
        .to_ascii_uppercase()
        .split_once("E+")
        .is_some_and(|(digits, _)| digits.replace(',', ".").parse::<f64>().is_ok())
    {
        return Err("was rounded by a spreadsheet: format the column as text");
    }
    // The ledger is permanent, so a name or an address must not get into it by mistake.
    if !text.contains(|c: char| c.is_ascii_digit())
        || text.contains(|c: char| c == '@' || c.is_control())
    {
        return Err("must be the number of the transfer, such as TRF-001 or 2912/FTSCY/WS95031");
    }
    let room = SETTLEMENT_REFERENCE_CHARS_MAX - REFERENCE_DIGEST_DIGITS - 1;
    let readable: String =
        text.chars().take(room).map(|c| if c.is_ascii_alphanumeric() { c } else { '-' }).collect();
    let digest = blake3::hash(text.as_bytes()).to_hex();
    Ok(format!("{}.{}", readable.trim_matches('-'), &digest[..REFERENCE_DIGEST_DIGITS]))
}

/// Removes quotes, and the plus sign that Rust's own parser of numbers accepts.
fn unsigned(text: &str) -> &str {
    let text = crate::unquote(text);
    text.strip_prefix('+').unwrap_or(text)
}

pub fn rupiah(text: &str) -> Result<i64, &'static str> {
    let text = unsigned(text);
    // Typed by hand, 20.00 is more likely 20.000 without its last zero than twenty rupiah.
    let has_cents = text.rsplit_once([',', '.']).is_some_and(|(before, after)| {
        before.ends_with(|c: char| c.is_ascii_digit()) && after.trim_start().starts_with('0')
    });
    whole_rupiah(text)
        .filter(|idr| !(has_cents && (1..1_000).contains(idr)))
        .ok_or("must be whole rupiah, such as 20000, 20.000 or Rp20.000,00")
}

pub fn count<T: TryFrom<u64>>(text: &str) -> Result<T, &'static str> {
    let number =
        whole_number(unsigned(text)).ok_or("must be a whole number, such as 1500 or 1.500")?;
    number.try_into().map_err(|_| "is too large")
}

pub fn percent(text: &str) -> Result<u32, &'static str> {
    count(crate::unquote(text).trim_end_matches('%'))
        .map_err(|_| "must be a whole percentage, such as 75 or 75%")
}

/// Parses a log index. Thousands separators are refused, because 812.100 could also be the position
/// of a command.
pub fn log_index(text: &str) -> Result<u64, &'static str> {
    crate::unquote(text).parse().map_err(|_| "must be a log index of digits only, such as 1500")
}

/// Finds a number in a duration whose separator may mean thousands or a fraction, such as `1.500`.
/// Returns its text, and its value if the separator means thousands.
pub fn ambiguous_number(text: &str) -> Option<(&str, u64)> {
    let numbers = text.split(|c: char| !c.is_ascii_digit() && !".,".contains(c));
    numbers
        .filter(|number| number.contains(['.', ',']))
        .find_map(|number| Some((number, whole_number(number)?)))
}

/// Parses a duration with English or Indonesian units, and a decimal point or comma.
pub fn duration(text: &str) -> Result<Duration, String> {
    // Refuse an ambiguous number only if there is a comma. Scripts rely on a point being a decimal
    // point.
    if let Some((number, whole)) = ambiguous_number(text).filter(|_| text.contains(',')) {
        return Err(format!(
            "{number} may be thousands or a fraction: write {whole}, or use a smaller unit"
        ));
    }
    let text = text.replace(',', ".");
    let english = || {
        INDONESIAN_UNITS
            .iter()
            .fold(text.to_lowercase(), |text, (unit, english)| text.replace(unit, english))
    };
    crate::duration(&text).or_else(|_| crate::duration(&english()))
}

/// Returns the clean spelling of an existing series' code. The node validates it.
pub fn series(text: &str) -> Result<String, &'static str> {
    Ok(serial_code::normalize_series(crate::unquote(text)))
}

pub fn gateway(text: &str) -> Result<String, String> {
    let name = crate::unquote(text).to_ascii_lowercase();
    // In a filter, the empty name means every gateway.
    if !name.is_empty() {
        Gateway::new(&name).map_err(|limit| limit.to_string())?;
    }
    Ok(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_way_to_write_an_amount_gives_the_same() {
        let plain = [
            "20000",
            "020000",
            "20000.00",
            "20000,0",
            "20.000",
            "20,000",
            "20\u{a0}000",
            "20_000",
            "20,000.00",
        ];
        let named = [
            "Rp20.000",
            "Rp 20.000,00",
            "Rp20.000,-",
            "Rp20.000.-",
            "rp. 20.000,00",
            "IDR 20000",
            "20.000 rupiah",
        ];
        for text in plain.into_iter().chain(named) {
            assert_eq!(whole_rupiah(text), Some(20_000), "{text}");
        }
        assert_eq!(
            [" +20000\r", "'Rp1.020.000'", "0", "Rp500,-"].map(rupiah),
            [Ok(20_000), Ok(1_020_000), Ok(0), Ok(500)]
        );
    }

    #[test]
    fn doubtful_amount_is_refused_with_the_wanted_form() {
        let misgrouped = [
            "2.00.000",
            "20000.000",
            "20.000,000",
            "20.000.00",
            "20,000,0",
            "20 00",
            "0.500",
            ".000",
        ];
        let short_of_zeros = ["20.00", "Rp20,00", "200.0 IDR"];
        let others = [
            "",
            "Rp",
            "-20000",
            "20000.50",
            "20,5",
            "2E+04",
            "$20000",
            "20rb",
            "1,5jt",
            "9223372036854775808",
        ];
        for text in misgrouped.into_iter().chain(short_of_zeros).chain(others) {
            assert!(rupiah(text).is_err_and(|why| why.contains("such as 20000")), "{text}");
        }
        assert_eq!(whole_rupiah("+20000"), None, "a sign in a statement gives a direction");
    }

    #[test]
    fn sign_is_read_in_every_accounting_form() {
        let negative = [
            "-20000",
            "-Rp20.000",
            "Rp-20.000",
            "Rp (20.000)",
            "(Rp20.000,-)",
            "20.000,00-",
            "\u{2212}20,000",
        ];
        for (sign, texts) in [
            (Sign::Unsigned, &["20000", "Rp20.000,-"][..]),
            (Sign::Negative, &negative),
            (Sign::Credit, &["+20000", "+Rp20.000", "20,000.00 CR"]),
            (Sign::Debit, &["20,000.00 DB", "IDR 20.000 Dr"]),
        ] {
            texts
                .iter()
                .for_each(|text| assert_eq!(signed_rupiah(text), Some((sign, 20_000)), "{text}"));
        }
        for text in ["", "-", "(20000", "--20000", "-20000 CR", "(-20000)", "-20000.50"] {
            assert_eq!(signed_rupiah(text), None, "{text}");
        }
    }

    #[test]
    fn references_that_differ_stay_apart_in_the_ledger() {
        assert_eq!(reference(" TRF-001_a.b "), Ok("TRF-001_a.b".to_owned()));
        assert_eq!(reference("2912/FTSCY/WS95031").unwrap(), "2912-FTSCY-WS95031.2950a85f389b32c1");
        assert_eq!(reference("FT 26\u{a0} 001"), reference("FT 26 001"));
        let long = ["1", "2"].map(|end| format!("{}{end}", "7".repeat(70)));
        let texts =
            ["1-2-3", "1/2/3", "1 2 3", "1/2-3", "1\\2\\3", "/1/2/3", "1/2/3é", &long[0], &long[1]];
        let forms: std::collections::BTreeSet<_> =
            texts.iter().map(|text| reference(text).unwrap()).collect();
        assert_eq!(forms.len(), texts.len());
        for form in &forms {
            assert_eq!(reference(form).as_ref(), Ok(form), "the ledger's own form can be typed");
        }
        for text in
            ["", "N/A", "Siti Aminah", "siti77@example.com", "1\u{1b}[2J", "1.23457E+15", "1,2e+15"]
        {
            assert!(reference(text).is_err(), "{text}");
        }
    }

    #[test]
    fn count_may_be_grouped_but_has_no_fraction() {
        for text in ["1500000", "1.500.000", "1,500,000", "1 500 000", "1_500_000", " +1500000 "] {
            assert_eq!(count(text), Ok(1_500_000_u32), "{text}");
        }
        for text in ["", "1.5", "1,50", "1.500,000", "-1", "1e3", "Rp5"] {
            assert!(count::<u32>(text).is_err_and(|why| why.contains("such as 1500")), "{text}");
        }
        assert_eq!(count::<u16>("70.000"), Err("is too large"));
        assert_eq!(["75", "75%", "75 %"].map(percent), [Ok(75); 3]);
        assert!(percent("0.75").is_err() && log_index("812.100").is_err());
    }

    #[test]
    fn duration_is_read_unless_its_number_has_two_meanings() {
        for text in [
            "90m",
            "1.5h",
            "1,5h",
            "1,5 Jam",
            "1 jam 30 menit",
            "5400 detik",
            "0.0625d",
            "1H 30min",
        ] {
            assert_eq!(duration(text), Ok(Duration::from_secs(5_400)), "{text}");
        }
        assert_eq!(
            ["0,250s", "1.250s"].map(duration),
            [250, 1_250].map(|ms| Ok(Duration::from_millis(ms)))
        );
        for (text, wanted) in
            [("3,600s", "write 3600"), ("1h 1,500ms", "write 1500"), ("90", "such as 250ms")]
        {
            assert!(duration(text).is_err_and(|why| why.contains(wanted)), "{text}");
        }
    }
}
