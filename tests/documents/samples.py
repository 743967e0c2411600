"""PDFs of each kind, written here, converted by qpdf or signed by pyHanko."""

import io
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from pyhanko.pdf_utils.incremental_writer import IncrementalPdfFileWriter
from pyhanko.sign import fields, signers

A4 = "/MediaBox[0 0 595.28 841.89]"


def run(*command: str | Path, folder: Path | None = None) -> str:
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


def stream(content: str, entries: str = "") -> str:
    return f"<<{entries}/Length {len(content)}>>\nstream\n{content}\nendstream"


def pdf(page: str = "", tree: str = A4, catalog: str = "", more: tuple[str, ...] = (), generation: int = 0) -> bytes:
    """Two tinted pages with the further entries `page`. The objects of `more` are numbered from 6."""
    sheet = f"<</Type/Page/Parent 2 0 R/Contents 5 0 R/Resources<<>>{page}>>"
    objects = [
        f"<</Type/Catalog/Pages 2 0 R{catalog}>>",
        f"<</Type/Pages/Kids[3 0 R 4 {generation} R]/Count 2{tree}>>",
        sheet,
        sheet,
        # The tint shows where the label is opaque.
        stream(".7 .8 .9 rg -9000 -9000 18000 18000 re f"),
        *more,
    ]
    text, table = "%PDF-1.7\n", "0000000000 65535 f \n"
    for number, body in enumerate(objects, 1):
        own = generation if number == 4 else 0
        table += f"{len(text):010} {own:05} n \n"
        text += f"{number} {own} obj\n{body}\nendobj\n"
    trailer = f"<</Size {len(objects) + 1}/Root 1 0 R/ID[<0123><4567>]>>"
    return f"{text}xref\n0 {len(objects) + 1}\n{table}trailer\n{trailer}\nstartxref\n{len(text)}\n%%EOF\n".encode()


def hybrid() -> bytes:
    """As Word writes it: an empty second table that names a cross-reference stream."""
    first = pdf(more=(stream("8 0 <</Lang(id)>>", "/Type/ObjStm/N 1/First 4"), "null"))
    previous = int(first.split()[-2])
    rows = "7 0 obj\n" + stream("\x02\x06\x00", "/Type/XRef/W[1 1 1]/Index[8 1]/Size 9") + "\nendobj\n"
    trailer = f"<</Size 9/Root 1 0 R/Prev {previous}/XRefStm {len(first)}>>"
    return first + f"{rows}xref\n0 0\ntrailer\n{trailer}\nstartxref\n{len(first) + len(rows)}\n%%EOF".encode()


def form(field: str, entries: str = "") -> bytes:
    """A text field on both pages. Its form and the form's list are objects of their own."""
    widget = f"<</Type/Annot/Subtype/Widget/FT/Tx/T(name)/F 4/Rect[50 400 250 430]{field}>>"
    drawn = stream("0 0 200 30 re f", "/Subtype/Form/BBox[0 0 200 30]")
    return pdf("/Annots[8 0 R]", catalog="/AcroForm 6 0 R", more=(f"<</Fields 7 0 R{entries}>>", "[8 0 R]", widget, drawn))


def converted(original: bytes, *options: str) -> bytes:
    with tempfile.TemporaryDirectory() as name:
        (Path(name) / "in.pdf").write_bytes(original)
        run("qpdf", *options, "in.pdf", "out.pdf", folder=Path(name))
        return (Path(name) / "out.pdf").read_bytes()


def protected(original: bytes, *key: str, objects: str = "preserve") -> bytes:
    """Encrypts with only an owner password. `key` has the key's bits, and qpdf's options for them."""
    return converted(original, f"--object-streams={objects}", "--allow-weak-crypto", "--encrypt", "", "owner", *key, "--")


def signed(original: bytes, signer: signers.Signer, field: dict[str, Any] | None = None, **metadata: Any) -> bytes:
    """Adds a PAdES signature. `field` has the arguments of its SigFieldSpec."""
    spec = fields.SigFieldSpec(**({"sig_field_name": "Applicant"} | (field or {})))
    subfilter = fields.SigSeedSubFilter.PADES
    settings = signers.PdfSignatureMetadata(field_name=spec.sig_field_name, subfilter=subfilter, **metadata)
    writer = IncrementalPdfFileWriter(io.BytesIO(original))
    if writer.prev.encrypted:
        writer.encrypt("")
    return signers.sign_pdf(writer, settings, signer, new_field_spec=spec).getvalue()
