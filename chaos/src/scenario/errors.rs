//! Parse errors in the terms of a scenario file: the key, what is wrong, and the right spelling.
//!
//! The parser gives its errors only as text, so the tests pin each wording that is read here. Any
//! other message is passed on unchanged, with its key.

use crate::{Required, limits, names};

const MANUAL: &str = "docs/reference/scenario-keys.md";

/// Explains why `text` could not be read as a scenario.
pub(crate) fn explain(text: &str, error: toml::de::Error) -> String {
    let before = error.span().and_then(|span| text.get(..span.start));
    if text.parse::<toml::Table>().is_err() {
        if let Some(cause) = invisible_cause(text) {
            return cause;
        }
        let is_header = before.is_some_and(|before| {
            before.rsplit('\n').next().is_some_and(|line| line.trim_start().starts_with('['))
        });
        if is_header && error.message().contains("duplicate key") {
            return format!(
                "{error}a table may occur once; each entry of a list has double brackets, such \
                 as [[faults.at]]"
            );
        }
        return error.to_string();
    }
    let (key, message) = key_and_message(error);
    let problem = reword(text, &key, &message).unwrap_or(message);
    if key.is_empty() {
        return problem;
    }
    // `[traffic]` and `[required]` are each deserialised as one value, so the parser would report
    // the line of the table's header instead of the key's line.
    let has_line = !key.starts_with("traffic") && !key.starts_with("required");
    match before.filter(|_| has_line) {
        Some(before) => format!("{key} (line {}): {problem}", before.split('\n').count()),
        None => format!("{key}: {problem}"),
    }
}

/// If `text` is not TOML, names a character in the line of the error that is not ASCII and cannot
/// be seen, such as the no-break space of a pasted web page.
#[must_use]
pub fn invisible_cause(text: &str) -> Option<String> {
    let offset = text.parse::<toml::Table>().err()?.span()?.start;
    let number = text.get(..offset)?.split('\n').count();
    // `Debug` escapes exactly the characters that have no visible form.
    let is_invisible = |it: &char| !it.is_ascii() && it.escape_debug().len() > 1;
    let code = u32::from(text.lines().nth(number - 1)?.chars().find(is_invisible)?);
    Some(format!("line {number} has the invisible character U+{code:04X}: type it again"))
}

fn key_and_message(mut error: toml::de::Error) -> (String, String) {
    // Without its input, an error prints the key instead of the source line. An error in
    // `[traffic]` wraps another error, so the key is printed in two parts, with the inner part
    // first.
    error.set_input(None);
    let printed = error.to_string();
    let mut keys = Vec::new();
    let mut message = Vec::new();
    for line in printed.lines().filter(|line| !line.is_empty()) {
        match line.strip_prefix("in `").and_then(|rest| rest.strip_suffix('`')) {
            Some(key) => keys.insert(0, key),
            None => message.push(line),
        }
    }
    (keys.join("."), message.join(" "))
}

fn reword(text: &str, key: &str, message: &str) -> Option<String> {
    if let Some(name) = message.strip_prefix("missing field ") {
        return Some(format!("the key {name} is missing; add it"));
    }
    if message == "wanted string or table" || message.ends_with("expected string only") {
        let expected = if key.ends_with(".limit") {
            "a table such as { cpu = \"10%\" }"
        } else {
            "a name in quotes"
        };
        return Some(format!("expected {expected}; see {MANUAL}"));
    }
    let (problem, expected) = message.rsplit_once(", expected ")?;
    for (prefix, noun) in [("unknown field ", "key"), ("unknown variant ", "name")] {
        if let Some(name) = problem.strip_prefix(prefix) {
            let advice = suggest(key, name.trim_matches('`'), expected);
            return Some(format!("unknown {noun} {name}; {advice}"));
        }
    }
    let found = problem
        .strip_prefix("invalid type: ")
        .or_else(|| problem.strip_prefix("invalid value: "))?;
    Some(wrong_type(text, key, found, expected))
}

/// Suggests the name that is closest to `given`. `expected` has each known name in backticks.
fn suggest(key: &str, given: &str, expected: &str) -> String {
    let mut known: Vec<&str> = expected.split('`').skip(1).step_by(2).collect();
    // The parser does not list this key, because it is removed before its table is read.
    known.extend((key == "required").then_some(Required::SNAPSHOT_INSTALLS));
    // A similar name may be that of a far more destructive fault, so faults have their own advice.
    let is_similar = |name: &&str| similarity(given, name) >= limits::SUGGESTION_SIMILARITY_MIN;
    if expected == names::EXPECTED && !known.iter().any(is_similar) {
        return names::advise(given);
    }

    known.sort_by(|a, b| similarity(given, b).total_cmp(&similarity(given, a)));
    if let Some(closest) = known.first()
        && similarity(given, closest) >= limits::SUGGESTION_SIMILARITY_MIN
    {
        return format!("did you mean `{closest}`?");
    }
    if known.len() <= limits::NAMES_LISTED_MAX {
        return format!("expected one of {}", known.join(", "));
    }
    let closest = known[..limits::NAMES_LISTED_MAX].join(", ");
    format!("the closest are {closest}; see {MANUAL}")
}

