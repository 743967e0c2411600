//! The objects, the cross-references and the size of an incremental update.

use lopdf::Object;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::sample::edit;
use super::signers::Issued;
use super::{ADDITIONAL, LABEL, Reread, SIGNER, Sample, seal, stamp, stamp_file};
use crate::limits::{
    COPIED_BYTES_MAX, COPIED_BYTES_USUAL, LABEL_BYTES_MAX, PLAN_BYTES_MAX, PUBLIC_URL_CHARS_MAX,
    SIGNATURE_BYTES_MAX, UPDATE_BYTES_MAX,
};
use crate::{Label, Layout, Original, Plan, Rejection, Request, plan};

const ALPHABET: &str = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ";

fn update_of(original: &[u8]) -> String {
    String::from_utf8_lossy(&stamp_file(original)[original.len()..]).into_owned()
}

#[test]
fn widget_joins_direct_indirect_and_shared_lists() {
    let two_pages = Sample::new()
        .pages("/Kids[7 0 R 3 0 R]/Count 2")
        .object(4, "<</T(a)>>")
        .object(5, "[4 0 R]");
    let two_pages = two_pages
        .object(7, "<</Type/Page/Parent 2 0 R/Annots 8 0 R>>")
        .object(8, "[4 0 R]")
        .object(9, "8 0 R");
    let pages = [
        ("", 1),
        ("/Annots null", 1),
        ("/Annots 99 0 R", 1),
        ("/Annots[4 0 R]", 2),
        ("/Annots 5 0 R", 2),
    ];
    for (page, annotations) in pages.into_iter().chain([("/Annots 8 0 R", 2), ("/Annots 9 0 R", 2)])
    {
        for (form, fields) in [
            ("", 1),
            ("/AcroForm<<>>", 1),
            ("/AcroForm<</Fields 5 0 R>>", 2),
            ("/AcroForm 6 0 R", 2),
        ] {
            let sample =
                two_pages.clone().page(page).catalog(form).object(6, "<</Fields[4 0 R]/DA(kept)>>");
            for original in [sample.table(), sample.packed()] {
                let file = Reread::new(&stamp_file(&original));
                let listed = file
                    .get(file.0.get_dictionary((3, 0)).unwrap(), "Annots")
                    .as_array()
                    .unwrap()
                    .len();
                assert_eq!(
                    (file.pages_with_label(), listed, file.fields().len()),
                    (vec![2], annotations, fields),
                    "{page}{form}"
                );
                assert_eq!(file.get(file.form(), "SigFlags"), &Object::Integer(3));
                assert_eq!(file.form().has(b"DA"), form.contains("6 0 R"));
            }
        }
    }
}

#[test]
fn form_changes_no_more_than_it_must() {
    let entry = |form: &str, field: &str, key: &str| {
        let file = Reread::new(&stamp(&Sample::new().field(form, field)));
        file.form()
            .get(key.as_bytes())
            .or_else(|_| file.widget().get(key.as_bytes()))
            .unwrap()
            .clone()
    };
    assert_eq!(entry("/SigFlags 1", "/FT/Sig", "SigFlags"), Object::Integer(3));
    assert_eq!(entry("/SigFlags 1", "/FT/Sig/V<<>>", "SigFlags"), Object::Integer(1));
    assert_eq!(
        entry("/NeedAppearances true", "/FT/Tx/V<FEFF>/Kids[4 0 R]", "NeedAppearances"),
        Object::Boolean(false)
    );
    let names = format!(
        "/T<FEFF{}>/V<<>>/Lock<</Action/Include/Fields[(Meterai2)]>>",
        "004D0065007400650072006100690031"
    );
    assert_eq!(entry("", &names, "T"), Object::string_literal("Meterai3"));
}

#[test]
fn cross_references_keep_their_kind_and_the_trailer() {
    let sample = Sample::new().object(4, "<<>>").trailer("/Info 4 0 R/ID[<0A><0B>]");
    let table = update_of(&sample.table());
    let packed = update_of(&sample.packed());
    assert!(table.contains("\nxref\n") && !table.contains("/XRef"));
    assert!(packed.contains("/Type/XRef") && !packed.contains("\nxref\n"));
    assert!(
        [table, packed]
            .iter()
            .all(|update| update.contains("/Info 4 0 R") && update.contains("/ID [<0A><0B>]"))
    );
}

#[test]
fn new_objects_take_numbers_that_nothing_uses_or_names() {
    let number =
        |sample: Sample| Reread::new(&stamp(&sample)).fields()[0].as_reference().unwrap().0;
    assert_eq!(number(Sample::new().object(8, "null").trailer("/Size 3")), 9);
    assert_eq!(
        number(Sample::new().object(8, "<</Pages 2 0 R>>").trailer("/Size 2/Root 8 0 R")),
        9
    );
    assert_eq!(number(Sample::new().trailer("/Size 20")), 20);
    assert_eq!(number(Sample::new().page("/Thumb 6 0 R/B[10 0 R 15 0 R 4000000000 0 R]")), 11);
}

#[test]
fn generation_of_a_changed_object_is_kept() {
    let original = edit(&Sample::new().pages("/Kids[3 7 R]/Count 1").table(), "3 0 obj", "3 7 obj");
    let file = Reread::new(&stamp_file(&edit(&original, "00000 n \ntrailer", "00007 n \ntrailer")));
    assert_eq!(
        (file.pages_with_label(), file.widget().get(b"P").unwrap()),
        (vec![1], &Object::Reference((3, 7)))
    );
}

#[test]
fn any_ending_is_kept_and_can_take_two_stamps() {
    let file = Sample::new().table();
    for ending in ["", "\r", &"\0".repeat(5_000), &"\n<p>an object</p>".repeat(500)] {
        let once = stamp_file(&[&file[..file.len() - 1], ending.as_bytes()].concat());
        assert_eq!(Reread::new(&seal(&once, &ADDITIONAL).unwrap()).fields().len(), 2);
    }
}

