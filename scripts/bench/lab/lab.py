"""The machines of one trial: creating them, waiting for them, and leaving nothing behind."""

import os
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path

from . import usage
from .failure import require
from .machine import Machine
from .network import TOOL_LIMIT_S, Host, Line, Network

# A request costs a daemon processor time, so conditions that ask one are checked less often than the disk.
REQUEST_POLL_S = 0.05
DISK_POLL_S = 0.005
# The machines are quiet if they use less than this share of a core for this long.
QUIET_SHARE = 0.1
QUIET_S = 0.25


class Lab:
    def __init__(self, parent: Path, limit_s: float) -> None:
        """`limit_s` bounds each command, request and wait."""
        self.limit_s = limit_s
        self.cleanup = ExitStack()
        self.directory = Path(self.cleanup.enter_context(tempfile.TemporaryDirectory(dir=parent)))
        self.network = Network(self.cleanup)
        self.machines: list[Machine] = []

    def move_to_memory(self) -> None:
        """Puts the directory on a tmpfs of its own, because /dev/shm may have too few inodes."""
        mount = ["mount", "-t", "tmpfs", "-o", "size=80%,nr_inodes=0", "none", str(self.directory)]
        subprocess.run(mount, check=True, timeout=TOOL_LIMIT_S)
        unmount = ["umount", "--lazy", str(self.directory)]
        self.cleanup.callback(subprocess.run, unmount, check=True, timeout=self.limit_s)

    def machine(self, name: str, host: Host | None = None) -> Machine:
        """Without a host, the machine has no network."""
        machine = Machine(name, host or self.network.host(), self.directory / name, self.limit_s)
        machine.home.mkdir()
        self.machines.append(machine)
        return machine

    def pair(self, line: Line | None = None) -> list[Machine]:
        first, second = self.network.pair(line)
        return [self.machine("laptop", first), self.machine("desk", second)]

    def hosts(self) -> set[Host]:
        return {machine.host for machine in self.machines}

    def processes(self) -> list[int]:
        return usage.processes_on(self.hosts())

    def require_daemons(self) -> None:
        for machine in self.machines:
            machine.require_daemons()

    def wait(self, what: str, is_done: Callable[[], object], poll_s: float = REQUEST_POLL_S) -> None:
        deadline = time.monotonic() + self.limit_s
        while not is_done():
            self.require_daemons()
            require(time.monotonic() < deadline, f"waited {self.limit_s:.0f} s in vain for {what}")
            time.sleep(poll_s)

    def wait_for_port(self, machine: Machine, port: int) -> None:
        self.wait(f"port {port} of {machine.name}", lambda: machine.host.is_listening(port))

    def wait_until_quiet(self) -> None:
        def stays_quiet() -> bool:
            before = usage.totals(self.processes())
            time.sleep(QUIET_S)
            return usage.totals(self.processes()).cpu_s - before.cpu_s < QUIET_SHARE * QUIET_S

        self.wait("the daemons to come to rest", stays_quiet, poll_s=0)

    def kill_all(self) -> bool:
        """Returns whether nothing was left to kill. No state is needed any more, so no daemon gets time to save it."""
        pids = self.processes()
        for pid in pids:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        return not pids

    def close(self) -> None:
        with self.cleanup:
            daemons = [pid for machine in self.machines for pid in machine.daemons]
            for machine in self.machines:
                machine.daemons.clear()
            self.wait("the processes to end", self.kill_all, DISK_POLL_S)
            for machine in self.machines:
                for child in machine.children:
                    child.wait(self.limit_s)
            for pid in daemons:
                # Only those that have detached themselves are still to be collected.
                with suppress(ChildProcessError):
                    os.waitpid(pid, 0)
