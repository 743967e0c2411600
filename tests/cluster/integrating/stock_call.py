"""One call with stock grpcio, for the options that the example does not use.

Usage: stock_call.py TARGET [gzip]. Prints the price of an order, or the code of the failure.
"""

import sys

import grpc
from stampede.v1 import issuance_pb2 as api
from stampede.v1.issuance_pb2_grpc import IssuanceServiceStub

compression = grpc.Compression.Gzip if sys.argv[2:] == ["gzip"] else None
stub = IssuanceServiceStub(grpc.insecure_channel(sys.argv[1], compression=compression))
# gRPC sends a message uncompressed unless compression makes it smaller.
order = api.PlaceOrderRequest(
    order_id="00000000-0000-7000-8000-000000000000", account_id="a" * 64, series_code="CPN", quantity=2
)
try:
    print(stub.PlaceOrder(order, timeout=60).amount_idr)
except grpc.RpcError as error:
    print(error.code().name)
