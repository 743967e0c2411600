//! Fuzz target of documents.

use super::{ADDITIONAL, Sample, seal, stamp};
use crate::file::File;
use crate::limits::{PLAN_BYTES_MAX, STAMPS_PER_FILE_MAX};
use crate::page::PdfPage;
use crate::{RejectionKind, Request, find_stamps, plan};

/// A word of the seeds that no message may quote.
const PRIVATE: &str = "Rahasia";

/// Takes the input as a file, and then as objects. Most mutations of a file move its offsets, and
/// would never reach the code behind the cross-references.
fn check(input: &[u8]) {
    check_file(input);
    let objects = (1..=u32::from(u8::MAX)).zip(input.split(|byte| *byte == b'|'));
    let sample = objects.fold(Sample::new(), |sample, (number, text)| sample.object(number, text));
    check_file(&sample.table());
    check_file(&sample.packed());
}

fn check_file(original: &[u8]) {
    let found = find_stamps(original);
    assert!(
        found.len() <= STAMPS_PER_FILE_MAX + 1
            && found.iter().all(|stamp| stamp.end <= Some(original.len()))
    );
    let planned = plan(original, &ADDITIONAL);
    assert!(serde_json::to_vec(&planned).unwrap().len() <= PLAN_BYTES_MAX);
    let planned = match planned {
        Ok(planned) => planned,
        Err(rejection) => {
            return stampede_testkit::fuzz::assert_discreet(&rejection.message, &[PRIVATE]);
        }
    };
    let sealed = seal(original, &ADDITIONAL).unwrap();
    let preview = [original, &planned.preview()].concat();
    assert_eq!(plan(&sealed, &Request::default()).unwrap_err().kind, RejectionKind::AlreadyStamped);
    assert_eq!(plan(&preview, &ADDITIONAL).unwrap_err().kind, RejectionKind::IsPreview);

    // The same page has one more signature.
    let [(size, before), (size_after, after)] = [original, &sealed].map(|bytes| {
        let file = File::load(bytes).unwrap();
        let page = PdfPage::find(&file, file.catalog().unwrap().1, None).unwrap();
        ((page.id, page.size()), page.signatures(&file))
    });
    assert_eq!((size, &before[..]), (size_after, &after[..after.len() - 1]));
}

#[test]
fn fuzz_documents() {
    let objects = [
        "<</Type/Catalog/Pages 2 0 R/AcroForm<</Fields 5 0 R/SigFlags 1/NeedAppearances \
         false>>/Perms<</UR1 1>>>>",
        "<</Type/Pages/Kids[3 0 R]/Count 1/MediaBox[0 0 595.28 842]/Rotate -90>>",
        "<</Type/Page/Parent 2 0 R/CropBox[500 800 -10 20]/UserUnit 1.5/Annots[4 0 \
         R<</Subtype/Ink/Rect[1 2 30 40]>>]>>",
        "<</Subtype/Widget/FT/Sig/T(Rahasia)/F 4/Rect[400 20 500 300]/V 6 0 \
         R/Lock<</Action/Include/Fields[]>>>>",
        "[4 0 R<</T<FEFF0061>/FT/Btn/V/Off/Kids[<</Rect[0 0 1 1]/AP<<>>>>]>>]",
        "<</Reference[<</TransformMethod/FieldMDP/TransformParams<</Action/Include>>>>]%DocMDP \
         XFA Encrypt\n>>",
    ];
    let sample = (1..)
        .zip(objects)
        .fold(Sample::new(), |sample, (number, text)| sample.object(number, text));
    let stamped = stamp(&sample);
    stampede_testkit::fuzz::run(
        &[objects.join("|").into_bytes(), sample.table(), sample.packed(), stamped],
        check,
    );
}
