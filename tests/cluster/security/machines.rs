//! The manual's pages on deploying, rehearsing and a total loss, followed literally.
//!
//! The machines share a private network that has only loopback, and each has its own `/etc`,
//! `/usr/bin` and `/var/lib`. `machines.sh` stands in for ssh and for systemd's service manager, so
//! the unit's sandbox does not apply. `bucket.sh` serves S3 in that network. `tests/installer/`
//! makes the routine changes under load, with the real programs.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

use serde_json::{Value, json};

use super::repository_file;
use crate::alerts::has_prometheus;
use crate::harness::until;
use crate::support::output::{assert_ok, assert_refused, stderr_of};
use crate::support::skip;

const HOSTS: &str = "127.0.0.1 localhost\n127.0.0.11 node1.example\n127.0.0.12 \
                     node2.example\n127.0.0.13 node3.example\n127.0.0.14 node4.example\n192.0.2.1 \
                     elsewhere.example\n127.0.0.20 backup.example\n";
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
             curl weed",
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
        assert!(output.status.success(), "{script}: {}", stderr_of(&output));
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    #[track_caller]
    fn json(&self, line: &str) -> Value {
        assert_ok(&self.run(&format!("stampede {line} --timeout 90s -o json")))
    }

    /// Runs a section of the manual in one shell, and prints and returns the transcript. The lines
    /// that the section shows must be in it, in their order.
    #[track_caller]
    fn follow(&self, page: &str, heading: &str) -> String {
        let mut script = "exec 2>&1\n".to_owned();
        for line in commands(page, heading) {
            // The shell has no terminal at which a restore could ask.
            let answers =
                if line.contains("install.sh --restore") { " --yes --no-hold" } else { "" };
            let command = unhurried(&line);
            script.push_str(&format!("cat <<'END'\n$ {line}\nEND\n{command}{answers}\n"));
        }
        let output = self.run(&script);
        let transcript = String::from_utf8(output.stdout).unwrap();
        println!("--- {page}: {heading}\n{transcript}");
        assert!(output.status.success(), "the last command failed with {}", output.status);
        let mut printed = transcript.lines().map(masked);
        for shown in blocks(page, heading, "text").lines().filter(|line| !line.is_empty()) {
            assert!(printed.any(|line| line == masked(shown)), "only {page} has: {shown}");
        }
        transcript
    }

    fn install(&self, folder: &str, host: &str, options: &str) -> Output {
        self.run(&format!(
            "scp -r prod.secrets/machines/{folder} {host}:; ssh -t {host} sudo sh \
             {folder}/install.sh {options}"
        ))
    }
}

/// Returns the blocks of one language between a heading of the manual and the next.
fn blocks(page: &str, heading: &str, language: &str) -> String {
    let page = repository_file(&format!("docs/operate/{page}"));
    let below = page.split_once(&format!("# {heading}\n")).unwrap().1;
    let section = below.split("\n##").next().unwrap();
    let opening = format!("```{language}\n");
    section.split(&opening).skip(1).map(|rest| rest.split_once("```").unwrap().0).collect()
}

/// Returns the words of a line, with only the shape of each id, time and large number.
fn masked(line: &str) -> Vec<String> {
    let mask = |word: &str| {
        let may_vary = word.chars().filter(char::is_ascii_digit).count() > 4;
        word.replace(|c: char| may_vary && c.is_ascii_hexdigit(), "0")
    };
    line.split_whitespace().map(mask).collect()
}

fn commands(page: &str, heading: &str) -> Vec<String> {
    blocks(page, heading, "sh")
        .replace("\\\n", "")
        .lines()
        .map(|line| {
            line.split(" # ").next().unwrap().split_whitespace().collect::<Vec<_>>().join(" ")
        })
        .collect()
}

/// Gives a command of the manual the time that a busy machine needs.
fn unhurried(line: &str) -> String {
    let is_ours = line.starts_with("stampede ") || line == "sh prod/install.sh";
    let takes_timeout = is_ours && !line.ends_with('&');
    if takes_timeout && !line.contains("--timeout") {
        format!("{line} --timeout 90s")
    } else {
        line.to_owned()
    }
}

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().permissions().mode() & 0o777
}

