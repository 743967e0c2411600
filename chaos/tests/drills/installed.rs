//! The archive of `make dist`: it is complete, and its programs work from an empty folder.
//!
//! The archive is made of the programs of this test build, or of those in the folder that
//! `PROGRAMS_TO_PACK` names, which is how `make install-check` tests release builds.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use nix::sys::signal::Signal;
use stampede_chaos_scenario::BUILT_IN;

use crate::scenarios_hold::base;
use crate::support::output::succeeds;
use crate::support::requires::has_program;
use crate::support::{Killed, machine, node_program, until};

const PROGRAMS: [&str; 2] = ["stampede", "stampede-chaos"];

fn script(name: &str) -> Command {
    Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../.ci").join(name))
}

/// Packs the programs as `make dist` does. Returns the paths of their archive and its debug data.
fn pack(scratch: &Path) -> [String; 2] {
    let test_build = node_program().parent().unwrap().to_owned();
    let built = std::env::var_os("PROGRAMS_TO_PACK").map_or(test_build, PathBuf::from);
    succeeds(script("split-debug").arg(built).arg(scratch));

    // `make docs` builds and checks the real manual, with tools that this test does not need.
    let manual = scratch.join("book");
    fs::create_dir_all(manual.join("docs")).unwrap();
    fs::write(manual.join("docs/tutorial.html"), "<h1>Tutorial</h1>").unwrap();

    let printed = succeeds(script("dist").arg(scratch).arg(manual).arg(scratch.join("dist")));
    let archives: Vec<String> = printed.lines().map(str::to_owned).collect();
    archives.try_into().unwrap()
}

/// Verifies and unpacks an archive as docs/operate/deploy.md says.
fn unpack(archive: &str, prefix: &Path) {
    let dist = Path::new(archive).parent().unwrap();
    let checksum = format!("{archive}.sha256");
    succeeds(Command::new("sha256sum").args(["--check", &checksum]).current_dir(dist));

    fs::create_dir_all(prefix).unwrap();
    let extract = ["--extract", "--strip-components", "1", "--file", archive];
    succeeds(Command::new("tar").args(extract).current_dir(prefix));
    let checksums = "share/doc/stampede/SHA256SUMS";
    succeeds(Command::new("sha256sum").args(["--check", checksums]).current_dir(prefix));
}

/// The programs keep their symbols, and name the files that the second archive brings.
fn assert_debug_data_is_apart(prefix: &Path, debug_archive: &str) {
    let bin = prefix.join("bin");
    assert!(debug_archive.contains("/debug-stampede-"), "{debug_archive}");
    assert!(!bin.join(".debug").exists());
    unpack(debug_archive, prefix);

    for program in PROGRAMS {
        let readelf = |option: &str| {
            succeeds(Command::new("readelf").args(["--wide", option, program]).current_dir(&bin))
        };
        let sections = readelf("--section-headers");
        assert!(sections.contains(" .symtab "), "{sections}");
        assert!(!sections.contains(" .debug_"), "{sections}");

        let debug_file = format!("{program}.debug");
        assert!(readelf("--string-dump=.gnu_debuglink").contains(&debug_file));
        assert!(bin.join(".debug").join(debug_file).is_file());
    }
}

fn assert_complete(prefix: &Path) {
    let contains = |file: &str, text: &str| {
        let content = fs::read(prefix.join("share").join(file))
            .unwrap_or_else(|error| panic!("{file}: {error}"));
        assert!(String::from_utf8_lossy(&content).contains(text), "{file} lacks {text:?}");
    };
    for program in PROGRAMS {
        contains(&format!("man/man1/{program}.1"), ".SH SYNOPSIS");
        contains(&format!("bash-completion/completions/{program}"), "complete -F");
        contains(&format!("zsh/site-functions/_{program}"), &format!("#compdef {program}"));
        contains(
            &format!("fish/vendor_completions.d/{program}.fish"),
            &format!("complete -c {program}"),
        );
        contains("doc/stampede/SHA256SUMS", &format!("  bin/{program}\n"));
    }
    contains("man/man1/stampede-chaos-run.1", r"\-\-fail\-on");
    contains("doc/stampede/manual/docs/tutorial.html", "<h1>Tutorial</h1>");
    contains("doc/stampede/docs/tutorial.md", "# Tutorial");
    contains("doc/stampede/chaos/clusters/ssh.toml", "[commands]");
    contains("doc/stampede/chaos/scenarios/smoke.toml", "hypothesis");
    contains("doc/stampede/LICENSE-MIT", "Permission is hereby granted");
    contains("doc/stampede/LICENSE-APACHE", "Apache License");
    contains("doc/stampede/THIRD-PARTY-LICENSES", "/rocksdb/LICENSE.Apache ====");
    contains("doc/stampede/THIRD-PARTY-LICENSES", "==== tokio-");
}

