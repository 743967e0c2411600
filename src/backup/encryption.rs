//! Encryption of ledger files and audit segments to public keys, in the `age` format.
//!
//! A writer has only [`Recipients`], so it can neither read what it wrote nor produce the same
//! bytes twice. An encrypted object is therefore named after its *key set*, a hash of the
//! recipients, and has a checksum that needs no key.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use age::secrecy::ExposeSecret as _;
use age::stream::{StreamReader, StreamWriter};
use age::{DecryptError, Decryptor, Encryptor, pq, x25519};
use stampede_base::exit::{Code, Failure};
use stampede_input as input;

use super::{damaged, hash_of, is_hex};
use crate::limits::BACKUP_RECIPIENTS_MAX;

/// Hexadecimal digits of a key set.
const KEY_SET_DIGITS: usize = 12;
const SECRET_PREFIX: &str = "AGE-SECRET-KEY-";
const IN_MEMORY: &str = "a write to memory cannot fail";

/// The public keys to encrypt to, keyed by their text form. If the map is empty, nothing is
/// encrypted.
#[derive(Clone, Default)]
pub struct Recipients(BTreeMap<String, Arc<dyn age::Recipient + Send + Sync>>);

impl Recipients {
    /// Parses public keys. An error never quotes the input, which may be a private key by mistake.
    pub fn parse(texts: &[String]) -> Result<Self, String> {
        let mut recipients = Self::default();
        for (number, text) in (1..).zip(texts) {
            let text = input::unquote(text).to_ascii_lowercase();
            #[expect(deprecated, reason = "it is the kind that `age-keygen` makes by default")]
            let key: Arc<dyn age::Recipient + Send + Sync> =
                if let Ok(key) = text.parse::<x25519::Recipient>() {
                    Arc::new(key)
                } else if let Ok(key) = text.parse::<pq::Recipient>() {
                    Arc::new(key)
                } else if text.to_ascii_uppercase().contains(SECRET_PREFIX) {
                    return Err(format!(
                        "recipient {number} is a private key, but must be its public key, age1..."
                    ));
                } else {
                    return Err(format!(
                        "recipient {number} is not a public key, age1..., or has a typing error"
                    ));
                };
            recipients.0.insert(text, key);
        }
        if recipients.0.len() > BACKUP_RECIPIENTS_MAX {
            return Err(format!("there are more than {BACKUP_RECIPIENTS_MAX} recipients"));
        }
        if !recipients.is_empty() && recipients.encryptor().is_err() {
            return Err(
                "post-quantum recipients, age1pq1..., cannot be mixed with others".to_owned()
            );
        }
        Ok(recipients)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn texts(&self) -> Vec<String> {
        self.0.keys().cloned().collect()
    }

    pub(super) fn key_set(&self) -> Option<String> {
        (!self.is_empty())
            .then(|| hash_of(self.texts().join("\n").as_bytes())[..KEY_SET_DIGITS].to_owned())
    }

    fn encryptor(&self) -> Result<Encryptor, age::EncryptError> {
        Encryptor::with_recipients(self.0.values().map(|key| key.as_ref() as &dyn age::Recipient))
    }

    /// Starts an encrypted stream. Returns `None` if there are no recipients.
    pub(super) fn encrypt(&self) -> Option<Encryption> {
        if self.is_empty() {
            return None;
        }
        let output = Output::default();
        let encryptor = self.encryptor().expect("`parse` has tried these recipients");
        Some(Encryption { stream: encryptor.wrap_output(output.clone()).expect(IN_MEMORY), output })
    }
}

pub(super) fn is_key_set(text: &str) -> bool {
    is_hex(text, KEY_SET_DIGITS)
}

/// Returns the end of the name of an object with this key set.
pub(super) fn suffix(key_set: Option<&str>) -> String {
    key_set.map(|key_set| format!(".{key_set}.age")).unwrap_or_default()
}

/// Splits an object's name into its stem and its key set.
pub(super) fn split_suffix(name: &str) -> (&str, Option<&str>) {
    let split = name
        .strip_suffix(".age")
        .and_then(|name| name.rsplit_once('.'))
        .filter(|(_, key_set)| is_key_set(key_set));
    split.map_or((name, None), |(stem, key_set)| (stem, Some(key_set)))
}

/// A shared buffer, because the `age` writer gives no access to its output until it is finished.
#[derive(Clone, Default)]
struct Output(Rc<RefCell<Vec<u8>>>);

impl io::Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.borrow_mut().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// One encrypted stream. Each call returns the bytes that are ready.
pub(super) struct Encryption {
    stream: StreamWriter<Output>,
    output: Output,
}

impl Encryption {
    pub(super) fn push(&mut self, plain: &[u8]) -> Vec<u8> {
        self.stream.write_all(plain).expect(IN_MEMORY);
        self.output.0.take()
    }

