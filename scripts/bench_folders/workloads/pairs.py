"""The systems under test. Each copies the directory `source` on side a to `copy` on side b."""

import json
import os
import re
import subprocess
import tempfile
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import procs
import syncthing_setup

from .line import ADDRESSES, SIDES, Line, Shape
from .waiting import Failed, TimedOut, until

PORT = 21000
GUI_PORT = 21010
SYNCTHING_FLAGS = ["--no-browser", "--no-restart", "--no-upgrade"]
# Status requests cost the daemons processor time, so they are rarer than checks of the disk.
STATUS_INTERVAL_S = 0.1


class Pair(ABC):
    """One system on both sides of a line."""

    def __init__(self, home: Path, line: Line, limit: float) -> None:
        self.home, self.line, self.limit = home, line, limit
        self.source, self.copy = home / "source", home / "copy"
        self.state = {side: home / f"state-{side}" for side in SIDES}
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        for directory in (self.source, self.copy):
            directory.mkdir()

    @abstractmethod
    def start(self) -> None:
        """Starts the daemons, and waits until they are ready to share."""

    @abstractmethod
    def launch(self, side: str) -> None:
        """Starts the process of one side."""

    @abstractmethod
    def share(self) -> None:
        """Adds the folder on side a."""

    @abstractmethod
    def join(self) -> None:
        """Adds the folder on side b."""

    @abstractmethod
    def scanned(self, side: str) -> int | None:
        """The number of files that a side knows; None while it has work to do."""

    def connected(self) -> bool:
        return True

    def push(self) -> None:
        """Tells a system that does not watch its folder about a change."""

    def pushing(self) -> bool:
        return False

    def settled(self) -> bool:
        files = self.scanned("b")
        return bool(files) and files == self.scanned("a")

    def spawn(self, side: str, *words: object) -> None:
        with open(self.home / f"{side}.log", "ab") as log:
            env = {"PATH": os.environ["PATH"], "HOME": str(self.home)}
            command = self.line.on(side, *words)
            self.processes[side] = procs.start(*command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=env)

    def await_listener(self, side: str) -> None:
        self.wait(lambda: subprocess.check_output(self.line.on(side, "ss", "-Hltn")))

    def start_sshd(self, side: str) -> None:
        """It admits the key in the file `user`."""
        for key in ("host", "user"):
            subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.home / key], check=True)
        (self.home / "sshd_config").write_text(
            f"Port {PORT}\nHostKey {self.home}/host\nAuthorizedKeysFile {self.home}/user.pub\n"
            "StrictModes no\nPidFile none\nSubsystem sftp internal-sftp\n"
        )
        os.makedirs("/run/sshd", exist_ok=True)
        self.spawn(side, "/usr/sbin/sshd", "-D", "-e", "-f", self.home / "sshd_config")
        self.await_listener(side)

    def check_alive(self) -> None:
        for side, process in self.processes.items():
            if process.poll():
                log = (self.home / f"{side}.log").read_text(errors="replace")
                raise Failed(f"exit status {process.returncode}", log[-2000:])

    def wait(self, done: Callable[[], object], interval: float = STATUS_INTERVAL_S) -> None:
        def checked() -> object:
            self.check_alive()
            return done()

        until(checked, self.limit, interval)

    def settle(self) -> None:
        """Waits until the messages that follow a transfer have been sent."""
        self.wait(self.settled)
        time.sleep(0.5)

    def verify(self) -> None:
        words = ["diff", "-rq", "--no-dereference", "-x", ".kith", "-x", ".stfolder", str(self.source), str(self.copy)]
        done = subprocess.run(words, capture_output=True, text=True)
        if done.returncode:
            raise Failed("the copy differs", (done.stdout + done.stderr)[:2000])

    def stop(self) -> None:
        procs.stop(*self.processes.values())


