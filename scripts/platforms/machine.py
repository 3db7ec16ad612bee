"""One installation of kith with its own home directory: native, emulated or under Wine."""

import json
import os
import shutil
import signal
import subprocess
import tempfile
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from checks import TIMEOUT, LabError, eventually, require
from wine import Wine


@dataclass
class Result:
    status: int
    stdout: str
    stderr: str


class Machine:
    """A Linux machine that runs its program directly."""

    def __init__(self, name: str, root: Path, program: Path) -> None:
        self.name = name
        # Everything that this machine writes belongs below `root`.
        self.root = root
        self.home = root / "home"
        self.home.mkdir(parents=True)
        self.command = [str(program)]
        self.env = {"PATH": os.environ["PATH"], "HOME": str(self.home), "XDG_RUNTIME_DIR": str(root / "run")}

    def attempt(self, *arguments: str, timeout: float = TIMEOUT) -> Result:
        """Runs a command of kith in the home directory."""
        # Wine passes its own standard error on to background processes, so a pipe would never end.
        with tempfile.TemporaryFile("w+", errors="replace") as stderr:
            try:
                done = subprocess.run(
                    [*self.command, *arguments],
                    cwd=self.home,
                    env=self.env,
                    stdin=subprocess.DEVNULL,
                    stdout=subprocess.PIPE,
                    stderr=stderr,
                    timeout=timeout,
                    check=False,
                )
            except subprocess.TimeoutExpired:
                stderr.seek(0)
                raise LabError(f"{self.name}: kith {' '.join(arguments)} hangs: {stderr.read()}") from None
            stderr.seek(0)
            return Result(done.returncode, done.stdout.decode(errors="replace"), stderr.read())

    def run(self, *arguments: str, timeout: float = TIMEOUT) -> str:
        """Runs a command that must succeed, and returns its output."""
        result = self.attempt(*arguments, timeout=timeout)
        require(result.status == 0, f"{self.name}: kith {' '.join(arguments)}: {result}")
        return result.stdout.strip()

    def json(self, *arguments: str) -> dict[str, Any]:
        answer: dict[str, Any] = json.loads(self.run(*arguments, "--json"))
        return answer

    def folder(self, name: str) -> dict[str, Any]:
        """The status of a synced folder."""
        rows: list[dict[str, Any]] = [row for row in self.json("folders")["folders"] if row["name"] == name]
        require(rows, f"{self.name} has no folder {name}")
        return rows[0]

    def local_path(self, text: str) -> Path:
        """Where the lab finds a path that kith has printed."""
        return Path(text)

    def join(self, invitation: str) -> None:
        self.run("up", invitation)

    def processes(self) -> list[int]:
        """The ids of this machine's kith processes. The sandbox hides all processes that the lab has not started."""
        mark = f"HOME={self.env['HOME']}".encode()
        program = Path(self.command[-1]).name.encode()
        found = []
        for entry in Path("/proc").glob("[0-9]*"):
            with suppress(FileNotFoundError, ProcessLookupError):  # it has just ended
                first_argument = (entry / "cmdline").read_bytes().split(b"\0")[0]
                if first_argument.endswith(program) and mark in (entry / "environ").read_bytes().split(b"\0"):
                    found.append(int(entry.name))
        return found

    def kill(self) -> None:
        """Ends the daemon without warning."""
        processes = self.processes()
        require(processes, f"{self.name} has no process to kill")
        for process in processes:
            with suppress(ProcessLookupError):
                os.kill(process, signal.SIGKILL)
        self.await_exit()

    def await_exit(self) -> None:
        eventually(lambda: require(not self.processes(), f"{self.name} is still running"))

    def log(self) -> str:
        return "".join(path.read_text(errors="replace") for path in sorted(self.home.rglob("kith.log")))


class EmulatedMachine(Machine):
    """A machine under qemu-user.

    `kith up` and `kith join` start their own executable again, which the kernel cannot run without a system-wide
    binfmt_misc entry. So the lab starts this daemon itself.
    """

    def __init__(self, name: str, root: Path, program: Path, emulator: list[str]) -> None:
        super().__init__(name, root, program)
        self.command = [*emulator, str(program)]
        self.daemon: subprocess.Popen[bytes] | None = None

    def join(self, invitation: str) -> None:
        self.run("join", "--no-run", invitation)
        with (self.home / "kith.log").open("ab") as log:
            self.daemon = subprocess.Popen(
                [*self.command, "--profile", "home", "--port", "0"],
                cwd=self.home,
                env=self.env,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=log,
            )
        eventually(lambda: require(self.json("status")["links"], f"{self.name} has no connection"))

    def processes(self) -> list[int]:
        return [self.daemon.pid] if self.daemon and self.daemon.poll() is None else []


class WindowsMachine(Machine):
    def __init__(self, name: str, root: Path, program: Path) -> None:
        self.wine = Wine(root)
        installed = self.wine.drive / "Program Files" / "kith" / "kith.exe"
        installed.parent.mkdir(parents=True)
        shutil.copy(program, installed)
        self.name = name
        self.root = root
        self.home = self.wine.home
        self.command = [self.wine.loader, str(installed)]
        self.env = self.wine.env

    def local_path(self, text: str) -> Path:
        return self.wine.unix_path(text)
