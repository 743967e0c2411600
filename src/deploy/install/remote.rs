//! A connection to one machine: a temporary folder there, in which `steps.sh` runs as root.
//!
//! It uses the operator's own `ssh` and `scp`, so that their configuration applies.

use std::io::{IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};

use stampede_base::exit::{Code, Failure};
use stampede_client::note;
use strum::IntoEnumIterator;
use uuid::Uuid;

use super::bundle::Service;
use super::report::Report;
use crate::generate::history::checksum;
use crate::generate::shell_word;

const STEPS: &str = include_str!("../../../cluster-config/systemd/steps.sh");
/// The line of [`STEPS`] that gets the values.
const BLANKS: &str = "unit='' user='' etc='' program='' data='' target='' work=''";
/// A dead machine fails a step within a minute.
const SSH_OPTIONS: [&str; 3] =
    ["-oConnectTimeout=15", "-oServerAliveInterval=15", "-oLogLevel=ERROR"];
/// The exit code with which ssh reports a failure of its own.
const SSH_FAILED: i32 = 255;

/// The settings that the steps need, before a machine's own variables override them.
#[derive(Default)]
pub(super) struct Settings {
    pub(super) data_dir: String,
    pub(super) backup_target: String,
    /// The names of the serial keys' files, one on each line.
    pub(super) serial_keys: String,
}

impl Settings {
    /// The suffix of a recovery's folder beside the data directory. Each restore has a new target,
    /// so only a repeat of the same restore finds that folder.
    pub(super) fn recovery_suffix(&self) -> String {
        format!("recovery-{:.8}", checksum(&self.backup_target))
    }
}

pub(super) struct Remote {
    /// `None` stands for this machine.
    host: Option<String>,
    folder: String,
}

impl Remote {
    pub(super) fn open(
        host: Option<&str>,
        service: Service,
        settings: &Settings,
    ) -> Result<Self, Failure> {
        let parent = if host.is_some() { "" } else { "/var/tmp/" };
        let folder = format!("{parent}stampede-install.{}.{}", service.unit(), Uuid::now_v7());

        let mut create = shell(host, "-T");
        create.arg(format!("mkdir -m 700 {folder} && cat >{folder}/steps.sh"));
        let mut child = create.stdin(Stdio::piped()).spawn().map_err(cannot_run)?;
        let mut input = child.stdin.take().expect("the input is piped");
        let written = input.write_all(script(service, settings).as_bytes());
        drop(input);
        check(host, "connecting", child.wait().map_err(cannot_run)?)?;
        written.map_err(cannot_run)?;

        Ok(Self { host: host.map(str::to_owned), folder })
    }

    /// Runs a step, whose output and questions go to the operator.
    pub(super) fn step(&self, arguments: &[&str]) -> Result<(), Failure> {
        self.as_root(arguments, "")
    }

    /// Runs a step, and reads its output. That passes through a file, because sudo may need the
    /// terminal to ask for a password.
    pub(super) fn report(&self, arguments: &[&str]) -> Result<Report, Failure> {
        let file = format!("{}/report", self.folder);
        self.as_root(arguments, &format!(">{file}"))?;
        Ok(Report::parse(&self.as_user(&format!("cat {file} && rm {file}"))?))
    }

    fn as_root(&self, arguments: &[&str], redirection: &str) -> Result<(), Failure> {
        let sudo = if self.host.is_some() { "sudo" } else { "" };
        let words: Vec<_> = arguments.iter().map(|word| shell_word(word)).collect();
        let line = format!("{sudo} sh {}/steps.sh {} {redirection}", self.folder, words.join(" "));

        let terminal = if std::io::stdin().is_terminal() { "-t" } else { "-n" };
        let status =
            shell(self.host.as_deref(), terminal).arg(line).status().map_err(cannot_run)?;
        check(self.host.as_deref(), &format!("the step `{}`", arguments[0]), status)
    }

