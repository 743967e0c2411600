//! The `scenarios` command: lists the built-in scenarios, each with its hypothesis.

use serde::Serialize;
use stampede_chaos_commands::runs::Format;
use stampede_chaos_scenario::{BUILT_IN, Scenario};

/// The scenarios that an operator needs, in the order in which to try them.
const FOR_OPERATORS: [&str; 6] = [
    "smoke",
    "weekly",
    "casn2024-leader-kill",
    "front-door",
    "rolling-upgrade",
    "restore-from-backup",
];

#[derive(Serialize)]
struct Row<'a> {
    name: &'a str,
    hypothesis: String,
}

/// Returns the text for standard output.
pub(crate) fn render(format: Format) -> anyhow::Result<String> {
    let row = |(name, text)| Ok(Row { name, hypothesis: Scenario::parse(text)?.hypothesis });
    let mut rows = BUILT_IN.into_iter().map(row).collect::<anyhow::Result<Vec<_>>>()?;
    rows.sort_by_key(|row| FOR_OPERATORS.iter().take_while(|name| **name != row.name).count());
    if format == Format::Json {
        return Ok(serde_json::to_string_pretty(&rows)? + "\n");
    }

    let width = rows.iter().map(|row| row.name.len()).max().unwrap_or(0);
    let lines = |rows: &[Row<'_>]| {
        let line = |row: &Row<'_>| format!("  {:<width$}  {}\n", row.name, row.hypothesis);
        rows.iter().map(line).collect::<Vec<_>>().concat()
    };
    let (first, others) = rows.split_at(FOR_OPERATORS.len());
    Ok(format!("For operators:\n{}\nFurther scenarios:\n{}", lines(first), lines(others)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_scenario_is_listed_and_those_for_operators_come_first() {
        let listed: Vec<serde_json::Value> =
            serde_json::from_str(&render(Format::Json).unwrap()).unwrap();
        let table = render(Format::Table).unwrap();
        let lines: Vec<_> = table.lines().filter_map(|line| line.strip_prefix("  ")).collect();
        assert_eq!((listed.len(), lines.len()), (BUILT_IN.len(), BUILT_IN.len()));

        for (index, (object, line)) in listed.iter().zip(lines).enumerate() {
            let (name, rest) = line.split_once(' ').unwrap();
            let hypothesis = Scenario::load(name).unwrap().0.hypothesis;
            assert_eq!(*object, serde_json::json!({ "name": name, "hypothesis": hypothesis }));
            assert_eq!(rest.trim_start(), hypothesis);
            assert!(FOR_OPERATORS.get(index).is_none_or(|expected| *expected == name));
        }
    }
}
