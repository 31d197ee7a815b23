"""These tests leave their nodes dead, so they run last, and in this order."""

from concurrent.futures import Future, ThreadPoolExecutor
from itertools import count

from cluster import Cluster

from kv_client import Client, KvError, Transaction, UnavailableError


def starting_at_n1(cluster: Cluster) -> Client:
    client = cluster.connect()
    client._nodes._current = 0
    return client


def test_the_pause_of_a_node_fails_no_call(cluster: Cluster, key: str) -> None:
    with starting_at_n1(cluster) as kv:
        kv.add(key, 1)
        cluster.run("dev pause n1")
        try:
            assert kv.add(key, 1) == 2
        finally:
            cluster.run("dev resume n1")
        assert int(kv.get(key) or 0) == 2


def test_the_death_of_a_node_fails_no_call(cluster: Cluster, kv: Client, key: str) -> None:
    def transfer(t: Transaction) -> None:
        t.put(f"{key}a", str(int(t.get(f"{key}a") or 0) - 1))
        t.add(f"{key}b", 1)

    def transfer_until(killed: Future[str]) -> int:
        with starting_at_n1(cluster) as own:
            for made in count(1):
                was_done = killed.done()
                own.transaction(transfer)
                if was_done:
                    return made
        raise AssertionError

    keys = [f"item:{key}{n}".encode() for n in range(4)]
    for one in keys:
        kv.put(one, bytes(1 << 20))
    with (
        starting_at_n1(cluster) as reader,
        reader.snapshot() as snapshot,
        ThreadPoolExecutor(5) as pool,
    ):
        feed = reader.changes(f"{key}b")
        scan = snapshot.scan(f"item:{key}")
        first = next(scan)
        killed = pool.submit(cluster.run, "dev kill n1")
        made = sum(pool.map(transfer_until, [killed] * 4))
        killed.result()
        assert sorted(entry.key for entry in [first, *scan]) == keys
        assert [int(one or 0) for one in reader.get_many([f"{key}a", f"{key}b"])] == [-made, made]
        assert any(int(change.entry or 0) == made for change in feed)


def test_a_write_without_a_quorum_is_refused(cluster: Cluster, kv: Client, key: str) -> None:
    cluster.run("dev kill n2")

    def error_of_put() -> KvError | None:
        try:
            kv.with_options(namespace="default", timeout=1).put(key, "")
        except KvError as error:
            return error
        return None

    # Until n3 has noticed that its peers are down, it tries them.
    errors = (error_of_put() for _ in range(30))
    assert any(type(one) is UnavailableError and one.code == "KV_UNAVAILABLE" for one in errors)
