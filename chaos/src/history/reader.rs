//! Streaming reader of a history file, which distinguishes corruption from the end of the file.

use std::fs::File;
use std::io::{self, Read};
use std::ops::Range;
use std::path::Path;

use super::codec;
use super::coded::Malformed;
use super::record::{OrderId, PaymentName, Record};
use super::writer::{FRAME_BYTES, MAGIC};

/// The largest record, far above a response with long strings.
const RECORD_BYTES_MAX: u32 = 1 << 20;
/// The size of one read, small enough to stay in the CPU cache.
const READ_BYTES: usize = if cfg!(test) { 64 } else { 256 << 10 };

#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    #[error("cannot read the history: {0}")]
    Io(#[from] io::Error),
    #[error("not a history file of a known format")]
    Format,
    /// The file ends within a record: the tool crashed, or the copy is incomplete.
    #[error("the history is torn after record {after_records}, at byte {at_byte}")]
    Torn { after_records: u64, at_byte: u64 },
    #[error("record {record} of the history is corrupt, at byte {at_byte}: {what}")]
    Damaged { record: u64, at_byte: u64, what: &'static str },
}

/// An iterator over the records. It ends after an error, because the data that follows corruption
/// cannot be trusted.
#[derive(Debug)]
pub struct HistoryReader<R = File> {
    input: R,
    /// The read buffer, in which records are decoded in place.
    buffer: Vec<u8>,
    unread: Range<usize>,
    /// The length of the first buffered record, including its frame.
    record_bytes: usize,
    records: u64,
    at_byte: u64,
    ended: bool,
}

impl HistoryReader {
    /// # Errors
    /// The file cannot be opened, or does not begin as a history.
    pub fn open(path: &Path) -> Result<Self, HistoryError> {
        Self::new(File::open(path)?)
    }

    /// The records before the first that cannot be read. V20 reports such a history, so the other
    /// checks need not.
    pub fn readable(path: &Path) -> impl Iterator<Item = Record> + use<> {
        Self::open(path).into_iter().flatten().map_while(Result::ok)
    }
}

impl<R: Read> HistoryReader<R> {
    /// # Errors
    /// The input does not begin as a history.
    pub fn new(mut input: R) -> Result<Self, HistoryError> {
        let mut magic = [0; MAGIC.len()];
        if read_up_to(&mut input, &mut magic)? < magic.len() || magic != *MAGIC {
            return Err(HistoryError::Format);
        }
        Ok(Self {
            input,
            buffer: Vec::new(),
            unread: 0..0,
            record_bytes: 0,
            records: 0,
            at_byte: MAGIC.len() as u64,
            ended: false,
        })
    }

    fn read_one(&mut self) -> Result<Option<Record>, HistoryError> {
        let Some(checksum) = self.read_body()? else { return Ok(None) };
        self.verify(checksum)?;
        let record = codec::decode(self.body()).map_err(|Malformed(what)| self.damaged(what))?;
        self.step();
        Ok(Some(record))
    }

    /// Skips to the next call that records a payment, which is faster than decoding every record.
    /// The checksums of skipped records are not verified, so this method may read past corruption
    /// at which the iterator would stop.
    ///
    /// # Errors
    /// The same as the iterator's.
    pub fn next_recorded_payment(
        &mut self,
    ) -> Result<Option<(PaymentName, OrderId)>, HistoryError> {
        while let Some(checksum) = self.read_body()? {
            let found = codec::recorded_payment(self.body())
                .map_err(|Malformed(what)| self.damaged(what))?;
            if found.is_some() {
                self.verify(checksum)?;
                self.step();
                return Ok(found);
            }
            self.step();
        }
        Ok(None)
    }

    /// Buffers the whole of the next record, and returns the expected checksum of its body. Returns
    /// `None` at the end of the file.
    #[inline]
    fn read_body(&mut self) -> Result<Option<u32>, HistoryError> {
        let unread = self.fill(FRAME_BYTES)?;
        let Some(&[l0, l1, l2, l3, c0, c1, c2, c3]) = unread.first_chunk::<FRAME_BYTES>() else {
            return if unread.is_empty() { Ok(None) } else { Err(self.torn()) };
        };
        let length = u32::from_le_bytes([l0, l1, l2, l3]);
        if length > RECORD_BYTES_MAX {
            return Err(self.damaged("its length is impossible"));
        }
        self.record_bytes = FRAME_BYTES + length as usize;
        if self.fill(self.record_bytes)?.len() < self.record_bytes {
            return Err(self.torn());
        }
        Ok(Some(u32::from_le_bytes([c0, c1, c2, c3])))
    }

    /// Returns the unconsumed bytes, which are fewer than `wanted` only at the end of the input.
    #[inline]
    fn fill(&mut self, wanted: usize) -> io::Result<&[u8]> {
        if self.unread.len() < wanted {
            self.buffer.copy_within(self.unread.clone(), 0);
            let left = self.unread.len();
            let room = wanted.max(READ_BYTES);
            self.buffer.resize(room, 0);
            self.unread = 0..left + read_up_to(&mut self.input, &mut self.buffer[left..])?;
        }
        Ok(&self.buffer[self.unread.clone()])
    }

    fn body(&self) -> &[u8] {
        &self.buffer[self.unread.start..][FRAME_BYTES..self.record_bytes]
    }

    fn verify(&self, checksum: u32) -> Result<(), HistoryError> {
        if crc32fast::hash(self.body()) == checksum {
            Ok(())
        } else {
            Err(self.damaged("its checksum differs"))
        }
    }

    /// Advances past the current record.
    fn step(&mut self) {
        self.records += 1;
        self.unread.start += self.record_bytes;
        self.at_byte += self.record_bytes as u64;
    }

    fn torn(&self) -> HistoryError {
        HistoryError::Torn { after_records: self.records, at_byte: self.at_byte }
    }

    fn damaged(&self, what: &'static str) -> HistoryError {
        HistoryError::Damaged { record: self.records + 1, at_byte: self.at_byte, what }
    }
}

impl<R: Read> Iterator for HistoryReader<R> {
    type Item = Result<Record, HistoryError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ended {
            return None;
        }
        let record = self.read_one().transpose();
        self.ended = !matches!(record, Some(Ok(_)));
        record
    }
}

