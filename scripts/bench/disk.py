"""Looks at the disk, so that a fast but wrong result fails."""

import os
import re
import subprocess
from collections.abc import Iterable
from pathlib import Path

from .inputs import FILE_NAME, MIB
from .lab.failure import require
from .lab.lab import DISK_POLL_S, Lab

# What the systems keep in a folder for themselves.
PRIVATE = (".kith", ".stfolder")
COMPARISON_LIMIT_S = 600


def files_below(root: Path) -> list[str]:
    """Their paths, relative to the root."""
    found = []
    for parent, directories, names in os.walk(root):
        directories[:] = [name for name in directories if name not in PRIVATE]
        relative = os.path.relpath(parent, root)
        found += [f"{relative}/{name}" for name in names]
    return found


def size_mib(root: Path) -> float:
    """The space that the files below a directory take."""
    return sum(os.lstat(root / path).st_blocks for path in files_below(root)) * 512 / MIB


def require_same(original: Path, copy: Path) -> None:
    """Compares the names and contents of two files or trees."""
    words = ["diff", "-rq", "--no-dereference", *(f"--exclude={name}" for name in PRIVATE), str(original), str(copy)]
    done = subprocess.run(words, capture_output=True, text=True, timeout=COMPARISON_LIMIT_S)
    require(done.returncode == 0, f"the copy differs: {(done.stdout + done.stderr)[:1000]}")


def require_listed(listing: str, paths: Iterable[str]) -> None:
    """The listing must name these generated files and no others."""
    listed = set(re.findall(FILE_NAME, listing))
    expected = {os.path.basename(path) for path in paths}
    require(expected, "the case expects an empty listing, which proves nothing")
    require(listed == expected, f"{len(expected - listed)} files are not listed, and {len(listed - expected)} wrongly")


def stamp(path: str) -> tuple[int, int] | None:
    """The size, and the modification time to the precision that all systems keep."""
    try:
        status = os.lstat(path)
    except (FileNotFoundError, NotADirectoryError):
        return None
    return status.st_size, status.st_mtime_ns // 1_000_000


class Arrival:
    """Tells cheaply when a copy matches its source at some paths. A path that the source lacks must disappear."""

    def __init__(self, source: Path, copy: Path, paths: Iterable[str]) -> None:
        self.missing = [(f"{copy}/{path}", stamp(f"{source}/{path}")) for path in paths]

    def is_complete(self) -> bool:
        """Examines only the files that have arrived since the last call, and one more."""
        while self.missing and stamp(self.missing[-1][0]) == self.missing[-1][1]:
            self.missing.pop()
        return not self.missing

    def wait(self, lab: Lab) -> None:
        lab.wait("the files to arrive", self.is_complete, DISK_POLL_S)
