"""The public verification page, given only a file that a real sealer has stamped."""

import hashlib
import re
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from io import BytesIO
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Page, Request, Route, expect
from pyhanko.pdf_utils.generic import NumberObject
from pyhanko.pdf_utils.incremental_writer import IncrementalPdfFileWriter
from pyhanko.pdf_utils.reader import PdfFileReader
from pyhanko.pdf_utils.writer import copy_into_new_writer
from pyhanko.sign import signers

from conftest import Tabs, assert_no_markup, choose, expect_verdict, phone, picture
from nodes import Cluster, Sealer

VALID = "Valid for this document"
CHANGED = "Changed or signed after stamping"
NOT_THIS_FILE = "Not the file that was stamped"
NO_STAMP = "No stamp from this issuer in this file"
PREVIEW = "Preview, not the stamped file"
TOO_MANY = "Too many stamps to check"
# The whole of any address that the page may request.
REQUEST = r"http://[\d.:]+/verify/(assets/[a-z/.]+|api/[0-9A-Z]{22}(\?document_sha256=[0-9a-f]{64})?)"


@dataclass
class Stamped:
    url: str
    # The page of a cluster that was restored to the moment between the first stamp and its seal.
    restored_url: str
    files: dict[str, bytes]
    # The codes of the two stamps on `twice`, and of an unused stamp.
    first: str
    second: str
    unused: str


def signed(pdf: bytes, sealer: Sealer) -> bytes:
    """Appends a signature. Any key but the sealer's own will do."""
    signer = signers.SimpleSigner.load(str(sealer.key.with_name("root.key")), str(sealer.key.with_name("root.crt")))
    field = signers.PdfSignatureMetadata(field_name="Applicant")
    # pyHanko starts an event loop, and Playwright already runs one on this thread.
    with ThreadPoolExecutor() as thread:
        return thread.submit(signers.sign_pdf, IncrementalPdfFileWriter(BytesIO(pdf)), field, signer).result().getvalue()


def rotated(pdf: bytes) -> bytes:
    """Appends an update that changes the page."""
    writer, out = IncrementalPdfFileWriter(BytesIO(pdf)), BytesIO()
    page, _ = writer.find_page_for_modification(0)
    page.get_object()["/Rotate"] = NumberObject(90)
    writer.mark_update(page)
    writer.write(out)
    return out.getvalue()


def saved_again(pdf: bytes) -> bytes:
    out = BytesIO()
    copy_into_new_writer(PdfFileReader(BytesIO(pdf))).write(out)
    return out.getvalue()


def with_marker(pdf: bytes, code: str) -> bytes:
    """Appends a marker that is in place, and covers the whole result."""
    marker = "/Stampede_Code({})/ByteRange[0 {:09} {:09} 1]/Contents<00>\n"
    end = len(pdf) + len(marker.format(code, 0, 0))
    return pdf + marker.format(code, end - len("<00>\n"), end - 1).encode()


def sealed_by_hand(cluster: Cluster, order: str, pdf: bytes) -> bytes:
    """Adds a genuine stamp to a file that a sealer would refuse."""
    document = {"document_sha256": hashlib.sha256(pdf).hexdigest()}
    code = cluster.rest(f"/v1/orders/{order}/stamps", document)["code"]
    sealed = with_marker(pdf, code)
    cluster.rest(f"/v1/stamps/{code}/seals", document | {"sealed_sha256": hashlib.sha256(sealed).hexdigest()})
    return sealed


