"""The clerk's lists, accounts and sales, and the console in Indonesian."""

import csv
import json
import re
import uuid
from collections.abc import Callable
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from conftest import Tabs, phone, picture, region, search
from nodes import Cluster

SOURCE = Path(__file__).parents[2] / "src"
CONSOLE = SOURCE / "web/console"
# A spreadsheet would take these for a formula, numbers, a date and a truth value.
NOT_TEXT = ["-A1", "007", "12e3", "mar-1", "TRUE"]
# More than the page of an export.
BULK = 1_010


@pytest.fixture(scope="module")
def cluster(new_cluster: Callable[..., Cluster]) -> Cluster:
    cluster = new_cluster().init().open_series()
    bulk = {"account_id": "bulk.buyer", "series_code": "CPN", "quantity": 1}
    for size in (BULK - 10, 10):
        orders = [{"place_order": bulk | {"order_id": str(uuid.uuid4())}} for _ in range(size)]
        cluster.rest("/v1/batches", {"commands": orders})
    for account in NOT_TEXT:
        cluster.place(1, account)
    cluster.sell(3)
    order = cluster.place(2)
    cluster.pay("xendit/disputed", order, 20_000)
    cluster.stamp(order, "ab" * 32)
    cluster.run(*"payment reverse xendit/disputed --kind chargeback --reference cb-9 --amount-idr 20000 --yes".split())
    cluster.pay("xendit/short", cluster.place(4), 2_500)
    cluster.run(*"portal quota set bulk --portal-limit 1010".split())
    return cluster


def export(page: Page, button: str = "Export CSV", delimiter: str = ",") -> list[dict[str, str]]:
    with page.expect_download() as saved:
        page.get_by_role("button", name=button).click()
    return list(csv.DictReader(saved.value.path().read_text().splitlines(), delimiter=delimiter))


def test_list_keeps_its_filters_in_the_address_and_exports_all_pages(cluster: Cluster, tabs: Tabs) -> None:
    page = tabs.open(cluster.url("admin", "/console/#orders"))
    rows = region(page, "Orders").locator("tbody tr")
    expect(rows.locator(".badge")).to_contain_text(["Awaiting payment", "Charged back", "Issued"])
    everything = export(page)
    assert len({row["order_id"] for row in everything}) == len(everything) == BULK + 8
    assert [row["account_id"] for row in everything[3:8]] == [f"'{account}" for account in reversed(NOT_TEXT)]
    assert [everything[1][name] for name in ("amount_idr", "void_stamps", "reversed_idr")] == ["20000", "1", "20000"]

    page.get_by_label("Portal").fill(" Bulk ")
    page.get_by_label("State").select_option("Awaiting payment")
    page.get_by_role("button", name="Apply").click()
    expect(rows.first).to_contain_text(everything[8]["order_id"])
    page.get_by_role("link", name="Next page").click()
    expect(rows.first).to_contain_text(everything[58]["order_id"])
    page.reload()
    expect(rows.first).to_contain_text(everything[58]["order_id"])
    expect(page.get_by_label("State")).to_have_value("awaiting_payment")
    assert len(export(page)) == BULK
    expect(page.locator(".total")).to_contain_text("This page: 50 rows, Rp500,000")
    page.get_by_role("button", name="Count all").click()
    expect(page.locator(".total")).to_contain_text("In all: 1,010 rows, Rp10,100,000")

    tabs.expects_failed_requests = True
    page.route("**/api/orders?*page_size=1000&page_token=*", lambda route: route.fulfill(status=403, json={"detail": "no"}))
    page.on("download", lambda _: tabs.faults.append("a part of the list was saved"))
    page.get_by_role("button", name="Export CSV").click()
    expect(page.get_by_text("The export failed, so no file was saved")).to_be_visible()
    page.get_by_label("Portal").fill("no.portal")
    page.get_by_role("button", name="Apply").click()
    expect(page.get_by_text("The request was refused: portal")).to_be_visible()
    expect(page.get_by_label("Portal")).to_have_value("no.portal")


