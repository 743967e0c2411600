//! Wording: standard terms in text and names, a header for every module, and nothing unfinished.

use std::collections::BTreeSet;

use syn::punctuated::Punctuated;
use syn::visit::{self, Visit};

use super::source::{CODE, SOURCES, assert_clean, files_under, parse, read, without_tests};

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
/// Words that no name may contain, each with standard equivalents.
const BANNED_IN_NAMES: [(&[&str], &str); 11] = [
    (&["told"], "stderr, message, output, response"),
    (&["lot", "lots"], "shard"),
    (&["figures"], "stats"),
    (&["moments"], "times, call_summaries"),
    (&["unsure"], "inconclusive"),
    (&["door", "doors"], "dialer"),
    (&["hurt", "hurts"], "effect"),
    (&["landed"], "took_effect"),
    (&["judge", "judges", "judged", "judging"], "check"),
    (&["passage", "passages"], "link_state"),
    (&["felt"], "impact"),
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

/// The names that a file declares, each with whether it may be public. Uses are left out, so the
/// names of dependencies and of generated proto code do not count.
#[derive(Default)]
struct Declarations(Vec<(syn::Ident, bool)>);

impl Declarations {
    fn add(&mut self, name: &syn::Ident, visibility: &syn::Visibility) {
        self.0.push((name.clone(), matches!(visibility, syn::Visibility::Public(_))));
    }
}

impl Visit<'_> for Declarations {
    fn visit_item(&mut self, item: &syn::Item) {
        match item {
            syn::Item::Const(item) => self.add(&item.ident, &item.vis),
            syn::Item::Enum(item) => self.add(&item.ident, &item.vis),
            syn::Item::Fn(item) => self.add(&item.sig.ident, &item.vis),
            syn::Item::Macro(item) => self.0.extend(item.ident.clone().map(|name| (name, false))),
            syn::Item::Mod(item) => self.add(&item.ident, &item.vis),
            syn::Item::Static(item) => self.add(&item.ident, &item.vis),
            syn::Item::Struct(item) => self.add(&item.ident, &item.vis),
            syn::Item::Trait(item) => self.add(&item.ident, &item.vis),
            syn::Item::Type(item) => self.add(&item.ident, &item.vis),
            _ => {}
        }
        visit::visit_item(self, item);
    }

    fn visit_item_impl(&mut self, block: &syn::ItemImpl) {
        // The methods of a trait are declared by the trait.
        for item in block.items.iter().filter(|_| block.trait_.is_none()) {
            match item {
                syn::ImplItem::Const(item) => self.add(&item.ident, &item.vis),
                syn::ImplItem::Fn(item) => self.add(&item.sig.ident, &item.vis),
                _ => {}
            }
        }
        visit::visit_item_impl(self, block);
    }

    fn visit_trait_item_fn(&mut self, method: &syn::TraitItemFn) {
        self.0.push((method.sig.ident.clone(), true));
        visit::visit_trait_item_fn(self, method);
    }

    fn visit_variant(&mut self, variant: &syn::Variant) {
        let fields = variant.fields.iter().filter_map(|field| field.ident.as_ref());
        self.0.extend(fields.chain([&variant.ident]).map(|name| (name.clone(), true)));
    }

    fn visit_field(&mut self, field: &syn::Field) {
        field.ident.iter().for_each(|name| self.add(name, &field.vis));
    }

    fn visit_use_rename(&mut self, rename: &syn::UseRename) {
        self.0.push((rename.rename.clone(), false));
    }

    fn visit_pat_ident(&mut self, variable: &syn::PatIdent) {
        self.0.push((variable.ident.clone(), false));
        visit::visit_pat_ident(self, variable);
    }

    /// Reads the arguments of macros such as `assert!`, whose closures declare variables.
    fn visit_macro(&mut self, call: &syn::Macro) {
        let arguments =
            call.parse_body_with(Punctuated::<syn::Expr, syn::Token![,]>::parse_terminated);
        arguments.iter().flatten().for_each(|argument| self.visit_expr(argument));
    }
}

/// Splits a name in snake_case, SCREAMING_CASE or CamelCase into its words, in lower case.
fn words_of(name: &str) -> Vec<String> {
    let letters: Vec<char> = name.chars().collect();
    let is_lower = |at: usize| letters.get(at).is_some_and(char::is_ascii_lowercase);
    let mut spaced = String::new();
    for (at, letter) in letters.iter().enumerate() {
        if at > 0 && letter.is_ascii_uppercase() && (is_lower(at - 1) || is_lower(at + 1)) {
            spaced.push(' ');
        }
        spaced.push(if letter.is_ascii_alphabetic() { letter.to_ascii_lowercase() } else { ' ' });
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}

/// Returns each declared name that contains a banned word, with its line and the replacement. A
/// public name that is in `released` has to stay.
fn banned_names(code: &str, released: &BTreeSet<&str>) -> Vec<(usize, String, &'static str)> {
    let mut declarations = Declarations::default();
    declarations.visit_file(&parse(code));
    let banned = |(ident, is_public): (syn::Ident, bool)| {
        let name = ident.to_string();
        let words = words_of(&name);
        let (_, instead) = BANNED_IN_NAMES
            .iter()
            .find(|(banned, _)| words.iter().any(|word| banned.contains(&&**word)))?;
        (!is_public || !released.contains(&*name))
            .then(|| (ident.span().start().line, name, *instead))
    };
    declarations.0.into_iter().filter_map(banned).collect()
}

#[test]
fn names_use_standard_terms() {
    let (guards, files): (Vec<_>, Vec<_>) =
        files_under(&CODE, "rs").into_iter().partition(|path| path.contains("/released/"));
    let mut violations = Vec::new();
    let has_old_names =
        |path: &str| path.contains("src/released/") || path.ends_with("/deprecated.rs");
    for is_chaos in [false, true] {
        let is_in_crate = |path: &&String| path.starts_with("chaos/") == is_chaos;
        let released: String = guards.iter().filter(is_in_crate).map(|path| read(path)).collect();
        let released = released.split(|c: char| !c.is_alphanumeric() && c != '_').collect();
        for path in files.iter().filter(is_in_crate).filter(|path| !has_old_names(path)) {
            let found = banned_names(&read(path), &released).into_iter();
            violations.extend(found.map(|(line, name, instead)| {
                format!("{path}:{line}: `{name}`: use one of: {instead}")
            }));
        }
    }
    assert_clean(&violations);
}

#[test]
fn banned_words_are_found_in_declared_names_unless_they_are_released() {
    let code = "use parking_lot::Mutex;
        pub struct HTTPDoor { pub told: u8, pub lots: u8, slot: u8 }
        const LOT_MAX: u8 = 1;
        fn plot(told: u8) { assert!(all.any(|was_hurt| was_hurt.figures)) }";
    let found: Vec<_> = banned_names(code, &BTreeSet::from(["told"]))
        .into_iter()
        .map(|(_, name, _)| name)
        .collect();
    assert_eq!(found, ["HTTPDoor", "lots", "LOT_MAX", "told", "was_hurt"]);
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
