//! The rows of `rows.toml`: what each one calls, and how its answer is counted.

use serde::Deserialize;
use serde_json::Value;

use crate::support::failed::BenchError;
use crate::support::settings;

#[derive(Deserialize)]
pub struct Row {
    pub name: String,
    #[serde(flatten)]
    pub call: Call,
    #[serde(flatten)]
    pub counted: Counted,
    /// The count of a correct answer. Without it, any count but zero is correct.
    pub expect: Option<String>,
    /// Stops at this many records, which the list must have. Otherwise all pages are read.
    pub first: Option<String>,
    /// The call is not repeated, because a second one would do different work.
    #[serde(default)]
    pub once: bool,
    /// The number of concurrent callers, if there are several.
    pub callers: Option<usize>,
    /// A row whose calls run meanwhile.
    pub beside: Option<String>,
    /// An earlier row that must have run.
    after: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Call {
    /// The arguments of `stampede`.
    Cli(String),
    /// The arguments of `stampede-chaos`.
    Drill(String),
    /// The URL of a GET. A list's URL must have a query.
    Http(String),
    /// A method, and the id of an order or an account.
    Grpc(String),
    Task(Task),
}

/// Work that the nodes do in the background. Its answer is a number.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Task {
    Idle,
    PortalReplay,
    Expiry,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Counted {
    /// The number, or the length of the array, at this JSON pointer.
    Json(String),
    /// The lines that contain this text. `stampede` is asked for CSV.
    Lines(String),
}

#[derive(Deserialize)]
pub struct Table {
    rows: Vec<Row>,
}

impl Table {
    pub fn read() -> Self {
        toml::from_str(include_str!("rows.toml")).expect("rows.toml is valid")
    }

    pub fn row(&self, name: &str) -> &Row {
        self.rows.iter().find(|row| row.name == name).expect("rows.toml names its own rows")
    }

    /// Returns the rows that `BENCH_ROWS` selects, and those that must run before them.
    pub fn selected(&self) -> Result<Vec<&Row>, BenchError> {
        let words: Vec<String> = settings::list("BENCH_ROWS", "")?;
        let is_known = |word: &str| self.rows.iter().any(|row| row.name.contains(word));
        if let Some(word) = words.iter().find(|word| !is_known(word)) {
            let cause = format!("no row has {word:?} in its name");
            return Err(BenchError::Setting { name: "BENCH_ROWS", cause });
        }

        let mut selected: Vec<&Row> = Vec::new();
        for row in self.rows.iter().rev() {
            let is_named = words.iter().any(|word| row.name.contains(word.as_str()));
            let is_needed = selected.iter().any(|later| later.after.as_ref() == Some(&row.name));
            if words.is_empty() || is_named || is_needed {
                selected.push(row);
            }
        }
        selected.reverse();
        Ok(selected)
    }
}

/// Counts an answer as [`Counted::Json`] describes.
pub fn count_at(answer: &Value, pointer: &str) -> Option<u64> {
    match answer.pointer(pointer)? {
        Value::Array(items) => Some(items.len() as u64),
        other => other.as_u64(),
    }
}
