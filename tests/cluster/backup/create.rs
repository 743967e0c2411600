//! `backup create`: consistency, increments, interruptions and refusals.

use std::fs;
use std::os::unix::fs::MetadataExt as _;

use serde_json::{Value, json};
use stampede_proto::admin::backup_service_client::BackupServiceClient;
use stampede_proto::admin::read_backup_request::Request;
use stampede_proto::admin::{BackupRange, OpenBackup, ReadBackupRequest};
use stampede_test_support::block_on;

use super::{Folder, assert_refused, fields, id_of};
use crate::harness::{Cluster, until};
use crate::rejoin::place_orders;
use crate::support::output::stderr_of;
use crate::support::steps::{Steps as _, one_node};

fn until_unpinned(cluster: &Cluster) {
    until("the node removes its checkpoint", || {
        fs::read_dir(cluster.data_dir(1).join("snapshots")).unwrap().count() == 0
    });
}

#[test]
fn follower_backs_up_every_acknowledged_order_under_load() {
    let mut cluster = Cluster::running();
    let target = Folder::new();
    let leader = cluster.until_leader();
    let follower = cluster.others(leader)[0];
    let address = cluster.client_address(leader);
    let admin = cluster.admin_address(follower);
    cluster.buy(2);
    place_orders(address.clone(), 49);
    let created = std::thread::scope(|scope| {
        scope.spawn(|| place_orders(address, 150));
        target.json(&cluster, "create", &["--admin", &admin])
    });
    assert_eq!(fields(&created, &["node", "cluster_name"]), json!([follower, "test"]));
    let state = target.manifest(id_of(&created)).state;
    assert_eq!((state.voter_sets, state.members.len()), (vec![vec![1, 2, 3]], 3));

    // A survivor without a majority is backed up only on request.
    until("all nodes have every order", || cluster.same_digest());
    let digest = cluster.statuses()[0]["digest"].clone();
    cluster.others(follower).into_iter().for_each(|node| cluster.kill(node));
    target.refuses(&cluster, "create", &["--timeout", "1s"], 8, &["starting the backup"]);
    let last = target.json(&cluster, "create", &["--stale"]);
    assert!(
        last["digest"].as_str().unwrap().starts_with(digest.as_str().unwrap()),
        "{last} {digest}"
    );

    cluster.kill(follower);
    let verified = target.json(&cluster, "verify", &[id_of(&created)]);
    assert!((50..=200).contains(&verified["orders"].as_u64().unwrap()), "{verified}");
    assert_eq!(verified["verified_audit_head"], created["audit_head"]);
    assert_eq!(target.json(&cluster, "verify", &[])["orders"], 200);
}

/// Returns each key of a backup with its value, which compression hides from a search of the files.
fn records(target: &Folder, id: &str) -> Vec<Vec<u8>> {
    let dir = tempfile::tempdir().unwrap();
    for file in target.manifest(id).files {
        let stored = target.path(&format!("files/{}", file.blake3));
        fs::copy(stored, dir.path().join(file.name)).unwrap();
    }
    let mut options = rocksdb::Options::default();
    options.set_compression_type(rocksdb::DBCompressionType::None);
    let db = rocksdb::DB::open(&options, dir.path()).unwrap();
    let entries = db.iterator(rocksdb::IteratorMode::Start).map(Result::unwrap);
    entries.map(|(key, value)| [key, value].concat()).collect()
}

#[test]
fn second_backup_sends_only_new_files_and_no_key() {
    let cluster = one_node();
    let target = Folder::new();
    place_orders(cluster.client_address(1), 600);
    let output = target.run(&cluster, "create", &["-o", "json"]);
    assert_eq!(stderr_of(&output), "", "a small backup shows no progress");
    let first: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(first["sent_bytes"], first["size_bytes"]);
    let (_, table) = target.newest_table(id_of(&first));
    let stored = fs::metadata(&table).unwrap();

    cluster.buy(2);
    let second = target.json(&cluster, "create", &[]);
    let bytes = |backup: &Value, key: &str| backup[key].as_u64().unwrap();
    assert!(bytes(&second, "sent_bytes") < bytes(&first, "sent_bytes"), "{first} {second}");
    assert!(
        bytes(&second, "sent_bytes") + stored.len() <= bytes(&second, "size_bytes"),
        "{second}"
    );
    assert_eq!(fs::metadata(&table).unwrap().ino(), stored.ino(), "the table was written again");
    assert_eq!(target.ids(&cluster), [id_of(&first), id_of(&second)]);
    until_unpinned(&cluster);

    let key_file = cluster.data_dir(1).with_file_name("serial.key");
    let with_key = ["--key-file", key_file.to_str().unwrap()];
    assert_eq!(target.json(&cluster, "verify", &with_key)["orders"], 601);
    let mut contents = records(&target, id_of(&second));
    contents.extend(target.contents().into_values());
    for key in [vec![7; 32], "07".repeat(32).into_bytes()] {
        assert!(
            contents.iter().all(|content| !content.windows(key.len()).any(|window| window == key))
        );
    }
    cluster.write_key("08");
    target.refuses(&cluster, "verify", &with_key, 12, &["does not hold the serial key"]);
}

