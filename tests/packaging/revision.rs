//! The revision in `--version`, for a small package that shares the build scripts' `revision.rs`.

use std::fs;
use std::path::Path;
use std::process::Command;

const MANIFEST: &str = "[package]\nname = \"probe\"\nversion = \"1.0.0\"\nedition = \"2024\"\n";

fn run(folder: &Path, program: &str, line: &str, revision: Option<&str>) -> String {
    let mut command = Command::new(program);
    command
        .current_dir(folder)
        .args(line.split_whitespace())
        .env("CARGO_HOME", folder.with_file_name("cargo"));
    command
        .env_remove("CARGO_TARGET_DIR")
        .env_remove("STAMPEDE_REVISION")
        .envs(revision.map(|it| ("STAMPEDE_REVISION", it)));
    let output = command.output().unwrap();
    assert!(
        output.status.success(),
        "{program} {line}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

#[test]
fn revision_comes_from_the_packager_or_the_checkout() {
    let temporary = tempfile::tempdir().unwrap();
    let package = temporary.path().join("package");
    fs::create_dir_all(package.join("src")).unwrap();
    for (name, text) in [
        ("Cargo.toml", MANIFEST),
        ("revision.rs", include_str!("../../.cargo/revision.rs")),
        ("build.rs", "mod revision; fn main() { revision::export(std::path::Path::new(\".\")) }"),
        ("src/main.rs", "fn main() { print!(\"{}\", env!(\"BUILD_REVISION\")) }"),
    ] {
        fs::write(package.join(name), text).unwrap();
    }
    let built =
        |revision| run(&package, env!("CARGO"), "run --quiet --target-dir ../target", revision);
    assert_eq!([built(None), built(Some("1.0-2"))], ["unknown", "1.0-2"]);

    let git = |line: &str| {
        run(
            &package,
            "git",
            &format!("-c user.name=test -c user.email=test@example.org {line}"),
            None,
        )
    };
    git("init");
    git("add .");
    for _ in 0..2 {
        git("commit --allow-empty --no-gpg-sign --message=change");
        assert_eq!(built(None), git("rev-parse --short HEAD"));
    }
    run(
        &package,
        env!("CARGO"),
        &format!("install --git file://{} --root ../installed", package.display()),
        None,
    );
    let installed = temporary.path().join("installed/bin/probe");
    assert_eq!(run(&package, installed.to_str().unwrap(), "", None), git("rev-parse --short HEAD"));
}

#[test]
fn version_flag_gives_the_number_and_the_revision() {
    let printed = run(Path::new("."), env!("CARGO_BIN_EXE_stampede"), "--version", None);
    assert_eq!(
        printed,
        format!("stampede {} ({})", env!("CARGO_PKG_VERSION"), env!("BUILD_REVISION"))
    );
}
