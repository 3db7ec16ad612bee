"""A folder with very many small files, in memory."""

import os
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import procs

from . import usage
from .arrival import INTERVAL_S, Arrival
from .line import SIDES
from .pairs import Pair, running
from .report import Figure, Table
from .waiting import Failed

CHANGES, CHANGE_INTERVAL_S = 10, 0.5
REST_S = 3
ROLES = {"a": "sender", "b": "receiver"}


@contextmanager
def memory_disk() -> Iterator[Path]:
    """A tmpfs of its own, because /dev/shm may have too few inodes."""
    with tempfile.TemporaryDirectory(prefix="bench") as directory:
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=80%,nr_inodes=0", "none", directory], check=True)
        try:
            yield Path(directory)
        finally:
            subprocess.run(["umount", "--lazy", directory], check=True)


def name(number: int) -> str:
    """A path of realistic length. A directory has 100 files."""
    return f"archive-{number // 10_000:03}/album-{number // 100:05}/picture-{number:07}.txt"


def fill(source: Path, count: int) -> None:
    for number in range(count):
        path = f"{source}/{name(number)}"
        if number % 100 == 0:
            os.makedirs(os.path.dirname(path))
        with open(path, "wb", buffering=0) as file:
            file.write(b"file %d\n" % number * 8)


def timed(pair: Pair, action: Callable[[], None], done: Callable[[], bool]) -> Figure:
    begun = time.monotonic()
    action()
    pair.wait(done)
    return Figure(time.monotonic() - begun, "s")


def changes(pair: Pair, count: int) -> tuple[Figure, Figure]:
    """The median latency of a change, and the mean processor time of both sides for one."""
    seconds, before = [], sum(usage.cpu_seconds(pair, side) for side in SIDES)
    for number in range(CHANGES):
        path = name(number * count // CHANGES)
        with open(pair.source / path, "a") as file:
            file.write("one more line\n")
        begun = time.monotonic()
        pair.wait(Arrival(pair, [path]).done, INTERVAL_S)
        seconds.append(time.monotonic() - begun)
        time.sleep(CHANGE_INTERVAL_S)
    used = sum(usage.cpu_seconds(pair, side) for side in SIDES) - before
    return Figure(statistics.median(seconds), "s"), Figure(used * 1000 / CHANGES, "ms of CPU")


def scale(table: Table, column: str, system: type[Pair], count: int, limit: float) -> None:
    row = "first scan"
    try:
        with memory_disk() as directory, running(system, directory, None, limit) as pair:
            fill(pair.source, count)
            time.sleep(REST_S)
            table.add(row, column, timed(pair, pair.share, lambda: pair.scanned("a") == count))
            first_peak = usage.peak_mib(pair, "a")

            row = "restart, until the scan is done"
            procs.stop(pair.processes["a"])
            table.add(row, column, timed(pair, lambda: pair.launch("a"), lambda: pair.scanned("a") == count))

            row = "first sync to a second node"
            pair.wait(pair.connected)
            table.add(row, column, timed(pair, pair.join, lambda: pair.scanned("b") == count and pair.settled()))
            time.sleep(REST_S)

            row = "one change"
            table.add(row, column, *changes(pair, count))
            for side, role in ROLES.items():
                peak = max(usage.peak_mib(pair, side), first_peak if side == "a" else 0)
                resident = Figure(usage.resident_mib(pair, side), "MiB")
                table.add(f"memory of the {role}", column, resident, Figure(peak, "MiB at the peak"))

            row = "comparison of the contents"
            pair.verify()
    except Failed as failure:
        table.fail(row, column, failure)
