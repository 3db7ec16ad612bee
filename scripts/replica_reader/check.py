"""Checks that the reader recovers what the daemons of $KITH_NODE have stored. scripts/test.sh runs it."""

import os
import random
import secrets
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
    if path.is_dir():
        return ("directory",)
    return "file", bool(path.stat().st_mode & 0o100), path.stat().st_mtime_ns, path.read_bytes()


def snapshot(folder: Path) -> Snapshot:
    paths = (path.relative_to(folder) for path in folder.rglob("*"))
    return {str(path): describe(folder / path) for path in paths if path.parts[0] != ".kith"}


def fill(folder: Path) -> None:
    rng = random.Random(1)
    (folder / "empty directory/inner").mkdir(parents=True)
    files = {
        "small": b"milk\n",
        "empty": b"",
        "script": b"#!/bin/sh\n",
        "one piece": rng.randbytes(128 << 10),
        "two pieces": rng.randbytes((128 << 10) + 1),
        "large": rng.randbytes(600_000),
        "equal pieces": bytes(400_000),
        "old/deep/grüße": b"compressible\n" * 1000,
        os.fsdecode(b"latin-\xe9/\xff\xfe"): b"not UTF-8",
        "lit\uf061/sl\uf02f/lit\uf0ff/aux.txt/dot.": b"names that are escaped, or only look so",
        "aux.a:b?": b"not portable",
        "deleted": b"only in the history",
    }
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)
    (folder / "script").chmod(0o755)
    (folder / "link").symlink_to("large")
    (folder / "old/link").symlink_to("../missing")
    (folder / "link to an escaped name").symlink_to("aux.a:b?")


def change(folder: Path) -> None:
    (folder / "old").rename(folder / "new")
    (folder / "two pieces").rename(folder / "renamed")
    (folder / "deleted").unlink()
    (folder / "empty directory/inner").rmdir()
    with open(folder / "large", "r+b") as file:
        file.seek(300_000)
        file.write(b"edit")


def damage(pack: Path, position: int) -> None:
    with open(pack, "r+b") as file:
        (byte,) = os.pread(file.fileno(), 1, position)
        os.pwrite(file.fileno(), bytes([byte ^ 1]), position)


class Lab:
    """A member and its replica."""

    def __init__(self, stack: ExitStack) -> None:
        self.root = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.folder, self.store = self.root / "notes", self.root / "store"
        fill(self.folder)
        self.member = Daemon(stack, self.root / "laptop", f"--set=network.secret={secrets.token_hex(32)}")
        self.member.run("members", "enable")
        replica = Daemon(stack, self.root / "nas", "join", self.member.run("invite"))
        wait("a link", lambda: self.member.attempt("ping", "nas").returncode == 0)
        self.member.run("folder", "add", self.folder)
        self.code = self.member.run("folder", "share", "notes", "--with", "nas", "--encrypted")
        wait("the offer", lambda: "notes" in replica.run("folders"))
        replica.run("folder", "accept", "notes", self.store)

    def sync(self) -> Snapshot:
        self.member.run("folder", "wait", "notes", "--for", "nas")
        return snapshot(self.folder)

    def history(self) -> History:
        return History(self.store, RecoveryCode(self.code))

    def expect(self, what: str, expected: Snapshot, *options: str, status: int = 0) -> None:
        target = Path(tempfile.mkdtemp(dir=self.root))
        command = [sys.executable, str(Path(__file__).parent), str(self.store), str(target), *options]
        done = subprocess.run(command, input=self.code, capture_output=True, text=True, timeout=TIMEOUT_S)
        assert (done.returncode, bool(done.stderr)) == (status, bool(status)), done
        found = snapshot(target)
        different = sorted(path for path in {*found, *expected} if found.get(path) != expected.get(path))
        assert not different, f"{what}: these paths differ: {different}"
        print(f"{what}: {len(found)} paths are identical")


def check(lab: Lab) -> None:
    first = lab.sync()
    earlier = f"--at=@{time.time():.3f}"
    lab.expect("the first upload", first)

    keys = len(lab.history().keyring.keys)
    lab.member.run("folder", "rekey", "notes")
    change(lab.folder)
    second = lab.sync()
    assert len(lab.history().keyring.keys) > keys, "there is no new key"
    lab.expect("after a rekey, renames and deletions", second)

    # Damage causes a checkpoint at once, and unlike a short --keep it lets no history expire.
    (lab.folder / "damaged").write_text("the last object and the last record\n")
    lab.sync()
    last = lab.history().last().number
    pack = max(lab.store.glob("data-*.pack"))
    damage(pack, pack.stat().st_size - 1)
    lab.expect("all but a damaged file", second, status=1)
    pack = max(lab.store.glob("log-*.pack"))
    damage(pack, pack.stat().st_size - 1)
    lab.member.run("folder", "verify", "notes")
    wait("a checkpoint", lambda: lab.history().last().base >= last)
    (lab.folder / "small").write_text("milk and bread\n")
    lab.expect("after a repair and a checkpoint", lab.sync())
    lab.expect("at an earlier time", first, earlier)


if __name__ == "__main__":
    with ExitStack() as resources:
        check(Lab(resources))