class Kith(Pair):
    program: str = procs.NODE

    def start(self) -> None:
        for side in SIDES:
            self.launch(side)
        self.wait(self.connected)

    def connected(self) -> bool:
        return all(self.ask(side, "status").get("links") for side in SIDES)

    def launch(self, side: str) -> None:
        settings = [f"label={side}", f"state.dir={self.state[side]}", "network.controller.listen.router=false"]
        flags = [word for setting in settings for word in ("-s", setting)]
        flags += ["--connect", f"{ADDRESSES['a']}:{PORT}"] if side == "b" else []
        self.spawn(side, self.program, "--port", PORT, *flags)

    def ask(self, side: str, route: str) -> Any:
        """The answer of the API; empty while the daemon does not answer."""
        try:
            port = int((self.state[side] / "control.addr").read_text().rpartition(":")[2])
            token = (self.state[side] / "control.token").read_text().strip()
            return self.line.request(side, port, f"/api/v1/{route}", token)
        except (OSError, ValueError):
            return {}

    def environment(self, side: str) -> dict[str, str]:
        return {"PATH": os.environ["PATH"], "HOME": str(self.home), "KITH_STATE": str(self.state[side])}

    def command(self, side: str, *words: object) -> str:
        env = self.environment(side)
        with subprocess.Popen(
            self.line.on(side, self.program, *words), env=env, text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE
        ) as process:
            try:
                output, errors = process.communicate(timeout=self.limit)
            except subprocess.TimeoutExpired:
                process.kill()
                raise TimedOut(self.limit) from None
        if process.returncode:
            raise Failed(f"`{words[0]}` failed", errors)
        return output

    def share(self) -> None:
        self.ticket = re.findall(r"kithfolder\w+", self.command("a", "folder", "add", self.source))[0]

    def join(self) -> None:
        self.command("b", "folder", "join", self.ticket, self.copy)

    def join_on_demand(self) -> None:
        self.wait(lambda: self.scanned("a"))
        self.command("b", "folder", "join", self.ticket, self.copy, "--on-demand")
        self.wait(lambda: self.ask("a", "folders")["folders"][0]["members"])
        self.wait(lambda: self.ask("a", "folders")["folders"][0]["members"][0]["backlog"] == 0)

    def scanned(self, side: str) -> int | None:
        for folder in self.ask(side, "folders").get("folders", []):
            if folder["state"] in ("alone", "up_to_date") and not folder.get("scanning"):
                return int(folder["files"])
        return None


def other_kith(path: Path, kind: type[Kith] = Kith) -> type[Kith]:
    """Another build."""
    return type("Other", (kind,), {"program": str(path.resolve())})


class KithService(Kith):
    """Two members with the defaults of `kith up`, which include local discovery."""

    low_power: tuple[str, ...] = ()

    def start(self) -> None:
        for side in SIDES:
            self.state[side].mkdir()
            invitation = re.findall(r"kithjoin\w+", self.command("a", "invite"))[:1] if side == "b" else []
            mode = ["-s", "network.low_power=true"] if side in self.low_power else []
            self.command(side, "up", "--no-service", "-s", f"label={side}", *mode, *invitation)
        # They start again as children of this process, which can then measure and end them.
        for side in SIDES:
            self.command(side, "stop")
        super().start()

    def environment(self, side: str) -> dict[str, str]:
        return {"PATH": os.environ["PATH"], "HOME": str(self.state[side])}

    def launch(self, side: str) -> None:
        self.spawn(side, "env", f"HOME={self.state[side]}", "KITH_SERVICE=1", self.program, "-p", "home")

    def ask(self, side: str, route: str) -> Any:
        try:
            return json.loads(self.command(side, route, "--json"))
        except Failed:
            return {}


class KithLowPower(KithService):
    low_power = SIDES


class KithOneLowPower(KithService):
    low_power = ("b",)


