//! Each refusal of a document, with the cause that its message names.

use super::sample::{Sample, edit};
use super::{ADDITIONAL, seal, stamp, stamp_file};
use crate::RejectionKind::{
    AlreadyStamped, Certified, Damaged, EarlierStampBroken, Encrypted, FormNotDrawn, IsPreview,
    NotAPdf, TooComplex, TooManyStamps,
};
use crate::limits::{
    COPIED_BYTES_MAX, PDF_NESTING_MAX, PDF_PADDING_BYTES_MAX, PDF_STREAM_BYTES_MAX,
    PDF_STREAMS_BYTES_MAX, STAMPS_PER_FILE_MAX,
};
use crate::{RejectionKind, Request, is_preview, plan};

#[track_caller]
pub(super) fn assert_refused(file: &[u8], request: &Request, kind: RejectionKind, cause: &str) {
    let Err(rejection) = plan(file, request) else {
        panic!("accepted: {}", String::from_utf8_lossy(file))
    };
    assert!(
        rejection.kind == kind && rejection.message.contains(cause),
        "{rejection:?}: wanted {cause:?}"
    );
    assert!(rejection.message.contains(": "), "{rejection:?} has no next step");
}

#[track_caller]
fn assert_file_refused(file: &[u8], kind: RejectionKind, cause: &str) {
    assert_refused(file, &Request::default(), kind, cause);
}

/// Checks the sample with both kinds of cross-references.
#[track_caller]
fn assert_sample_refused(sample: &Sample, kind: RejectionKind, cause: &str) {
    assert_file_refused(&sample.table(), kind, cause);
    assert_file_refused(&sample.packed(), kind, cause);
}

#[test]
fn other_files_are_named_for_what_they_are() {
    let files: [(&[u8], &str); 7] = [
        (b"", "empty"),
        (b"\xFF\xD8\xFF\xE0", "picture"),
        (b"\x89PNG\r\n", "picture"),
        (b"PK\x03\x04", "Word or Excel"),
        (b"--x\r\nContent-Disposition: form-data; name=\"file\"\r\n\r\n%PDF-1.7\n", "form upload"),
        (b"data:application/pdf;base64,JVBERi0xLjcK", "base64"),
        (b"<html>", "not a PDF"),
    ];
    files.into_iter().for_each(|(file, cause)| assert_file_refused(file, NotAPdf, cause));
}

#[test]
fn files_beyond_repair_are_damaged() {
    let file = Sample::new().page("/Title 4 0 R").object(4, "(a text)").table();
    let sealed = stamp(&Sample::new());
    let files = [
        (file[..file.len() - 9].to_vec(), "end is missing"),
        (sealed[..sealed.len() - 200].to_vec(), "end is missing"),
        (edit(&file, "%PDF-1.7\n", "%PDF-1.7\n%moved\n"), "cross-reference"),
        (edit(&file, "4 0 obj", "5 0 obj"), "cross-reference"),
        (edit(&file, "\nxref", "\nxerf"), "cross-reference"),
        (edit(&file, "(a text)", "(a text "), "cannot be read"),
        (edit(&file, "/Root 1", "/Root 4"), "no catalogue"),
    ];
    files.iter().for_each(|(file, cause)| assert_file_refused(file, Damaged, cause));
}

#[test]
fn files_that_readers_may_read_in_two_ways_are_damaged() {
    let sample = Sample::new().object(4, "null");
    let table = sample.table();
    let packed = sample.packed();
    let padded = |padding: &str| [&table[..], padding.as_bytes()].concat();
    let files = [
        (padded("xref\n0 0\ntrailer\n<</Size 5/Root 1 0 R>>\nstartxref\n9\n"), "end is missing"),
        (padded("3\n0\nobj<<>>"), "end is missing"),
        (padded("trailer<</Root 4 0 R>>"), "after its end"),
        (padded("<html><script>var obj = 1</script></html>"), "after its end"),
        (
            [
                &sample.clone().object(4, "null endobj 3 0 obj<<>>").table()[..],
                &[0; PDF_PADDING_BYTES_MAX],
            ]
            .concat(),
            "after its end",
        ),
        (edit(&table, "\n1 1\n", "\n3 1\n0000000000 00000 f \n1 1\n"), "cross-reference"),
        (edit(&table, "\n3 1\n", "\n3 0\n"), "cross-reference"),
        (
            edit(&packed, "/Type/XRef", "/Type/XRef/Index[0 7 3 0 0 0]/Index[0 7]"),
            "cross-reference",
        ),
        (sample.clone().trailer("/Prev 4 0 R").table(), "cross-reference"),
        (sample.clone().trailer("/Size 2").table(), "cross-reference"),
        (sample.clone().page("/Annots[4 0 R]/Annots[]").table(), "repeats a key"),
    ];
    files.iter().for_each(|(file, cause)| assert_file_refused(file, Damaged, cause));

    // The first object claims that this file is linearized, but the only cross-reference section is
    // at the end.
    let linearized = |length: usize| {
        let parameters = format!("<</Linearized 1/L {length:04}/N 1/O 3>>");
        Sample::new()
            .object(1, parameters)
            .object(4, "<</Type/Catalog/Pages 2 0 R>>")
            .trailer("/Root 4 0 R")
            .table()
    };
    stamp_file(&linearized(0));
    assert_file_refused(&linearized(linearized(0).len()), Damaged, "cross-reference");
}

