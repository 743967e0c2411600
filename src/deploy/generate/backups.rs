//! The backup flags of `generate cluster`, and the files that they add to the cluster's folder.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;
use stampede_backup::encryption::{self, Identities};
use stampede_backup::location::Location;
use stampede_base::exit::{Code, Failure};
use stampede_client::note;
use stampede_config::Backup;
use stampede_config::tls_dir::files::{PRIVATE, write_file};
use stampede_input as input;

use super::folder::{CREDENTIALS, IDENTITY, read, variable, with_variable};
use super::machine::parse_machine;
use super::{cannot_write, is_plain_path, secrets, settings, shell_word};

/// The variable that names the CAs of the S3 server, and the name of that file in the folder.
const CA_VARIABLE: &str = "SSL_CERT_FILE";
const CA_FILE: &str = "backup-ca.crt";
/// Records `--no-backups`. It is not a setting, because only the installer needs it.
const NO_BACKUPS: &str = "no-backups";

#[derive(Debug, Args)]
pub(super) struct BackupArgs {
    /// Keep encrypted backups, the archive and serial leases in s3://bucket/prefix, or in a folder
    /// that all machines mount. With --restore, this is the new cluster's target
    #[arg(long, value_name = "TARGET", value_parser = parse_target)]
    pub(super) backup_target: Option<String>,
    /// File with the AWS_* variables for S3, one NAME=VALUE on each line
    #[arg(long, value_name = "FILE")]
    backup_credentials: Option<PathBuf>,
    /// Machine that verifies and prunes the backups every day. It gets their private key, so prefer
    /// one without a node
    #[arg(long, value_name = "HOST", value_parser = parse_machine)]
    pub(super) backup_host: Option<String>,
    /// File with a private key of the backups, to add to the cluster's secrets; may be repeated
    #[arg(long, value_name = "FILE")]
    backup_identity: Vec<PathBuf>,
    /// Run without backups and serial leases, so that the ledger is lost with the nodes' disks
    #[arg(long, conflicts_with_all = ["backup_target", "backup_credentials", "backup_host", "backup_identity", "restore"])]
    pub(super) no_backups: bool,
}

fn parse_target(text: &str) -> Result<String, String> {
    let text = input::unquote(text);
    let location: Location = text.parse()?;
    let fits_a_unit = text.starts_with('/') && is_plain_path(text);
    if matches!(location, Location::Folder(_)) && !fits_a_unit {
        return Err("a folder needs an absolute path of letters, digits, `.`, `-` and `_`".into());
    }
    Ok(location.to_string())
}

/// Refuses an empty `target`, unless the cluster's folder `dir` records `--no-backups`.
pub(super) fn require_target(dir: &Path, target: &str) -> Result<(), Failure> {
    if !target.is_empty() || dir.join(NO_BACKUPS).exists() {
        return Ok(());
    }
    let message = "the cluster has no backup target, so its ledger would be lost with its disks";
    let next = "pass --backup-target and --backup-host to `stampede generate cluster`, or accept \
                that loss with its --no-backups: see docs/operate/deploy.md#backups";
    Err(Failure::new(Code::RefusedForSafety, message, next))
}

impl BackupArgs {
    /// Records `--no-backups` in `dir`. A target ends that choice.
    pub(super) fn save_choice(&self, dir: &Path, target: &str) -> Result<(), Failure> {
        let file = dir.join(NO_BACKUPS);
        if self.no_backups {
            let text = "This cluster runs without backups, as --no-backups has asked.\n";
            write_file(&file, text, PRIVATE, true)?;
        } else if !target.is_empty() && file.exists() {
            fs::remove_file(&file).map_err(|error| cannot_write(&file, &error))?;
        }
        Ok(())
    }

    /// Adds the given credentials and private keys to the secrets. No private key is ever removed.
    pub(super) fn save_secrets(&self, dir: &Path) -> Result<(), Failure> {
        Identities::read(&self.backup_identity)?;
        let place = secrets::place(dir);
        if let Some(file) = &self.backup_credentials {
            let variables = environment_file(&read(file)?).map_err(|problem| {
                let message = format!("cannot use --backup-credentials: {problem}");
                Failure::new(Code::Usage, message, "docs/operate/backup.md lists the variables")
            })?;
            let variables = copy_authorities(variables, file, dir)?;
            write_file(&place.join(CREDENTIALS), &variables, PRIVATE, true)?;
        }
        let path = place.join(IDENTITY);
        for file in &self.backup_identity {
            let saved = if path.exists() { read(&path)? } else { String::new() };
            let given = read(file)?;
            if !saved.contains(&given) {
                write_file(&path, &format!("{given}\n{saved}"), PRIVATE, true)?;
            }
        }
        Ok(())
    }
}

/// Copies the file of CAs that `variables` name into `dir`. The result names the copy.
fn copy_authorities(variables: String, source: &Path, dir: &Path) -> Result<String, Failure> {
    let Some(named) = variable(&variables, CA_VARIABLE).map(Path::new) else {
        return Ok(variables);
    };
    if named.is_absolute() && !named.exists() {
        note!("warning: {} is not on this machine, so each other one needs it", named.display());
        return Ok(variables);
    }

    let file = if named.exists() { named.to_owned() } else { source.with_file_name(named) };
    write_file(&dir.join(CA_FILE), &read(&file)?, PRIVATE, true)?;

    // A rehearsal loads the variables beside the cluster's folder, wherever that is kept.
    let copy = Path::new(dir.file_name().unwrap_or_default()).join(CA_FILE);
    Ok(with_variable(&variables, CA_VARIABLE, Some(&shell_word(&copy.to_string_lossy()))))
}

