"""Files of a Linux machine that Windows cannot hold as they are.

On Windows, each must arrive or wait with a reason, and nothing may appear outside the folder. On Linux, nothing may
change except what a user has changed.
"""

import json
import os
import select
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from checks import TIMEOUT, eventually, require, step
from features import share_folder
from machine import Machine, WindowsMachine
from trees import Tree, entry_at, read, require_equal, snapshot, write

FOLDER = "names"
# Every test file begins with this, so that a stray copy can be found.
MARK = b"a file of the name test: "
LONG_PATH = "/".join(["a directory with a rather long name, to exceed MAX_PATH"] * 5) + "/deep.txt"
# Windows can hold these, so waiting is not good enough.
ORDINARY = ["Long name of a file.txt", LONG_PATH, "run.sh", "dated", "linux-case", "windows-case", "locked"]
AWKWARD = [
    *["C:x", "a:b", "..\\x", "a\\b", "\\x", "what?", 'quote"<>|*', "CON", "aux.txt", "NUL/x"],
    *["end", "end.", "end ", "directory /x", ".. /x", "LONGNA~1.TXT", "KITH~1/x", ".kith./x"],
    *["Readme", "README", "Docs/one", "docs/two", "Docs/same", "docs/same", os.fsdecode(b"latin-\xe9")],
]
# No system syncs this, because some would take it for the folder's own `.kith`.
RESERVED = ".KITH/x"


def create(directory: Path, awkward: list[str]) -> None:
    for name in [*ORDINARY, *awkward, RESERVED]:
        write(directory / name, MARK + os.fsencode(name))
    (directory / "link").symlink_to("run.sh")
    for name in ("run.sh", "windows-case"):
        (directory / name).chmod(0o755)
    os.utime(directory / "dated", ns=(0, 1_600_000_000_123_456_789))


def original(text: str) -> str:
    """Undoes kith's escapes: U+F000 + b stands for the byte b."""
    parts = (bytes([ord(char) - 0xF000]) if "\uf000" <= char <= "\uf0ff" else os.fsencode(char) for char in text)
    return os.fsdecode(b"".join(parts))


def arrivals(source: Tree, directory: Path) -> dict[str, Path]:
    """Where the files of the source are on Windows. A file counts if its name and its content are right."""
    found = {}
    for path, entry in snapshot(directory).items():
        for name, wanted in source.items():
            # Directories that differ only in case may have been merged.
            same_path = original(path).lower() == name.lower() and Path(original(path)).name == Path(name).name
            if same_path and entry.content == wanted.content:
                found[name] = directory / path
    return found


def has_reason(name: str, reports: list[str]) -> bool:
    """Whether a line of the form `PATH: REASON` is about this path or a directory above it."""
    paths = [name, os.fsencode(name).decode(errors="replace"), *map(str, Path(name).parents)]
    prefixes = tuple(f"{path}: " for path in paths)
    return any(original(line).startswith(prefixes) and not line.endswith(": ") for line in reports)


def require_accounted_for(source: Tree, directory: Path, reports: list[str]) -> None:
    arrived = arrivals(source, directory)
    absent = [name for name, entry in source.items() if name not in arrived and entry.content != "directory"]
    silent = [name for name in absent if name != RESERVED and not has_reason(name, reports)]
    require(not silent, f"neither on Windows nor reported: {silent!a}\nreported: {reports!a}")


def require_contained(windows: Machine, *allowed: Path) -> None:
    for parent, _, files in os.walk(windows.root):
        for path in (Path(parent, name) for name in files):
            if path.is_file() and not any(path.is_relative_to(directory) for directory in allowed):
                with path.open("rb") as file:
                    require(file.read(len(MARK)) != MARK, f"{path} is outside its directory")


