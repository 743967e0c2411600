//! Compares JSON with what a release printed: by keys and types, or by values. New keys are always
//! allowed.

use serde_json::{Map, Value};

use super::contract::{self, ADVICE, Facts};

/// Lists every key of `value` with its type, such as `order get: .codes[] string`.
pub(crate) fn keys(source: &str, value: &Value) -> Facts {
    let mut facts = Facts::new();
    add_keys(&format!("{source}: "), value, &mut facts);
    facts
}

fn add_keys(path: &str, value: &Value, facts: &mut Facts) {
    let kind = match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(items) => {
            items.iter().for_each(|item| add_keys(&format!("{path}[]"), item, facts));
            "array"
        }
        Value::Object(members) => {
            members
                .iter()
                .for_each(|(key, member)| add_keys(&format!("{path}.{key}"), member, facts));
            "object"
        }
    };
    facts.insert(format!("{} {kind}", path.trim_end()));
}

/// Fails if a released key is gone or has another type.
pub(crate) fn check_keys(file: &str, today: &Facts) {
    contract::check_with(file, today, |fact| has_key(today, fact));
}

/// Whether a rate or a lag is null depends on timing, so null matches any type.
fn has_key(today: &Facts, released: &str) -> bool {
    let (path, kind) = released.rsplit_once(' ').unwrap();
    let has = |kind: &str| today.contains(&format!("{path} {kind}"));
    match kind {
        "null" => ["null", "boolean", "number", "integer", "string", "array", "object"]
            .into_iter()
            .any(has),
        "number" => has("number") || has("integer") || has("null"),
        _ => has(kind) || has("null"),
    }
}

/// Fails unless `today` has every value of `released`. Arrays must keep their length and order.
pub(crate) fn assert_same_values(source: &str, released: &Value, today: &Value) {
    let changes = changes("", released, Some(today));
    assert!(
        changes.is_empty(),
        "\n`{source}` differs from the release:\n  {}\n{ADVICE}\n",
        changes.join("\n  ")
    );
}

/// Releases before feature level 5 offered a refund for payment although another payment of its
/// order may be the same money. That was a wrong result, so its obstacle and its payer may differ.
fn is_corrected(key: &str, today: &Map<String, Value>) -> bool {
    let is_in_doubt = today.get("obstacle").is_some_and(|obstacle| obstacle == "same_money");
    let status = ["obstacle", "explanation", "payer", "state", "refund_payer", "refund_state"];
    is_in_doubt && status.contains(&key)
}

fn changes(path: &str, released: &Value, today: Option<&Value>) -> Vec<String> {
    match (released, today) {
        (Value::Object(old), Some(Value::Object(new))) => old
            .iter()
            .filter(|(key, _)| !is_corrected(key, new))
            .flat_map(|(key, old)| changes(&format!("{path}.{key}"), old, new.get(key)))
            .collect(),
        (Value::Array(old), Some(Value::Array(new))) if old.len() == new.len() => {
            let pairs = old.iter().zip(new).enumerate();
            pairs
                .flat_map(|(index, (old, new))| {
                    changes(&format!("{path}[{index}]"), old, Some(new))
                })
                .collect()
        }
        (old, Some(new)) if old == new => Vec::new(),
        (old, Some(new)) => vec![format!("{path} was {old}, is {new}")],
        (old, None) => vec![format!("{path} was {old}, is missing")],
    }
}

#[test]
fn only_a_removed_or_changed_key_is_a_break() {
    use serde_json::json;

    let released = json!({"rows": [{"count": 1}]});
    for (today, is_compatible) in [
        (json!({"rows": [{"count": 1, "new": true}], "new": 2}), true),
        (json!({"rows": [{"total": 1}]}), false),
        (json!({"rows": [{"count": "1"}]}), false),
        (json!({"rows": [{"count": 1.5}]}), false),
        (json!({"rows": []}), false),
    ] {
        let today_keys = keys("list", &today);
        assert_eq!(
            keys("list", &released).iter().all(|fact| has_key(&today_keys, fact)),
            is_compatible,
            "{today}"
        );
        assert_eq!(changes("", &released, Some(&today)).is_empty(), is_compatible, "{today}");
    }
}
