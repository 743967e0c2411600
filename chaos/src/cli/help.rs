//! The sections that follow the flags in a command's help: examples and exit codes.

pub(crate) const EXAMPLES: &str = "Examples:
  # Run a short drill on three local nodes, and look at the result
  stampede-chaos run smoke
  stampede-chaos show

  # Find how many purchases a second they take with one node down
  stampede-chaos capacity --p99 1s --down 1

  # See what else can run
  stampede-chaos scenarios";

pub(crate) const RUN_EXAMPLES: &str = "Examples:
  # Run a built-in scenario; only a safety violation fails it
  stampede-chaos run smoke --fail-on safety

  # Repeat the buyers and the fault schedule of an earlier run
  stampede-chaos run leader-kill --seed 7

  # Drill a cluster that runs under Docker Compose
  stampede-chaos run weekly --target compose --confirm stampede";

pub(crate) const CAPACITY: &str =
    "The rate rises in steps until the goal is missed. Every purchase is checked for
safety, as in a drill. See docs/drills/capacity.md.

Examples:
  # Measure three local nodes, of which one is down
  stampede-chaos capacity --p99 1s --down 1

  # Ask whether a deployed cluster takes 2,000 purchases a second
  stampede-chaos capacity --down 1 --max-rate 2000/s --cluster prod/drill.toml

Exit codes:
  0    a rate was found, which may be a lower bound, and safety held
  1    an invariant was violated
  2    no rate met the goal, the search ended early, or safety is inconclusive
  3    the tool or its environment failed
  4    a guard refused the run, or stopped it and cleaned up
  5    clean-up left something behind
  64   usage error
  130  interrupted";

pub(crate) const SHOW_EXAMPLES: &str = "Examples:
  # Show the newest run
  stampede-chaos show

  # Print the results of another run for a script
  stampede-chaos show runs/monday --output json";

pub(crate) const DIFF: &str = "Examples:
  # Judge a new build by the three or more runs in each folder
  stampede-chaos diff runs/old runs/new

Exit codes:
  0    the second build is no worse, or two single runs were shown
  1    the second build is worse, beyond the spread of the runs
  2    a folder has too few runs, or the folders' scenarios differ
  3    a run cannot be read
  64   usage error";

pub(crate) const EXPORT: &str = "Each call has its client, request, response, start, end and \
                                 outcome: ok, failed
(it had no effect) or unknown (it may take effect, even after its end). The last
line says whether the history is complete. See docs/drills/export.md.

Examples:
  # Print the history of a run
  stampede-chaos export runs/monday

Exit codes:
  0    the export is complete, or its reader closed the pipe
  2    the history is torn, corrupt or unfinished; its readable part was written
  3    the run cannot be read, or the output cannot be written
  64   usage error";

pub(crate) const SHRINK_EXAMPLES: &str = "Examples:
  # Spend at most half an hour on a failed run
  stampede-chaos shrink runs/monday --time-max 30min";

pub(crate) const PLAN_EXAMPLES: &str = "Examples:
  # Validate a scenario file, and print its schedule
  stampede-chaos plan my-pause.toml

  # Print when the faults of a built-in scenario fire with another seed
  stampede-chaos plan swarm --seed 7

  # Print what a drill would do to a deployed cluster
  stampede-chaos plan weekly --cluster prod/drill.toml";

pub(crate) const SUITE_EXAMPLES: &str = "Examples:
  # Run the built-in scenarios once each
  stampede-chaos suite --seeds 1

  # Run two scenarios with the seeds 11 to 20
  stampede-chaos suite leader-kill bridge --first-seed 11 --seeds 10";

pub(crate) const EXPLORE: &str = "Examples:
  # Try new seeds for two hours
  stampede-chaos explore --for 2h

  # Run the seeds 100 to 104, and print the summary for a script
  stampede-chaos explore --first-seed 100 --seeds 5 --no-shrink --output json

Each run exits as `run --fail-on safety` does, and the most severe code is the
command's. See docs/drills/running.md.";

pub(crate) const HEAL_EXAMPLES: &str = "Examples:
  # Clean up after every killed run in target/drills
  stampede-chaos heal

  # Also undo the faults that a run left in an existing cluster
  stampede-chaos heal --cluster production.toml";

const EXIT_CODES: &str = "Exit codes:
  0    held: the run passed
  1    an invariant was violated, or an objective missed
  2    inconclusive: for example, a required fault did not take effect or an
       outcome stayed unknown
  3    the tool or its environment failed
  4    a guard refused the run, or stopped it and cleaned up
  5    clean-up left something behind
  64   usage error
  130  interrupted

With --fail-on safety, a missed or inconclusive objective (recovery time, latency, goodput) does \
                          not affect the exit code.";

pub(crate) const SHRINK_EXIT_CODES: &str = "Exit codes:
  0    the smallest scenario was written
  2    the failure did not recur, or this machine cannot run the scenario
  3    the tool or its environment failed
  5    clean-up left something behind
  64   usage error, or the run violated no invariant
  130  interrupted; the smallest scenario so far is kept";

/// Appends the exit codes of a drill to a command's examples.
pub(crate) fn with_exit_codes(examples: &str) -> String {
    format!("{examples}\n\n{EXIT_CODES}")
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, Parser};
    use stampede_chaos_scenario::Scenario;

    use crate::arguments::{Cli, Command};

    fn all_commands() -> Vec<clap::Command> {
        let mut root = Cli::command().term_width(80);
        root.build();
        root.get_subcommands().cloned().chain([root.clone()]).collect()
    }

    #[test]
    fn every_example_parses_and_names_scenarios_that_exist() {
        let mut with_examples = Vec::new();
        for command in all_commands() {
            let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
            for example in
                help.lines().map(str::trim).filter(|line| line.starts_with("stampede-chaos"))
            {
                let parsed = Cli::try_parse_from(example.split(' '))
                    .unwrap_or_else(|error| panic!("{example}: {error}"));
                let scenarios = match parsed.command {
                    Command::Run(arguments) => vec![arguments.scenario],
                    Command::Plan { scenario, .. } => vec![scenario],
                    Command::Suite { scenarios, .. } => scenarios,
                    _ => Vec::new(),
                };
                assert!(
                    scenarios.iter().all(|name| name.contains('.') || Scenario::load(name).is_ok()),
                    "{example}"
                );
                with_examples.push(command.get_name().to_owned());
            }
        }
        with_examples.dedup();
        assert_eq!(
            with_examples,
            [
                "run",
                "capacity",
                "show",
                "diff",
                "export",
                "shrink",
                "plan",
                "suite",
                "explore",
                "heal",
                "stampede-chaos"
            ]
        );
    }

    #[test]
    fn help_fits_a_terminal_of_80_columns() {
        for mut command in all_commands().into_iter().filter(|command| !command.is_hide_set()) {
            let help = format!("{}\n{}", command.render_help(), command.render_long_help());
            let long: Vec<&str> = help.lines().filter(|line| line.chars().count() > 80).collect();
            assert_eq!(long, [""; 0], "{}", command.get_name());
        }
    }
}