/// Three nodes need 25 ports in a row. These are below the range that the kernel hands out.
fn free_port_base() -> u16 {
    let is_free =
        |base: &u16| (*base..base + 25).all(|port| TcpListener::bind(("127.0.0.1", port)).is_ok());
    (8_700..9_400).step_by(100).find(is_free).expect("25 free ports in a row")
}

fn demo_takes_an_order(command: impl Fn(&str) -> Command, scratch: &Path) {
    let base = free_port_base();
    let printed = scratch.join("demo.txt");
    let mut demo = command("stampede");
    demo.args(["demo", "--port-base", &base.to_string()])
        .stdout(fs::File::create(&printed).unwrap())
        .stdin(Stdio::null());
    let mut demo = Killed::spawn(&mut demo);
    until("the demo prints what to try", || {
        assert_eq!(demo.try_wait().unwrap(), None, "the demo exited");
        fs::read_to_string(&printed).unwrap().contains("order place")
    });
    for (port, path) in [(base + 3, "/console/"), (base, "/verify/"), (base, "/openapi.json")] {
        assert!(
            fs::read_to_string(&printed)
                .unwrap()
                .contains(&format!("http://127.0.0.1:{port}{path}")),
            "{path}"
        );
        let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
        let mut response = String::new();
        write!(stream, "GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
            .unwrap();
        stream.read_to_string(&mut response).unwrap();
        assert!(response.starts_with("HTTP/1.1 200"), "{path}: {response}");
    }
    let mut place = command("stampede");
    place.args(["order", "place", "--series", "CPN", "--quantity", "2", "-o", "json"]);
    let placed = succeeds(place.env("STAMPEDE_SERVER", format!("127.0.0.1:{base}")));
    assert!(placed.contains("order_id"), "{placed}");
    assert_eq!(demo.exit_code_after(Signal::SIGTERM), Some(0));
}

/// The scenario to drill. The rate and timeouts of `smoke` overload unoptimised programs, so those
/// get its faults under light traffic.
fn smoke(scratch: &Path) -> PathBuf {
    if std::env::var_os("PROGRAMS_TO_PACK").is_some() {
        return "smoke".into();
    }
    let scenario = base()
        .phases("1s", "9s", "2s")
        .required_fault("kill-leader", "200ms", "500ms")
        .required_fault("kill-follower", "3s", "500ms")
        .required_fault("kill-all", "6s", "200ms");
    let file = scratch.join("light-smoke.toml");
    fs::write(&file, scenario.to_string()).unwrap();
    file
}

#[test]
fn archive_is_complete_and_runs_demo_and_drill() {
    machine::reserve();
    if !has_program("objcopy") {
        return;
    }
    let scratch = tempfile::tempdir().unwrap();
    let empty = tempfile::tempdir().unwrap();
    let prefix = scratch.path().join("a prefix");
    let [archive, debug_archive] = pack(scratch.path());
    unpack(&archive, &prefix);
    assert_complete(&prefix);
    assert_debug_data_is_apart(&prefix, &debug_archive);

    // Nothing of cargo's environment: it puts the build's libraries on the loader's path.
    let command = |program: &str| {
        let mut command = Command::new(prefix.join("bin").join(program));
        command.env_clear().env("PATH", "/usr/bin:/bin").current_dir(empty.path());
        command
    };
    demo_takes_an_order(command, scratch.path());

    let listed = succeeds(command("stampede-chaos").arg("scenarios"));
    assert!(BUILT_IN.iter().all(|(name, _)| listed.contains(&format!("  {name} "))), "{listed}");
    let planned = succeeds(command("stampede-chaos").args(["plan", "smoke"]));
    assert!(planned.contains("kill-all"), "{planned}");

    let mut drill = command("stampede-chaos");
    let printed = succeeds(drill.arg("run").arg(smoke(scratch.path())).args([
        "--seed",
        "1",
        "--fail-on",
        "safety",
    ]));
    assert!(printed.contains("\nsafety      held"), "{printed}");
    eprintln!("{}", printed.lines().find(|line| line.starts_with("objectives")).unwrap());
}
