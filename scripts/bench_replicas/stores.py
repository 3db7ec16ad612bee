"""The systems under test. Each stores the directory `source` of side a in `copy` on side b."""

import os
import secrets
import subprocess
import tempfile
from abc import abstractmethod
from pathlib import Path

import procs
from workloads.line import ADDRESSES
from workloads.pairs import PORT, Kith, Pair, Syncthing
from workloads.waiting import Failed, TimedOut

FOLDER = "source"
PASSWORD = "benchmark"


class Store(Pair):
    @abstractmethod
    def upload(self) -> None:
        """Scans the source, and returns when side a knows that side b has stored the changes."""

    def prepare(self) -> None:
        """Stores a folder of a few small files, so that no later step changes most of its files."""
        for number in range(10):
            (self.source / f"note{number}").write_text(f"{number}\n")
        self.share()
        self.join()
        self.upload()

    def execute(self, *words: object, text: str = "") -> None:
        """Runs a program on side a, with `text` as its input."""
        env = {"PATH": os.environ["PATH"], "HOME": str(self.home), "RESTIC_PASSWORD": PASSWORD}
        command = self.line.on("a", *words)
        try:
            done = subprocess.run(
                command, cwd=self.source, env=env, input=text, capture_output=True, text=True, timeout=self.limit
            )
        except subprocess.TimeoutExpired:
            raise TimedOut(self.limit) from None
        if done.returncode:
            raise Failed(f"`{Path(str(words[0])).name}` failed", (done.stdout + done.stderr)[-2000:])


class Encrypted(Store):
    @abstractmethod
    def decrypt(self, target: Path) -> None:
        """Recovers the files from side b's directory, without using the line."""

    def compare(self, target: Path) -> None:
        self.execute("diff", "-rq", "--no-dereference", "-x", ".kith", "-x", ".stfolder", self.source, target)

    def verify(self) -> None:
        target = Path(tempfile.mkdtemp(dir=self.home))
        self.decrypt(target)
        self.compare(target)


class Backup(Encrypted):
    @abstractmethod
    def recover(self, target: Path) -> None:
        """Recovers the files over the line, without any local state."""


class Member(Kith, Store):
    addresses = ADDRESSES
    ports = {"a": PORT, "b": PORT + 1, "c": PORT + 2}
    share_flags: tuple[str, ...] = ()

    def start_admin(self) -> None:
        self.launch("a", f"--set=network.secret={self.network_secret}")
        self.wait(lambda: self.ask("a", "status"))

    def start(self) -> None:
        self.network_secret = secrets.token_hex(32)
        self.start_admin()
        self.command("a", "members", "enable")
        self.admit("b")
        self.wait(self.connected)

    def admit(self, side: str) -> None:
        self.launch(side, "join", self.command("a", "invite").strip())

    def launch(self, side: str, *words: str) -> None:
        settings = [
            f"label={side}",
            f"state.dir={self.state[side]}",
            f"network.controller.listen.addr={self.addresses[side]}",
            "network.controller.listen.router=false",
            "network.discovery.mdns=false",
            "carry.links_max=0",
        ]
        # `join` saves the network in the configuration, so each side needs its own.
        home = self.home / f"home-{side}"
        home.mkdir(exist_ok=True)
        flags = [f"--set={setting}" for setting in settings]
        self.spawn(side, "env", f"HOME={home}", procs.NODE, "--port", self.ports[side], *flags, *words)

    def share(self) -> None:
        self.command("a", "folder", "add", self.source)
        self.share_output = self.command("a", "folder", "share", FOLDER, "--with", "b", *self.share_flags)

    def join(self) -> None:
        self.wait(lambda: FOLDER in self.command("b", "folders"))
        self.command("b", "folder", "accept", FOLDER, self.copy)

    def upload(self) -> None:
        self.command("a", "folder", "wait", FOLDER, "--for", "b", "--timeout", int(self.limit) + 1)


class Replica(Member, Backup):
    share_flags = ("--encrypted",)

    def decrypt(self, target: Path) -> None:
        self.recover_from(str(self.copy), target)

    def recover(self, target: Path) -> None:
        self.recover_from(f"{self.addresses['b']}:{self.ports['b']}", target)

    def recover_from(self, source: str, target: Path) -> None:
        no_daemon = f"KITH_STATE={tempfile.mkdtemp(dir=self.home)}"
        self.execute("env", no_daemon, procs.NODE, "folder", "recover", source, target, text=self.share_output)


class Untrusted(Syncthing, Encrypted):
    def share(self) -> None:
        devices = [{"deviceID": self.ids["b"], "encryptionPassword": PASSWORD}]
        self.post("a", "config/folders", {"id": "f", "path": str(self.source), "devices": devices})
        self.wait(lambda: self.scanned("a"))

    def join(self) -> None:
        folder = {"id": "f", "path": str(self.copy), "type": "receiveencrypted"}
        self.post("b", "config/folders", {**folder, "devices": [{"deviceID": self.ids["a"]}]})

    def upload(self) -> None:
        self.post("a", "db/scan?folder=f", {})
        self.wait(self.complete)

    def complete(self) -> bool:
        progress = self.ask("a", f"db/completion?folder=f&device={self.ids['b']}")
        return progress.get("remoteState") == "valid" and not (progress["needItems"] or progress["needDeletes"])

    def decrypt(self, target: Path) -> None:
        self.execute("syncthing", "decrypt", self.copy, "--to", target, "--password", PASSWORD, "--folder-id", "f")


class Restic(Backup):
    """restic's defaults, with its REST protocol. That needs fewer round trips than SFTP."""

    remote = ("restic", "--repo", f"rest:http://{ADDRESSES['b']}:{PORT}/")

    def start(self) -> None:
        self.launch("b")
        self.wait(lambda: subprocess.check_output(self.line.on("b", "ss", "-Hltn")))

    def launch(self, side: str) -> None:
        self.spawn(side, "rclone", "serve", "restic", "--addr", f"{ADDRESSES[side]}:{PORT}", self.copy)

    def share(self) -> None:
        self.execute(*self.remote, "init")

    def join(self) -> None:
        """The server needs no preparation."""

    def scanned(self, side: str) -> int | None:
        return None

    def upload(self) -> None:
        self.execute(*self.remote, "backup", ".")

    def decrypt(self, target: Path) -> None:
        self.execute("restic", "--repo", self.copy, "--no-cache", "restore", "latest", "--target", target)

    def recover(self, target: Path) -> None:
        empty_cache = tempfile.mkdtemp(dir=self.home)
        self.execute(*self.remote, "--cache-dir", empty_cache, "restore", "latest", "--target", target)
