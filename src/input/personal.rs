//! Text that looks like a person's phone, identity or tax number, which must not enter a permanent
//! ledger. These checks catch a mistake, and do not stop a caller that disguises the number.

use std::ops::RangeInclusive;

/// Phone numbers have at least 10 digits, and identity and tax numbers have 16. Longer ids are not
/// personal numbers, and a UUID may have no letters either.
const PERSONAL_DIGITS: RangeInclusive<usize> = 10..=16;

/// The digits in each group of a tax number (NPWP), which is printed as 99.999.999.9-999.999.
const TAX_NUMBER_GROUPS: [usize; 6] = [2, 3, 3, 1, 3, 3];

const UUID_CHARS: usize = 36;

fn digits(text: &str) -> usize {
    text.bytes().filter(u8::is_ascii_digit).count()
}

/// Whether `text` has no letter, and as many digits as a personal number.
pub fn has_personal_length(text: &str) -> bool {
    !text.bytes().any(|byte| byte.is_ascii_alphabetic()) && PERSONAL_DIGITS.contains(&digits(text))
}

/// Whether `text` has both the length and the form of a personal number. Invoice numbers can have
/// the same length, but they contain slashes, or begin with a year or a month.
pub fn has_personal_form(text: &str) -> bool {
    if !has_personal_length(text) || text.contains(['/', ':']) {
        return false;
    }
    let groups: Vec<_> =
        text.split(|c: char| !c.is_ascii_digit()).filter(|group| !group.is_empty()).collect();
    let plain = groups.concat();
    let is_in_august =
        matches!(groups[..], ["08", year, ..] if year.len() == 4 && year.starts_with("20"));
    let national = ["0062", "620", "62", "0"].iter().find_map(|prefix| plain.strip_prefix(prefix));
    let is_mobile = national.is_some_and(|number| number.starts_with('8') && number.len() <= 12)
        && !is_in_august;
    // An identity number (NIK) begins with a province's code, which is never 10 or 20. Counters
    // often begin with 10, and dates begin with 20.
    let is_serial = ["10", "20"].iter().any(|start| plain.starts_with(start));
    let is_identity = plain.len() == 16 && !plain.starts_with('0') && !is_serial;
    let is_tax = (plain.len() == 15 && groups.len() == 1 && !is_serial)
        || groups.iter().map(|group| group.len()).eq(TAX_NUMBER_GROUPS);
    is_mobile || is_identity || is_tax
}

/// Whether `id` ends in a personal number that follows the portal's `own` prefix or any dot.
///
/// The length alone is not enough here, because a portal's customer ids may have any length. A
/// number after a word and a hyphen is allowed, because earlier releases recommended that form for
/// ids that only look personal.
pub fn follows_prefix(id: &str, own: Option<&str>) -> bool {
    let after_dots = id.match_indices('.').map(|(at, _)| &id[at + 1..]);
    // The last groups of a random UUID may happen to look like a personal number.
    let ends_in_uuid = || {
        id.get(id.len().saturating_sub(UUID_CHARS)..)
            .is_some_and(|end| uuid::Uuid::try_parse(end).is_ok())
    };
    let mut rests = own.and_then(|prefix| id.strip_prefix(prefix)).into_iter().chain(after_dots);
    rests.any(has_personal_form) && !ends_in_uuid()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_personal_numbers_have_their_length() {
        let ids = [
            "7",
            "123456789",
            "portal-17",
            "u-3171234567890123",
            "1830219731234567890",
            "00112233-4455-4677-8899-001122334455",
        ];
        for id in ids {
            assert!(!has_personal_length(id), "{id}");
        }
        for number in ["0812345678", "62-812-3456-7890", "3171234567890123", "01.234.567.8-901.000"]
        {
            assert!(has_personal_length(number), "{number}");
        }
    }

    #[test]
    fn prefix_does_not_hide_a_personal_number() {
        let mobile = [
            "080000000001",
            "0800-0000-0001",
            "08.00.0000.0001",
            "62_800_0000_0001",
            "0062-80000000001",
            "-62080000000001",
        ];
        let others = [
            "9999000000000001",
            "9999-0000-0000-0001",
            "99.01.01.010190.0001",
            "01-234-567-8-901-000",
        ];
        for number in mobile.into_iter().chain(others) {
            for (prefix, own) in [
                ("shop.", None),
                ("shop.", Some("")),
                ("p24-", Some("p24-")),
                ("a.b_", Some("a.b_")),
                ("shop.buyer.", None),
            ] {
                assert!(follows_prefix(&format!("{prefix}{number}"), own), "{prefix}{number}");
            }
        }
        let numeric = [
            "7",
            "1234567890",
            "0000012345",
            "1725498000000",
            "100001234567890",
            "1000000000000001",
            "1830219731234567890",
        ];
        for id in numeric.into_iter().chain([
            "08112233-4455-4677-8899-001122334455",
            "0191b1c2-7a00-7000-800a-080000000001",
            "u080000000001",
            "u-3171234567890123",
            "",
        ]) {
            assert!(!follows_prefix(&format!("shop.{id}"), Some("shop.")), "{id}");
        }
    }

    #[test]
    fn document_numbers_do_not_have_the_form_of_personal_ones() {
        let mobile = ["0812345678", "0812-3456-7890", "62-812-3456-7890", "6281234567890"];
        let others = ["3171234567890123", "01.234.567.8-901.000", "012345678901000"];
        for number in mobile.into_iter().chain(others) {
            assert!(has_personal_form(number), "{number}");
        }
        let dated = [
            "2024/09/000123",
            "20240905-0001",
            "2024090500000001",
            "08-2024-000123",
            "0812/2024/0001",
            "1725498000000",
        ];
        let tax_invoices = ["010.000-24.12345678", "0100002412345678"];
        for number in
            dated.into_iter().chain(tax_invoices).chain(["7", "0000012345", "INV-0812345678"])
        {
            assert!(!has_personal_form(number), "{number}");
        }
    }
}
