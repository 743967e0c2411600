//! `audit export`: appends audit records to a file, resuming after its last complete line.

use std::fs::{File, OpenOptions};
use std::io::{BufWriter, Read, Seek, SeekFrom, Write};
use std::path::Path;

use serde_json::json;
use tokio::time::timeout;
use tonic::Streaming;

use super::super::Global;
use super::super::connection::Call;
use super::super::exit::{Code, Failure};
use super::super::output::{self, note};
use super::line::{LineError, parse_record, render_line};
use super::progress::Progress;
use super::saved::Entries;
use crate::limits;
use crate::operations::restore::source_failure;
use crate::proto::admin::admin_service_client::AdminServiceClient as Client;
use crate::proto::admin::{ExportAuditRequest, ExportAuditResponse, GetStatusRequest};
use crate::storage::LogPosition;
use crate::storage::audit::{AuditHash, Chain};
use crate::storage::codec::decode_audit_record;
use crate::storage::offline::StoppedNode;

const PRESERVE_EVIDENCE: &str = "preserve the file and every node's data, and investigate who changed what";

pub(super) async fn run(global: &Global, path: &Path, from: u64, data_dir: Option<&Path>) -> Result<(), Failure> {
    let source = Source::open(data_dir).await?;
    let io =
        |error: std::io::Error| Failure::new(Code::Failed, format!("{}: {error}", path.display()), "specify a writable file");
    let mut file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path).map_err(io)?;
    file.try_lock().map_err(|_| {
        let message = format!("{} is being written by another process", path.display());
        Failure::new(Code::Failed, message, "wait for that process to finish, or specify another file")
    })?;
    let resume_point = find_resume_point(&mut file).map_err(io)?;
    let separator = if matches!(resume_point, ResumePoint::At { lacks_line_break: true, .. }) { "\n" } else { "" };
    let (last, mut chain, first, end) = match resume_point {
        // Fetch the last record again: if the node's copy differs, the file has another history.
        ResumePoint::At { position, head, end, .. } => (Some(head), Chain::behind(position, head), position.index, end),
        ResumePoint::Empty if from == 0 => (None, Chain::from_genesis(), 0, 0),
        ResumePoint::Empty => (None, Chain::from_anywhere(), from, 0),
        ResumePoint::Utf16 => {
            let message = format!("{} was saved as UTF-16, and cannot be extended", path.display());
            return Err(Failure::new(Code::VerificationFailed, message, "save it as UTF-8, and repeat the command"));
        }
        ResumePoint::Invalid => {
            let message = format!("{} does not end with a valid audit line", path.display());
            return Err(Failure::new(Code::VerificationFailed, message, "check the file with `stampede audit verify`"));
        }
    };
    let (mut lines, mut written) = (BufWriter::new(file), 0_u64);
    let mut is_known = false;
    let ended = source
        .read(global, first, |record| {
            if let Some(last) = last.filter(|_| !std::mem::replace(&mut is_known, true)) {
                return if AuditHash::of(record) == last {
                    Ok(())
                } else {
                    Err(history_mismatch(&"the file's last record differs from the node's"))
                };
            }
            chain.follow(record).map_err(|error| history_mismatch(&error))?;
            let line = render_line(record).map_err(|error| history_mismatch(&error))?;
            if written == 0 {
                // This is the first change to the file: drop a truncated last line.
                lines.get_mut().set_len(end).and_then(|()| lines.get_mut().seek(SeekFrom::Start(end))).map_err(io)?;
                write!(lines, "{separator}").map_err(io)?;
            }
            writeln!(lines, "{line}").map_err(io)?;
            written += 1;
            Ok(())
        })
        .await;
    // Keep what was received before any error, so that the next run resumes after it.
    let file = lines.into_inner().map_err(|error| io(error.into_error()))?;
    file.sync_all().map_err(io)?;
    ended?;
    if last.is_some() && !is_known {
        return Err(history_mismatch(&"the node's history ends before the file's last record"));
    }
    output::print_record(
        global.output,
        vec![
            ("file", json!(path.display().to_string())),
            ("written", json!(written)),
            ("audit_head", json!(chain.head().to_string())),
        ],
    );
    Ok(())
}

