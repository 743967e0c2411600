#!/usr/bin/env python3
"""Buys a stamp for each PDF over gRPC, has a sealer add it, and keeps going while machines fail.

Usage: purchase.py [PDF ...]

README.md says how to generate the stubs, and lists the settings.
"""

import hashlib
import http.client
import json
import os
import random
import socket
import ssl
import sys
import time
import uuid
from collections.abc import Callable
from contextlib import closing
from functools import cache
from pathlib import Path
from typing import TypeVar, cast
from urllib.parse import urlsplit

import grpc
from google.rpc import error_details_pb2  # type: ignore[import-untyped]
from grpc_status import rpc_status
from stampede.v1 import issuance_pb2 as api
from stampede.v1.issuance_pb2_grpc import IssuanceServiceStub

ATTEMPT_TIMEOUT_S = 2.0
SEALER_CONNECT_TIMEOUT_S = 1.0
SEALER_TIMEOUT_S = 60.0
RETRY_FOR_S = 120.0
BACKOFF_MIN_S = 0.05
BACKOFF_MAX_S = 2.0

Request = TypeVar("Request")
Response = TypeVar("Response")

# The time of each sealer's latest failure. All purchases share it, so that they avoid a dead sealer.
sealer_failed_at: dict[str, float] = {}


class PurchaseError(Exception):
    """The purchase cannot go on."""


class AttemptError(Exception):
    """One attempt failed. Its effect says whether to send the request again."""

    def __init__(self, reason: str, effect: str, detail: str | None, retry_after_s: float = 0.0) -> None:
        super().__init__(f"{reason}: {detail}")
        self.reason, self.effect, self.retry_after_s = reason, effect, retry_after_s


def connect(key_file: str | None) -> IssuanceServiceStub:
    """Opens a channel to a load balancer or to all nodes, with connections that no other channel shares."""
    addresses = []
    for server in os.getenv("STAMPEDE_SERVER", "127.0.0.1:7700,127.0.0.1:7710,127.0.0.1:7720").split(","):
        host, _, port = server.strip().partition(":")
        addresses.append(f"{socket.gethostbyname(host)}:{port or 7700}")
    target = "ipv4:" + ",".join(addresses)

    # There is no retry policy, because gRPC would retry by status code and hide an unknown effect.
    service_config: dict[str, object] = {"loadBalancingConfig": [{"round_robin": {}}]}
    if len(addresses) > 1:
        # Skip nodes that are not ready. Behind a balancer, one such node would stop all calls.
        service_config["healthCheckConfig"] = {"serviceName": ""}

    options = [
        ("grpc.service_config", json.dumps(service_config)),
        # An `ipv4:A,B,C` target needs this option. Without it gRPC sends "A,B,C" as the authority,
        # and the server's HTTP/2 library rejects an authority with several ports. With TLS, this
        # is also the name that every server's certificate must have.
        ("grpc.default_authority", os.getenv("STAMPEDE_TLS_NAME", "localhost")),
        # Pings detect a dead or frozen node within 2 s, even while the channel is idle.
        ("grpc.keepalive_time_ms", 1000),
        ("grpc.keepalive_timeout_ms", 1000),
        ("grpc.keepalive_permit_without_calls", 1),
        ("grpc.http2.ping_timeout_ms", 1000),
        ("grpc.http2.max_pings_without_data", 0),
        # Despite its name, this is the timeout for connecting, which is 20 s by default.
        ("grpc.min_reconnect_backoff_ms", 1000),
        # By default, channels with the same target and options share their connections.
        ("grpc.use_local_subchannel_pool", 1),
        # By default, a node that is back may stay unused for two minutes.
        ("grpc.max_reconnect_backoff_ms", 2000),
    ]

    tls_dir = os.getenv("STAMPEDE_TLS_DIR")
    if not tls_dir:
        if key_file:
            raise PurchaseError("an API key needs TLS: set STAMPEDE_TLS_DIR to a folder with ca.crt")
        return IssuanceServiceStub(grpc.insecure_channel(target, options))
    credentials = grpc.ssl_channel_credentials(Path(tls_dir, "ca.crt").read_bytes())
    if key_file:
        bearer = grpc.access_token_call_credentials(Path(key_file).read_text().strip())
        credentials = grpc.composite_channel_credentials(credentials, bearer)
    return IssuanceServiceStub(grpc.secure_channel(target, credentials, options))


