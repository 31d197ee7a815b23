"""A real, secure cluster of three nodes and a router, and a proxy that loses messages."""

import json
import os
import subprocess
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import grpc

from kv_client import Client

ROOT = Path(__file__).parents[3]
PASSWORD = "pässword: one"
# A busy machine must not fail a test.
TIMEOUT = 60

type Deliver = Callable[[], bytes]
type Fault = Callable[[str, Deliver], bytes | None]
"""Gets a method's name, and a function that sends the request. Returning None loses the reply."""


class Cluster:
    def __init__(self, home: Path) -> None:
        self._home = home
        certs = home / "kv/dev/certs"
        self.ca = certs / "ca.crt"
        self._cert = certs / "users/admin.crt"
        self._key = certs / "users/admin.key"

    def start(self) -> None:
        started = json.loads(self.run("dev up --secure --router --json"))["result"]
        self.nodes: list[str] = [node["listen"] for node in started["nodes"]]
        self.router: str = started["router"]["listen"]
        self.run("namespace create serial --mode serial --changes 1h")
        self.run("namespace create siblings --mode siblings")
        self.run("user create reader --role reader -n serial --new-password-file password")

    def run(self, command: str) -> str:
        password = self._home / "password"
        password.touch(0o600)
        password.write_text(PASSWORD)
        env = {name: value for name, value in os.environ.items() if not name.startswith("KV_")}
        env |= {"XDG_STATE_HOME": str(self._home), "XDG_CONFIG_HOME": str(self._home)}
        program = ["node", str(ROOT / "bin/run.js"), *command.split()]
        return subprocess.check_output(program, cwd=self._home, env=env, text=True, timeout=180)

    def connect(self, endpoints: Sequence[str] = ()) -> Client:
        return Client(
            endpoints or self.nodes,
            namespace="serial",
            timeout=TIMEOUT,
            ca=self.ca,
            cert=self._cert,
            key=self._key,
        )

    def connect_reader(self, endpoint: str, password: str = PASSWORD) -> Client:
        return Client(
            endpoint,
            namespace="serial",
            timeout=TIMEOUT,
            ca=self.ca,
            user="reader",
            password=password,
        )

    @contextmanager
    def behind_proxy(self, fault: Fault, endpoint: str | None = None) -> Iterator[Client]:
        """Yields a client without TLS, whose calls of the data service all pass `fault`."""
        files = [path.read_bytes() for path in (self.ca, self._key, self._cert)]
        node = grpc.secure_channel(endpoint or self.nodes[0], grpc.ssl_channel_credentials(*files))

        def relay(path: str, request: bytes, context: grpc.ServicerContext) -> bytes:
            def deliver() -> bytes:
                send: grpc.UnaryUnaryMultiCallable[bytes, bytes] = node.unary_unary(path)
                return send(request, timeout=TIMEOUT)

            try:
                is_data = path.startswith("/kv.v1.Kv/")
                reply = fault(path.rpartition("/")[2], deliver) if is_data else deliver()
            except grpc.RpcError as error:
                context.set_trailing_metadata(error.trailing_metadata())  # type: ignore[arg-type]
                context.abort(error.code(), error.details() or "")
            if reply is None:
                context.abort(grpc.StatusCode.UNAVAILABLE, "the reply was lost")
            return reply

        class Relay(grpc.GenericRpcHandler):
            def service(self, call: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler[bytes, bytes]:
                return grpc.unary_unary_rpc_method_handler(
                    lambda request, context: relay(call.method, request, context)
                )

        with node, ThreadPoolExecutor(4) as pool:
            server = grpc.server(pool, [Relay()])
            address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
            server.start()
            try:
                with Client(address, namespace="serial", timeout=TIMEOUT) as client:
                    yield client
            finally:
                server.stop(None)
