"""What the machines of a lab use during one step."""

from dataclasses import dataclass

from . import usage
from .lab import Lab


@dataclass(frozen=True)
class Cost:
    """Times and bytes are sums over all daemons and commands. Memory is the resident set of the largest process."""

    cpu_s: float
    written_bytes: int
    disk_bytes: int
    sent_bytes: int
    daemon_before_bytes: int
    daemon_peak_bytes: int
    command_peak_bytes: int


def largest_resident_bytes(pids: list[int]) -> int:
    return max(map(usage.resident_bytes, pids), default=0)


class Meter:
    """Counts from its creation."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        pids = lab.processes()
        for pid in pids:
            usage.forget_peak(pid)
        for machine in lab.machines:
            machine.command_peak_bytes = 0
        self.resident_before = largest_resident_bytes(pids)
        self.sent_before = self.sent_bytes()
        self.before = usage.totals(pids)

    def sent_bytes(self) -> int:
        return sum(host.sent_bytes() for host in self.lab.hosts())

    def read(self) -> Cost:
        pids = self.lab.processes()
        after = usage.totals(pids)
        return Cost(
            cpu_s=after.cpu_s - self.before.cpu_s,
            written_bytes=after.written_bytes - self.before.written_bytes,
            disk_bytes=after.disk_bytes - self.before.disk_bytes,
            sent_bytes=self.sent_bytes() - self.sent_before,
            daemon_before_bytes=self.resident_before,
            daemon_peak_bytes=max(map(usage.peak_bytes, pids), default=0),
            command_peak_bytes=max(machine.command_peak_bytes for machine in self.lab.machines),
        )
