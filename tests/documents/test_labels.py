"""Each kind of file gets a valid signature, and a label that is upright and in its place."""

from collections.abc import Callable
from pathlib import Path

import pytest

from conftest import Portal
from samples import A4, converted, form, hybrid, pdf, protected
from validators import assert_signed, assert_signed_in_poppler, assert_structure, changed_box, render, scan

LINK = "<</Type/Annot/Subtype/Link/Rect[0 0 9 9]/Border[0 0 0]>>"
KINDS: dict[str, Callable[[], bytes]] = {
    "plain": pdf,
    "rotated by 90": lambda: pdf("/Rotate 90"),
    "rotated by 180 in the tree": lambda: pdf(tree=f"{A4}/Rotate 180"),
    "cropped and rotated by -90": lambda: pdf("/CropBox[100 50 800 1040]/Rotate -90", "/MediaBox[0 0 900 1200]"),
    "swapped corners and a negative origin": lambda: pdf(tree="/MediaBox[300 400 -295 -442]"),
    "user unit": lambda: pdf("/UserUnit 10", "/MediaBox[0 0 59.5 84.2]"),
    "object streams": lambda: converted(pdf(), "--object-streams=generate"),
    "linearized": lambda: converted(pdf(), "--linearize"),
    "linearized with object streams": lambda: converted(pdf(), "--linearize", "--object-streams=generate"),
    "hybrid without a final line break": hybrid,
    "a web page after the end": lambda: pdf() + b"\0\0<html></html>",
    "RC4 with 40 bits": lambda: protected(pdf(), "40"),
    "RC4 with 128 bits": lambda: protected(pdf(), "128", "--use-aes=n"),
    "AES with 128 bits and object streams": lambda: protected(pdf("/Note(a)"), "128", "--use-aes=y", objects="generate"),
    "AES with 256 bits": lambda: protected(pdf(), "256"),
    "startxref at a comment": lambda: pdf().replace(b"\nxref", b"\n% a comment\nxref"),
    "startxref past the end": lambda: pdf().replace(b"startxref\n", b"startxref\n99"),
    "a table that starts at 1": lambda: pdf().replace(b"\nxref\n0", b"\nxref\n1"),
    "a link to offset 0": lambda: pdf().replace(b"/Root", b"/Prev 0/Root"),
    "generation 3": lambda: pdf(generation=3),
    "shared annotations": lambda: pdf("/Annots 6 0 R", more=("[7 0 R]", LINK)),
    "filled form": lambda: form("/V(Siti)/AP<</N 9 0 R>>", "/SigFlags 0"),
    "empty form that asks for appearances": lambda: form("", "/NeedAppearances true/DA(/Helv 0 Tf 0 g)"),
}


@pytest.mark.parametrize("kind", KINDS)
def test_file_is_stamped_where_asked(portal: Portal, roots: list[Path], kind: str) -> None:
    original = KINDS[kind]()
    stamped, url = portal.stamp(original, "x=10%25&y=20%25&width=16%25")
    assert_signed(stamped, roots[:1], 1)
    page = render(stamped)
    left, top, width = 0.1 * page.width, 0.2 * page.height, 0.16 * page.width
    assert changed_box(render(original), page) == pytest.approx((left, top, left + width, top + 1.3 * width), abs=2)
    assert scan(page) == [url]
    # The quiet zone is white on the tinted page, and the title's band is at the top.
    assert min(page.getpixel((left + 0.1 * width, top + 0.5 * width))) >= 250
    assert page.getpixel((left + 0.5 * width, top + 0.04 * width)) == pytest.approx((153, 18, 51), abs=15)
    if kind == "shared annotations":
        assert changed_box(render(original, 1), render(stamped, 1)) is None


def test_file_with_bytes_before_its_header_is_stamped(portal: Portal) -> None:
    # pyHanko reads no such file, with or without a stamp.
    stamped, url = portal.stamp(b"Content-Type: application/pdf\r\n\r\n" + pdf())
    assert_signed_in_poppler(stamped, 1)
    assert_structure(stamped)
    assert scan(render(stamped)) == [url]


def test_default_place_is_the_same_on_a4_and_on_a_photo(portal: Portal) -> None:
    for original in (pdf(), pdf(tree="/MediaBox[0 0 2976 4209]")):
        stamped, url = portal.stamp(original)
        page = render(stamped)
        box = changed_box(render(original), page)
        assert [edge * 210 / page.width for edge in box] == pytest.approx([90, 243, 120, 282], abs=0.5)
        assert scan(page) == [url]


def test_preview_is_a_specimen_in_the_place_of_the_label(portal: Portal) -> None:
    for original in (pdf("/Rotate 270"), converted(pdf(), "--object-streams=generate")):
        preview = portal.preview(original, "page=1&x=2,5cm&y=1in")
        assert_structure(preview)
        blank, specimen = render(original, 1), render(preview, 1)
        label = render(portal.stamp(original, "page=1&x=2,5cm&y=1in")[0], 1)
        assert changed_box(blank, specimen) == changed_box(blank, label) is not None
        assert scan(specimen) == [] and b"/ByteRange" not in preview
