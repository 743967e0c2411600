//! `stamp apply --out`, `stamp verify FILE` and `stamp list`, with real and scripted sealers.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use stampede_test_support::http::Request;

use crate::harness::{Cluster, free_port, until};
use crate::integrating::sealer::Sealer;
use crate::security::secure;
use crate::support::output::column;

const LETTER: &[u8] = include_bytes!("../../../examples/letter.pdf");
const APPLY: &str = "stamp apply --account shop.buyer-1";

/// A user in a folder that has `letter.pdf`.
struct User<'a> {
    folder: tempfile::TempDir,
    program: Box<dyn Fn() -> Command + 'a>,
}

impl<'a> User<'a> {
    fn new(program: impl Fn() -> Command + 'a) -> Self {
        let user = Self { folder: tempfile::tempdir().unwrap(), program: Box::new(program) };
        user.write("letter.pdf", LETTER);
        user
    }

    /// Has bought this many stamps.
    fn of(cluster: &'a Cluster, sealer: &str, stamps: u32) -> Self {
        let sealer = sealer.to_owned();
        let user = Self::new(move || {
            let mut command = cluster.client();
            command.env("STAMPEDE_SEALER", &sealer);
            command
        });
        let order = user.json(
            0,
            &format!("order place --series CPN --account shop.buyer-1 --quantity {stamps}"),
        );
        user.json(
            0,
            &format!("order pay {} --gateway manual", order["order_id"].as_str().unwrap()),
        );
        user
    }

    /// Asserts the exit code and parts of the messages, and returns the standard output.
    #[track_caller]
    fn run(&self, code: i32, line: &str, messages: &[&str]) -> String {
        let output =
            (self.program)().args(line.split(' ')).current_dir(&self.folder).output().unwrap();
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(
            output.status.code() == Some(code) && messages.iter().all(|part| said.contains(part)),
            "{line}: {} {said}",
            output.status
        );
        String::from_utf8(output.stdout).unwrap()
    }

    /// Like [`Self::run`], for `stamp apply` from the user's account.
    #[track_caller]
    fn apply(&self, code: i32, arguments: &str, messages: &[&str]) -> String {
        self.run(code, &format!("{APPLY} {arguments}"), messages)
    }

    #[track_caller]
    fn json(&self, code: i32, line: &str) -> Value {
        serde_json::from_str(&self.run(code, &format!("{line} -o json"), &[])).unwrap()
    }

    fn unused(&self) -> Value {
        self.json(0, "stamp balance shop.buyer-1")["unused"].clone()
    }

    fn read(&self, name: &str) -> Vec<u8> {
        fs::read(self.folder.path().join(name)).unwrap()
    }

    fn write(&self, name: &str, bytes: &[u8]) {
        fs::write(self.folder.path().join(name), bytes).unwrap();
    }

    /// Returns the file's verdict, and then those of its stamps.
    #[track_caller]
    fn verdicts(&self, code: i32, file: &[u8]) -> Vec<String> {
        self.write("checked.pdf", file);
        let found = self.json(code, "stamp verify checked.pdf");
        let all = [&found].into_iter().chain(found["stamps"].as_array().unwrap());
        all.map(|it| it["verdict"].as_str().unwrap().to_owned()).collect()
    }
}

/// Appends the marker of the stamp that is on `file`, and records the result as its seal.
fn sealed_by_hand(cluster: &Cluster, file: &[u8], code: &str) -> Vec<u8> {
    let head =
        |at: usize| format!("/Stampede_Code({code})/ByteRange[0 {at:09} {:09} 0]/Contents", at + 2);
    let sealed = [file, head(file.len() + head(0).len()).as_bytes(), b"<>"].concat();
    let [document, seal] = [file, &sealed].map(|bytes| hex::encode(Sha256::digest(bytes)));
    let body = json!({ "document_sha256": document, "sealed_sha256": seal }).to_string();
    let line = format!("POST /v1/stamps/{code}/seals");
    let leader = cluster.client_address(cluster.until_leader());
    assert_eq!(Request::new(&leader, &line).json(body).send().unwrap().status, 200);
    sealed
}

