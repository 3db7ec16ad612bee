"""What a daemon and its child processes use."""

import re
import time
from pathlib import Path

import procs

from .pairs import Pair


def pids(pair: Pair, side: str) -> list[int]:
    return list(procs.tree(pair.processes[side].pid))


def resident_mib(pair: Pair, side: str) -> float:
    """The resident memory of the largest process."""
    return float(max(procs.rss_kib(pid) for pid in pids(pair, side))) / 1024


def peak_mib(pair: Pair, side: str) -> float:
    """The peak resident memory of the largest process."""
    return float(procs.peak_mib(pair.processes[side].pid))


def cpu_seconds(pair: Pair, side: str) -> float:
    # This is the clock id of clock_getcpuclockid(3), which Python lacks. It is finer than the ticks in /proc.
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids(pair, side))


def context_switches(pair: Pair, side: str) -> dict[Path, int]:
    """The voluntary and involuntary context switches of each thread."""
    counts = {}
    for thread in (thread for pid in pids(pair, side) for thread in Path(f"/proc/{pid}/task").iterdir()):
        try:
            status = (thread / "status").read_text()
        except (FileNotFoundError, ProcessLookupError):
            continue  # the thread has ended
        counts[thread] = sum(map(int, re.findall(r"ctxt_switches:\s+(\d+)", status)))
    return counts