#[test]
fn same_input_gives_the_same_bytes_after_the_plan_was_sent() {
    let original =
        Sample::new().page(&format!("/A({})", "é".repeat(COPIED_BYTES_MAX / 2 - 200))).table();
    let sent = serde_json::to_vec(&plan(&original, &Request::default())).unwrap();
    assert!(sent.len() <= PLAN_BYTES_MAX);
    let received = serde_json::from_slice::<Result<Plan, Rejection>>(&sent).unwrap().unwrap();
    let update = received.seal(&Original::new(&original), &LABEL, &SIGNER);
    assert!([&original[..], &update.bytes].concat() == stamp_file(&original));
}

#[test]
fn signature_is_dated_no_earlier_than_its_certificate() {
    let original = Sample::new().table();
    let signed_at = |stamped_at_ms| {
        let update = plan(&original, &ADDITIONAL).unwrap().seal(
            &Original::new(&original),
            &Label { stamped_at_ms, ..LABEL },
            &SIGNER,
        );
        String::from_utf8_lossy(&update.bytes).split_once("/M(").unwrap().1[..17].to_owned()
    };
    assert_eq!(
        [LABEL.stamped_at_ms, 0, u64::MAX].map(signed_at),
        ["D:20270115080000Z", "D:20200101000000Z", "D:99991231235959Z"]
    );
    let shown = [1, 999, 10_000, 1_000_000]
        .map(|face_value_idr| Label { face_value_idr, ..LABEL }.face_value());
    assert_eq!(shown, ["Rp1", "Rp999", "Rp10.000", "Rp1.000.000"]);
}

#[test]
fn preview_has_the_place_of_the_label_and_no_signature() {
    let original = Sample::new().page("/Rotate 90").packed();
    let preview =
        Reread::new(&[&original[..], &plan(&original, &ADDITIONAL).unwrap().preview()].concat());
    let sealed = Reread::new(&seal(&original, &ADDITIONAL).unwrap());
    assert_eq!(preview.widget().get(b"Rect").unwrap(), sealed.widget().get(b"Rect").unwrap());
    assert!(sealed.widget().has(b"V") && !preview.widget().has(b"V"));
}

#[test]
fn size_bound_holds_for_any_stamp_and_is_tight() {
    let mut random = ChaCha8Rng::seed_from_u64(56);
    let mut by_size: Vec<char> = ALPHABET.chars().collect();
    by_size.sort_by_cached_key(|character| {
        Label { code: &character.to_string(), ..LABEL }.drawing(Layout::First).len()
    });
    for round in 0..200 {
        // Every second label has the longest URL, and a code from the most intricate characters.
        let mut characters = by_size[if round % 2 == 0 { 12 } else { 0 }..].to_vec();
        let code: String = (0..22)
            .map(|_| characters.swap_remove(random.random_range(0..characters.len())))
            .collect();
        let chars = if round % 2 == 0 {
            PUBLIC_URL_CHARS_MAX
        } else {
            random.random_range(12..PUBLIC_URL_CHARS_MAX)
        };
        let url: String = (0..chars).map(|_| random.random_range('0'..='z')).collect();
        let [face_value_idr, stamped_at_ms] =
            [(); 2].map(|()| random.random::<u64>() >> random.random_range(0..64));
        let label = Label { code: &code, face_value_idr, url: &url, stamped_at_ms };
        let sample =
            Sample::new().page(&format!("/A({})", "a".repeat(random.random_range(0..9_000))));
        let original = if random.random() { sample.table() } else { sample.packed() };
        let plan = plan(&original, &Request::default()).unwrap();
        let sealed_bytes = (original.len()
            + plan.seal(&Original::new(&original), &label, &SIGNER).bytes.len())
            as u64;
        assert!(
            (sealed_bytes..sealed_bytes + 1_500).contains(&plan.sealed_bytes_max(&SIGNER)),
            "{label:?}"
        );
        assert!(
            label.drawing(Layout::First).len() + 100 <= LABEL_BYTES_MAX,
            "the limit needs a margin for other stamps: {label:?}"
        );
    }
}

#[test]
fn longest_accepted_chain_stays_within_the_promised_size() {
    let root = Issued::root("Root");
    let with_padding =
        |bytes: usize| root.issue("Issuer", |params| Issued::pad(params, bytes)).signer(&[]);
    let signer = (0..SIGNATURE_BYTES_MAX)
        .rev()
        .step_by(16)
        .find_map(|bytes| with_padding(bytes).ok())
        .unwrap();
    assert!(signer.signature_bytes_max() > SIGNATURE_BYTES_MAX - 20);
    // Three changed objects with long numbers need the most syntax.
    let sample = Sample::new()
        .catalog("/AcroForm 6000000 0 R")
        .object(6_000_000, "<</Fields 7000000 0 R>>")
        .object(7_000_000, "[]");
    let sample = sample.page(&format!(
        "/MediaBox[-999999 -999999 0 0]/A({})",
        "a".repeat(COPIED_BYTES_USUAL - 200)
    ));
    let original = sample.table();
    let plan = plan(&original, &Request::default()).unwrap();
    let copied =
        plan.objects.iter().map(|(_, text)| text.0.len()).sum::<usize>() + plan.trailer.0.len();
    let spare = COPIED_BYTES_USUAL.checked_sub(copied).unwrap();
    let added = usize::try_from(plan.sealed_bytes_max(&signer)).unwrap() - original.len() + spare;
    assert!((UPDATE_BYTES_MAX - 200..=UPDATE_BYTES_MAX).contains(&added), "{added}");
}
