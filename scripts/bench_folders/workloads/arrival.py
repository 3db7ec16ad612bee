"""Detects cheaply when changes have arrived, by comparing sizes and modification times."""

import os
from collections.abc import Iterable
from stat import S_ISLNK

from .pairs import Pair

INTERVAL_S = 0.005


def stamp(path: str) -> tuple[int, int] | None:
    try:
        status = os.lstat(path)
    except (FileNotFoundError, NotADirectoryError):
        return None
    # Not all systems keep the time of a symbolic link.
    return status.st_size, 0 if S_ISLNK(status.st_mode) else status.st_mtime_ns // 1_000_000


class Arrival:
    """Waits for the copy to match the source at some paths. A path that the source lacks must disappear."""

    def __init__(self, pair: Pair, paths: Iterable[str]) -> None:
        self.missing = [(f"{pair.copy}/{path}", stamp(f"{pair.source}/{path}")) for path in paths]

    def done(self) -> bool:
        """A call examines only the files that have arrived since the last call, and one more."""
        while self.missing and stamp(self.missing[-1][0]) == self.missing[-1][1]:
            self.missing.pop()
        return not self.missing


def files_below(pair: Pair, directory: str) -> list[str]:
    """The files below a directory of the source, relative to the source."""
    start = len(str(pair.source)) + 1
    return [f"{parent[start:]}/{name}" for parent, _, names in os.walk(pair.source / directory) for name in names]
