//! Recovery and release of the nodes' disks after a fault or another process has disturbed them.
//!
//! These tests need root and loop devices.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::Stdio;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use nix::fcntl::{FallocateFlags, fallocate};
use stampede_chaos_cluster::{Cluster, Node};
use stampede_chaos_host::disk::Disk;
use stampede_chaos_host::undo::{ConfirmedCommands, heal, scan};
use stampede_chaos_scenario::Scenario;
use tokio::io::AsyncReadExt;

use crate::support::requires::has_disks;
use crate::support::{HealedAtTheEnd, machine, stub_node};

/// Runs `test` on a cluster of stub nodes, each with a disk, if the machine can make disks. `test`
/// also gets the run's folder.
async fn with_disks(test: impl AsyncFnOnce(&Cluster, &Path)) {
    machine::reserve();
    if !has_disks() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let run = folder.path().join("run");
    let _healed = HealedAtTheEnd(run.clone());
    let (scenario, _) = Scenario::load("power-cut").unwrap();
    let (cluster, _writer) = stub_node::cluster(&scenario, folder.path()).await;
    test(&cluster, &run).await;
}

fn disk(node: &Node) -> &Disk {
    node.disk().expect("the scenario needs disks")
}

fn can_write(disk: &Disk) -> bool {
    File::create(disk.at().join("file")).and_then(|file| file.sync_all()).is_ok()
}

#[tokio::test]
async fn heal_restores_dead_and_full_disks_and_restarts_nodes() {
    with_disks(async |cluster, run| {
    let dead = cluster.node(1);
    let full = cluster.node(2);
    dead.start().await.unwrap();
    disk(dead).cut_power().unwrap();
    fs::write(disk(full).at().join("filler"), "half of it").unwrap();
    assert!(!can_write(disk(dead)));
    let healed = async {
        while !(can_write(disk(dead))
            && dead.is_running()
            && full.is_running()
            && !disk(full).at().join("filler").exists())
        {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::select! {
        result = cluster.heal() => panic!("programs that answer nothing are no nodes: {result:?}"),
        () = healed => {}
    }
    cluster.kill(Duration::from_secs(5)).await;
    cluster.release_disks();
    assert_eq!(scan(run).unwrap(), Vec::<String>::new());
}).await;
}

/// Starts a process in its own mount namespace, like a container, with `directory` as its working
/// directory.
async fn container(directory: &Path) -> tokio::process::Child {
    let mut command = tokio::process::Command::new("unshare");
    command
        .args(["--mount", "sh", "-c", "echo; exec cat"])
        .current_dir(directory)
        .kill_on_drop(true);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    child.stdout.as_mut().unwrap().read_u8().await.unwrap();
    child
}

/// A mount namespace that kept a dead file system would make the checker blame the node that
/// restarts on it.
#[tokio::test]
async fn foreign_mount_namespace_blocks_revival_only_if_it_uses_the_disk() {
    with_disks(async |cluster, run| {
        let copied = disk(cluster.node(1));
        let used = disk(cluster.node(2));
        let _bystander = container(Path::new("/")).await;
        let mut user = container(used.at()).await;
        copied.cut_power().unwrap();
        copied.revive().unwrap();
        assert!(can_write(copied));
        used.cut_power().unwrap();
        assert!(used.revive().unwrap_err().to_string().contains("is still dead"));
        user.kill().await.unwrap();
        cluster.release_disks();
        assert_eq!(scan(run).unwrap(), Vec::<String>::new());
    })
    .await;
}

/// Appends and syncs records until the disk fails, and publishes the number of the last synced one.
fn append_until_it_fails(path: &Path, durable: &AtomicU64) {
    let file = File::create(path).unwrap();
    // Preallocate as a database does for its log. The file size still grows with each record.
    fallocate(&file, FallocateFlags::FALLOC_FL_KEEP_SIZE, 0, PREALLOCATED_BYTES).unwrap();
    for nth in 1_u64.. {
        if file
            .write_all_at(&record(nth), (nth - 1) * RECORD_BYTES)
            .and_then(|()| file.sync_data())
            .is_err()
        {
            return;
        }
        durable.store(nth, Ordering::SeqCst);
    }
}

const RECORD_BYTES: u64 = 512;
const PREALLOCATED_BYTES: i64 = 4 << 20;

fn record(nth: u64) -> Vec<u8> {
    nth.to_le_bytes().repeat(RECORD_BYTES as usize / 8)
}

/// If a file system is shut down without flushing, Linux reports a sync in flight as successful
/// about one time in eight. A fault that allowed this would lose acknowledged writes.
#[tokio::test]
async fn synced_records_survive_a_disk_failure() {
    with_disks(async |cluster, run| {
        let disk = disk(cluster.node(1));
        for round in 0..40 {
            let path = disk.at().join("log");
            let durable = AtomicU64::new(0);
            std::thread::scope(|scope| {
                let _fails = scope.spawn(|| append_until_it_fails(&path, &durable));
                while durable.load(Ordering::SeqCst) < 5 + round {
                    std::thread::yield_now();
                }
                disk.fail().unwrap();
            });
            disk.revive().unwrap();
            let kept = fs::read(&path).unwrap();
            for nth in 1..=durable.into_inner() {
                let place = ((nth - 1) * RECORD_BYTES) as usize..(nth * RECORD_BYTES) as usize;
                assert_eq!(
                    kept.get(place),
                    Some(record(nth).as_slice()),
                    "record {nth} of round {round}"
                );
            }
            fs::remove_file(&path).unwrap();
        }
        cluster.release_disks();
        assert_eq!(scan(run).unwrap(), Vec::<String>::new());
    })
    .await;
}

#[tokio::test]
async fn busy_disk_does_not_block_unmounting_the_others() {
    with_disks(async |cluster, run| {
        let open_file = File::create(disk(cluster.node(1)).at().join("file")).unwrap();
        cluster.release_disks();
        let mounted: Vec<bool> =
            cluster.nodes().iter().map(|node| disk(node).is_mounted()).collect();
        drop(open_file);
        assert_eq!(mounted, [true, false, false]);
        assert_eq!(
            heal(run, Duration::ZERO, &ConfirmedCommands::default()).unwrap().left,
            Vec::<String>::new(),
            "heal unmounts the disk once the file is closed"
        );
    })
    .await;
}
