//! One service on one machine: its inspection, and the validation and installation of new files.

use std::fmt;
use std::time::Duration;

use stampede_base::escape::escape;
use stampede_base::exit::{Code, Failure};
use stampede_client::note;
use stampede_client::terminal::{self, print_line};
use stampede_config::metrics_token;
use stampede_config::tls_dir::files::{PRIVATE, write_file};
use stampede_config::tls_dir::{self, signing};
use tokio::time::sleep;

use super::bundle::{Bundle, Service};
use super::changes::{self, Changes, Rules, refuse};
use super::reach;
use super::remote::{Remote, Settings};
use super::report::{Report, TEXTS};
use crate::generate::cannot_write;
use crate::generate::folder::variable;
use crate::generate::installer::PROGRAM;
use crate::limits::INSTALL_RELOAD_TIME;

pub(super) struct Machine {
    pub(super) host: String,
    pub(super) service: Service,
    pub(super) remote: Remote,
    /// The state before this run's changes.
    pub(super) report: Report,
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the {} of {}", self.service, self.host)
    }
}

impl Machine {
    pub(super) fn over_ssh(
        host: &str,
        service: Service,
        settings: &Settings,
    ) -> Result<Self, Failure> {
        Self::inspect(Remote::open(Some(host), service, settings)?, host, service, settings)
    }

    pub(super) fn inspect(
        remote: Remote,
        host: &str,
        service: Service,
        settings: &Settings,
    ) -> Result<Self, Failure> {
        let mut arguments = vec!["inspect", host];
        arguments.extend(TEXTS);
        arguments.extend(settings.serial_keys.lines());
        let report = remote.report(&arguments)?;

        if report.output("user") != "0" {
            let message = "only root can install a machine";
            return Err(Failure::new(Code::Denied, message, "run the installer with sudo"));
        }
        if !report.passed("systemd") {
            let message = format!("{host} lacks systemctl, systemd-sysusers or systemd-tmpfiles");
            return Err(Failure::new(Code::Failed, message, "use a machine with systemd"));
        }
        Ok(Self { host: host.to_owned(), service, remote, report })
    }

    /// Adds the machine's name to an error.
    pub(super) fn named(&self, failure: Failure) -> Failure {
        Failure { message: format!("{}: {}", self.host, failure.message), ..failure }
    }

    pub(super) fn is_active(&self) -> bool {
        self.report.passed("active")
    }

    /// Whether the service has no working files to go back to.
    pub(super) fn is_new(&self) -> bool {
        let Self { service, report, .. } = self;
        let unit = format!("/etc/systemd/system/{}.service", service.name());
        report.checksum(&unit).is_none() || (*service == Service::Node && !report.has_node())
    }

    /// Checks that the name under which the other nodes will call this one leads here.
    pub(super) fn check_address(&self) -> Result<(), Failure> {
        let routes = self.report.output("route");
        if self.service != Service::Node || routes.lines().any(|line| line.starts_with("local")) {
            return Ok(());
        }
        if routes.is_empty() {
            note!("warning: cannot tell whether the machine is {}", self.host);
            return Ok(());
        }
        refuse(
            format!("the files are for {}, which is not an address of this machine", self.host),
            "check where that name leads; behind NAT, pass --any-host",
        )
    }

    /// Records the run's revision, unless another installer has run since the inspection.
    pub(super) fn claim(&self, revision: &str) -> Result<(), Failure> {
        let before = self.report.text("revision").unwrap_or_default();
        match self.remote.step(&["claim", before, revision]) {
            Err(failure) if failure.code == Code::RefusedForSafety => refuse(
                format!("another installer is changing {}", self.host),
                "let it finish, and then use its folder",
            ),
            result => result,
        }
    }
}

/// The settings in which nodes may not differ without a backup problem.
const BACKUP_SETTINGS: [&str; 3] = ["backup.target", "backup.serial_leases", "backup.recipients"];