#[test]
fn unused_number_at_offset_zero_does_not_bring_back_a_replaced_object() {
    let with_unused = edit(
        &Sample::new().table(),
        "trailer\n<</Size 4",
        "4 1\n0000000000 00000 n \ntrailer\n<</Size 5",
    );
    let sealed = stamp_file(&with_unused);
    // The row at offset 0 now points at the old catalogue, which the first stamp replaced. So a
    // second stamp is refused.
    assert_refused(&sealed, &ADDITIONAL, Damaged, "cross-reference");
}

#[test]
fn broken_pages_and_forms_are_damaged() {
    let new = Sample::new;
    for (sample, cause) in [
        (new().pages("/Kids[2 0 R]/Count 1"), "list of pages"),
        (new().pages("/Kids[3 0 R 3 0 R]/Count 2"), "list of pages"),
        (new().pages("/Kids[3 0 R]/Count 2"), "list of pages"),
        (new().pages("/Kids[3 0 R 9 0 R]/Count 2"), "list of pages"),
        (new().pages("/Kids[<</Type/Page>>]/Count 1"), "list of pages"),
        (new().pages("/Kids[]/Count 0"), "no pages"),
        (new().page("/MediaBox[0 0 0 842]"), "no valid size"),
        (new().page("/MediaBox[0 0 595 99999999999]"), "no valid size"),
        (new().page("/CropBox[600 0 900 842]"), "no valid size"),
        (new().page("/UserUnit 0"), "no valid size"),
        (new().page("/Rotate 45"), "right angle"),
        (new().page("/Annots(none)"), "not an array"),
        (new().catalog("/AcroForm[]"), "not a dictionary"),
        (new().catalog("/AcroForm 3 0 R"), "serves as two"),
    ] {
        assert_sample_refused(&sample, Damaged, cause);
    }
}

#[test]
fn malformed_or_unknown_encryption_is_refused() {
    for handler in ["/Filter/Standard/V 1/R 2/P -4/O(owner)/U(user)", "/Filter/Adobe.PubSec/V 4"] {
        let file = Sample::new()
            .object(4, format!("<<{handler}>>"))
            .trailer("/Encrypt 4 0 R/ID[(a)(a)]")
            .table();
        assert_file_refused(&file, Encrypted, "not supported");
    }
}

#[test]
fn signatures_that_forbid_a_new_field_are_respected() {
    let signed = |signature: &str, lock: &str| {
        Sample::new().field("", &format!("/FT/Sig/T(a)/V<<{signature}>>{lock}"))
    };
    let locking = |lock: &str| {
        signed(&format!("/Reference[<</TransformMethod/FieldMDP/TransformParams<<{lock}>>>>]"), "")
    };
    for (sample, cause) in [
        (Sample::new().catalog("/Perms<</DocMDP<<>>>>"), "certified"),
        (
            signed("/Reference[<</TransformMethod/DocMDP/TransformParams<</P 3>>>>]", ""),
            "certified",
        ),
        (Sample::new().catalog("/Perms<</UR3<<>>>>"), "usage rights"),
        (locking("/Action/All"), "locked"),
        (locking("/Action/Exclude/Fields[(b)]"), "locked"),
        (locking("/Action/Include/Fields[(b)]/P 1"), "locked"),
        (
            signed("", "/Lock<</Action/Include/Fields[(a.b)]>>/Kids[<</T(b)/FT/Tx/AP<<>>>>]"),
            "locked",
        ),
        (signed("", "/Lock<</Action/Include/Fields[]/P 2>>"), "locked"),
        (
            Sample::new().field("", "/T(a)/FT/Sig/Kids[<</T(b)/V<<>>/Lock<</Action/All>>>>]"),
            "locked",
        ),
    ] {
        assert_sample_refused(&sample, Certified, cause);
    }
    stamp(&locking("/Action/Include/Fields[(b)]"));
    stamp(&Sample::new().field("", "/FT/Sig/T(unsigned)/Lock<</Action/All/P 1>>"));
}

