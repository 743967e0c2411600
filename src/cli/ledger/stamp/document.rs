//! Documents as the commands name them: by a file, a digest or a reference.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use clap::Args;
use sha2::{Digest as _, Sha256};
use stampede_base::exit::{Code, Failure};
use stampede_domain::stamping::DocumentRef;
use stampede_input as input;

use crate::limits::{CLI_PDF_BYTES_MAX, PDF_HEADER_SEARCH_BYTES};
use crate::output::progress::Progress;

pub(super) type Sha256Digest = [u8; 32];

const PDF_HEADER: &[u8] = b"%PDF-";

#[derive(Debug, Clone, Args)]
#[group(multiple = false)]
pub(super) struct DocumentArgs {
    /// Document file
    #[arg(long, value_name = "FILE")]
    pub(super) file: Option<PathBuf>,
    /// SHA-256 of the document: 64 hexadecimal digits
    #[arg(long, value_name = "HEX", value_parser = parse_sha256)]
    pub(super) sha256: Option<Sha256Digest>,
}

impl DocumentArgs {
    /// Returns `None` if no document was given.
    pub(super) fn read(&self) -> Result<Option<Document>, Failure> {
        match &self.file {
            Some(path) => Document::read(path).map(Some),
            None => Ok(self.sha256.map(|sha256| Document { sha256, contents: Contents::Other })),
        }
    }
}

pub(super) struct Document {
    pub(super) sha256: Sha256Digest,
    pub(super) contents: Contents,
}

/// Only a PDF is kept in memory. Any other file may have any size.
pub(super) enum Contents {
    Pdf(Bytes),
    /// A PDF of more than [`CLI_PDF_BYTES_MAX`].
    HugePdf,
    /// Another type of file, or only a digest.
    Other,
}

impl Document {
    /// Reads the file once, so it may be a pipe.
    pub(super) fn read(path: &Path) -> Result<Self, Failure> {
        let read = || {
            let file = File::open(path)?;
            let file_bytes = file.metadata()?.len();
            let progress = Progress::for_bytes("reading the document", file_bytes);
            let mut file = progress.counting(file);

            let mut bytes = Vec::new();
            file.by_ref().take(PDF_HEADER_SEARCH_BYTES).read_to_end(&mut bytes)?;
            let is_pdf = bytes.windows(PDF_HEADER.len()).any(|window| window == PDF_HEADER);
            if is_pdf && file_bytes <= CLI_PDF_BYTES_MAX {
                file.by_ref().take(CLI_PDF_BYTES_MAX).read_to_end(&mut bytes)?;
            }

            let mut hasher = Sha256::new_with_prefix(&bytes);
            let contents = match (is_pdf, io::copy(&mut file, &mut hasher)?) {
                (true, 0) => Contents::Pdf(bytes.into()),
                (true, _) => Contents::HugePdf,
                (false, _) => Contents::Other,
            };
            Ok(Self { sha256: hasher.finalize().into(), contents })
        };
        read().map_err(|error: io::Error| {
            Failure::new(
                Code::Failed,
                format!("cannot read {}: {error}", path.display()),
                "specify a readable file",
            )
        })
    }

    /// Returns the bytes of a PDF that is held in memory, and otherwise an empty slice.
    pub(super) fn pdf(&self) -> &[u8] {
        match &self.contents {
            Contents::Pdf(bytes) => bytes,
            Contents::HugePdf | Contents::Other => &[],
        }
    }
}

fn parse_sha256(text: &str) -> Result<Sha256Digest, String> {
    let mut digest = Sha256Digest::default();
    hex::decode_to_slice(input::trim(text), &mut digest)
        .map_err(|error| format!("must have 64 hexadecimal digits: {error}"))?;
    Ok(digest)
}

pub(super) fn parse_reference(text: &str) -> Result<String, String> {
    DocumentRef::new(input::unquote(text))
        .map(|reference| reference.to_string())
        .map_err(|limit| limit.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digest_needs_64_hex_digits() {
        let text = "00ff".repeat(16);
        let digest = parse_sha256(&text).unwrap();
        assert_eq!((digest[0], digest[1], hex::encode(digest)), (0, 255, text.clone()));
        assert_eq!(parse_sha256(&text.to_uppercase()), Ok(digest));
        for bad in [&text[1..], "", &"é".repeat(32), &"zz".repeat(32)] {
            assert!(parse_sha256(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn whole_file_is_hashed_and_only_a_pdf_is_kept() {
        for (start, is_kept) in [("%PDF-1.7", true), ("\r\n%PDF-1.4", true), ("PK", false)] {
            let file = tempfile::NamedTempFile::new().unwrap();
            let bytes = format!("{start}{}%PDF-", " ".repeat(5_000));
            std::fs::write(&file, &bytes).unwrap();
            let document = Document::read(file.path()).unwrap();
            assert_eq!(document.sha256, Sha256Digest::from(Sha256::digest(&bytes)));
            assert_eq!(document.pdf(), if is_kept { bytes.as_bytes() } else { &[] });
        }
    }
}
