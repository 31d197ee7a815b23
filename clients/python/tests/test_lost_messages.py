import contextlib
import time
from collections.abc import Callable

import grpc
import pytest
from cluster import Cluster, Deliver, Fault

from kv_client import Client, ConditionFailedError, OutcomeUnknownError, Transaction

WRITES = {"Put", "Delete", "Transact", "Commit"}


def first_write(fault: Callable[[Deliver], object]) -> Fault:
    """Hands the first write to `fault`, and leaves it without a reply."""
    faults = [fault]

    def relay(method: str, deliver: Deliver) -> bytes | None:
        if method not in WRITES or not faults:
            return deliver()
        faults.pop()(deliver)
        return None

    return relay


def increment(t: Transaction, key: str) -> int:
    count = int(t.get(key) or 0) + 1
    t.put(key, str(count))
    return count


@pytest.mark.parametrize(
    "write",
    [
        lambda kv, key: kv.add(key, 1),
        lambda kv, key: kv.add(key, 1, id=key),
        lambda kv, key: kv.put(key, "1"),
        lambda kv, key: kv.put(key, "1", if_absent=True),
        lambda kv, key: kv.transaction(lambda t: increment(t, key)),
        lambda kv, key: kv.transaction(lambda t: increment(t, key), id=key),
        lambda kv, key: kv.transaction(lambda t: t.add(key, 1) or t.add(key * 2, 1) or True),
    ],
)
def test_a_write_whose_reply_is_lost_applies_once(
    cluster: Cluster, kv: Client, endpoint: str, key: str, write: Callable[[Client, str], object]
) -> None:
    fault = first_write(lambda deliver: (deliver(), kv.add(key, 10)))
    with cluster.behind_proxy(fault, endpoint) as lossy:
        assert write(lossy, key)
    assert int(kv.get(key) or 0) == 11


def test_a_repeated_put_never_replaces_a_later_one(cluster: Cluster, kv: Client, key: str) -> None:
    kv = kv.with_options(namespace="default")
    fault = first_write(lambda deliver: (deliver(), kv.put(key, "later", level="all")))
    with cluster.behind_proxy(fault) as lossy, pytest.raises(OutcomeUnknownError):
        lossy.with_options(namespace="default").put(key, "first")
    assert [entry.text() for entry in kv.scan(key)] == ["later"]


@pytest.mark.parametrize("namespace", ["default", "serial"])
def test_a_slow_clock_loses_no_write(
    cluster: Cluster, kv: Client, key: str, namespace: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    kv = kv.with_options(namespace=namespace)
    kv.put(key, "first")
    an_hour_ago = time.time_ns() - 3600 * 10**9
    monkeypatch.setattr(time, "time_ns", lambda: an_hour_ago)
    with cluster.connect() as slow:
        slow.with_options(namespace=namespace).put(key, "second")
    assert [entry.text() for entry in kv.scan(key)] == ["second"]


def test_a_late_copy_of_a_commit_does_not_apply_beside_the_next_run(
    cluster: Cluster, kv: Client, endpoint: str, key: str
) -> None:
    held: list[Deliver] = []

    def hold_and_conflict(deliver: Deliver) -> None:
        held.append(deliver)
        kv.put(f"{{{key}}}", "")

    def count(t: Transaction) -> None:
        t.scan(f"{{{key}}}")
        t.add(key, 1)

    with cluster.behind_proxy(first_write(hold_and_conflict), endpoint) as lossy:
        lossy.transaction(count)
        # The range is empty again, so the copy's condition holds.
        kv.delete(f"{{{key}}}")
        held[0]()
    assert int(kv.get(key) or 0) == 1


def test_a_late_copy_of_a_refused_write_does_not_apply(
    cluster: Cluster, kv: Client, key: str
) -> None:
    held: list[Deliver] = []
    kv.put(key, "")
    with cluster.behind_proxy(first_write(held.append)) as lossy:
        with pytest.raises(ConditionFailedError):
            lossy.put(key, "late", if_absent=True)
        kv.delete(key)
        with contextlib.suppress(grpc.RpcError):
            held[0]()
    assert kv.get(key) is None


def test_the_outcome_is_unknown_if_every_reply_is_lost(cluster: Cluster, key: str) -> None:
    with cluster.behind_proxy(lambda name, deliver: None if name in WRITES else deliver()) as lossy:
        lossy.get(key)
        with pytest.raises(OutcomeUnknownError) as end:
            lossy.with_options(timeout=0.5).add(key, 1)
    assert end.value.outcome == "unknown"
