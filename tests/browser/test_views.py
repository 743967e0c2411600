"""The console's views of the cluster, the money and an order, on a cluster with a history."""

import re
import uuid
from collections.abc import Callable
from dataclasses import dataclass
from urllib.parse import quote

import pytest
from playwright.sync_api import Page, expect

from conftest import MARKUP, Tabs, assert_no_markup, picture, region, search
from nodes import Cluster, until


@dataclass
class Books:
    cluster: Cluster
    # An order to which nearly everything has happened, and its codes.
    order: str
    codes: list[str]


@pytest.fixture(scope="module")
def books(new_cluster: Callable[..., Cluster], tmp_path_factory: pytest.TempPathFactory) -> Books:
    cluster = new_cluster(3, f'backup.target = "{tmp_path_factory.mktemp("backups")}"').init().open_series()
    order = cluster.place(3)
    wrong = cluster.pay("manual/typo", order, 3_000)["receipt"]["position"]
    entry = f"{wrong['log_index']}.{wrong['offset']}"
    cluster.run("payment", "correct", "manual/typo", "--reason", MARKUP, "--entry", entry, "--yes")
    codes = cluster.pay("xendit/inv-1", order, 30_000)["serials"]["codes"]
    cluster.pay("midtrans/inv-2", order, 30_000)
    cluster.stamp(order, "ab" * 32)
    cluster.run("refund", "settle", "midtrans/inv-2", "--amount-idr", "30000", "--reference", "trf-5")
    cluster.run(*"payment reverse xendit/inv-1 --kind chargeback --reference d-7 --amount-idr 10000 --yes".split())
    cluster.pay("xendit/short", cluster.place(2), 2_000)
    cluster.pay("midtrans/short", str(uuid.uuid4()), 1_250_000)
    cluster.run("order", "void", cluster.sell(5)[0], "--seller-fault", "--yes")
    return Books(cluster, order, codes)


def expect_rows(page: Page, name: str, rows: list[list[str]]) -> None:
    expect(region(page, name).locator("td")).to_have_text([cell for row in rows for cell in row], use_inner_text=True)


def test_money_shows_why_and_since_when_refunds_are_due(books: Books, tabs: Tabs) -> None:
    page = tabs.open(books.cluster.url("admin", "/console/#money"))
    expect(region(page, "Received")).to_contain_text("Rp1,362,000")
    expect(region(page, "Paid without stamps")).to_contain_text("2Rp1,252,000 to refund")
    expect_rows(
        page,
        "Why refunds are due",
        [
            ["The payment names no known order Paid without stamps", "1", "Rp1,250,000"],
            ["The amount differs from the order's price Paid without stamps", "1", "Rp2,000"],
            ["The seller voided the stamps Stamps voided", "1", "Rp50,000"],
        ],
    )
    expect(region(page, "Refunds due by age").get_by_role("row").last).to_have_text("Under 1 hour3Rp1,302,000")
    expect_rows(page, "Stock by series", [["CPN Rp10,000 each", "2", "6", "2", "999,990 of 1,000,000"]])
    parts = [int(re.sub(r"\D", "", cell)) for cell in region(page, "Where the money is").locator("td.number").all_inner_texts()]
    assert sum(parts[:-2]) - parts[-2] == parts[-1] == 1_362_000
    picture(page, "money")

    page.get_by_role("link", name="xendit/short").click()
    expect(page.get_by_text("Awaiting payment")).to_be_visible()
    expect(region(page, "History")).to_contain_text("Rp2,000 as xendit/short. The amount differs from the order's price.")
    page.go_back()
    expect(page.get_by_role("heading", level=1)).to_have_text("Money")


def test_cluster_shows_every_node_and_live_figures(books: Books, tabs: Tabs) -> None:
    cluster = books.cluster
    page = tabs.open(cluster.url("admin", "/", node=3))
    assert page.url == cluster.url("admin", "/console/", node=3)
    expect(page.get_by_text("All nodes up")).to_be_visible()
    expect(region(page, "Nodes up")).to_contain_text(f"3 of 3Node {cluster.leader()} is the leader")
    expect(region(page, "Last backup")).to_contain_text(re.compile(r"\d{4}, \d\d:\d\d:\d\d\sWIB"))
    for node, at in cluster.addresses.items():
        row = re.compile(rf"Node {node}{at['client']}Ready(Leader|Follower)\d.*\d+\.\d+\.\d+.*feature level [1-9]")
        expect(region(page, "Nodes").get_by_role("row").nth(node)).to_have_text(row)

    def shows_the_orders() -> bool:
        cluster.rest(f"/v1/orders/{cluster.place()}/cancel", {})
        values = [region(page, name).locator(".value").inner_text() for name in ("Orders per second", "Response time, p99")]
        return all(re.search("[1-9]", value) for value in values)

    until("node 3 shows the orders that node 1 takes", shows_the_orders)
    expect(region(page, "Backups")).to_contain_text("Last verifiedJust now")
    expect(region(page, "Resources").get_by_role("row").nth(2)).to_have_text(re.compile(r"Node 2.*iB free of .*iB0No TLS"))
    picture(page, "cluster")

    region(page, "Nodes").get_by_role("link", name="Node 2").click()
    expect(region(page, "Recent events")).to_contain_text("A new leader was elected")
    # The line starts before this page was opened.
    expect(region(page, "Order rate, per second").locator("path").last).to_have_attribute("d", re.compile("^M"))


