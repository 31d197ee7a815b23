import uuid
from collections.abc import Iterator

import pytest
from cluster import Cluster

from kv_client import Client


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    cluster = Cluster(tmp_path_factory.mktemp("kv"))
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.run("dev down")


@pytest.fixture(scope="session")
def kv(cluster: Cluster) -> Iterator[Client]:
    with cluster.connect() as client:
        yield client


@pytest.fixture(params=["node", "router"])
def endpoint(cluster: Cluster, request: pytest.FixtureRequest) -> str:
    return cluster.router if request.param == "router" else cluster.nodes[0]


@pytest.fixture
def routed(cluster: Cluster, endpoint: str) -> Iterator[Client]:
    """A client of a node, and then one of the router."""
    with cluster.connect([endpoint]) as client:
        yield client


@pytest.fixture
def key() -> str:
    """A key or prefix that no other test uses."""
    return uuid.uuid4().hex


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """The tests that kill nodes run last."""
    items.sort(key=lambda item: item.path.name == "test_dead_nodes.py")


def pytest_unconfigure(config: pytest.Config) -> None:
    """Prints the line that `.ci/run` counts."""
    stats = config.pluginmanager.getplugin("terminalreporter").stats
    passed, failed, errors = (len(stats.get(name, ())) for name in ("passed", "failed", "error"))
    print(f"{passed} passed, {failed + errors} failed")