fn replaced(bytes: &[u8], old: &str, new: &str) -> Vec<u8> {
    let at = bytes.windows(old.len()).position(|window| window == old.as_bytes()).unwrap();
    [&bytes[..at], new.as_bytes(), &bytes[at + old.len()..]].concat()
}

fn refusals_use_no_stamp_and_write_nothing(user: &User) {
    let at = |name| user.folder.path().join(name);
    user.write("notes.txt", b"notes");
    user.write("cut.pdf", &LETTER[..LETTER.len() / 2]);
    user.write("huge.pdf", &[LETTER, &vec![b' '; 27 << 20]].concat());
    user.write("signed.pdf", &[LETTER, b"% a signature\n%%EOF\n"].concat());
    fs::hard_link(at("letter.pdf"), at("hard.pdf")).unwrap();
    std::os::unix::fs::symlink("letter.pdf", at("soft.pdf")).unwrap();
    std::os::unix::fs::symlink("gone/out.pdf", at("broken.pdf")).unwrap();
    let files = || fs::read_dir(&user.folder).unwrap().count();
    let files_before = files();
    let unused_before = user.unused();
    for (arguments, code, messages) in [
        ("--file gone.pdf --out out.pdf", 1, &["cannot read gone.pdf"][..]),
        ("--file notes.txt --out out.pdf", 1, &["NOT_A_PDF", "omit --out"]),
        ("--file letter.pdf --out ./letter.pdf", 5, &["is the input"]),
        ("--file letter.pdf --out hard.pdf", 5, &["is the input"]),
        ("--file letter.pdf --out soft.pdf", 5, &["is the input"]),
        ("--file letter.pdf --out broken.pdf", 2, &["broken link"]),
        ("--file letter.pdf --out gone/out.pdf", 1, &["folder does not exist"]),
        ("--file letter.pdf --out notes.txt/out.pdf", 1, &["cannot write"]),
        ("--file letter.pdf --out out/", 2, &["not the name of a file"]),
        ("--file letter.pdf --out notes.txt", 5, &["not an earlier result"]),
        ("--file letter.pdf --out signed.pdf", 5, &["not an earlier result"]),
        ("--file letter.pdf --preview", 2, &["--out"]),
        ("--file letter.pdf --out out.pdf --x -5mm", 2, &["--x", "negative"]),
        ("--file letter.pdf --out out.pdf --page 2", 2, &["PLACEMENT_INVALID", "--page"]),
        (
            "--file letter.pdf --out out.pdf --max-bytes 2KB",
            1,
            &["RESULT_TOO_LARGE", "--max-bytes"],
        ),
        ("--file cut.pdf --out out.pdf", 1, &["PDF_DAMAGED"]),
        ("--file huge.pdf --out out.pdf", 1, &["FILE_TOO_LARGE"]),
    ] {
        user.apply(code, arguments, messages);
    }
    assert_eq!(
        (files(), user.unused(), user.read("letter.pdf")),
        (files_before, unused_before, LETTER.to_vec())
    );
}