def test_reference_leads_to_the_order_and_its_account(cluster: Cluster, tabs: Tabs) -> None:
    page = tabs.open(cluster.url("admin", "/console/#search?query=cb-9"))
    region(page, "References and documents").get_by_role("link").click()
    expect(page.locator(".heading .badge")).to_have_text("Charged back")
    order = page.get_by_role("heading", level=1).inner_text().split()[1]
    page.get_by_role("link", name="shop.buyer-81").click()
    expect(page.locator(".figure .value")).to_have_text(["3", "4", "shop"])
    expect(region(page, "Orders").locator("tbody tr")).to_have_count(3)
    expect(region(page, "Used stamps")).to_contain_text(order)
    search(page, order[:8])
    expect(region(page, "Orders")).to_contain_text(order)
    search(page, "shop.b")
    expect(region(page, "Accounts").get_by_role("link")).to_have_text(["shop.buyer-81"])

    page.get_by_role("link", name="Sales").click()
    expect(region(page, "This period")).to_contain_text("Rp40,0004 stamps, 2 orders")
    expect(region(page, "All time")).to_contain_text("All portals, as in the ledger")
    expect(region(page, "Sales per day, in rupiah").locator("rect")).to_have_count(30)
    page.get_by_role("link", name="Portals").click()
    expect(region(page, "Quotas").get_by_role("row").nth(1)).to_contain_text("bulkAt its limit1,0101,010")


def test_unfinished_search_says_so(cluster: Cluster, tabs: Tabs) -> None:
    """The node's response is altered in the browser, which saves filling a large ledger."""
    page = tabs.open(cluster.url("admin", "/console/"))
    unfinished = page.request.get(cluster.url("admin", "/console/api/find?query=none")).json() | {"next_page_token": "1.0"}
    page.route("**/api/find?*", lambda route: route.fulfill(json=unfinished))
    search(page, "none")
    expect(page.get_by_text("This search is incomplete.")).to_be_visible()
    expect(page.get_by_role("link", name="Search further back")).to_have_attribute("href", re.compile("page_token=1.0"))


def catalogue() -> dict[str, str]:
    text = "".join(path.read_text() for path in CONSOLE.rglob("indonesian.js"))
    entries = re.findall(r'^  ("[^"]*"|\w+):\s+("[^"]*"),$', text, re.MULTILINE)
    return {key.strip('"'): json.loads(value) for key, value in entries}


def test_every_text_has_a_translation_with_the_same_values() -> None:
    scripts = "".join(path.read_text() for path in CONSOLE.rglob("*.js") if path.name != "indonesian.js")
    used = re.findall(r'\b(?:t|rich)\(\s*"([^"]*)"|"1 [^"]*",\s*"(\{count\}[^"]*)"', scripts)
    assert {text or plural for text, plural in used} == set(catalogue())
    for english, indonesian in catalogue().items():
        assert indonesian and sorted(re.findall(r"\{\w+\}", english)) == sorted(re.findall(r"\{\w+\}", indonesian)), english

    protos = "".join(path.read_text() for path in (SOURCE.parent / "proto").rglob("*.proto") if "storage" not in path.parts)
    values = re.findall(r"^  (?:(?:ORDER|PAYMENT|REFUND)_STATE|REFUND_REASON|MENTION_KIND)_(\w+) = [1-9]", protos, re.MULTILINE)
    values += re.findall(r'^    \w+ "(\w+)" ', (SOURCE / "domain/payment/refund/obstacle.rs").read_text(), re.MULTILINE)
    assert len(values) > 40
    assert [value for value in values if not re.search(rf"\b{value.lower()}: (\[.*)?t\(", scripts)] == []


def test_indonesian_follows_the_browser_fits_a_phone_and_the_switch_is_remembered(cluster: Cluster, tabs: Tabs) -> None:
    page = phone(tabs, cluster.url("admin", "/console/#refunds"), "id-ID")
    expect(region(page, "Pengembalian")).to_contain_text("Rp2.500Nominal tidak sesuai dengan harga pesanan")
    expect(region(page, "Pengembalian")).to_contain_text(re.compile(r"\d\d\.\d\d\.\d\d\sWIB"))
    assert export(page, "Ekspor CSV", ";")[0]["amount_idr"] == "2500"
    english = {text for text, indonesian in catalogue().items() if text != indonesian}
    others = ["account?id=shop.buyer-81", "search?query=disputed", "node?id=1", "books", "movements?kind=sale"]
    for view in ["sales", "orders", "payments", "refunds", "money", "quotas", "cluster", *others]:
        page.goto("about:blank")
        page.goto(cluster.url("admin", f"/console/#{view}"))
        expect(page.locator("#source")).to_contain_text("Hanya baca")
        assert english.isdisjoint(re.split(r"[\n\t]+", page.locator("body").inner_text())), view
        assert page.evaluate("[...document.querySelectorAll('.scroll')].every(it => it.scrollWidth <= it.clientWidth)"), view
        picture(page, f"indonesian-{view.split('?')[0]}")

    page.get_by_role("button", name="English").click()
    expect(page.get_by_role("link", name="Orders")).to_be_visible()
    other = page.context.new_page()
    other.goto(page.url)
    expect(other.locator("html")).to_have_attribute("lang", "en")
    expect(other.get_by_role("link", name="Orders")).to_be_visible()
