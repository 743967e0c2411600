//! Zip archive of an xlsx workbook: its size limits, and the progress through it.
//!
//! The limits are checked against the archive's directory, before anything is unpacked. The zip
//! reader fails on a part that is longer than the directory says.

use std::cell::Cell;
use std::fs::File;
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::rc::Rc;

use zip::ZipArchive;

use crate::limits::{
    WORKBOOK_BYTES_MAX, WORKBOOK_EXPANSION_MAX, WORKBOOK_METADATA_BYTES_MAX, WORKBOOK_PARTS_MAX,
    WORKBOOK_STRINGS_BYTES_MAX,
};

/// The message that replaces the errors of the zip and xlsx readers, which may quote the file.
pub(super) const DAMAGED: &str =
    "the workbook is damaged or incomplete: download it again, or save it as CSV";
/// Endings of the parts that are held in memory, besides the shared strings.
const METADATA: [&str; 4] = ["workbook.xml", "styles.xml", "theme1.xml", ".rels"];
/// Parts that identify other formats.
const OTHER_FORMATS: [(&str, &str); 3] = [
    ("mimetype", "it is an OpenDocument file: save it as xlsx or CSV"),
    ("xl/workbook.bin", "it is a binary .xlsb workbook: save it as xlsx or CSV"),
    ("word/document.xml", "it is a Word document: export the table as xlsx or CSV"),
];

/// File that counts the bytes read from it.
pub(super) struct Counted {
    file: BufReader<File>,
    pub(super) bytes: u64,
    pub(super) bytes_read: Rc<Cell<u64>>,
}

impl Read for Counted {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.file.read(into).inspect(|read| self.bytes_read.update(|sum| sum + *read as u64))
    }
}

impl Seek for Counted {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.file.seek(to)
    }
}

/// Returns the file if it is an xlsx workbook within the limits.
pub(super) fn open(mut file: File) -> Result<Counted, String> {
    let bytes = file
        .seek(SeekFrom::End(0))
        .map_err(|_| "a workbook cannot be read from a pipe: save it as a file")?;
    if bytes > WORKBOOK_BYTES_MAX {
        return Err(too_large("it has", WORKBOOK_BYTES_MAX));
    }
    let mut file = BufReader::new(file);
    check(&ZipArchive::new(&mut file).map_err(|_| DAMAGED)?, bytes)?;
    Ok(Counted { file, bytes, bytes_read: Rc::default() })
}

fn too_large(subject: &str, bytes_max: u64) -> String {
    format!("{subject} more than {} MiB: save it as CSV", bytes_max >> 20)
}

fn check(archive: &ZipArchive<impl Read + Seek>, packed_bytes: u64) -> Result<(), String> {
    if archive.len() > WORKBOOK_PARTS_MAX {
        return Err(format!("it has more than {WORKBOOK_PARTS_MAX} parts: save its sheet as CSV"));
    }
    let mut unpacked_bytes = 0_u64;
    let mut is_workbook = false;
    for (index, name) in archive.file_names_raw().enumerate() {
        let name = String::from_utf8_lossy(name).to_ascii_lowercase();
        let bytes = archive.by_index_data(index).map_err(|_| DAMAGED)?.size();
        if let Some((_, why)) = OTHER_FORMATS.iter().find(|(part, _)| *part == name) {
            return Err((*why).to_owned());
        }
        if name.ends_with("sharedstrings.xml") && bytes > WORKBOOK_STRINGS_BYTES_MAX {
            return Err(too_large("its shared strings have", WORKBOOK_STRINGS_BYTES_MAX));
        }
        if METADATA.iter().any(|ending| name.ends_with(ending))
            && bytes > WORKBOOK_METADATA_BYTES_MAX
        {
            return Err(too_large(
                "its styles or its list of sheets have",
                WORKBOOK_METADATA_BYTES_MAX,
            ));
        }
        unpacked_bytes = unpacked_bytes.saturating_add(bytes);
        is_workbook |= name.ends_with(".rels");
    }
    if !is_workbook {
        return Err("it is a zip archive, but not an xlsx workbook: unpack it".to_owned());
    }
    if unpacked_bytes > WORKBOOK_BYTES_MAX {
        return Err(too_large("it unpacks to", WORKBOOK_BYTES_MAX));
    }
    if unpacked_bytes > packed_bytes * WORKBOOK_EXPANSION_MAX {
        return Err(format!(
            "it unpacks to more than {WORKBOOK_EXPANSION_MAX} times its size: save it as CSV"
        ));
    }
    Ok(())
}
