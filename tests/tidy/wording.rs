//! Wording: standard terms in text, a header for every module, and nothing unfinished.

use super::source::{CODE, SOURCES, assert_clean, files_under, read, without_tests};

/// Phrases that have a standard equivalent. `docs/reference/glossary.md` has the project's terms.
const BANNED: [(&[&str], &str); 14] = [
    (&["turn away", "turns away", "turned away", "turning away"], "shed, reject"),
    (&["let in", "lets in"], "admit"),
    (&["under way", "on its way", "on their way"], "in flight"),
    (&["owed back"], "refund due"),
    (&["in vain"], "unsuccessfully"),
    (&["anew"], "again"),
    (&["mend", "mends", "mended"], "repair"),
    (&["stand still", "stands still", "stood still"], "stall"),
    (&["patience"], "timeout"),
    (&["office"], "leadership"),
    (&["whoever"], "the caller, the node"),
    (&["somebody", "anybody", "everybody"], "a client, an operator"),
    (&["for ever"], "forever"),
    (&["the judge"], "the checker"),
];
/// A header opens with a noun, not with one of these.
const BANNED_OPENINGS: [&str; 8] =
    ["What", "Who", "Whom", "How", "Whether", "Of", "Which", "Where"];
const COMMENT_COLUMNS_MAX: usize = 100;

/// Returns each banned phrase with its line and its replacement. A phrase may span lines. Released
/// names such as `stampede_webhook_turned_away` are single words, so they do not match.
fn banned_phrases(text: &str) -> Vec<(usize, &'static str, &'static str)> {
    let text = text.to_lowercase();
    let is_separator = |c: char| !c.is_alphanumeric() && !"_.,;:".contains(c);
    let words: Vec<(usize, &str)> = (1..)
        .zip(text.lines())
        .flat_map(|(number, line)| line.split(is_separator).map(move |word| (number, word)))
        .collect();
    let words: Vec<_> = words.into_iter().filter(|(_, word)| !word.is_empty()).collect();
    let mut found = Vec::new();
    for (phrases, instead) in BANNED {
        for phrase in phrases {
            let wanted: Vec<&str> = phrase.split(' ').collect();
            let (last, leading) = wanted.split_last().unwrap();
            let matches = |window: &&[(usize, &str)]| {
                window.iter().zip(leading).all(|((_, word), wanted)| word == wanted)
                    && window[leading.len()].1.trim_end_matches(['.', ',', ';', ':']) == *last
            };
            found.extend(
                words
                    .windows(wanted.len())
                    .filter(matches)
                    .map(|window| (window[0].0, *phrase, instead)),
            );
        }
    }
    found
}

#[test]
fn text_uses_standard_terms() {
    let places = [
        &CODE[..],
        &["proto", "docs", "cluster-config", "README.md", "CONTRIBUTING.md", "Cargo.toml"],
    ]
    .concat();
    let files = ["rs", "proto", "md", "toml", "yml", "json", "js"]
        .into_iter()
        .flat_map(|kind| files_under(&places, kind));
    let mut violations = Vec::new();
    for path in files
        .filter(|path| path != "tests/tidy/wording.rs" && !path.contains("compatibility/released/"))
    {
        let found = banned_phrases(&read(&path)).into_iter();
        violations.extend(found.map(|(line, phrase, instead)| {
            format!("{path}:{line}: \"{phrase}\": write \"{instead}\"")
        }));
    }
    assert_clean(&violations);
}

#[test]
fn banned_phrases_are_found_across_lines_but_not_inside_names() {
    assert_eq!(banned_phrases("/// It is Turned\n/// away."), [(1, "turned away", "shed, reject")]);
    assert_eq!(
        banned_phrases("stampede_webhook_turned_away_total, recommended for every node"),
        []
    );
}

#[test]
fn findings_of_a_drill_have_no_debug_text() {
    let mut violations = Vec::new();
    for path in files_under(&["chaos/src/checks"], "rs") {
        if path.ends_with("tests.rs") || path.ends_with("fixtures.rs") {
            continue;
        }
        for (number, line) in (1..).zip(without_tests(&read(&path)).lines()) {
            if line.contains(":?}") {
                violations.push(format!("{path}:{number}: describe the value with `plain`"));
            }
        }
    }
    assert_clean(&violations);
}

#[test]
fn every_module_header_opens_with_a_noun() {
    let mut violations = Vec::new();
    for path in files_under(&SOURCES, "rs") {
        match read(&path).strip_prefix("//! ").and_then(|header| header.split_whitespace().next()) {
            None => violations.push(format!("{path}: no header says what the module is")),
            Some(word) if BANNED_OPENINGS.contains(&word) => {
                violations.push(format!("{path}: the header opens with \"{word}\""))
            }
            Some(_) => {}
        }
    }
    assert_clean(&violations);
}

#[test]
fn comments_are_wrapped() {
    let mut violations = Vec::new();
    for path in files_under(&SOURCES, "rs") {
        for (number, line) in (1..).zip(read(&path).lines()) {
            let is_table_row = line.ends_with('|');
            if line.trim_start().starts_with("//")
                && !is_table_row
                && line.chars().count() > COMMENT_COLUMNS_MAX
            {
                violations.push(format!(
                    "{path}:{number}: wrap the comment at {COMMENT_COLUMNS_MAX} columns"
                ));
            }
        }
    }
    assert_clean(&violations);
}

#[test]
fn nothing_is_unfinished() {
    // Split, so that this file does not match itself.
    let banned = [
        concat!("FIX", "ME"),
        concat!("TO", "DO"),
        concat!("XX", "X"),
        concat!("dbg", "!("),
        // An ignored test gives its reason.
        concat!("#[ign", "ore]"),
        concat!("allow(dead", "_code"),
    ];
    let mut violations = Vec::new();
    for path in files_under(&CODE, "rs") {
        for (number, line) in (1..).zip(read(&path).lines()) {
            violations.extend(
                banned
                    .iter()
                    .filter(|word| line.contains(**word))
                    .map(|word| format!("{path}:{number}: `{word}`")),
            );
        }
    }
    assert_clean(&violations);
}
