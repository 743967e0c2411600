"""The default label spares the signature of a letter, and the narrowest one can be scanned."""

from pathlib import Path

import pytest

from conftest import Portal
from samples import pdf
from validators import changed_box, render, scan


@pytest.mark.parametrize("name", ["full-page-letter.pdf", "../../examples/letter.pdf"])
def test_default_label_covers_no_ink(portal: Portal, name: str) -> None:
    original = (Path(__file__).parent / name).read_bytes()
    stamped, url = portal.stamp(original)
    before = render(original, 1)
    after = render(stamped, 1)
    assert scan(after) == [url]
    assert before.crop(changed_box(before, after)).convert("L").getextrema() == (255, 255)


def test_label_of_19_mm_can_be_scanned(portal: Portal) -> None:
    stamped, url = portal.stamp(pdf(), "width=19mm")
    assert scan(render(stamped)) == [url]
