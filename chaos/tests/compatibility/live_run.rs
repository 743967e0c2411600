//! Contracts of a running drill: the tool's metrics, the files in its folder, and the keys of
//! `run.json`.

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

use crate::support::contract::{self, Facts};
use crate::support::{json, metrics_page};
use crate::tool;

fn scrape(address: SocketAddr) -> Option<String> {
    let mut stream = TcpStream::connect(address).ok()?;
    stream.set_read_timeout(Some(Duration::from_secs(60))).ok()?;
    stream.write_all(b"GET /metrics HTTP/1.1\r\nHost: drill\r\nConnection: close\r\n\r\n").ok()?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).ok()?;
    Some(answer.strip_prefix("HTTP/1.1 200")?.split_once("\r\n\r\n")?.1.to_owned())
}

#[test]
fn a_drill_serves_and_stores_what_was_released() {
    let temporary = tempfile::tempdir().unwrap();
    let folder = temporary.path();
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let log = File::create(folder.join("log")).unwrap();
    let mut command = tool::command(
        folder,
        &format!("{} --metrics {address}", tool::prepare_short_drill(folder)),
    );
    let mut drill = command.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap();

    // Nothing panics until the drill has ended, so no process is left behind.
    let mut page = None;
    while page.is_none() && matches!(drill.try_wait(), Ok(None)) {
        std::thread::sleep(Duration::from_millis(100));
        page = scrape(address);
    }
    // A busy machine may change the verdict. Any verdict will do here.
    let status = drill.wait().unwrap();
    assert!(
        matches!(status.code(), Some(0..=2)),
        "{status}:\n{}",
        fs::read_to_string(folder.join("log")).unwrap()
    );

    contract::check(
        "metrics.txt",
        &metrics_page::facts(&page.unwrap_or_default(), &["scenario", "seed"]),
    );

    let entries = fs::read_dir(folder.join("run")).unwrap();
    let files: Facts =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    contract::check("run-files.txt", &files);

    let mut keys = json::keys("run.json", &tool::read_json(&folder.join("run/run.json")));
    // These keys are data: the ids of the nodes that answered.
    keys.retain(|key| !key.contains(".payments_shed."));
    json::check_keys("run-json.txt", &keys);
}