    pub(super) fn finish(self) -> Vec<u8> {
        self.stream.finish().expect(IN_MEMORY).0.take()
    }
}

/// The private keys of `--identity`.
#[derive(Clone, Default)]
pub struct Identities(Vec<Arc<dyn age::Identity + Send + Sync>>);

impl Identities {
    pub fn read(files: &[PathBuf]) -> Result<Self, Failure> {
        let mut identities = Self::default();
        for path in files {
            let text = input::read_file(path).map_err(|error| error.to_string());
            text.and_then(|text| identities.add(&text)).map_err(|problem| {
                let next = "pass the file that `stampede backup keygen` or `age-keygen` wrote; \
                            remove a passphrase with `age -d`";
                Failure::new(
                    Code::Usage,
                    format!("cannot use --identity {}: {problem}", shown(path)),
                    next,
                )
            })?;
        }
        Ok(identities)
    }

    /// Adds the private keys in `text`. An error never quotes a line, which may be secret.
    fn add(&mut self, text: &str) -> Result<(), String> {
        let before = self.0.len();
        // Other lines are ignored, because text copied from `age-keygen` has the public key too.
        for line in input::content_lines(text).map(|line| input::unquote(line).to_ascii_uppercase())
        {
            if let Ok(key) = line.parse::<x25519::Identity>() {
                self.0.push(Arc::new(key));
            } else if let Ok(key) = line.parse::<pq::Identity>() {
                self.0.push(Arc::new(key));
            } else if line.contains(SECRET_PREFIX) {
                return Err(
                    "one of its private keys is incomplete or has a typing error".to_owned()
                );
            }
        }
        if self.0.len() == before {
            return Err(format!(
                "it has no private key, which is a line that starts with {SECRET_PREFIX}"
            ));
        }
        Ok(())
    }

    /// Fails with [`Code::Denied`] if no private key was given. `what` names the encrypted object.
    pub(super) fn require(&self, what: &str) -> Result<(), Failure> {
        if self.0.is_empty() {
            let next = "pass --identity the file with the private key of one of its recipients";
            return Err(Failure::new(Code::Denied, format!("{what} is encrypted"), next));
        }
        Ok(())
    }

    /// Fails with [`Code::Denied`] if no identity fits.
    pub(super) fn decrypt<R: BufRead>(
        &self,
        what: &str,
        encrypted: R,
    ) -> Result<StreamReader<R>, Failure> {
        self.require(what)?;
        let keys = self.0.iter().map(|key| key.as_ref() as &dyn age::Identity);
        Decryptor::new_buffered(encrypted).and_then(|decryptor| decryptor.decrypt(keys)).map_err(
            |error| match error {
                DecryptError::NoMatchingKeys => Failure::new(
                    Code::Denied,
                    format!("{what} is encrypted to other keys than those of --identity"),
                    "see the recipients in the backup's manifest, and repeat --identity for each \
                     key that was in use",
                ),
                _ => damaged(format!("{what} cannot be decrypted: {error}")),
            },
        )
    }
}

/// Formats a path for a message, but hides a private key that was given in place of the path.
fn shown(path: &Path) -> String {
    let text = path.display().to_string();
    if text.to_ascii_uppercase().contains(SECRET_PREFIX) {
        "(a key, not the name of a file)".to_owned()
    } else {
        text
    }
}

/// Writes a new private key to a new file, as `age-keygen` does, and returns its public key.
pub fn generate(path: &Path, is_post_quantum: bool) -> Result<String, Failure> {
    let (public, private) = if is_post_quantum {
        let key = pq::Identity::generate();
        (key.to_public().to_string(), key.to_string())
    } else {
        #[expect(deprecated, reason = "every version of the `age` program reads this kind")]
        let key = x25519::Identity::generate();
        (key.to_public().to_string(), key.to_string())
    };
    let write = || {
        let mut file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
        let written = writeln!(file, "# public key: {public}\n{}", private.expose_secret())
            .and_then(|()| file.sync_all());
        written.inspect_err(|_| drop(std::fs::remove_file(path)))?;
        File::open(std::path::absolute(path)?.with_file_name("."))?.sync_all()
    };
    write().map_err(|error: io::Error| {
        let (code, next) = match error.kind() {
            io::ErrorKind::AlreadyExists => (
                Code::RefusedForSafety,
                "choose another name: backups may need the key in that file",
            ),
            _ => (Code::Failed, "check that its folder exists and is writable"),
        };
        Failure::new(code, format!("cannot create {}: {error}", path.display()), next)
    })?;
    Ok(public)
}
