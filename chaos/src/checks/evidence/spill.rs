//! External sort of values that do not fit in memory (Knuth, *The Art of Computer Programming*,
//! 5.4).
//!
//! Values are written one by one and read back a few buckets at a time. Each full buffer is written
//! as one run, in bucket order. Neighbouring buckets therefore take one long read per run, which
//! matters when little of the file is in the page cache.
//!
//! A counting sort by bucket needs no comparisons and no merge. A general external sort does: for 3
//! million values of 100 bytes in 1,200 buckets, `grenad` takes about seven times as long.
//!
//! The files are in the drill's folder during the check and are removed afterwards. Only this
//! process reads them, so they have no checksum; a second checker of the same folder waits.

use std::fs::File;
use std::io;
use std::marker::PhantomData;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;

use stampede_chaos_history::coded::Coded;

/// The size at which a buffer is written as a run. A sorter holds up to four buffers.
const RUN_BYTES: usize = if cfg!(test) { 1 << 10 } else { 16 << 20 };
/// Leaves room for the value that fills the buffer, which would otherwise double its allocation.
const RUN_CAPACITY: usize = RUN_BYTES + (1 << 20);

/// A folder for scratch files, which is removed on drop.
#[derive(Debug)]
pub struct Scratch {
    path: PathBuf,
    /// The parent folder, which is locked.
    run: File,
}

impl Scratch {
    /// Blocks while another checker holds the folder.
    pub fn create(path: PathBuf) -> io::Result<Self> {
        let run = File::open(path.parent().unwrap_or(&path))?;
        run.lock()?;
        // A checker that was killed leaves its folder behind.
        if path.exists() {
            std::fs::remove_dir_all(&path)?;
        }
        std::fs::create_dir(&path)?;
        Ok(Self { path, run })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // If this fails, the next check of the run removes the folder.
        let _ = std::fs::remove_dir_all(&self.path);
        // Closing does not release the lock while a newly forked child still has the descriptor.
        let _ = self.run.unlock();
    }
}

/// A sorted run: values in bucket order, and in insertion order within a bucket.
#[derive(Debug)]
struct Run {
    at_byte: u64,
    /// The offset at which each bucket begins, followed by the end of the last one.
    bounds: Vec<u32>,
}

impl Run {
    /// The byte range of these buckets within the run.
    fn byte_range(&self, buckets: &Range<usize>) -> Range<usize> {
        self.bounds[buckets.start] as usize..self.bounds[buckets.end] as usize
    }
}

/// Encoded values in insertion order.
struct Unsorted {
    bytes: Vec<u8>,
    /// The bucket and the length of each value.
    values: Vec<(u32, u32)>,
}

impl Unsorted {
    fn new() -> Self {
        Self { bytes: Vec::with_capacity(RUN_CAPACITY), values: Vec::new() }
    }

    /// Moves the values to `run` with a counting sort, and returns the buckets' offsets.
    fn sort_into(&mut self, run: &mut Vec<u8>, buckets: usize) -> Vec<u32> {
        let mut bounds = vec![0; buckets + 1];
        self.values.iter().for_each(|(bucket, bytes)| bounds[*bucket as usize + 1] += bytes);
        (0..buckets).for_each(|bucket| bounds[bucket + 1] += bounds[bucket]);
        let mut ends = bounds.clone();
        let mut rest = self.bytes.as_slice();
        run.resize(rest.len(), 0);
        for (bucket, bytes) in self.values.drain(..) {
            let end = &mut ends[bucket as usize];
            let value = rest.split_off(..bytes as usize).expect("it was put");
            run[*end as usize..][..value.len()].copy_from_slice(value);
            *end += bytes;
        }
        self.bytes.clear();
        bounds
    }
}

/// Accepts values of one type. A background thread sorts and writes them.
pub(crate) struct Sorter<T> {
    unsorted: Unsorted,
    full: SyncSender<Unsorted>,
    /// Buffers that the writer has emptied, for reuse.
    emptied: Receiver<Unsorted>,
    writer: JoinHandle<io::Result<Sorted<T>>>,
}

impl<T: Coded + 'static> Sorter<T> {
    /// # Errors
    /// The file cannot be created.
    pub(crate) fn create(scratch: &Scratch, buckets: usize) -> io::Result<Self> {
        Ok(Self::into_file(tempfile::tempfile_in(scratch.path())?, buckets))
    }

    fn into_file(file: File, buckets: usize) -> Self {
        let (full, to_write) = sync_channel::<Unsorted>(0);
        let (give_back, emptied) = sync_channel(1);
        let writer = std::thread::spawn(move || {
            let mut runs = Vec::new();
            let mut run = Vec::with_capacity(RUN_CAPACITY);
            let mut at_byte = 0;
            for mut unsorted in to_write {
                runs.push(Run { at_byte, bounds: unsorted.sort_into(&mut run, buckets) });
                let _reused_or_dropped = give_back.try_send(unsorted);
                file.write_all_at(&run, at_byte)?;
                at_byte += run.len() as u64;
            }
            Ok(Sorted { file, runs, value_type: PhantomData })
        });
        Self { unsorted: Unsorted::new(), full, emptied, writer }
    }

    /// Adds a value. [`Self::finish`] reports any write error.
    pub(crate) fn put(&mut self, bucket: usize, value: &T) {
        let Unsorted { bytes, values } = &mut self.unsorted;
        let before = bytes.len();
        value.put(bytes);
        let short = |number| u32::try_from(number).expect("buckets and values are bounded");
        values.push((short(bucket), short(bytes.len() - before)));
        if bytes.len() >= RUN_BYTES {
            self.hand_over();
        }
    }

    fn hand_over(&mut self) {
        let full = std::mem::replace(
            &mut self.unsorted,
            self.emptied.try_recv().unwrap_or_else(|_| Unsorted::new()),
        );
        // The send fails only if the writer has failed, which `finish` reports.
        let _ = self.full.send(full);
    }

    /// # Errors
    /// A write failed.
    pub(crate) fn finish(mut self) -> io::Result<Sorted<T>> {
        self.hand_over();
        drop(self.full);
        self.writer.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}

