"""What processes have used, according to /proc.

A process or thread can end between any two reads. It then counts as nothing here, and in its parent's totals instead.
"""

import os
import re
import resource
import time
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from .network import Host

ENDED = (FileNotFoundError, ProcessLookupError)


@dataclass(frozen=True)
class Totals:
    cpu_s: float
    # The bytes of all write calls, also those to a tmpfs or a pipe, and those that overwrite a dirty page.
    written_bytes: int
    # The bytes of the pages that were made dirty for a disk.
    disk_bytes: int


def processes_on(hosts: Iterable[Host]) -> list[int]:
    """Goes by namespace, which also finds daemons that have detached themselves, and the sessions of sshd."""
    namespaces = {os.fstat(host.namespace).st_ino for host in hosts}
    found = []
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with suppress(*ENDED):
            if pid != os.getpid() and os.stat(f"/proc/{pid}/ns/net").st_ino in namespaces:
                found.append(pid)
    return found


def read(process: int | str, file: str) -> str:
    try:
        return Path(f"/proc/{process}/{file}").read_text()
    except ENDED:
        return ""


def field(process: int | str, file: str, name: str) -> int:
    """The sum of the lines such as `VmRSS: 12 kB` whose name matches the pattern."""
    return sum(map(int, re.findall(rf"^{name}:\s+(\d+)", read(process, file), re.MULTILINE)))


def resident_bytes(pid: int) -> int:
    return field(pid, "status", "VmRSS") * 1024


def peak_bytes(pid: int) -> int:
    return field(pid, "status", "VmHWM") * 1024


def proportional_bytes(pid: int) -> int:
    """Counts a page that n processes share as one n-th."""
    return field(pid, "smaps_rollup", "Pss") * 1024


def forget_peak(pid: int) -> None:
    with suppress(*ENDED):
        Path(f"/proc/{pid}/clear_refs").write_text("5")


def context_switches(pid: int) -> dict[str, int]:
    """The count of each thread."""
    threads = [f"{pid}/task/{thread}" for thread in os.listdir(f"/proc/{pid}/task")]
    return {thread: field(thread, "status", r"\w+_ctxt_switches") for thread in threads}


def cpu_seconds(pid: int) -> float:
    """Includes the children that the process has waited for."""
    try:
        # This is the clock of clock_getcpuclockid(3), which Python lacks. It is finer than the ticks in /proc.
        own_s = time.clock_gettime(~pid << 3 | 2)
    except OSError:
        return 0  # it has ended
    children_ticks = read(pid, "stat").rpartition(")")[2].split()[13:15]
    return own_s + sum(map(int, children_ticks)) / os.sysconf("SC_CLK_TCK")


def io_bytes(pids: list[int], name: str) -> int:
    # The figure of this process includes its ended children. What it writes itself, it writes on this thread.
    ended = field("self", "io", name) - field("thread-self", "io", name)
    return ended + sum(field(pid, "io", name) for pid in pids)


def totals(pids: list[int]) -> Totals:
    """The totals of these processes and of all commands that have ended, without this program's own work."""
    ended = resource.getrusage(resource.RUSAGE_CHILDREN)
    cpu_s = ended.ru_utime + ended.ru_stime + sum(map(cpu_seconds, pids))
    return Totals(cpu_s, io_bytes(pids, "wchar"), io_bytes(pids, "write_bytes"))
