//! The kill matrix: the checks that find each planted bug, and how fast.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::Context;
use stampede_chaos_util::words::how_often;

use super::PlantedBug;

/// Markers around the table in its file.
const BEGIN: &str = "<!-- kill-matrix: written by `make kill-matrix` -->\n";
const END: &str = "<!-- /kill-matrix -->";

/// One bug.
pub(super) struct Row {
    number: u8,
    what: &'static str,
    scenario: &'static str,
    /// The checks that found the bug.
    by: BTreeSet<String>,
    seconds: Vec<u64>,
}

impl Row {
    pub(super) fn for_bug(bug: &PlantedBug) -> Self {
        let PlantedBug { number, what, scenario, .. } = *bug;
        Self { number, what, scenario, by: BTreeSet::new(), seconds: Vec::new() }
    }

    pub(super) fn add(&mut self, by: &[String], seconds: u64) {
        self.by.extend(by.iter().cloned());
        self.seconds.push(seconds);
        self.seconds.sort_unstable();
    }

    /// The median time to find the bug. For an even count, it is the lower of the two middle
    /// values.
    fn median_s(&self) -> Option<u64> {
        self.seconds.get(self.seconds.len().saturating_sub(1) / 2).copied()
    }
}

/// Updates the table between the file's markers. Rows of bugs that were not looked for are kept.
pub(super) fn write(file: &Path, rows: &[Row]) -> anyhow::Result<()> {
    let file_name = || file.display().to_string();
    let text = std::fs::read_to_string(file).with_context(file_name)?;
    std::fs::write(file, replaced(&text, rows).with_context(file_name)?).with_context(file_name)
}

fn replaced(text: &str, rows: &[Row]) -> anyhow::Result<String> {
    let (before, rest) = text
        .split_once(BEGIN)
        .with_context(|| format!("the table's opening marker is missing: {}", BEGIN.trim_end()))?;
    let (old, after) = rest
        .split_once(END)
        .with_context(|| format!("the table's closing marker is missing: {END}"))?;
    let mut lines: BTreeMap<u8, String> = BTreeMap::new();
    for line in old.lines() {
        let number = line
            .strip_prefix("| ")
            .and_then(|line| line.split_once(' '))
            .and_then(|(number, _)| number.parse().ok());
        lines.extend(number.map(|number| (number, line.to_owned())));
    }
    lines.extend(rows.iter().map(|row| (row.number, line(row))));
    let rows: String = lines.into_values().map(|line| line + "\n").collect();
    let header = "| bug | scenario | found by | found | median s |\n|---|---|---|---|---|\n";
    Ok(format!("{before}{BEGIN}{header}{rows}{END}{after}"))
}

fn line(row: &Row) -> String {
    let by: Vec<String> = row.by.iter().cloned().collect();
    let median = row.median_s().map_or_else(|| "-".to_owned(), |median| median.to_string());
    let found = how_often(row.seconds.len());
    format!(
        "| {} {} | `{}` | {} | {found} | {median} |",
        row.number,
        row.what,
        row.scenario,
        by.join(", ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(number: u8, finds: &[(&[&str], u64)]) -> Row {
        let bug = PlantedBug { number, what: "forgets", scenario: "smoke", breaks: &[] };
        let mut row = Row::for_bug(&bug);
        for (by, seconds) in finds {
            row.add(&by.iter().map(|id| (*id).to_owned()).collect::<Vec<_>>(), *seconds);
        }
        row
    }

    #[test]
    fn update_replaces_only_the_given_rows() {
        let old = format!(
            "# Title\n{BEGIN}| bug |\n|---|\n| 2 old | `a` | V1 | once | 3 |\n| 11 old | `b` | V2 \
             | once | 4 |\n{END}\nrest\n"
        );
        let new = replaced(&old, &[row(11, &[(&["V9"], 30), (&["V1", "V9"], 10), (&["V9"], 20)])])
            .unwrap();
        assert!(new.starts_with("# Title\n") && new.ends_with("rest\n"), "{new}");
        assert!(
            new.contains(
                "| 2 old | `a` | V1 | once | 3 |\n| 11 forgets | `smoke` | V1, V9 | 3 times | 20 \
                 |\n"
            ),
            "{new}"
        );
        assert_eq!(replaced(&new, &[]).unwrap(), new, "nothing was looked for");
    }

    #[test]
    fn single_find_is_written_as_once() {
        assert!(line(&row(3, &[(&["V1"], 7)])).ends_with("| V1 | once | 7 |"));
    }

    #[test]
    fn missed_bug_has_no_time_and_markers_are_required() {
        assert!(line(&row(3, &[])).ends_with("|  | 0 times | - |"));
        assert!(replaced("no place", &[]).is_err());
    }
}