#[test]
fn manual_deploys_rehearses_and_restores_after_a_total_loss() {
    let Some(site) = Site::start() else {
        return skip("root, namespaces, systemd's tools and SeaweedFS");
    };
    site.text(concat!("sh '", env!("CARGO_MANIFEST_DIR"), "/tests/cluster/security/bucket.sh'"));
    site.text("stampede context set earlier --hosts localhost");
    let recipe = follow_recipe(&site, "deploy.md", "One node per machine");

    let sold = site.follow("security.md", "A first sale");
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
    assert_colleague_installs_from_git_without_secrets(&site);

    until("the backup host verifies the sale", || {
        let output = site.run(&commands("deploy.md", "Backups")[0]);
        let printed = String::from_utf8_lossy(&output.stdout);
        let has = |wanted: &str| printed.lines().any(|line| masked(line) == masked(wanted));
        output.status.success() && has("orders 1") && has("encrypted true")
    });
    let rehearsed = site.follow("backup.md", "Rehearse a restore");
    assert!(rehearsed.contains("issued"), "the rehearsal lacks the sale");
    assert_total_loss_is_survived(&site);
}

/// Follows at most six plain commands, of which the first prints the others, and returns them.
fn follow_recipe(site: &Site, page: &str, heading: &str) -> Vec<String> {
    let recipe = commands(page, heading);
    assert!(
        recipe.len() <= 6 && !recipe.concat().contains([';', '&', '|', '>', '$']),
        "{recipe:?}"
    );
    let transcript = site.follow(page, heading);
    assert!(transcript.contains(&recipe[1..].join("\n")), "the first command prints the others");
    recipe
}

fn assert_total_loss_is_survived(site: &Site) {
    let one = "node1.example";
    let over_a_member = site.install(one, one, "--restore s3://backups/prod");
    assert_refused(&over_a_member, 5, "may hold a cluster's data");

    site.text("kill -9 $(cat hosts/*/lib/pid); mkdir lost; mv hosts .config s3.env lost");
    // An operator may start an empty node before reading the page.
    site.text("sh prod/install.sh node1.example");
    follow_recipe(site, "lost-everything.md", "The commands");

    assert_eq!(site.json("order list")[0]["state"], "issued");
    let order = site.json("order place --series CPN --quantity 2")["order_id"].clone();
    let paid = site.json(&format!("order pay {order} --gateway manual")).to_string();
    assert!(paid.contains("CPN00000F89"), "the series must sell on from 500,000: {paid}");
    let keys = site.text("grep -rlI AGE-SECRET-KEY hosts/*/etc hosts/*/home prod.secrets/machines");
    assert_eq!(keys, "hosts/backup.example/etc/stampede-verify/backup-identity.txt");
    until("the new target is verified", || {
        site.run(&commands("deploy.md", "Backups")[0]).status.success()
    });
}

