"""Assertions, bounded waits and progress output."""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

# Seconds. Only a failing check waits this long.
TIMEOUT = 60.0


class LabError(Exception):
    """A check has failed, or cannot be run."""


def require(condition: object, problem: str) -> None:
    if not condition:
        raise LabError(problem)


def eventually(check: Callable[[], object], timeout: float = TIMEOUT) -> None:
    """Repeats a check until it raises no LabError, and passes the last one on after the timeout."""
    deadline = time.monotonic() + timeout
    while True:
        try:
            check()
        except LabError as error:
            if time.monotonic() > deadline:
                raise LabError(f"after {timeout:.0f} s: {error}") from None
            time.sleep(0.1)
        else:
            return


@contextmanager
def step(title: str) -> Iterator[None]:
    """Prints the outcome and duration of a part of a run."""
    start = time.monotonic()
    outcome = "FAIL"
    try:
        yield
        outcome = "ok"
    except Exception as error:
        title += f": {error}"
        raise
    finally:
        print(f"{outcome:4} {time.monotonic() - start:5.1f} s  {title}", flush=True)
