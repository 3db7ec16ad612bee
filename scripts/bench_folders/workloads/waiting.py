"""Bounded waits, and the ways in which a system can fail a workload."""

import time
from collections.abc import Callable


class Failed(Exception):
    """A system failed a workload. The summary goes into the table, and the details to standard error."""

    def __init__(self, summary: str, details: str = "") -> None:
        super().__init__(summary)
        self.summary, self.details = summary, details


class TimedOut(Failed):
    """A system did not finish within the limit. This is a result, so it does not change the exit status."""

    def __init__(self, limit: float) -> None:
        super().__init__(f"not done in {limit:g} s")


def until(done: Callable[[], object], limit: float, interval: float = 0.01) -> None:
    deadline = time.monotonic() + limit
    while not done():
        if time.monotonic() > deadline:
            raise TimedOut(limit)
        time.sleep(interval)
