"""Runs a member, its replica and the reader for check.py."""

import os
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from history import History
from keys import RecoveryCode

TIMEOUT_S = 60
LOOPBACK_ONLY = [
    "network.controller.listen.addr=127.0.0.1",
    "network.controller.listen.router=false",
    "network.discovery.mdns=false",
]
Snapshot = dict[str, tuple[object, ...]]


def wait(what: str, done: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while not done():
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.05)


class Daemon:
    def __init__(self, stack: ExitStack, home: Path, *words: str) -> None:
        home.mkdir()
        self.program = os.environ["KITH_NODE"]
        self.env = {"HOME": str(home), "KITH_STATE": str(home / "state")}
        settings = [*LOOPBACK_ONLY, f"label={home.name}", f"state.dir={home / 'state'}"]
        command = [self.program, "--port", "0", *(f"--set={setting}" for setting in settings), *words]
        with open(home / "log", "wb") as log:
            process = stack.enter_context(subprocess.Popen(command, env=self.env, stdout=log, stderr=log))
        stack.callback(process.kill)
        self.pid = process.pid
        wait(f"{home.name} to start", lambda: process.poll() is not None or self.attempt("status").returncode == 0)
        assert process.poll() is None, (home / "log").read_text()

    def attempt(self, *words: object) -> subprocess.CompletedProcess[str]:
        command = [self.program, *map(str, words)]
        return subprocess.run(command, env=self.env, input="", capture_output=True, text=True, timeout=TIMEOUT_S)

    def run(self, *words: object) -> str:
        done = self.attempt(*words)
        assert done.returncode == 0, done
        return done.stdout.strip()


def describe(path: Path) -> tuple[object, ...]:
    if path.is_symlink():
        return "link", os.readlink(path)
    about = path.stat()
    extended = sorted((name, os.getxattr(path, name)) for name in os.listxattr(path) if name.startswith("user."))
    content = (about.st_nlink, path.read_bytes()) if path.is_file() else None
    return about.st_mode, about.st_uid, about.st_gid, about.st_mtime_ns, extended, content


def snapshot(folder: Path) -> Snapshot:
    paths = (path.relative_to(folder) for path in folder.rglob("*"))
    return {str(path): describe(folder / path) for path in paths if path.parts[0] != ".kith"}


class Lab:
    """A member and its replica."""

    def __init__(self, stack: ExitStack, fill: Callable[[Path], None]) -> None:
        self.root = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.folder, self.store = self.root / "notes", self.root / "store"
        fill(self.folder)
        self.member = Daemon(stack, self.root / "laptop", f"--set=network.secret={secrets.token_hex(32)}")
        self.member.run("members", "enable")
        self.replica = Daemon(stack, self.root / "nas", "join", self.member.run("invite"))
        wait("a link", lambda: self.member.attempt("ping", "nas").returncode == 0)
        self.member.run("folder", "add", self.folder)
        self.code = self.member.run("folder", "share", "notes", "--with", "nas", "--encrypted")
        wait("the offer", lambda: "notes" in self.replica.run("folders"))
        self.replica.run("folder", "accept", "notes", self.store)

    def sync(self) -> Snapshot:
        self.member.run("folder", "wait", "notes", "--for", "nas")
        return snapshot(self.folder)

    def copy(self, source: Path) -> Path:
        return Path(shutil.copytree(source, tempfile.mkdtemp(dir=self.root), dirs_exist_ok=True))

    def capture(self) -> Path:
        """A copy of the replica's directory at one moment."""
        os.kill(self.replica.pid, signal.SIGSTOP)
        os.waitpid(self.replica.pid, os.WUNTRACED)
        copy = self.copy(self.store)
        os.kill(self.replica.pid, signal.SIGCONT)
        return copy

    def capture_when(self, what: str, done: Callable[[Path], bool]) -> Path:
        deadline = time.monotonic() + TIMEOUT_S
        while not done(copy := self.capture()):
            assert time.monotonic() < deadline, f"timed out waiting for {what}"
            shutil.rmtree(copy)
            time.sleep(0.2)
        return copy

    def history(self, store: Path) -> History:
        return History(store, RecoveryCode(self.code))

    def expect(
        self,
        what: str,
        store: Path,
        expected: Snapshot | None,
        error: str = "",
        at_ms: int | None = None,
        unreadable: tuple[Path, int] | None = None,
    ) -> None:
        """With an `error`, the reader must print it and exit with 1."""
        target, here = Path(tempfile.mkdtemp(dir=self.root)), Path(__file__).parent
        reader = [here / "check_eio.py", *unreadable] if unreadable else [here]
        options = [] if at_ms is None else [f"--at=@{at_ms / 1000}"]
        command = [sys.executable, *map(str, reader), str(store), str(target), *options]
        done = subprocess.run(command, input=self.code, capture_output=True, text=True, timeout=TIMEOUT_S)
        assert (done.returncode, bool(done.stderr)) == (int(bool(error)), bool(error)), (what, done)
        assert error in done.stderr and "Traceback" not in done.stderr, (what, done)
        if expected is None:
            print(f"{what}: exit {done.returncode}")
            return
        found = snapshot(target)
        different = sorted(path for path in {*found, *expected} if found.get(path) != expected.get(path))
        assert not different, f"{what}: these paths differ: {different}"
        print(f"{what}: exit {done.returncode}, {len(found)} paths are identical")
