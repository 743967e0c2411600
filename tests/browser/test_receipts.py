"""The help desk's answer to a buyer who has a receipt and no stamps."""

import csv
import re
from collections.abc import Callable
from datetime import datetime, timedelta, timezone

import pytest
from playwright.sync_api import Locator, Page, expect

from conftest import PHONE, Tabs, picture, region, search
from nodes import Cluster

WIB = timezone(timedelta(hours=7))
ADVICE = {
    "en-US": "Receipt numbers are not stored here. Find the receipt in the gateway's dashboard, and resend its notification. "
    "Do not record it as manual.",
    "id-ID": "Nomor pada bukti bayar tidak disimpan di sini. Cari transaksinya di dasbor gateway, lalu kirim ulang "
    "notifikasinya. Jangan catat sebagai manual.",
}
RECEIPT_NUMBERS = [
    "7001200002397",
    "7001 2000 02397",
    "7001-2000-02397",
    "7 001 200 002 397",
    "7.001.200.002.397",
    "8808123456",
    # As long as a stamp's code.
    "7001200002397123456789",
    "70012 00002 39712 34567",
]


@pytest.fixture(scope="module")
def cluster(new_cluster: Callable[..., Cluster]) -> Cluster:
    cluster = new_cluster().init().open_series()
    cluster.pay("xendit/inv-1", cluster.place(3), 30_000)
    cluster.pay("bank/9001200002397", cluster.place(), 2_000_000_000)
    cluster.run(*"refund settle bank/9001200002397 --amount-idr 2000000000 --reference 5501200002397".split())
    return cluster


def advice(page: Page, locale: str = "en-US") -> Locator:
    return page.locator(".notice", has_text=ADVICE[locale])


def search_and_wait(page: Page, query: str) -> None:
    search(page, query)
    expect(page.locator("main bdi")).to_have_text(query)


@pytest.mark.parametrize("locale", ADVICE)
def test_receipt_number_is_no_amount_and_gets_the_next_step(cluster: Cluster, tabs: Tabs, locale: str) -> None:
    page = tabs.open(cluster.url("admin", "/console/"), locale=locale)
    for number in reversed(RECEIPT_NUMBERS):
        search_and_wait(page, number)
        expect(page.locator("#view .notice")).to_have_text([re.compile(re.escape(ADVICE[locale]))])
        expect(page.locator("#view")).not_to_contain_text("Rp")
    picture(page, f"receipt-search-{locale}")


def test_amounts_and_numeric_ids_are_found(cluster: Cluster, tabs: Tabs) -> None:
    page = tabs.open(cluster.url("admin", "/console/"))
    for amount, title in [
        ("30000", "Payments of Rp30,000"),
        ("Rp30.000", "Payments of Rp30,000"),
        ("Rp2.000.000.000", "Payments of Rp2,000,000,000"),
    ]:
        search_and_wait(page, amount)
        expect(region(page, title).locator("tbody tr")).to_have_count(1)
        expect(advice(page)).to_have_count(0)

    search(page, "9001200002397")
    expect(region(page, "History")).to_contain_text("bank/9001200002397")
    search_and_wait(page, "5501200002397")
    expect(region(page, "References and documents")).to_contain_text("Reference of a refund's payout")
    expect(advice(page)).to_have_count(0)

    search_and_wait(page, "10.000.000,00")
    expect(region(page, "Payments of Rp10,000,000")).to_contain_text("No payment matches.")
    expect(advice(page)).to_be_visible()


@pytest.mark.parametrize("locale", ADVICE)
def test_order_gives_the_next_step_until_it_has_a_payment(cluster: Cluster, tabs: Tabs, locale: str) -> None:
    awaiting = cluster.place()
    cancelled = cluster.place()
    cluster.run("order", "cancel", cancelled)
    page = tabs.open(cluster.url("admin", "/console/"), locale=locale)

    for order in (cancelled, awaiting):
        search(page, order)
        expect(page.get_by_role("heading", level=1)).to_contain_text(order)
        expect(advice(page, locale)).to_be_visible()
        picture(page, f"receipt-order-{locale}")

        cluster.pay(f"midtrans/{order}", order, 10_000)
        page.reload()
        expect(page.locator("#view")).to_contain_text(f"midtrans/{order}")
        expect(advice(page, locale)).to_have_count(0)


