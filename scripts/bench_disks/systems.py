"""The systems under test. Each backs `source` up to `store`, and recovers it into `copy`."""

import os
import subprocess
import sys
import time
from abc import ABC, abstractmethod
from pathlib import Path

import procs

PASSWORD = "benchmark"


class System(ABC):
    def __init__(self, source: Path, home: Path) -> None:
        self.source, self.home, self.store, self.copy = source, home, home / "store", home / "copy"
        self.env = {
            "PATH": os.environ["PATH"],
            "HOME": str(home),
            "RESTIC_PASSWORD": PASSWORD,
            "RESTIC_REPOSITORY": str(self.store),
            "BORG_PASSPHRASE": PASSWORD,
            "KITH_STATE": str(home / "state"),
        }

    def run(self, *words: object, cwd: Path | None = None, text: str = "") -> str:
        command = [str(word) for word in words]
        done = subprocess.run(command, cwd=cwd or self.source, env=self.env, input=text, capture_output=True, text=True)
        if done.returncode:
            sys.exit(f"bench: {' '.join(command)} failed:\n{done.stdout}{done.stderr}")
        return done.stdout

    @abstractmethod
    def prepare(self) -> None: ...

    @abstractmethod
    def back_up(self) -> None: ...

    @abstractmethod
    def recover(self) -> None: ...

    @abstractmethod
    def verify(self) -> None: ...


class Kith(System):
    def prepare(self) -> None:
        self.program = os.path.abspath(procs.NODE)
        settings = [f"--set=state.dir={self.env['KITH_STATE']}", "--set=network.discovery.mdns=false"]
        with open(self.home / "log", "wb") as log:
            procs.start(self.program, "--port", "0", *settings, env=self.env, stdout=log, stderr=log)
        deadline = time.monotonic() + procs.LIMIT_S
        while subprocess.run([self.program, "status"], env=self.env, capture_output=True).returncode:
            if time.monotonic() > deadline:
                sys.exit(f"bench: kith does not start:\n{(self.home / 'log').read_text()}")
            time.sleep(0.05)

    def back_up(self) -> None:
        self.code = self.run(self.program, "backup", self.source, self.store)

    def recover(self) -> None:
        self.run(self.program, "restore", self.copy, "--from", self.store, text=self.code)

    def verify(self) -> None:
        self.run(self.program, "folder", "verify", self.source, "--all")


class Restic(System):
    def prepare(self) -> None:
        self.run("restic", "init")

    def back_up(self) -> None:
        self.run("restic", "backup", ".")

    def recover(self) -> None:
        self.run("restic", "restore", "latest", "--target", self.copy)

    def verify(self) -> None:
        self.run("restic", "check", "--read-data")


class Borg(System):
    def prepare(self) -> None:
        self.run("borg", "init", "--encryption=repokey", self.store)
        self.copy.mkdir()

    def back_up(self) -> None:
        self.run("borg", "create", f"{self.store}::first", ".")

    def recover(self) -> None:
        self.run("borg", "extract", f"{self.store}::first", cwd=self.copy)

    def verify(self) -> None:
        self.run("borg", "check", "--verify-data", self.store)


class Floor(System):
    def prepare(self) -> None:
        """A copy needs no repository."""

    def back_up(self) -> None:
        self.run("cp", "-a", self.source, self.store)

    def recover(self) -> None:
        self.run("cp", "-a", self.store, self.copy)

    def verify(self) -> None:
        self.run("sh", "-c", "find . -type f -exec cat {} + >/dev/null", cwd=self.store)


SYSTEMS: dict[str, type[System]] = {"kith": Kith, "restic": Restic, "borg": Borg, "floor": Floor}
