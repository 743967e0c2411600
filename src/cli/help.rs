//! Layout of the help and of the manual pages: groups of commands, examples, and the global options
//! that each command shows.
//!
//! Arguments are parsed without any of this, so an option that is hidden here is still accepted.

use clap::error::ErrorKind;
use clap::{Arg, Command, CommandFactory as _};

use super::Cli;

/// The top-level commands by heading. By itself, clap lists all commands under one heading.
const GROUPS: [(&str, &[&str]); 7] = [
    ("Getting started", &["demo", "node", "sealer", "init", "config", "generate", "version"]),
    (
        "Cluster",
        &["install", "status", "health", "leader", "drain", "undrain", "member", "upgrade"],
    ),
    ("Sales", &["series", "order", "stamp", "settings", "portal", "events"]),
    ("Finance", &["payment", "refund", "reconcile", "books", "report", "webhook", "audit"]),
    ("Backup and recovery", &["backup", "recover", "repair"]),
    ("Security", &["cert", "key", "context", "serial-key"]),
    ("Diagnostics", &["top", "check", "log-level", "debug"]),
];

/// The global options for calls to a node.
const CONNECTION: &[&str] = &["server", "admin", "context", "tls_dir", "api_key_file", "timeout"];

/// Ids of global options, and the commands on which they have no effect. A command stands for its
/// subcommands too.
const UNUSED_OPTIONS: [(&[&str], &[&str]); 14] = [
    (&["server", "admin", "context", "output"], &["install"]),
    (&["admin", "context", "timeout", "output"], &["sealer"]),
    (CONNECTION, &["node", "demo", "config", "generate", "version", "repair", "audit verify"]),
    (CONNECTION, &["cert create-ca", "cert create-node", "cert signing", "cert inspect"]),
    (&["server"], &["cert"]),
    (CONNECTION, &["recover compare", "recover plan", "recover apply"]),
    (&["server"], &["recover status", "recover resume"]),
    (
        CONNECTION,
        &[
            "backup verify",
            "backup prune",
            "backup restore",
            "backup keygen",
            "context use",
            "context list",
            "context delete",
        ],
    ),
    (&["admin", "context", "tls_dir", "api_key_file"], &["backup list"]),
    (&["context", "timeout"], &["context"]),
    (&["output"], &["node", "demo", "config", "generate", "events", "portal events"]),
    (
        &["admin"],
        &[
            "order place",
            "order pay",
            "order get",
            "order cancel",
            "payment get",
            "stamp",
            "webhook",
            "recover receipts",
            "portal events",
        ],
    ),
    (
        &["server"],
        &[
            "init",
            "status",
            "health",
            "leader",
            "drain",
            "undrain",
            "member",
            "upgrade",
            "top",
            "check",
            "log-level",
            "debug",
        ],
    ),
    (
        &["server"],
        &[
            "series",
            "settings",
            "portal quota",
            "portal webhook",
            "events",
            "order list",
            "order history",
            "payment list",
            "refund list",
            "refund claim",
            "books",
            "report",
            "webhook",
            "audit",
            "backup",
            "key",
            "serial-key",
        ],
    ),
];

/// Width of a usage line, which clap does not wrap.
const USAGE_COLUMNS: usize = 80;

const FIRST_STEPS: &str = "\
New to stampede? `stampede demo` starts a cluster, and shows what to try on it.
`stampede help COMMAND` explains a command.";

/// Summary for `--help` and the manual page. `docs/reference/cli.md` has the details.
const EXIT_CODES: &str = "\
Exit codes:
   0  success
   1  failed, or refused by the ledger
   2  usage error
   3  unreachable: nothing was sent
   4  denied: the credentials are missing or invalid, or the role forbids it
   5  refused for safety
   6  outcome unknown: safe to retry
   7  not found
   8  timed out
   9  invalid configuration
  10  unhealthy
  11  degraded: the cluster works, but lost a voter or cannot tolerate a failure
  12  verification failed

Exit codes of `stampede node`:
  20  disk I/O failed
  21  data on disk is corrupt
  22  the data directory is locked, or is of another node, cluster or format
  23  consensus stopped
  24  removed from the cluster";

/// Builds the `after_help` of a command from command lines. Break a long one with a backslash.
macro_rules! examples {
    ($($line:literal),+ $(,)?) => { concat!("Examples:", $("\n  ", $line),+) };
}
pub(super) use examples;

