//! Runs in which a node lost its disk. V19 checks the rejoin, and no other check may object to it.

use super::*;

/// Turns the first kill into a lost disk. Returns the node and the time of its restart.
fn lose_disk(run: &mut Run) -> (u16, u64) {
    let (node, started_ns) = first_restart(run);
    for event in faults(run).filter(|event| event.fault == 1) {
        event.kind = "lose-disk-follower".into();
    }
    run.facts.required_faults.clear();
    (node, started_ns)
}

/// The node's statuses from that time on.
fn statuses_since(run: &mut Run, lost: (u16, u64)) -> impl Iterator<Item = &mut StatusSample> {
    samples_since(run, lost.0, lost.1)
}

/// Makes the node a new member that starts as a learner.
fn rejoin_as_new_member(run: &mut Run, lost: (u16, u64)) {
    for (nth, sample) in statuses_since(run, lost).enumerate() {
        sample.member = Appended(4);
        if nth == 0 {
            sample.role = NodeRole::Learner;
        }
    }
}

#[test]
fn v19_wiped_node_continues_under_its_old_id() {
    flags(&["V19"], |run| {
        lose_disk(run);
    });
}

#[test]
fn v19_new_member_never_becomes_a_voter() {
    flags(&["V19"], |run| {
        let lost = lose_disk(run);
        rejoin_as_new_member(run, lost);
        statuses_since(run, lost).for_each(|sample| sample.role = NodeRole::Learner);
    });
}

#[test]
fn wiped_node_that_rejoins_as_a_new_member_holds() {
    let verdict = holds(|run| {
        let lost = lose_disk(run);
        rejoin_as_new_member(run, lost);
        // It started with no state.
        let first = statuses_since(run, lost).next().unwrap();
        first.member = Appended(u64::from(lost.0));
        first.role = NodeRole::Uninitialized;
        first.term = 0;
        first.voted_for = 0;
        first.leader = 0;
        statuses_since(run, lost).nth(1).unwrap().role = NodeRole::Learner;
    });
    let v19 = finding_of(&verdict, "V19");
    assert!(v19.checked > 10, "{v19:?}");
}