#[test]
fn pdf_gets_one_stamp_however_often_it_is_sent() {
    let cluster = Cluster::running();
    let sealer = Sealer::start(&cluster, &[]);
    let user = User::of(&cluster, &format!("127.0.0.1:{},{}", free_port(), sealer.address), 3);
    refusals_use_no_stamp_and_write_nothing(&user);

    let apply = format!("{APPLY} --file letter.pdf --out out.pdf");
    user.run(0, &format!("{apply} --preview"), &["no stamp was used"]);
    user.apply(5, "--file out.pdf --out other.pdf", &["PDF_IS_PREVIEW"]);
    user.apply(5, "--file out.pdf", &["is a preview", "--yes"]);
    assert_eq!(
        (user.unused(), user.verdicts(12, &user.read("out.pdf"))),
        (json!(3), vec!["no_stamp".to_owned()])
    );
    let first = user.json(0, &format!("{apply} --max-bytes 1MB"));
    let bytes = user.read("out.pdf");
    assert_eq!(
        (&first["replayed"], &first["out_sha256"]),
        (&json!(false), &json!(hex::encode(Sha256::digest(&bytes))))
    );
    assert!(bytes.starts_with(LETTER) && first["recovery_receipt"].is_string(), "{first}");
    user.run(0, &apply, &["no further stamp"]);
    user.run(5, &format!("{apply} --preview"), &["must not replace"]);
    assert_eq!(user.read("out.pdf"), bytes);
    user.run(0, &format!("{apply} --page 1 --x 2,5cm --y 50% --width 30mm"), &["no further stamp"]);
    assert!(
        user.read("out.pdf") != bytes && user.verdicts(0, &user.read("out.pdf")) == ["valid"; 2]
    );
    user.apply(5, "--file out.pdf --out other.pdf", &["ALREADY_STAMPED", "--additional"]);
    user.apply(5, "--file out.pdf", &["already has a stamp", "--yes"]);
    assert_eq!(user.unused(), 2);

    let by_digest = user.apply(0, "--file letter.pdf --ref copy-2 -o json", &["--out"]);
    let by_digest: Value = serde_json::from_str(&by_digest).unwrap();
    let moved = user.read("out.pdf");
    let order = first["order_id"].as_str().unwrap();
    let other = "--file letter.pdf --out out.pdf --ref copy-2";
    user.run(
        5,
        &format!("stamp apply {order} {other}"),
        &[first["code"].as_str().unwrap(), "no stamp was used"],
    );
    user.run(5, &format!("{apply} --ref copy-3"), &["no stamp was used"]);
    // The admin port stands for nodes that cannot be asked, and for those of an earlier release.
    let admin = cluster.admin_address(1);
    user.apply(
        5,
        &format!("{other} --server {admin}"),
        &[by_digest["code"].as_str().unwrap(), "unchanged"],
    );
    assert_eq!((user.read("out.pdf"), user.unused()), (moved, json!(1)));
    user.run(
        0,
        &format!("stamp apply {order} --file letter.pdf --out out.pdf"),
        &["no further stamp"],
    );
    for page in ["", " --x 10%"] {
        user.apply(
            0,
            &format!("--file letter.pdf --out copy.pdf --ref copy-2{page}"),
            &["no further stamp"],
        );
    }
    user.apply(1, "--file notes.txt --ref copy-2", &["DOCUMENT_REF_REUSED", "--ref"]);
    user.write("null.txt", b"null");
    user.apply(5, "--file null.txt", &["placeholder", "--yes"]);
    let last = user.json(0, &format!("{APPLY} --file null.txt --yes"));

    let [first, second, last] = [first, by_digest, last].map(|stamp| stamp["code"].clone());
    for (filter, expected) in [
        ("", json!([last, second, first])),
        (" --limit 1", json!([last])),
        (" --file letter.pdf", json!([first, second])),
        (" --file copy.pdf", json!([second])),
        (" --ref copy-2", json!([second])),
        (" --file cut.pdf", json!([])),
    ] {
        let listed = user.json(0, &format!("stamp list shop.buyer-1{filter}"));
        assert_eq!(json!(column(&listed, "code")), expected, "{filter}");
    }
    for format in ["table", "csv", "yaml"] {
        assert!(
            user.run(0, &format!("stamp list shop.buyer-1 -o {format}"), &["3 stamps"])
                .contains("copy-2")
        );
    }
}

