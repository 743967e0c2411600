//! The verdicts of node 1, for given delays of its own and given reports of nodes 2 and 3.

use super::*;

const SECOND: Duration = Duration::from_secs(1);

fn node() -> Fitness {
    Fitness::new(1, Duration::from_millis(500))
}

/// A ready peer on which every step takes this long.
fn peer(node_id: u64, delay_ms: u64) -> FitnessReport {
    let step_delays_ms = vec![delay_ms; Step::ALL.len()];
    FitnessReport { node_id, step_delays_ms, is_ready: true, ..FitnessReport::default() }
}

fn tick(node: &mut Fitness) {
    let mut peers = node.measured.peers.clone();
    peers.now += limits::FITNESS_INTERVAL;
    node.measured.observe(peers);
}

/// Lets time pass while each read of the ledger takes `read_ms`.
fn run(node: &mut Fitness, seconds: u32, read_ms: u64, peers: &[FitnessReport]) -> FitnessStatus {
    let end = node.measured.now + seconds * SECOND;
    while node.measured.now < end {
        node.begin(Step::Ledger);
        tick(node);
        if node.measured.in_flight(Step::Ledger) >= Duration::from_millis(read_ms) {
            node.finish(Step::Ledger);
        }

        peers.iter().for_each(|report| node.measured.peers.record_report(report.clone()));
        node.assess([1, 2, 3].into(), false);
    }
    node.status()
}

#[test]
fn node_withdraws_only_in_favour_of_a_much_faster_ready_peer() {
    let drained = |node_id| FitnessReport { is_ready: false, ..peer(node_id, 1) };
    for (case, read_ms, peers, is_slow, is_withdrawn) in [
        ("harmless delay", 400, vec![peer(2, 1), peer(3, 1)], false, false),
        ("outlier", 900, vec![peer(2, 1), peer(3, 1)], true, true),
        ("outlier of two", 900, vec![peer(2, 1)], true, true),
        ("surge", 3_000, vec![peer(2, 900), peer(3, 1_000)], false, false),
        ("slow majority", 3_000, vec![peer(2, 1), peer(3, 2_000)], false, false),
        ("two hang", u64::MAX, vec![peer(2, 1), peer(3, 5_000)], true, true),
        ("all hang", u64::MAX, vec![peer(2, 5_000), peer(3, 5_000)], true, false),
        ("hang without reports", u64::MAX, vec![], true, true),
        ("last node", 900, vec![drained(2), drained(3)], true, false),
    ] {
        let status = run(&mut node(), 10, read_ms, &peers);
        assert_eq!(status.slow, is_slow.then_some(Step::Ledger), "{case}");
        assert_eq!(status.is_withdrawn, is_withdrawn, "{case}");
    }
}

#[test]
fn relapse_keeps_a_node_withdrawn_unless_it_is_needed() {
    let peers = [peer(2, 1), peer(3, 1)];
    let mut node = node();
    assert!(run(&mut node, 3, 900, &peers).is_withdrawn);
    assert!(!run(&mut node, 3, 0, &peers).is_withdrawn);

    assert!(run(&mut node, 3, 900, &peers).is_withdrawn);
    assert!(run(&mut node, 10, 0, &peers).is_withdrawn);
    assert!(!run(&mut node, 3, 0, &peers).is_withdrawn);

    assert!(run(&mut node, 3, 900, &peers).is_withdrawn);
    assert!(run(&mut node, 15, 0, &peers).is_withdrawn);
    assert!(!run(&mut node, 3, 0, &peers[..1]).is_withdrawn, "node 3 is down");
}

#[test]
fn target_failure_is_the_nodes_own_only_around_a_peers_success() {
    // Each list has the age in seconds of the peer's success, at each of this node's failures.
    for (case, ages, lacks_target) in [
        ("own outage", &[Some(5), Some(5), Some(5)][..], true),
        ("the peer notices a shared outage late", &[Some(5), Some(15), Some(25)], false),
        ("the peer notices its end first", &[None, None, Some(1)], false),
    ] {
        let mut node = node();
        for age in ages {
            let target_written_ms_ago = age.map(|seconds| seconds * 1_000);
            run(&mut node, 10, 0, &[FitnessReport { target_written_ms_ago, ..peer(2, 1) }]);
            node.record_target_write(Some(false), Duration::ZERO);
        }
        assert_eq!(node.status().lacks_target, lacks_target, "{case}");
    }
}

#[test]
fn death_of_the_only_reporting_peer_does_not_make_a_node_slow() {
    let mut node = node();
    run(&mut node, 1, 0, &[peer(3, 1)]);

    // Node 2 responds, but no report of it is known.
    node.measured.peers.finish_call(2);
    node.measured.peers.begin_call(3);
    assert_eq!(run(&mut node, 2, 0, &[]).slow, None);
}

#[test]
fn survivor_does_not_withdraw_in_favour_of_dead_peers() {
    let mut node = node();
    run(&mut node, 1, 0, &[peer(2, 1), peer(3, 1)]);

    node.measured.peers.begin_call(2);
    node.measured.peers.begin_call(3);
    for _ in 0..10 {
        assert!(!run(&mut node, 1, 0, &[]).is_withdrawn);
    }
}