/// Returns the names and contents of the files for S3, as a machine needs them in its folder `etc`.
pub(super) fn credential_files(dir: &Path, etc: &str) -> Result<Vec<(String, String)>, Failure> {
    let file = secrets::place(dir).join(CREDENTIALS);
    if !file.exists() {
        return Ok(Vec::new());
    }
    let mut variables = read(&file)?;
    let mut files = Vec::new();

    let named = variable(&variables, CA_VARIABLE).map(Path::new);
    if let Some(name) = named.filter(|path| path.is_relative()).and_then(Path::file_name) {
        files.push((CA_FILE.to_owned(), read(&dir.join(name))?));
        variables = with_variable(&variables, CA_VARIABLE, Some(&format!("{etc}/{CA_FILE}")));
    }
    files.push((CREDENTIALS.to_owned(), variables));
    Ok(files)
}

/// Rewrites assignments so that systemd and a shell read them alike. Errors never quote a value,
/// because the values are secrets.
fn environment_file(text: &str) -> Result<String, &'static str> {
    let mut variables = String::new();
    for line in input::content_lines(text) {
        let assignment = line.strip_prefix("export ").unwrap_or(line);
        let (name, value) = assignment.split_once('=').ok_or("a line is not NAME=VALUE")?;
        let name = name.trim().to_ascii_uppercase();
        let value = input::unquote(value);
        let is_known = name.starts_with("AWS_") || name == CA_VARIABLE;
        if !is_known || !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
            return Err("it may set only AWS_* variables and SSL_CERT_FILE");
        }
        if value.contains('\'') {
            return Err("a value contains a single quote");
        }
        variables.push_str(&format!("{name}='{value}'\n"));
    }
    if variables.is_empty() { Err("it sets no variable") } else { Ok(variables) }
}

/// Checks that the secrets hold all that a new machine needs to read the backups in `target`.
pub(super) fn check_secrets(dir: &Path, target: &str, saved: &Backup) -> Result<(), Failure> {
    let place = secrets::place(dir);
    if target.starts_with("s3://") && !place.join(CREDENTIALS).exists() {
        let message = format!("{} has no credentials for S3", place.display());
        let next = "pass a file with the AWS_* variables to --backup-credentials of `stampede \
                    generate cluster`";
        return Err(Failure::new(Code::Usage, message, next));
    }
    if !saved.recipients.is_empty() && !place.join(IDENTITY).exists() {
        let message = format!("{} has no private key for the encrypted backups", place.display());
        let next = "pass the file from `stampede backup keygen` to --backup-identity of `stampede \
                    generate cluster`";
        return Err(Failure::new(Code::Usage, message, next));
    }
    Ok(())
}

/// Returns `shared` with the public key to which the backups are encrypted.
pub(super) fn with_recipient(dir: &Path, shared: &str) -> Result<String, Failure> {
    let recipient = settings::quoted(&public_key(&secrets::place(dir).join(IDENTITY))?);
    Ok(settings::set(shared, "backup", "recipients", &format!("[{recipient}]")))
}

/// Returns the public key of the backups. The key pair is created, unless `--backup-identity` or an
/// interrupted run has already provided it.
fn public_key(identity: &Path) -> Result<String, Failure> {
    if !identity.exists() {
        return encryption::generate(identity, false);
    }
    let text = read(identity)?;
    let Some(key) = text.lines().find_map(|line| line.strip_prefix("# public key: ")) else {
        let message = format!("{} does not state its public key", identity.display());
        let next = "list that key in backup.recipients of shared.toml";
        return Err(Failure::new(Code::Configuration, message, next));
    };
    Ok(key.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn private_ca_reaches_the_folder_and_the_machines() {
        let home = tempfile::tempdir().unwrap();
        let dir = home.path().join("prod");
        fs::write(home.path().join("ours.pem"), "the CA\n").unwrap();

        let given = "SSL_CERT_FILE='ours.pem'\n".to_owned();
        let saved = copy_authorities(given, &home.path().join("s3.env"), &dir).unwrap();
        assert_eq!(saved, "SSL_CERT_FILE=prod/backup-ca.crt\n");

        fs::write(dir.join(CREDENTIALS), saved).unwrap();
        let files = credential_files(&dir, "/etc/stampede").unwrap();
        assert_eq!(files[0], (CA_FILE.to_owned(), "the CA\n".to_owned()));
        assert_eq!(files[1].1, "SSL_CERT_FILE=/etc/stampede/backup-ca.crt\n");
    }

    #[test]
    fn credentials_are_read_as_typed_or_refused() {
        for typed in ["AWS_A=b/$c=", "# keys\r\nexport AWS_A=\"b/$c=\"\r\n", "aws_a = b/$c="] {
            assert_eq!(environment_file(typed).unwrap(), "AWS_A='b/$c='\n");
        }
        for typed in ["", "[default]", "PATH=/bin", "AWS_A B=c", "AWS_A=b'c"] {
            assert!(environment_file(typed).is_err(), "{typed}");
        }
    }
}