#[test]
fn file_is_valid_only_as_it_was_stamped() {
    const CHANGED: &str = "changed_after_stamping";
    const OTHER: &str = "not_this_document";
    let cluster = Cluster::running();
    let sealer = Sealer::start(&cluster, &[]);
    let user = User::of(&cluster, &sealer.address, 4);
    let stamp = |file: &[u8], out: &str| {
        user.write("in.pdf", file);
        let stamped = user.json(0, &format!("{APPLY} --file in.pdf --out {out} --additional"));
        (stamped["code"].as_str().unwrap().to_owned(), user.read(out))
    };
    let (code, once) = stamp(LETTER, "once.pdf");
    let (_, twice) = stamp(&once, "twice.pdf");
    let appended = |file: &[u8]| [file, b"\n"].concat();
    user.write("gap.pdf", &appended(&once));
    user.apply(5, "--file gap.pdf --out other.pdf", &["EARLIER_STAMP_BROKEN"]);
    user.apply(1, "--file gap.pdf --out other.pdf --additional", &["EARLIER_STAMP_BROKEN"]);
    let code_of_gap =
        user.json(0, &format!("{APPLY} --file gap.pdf --yes"))["code"].as_str().unwrap().to_owned();
    let with_gap = sealed_by_hand(&cluster, &appended(&once), &code_of_gap);
    for (file, exit, expected) in [
        (once.clone(), 0, &["valid"; 2][..]),
        (twice.clone(), 0, &["valid"; 3]),
        (appended(&once), 12, &[CHANGED; 2]),
        (appended(&twice), 12, &[CHANGED; 3]),
        (with_gap, 12, &[CHANGED, CHANGED, "valid"]),
        (replaced(&once, "contoh", "CONTOH"), 12, &[OTHER; 2]),
        (replaced(&once, "contoh", "salinan"), 12, &[OTHER; 2]),
        (
            replaced(&once, &format!("Code({code})"), "Code(A240003NQK8NEQPGMF990V)"),
            12,
            &["forged"; 2],
        ),
        (once.repeat(11), 12, &["too_many_stamps"]),
        (LETTER.to_vec(), 12, &["no_stamp"]),
    ] {
        assert_eq!(user.verdicts(exit, &file), expected);
    }

    user.write("signed.pdf", &appended(&twice));
    let typed = code.to_lowercase();
    for (arguments, exit, message) in [
        ("--file once.pdf".to_owned(), 0, "a label can cover text"),
        ("letter.pdf".to_owned(), 12, "no stamp from this issuer"),
        ("twice.pdf --save-original original.pdf".to_owned(), 0, "saved the document"),
        ("twice.pdf --save-original once.pdf".to_owned(), 5, "already exists"),
        ("signed.pdf --save-original none.pdf".to_owned(), 12, "--save-stamped"),
        (format!("{typed} twice.pdf"), 0, ""),
        (format!("{typed} --file letter.pdf"), 0, ""),
        (format!("{typed} --file signed.pdf"), 12, "--save-stamped"),
        ("A240003NQK8NEQPGMF990V --file once.pdf".to_owned(), 12, "forged"),
        ("gone.pdf".to_owned(), 1, "cannot read gone.pdf"),
        ("gone".to_owned(), 12, "no such file"),
        ("once.pdf signed.pdf".to_owned(), 2, "one document"),
        ("signed.pdf --save-stamped once.pdf".to_owned(), 5, "already exists"),
        ("signed.pdf --save-stamped saved.pdf".to_owned(), 12, "saved the file"),
    ] {
        user.run(exit, &format!("stamp verify {arguments}"), &[message]);
    }
    assert!(user.read("saved.pdf") == twice && user.read("once.pdf") == once);
    assert!(user.read("original.pdf") == LETTER && !user.folder.path().join("none.pdf").exists());
    for format in ["table", "csv", "yaml"] {
        let shown = user.run(12, &format!("stamp verify signed.pdf -o {format}"), &[]);
        assert!(shown.contains(&code) && shown.contains(CHANGED), "{shown}");
    }
}

#[test]
fn context_reaches_a_sealer_over_tls_and_verification_needs_only_the_ca() {
    let (cluster, _ca) = secure(1);
    let sealer = Sealer::secure(&cluster);
    let admin = User::of(&cluster, &sealer.address, 1);
    let key = cluster.path("shop.key");
    let certs = cluster.path("certs");
    let contexts = cluster.path("contexts.toml");
    admin.run(0, &format!("key create portal shop --file {}", key.display()), &[]);
    until("the node knows the key", || cluster.same_digest());
    admin.apply(4, "--file letter.pdf --out out.pdf", &["--api-key-file"]);

    let user = User::new(|| alone(&contexts));
    let nodes = format!("--server {} --tls-dir {}", cluster.client_address(1), certs.display());
    let sealer = &sealer.address;
    user.run(
        0,
        &format!("context set shop {nodes} --api-key-file {} --sealer {sealer}", key.display()),
        &[],
    );
    let apply = format!("{APPLY} --file letter.pdf --out out.pdf");
    user.run(
        3,
        &format!("{apply} --context none --sealer https://{sealer}"),
        &["certificate", "--tls-dir"],
    );
    user.run(0, &apply, &[]);
    assert_eq!(
        user.json(0, &format!("stamp verify out.pdf --context none {nodes}"))["verdict"],
        "valid"
    );
}