class SyncedNames:
    """The synced folder, and what the Linux machine must have in it."""

    def __init__(self, linux: Machine, windows: Machine) -> None:
        self.linux = linux
        self.windows = windows
        self.here = linux.home / FOLDER
        self.there = windows.home / FOLDER
        create(self.here, AWKWARD)
        self.expected = snapshot(self.here)
        self.rounds = 0
        share_folder(FOLDER, linux, [windows])

    def check(self) -> None:
        eventually(self._require_settled)
        # Whatever this scan gets wrong reaches Linux no later than a file that is written after it.
        self.windows.run("folder", "rescan", FOLDER)
        eventually(self._require_settled)
        self.rounds += 1
        self.write_on_windows(f"round {self.rounds}", self.there / f"round {self.rounds}")
        eventually(self._require_settled)
        require_equal(snapshot(self.here), self.expected, "changed on Linux")
        require_contained(self.windows, self.there)
        for path in (self.there / ".kith" / "x", self.there / RESERVED):
            require(not path.exists(), f"a peer has written {path}")

    def _require_settled(self) -> None:
        status = self.windows.folder(FOLDER)
        require_accounted_for(self.expected, self.there, status["waiting"])
        require(not status["scanning"] and not status["holds"], f"Windows has not settled: {status}")
        status = self.linux.folder(FOLDER)
        require(not status["wanted"] and not status["holds"], f"Linux has not settled: {status}")

    def write_on_windows(self, name: str, path: Path) -> None:
        """Linux must get the content under its own name, and keep its executable bit."""
        content = MARK + b"written on Windows: " + os.fsencode(name)
        write(path, content)
        eventually(lambda: require(read(self.here / name) == content, f"{name!a} has not reached Linux"))
        entry = entry_at(self.here / name)
        was_executable = name in self.expected and self.expected[name].executable
        require(entry.executable == was_executable, f"the executable bit of {name} has changed")
        self.expected[name] = entry

    def arrive(self) -> None:
        self.check()
        missing = set(ORDINARY) - arrivals(self.expected, self.there).keys()
        require(not missing, f"ordinary files are waiting: {missing}")

    def edit_on_windows(self) -> None:
        arrived = arrivals(self.expected, self.there)
        for name in ["run.sh", LONG_PATH, "what?", "a:b", "CON", "end.", "Readme", "README", "Docs/one", "docs/two"]:
            if name in arrived:
                self.write_on_windows(name, arrived[name])
        self.check()

    def change_case(self) -> None:
        for directory, name in [(self.here, "linux-case"), (self.there, "windows-case")]:
            (directory / name).rename(directory / name.upper())
            self.expected[name.upper()] = self.expected.pop(name)
        eventually(lambda: require((self.here / "WINDOWS-CASE").exists(), "the rename has not reached Linux"))
        eventually(lambda: require((self.there / "LINUX-CASE").exists(), "the rename has not reached Windows"))
        self.check()

    def resolve_collision(self) -> None:
        """Deleting the one of two colliding files that Windows has lets the other one arrive."""
        winner, loser = "Readme", "README"
        if winner not in arrivals(self.expected, self.there):
            winner, loser = loser, winner
        (self.here / winner).unlink()
        del self.expected[winner]
        eventually(lambda: require(loser in arrivals(self.expected, self.there), f"{loser} still waits"))
        self.check()

    def edit_locked_file(self, windows: WindowsMachine) -> None:
        old = read(self.there / "locked")
        with locked(windows, self.there / "locked"):
            self.check()
            write(self.here / "locked", MARK + b"edited on Linux")
            self.expected["locked"] = entry_at(self.here / "locked")
            self.check()
            require(read(self.there / "locked") == old, "a locked file was replaced")
        eventually(lambda: require("locked" in arrivals(self.expected, self.there), "the unlocked file still waits"))
        self.check()

    def exclude(self) -> None:
        """Paths can be typed in any case, and names that Windows cannot hold can be typed too."""
        waiting = ["aux.txt", "a:b", "end."]
        for name in ["DATED", *waiting]:
            self.windows.run("folder", "exclude", f"{FOLDER}\\{name}")
        excluded = [original(name) for name in self.windows.folder(FOLDER)["excluded"]]
        require(sorted(excluded) == sorted(["dated", *waiting]), f"excluded: {excluded}")

        def check() -> None:
            reports = self.windows.folder(FOLDER)["waiting"]
            require(not any(has_reason(name, reports) for name in waiting), f"excluded files still wait: {reports!a}")

        eventually(check)
        for name in excluded:
            self.windows.run("folder", "include", f"{FOLDER}\\{name}")
        self.check()

    def restart(self) -> None:
        self.windows.kill()
        self.windows.run("up")
        self.check()


@contextmanager
def locked(windows: WindowsMachine, path: Path) -> Iterator[None]:
    wine = windows.wine
    command = [wine.loader, str(wine.compile("hold.c", "hold.exe")), wine.windows_path(path)]
    holder = subprocess.Popen(command, env=wine.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    try:
        assert holder.stdout is not None
        ready, _, _ = select.select([holder.stdout], [], [], TIMEOUT)
        answer = holder.stdout.readline() if ready else b"no answer"
        require(answer.strip() == b"held", f"cannot lock {path}: {answer!r}")
        yield
    finally:
        holder.communicate(timeout=TIMEOUT)


def download(linux: Machine, windows: Machine, name: str, awkward: list[str]) -> None:
    """`kith get` stays inside its target, and reports what it leaves out."""
    source = linux.home / name
    create(source, awkward)
    expected = snapshot(source)
    parent = windows.home / name
    parent.mkdir()
    result = windows.attempt("get", linux.run("share", name), "--out", f"{name}/target", "--json")
    require(result.status in (0, 1) and result.stdout, f"kith get: {result}")
    left_out = json.loads(result.stdout)["left_out"]
    require(result.status == (1 if left_out else 0), f"the exit status does not match the report: {result}")
    require_accounted_for(expected, parent / "target", left_out)
    missing = set(ORDINARY) - arrivals(expected, parent / "target").keys()
    require(not missing, f"ordinary files were left out: {missing}")
    require(os.listdir(parent) == ["target"], f"next to the target: {os.listdir(parent)}")
    require_contained(windows, parent / "target", windows.home / FOLDER)
    require_equal(snapshot(source), expected, "changed on Linux")
    shutil.rmtree(parent)


def check_all(linux: Machine, windows: Machine) -> None:
    with step("names: each arrives or waits with a reason"):
        folder = SyncedNames(linux, windows)
        folder.arrive()
    with step("names: edits on Windows"):
        folder.edit_on_windows()
    with step("names: case-only renames"):
        folder.change_case()
    if isinstance(windows, WindowsMachine):
        with step("names: a locked file"):
            folder.edit_locked_file(windows)
    with step("names: exclude"):
        folder.exclude()
    with step("names: restart"):
        folder.restart()
    with step("names: a collision ends"):
        folder.resolve_collision()
    with step("names: kith get"):
        # In two parts, because `get` names only the first 15 files that it leaves out.
        download(linux, windows, "first", AWKWARD[:10])
        download(linux, windows, "second", AWKWARD[10:])
