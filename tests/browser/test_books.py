"""The books in the console, and the movements behind their lines."""

import csv
from collections.abc import Callable

import pytest
from playwright.sync_api import Page, expect

from conftest import Tabs, picture, region
from nodes import Cluster

# It contains the test's entries even if midnight passes.
PERIOD = "first_day=2024-01-01&last_day=2099-12-31"


@pytest.fixture(scope="module")
def cluster(new_cluster: Callable[..., Cluster]) -> Cluster:
    cluster = new_cluster().init().open_series()
    order, _ = cluster.sell(3)
    cluster.stamp(order, "ab" * 32)
    cluster.pay("xendit/twice", order, 30_000)
    cluster.run("refund", "settle", "xendit/twice", "--amount-idr", "30000", "--reference", "trf-5")
    return cluster


def export(page: Page) -> list[dict[str, str]]:
    with page.expect_download() as saved:
        page.get_by_role("button", name="Export CSV").click()
    return list(csv.DictReader(saved.value.path().read_text().splitlines()))


def as_text(value: object) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    return "" if value is None else str(value)


def test_books_agree_with_the_command_line_and_lead_to_their_records(cluster: Cluster, tabs: Tabs) -> None:
    page = tabs.open(cluster.url("admin", f"/console/#books?{PERIOD}"))
    expect(page.get_by_text("This period has not ended.")).to_be_visible()
    expect(page.get_by_text("A day ends at midnight in Jakarta.")).to_be_visible()
    expect(region(page, "Gateway xendit").locator("td:nth-child(3)")).to_have_text(["0", "30,000", "-30,000", "0"])
    closing = region(page, "Series CPN").get_by_role("row").last
    expect(closing.locator("td")).to_have_text(["Closing balance", "", "999,997", "3", "0", "1"])
    picture(page, "books")
    printed = cluster.run("books", "2024-01", "--through", "2099-12")
    assert export(page) == [{name: as_text(value) for name, value in row.items()} for row in printed]

    region(page, "Gateway xendit").get_by_role("link", name="Refund paid by hand or link").click()
    expect(region(page, "Records").locator("tbody tr")).to_contain_text(["xendit/twice"])
    picture(page, "movements")
    payouts = [(row["reference"], row["balance_idr"], row["cash_account"]) for row in export(page)]
    assert payouts == [("trf-5", "-30000", "bank")]
    region(page, "Records").get_by_role("link").click()
    expect(region(page, "History")).to_contain_text("trf-5")


def test_period_that_has_ended_is_final(cluster: Cluster, tabs: Tabs) -> None:
    page = tabs.open(cluster.url("admin", "/console/#books"))
    page.get_by_role("link", name="Last month").click()
    expect(page.get_by_text("This period has ended.")).to_be_visible()