#[test]
fn forms_that_the_reader_draws_are_refused() {
    assert_sample_refused(&Sample::new().field("/XFA[]", "/FT/Tx/T(a)"), FormNotDrawn, "XFA");
    for field in [
        "/FT/Tx/V(Siti)",
        "/FT/Tx/AP<<>>",
        "/FT/Ch/V[(a)]",
        "/FT/Btn/V/Yes/Kids[<</Rect[0 0 9 9]>>]",
    ] {
        assert_sample_refused(
            &Sample::new().field("/NeedAppearances true", field),
            FormNotDrawn,
            "reader to draw",
        );
        stamp(&Sample::new().field("/NeedAppearances false", field));
    }
}

#[test]
fn empty_form_is_stamped_only_if_its_appearances_show_nothing() {
    let form = |entries: &str, corner: &str| {
        Sample::new()
            .field("/NeedAppearances true", &format!("/FT/Tx/AP<</N 5 0 R>>{entries}"))
            .object(5, format!("<</BBox[0 0 {corner}]/Length 3>>\nstream\nq Q\nendstream"))
    };
    stamp(&form("/V()/MK<<>>", "0 0"));
    for sample in [form("/V()", "9 9"), form("/V(Siti)", "0 0"), form("/MK<</BG[0]>>", "0 0")] {
        assert_file_refused(&sample.table(), FormNotDrawn, "reader to draw");
    }
}

#[test]
fn limits_are_exact() {
    let nested = |levels: usize| {
        Sample::new().page(&format!("/A{}{}", "[".repeat(levels - 1), "]".repeat(levels - 1)))
    };
    stamp_file(&nested(PDF_NESTING_MAX - 1).packed());
    for levels in [PDF_NESTING_MAX, PDF_NESTING_MAX + 5, 5_000] {
        assert_sample_refused(&nested(levels), TooComplex, "levels deep");
    }
    let chain = |entries: &str| {
        (4..200).fold(Sample::new(), |sample, n| {
            sample.object(n, format!("<</Kids[{} 0 R]{entries}>>", n + 1))
        })
    };
    assert_sample_refused(
        &chain("/Count 1").pages("/Kids[4 0 R]/Count 1"),
        TooComplex,
        "levels deep",
    );
    assert_sample_refused(
        &chain("").catalog("/AcroForm<</Fields[4 0 R]>>"),
        TooComplex,
        "levels deep",
    );

    let full = (4..).take(PDF_STREAMS_BYTES_MAX / PDF_STREAM_BYTES_MAX);
    let full = full.fold(Sample::new(), |sample, number| sample.bomb(number, PDF_STREAM_BYTES_MAX));
    stamp(&full);
    for (sample, cause) in [
        (Sample::new().bomb(4, PDF_STREAM_BYTES_MAX + 1), "decompresses"),
        (full.bomb(99, 1), "decompresses"),
        (Sample::new().page(&format!("/A({})", "a".repeat(COPIED_BYTES_MAX))), "exceed 256 KiB"),
        (Sample::new().trailer("/Size 4294967296"), "object numbers"),
    ] {
        assert_file_refused(&sample.table(), TooComplex, cause);
    }
}

#[test]
fn preview_is_not_stamped_even_if_it_was_saved_again() {
    let original = Sample::new().table();
    let preview =
        [&original[..], &plan(&original, &Request::default()).unwrap().preview()].concat();
    assert!(
        is_preview(&preview)
            && !is_preview(&stamp(&Sample::new()))
            && crate::find_stamps(&preview).is_empty()
    );
    assert_refused(&preview, &ADDITIONAL, IsPreview, "preview");
    assert_sample_refused(
        &Sample::new().field("", "/FT/Sig/Stampede_Preview true"),
        IsPreview,
        "preview",
    );
}

#[test]
fn further_stamp_needs_the_option_and_intact_earlier_stamps() {
    let mut file = stamp(&Sample::new().page("/Title(Rp1)"));
    assert_file_refused(&file, AlreadyStamped, "additional");
    let saved_again = Sample::new().object(4, "<</Stampede_Code (A240003NQK8NEQPGMF990V)>>");
    assert_sample_refused(&saved_again, EarlierStampBroken, "saved again");
    for broken in
        [saved_again.table(), saved_again.packed(), edit(&file, "/Title(Rp1)", "/Title(Rp9)")]
    {
        assert_refused(&broken, &ADDITIONAL, EarlierStampBroken, "saved again");
    }
    let hidden = Sample::new().page("/A(/Stampede_Code(A240003NQK8NEQPGMF990V))").packed();
    assert_refused(&hidden, &ADDITIONAL, EarlierStampBroken, "saved again");
    let extended = [&file[..], b"\n"].concat();
    for _ in 1..STAMPS_PER_FILE_MAX {
        file = seal(&file, &ADDITIONAL).unwrap();
    }
    for request in [Request::default(), ADDITIONAL] {
        assert_refused(&extended, &request, EarlierStampBroken, "sign before the first stamp");
        assert_refused(&file, &request, TooManyStamps, "10 stamps");
    }
}
