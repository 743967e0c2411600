//! Links of the manual: every relative link, anchor, cited path and `make` target exists.

use std::path::Path;

use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag, TagEnd};

use super::source::{CODE, assert_clean, entries, files_under, read, root};

/// Inline code that begins with one of these is a path from the repository's root.
const TOP_FOLDERS: [&str; 8] =
    ["src/", "chaos/", "tests/", "benches/", "proto/", "docs/", "cluster-config/", ".ci/"];
const SUMMARY: &str = "docs/SUMMARY.md";

fn pages() -> Vec<String> {
    let top_level = entries(".")
        .into_iter()
        .filter(|path| path.ends_with(".md"))
        .map(|path| path.replacen("./", "", 1));
    top_level.chain(files_under(&["docs", "chaos", "cluster-config", "examples"], "md")).collect()
}

/// Returns the anchors of a page's headings, as GitHub derives them.
fn anchors(markdown: &str) -> Vec<String> {
    let mut anchors = Vec::new();
    let mut heading = String::new();
    for event in Parser::new_ext(markdown, Options::ENABLE_TABLES) {
        match event {
            Event::Start(Tag::Heading { .. }) => heading.clear(),
            Event::Text(text) | Event::Code(text) => heading.push_str(&text),
            Event::End(TagEnd::Heading(_)) => {
                let kept = heading
                    .to_lowercase()
                    .replace(|c: char| !c.is_alphanumeric() && !" -_".contains(c), "");
                anchors.push(kept.replace(' ', "-"));
            }
            _ => {}
        }
    }
    anchors
}

fn link_resolves(page: &str, link: &str) -> bool {
    let (file, anchor) =
        link.split_once('#').map_or((link, None), |(file, anchor)| (file, Some(anchor)));
    let target = if file.is_empty() {
        Path::new(page).to_owned()
    } else {
        Path::new(page).with_file_name(file)
    };
    root().join(&target).exists()
        && anchor.is_none_or(|anchor| {
            anchors(&read(target.to_str().unwrap())).iter().any(|found| found == anchor)
        })
}

/// Returns the links and cited paths in `markdown` that lead nowhere from `page`.
fn broken(page: &str, markdown: &str) -> Vec<String> {
    let is_path = |code: &str| {
        TOP_FOLDERS.iter().any(|top| code.starts_with(top)) && !code.contains([' ', '*', '{', '<'])
    };
    let broken =
        Parser::new_ext(markdown, Options::ENABLE_TABLES).filter_map(|event| match event {
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                (!dest_url.contains("://") && !link_resolves(page, &dest_url)).then_some(dest_url)
            }
            Event::Code(code) => {
                (is_path(&code) && !root().join(&*code).exists() && !link_resolves(page, &code))
                    .then_some(code)
            }
            _ => None,
        });
    broken.map(|target| format!("{page}: {target} does not exist")).collect()
}

#[test]
fn links_and_paths_in_the_manual_exist() {
    assert_clean(&pages().iter().flat_map(|page| broken(page, &read(page))).collect::<Vec<_>>());
}

#[test]
fn broken_links_anchors_and_paths_are_found() {
    let page = "docs/contributing/development.md";
    assert_eq!(
        broken(page, "[a](../../README.md) [b](#profiles) `src/main.rs` [c](https://example.org)"),
        [""; 0]
    );
    assert_eq!(
        broken(page, "[a](README.md) [b](storage.md#profiles) ![c](no.png) `src/no.rs`").len(),
        4
    );
}

/// Returns the inline code of a page, and the lines of its shell blocks.
fn commands(markdown: &str) -> Vec<String> {
    let mut commands = Vec::new();
    let mut is_shell = false;
    for event in Parser::new_ext(markdown, Options::ENABLE_TABLES) {
        match event {
            Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(language))) => {
                is_shell = ["sh", "console"].contains(&&*language);
            }
            Event::End(TagEnd::CodeBlock) => is_shell = false,
            Event::Text(text) if is_shell => commands.extend(text.lines().map(str::to_owned)),
            Event::Code(code) => commands.push(code.to_string()),
            _ => {}
        }
    }
    commands
}

/// Returns the targets of each `make` command on a page. They end at a variable or a comment.
fn make_targets(markdown: &str) -> Vec<String> {
    let is_target = |word: &&str| word.chars().all(|c| c.is_ascii_lowercase() || c == '-');

    let mut targets = Vec::new();
    for command in commands(markdown) {
        if let Some(arguments) = command.trim_start_matches("$ ").strip_prefix("make ") {
            targets.extend(arguments.split_whitespace().take_while(is_target).map(str::to_owned));
        }
    }
    targets
}

#[test]
fn make_targets_in_the_manual_exist() {
    let makefile = read("Makefile");
    let exists = |target: &str| makefile.contains(&format!("\n{target}:"));

    // The changelog also names the targets of earlier releases.
    let mut violations = Vec::new();
    for page in pages().iter().filter(|page| *page != "CHANGELOG.md") {
        let missing = make_targets(&read(page)).into_iter().filter(|target| !exists(target));
        violations.extend(missing.map(|target| format!("{page}: make has no target {target}")));
    }
    assert_clean(&violations);
}

#[test]
fn make_targets_are_found_in_commands_but_not_in_prose() {
    let page = "make sure of `make a b`\n\n```console\n$ make c X=\"y z\"\nmake d-e # f\n```";
    assert_eq!(make_targets(page), ["a", "b", "c", "d-e"]);
}

/// mdBook leaves out a page that its summary does not list. `.ci/book` adds the runbooks. The
/// drill tool's README is about its source, and the manual's is for repository browsers.
#[test]
fn summary_lists_every_page() {
    let summary = read(SUMMARY);
    let is_listed = |page: &str| {
        let link = page
            .strip_prefix("docs/")
            .map_or_else(|| format!("(../{page})"), |inside| format!("({inside})"));
        summary.contains(&link)
    };
    let is_chapter = |page: &str| {
        ![SUMMARY, "docs/README.md"].contains(&page)
            && !page.contains("/runbooks/")
            && !page.starts_with("chaos/")
    };
    let missing = pages().into_iter().filter(|page| is_chapter(page) && !is_listed(page));
    assert_clean(
        &missing.map(|page| format!("{SUMMARY} does not list {page}")).collect::<Vec<_>>(),
    );
}

#[test]
fn pages_cited_in_code_and_configuration_exist() {
    let places = [&CODE[..], &["proto", "cluster-config"]].concat();
    let mut violations = Vec::new();
    let files =
        ["rs", "proto", "toml", "yml"].into_iter().flat_map(|kind| files_under(&places, kind));
    // The recording of a release is never edited, so it cites the pages of its time.
    for path in files.filter(|path| !path.contains("/released/")) {
        let text = read(&path);
        let words = text
            .split(|c: char| !c.is_alphanumeric() && !"/-_.#".contains(c))
            .map(|word| word.trim_end_matches('.'));
        let cited = words.filter(|word| word.starts_with("docs/") && word.contains(".md"));
        violations.extend(
            cited
                .filter(|page| !link_resolves("README.md", page))
                .map(|page| format!("{path}: {page} does not exist")),
        );
    }
    assert_clean(&violations);
}
