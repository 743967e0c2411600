//! Leases in S3: the conditional writes of SeaweedFS, stores that lack them, and other endpoints.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::Command;
use std::sync::Barrier;
use std::thread;
use std::time::Duration;

use serde_json::Value;
use stampede_test_support::block_on;
use stampede_test_support::http::Request;

use super::{LEASES, pay, placed, until_status_says};
use crate::backup::json_of;
use crate::backup::restored::NewCluster;
use crate::backup::s3::{SECRET, Server, start_node};
use crate::harness::{Cluster, until, until_some};
use crate::support::output::assert_ok;
use crate::support::proxy::Proxy;
use crate::support::steps::{Steps as _, one_node};

type Variables = Vec<(&'static str, String)>;

/// Starts a cluster of one node, without the machine's own AWS and proxy settings.
fn start(target: &str, variables: &Variables) -> Cluster {
    let target = format!("backup.target={target}");
    let mut cluster = Cluster::with_settings(1, &[&[target.as_str()], &LEASES[..]].concat());
    start_node(&mut cluster, 1, variables);
    cluster.form();
    cluster
}

fn stop_after_a_backup(cluster: &mut Cluster) {
    until("a backup is taken", || cluster.log(1).contains("backup_created"));
    cluster.kill(1);
}

fn restore(target: &str, variables: &Variables) -> Value {
    let new = NewCluster::of(1);
    let mut command = new.command(&["backup", "restore", target, "-o", "json"]);
    assert_ok(&command.env_clear().envs(variables.iter().cloned()).output().unwrap())
}

/// Serves the port of `s3` without `If-None-Match`. That breaks a signature, so requests have none.
fn without_conditions(s3: &Server) -> Variables {
    const HEADER: &[u8] = b"\r\nif-none-match:";
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = s3.port();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let forward = |mut from: TcpStream, mut to: TcpStream| {
        thread::spawn(move || {
            let mut buffer = vec![0; 64 * 1024];
            while let Ok(read @ 1..) = from.read(&mut buffer) {
                if let Some(at) = buffer[..read]
                    .windows(HEADER.len())
                    .position(|text| text.eq_ignore_ascii_case(HEADER))
                {
                    buffer[at + 2] = b'x';
                }
                if to.write_all(&buffer[..read]).is_err() {
                    break;
                }
            }
            let _ = to.shutdown(Shutdown::Both);
        })
    };
    thread::spawn(move || {
        while let Ok((client, _)) = listener.accept()
            && let Ok(server) = TcpStream::connect(("127.0.0.1", port))
        {
            forward(client.try_clone().unwrap(), server.try_clone().unwrap());
            forward(server, client);
        }
    });
    let mut variables = s3.variables(SECRET).to_vec();
    variables[0].1 = endpoint;
    variables.push(("AWS_SKIP_SIGNATURE", "true".to_owned()));
    variables
}

/// Serves `s3` at a second endpoint.
fn other_endpoint(s3: &Server) -> (Proxy, Variables) {
    let proxy = Proxy::start(format!("127.0.0.1:{}", s3.port()), Duration::ZERO);
    let mut variables = s3.variables(SECRET).to_vec();
    variables[0].1 = format!("http://{}", proxy.address);
    (proxy, variables)
}

/// Sends an unsigned request for a lease record of `s3://backups/leased`, and returns the body.
fn request_record(s3: &Server, method: &str, number: u64, body: &str) -> Option<String> {
    let route = format!("{method} /backups/leased/leases/{number:020}.json");
    let reply = Request::new(&s3.address(), &route).body(body.to_owned()).send().unwrap();
    (reply.status < 300).then(|| reply.text())
}

fn newest_record(s3: &Server) -> Value {
    let records = (1..).map_while(|number| request_record(s3, "GET", number, ""));
    records.last().map_or(Value::Null, |text| serde_json::from_str(&text).unwrap())
}

/// Waits until the ledger has a bounded record of the series after number `after`.
fn until_leased(s3: &Server, cluster: &Cluster, after: u64) -> Value {
    until_some("the series has a lease", || {
        let record = newest_record(s3);
        let is_leased = record["number"].as_u64() > Some(after)
            && record["is_bounded"] == true
            && record["series"][0].is_object()
            && cluster.log(1).contains(&format!("\"record\":{}", record["number"]));
        is_leased.then_some(record)
    })
}

#[test]
fn stale_mirror_at_another_endpoint_proves_no_ceiling() {
    let Some(s3) = Server::start_for(&["test", "anonymous"]) else { return };
    let target = "s3://backups/leased";
    let variables = s3.variables(SECRET).to_vec();
    let mut old = start(target, &variables);
    let mirrored = until_leased(&s3, &old, 0)["number"].as_u64().unwrap();
    stop_after_a_backup(&mut old);
    old.settings.retain(|setting| !setting.starts_with("backup.archive_interval"));
    old.settings.push("backup.archive_interval=1h".to_owned());
    start_node(&mut old, 1, &variables);
    pay(&old, &placed(&old, "CPN", 500));
    old.kill(1);

    // The bucket becomes a mirror that has nothing of this sale.
    let newest = newest_record(&s3)["number"].as_u64().unwrap();
    for number in mirrored + 1..=newest {
        request_record(&s3, "DELETE", number, "").unwrap();
    }
    s3.at_filer("DELETE", "backups/leased/heartbeat.json");
    let (_proxy, mirror) = other_endpoint(&s3);
    let restored = restore(target, &mirror);
    assert_eq!(restored["ceilings_proven"], false);
    assert_eq!(restored["gaps"][0]["sealed"], true);
}

#[test]
fn lease_is_renewed_under_each_name_of_its_store() {
    let Some(s3) = Server::start_for(&["test", "anonymous"]) else { return };
    let target = "s3://backups/leased";
    let direct = s3.variables(SECRET).to_vec();
    let mut cluster = start(target, &direct);
    until_leased(&s3, &cluster, 0);
    stop_after_a_backup(&mut cluster);

    let (_proxy, alias) = other_endpoint(&s3);
    for (variables, quantity) in [(&alias, 500), (&direct, 5_000)] {
        start_node(&mut cluster, 1, variables);
        pay(&cluster, &placed(&cluster, "CPN", quantity));
        until("the leader warns", || cluster.log(1).contains("lease_endpoint_changed"));
        cluster.kill(1);
    }
    let gap = restore(target, &direct)["gaps"][0].clone();
    assert!(gap["basis"] == "lease" && gap["end_number"].as_u64() >= Some(5_500), "{gap}");
}

#[test]
fn mirror_that_lacks_the_lease_gets_a_new_one_once_that_is_abandoned() {
    let Some(s3) = Server::start_for(&["test", "anonymous"]) else { return };
    let target = "s3://backups/leased";
    let mut cluster = start(target, &s3.variables(SECRET).to_vec());
    let missing = until_leased(&s3, &cluster, 0)["number"].as_u64().unwrap();
    stop_after_a_backup(&mut cluster);
    request_record(&s3, "DELETE", missing, "").unwrap();
    let before = newest_record(&s3);

    let (_proxy, mirror) = other_endpoint(&s3);
    start_node(&mut cluster, 1, &mirror);
    until_status_says(&cluster, &["another S3 endpoint", "abandon-leases"]);
    pay(&cluster, &placed(&cluster, "CPN", 1));
    assert_eq!(newest_record(&s3), before);
    // Released scripts name a bucket without its endpoint.
    cluster.json(None, &["backup", "abandon-leases", target]);
    until_leased(&s3, &cluster, missing);
    pay(&cluster, &placed(&cluster, "CPN", 500));
    cluster.kill(1);
    let gap = restore(target, &mirror)["gaps"][0].clone();
    assert!(gap["basis"] == "lease" && gap["end_number"].as_u64() > Some(500), "{gap}");
}

#[test]
fn lease_without_an_endpoint_gains_one_and_still_proves_its_ceiling() {
    let Some(s3) = Server::start_for(&["test", "anonymous"]) else { return };
    let target = "s3://backups/leased";
    // Rewrites a record as release 0.3.0 wrote it, and returns its number.
    let remove_endpoint = |record: &Value| {
        let number = record["number"].as_u64().unwrap();
        let text = request_record(&s3, "GET", number, "").unwrap();
        let text = text.replace(record["target"].as_str().unwrap(), target);
        let text = text.replace(record["checksum"].as_str().unwrap(), "none");
        let text = text.replacen("none", &blake3::hash(text.as_bytes()).to_hex(), 1);
        request_record(&s3, "PUT", number, &text).unwrap();
        number
    };
    let variables = s3.variables(SECRET).to_vec();
    let mut cluster = start(target, &variables);
    let first = until_leased(&s3, &cluster, 0);
    stop_after_a_backup(&mut cluster);
    let number = remove_endpoint(&first);

    start_node(&mut cluster, 1, &variables);
    let renewed = until_leased(&s3, &cluster, number);
    assert_eq!(renewed["target"], first["target"]);
    cluster.kill(1);
    remove_endpoint(&renewed);
    assert_eq!(restore(target, &variables)["gaps"][0]["basis"], "lease");
}

#[test]
fn one_of_several_conditional_writes_at_once_succeeds() {
    // SeaweedFS serves the losers one by one, with exponential backoff, so more would take minutes.
    const WRITERS: usize = 3;
    let Some(s3) = Server::start_for(&["test", "anonymous"]) else { return };
    let create = |key: usize, content: usize, barrier: &Barrier| {
        let request = Request::new(&s3.address(), &format!("PUT /backups/{key}"));
        let request = request.header("if-none-match", "*").body(content.to_string());
        block_on(async {
            let stream = tokio::net::TcpStream::connect(s3.address()).await.unwrap();
            barrier.wait();
            request.send_on(stream).await.unwrap().status
        })
    };
    until("the bucket takes writes", || create(0, 0, &Barrier::new(1)) == 200);
    for key in 1..=25 {
        let barrier = &Barrier::new(WRITERS);
        let create = &create;
        let codes: Vec<u16> = thread::scope(|scope| {
            let writers: Vec<_> = (0..WRITERS)
                .map(|writer| scope.spawn(move || create(key, writer, barrier)))
                .collect();
            writers.into_iter().map(|writer| writer.join().unwrap()).collect()
        });
        // Under load, a writer that loses may get 500 in place of 412.
        let winners: Vec<_> = (0..WRITERS).filter(|writer| codes[*writer] == 200).collect();
        assert_eq!(winners.len(), 1, "{codes:?}");

        let stored = Request::get(&s3.address(), &format!("/backups/{key}")).send().unwrap();
        assert_eq!((stored.status, stored.text()), (200, winners[0].to_string()), "{codes:?}");
    }
}

#[test]
fn lease_in_s3_is_renewed_and_only_a_restore_that_can_write_takes_it() {
    let Some(s3) = Server::start_for(&["test", "reader"]) else { return };
    let target = "s3://backups/leased";
    let variables = s3.variables(SECRET).to_vec();
    let mut old = start(target, &variables);
    until("the lease is bounded", || old.log(1).contains("\"record\":2"));
    pay(&old, &placed(&old, "CPN", 500));
    let mut read_only = variables.clone();
    read_only[2].1 = "reader".to_owned();
    stop_after_a_backup(&mut old);
    assert_eq!(restore(target, &read_only)["gaps"][0]["basis"], "sealed");
    let gap = restore(target, &variables)["gaps"][0].clone();
    assert!(
        gap["basis"] == "lease" && (500..1_000_000).contains(&gap["end_number"].as_u64().unwrap()),
        "{gap}"
    );
    start_node(&mut old, 1, &variables);
    until_status_says(&old, &["the cluster has halted", "a restore is recorded in"]);
}

#[test]
fn store_without_conditional_writes_takes_backups_but_proves_no_ceiling() {
    let Some(s3) = Server::start_for(&["test", "anonymous"]) else { return };
    let honest = s3.variables(SECRET).to_vec();
    let ignoring = without_conditions(&s3);
    let refusing = [honest.clone(), vec![("AWS_CONDITIONAL_PUT", "disabled".to_owned())]].concat();
    for (target, variables) in
        [("s3://backups/ignoring", &ignoring), ("s3://backups/refusing", &refusing)]
    {
        let mut cluster = start(target, variables);
        until_status_says(&cluster, &["has no conditional writes", "backup.serial_leases"]);
        pay(&cluster, &placed(&cluster, "CPN", 500));
        assert_eq!(cluster.metric(1, "stampede_lease_active"), Some(0));
        stop_after_a_backup(&mut cluster);

        // The manual's remedy.
        cluster.settings.push("backup.serial_leases=false".to_owned());
        start_node(&mut cluster, 1, variables);
        pay(&cluster, &placed(&cluster, "CPN", 1));
        until("the target has both sales", || {
            json_of(&s3.run(&cluster, SECRET, &["verify", target]))["orders"] == 2
        });
        for problem in ["stampede_backup_target_problem", "stampede_lease_failing"] {
            assert_eq!(cluster.metric(1, problem), Some(0), "{problem}");
        }
    }

    let mut old = start("s3://backups/leased", &honest);
    until("the lease is bounded", || old.log(1).contains("\"record\":2"));
    pay(&old, &placed(&old, "CPN", 500));
    stop_after_a_backup(&mut old);
    assert_eq!(restore("s3://backups/leased", &refusing)["gaps"][0]["basis"], "sealed");
    start_node(&mut old, 1, &honest);
    until_status_says(&old, &["the cluster has halted", "a restore is recorded in"]);
}

#[test]
fn target_that_never_responds_holds_orders_up_only_briefly() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", silent.local_addr().unwrap());
    let variables = [
        ("AWS_ENDPOINT_URL", endpoint.as_str()),
        ("AWS_ALLOW_HTTP", "true"),
        ("AWS_ACCESS_KEY_ID", "test"),
        ("AWS_SECRET_ACCESS_KEY", SECRET),
    ];
    let mut cluster = one_node();
    cluster.kill(1);
    let mut clean = Command::new("env");
    clean
        .args(["-i", "STAMPEDE_BACKUP__TARGET=s3://backups/silent"])
        .args(variables.map(|(name, value)| format!("{name}={value}")));
    cluster.start_within(1, clean);
    pay(&cluster, &placed(&cluster, "CPN", 1));
    until_status_says(&cluster, &["the history is not compared", "respond"]);
    cluster.stop(1);
}