#[test]
fn two_reports_single_out_only_a_step_on_this_node() {
    for step in Step::ALL {
        let mut node = node();
        node.begin(step);
        node.measured.peers.begin_call(2);
        let end = 2 * SECOND + limits::FITNESS_SLOW_AFTER / 2;
        while node.measured.now < end {
            tick(&mut node);
            node.measured.peers.record_report(peer(2, 1));
            node.assess([1, 2, 3].into(), false);
        }

        let is_own = matches!(step, Step::Disk | Step::Ledger);
        assert_eq!(node.status().slow, is_own.then_some(step), "{step:?}");
    }
}

#[test]
fn reconnected_node_has_the_lag_limit_of_a_start_until_it_has_caught_up() {
    let mut node = node();
    let apply = |node: &mut Fitness, seconds| {
        node.begin(Step::Apply);
        run(node, seconds, 0, &[peer(2, 1), peer(3, 1)]);
        node.finish(Step::Apply);
        run(node, 1, 0, &[peer(2, 1), peer(3, 1)])
    };
    assert!(apply(&mut node, 0).covers_lag);

    node.measured.record_no_leader();
    assert!(node.status().covers_lag, "an election is too short to count");

    run(&mut node, 10, 0, &[]);
    node.measured.record_no_leader();
    let behind = apply(&mut node, 1);
    assert!(behind.is_starting && !behind.covers_lag);
    assert!(apply(&mut node, 0).covers_lag);
}

#[test]
fn node_that_sheds_load_is_not_compared_with_idle_peers_unless_it_hangs() {
    for (case, read_ms, peers_rate, is_slow) in [
        ("it has the traffic", 3_000, 10, false),
        ("it hangs", u64::MAX, 10, true),
        ("its peers serve as much", 3_000, 1_000, true),
    ] {
        let peers =
            [2, 3].map(|id| FitnessReport { commands_per_second: peers_rate, ..peer(id, 1) });
        let mut node = node();
        run(&mut node, 1, 0, &peers);

        for second in 1..=10 {
            node.measured.record_traffic(second * 1_000, second);
            run(&mut node, 1, read_ms, &peers);
        }

        assert_eq!(node.status().slow.is_some(), is_slow, "{case}");
        assert!(run(&mut node, 10, read_ms, &peers).is_withdrawn, "it has stopped shedding");
    }
}

#[test]
fn catching_up_does_not_hide_a_slow_network() {
    let mut node = node();
    node.begin(Step::Apply);
    node.measured.peers.begin_call(2);
    node.measured.peers.begin_call(3);

    let status = run(&mut node, 3, 0, &[peer(2, 1), peer(3, 1)]);

    assert_eq!(status.slow, Some(Step::Network));
    assert!(!status.is_catching_up);
}

#[test]
fn node_that_catches_up_blames_its_disk_only_if_its_log_is_slow() {
    let peers = [peer(2, 1), peer(3, 1)];
    for (is_log_pending, cause) in [(false, Step::Apply), (true, Step::Disk)] {
        let mut node = node();
        node.begin(Step::Apply);
        node.begin(Step::Disk);
        node.measured.record_log(Duration::ZERO, false, is_log_pending);

        let status = run(&mut node, 3, 0, &peers);

        assert_eq!(status.slow, Some(cause));
        assert_eq!(node.report(true).is_catching_up, !is_log_pending);
    }
}

#[test]
fn election_is_in_doubt_if_its_likely_voters_have_no_majority_that_syncs_in_time() {
    // Each voter's sync time in milliseconds, the leader's first. A voter without one is down.
    for (syncs, slow) in [
        (&[Some(1), Some(499), Some(499)][..], &[][..]),
        (&[Some(900), Some(1), Some(1)], &[]),
        (&[Some(1), Some(500), Some(1)], &[2]),
        (&[Some(1), Some(1), None], &[]),
        (&[Some(900), Some(1), None], &[1]),
        (&[Some(1), Some(900), Some(1), Some(1), Some(1)], &[]),
        (&[Some(1), Some(900), Some(1), Some(1), None], &[2]),
        (&[Some(900)], &[]),
    ] {
        let mut leader = node();
        leader.measured.record_log(Duration::from_millis(syncs[0].unwrap()), false, false);

        while leader.measured.now < limits::ELECTION_IN_DOUBT_AFTER {
            assert!(!leader.status().is_election_in_doubt, "a short spell is no reason");
            tick(&mut leader);
            for (node_id, sync) in (1..).zip(syncs).skip(1) {
                let Some(log_sync_ms) = *sync else { continue };
                leader
                    .measured
                    .peers
                    .record_report(FitnessReport { log_sync_ms, ..peer(node_id, 1) });
            }
            leader.assess((1..=syncs.len() as u64).collect(), true);
        }

        assert_eq!(leader.voters_that_endanger_an_election(), slow, "{syncs:?}");
    }
}

#[test]
fn routes_keep_their_names_in_reports() {
    let names = ["gateway midtrans", "portal a", "unknown kind"].map(str::to_owned);
    let mut node = node();
    run(&mut node, 1, 0, &[FitnessReport { failing_routes: names.to_vec(), ..peer(2, 1) }]);

    let routes = node.routes_to_probe();
    assert_eq!(routes, [Route::Gateway("midtrans".to_owned()), Route::Portal("a".to_owned())]);

    routes.into_iter().for_each(|route| node.record_probe(route, Some(false), Duration::ZERO));
    assert_eq!(node.report(true).failing_routes, names[..2]);
}