def test_expired_order_gives_the_next_step(cluster: Cluster, tabs: Tabs) -> None:
    """The node's response is altered in the browser, which saves waiting for the expiry."""
    order = cluster.place()
    page = tabs.open(cluster.url("admin", "/console/"))
    found = page.request.get(cluster.url("admin", f"/console/api/search?query={order}")).json()
    found["history"]["order"]["state"] = "expired"
    page.route("**/api/search?*", lambda route: route.fulfill(json=found))

    search(page, order)
    expect(page.locator(".heading .badge")).to_have_text("Expired")
    expect(advice(page)).to_be_visible()


def recorded_at(cluster: Cluster, page: Page, amount_idr: int) -> datetime:
    listed = page.request.get(cluster.url("admin", f"/console/api/payments?amount_idr={amount_idr}")).json()
    return datetime.fromtimestamp(listed["records"][0]["at_ms"] // 1_000, WIB)


def narrow(page: Page, first: datetime, last: datetime) -> None:
    for end, time in (("From", first), ("To", last)):
        page.get_by_label(end, exact=True).fill(f"{time:%Y-%m-%d}")
        page.get_by_label(f"{end} time (WIB)").fill(f"{time:%H:%M}")
    page.get_by_role("button", name="Apply").click()


def test_payments_are_narrowed_to_minutes_in_jakarta(cluster: Cluster, tabs: Tabs) -> None:
    page = tabs.open(cluster.url("admin", "/console/#search?query=30000"), timezone_id="Asia/Jayapura")
    recorded = recorded_at(cluster, page, 30_000)
    minute = timedelta(minutes=1)
    total = page.locator(".total")
    page.get_by_role("link", name="Narrow by day and time").click()
    expect(page.get_by_text("Times say when a payment was recorded, not when the buyer paid.")).to_be_visible()

    for outside in (recorded - minute, recorded + minute):
        narrow(page, outside, outside)
        expect(total).to_contain_text("In all: 0 rows")
        expect(advice(page)).to_be_visible()
        with page.expect_download() as saved:
            page.get_by_role("button", name="Export CSV").click()
        assert len(saved.value.path().read_text().splitlines()) == 1, "only the header"

        narrow(page, recorded, recorded)
        expect(total).to_contain_text("In all: 1 row, Rp30,000")
        expect(advice(page)).to_have_count(0)

    page.reload()
    expect(page.get_by_label("To time (WIB)")).to_have_value(f"{recorded:%H:%M}")
    with page.expect_download() as saved:
        page.get_by_role("button", name="Export CSV").click()
    rows = csv.DictReader(saved.value.path().read_text().splitlines())
    assert [row["recorded_at_wib"] for row in rows] == [f"{recorded:%Y-%m-%d %H:%M:%S}"]
    assert saved.value.suggested_filename == f"payments_{recorded:%Y-%m-%d_%H%M}_{recorded:%Y-%m-%d_%H%M}.csv"
    picture(page, "receipt-minutes-en-US")

    indonesian = tabs.open(page.url, locale="id-ID")
    expect(indonesian.locator(".total")).to_contain_text("Seluruhnya: 1 baris")
    picture(indonesian, "receipt-minutes-id-ID")
    indonesian.set_viewport_size(PHONE["viewport"])
    indonesian.get_by_role("checkbox").check()
    picture(indonesian, "receipt-minutes-phone")

    page.get_by_role("link", name="All time").click()
    expect(page).to_have_url(re.compile(r"#payments\?amount_idr=30000$"))


def test_time_needs_its_day_and_must_not_end_before_it_starts(cluster: Cluster, tabs: Tabs) -> None:
    page = tabs.open(cluster.url("admin", "/console/#payments"))
    expect(page.locator(".total")).to_be_visible()
    invalid = page.locator(".filters input:invalid")

    page.get_by_label("From time (WIB)").fill("14:05")
    expect(invalid).to_have_attribute("name", "first_day")

    start = datetime(2024, 9, 2, 14, 5, tzinfo=WIB)
    narrow(page, start, start - timedelta(minutes=1))
    expect(invalid).to_have_attribute("name", "last_minute")

    narrow(page, start, start + timedelta(hours=23))
    expect(page.locator(".total")).to_contain_text("In all: 0 rows")
