//! `stampede demo`: its own refund, and the commands that it suggests.

use std::fs;
use std::net::TcpListener;
use std::process::{Child, Command, Stdio};

use serde_json::Value;

use crate::harness::until;

/// The nodes exit with the demo, however it ends.
struct Demo(Child);

impl Drop for Demo {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Three nodes need 25 ports in a row. No other test of this binary uses these.
fn free_port_base() -> u16 {
    let is_free = |base: &u16| (*base..base + 25).all(|port| TcpListener::bind(("127.0.0.1", port)).is_ok());
    (9_500..9_950).step_by(50).find(is_free).expect("25 free ports in a row")
}

#[test]
fn demo_pays_its_own_refund_and_those_of_the_user() {
    let (folder, base) = (tempfile::tempdir().unwrap(), free_port_base());
    let stampede = || Command::new(env!("CARGO_BIN_EXE_stampede"));
    let (path, mut command) = (folder.path().join("demo.txt"), stampede());
    command.args(["demo", "--port-base", &base.to_string()]).env("TMPDIR", folder.path()).stdin(Stdio::null());
    let mut demo = Demo(command.stdout(fs::File::create(&path).unwrap()).spawn().unwrap());
    let printed = || fs::read_to_string(&path).unwrap();
    until("the demo's refund is paid", || {
        assert_eq!(demo.0.try_wait().unwrap(), None, "{}", printed());
        printed().contains("the refund is paid")
    });
    assert!(printed().contains("No real gateway is called"), "{}", printed());

    let run = |line: &str| -> Value {
        let (server, admin) = (format!("127.0.0.1:{base}"), format!("127.0.0.1:{}", base + 3));
        let addresses = [("STAMPEDE_CONTEXT", "none"), ("STAMPEDE_SERVER", &server), ("STAMPEDE_ADMIN", &admin)];
        let output =
            stampede().envs(addresses).args(line.split(' ')).args(["--timeout", "90s", "-o", "json"]).output().unwrap();
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        serde_json::from_slice(&output.stdout).unwrap()
    };
    let sell_and_void = |payment: &str| {
        let order = run("order place --series CPN --quantity 2")["order_id"].as_str().unwrap().to_owned();
        let paid = run(&format!("order pay {order} {payment}"));
        run(&format!("order void {order} --yes"));
        paid["first_number"].clone()
    };
    assert_eq!(sell_and_void("--gateway manual"), 0, "the demo's own order takes no serial number");
    sell_and_void("--gateway midtrans --payment-id p-1");
    until("only the manual payment's refund is left", || run("refund list --all").as_array().unwrap().len() == 1);
    assert!(run("refund list")[0]["payment"].as_str().unwrap().starts_with("manual/"));

    let printed = printed();
    let refunds: Vec<_> = printed.lines().filter_map(|line| line.strip_prefix("  simulated Midtrans: refunding ")).collect();
    assert_eq!(refunds, ["Rp20 000 of midtrans/demo-paid-too-late", "Rp15 000 of midtrans/p-1"]);
    assert!(Command::new("kill").arg(demo.0.id().to_string()).status().unwrap().success());
    assert_eq!(demo.0.wait().unwrap().code(), Some(0));
}
