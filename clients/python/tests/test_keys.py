import pickle
import re
import tomllib
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from json import loads
from typing import Any

import pytest
from cluster import ROOT, Cluster

from kv_client import (
    Client,
    ConditionFailedError,
    ForbiddenError,
    KvError,
    SnapshotEndedError,
    UnavailableError,
    UsageError,
)


@pytest.mark.parametrize("namespace", ["default", "serial"])
def test_keeps_bytes_and_tells_an_empty_value_from_none(kv: Client, namespace: str) -> None:
    kv = kv.with_options(namespace=namespace)
    version = kv.put(b"\xff\0", "")
    entry = kv.get(bytearray(b"\xff\0"))
    assert entry
    assert (entry.key, entry.value, entry.version) == (b"\xff\0", b"", version)
    assert kv.get_many(["missing", b"\xff\0", "missing"]) == [None, entry, None]
    kv.delete(b"\xff\0")
    assert kv.get(b"\xff\0") is None


def test_passes_on_levels_and_times_to_live(kv: Client, key: str) -> None:
    kv = kv.with_options(namespace="default")
    kv.put(key, '{"é": 1}', ttl=timedelta(hours=2), level="all")
    entry = kv.get(key, level="one")
    assert entry
    assert entry.json() == {"é": 1}
    assert entry.expires_at
    assert round((entry.expires_at - datetime.now(UTC)) / timedelta(hours=1)) == 2
    with pytest.raises(UsageError, match="KV_LEVEL_NOT_HERE"):
        kv.get(key, level="serial")


def test_reads_a_key_that_expires_after_the_last_datetime(kv: Client, key: str) -> None:
    kv.put(key, "", ttl=timedelta(days=365 * 8000))
    assert [one.expires_at and one.expires_at.year for one in kv.scan(key)] == [9999]


def test_writes_only_if_the_condition_holds(kv: Client, key: str) -> None:
    first = kv.put(key, "1", if_absent=True)
    second = kv.put(key, "2", if_version=first)
    with pytest.raises(ConditionFailedError):
        kv.put(key, "3", if_absent=True)
    with pytest.raises(ConditionFailedError) as refused:
        kv.delete(key, if_version=first)
    assert refused.value.outcome == "not_applied"
    kv.delete(key, if_version=second)
    assert kv.get(key) is None


def test_adds_once_for_an_id(kv: Client, key: str) -> None:
    assert [kv.add(key, 5, id=key), kv.add(key, -1), kv.add(key, 5, id=key)] == [5, 4, 5]
    assert int(kv.get(key) or 0) == 4


def test_hides_no_sibling(kv: Client, key: str) -> None:
    kv = kv.with_options(namespace="siblings")
    kv.put(key, "milk")
    kv.put(key, "tea")
    entry = kv.get(key)
    assert entry
    assert [one.values for one in kv.scan(key)] == [entry.values] == [(b"milk", b"tea")]
    with pytest.raises(KvError, match="KV_SIBLINGS"):
        entry.text()
    kv.put(key, "both", context=entry.context)
    assert [one.text() for one in kv.scan(key)] == ["both"]


def test_scans_in_pages_in_both_directions(routed: Client, key: str) -> None:
    keys = [f"{{{key}}}{n}".encode() for n in range(4)]
    kv = routed.with_options(namespace="default")
    for one in keys:
        kv.put(one, bytes(700_000))

    def scan(**options: Any) -> list[bytes]:
        return [entry.key for entry in kv.scan(f"{{{key}}}", **options)]

    assert scan() == keys
    assert scan(reverse=True, limit=3) == keys[:0:-1]
    assert scan(start=keys[1], end=keys[3]) == keys[1:3]
    assert scan(limit=0) == []


def test_a_snapshot_keeps_its_moment_until_its_owner_closes_it(routed: Client, key: str) -> None:
    routed.put(key, "old")
    with routed.snapshot() as snapshot:
        routed.put(key, "new")
        routed.put(f"{key}2", "new")
        with routed.snapshot(token=snapshot.token) as joined:
            assert joined.get(f"{key}2") is None
        assert [entry.text() for entry in snapshot.scan(key)] == ["old"]
    with pytest.raises(SnapshotEndedError):
        snapshot.get(key)