    /// Runs a command line as the user who has logged in, and returns its output.
    pub(super) fn as_user(&self, line: &str) -> Result<String, Failure> {
        let mut command = shell(self.host.as_deref(), "-n");
        let output = command.arg(line).stderr(Stdio::inherit()).output().map_err(cannot_run)?;
        check(self.host.as_deref(), "a command", output.status)?;
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// Copies local files to `name` in the temporary folder. An empty name is that folder itself.
    pub(super) fn upload(&self, files: &[PathBuf], name: &str) -> Result<(), Failure> {
        // scp would take a relative path with a colon for that of another machine.
        let files = files.iter().map(|file| Path::new(".").join(file));
        self.copy(files.collect(), name)
    }

    /// Copies a file from another machine's temporary folder, by way of this machine.
    pub(super) fn fetch(&self, from: &Self, source: &str, name: &str) -> Result<(), Failure> {
        self.copy(vec!["-3".into(), from.address(source).into()], name)
    }

    fn copy(&self, arguments: Vec<PathBuf>, name: &str) -> Result<(), Failure> {
        let mut command = Command::new(if self.host.is_some() { "scp" } else { "cp" });
        if self.host.is_some() {
            command.args(SSH_OPTIONS).stdout(Stdio::null());
        }
        command.arg("-r").args(arguments).arg(self.address(name));
        check(self.host.as_deref(), "copying the files", command.status().map_err(cannot_run)?)
    }

    /// Returns the path of an uploaded file, for [`Self::as_user`].
    pub(super) fn path_of(&self, name: &str) -> String {
        format!("{}/{name}", self.folder)
    }

    fn address(&self, name: &str) -> String {
        match &self.host {
            Some(host) if host.contains(':') => format!("[{host}]:{}/{name}", self.folder),
            Some(host) => format!("{host}:{}/{name}", self.folder),
            None => self.path_of(name),
        }
    }
}

impl Drop for Remote {
    fn drop(&mut self) {
        if self.as_user(&format!("rm -rf {}", self.folder)).is_err() {
            note!("warning: remove {}, because it may hold secrets", self.address(""));
        }
    }
}

fn script(service: Service, settings: &Settings) -> String {
    let data = if service == Service::Node { settings.data_dir.as_str() } else { "" };
    let target = if service == Service::Sealer { "" } else { settings.backup_target.as_str() };
    let assignments = [
        ("unit", service.unit()),
        ("user", service.user()),
        ("etc", &service.etc()),
        ("program", &service.program()),
        ("data", data),
        ("target", target),
        ("work", &settings.recovery_suffix()),
    ]
    .map(|(name, value)| format!("{name}={}", shell_word(value)));

    let (head, tail) = STEPS.split_once(BLANKS).expect("the script has a line for the values");
    [head, &assignments.join(" "), tail].concat()
}

/// Returns a command whose next argument is a line for a shell on the machine.
fn shell(host: Option<&str>, ssh_flag: &str) -> Command {
    let mut command = Command::new(if host.is_some() { "ssh" } else { "sh" });
    match host {
        Some(host) => command.args(SSH_OPTIONS).args([ssh_flag, host]),
        None => command.arg("-c"),
    };
    command
}

/// Passes on a step's exit code, which may be that of a restore.
fn check(host: Option<&str>, action: &str, status: ExitStatus) -> Result<(), Failure> {
    if status.success() {
        return Ok(());
    }
    let host = host.unwrap_or("this machine");
    if status.code() == Some(SSH_FAILED) {
        let next = "bring the machine back, replace it in hosts.toml, or name the other hosts to \
                    install only those";
        return Err(Failure::new(Code::Unreachable, format!("ssh cannot reach {host}"), next));
    }

    let code = Code::iter().find(|code| status.code() == Some(code.number().into()));
    let next = "correct the cause that is shown above, and run the installer again";
    Err(Failure::new(code.unwrap_or(Code::Failed), format!("{action} failed on {host}"), next))
}

fn cannot_run(error: std::io::Error) -> Failure {
    let message = format!("cannot run a command of the installer: {error}");
    Failure::new(Code::Failed, message, "check that ssh and scp are installed")
}
