//! `stampede demo`: its own refund, its sealer, and the commands that it and the manual suggest.

use std::fs;
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::Value;
use stampede_test_support::process::{Process, send_signal};

use crate::harness::until;
use crate::support::output::stderr_of;
use crate::support::skip;

/// Three nodes need 25 ports in a row. No other test of this binary uses these.
fn free_port_base() -> u16 {
    let is_free =
        |base: &u16| (*base..base + 25).all(|port| TcpListener::bind(("127.0.0.1", port)).is_ok());
    (9_500..9_950).step_by(50).find(is_free).expect("25 free ports in a row")
}

/// Buys a stamp, runs the `stamp` commands of a text, and returns the code in the verified file.
fn follow_to_a_stamped_pdf(text: &str, run: impl Fn(&str) -> Value) -> String {
    let order = run("order place --series CPN")["order_id"].as_str().unwrap().to_owned();
    let code = run(&format!("order pay {order} --gateway manual"))["codes"][0].clone();
    let commands = text
        .lines()
        .filter_map(|line| line.trim_start_matches([' ', '$']).strip_prefix("stampede stamp "));
    let commands = commands.map(|line| {
        line.split('#').next().unwrap().trim().replace("ORDER_ID", &order).replace("$order", &order)
    });
    let verified =
        commands.map(|line| run(&format!("stamp {line}"))).collect::<Vec<_>>().pop().unwrap();
    assert_eq!(
        (&verified["verdict"], &verified["stamps"][0]["code"]),
        (&"valid".into(), &code),
        "{text}"
    );
    code.as_str().unwrap().to_owned()
}

fn assert_qr_leads_to(pdf: &Path, url: &str) {
    const SCAN: &str = "import sys, zxingcpp, PIL.Image; \
                        print(zxingcpp.read_barcodes(PIL.Image.open(sys.stdin.buffer))[0].text)";
    let shell = |script| Command::new("sh").args(["-c", script, SCAN]).arg(pdf).output().unwrap();
    if !shell("pdftoppm -v && python3 -c 'import zxingcpp, PIL'").status.success() {
        return skip("pdftoppm or zxing-cpp");
    }
    let scanned = shell(r#"pdftoppm -png -r 200 "$1" | python3 -c "$0""#);
    assert_eq!(String::from_utf8_lossy(&scanned.stdout).trim(), url, "{}", stderr_of(&scanned));
}

#[test]
fn demo_pays_refunds_and_stamps_its_letter() {
    let folder = tempfile::tempdir().unwrap();
    let base = free_port_base();
    let stampede = || Command::new(env!("CARGO_BIN_EXE_stampede"));
    let path = folder.path().join("demo.txt");
    let mut command = stampede();
    command
        .args(["demo", "--port-base", &base.to_string()])
        .env("TMPDIR", folder.path())
        .stdin(Stdio::null());
    // The nodes exit with the demo, however it ends.
    let mut demo = Process(command.stdout(fs::File::create(&path).unwrap()).spawn().unwrap());
    let printed = || fs::read_to_string(&path).unwrap();
    until("the demo's refund is paid", || {
        assert_eq!(demo.0.try_wait().unwrap(), None, "{}", printed());
        printed().contains("the refund is paid")
    });
    assert!(printed().contains("No real gateway is called"), "{}", printed());

    let instructions = printed();
    let exported =
        instructions.lines().filter_map(|line| line.strip_prefix("  export ")?.split_once('='));
    let exported = exported.filter(|(name, _)| name.starts_with("STAMPEDE_"));
    let run = |line: &str| -> Value {
        let mut command = stampede();
        command.envs(exported.clone()).current_dir(&folder);
        let output = command
            .args(line.split(' '))
            .args(["--timeout", "90s", "-o", "json"])
            .output()
            .unwrap();
        assert!(output.status.success(), "{line}: {}", stderr_of(&output));
        serde_json::from_slice(&output.stdout).unwrap()
    };
    let limits = &run("portal quota list")[0];
    assert_eq!([&limits["portal_limit"], &limits["account_limit"]], [100_000, 10_000]);
    let sell_and_void = |payment: &str| {
        let order =
            run("order place --series CPN --quantity 2")["order_id"].as_str().unwrap().to_owned();
        let paid = run(&format!("order pay {order} {payment}"));
        run(&format!("order void {order} --yes"));
        paid["first_number"].clone()
    };
    assert_eq!(sell_and_void("--gateway manual"), 0, "the demo's own order takes no serial number");
    sell_and_void("--gateway midtrans --payment-id p-1");
    until("only the manual payment's refund is left", || {
        run("refund list --all").as_array().unwrap().len() == 1
    });
    assert!(run("refund list")[0]["payment"].as_str().unwrap().starts_with("manual/"));

    let repository = Path::new(env!("CARGO_MANIFEST_DIR"));
    std::os::unix::fs::symlink(repository.join("examples"), folder.path().join("examples"))
        .unwrap();
    fs::copy(repository.join("examples/letter.pdf"), folder.path().join("letter.pdf")).unwrap();
    let page = |path| fs::read_to_string(repository.join(path)).unwrap();
    let stamped = folder.path().join("stamped.pdf");
    let code = follow_to_a_stamped_pdf(&instructions, run);
    assert_qr_leads_to(&stamped, &format!("http://127.0.0.1:{base}/verify/{code}"));
    fs::remove_file(&stamped).unwrap();

    // A reader goes from the README to the tutorial in the same folder.
    for path in ["README.md", "docs/tutorial.md"] {
        follow_to_a_stamped_pdf(&page(path), run);
    }

    // The guide's preview needs no stamp: its account has none.
    let guide = page("docs/integrate/documents.md");
    let preview = guide.lines().find(|line| line.ends_with(" --preview")).unwrap();
    run(preview.strip_prefix("stampede ").unwrap());
    assert!(folder.path().join("preview.pdf").exists());

    let printed = printed();
    let refunds: Vec<_> = printed
        .lines()
        .filter_map(|line| line.strip_prefix("  simulated Midtrans: refunding "))
        .collect();
    assert_eq!(refunds, ["Rp20 000 of midtrans/demo-paid-too-late", "Rp15 000 of midtrans/p-1"]);
    send_signal(demo.0.id(), "-TERM");
    assert_eq!(demo.0.wait().unwrap().code(), Some(0));
    until("the sealer has exited", || TcpStream::connect(("127.0.0.1", base + 5)).is_err());
}
