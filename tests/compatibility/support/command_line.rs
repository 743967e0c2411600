//! The commands and arguments of a clap program, read from its help without reading any
//! description.
//!
//! ```text
//! order list:                              the command exists
//! order list: --limit VALUE                a flag that takes a value; without VALUE, a flag that needs none
//! order list: --state=issued               a possible value
//! : --server env STAMPEDE_SERVER           an environment variable, of an option of the program
//! order get: #1 VALUE                      the first positional argument
//! ```
//!
//! Every command accepts the program's options, so they are recorded only once.

use std::process::{Command, Stdio};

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
    let globals = arguments(&help(program, ""));
    let mut pending: Vec<String> = hidden.iter().chain(&[""]).map(|&it| it.to_owned()).collect();
    while let Some(command) = pending.pop() {
        let help = help(program, &command);
        let mut own = arguments(&help);
        own.retain(|argument| command.is_empty() || !globals.contains(argument));

        let fact = |argument: String| format!("{command}: {argument}").trim_end().to_owned();
        accepted.extend([String::new()].into_iter().chain(own).map(fact));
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

    contract::check(ACCEPTED, &accepted);
    contract::record(REQUIRED, &required);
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

fn help(program: &str, command: &str) -> String {
    let mut process = Command::new(program);
    process.args(command.split_whitespace()).arg("--help").stdin(Stdio::null());
    // A wide terminal keeps each description on one line.
    process.env("NO_COLOR", "1").env("COLUMNS", "10000");

    let output = process.output().unwrap();
    assert!(output.status.success(), "`{command} --help` failed: {output:?}\n{ADVICE}");
    String::from_utf8(output.stdout).unwrap()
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