#[test]
fn killed_backup_counts_for_nothing_and_can_be_repeated() {
    let mut cluster = one_node();
    let target = Folder::new();
    cluster.buy(2);
    place_orders(cluster.client_address(1), 20);
    let running = target.start_slow_backup(&cluster, "2KiB");
    until("a file is stored", || !target.names("files").is_empty());
    drop(running);
    assert_eq!(target.ids(&cluster), [""; 0]);
    target.refuses(&cluster, "verify", &[], 7, &["has no backup"]);
    until_unpinned(&cluster);

    let running = target.start_slow_backup(&cluster, "10B");
    cluster.kill(1);
    let (code, said) = running.wait();
    assert!(code == Some(1) && said.contains("no backup was made"), "{said}");
    cluster.start(1);
    cluster.until_leader();
    until_unpinned(&cluster);

    // A backup does not hold up a graceful stop.
    let running = target.start_slow_backup(&cluster, "10B");
    cluster.send_sigterm(1);
    assert!(
        cluster.wait(1).success() && !cluster.log(1).contains("\"event\":\"shutdown_timeout\"")
    );
    assert_eq!(running.wait().0, Some(1));
    assert_eq!(target.ids(&cluster), [""; 0]);
    cluster.start(1);
    cluster.until_leader();

    let created = target.json(&cluster, "create", &[]);
    assert!(created["files_sent"].as_u64() < created["files"].as_u64(), "{created}");
    assert_eq!(target.json(&cluster, "verify", &[])["orders"], 21);
}

#[test]
fn another_clusters_target_and_backup_are_refused_by_name() {
    let ours = one_node();
    let theirs = one_node();
    let target = Folder::new();
    let their_target = Folder::new();
    let own = target.json(&ours, "create", &[]);
    let foreign = their_target.json(&theirs, "create", &[]);
    let clusters = [&own, &foreign].map(|backup| backup["cluster_id"].as_str().unwrap());
    let before = target.contents();
    target.refuses(&theirs, "create", &[], 5, &clusters);
    fs::remove_file(target.path("cluster.json")).unwrap();
    target.refuses(&theirs, "create", &[], 5, &clusters);
    fs::write(target.path("cluster.json"), &before["cluster.json"]).unwrap();
    assert!(target.contents() == before);
    target.refuses(&ours, "verify", &["--cluster-id", clusters[1]], 12, &clusters);

    for (key, content) in
        their_target.contents().into_iter().filter(|(key, _)| key != "cluster.json")
    {
        fs::write(target.path(&key), content).unwrap();
    }
    let named = ["is foreign", id_of(&foreign), clusters[1]];
    target.refuses(&ours, "verify", &[id_of(&foreign)], 12, &named);
    target.refuses(&ours, "verify", &[], 12, &named);
    target.refuses(&ours, "prune", &["--keep-last", "1"], 12, &named);
    target.json(&ours, "verify", &[id_of(&own), "--cluster-id", clusters[0]]);
}

#[test]
fn litter_of_file_managers_is_ignored() {
    let cluster = one_node();
    let target = Folder::new();
    let id = id_of(&target.json(&cluster, "create", &[])).to_owned();
    let copies = ["._ID.json", "ID (1).json", "ID copy.json", "@eaDir/ID.json"]
        .map(|name| format!("backups/{}", name.replace("ID", &id)));
    let litter =
        [&copies[..], &["pruning/.DS_Store".to_owned(), format!("pending/._{id}.json")]].concat();
    for path in litter.iter().map(|key| target.path(key)) {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, "litter").unwrap();
    }
    assert_eq!(target.ids(&cluster), [id]);
    let output = target.run(&cluster, "create", &[]);
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    target.json(&cluster, "verify", &[]);
    target.json(&cluster, "prune", &["--keep-last", "1"]);
    assert!(litter.iter().all(|key| target.path(key).exists()));
}

#[test]
fn bad_arguments_name_their_cause() {
    let cluster = Cluster::new(1);
    let target = Folder::new();
    let unmounted = target.path("missing/backups");
    let unmounted = unmounted.to_str().unwrap();
    assert_refused(
        &cluster.stampede(&["backup", "create", unmounted]),
        1,
        &["cannot create", unmounted],
    );
    assert_refused(&cluster.stampede(&["backup", "list", unmounted]), 7, &["there is no folder"]);
    target.refuses(&cluster, "create", &["--max-rate", "fast"], 2, &["such as 32MiB"]);
    target.refuses(&cluster, "list", &[], 7, &["is not a backup target"]);
    target.refuses(&cluster, "prune", &[], 2, &["--keep-last"]);
    target.refuses(&cluster, "prune", &["--keep-last", "0"], 2, &["--keep-last"]);
    assert_eq!(target.names(""), [""; 0]);
}

#[test]
fn read_outside_the_pinned_files_is_invalid() {
    let cluster = one_node();
    let open = Request::Open(OpenBackup::default());
    let read = |file: &str, offset, length| {
        Request::Read(BackupRange { file: file.to_owned(), offset, length })
    };
    let invalid = [
        read("absent", 0, 1),
        read("CURRENT", 0, 0),
        read("CURRENT", 0, 999),
        read("CURRENT", u64::MAX, 1),
        open.clone(),
    ];
    let calls = invalid
        .map(|request| vec![open.clone(), request])
        .into_iter()
        .chain([vec![read("CURRENT", 0, 1)], vec![]]);
    let address = format!("http://{}", cluster.admin_address(1));
    for requests in calls {
        let wrap = |request| ReadBackupRequest { request: Some(request) };
        let sent = tokio_stream::iter(requests.clone().into_iter().map(wrap));
        let ended = block_on(async {
            let mut client = BackupServiceClient::connect(address.clone()).await.unwrap();
            let mut responses = client.read_backup(sent).await?.into_inner();
            while responses.message().await?.is_some() {}
            Ok::<_, tonic::Status>(())
        });
        assert_eq!(ended.unwrap_err().code(), tonic::Code::InvalidArgument, "{requests:?}");
    }
    cluster.buy(2);
    until_unpinned(&cluster);
}