/// Prints the help or the usage error that the parser has asked for, and exits.
pub(super) fn exit(error: &clap::Error) -> ! {
    if matches!(
        error.kind(),
        ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand
    ) {
        command().get_matches();
    }
    error.exit()
}

/// Returns the commands as the help, the manual and the completions show them.
pub(super) fn command() -> Command {
    let mut built = Cli::command();
    built.build();
    let root = Cli::command()
        .after_help(FIRST_STEPS)
        .after_long_help(format!("{FIRST_STEPS}\n\n{EXIT_CODES}"));
    let globals: Vec<Arg> =
        root.get_arguments().filter(|option| option.is_global_set()).cloned().collect();
    let groups: String =
        GROUPS.iter().map(|(heading, names)| render_group(&root, heading, names)).collect();
    let style = *root.get_styles().get_header();
    let template = format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{groups}{style}Global \
         options:{style:#}\n{{options}}{{after-help}}"
    );
    root.help_template(template).mut_subcommands(|command| lay_out(command, &built, "", &globals))
}

/// Lets clap list some of the commands, so that they are aligned and wrapped like its other lists.
fn render_group(root: &Command, heading: &str, names: &[&str]) -> String {
    let commands = names.iter().filter_map(|name| root.find_subcommand(name));
    let commands =
        commands.enumerate().map(|(order, command)| command.clone().display_order(order));
    let mut group = Command::new("group")
        .disable_help_subcommand(true)
        .subcommands(commands)
        .help_template("{subcommands}");
    let style = root.get_styles().get_header();
    format!("{style}{heading}:{style:#}\n{}\n", group.render_help().ansi())
}

/// Hides the unused global options of a command and of those below it, and wraps their usage lines.
/// `parent` is the parent command after clap has built it, which completes the usage lines.
/// `prefix` is the parent's path.
fn lay_out(mut command: Command, parent: &Command, prefix: &str, globals: &[Arg]) -> Command {
    let path = format!("{prefix}{}", command.get_name());
    let mut built = parent
        .find_subcommand(command.get_name())
        .expect("both trees have the same commands")
        .clone();
    let usage = built.render_usage().to_string();
    if usage.len() > USAGE_COLUMNS {
        command = command.override_usage(wrap_usage(&usage));
    }
    // To hide a global option, add a hidden copy of it to the command. clap prefers a command's own
    // option to a global option with the same id.
    let unused = globals
        .iter()
        .filter(|option| is_unused(option, &path))
        .map(|option| option.clone().hide(true));
    command
        .args(unused)
        .mut_subcommands(|child| lay_out(child, &built, &format!("{path} "), globals))
}

fn is_unused(option: &Arg, path: &str) -> bool {
    let covers = |command: &&str| {
        path.strip_prefix(command).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
    };
    UNUSED_OPTIONS.iter().any(|(ids, commands)| {
        ids.contains(&option.get_id().as_str()) && commands.iter().any(covers)
    })
}

