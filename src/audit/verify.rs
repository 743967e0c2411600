//! Offline check that an exported file is a complete and valid history.

use std::io::{BufReader, Read};

use encoding_rs_io::DecodeReaderBytesBuilder;
use stampede_base::exit::{Code, Failure, counted};
use stampede_storage::audit::{AuditHash, AuditRecord, Chain};
use stampede_storage::codec::{decode_audit_link, decode_audit_record};
use stampede_storage::offline::{Replayed, Verifier, VerifyError};

use super::failed;
use super::line::{LineError, parse_record, parse_unchanged, render_decoded};
use super::saved::{Entries, Entry, says_the_same};

#[derive(Default)]
pub struct Verified {
    /// `None` if the file starts after entry 0, so that only its hash chain is verified.
    pub replayed: Option<Replayed>,
    pub resumed_after: Option<u64>,
    pub entries: u64,
    pub commands: u64,
    pub first_index: u64,
    pub last_index: u64,
    last_line: u64,
    pub head: AuditHash,
    /// Index of the entry whose hash is the known head, which authenticates all entries up to it.
    pub known_index: Option<u64>,
}

impl Verified {
    /// Index expected on the next line. Saturates, because an untrusted file may contain
    /// `u64::MAX`.
    fn next_index(&self) -> u64 {
        self.last_index.saturating_add(1)
    }
}

/// Describes what the file alone cannot prove.
pub fn caveat(verified: &Verified) -> String {
    let vouched = match verified.known_index {
        Some(index) => {
            format!("--known-head authenticates entries up to {index}, but no later ones")
        }
        None => format!(
            "without --known-head, removal of entries after {} cannot be detected",
            verified.last_index
        ),
    };
    format!("{vouched}; save for the next verification: --known-head {}", verified.head)
}

/// Reads a file in UTF-8 or, as Windows PowerShell saves it, in UTF-16, and replays it. `advance`
/// is called with each entry's size in bytes. [`conclusion`] says whether the result is a pass.
///
/// # Errors
/// Returns the number of the first invalid or misplaced line, and what is wrong with it.
pub fn verify(
    mut file: impl Read,
    known_head: Option<AuditHash>,
    verifier: &mut Verifier,
    advance: impl Fn(u64),
) -> Result<Verified, Failure> {
    let mut one_per_line = 0;
    let read = read_lines(&mut file, known_head, verifier, &advance, &mut one_per_line);
    let replay_failed = |error| replay_failed(error, one_per_line);
    // The replay lags behind the reading, so it may yet find a fault in an earlier line.
    verifier.flush().map_err(replay_failed)?;
    let read = read?;
    let replayed =
        (read.first_index == 0).then(|| verifier.check()).transpose().map_err(replay_failed)?;
    Ok(Verified { replayed, resumed_after: verifier.resumed_after(), ..read })
}

/// Converts a replay error. The first `one_per_line` entries take one line each, so an error in
/// them is reported by line number. A later error is reported by log index.
fn replay_failed(error: VerifyError, one_per_line: u64) -> Failure {
    match error {
        VerifyError::Record { index, cause } if index < one_per_line => {
            failed(format!("line {}: {cause}", index + 1))
        }
        VerifyError::Record { index, cause } => failed(format!("entry {index}: {cause}")),
        other => other.into(),
    }
}