@pytest.fixture(scope="module")
def stamped(new_cluster: Callable[..., Cluster], browser: Browser) -> Stamped:
    printer = browser.new_page()
    printer.set_content("<h1>Surat pernyataan</h1>")
    letter = printer.pdf()
    printer.close()
    cluster, restored = new_cluster().init().open_series(), new_cluster()
    backups = str(cluster.folder / "backups")
    order, codes = cluster.sell(6)
    cluster.stamp(order, hashlib.sha256(letter).hexdigest())
    cluster.run("backup", "create", backups)
    restored.run("backup", "restore", backups, "--rehearsal", "--config", str(restored.config(1)))
    with Sealer(cluster) as sealer:
        beside = "additional=true&x=10mm&y=50mm"
        once, first = sealer.seal(order, letter)
        twice, second = sealer.seal(order, once, beside)
        files = {
            "letter": letter,
            "once": once,
            "twice": twice,
            "thrice": sealer.seal(order, twice, "additional=true&x=10mm&y=120mm")[0],
            "signed": signed(once, sealer),
            "signed-between": sealed_by_hand(cluster, order, signed(once, sealer)),
            "rotated-between": sealed_by_hand(cluster, order, rotated(once)),
            "preview": sealer.seal(order, letter, "preview=true")[0],
            "preview-of-second": sealer.seal(order, once, f"{beside}&preview=true")[0],
        }
    urls = cluster.url("client", "/verify/"), restored.init().url("client", "/verify/")
    return Stamped(*urls, files, first, second, codes[-1])


def expect_file(page: Page, name: str, content: bytes, verdict: str, listed: list[str] | None = None) -> None:
    """Chooses a file. `listed` has the verdicts on its stamps, if they are listed."""
    choose(page, f"{name}.pdf", content)
    card = page.get_by_role("status")
    expect(card).to_contain_text(f"{name}.pdf")
    expect_verdict(page, verdict)
    expect(card.get_by_role("listitem").locator("strong")).to_have_text(listed or [])
    expect(page.locator(".good")).to_have_count(int(verdict == VALID))


def test_only_a_file_exactly_as_stamped_is_green_and_none_is_uploaded(stamped: Stamped, tabs: Tabs) -> None:
    files, once, twice = stamped.files, stamped.files["once"], stamped.files["twice"]
    page = phone(tabs, stamped.url)
    requests: list[Request] = []
    page.on("request", lambda request: requests.append(request))
    one_byte = once.replace(b"%PDF-1.4", b"%PDF-1.5", 1)
    for name, content, verdict, listed in (
        ("once", once, VALID, None),
        ("twice", twice, VALID, [VALID, VALID]),
        ("thrice", files["thrice"], VALID, [VALID, VALID, VALID]),
        ("signed", files["signed"], CHANGED, None),
        ("rotated", rotated(once), CHANGED, None),
        ("newline", once + b"\n", CHANGED, None),
        ("twice-then-rotated", rotated(twice), CHANGED, [CHANGED, CHANGED]),
        ("signed-between", files["signed-between"], CHANGED, [CHANGED, VALID]),
        ("rotated-between", files["rotated-between"], CHANGED, [CHANGED, VALID]),
        ("one-byte", one_byte, NOT_THIS_FILE, None),
        ("truncated", once[:-1], NOT_THIS_FILE, None),
        ("twice-truncated", twice[:-1], NOT_THIS_FILE, [CHANGED, NOT_THIS_FILE]),
        ("saved-again", saved_again(once), NOT_THIS_FILE, None),
        ("copied-marker", with_marker(rotated(files["letter"]), stamped.first), NOT_THIS_FILE, None),
        ("repeated-marker", with_marker(rotated(once), stamped.first), NOT_THIS_FILE, [CHANGED, NOT_THIS_FILE]),
        ("unused-marker", with_marker(files["letter"], stamped.unused), "Genuine, but not used yet", None),
        ("invented-marker", with_marker(once, "A" * 22), "Forged code", [CHANGED, "Forged code"]),
        ("letter", files["letter"], NO_STAMP, None),
        ("preview", files["preview"], PREVIEW, None),
        ("preview-of-second", files["preview-of-second"], PREVIEW, [CHANGED]),
    ):
        expect_file(page, name, content, verdict, listed)
        picture(page, f"file-{name}")
    assert any(request.url.endswith(hashlib.sha256(one_byte).hexdigest()) for request in requests)
    for request in requests:
        assert request.method == "GET" and re.fullmatch(REQUEST, request.url)
        assert request.post_data_buffer is None and len(str(request.all_headers())) < 1_000


