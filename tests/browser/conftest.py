"""Fixtures: clusters, and browser tabs that fail their test if a page misbehaves."""

import os
import re
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urljoin

import pytest
from playwright.sync_api import Browser, Locator, Page, expect, sync_playwright

from nodes import TIMEOUT_SECONDS, Cluster

# A name for loopback that the browser does not treat as a secure context.
INSECURE_HOST = "stamps.test"
MARKUP = "<img src=x onerror=alert(1)></p><script>alert(2)</script>"
PHONE = {"viewport": {"width": 360, "height": 740}, "device_scale_factor": 2, "is_mobile": True, "has_touch": True}

expect.set_options(timeout=TIMEOUT_SECONDS * 1_000)


@pytest.fixture(scope="module")
def new_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Callable[..., Cluster]]:
    clusters: list[Cluster] = []

    def create(size: int = 1, settings: str = "") -> Cluster:
        clusters.append(Cluster(tmp_path_factory.mktemp("cluster"), size, settings))
        return clusters[-1]

    yield create
    for cluster in clusters:
        cluster.close()


@pytest.fixture(scope="session")
def browser() -> Iterator[Browser]:
    program = shutil.which("chromium") or shutil.which("chromium-browser")
    # No other name resolves, so that the browser's own services reach nothing.
    rules = f"--host-resolver-rules=MAP {INSECURE_HOST} 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost"
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=program, args=[rules, "--no-proxy-server"])


class Tabs:
    """Opens pages, and records their errors and every request that leaves their own prefix."""

    def __init__(self, browser: Browser) -> None:
        self.browser = browser
        self.faults: list[str] = []
        self.requests: list[str] = []
        # The browser logs every failed request as an error, even one that the page handles.
        self.expects_failed_requests = False

    def open(self, url: str, **options: Any) -> Page:
        defaults = {"timezone_id": "Asia/Jakarta", "locale": "en-US", "viewport": {"width": 1280, "height": 800}}
        page = self.browser.new_context(**(defaults | options)).new_page()
        page.set_default_timeout(TIMEOUT_SECONDS * 1_000)
        prefix = urljoin(url, "/verify/" if "/verify" in url else "/console/")

        def on_request(request: Any) -> None:
            self.requests.append(request.url)
            if request.method != "GET" or not (request.url.startswith(prefix) or request.url == url):
                self.faults.append(f"{request.method} {request.url}")

        def on_console(message: Any) -> None:
            is_expected = self.expects_failed_requests and "/api/" in message.location["url"]
            if message.type in ("error", "warning") and not is_expected:
                self.faults.append(f"{message.text} at {message.location['url']}")

        page.on("request", on_request)
        page.on("console", on_console)
        page.on("pageerror", lambda error: self.faults.append(str(error)))
        page.on("dialog", lambda dialog: (self.faults.append("a script ran"), dialog.dismiss()))
        page.goto(url)
        return page

    def close(self) -> None:
        for context in self.browser.contexts:
            context.close()


@pytest.fixture
def tabs(browser: Browser) -> Iterator[Tabs]:
    opened = Tabs(browser)
    yield opened
    opened.close()
    assert opened.faults == []


def picture(page: Page, name: str) -> None:
    """Checks that the page fits its window, and saves it if SCREENSHOTS names a folder."""
    assert page.evaluate("document.documentElement.scrollWidth") <= page.evaluate("document.documentElement.clientWidth")
    if folder := os.environ.get("SCREENSHOTS"):
        page.screenshot(path=Path(folder) / f"{name}.png", full_page=True, caret="initial")


def region(page: Page, name: str) -> Locator:
    return page.get_by_role("region", name=name, exact=True)


def assert_no_markup(page: Page) -> None:
    expect(page.locator("main img, main script")).to_have_count(0)


def search(page: Page, query: str) -> None:
    page.get_by_role("searchbox").fill(query)
    page.get_by_role("searchbox").press("Enter")


def phone(tabs: Tabs, url: str, locale: str = "en-US") -> Page:
    return tabs.open(url, locale=locale, **PHONE)


def choose(page: Page, name: str, content: bytes) -> None:
    page.get_by_label(re.compile("Do[ck]ument?")).set_input_files(
        {"name": name, "mimeType": "application/pdf", "buffer": content}
    )


def expect_verdict(page: Page, title: str) -> None:
    expect(page.get_by_role("status").get_by_role("heading")).to_have_text(title)
