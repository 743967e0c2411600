//! Writer of an audit export. It resumes after the file's last complete line, and appends only
//! records that continue the file's hash chain.

use std::fmt::Display;
use std::fs::{File, OpenOptions};
use std::io::{self, BufWriter, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use stampede_base::exit::{Code, Failure};
use stampede_storage::LogPosition;
use stampede_storage::audit::{AuditHash, Chain};
use stampede_storage::codec::decode_audit_record;

use super::failed;
use super::line::{LineError, parse_record, render_decoded};
use super::saved::Entries;
use crate::limits;

/// An export that is open and locked.
pub struct ExportFile<'a> {
    /// Log index of the first record to pass to [`Self::append`].
    pub first_index: u64,
    path: &'a Path,
    lines: BufWriter<File>,
    chain: Chain,
    /// Hash of the file's last record. It becomes `None` once the source has sent that record
    /// again, which confirms that the file and the source have one history.
    unconfirmed: Option<AuditHash>,
    /// The byte offset at which the last complete line ends.
    end: u64,
    /// A line break if the last complete line lacks one, and otherwise empty.
    separator: &'static str,
    written: u64,
}

pub struct Exported {
    /// Lines that were added.
    pub written: u64,
    pub head: AuditHash,
}

impl<'a> ExportFile<'a> {
    /// Opens or creates the file. A new file has mode 0600, and starts at log index `from`.
    pub fn open(path: &'a Path, from: u64) -> Result<Self, Failure> {
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(path);
        let mut file = file.map_err(unwritable(path))?;
        file.try_lock().map_err(|_| {
            let message = format!("{} is being written by another process", path.display());
            Failure::new(
                Code::Failed,
                message,
                "wait for that process to finish, or specify another file",
            )
        })?;
        let resume_point = find_resume_point(&mut file).map_err(unwritable(path))?;
        let separator = if matches!(resume_point, ResumePoint::At { lacks_line_break: true, .. }) {
            "\n"
        } else {
            ""
        };
        let (unconfirmed, chain, first_index, end) = match resume_point {
            // Fetch the last record again: if the node's copy differs, the file has another
            // history.
            ResumePoint::At { position, head, end, .. } => {
                (Some(head), Chain::behind(position, head), position.index, end)
            }
            ResumePoint::Empty if from == 0 => (None, Chain::from_genesis(), 0, 0),
            ResumePoint::Empty => (None, Chain::from_anywhere(), from, 0),
            ResumePoint::Utf16 => {
                let message =
                    format!("{} was saved as UTF-16, and cannot be extended", path.display());
                return Err(Failure::new(
                    Code::VerificationFailed,
                    message,
                    "save it as UTF-8, and repeat the command",
                ));
            }
            ResumePoint::Invalid => {
                let message = format!("{} does not end with a valid audit line", path.display());
                return Err(Failure::new(
                    Code::VerificationFailed,
                    message,
                    "check the file with `stampede audit verify`",
                ));
            }
        };
        Ok(Self {
            first_index,
            path,
            lines: BufWriter::new(file),
            chain,
            unconfirmed,
            end,
            separator,
            written: 0,
        })
    }

    pub fn append(&mut self, record: &[u8]) -> Result<(), Failure> {
        if let Some(last) = self.unconfirmed.take() {
            let is_same = AuditHash::of(record) == last;
            return if is_same {
                Ok(())
            } else {
                Err(history_mismatch("the file's last record differs from the node's"))
            };
        }
        let decoded = self.chain.follow(record).map_err(history_mismatch)?;
        self.write_line(&render_decoded(record, &decoded)).map_err(unwritable(self.path))
    }

    fn write_line(&mut self, line: &str) -> io::Result<()> {
        if self.written == 0 {
            // This is the first change to the file: drop a truncated last line.
            self.lines.get_mut().set_len(self.end)?;
            self.lines.get_mut().seek(SeekFrom::Start(self.end))?;
            write!(self.lines, "{}", self.separator)?;
        }
        writeln!(self.lines, "{line}")?;
        self.written += 1;
        Ok(())
    }

    /// Syncs and closes the file. `ended` is the result of reading the source. The sync happens
    /// even after an error, so that the next run can resume after the lines received.
    pub fn close(self, ended: Result<(), Failure>) -> Result<Exported, Failure> {
        let file = self.lines.into_inner().map_err(io::IntoInnerError::into_error);
        file.and_then(|file| file.sync_all()).map_err(unwritable(self.path))?;
        ended?;
        if self.unconfirmed.is_some() {
            return Err(history_mismatch("the node's history ends before the file's last record"));
        }
        Ok(Exported { written: self.written, head: self.chain.head() })
    }
}

fn unwritable(path: &Path) -> impl Fn(io::Error) -> Failure {
    move |error| {
        Failure::new(
            Code::Failed,
            format!("{}: {error}", path.display()),
            "specify a writable file",
        )
    }
}

fn history_mismatch(error: impl Display) -> Failure {
    failed(format!("the node's records do not continue the file: {error}"))
}

enum ResumePoint {
    Empty,
    /// The last complete line ends at byte `end`. Only a truncated line may follow it.
    At {
        position: LogPosition,
        head: AuditHash,
        end: u64,
        lacks_line_break: bool,
    },
    Utf16,
    Invalid,
}

/// Prefix of every line.
const LINE_PREFIX: &[u8] = b"{\"commands\":[";

