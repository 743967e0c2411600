"""The pages on a cluster with TLS and roles."""

import http.client
import json
import ssl
import subprocess
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from typing import Any

import pytest
from playwright.sync_api import Page, expect

from conftest import MARKUP, Tabs, assert_no_markup, picture, search
from nodes import PROGRAM, Cluster

DIGEST = "ab" * 32
SEALED = "cd" * 32
REFERENCE = "INV/2024-7"
DENIED = "Your role may not see this."


@dataclass
class Secure:
    cluster: Cluster
    order: str
    code: str

    def open(self, tabs: Tabs, listener: str, path: str, **options: Any) -> Page:
        # The browser does not know the test's CA.
        return tabs.open(self.origin(listener) + path, ignore_https_errors=True, **options)

    def origin(self, listener: str) -> str:
        return f"https://{self.cluster.addresses[1][listener]}"

    def key(self, role: str, name: str) -> str:
        self.cluster.run("key", "create", role, name, "--file", f"{name}.key")
        return (self.cluster.folder / f"{name}.key").read_text().strip()

    def seal(self) -> None:
        trust = ssl.create_default_context(cafile=self.cluster.folder / "certs/admin-ops/ca.crt")
        headers = {"Authorization": f"Bearer {self.key('sealer', 'sealer-1')}", "Content-Type": "application/json"}
        body = json.dumps({"document_sha256": DIGEST, "sealed_sha256": SEALED})
        with closing(http.client.HTTPSConnection(self.cluster.addresses[1]["client"], timeout=60, context=trust)) as node:
            node.request("POST", f"/v1/stamps/{self.code}/seals", body, headers)
            assert node.getresponse().status == 200


@pytest.fixture(scope="module")
def secure(new_cluster: Callable[..., Cluster]) -> Secure:
    cluster = new_cluster(2, 'security.tls_dir = "certs/localhost"')
    for line in ("create-ca casn", "create-node localhost", "create-client admin ops", "create-client clerk desk"):
        subprocess.run([PROGRAM, "cert", *line.split()], cwd=cluster.folder, capture_output=True, check=True)
    cluster.flags = ["--tls-dir", "certs/admin-ops"]
    cluster.init().open_series()
    order = cluster.run("order", "place", "--series", "CPN", "--account", "shop.buyer-81")["order_id"]
    cluster.run("order", "pay", order, "--gateway", "manual")
    secure = Secure(cluster, order, cluster.run("stamp", "apply", order, "--sha256", DIGEST, "--ref", REFERENCE)["code"])
    secure.seal()
    return secure


def sign_in(page: Page, key: str) -> None:
    page.get_by_label("API key").fill(key)
    page.get_by_role("button", name="Sign in").click()


@pytest.mark.parametrize(
    ("role", "sees"),
    [("clerk", "cluster ledger codes"), ("auditor", "cluster ledger documents"), ("operator", "cluster"), ("portal", "")],
)
def test_role_sees_its_views_and_is_told_of_the_others(secure: Secure, tabs: Tabs, role: str, sees: str) -> None:
    tabs.expects_failed_requests = True
    key = secure.key(role, f"some-{role}")
    page = secure.open(tabs, "admin", "/console/")
    sign_in(page, f" {key} ")
    view = page.locator("#view")
    if "ledger" in sees:
        expect(view.get_by_role("heading", level=1)).to_have_text("Sales")
        page.get_by_role("link", name="Cluster").click()
    expect(view).to_contain_text("2 of 2" if "cluster" in sees else DENIED)
    page.get_by_role("link", name="Money").click()
    expect(view).to_contain_text("Rp10,000" if "ledger" in sees else "may not call GetMoney")
    picture(page, f"role-{role}")
    with page.expect_response("**/api/search*") as answer:
        search(page, secure.order)
    expect(view).to_contain_text("Document stamped" if "ledger" in sees else "may not call Search")
    for shown in (answer.value.text(), view.inner_text()):
        assert (secure.code in shown, DIGEST in shown) == ("codes" in sees, "documents" in sees)
        assert (REFERENCE in shown, SEALED in shown) == ("documents" in sees, "documents" in sees)
    search(page, DIGEST)
    withheld = "may not search for documents" if "ledger" in sees else "may not call Search"
    expect(view).to_contain_text("Stamped document" if "documents" in sees else withheld)

    assert not any(key in url for url in tabs.requests)
    assert page.evaluate("[localStorage.length, document.cookie]") == [0, ""]
    page.get_by_role("button", name="Sign out").click()
    expect(page.get_by_label("API key")).to_be_visible()
    assert page.evaluate("sessionStorage.length") == 0


def test_wrong_and_revoked_keys_lead_back_to_the_form(secure: Secure, tabs: Tabs) -> None:
    tabs.expects_failed_requests = True
    key = secure.key("clerk", "leaver")
    page = secure.open(tabs, "admin", "/console/#money")
    for wrong, message in ((MARKUP, "one word"), (key[:-4], "malformed or incomplete"), (f"{key[:-4]}\u2026", "one word")):
        sign_in(page, wrong)
        expect(page.get_by_role("alert")).to_contain_text(message)
        assert_no_markup(page)
    picture(page, "sign-in")
    sign_in(page, key)
    expect(page.get_by_role("region", name="Received")).to_be_visible()
    expect(page.get_by_text("clerk leaver")).to_be_visible()
    secure.cluster.run("key", "revoke", next(row["id"] for row in secure.cluster.run("key", "list") if row["name"] == "leaver"))
    expect(page.get_by_role("alert")).to_contain_text("not accepted")
    expect(page.locator("#view")).to_be_empty()


def test_client_certificate_needs_no_key(secure: Secure, tabs: Tabs) -> None:
    folder = secure.cluster.folder / "certs/clerk-desk"
    certificate = {"origin": secure.origin("admin"), "certPath": folder / "tls.crt", "keyPath": folder / "tls.key"}
    page = secure.open(tabs, "admin", "/console/#money", client_certificates=[certificate])
    expect(page.get_by_role("region", name="Received")).to_contain_text("Rp10,000")
    expect(page.get_by_text("clerk desk")).to_be_visible()
    expect(page.get_by_label("API key")).to_be_hidden()


def test_history_names_who_acted(secure: Secure, tabs: Tabs) -> None:
    tabs.expects_failed_requests = True
    page = secure.open(tabs, "admin", f"/console/#search?query={secure.order}")
    sign_in(page, secure.key("clerk", "reader"))
    expect(page.locator(".what > .note")).to_have_text(["By admin ops"] * 4 + ["By sealer sealer-1"])
    picture(page, "history-callers")


def test_verification_page_needs_no_credentials(secure: Secure, tabs: Tabs) -> None:
    page = secure.open(tabs, "client", f"/verify/{secure.code}")
    expect(page.get_by_role("heading", level=2)).to_have_text("Genuine stamp, document not checked")
