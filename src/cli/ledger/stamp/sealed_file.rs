//! Verification of the stamps in a PDF, through the public `CheckStamp` call. The verification page
//! follows the same rules.
//!
//! An appended update can replace any page, so a stamp is valid only if nothing follows it but
//! further valid stamps.

use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use stampede_base::exit::{Code, Failure};
use stampede_client::Global;
use stampede_client::connection::{Call, Servers};
use stampede_pdf as pdf;
use stampede_pdf::FoundStamp;
use stampede_pdf::limits::STAMPS_PER_FILE_MAX;
use stampede_proto::v1::stamp_service_client::StampServiceClient as Client;
use stampede_proto::v1::{CheckStampRequest, SerialStatus, VerifySerialResponse};

use super::code::{self, REDEEM};
use crate::output::Record;

pub(super) const COLUMNS: [&str; 4] = ["code", "verdict", "face_value_idr", "stamped_at_ms"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum VerificationResult {
    Valid,
    /// The file is intact up to the end of this stamp, but something other than a valid stamp
    /// follows.
    Changed,
    NotThisDocument,
    /// The ledger does not know this file, but a restore may have lost the record of its seal.
    SealMayBeLost,
    /// The stamp is on no document, and its status says why.
    NotStamped,
}

pub(super) struct Stamp {
    code: String,
    /// Length of the file as it was when this stamp was added.
    end: Option<usize>,
    result: VerificationResult,
    answer: VerifySerialResponse,
}

impl Stamp {
    pub(super) fn is_valid(&self) -> bool {
        self.result == VerificationResult::Valid
    }

    /// Ranks the results, with the worst highest. A stamp that is certainly false is worse than a
    /// problem that a restore may explain. A change after stamping is the mildest problem.
    fn severity(&self) -> u8 {
        match (self.result, self.answer.status()) {
            (VerificationResult::Valid, _) => 0,
            (VerificationResult::Changed, _) => 1,
            (VerificationResult::SealMayBeLost, _)
            | (_, SerialStatus::Gap | SerialStatus::Issued) => 2,
            (VerificationResult::NotThisDocument, _) => 3,
            (VerificationResult::NotStamped, _) => 4,
        }
    }

    fn result_name(&self) -> Value {
        match self.result {
            VerificationResult::Valid => json!("valid"),
            VerificationResult::Changed => json!("changed_after_stamping"),
            VerificationResult::NotThisDocument | VerificationResult::SealMayBeLost => {
                json!("not_this_document")
            }
            VerificationResult::NotStamped => code::status_name(&self.answer),
        }
    }

    pub(super) fn describe(&self) -> Record {
        let if_set = |value: i64| json!((value > 0).then_some(value));
        vec![
            ("code", json!(self.code)),
            ("verdict", self.result_name()),
            ("face_value_idr", if_set(self.answer.face_value_idr)),
            ("stamped_at_ms", if_set(self.answer.stamped_at_ms)),
        ]
    }

    fn problem(&self) -> Option<code::Problem> {
        const AS_STAMPED: &str = "ask the sender for the file exactly as it was stamped";
        Some(match self.result {
            VerificationResult::Valid => return None,
            VerificationResult::Changed => (
                "the file was stamped, and then changed or signed; what was added can replace any \
                 page",
                "save the file as it was stamped with --save-stamped FILE, and read that one",
            ),
            VerificationResult::SealMayBeLost => (
                "the stamp is genuine, but the ledger does not know this file: it was changed, or \
                 a restore lost its record",
                REDEEM,
            ),
            VerificationResult::NotThisDocument => (
                "the stamp is genuine, but not on this document: it was changed, compressed or \
                 saved again",
                AS_STAMPED,
            ),
            VerificationResult::NotStamped => match code::why_invalid(&self.answer, true)? {
                problem @ (_, REDEEM) => problem,
                // No person has typed this code, so the advice on typing does not apply.
                _ if self.answer.mistyped => {
                    ("the code is forged: no stamp can have it", "do not accept the file")
                }
                (cause, _) => (
                    cause,
                    "check that --server is the issuer's cluster; if it is, do not accept the file",
                ),
            },
        })
    }
}

pub(super) struct SealedFile {
    /// The stamps in the order of the file. Empty if `has_too_many` is set.
    pub(super) stamps: Vec<Stamp>,
    has_too_many: bool,
}

impl SealedFile {
    /// Checks each stamp in `file` with the cluster. The last stamp is checked first, because an
    /// earlier stamp is valid only if the next one is. A file without stamps needs no call.
    pub(super) async fn verify(global: &Global, file: &[u8]) -> Result<Self, Failure> {
        let found = pdf::find_stamps(file);
        if found.len() > STAMPS_PER_FILE_MAX {
            return Ok(Self { stamps: Vec::new(), has_too_many: true });
        }
        let servers = global.servers();
        let check = async |code: &str, digest: &[u8]| check_stamp(&servers, code, digest).await;
        let mut stamps: Vec<Stamp> = Vec::new();
        for FoundStamp { code, end } in found.into_iter().rev() {
            let revision = end.map(|end| Sha256::digest(&file[..end]).to_vec()).unwrap_or_default();
            let answer = check(&code, &revision).await?;
            let result = match stamps.last() {
                _ if answer.status() != SerialStatus::Stamped => VerificationResult::NotStamped,
                _ if end.is_some() && answer.seal_may_be_lost => VerificationResult::SealMayBeLost,
                _ if end.is_none() || !answer.seal_matches => VerificationResult::NotThisDocument,
                _ if end == Some(file.len()) => VerificationResult::Valid,
                Some(next)
                    if next.is_valid() && is_its_original(&check(&next.code, &revision).await?) =>
                {
                    VerificationResult::Valid
                }
                _ => VerificationResult::Changed,
            };
            stamps.push(Stamp { code, end, result, answer });
        }
        stamps.reverse();
        Ok(Self { stamps, has_too_many: false })
    }

    pub(super) fn has_stamps(&self) -> bool {
        self.has_too_many || !self.stamps.is_empty()
    }

    pub(super) fn stamp(&self, code: &str) -> Option<&Stamp> {
        self.stamps.iter().find(|stamp| stamp.code == code)
    }

    /// Returns the stamp with the worst verification result, which is also the file's result.
    fn worst(&self) -> Option<&Stamp> {
        self.stamps.iter().max_by_key(|stamp| stamp.severity())
    }

    pub(super) fn result_name(&self) -> Value {
        let without_stamps = if self.has_too_many { "too_many_stamps" } else { "no_stamp" };
        self.worst().map_or(json!(without_stamps), Stamp::result_name)
    }

    /// Returns the length of the file as it was stamped. For a valid file, this is its whole
    /// length. For a changed file, it is the end of the last stamp that a change follows.
    pub(super) fn stamped_bytes(&self) -> Option<usize> {
        let changed = self.stamps.iter().rfind(|stamp| stamp.result == VerificationResult::Changed);
        changed.or(self.worst().filter(|stamp| stamp.is_valid()))?.end
    }

    /// Returns the original document, without labels. It is the prefix of `file` before the first
    /// stamp.
    ///
    /// # Errors
    /// Fails unless the file is valid, and the ledger confirms those bytes.
    pub(super) async fn original<'a>(
        &self,
        global: &Global,
        file: &'a [u8],
    ) -> Result<&'a [u8], Failure> {
        self.check()?;
        let first = self.stamps.first().expect("a valid file has a stamp");
        if let Some(length) = first.end.and_then(|end| pdf::original_length(&file[..end])) {
            let original = &file[..length];
            let answer =
                check_stamp(&global.servers(), &first.code, &Sha256::digest(original)).await?;
            if is_its_original(&answer) {
                return Ok(original);
            }
        }
        Err(Failure::new(
            Code::Failed,
            "the file is valid, but the document without labels was not found in it",
            format!(
                "ask the sender for it, and run `stampede stamp verify {} --file FILE`",
                first.code
            ),
        ))
    }

    /// # Errors
    /// Fails unless the file has stamps, and all are valid.
    pub(super) fn check(&self) -> Result<(), Failure> {
        let (message, next) = match self.worst() {
            Some(stamp) if stamp.is_valid() => return Ok(()),
            Some(stamp) => {
                let (cause, next) = stamp.problem().expect("an invalid stamp has a cause");
                (format!("{}: {cause}", stamp.code), next)
            }
            None if self.has_too_many => (
                format!(
                    "the file claims more than {STAMPS_PER_FILE_MAX} stamps, which no sealer makes"
                ),
                "do not accept the file",
            ),
            None => (
                "the file has no stamp from this issuer: it is unstamped, has another issuer's \
                 stamp, is a preview, or was compressed, printed or scanned since"
                    .to_owned(),
                "verify another issuer's stamp with that issuer, or ask for the file exactly as it \
                 was stamped; if its stamp has no label, run \
                 `stampede stamp verify CODE --file FILE`",
            ),
        };
        Err(Failure::new(Code::VerificationFailed, message, next))
    }
}

async fn check_stamp(
    servers: &Servers,
    code: &str,
    digest: &[u8],
) -> Result<VerifySerialResponse, Failure> {
    let request = CheckStampRequest { code: code.to_owned(), document_sha256: digest.to_vec() };
    servers.send(&Call::read("checking a stamp"), Client::check_stamp, &request).await
}

/// Whether the digest in the request is that of the stamp's original, and not of a sealed file.
fn is_its_original(answer: &VerifySerialResponse) -> bool {
    answer.document_matches && !answer.seal_matches
}
