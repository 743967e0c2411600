//! The manual's recipe for three machines, followed literally.
//!
//! The machines share a private network that has only loopback, and each has its own `/etc`,
//! `/usr/bin` and `/var/lib`. `machines.sh` stands in for ssh and for systemd's service manager, so
//! the unit's sandbox does not apply.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

use serde_json::{Value, json};

use super::{assert_ok, assert_refused, repository_file};
use crate::harness::until;
use crate::support::skip;

const HOSTS: &str = "127.0.0.1 localhost\n127.0.0.11 node1.example\n127.0.0.12 \
                     node2.example\n127.0.0.13 node3.example\n127.0.0.14 node4.example\n192.0.2.1 \
                     elsewhere.example\n";
/// The first process of the namespaces, with which all others end. It unmounts the copies of
/// concurrent drills' disks, which it would otherwise keep busy.
const FIRST_PROCESS: &str = r#"
    awk '$1 ~ "^/dev/loop" { print $2 }' /proc/self/mounts | xargs -r umount -l
    ip link set lo up && mount --bind "$0" /etc/hosts && echo ready && read -r _"#;
const GENERATE: &str = "stampede generate cluster prod --hosts node1.example,node2.example,node3.example --public-url https://meterai.example";

/// The administrator's machine: a folder, with the program on its path.
struct Desk(tempfile::TempDir);

