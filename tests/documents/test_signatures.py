"""Stamps among other signatures, and with certificates from an outside CA."""

from collections.abc import Callable
from pathlib import Path

import pytest
from pyhanko.sign import fields, signers

from conftest import Authority, Portal
from nodes import Cluster, Sealer
from samples import converted, form, pdf, protected, run, signed
from validators import assert_signed, changed_box, render, scan, statuses

# Where the label goes by default.
CENTRE = {"on_page": 1, "box": (230, 40, 370, 120)}
BEFORE_SIGNING: dict[str, Callable[[], bytes]] = {
    # jsPDF writes such numbers, which do not survive a conversion to floating point and back.
    "long numbers": lambda: pdf("/MediaBox[0 0 595.2799999999999727 841.8899999999999864]/Note(a\r\nb)"),
    "object streams": lambda: converted(pdf(), "--object-streams=generate"),
    "owner password": lambda: protected(pdf("/Note(a)"), "128", "--use-aes=y"),
    "form": lambda: form("/V(Siti)/AP<</N 9 0 R>>"),
}


@pytest.mark.parametrize("kind", BEFORE_SIGNING)
def test_earlier_signature_stays_valid_and_visible(
    portal: Portal, roots: list[Path], applicant: signers.Signer, kind: str
) -> None:
    # pyHanko fails on any lock in an encrypted file.
    has_lock = kind not in ("form", "owner password")
    lock = fields.FieldMDPSpec(fields.FieldMDPAction.INCLUDE, ["Meterai1"]) if has_lock else None
    original = signed(BEFORE_SIGNING[kind](), applicant, CENTRE | {"field_mdp_spec": lock})
    stamped, url = portal.stamp(original)
    assert_signed(stamped, roots, 2)
    page = render(stamped)
    assert scan(page) == [url] and changed_box(render(original), page)[2] < 230 / 595 * page.width


def test_contract_takes_two_stamps_and_then_a_signature(portal: Portal, roots: list[Path], applicant: signers.Signer) -> None:
    once, first = portal.stamp(pdf("/Rotate 90"))
    twice, second = portal.stamp(once, "additional=true")
    assert_signed(twice, roots, 2)
    assert scan(render(twice)) == [second, first]
    assert_signed(signed(twice, applicant), roots, 3)


def test_validators_notice_a_change_and_an_unknown_root(portal: Portal, roots: list[Path]) -> None:
    stamped, _ = portal.stamp(pdf())
    assert not statuses(stamped.replace(b".7 .8 .9 rg", b".7 .8 .1 rg"), roots)[0].intact
    assert not statuses(stamped, roots[1:])[0].trusted


@pytest.mark.parametrize(
    ("key", "export"),
    [
        (("rsa:2048",), ("rsa", "-traditional")),
        (("rsa:3072",), ("pkey",)),
        (("ec", "-pkeyopt", "ec_paramgen_curve:P-256"), ("ec",)),
    ],
    ids=["RSA in PKCS#1", "RSA in PKCS#8", "ECDSA in SEC1"],
)
def test_outside_certificate_and_longest_url(
    cluster: Cluster, authority: Authority, tmp_path: Path, key: tuple[str, ...], export: tuple[str, ...]
) -> None:
    authority.issue("issuer", *key)
    run("openssl", *export, "-in", "issuer.key", "-out", tmp_path / "signing.key", folder=authority.folder)
    chain = [(authority.folder / f"{name}.crt").read_text() for name in ("root", "issuer", "middle")]
    (tmp_path / "signing.crt").write_text("Bag Attributes\n".join(chain), newline="\r\n")
    with Sealer(cluster, tmp_path, "https://verifikasi.meterai-elektronik.kementerian-contoh.example.id:8443") as sealer:
        assert len(sealer.public_url) == 72
        portal = Portal(cluster, sealer)
        stamped, url = portal.stamp(pdf(), "width=25mm")
        assert sealer.seal(portal.order, pdf(), f"{portal.reference}&width=25mm")[0] == stamped
    assert_signed(stamped, [authority.root], 1)
    assert scan(render(stamped)) == [url]
