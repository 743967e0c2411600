"""The verdicts of pyHanko, pdfsig and qpdf on a file, and its pages as poppler draws them."""

import io
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import zxingcpp
from PIL import Image, ImageChops
from pyhanko.keys import load_certs_from_pemder
from pyhanko.pdf_utils.reader import PdfFileReader
from pyhanko.sign.diff_analysis import ModificationLevel
from pyhanko.sign.validation import SignatureCoverageLevel, validate_pdf_signature
from pyhanko.sign.validation.status import PdfSignatureStatus
from pyhanko_certvalidator import ValidationContext

from samples import run

# The long side of A4 at 150 dpi. Every page is drawn as if it were printed on that paper.
PIXELS = 1754


@contextmanager
def saved(file: bytes) -> Iterator[Path]:
    with tempfile.TemporaryDirectory() as folder:
        (Path(folder) / "file.pdf").write_bytes(file)
        yield Path(folder) / "file.pdf"


def statuses(file: bytes, roots: list[Path]) -> list[PdfSignatureStatus]:
    # The strict mode reads no hybrid file, and no generation without its history.
    reader = PdfFileReader(io.BytesIO(file), strict=b"/XRefStm" not in file and b"4 3 obj" not in file)
    if reader.encrypted:
        reader.decrypt("")
    trust = ValidationContext(trust_roots=list(load_certs_from_pemder(roots)), allow_fetching=False)
    return [validate_pdf_signature(signature, trust) for signature in reader.embedded_signatures]


def assert_structure(file: bytes) -> None:
    with saved(file) as path:
        # It exits with 3 after a warning.
        run("qpdf", "--check", path)


def assert_signed(file: bytes, roots: list[Path], signatures: int) -> None:
    """Every signature is valid and trusted, the last covers the file, and each was followed only by others."""
    found = statuses(file, roots)
    assert len(found) == signatures
    for status in found:
        assert status.bottom_line and status.trusted, status.pretty_print_details()
        assert status.modification_level <= ModificationLevel.FORM_FILLING, status.pretty_print_details()
    assert found[-1].coverage == SignatureCoverageLevel.ENTIRE_FILE
    assert_signed_in_poppler(file, signatures)
    assert_structure(file)


def assert_signed_in_poppler(file: bytes, signatures: int) -> None:
    with saved(file) as path:
        # Its exit code is 0 for a broken signature too.
        reports = run("pdfsig", "-nocert", path).split("Signature #")[1:]
    assert len(reports) == signatures and all("Signature Validation: Signature is Valid." in it for it in reports), reports
    assert "- Total document signed" in reports[-1] and "ETSI.CAdES.detached" in reports[-1], reports


def render(file: bytes, page: int = 2) -> Image.Image:
    with saved(file) as path:
        run("pdftoppm", "-cropbox", "-scale-to", str(PIXELS), "-f", str(page), "-singlefile", path, path)
        return Image.open(io.BytesIO(path.with_suffix(".pdf.ppm").read_bytes()))


def changed_box(before: Image.Image, after: Image.Image) -> tuple[int, int, int, int] | None:
    """The left, top, right and bottom of all the pixels that differ."""
    return ImageChops.difference(before, after).getbbox()


def scan(picture: Image.Image) -> list[str]:
    """The texts of the QR codes from left to right, each of which must be upright."""
    codes = zxingcpp.read_barcodes(picture, formats=zxingcpp.BarcodeFormat.QRCode)
    for code in codes:
        corners = code.position
        assert code.rotation == 0 and corners.top_left.y < corners.bottom_left.y, "it is turned or mirrored"
    return [code.text for code in sorted(codes, key=lambda code: code.position.top_left.x)]