/// The work that makes one machine match its folder.
pub(super) struct Update<'a> {
    pub(super) machine: &'a Machine,
    pub(super) bundle: Bundle,
    changes: Changes,
}

impl<'a> Update<'a> {
    pub(super) fn new(
        machine: &'a Machine,
        mut bundle: Bundle,
        rules: Rules,
    ) -> Result<Self, Failure> {
        let changes = changes::compare(&mut bundle, &machine.report, rules);
        Ok(Self { machine, bundle, changes: changes.map_err(|failure| machine.named(failure))? })
    }

    /// Whether only certificates change, which the running service loads by itself. A change of
    /// the trusted CAs can cut a node off, so it needs the checks of a restart.
    pub(super) fn is_renewal(&self) -> bool {
        let is_reloaded = |name: &String| match name.rsplit_once('/') {
            Some(("etc", file)) => [signing::CERTIFICATE, signing::KEY].contains(&file),
            Some((_, file)) => [tls_dir::CERTIFICATE, tls_dir::KEY].contains(&file),
            None => false,
        };
        let report = &self.machine.report;
        let is_in_service = self.machine.is_active() && report.passed("enabled");

        is_in_service
            && !report.passed("interrupted")
            && !self.changes.is_empty()
            && self.changes.keys().all(is_reloaded)
    }

    pub(super) fn needs_restart(&self) -> bool {
        let has_changes = !self.changes.is_empty() || self.machine.report.passed("interrupted");
        has_changes && !self.is_renewal()
    }

    pub(super) fn is_needed(&self) -> bool {
        let is_in_service = self.machine.is_active() && self.machine.report.passed("enabled");
        self.needs_restart() || self.is_renewal() || !is_in_service
    }

    pub(super) fn can_be_undone(&self) -> bool {
        (self.needs_restart() || self.is_renewal()) && !self.machine.is_new()
    }

    pub(super) fn changes_program(&self) -> bool {
        self.changes.contains_key(PROGRAM)
    }

    /// Whether the node will keep its backups in another place or form than before.
    pub(super) fn moves_backups(&self) -> bool {
        let lines = self.bundle.text("etc/backup.env").lines();
        let endpoint = lines.filter(|line| line.contains("AWS_ENDPOINT"));
        let is_same_endpoint = endpoint.eq(self.machine.report.output("endpoint").lines());
        let moves_server = self.changes.contains_key("etc/backup.env") && !is_same_endpoint;

        moves_server || BACKUP_SETTINGS.iter().any(|key| self.changes_setting(key))
    }

    /// Describes each way in which the change cuts a load balancer off from a running node.
    pub(super) fn cuts(&self) -> Vec<String> {
        let is_running_node = self.machine.service == Service::Node && self.machine.is_active();
        if is_running_node && self.machine.report.may_hold_a_ledger() {
            reach::cuts(&self.bundle, &self.machine.report)
        } else {
            Vec::new()
        }
    }

    /// Prints what differs.
    pub(super) fn show(&self) {
        let machine = self.machine;
        if !self.is_needed() {
            return;
        }
        if machine.is_new() {
            return print_line(&format!("install {machine}"));
        }
        if self.is_renewal() {
            print_line(&format!("renew the certificates of {machine}"));
        } else if self.needs_restart() {
            print_line(&format!("update and restart {machine}"));
        } else {
            return print_line(&format!("enable and start {machine}"));
        }

        if machine.report.passed("interrupted") {
            print_line("  an earlier run was interrupted here");
        }
        for (name, place) in &self.changes {
            print_line(&format!("  {}", place.path));
            if name == "etc/shared.toml" {
                for line in changes::changed_settings(&self.bundle, &machine.report) {
                    print_line(&format!("    {}", escape(&line)));
                }
            }
        }
        for cut in self.cuts() {
            print_line(&format!("  calls through a load balancer will fail: {cut}"));
        }
    }