enum Source {
    Cluster,
    Stopped(Box<StoppedNode>),
}

impl Source {
    async fn open(data_dir: Option<&Path>) -> Result<Self, Failure> {
        let Some(dir) = data_dir else { return Ok(Self::Cluster) };
        let node = StoppedNode::open(dir).await.map_err(|error| source_failure(&error))?;
        if let Some(error) = &node.log_error {
            note!("warning: only the applied entries are exported, because {error}");
        }
        Ok(Self::Stopped(Box::new(node)))
    }

    /// Passes every committed record from `first` on to `take`, in order.
    async fn read(
        &self,
        global: &Global,
        first: u64,
        mut take: impl FnMut(&[u8]) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let Self::Stopped(node) = self else { return stream_records(global, first, take).await };
        let (mut next, end) = (first, node.committed.position().index + 1);
        if first > end {
            let message = format!("the node's history ends at log index {}, before {first}", end - 1);
            return Err(Failure::new(Code::NotFound, message, "use the directory of a node that knows more, or a new file"));
        }
        let progress = Progress::of_entries("exporting", end - first);
        while next < end {
            for (index, record) in (next..end).zip(node.audit_page(next).map_err(|error| source_failure(&error))?) {
                take(&record)?;
                next = index + 1;
                progress.advance(1);
            }
        }
        progress.finish();
        Ok(())
    }
}

fn history_mismatch(error: &dyn std::fmt::Display) -> Failure {
    let message = format!("the node's records do not continue the file: {error}");
    Failure::new(Code::VerificationFailed, message, PRESERVE_EVIDENCE)
}

/// Passes every record from `first` on to `take`, in order, up to what the cluster had applied at
/// the time of the request. If the stream breaks after making progress, it resumes at any node.
pub(in super::super) async fn stream_records(
    global: &Global,
    first: u64,
    mut take: impl FnMut(&[u8]) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let call = Call::read("reading the length of the log");
    let admins = global.admins();
    let status = admins.call(&call, async |to| Client::new(to.channel()).get_status(to.request(GetStatusRequest {})).await);
    let progress = Progress::of_entries("exporting", (status.await?.applied_index + 1).saturating_sub(first));
    let mut next = first;
    loop {
        let call = Call::read("exporting the audit records");
        let request = ExportAuditRequest { from_index: next };
        let mut records =
            global.admins().call(&call, async |to| Client::new(to.channel()).export_audit(to.request(request)).await).await?;
        let before = next;
        match consume_stream(global, &mut records, &mut next, &progress, &mut take).await? {
            StreamEnd::Complete => break,
            StreamEnd::Interrupted(_) if next > before => {}
            StreamEnd::Interrupted(told) => {
                let message = format!("exporting the audit records: interrupted at log index {next}: {told}");
                return Err(Failure::new(Code::TimedOut, message, "run the command again: it resumes where it stopped"));
            }
        }
    }
    progress.finish();
    Ok(())
}

enum StreamEnd {
    Complete,
    Interrupted(String),
}

