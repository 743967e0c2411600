//! `balancer.toml`, and the balancer's files in a cluster's folder.

use std::collections::BTreeSet;
use std::fs;

use super::{Ca, command, generate, has_programs};
use crate::support::output::{assert_ok, assert_refused};

#[test]
fn folder_follows_the_cluster_and_keeps_the_operators_settings() {
    let home = tempfile::tempdir().unwrap();
    let path = |name: &str| home.path().join("prod").join(name);
    let run = |line: &str| assert_ok(&generate(home.path(), line));
    let is_in = |text: &str| {
        ["balancer/haproxy.cfg", "balancer/nginx.conf"]
            .map(|name| fs::read_to_string(path(name)).unwrap().contains(text))
    };

    run("cluster prod --hosts a.example,b.example --public-url https://c.example --no-backups \
         --program /bin/sh");
    assert_eq!(is_in("b.example:7702"), [true; 2]);
    assert_eq!(is_in(":7703"), [false; 2], "a new file keeps the admin port closed");
    assert_eq!(fs::read(path("balancer/ca.crt")).unwrap(), fs::read(path("certs/ca.crt")).unwrap());

    let hosts = "[hosts]\nnodes = ['a.example']\nsealers = ['s.example']\n";
    fs::write(path("hosts.toml"), hosts).unwrap();
    run("balancer --dir prod");
    assert_eq!(is_in("b.example"), [false; 2]);

    let shared = fs::read_to_string(path("shared.toml")).unwrap();
    fs::write(path("shared.toml"), shared.replace("= \"zone\"", "= \"region\"")).unwrap();
    run("machine a.example --dir prod --program /bin/sh");
    assert_eq!(is_in("Stampede-Attempt-Timeout-Ms 4000"), [true; 2]);

    run("cluster prod --restore --hosts d.example --backup-target /srv/new --program /bin/sh");
    assert_eq!(is_in("d.example:7700"), [true; 2]);
    assert_eq!(is_in("a.example"), [false; 2]);
    assert_eq!(is_in("s.example:7705"), [true; 2]);
}

#[test]
fn haproxy_accepts_the_file_for_a_system_service() {
    if !has_programs() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let tls_dir = Ca::new(folder.path().join("certs"), "test").node("localhost");
    let as_from_notepad = format!("\u{feff}[process]\r\ntls_dir = '{tls_dir}/'\r\n");
    fs::write(folder.path().join("balancer.toml"), as_from_notepad).unwrap();

    assert_ok(&generate(folder.path(), "balancer --hosts 127.0.0.1,::1 --sealers localhost:1"));

    let file = folder.path().join("balancer/haproxy.cfg");
    let text = fs::read_to_string(&file).unwrap();
    let has_timeout = |line: &&str| line.contains(" tcp-ut ");
    let kinds = text.lines().filter(has_timeout).filter_map(|line| line.split_whitespace().next());
    // HAProxy accepts this timeout in `default-server` too, but ignores it there.
    assert_eq!(kinds.collect::<BTreeSet<_>>(), ["server"].into());
    let mut verified = text.lines().filter(|line| line.contains(" verifyhost "));
    assert!(verified.all(|line| line.contains(" sni str(localhost) ")), "HAProxy 3.3 needs it");

    assert_ok(&command("haproxy").args(["-c", "-dW", "-f"]).arg(file).output().unwrap());
}

#[test]
fn bad_setting_is_named_and_nothing_is_written() {
    let folder = tempfile::tempdir().unwrap();
    assert_refused(&generate(folder.path(), "balancer"), 9, "lists no node");

    for (line, cause) in [
        ("servers.seelers = []", "line 1: unknown field `seelers`"),
        ("servers.nodes = [{ client = 'a:1' }]", "a node must be a host name"),
        ("servers.sealers = ['https://a:1']", "without a scheme"),
        ("servers.tls_name = 'a; b'", "must be a DNS name"),
        ("servers.attempt_timeout = '1s'", "from 2s to 60s"),
        ("listen.portals = '8443'", "such as 0.0.0.0:8443"),
        ("listen.portals = '0.0.0.0:443'", "the same address"),
        ("listen.gateway_sources = ['all']", "a range such as"),
        ("process.tls_dir = '/my certificates'", "must be an absolute path"),
    ] {
        let file = folder.path().join("balancer.toml");
        fs::write(&file, line).unwrap();

        assert_refused(&generate(folder.path(), "balancer --hosts a.example"), 9, cause);
        assert_eq!(fs::read_to_string(&file).unwrap(), line);
        assert!(!folder.path().join("balancer").exists());
    }
}
