//! English for counts in messages.

/// Says how often something happened: "once", or "3 times".
#[must_use]
pub fn how_often(count: impl ToString) -> String {
    match count.to_string().as_str() {
        "1" => "once".to_owned(),
        count => format!("{count} times"),
    }
}
