//! Comparison of a machine with its folder, and the reasons to refuse a change. It does no I/O.

use std::collections::{BTreeMap, BTreeSet};

use stampede_base::exit::{Code, Failure};
use stampede_input as input;

use super::bundle::{Bundle, Place, Service};
use super::report::Report;
use crate::generate::folder::{SHARED, variable, with_variable};
use crate::generate::history::{History, checksum};
use crate::generate::installer::PROGRAM;
use crate::generate::machine::{JOIN, JOIN_VARIABLE};

const VARIABLES: &str = "etc/node.env";
/// The files in `etc` that come from the cluster's folder. The others come from its secrets.
const SETTINGS: [&str; 4] =
    ["etc/shared.toml", "etc/node.toml", "etc/sealer.env", "etc/verify.env"];

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Rules {
    /// Edits on the machine may be discarded, and earlier files may return.
    pub(super) replace: bool,
    /// The operator has named the program, so it may be an earlier one.
    pub(super) names_program: bool,
    /// The folder has no secrets, and the machine keeps its own.
    pub(super) lacks_secrets: bool,
    /// The node gets new data, so its present data need not belong to the folder's member.
    pub(super) is_restore: bool,
}

/// The files to install, by their paths in the folder.
pub(super) type Changes = BTreeMap<String, Place>;

/// Returns the files that differ. It adds the node's `node.env` to `bundle` if that must change.
pub(super) fn compare(
    bundle: &mut Bundle,
    report: &Report,
    rules: Rules,
) -> Result<Changes, Failure> {
    let mut kept_keys = BTreeSet::new();
    check_cluster(bundle, report)?;
    if rules.lacks_secrets {
        check_needs_no_secret(bundle, report)?;
    } else {
        kept_keys = check_serial_keys(bundle, report)?;
        check_credentials(bundle, report)?;
    }
    if bundle.service == Service::Node {
        if !rules.is_restore {
            check_data_dir(report)?;
            check_member(bundle, report)?;
        }
        merge_variables(bundle, report, rules);
    }

    let texts = bundle.files.iter().map(|(name, text)| (name.as_str(), checksum(text)));
    let mut changes = Changes::new();
    for (name, wanted) in texts.chain([(PROGRAM, bundle.program_checksum.clone())]) {
        let Some(place) = bundle.service.place_of(name) else { continue };
        let found = report.checksum(&place.path);
        if found == Some(&wanted) || kept_keys.contains(name) {
            continue;
        }

        if let Some(found) = found.filter(|_| !rules.replace && name != VARIABLES) {
            // A backup host of release 0.4.0 has no record of what was installed.
            if bundle.service != Service::BackupHost {
                check_unedited(report, &place.path, found)?;
            }
            check_not_earlier(report, name, &place.path, &wanted, rules)?;
        }
        changes.insert(name.to_owned(), place);
    }
    Ok(changes)
}

/// Refuses a folder that has not seen the last change to this machine.
pub(super) fn check_up_to_date(report: &Report, history: &History) -> Result<(), Failure> {
    if report.revision().is_none_or(|revision| history.revisions.contains(revision)) {
        return Ok(());
    }
    refuse(
        "this folder is out of date, because another folder has installed the machine since",
        "use the newest copy; if that is lost, see what this one would undo with --replace --dry-run",
    )
}

fn check_unedited(report: &Report, path: &str, found: &str) -> Result<(), Failure> {
    if report.was_installed(found) {
        return Ok(());
    }
    refuse(
        format!("{path} was changed on this machine, and differs from this folder's"),
        "make that change in the cluster's folder, or pass --replace to undo it",
    )
}

