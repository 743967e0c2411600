"""A clerk's day in the console: what a caller quotes, what is open, and the commands that close it."""

import os
import re
import shlex
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from conftest import MARKUP, Tabs, assert_no_markup, phone, picture, region, search
from nodes import PROGRAM, Cluster

CONSOLE = Path(__file__).parents[2] / "src/web/console"
ALL_COMMANDS = """async (subject) => {
    const commands = await import("/console/assets/console/commands.js");
    return Object.values(commands).map((it) => (typeof it === "string" ? it : it(subject, "7", "7")));
}"""


@pytest.fixture(scope="module")
def cluster(new_cluster: Callable[..., Cluster]) -> Cluster:
    cluster = new_cluster().init().open_series()
    order = cluster.place(3, "kantorpos.u121")
    cluster.pay("xendit/INV-1", order, 30_000)
    cluster.pay("bank/twice", order, 2_500)
    cluster.run(*"refund settle bank/twice --amount-idr 2500 --reference TRF-0093".split())
    cluster.place(1, "kiosk-u121")
    return cluster


def paste(cluster: Cluster, line: str) -> subprocess.CompletedProcess[str]:
    """Runs a line of the console in a shell."""
    at = cluster.addresses[1]
    environment = os.environ | {"STAMPEDE_CONTEXT": "none", "STAMPEDE_SERVER": at["client"], "STAMPEDE_ADMIN": at["admin"]}
    script = f'stampede() {{ {shlex.quote(PROGRAM)} --timeout 60s "$@"; }}; {line}'
    shell = ["sh", "-c", script]
    return subprocess.run(shell, env=environment, cwd=cluster.folder, input="", capture_output=True, text=True, check=False)


def follow(cluster: Cluster, line: str) -> None:
    done = paste(cluster, line)
    assert done.returncode == 0, f"{line}: {done.stderr}"


def advised(page: Page, command: str) -> str:
    return page.locator(".step code", has_text=command).inner_text()


def test_every_advised_command_parses_and_keeps_a_value_as_one_word(new_cluster: Callable[..., Cluster], tabs: Tabs) -> None:
    with_commands = [path.name for path in CONSOLE.rglob("*.js") if re.search(r'"stampede (?!console)', path.read_text())]
    assert with_commands == ["commands.js"]

    empty = new_cluster().init()
    page = tabs.open(empty.url("admin", "/console/"))
    usage_error = "try '--help'"
    assert usage_error in paste(empty, "stampede recover compare").stderr
    lines = {*page.evaluate(ALL_COMMANDS, "shop"), *page.evaluate(ALL_COMMANDS, "-shop")}
    for line in sorted(lines):
        assert usage_error not in paste(empty, line.replace("<rupiah>", "7").replace("<reference>", "trf-1")).stderr, line

    hostile = "it's $(echo a) `echo b` *; c"
    with_subject = set(page.evaluate(ALL_COMMANDS, hostile)) - lines
    assert with_subject
    for line in with_subject:
        assert hostile in paste(empty, f"printf '%s\\n' {line}").stdout.splitlines(), line


def test_refund_is_claimed_and_settled_with_the_lines_shown(cluster: Cluster, tabs: Tabs) -> None:
    cluster.pay("bank/short", cluster.place(), 700)
    page = tabs.open(cluster.url("admin", "/console/#refunds"))
    expect(page.get_by_text("Do not pay from this list or its CSV.")).to_be_visible()
    picture(page, "desk-refunds")
    follow(cluster, advised(page, "refund claim bank/short"))

    page.get_by_role("link", name="Sales").click()
    page.get_by_role("link", name="1 refund due").click()
    settle = advised(page, "refund settle bank/short")
    picture(page, "desk-claimed")
    assert paste(cluster, settle).returncode != 0, "a placeholder is no reference"
    follow(cluster, settle.replace("<reference>", "TRF-0094"))
    expect(region(page, "Refunds due")).to_contain_text("0 refunds")