class Syncthing(Pair):
    """Syncthing's defaults, except that its watcher waits 1 s instead of 10 s."""

    compression = "metadata"

    def start(self) -> None:
        self.keys: dict[str, str] = {}
        self.ids: dict[str, str] = {}
        for side in SIDES:
            listen = f"{ADDRESSES[side]}:{PORT}"
            self.keys[side], self.ids[side] = syncthing_setup.generate(self.state[side], GUI_PORT, listen)
            self.launch(side)
        self.wait(lambda: all(self.ask(side, "system/ping") for side in SIDES))
        for side, other in (SIDES, SIDES[::-1]):
            # Only one side dials. Both would use their listening ports, and two TLS clients would meet.
            address = f"tcp://{ADDRESSES[other]}:{PORT}" if side == "b" else "dynamic"
            device = {"deviceID": self.ids[other], "addresses": [address]}
            self.post(side, "config/devices", {**device, "compression": self.compression})
        self.wait(self.connected)

    def connected(self) -> bool:
        return any(peer["connected"] for peer in self.ask("a", "system/connections").get("connections", {}).values())

    def launch(self, side: str) -> None:
        self.spawn(side, "syncthing", "serve", "--home", self.state[side], *SYNCTHING_FLAGS)

    def ask(self, side: str, route: str) -> Any:
        """The answer of the API; empty while the daemon does not answer."""
        try:
            return self.line.request(side, GUI_PORT, f"/rest/{route}", self.keys[side])
        except OSError:
            return {}

    def post(self, side: str, route: str, body: object) -> None:
        self.line.request(side, GUI_PORT, f"/rest/{route}", self.keys[side], body)

    def add_folder(self, side: str, path: Path) -> None:
        devices = [{"deviceID": device} for device in self.ids.values()]
        self.post(side, "config/folders", {"id": "f", "path": str(path), "fsWatcherDelayS": 1, "devices": devices})

    def share(self) -> None:
        self.add_folder("a", self.source)

    def join(self) -> None:
        self.add_folder("b", self.copy)

    def scanned(self, side: str) -> int | None:
        status = self.ask(side, "db/status?folder=f")
        idle = status.get("state") == "idle" and status["needTotalItems"] == 0
        return int(status["localFiles"]) if idle else None


class SyncthingCompressing(Syncthing):
    compression = "always"


class Rsync(Pair):
    """`rsync -az` to an rsync daemon. It neither encrypts nor syncs to disk."""

    script = 'rsync -az --delete "$@"'

    def start(self) -> None:
        self.state["b"].mkdir()
        config = f"uid = 0\ngid = 0\nreverse lookup = no\nlog file = /dev/stderr\n[f]\npath = {self.copy}\n"
        (self.home / "rsyncd.conf").write_text(config + "read only = no\nmunge symlinks = no\n")
        self.launch("b")
        self.await_listener("b")

    def launch(self, side: str) -> None:
        self.spawn(side, "rsync", "--daemon", "--no-detach", "--config", self.home / "rsyncd.conf")

    def share(self) -> None:
        """rsync needs no preparation."""

    def join(self) -> None:
        self.push()

    def push(self) -> None:
        self.spawn("a", "sh", "-c", self.script, "sh", f"{self.source}/", f"rsync://{ADDRESSES['b']}/f/")

    def pushing(self) -> bool:
        return self.processes["a"].poll() is None

    def scanned(self, side: str) -> int | None:
        return None

    def settled(self) -> bool:
        return not self.pushing()


class RsyncThenSync(Rsync):
    script = 'rsync -a --delete "$@" && sync'


class RsyncOverSsh(RsyncThenSync):
    """Each push logs in, with OpenSSH's default cipher."""

    def launch(self, side: str) -> None:
        self.start_sshd(side)

    def push(self) -> None:
        trust = f"-o StrictHostKeyChecking=accept-new -o UserKnownHostsFile={self.home}/known"
        ssh = f"ssh -F none -p {PORT} -i {self.home}/user {trust}"
        self.spawn("a", "sh", "-c", self.script, "sh", "-e", ssh, f"{self.source}/", f"{ADDRESSES['b']}:{self.copy}/")


class CompressingRsyncOverSsh(RsyncOverSsh):
    script = Rsync.script


class Floor(Rsync):
    """The minimal program in src/net/examples/floor.rs."""

    def launch(self, side: str) -> None:
        self.spawn(side, os.environ["KITH_FLOOR"], "receive", self.copy, f"{ADDRESSES['b']}:{PORT}")

    def push(self) -> None:
        self.spawn("a", os.environ["KITH_FLOOR"], "send", self.source, f"{ADDRESSES['b']}:{PORT}")


@contextmanager
def running(system: type[Pair], directory: Path, shape: Shape | None, limit: float) -> Iterator[Pair]:
    """A started pair with new directories, on a new line."""
    with ExitStack() as stack:
        home = stack.enter_context(tempfile.TemporaryDirectory(dir=directory, ignore_cleanup_errors=True))
        line = Line(shape)
        stack.callback(line.close)
        pair = system(Path(home), line, limit)
        stack.callback(pair.stop)
        pair.start()
        yield pair
