import json
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

import pytest
from cluster import Cluster

from kv_client import Client, ForbiddenError, Transaction, UsageError


def deposit(t: Transaction, account: str, amount: int) -> int:
    balance = int(t.get(account) or 0) + amount
    t.put(account, str(balance))
    return balance


@contextmanager
def four_writers(write: Callable[[], object]) -> Iterator[None]:
    is_over = threading.Event()

    def repeat() -> None:
        while not is_over.is_set():
            write()

    with ThreadPoolExecutor(4) as pool:
        writers = [pool.submit(repeat) for _ in range(4)]
        try:
            yield
        finally:
            is_over.set()
        for writer in writers:
            writer.result()


def test_pairs_of_reads_beside_four_writers_are_never_torn(
    cluster: Cluster, kv: Client, endpoint: str, key: str
) -> None:
    ada, bob = f"{{{key}a}}", f"{{{key}b}}"

    def transfer(t: Transaction) -> None:
        t.add(ada, -1)
        t.add(bob, 1)

    def get(t: Transaction) -> list[int]:
        return [int(t.get(ada) or 0), int(t.get(bob) or 0)]

    def scan(t: Transaction) -> list[int]:
        return [int(entry) for entry in t.scan(ada) + t.scan(bob)]

    with cluster.connect_reader(endpoint) as reader, four_writers(lambda: kv.transaction(transfer)):
        pairs = [reader.transaction(read) for read in [get] * 20 + [scan] * 4]
        pairs += [[int(one or 0) for one in reader.get_many([ada, bob])] for _ in range(10)]
    assert {sum(pair) for pair in pairs} == {0}
    assert len({tuple(pair) for pair in pairs}) > 1


def test_a_deposit_on_a_busy_key_does_not_give_up(kv: Client, routed: Client, key: str) -> None:
    runs = []

    def slow_deposit(t: Transaction) -> None:
        runs.append(deposit(t, key, 1_000_000))
        # Without a turn, the writers would always come first.
        for n in range(3):
            t.get(f"{key}{n}")
        assert len(runs) < 50

    with four_writers(lambda: kv.add(key, 1)):
        for _ in range(3):
            routed.transaction(slow_deposit)
    assert int(kv.get(key) or 0) // 1_000_000 == 3


def test_rivals_lose_no_deposit(routed: Client, key: str) -> None:
    with ThreadPoolExecutor(8) as pool:
        sums = pool.map(lambda _: routed.transaction(lambda t: deposit(t, key, 1)), range(40))
        assert sorted(sums) == list(range(1, 41))


def test_holds_never_exceed_the_balance(routed: Client, key: str) -> None:
    holds = f"{{{key}}}:hold:"
    routed.put(key, "100")

    def hold(t: Transaction) -> Any:
        free = int(t.get(key) or 0) - sum(map(int, t.scan(holds)))
        return t.append(holds, "40") if free >= 40 else None

    with ThreadPoolExecutor(8) as pool:
        granted = filter(None, pool.map(lambda _: routed.transaction(hold), range(8)))
        keys = sorted(appended.key for appended in granted)
    assert keys == [entry.key for entry in routed.scan(holds)]
    assert len(keys) == 2


def meddled[T](
    kv: Client, function: Callable[[Transaction], T], meddle: Callable[[], object]
) -> list[T]:
    """Returns the result of each run. Another thread calls `meddle` at the end of the first."""
    results: list[T] = []

    def run(t: Transaction) -> None:
        results.append(function(t))
        if len(results) == 1:
            with ThreadPoolExecutor() as pool:
                pool.submit(meddle).result()

    kv.transaction(run)
    return results


@pytest.mark.parametrize(
    ("options", "new", "runs"),
    [
        ({}, "9", 2),
        ({"limit": 2}, "3", 2),
        ({"limit": 2}, "5", 1),
        ({"limit": 3}, "7", 1),
        ({"limit": 4}, "7", 2),
        ({"limit": 2, "reverse": True}, "7", 2),
        ({"limit": 2, "reverse": True}, "4", 2),
        ({"limit": 2, "reverse": True}, "3", 1),
    ],
)
def test_a_scan_conflicts_only_as_far_as_it_has_read(
    kv: Client, key: str, options: dict[str, Any], new: str, runs: int
) -> None:
    prefix = f"{{{key}}}"
    for name in "246":
        kv.put(prefix + name, "")

    def count(t: Transaction) -> None:
        t.put(key, str(len(t.scan(prefix, **options))))

    assert len(meddled(kv, count, lambda: kv.put(prefix + new, ""))) == runs


@pytest.mark.parametrize("reverse", [False, True])
def test_the_commit_checks_every_page_of_a_scan(kv: Client, key: str, reverse: bool) -> None:
    prefix = f"{{{key}}}"
    for name in "2468":
        kv.put(prefix + name, bytes(1 << 20))

    def count(t: Transaction) -> int:
        t.put(key, "")
        return len(t.scan(prefix, reverse=reverse))

    assert meddled(kv, count, lambda: kv.put(prefix + "5", "")) == [4, 5]


