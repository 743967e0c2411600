//! Faulty files that readers open, and the similar ones on which readers would disagree.

use super::refusals::assert_refused;
use super::sample::{Sample, edit};
use super::{ADDITIONAL, Reread, seal, stamp_file};
use crate::RejectionKind::Damaged;
use crate::limits::{PLAN_BYTES_MAX, RELISTED_OBJECTS_MAX};
use crate::plan;

const PREFIX: &str = "Content-Type: application/pdf\r\n\r\n";

/// The result must need no repair, and take a further stamp.
#[track_caller]
fn assert_stamped(original: &[u8]) {
    let once = stamp_file(original);
    let twice = Reread::new(&seal(&once, &ADDITIONAL).unwrap());
    assert!(twice.0.xref_recovery.is_none());
    assert_eq!(twice.fields().len(), 2);
    assert_eq!(twice.pages_with_label(), [1]);
}

fn startxref(file: &[u8]) -> usize {
    String::from_utf8_lossy(file).lines().nth_back(1).unwrap().parse().unwrap()
}

fn with_startxref(file: &[u8], offset: usize) -> Vec<u8> {
    edit(file, &format!("startxref\n{}\n", startxref(file)), &format!("startxref\n{offset}\n"))
}

/// The sample with a table that has a single run of rows.
fn numbered_from_one() -> Vec<u8> {
    let file = edit(&Sample::new().table(), "xref\n0 1\n", "xref\n1 4\n");
    (1..4).fold(file, |file, number| edit(&file, &format!("\n{number} 1\n"), "\n"))
}

#[test]
fn bytes_before_the_header_are_kept_wherever_offsets_count_from() {
    for prefix in ["\n", "\u{feff}", PREFIX] {
        for write in [Sample::table, Sample::packed] {
            assert_stamped(&[prefix.as_bytes(), &write(&Sample::new())].concat());
            assert_stamped(&write(&Sample::new().after(prefix)));
        }
    }
}

#[test]
fn misplaced_startxref_is_corrected() {
    for file in [Sample::new().table(), Sample::new().packed()] {
        let start = startxref(&file);
        for offset in [0, 9, start - 5, start - 1, start + 2, 999_999] {
            assert_stamped(&with_startxref(&file, offset));
        }
        assert_stamped(&[&file[..start], b"% a comment\n", &file[start..]].concat());
    }
}

#[test]
fn repeated_row_matters_only_if_its_number_is_used() {
    let with_row = |sample: Sample| {
        let file = sample.object(4, "null").trailer("/Size 6").table();
        let offset = String::from_utf8_lossy(&file).find("4 0 obj").unwrap();
        let file = edit(&file, "trailer", &format!("5 1\n{offset:010} 00000 n \ntrailer"));
        with_startxref(&file, 0)
    };
    assert_stamped(&with_row(Sample::new()));
    let used = with_row(Sample::new().page("/Contents 5 0 R"));
    assert_refused(&used, &ADDITIONAL, Damaged, "cross-reference");
}

#[test]
fn cross_reference_stream_need_not_list_itself() {
    let file = edit(&Sample::new().packed(), "/Type/XRef", "/Type/XRef/Index[0 5]");
    assert_stamped(&with_startxref(&file, 0));
}

#[test]
fn faulty_section_is_replaced() {
    let linked_to_nothing = Sample::new().object(7, "null").trailer("/Prev 0");
    assert_stamped(&linked_to_nothing.table());
    assert_stamped(&linked_to_nothing.packed());
    assert_stamped(&numbered_from_one());
}

#[test]
fn replaced_section_has_a_limit() {
    let with_size = |size: usize| Sample::new().trailer(&format!("/Prev 0/Size {size}")).table();
    let largest = plan(&with_size(RELISTED_OBJECTS_MAX), &ADDITIONAL).unwrap();
    assert!(serde_json::to_vec(&largest).unwrap().len() <= PLAN_BYTES_MAX);
    assert_refused(&with_size(RELISTED_OBJECTS_MAX + 1), &ADDITIONAL, Damaged, "cross-reference");
}

#[test]
fn unreadable_object_matters_only_if_it_is_used() {
    let unused = Sample::new().object(4, "<</A>");
    let used = unused.clone().page("/Contents 4 0 R");
    for write in [Sample::table, Sample::packed] {
        let once = stamp_file(&write(&unused));
        seal(&once, &ADDITIONAL).unwrap();
        assert_refused(&write(&used), &ADDITIONAL, Damaged, "cannot be read");
    }
}

#[test]
fn nothing_is_repaired_if_a_search_finds_another_document() {
    for leftover in ["3 0 obj<</Type/Page>>", "8 0 obj<<>>", "trailer<</Root 4 0 R>>"] {
        let sample = Sample::new().object(4, format!("null\nendobj\n{leftover}"));
        let file = sample.table();
        seal(&file, &ADDITIONAL).unwrap();
        for (faulty, cause) in [
            (with_startxref(&file, 0), "cross-reference"),
            (sample.clone().trailer("/Prev 0").table(), "cross-reference"),
            (sample.after(PREFIX).table(), "cross-reference"),
            ([PREFIX.as_bytes(), &file].concat(), "before its header"),
        ] {
            assert_refused(&faulty, &ADDITIONAL, Damaged, cause);
        }
    }
}

#[test]
fn prefix_that_readers_would_not_skip_is_refused() {
    let file = Sample::new().table();
    for prefix in ["3 0 obj<<>>endobj\n", &" ".repeat(1_024)] {
        let faulty = [prefix.as_bytes(), &file].concat();
        assert_refused(&faulty, &ADDITIONAL, Damaged, "before its header");
    }
    // A reader that counts offsets from the first byte, rather than from the header, finds a
    // different table at `startxref`.
    let second = "xref\n0 0\ntrailer<</Size 4/Root 1 0 R>>\n";
    let start = startxref(&file);
    let body = [&file[..start], second.as_bytes(), &file[start..]].concat();
    let faulty = [vec![b' '; second.len()], with_startxref(&body, start + second.len())].concat();
    assert_refused(&faulty, &ADDITIONAL, Damaged, "before its header");
}

#[test]
fn section_of_a_signed_file_is_not_replaced() {
    let signed = Sample::new().object(4, "<</Type/Sig/ByteRange[0 1 2 3]>>");
    assert_stamped(&with_startxref(&signed.table(), 0));
    assert_refused(&signed.trailer("/Prev 0").table(), &ADDITIONAL, Damaged, "cross-reference");
}