/// The output of a [`Sorter`]. Its file is deleted on drop.
#[derive(Debug)]
pub struct Sorted<T> {
    file: File,
    runs: Vec<Run>,
    value_type: PhantomData<fn() -> T>,
}

impl<T: Coded> Sorted<T> {
    /// Asks the kernel to read these buckets ahead.
    pub(crate) fn announce(&self, buckets: &Range<usize>) {
        for run in &self.runs {
            let bytes = run.byte_range(buckets);
            will_need(&self.file, run.at_byte + bytes.start as u64, bytes.len());
        }
    }

    /// # Errors
    /// The file cannot be read.
    pub fn load(&self, buckets: &Range<usize>) -> io::Result<Loaded<'_, T>> {
        let read_run = |run: &Run| {
            let at = run.byte_range(buckets);
            let mut bytes = vec![0; at.len()];
            self.file
                .read_exact_at(&mut bytes, run.at_byte + at.start as u64)
                .map(|()| (at.start, bytes))
        };
        Ok(Loaded {
            sorted: self,
            parts: self.runs.iter().map(read_run).collect::<io::Result<_>>()?,
        })
    }
}

#[cfg(target_os = "linux")]
fn will_need(file: &File, at_byte: u64, bytes: usize) {
    use nix::fcntl::{PosixFadviseAdvice, posix_fadvise};
    // A length of 0 would mean the rest of the file.
    if let (Ok(at_byte), Ok(bytes @ 1..)) = (at_byte.try_into(), bytes.try_into()) {
        // This is only a hint, so a failure is harmless.
        let _ = posix_fadvise(file, at_byte, bytes, PosixFadviseAdvice::POSIX_FADV_WILLNEED);
    }
}

#[cfg(not(target_os = "linux"))]
fn will_need(_: &File, _: u64, _: usize) {}

/// The bytes of neighbouring buckets, in memory.
pub struct Loaded<'a, T> {
    sorted: &'a Sorted<T>,
    /// The bytes from each run, with their offset in that run.
    parts: Vec<(usize, Vec<u8>)>,
}

impl<T: Coded> Loaded<'_, T> {
    /// Calls `take` with each value of one bucket, in insertion order.
    ///
    /// # Errors
    /// The file is corrupt.
    pub fn read(&self, bucket: usize, mut take: impl FnMut(T)) -> io::Result<()> {
        for (run, (from, bytes)) in self.sorted.runs.iter().zip(&self.parts) {
            let at = run.byte_range(&(bucket..bucket + 1));
            let mut rest = &bytes[at.start - from..at.end - from];
            while !rest.is_empty() {
                take(T::get(&mut rest).map_err(|malformed| {
                    io::Error::new(io::ErrorKind::InvalidData, malformed.0)
                })?);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bucket_returns_its_values_in_order() {
        const VALUES: u64 = 10 * RUN_BYTES as u64;
        let run = tempfile::tempdir().unwrap();
        let scratch = Scratch::create(run.path().join("scratch")).unwrap();
        let mut sorter = Sorter::create(&scratch, 3).unwrap();
        let bucket_of = |value: u64| if value.is_multiple_of(3) { 0 } else { 2 };
        (0..VALUES).for_each(|value| sorter.put(bucket_of(value), &value));
        let sorted = sorter.finish().unwrap();
        assert!(sorted.runs.len() > 1);
        for buckets in [0..3, 0..1, 1..3, 2..3] {
            sorted.announce(&buckets);
            let loaded = sorted.load(&buckets).unwrap();
            for bucket in buckets {
                let mut values = Vec::new();
                loaded.read(bucket, |value| values.push(value)).unwrap();
                assert!(
                    (0..VALUES).filter(|value| bucket_of(*value) == bucket).eq(values),
                    "bucket {bucket}"
                );
            }
        }
    }

    #[test]
    fn failed_write_fails_the_whole_sort() {
        for values in [1, 10 * RUN_BYTES as u64] {
            let mut sorter = Sorter::into_file(File::open("/dev/null").unwrap(), 1);
            (0..values).for_each(|value| sorter.put(0, &value));
            assert!(sorter.finish().is_err(), "{values} values");
        }
    }

    #[test]
    fn two_checkers_of_one_run_take_turns() {
        let run = tempfile::tempdir().unwrap();
        let another = File::open(run.path()).unwrap();
        let scratch = Scratch::create(run.path().join("scratch")).unwrap();
        assert!(another.try_lock().is_err(), "it waits");
        drop(scratch);
        another.try_lock().unwrap();
        assert!(!run.path().join("scratch").exists());
    }
}