/// The program without any setting but its file of contexts.
fn alone(contexts: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_stampede"));
    command.env_clear().env("STAMPEDE_CONTEXTS_FILE", contexts);
    command
}

fn response(status: u16, headers: &str, body: &[u8]) -> Vec<u8> {
    [
        format!(
            "HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: {}\r\n{headers}\r\n",
            body.len()
        )
        .as_bytes(),
        body,
    ]
    .concat()
}

/// Gives each upload of the letter the next response, and then closes its port.
fn scripted(responses: Vec<Vec<u8>>) -> (String, std::thread::JoinHandle<()>) {
    let listener = TcpListener::bind(("127.0.0.1", free_port())).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let serve = move || {
        for response in responses {
            let mut connection = BufReader::new(listener.accept().unwrap().0);
            let mut body = vec![0; LETTER.len()];
            let head: Vec<_> = connection
                .by_ref()
                .lines()
                .map(Result::unwrap)
                .take_while(|line| !line.is_empty())
                .collect();
            connection.read_exact(&mut body).unwrap();
            assert!(
                head[0] == "POST /v1/accounts/shop.buyer-1/documents?document_ref=a%2F1 HTTP/1.1"
                    && body == LETTER,
                "{head:?}"
            );
            connection.get_mut().write_all(&response).unwrap();
        }
    };
    (address, std::thread::spawn(serve))
}

#[test]
fn upload_is_retried_by_its_effect_and_its_result_is_checked() {
    let problem = |status, reason: &str, effect: &str| {
        response(
            status,
            "",
            json!({"detail": "scripted", "reason": reason, "effect": effect})
                .to_string()
                .as_bytes(),
        )
    };
    let sealed = |body: &[u8], hashed: &[u8]| {
        response(
            200,
            &format!(
                "Stampede-Code: C\r\nStampede-Sha256: {}\r\n",
                hex::encode(Sha256::digest(hashed))
            ),
            body,
        )
    };
    let stamped = [LETTER, b"update"].concat();
    let broken = Vec::new;
    let good = sealed(&stamped, &stamped);
    let exhausted = problem(409, "BALANCE_EXHAUSTED", "none");
    let cut = good[..good.len() - 1].to_vec();
    let shed = problem(429, "OVERLOADED", "retry");
    let folder = tempfile::tempdir().unwrap();
    for (responses, timeout, code, message) in [
        (
            vec![broken(), shed.clone(), response(502, "", b"proxy"), cut, good],
            "60s",
            0,
            "retrying",
        ),
        (vec![sealed(&stamped, b"other")], "60s", 6, "was not saved"),
        (vec![sealed(&stamped[1..], &stamped[1..])], "60s", 6, "was not saved"),
        (vec![shed.clone(), exhausted.clone()], "60s", 1, "order more stamps"),
        (vec![broken(), exhausted], "60s", 6, "earlier attempt"),
        (vec![broken(), problem(413, "FILE_TOO_LARGE", "none")], "60s", 6, "earlier attempt"),
        (vec![response(404, "", b"")], "60s", 1, "check that --sealer"),
        (vec![shed], "3s", 8, "OVERLOADED"),
        (vec![problem(504, "OUTCOME_UNKNOWN", "unknown")], "3s", 6, "repeat the same command"),
    ] {
        let user = User::new(|| alone(&folder.path().join("none.toml")));
        let (sealer, server) = scripted(responses);
        user.apply(
            code,
            &format!(
                "--file letter.pdf --out out.pdf --ref a/1 --sealer {sealer} --timeout \
                 {timeout}"
            ),
            &[message],
        );
        until("every response was sent", || server.is_finished());
        server.join().unwrap();
        assert_eq!(
            fs::read(user.folder.path().join("out.pdf")).ok(),
            (code == 0).then(|| stamped.clone()),
            "{message}"
        );
    }
}
