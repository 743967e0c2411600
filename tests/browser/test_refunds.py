"""Refunds in the console: only those that wait for a clerk are offered to one."""

from collections.abc import Callable

import pytest
from playwright.sync_api import Locator, Page, expect

from conftest import MARKUP, Tabs, assert_no_markup, picture
from nodes import Cluster

BY_HAND = "Refunds to pay by hand"
OTHERS = "Refunds in progress or held"


@pytest.fixture(scope="module")
def cluster(new_cluster: Callable[..., Cluster]) -> Cluster:
    """It has no gateway, so an automatic refund stays due."""
    cluster = new_cluster().init().open_series()
    order = cluster.place()
    cluster.pay("bank/first", order, 10_000)
    for name, method in [("xendit/automatic", "qris"), ("bank/claimed", ""), ("bank/disputed", "card"), ("bank/bounced", "")]:
        gateway, payment_id = name.split("/")
        payment = {"gateway": gateway, "payment_id": payment_id, "order_id": order, "amount_idr": 10_000, "method": method}
        cluster.rest("/v1/payments", payment)
    # The payments do not look alike, so a clerk confirms that each one arrived.
    for name in ["xendit/automatic", "bank/claimed", "bank/disputed", "bank/bounced"]:
        cluster.run("refund", "retry", name, "--yes")
    for line in [
        "settings set --automatic-refunds xendit --daily-refund-cap-idr 5000000 --yes",
        "refund claim bank/claimed --batch monday-1",
        "payment dispute bank/disputed --reference d-1",
        "refund settle bank/bounced --amount-idr 10000 --reference trf-1",
        "refund bounce bank/bounced --reference trf-1 --yes",
        "payment reverse bank/first --kind chargeback --reference d-2 --amount-idr 10000 --yes",
        "payment reinstate bank/first --reference d-2 --yes",
        "refund retry bank/first --yes",
    ]:
        cluster.run(*line.split())
    return cluster


def refunds(page: Page, name: str) -> Locator:
    return page.get_by_role("region", name=name, exact=True).get_by_role("listitem")


def pictures(page: Page, name: str) -> None:
    picture(page, name)
    page.set_viewport_size({"width": 360, "height": 740})
    picture(page, f"{name}-phone")


def test_money_keeps_refunds_to_pay_by_hand_apart(cluster: Cluster, tabs: Tabs) -> None:
    page = tabs.open(cluster.url("admin", "/console/#money"))
    expect(refunds(page, BY_HAND)).to_contain_text(["bank/bounced", "bank/first"])
    expect(refunds(page, BY_HAND)).to_contain_text(["Bounced Pay by hand", "Due Pay by hand"])
    others = refunds(page, OTHERS)
    expect(others).to_contain_text(["Due Will be paid automatically", "In flight Claimed by a clerk", "Due Held"])
    expect(others).to_contain_text(["QRISRefund window: 6 days left", "Batch monday-1", "disputes the payment"])
    expect(others.filter(has_text="Pay by hand")).to_have_count(0)
    policy = page.get_by_role("region", name="Refund policy")
    expect(policy).to_contain_text("On for Xendit")
    expect(policy).to_contain_text("Rp0 of the cap of Rp5,000,000")
    expect(page.get_by_role("region", name="Where the refunds are").get_by_role("row")).to_have_count(1 + 5)
    pictures(page, "refunds")


def test_order_shows_its_refunds_disputes_and_failed_transfers(cluster: Cluster, tabs: Tabs) -> None:
    page = tabs.open(cluster.url("admin", "/console/#search?query=bank/first"))
    expect(page.locator("#view > .notice")).to_contain_text("bank/disputed has the open dispute d-1.")
    expect(refunds(page, "Refunds")).to_have_count(5)
    titles = ["Refund payout bounced", "Chargeback at the gateway", "Order voided", "Dispute won", "Refund due"]
    expect(page.get_by_role("region", name="History").locator("strong")).to_contain_text(titles)
    pictures(page, "refunds-order")


def test_attempt_window_and_dry_run_are_shown(cluster: Cluster, tabs: Tabs) -> None:
    """The node's response is altered in the browser, so that each state lasts as long as needed."""
    page = tabs.open(cluster.url("admin", "/console/#money"))
    money = page.request.get(cluster.url("admin", "/console/api/money")).json()
    page.route("**/console/api/money", lambda route: route.fulfill(json=money))
    automatic, now_ms = money["oldest_others"][0], money["now_ms"]
    attempt = {"number": 2, "link": 0, "state": "open", "key": "stp-0123-2", "reference": MARKUP, "sends": 3}
    money["oldest_others"] = [
        automatic | {"state": "in_flight", "attempt": attempt | {"started_at_ms": now_ms}},
        automatic | {"refundable_until_ms": now_ms + 5 * 3_600_000},
        automatic | {"state": "needs_destination", "payer": "portal", "refundable_until_ms": now_ms},
        automatic | {"state": "of_a_newer_node", "payer": "clerk"},
    ]
    money["oldest_others"].append(money["oldest_others"][0] | {"payer": "clerk", "obstacle": "outcome_unknown"})
    money["oldest_due"][0]["obstacle"] = "books_differ"
    money["refund_policy"] |= {"dry_run": True, "second_clerk_above_idr": 0}
    money["spent_today_idr"] = 1_250_000
    others = refunds(page, OTHERS)
    expect(others).to_contain_text(["Sent to the gateway", "5 hours left", "The portal asks the buyer", "Of a newer node"])
    for text in ("Attempt 2 by the gateway's API: open", "3 requests", "Key stp-0123-2", MARKUP):
        expect(others.first).to_contain_text(text)
    expect(others.last).to_contain_text("In flight Ask the gateway")
    expect(others.locator(".step code")).to_have_text(["stampede refund abandon xendit/automatic --attempt 2"])
    expect(others.first).not_to_contain_text("Refund window")
    expect(others.nth(2)).to_contain_text("The refund window closed")
    expect(others.filter(has_text="Pay by hand")).to_have_count(0)
    expect(refunds(page, BY_HAND).first).to_contain_text("Check before you pay")
    for text in ("Dry run for Xendit", "Rp1,250,000 of the cap", "Above Rp0"):
        expect(page.get_by_role("region", name="Refund policy")).to_contain_text(text)
    assert_no_markup(page)
    pictures(page, "refunds-in-flight")


def test_doubt_about_another_payment_is_decided_before_any_claim(cluster: Cluster, tabs: Tabs) -> None:
    """The node's response is altered in the browser, so that one order shows every case."""
    page = tabs.open(cluster.url("admin", "/console/#money"))
    money = page.request.get(cluster.url("admin", "/console/api/money")).json()
    page.route("**/console/api/money", lambda route: route.fulfill(json=money))
    due = money["oldest_due"][0]
    claimed = money["oldest_others"][1]
    money["oldest_others"] = [
        due | {"obstacle": "same_money"},
        due | {"obstacle": "first_payment_returned"},
        claimed | {"obstacle": "same_money"},
    ]

    others = refunds(page, OTHERS)
    expect(others).to_contain_text(["may be the same money", "is disputed or has gone back", "only if the buyer paid twice"])
    expect(others.filter(has_text="Check before you pay")).to_have_count(2)
    correct = "stampede payment correct bank/bounced --reason same-money"
    retry = "stampede refund retry bank/bounced"
    expect(others.nth(0).locator(".step code")).to_have_text([correct, retry])
    expect(others.nth(1).locator(".step code")).to_have_text([retry])
    pictures(page, "refunds-second-payment")
