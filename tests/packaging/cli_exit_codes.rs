//! Exit codes and error messages of the commands when there is no cluster.

use std::process::Command;

use crate::support::stampede;

/// Returns a loopback address on which nothing listens.
fn unused_address() -> String {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    listener.local_addr().unwrap().to_string()
}

const ORDER: &str = "01932f5e-7c00-7000-8000-000000000001";

#[test]
fn failures_have_exit_codes_and_next_steps() {
    let nobody = unused_address();
    let table: [(&[&str], i32, &str); 11] = [
        (&["no-such-command"], 2, "--help"),
        (&["payment", "list", "--state", "refund_due", "--admin", &nobody], 2, "refund-due"),
        (&["order", "place"], 2, "--series"),
        (&["order", "get", "no-uuid"], 2, "--help"),
        (&["order", "get", ORDER, "--server", &nobody], 3, "--server host:port"),
        (&["order", "place", "--series", "CPN", "--server", &nobody], 3, "--server host:port"),
        (&["init", "--admin", &nobody], 3, "--admin host:port"),
        (&["status", "--admin", &nobody], 3, "--admin"),
        (&["node"], 9, "config print"),
        (
            &["config", "validate", "--set", "raft.hartbeat=1ms"],
            9,
            "unknown key raft.hartbeat in flag --set",
        ),
        (
            &["config", "validate", "--config", "/no/such/file.toml"],
            9,
            "cannot read /no/such/file.toml",
        ),
    ];
    for (args, code, message) in table {
        let output = stampede(args);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{args:?}: {stderr}");
        assert!(stderr.contains(message), "{args:?}: {stderr}");
    }
}

#[test]
fn validate_fails_without_the_key_file() {
    let root = env!("CARGO_MANIFEST_DIR");
    let files = [
        "--config",
        &format!("{root}/cluster-config/shared.toml"),
        "--config",
        &format!("{root}/cluster-config/node-1.toml"),
    ];
    let mut args = vec!["config", "validate"];
    args.extend(files);
    args.extend(["--set", "serials.key_file=/no/such/key"]);
    let output = stampede(&args);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(9), "{stderr}");
    assert!(stderr.contains("serials.key_file: cannot read /no/such/key"), "{stderr}");
}

#[test]
fn order_id_is_printed_before_sending() {
    let output = stampede(&["order", "place", "--series", "CPN", "--server", &unused_address()]);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(stderr.starts_with("placing order "), "{stderr}");
    assert!(output.stdout.is_empty(), "only data goes to standard output");
}

/// Output that is truncated by a full disk must not look like success.
#[test]
#[cfg(target_os = "linux")]
fn failed_write_to_stdout_is_an_error() {
    let full = std::fs::OpenOptions::new().write(true).open("/dev/full").unwrap();
    let output =
        Command::new(env!("CARGO_BIN_EXE_stampede")).arg("version").stdout(full).output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.code() == Some(1) && stderr.contains("cannot write to standard output"),
        "{stderr}"
    );
}

#[test]
fn version_prints_table_and_json() {
    let table = stampede(&["version"]);
    assert!(table.status.success());
    assert!(String::from_utf8_lossy(&table.stdout).starts_with("version   0."));
    let json = stampede(&["version", "-o", "json"]);
    let json: serde_json::Value = serde_json::from_slice(&json.stdout).unwrap();
    assert_eq!(json["profile"], "dev");
    let features = if cfg!(feature = "drill-controls") { &["DRILL-CONTROLS"][..] } else { &[] };
    assert_eq!(
        json["features"],
        serde_json::json!(features),
        "the version lists the enabled features"
    );
}

#[test]
fn sample_config_is_valid_and_shows_origins() {
    let root = env!("CARGO_MANIFEST_DIR");
    let shared = format!("{root}/cluster-config/shared.toml");
    let node = format!("{root}/cluster-config/node-1.toml");
    assert!(
        stampede(&["config", "validate", "--config", &shared, "--config", &node]).status.success()
    );
    let printed = stampede(&[
        "config",
        "print",
        "--effective",
        "--show-origin",
        "--config",
        &shared,
        "--config",
        &node,
    ]);
    let printed = String::from_utf8(printed.stdout).unwrap();
    assert!(printed.contains(&format!("id = 1  # {node}")), "{printed}");
    assert!(printed.contains(&format!("profile = \"local\"  # {shared}")), "{printed}");
    assert!(printed.contains("heartbeat = \"30ms\"  # raft.profile local"), "{printed}");
    assert!(printed.contains("insecure = false  # default"), "{printed}");
}

#[test]
fn validate_fails_if_the_peer_port_contradicts_the_member_list() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/cluster-config");
    let shared = format!("{folder}/shared.toml");
    let node = format!("{folder}/node-1.toml");
    let output = stampede(&[
        "config",
        "validate",
        "--config",
        &shared,
        "--config",
        &node,
        "--set",
        "listen.peer=127.0.0.1:7791",
    ]);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(9), "{stderr}");
    assert!(
        stderr.contains(
            "listen.peer is 127.0.0.1:7791, but cluster.members lists node 1 at 127.0.0.1:7701"
        ),
        "{stderr}"
    );
}
