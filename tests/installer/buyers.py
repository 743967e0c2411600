"""Load generator, which runs on the operator's machine and calls the balancer as a portal does.

`buyers.py buy URL` places and pays orders until its standard input closes, and fails as soon as
one purchase does. `buyers.py check URL` compares every purchase so far with the ledger.
"""

import http.client
import json
import secrets
import select
import ssl
import sys
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event
from typing import Any
from urllib.parse import urlsplit

BUYERS = 3
PAUSE_S = 0.3
QUANTITY = 2
# Enough for an election and the balancer's checks, but not for an outage.
RETRY_FOR_S = 15
PURCHASES = Path("purchases.jsonl")


class Client:
    def __init__(self, url: str) -> None:
        trust = ssl.create_default_context(cafile="services-ca.crt")
        address = urlsplit(url).netloc
        self.connection = http.client.HTTPSConnection(address, timeout=3, context=trust)
        self.retries = 0

    def attempt(self, caller: str, path: str, body: object) -> tuple[bool, Any]:
        """Returns whether the call succeeded, and its response or problem document."""
        key = Path(f"{caller}.key").read_text().strip()
        headers = {"Authorization": f"Bearer {key}", "Stampede-Timeout-Ms": "2000"}
        try:
            if body is None:
                self.connection.request("GET", path, headers=headers)
            else:
                headers["Content-Type"] = "application/json"
                self.connection.request("POST", path, json.dumps(body), headers)
            response = self.connection.getresponse()
            content = response.read()
        except (OSError, http.client.HTTPException) as error:
            self.connection.close()
            return False, {"effect": "unknown", "detail": repr(error)}

        if "json" not in response.getheader("Content-Type", ""):
            return False, {"effect": "unknown", "status": response.status}
        return response.status == 200, json.loads(content)

    def call(self, caller: str, path: str, body: object = None) -> Any:
        """Repeats the same request until it succeeds, is refused, or runs out of time."""
        deadline = time.monotonic() + RETRY_FOR_S
        backoff_ms = 100
        while True:
            has_succeeded, response = self.attempt(caller, path, body)
            if has_succeeded:
                return response
            assert response["effect"] != "none", f"{path} {body} was refused: {response}"
            assert time.monotonic() < deadline, f"{path} {body} kept failing: {response}"

            self.retries += 1
            time.sleep(max(backoff_ms, response.get("retry_after_ms") or 0) / 1000)
            backoff_ms = min(2 * backoff_ms, 1000)


def new_order_id() -> str:
    """Returns a UUID of version 7."""
    now_ms = time.time_ns() // 1_000_000
    random = secrets.token_hex(9)
    return str(uuid.UUID(f"{now_ms:012x}7{random[:3]}8{random[3:]}"))


def purchase(client: Client, account: str) -> dict[str, object]:
    started = time.monotonic()
    client.retries = 0
    order_id = new_order_id()

    order = dict(order_id=order_id, account_id=account, series_code="CPN", quantity=QUANTITY)
    amount = client.call("shop", "/v1/orders", order)["amount_idr"]

    payment = dict(gateway="bank", payment_id=order_id, order_id=order_id, amount_idr=amount)
    paid = client.call("bank", "/v1/payments", payment)
    assert paid["outcome"] == "applied", f"the payment of {order_id} issued nothing: {paid}"

    return {
        "order_id": order_id,
        "first_number": paid["serials"]["first_number"],
        "retries": client.retries,
        "seconds": time.monotonic() - started,
    }


def buy(url: str) -> None:
    stop = Event()

    def run_buyer(number: int) -> None:
        try:
            client = Client(url)
            while not stop.is_set() and not select.select([sys.stdin], [], [], PAUSE_S)[0]:
                record = purchase(client, f"shop.buyer-{number}")
                with PURCHASES.open("a") as file:
                    file.write(json.dumps(record) + "\n")
        finally:
            stop.set()

    with ThreadPoolExecutor(BUYERS) as pool:
        list(pool.map(run_buyer, range(BUYERS)))


def check(url: str) -> None:
    client = Client(url)
    purchases = [json.loads(line) for line in PURCHASES.read_text().splitlines()]
    assert purchases, "nothing was bought"

    sold: set[int] = set()
    for record in purchases:
        order = client.call("shop", f"/v1/orders/{record['order_id']}")["order"]
        assert order["state"] == "issued", f"a paid order is not issued: {order}"

        first = order["serials"]["first_number"]
        numbers = range(first, first + order["serials"]["quantity"])
        assert first == record["first_number"], f"the serials of {record} have changed: {order}"
        assert len(numbers) == QUANTITY, f"an order has the wrong number of serials: {order}"
        assert sold.isdisjoint(numbers), f"a serial was sold twice: {order}"
        sold.update(numbers)

    retries = sum(record["retries"] for record in purchases)
    slowest = max(record["seconds"] for record in purchases)
    print(f"{len(purchases)} purchases, all issued; {retries} retries; slowest {slowest:.2f} s")


if __name__ == "__main__":
    action, balancer_url = sys.argv[1:]
    {"buy": buy, "check": check}[action](balancer_url)