def test_stamped_revision_is_offered_as_a_download(stamped: Stamped, tabs: Tabs) -> None:
    page = phone(tabs, stamped.url)
    expect_file(page, "<img src=x onerror=alert(1)>", stamped.files["signed"], CHANGED)
    assert_no_markup(page)
    expect_file(page, "surat", stamped.files["signed-between"], CHANGED, [CHANGED, VALID])
    page.get_by_role("button", name="Bahasa Indonesia").tap()
    expect_verdict(page, "Diubah atau ditandatangani setelah dimeteraikan")
    expect(page.get_by_role("listitem").first).to_contain_text(re.compile(rf"{stamped.first}.*Rp10\.000.*Dibubuhkan.*WIB"))
    picture(page, "file-indonesian")
    with page.expect_download() as download:
        page.get_by_role("link", name="Unduh").tap()
    assert download.value.suggested_filename == f"surat-{stamped.first}.pdf"
    assert download.value.path().read_bytes() == stamped.files["once"]


def test_valid_file_is_offered_without_labels_only_if_the_node_confirms_those_bytes(stamped: Stamped, tabs: Tabs) -> None:
    page = phone(tabs, stamped.url)
    link = page.get_by_role("link", name="Download without labels")
    for name, listed in (("once", None), ("thrice", [VALID] * 3)):
        expect_file(page, name, stamped.files[name], VALID, listed)
        expect(page.get_by_role("status")).to_contain_text("can cover text")
        with page.expect_download() as download:
            link.tap()
        assert download.value.suggested_filename == f"{name}-original.pdf"
        assert download.value.path().read_bytes() == stamped.files["letter"]
    digest = hashlib.sha256(stamped.files["letter"]).hexdigest()
    page.route(lambda url: url.endswith(digest), lambda route: route.fulfill(json={"status": "stamped"}))
    expect_file(page, "unconfirmed", stamped.files["once"], VALID)
    expect(page.get_by_role("status")).to_contain_text("cannot show what is beneath")
    expect(link).to_have_count(0)


def test_page_names_its_issuer_and_does_not_refute_the_stamps_of_others(stamped: Stamped, tabs: Tabs) -> None:
    page = phone(tabs, stamped.url)
    expect(page.get_by_role("main")).to_contain_text("For stamps issued by 127.0.0.1")
    expect_file(page, "letter", stamped.files["letter"], NO_STAMP)
    expect(page.get_by_role("status")).to_contain_text("verify it with that issuer")
    once = stamped.files["once"]
    name = once.rpartition(b"/Name(")[2].partition(b")")[0].decode("unicode_escape")
    expect_file(page, "once", once, VALID)
    expect(page.get_by_role("status")).to_contain_text(f"Issuer{name}")
    expect_file(page, "forged", once.replace(b"%PDF-1.4", b"%PDF-1.5", 1), NOT_THIS_FILE)
    expect(page.get_by_role("status")).not_to_contain_text(name)


def test_code_of_a_qr_link_is_compared_with_the_stamps_of_the_file(stamped: Stamped, tabs: Tabs) -> None:
    files = stamped.files
    page = phone(tabs, stamped.url + stamped.first)
    expect_verdict(page, "Genuine stamp, document not checked")
    expect_file(page, "once", files["once"], VALID)
    expect_file(page, "letter", files["letter"], VALID)
    expect_file(page, "signed", files["signed"], CHANGED)
    other = "Stamped on another document"
    expect_file(page, "preview", files["preview"], PREVIEW, [other])
    page.get_by_label("Serial code").fill("-".join(stamped.first.lower().replace("0", "o")))
    expect_file(page, "twice", files["twice"], VALID, [VALID, VALID])
    page.get_by_label("Serial code").fill(stamped.second)
    expect_file(page, "moved", files["signed-between"], CHANGED, [CHANGED, VALID, other])
    page.get_by_label("Serial code").fill(stamped.unused)
    expect_file(page, "once", files["once"], "Genuine, but not used yet", [VALID, "Genuine, but not used yet"])
    third = re.findall(rb"/Stampede_Code\((\w+)\)", files["thrice"])[-1].decode()
    page.get_by_label("Serial code").fill(third)
    expect_file(page, "other", files["once"], "The entered code is for another document", [VALID, other])
    picture(page, "file-other-code")


