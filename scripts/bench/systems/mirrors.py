"""The systems that copy a directory on the laptop to the desk, and keep it equal."""

import os
import shlex
from abc import ABC, abstractmethod

from ..disk import files_below
from ..lab.failure import require
from ..lab.network import Line
from ..results import FLOOR, KITH, LOW_POWER
from ..trial import Trial
from . import openssh, syncthing
from .device import extract, start_network

RSYNC = "rsync"
RSYNC_OVER_SSH = "over ssh"
SYNCTHING = "Syncthing"
PORT = 21000


class Mirror(ABC):
    """A new mirror has its daemons running and connected, and no folder yet."""

    def __init__(self, trial: Trial, line: Line | None) -> None:
        self.trial = trial
        self.lab = trial.lab
        self.line = line
        self.sender, self.receiver = self.lab.pair(line)
        self.source = self.sender.home / "folder"
        self.copy = self.receiver.home / "folder"
        self.source.mkdir()
        self.copy.mkdir()
        self.start()

    @abstractmethod
    def start(self) -> None: ...

    @abstractmethod
    def begin(self) -> None:
        """Begins the first sync."""

    @abstractmethod
    def push(self) -> None:
        """Copies a change, if the system does not notice it by itself."""

    @abstractmethod
    def is_done_with(self, files: int) -> bool: ...

    def settle(self) -> None:
        """Waits for the messages that follow a transfer."""
        files = len(files_below(self.source))
        self.lab.wait("both sides to be done", lambda: self.is_done_with(files))


class KithMirror(Mirror):
    def start(self) -> None:
        settings = ["network.low_power=true"] if self.trial.system == LOW_POWER else []
        self.devices = start_network(self.trial.kith, self.lab, [self.sender, self.receiver], *settings)

    def begin(self) -> None:
        ticket = extract(r"kithfolder\w+", self.devices[0].run("folder", "add", self.source))
        self.devices[1].run("folder", "join", ticket, self.copy)

    def push(self) -> None:
        """kith watches its folder."""

    def is_done_with(self, files: int) -> bool:
        return all(device.is_done_with(files) for device in self.devices)


class SyncthingMirror(Mirror):
    def start(self) -> None:
        self.daemons = syncthing.start_pair(self.lab, self.sender, self.receiver)

    def begin(self) -> None:
        first, second = self.daemons
        first.add_folder(self.source, second)
        second.add_folder(self.copy, first)

    def push(self) -> None:
        """Syncthing watches its folder."""

    def is_done_with(self, files: int) -> bool:
        return all(daemon.is_done_with(files) for daemon in self.daemons)


class PushedMirror(Mirror):
    """Each sync is one run of a command."""

    def begin(self) -> None:
        self.push()

    def is_done_with(self, files: int) -> bool:
        return True


class Rsync(PushedMirror):
    """rsync to its own daemon, which does not encrypt."""

    def start(self) -> None:
        config = self.receiver.home / "rsyncd.conf"
        daemon = "uid = 0\ngid = 0\nreverse lookup = no\nlog file = /dev/stderr\n"
        config.write_text(f"{daemon}[folder]\npath = {self.copy}\nread only = no\n")
        self.receiver.start("rsync", "--daemon", "--no-detach", f"--port={PORT}", f"--config={config}")
        self.lab.wait_for_port(self.receiver, PORT)
        self.destination = [f"rsync://{self.receiver.host.address}:{PORT}/folder/"]

    def push(self) -> None:
        # Compression pays only on a slow line. On a fast one the disk matters, to which kith syncs every file.
        self.sender.run("rsync", "-az" if self.line else "-a", "--delete", f"{self.source}/", *self.destination)
        if not self.line:
            self.receiver.run("sync")


class RsyncOverSsh(Rsync):
    """Each push logs in."""

    def start(self) -> None:
        ssh = shlex.join(openssh.start_sshd(self.lab, self.receiver))
        self.destination = [f"--rsh={ssh}", f"{self.receiver.host.address}:{self.copy}/"]


class Floor(PushedMirror):
    """The minimal program in src/net/examples/floor.rs."""

    def start(self) -> None:
        self.program = os.environ["KITH_FLOOR"]
        require(os.access(self.program, os.X_OK), f"{self.program} is missing: cargo build --release --example floor")
        self.address = f"{self.receiver.host.address}:{PORT}"
        self.receiver.start(self.program, "receive", self.copy, self.address)
        self.lab.wait_for_port(self.receiver, PORT)

    def push(self) -> None:
        self.sender.run(self.program, "send", self.source, self.address)


MIRRORS: dict[str, type[Mirror]] = {
    KITH: KithMirror,
    LOW_POWER: KithMirror,
    SYNCTHING: SyncthingMirror,
    RSYNC: Rsync,
    RSYNC_OVER_SSH: RsyncOverSsh,
    FLOOR: Floor,
}


def start_mirror(trial: Trial, line: Line | None = None) -> Mirror:
    return MIRRORS[trial.system](trial, line)
