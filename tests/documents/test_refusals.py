"""Refusals of files that other programs wrote. None uses a stamp."""

from pyhanko.sign import fields, signers

from conftest import Portal
from samples import converted, form, pdf, protected, signed


def test_each_refusal_has_its_reason(portal: Portal, applicant: signers.Signer) -> None:
    stamped = full = portal.stamp(pdf())[0]
    for _ in range(9):
        full = portal.stamp(full, "additional=true")[0]
    lock_all = {"field_mdp_spec": fields.FieldMDPSpec(fields.FieldMDPAction.ALL)}
    lock_name = {"field_mdp_spec": fields.FieldMDPSpec(fields.FieldMDPAction.INCLUDE, ["name"])}
    lock_document = lock_name | {"doc_mdp_update_value": fields.MDPPerm.NO_CHANGES}
    cases = [
        ("NOT_A_PDF", b"\xff\xd8\xff\xe0 a photo", ""),
        ("PDF_DAMAGED", b"4 0 obj<<>>endobj\n" + pdf(), ""),
        ("PDF_DAMAGED", converted(pdf(), "--linearize")[:-100], ""),
        ("PDF_ENCRYPTED", protected(pdf(), "256", "--modify=form"), ""),
        ("PDF_ENCRYPTED", converted(pdf(), "--object-streams=generate", "--encrypt", "user", "owner", "256", "--"), ""),
        *(("PDF_CERTIFIED", signed(pdf(), applicant, certify=True, docmdp_permissions=it), "") for it in fields.MDPPerm),
        ("PDF_CERTIFIED", signed(pdf(), applicant, lock_all), ""),
        ("PDF_CERTIFIED", signed(pdf(), applicant, lock_document), ""),
        ("PDF_CERTIFIED", signed(form("/V(Siti)/AP<</N 9 0 R>>"), applicant, lock_name), ""),
        ("PDF_FORM_NOT_DRAWN", form("/V(Siti)", "/NeedAppearances true"), ""),
        ("PDF_TOO_COMPLEX", pdf("/Deep" + "[" * 200 + "]" * 200), ""),
        ("PDF_IS_PREVIEW", converted(portal.preview(pdf()), "--object-streams=generate"), ""),
        ("ALREADY_STAMPED", stamped, ""),
        ("EARLIER_STAMP_BROKEN", signed(stamped, applicant), ""),
        ("EARLIER_STAMP_BROKEN", converted(stamped, "--object-streams=generate"), ""),
        ("EARLIER_STAMP_BROKEN", converted(stamped), "additional=true"),
        ("EARLIER_STAMP_BROKEN", signed(stamped, applicant), "additional=true"),
        ("TOO_MANY_STAMPS", full, "additional=true"),
        ("PLACEMENT_INVALID", pdf(), "page=3"),
        ("PLACEMENT_INVALID", stamped, "additional=true&x=80mm&y=230mm"),
    ]
    assert [portal.refusal(file, query) for _, file, query in cases] == [reason for reason, _, _ in cases]
    portal.stamp(pdf())