/// A revision covers neither the program nor the secrets, which are not shared with the folder. An
/// old copy of them shows by bringing back what was replaced, such as a revoked certificate.
fn check_not_earlier(
    report: &Report,
    name: &str,
    path: &str,
    wanted: &str,
    rules: Rules,
) -> Result<(), Failure> {
    let is_secret = name.starts_with("etc/") && !SETTINGS.contains(&name);
    let is_guarded = is_secret || (name == PROGRAM && !rules.names_program);
    if !is_guarded || !report.was_installed(wanted) {
        return Ok(());
    }
    refuse(
        format!("this folder has an earlier {path} than the one that is installed"),
        if is_secret {
            "use the newest copy of the secrets, or pass --replace to go back"
        } else {
            "pass the program that the machines should run to --program"
        },
    )
}

/// Refuses a change that a folder without its secrets can neither check nor complete.
fn check_needs_no_secret(bundle: &Bundle, report: &Report) -> Result<(), Failure> {
    let next = "have the colleague who keeps them run the installer";
    let names_key = |line: &String| {
        ["serials.key_file ", "serials.more_key_files "].iter().any(|key| line.contains(key))
    };
    if changed_settings(bundle, report).iter().any(names_key) {
        return refuse("a change of the serial keys needs the cluster's secrets", next);
    }

    let token = format!("{}/metrics.token", bundle.service.etc());
    let lacks_token = bundle.service == Service::Sealer
        && report.checksum(&token).is_none()
        && bundle.text("etc/sealer.env").contains(&token);
    if lacks_token {
        return refuse("the sealer needs a token for /metrics from the cluster's secrets", next);
    }
    Ok(())
}

/// Returns the files of the serial keys that the machine has. Such a file is never replaced.
fn check_serial_keys(bundle: &Bundle, report: &Report) -> Result<BTreeSet<String>, Failure> {
    let mut kept = BTreeSet::new();
    for key in bundle.text("serial-keys").lines() {
        let Some(found) = report.text(key) else { continue };
        let name = format!("etc/{key}");
        if digits(found) != digits(bundle.text(&name)) {
            return refuse(
                format!(
                    "its {key} is another serial key, without which its stamps cannot be verified"
                ),
                "use the folder of the cluster that this machine belongs to",
            );
        }
        kept.insert(name);
    }
    Ok(kept)
}

fn digits(key: &str) -> String {
    let all = input::content_lines(key).flat_map(str::chars);
    all.filter(char::is_ascii_hexdigit).collect::<String>().to_ascii_lowercase()
}

fn check_cluster(bundle: &Bundle, report: &Report) -> Result<(), Failure> {
    match report.text("cluster") {
        Some(name) if name != bundle.text("cluster").trim() => refuse(
            format!("this machine is the backup host of cluster {name}"),
            "give each cluster its own, or move /etc/stampede-verify away",
        ),
        _ => Ok(()),
    }
}

/// A service reads its `backup.env` although no setting names that file.
fn check_credentials(bundle: &Bundle, report: &Report) -> Result<(), Failure> {
    let path = format!("{}/backup.env", bundle.service.etc());
    let was_installed = report.checksum(&path).is_some_and(|found| report.was_installed(found));
    if !was_installed || bundle.files.contains_key("etc/backup.env") {
        return Ok(());
    }
    refuse(
        format!("the folder has no backup.env, but {path} is still in use"),
        "put that file back into the folder, or delete it on the machine too",
    )
}

/// A running node whose data is not where the new configuration says would restart without it.
fn check_data_dir(report: &Report) -> Result<(), Failure> {
    if report.has_node() || !report.passed("active") {
        return Ok(());
    }
    refuse(
        format!("its node runs, but {} does not hold its data", report.output("data_dir")),
        "correct node.data_dir; or drain and stop this node, move its data there, and install only \
         this host",
    )
}

/// A founding member is known by its id, and one that joined by its token.
fn check_member(bundle: &Bundle, report: &Report) -> Result<(), Failure> {
    let Some(found) = report.text("node.toml").filter(|_| report.has_line("data", "NODE")) else {
        return Ok(());
    };
    let id = |text| settings(text).remove("node.id");
    let token = variable(bundle.text(JOIN), JOIN_VARIABLE);
    let has_same_token = report.token().is_none() || report.token() == token;
    if id(found) == id(bundle.text("etc/node.toml")) && has_same_token {
        return Ok(());
    }

    refuse(
        format!(
            "{} holds the data of another member than this folder's",
            report.output("data_dir")
        ),
        "check the host's name; to make it a new member, stop its node and move that directory away",
    )
}