def classify(error: grpc.RpcError) -> AttemptError:
    """Reads an error's reason, its effect, and the time that the server asks to wait."""
    info, delay = error_details_pb2.ErrorInfo(), error_details_pb2.RetryInfo()
    if status := rpc_status.from_call(cast(grpc.Call, error)):
        for detail in status.details:
            # Each leaves its argument unchanged if the detail has another type.
            detail.Unpack(info)
            detail.Unpack(delay)
    if info.domain != "stampede":
        # It comes from the connection or the library, so its code says nothing about the effect.
        return AttemptError(error.code().name, "unknown", error.details())
    effect = info.metadata.get("effect", "unknown")
    return AttemptError(info.reason, effect, error.details(), delay.retry_delay.ToMilliseconds() / 1000)


def retry(attempt: Callable[[], Response]) -> Response:
    """Repeats the same request until it has a result or is refused."""
    deadline, backoff_s = time.monotonic() + RETRY_FOR_S, BACKOFF_MIN_S
    in_doubt = False
    while True:
        try:
            return attempt()
        except AttemptError as error:
            reason, effect, retry_after_s = error.reason, error.effect, error.retry_after_s
            # A later error does not undo an attempt whose effect is unknown.
            in_doubt |= effect == "unknown"
            if effect == "none" or time.monotonic() > deadline:
                doubt = "; an attempt may have taken effect, so look it up by its id" if in_doubt else ""
                raise PurchaseError(f"{error}{doubt}") from error
        # The jitter keeps the clients of one outage from returning all at once.
        delay_s = max(retry_after_s, random.uniform(backoff_s / 2, backoff_s))
        print(f"{reason} (effect {effect}): retrying in {delay_s:.2f} s", file=sys.stderr)
        time.sleep(delay_s)
        backoff_s = min(2 * backoff_s, BACKOFF_MAX_S)


def call(method: "grpc.UnaryUnaryMultiCallable[Request, Response]", request: Request) -> Response:
    def attempt() -> Response:
        try:
            return method(request, timeout=ATTEMPT_TIMEOUT_S)
        except grpc.RpcError as error:
            raise classify(error) from error

    return retry(attempt)


@cache
def tls_context(tls_dir: str | None) -> ssl.SSLContext:
    """Trusts the public CAs and the cluster's. Loading them is too slow to repeat for each document."""
    context = ssl.create_default_context()
    if tls_dir:
        context.load_verify_locations(Path(tls_dir, "ca.crt"))
    return context


def connect_sealer(address: str) -> http.client.HTTPConnection:
    tls_dir = os.getenv("STAMPEDE_TLS_DIR")
    url = urlsplit(address if "://" in address else f"{'https' if tls_dir else 'http'}://{address}")
    if url.scheme == "http":
        return http.client.HTTPConnection(url.netloc, timeout=SEALER_CONNECT_TIMEOUT_S)
    return http.client.HTTPSConnection(url.netloc, timeout=SEALER_CONNECT_TIMEOUT_S, context=tls_context(tls_dir))


