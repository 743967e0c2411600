//! The `scenarios` command: lists the built-in scenarios, each with its hypothesis.

use serde::Serialize;
use stampede_chaos_commands::runs::Format;
use stampede_chaos_scenario::{BUILT_IN, Scenario};

#[derive(Serialize)]
struct Row<'a> {
    name: &'a str,
    hypothesis: String,
}

/// Returns the text for standard output.
pub(crate) fn render(format: Format) -> anyhow::Result<String> {
    let row = |(name, text)| Ok(Row { name, hypothesis: Scenario::parse(text)?.hypothesis });
    let rows = BUILT_IN.into_iter().map(row).collect::<anyhow::Result<Vec<_>>>()?;
    Ok(match format {
        Format::Json => serde_json::to_string_pretty(&rows)? + "\n",
        Format::Table => {
            let width = rows.iter().map(|row| row.name.len()).max().unwrap_or(0);
            let line = |name: &str, hypothesis: &str| format!("{name:<width$}  {hypothesis}\n");
            line("name", "hypothesis")
                + &rows.iter().map(|row| line(row.name, &row.hypothesis)).collect::<String>()
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_built_in_scenario_is_listed_with_its_hypothesis() {
        let listed: Vec<serde_json::Value> =
            serde_json::from_str(&render(Format::Json).unwrap()).unwrap();
        let table = render(Format::Table).unwrap();
        assert_eq!((listed.len(), table.lines().count()), (BUILT_IN.len(), BUILT_IN.len() + 1));
        for (((name, text), object), line) in
            BUILT_IN.into_iter().zip(listed).zip(table.lines().skip(1))
        {
            let hypothesis = Scenario::parse(text).unwrap().hypothesis;
            assert_eq!(object, serde_json::json!({ "name": name, "hypothesis": hypothesis }));
            assert_eq!(line.strip_prefix(name).map(str::trim_start), Some(hypothesis.as_str()));
        }
    }
}