fn assert_files_are_private(site: &Site) {
    let listed = "stat -c '%a %U:%G' /etc/stampede /etc/stampede/serial.key \
                  /etc/stampede/tls/tls.key /var/lib/stampede";
    let expected = "750 root:stampede\n640 root:stampede\n640 root:stampede\n700 stampede:stampede";
    assert_eq!(site.text(&format!("ssh -t node2.example \"{listed}\"")), expected);
    let copies = site.text(
        "grep -rlIF \"$(sed -n 3p prod.secrets/certs/ca.key)\" prod* hosts/*/etc hosts/*/home",
    );
    assert_eq!(copies, "prod.secrets/certs/ca.key");
    site.json("audit export audit.jsonl");
    let modes = ["audit.jsonl", "prod.secrets", "hosts/node1.example/lib/stampede/log"]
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
    site.text("cp prod.secrets/backup.env saved.env");
    for (mistake, cause) in
        [("s/secret-of/wrong/", "new credentials"), ("/SECRET/d", "would not start")]
    {
        site.text(&format!("sed -i {mistake} prod.secrets/backup.env"));
        assert_refused(&site.run("sh prod/install.sh node1.example"), 9, cause);
    }
    site.text("mv saved.env prod.secrets/backup.env");
    assert!(!site.text(GENERATE).contains("stampede init"), "the cluster exists");
    assert_ok(&site.install(one, one, ""));
    assert_refused(
        &site.install("node2.example", one, "--replace"),
        5,
        "holds the data of another member",
    );
    site.text("stampede generate cluster other --dir other --hosts elsewhere.example --public-url https://a.example --no-backups");
    site.text("stampede context use prod");
    site.text("mv other.secrets/machines/elsewhere.example prod.secrets/machines/");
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
    assert_refused(&site.install(one, one, "--replace"), 1, "the previous files are back");
    assert_eq!(on_one("tail -n 1 /etc/stampede/shared.toml"), "# mine");
    on_one("sed -i /^#.mine/d /etc/stampede/shared.toml");
    on_one("sed -i /^STAMPEDE_LISTEN/d /etc/stampede/node.env");

    site.text("cp -a prod older");
    site.text("echo token-of-the-test > prod.secrets/xendit.tokens");
    site.text(
        "printf '[gateways]\\nxendit_tokens_file = \"xendit.tokens\"\\n' >> prod/shared.toml",
    );
    site.follow("deploy.md", "Change a machine");
    assert_eq!(on_one("stat -c %a /etc/stampede/xendit.tokens"), "640");
    site.text("echo 'tls = false' >> prod/shared.toml");
    assert_refused(&site.run("sh prod/install.sh"), 2, "interrupts the calls through a load");
    site.text("sed -i '$d' prod/shared.toml");
    assert_refused(&site.run("sh older/install.sh"), 5, "this folder is out of date");
    assert_eq!(site.json("order list")[0]["state"], "issued");
}

