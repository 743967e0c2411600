//! Values that no memory holds at once, sorted into buckets in a file: written one by one, read back a bucket at a time.
//!
//! The files lie beside the run while it is judged, and are gone after it. They are this judge's own, so they carry no checksum: who
//! else judges the run waits.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::marker::PhantomData;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use crate::history::coded::Coded;

/// A bucket's values go to the file when they are so many bytes.
const CHUNK_BYTES: usize = 12 * 1024;
/// Chunks are written so many bytes at once.
const BUFFER_BYTES: usize = 1 << 20;

/// A folder for such files, gone when dropped.
#[derive(Debug)]
pub struct Scratch {
    path: PathBuf,
    /// The folder that it lies in, locked.
    run: File,
}

impl Scratch {
    /// Waits for whoever else has it.
    ///
    /// # Errors
    /// It cannot be made.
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

/// Where whole values of one bucket stand in the file.
#[derive(Debug, Clone, Copy)]
struct Chunk {
    at_byte: u64,
    bytes: usize,
}

/// Writes values of one kind. All buckets share a file: there may be more of them than a process has descriptors.
pub struct Sorter<T> {
    file: BufWriter<File>,
    file_bytes: u64,
    /// By bucket, as `chunks`.
    unwritten: Vec<Vec<u8>>,
    chunks: Vec<Vec<Chunk>>,
    value: Vec<u8>,
    of: PhantomData<T>,
}

impl<T: Coded> Sorter<T> {
    /// # Errors
    /// The file cannot be made.
    pub fn create(scratch: &Scratch, buckets: usize) -> io::Result<Self> {
        let file = BufWriter::with_capacity(BUFFER_BYTES, tempfile::tempfile_in(scratch.path())?);
        let (unwritten, chunks) = (vec![Vec::new(); buckets], vec![Vec::new(); buckets]);
        Ok(Self { file, file_bytes: 0, unwritten, chunks, value: Vec::new(), of: PhantomData })
    }

    /// # Errors
    /// The file cannot be written.
    pub fn put(&mut self, bucket: usize, value: &T) -> io::Result<()> {
        self.value.clear();
        value.put(&mut self.value);
        self.unwritten[bucket].extend_from_slice(&self.value);
        if self.unwritten[bucket].len() < CHUNK_BYTES { Ok(()) } else { self.write(bucket) }
    }

    fn write(&mut self, bucket: usize) -> io::Result<()> {
        let bytes = &mut self.unwritten[bucket];
        self.file.write_all(bytes)?;
        self.chunks[bucket].push(Chunk { at_byte: self.file_bytes, bytes: bytes.len() });
        self.file_bytes += bytes.len() as u64;
        bytes.clear();
        Ok(())
    }

    /// # Errors
    /// The file cannot be written.
    pub fn finish(mut self) -> io::Result<Sorted<T>> {
        (0..self.chunks.len()).try_for_each(|bucket| self.write(bucket))?;
        let file = self.file.into_inner().map_err(io::IntoInnerError::into_error)?;
        Ok(Sorted { file, chunks: self.chunks, of: PhantomData })
    }
}

/// What a [`Sorter`] wrote; its file is gone when it is dropped.
#[derive(Debug)]
pub struct Sorted<T> {
    file: File,
    chunks: Vec<Vec<Chunk>>,
    of: PhantomData<T>,
}

impl<T: Coded> Sorted<T> {
    /// Calls `take` with each value of a bucket, in the order in which they were put.
    ///
    /// # Errors
    /// The file cannot be read, or is not what was written.
    pub fn read(&self, bucket: usize, mut take: impl FnMut(T)) -> io::Result<()> {
        let mut bytes = Vec::new();
        for chunk in &self.chunks[bucket] {
            bytes.resize(chunk.bytes, 0);
            self.file.read_exact_at(&mut bytes, chunk.at_byte)?;
            let mut rest = bytes.as_slice();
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
    fn each_bucket_gives_its_values_back_in_their_order() {
        const VALUES: u64 = 10 * CHUNK_BYTES as u64;
        let run = tempfile::tempdir().unwrap();
        let scratch = Scratch::create(run.path().join("judging")).unwrap();
        let mut sorter = Sorter::create(&scratch, 3).unwrap();
        let bucket_of = |value: u64| if value.is_multiple_of(3) { 0 } else { 2 };
        (0..VALUES).for_each(|value| sorter.put(bucket_of(value), &value).unwrap());
        let sorted = sorter.finish().unwrap();
        for bucket in 0..3 {
            let mut values = Vec::new();
            sorted.read(bucket, |value| values.push(value)).unwrap();
            assert!((0..VALUES).filter(|value| bucket_of(*value) == bucket).eq(values), "bucket {bucket}");
        }
    }

    #[test]
    fn two_judges_of_one_run_judge_one_after_the_other() {
        let run = tempfile::tempdir().unwrap();
        let another = File::open(run.path()).unwrap();
        let scratch = Scratch::create(run.path().join("judging")).unwrap();
        assert!(another.try_lock().is_err(), "it waits");
        drop(scratch);
        another.try_lock().unwrap();
        assert!(!run.path().join("judging").exists());
    }
}
