//! Tests that a node refuses a wiped, copied or foreign disk, and reports what to do.

use std::fs;

use super::damage::{assert_refuses, copy};
use crate::harness::{Cluster, until};
use crate::membership::spawn_replace;
use crate::support::steps::Steps as _;

fn a_follower(cluster: &Cluster) -> u64 {
    let leader = cluster.until_leader();
    cluster.others(leader)[0]
}

#[test]
fn wiped_follower_rejoins_at_same_address_as_new_member() {
    let mut cluster = Cluster::running();
    let lost = a_follower(&cluster);
    cluster.kill(lost);
    cluster.wipe_disk(lost);
    cluster.start(lost);
    let next = format!("stampede member replace {lost} --with");
    until("it is told what to do", || cluster.log(lost).contains(&next));
    cluster.kill(lost);

    let address = cluster.peer_address(lost);
    let begun = spawn_replace(&cluster, lost, &address);
    let token = begun.token();
    // It can present the token neither under its old id nor with the data that it wrote under that
    // id. Neither attempt uses up an id.
    cluster.start_joining(lost, &token);
    assert_eq!(cluster.wait(lost).code(), Some(9), "{}", cluster.log(lost));
    cluster.forget_id(lost);
    cluster.start_joining(lost, &token);
    assert_eq!(cluster.wait(lost).code(), Some(22), "{}", cluster.log(lost));
    cluster.wipe_disk(lost);
    cluster.start_joining(lost, &token);
    let (code, stderr) = begun.wait();
    assert_eq!(code, Some(0), "{stderr}");
    let expected: Vec<u64> = (1..=4).filter(|node| *node != lost).collect();
    assert_eq!(cluster.voters(), expected);
    until("all hold the same", || cluster.same_digest());

    // The node is now a voter, so presenting its token with an empty disk means that it has lost
    // its disk again.
    let joiner = cluster.data_dir(lost).join("JOINER");
    assert!(!joiner.exists());
    cluster.kill(lost);
    cluster.wipe_disk(lost);
    cluster.start_joining(lost, &token);
    assert_eq!(cluster.wait(lost).code(), Some(5), "{}", cluster.log(lost));
}

#[test]
fn copied_disk_is_refused_at_any_address() {
    let mut cluster = Cluster::running();
    let original = a_follower(&cluster);
    cluster.kill(original);
    let other = cluster.add();
    copy(&cluster.data_dir(original), &cluster.data_dir(other));
    cluster.start_and_wait(original);

    let id = format!("node.id={original}");
    cluster.start_with(other, &[&id]);
    assert_eq!(cluster.wait(other).code(), Some(22), "{}", cluster.log(other));
    cluster.assert_logged(other, "is already running at");

    // Without `node.id`, it advertises its listen address.
    let message = format!(
        "node {original} is a member at {}, not at {}",
        cluster.peer_address(original),
        cluster.peer_address(other)
    );
    assert_refuses(&mut cluster, other, 22, &message);
    assert!(cluster.log(other).contains("stampede member add"));
    assert!(cluster.stampede(&["order", "place", "--series", "CPN"]).status.success());
}

#[test]
fn foreign_disk_is_refused_by_members_and_by_token() {
    let mut ours = Cluster::running();
    let mut theirs = Cluster::running();
    let node = a_follower(&ours);
    ours.kill(node);
    theirs.kill(node);
    fs::rename(ours.data_dir(node), ours.data_dir(9)).unwrap();
    copy(&theirs.data_dir(node), &ours.data_dir(node));
    assert_refuses(&mut ours, node, 22, "but the configured node");

    let token = ours.token();
    ours.forget_id(node);
    ours.start_joining(node, &token);
    assert_eq!(ours.wait(node).code(), Some(22), "{}", ours.log(node));
    ours.assert_logged(node, "but the token is for cluster");
}
