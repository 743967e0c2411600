"""The console while nodes die under an open page. No test reloads its page."""

import re
import shutil
from collections.abc import Callable, Iterator

import pytest
from playwright.sync_api import Locator, Page, expect

from conftest import Tabs, picture, search
from nodes import Cluster

STALE = re.compile(r"These figures are stale: they are from \d\d:\d\d:\d\d\sWIB")


@pytest.fixture
def cluster(new_cluster: Callable[..., Cluster], tabs: Tabs) -> Iterator[Cluster]:
    created = new_cluster(3).init().open_series()
    yield created

    # An open page keeps polling, and would record a failed request once its node is gone.
    tabs.close()
    created.close()


def row(page: Page, node: int) -> Locator:
    nodes = page.get_by_role("region", name="Nodes", exact=True)
    return nodes.get_by_role("row").filter(has=page.get_by_text(f"Node {node}", exact=True))


def test_follower_shows_the_leader_die_and_return(cluster: Cluster, tabs: Tabs) -> None:
    leader = cluster.leader()
    page = tabs.open(cluster.url("admin", "/console/", node=leader % 3 + 1))
    expect(row(page, leader)).to_contain_text("Ready")
    cluster.kill(leader)
    expect(row(page, leader)).to_contain_text("Unreachable")
    expect(page.get_by_text(re.compile(rf"Node [^{leader}] is the leader"))).to_be_visible()
    expect(page.get_by_text("Needs attention")).to_be_visible()
    expect(page.get_by_text("2 of 3", exact=True)).to_be_visible()
    expect(page.get_by_role("status")).to_be_empty()
    resources = page.get_by_role("region", name="Resources").get_by_role("row").nth(leader)
    expect(resources).to_have_text(f"Node {leader}UnknownUnknownUnknown")
    expect(page.get_by_role("region", name="Recent events")).to_contain_text(f"peer_gone peer={leader}")
    picture(page, "leader-killed")
    cluster.start(leader)
    expect(page.get_by_text("All nodes up")).to_be_visible()


def test_page_of_the_killed_leader_is_stale_and_recovers(cluster: Cluster, tabs: Tabs) -> None:
    tabs.expects_failed_requests = True
    leader = cluster.leader()
    cluster.sell(1)
    page = tabs.open(cluster.url("admin", "/console/#money", node=leader))
    received = page.get_by_role("region", name="Received")
    expect(received).to_contain_text("Rp10,000")
    cluster.kill(leader)
    expect(page.get_by_role("status")).to_contain_text(STALE)
    expect(page.get_by_role("status")).to_contain_text("This node is not responding")
    order = cluster.run("order", "place", "--series", "CPN", "--quantity", "2")["order_id"]
    cluster.run("order", "pay", order, "--gateway", "manual")
    expect(received).to_contain_text("Rp10,000")
    picture(page, "stale")
    cluster.start(leader)
    expect(received).to_contain_text("Rp30,000")
    expect(page.get_by_role("status")).to_be_empty()

    # A node that hangs closes no connection, so only a timeout notices it.
    with cluster.paused(leader):
        expect(page.get_by_role("status")).to_contain_text(STALE)
    expect(page.get_by_role("status")).to_be_empty()


def test_without_a_leader_the_cluster_is_live_and_the_ledger_is_stale(cluster: Cluster, tabs: Tabs) -> None:
    tabs.expects_failed_requests = True
    order, _ = cluster.sell()
    overview, money, desk = (tabs.open(cluster.url("admin", f"/console/#{view}")) for view in ("cluster", "money", ""))
    expect(money.get_by_role("region", name="Received")).to_contain_text("Rp10,000")
    cluster.kill(2)
    cluster.kill(3)
    expect(overview.get_by_text("No leader", exact=True)).to_be_visible()
    expect(overview.get_by_text("1 of 3", exact=True)).to_be_visible()
    picture(overview, "no-leader")
    expect(money.get_by_role("status")).to_contain_text(STALE)
    expect(money.get_by_role("status")).to_contain_text("The cluster has no leader")
    with desk.expect_response(lambda response: "/api/search" in response.url and not response.ok):
        search(desk, order)
    expect(desk.get_by_role("status")).to_contain_text("There are no figures yet")
    expect(desk.locator("#view")).to_be_empty()

    cluster.start(2)
    expect(desk.get_by_role("heading", level=1)).to_have_text(f"Order {order}")
    expect(money.get_by_role("status")).to_be_empty()
    expect(overview.get_by_text("Needs attention")).to_be_visible()


def test_full_disks_are_not_shown_as_healthy(new_cluster: Callable[..., Cluster], tabs: Tabs) -> None:
    cluster = new_cluster(1, 'node.disk_floor = "1TiB"')
    if shutil.disk_usage(cluster.folder).free >= 2**40:
        pytest.skip("a disk with less free space than the highest floor")
    page = tabs.open(cluster.init().url("admin", "/console/"))
    expect(page.get_by_text("Disks are nearly full")).to_be_visible()