def test_dispute_is_counted_until_its_advised_command_ends_it(cluster: Cluster, tabs: Tabs) -> None:
    cluster.run("payment", "dispute", "xendit/INV-1", "--reference=-d1")
    page = tabs.open(cluster.url("admin", "/console/#sales"))
    expect(page.get_by_text("Still open:")).to_be_visible()
    picture(page, "desk-sales")
    page.get_by_role("link", name="1 disputed payment").click()
    sums = region(page, "Disputes and chargebacks").locator("td.number")
    expect(sums).to_have_text(["1", "Rp30,000", "0", "Rp0"])
    picture(page, "desk-disputes")
    follow(cluster, advised(page, "payment reverse").replace("<rupiah>", "10000") + " --yes")
    expect(sums).to_have_text(["0", "Rp0", "1", "Rp10,000"])
    page.get_by_role("link", name="Charged back").click()
    expect(region(page, "Payments").locator("tbody tr")).to_have_text([re.compile("xendit/INV-1")])


def test_search_finds_what_a_caller_quotes(cluster: Cluster, tabs: Tabs) -> None:
    page = tabs.open(cluster.url("admin", "/console/#search?query=U121"))
    expect(region(page, "Accounts").get_by_role("link")).to_have_text(["kantorpos.u121", "kiosk-u121"])
    search(page, "trf-0093")
    expect(region(page, "References and documents")).to_contain_text("Reference of a refund's payout")
    search(page, "inv-1")
    expect(region(page, "Payments").get_by_role("link")).to_have_text(["xendit/INV-1"])
    for amount in ("2500", "Rp 2.500,00", "IDR 2,500", "Rp. 2.500,-"):
        search(page, amount)
        expect(page.get_by_text(f"You searched for {amount}")).to_be_visible()
        expect(region(page, "Payments of Rp2,500").locator("tbody tr")).to_have_text([re.compile("bank/twice")])
    picture(page, "desk-amount")


def test_phone_shows_a_row_on_its_first_screen_and_unfolds_the_filters(cluster: Cluster, tabs: Tabs) -> None:
    page = phone(tabs, cluster.url("admin", "/console/#orders"), "id-ID")
    first = region(page, "Pesanan").locator("tbody tr").first
    expect(first).to_be_in_viewport(ratio=0.99)
    picture(page, "desk-phone")
    page.get_by_role("checkbox").check()
    picture(page, "desk-phone-filters")
    page.locator("[name=amount_idr]").fill("Rp30.000")
    page.keyboard.press("Enter")
    expect(page.locator(".total")).to_contain_text("Seluruhnya: 1 baris, Rp30.000")
    expect(page.get_by_text("Filter (1)")).to_be_visible()


def test_endpoint_shows_its_state_beside_the_quota(cluster: Cluster, tabs: Tabs) -> None:
    cluster.run(*"portal quota set quiet --portal-limit 5".split())
    cluster.run("portal", "webhook", "set", "quiet", f"http://{cluster.reserve()}/events", "--allow-network", "127.0.0.1")
    cluster.run(*"portal webhook disable quiet".split())
    page = tabs.open(cluster.url("admin", "/console/#quotas"))
    quota = region(page, "Quotas").get_by_role("row").filter(has_text="quiet")
    expect(quota).to_contain_text("Disabled")
    follow(cluster, advised(page, "webhook enable"))

    # The response is altered in the browser, which saves waiting for the retries.
    response = page.request.get(cluster.url("admin", "/console/api/endpoints")).json()
    response["endpoints"][0] |= {"problem": MARKUP, "failures": 60}
    page.route("**/console/api/endpoints", lambda route: route.fulfill(json=response))
    expect(quota).to_contain_text("Stuck")
    expect(region(page, "Webhooks")).to_contain_text(f"Stuck{MARKUP}60")
    follow(cluster, advised(page, "webhook failures"))
    assert_no_markup(page)
    picture(page, "desk-webhooks")