/// This function is not generic, so that it is optimised even if its caller's crate is not.
fn read_lines(
    file: &mut dyn Read,
    known_head: Option<AuditHash>,
    verifier: &mut Verifier,
    advance: &dyn Fn(u64),
    one_per_line: &mut u64,
) -> Result<Verified, Failure> {
    let mut chain = Chain::from_anywhere();
    let mut verified: Option<Verified> = None;
    let text = DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(file);
    let mut lines = Entries::new(BufReader::new(text));
    let mut shown = 0;
    while let Some(Entry { line: number, text: line, end }) = lines.next() {
        let at_line = |what: &dyn std::fmt::Display| failed(format!("line {number}: {what}"));
        let line = line.map_err(|error| at_line(&error))?;
        let (record, AuditRecord { position, previous, body, .. }) = match parse_unchanged(&line) {
            Some(parsed) => parsed,
            None => parse_saved(&line, number, || lines.next().is_none())?,
        };
        let now = match &mut verified {
            Some(now) if position.index != now.next_index() => {
                let rest = lines.map_while(|entry| Some((entry.line, entry.text.ok()?)));
                return Err(failed(describe_misplaced(number, position.index, now, rest)));
            }
            Some(now) if previous != now.head => {
                let both = format!("line {number} does not follow line {}", now.last_line);
                return Err(failed(format!("{both}: one of the two was edited or replaced")));
            }
            Some(now) => now,
            None => {
                verified.insert(Verified { first_index: position.index, ..Verified::default() })
            }
        };
        if number == now.entries + 1 {
            *one_per_line = number;
        }
        match now.first_index {
            0 => verifier.feed(&record).map_err(|error| replay_failed(error, *one_per_line))?,
            _ => chain.follow_unread(&record).map_err(|error| at_line(&error))?,
        };
        now.entries += 1;
        now.commands += body.commands().len() as u64;
        now.last_line = number;
        now.last_index = position.index;
        now.head = AuditHash::of(&record);
        if known_head == Some(now.head) {
            now.known_index = Some(now.last_index);
        }
        advance(end - std::mem::replace(&mut shown, end));
    }
    verified.ok_or_else(|| failed("the file is empty".to_owned()))
}

/// Reads the record of line `number`, which a tool may have saved in another form, and checks that
/// the line says the same as its record.
fn parse_saved(
    line: &[u8],
    number: u64,
    is_last: impl FnOnce() -> bool,
) -> Result<(Vec<u8>, AuditRecord), Failure> {
    let with_advice =
        |message: String, next: &'static str| Failure::new(Code::VerificationFailed, message, next);
    let record = match parse_record(line) {
        Ok(record) => record,
        Err(LineError::Truncated) => {
            if !is_last() {
                return Err(failed(format!("line {number} is truncated")));
            }
            let next = "if the export was interrupted, run the same `stampede audit export` to \
                        complete it";
            return Err(with_advice(format!("line {number}, the last, is truncated"), next));
        }
        Err(LineError::Malformed) => {
            let next = "keep this file, and verify a copy without what an editor added, such as a \
                        comment, a comma or the brackets of an array (`jq -c '.[]'`)";
            return Err(with_advice(format!("line {number} is not an audit line"), next));
        }
    };

    let decoded =
        decode_audit_record(&record).map_err(|error| failed(format!("line {number}: {error}")))?;
    if !says_the_same(line, &render_decoded(&record, &decoded)) {
        return Err(failed(format!("line {number} was edited: it does not match its own record")));
    }
    Ok((record, decoded))
}

/// Explains why line `number` holds entry `index` instead of the expected one. `rest` yields the
/// lines after it.
fn describe_misplaced(
    number: u64,
    index: u64,
    before: &Verified,
    mut rest: impl Iterator<Item = (u64, Vec<u8>)>,
) -> String {
    let due = before.next_index();
    if (before.first_index..due).contains(&index) {
        return format!("line {number} is a duplicate: entry {index} appears earlier");
    }
    let is_due = |line: &[u8]| {
        let record = parse_record(line).ok();
        record.is_some_and(|record| {
            decode_audit_link(&record).is_ok_and(|(position, _)| position.index == due)
        })
    };
    match rest.find(|(_, line)| is_due(line)) {
        Some((later, _)) => format!(
            "line {number} is out of order: it has entry {index}, and line {later} has entry {due}"
        ),
        None if index < due => {
            format!("line {number} is out of order: it has entry {index}, after entry {}", due - 1)
        }
        None => format!("line {number}: entry {due} is missing, found entry {index}"),
    }
}