def test_reads_see_the_own_writes(kv: Client, key: str) -> None:
    a, b, c, d = (f"{{{key}}}{name}" for name in "abcd")
    for one in (a, b, d):
        kv.put(one, "1")

    def change(t: Transaction) -> list[int]:
        t.delete(a)
        t.add(b, 1)
        t.add(b, 1)
        t.put(c, "5", ttl=3600)
        t.add(c, 1)
        assert t.get(a) is None
        assert [int(entry) for entry in t.scan(f"{{{key}}}", start=b, end=d, reverse=True)] == [
            6,
            3,
        ]
        return [int(entry) for entry in t.scan(f"{{{key}}}", limit=3)]

    assert kv.transaction(change) == [3, 6, 1]
    stored = [(int(entry), bool(entry.expires_at)) for entry in kv.scan(f"{{{key}}}")]
    assert stored == [(3, False), (6, True), (1, False)]


def test_a_deleted_or_expired_key_is_no_conflict(kv: Client, key: str) -> None:
    kv.put(f"{key}a", "5")
    kv.delete(f"{key}a")
    kv.put(f"{key}b", "5", ttl=0.001)
    while kv.get(f"{key}b"):
        pass
    runs = meddled(kv, lambda t: deposit(t, f"{key}a", 1) + deposit(t, f"{key}b", 1), lambda: None)
    assert runs == [2]


def test_a_damaged_token_is_refused(routed: Client) -> None:
    with pytest.raises(UsageError, match="token"):
        Transaction(routed._call, "serial", b"\xff").get("k")


def test_an_error_writes_nothing(kv: Client, key: str) -> None:
    with pytest.raises(ZeroDivisionError):
        kv.transaction(lambda t: deposit(t, key, 1) / 0)
    assert kv.get(key) is None


def test_an_error_about_a_state_that_never_existed_is_not_raised(kv: Client, key: str) -> None:
    def raise_both(t: Transaction) -> None:
        t.put(f"{key}a", "1")
        t.put(f"{key}b", "1")

    def check(t: Transaction) -> None:
        first = t.get(f"{key}a")
        if first is None:
            with ThreadPoolExecutor() as pool:
                pool.submit(kv.transaction, raise_both).result()
        assert bool(first) == bool(t.get(f"{key}b"))

    kv.transaction(check)


def test_an_id_applies_once_but_a_run_without_writes_leaves_it_free(
    routed: Client, key: str
) -> None:
    assert routed.transaction(lambda t: t.get(key) or "absent", id=key) == "absent"
    with ThreadPoolExecutor(4) as pool:
        calls = [
            pool.submit(routed.transaction, lambda t: deposit(t, key, 5), id=key) for _ in "abcd"
        ]
    assert [call.result() for call in calls if call.result() is not None] == [5]
    assert routed.transaction(lambda _: 1 / 0, id=key) is None
    assert int(routed.get(key) or 0) == 5


def test_writes_thousands_of_keys(routed: Client, key: str) -> None:
    def fill(t: Transaction) -> None:
        for n in range(2500):
            t.put(f"{{{key}}}{n}", "")

    routed.transaction(fill)
    routed.transaction(lambda t: t.put(key, str(len(t.scan(f"{{{key}}}")))))
    assert int(routed.get(key) or 0) == 2500


def test_a_reader_cannot_commit(cluster: Cluster, endpoint: str, key: str) -> None:
    with cluster.connect_reader(endpoint) as reader:
        with pytest.raises(ForbiddenError):
            reader.transaction(lambda t: deposit(t, key, 1))
        for read in (lambda t: t.get(key), lambda t: t.scan("{tag}")):
            with pytest.raises(ForbiddenError):
                reader.with_options(namespace="default").transaction(read)


def test_leaves_no_snapshot_open(cluster: Cluster, kv: Client, key: str) -> None:
    kv.transaction(lambda t: t.scan(f"{{{key}a}}") + t.scan(f"{{{key}b}}"))
    jobs = json.loads(cluster.run("job list --json"))["result"]["jobs"]
    assert [job for job in jobs if job["kind"] == "snapshot"] == []


async def asynchronous(t: Transaction) -> None:
    t.put("k", "v")


@pytest.mark.parametrize(
    ("function", "error"),
    [
        (lambda kv, _: kv.get("k"), RuntimeError),
        (lambda kv, _: kv.with_options(namespace="default").put("k", "v"), RuntimeError),
        (lambda kv, _: kv.transaction(lambda _: None), RuntimeError),
        (lambda _, t: t.append("{log}", "v").key, RuntimeError),
        (lambda _, t: (t.append("{log}", "v"), t.scan("{log}")), RuntimeError),
        (lambda _, t: t.scan("untagged"), UsageError),
        (lambda _, t: t.scan("{}"), UsageError),
        (lambda _, t: (t.put(key, "v") for key in "ab"), TypeError),
        (lambda _, t: asynchronous(t), TypeError),
    ],
)
def test_refuses_what_could_not_take_part(
    kv: Client, function: Callable[[Client, Transaction], object], error: type[Exception]
) -> None:
    with pytest.raises(error):
        kv.transaction(lambda t: function(kv, t))


def test_refuses_a_late_write_and_a_namespace_in_another_mode(kv: Client) -> None:
    with pytest.raises(RuntimeError):
        kv.transaction(lambda t: t).put("k", "v")
    for read in (lambda t: t.get("k"), lambda t: t.scan("{tag}")):
        with pytest.raises(UsageError, match="serial"):
            kv.with_options(namespace="default").transaction(read)