async fn consume_stream(
    global: &Global,
    records: &mut Streaming<ExportAuditResponse>,
    next: &mut u64,
    progress: &Progress,
    take: &mut impl FnMut(&[u8]) -> Result<(), Failure>,
) -> Result<StreamEnd, Failure> {
    loop {
        match timeout(global.timeout, records.message()).await {
            Ok(Ok(Some(answer))) => {
                take(&answer.record)?;
                *next = answer.log_index + 1;
                progress.advance(1);
            }
            Ok(Ok(None)) => return Ok(StreamEnd::Complete),
            Ok(Err(status)) => return Ok(StreamEnd::Interrupted(status.message().to_owned())),
            Err(_) => return Ok(StreamEnd::Interrupted(format!("no data received for {:?}", global.timeout))),
        }
    }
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
fn find_resume_point(file: &mut File) -> std::io::Result<ResumePoint> {
    let length = file.metadata()?.len();
    let mut mark = Vec::new();
    Read::by_ref(file).take(2).read_to_end(&mut mark)?;
    if matches!(mark[..], [0xff, 0xfe] | [0xfe, 0xff]) {
        return Ok(ResumePoint::Utf16);
    }
    // Room for a complete entry and a truncated one.
    let tail_begins = length.saturating_sub(2 * limits::AUDIT_LINE_BYTES_MAX);
    file.seek(SeekFrom::Start(tail_begins))?;
    let mut tail = Vec::new();
    file.read_to_end(&mut tail)?;
    // A power cut may leave zeros in place of the last write.
    tail.truncate(tail.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1));
    let mut entries: Vec<_> = Entries::new(tail.as_slice()).map(|entry| (entry.text.unwrap_or_default(), entry.end)).collect();
    let truncated = entries.pop_if(|(text, _)| parse_record(text) == Err(LineError::Truncated));
    let Some((text, end)) = entries.pop() else {
        // The file is blank, or holds only the start of a first line.
        let is_begun = |(text, _): (Vec<u8>, _)| text.starts_with(LINE_PREFIX) || LINE_PREFIX.starts_with(&text);
        let is_empty = tail_begins == 0 && truncated.map_or(tail.len() as u64 == length, is_begun);
        return Ok(if is_empty { ResumePoint::Empty } else { ResumePoint::Invalid });
    };
    let Ok(record) = parse_record(&text) else { return Ok(ResumePoint::Invalid) };
    let Ok(decoded) = decode_audit_record(&record) else { return Ok(ResumePoint::Invalid) };
    let lacks_line_break = end == tail.len() as u64 && !tail.ends_with(b"\n");
    Ok(ResumePoint::At { position: decoded.position, head: AuditHash::of(&record), end: tail_begins + end, lacks_line_break })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::LedgerTime;
    use crate::storage::audit::{AuditBody, AuditRecord};
    use crate::storage::codec::encode_audit_record;

    fn line(index: u64) -> (String, AuditHash) {
        let position = LogPosition { term: 1, index };
        let (previous, ledger_time) = (AuditHash([3; 32]), LedgerTime(5));
        let record = encode_audit_record(&AuditRecord { position, previous, ledger_time, body: AuditBody::Blank });
        (render_line(&record).expect("an audit record"), AuditHash::of(&record))
    }

    fn resumed(contents: &str) -> ResumePoint {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("audit.jsonl");
        std::fs::write(&path, contents).expect("written");
        let mut file = OpenOptions::new().read(true).write(true).open(&path).expect("opened");
        let resumed = find_resume_point(&mut file).expect("resumed");
        assert_eq!(std::fs::read_to_string(&path).expect("read"), contents, "resume must not modify the file");
        resumed
    }

    #[test]
    fn resumes_after_last_complete_line() {
        let ((one, _), (two, head)) = (line(0), line(1));
        for cut_off in ["", "{\"commands\":[", "{", "{\"commands\":[\r\n", "{\"comm\0\0", "\0\0"] {
            let whole = format!("{one}\n{two}\n");
            let ResumePoint::At { position, head: found, end, lacks_line_break: false } = resumed(&format!("{whole}{cut_off}"))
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
        let indented = format!("{:#}", serde_json::from_str::<serde_json::Value>(&line).expect("JSON"));
        for (whole, blank) in [(format!("\u{feff}{line}\r\n"), "\r\n \n"), (format!("{indented}\n"), "\n"), (line, "")] {
            let ResumePoint::At { head: found, end, lacks_line_break, .. } = resumed(&format!("{whole}{blank}")) else {
                panic!("{whole}")
            };
            assert_eq!((found, end, lacks_line_break), (head, whole.len() as u64, blank.is_empty()), "{whole}");
        }
    }

    #[test]
    fn text_after_the_last_line_is_not_dropped_as_truncated() {
        assert!(matches!(resumed(&format!("{}\nchecked on Monday", line(0).0)), ResumePoint::Invalid));
    }

    #[test]
    fn unrelated_file_is_rejected_and_unchanged() {
        for other in
            ["minutes of a meeting", "minutes\nof a meeting\n", "{\"index\":1}\n", "{\"name\":\"a configuration\"}", "{}"]
        {
            assert!(matches!(resumed(other), ResumePoint::Invalid), "{other}");
        }
    }
}
