//! External sort of values that do not fit in memory (Knuth, *The Art of Computer Programming*,
//! 5.4).
//!
//! Values are written one by one and read back a few buckets at a time. Each full buffer is written
//! as one run, in bucket order. Neighbouring buckets therefore take one long read per run, which
//! matters when little of the file is in the page cache.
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

use crate::history::coded::Coded;

/// Values go to the file when they are so many bytes; a sorter holds three such buffers, or four.
const RUN_BYTES: usize = if cfg!(test) { 1 << 10 } else { 16 << 20 };
/// With the value that fills it: a buffer that grew for that one would be twice as large.
const RUN_CAPACITY: usize = RUN_BYTES + (1 << 20);

/// A folder for such files, gone when dropped.
#[derive(Debug)]
pub struct Scratch {
    path: PathBuf,
    /// The folder that it lies in, locked.
    run: File,
}

impl Scratch {
    /// Blocks while another checker holds the folder.
    pub fn create(path: PathBuf) -> io::Result<Self> {
        let run = File::open(path.parent().unwrap_or(&path))?;
        run.lock()?;
        // Left by a judge that was killed.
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
        // What cannot be removed is removed by the next judge of this run.
        let _ = std::fs::remove_dir_all(&self.path);
        // Closing is not enough while a process that is being started has a copy.
        let _ = self.run.unlock();
    }
}

/// Whole values in the order of their buckets, and within each in the order in which they were put.
#[derive(Debug)]
struct Run {
    at_byte: u64,
    /// Where in it each bucket begins, and the last one ends.
    bounds: Vec<u32>,
}

impl Run {
    /// Where in it these are.
    fn of(&self, buckets: &Range<usize>) -> Range<usize> {
        self.bounds[buckets.start] as usize..self.bounds[buckets.end] as usize
    }
}

/// Values as they were put.
struct Unsorted {
    bytes: Vec<u8>,
    /// Of each, its bucket and how many bytes it has.
    values: Vec<(u32, u32)>,
}

impl Unsorted {
    fn new() -> Self {
        Self { bytes: Vec::with_capacity(RUN_CAPACITY), values: Vec::new() }
    }

    /// Moves them to `run`, by a counting sort, and returns the bounds of the buckets there.
    fn sort_into(&mut self, run: &mut Vec<u8>, buckets: usize) -> Vec<u32> {
        let mut bounds = vec![0; buckets + 1];
        self.values.iter().for_each(|(bucket, bytes)| bounds[*bucket as usize + 1] += bytes);
        (0..buckets).for_each(|bucket| bounds[bucket + 1] += bounds[bucket]);
        let (mut ends, mut rest) = (bounds.clone(), self.bytes.as_slice());
        run.resize(rest.len(), 0);
        for (bucket, bytes) in self.values.drain(..) {
            let (end, value) = (&mut ends[bucket as usize], rest.split_off(..bytes as usize).expect("it was put"));
            run[*end as usize..][..value.len()].copy_from_slice(value);
            *end += bytes;
        }
        self.bytes.clear();
        bounds
    }
}

/// Takes values of one kind; a thread of its own sorts and writes them.
pub struct Sorter<T> {
    unsorted: Unsorted,
    full: SyncSender<Unsorted>,
    /// Buffers that the writer is done with, to be filled again.
    emptied: Receiver<Unsorted>,
    writer: JoinHandle<io::Result<Sorted<T>>>,
}

