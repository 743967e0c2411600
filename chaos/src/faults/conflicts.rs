//! Schedule conflicts: times in a scenario that no run can keep, however fast the nodes recover.
//!
//! Conflicts are not part of a scenario's validation, because a run can still fire each fault as
//! soon as it can. Only `plan` refuses them.

use stampede_chaos_scenario::limits::OVERLAPPING_FAULT_MAX;
use stampede_chaos_scenario::{Scenario, Span};

use crate::plan::{PlannedFault, plan};

/// Timed faults that fire together: one fault, and those `beside` it.
pub struct Group<'a> {
    pub faults: &'a [PlannedFault],
    /// The least time that the group must wait for the earlier faults to be undone.
    pub delay_ms: u64,
}

impl Group<'_> {
    /// The earliest time at which all its faults are undone.
    fn end_ms(&self) -> u64 {
        let ends = self.faults.iter().map(|fault| fault.at_ms + fault.lasts_ms);
        ends.max().unwrap_or_default() + self.delay_ms
    }
}

/// Groups a plan's timed faults as the scheduler does.
#[must_use]
pub fn groups(timed: &[PlannedFault]) -> Vec<Group<'_>> {
    let mut groups: Vec<Group<'_>> = Vec::new();
    for faults in timed.chunk_by(|_, next| next.beside.is_some()) {
        let free_ms = groups.last().map_or(0, Group::end_ms);
        groups.push(Group { faults, delay_ms: free_ms.saturating_sub(faults[0].at_ms) });
    }
    groups
}

/// Describes the first conflict of each kind, and how to correct it. Later conflicts are left out,
/// because they often follow from the first.
#[must_use]
pub fn find(scenario: &Scenario, seed: u64) -> Vec<String> {
    let conflicts =
        [fixed_overlap(scenario, seed), crowded_phase(scenario), delayed_disaster(scenario, seed)];
    conflicts.into_iter().flatten().collect()
}

fn fixed_overlap(scenario: &Scenario, seed: u64) -> Option<String> {
    // Leave out the random faults. The scenario states no time for them, so their delay is not a
    // conflict.
    let mut fixed = scenario.clone();
    fixed.faults.random.clear();
    let faults = plan(&fixed, seed).faults;
    let groups = groups(&faults);
    let pair = groups.windows(2).find(|pair| pair[1].delay_ms > 0)?;
    let active = pair[0].faults;
    let late = &pair[1].faults[0];

    let name = late.name();
    let due = Span::from_millis(late.at_ms);
    let last = active.iter().max_by_key(|fault| fault.at_ms + fault.lasts_ms)?.name();
    let free = Span::from_millis(pair[0].end_ms());
    let host = &active[0];
    let advice = match active.iter().find(|other| !late.kind().can_be_beside(other.kind())) {
        Some(other) => format!("move it later, since it cannot overlap with {}", other.name()),
        // A scenario with such a long fault may not have `beside`.
        None if scenario.faults.longest().get() > OVERLAPPING_FAULT_MAX => {
            "move it later".to_owned()
        }
        None if late.at_ms < host.at_ms + host.lasts_ms => {
            "give it beside = true, or move it later".to_owned()
        }
        None => format!("move it later, or fire it beside {} while that lasts", host.name()),
    };
    Some(format!(
        "faults.at: {name} is due at {due}, but waits for {last}, which lasts until {free}; \
         {advice}"
    ))
}

fn crowded_phase(scenario: &Scenario) -> Option<String> {
    let in_turn = scenario.faults.random.iter().filter(|faults| !faults.beside);
    let total_ms = in_turn.map(|faults| u64::from(faults.count) * faults.lasts().min.ms()).sum();
    let total = Span::from_millis(total_ms);
    let phase = scenario.phases.faults;
    (total > phase).then(|| {
        format!(
            "faults.random: these faults fire in turn and last at least {total}, but \
             phases.faults is {phase}; lengthen the phase, or lower count or lasts"
        )
    })
}

