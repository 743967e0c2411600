//! Limits of memory and time, and the life of the worker processes.

use std::fs;
use std::io::Write as _;
use std::net::TcpStream;
use std::process::Command;
use std::sync::mpsc;

use flate2::Compression;
use flate2::write::ZlibEncoder;
use stampede_test_support::http::Reply;
use stampede_test_support::process::send_signal;

use super::upload::{self, read_reply};
use super::{
    PRIVATE_TEXT, Sealer, cluster_with_stamps, document, document_with, request_line, stream,
    unused,
};
use crate::harness::until;

/// Returns the state and the parent of a process.
fn stat(process: u32) -> Option<(char, u32)> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    let mut fields = stat.rsplit_once(") ")?.1.split(' ');
    Some((fields.next()?.parse().ok()?, fields.next()?.parse().ok()?))
}

fn has_ended(process: u32) -> bool {
    // The first thread of a process may be a zombie before the others have ended.
    let threads = fs::read_dir(format!("/proc/{process}/task")).map_or(0, Iterator::count);
    threads <= 1 && stat(process).is_none_or(|(state, _)| state == 'Z')
}

fn workers(sealer: &Sealer) -> Vec<u32> {
    let processes = fs::read_dir("/proc")
        .unwrap()
        .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
    processes
        .filter(|process| {
            stat(*process)
                .is_some_and(|(state, parent)| state != 'Z' && parent == sealer.child.id())
        })
        .collect()
}

/// A stopped worker cannot notice the end of its sealer, so it is killed if a test fails.
struct Stopped(u32);

impl Drop for Stopped {
    fn drop(&mut self) {
        if stat(self.0).is_some_and(|(state, _)| state == 'T') {
            send_signal(self.0, "-KILL");
        }
    }
}

/// Leaves one stopped worker, and sends two requests. One gets that worker, and the other a new
/// one. Returns after the second has succeeded, with a receiver of the first one's response.
fn stall_one_request(sealer: &Sealer) -> (Stopped, mpsc::Receiver<Reply>) {
    let all = workers(sealer);
    let stopped = Stopped(all[0]);
    send_signal(stopped.0, "-STOP");
    until("the worker has stopped", || stat(stopped.0).is_some_and(|(state, _)| state == 'T'));
    for other in &all[1..] {
        send_signal(*other, "-KILL");
        until("the idle worker has ended", || has_ended(*other));
    }
    let (replied, replies) = mpsc::channel();
    for replied in [replied.clone(), replied] {
        let mut client =
            upload::begin(&sealer.address, &request_line("preview"), &[], &document("slow"))
                .unwrap();
        std::thread::spawn(move || replied.send(read_reply(&mut client).unwrap()).is_ok());
    }
    replies.recv().unwrap().pdf();
    (stopped, replies)
}

#[test]
fn hostile_file_or_lost_worker_fails_only_its_own_request() {
    let (cluster, _) = cluster_with_stamps(9);
    // An upgrade replaces the program's file under the running sealer.
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let program = folder.path().join("stampede");
    fs::hard_link(env!("CARGO_BIN_EXE_stampede"), &program).unwrap();
    let sealer =
        Sealer::spawn(&cluster, Command::new(&program), &["--server", &cluster.client_address(1)]);
    fs::remove_file(&program).unwrap();
    fs::write(&program, "not a program").unwrap();
    sealer.until_ready();
    for process in workers(&sealer).into_iter().chain([sealer.child.id()]) {
        let limits = fs::read_to_string(format!("/proc/{process}/limits")).unwrap();
        let core = limits.lines().find_map(|line| line.strip_prefix("Max core file size")).unwrap();
        assert!(core.split_whitespace().eq(["0", "0", "bytes"]), "{limits}");
    }

    let (stopped, killed) = stall_one_request(&sealer);
    drop(stopped);
    killed.recv().unwrap().assert_problem(503, "SEALER_UNAVAILABLE", "was killed");
    assert_eq!(sealer.metric("worker_restarts_total"), 2);

    // All of these are served while the stalled request waits for its time limit.
    let (_stopped, stalled) = stall_one_request(&sealer);
    let mut zeros = ZlibEncoder::new(Vec::new(), Compression::fast());
    zeros.write_all(&vec![0; 64 << 20]).unwrap();
    let bombs = [
        (
            stream("/Type/ObjStm/N 1/First 4/Filter/FlateDecode", &zeros.finish().unwrap()),
            "decompresses",
        ),
        (format!("{}{}", "[".repeat(100_000), "]".repeat(100_000)).into_bytes(), "nested"),
        // Each element takes a hundred bytes once it is parsed. 1 GiB would hold them.
        (format!("[({PRIVATE_TEXT}){}]", "/a".repeat(3_000_000)).into_bytes(), "too much memory"),
    ];
    for (object, cause) in bombs {
        sealer.post("", &document_with(&object)).assert_problem(422, "PDF_TOO_COMPLEX", cause);
        sealer.post("", &document(cause)).pdf();
    }
    let scan = document_with(&stream("", &vec![7; (25 << 20) - 1_000]));
    assert!(sealer.post("", &scan).pdf().body.starts_with(&scan));
    stalled.recv().unwrap().assert_problem(422, "PDF_TOO_COMPLEX", "too much time");
    assert_eq!((unused(&cluster), sealer.metric("worker_restarts_total")), (5, 4));
    let log = sealer.log();
    assert!(
        log.contains("worker_lost") && !log.contains(PRIVATE_TEXT) && !log.contains("allocation"),
        "{log}"
    );

    assert_load_is_shed(&sealer, &scan);
    let orphans = workers(&sealer);
    assert!(!orphans.is_empty());
    drop(sealer);
    until("the workers have ended with their sealer", || {
        orphans.iter().all(|worker| has_ended(*worker))
    });
}

/// The budget holds ten files like `scan`, which count only once their bytes have arrived.
fn assert_load_is_shed(sealer: &Sealer, scan: &[u8]) {
    let announce = || {
        let headers = [&format!("Content-Length: {}", scan.len()), "Expect: 100-continue"];
        let mut client = sealer.open("preview", &headers);
        (read_reply(&mut client).unwrap(), client)
    };
    until("earlier requests have ended", || sealer.metric("in_flight") == 0);
    let mut uploads: Vec<(Reply, TcpStream)> = std::iter::repeat_with(announce).take(12).collect();
    assert!(uploads.iter().all(|(reply, _)| reply.status == 100));
    assert_eq!(sealer.metric("in_flight"), 12);
    sealer.post("preview", scan).pdf();
    until("its memory is free again", || sealer.metric("in_flight") == 12);

    let (last, most) = scan.split_last().unwrap();
    uploads[..10].iter_mut().for_each(|(_, client)| client.write_all(most).unwrap());
    until("the budget is full", || announce().0.status != 100);
    announce().0.assert_problem(429, "OVERLOADED", "no stamp was used");
    sealer.post("preview", &document("small enough for the rest")).pdf();
    uploads[0].1.write_all(&[*last]).unwrap();
    read_reply(&mut uploads[0].1).unwrap().pdf();
    drop(uploads);
    until("the budget is free again", || sealer.metric("in_flight") == 0);
    assert_eq!(announce().0.status, 100);
}