def test_search_finds_one_history_by_order_payment_or_typed_code(books: Books, tabs: Tabs) -> None:
    page = tabs.open(books.cluster.url("admin", "/console/", node=2))
    typed = "-".join(re.findall(".{1,4}", books.codes[0].replace("0", "O").lower()))
    for query in (f" {books.order.upper()} ", "inv-2", "Xendit/inv-1", typed):
        page.get_by_role("link", name="Cluster").click()
        expect(page.get_by_role("heading", level=1)).to_have_text("Cluster casn")
        search(page, query)
        expect(page.get_by_role("heading", level=1)).to_have_text(f"Order {books.order}")
    expect(page.get_by_text(f"Stamp {books.codes[0]} is on a document")).to_be_visible()
    expect(region(page, "History").locator("strong")).to_have_text(
        [
            "Order placed",
            "Payment recorded, later undone",
            "Payment undone by a correction",
            "Payment received",
            "Stamps issued",
            "Payment received, no stamps issued",
            "Refund due",
            "Document stamped",
            "Refund paid",
            "Chargeback at the gateway",
        ]
    )
    expect(page.get_by_role("definition")).to_have_text(["shop.buyer-81", "CPN", "Rp30,000", "3", "1", "1", "1"])
    expect(page.get_by_text("Partly charged back")).to_be_visible()
    expect(region(page, "Stamps").get_by_role("listitem")).to_have_text(
        [f"{books.codes[0]} Used", books.codes[1], f"{books.codes[2]} Void"]
    )
    expect(region(page, "Stamps").locator("s")).to_have_text([books.codes[2]])
    picture(page, "search")
    region(page, "Stamps").get_by_role("link", name=books.codes[2]).click()
    expect(page.get_by_text(f"Stamp {books.codes[2]} is void")).to_be_visible()

    search(page, books.codes[0][:-1])
    expect(page.get_by_text("it is mistyped")).to_be_visible()
    search(page, "short")
    expect(page.get_by_text("Never placed")).to_be_visible()
    expect(region(page, "Other orders' payments with this id")).to_contain_text("xendit/short")


def test_hostile_text_stays_text(books: Books, tabs: Tabs) -> None:
    page = tabs.open(books.cluster.url("admin", f"/console/#search?query={quote(MARKUP)}"))
    expect(page.get_by_text(f"You searched for {MARKUP}")).to_be_visible()
    assert_no_markup(page)
    search(page, f'"&query={MARKUP}#%')
    expect(page.get_by_text(f'You searched for "&query={MARKUP}#%')).to_be_visible()
    # Of the ledger's fields, only the reason of a correction admits markup.
    search(page, books.order)
    expect(page.get_by_text(f"Reason: {MARKUP}")).to_be_visible()
    assert_no_markup(page)
    page.goto(books.cluster.url("admin", f"/console/#{MARKUP}"))
    expect(page.get_by_role("heading", level=1)).to_have_text("Cluster casn")

    tabs.expects_failed_requests = True
    search(page, MARKUP * 5_000)
    expect(page.get_by_text("query must have at most 512 bytes")).to_be_visible()


def test_hostile_member_address_stays_text(new_cluster: Callable[..., Cluster], tabs: Tabs) -> None:
    cluster, address = new_cluster().init(), "<img><script>alert(1):1"
    cluster.run("member", "set-address", "1", "--peer", cluster.addresses[1]["peer"], "--client", address)
    page = tabs.open(cluster.url("admin", "/console/"))
    expect(region(page, "Nodes")).to_contain_text(address)
    assert_no_markup(page)


@pytest.mark.parametrize("view", ["cluster", "money", "search?query=inv-1"])
def test_views_fit_a_phone_and_have_a_dark_scheme(books: Books, tabs: Tabs, view: str) -> None:
    page = tabs.open(books.cluster.url("admin", f"/console/#{view}"), color_scheme="dark")
    expect(page.get_by_role("heading", level=1)).to_be_visible()
    expect(page.locator("body")).to_have_css("background-color", "rgb(17, 21, 29)")
    picture(page, f"{view[:6]}-dark")
    page.set_viewport_size({"width": 360, "height": 740})
    picture(page, f"{view[:6]}-phone")


