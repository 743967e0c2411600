//! The folder of secrets, which a cluster's folder only names, so that it can be shared.
//!
//! It has every key and credential, and the machines' folders, which have copies of them. A folder
//! of an earlier release names none, and is its own folder of secrets until `generate cluster`
//! converts it. A conversion only renames, and never onto an existing name. So each secret is in
//! one of the two folders at all times, and a repeat moves the rest.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use stampede_base::exit::{Code, Failure};
use stampede_client::note;
use stampede_config::tls_dir::AUTHORITIES;
use stampede_config::tls_dir::files::{PRIVATE, PUBLIC, write_file};
use stampede_input as input;

use super::folder::{self, CREDENTIALS, IDENTITY, SERIAL_KEY, SHARED, read};
use super::installer::PROGRAM;
use super::machine::{CERTS, MACHINES};
use super::{backup_host, private_folder, prometheus, sealer};

/// The file with the path of the folder of secrets. A relative path starts at the cluster's folder.
const POINTER: &str = "secrets-folder";
/// The secrets that `shared.toml` need not name.
const NAMES: [&str; 10] = [
    CERTS,
    SERIAL_KEY,
    CREDENTIALS,
    IDENTITY,
    MACHINES,
    backup_host::FOLDER,
    sealer::FOLDERS,
    sealer::SIGNING,
    prometheus::NODE_TOKEN,
    prometheus::SEALER_TOKEN,
];
const GITIGNORE: &str = "\
# Git gets only these files, which hold no secret. The program is left out for its size.
/*
!/.gitignore
!/*.toml
!/backup-ca.crt
!/balancer/
!/certs/
!/initialised/
!/install.sh
!/no-backups
!/prometheus/
!/sealer.env
!/secrets-folder
!/shared.toml.before-restore
/certs/*
!/certs/ca.crt
*.key
*.token
";

fn pointer(dir: &Path) -> Option<PathBuf> {
    let text = input::read_file(&dir.join(POINTER)).ok()?;
    input::content_lines(&text).next().map(PathBuf::from)
}

/// Fails if the pointer exists but names no folder. Without this check, `dir` would pass for a
/// folder that holds its own secrets, and new ones would be written into it.
fn check_pointer(dir: &Path) -> Result<(), Failure> {
    let file = dir.join(POINTER);
    if file.symlink_metadata().is_err() || pointer(dir).is_some() {
        return Ok(());
    }
    read(&file)?;
    let message = format!("{} names no folder", file.display());
    let next = "write the path of the folder with the cluster's secrets into it";
    Err(Failure::new(Code::Configuration, message, next))
}

/// Returns the folder of secrets of the cluster's folder `dir`.
pub(crate) fn place(dir: &Path) -> PathBuf {
    let Some(named) = pointer(dir) else { return dir.to_owned() };
    let place = dir.join(named);
    place.canonicalize().unwrap_or(place)
}

/// Returns the path by which a file in `dir` names the secret `name`.
pub(super) fn path_from(dir: &Path, name: &str) -> String {
    pointer(dir).unwrap_or_default().join(name).display().to_string()
}

/// Whether `dir` has come without its folder of secrets, as a colleague's copy does.
pub(crate) fn are_absent(dir: &Path) -> bool {
    pointer(dir).is_some() && !place(dir).exists()
}

/// Fails without the folder of secrets. `task` is the work that needs it.
pub(crate) fn require(dir: &Path, task: &str) -> Result<(), Failure> {
    check_pointer(dir)?;
    if !are_absent(dir) {
        return Ok(());
    }
    let message = format!("{task} needs the cluster's secrets, in {}", place(dir).display());
    let next = "put your saved copy there, or leave this to the colleague who keeps it";
    Err(Failure::new(Code::Configuration, message, next))
}

/// Writes 32 random bytes to `file` in hexadecimal, unless it exists.
pub(super) fn create_random(file: &Path) -> Result<(), Failure> {
    if file.exists() {
        return Ok(());
    }
    let mut key = [0; 32];
    getrandom::fill(&mut key).map_err(|error| {
        let message = format!("cannot get random bytes: {error}");
        Failure::new(Code::Failed, message, "check the system's random source")
    })?;
    write_file(file, &format!("{}\n", hex::encode(key)), PRIVATE, false)
}

/// Creates a folder of secrets beside `dir`, unless `dir` names one. Git ignores that folder even
/// if both lie in one repository.
pub(super) fn prepare(dir: &Path) -> Result<(), Failure> {
    if pointer(dir).is_none() {
        let whole = dir.canonicalize().unwrap_or_else(|_| dir.to_owned());
        let named = format!("../{}.secrets", whole.file_name().unwrap_or_default().display());
        let place = dir.join(&named);
        if place.read_dir().is_ok_and(|mut entries| entries.next().is_some()) {
            let message = format!("{} holds the secrets of another folder", place.display());
            let next = "use that cluster's folder, or move those secrets away";
            return Err(Failure::new(Code::RefusedForSafety, message, next));
        }

        private_folder(&place)?;
        let text = format!("# The folder with this cluster's keys and credentials.\n{named}\n");
        write_file(&dir.join(POINTER), &text, PUBLIC, false)?;
    }

    let secrets = place(dir);
    private_folder(&secrets)?;
    for (folder, text) in [(secrets.as_path(), "*\n"), (dir, GITIGNORE)] {
        let file = folder.join(".gitignore");
        if !file.exists() {
            write_file(&file, text, PUBLIC, false)?;
        }
    }
    Ok(())
}

/// Returns the names of the secrets that lie in `dir`, although it names another folder for them.
fn misplaced(dir: &Path) -> Result<BTreeSet<String>, Failure> {
    check_pointer(dir)?;
    if pointer(dir).is_none() {
        return Ok(BTreeSet::new());
    }
    let mut names = BTreeSet::from(NAMES.map(str::to_owned));
    let shared = dir.join(SHARED);
    if shared.exists() {
        let config = folder::parse(&shared)?;
        names.extend(folder::own_webhook_certificate(dir, &config));
        for setting in folder::file_settings(&read(&shared)?)? {
            names.extend(setting.own_names().cloned());
        }
    }

    // The copy of the CA's certificate is public.
    let mut certs = dir.join(CERTS).read_dir().into_iter().flatten().flatten();
    if certs.all(|entry| entry.file_name() == AUTHORITIES) {
        names.remove(CERTS);
    }
    names.retain(|name| dir.join(name).symlink_metadata().is_ok());
    Ok(names)
}

pub(super) fn check_none_misplaced(dir: &Path) -> Result<(), Failure> {
    let Some(name) = misplaced(dir)?.pop_first() else { return Ok(()) };
    let message = format!("{} is secret, but lies in the shared folder", dir.join(name).display());
    let next = format!(
        "move it to {}, or let `stampede generate cluster` move all secrets",
        place(dir).display()
    );
    Err(Failure::new(Code::RefusedForSafety, message, next))
}

/// Moves every secret from `dir` to the folder that `dir` names, if it names one.
pub(super) fn move_out(dir: &Path) -> Result<(), Failure> {
    let names = misplaced(dir)?;
    if names.is_empty() {
        return Ok(());
    }
    require(dir, "moving a secret out of the shared folder")?;
    prepare(dir)?;

    let secrets = place(dir);
    for name in &names {
        let from = dir.join(name);
        let to = secrets.join(name);
        if to.symlink_metadata().is_ok() {
            let message = format!("both {} and {} exist", from.display(), to.display());
            let next = "keep what is in use in the second, and move the first away";
            return Err(Failure::new(Code::RefusedForSafety, message, next));
        }
        fs::rename(&from, &to).map_err(|error| {
            let message = format!("cannot move {} to {}: {error}", from.display(), to.display());
            Failure::new(Code::Failed, message, "move it with `mv`, and repeat the command")
        })?;
    }

    note!("moved to {}: {}", secrets.display(), Vec::from_iter(names).join(", "));
    publish_authorities(dir)
}

/// Returns the names in `dir` that this program does not write there. They may be secrets.
pub(super) fn foreign_entries(dir: &Path) -> Vec<String> {
    let admitted = || GITIGNORE.lines().filter_map(|line| line.strip_prefix("!/"));
    let is_known = |name: &str| {
        [PROGRAM, ".git"].contains(&name)
            || Path::new(name).extension().is_some_and(|extension| extension == "toml")
            || admitted().any(|known| known.trim_end_matches('/') == name)
    };
    let entries = dir.read_dir().into_iter().flatten().flatten();
    let names = entries.map(|entry| entry.file_name().display().to_string());
    Vec::from_iter(names.filter(|name| !is_known(name)).collect::<BTreeSet<_>>())
}

/// Copies the CA's certificate to `dir`, for clients, the load balancer and Prometheus.
pub(crate) fn publish_authorities(dir: &Path) -> Result<(), Failure> {
    let name = Path::new(CERTS).join(AUTHORITIES);
    let source = place(dir).join(&name);
    if pointer(dir).is_none() || !source.exists() {
        return Ok(());
    }
    write_file(&dir.join(name), &read(&source)?, PUBLIC, true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damaged_pointer_is_not_taken_for_a_missing_one() {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path();
        let passes = || {
            [require(dir, "a test"), check_none_misplaced(dir), move_out(dir)].map(|it| it.is_ok())
        };
        assert_eq!(passes(), [true; 3]);

        let file = dir.join(POINTER);
        fs::write(&file, "# Only a comment.\n").unwrap();
        assert_eq!(passes(), [false; 3]);

        fs::remove_file(&file).unwrap();
        fs::create_dir(&file).unwrap();
        assert_eq!(passes(), [false; 3]);
    }
}