/// # Errors
/// The file lacks the known head, starts too late to be replayed, or violates an invariant.
pub fn conclusion(
    verified: &Verified,
    has_known_head: bool,
    chain_only: bool,
) -> Result<(), Failure> {
    check_result(verified, has_known_head, chain_only).map_err(failed)
}

fn check_result(verified: &Verified, has_known_head: bool, chain_only: bool) -> Result<(), String> {
    if has_known_head && verified.known_index.is_none() {
        let first = verified.first_index;
        let last = verified.last_index;
        return Err(format!(
            "none of the file's entries, {first} to {last}, matches --known-head: the file is \
             truncated, starts after that entry, or has a different history"
        ));
    }
    let Some(replayed) = &verified.replayed else {
        let message = || {
            format!(
                "the file starts at entry {}: pass --chain-only to verify only its hash chain",
                verified.first_index
            )
        };
        return if chain_only { Ok(()) } else { Err(message()) };
    };
    match replayed.violations.as_slice() {
        [] => Ok(()),
        [only] => Err(only.to_string()),
        [first, rest @ ..] => {
            Err(format!("{first}, and {}", counted(rest.len(), "more violation")))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::io::{self, BufRead as _};

    use serde_json::{Value, json};
    use stampede_domain::series::SeriesTerms;
    use stampede_domain::{Action, LedgerTime, MemoryLedger, Overlay, SeriesCode, StampNumber};
    use stampede_storage::audit::{AuditBody, Replay};
    use stampede_storage::codec::encode_audit_record;
    use stampede_storage::{
        CommandBatch, CommittedEntry, EntryBody, LedgerMeta, LogPosition, apply_entry,
    };

    use super::*;
    use crate::render_line;

    /// Builds a history of four entries.
    fn history() -> Vec<Vec<u8>> {
        let mut meta = LedgerMeta::default();
        let mut ledger = MemoryLedger::default();
        let terms = |code| {
            let code = SeriesCode::new(code).expect("valid");
            let first = StampNumber::new(1).expect("valid");
            SeriesTerms::new(code, first, 10, 10_000, 1_000, [7; 8]).expect("valid")
        };
        let commands = [None, Some("A24"), Some("B24"), Some("A24")];
        let entries = (0..).zip(commands).map(|(index, code)| {
            let open = |code| vec![Action::OpenSeries(terms(code)).into()];
            let batch = |code| CommandBatch::new(LedgerTime(1_000 + index), open(code));
            let body = code.map_or(EntryBody::Blank, |code| EntryBody::Commands(batch(code)));
            CommittedEntry { position: LogPosition { term: 1, index }, body }
        });
        let mut records = Vec::new();
        for entry in entries {
            let Ok(applied) = apply_entry(&mut Overlay::new(&ledger), &mut meta, &entry);
            applied.edits.into_iter().for_each(|edit| ledger.absorb(edit.after));
            records.push(applied.audit.value);
        }
        records
    }

    fn render(records: &[Vec<u8>]) -> Vec<String> {
        records.iter().map(|record| render_line(record).expect("an audit record")).collect()
    }

    fn lines() -> Vec<String> {
        render(&history())
    }

    fn verify_chain(lines: &[String], known_head: AuditHash) -> Verified {
        verify(lines.join("\n").as_bytes(), Some(known_head), &mut Verifier::in_memory(), drop)
            .expect("a good chain")
    }

    fn verify_lines(lines: &[String], known_head: Option<AuditHash>) -> Result<Verified, String> {
        let mut on_disk = Verifier::temporary(&std::env::temp_dir()).expect("a writable folder");
        let verified = verify(lines.join("\n").as_bytes(), known_head, &mut on_disk, drop)
            .map_err(|failure| failure.message)?;
        check_result(&verified, known_head.is_some(), false)?;
        Ok(verified)
    }

    fn error_message(lines: &[String]) -> String {
        verify_lines(lines, None).err().expect("verification should fail")
    }

    /// Existing exports must stay verifiable: a format change needs a way to read the old lines.
    #[test]
    fn line_format_is_frozen() {
        let expected = concat!(
            r#"{"commands":[{"capacity":10,"command":"OPEN_SERIES","face_value_idr":10000,"first_number":1,"key_check":"#,
            r#""0707070707070707","offset":0,"outcome":"SERIES_OPENED","payment_window_ms":1000,"series":"A24"}],"index":1,"#,
            r#""ledger_time_ms":1001,"name":"NAME","previous":"PREVIOUS","proposed_at_ms":1001,"record":"RECORD","term":1}"#
        );
        let [first, second, ..] =
            history().try_into().map(|all: [Vec<u8>; 4]| all).expect("four entries");
        let expected = expected
            .replace("NAME", &AuditHash::of(&second).to_string())
            .replace("PREVIOUS", &AuditHash::of(&first).to_string())
            .replace("RECORD", &hex::encode(&second));
        assert_eq!(render_line(&second).expect("an audit record"), expected);
        assert_eq!(parse_unchanged(expected.as_bytes()).map(|(record, _)| record), Some(second));
    }

    #[test]
    fn complete_file_verifies_with_earlier_head() {
        let verified =
            verify_lines(&lines(), Some(AuditHash::of(&history()[1]))).expect("a good file");
        assert_eq!(
            (verified.entries, verified.commands, verified.head),
            (4, 3, AuditHash::of(&history()[3]))
        );
        assert!(verified.replayed.is_some());
        assert!(verify_lines(&lines(), Some(AuditHash([7; 32]))).is_err());
    }

    #[test]
    fn partial_file_needs_chain_only() {
        let verified = verify_chain(&lines()[2..], AuditHash::of(&history()[2]));
        assert!(
            check_result(&verified, true, true).is_ok()
                && check_result(&verified, true, false).is_err(),
            "only if it is asked for"
        );
        assert!(verified.replayed.is_none());
        assert_eq!((verified.first_index, verified.last_index), (2, 3));
    }

    #[test]
    fn known_head_must_be_an_entry_of_the_file() {
        let all = lines();
        let names = history().iter().map(|record| AuditHash::of(record)).collect::<Vec<_>>();
        let known_index = |lines: &[String], known| {
            let verified = verify_chain(lines, known);
            check_result(&verified, true, true)
                .ok()
                .map(|()| verified.known_index.expect("the head is known"))
        };
        let begins_later = &all[2..];
        let ends_earlier = &all[..3];
        assert_eq!(known_index(&all, names[1]), Some(1));
        assert_eq!(known_index(begins_later, names[2]), Some(2));
        // The first record's `previous` hash proves nothing: it can be copied into any file.
        assert_eq!(known_index(begins_later, names[1]), None, "before its beginning");
        assert_eq!(known_index(&all, AuditHash::GENESIS), None, "before all history");
        assert_eq!(known_index(ends_earlier, names[3]), None, "after its end");
    }

    #[test]
    fn tampering_is_reported_with_its_line_number() {
        let good = lines();
        let of =
            |order: &[usize]| order.iter().map(|&index| good[index].clone()).collect::<Vec<_>>();
        let mut edited = good.clone();
        edited[1] = edited[1].replace("\"capacity\":10", "\"capacity\":11");
        let cut = |index: usize| {
            let mut cut = good.clone();
            cut[index].truncate(50);
            cut
        };
        let mut other = good.clone();
        other[1] = "minutes of a meeting".to_owned();
        for (lines, expected) in [
            (edited, "line 2 was edited: it does not match its own record"),
            (cut(2), "line 3 is truncated"),
            (cut(3), "line 4, the last, is truncated"),
            (other, "line 2 is not an audit line"),
            (of(&[0, 2, 3]), "line 2: entry 1 is missing, found entry 2"),
            (of(&[0, 1, 1, 2, 3]), "line 3 is a duplicate: entry 1 appears earlier"),
            (of(&[0, 2, 1, 3]), "line 2 is out of order: it has entry 2, and line 3 has entry 1"),
            (of(&[1, 0, 2, 3]), "line 2 is out of order: it has entry 0, and line 3 has entry 2"),
            (of(&[3, 2]), "line 2 is out of order: it has entry 2, after entry 3"),
            (Vec::new(), "the file is empty"),
        ] {
            assert_eq!(error_message(&lines), expected);
        }
    }

    fn indented(line: &str) -> String {
        format!("{:#}", serde_json::from_str::<Value>(line).unwrap())
    }

    #[test]
    fn file_that_was_only_saved_again_verifies() {
        let reordered =
            |line: &str| format!("{{\"term\":1,{}", line[1..].replace(",\"term\":1", ""));
        let ways: [&dyn Fn(&str) -> String; 6] = [
            &reordered,
            &indented,
            &|line| indented(line).replace('\n', "\r\n") + "\r",
            &|line| line.replace("\":", "\" : ").replace(":10,", ":10.0,"),
            &|line| format!("\u{feff}{line}\r"),
            &|line| format!("\n\t{line}  \n \n"),
        ];
        for saved in ways.map(|way| lines().iter().map(|line| way(line)).collect::<Vec<_>>()) {
            let verified =
                verify_lines(&saved, None).unwrap_or_else(|why| panic!("{why}: {saved:?}"));
            assert_eq!((verified.entries, verified.head), (4, AuditHash::of(&history()[3])));
            for (from, to) in [("\"B24\"", "\"C24\""), ("\"B24\"", "\"C24\",\"series\":\"B24\"")] {
                let edited: Vec<_> = saved.iter().map(|line| line.replace(from, to)).collect();
                let before = edited[..2].join("\n");
                let entry = &edited[2];
                let line = before.split('\n').count() + 1 + usize::from(entry.starts_with('\n'));
                assert_eq!(
                    error_message(&edited),
                    format!("line {line} was edited: it does not match its own record")
                );
            }
        }
    }

    #[test]
    fn edited_record_breaks_the_chain() {
        let mut records = history();
        let mut edited = decode_audit_record(&records[1]).expect("an audit record");
        edited.position.term = 0;
        records[1] = encode_audit_record(&edited);
        assert_eq!(
            error_message(&render(&records[1..])),
            "line 2 does not follow line 1: one of the two was edited or replaced"
        );
    }

    #[test]
    fn removed_tail_is_detected_only_by_known_head() {
        let cut = &lines()[..3];
        let noted = AuditHash::of(&history()[3]);
        assert!(verify_lines(&lines(), Some(noted)).is_ok());
        let message = verify_lines(cut, Some(noted)).err().expect("its end is missing");
        assert!(message.contains("the file is truncated"), "{message}");
        let head = AuditHash::of(&history()[2]);
        for (known, expected) in [
            (None, "entries after 2 "),
            (Some(AuditHash::of(&history()[1])), "up to 1, but no later"),
        ] {
            let message =
                caveat(&verify_lines(cut, known).expect("the remaining entries are consistent"));
            assert!(
                message.contains(expected) && message.ends_with(&format!("--known-head {head}")),
                "{message}"
            );
        }
    }

    #[test]
    fn forged_outcome_is_detected_despite_valid_chain() {
        let mut records = history();
        let mut forged = decode_audit_record(&records[3]).expect("an audit record");
        let AuditBody::Commands { commands, .. } = &mut forged.body else {
            panic!("has a command")
        };
        commands[0].reply.replayed = false;
        records[3] = encode_audit_record(&forged);
        let lines = render(&records);
        assert!(error_message(&lines).starts_with("line 4: command 3.0: recorded as"));
        let lines: Vec<_> = lines.iter().map(|line| indented(line)).collect();
        assert!(error_message(&lines).starts_with("entry 3: command 3.0: recorded as"));
    }

    #[test]
    fn endless_or_deeply_nested_line_is_refused() {
        let endless =
            verify(BufReader::new(io::repeat(b' ')), None, &mut Verifier::in_memory(), drop)
                .err()
                .expect("it has no end");
        assert_eq!(endless.message, "line 1: it has more than 4194304 bytes");
        assert_eq!(error_message(&["[".repeat(1_000_000)]), "line 1 is not an audit line");
    }

    /// Returns the records of the released export, which has every kind of command of that release.
    fn released_records() -> Vec<Vec<u8>> {
        let archive = File::open(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../tests/compatibility/fixtures/cluster-0.1.0.tar.gz"
        ));
        let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(archive.unwrap()));
        let export = archive
            .entries()
            .unwrap()
            .flatten()
            .find(|file| file.path().unwrap().ends_with("audit.jsonl"));
        BufReader::new(export.unwrap())
            .lines()
            .map(|line| parse_record(line.unwrap().as_bytes()).unwrap())
            .collect()
    }

    fn numbers_as_floats(value: Value) -> Value {
        match value {
            Value::Number(number) => json!(number.as_f64()),
            Value::Array(values) => values.into_iter().map(numbers_as_floats).collect(),
            Value::Object(members) => {
                members.into_iter().map(|(key, value)| (key, numbers_as_floats(value))).collect()
            }
            other => other,
        }
    }

    /// Uses the input first as a whole file, and then as the next record of a history. The record
    /// is given the correct previous hash, as a forger would do. Otherwise the hash chain would
    /// reject every mutation.
    #[test]
    fn fuzz_audit_lines() {
        static HISTORY: std::sync::LazyLock<Vec<Vec<u8>>> =
            std::sync::LazyLock::new(released_records);
        let seeds = [HISTORY.clone(), vec![lines().join("\n").into_bytes()]].concat();
        stampede_testkit::fuzz::run(&seeds, |input| {
            let check = |file: &[u8]| {
                let verified = verify(file, None, &mut Verifier::in_memory(), drop)
                    .map_err(|failure| failure.message);
                let result = verified.and_then(|verified| check_result(&verified, false, true));
                result.inspect_err(|why| stampede_testkit::fuzz::assert_discreet(why, &[])).is_ok()
            };
            if check(input) {
                let read = |json: &[u8]| numbers_as_floats(serde_json::from_slice(json).unwrap());
                let decoded = DecodeReaderBytesBuilder::new()
                    .utf8_passthru(true)
                    .strip_bom(true)
                    .build(input);
                for text in Entries::new(BufReader::new(decoded)).map(|entry| entry.text.unwrap()) {
                    assert_eq!(
                        read(&text),
                        read(render_line(&parse_record(&text).unwrap()).unwrap().as_bytes())
                    );
                }
            }
            let Ok(mut record) = decode_audit_record(input) else {
                return;
            };
            let line = render_line(input).unwrap();
            assert!(!line.contains('\n') && parse_record(line.as_bytes()).unwrap() == input);
            check(line.as_bytes());
            let before = HISTORY.iter().take(usize::try_from(record.position.index).unwrap());
            let mut replay = Replay::default();
            for earlier in before {
                replay.feed(earlier).unwrap();
                record.previous = AuditHash::of(earlier);
            }
            let linked = encode_audit_record(&record);
            assert_eq!(decode_audit_record(&linked).unwrap(), record);
            if replay.feed(&linked).is_ok() {
                assert!(
                    replay.violations().is_empty(),
                    "outcomes that follow the rules keep the invariants"
                );
            }
        });
    }
}