/// The operator's variables stay, and only the token is the folder's.
fn merge_variables(bundle: &mut Bundle, report: &Report, rules: Rules) {
    let token = variable(bundle.text(JOIN), JOIN_VARIABLE).filter(|_| !rules.is_restore);
    let found = report.text("node.env");
    if found.is_none() || report.token() != token {
        let text = with_variable(found.unwrap_or(bundle.text("node.env")), JOIN_VARIABLE, token);
        bundle.files.insert(VARIABLES.to_owned(), text);
    }
}

/// Returns a line for each setting of `shared.toml` that changes. That file holds no secrets.
pub(super) fn changed_settings(bundle: &Bundle, report: &Report) -> Vec<String> {
    let Some(before) = report.text(SHARED).map(settings) else { return Vec::new() };
    let after = settings(bundle.text("etc/shared.toml"));

    let mut lines = Vec::new();
    for key in before.keys().chain(after.keys()).collect::<BTreeSet<_>>() {
        if before.get(key) != after.get(key) {
            lines.extend(before.get(key).map(|value| format!("- {key} = {value}")));
            lines.extend(after.get(key).map(|value| format!("+ {key} = {value}")));
        }
    }
    lines
}

fn settings(text: &str) -> BTreeMap<String, toml::Value> {
    let mut all = BTreeMap::new();
    for (section, keys) in text.parse::<toml::Table>().unwrap_or_default() {
        for (key, value) in keys.as_table().into_iter().flatten() {
            all.insert(format!("{section}.{key}"), value.clone());
        }
    }
    all
}