def seal(route: str, original: bytes) -> tuple[bytes, http.client.HTTPMessage]:
    """Sends a PDF to a sealer that works. Returns the stamped file and the response's headers."""
    sealers = os.getenv("STAMPEDE_SEALER", "127.0.0.1:7705").split(",")
    headers = {"Content-Type": "application/pdf"}
    if key_file := os.getenv("STAMPEDE_API_KEY_FILE"):
        headers["Authorization"] = f"Bearer {Path(key_file).read_text().strip()}"

    def send(sealer: str) -> tuple[bytes, http.client.HTTPMessage]:
        with closing(connect_sealer(sealer.strip())) as connection:
            try:
                if len(sealers) > 1:
                    # A frozen sealer still accepts connections, so check that this one responds.
                    connection.request("HEAD", "/docs")
                    connection.getresponse().read()
                if not connection.sock:
                    connection.connect()

                connection.sock.settimeout(SEALER_TIMEOUT_S)
                connection.request("POST", route, original, headers)
                response = connection.getresponse()
                body = response.read()
            except (OSError, http.client.HTTPException) as error:
                raise AttemptError(type(error).__name__, "unknown", str(error)) from error
        if response.status == 200:
            return body, response.headers
        if response.headers.get_content_type() != "application/problem+json":
            # It comes from a proxy, which may have passed the request on.
            raise AttemptError(f"HTTP {response.status}", "unknown", response.reason)
        problem = json.loads(body)
        raise AttemptError(problem["reason"], problem["effect"], problem["detail"], problem.get("retry_after_ms", 0) / 1000)

    def attempt() -> tuple[bytes, http.client.HTTPMessage]:
        sealer = min(sealers, key=lambda address: sealer_failed_at.get(address, 0.0))
        try:
            return send(sealer)
        except AttemptError as error:
            if error.effect != "none":
                sealer_failed_at[sealer] = time.monotonic()
            raise

    return retry(attempt)


def new_order_id() -> str:
    """Returns a UUID of version 7: the time, then random bits. Python 3.14 has uuid.uuid7."""
    time_and_version = (time.time_ns() // 1_000_000) << 4 | 7
    return str(uuid.UUID(int=time_and_version << 76 | uuid.uuid4().int % (1 << 76)))


def purchase(portal: IssuanceServiceStub, gateway: IssuanceServiceStub, document: Path) -> None:
    # A real portal stores both before the first attempt, so that it can resume after a crash.
    original, order_id = document.read_bytes(), new_order_id()
    print(f"order    {order_id}", flush=True)
    order = api.PlaceOrderRequest(order_id=order_id, account_id="shop.buyer-1", series_code="CPN", quantity=1)
    placed = call(portal.PlaceOrder, order)
    # A retry succeeds also if the order was meanwhile paid or cancelled, or has expired.
    if placed.present.order.state != api.ORDER_STATE_AWAITING_PAYMENT:
        raise PurchaseError(f"the order must not be charged: {api.OrderState.Name(placed.present.order.state)}")

    # In production the gateway's webhook records the payment.
    payment = api.RecordPaymentRequest(
        gateway="bank", payment_id=f"pay-{order_id}", order_id=order_id, amount_idr=placed.amount_idr
    )
    outcome = call(gateway.RecordPayment, payment).outcome
    # A payment that issues no stamps is recorded too, as a refund due.
    if outcome != api.PAYMENT_OUTCOME_APPLIED:
        raise PurchaseError(f"the payment issued no stamps: {api.PaymentOutcome.Name(outcome)}")

    # With a reference, a retry cannot use a second stamp, even if it has other bytes by mistake.
    stamped, headers = seal(f"/v1/orders/{order_id}/documents?document_ref=letter-{order_id}", original)
    code = headers["Stampede-Code"]
    print(f"stamp    {code}")
    Path(f"{code}.pdf").write_bytes(stamped)
    Path(f"{code}.receipt").write_text(f"{headers['Stampede-Recovery-Receipt']}\n")
    print(f"file     {code}.pdf")

    # Verification sends only the file's hash.
    sha256 = hashlib.sha256(stamped).digest()
    found = call(portal.VerifySerial, api.VerifySerialRequest(code=code, document_sha256=sha256))
    print(f"verified {api.SerialStatus.Name(found.status)}, on this document: {found.seal_matches}", flush=True)
    if not found.seal_matches:
        raise PurchaseError("the ledger does not know the stamped file")


def main() -> None:
    portal_key = os.getenv("STAMPEDE_API_KEY_FILE")
    # A node slows down a connection whose orders it sheds, so payments have their own.
    portal, gateway = connect(portal_key), connect(os.getenv("GATEWAY_API_KEY_FILE") or portal_key)
    for document in sys.argv[1:] or [str(Path(__file__).with_name("letter.pdf"))]:
        purchase(portal, gateway, Path(document))


if __name__ == "__main__":
    try:
        main()
    except (PurchaseError, OSError) as error:
        sys.exit(f"error: {error}")
