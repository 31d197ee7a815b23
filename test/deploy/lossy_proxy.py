"""Passes calls to n1 of the secure cluster, and loses the reply to every second transaction."""

import os
from concurrent.futures import ThreadPoolExecutor
from itertools import count
from pathlib import Path

import grpc


def read(*paths):
    return [Path(path).read_bytes() for path in paths]


login = grpc.ssl_channel_credentials(*read("app/ca.crt", "app/app.key", "app/app.crt"))
node = grpc.secure_channel("127.0.0.1:7401", login)
transactions = count(1)


class Relay(grpc.GenericRpcHandler):
    def service(self, call):
        def relay(request, context):
            try:
                replies = list(node.unary_stream(call.method)(request, timeout=30))
            except grpc.RpcError as error:
                context.set_trailing_metadata(error.trailing_metadata())
                context.abort(error.code(), error.details())
            if call.method.endswith("/Transact") and (number := next(transactions)) % 2:
                print("lost", number // 2 + 1, flush=True)
                context.abort(grpc.StatusCode.UNAVAILABLE, "the reply was lost")
            return iter(replies)

        return grpc.unary_stream_rpc_method_handler(relay)


own = Path(os.environ["XDG_STATE_HOME"]) / "kv/dev/certs/nodes/n1"
server = grpc.server(ThreadPoolExecutor(2), [Relay()])
credentials = grpc.ssl_server_credentials([read(own / "node.key", own / "node.crt")])
port = server.add_secure_port("127.0.0.1:0", credentials)
server.start()
print(f"127.0.0.1:{port}", flush=True)
server.wait_for_termination()