/// Breaks a usage line between its arguments, and returns it without its heading.
fn wrap_usage(usage: &str) -> String {
    const HEADING: &str = "Usage: ";
    const INDENT: &str = "         ";
    let mut arguments: Vec<String> = Vec::new();
    for word in usage.split(' ') {
        match arguments.last_mut() {
            // A value stays with its flag.
            Some(last)
                if word.starts_with('<')
                    && last.rsplit(['<', '|']).next().is_some_and(|flag| flag.starts_with('-')) =>
            {
                *last = format!("{last} {word}");
            }
            _ => arguments.push(word.to_owned()),
        }
    }
    // If a group such as `<--a|--b>` is too wide for one line, wrap it after each `|`.
    let parts = arguments.iter().flat_map(|argument| {
        let is_too_wide = INDENT.len() + argument.len() > USAGE_COLUMNS;
        argument.split_inclusive(move |c: char| is_too_wide && c == '|')
    });
    let mut lines: Vec<String> = Vec::new();
    for argument in parts {
        match lines.last_mut() {
            Some(line) if line.ends_with('|') => lines.push(format!("{INDENT} {argument}")),
            Some(line) if line.len() + 1 + argument.len() <= USAGE_COLUMNS => {
                *line = format!("{line} {argument}")
            }
            Some(_) => lines.push(format!("{INDENT}{argument}")),
            None => lines.push(argument.to_owned()),
        }
    }
    lines.join("\n").trim_start_matches(HEADING).to_owned()
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use clap::Parser as _;
    use stampede_base::exit::Code;
    use strum::IntoEnumIterator;

    use super::*;

    /// Returns every command below `command`, with its path.
    fn descendants(command: &Command) -> Vec<(String, &Command)> {
        let with_children = |child| {
            let name = Command::get_name(child);
            let below = descendants(child).into_iter();
            below
                .map(move |(path, command)| (format!("{name} {path}"), command))
                .chain([(name.to_owned(), child)])
        };
        command.get_subcommands().flat_map(with_children).collect()
    }

    #[test]
    fn every_command_is_in_one_group() {
        let root = Cli::command();
        let mut commands: Vec<_> = root.get_subcommands().map(Command::get_name).collect();
        let mut grouped = GROUPS.map(|(_, names)| names).concat();
        commands.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, commands);
    }

    #[test]
    fn unused_options_name_only_options_and_commands_that_exist() {
        let root = Cli::command();
        let paths: Vec<String> = descendants(&root).into_iter().map(|(path, _)| path).collect();
        for (ids, commands) in UNUSED_OPTIONS {
            assert!(
                ids.iter().all(|id| root.get_arguments().any(|option| option.get_id() == id)),
                "{ids:?}"
            );
            assert!(
                commands.iter().all(|command| paths.iter().any(|path| path == command)),
                "{commands:?}"
            );
        }
        command().debug_assert();
    }

    #[test]
    fn every_example_parses_as_its_own_command() {
        let root = Cli::command();
        let mut with_examples = Vec::new();
        for (path, command) in descendants(&root) {
            let Some(help) = command.get_after_help() else { continue };
            let help = help.to_string().replace("\\\n", "");
            let Some(examples) = help.strip_prefix("Examples:\n") else { continue };
            for example in examples.lines().map(str::trim) {
                assert!(example.starts_with(&format!("stampede {path}")), "{path}: {example}");
                Cli::try_parse_from(example.split_whitespace())
                    .unwrap_or_else(|error| panic!("{example}: {error}"));
            }
            with_examples.push(path);
        }
        for most_used in [
            "node",
            "status",
            "order place",
            "order pay",
            "reconcile",
            "backup create",
            "member replace",
        ] {
            assert!(with_examples.iter().any(|path| path == most_used), "{most_used}");
        }
    }

    /// Adds the command lines that the messages in the code below `folder` quote.
    fn collect_advice(folder: &Path, found: &mut Vec<String>) {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                collect_advice(&path, found);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let source = fs::read_to_string(&path).unwrap().replace("\\\n", "");
                let code = source.lines().take_while(|line| *line != "mod tests {");
                for line in code.filter(|line| !line.trim_start().starts_with("//")) {
                    let quoted = line.split("`stampede ").skip(1);
                    let commands = quoted.filter_map(|rest| rest.split(['`', '"']).next());
                    found.extend(commands.map(str::to_owned));
                }
            }
        }
    }

    /// The test compares words with the command definitions instead of parsing the advice. Advice
    /// has placeholders and omits arguments, so the parser would refuse it.
    #[test]
    fn advice_names_only_commands_and_flags_that_go_together() {
        let mut advice = Vec::new();
        collect_advice(&Path::new(env!("CARGO_MANIFEST_DIR")).join(".."), &mut advice);
        assert!(advice.iter().any(|line| line == "payment get"));
        let mut root = Cli::command();
        root.build();
        for line in &advice {
            let mut command = &root;
            let mut flags = Vec::new();
            for word in line.split_whitespace() {
                if let Some(long) = word.strip_prefix("--") {
                    let flag = command.get_arguments().find(|flag| flag.get_long() == Some(long));
                    flags.push(flag.unwrap_or_else(|| panic!("{line}: no flag {word}")));
                } else if command.has_subcommands() && word.starts_with(char::is_lowercase) {
                    let below = command.find_subcommand(word);
                    command = below.unwrap_or_else(|| panic!("{line}: no command {word}"));
                }
            }
            for flag in &flags {
                let conflicts = command.get_arg_conflicts_with(flag);
                assert!(!conflicts.iter().any(|other| flags.contains(other)), "{line}");
            }
        }
    }

    #[test]
    fn help_lists_every_exit_code() {
        for code in Code::iter() {
            let is_listed =
                EXIT_CODES.split([' ', ';']).any(|word| word == code.number().to_string());
            assert!(is_listed, "{code:?}");
        }
    }
}