impl Desk {
    fn new() -> Self {
        let desk = Self(tempfile::tempdir().unwrap());
        fs::create_dir(desk.path("bin")).unwrap();
        symlink(env!("CARGO_BIN_EXE_stampede"), desk.path("bin/stampede")).unwrap();
        for name in ["scp", "ssh", "sudo", "systemctl"] {
            let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/security/machines.sh");
            symlink(script, desk.path("bin").join(name)).unwrap();
        }
        desk
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// `shell` is a command that ends in `sh`. The umask would leave every file readable.
    fn run_in(&self, mut shell: Command, script: &str) -> Output {
        let path = format!(
            "{}:{}:/usr/sbin:/sbin",
            self.path("bin").display(),
            std::env::var("PATH").unwrap()
        );
        shell
            .args(["-ec", &format!("cd \"$HOME\"; umask 022; {script}")])
            .env_clear()
            .env("PATH", path);
        shell
            .env("HOME", self.0.path())
            .env("MACHINES", self.path("hosts"))
            .stdin(Stdio::null())
            .output()
            .unwrap()
    }

    fn run(&self, script: &str) -> Output {
        self.run_in(Command::new("sh"), script)
    }
}

struct Site {
    namespaces: Child,
    desk: Desk,
}

impl Drop for Site {
    fn drop(&mut self) {
        drop(self.namespaces.stdin.take());
        let _ = self.namespaces.wait();
    }
}

impl Site {
    fn start() -> Option<Self> {
        let desk = Desk::new();
        fs::write(desk.path("names"), HOSTS).unwrap();
        let has_tools = desk.run(
            "[ $(id -u) = 0 ]; which unshare nsenter setpriv ip systemd-sysusers systemd-tmpfiles \
             curl",
        );
        has_tools.status.success().then_some(())?;
        let mut unshare = Command::new("unshare");
        unshare.args([
            "--net",
            "--mount",
            "--pid",
            "--fork",
            "--mount-proc",
            "bash",
            "-c",
            FIRST_PROCESS,
        ]);
        let namespaces = unshare
            .arg(desk.path("names"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut site = Self { namespaces, desk };
        let mut line = String::new();
        BufReader::new(site.namespaces.stdout.take().unwrap()).read_line(&mut line).unwrap();
        (line == "ready\n").then_some(site)
    }

    fn run(&self, script: &str) -> Output {
        let mut shell = Command::new("nsenter");
        let id = self.namespaces.id();
        shell.args([
            &format!("--target={id}"),
            "--net",
            "--mount",
            &format!("--pid=/proc/{id}/ns/pid_for_children"),
            "sh",
        ]);
        self.desk.run_in(shell, script)
    }

    #[track_caller]
    fn text(&self, script: &str) -> String {
        let output = self.run(script);
        assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    #[track_caller]
    fn json(&self, line: &str) -> Value {
        assert_ok(&self.run(&format!("stampede {line} --timeout 90s -o json")))
    }

    fn install(&self, folder: &str, host: &str, options: &str) -> Output {
        self.run(&format!(
            "scp -r prod/machines/{folder} {host}:; ssh -t {host} sudo sh {folder}/install.sh \
             {options}"
        ))
    }
}

/// Returns the commands of the first shell block below a heading of the manual.
fn commands(page: &str, heading: &str) -> Vec<String> {
    let page = repository_file(&format!("docs/operate/{page}"));
    let section = page.split_once(&format!("# {heading}\n")).unwrap().1;
    let block =
        section.split_once("```sh\n").unwrap().1.split_once("```").unwrap().0.replace("\\\n", "");
    block
        .lines()
        .map(|line| {
            line.split(" # ").next().unwrap().split_whitespace().collect::<Vec<_>>().join(" ")
        })
        .collect()
}

/// Gives a command of the manual the time that a busy machine needs.
fn unhurried(line: &str) -> String {
    if line.starts_with("stampede ") { format!("{line} --timeout 90s") } else { line.to_owned() }
}

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().permissions().mode() & 0o777
}

#[test]
fn recipe_of_the_manual_takes_at_most_ten_commands_and_sells_over_tls() {
    let Some(site) = Site::start() else { return skip("root, namespaces and systemd's tools") };
    site.text("stampede context set earlier --hosts localhost");
    let recipe = commands("deploy.md", "One node per machine");
    assert!(
        recipe.len() <= 10 && !recipe.concat().contains([';', '&', '|', '>', '$']),
        "{recipe:?}"
    );
    let printed: Vec<_> = recipe.iter().map(|line| site.text(&unhurried(line))).collect();
    assert_eq!(
        printed[0].lines().collect::<Vec<_>>(),
        recipe[1..],
        "the first command prints the others"
    );
    assert!(printed.last().unwrap().contains("healthy"), "{printed:?}");

    let sale = commands("security.md", "A first sale");
    let sold = site.text(&sale.iter().map(|line| unhurried(line)).collect::<Vec<_>>().join("\n"));
    assert!(sold.contains("CPN000000001"), "{sold}");
    assert_eq!(site.json("order list")[0]["state"], "issued");
    assert!(site.json("status").as_array().unwrap().iter().all(|row| row["cluster"] == "prod"));
    let settings = "stampede config print --effective --config /etc/stampede/shared.toml --config \
                    /etc/stampede/node.toml";
    assert!(
        site.text(&format!("ssh -t node1.example {settings}"))
            .contains(r#"public_url = "https://meterai.example""#)
    );

    assert_files_are_private(&site);
    assert_limits_are_set_once(&site, &recipe[recipe.len() - 2]);
    assert_installer_is_idempotent_and_careful(&site);
    assert_fourth_machine_joins(&site);
}

fn assert_files_are_private(site: &Site) {
    let listed = "stat -c '%a %U:%G' /etc/stampede /etc/stampede/serial.key \
                  /etc/stampede/tls/tls.key /var/lib/stampede";
    let expected = "750 root:stampede\n640 root:stampede\n640 root:stampede\n700 stampede:stampede";
    assert_eq!(site.text(&format!("ssh -t node2.example \"{listed}\"")), expected);
    let copies =
        site.text("grep -rlIF \"$(sed -n 3p prod/certs/ca.key)\" prod hosts/*/etc hosts/*/home");
    assert_eq!(copies, "prod/certs/ca.key");
    site.json("audit export audit.jsonl");
    let modes = ["audit.jsonl", "prod", "hosts/node1.example/lib/stampede/log"]
        .map(|name| mode(&site.desk.path(name)));
    assert_eq!(modes, [0o600, 0o700, 0o700]);
}

fn assert_limits_are_set_once(site: &Site, init: &str) {
    let limits = || {
        ["portal_limit", "account_limit"]
            .map(|name| site.json("portal quota list")[0][name].clone())
    };
    assert_eq!(limits(), [100_000, 10_000]);
    site.json("portal quota set --portal-limit none");
    assert_refused(&site.run(&unhurried(init)), 5, "the cluster already exists: see");
    assert_eq!(limits(), [Value::Null, json!(10_000)]);
}

fn assert_installer_is_idempotent_and_careful(site: &Site) {
    let one = "node1.example";
    let on_one = |script: &str| site.text(&format!("ssh -t node1.example '{script}'"));
    let state =
        || on_one("cat /var/lib/pid /etc/stampede/*.key /etc/stampede/*.toml /etc/stampede/tls/*");
    let before = state();
    site.text(GENERATE);
    assert_ok(&site.install(one, one, ""));
    assert_refused(
        &site.install("node2.example", one, "--replace"),
        5,
        "holds the data of another member",
    );
    site.text("stampede generate cluster other --dir other --hosts elsewhere.example --public-url https://a.example");
    site.text("stampede context use prod; mv other/machines/elsewhere.example prod/machines/");
    assert_refused(
        &site.install("elsewhere.example", one, ""),
        5,
        "not an address of this machine",
    );
    assert_refused(
        &site.install("elsewhere.example", one, "--any-host --replace"),
        5,
        "is another serial key",
    );
    assert!(state() == before, "a repeat or a refusal has changed a file, or restarted the node");

    // As after a renewal, which a later folder has installed.
    let certificate = "/etc/stampede/tls/tls.crt";
    on_one(&format!(
        "echo >> {certificate}; sha256sum < {certificate} >> /etc/stampede/installed.sha256"
    ));
    assert_refused(&site.install(one, one, ""), 5, "has an earlier /etc/stampede/tls/tls.crt");
    on_one(&format!("truncate -s -1 {certificate}"));

    on_one(
        "echo \"# mine\" >> /etc/stampede/shared.toml; echo \
         STAMPEDE_LISTEN__ADMIN=127.0.0.12:7703 >> /etc/stampede/node.env",
    );
    assert_refused(
        &site.install(one, one, ""),
        5,
        "/etc/stampede/shared.toml was changed on this machine",
    );
    assert_refused(&site.install(one, one, "--replace"), 1, "has not started");
    on_one("sed -i /^STAMPEDE_LISTEN/d /etc/stampede/node.env");
    site.text("echo token-of-the-test > prod/xendit.tokens");
    site.text(
        "printf '[gateways]\\nxendit_tokens_file = \"xendit.tokens\"\\n' >> prod/shared.toml",
    );
    site.text(
        &commands("deploy.md", "Change a machine")
            .iter()
            .map(|line| unhurried(line))
            .collect::<Vec<_>>()
            .join("\n"),
    );
    assert_eq!(on_one("stat -c %a /etc/stampede/xendit.tokens"), "640");
    assert_eq!(site.json("order list")[0]["state"], "issued");
}

fn assert_fourth_machine_joins(site: &Site) {
    let steps = commands("deploy.md", "Add or replace a machine");
    assert_eq!(steps[0], "stampede member add");
    let token = site.json("member add")["token"].as_str().unwrap().to_owned();
    for step in
        steps[1..].iter().map(|step| unhurried(&step.replace("TOKEN", &token).replace(" ID", " 4")))
    {
        if step.contains("promote") {
            until("node 4 has caught up", || site.json("member list")[3]["lag"] == 0);
        }
        site.text(&step);
    }
    assert_eq!(site.json("member list")[3]["role"], "voter");
    assert_eq!(site.json("health --wait")["voters"], 4);
    let four = "node4.example";
    let pid = || site.text("cat hosts/node4.example/lib/pid");
    let before = pid();
    site.text("stampede generate machine node4.example --dir prod");
    assert_ok(&site.install(four, four, ""));
    assert_eq!(pid(), before);

    let key = || site.text("cat prod/certs/node4.example/tls.key");
    let token = site.json("member add")["token"].clone();
    let before = key();
    site.text(&format!("stampede generate machine node4.example --dir prod --join {token}"));
    assert!(key() != before, "a new member needs a new key");
    assert_refused(&site.install(four, four, ""), 5, "holds the data of another member");
}

#[test]
fn generating_again_keeps_every_secret_and_refuses_what_does_not_fit() {
    let desk = Desk::new();
    let generate = format!("{GENERATE} --program bin/ssh");
    let secrets =
        || desk.run("cd prod; cat certs/ca.* serial.key certs/*/tls.key shared.toml").stdout;
    for (line, cause) in [
        (generate.replace("https:", "http:"), "starts with https://"),
        (generate.replace("meterai.example", "meterai.example/verify/"), "must not end in /verify"),
        (generate.replace("node2", "NODE1"), "lists node1.example twice"),
        (generate.replace("node2.example", "node2.example:7700"), "without a scheme or a port"),
        (generate.replace("node2", "*"), "without a wildcard"),
        (generate.replace("bin/ssh", "bin"), "bin is not a file"),
        (generate.replace("prod", "none"), "stands for no context"),
    ] {
        assert_refused(&desk.run(&format!("set -f; {line}")), 2, cause);
    }
    assert_eq!(desk.0.path().read_dir().unwrap().count(), 1, "bad input has created something");
    assert_refused(
        &desk.run(&format!("STAMPEDE_CONTEXT=none {generate} --also lb.example")),
        0,
        "STAMPEDE_CONTEXT is set",
    );
    let before = secrets();
    assert_ok(&desk.run(&generate));
    for (line, code, cause) in [
        (generate.replace("node3", "node4"), 5, "already has the members"),
        (generate.replace("meterai", "stamps"), 5, "already has the public URL"),
        (generate.replace("prod", "test --dir prod"), 5, "not the CA of a cluster named test"),
        (format!("{generate} --also other.example"), 5, "lacks the name other.example"),
        (format!("{generate} --dir second"), 5, "context prod already exists"),
        ("stampede generate machine node4.example --dir prod".to_owned(), 2, "pass the token"),
        (
            "stampede generate machine node4.example --dir prod --join 1234".to_owned(),
            2,
            "must start with",
        ),
        ("stampede generate machine node1.example".to_owned(), 9, "pass the folder"),
    ] {
        assert_refused(&desk.run(&line), code, cause);
    }
    for (lost, code) in
        [("serial.key", 9), ("shared.toml", 9), ("certs/ca.key", 1), ("certs/ca.crt", 1)]
    {
        assert_refused(&desk.run(&format!("mv prod/{lost} lost; {generate}")), code, lost);
        assert!(!desk.path("prod").join(lost).exists(), "{lost} was replaced");
        assert_ok(&desk.run(&format!("mv lost prod/{lost}")));
    }
    assert!(secrets() == before && !desk.path("second").exists());
    let shown =
        assert_ok(&desk.run("stampede cert inspect prod/machines/node2.example/etc/tls -o json"));
    assert_eq!(
        shown[0]["hosts"],
        json!(["127.0.0.1", "::1", "lb.example", "localhost", "node2.example"])
    );

    assert_ok(
        &desk.run(
            "printf '[gateways]\\nxendit_tokens_file = \"certs/ca.key\"\\n' >> prod/shared.toml",
        ),
    );
    assert_refused(&desk.run(&generate), 9, "a plain name beside shared.toml");
    let ipv6 = "stampede generate cluster six --hosts 2001:db8::1 --public-url https://a.example \
                --program bin/ssh";
    let validate = "stampede config validate --config shared.toml --config node.toml";
    assert_ok(&desk.run(&format!(
        "{ipv6}; cd six/machines/*/etc; grep -F '[::]:7701' shared.toml; {validate}"
    )));
}

#[cfg(feature = "drill-controls")]
#[test]
fn init_fails_if_the_new_cluster_cannot_take_its_limits() {
    let mut cluster = crate::harness::Cluster::new(1);
    cluster.start_in(1, &[("STAMPEDE_LEVEL_CAP", "1".as_ref())]);
    cluster.until_started(1);
    let next =
        "run `stampede upgrade finalize`, and then `stampede portal quota set --account-limit 5`";
    assert_refused(&cluster.stampede(&["init", "--account-limit", "5"]), 1, next);
}