fn assert_fourth_machine_joins(site: &Site) {
    site.text(r#"sed -i 's/"node3.example"/&, "node4.example"/' prod/hosts.toml"#);
    site.text(&unhurried("sh prod/install.sh"));
    assert_eq!(site.text("sh prod/install.sh"), "nothing to change");
    for derived in ["drill.toml", "balancer/haproxy.cfg", "prometheus/nodes.json"] {
        site.text(&format!("grep node4.example prod/{derived}"));
    }
    assert_eq!(site.json("member list")[3]["role"], "voter");
    assert_eq!(site.json("health --wait")["voters"], 4);
    let four = "node4.example";
    let pid = || site.text("cat hosts/node4.example/lib/pid");
    let before = pid();
    site.text("stampede generate machine node4.example --dir prod");
    assert_ok(&site.install(four, four, ""));
    assert_eq!(pid(), before);

    let key = || site.text("cat prod.secrets/certs/node4.example/tls.key");
    let token = site.json("member add")["token"].clone();
    let before = key();
    site.text(&format!("stampede generate machine node4.example --dir prod --join {token}"));
    assert!(key() != before, "a new member needs a new key");
    assert_refused(&site.install(four, four, ""), 5, "holds the data of another member");
}

fn assert_colleague_installs_from_git_without_secrets(site: &Site) {
    let secrets = "grep -rlIE \"PRIVATE KEY|AGE-SECRET-KEY|AWS_SECRET|STAMPEDE_JOIN=|token-of-the|\
                   $(cat prod.secrets/serial.key)|$(cat prod.secrets/metrics.token)\" prod || true";
    assert_eq!(site.text(secrets), "");

    site.text(
        r#"git init -q prod; git -C prod add --all
        git -C prod checkout-index --all --prefix="$HOME/ana/prod/"
        stampede cert create-client admin ana --dir prod.secrets/certs
        mv prod.secrets/certs/admin-ana ana
        printf '[log]\nformat = "json"\n' >> ana/prod/shared.toml"#,
    );
    let as_ana = |line: &str| {
        site.run(&format!("cd ana; export STAMPEDE_CONTEXTS_FILE=contexts.toml; {line}"))
    };
    assert_ok(&as_ana("stampede context set prod --hosts node1.example --tls-dir admin-ana"));
    let install = "sh prod/install.sh node4.example backup.example --timeout 90s";
    assert_refused(&as_ana(install), 2, "has no program");
    assert_refused(&as_ana("stampede generate cluster prod"), 9, "needs the cluster's secrets");

    let keys = || site.text("cd hosts/node4.example/etc/stampede; cat *.key *.env *.token* tls/*");
    let before = keys();
    let installed = as_ana(&format!("{install} --program ../prod/stampede"));
    assert_refused(&installed, 0, "the machines keep their secrets");
    site.text("cmp ana/prod/shared.toml hosts/node4.example/etc/stampede/shared.toml");
    assert!(keys() == before, "the machine's secrets have changed");

    assert_refused(&site.run("sh prod/install.sh"), 5, "this folder is out of date");
    site.text("cp ana/prod/shared.toml ana/prod/installed.toml prod");

    site.text("mv prod.secrets/installed.toml secrets-record.toml");
    assert_refused(&site.run("sh prod/install.sh"), 5, "prod.secrets is out of date");
    site.text("mv secrets-record.toml prod.secrets/installed.toml");
}

#[test]
fn prometheus_scrapes_a_generated_cluster_with_the_generated_files() {
    if !has_prometheus() {
        return;
    }
    let Some(site) = Site::start() else {
        return skip("root, namespaces, systemd's tools and SeaweedFS");
    };
    // The cluster is never formed, so it has neither a leader nor a ledger.
    site.text(&format!("{GENERATE} --no-backups; sh prod/install.sh"));
    let refused =
        site.text("curl -sS --cacert prod/certs/ca.crt https://node1.example:9464/metrics");
    assert!(refused.contains("needs the header `Authorization: Bearer TOKEN`"), "{refused}");

    site.text(
        "mkdir monitor; cp prod/prometheus/* prod.secrets/*metrics.token monitor
        prometheus --config.file=monitor/prometheus.yml --storage.tsdb.path=monitor/data \
            --web.listen-address=127.0.0.1:9090 >monitor/log 2>&1 &",
    );
    let value = |query: &str| {
        let ask = format!("curl -s 127.0.0.1:9090/api/v1/query --data-urlencode 'query={query}'");
        let answer: Value = serde_json::from_slice(&site.run(&ask).stdout).unwrap_or_default();
        answer["data"]["result"][0]["value"][1].clone()
    };
    until("the rules count three nodes", || {
        value(r#"cluster:stampede_up:sum{cluster="prod"}"#) == "3"
    });
    assert_eq!(value("count(stampede_build_info)"), "3");
}

#[test]
fn generating_again_keeps_every_secret_and_refuses_what_does_not_fit() {
    let desk = Desk::new();
    let generate = format!("{GENERATE} --no-backups --program bin/ssh");
    let secrets = || {
        desk.run(
            "cd prod.secrets; cat certs/ca.* *.key *.token certs/*/tls.key ../prod/shared.toml",
        )
        .stdout
    };
    for (line, cause) in [
        (generate.replace("https:", "http:"), "starts with https://"),
        (generate.replace("meterai.example", "meterai.example/verify/"), "must not end in /verify"),
        (generate.replace("node2", "NODE1"), "lists node1.example twice"),
        (generate.replace("node2.example", "node2.example:7700"), "without a scheme or a port"),
        (generate.replace("node2", "*"), "without a wildcard"),
        (generate.replace("bin/ssh", "bin"), "bin is not a file"),
        (generate.replace("prod", "none"), "stands for no context"),
        ("stampede generate cluster prod".to_owned(), "needs --hosts and --public-url"),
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
        (generate.replace("--no-backups", "--backup-target /mnt/backups"), 2, "need both"),
        (format!("{generate} --backup-target /mnt/backups"), 2, "cannot be used with"),
        ("stampede generate cluster lost --restore".to_owned(), 9, "pass the folder"),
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
        [("prod.secrets/serial.key", 9), ("prod/shared.toml", 9), ("prod.secrets/certs/ca.crt", 5)]
    {
        assert_refused(&desk.run(&format!("mv {lost} lost; {generate}")), code, lost);
        assert!(!desk.path(lost).exists(), "{lost} was replaced");
        assert_ok(&desk.run(&format!("mv lost {lost}")));
    }
    let key = "prod.secrets/certs/ca.key";
    assert_ok(
        &desk.run(&format!("mv {key} offline; {generate}; [ ! -e {key} ]; mv offline {key}")),
    );
    assert!(secrets() == before && !desk.path("second").exists());
    let shown = assert_ok(
        &desk.run("stampede cert inspect prod.secrets/machines/node2.example/etc/tls -o json"),
    );
    assert_eq!(
        shown[0]["hosts"],
        json!(["127.0.0.1", "::1", "lb.example", "localhost", "node2.example"])
    );

    assert_ok(
        &desk.run(
            "printf '[gateways]\\nxendit_tokens_file = \"certs/ca.key\"\\n' >> prod/shared.toml",
        ),
    );
    assert_refused(&desk.run(&generate), 9, "a plain name in the folder of secrets");
    let ipv6 = "stampede generate cluster six --hosts 2001:db8::1 --public-url https://a.example \
                --no-backups --program bin/ssh";
    let validate = "stampede config validate --config shared.toml --config node.toml";
    assert_ok(&desk.run(&format!(
        "{ipv6}; cd six.secrets/machines/*/etc; grep -F '[::]:7701' shared.toml; {validate}"
    )));
}

#[test]
fn secret_in_the_shared_folder_is_moved_but_never_over_another() {
    let desk = Desk::new();
    let generate = format!("{GENERATE} --no-backups --program bin/ssh");
    let read = |name: &str| fs::read_to_string(desk.path(name)).unwrap();
    assert_ok(&desk.run(&generate));
    let keys = || ["prod.secrets/serial.key", "prod.secrets/certs/ca.key"].map(read);
    let before = keys();

    // As after a conversion that was interrupted.
    assert_ok(&desk.run("rm -r prod/certs; mv prod.secrets/certs prod.secrets/serial.key prod"));
    assert_refused(&desk.run("stampede install --dir prod"), 5, "lies in the shared folder");
    assert_refused(&desk.run(&generate), 0, "certs, serial.key");
    assert!(keys() == before && !desk.path("prod/serial.key").exists());
    assert_eq!(read("prod/certs/ca.crt"), read("prod.secrets/certs/ca.crt"));

    assert_refused(&desk.run(&format!("echo other > prod/serial.key; {generate}")), 5, "both");
    assert_eq!(read("prod/serial.key"), "other\n");

    let start_over = format!("stampede context delete prod; rm -r prod; {generate}");
    assert_refused(&desk.run(&start_over), 5, "holds the secrets of another folder");
    assert!(keys() == before);
}

#[test]
fn cluster_has_backups_and_leases_unless_they_are_declined() {
    const REFUSAL: &str = "has no backup target";
    let desk = Desk::new();
    let run = |line: &str| desk.run(&format!("{line} --program bin/ssh"));
    let machine = "stampede generate machine node1.example --dir prod";
    let decline = "stampede generate cluster prod --no-backups";

    assert_refused(&run(GENERATE), 5, REFUSAL);
    assert!(!desk.path("prod").exists());
    assert_ok(&run(&format!("{GENERATE} --no-backups")));

    // A folder of release 0.6.0 records no choice.
    fs::remove_file(desk.path("prod/no-backups")).unwrap();
    for line in [GENERATE, machine, "stampede install --dir prod"] {
        assert_refused(&run(line), 5, REFUSAL);
    }
    assert!(!desk.path("hosts").exists(), "the installer has reached a machine");
    for line in [decline, GENERATE, machine] {
        assert_ok(&run(line));
    }

    assert_ok(&run(&format!("{GENERATE} --backup-target /mnt/backups --backup-host b.example")));
    let settings = desk.run(
        "cd prod.secrets/machines/node1.example/etc; stampede config print --effective --config \
         shared.toml --config node.toml",
    );
    let settings: Value = toml::from_slice(&settings.stdout).unwrap();
    assert_eq!(settings["backup"]["target"], "/mnt/backups");
    assert_eq!(settings["backup"]["serial_leases"], true);
    assert!(settings["backup"]["recipients"].to_string().contains("age1"), "{settings}");

    // The earlier choice has ended, so a target that goes missing is noticed.
    assert_refused(&run(decline), 5, "already has the backup target");
    assert_ok(&desk.run("sed -i /^target/d prod/shared.toml"));
    assert_refused(&run("stampede install --dir prod"), 5, REFUSAL);
}

/// Leaves the files that release 0.3.0 generated, and sets up backups as its manual says.
const AS_IN_0_3_0: &str = r#"
    rm -r prod/certs prod/prometheus prod/secrets-folder prod/.gitignore prod.secrets/*.token
    mv prod.secrets/* prod; rm -r prod.secrets
    sed -i /^metrics_token_file/d prod/shared.toml
    rm prod/install.sh prod/hosts.toml prod/installed.toml prod/stampede prod/rehearsal.toml prod/no-backups
    sed -i '/^\[backup/,$d' prod/shared.toml
    stampede backup keygen backup-identity.txt
    key=$(sed -n 's/# public key: //p' backup-identity.txt)
    printf '[backup]\ntarget = "s3://backups/prod" # mine\nrecipients = ["%s"]\n' $key >> prod/shared.toml
    printf 'AWS_ACCESS_KEY_ID=test\nAWS_SECRET_ACCESS_KEY=test\n' > s3.env"#;

#[test]
fn folder_of_0_3_0_is_prepared_for_a_restore_on_other_machines() {
    let desk = Desk::new();
    let run = |line: &str| desk.run(&format!("{line} --program bin/ssh"));
    let read = |name: &str| fs::read_to_string(desk.path("prod").join(name)).unwrap();
    assert_ok(&run(&format!("{GENERATE} --no-backups")));
    assert_ok(&desk.run(AS_IN_0_3_0));
    let secret = |name: &str| fs::read_to_string(desk.path("prod.secrets").join(name)).unwrap();
    let before = read("shared.toml");
    let plain = "stampede generate cluster prod --restore";
    for (line, code, cause) in [
        (format!("{GENERATE} --backup-target s3://backups/new"), 5, "add --restore"),
        (format!("{plain} --backup-target s3://backups/prod/"), 2, "a backup target of its own"),
        (plain.to_owned(), 2, "--backup-credentials"),
        (format!("{plain} --backup-credentials s3.env"), 2, "--backup-identity"),
    ] {
        assert_refused(&run(&line), code, cause);
        assert_eq!(read("shared.toml"), before);
    }

    let documented = commands("upgrade.md", "A folder from release 0.3.0").remove(0);
    assert_ok(&run(&format!("{documented} --hosts new1.example,new2.example,new3.example")));
    let shared = secret("machines/new1.example/etc/shared.toml");
    for part in ["s3://backups/prod-restored-", "# mine", "new3.example:7701"] {
        assert!(shared.contains(part), "{part}: {shared}");
    }
    assert_eq!(secret("machines/new1.example/etc/backup.env"), secret("backup.env"));
    assert_eq!(secret("backup-host/etc/backup-identity.txt"), secret("backup-identity.txt"));
    assert!(desk.path("prod/initialised").exists(), "`init` would accept empty nodes");
    let contexts = assert_ok(&desk.run("stampede context list -o json"));
    assert_eq!(contexts[0]["admin"][0], "new1.example:7703");

    let repeated = run(plain).stdout;
    assert!(repeated.starts_with(b"sh prod/install.sh --restore s3://backups/prod\n"));
    assert_eq!(read("shared.toml"), shared);
    assert_refused(&run(GENERATE), 5, "is prepared for a restore");
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn init_fails_if_the_new_cluster_cannot_take_its_limits() {
    let mut cluster = crate::harness::Cluster::new(1);
    cluster.start_in(1, &[("STAMPEDE_LEVEL_CAP", "1".as_ref())]);
    cluster.until_started(1);
    let next =
        "run `stampede upgrade finalize`, and then `stampede portal quota set --account-limit 5`";
    assert_refused(&cluster.stampede(&["init", "--account-limit", "5"]), 1, next);
}
