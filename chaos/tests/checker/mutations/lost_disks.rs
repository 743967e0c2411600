//! Runs in which a node lost its disk. V19 checks the rejoin, and no other check may object to it.

use super::*;

/// Turns the first kill into a lost disk. Returns the node and the time of its restart.
fn lose_disk(run: &mut Run) -> (u16, u64) {
    let mut lost = None;
    for record in &mut run.records {
        if let Record::Fault(event) = record {
            let (_, node) = *lost.get_or_insert((event.fault, event.node));
            if lost == Some((event.fault, event.node)) && event.node == node {
                event.kind = "lose-disk-follower".into();
            }
        }
    }
    run.facts.required_faults.clear();
    let (_, node) = lost.expect("a node was killed");
    let started = run.records.iter().find_map(|record| match record {
        Record::Process(ProcessEvent {
            at_ns,
            node: of,
            step: ProcessStep::Started { pid: 9 },
        }) if *of == node => Some(*at_ns),
        _ => None,
    });
    (node, started.expect("it was started again"))
}

/// The node's statuses from that time on.
fn statuses_since(
    run: &mut Run,
    (node, from_ns): (u16, u64),
) -> impl Iterator<Item = &mut StatusSample> {
    run.records.iter_mut().filter_map(move |record| match record {
        Record::Status(sample) if sample.node == node && sample.at_ns >= from_ns => {
            Some(&mut **sample)
        }
        _ => None,
    })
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
        None
    });
}

#[test]
fn v19_new_member_never_becomes_a_voter() {
    flags(&["V19"], |run| {
        let lost = lose_disk(run);
        rejoin_as_new_member(run, lost);
        statuses_since(run, lost).for_each(|sample| sample.role = NodeRole::Learner);
        None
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
    let v19 = verdict.invariants.iter().find(|finding| finding.id == "V19").unwrap();
    assert!(v19.checked > 10, "{v19:?}");
}
