//! The commands and arguments of a clap program, read from its help without reading any
//! description.
//!
//! ```text
//! order list:                              the command exists
//! order list: --limit VALUE                a flag that takes a value; without VALUE, a flag that needs none
//! order list: --state=issued               a possible value
//! order list: --server env STAMPEDE_SERVER an environment variable
//! order get: #1 VALUE                      the first positional argument
//! ```
//!
//! The help may hide a command, a flag or an alias that still works. So a released fact that the
//! help no longer shows is put to the parser itself, followed by `--help` so that nothing runs.

use std::process::{Command, Output, Stdio};

use super::contract::{self, ADVICE, Facts};

const ACCEPTED: &str = "commands.txt";
const REQUIRED: &str = "required-arguments.txt";

/// Fails if a released command line no longer parses. `hidden` names the commands that no help
/// lists.
pub(crate) fn check(program: &str, hidden: &[&str]) {
    let released = contract::released(ACCEPTED);
    let released_commands: Facts = released.iter().map(|fact| split(fact).0.to_owned()).collect();

    let mut accepted = Facts::new();
    let mut required = Facts::new();
    let mut visited = Facts::new();
    let mut pending: Vec<String> = released_commands.iter().cloned().collect();
    pending.extend(hidden.iter().chain(&[""]).map(|&command| command.to_owned()));
    let globals = arguments(&String::from_utf8_lossy(&ask_for_help(program, "", &[]).stdout));
    while let Some(command) = pending.pop() {
        if !visited.insert(command.clone()) {
            continue;
        }
        let output = ask_for_help(program, &command, &[]);
        let help = String::from_utf8_lossy(&output.stdout);
        if !output.status.success() {
            continue;
        }
        let fact = |argument: String| format!("{command}: {argument}").trim_end().to_owned();
        let shown = arguments(&help);
        let hidden = hidden_globals(program, &command, &shown, &globals);
        accepted.extend([String::new()].into_iter().chain(shown).chain(hidden).map(fact));
        required.extend(required_arguments(&help).into_iter().map(fact));
        pending.extend(
            subcommands(&help).map(|name| format!("{command} {name}").trim_start().to_owned()),
        );
    }

    let was_required = contract::released(REQUIRED);
    let is_new = |fact: &&String| {
        released_commands.contains(split(fact).0)
            && !was_required.iter().any(|old| implies(old, fact))
    };
    let newly_required: Vec<&String> = required.iter().filter(is_new).collect();
    assert!(
        newly_required.is_empty(),
        "\nNewly required by a released command: {newly_required:#?}\n{ADVICE}\n"
    );

    contract::check_with(ACCEPTED, &accepted, |fact| {
        accepted.contains(fact) || parser_accepts(program, fact)
    });
    contract::record(REQUIRED, &required);
}

/// The facts about those options of the program that a command accepts without showing them.
fn hidden_globals(
    program: &str,
    command: &str,
    shown: &[String],
    globals: &[String],
) -> Vec<String> {
    let flag_of = |fact: &str| fact.split([' ', '=']).next().unwrap().to_owned();
    let flags = globals.iter().filter(|fact| fact.ends_with(" VALUE") && !shown.contains(fact));
    let accepted: Vec<String> = flags
        .filter(|fact| parser_accepts(program, &format!("{command}: {fact}")))
        .map(|fact| flag_of(fact))
        .collect();
    globals.iter().filter(|fact| accepted.contains(&flag_of(fact))).cloned().collect()
}

fn split(fact: &str) -> (&str, &str) {
    let (command, argument) = fact.split_once(':').unwrap();
    (command, argument.trim())
}

/// Whether a caller who met the `old` requirement meets the `new` one. Each lists alternatives:
/// `--file|--sha256`.
fn implies(old: &str, new: &str) -> bool {
    let (old_command, old) = split(old);
    let (new_command, new) = split(new);
    old_command == new_command
        && old.split('|').all(|given| new.split('|').any(|allowed| allowed == given))
}

fn ask_for_help(program: &str, command: &str, arguments: &[&str]) -> Output {
    let mut process = Command::new(program);
    process.args(command.split_whitespace()).args(arguments).arg("--help");
    // A wide terminal keeps each description on one line.
    process.env("NO_COLOR", "1").env("COLUMNS", "10000").stdin(Stdio::null()).output().unwrap()
}

