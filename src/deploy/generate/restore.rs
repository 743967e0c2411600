//! `generate cluster --restore`: the changes that a lost cluster's folder needs for new machines.
//!
//! The old `shared.toml` is kept until the installer has restored the cluster. So a repeated
//! command still knows the old target, and keeps the new target that the first run chose.

use std::path::Path;

use stampede_backup::location::Location;
use stampede_base::clock;
use stampede_base::exit::{Code, Failure};
use stampede_client::connection::known_clusters;
use stampede_client::terminal;
use stampede_config::tls_dir::files::{PRIVATE, write_file};
use stampede_config::{Config, serial_key};

use super::folder::{SHARED, load, read};

pub(crate) const BEFORE_RESTORE: &str = "shared.toml.before-restore";
/// Separates a target's original name from the time of the restore.
const RESTORED: &str = "-restored-";

pub(crate) fn check_none_pending(dir: &Path) -> Result<(), Failure> {
    if !dir.join(BEFORE_RESTORE).exists() {
        return Ok(());
    }
    let message = format!("{} is prepared for a restore", dir.display());
    let next = "finish it or call it off, as docs/operate/lost-everything.md describes";
    Err(Failure::new(Code::RefusedForSafety, message, next))
}

/// Returns the lost cluster's target, which is empty if the folder names none.
pub(super) fn old_target(dir: &Path) -> Result<String, Failure> {
    let before = dir.join(BEFORE_RESTORE);
    let file = if before.exists() { before } else { dir.join(SHARED) };
    Ok(load(file)?.backup.target)
}

/// Returns the restored cluster's target. `saved` is the one in `shared.toml`.
pub(super) fn new_target(old: &str, saved: &str, given: Option<&str>) -> Result<String, Failure> {
    let chosen = given.unwrap_or(saved);
    if chosen.trim_end_matches('/') != old.trim_end_matches('/') {
        return Ok(chosen.to_owned());
    }
    // A new target can be derived only from an S3 prefix. A sibling of a folder may be on another
    // volume, and a whole bucket has no sibling.
    let has_prefix =
        matches!(old.parse::<Location>(), Ok(Location::S3 { prefix, .. }) if !prefix.is_empty());
    if given.is_some() || !has_prefix {
        let message = "the restored cluster needs a backup target of its own";
        let next = "pass a new, empty one to --backup-target";
        return Err(Failure::new(Code::Usage, message, next));
    }
    let first_name = match old.rsplit_once(RESTORED) {
        Some((name, time)) if !time.contains('/') => name,
        _ => old,
    };
    // The suffix is a time. With a counter, an outdated copy of the folder would choose a target
    // that is already in use.
    let time = terminal::date(clock::unix_ms()).unwrap_or_default().replace(['-', ':'], "");
    Ok(format!("{first_name}{RESTORED}{time}"))
}

/// Records that the cluster was initialised, and saves `shared.toml` before it changes. The new
/// backup target is empty, so from then on only this record can make `init` refuse nodes that were
/// not restored.
pub(super) fn begin(dir: &Path, config: &Config) -> Result<(), Failure> {
    let keys = serial_key::read_keys(config)?;
    known_clusters::record(dir, &keys.checks(), &config.cluster.name)?;
    let before = dir.join(BEFORE_RESTORE);
    if before.exists() {
        return Ok(());
    }
    write_file(&before, &read(&dir.join(SHARED))?, PRIVATE, false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_target_lies_beside_the_old_prefix_and_is_chosen_once() {
        for old in ["s3://b/x", "s3://b/x-restored-20240902T070000Z"] {
            let new = new_target(old, old, None).unwrap();
            let time = new.strip_prefix("s3://b/x-restored-").unwrap();
            assert_eq!(time.len(), "20240902T070000Z".len());
            assert_ne!(new, old);
        }
        assert_eq!(new_target("s3://b/x", "s3://b/y", None).unwrap(), "s3://b/y");
        assert_eq!(new_target("/a", "/a", Some("/b")).unwrap(), "/b");
    }

    #[test]
    fn old_target_is_never_the_new_one() {
        for old in ["", "/mnt/backups", "s3://b"] {
            assert!(new_target(old, old, None).is_err(), "{old}");
        }
        assert!(new_target("s3://b/x", "s3://b/y", Some("s3://b/x")).is_err());
        assert!(new_target("/a", "/a", Some("/a/")).is_err());
    }
}