#[test]
fn node_that_alone_cannot_write_is_reported_and_does_not_keep_the_lead() {
    let Some(s3) = Server::start_for(&["test", "reader"]) else { return };
    let settings = [&["backup.target=s3://backups/shared"], &LEASES[..]].concat();
    let mut cluster = Cluster::with_settings(3, &settings);
    let mut variables = s3.variables(SECRET).to_vec();
    for node in cluster.nodes() {
        start_node(&mut cluster, node, &variables);
    }
    cluster.form();
    pay(&cluster, &placed(&cluster, "CPN", 1));

    variables.push(("AWS_ACCESS_KEY_ID", "reader".to_owned()));
    cluster.kill(3);
    start_node(&mut cluster, 3, &variables);
    until_status_says(&cluster, &["backups on node 3", "unfit to lead"]);

    // After a second transfer, node 3 would wait out its backoff as the leader. It logs a hand-over
    // before it makes one, so the log is read after the leader.
    until("node 3 has led and handed over", || {
        let other_leads = cluster.leader().is_some_and(|leader| leader != 3);
        let has_handed_over = cluster.log(3).contains("\"event\":\"unfit_hand_over\"");
        if other_leads && !has_handed_over {
            cluster.run("leader transfer --to 3");
        }
        has_handed_over
    });
    // This order needs a new lease.
    pay(&cluster, &placed(&cluster, "CPN", 100));
    assert_ne!(cluster.until_leader(), 3);
}