fn parser_accepts(program: &str, fact: &str) -> bool {
    let (command, argument) = split(fact);
    match argument.split(' ').collect::<Vec<_>>()[..] {
        [flag, "VALUE"] if flag.starts_with('-') => {
            // clap says "invalid value" only about a flag that it knows and that takes one.
            let output = ask_for_help(program, command, &[&format!("{flag}=1")]);
            output.status.success()
                || String::from_utf8_lossy(&output.stderr).contains("invalid value")
        }
        [flag] if flag.starts_with('-') => ask_for_help(program, command, &[flag]).status.success(),
        _ => false,
    }
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// The rows that start with a name, under any heading but that of the examples.
fn subcommands(help: &str) -> impl Iterator<Item = &str> {
    let lists = help.split("\n\n").skip_while(|block| !block.starts_with("Usage:"));
    let lists = lists.filter(|block| {
        block.lines().next().is_some_and(|heading| heading.ends_with(':') && heading != "Examples:")
    });
    let rows = lists.flat_map(str::lines).filter(|line| indent(line) == 2);
    let names = rows.filter_map(|line| line.split_whitespace().next());
    names.filter(|name| name.starts_with(|c: char| c.is_ascii_lowercase()) && *name != "help")
}

/// The facts about every flag and positional argument of one command.
fn arguments(help: &str) -> Vec<String> {
    let mut facts = Vec::new();
    // Names of the argument that the current line describes.
    let mut names: Vec<String> = Vec::new();
    let mut positionals = 0;
    let mut is_in_value_list = false;
    for line in help
        .lines()
        .skip_while(|line| !line.starts_with("Usage:"))
        .take_while(|line| *line != "Examples:")
    {
        let text = line.trim();
        let is_flag = matches!(indent(line), 2 | 6) && text.starts_with('-');
        let is_positional = indent(line) == 2 && text.starts_with(['<', '[']);
        let words = text.split("  ").next().unwrap().split([' ', ',']);
        if is_flag {
            let flags = words
                .clone()
                .filter(|word| word.starts_with('-') && !["-h", "--help"].contains(word));
            names = flags.map(|flag| flag.trim_end_matches('.').to_owned()).collect();
            let value = words.clone().find(|word| word.starts_with(['<', '[']));
            if value.is_some() {
                facts.extend(names.iter().map(|name| format!("{name} VALUE")));
            }
            if value.is_none_or(|value| value.starts_with('[')) {
                facts.extend(names.clone());
            }
        } else if is_positional {
            for _ in words {
                positionals += 1;
                names = vec![format!("#{positionals}")];
                facts.push(format!("#{positionals} VALUE"));
            }
        }

        let mut values: Vec<&str> =
            note(text, "possible values").map_or(Vec::new(), |list| list.split(", ").collect());
        match text.strip_prefix("- ") {
            Some(item) if is_in_value_list => values.extend(item.split(':').next()),
            _ => {
                is_in_value_list =
                    text == "Possible values:" || (is_in_value_list && !text.is_empty())
            }
        }
        if let Some(name) = names.last() {
            facts.extend(values.iter().map(|value| format!("{name}={value}")));
            facts.extend(
                note(text, "env")
                    .map(|variable| format!("{name} env {}", variable.split('=').next().unwrap())),
            );
        }
    }
    facts
}

/// The content of a note that clap appends to a description, such as `[env: NAME=]`.
fn note<'a>(text: &'a str, label: &str) -> Option<&'a str> {
    text.split_once(&format!("[{label}: "))?.1.split(']').next()
}

/// What the usage line shows outside square brackets.
fn required_arguments(help: &str) -> Vec<String> {
    let (_, usage) = help.split_once("Usage:").expect("the help has a usage line");
    // A long one continues on lines that are indented further than an alternative usage.
    let usage = usage.replace("\n         ", " ");
    let usage = usage.lines().next().unwrap();
    let mut required: Vec<String> = Vec::new();
    let mut positionals = 0;
    let mut follows_flag = false;
    for word in usage_words(usage) {
        if word.starts_with('-') {
            required.push(word.to_owned());
        } else if word.starts_with("<-") {
            let flags = word.split(['<', '>', '|', ' ']).filter(|part| part.starts_with('-'));
            required.push(flags.collect::<Vec<_>>().join("|"));
        } else if word.starts_with('<') && !follows_flag {
            positionals += 1;
            required.push(format!("#{positionals}"));
        }
        follows_flag = word.starts_with('-');
    }
    required
}

/// Splits at spaces outside brackets, so that `<--file <FILE>|--sha256 <HEX>>` is one word.
fn usage_words(usage: &str) -> impl Iterator<Item = &str> {
    let mut depth = 0;
    usage.split(move |character| {
        depth +=
            i32::from(matches!(character, '<' | '[')) - i32::from(matches!(character, '>' | ']'));
        character == ' ' && depth == 0
    })
}

#[test]
fn both_help_layouts_give_the_same_facts_whatever_their_wording() {
    let compact = "\
Usage: tool apply [OPTIONS] --to <NODE> <--file <FILE>|--hash <HEX>> <ID>

Arguments:
  <ID>  Which one

Options:
  -o, --output <FORMAT>  Not --yes [env: FORMAT=] [possible values: table, json]
      --yes              Do not ask
";
    let spacious = "\
Apply it.

Usage: tool apply [OPTIONS] --to <TARGET>
         <--file <PATH>|--hash <DIGEST>> <ORDER>

Arguments:
  <ORDER>
          Order id

Output:
  -o, --output <OUTPUT>
          --other is a different flag

          Possible values:
          - table: For people
          - json

          [env: FORMAT=json]

      --yes
          - skips the prompt
";
    let expected = [
        "#1 VALUE",
        "--output VALUE",
        "--output env FORMAT",
        "--output=json",
        "--output=table",
        "--yes",
        "-o VALUE",
    ];
    for help in [compact, spacious] {
        assert_eq!(Facts::from_iter(arguments(help)), Facts::from(expected.map(str::to_owned)));
        assert_eq!(required_arguments(help), ["--to", "--file|--hash", "#1"]);
    }
    assert!(implies("apply: --file", "apply: --file|--hash"));
    assert!(!implies("apply: --file|--hash", "apply: --file"));
}

#[test]
fn commands_are_found_under_any_heading() {
    let help = "\
Usage: tool <COMMAND>

Sales:
  order  Place
         orders
  help   Explain

Finance:
  refund  List refunds

Options:
  -h, --help  Print help

Examples:
  tool order
";
    assert_eq!(subcommands(help).collect::<Vec<_>>(), ["order", "refund"]);
}