impl<T: Coded + 'static> Sorter<T> {
    /// # Errors
    /// The file cannot be made.
    pub fn create(scratch: &Scratch, buckets: usize) -> io::Result<Self> {
        Ok(Self::into_file(tempfile::tempfile_in(scratch.path())?, buckets))
    }

    fn into_file(file: File, buckets: usize) -> Self {
        let ((full, to_write), (give_back, emptied)) = (sync_channel::<Unsorted>(0), sync_channel(1));
        let writer = std::thread::spawn(move || {
            let (mut runs, mut run, mut at_byte) = (Vec::new(), Vec::with_capacity(RUN_CAPACITY), 0);
            for mut unsorted in to_write {
                runs.push(Run { at_byte, bounds: unsorted.sort_into(&mut run, buckets) });
                let _wanted_or_not = give_back.try_send(unsorted);
                file.write_all_at(&run, at_byte)?;
                at_byte += run.len() as u64;
            }
            Ok(Sorted { file, runs, of: PhantomData })
        });
        Self { unsorted: Unsorted::new(), full, emptied, writer }
    }

    /// If it cannot be written, [`Self::finish`] says so.
    pub fn put(&mut self, bucket: usize, value: &T) {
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
        let full = std::mem::replace(&mut self.unsorted, self.emptied.try_recv().unwrap_or_else(|_| Unsorted::new()));
        // A writer that takes no more has failed.
        let _ = self.full.send(full);
    }

    /// # Errors
    /// Not all that was put could be written.
    pub fn finish(mut self) -> io::Result<Sorted<T>> {
        self.hand_over();
        drop(self.full);
        self.writer.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}

/// What a [`Sorter`] wrote; its file is gone when it is dropped.
#[derive(Debug)]
pub struct Sorted<T> {
    file: File,
    runs: Vec<Run>,
    of: PhantomData<fn() -> T>,
}

impl<T: Coded> Sorted<T> {
    /// Has the kernel begin to read these, which are wanted soon.
    pub fn announce(&self, buckets: &Range<usize>) {
        for run in &self.runs {
            let bytes = run.of(buckets);
            will_need(&self.file, run.at_byte + bytes.start as u64, bytes.len());
        }
    }

    /// # Errors
    /// The file cannot be read.
    pub fn load(&self, buckets: &Range<usize>) -> io::Result<Loaded<'_, T>> {
        let of_run = |run: &Run| {
            let at = run.of(buckets);
            let mut bytes = vec![0; at.len()];
            self.file.read_exact_at(&mut bytes, run.at_byte + at.start as u64).map(|()| (at.start, bytes))
        };
        Ok(Loaded { sorted: self, parts: self.runs.iter().map(of_run).collect::<io::Result<_>>()? })
    }
}

#[cfg(target_os = "linux")]
fn will_need(file: &File, at_byte: u64, bytes: usize) {
    use nix::fcntl::{PosixFadviseAdvice, posix_fadvise};
    // No bytes would mean all.
    if let (Ok(at_byte), Ok(bytes @ 1..)) = (at_byte.try_into(), bytes.try_into()) {
        // A hint: without it, they are read when they are wanted.
        let _ = posix_fadvise(file, at_byte, bytes, PosixFadviseAdvice::POSIX_FADV_WILLNEED);
    }
}

#[cfg(not(target_os = "linux"))]
fn will_need(_: &File, _: u64, _: usize) {}

/// The bytes of neighbouring buckets, in memory.
pub struct Loaded<'a, T> {
    sorted: &'a Sorted<T>,
    /// Of each run, with where in it they begin.
    parts: Vec<(usize, Vec<u8>)>,
}

impl<T: Coded> Loaded<'_, T> {
    /// Calls `take` with each value of one of the buckets, in the order in which they were put.
    ///
    /// # Errors
    /// The file is not what was written.
    pub fn read(&self, bucket: usize, mut take: impl FnMut(T)) -> io::Result<()> {
        for (run, (from, bytes)) in self.sorted.runs.iter().zip(&self.parts) {
            let at = run.of(&(bucket..bucket + 1));
            let mut rest = &bytes[at.start - from..at.end - from];
            while !rest.is_empty() {
                take(T::get(&mut rest).map_err(|malformed| io::Error::new(io::ErrorKind::InvalidData, malformed.0))?);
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
        let scratch = Scratch::create(run.path().join("judging")).unwrap();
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
                assert!((0..VALUES).filter(|value| bucket_of(*value) == bucket).eq(values), "bucket {bucket}");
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
        let scratch = Scratch::create(run.path().join("judging")).unwrap();
        assert!(another.try_lock().is_err(), "it waits");
        drop(scratch);
        another.try_lock().unwrap();
        assert!(!run.path().join("judging").exists());
    }
}