def test_gets_more_keys_than_fit_a_request(kv: Client, key: str) -> None:
    kv.put(f"{{{key}}}4000", "last")
    *absent, last = kv.get_many(f"{{{key}}}{n}" for n in range(4001))
    assert absent == [None] * 4000
    assert last


def test_a_feed_starts_at_its_call_and_continues_from_a_cursor(routed: Client, key: str) -> None:
    feed = routed.changes(key)
    routed.put(f"{key}a", "1")
    assert next(feed).entry == routed.get(f"{key}a")
    routed.put(f"{key}b", "2")
    routed.delete(f"{key}a")
    changes = dict(routed.changes(key, cursor=feed.cursor, follow=False))
    assert changes == {f"{key}a".encode(): None, f"{key}b".encode(): routed.get(f"{key}b")}


def test_a_cursor_within_a_page_skips_no_change(kv: Client, key: str) -> None:
    keys = {f"{{{key}}}{n}".encode() for n in range(3)}
    for one in keys:
        kv.put(one, "")
    feed = kv.changes(f"{{{key}}}", start="snapshot")
    first = next(feed)
    rest = kv.changes(f"{{{key}}}", cursor=feed.cursor, follow=False)
    assert {first.key, *dict(rest)} == keys


def test_logs_in_with_a_password(cluster: Cluster, endpoint: str, key: str) -> None:
    with cluster.connect_reader(endpoint) as reader:
        assert reader.get(key) is None
        with pytest.raises(ForbiddenError, match="writer"):
            reader.put(key, "")
    with cluster.connect_reader(endpoint, "wrong") as stranger, pytest.raises(ForbiddenError):
        stranger.get(key)


def test_sends_nothing_to_a_node_that_it_does_not_trust(cluster: Cluster) -> None:
    other = cluster.ca.parent / "users/admin.crt"
    with Client(cluster.nodes, ca=other, timeout=0.5) as kv, pytest.raises(UnavailableError) as end:
        kv.put("k", "v")
    copy = pickle.loads(pickle.dumps(end.value))
    assert (copy.code, copy.outcome) == ("KV_UNREACHABLE", "not_applied")


@pytest.mark.parametrize(
    ("call", "error", "text"),
    [
        (lambda kv: kv.put("", "v"), UsageError, "KV_KEY_INVALID"),
        (lambda kv: kv.put("k", bytes(2 << 20)), UsageError, "KV_VALUE_TOO_LARGE"),
        (lambda kv: kv.put("k", bytes(5 << 20)), UsageError, "KV_VALUE_TOO_LARGE"),
        (lambda kv: kv.put("k", 5), TypeError, "not int"),
        (lambda kv: kv.put("k", "v", ttl=0), ValueError, "above 0"),
        (lambda kv: kv.add("k", 0.5), TypeError, "integer"),
        (lambda kv: kv.get_many("key"), TypeError, "list of keys"),
        (lambda kv: kv.with_options(namespace="no").get("k"), UsageError, "KV_NAMESPACE_UNKNOWN"),
        (lambda _: Client("localhost"), ValueError, "HOST:PORT"),
        (lambda _: Client("http://localhost:1"), ValueError, "HOST:PORT"),
        (lambda _: Client("localhost:1", user="a", password="b"), ValueError, "TLS"),
    ],
)
def test_refuses_bad_input(
    kv: Client, call: Callable[[Client], object], error: type[Exception], text: str
) -> None:
    with pytest.raises(error, match=text):
        call(kv)


def test_the_readme_prints_what_its_comments_say(
    cluster: Cluster, capsys: pytest.CaptureFixture[str]
) -> None:
    page = (ROOT / "clients/python/README.md").read_text()
    cluster.run(re.findall(r"^npx kv (.*)", page, re.MULTILINE)[0])
    program = "".join(re.findall(r"```python\n(.*?)```", page, re.DOTALL))
    with cluster.connect() as kv:
        own = re.sub(r"Client\(\[.*?\], ", "kv.with_options(", program)
        exec(own, {"kv": kv})
    assert capsys.readouterr().out.splitlines() == re.findall(r"print\(.*  # (.*)", program)


def test_has_the_version_of_kv() -> None:
    project = tomllib.loads((ROOT / "clients/python/pyproject.toml").read_text())["project"]
    assert project["version"] == loads((ROOT / "package.json").read_text())["version"]