    /// Copies the files to the machine, and validates them there as the service's user.
    pub(super) fn prepare(&self) -> Result<(), Failure> {
        self.upload()?;
        let result = self.machine.remote.report(&["validate"])?;
        self.check(&result).map_err(|failure| self.machine.named(failure))
    }

    fn upload(&self) -> Result<(), Failure> {
        let unwritable = |error| cannot_write(&std::env::temp_dir(), &error);
        let copy = tempfile::tempdir().map_err(unwritable)?;
        for (name, text) in &self.bundle.files {
            write_file(&copy.path().join(name), text, PRIVATE, true)?;
        }
        let mut list = String::new();
        for (name, place) in &self.changes {
            list += &format!("{name} {} {:o} {}\n", place.path, place.mode, place.group);
        }
        write_file(&copy.path().join("changes"), &list, PRIVATE, true)?;

        let entries = copy.path().read_dir().map_err(unwritable)?;
        let files: Vec<_> = entries.flatten().map(|entry| entry.path()).collect();
        self.machine.remote.upload(&files, "")?;
        if self.changes_program() {
            self.machine.remote.upload(std::slice::from_ref(&self.bundle.program), PROGRAM)?;
        }
        Ok(())
    }

    fn check(&self, result: &Report) -> Result<(), Failure> {
        if !result.passed("runs") {
            terminal::note_lines(result.output("runs"));
            let next = "pass a build for that system to --program";
            return Err(Failure::new(
                Code::Failed,
                "the program does not run on this machine",
                next,
            ));
        }
        if result.failed("valid") {
            terminal::note_lines(result.output("valid"));
            let message = "the node would not start with these files, so nothing was changed";
            let next = "correct the cluster's folder, or the machine's /etc/stampede/node.env";
            return Err(Failure::new(Code::Configuration, message, next));
        }
        for warning in result.output("valid").lines().filter(|line| line.starts_with("warning")) {
            note!("{}: {warning}", self.machine.host);
        }

        let closes_metrics = result.output("valid").contains(metrics_token::CLOSED);
        if closes_metrics && self.machine.is_active() && self.needs_restart() {
            return refuse(
                "Prometheus could not scrape the restarted node, so nothing was changed",
                "with the cluster's secrets, let `stampede generate cluster` add a token, give it \
                 to Prometheus, and install: see docs/operate/monitoring.md#set-up-prometheus",
            );
        }
        self.check_backup_target(result)
    }

    /// An outage of the target must not prevent an update, so only new settings have to work.
    fn check_backup_target(&self, result: &Report) -> Result<(), Failure> {
        let target = result.output("target");
        let is_new = |name: &str| self.changes.contains_key(name);
        let has_drop_in = |key| self.machine.report.has_line("drop_ins", key);

        // The service's sandbox admits only a folder that exists at its start.
        if result.failed("writable")
            && is_new("backup-target.conf")
            && !has_drop_in("ReadWritePaths=/")
        {
            let message = format!("the user stampede cannot write to {target}");
            let next = "create that folder on the shared volume, and give it to that user";
            return Err(Failure::new(Code::Configuration, message, next));
        }

        let code = result.code("bucket");
        if !result.failed("bucket") || code == Some(Code::NotFound.number()) {
            return Ok(());
        }
        terminal::note_lines(result.output("bucket"));

        // An operator's drop-in may set variables that the validation lacks.
        let message = if code == Some(Code::Configuration.number()) && !has_drop_in("Environment") {
            format!("the service would not start with these settings for {target}")
        } else if is_new("etc/backup.env") || is_new("etc/backup-ca.crt") {
            format!("this machine cannot read {target} with the new credentials")
        } else if is_new("etc/verify.env") || self.changes_setting("backup.target") {
            format!("this machine cannot read the new target {target}")
        } else {
            note!("warning: {} cannot read {target}", self.machine.host);
            return Ok(());
        };
        let next =
            "nothing was changed; correct backup.env or backup.target in the cluster's folder";
        Err(Failure::new(Code::Configuration, message, next))
    }

