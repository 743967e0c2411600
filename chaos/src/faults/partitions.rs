//! Partition shapes: the directed links that each network fault affects.

use stampede_chaos_network::Direction;
use stampede_chaos_scenario::ActionKind;

/// Returns the directed links that the fault affects. `choice` selects the follower for
/// `MuteToOne`. `all` is sorted by node id, and `MajoritiesRing` arranges the nodes in that
/// order.
pub(crate) fn directions(
    action: ActionKind,
    choice: u32,
    targets: &[u16],
    all: &[u16],
) -> Vec<Direction> {
    let pairs = all
        .iter()
        .flat_map(|from| all.iter().map(|to| (*from, *to)))
        .filter(|(from, to)| from != to);
    let others: Vec<u16> = all.iter().copied().filter(|one| !targets.contains(one)).collect();
    let is_hit = |(from, to): &Direction| match action {
        ActionKind::Mute => targets.contains(from),
        ActionKind::MuteToOne => {
            targets.contains(from) && *to == others[choice as usize % others.len()]
        }
        ActionKind::Deafen => targets.contains(to),
        ActionKind::Bridge => {
            let half = |one: &u16| {
                others.iter().position(|other| other == one).map(|at| at < others.len() / 2)
            };
            half(from).zip(half(to)).is_some_and(|(one, other)| one != other)
        }
        ActionKind::LosePackets | ActionKind::CorruptPackets => true,
        // Each node keeps just enough neighbours on both sides to form a majority with them. Links
        // to more distant nodes are cut.
        ActionKind::MajoritiesRing => distance(*from, *to, all) > (all.len() / 2).div_ceil(2),
        _ => targets.contains(from) != targets.contains(to),
    };
    pairs.filter(is_hit).collect()
}

/// The shortest distance along the ring.
fn distance(one: u16, other: u16, all: &[u16]) -> usize {
    let at =
        |node| all.iter().position(|there| *there == node).expect("the node is in the cluster");
    let apart = at(one).abs_diff(at(other));
    apart.min(all.len() - apart)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIVE: [u16; 5] = [1, 2, 3, 4, 5];

    /// The nodes that `node` can reach in both directions.
    fn reachable_from(node: u16, cut: &[Direction]) -> Vec<u16> {
        let open = |other: &u16| {
            *other != node && !cut.contains(&(node, *other)) && !cut.contains(&(*other, node))
        };
        FIVE.into_iter().filter(open).collect()
    }

    #[test]
    fn node_is_isolated_in_one_or_both_directions() {
        assert_eq!(directions(ActionKind::Mute, 0, &[2], &[1, 2, 3]), [(2, 1), (2, 3)]);
        assert_eq!(directions(ActionKind::Deafen, 0, &[2], &[1, 2, 3]), [(1, 2), (3, 2)]);
        let isolated = directions(ActionKind::Isolate, 0, &[2], &[1, 2, 3]);
        assert_eq!(isolated, [(1, 2), (2, 1), (2, 3), (3, 2)]);
    }

    #[test]
    fn link_from_leader_to_chosen_follower_is_cut() {
        let cut =
            [0, 1, 2].map(|choice| directions(ActionKind::MuteToOne, choice, &[2], &[1, 2, 3]));
        assert_eq!(cut.concat(), [(2, 1), (2, 3), (2, 1)]);
    }

    #[test]
    fn each_side_of_partition_stays_connected() {
        let cut = directions(ActionKind::Isolate, 0, &[2, 5], &FIVE);
        assert_eq!((reachable_from(2, &cut), reachable_from(5, &cut)), (vec![5], vec![2]));
        assert_eq!(
            (reachable_from(1, &cut), reachable_from(3, &cut), reachable_from(4, &cut)),
            (vec![3, 4], vec![1, 4], vec![1, 3])
        );
    }

    #[test]
    fn lossy_and_corrupt_links_affect_all_pairs() {
        assert_eq!(directions(ActionKind::LosePackets, 0, &FIVE, &FIVE).len(), 20);
        assert_eq!(directions(ActionKind::CorruptPackets, 0, &[1, 2, 3], &[1, 2, 3]).len(), 6);
    }

    #[test]
    fn bridge_is_only_link_between_halves() {
        let cut = directions(ActionKind::Bridge, 0, &[3], &FIVE);
        assert_eq!(reachable_from(3, &cut), [1, 2, 4, 5]);
        assert_eq!((reachable_from(1, &cut), reachable_from(2, &cut)), (vec![2, 3], vec![1, 3]));
        assert_eq!((reachable_from(4, &cut), reachable_from(5, &cut)), (vec![3, 5], vec![3, 4]));
        assert_eq!(directions(ActionKind::Bridge, 0, &[2], &[1, 2, 3]), [(1, 3), (3, 1)]);
    }

    #[test]
    fn ring_gives_each_node_a_different_majority() {
        for nodes in 5..=7 {
            let all: Vec<u16> = (1..=nodes).collect();
            let cut = directions(ActionKind::MajoritiesRing, 0, &all, &all);
            let mut majorities = Vec::new();
            for node in &all {
                let heard: Vec<u16> =
                    all.iter().copied().filter(|other| !cut.contains(&(*node, *other))).collect();
                assert!(
                    heard.len() > all.len() / 2 && heard.len() < all.len(),
                    "{node} of {nodes}: {heard:?}"
                );
                majorities.push(heard);
            }
            majorities.sort();
            majorities.dedup();
            assert_eq!(majorities.len(), all.len());
        }
    }
}
