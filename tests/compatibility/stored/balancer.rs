//! A release's `balancer.toml`: every key is accepted, and the same ports are published.

use std::fs;
use std::path::Path;

use super::cluster_folders::run;
use crate::support::archive;
use crate::support::contract::ADVICE;

/// The ports that a file publishes by default.
const PORTS: [u16; 4] = [443, 7700, 8404, 8443];
/// A file publishes this port too, unless it closes it, as those after release 0.5.0 do.
const ADMIN_PORT: u16 = 7703;

/// Writes the file as it is generated, and a copy that sets every key which it has as a comment.
fn write(folder: &Path) {
    run(folder, "generate balancer --dir defaults --hosts node1.example,node2.example");
    fs::remove_dir_all(folder.join("defaults/balancer")).unwrap();

    let defaults = fs::read_to_string(folder.join("defaults/balancer.toml")).unwrap();
    let mut every_key = String::new();
    for line in defaults.lines().filter(|line| !line.starts_with("# ")) {
        every_key.push_str(line.trim_start_matches('#'));
        every_key.push('\n');
    }
    fs::create_dir(folder.join("every-key")).unwrap();
    fs::write(folder.join("every-key/balancer.toml"), every_key).unwrap();
}

#[test]
fn released_settings_publish_the_same_ports() {
    for fixture in archive::unpack_all("balancer", write) {
        for dir in ["defaults", "every-key"] {
            run(fixture.path(), &format!("generate balancer --dir {dir}"));

            let settings = fs::read_to_string(fixture.path().join(dir).join("balancer.toml"));
            let has_admin_port = !settings.unwrap().contains("\nadmin = \"\"");

            let written = fixture.path().join(dir).join("balancer");
            for (file, directive) in [("haproxy.cfg", "bind"), ("nginx.conf", "listen")] {
                let configuration = fs::read_to_string(written.join(file)).unwrap();
                for port in PORTS.into_iter().chain(has_admin_port.then_some(ADMIN_PORT)) {
                    let line = format!("{directive} 0.0.0.0:{port}");
                    assert!(configuration.contains(&line), "{dir}: {file} lacks {line}\n{ADVICE}");
                }
            }
        }
    }
}
