//! The label's rectangle in the page's own coordinates.

use super::{ADDITIONAL, Reread, Sample, seal};
use crate::{Placement, RejectionKind, Request};

/// Reads choices such as `x=10mm page=2`.
fn request(choices: &str) -> Request {
    let value = |name: &str| {
        choices.split(' ').find_map(|choice| choice.strip_prefix(name)?.strip_prefix('='))
    };
    let [x, y, width] =
        ["x", "y", "width"].map(|name| value(name).map(|text| text.parse().unwrap()));
    Request {
        placement: Placement { page: value("page").map(|page| page.parse().unwrap()), x, y, width },
        ..ADDITIONAL
    }
}

fn rect_of(sealed: &[u8]) -> Vec<f64> {
    let file = Reread::new(sealed);
    file.get(file.widget(), "Rect")
        .as_array()
        .unwrap()
        .iter()
        .map(|edge| edge.as_float_f64().unwrap().round())
        .collect()
}

fn rect(sample: &Sample, choices: &str) -> Vec<f64> {
    rect_of(&seal(&sample.table(), &request(choices)).unwrap())
}

fn refusal(sample: &Sample, choices: &str) -> String {
    let rejection = seal(&sample.table(), &request(choices)).unwrap_err();
    assert_eq!(rejection.kind, RejectionKind::PlacementInvalid);
    rejection.message
}

#[test]
fn position_counts_from_the_top_left_as_displayed() {
    for (page, expected) in [
        ("", [10, 692, 110, 822]),
        ("/Rotate 90", [20, 10, 150, 110]),
        ("/Rotate 180", [485, 20, 585, 150]),
        ("/Rotate 270", [445, 732, 575, 832]),
        ("/Rotate -90", [445, 732, 575, 832]),
        ("/Rotate 450.0", [20, 10, 150, 110]),
        ("/MediaBox[300 400 -300 -400]", [-290, 250, -190, 380]),
        ("/CropBox[100 50 500 9000]", [110, 692, 210, 822]),
        ("/CropBox[100 50 500 700]/Rotate 90", [120, 60, 250, 160]),
        ("/CropBox[0 0 0 0]", [10, 692, 110, 822]),
        ("/UserUnit 2", [5, 767, 55, 832]),
    ] {
        assert_eq!(
            rect(&Sample::new().page(page), "x=10 y=20 width=100"),
            expected.map(f64::from),
            "{page}"
        );
    }
    let inherited = Sample::new()
        .pages("/Kids[3 0 R]/Count 1/Rotate 4 0 R/CropBox[100 50 500 5 0 R]")
        .object(4, "90")
        .object(5, "700");
    assert_eq!(rect(&inherited, "x=10 y=20 width=100"), [120.0, 60.0, 250.0, 160.0]);
    assert_eq!(
        rect(&Sample::new().page("/MediaBox[0 0 500 800]"), "x=10% y=50% width=20%"),
        [50.0, 270.0, 150.0, 400.0]
    );
}

#[test]
fn default_is_at_the_bottom_right_and_in_proportion() {
    for (page, expected) in [
        ("", [467, 43, 552, 153]),
        ("/MediaBox[0 0 5953 8419]", [4677, 425, 5528, 1531]),
        ("/MediaBox[0 0 59.53 84.19]/UserUnit 10", [47, 4, 55, 15]),
        ("/MediaBox[0 0 75 400]", [0, 43, 75, 140]),
    ] {
        assert_eq!(rect(&Sample::new().page(page), ""), expected.map(f64::from), "{page}");
    }
}

#[test]
fn page_is_the_last_unless_chosen() {
    let page = "<</Type/Page>>";
    let three = Sample::new().pages("/Kids[4 0 R 6 0 R]/Count 3").object(5, page).object(6, page);
    let three = three.object(4, "<</Type/Pages/Kids[3 0 R 5 0 R]/Count 2>>");
    for (choices, page) in [("", 3), ("page=1", 1), ("page=2", 2)] {
        assert_eq!(
            Reread::new(&seal(&three.packed(), &request(choices)).unwrap()).pages_with_label(),
            [page]
        );
    }
    assert_eq!(refusal(&three, "page=4"), "the PDF has no page 4: choose a page from 1 to 3");
    assert_eq!(refusal(&Sample::new(), "page=0"), "the PDF has no page 0: it has only page 1");
}

#[test]
fn refusals_name_the_values_that_are_accepted() {
    let a4 = Sample::new();
    for (refused, advice, accepted) in [
        ("x=180mm", "x from 0 to 179.9mm", "x=179.9mm"),
        ("y=100%", "y from 0 to 258mm", "y=258mm"),
        (
            "width=24.9mm",
            "narrow to read and scan on page 1: choose a width from 25mm to 60mm",
            "width=25mm",
        ),
        ("width=100%", "wide on page 1: choose a width from 25mm to 60mm", "width=60mm"),
    ] {
        assert!(refusal(&a4, refused).ends_with(advice), "{}", refusal(&a4, refused));
        let edges = rect(&a4, accepted);
        assert!(
            edges[0] >= 0.0 && edges[1] >= 0.0 && edges[2] <= 595.0 && edges[3] <= 842.0,
            "{edges:?}"
        );
    }
    assert!(
        refusal(&a4.page("/MediaBox[0 0 300 90]"), "")
            .contains("smaller than the smallest label (25 by 32.5 mm)")
    );
}

#[test]
fn label_covers_no_signature_or_stamp() {
    let annotated =
        |entries: &str| Sample::new().page(&format!("/Annots[<</Rect[560 160 440 40]{entries}>>]"));
    for entries in [
        "/Subtype/Widget/FT/Sig",
        "/Subtype/Widget/Parent<</FT/Sig>>",
        "/Subtype/Stamp",
        "/Subtype/Ink",
    ] {
        assert_eq!(rect(&annotated(entries), ""), [327.0, 43.0, 412.0, 153.0], "{entries}");
        assert_eq!(rect(&annotated(entries), "x=470"), [470.0, 164.0, 555.0, 275.0], "{entries}");
        let message = refusal(&annotated(entries), "x=400 y=700");
        assert!(message.contains("at x 155.2 to 197.6 mm and y 240.6 to 282.9 mm"), "{message}");
    }
    for entries in
        ["/Subtype/Link", "/Subtype/Widget/FT/Sig/F 2", "/Subtype/Stamp/Rect[0 0 595 842]"]
    {
        assert_eq!(rect(&annotated(entries), ""), rect(&Sample::new(), ""), "{entries}");
    }
    assert!(
        refusal(&annotated("/Subtype/Widget/FT/Sig/Rect[0 0 595 842]"), "")
            .contains("leave no room")
    );
    for degrees in [0, 90, 180, 270] {
        let first =
            seal(&Sample::new().page(&format!("/Rotate {degrees}")).table(), &ADDITIONAL).unwrap();
        let a = rect_of(&first);
        let b = rect_of(&seal(&first, &ADDITIONAL).unwrap());
        assert!(a[2] < b[0] || b[2] < a[0] || a[3] < b[1] || b[3] < a[1], "{a:?} {b:?}");
    }
}
