"""A home directory on a host, and the programs that run there."""

import os
import select
import shutil
import subprocess
import threading
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, NamedTuple

from . import usage
from .failure import Failure, require
from .network import Host

# Most commands end within 20 ms, so the pauses between the samples of their memory begin short, and then grow.
FIRST_SAMPLE_S = 0.001
SAMPLE_MAX_S = 0.01
# How much of a program's output an error message quotes.
QUOTED_CHARACTERS = 1500

Stream = IO[bytes] | int


class StampedLine(NamedTuple):
    unix_s: float
    text: str


def memory_file() -> IO[bytes]:
    """Unlike a pipe, it never fills up, and no daemon that inherits it delays its end."""
    return open(os.memfd_create("stream"), "w+b")


def read_back(file: IO[bytes]) -> str:
    file.seek(0)
    return file.read().decode(errors="replace")


def stamp_lines(pipe: IO[bytes], lines: list[StampedLine]) -> None:
    with pipe:
        for line in pipe:
            lines.append(StampedLine(time.time(), line.decode(errors="replace").strip()))


@dataclass
class Machine:
    name: str
    host: Host
    home: Path
    limit_s: float
    # Additions to an environment that has none of the user's settings and proxies.
    environment: dict[str, str] = field(default_factory=dict)
    # The processes that must not end by themselves.
    daemons: list[int] = field(default_factory=list)
    # The largest memory of a command since the meter has reset this.
    command_peak_bytes: int = 0
    children: list["subprocess.Popen[bytes]"] = field(default_factory=list)

    def spawn(
        self, words: tuple[object, ...], stdin: Stream, stdout: Stream, stderr: Stream, cwd: Path | None = None
    ) -> "subprocess.Popen[bytes]":
        # sshd insists on being started with an absolute path.
        program = shutil.which(str(words[0]))
        require(program, f"{words[0]} is missing; docs/reference/benchmarks.md says how to install it")
        with self.host.entered():
            return subprocess.Popen(
                [str(word) for word in (program, *words[1:])],
                env={"PATH": os.environ["PATH"], "HOME": str(self.home), **self.environment},
                cwd=cwd or self.home,
                stdin=stdin,
                stdout=stdout,
                stderr=stderr,
            )

    def run(self, *words: object, text: str = "", cwd: Path | None = None, out: IO[bytes] | None = None) -> str:
        """Runs a command, which must succeed. It reads `text`, and its output is returned unless it goes to `out`."""
        title = " ".join([Path(str(words[0])).name, *map(str, words[1:3])])
        with memory_file() as stdin, memory_file() as stdout, memory_file() as stderr:
            os.pwrite(stdin.fileno(), text.encode(), 0)
            command = self.spawn(words, stdin, out or stdout, stderr, cwd)
            status = self.await_exit(command)
            output = read_back(stdout)
            if status != 0:
                ending = f"did not end within {self.limit_s:.0f} s" if status is None else f"exited with {status}"
                raise Failure(f"`{title}` {ending}: {(output + read_back(stderr))[-QUOTED_CHARACTERS:]}")
            return output

    def await_exit(self, command: "subprocess.Popen[bytes]") -> int | None:
        """Returns its exit status, or None at the time limit.

        Samples the command's memory meanwhile, because the peak that wait4 reports includes that of its parent.
        """
        deadline = time.monotonic() + self.limit_s
        pause_s = FIRST_SAMPLE_S
        # Popen.wait with a timeout polls, which would add up to 50 ms to a time.
        with open(os.pidfd_open(command.pid), "rb") as ending:
            while time.monotonic() < deadline:
                self.command_peak_bytes = max(self.command_peak_bytes, usage.peak_bytes(command.pid))
                if select.select([ending], [], [], pause_s)[0]:
                    return command.wait()
                pause_s = min(pause_s * 1.2, SAMPLE_MAX_S)
        self.children.append(command)
        return None

    def start(self, *words: object) -> int:
        """Starts a daemon that ends with the lab, and returns its process id."""
        with open(self.home / "daemon.log", "ab") as log:
            child = self.spawn(words, subprocess.DEVNULL, log, log)
        self.children.append(child)
        self.daemons.append(child.pid)
        return child.pid

    def follow(self, *words: object) -> tuple[int, list[StampedLine]]:
        """Starts a program that may end by itself. Returns its process id, and a list that its output is added to."""
        child = self.spawn(words, subprocess.DEVNULL, subprocess.PIPE, subprocess.STDOUT)
        self.children.append(child)
        lines: list[StampedLine] = []
        threading.Thread(target=stamp_lines, args=(child.stdout, lines), daemon=True).start()
        return child.pid, lines

    def require_daemons(self) -> None:
        for pid in self.daemons:
            # This program is the first process of its namespace, and so also the parent of a detached daemon.
            if ending := os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
                raise Failure(f"a daemon of {self.name} has ended with status or signal {ending.si_status}")