fn delayed_disaster(scenario: &Scenario, seed: u64) -> Option<String> {
    let due = scenario.disaster.as_ref()?.at;
    let faults = plan(scenario, seed).faults;
    let free = Span::from_millis(groups(&faults).last()?.end_ms());
    (free > due).then(|| {
        format!(
            "disaster.at is {due}, but the disaster waits for the faults, which last until \
             {free}; move it later, or give the faults earlier times with [[faults.at]]"
        )
    })
}

#[cfg(test)]
mod tests {
    use stampede_chaos_scenario::BUILT_IN;

    use super::*;

    const KILL: &str = "{ kind = 'kill-leader', at = '1s', lasts = '1s' }";

    fn conflicts_with(keys: &str) -> String {
        let text = format!(
            "name = 'mine'
             hypothesis = 'it holds'
             phases.faults = '10s'
             {keys}"
        );
        find(&Scenario::parse(&text).unwrap(), 1).join("\n")
    }

    fn after_kill(kind: &str, keys: &str) -> String {
        conflicts_with(&format!(
            "faults.at = [{KILL}, {{ kind = '{kind}', lasts = '2s', {keys} }}]"
        ))
    }

    #[test]
    fn built_in_scenarios_have_no_conflict() {
        let soak = ("soak", include_str!("../../scenarios/soak.toml"));
        for (name, text) in BUILT_IN.into_iter().chain([soak]) {
            let scenario = Scenario::parse(text).unwrap();
            for seed in 0..20 {
                assert_eq!(find(&scenario, seed).join("\n"), "", "{name}, seed {seed}");
            }
        }
    }

    #[test]
    fn fixed_faults_overlap_only_with_beside() {
        assert_eq!(
            after_kill("pause-follower", "at = '1500ms'"),
            "faults.at: pause-follower is due at 1s 500ms, but waits for kill-leader, which lasts \
             until 2s; give it beside = true, or move it later"
        );
        assert_eq!(after_kill("pause-follower", "at = '1500ms', beside = true"), "");
        assert_eq!(after_kill("pause-follower", "at = '2s'"), "");
    }

    #[test]
    fn beside_is_not_advised_where_it_has_no_effect() {
        for keys in ["at = '1500ms'", "at = '1500ms', beside = true"] {
            let conflict = after_kill("kill-follower", keys);
            assert!(conflict.ends_with("it cannot overlap with kill-leader"), "{conflict}");
        }
        let pause = "{ kind = 'pause-follower', at = '1s', lasts = '4s', beside = true }";
        let cut = "{ kind = 'isolate-leader', at = '3s', lasts = '1s', beside = true }";
        let conflict = conflicts_with(&format!("faults.at = [{KILL}, {pause}, {cut}]"));
        assert!(conflict.contains("pause-follower, which lasts until 5s; move it"), "{conflict}");

        let long = "{ kind = 'pause-follower', at = '1500ms', lasts = '9s' }";
        let conflict = conflicts_with(&format!("faults.at = [{KILL}, {long}]"));
        assert!(conflict.ends_with("until 2s; move it later"), "{conflict}");
    }

    #[test]
    fn random_faults_must_fit_in_the_phase() {
        let kills = |count: u32| {
            conflicts_with(&format!(
                "faults.random = [{{ kind = 'kill-leader', count = {count}, lasts = '2s' }}]"
            ))
        };
        assert_eq!(kills(5), "");
        assert!(kills(6).contains("at least 12s, but phases.faults is 10s"), "{}", kills(6));
    }

    #[test]
    fn disaster_must_follow_the_faults() {
        let disaster = |at: &str| {
            conflicts_with(&format!(
                "faults.at = [{KILL}]
                 disaster = {{ kind = 'lose-majority', at = '{at}', lag = '2s' }}"
            ))
        };
        assert_eq!(disaster("2s"), "");
        assert!(disaster("1s").starts_with("disaster.at is 1s, but"), "{}", disaster("1s"));
    }
}
