//! Tests of planning and sealing, on files that they write themselves. Other programs validate the
//! results in `tests/documents`.

mod fuzz;
mod placements;
mod protection;
mod refusals;
mod repairs;
mod room;
mod sample;
mod signers;
mod updates;

use std::sync::LazyLock;

use lopdf::{Dictionary, Document, Object};
use ring::digest::{SHA256, digest};

use self::sample::Sample;
use super::{
    FoundStamp, Label, Original, Placement, Rejection, Request, Signer, find_stamps, plan, stamps,
};

const LABEL: Label<'_> = Label {
    code: "A240003NQK8NEQPGMF990V",
    face_value_idr: 10_000,
    url: "https://meterai.example.id",
    stamped_at_ms: 1_800_000_000_000,
};
const ADDITIONAL: Request = Request {
    placement: Placement { page: None, x: None, y: None, width: None },
    additional: true,
};

static SIGNER: LazyLock<Signer> =
    LazyLock::new(|| signers::Issued::root("Issuer").signer(&[]).unwrap());

/// Stamps `original`, and checks what must hold for every sealed file.
fn seal(original: &[u8], request: &Request) -> Result<Vec<u8>, Rejection> {
    let plan = plan(original, request)?;
    let update = plan.seal(&Original::new(original), &LABEL, &SIGNER);
    let sealed = [original, &update.bytes].concat();
    assert_eq!(update.sealed_sha256, digest(&SHA256, &sealed).as_ref());
    assert!(sealed.len() as u64 <= plan.sealed_bytes_max(&SIGNER));
    let added = FoundStamp { code: LABEL.code.to_owned(), end: Some(sealed.len()) };
    assert_eq!(find_stamps(&sealed), [find_stamps(original), vec![added]].concat());
    assert!(stamps::are_intact(&sealed));
    // Skip this check if the copied text contains ` obj`, which can mislead `original_length`. Only
    // fuzzed files have such text.
    let mut copied = plan.objects.iter().map(|(_, text)| text).chain([&plan.trailer]);
    if !copied.any(|text| crate::syntax::contains(&text.0, b" obj")) {
        assert_eq!(crate::original_length(&sealed), Some(original.len()));
    }
    Ok(sealed)
}

/// Adds the first stamp, at its default place.
#[track_caller]
fn stamp_file(original: &[u8]) -> Vec<u8> {
    seal(original, &Request::default()).unwrap()
}

fn stamp(sample: &Sample) -> Vec<u8> {
    stamp_file(&sample.table())
}

/// A sealed file as lopdf reads it, without any repair.
struct Reread(Document);

impl Reread {
    fn new(sealed: &[u8]) -> Self {
        Self(
            Document::load_mem_with_options(
                sealed,
                lopdf::LoadOptions { strict: true, ..Default::default() },
            )
            .unwrap(),
        )
    }

    fn get<'a>(&'a self, dictionary: &'a Dictionary, key: &str) -> &'a Object {
        dictionary.get_deref(key.as_bytes(), &self.0).unwrap()
    }

    fn form(&self) -> &Dictionary {
        self.get(self.0.catalog().unwrap(), "AcroForm").as_dict().unwrap()
    }

    fn fields(&self) -> &[Object] {
        self.get(self.form(), "Fields").as_array().unwrap()
    }

    fn widget(&self) -> &Dictionary {
        self.0.get_dictionary(self.fields().last().unwrap().as_reference().unwrap()).unwrap()
    }

    /// The numbers of the pages that list the newest widget.
    fn pages_with_label(&self) -> Vec<u32> {
        let lists_widget = |page| {
            let annotations = self
                .0
                .get_dictionary(page)
                .unwrap()
                .get_deref(b"Annots", &self.0)
                .and_then(Object::as_array);
            annotations.is_ok_and(|annotations| annotations.contains(self.fields().last().unwrap()))
        };
        self.0
            .get_pages()
            .into_iter()
            .filter(|(_, page)| lists_widget(*page))
            .map(|(number, _)| number)
            .collect()
    }
}
