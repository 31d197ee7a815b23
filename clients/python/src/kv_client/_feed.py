"""The change feed."""

from collections import deque
from collections.abc import Callable, Iterator
from typing import NamedTuple

from ._generated import kv_pb2 as pb
from ._values import Entry, entry_of


class Change(NamedTuple):
    """The state of a key after a change."""

    key: bytes
    entry: Entry | None
    """None if the key was deleted, or has expired."""


class Feed(Iterator[Change]):
    """The changes of a namespace. Quick changes of a key may merge, and some may come twice."""

    def __init__(
        self, request: pb.ChangesRequest, fetch: Callable[[pb.ChangesRequest], pb.ChangesResponse]
    ) -> None:
        self._request = request
        self._fetch = fetch
        self._pending: deque[pb.Change] = deque()
        self._page_start = request.cursor
        self._is_over = False
        if not request.cursor:
            # The first page is empty, and fixes where the feed begins.
            self._next_page()

    @property
    def cursor(self) -> str:
        """Where a new feed continues. Save it after you have handled a change."""
        return self._page_start if self._pending else self._request.cursor

    def __next__(self) -> Change:
        while not self._pending:
            if self._is_over:
                raise StopIteration
            self._next_page()
        change = self._pending.popleft()
        return Change(change.key, None if change.deleted else entry_of(change.key, change))

    def _next_page(self) -> None:
        page = self._fetch(self._request)
        self._pending.extend(page.changes)
        self._page_start = self._request.cursor
        self._request.cursor = page.cursor
        self._request.continues = True
        self._is_over = page.caught_up and not self._request.follow