pub(super) fn refuse<T>(message: impl Into<String>, next: impl Into<String>) -> Result<T, Failure> {
    Err(Failure::new(Code::RefusedForSafety, message, next))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILES: [(&str, &str); 3] = [
        (SHARED, "[log]\nlevel = 'info'\n"),
        ("node.toml", "[node]\nid = 1\n"),
        ("serial.key", "00ff\n"),
    ];

    fn bundle(edits: &[(&str, &str)]) -> Bundle {
        let installed = FILES.map(|(name, text)| (format!("etc/{name}"), text.to_owned()));
        let mut files = BTreeMap::from(installed);
        files.insert("serial-keys".into(), "serial.key\n".into());
        files.extend(edits.iter().map(|(name, text)| (name.to_string(), text.to_string())));
        let program_checksum = checksum("new");
        Bundle { service: Service::Node, files, program: PROGRAM.into(), program_checksum }
    }

    /// A machine on which [`FILES`] are installed. The checksums in `first` take precedence.
    fn machine(first: &str) -> Report {
        let mut output = format!("{first}\nchecksum {}  /usr/bin/stampede\n", checksum("new"));
        let record = format!("{}\n{}", checksum("old"), checksum("new"));
        let others = [("node.env", "MINE=1"), ("installed.sha256", &record)];
        for (name, text) in FILES.into_iter().chain(others) {
            output += &format!("checksum {}  /etc/stampede/{name}\n", checksum(text));
            output += &format!("text:installed.sha256 {}\ntext:{name}:code 0\n", checksum(text));
            output.extend(text.lines().map(|line| format!("text:{name} {line}\n")));
        }
        Report::parse(&output)
    }

    fn outcome(mut bundle: Bundle, report: &Report, rules: Rules) -> String {
        match compare(&mut bundle, report, rules) {
            Ok(changes) => Vec::from_iter(changes.into_keys()).join(" "),
            Err(failure) => failure.message,
        }
    }

    #[test]
    fn only_what_differs_is_installed_and_shown() {
        let report = machine("data NODE");
        let same_key = ("etc/serial.key", "# ours\n00FF\n");
        assert_eq!(outcome(bundle(&[same_key]), &report, Rules::default()), "");

        let edited = bundle(&[("etc/shared.toml", "[log]\nlevel = 'debug'\n")]);
        let shown = ["- log.level = \"info\"", "+ log.level = \"debug\""];
        assert_eq!(changed_settings(&edited, &report), shown);
        assert_eq!(outcome(edited, &report, Rules::default()), "etc/shared.toml");
    }

    #[test]
    fn replace_discards_an_edit_but_never_a_serial_key_or_a_member() {
        let report = machine("data NODE\nchecksum edited  /etc/stampede/shared.toml");
        let replace = Rules { replace: true, ..Rules::default() };
        assert!(outcome(bundle(&[]), &report, Rules::default()).contains("was changed on this"));
        assert_eq!(outcome(bundle(&[]), &report, replace), "etc/shared.toml");

        for (edit, cause) in [
            (("etc/serial.key", "11ff"), "another serial key"),
            (("etc/node.toml", "[node]\nid = 2"), "another member"),
            (("etc/node.toml", "[advertise]"), "another member"),
        ] {
            assert!(outcome(bundle(&[edit]), &report, replace).contains(cause), "{edit:?}");
        }
    }

    #[test]
    fn earlier_program_returns_only_if_it_is_named() {
        let earlier = || Bundle { program_checksum: checksum("old"), ..bundle(&[]) };
        let named = Rules { names_program: true, ..Rules::default() };

        assert!(outcome(earlier(), &machine(""), Rules::default()).contains("has an earlier"));
        assert_eq!(outcome(earlier(), &machine(""), named), PROGRAM);
    }

    #[test]
    fn earlier_setting_returns_but_an_earlier_secret_does_not() {
        let report = machine(&format!("checksum {}  /etc/stampede/a.tokens", checksum("new")));
        let with_old = |name| outcome(bundle(&[(name, "old")]), &report, Rules::default());

        assert_eq!(with_old("etc/shared.toml"), "etc/shared.toml");
        assert!(with_old("etc/a.tokens").contains("has an earlier /etc/stampede/a.tokens"));
    }

    #[test]
    fn folder_without_secrets_leaves_those_of_the_machine() {
        let report = machine(&format!("checksum {}  /etc/stampede/backup.env", checksum("new")));
        let mut edited = bundle(&[("etc/shared.toml", "[log]\n")]);
        edited.files.remove("etc/serial.key");

        let rules = Rules { lacks_secrets: true, ..Rules::default() };
        assert_eq!(outcome(edited, &report, rules), "etc/shared.toml");

        let other_key = bundle(&[("etc/shared.toml", "[serials]\nkey_file = 'other.key'\n")]);
        assert!(outcome(other_key, &report, rules).contains("needs the cluster's secrets"));
    }

    #[test]
    fn folder_must_know_the_revision_or_else_the_configuration() {
        let with_revision = machine("text:revision 1\ntext:revision:code 0");
        let mut history = History::default();
        assert!(check_up_to_date(&Report::default(), &history).is_ok());
        assert!(check_up_to_date(&machine(""), &history).is_err());

        history.revisions.insert(checksum(FILES[0].1));
        assert!(check_up_to_date(&machine(""), &history).is_ok());
        assert!(check_up_to_date(&with_revision, &history).is_err());

        history.revisions.insert("1".into());
        assert!(check_up_to_date(&with_revision, &history).is_ok());
    }

    #[test]
    fn running_node_is_never_pointed_at_an_empty_directory() {
        let refusal = outcome(bundle(&[]), &machine("active:code 0"), Rules::default());
        assert!(refusal.contains("does not hold its data"), "{refusal}");
    }

    #[test]
    fn new_token_keeps_the_operators_variables() {
        let mut joining = bundle(&[(JOIN, "STAMPEDE_JOIN=new\n")]);
        compare(&mut joining, &machine("text:node.env STAMPEDE_JOIN=old"), Rules::default())
            .unwrap();
        assert_eq!(joining.text(VARIABLES), "MINE=1\nSTAMPEDE_JOIN=new\n");
    }
}