/// Finds the point at which to resume. It does not modify the file, which may be unrelated.
fn find_resume_point(file: &mut File) -> io::Result<ResumePoint> {
    let length = file.metadata()?.len();
    let mut first_bytes = Vec::new();
    Read::by_ref(file).take(2).read_to_end(&mut first_bytes)?;
    if matches!(first_bytes[..], [0xff, 0xfe] | [0xfe, 0xff]) {
        return Ok(ResumePoint::Utf16);
    }
    // Read enough of the file's end to hold one complete entry followed by a truncated entry.
    let tail_begins = length.saturating_sub(2 * limits::AUDIT_LINE_BYTES_MAX);
    file.seek(SeekFrom::Start(tail_begins))?;
    let mut tail = Vec::new();
    file.read_to_end(&mut tail)?;
    // A power cut may leave zeros in place of the last write.
    tail.truncate(tail.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1));
    let mut entries: Vec<_> = Entries::new(tail.as_slice())
        .map(|entry| (entry.text.unwrap_or_default(), entry.end))
        .collect();
    let truncated = entries.pop_if(|(text, _)| parse_record(text) == Err(LineError::Truncated));
    let Some((text, end)) = entries.pop() else {
        // The file is blank, or holds only the start of a first line.
        let is_begun = |(text, _): (Vec<u8>, _)| {
            text.starts_with(LINE_PREFIX) || LINE_PREFIX.starts_with(&text)
        };
        let is_empty = tail_begins == 0 && truncated.map_or(tail.len() as u64 == length, is_begun);
        return Ok(if is_empty { ResumePoint::Empty } else { ResumePoint::Invalid });
    };
    let Ok(record) = parse_record(&text) else { return Ok(ResumePoint::Invalid) };
    let Ok(decoded) = decode_audit_record(&record) else { return Ok(ResumePoint::Invalid) };
    let lacks_line_break = end == tail.len() as u64 && !tail.ends_with(b"\n");
    Ok(ResumePoint::At {
        position: decoded.position,
        head: AuditHash::of(&record),
        end: tail_begins + end,
        lacks_line_break,
    })
}

#[cfg(test)]
mod tests {
    use stampede_domain::LedgerTime;
    use stampede_storage::audit::{AuditBody, AuditRecord};
    use stampede_storage::codec::encode_audit_record;

    use super::*;
    use crate::render_line;

    fn line(index: u64) -> (String, AuditHash) {
        let position = LogPosition { term: 1, index };
        let previous = AuditHash([3; 32]);
        let ledger_time = LedgerTime(5);
        let record = encode_audit_record(&AuditRecord {
            position,
            previous,
            ledger_time,
            body: AuditBody::Blank,
        });
        (render_line(&record).expect("an audit record"), AuditHash::of(&record))
    }

    fn resumed(contents: &str) -> ResumePoint {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("audit.jsonl");
        std::fs::write(&path, contents).expect("written");
        let mut file = OpenOptions::new().read(true).write(true).open(&path).expect("opened");
        let resumed = find_resume_point(&mut file).expect("resumed");
        assert_eq!(
            std::fs::read_to_string(&path).expect("read"),
            contents,
            "resume must not modify the file"
        );
        resumed
    }

    #[test]
    fn resumes_after_last_complete_line() {
        let (one, _) = line(0);
        let (two, head) = line(1);
        for cut_off in ["", "{\"commands\":[", "{", "{\"commands\":[\r\n", "{\"comm\0\0", "\0\0"] {
            let whole = format!("{one}\n{two}\n");
            let ResumePoint::At { position, head: found, end, lacks_line_break: false } =
                resumed(&format!("{whole}{cut_off}"))
            else {
                panic!("{cut_off}")
            };
            assert_eq!((position.index, found, end), (1, head, whole.len() as u64), "{cut_off}");
        }
        for nothing in ["", "{\"comm", &one[..one.len() / 2]] {
            assert!(matches!(resumed(nothing), ResumePoint::Empty), "{nothing}");
        }
    }

    #[test]
    fn resumes_in_a_file_that_was_saved_again() {
        let (line, head) = line(0);
        let indented =
            format!("{:#}", serde_json::from_str::<serde_json::Value>(&line).expect("JSON"));
        for (whole, blank) in [
            (format!("\u{feff}{line}\r\n"), "\r\n \n"),
            (format!("{indented}\n"), "\n"),
            (line, ""),
        ] {
            let ResumePoint::At { head: found, end, lacks_line_break, .. } =
                resumed(&format!("{whole}{blank}"))
            else {
                panic!("{whole}")
            };
            assert_eq!(
                (found, end, lacks_line_break),
                (head, whole.len() as u64, blank.is_empty()),
                "{whole}"
            );
        }
    }

    #[test]
    fn text_after_the_last_line_is_not_dropped_as_truncated() {
        assert!(matches!(
            resumed(&format!("{}\nchecked on Monday", line(0).0)),
            ResumePoint::Invalid
        ));
    }

    #[test]
    fn unrelated_file_is_rejected_and_unchanged() {
        for other in [
            "minutes of a meeting",
            "minutes\nof a meeting\n",
            "{\"index\":1}\n",
            "{\"name\":\"a configuration\"}",
            "{}",
        ] {
            assert!(matches!(resumed(other), ResumePoint::Invalid), "{other}");
        }
    }
}