/// Returns the similarity of two names, from 0 to 1. The edit distance finds a typing error, and
/// the shared pairs of letters find words in the wrong order.
fn similarity(given: &str, known: &str) -> f64 {
    let given = given.to_lowercase().replace('_', "-");
    let known = known.replace('_', "-");
    let by_edits = strsim::normalized_damerau_levenshtein(&given, &known);
    by_edits.max(strsim::sorensen_dice(&given, &known))
}

fn wrong_type(text: &str, key: &str, found: &str, expected: &str) -> String {
    let has_header = |header: &str| text.lines().any(|line| line.trim_start().starts_with(header));
    if has_header(&format!("[[{key}]]")) {
        return if key == "faults" {
            "write [[faults.at]], [[faults.random]] or [[faults.when]]".to_owned()
        } else {
            format!("this is a single table; write [{key}], with single brackets")
        };
    }
    if found == "map" && expected == "a sequence" {
        return format!("this is a list; write [[{key}]], with double brackets");
    }
    let expected = match expected {
        "u16" => "a whole number from 0 to 65535",
        "u32" => "a whole number from 0 to 4294967295",
        "u64" | "usize" => "a whole number that is not negative",
        "i64" => "a whole number",
        "f64" => "a number such as 0.8",
        "a boolean" => "true or false",
        "a string" => "text in quotes",
        "a sequence" => "a list in square brackets",
        other if other == "a map" || other.starts_with("struct ") => "a table",
        other => other,
    };
    let found = match found {
        "map" => "a table".to_owned(),
        "sequence" => "a list".to_owned(),
        other => match other.strip_prefix("string ") {
            Some(quoted) => format!("the text {quoted}"),
            None => other.split('`').nth(1).unwrap_or(other).to_owned(),
        },
    };
    format!("expected {expected}, but found {found}")
}

#[cfg(test)]
mod tests {
    use crate::Scenario;

    const VALID: &str = "name = 'mine'
        hypothesis = 'it holds'
        [cluster]
        nodes = 3
        [phases]
        warm_up = '2s'
        faults = '10s'
        settle = '6s'
        [traffic]
        like = 'ordinary'
        orders = '40/s'
        shares.void = '10%'
        [[faults.at]]
        kind = 'kill-leader'
        at = '2s'
        lasts = '1s'
        [required]
        snapshot_installs = 0
        [guards]
        disk = '4GiB'";

    #[track_caller]
    fn assert_explained(from: &str, to: &str, expected: &str) {
        Scenario::parse(VALID).unwrap();
        let error = Scenario::parse(&VALID.replace(from, to)).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
        assert!(error.len() < 400, "{error}");
    }

    #[test]
    fn bare_number_gets_an_example_of_its_unit() {
        assert_explained(
            "'1s'",
            "1",
            "faults.at.lasts (line 16): expected a duration such as \"400ms\" or \"1s..3s\", but \
             found 1",
        );
        assert_explained("'40/s'", "40", "traffic.orders: expected a rate such as \"2400/s\"");
        assert_explained(
            "'10%'",
            "0.1",
            "traffic.shares.void: expected a share such as \"2.5%\", but found 0.1",
        );
        assert_explained("'4GiB'", "4", "guards.disk (line 20): expected a size such as");
    }

    #[test]
    fn wrong_type_is_described_in_plain_words() {
        assert_explained("= 3", "= '3'", "number from 0 to 65535, but found the text \"3\"");
        assert_explained("= 3", "= -3", "number from 0 to 65535, but found -3");
        assert_explained("= 3", "= 3\ntls = 'yes'", "cluster.tls (line 5): expected true or false");
        assert_explained("shares.void", "shares", "traffic.shares: expected a table");
        assert_explained("'kill-leader'", "1", "expected a name in quotes");
        assert_explained("orders = '40/s'", "arrivals = 1", "expected a name in quotes");
    }

    #[test]
    fn wrong_brackets_are_corrected() {
        assert_explained("[[faults.at]]", "[faults.at]", "write [[faults.at]], with double");
        assert_explained("[[faults.at]]", "[faults.at]\n[faults.at]", "such as [[faults.at]]");
        assert_explained("[[faults.at]]", "[[faults]]", "write [[faults.at]], [[faults.random]]");
        assert_explained("[cluster]", "[[cluster]]", "write [cluster], with single");
        assert_explained("[traffic]", "[[traffic]]", "write [traffic], with single");
    }

    #[test]
    fn misspelt_name_gets_the_closest_one() {
        for (right, wrong) in [
            ("kill-leader", "kill_leader"),
            ("kill-leader", "KillLeader"),
            ("kill-leader", "leader-kill"),
            ("warm_up", "warmup"),
            ("guards", "gaurds"),
            ("like", "liek"),
            ("void", "voids"),
            ("snapshot_installs", "snapshot-installs"),
        ] {
            assert_explained(right, wrong, &format!("`{wrong}`; did you mean `{right}`?"));
        }
        assert_explained("kill-leader", "zone-down", "`zone-down`; see docs/drills/faults.md");
        assert_explained("settle", "cool_down", "unknown key `cool_down`; expected one of ");
    }

    #[test]
    fn missing_key_is_named() {
        assert_explained("at = '2s'", "", "the key `at` is missing");
    }

    #[test]
    fn syntax_error_shows_its_line() {
        assert_explained("'1s'", "'1s", "line 16");
    }
}
