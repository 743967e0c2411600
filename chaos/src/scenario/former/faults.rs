//! Migration of the faults in a scenario that an earlier release stored with its run.

use stampede_chaos_history::former_faults::true_name;
use toml::{Table, Value, toml};

/// The measures of `faults.when` that earlier releases had.
const REMOVED_MEASURES: [&str; 5] =
    ["entries_since_snapshot", "entries_to_apply", "orders_issued", "refunds_due", "term"];

/// Gives each fault its true name. A condition that is left without a measure fires as soon as an
/// order awaits payment.
pub(super) fn upgrade_faults(file: &mut Table) {
    let Some(Value::Table(faults)) = file.get_mut("faults") else { return };
    let mut former_kinds = Vec::new();

    for schedule in ["at", "random"] {
        former_kinds.extend(entries(faults, schedule).filter_map(rename));
    }
    for when in entries(faults, "when") {
        former_kinds.extend(entries(when, "faults").filter_map(rename));
        if let Some(Value::Table(state)) = when.get_mut("state") {
            state.retain(|measure, _| !REMOVED_MEASURES.contains(&measure));
            if state.is_empty() {
                *state = toml! { orders_awaiting_payment.at_least = 1 };
            }
        }
    }

    // These counts included the faults that now have other names.
    if let Some(Value::Table(required)) = file.get_mut("required") {
        required.retain(|kind, _| !former_kinds.iter().any(|former| former == kind));
    }
}

fn entries<'a>(table: &'a mut Table, key: &str) -> impl Iterator<Item = &'a mut Table> + use<'a> {
    let list = table.get_mut(key).and_then(Value::as_array_mut);
    list.into_iter().flatten().filter_map(Value::as_table_mut)
}

/// Returns the kind under which a run counted the fault, if that was not its true name.
fn rename(fault: &mut Table) -> Option<String> {
    let kind = fault.get("kind")?.as_str()?.to_owned();
    let point = fault.get("point").and_then(Value::as_str);
    let name = true_name(&kind, point, fault.contains_key("delay"))?;

    fault.insert("kind".to_owned(), name.into());
    fault.remove("point");
    Some(kind)
}

#[cfg(test)]
mod tests {
    use crate::{FaultKind, Measure, Scenario};

    #[test]
    fn long_spelling_opens_only_in_a_stored_scenario() {
        for (keys, name) in [
            ("kind = 'isolate-leader', point = 'machine'", "dead-machine"),
            ("kind = 'isolate-follower', point = 'listen.peer'", "block-peer-port-follower"),
            ("kind = 'lose-disk-follower', point = 'ledger.apply.joint'", "interrupt-replacement"),
            ("kind = 'pause-leader', delay = '50ms'", "starve-leader"),
        ] {
            let former = keys.split('\'').nth(1).unwrap();
            let text = format!(
                "name = 'mine'
                hypothesis = 'it holds'
                phases.faults = '20s'
                faults.at = [{{ {keys}, at = '1s', lasts = '1s' }}]
                required.{former} = 1"
            );
            let error = Scenario::parse(&text).unwrap_err().to_string();
            assert!(error.contains(name), "{error}");

            let stored = Scenario::parse_former(&text).unwrap();
            assert_eq!(stored.required_counts(), [(FaultKind::named(name).unwrap(), 1)].into());
        }
    }

    #[test]
    fn stored_condition_opens_without_its_removed_measure() {
        let (_, text) = Scenario::load("paid-and-paused").unwrap();
        let text = text.replace("orders_awaiting_payment", "term");
        assert!(Scenario::parse(&text).is_err());

        let stored = Scenario::parse_former(&text).unwrap();
        assert!(stored.faults.when[0].state.0.keys().eq([&Measure::OrdersAwaitingPayment]));
    }
}