    fn changes_setting(&self, key: &str) -> bool {
        let lines = changes::changed_settings(&self.bundle, &self.machine.report);
        lines.iter().any(|line| line[2..].starts_with(&format!("{key} ")))
    }

    /// Installs the prepared files, and starts the service. `serves` waits until the service works.
    /// If it does not, the previous files are put back. Otherwise they stay until [`Self::finish`].
    pub(super) async fn install(
        &self,
        wait: Duration,
        serves: impl AsyncFn() -> bool,
    ) -> Result<(), Failure> {
        let machine = self.machine;
        let started = if self.is_renewal() {
            self.renew("place").await
        } else if self.needs_restart() {
            let kind = if machine.is_new() { "first" } else { "update" };
            machine.remote.step(&["apply", kind, &seconds(wait)])
        } else {
            machine.remote.step(&["start", "start", &seconds(wait)])
        };

        if started.is_ok() && serves().await {
            machine.remote.step(&["keep"])?;
            print_line(&self.success());
            return Ok(());
        }

        let mut message = match started {
            Ok(()) => {
                format!("{machine} did not serve within {}", humantime::format_duration(wait))
            }
            Err(_) if self.is_renewal() => format!("{machine} has not got its certificates"),
            Err(_) => format!("{machine} has not started"),
        };
        note!("{message}; its log ends with:");
        let _shown = machine.remote.step(&["log"]);
        if self.can_be_undone() {
            match self.undo(wait, serves).await {
                Ok(()) => message += ", so the previous files are back, and it runs with those",
                Err(outcome) => message += &format!("; {outcome}"),
            }
        }

        let next = "correct the cause and run the installer again; for a slow start, raise --wait";
        Err(Failure::new(Code::Failed, message, next))
    }

    /// Puts the previous files back. The error says what state the machine is left in.
    pub(super) async fn undo(
        &self,
        wait: Duration,
        serves: impl AsyncFn() -> bool,
    ) -> Result<(), &'static str> {
        const NOT_BACK: &str = "the previous files could not be put back";
        const NOT_SERVING: &str =
            "the previous files are back, but it does not serve with those either";

        let remote = &self.machine.remote;
        if self.is_renewal() {
            self.renew("undo").await.map_err(|_| NOT_BACK)?;
        } else {
            remote.step(&["undo", "update"]).map_err(|_| NOT_BACK)?;
            remote.step(&["start", "restart", &seconds(wait)]).map_err(|_| NOT_SERVING)?;
            remote.step(&["keep"]).map_err(|_| NOT_SERVING)?;
        }
        self.finish();
        if !self.cuts().is_empty() {
            note!("warning: a load balancer reaches {} only with its earlier files", self.machine);
        }

        serves().await.then_some(()).ok_or(NOT_SERVING)
    }

    /// Deletes the previous files. If that fails, the next change does it.
    pub(super) fn finish(&self) {
        let _deleted = self.machine.remote.step(&["forget"]);
    }

    /// Runs a step that replaces certificates, and gives the service time to load them.
    async fn renew(&self, step: &str) -> Result<(), Failure> {
        self.machine.remote.step(&[step, "renewal"])?;
        sleep(INSTALL_RELOAD_TIME).await;
        Ok(())
    }

    fn success(&self) -> String {
        match variable(self.bundle.text("etc/verify.env"), "TARGET") {
            Some(target) => format!("{} verifies and prunes {target} every day", self.machine.host),
            None if self.is_renewal() => format!("{} has its new certificates", self.machine),
            None => format!("{} is running", self.machine),
        }
    }
}

/// Returns a time as an argument of `timeout`.
fn seconds(time: Duration) -> String {
    time.as_secs().max(1).to_string()
}