/// Fills `buffer` as far as the input allows. The returned length distinguishes a clean end from a
/// torn one.
fn read_up_to(input: &mut impl Read, buffer: &mut [u8]) -> io::Result<usize> {
    let mut filled = 0;
    while filled < buffer.len() {
        match input.read(&mut buffer[filled..]) {
            Ok(0) => break,
            Ok(bytes) => filled += bytes,
            Err(cause) if cause.kind() == io::ErrorKind::Interrupted => {}
            Err(cause) => return Err(cause),
        }
    }
    Ok(filled)
}

#[cfg(test)]
mod tests {
    use super::super::{HistoryWriter, Invoke, OpId, Phase, Purpose, Request, RunClock};
    use super::*;

    fn a_history_of(records: u64) -> Vec<u8> {
        written((0..records).map(|at_ns| Record::Phase { at_ns, phase: Phase::Faults }))
    }

    fn written(records: impl IntoIterator<Item = Record>) -> Vec<u8> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("history.bin");
        let (writer, recorder) = HistoryWriter::create(&path, RunClock::start()).unwrap();
        for record in records {
            recorder.record(record).unwrap();
        }
        drop(recorder);
        writer.finish().unwrap();
        std::fs::read(&path).unwrap()
    }

    #[test]
    fn records_are_read_in_write_order() {
        let bytes = a_history_of(100_000);
        let times: Vec<_> = HistoryReader::new(bytes.as_slice())
            .unwrap()
            .map(|record| match record.unwrap() {
                Record::Phase { at_ns, .. } => at_ns,
                other => panic!("{other:?}"),
            })
            .collect();
        assert!(times.into_iter().eq(0..100_000));
    }

    #[test]
    fn truncation_inside_a_record_is_reported_as_torn() {
        let bytes = a_history_of(3);
        let frame = (bytes.len() - MAGIC.len()) / 3;
        for length in MAGIC.len()..bytes.len() {
            let read: Vec<_> = HistoryReader::new(&bytes[..length]).unwrap().collect();
            let is_whole = (length - MAGIC.len()).is_multiple_of(frame);
            assert_eq!(read.iter().all(Result::is_ok), is_whole, "cut at {length}");
            if !is_whole {
                assert!(
                    matches!(read.last(), Some(Err(HistoryError::Torn { .. }))),
                    "cut at {length}"
                );
            }
        }
    }

    #[test]
    fn bit_flip_never_assigns_a_payment_to_another_order() {
        let payment = PaymentName { gateway: "xendit".into(), payment_id: "p-1".into() };
        let request = Request::RecordPayment {
            payment: payment.clone(),
            order: [7; 16],
            amount_idr: 10_000,
            details: None,
        };
        let purpose = Purpose::Traffic;
        let invoke = Invoke::unary(OpId(1), 0, purpose, request);
        let clean = written([Record::Invoke(invoke)]);
        let found = |bytes: &[u8]| {
            HistoryReader::new(bytes).unwrap().next_recorded_payment().ok().flatten()
        };
        assert_eq!(found(&clean), Some((payment, [7; 16])));
        for position in MAGIC.len()..clean.len() {
            let mut bytes = clean.clone();
            bytes[position] ^= 1;
            assert_eq!(found(&bytes), None, "byte {position}");
        }
    }

    #[test]
    fn bit_flip_is_never_read_as_a_record_or_the_end() {
        let clean = a_history_of(3);
        for position in MAGIC.len()..clean.len() {
            for bit in 0..8 {
                let mut bytes = clean.clone();
                bytes[position] ^= 1 << bit;
                assert!(
                    HistoryReader::new(bytes.as_slice()).unwrap().any(|record| record.is_err()),
                    "byte {position} bit {bit}"
                );
            }
        }
    }

    #[test]
    fn torn_error_gives_the_record_count_and_offset() {
        let whole = a_history_of(2).len();
        let longer = a_history_of(3);
        let tear = HistoryReader::new(&longer[..=whole]).unwrap().find_map(Result::err).unwrap();
        assert_eq!(
            tear.to_string(),
            format!("the history is torn after record 2, at byte {whole}")
        );
    }
}