def test_seal_lost_in_a_restore_is_neither_valid_nor_refuted(stamped: Stamped, tabs: Tabs) -> None:
    page = phone(tabs, stamped.restored_url)
    expect_file(page, "once", stamped.files["once"], "This file cannot be confirmed")
    picture(page, "file-restored")
    expect_file(page, "truncated", stamped.files["once"][:-1], NOT_THIS_FILE)


def test_markers_cause_a_bounded_number_of_requests(stamped: Stamped, tabs: Tabs, tmp_path: Path) -> None:
    page = phone(tabs, stamped.url)
    marker = f"/Stampede_Code ({stamped.first})".encode()
    expect_file(page, "ten", marker * 10, NOT_THIS_FILE, [NOT_THIS_FILE] * 10)
    expect_file(page, "eleven", marker * 11, TOO_MANY)
    large = tmp_path / "large.pdf"
    for filler, verdict in ((marker.replace(b")", b"("), NO_STAMP), (marker, TOO_MANY)):
        large.write_bytes(filler * (100 * 2**20 // len(filler)))
        page.get_by_label("Document").set_input_files([])
        page.get_by_label("Document").set_input_files(large)
        expect_verdict(page, verdict)
    large.unlink()
    assert sum("/api/" in url for url in tabs.requests) == 10


def test_late_or_failed_response_is_no_verdict(stamped: Stamped, tabs: Tabs) -> None:
    tabs.expects_failed_requests = True
    page = phone(tabs, stamped.url)
    held: list[Route] = []
    page.route("**/verify/api/*", lambda route: route.continue_() if held else held.append(route))
    with page.expect_request("**/verify/api/*"):
        choose(page, "once.pdf", stamped.files["once"])
    expect_file(page, "signed", stamped.files["signed"], CHANGED)
    with page.expect_request_finished():
        held[0].continue_()
    # A later round trip ends only after the page has handled that response.
    page.evaluate("fetch('/verify/assets/shared/icon.svg').then((response) => response.text())")
    expect_verdict(page, CHANGED)

    # Only one request fails: the one that links the first stamp to the second.
    link = f"/{stamped.second}?document_sha256={hashlib.sha256(stamped.files['once']).hexdigest()}"
    for status, verdict in ((429, "The service is busy"), (503, "The check did not finish")):
        page.route(lambda url: url.endswith(link), lambda route, _, status=status: route.fulfill(status=status, json={}))
        expect_file(page, str(status), stamped.files["twice"], verdict)


def test_file_can_be_dropped_anywhere(stamped: Stamped, tabs: Tabs, tmp_path: Path) -> None:
    page = tabs.open(stamped.url, viewport={"width": 1360, "height": 900})
    devtools = page.context.new_cdp_session(page)

    def drop(*names: str) -> None:
        for name in names:
            (tmp_path / f"{name}.pdf").write_bytes(stamped.files[name])
        data = {"items": [], "files": [str(tmp_path / f"{name}.pdf") for name in names], "dragOperationsMask": 1}
        for step in ("dragEnter", "dragOver", "drop"):
            devtools.send("Input.dispatchDragEvent", {"type": step, "x": 20, "y": 800, "data": data})

    drop("twice")
    expect_verdict(page, VALID)
    picture(page, "file-dropped")
    drop("once", "signed")
    expect(page.get_by_role("alert")).to_contain_text("Drop one at a time")
    expect(page.get_by_role("status")).to_be_empty()