def test_large_results_are_folded_and_partial_sums_are_marked(new_cluster: Callable[..., Cluster], tabs: Tabs) -> None:
    cluster = new_cluster().init().open_series()
    order, codes = cluster.sell(1_000)
    stampings = [{"stamp_document": {"order_id": order, "document_sha256": f"{nth:064x}"}} for nth in range(1, 1_001)]
    cluster.rest("/v1/batches", {"commands": stampings})
    stray = {"gateway": "bank", "order_id": str(uuid.uuid4()), "amount_idr": 2}
    for batch in range(11):
        payments = [{"record_payment": stray | {"payment_id": f"p-{batch}-{nth}"}} for nth in range(1_000)]
        cluster.rest("/v1/batches", {"commands": payments})

    page = tabs.open(cluster.url("admin", "/console/#money"))
    rows = region(page, "Refunds due by age").get_by_role("row")
    expect(rows.last).to_have_text("Under 1 hour11,000Rp22,000")
    expect(region(page, "Refunds due by age")).to_contain_text("Later changes are not included.")
    expect(region(page, "Refunds due")).to_contain_text("Rp22,00011,000 refunds")
    picture(page, "money-many")
    search(page, "p-10-999")
    expect(page.get_by_text("This result may be incomplete")).to_be_visible()
    search(page, order)
    expect(page.get_by_text("1,000 documents stamped")).to_be_visible()
    page.get_by_text("Show each").click()
    expect(region(page, "History").get_by_role("link", name=codes[-1])).to_be_visible()


def test_history_shows_references_and_sealed_files(new_cluster: Callable[..., Cluster], tabs: Tabs) -> None:
    cluster = new_cluster().init().open_series()
    page, document = tabs.open(cluster.url("admin", "/console/")), "d" * 64
    for files in [1, 5]:
        order, codes = cluster.sell(1)
        cluster.rest(f"/v1/orders/{order}/stamps", {"document_sha256": document, "document_ref": f"INV/{files}"})
        for nth in range(1, files + 1):
            cluster.rest(f"/v1/stamps/{codes[0]}/seals", {"document_sha256": document, "sealed_sha256": str(nth) * 64})
        search(page, order)
        history = region(page, "History")
        if files == 1:
            expect(history.get_by_text("File sealed", exact=True)).to_be_visible()
        else:
            expect(history.get_by_text("1 document stamped, 5 files sealed")).to_be_visible()
            history.get_by_text("Show each").click()
        expect(history.get_by_text(f"Reference INV/{files}")).to_be_visible()
        expect(history.get_by_text(f"Sealed file SHA-256 {str(files) * 64}")).to_be_visible()
        picture(page, f"history-seals-{files}")


def test_missing_details_repairs_and_a_fork_are_shown(new_cluster: Callable[..., Cluster], tabs: Tabs) -> None:
    """The node's response is altered in the browser, so that each state lasts as long as needed."""
    page = tabs.open(new_cluster().init().url("admin", "/console/"))
    expect(page.get_by_role("region", name="Nodes", exact=True)).to_contain_text("Ready")
    expect(page.locator("#view > .notice")).to_contain_text("The nodes take no backups.")
    expect(page.get_by_role("region", name="Recent repairs")).to_have_count(0)
    response = page.request.get(page.url.split("#")[0] + "api/cluster").json()
    report = response["members"][0]["report"]
    page.route("**/console/api/cluster", lambda route: route.fulfill(json=response))

    # The node's state has arrived, but its details have not.
    page.route("**/console/api/nodes", lambda route: route.fulfill(json={"nodes": []}))
    expect(page.get_by_text("Partly unknown")).to_be_visible()
    expect(region(page, "Resources").get_by_role("row").last).to_have_text("Node 1UnknownUnknownUnknown")
    expect(region(page, "Backups").get_by_text("Unknown")).to_have_count(3)

    why = {"cause": "torn_write", "detail": MARKUP}
    report["role"] = "learner"
    report["repair"] = why | {"state": "waiting", "waits_for": [3], "history_lost": False}
    report["repairs"] = [why | {"number": 4, "started_at_ms": 1_725_433_509_000, "finished_at_ms": 0}]
    nodes = page.get_by_role("region", name="Nodes", exact=True)
    for text in ("In repair", "Waiting for node 3", f"Torn write: {MARKUP}", "Voter"):
        expect(nodes).to_contain_text(text)
    for text in ("Repair 4", "14:05:09", "Not yet"):
        expect(page.get_by_role("region", name="Recent repairs")).to_contain_text(text)
    assert_no_markup(page)
    picture(page, "cluster-repair")

    report["repair"]["history_lost"] = True
    expect(page.locator("#view > .notice")).to_contain_text("History is lost.")
    report["fork"] = {"node_id": 1, "other_node_id": 2, "log_index": 6}
    expect(page.locator("#view > .notice")).to_contain_text("The history has forked. Nodes 1 and 2")
    expect(page.locator("#view > .notice")).to_contain_text("stampede recover compare")
    picture(page, "cluster-fork")
