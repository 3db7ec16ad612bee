"""Real programs that work in a synced folder, for the random folder test.

  folder_programs.py PROGRAM FOLDER NAME RECORDS SEED PACE   runs a program in FOLDER/apps/NAME until its input closes
  folder_programs.py check FOLDER RECORDS                    checks a copy of the folder afterwards

Each program notes what it has committed in the directory RECORDS, which is not synced. Its pauses are divided by PACE.
"""

import functools
import io
import itertools
import json
import os
import random
import select
import signal
import sqlite3
import subprocess
import sys
import tarfile
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

# A program yields the seconds for which it rests.
Steps = Iterator[float]

SOURCE_FILES = 150
PACKAGE_FILES = 200
SEGMENTS_KEPT = 15
SHARED = "shared"
UNCOMMITTED = "uncommitted"
PLAIN_ENV = {"PATH": os.environ["PATH"], "HOME": os.devnull, "GIT_CONFIG_NOSYSTEM": "1"}
# Maintenance ends with the command that has begun it, so that the folder comes to rest with the programs.
GIT_ENV = PLAIN_ENV | {"GIT_CONFIG_PARAMETERS": "'user.name=test' 'user.email=test@example.org' 'gc.autoDetach=false'"}
# What an editor runs, and how often.
BACKGROUND = {"fetch --prune": 10, "status": 3, "pack-refs --all": 2, "worktree prune": 1, "maintenance run": 2,
              "repack -d": 1, "gc --prune=1.minute.ago": 1}


@dataclass(frozen=True)
class Place:
    apps: Path
    name: str
    records: Path
    rng: random.Random

    def directory(self, name: str) -> Path:
        path = self.apps / self.name / name
        path.mkdir(parents=True)
        return path

    def record(self, program: str, value: str) -> None:
        with open(self.records / f"{self.name}.{program}", "a") as file:
            print(value, file=file)


def run(directory: Path, *command: str) -> str:
    """Runs a command without the user's configuration."""
    env = PLAIN_ENV | {"GIT_OPTIONAL_LOCKS": "0"}
    done = subprocess.run(command, cwd=directory, env=env, capture_output=True, text=True)
    if done.returncode:
        sys.exit(f"{' '.join(command)} has failed in {directory}:\n{done.stdout}{done.stderr}")
    return done.stdout.strip()


def connect(path: Path, mode: str = "rw") -> sqlite3.Connection:
    return sqlite3.connect(f"{path.as_uri()}?mode={mode}", uri=True, timeout=60)


def create(path: Path, journal_mode: str) -> sqlite3.Connection:
    db = connect(path, "rwc")
    db.execute(f"pragma journal_mode={journal_mode}")
    db.execute("pragma wal_autocheckpoint=50")
    db.execute("pragma cache_size=10")
    db.execute("create table if not exists notes (id text primary key, body blob)")
    return db


def rows(path: Path) -> set[str] | None:
    """The rows of a database, which must be sound. None if there is no such file."""
    try:
        db = connect(path)
    except sqlite3.OperationalError:
        if path.exists():
            raise
        return None
    with closing(db):
        db.execute("begin")
        verdict = db.execute("pragma integrity_check").fetchall()
        if verdict != [("ok",)]:
            sys.exit(f"{path} is corrupt: {verdict}")
        is_new = not db.execute("select 1 from sqlite_master").fetchone()
        return set() if is_new else {row[0] for row in db.execute("select id from notes")}


def database(place: Place, journal_mode: str) -> Steps:
    """Stays open for a while. Some of its transactions are larger than the cache."""
    path = place.directory(journal_mode) / "library.db"
    numbers = itertools.count()
    while True:
        with closing(create(path, journal_mode)) as db:
            for number in itertools.islice(numbers, place.rng.randint(1, 100)):
                with db:
                    db.execute("update notes set body = null where id = ?", [str(number - 20)])
                    size = place.rng.choice([100, 100, 5_000, 200_000])
                    db.execute("insert into notes values (?, ?)", [str(number), place.rng.randbytes(size)])
                place.record(journal_mode, str(number))
                yield place.rng.uniform(0, 0.4)
        yield place.rng.uniform(0, 3)


def renamed(directory: Path) -> Path:
    """Gives a directory the next number."""
    name, _, number = directory.name.partition("-")
    return directory.rename(directory.with_name(f"{name}-{int(number or 0) + 1}"))


def killed(place: Place) -> Steps:
    """Commits a row, and is killed in the next transaction. Its directory is renamed now and then."""
    directory = place.directory("killed")
    for number in itertools.count():
        mode = place.rng.choice(["wal", "delete"])
        if os.fork() == 0:
            db = create(directory / f"{mode}.db", mode)
            with db:
                db.execute("insert into notes values (?, null)", [str(number)])
            db.execute("insert into notes values (?, randomblob(200000))", [UNCOMMITTED])
            os.kill(os.getpid(), signal.SIGKILL)
        if os.waitstatus_to_exitcode(os.wait()[1]) != -signal.SIGKILL:
            sys.exit(f"the writer in {directory} has failed")
        place.record("killed", str(number))
        yield place.rng.uniform(1, 10)
        if place.rng.random() < 0.2:
            directory = renamed(directory)


def shared(place: Place) -> Steps:
    """Writes to a database that another machine writes to as well, and takes in the rows of its conflict copies."""
    directory = place.apps / SHARED
    directory.mkdir(parents=True, exist_ok=True)
    for number in itertools.count():
        own = f"{place.name} {number}"
        with closing(create(directory / "library.db", "wal")) as db:
            copies = {copy: rows(copy) or set() for copy in directory.glob("*.conflict-*.db")}
            with db:
                found = {own}.union(*copies.values())
                db.executemany("insert or ignore into notes values (?, null)", [[row] for row in found])
            place.record(SHARED, own)
            for copy in copies:
                copy.unlink(missing_ok=True)
            yield place.rng.uniform(0, 2)
        yield place.rng.uniform(2, 12)


def reader(place: Place) -> Steps:
    """Opens every database, whoever writes to it."""
    while True:
        for path in [*place.apps.glob("*/*/library.db"), *place.apps.glob("*/library.db")]:
            rows(path)
        yield place.rng.uniform(0, 2)


def prompt(place: Place) -> Steps:
    """Runs `git status` in the other machines' repositories, which may have arrived only in part."""
    while True:
        for directory in place.apps.glob("*/git*"):
            if directory.parent.name != place.name:
                subprocess.run(["git", "-C", directory, "status"], env=PLAIN_ENV, capture_output=True)
        yield place.rng.uniform(0, 2)


def git(place: Place, roams: bool = False) -> Steps:
    """Commits, packs, and switches between two branches that differ in every file.

    If it roams, its directory is renamed now and then, and has ignore rules.
    """
    # Rewriting all files by hand is a mass change, so the branches are made outside the folder.
    directory = place.records / f"git of {place.name}"
    directory.mkdir()

    def commit(numbers: list[int]) -> None:
        for number in numbers:
            (directory / f"{number}.c").write_text(place.rng.randbytes(500).hex())
        staged = {f"{number}.c" for number in numbers}
        run(directory, "git", "add", *staged)
        run(directory, "git", "-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "-qm", "Edit")
        if wrong := staged ^ set(run(directory, "git", "show", "--format=", "--name-only").split()):
            sys.exit(f"a commit in {directory} differs from what was staged: {sorted(wrong)}")
        place.record("git", run(directory, "git", "rev-parse", "HEAD"))

    run(directory, "git", "init", "-qb", "one")
    run(directory, "git", "config", "gc.auto", "0")
    if roams:
        (directory / ".gitignore").write_text(".env\n*.idx\nlogs/\n")
        (directory / ".git/info/exclude").write_text(".gitignore\n")
        (directory / ".env").write_text(place.name)
    commit(list(range(SOURCE_FILES)))
    run(directory, "git", "switch", "-qc", "two")
    commit(list(range(SOURCE_FILES)))
    directory = directory.rename(place.directory("git"))
    while True:
        yield place.rng.uniform(0.5, 6)
        action = place.rng.choices(["commit", "switch", "gc", "rename"], [14, 5, 1, roams])[0]
        if action == "commit":
            commit(place.rng.sample(range(SOURCE_FILES), 3))
        elif action == "rename":
            directory = renamed(directory)
        else:
            run(directory, "git", action, "-q", *(["-"] if action == "switch" else []))


def git_beside_others(directory: Path, *arguments: str) -> str:
    """Runs git, and again if an editor or the daemon holds one of its locks."""
    for _ in range(100):
        done = subprocess.run(["git", *arguments], cwd=directory, env=GIT_ENV, capture_output=True, text=True)
        if not done.returncode:
            return done.stdout.strip()
        # An editor's `git gc` removes empty directories of objects, also one that was made a moment ago.
        if ".lock" not in done.stderr and "unable to create temporary file: No such file" not in done.stderr:
            break
        time.sleep(0.5)
    sys.exit(f"git {' '.join(arguments)} has failed in {directory}:\n{done.stdout}{done.stderr}")


def clone(place: Place) -> Steps:
    """Commits in a clone whose origin moves on, and makes and deletes branches, tags, stashes and work trees."""
    origin, linked, directory = (place.records / f"{what} of {place.name}" for what in ("origin", "linked", "clone"))

    def commit(where: Path) -> str:
        (where / "file").write_text(place.rng.randbytes(50).hex())
        git_beside_others(where, "add", "file")
        git_beside_others(where, "commit", "-qm", "Edit")
        return git_beside_others(where, "rev-parse", "HEAD")

    git_beside_others(place.records, "init", "-qb", "main", str(origin))
    commit(origin)
    git_beside_others(place.records, "clone", "-q", origin.as_uri(), str(directory))
    for number in range(20):
        git_beside_others(directory, "tag", f"own/{number}")
    directory = directory.rename(place.directory("clone"))
    here = functools.partial(git_beside_others, directory)
    references = own_references(directory)
    stashes: list[str] = []
    for number in itertools.count():
        action = place.rng.choice(["commit", "origin", "branch", "delete", "stash", "drop", "linked"])
        if action == "commit" or not number:
            references["refs/heads/main"] = commit(directory)
            place.record("clone", references["refs/heads/main"])
        elif action == "origin":
            commit(origin)
            git_beside_others(origin, place.rng.choice(["tag", "branch"]), f"upstream-{number}")
        elif action == "branch":
            name = f"refs/{place.rng.choice(['heads', 'tags'])}/own/new-{number}"
            references[name] = here("commit-tree", "-m", name, "-p", "HEAD", "HEAD^{tree}")
            here("update-ref", name, references[name])
        elif action == "delete" and (name := place.rng.choice(sorted(references))) != "refs/heads/main":
            here("update-ref", "-d", name, references.pop(name))
        elif action == "stash":
            (directory / "file").write_text(str(number))
            # A `git stash` that meets a lock halfway would store a second stash when it is repeated.
            here("add", "file")
            staged = here("commit-tree", "-m", "index", "-p", "HEAD", tree := here("write-tree"))
            stashes.insert(0, here("commit-tree", "-m", "WIP", "-p", "HEAD", "-p", staged, tree))
            here("update-ref", "--create-reflog", "-m", "WIP", "refs/stash", stashes[0])
            here("reset", "-q", "--hard")
        elif action == "drop" and stashes:
            here("stash", "drop", "-q")
            stashes.pop(0)
        elif action == "linked" and linked.exists():
            git_beside_others(linked, "log", "-2", "--patch")
            here("worktree", "remove", str(linked))
        elif action == "linked":
            here("worktree", "add", "-q", "--detach", str(linked))
            commit(linked)
        (origin / "expected").write_text(json.dumps([references, stashes]))
        yield place.rng.uniform(0.2, 3)


def own_references(directory: Path) -> dict[str, str]:
    lines = run(directory, "git", "for-each-ref", "--format=%(refname) %(objectname)", "refs/heads", "refs/tags/own")
    return dict(line.split() for line in lines.splitlines())


def editor(place: Place) -> Steps:
    """Fetches and maintains all clones, which may have arrived only in part."""
    while True:
        for directory in place.apps.glob("*/clone"):
            command = place.rng.choices(list(BACKGROUND), list(BACKGROUND.values()))[0]
            subprocess.run(["git", "-C", directory, *command.split()], env=GIT_ENV, capture_output=True)
        yield place.rng.uniform(1, 8)


def pack(path: Path, version: int) -> None:
    files = {f"lib/{number}.js": f"exports.id = '{version}.{number}';\n" for number in range(PACKAGE_FILES)}
    files["package.json"] = json.dumps({"name": "library", "version": f"{version}.0.0"})
    with tarfile.open(path, "w:gz") as archive:
        for name, text in files.items():
            entry = tarfile.TarInfo(f"package/{name}")
            entry.size = len(text)
            archive.addfile(entry, io.BytesIO(text.encode()))


def npm(place: Place) -> Steps:
    """Installs two versions of a local package in turns."""
    directory = place.directory("npm")
    (directory / "package.json").write_text('{"name": "app", "version": "1.0.0"}')
    offline = ["--offline", "--no-audit", "--no-fund", "--no-update-notifier", f"--cache={place.records / place.name}"]
    for version in (1, 2):
        pack(directory / f"library-{version}.tgz", version)
    for version in itertools.cycle((1, 2)):
        run(directory, "npm", "install", "--package-lock-only", f"./library-{version}.tgz", *offline)
        run(directory, "npm", "ci", *offline)
        yield place.rng.uniform(5, 45)


def recorder(place: Place) -> Steps:
    """Writes a segment each second, and deletes the oldest one."""
    directory = place.directory("recorder")
    for number in itertools.count():
        with open(directory / f"segment-{number:06}.ts", "wb", buffering=0) as segment:
            for _ in range(4):
                segment.write(place.rng.randbytes(20_000))
                yield 0.25
        if number >= SEGMENTS_KEPT:
            (directory / f"segment-{number - SEGMENTS_KEPT:06}.ts").unlink()


PROGRAMS: dict[str, Callable[[Place], Steps]] = {
    "wal": lambda place: database(place, "wal"),
    "rollback": lambda place: database(place, "delete"),
    SHARED: shared,
    "reader": reader,
    "killed": killed,
    "prompt": prompt,
    "git": git,
    "roaming": lambda place: git(place, roams=True),
    "clone": clone,
    "editor": editor,
    "npm": npm,
    "recorder": recorder,
}


def check(apps: Path, records: Path) -> None:
    """Every database and repository is sound, and has all that was committed. Prints how much that is."""
    for record in sorted(path for path in records.iterdir() if path.is_file()):
        name, program = record.name.split(".")
        named = [apps / SHARED] if program == SHARED else (apps / name).glob(f"{program}*")
        directory, *others = (one for one in named if any(path.is_file() for path in one.rglob("*")))
        if others:
            sys.exit(f"a rename has split {directory} from {others}")
        if program == "clone":
            here = [own_references(directory), run(directory, "git", "stash", "list", "--format=%H").split()]
            if here != (expected := json.loads((records / f"origin of {name}" / "expected").read_text())):
                sys.exit(f"{directory} has {here} instead of {expected}")
        if program in ("git", "clone"):
            run(directory, "git", "fsck", "--full", "--strict")
            if changes := run(directory, "git", "status", "--porcelain"):
                sys.exit(f"{directory} differs from its commit:\n{changes}")
            found = set(run(directory, "git", "rev-list", "--branches").split())
        else:
            found = set().union(*(rows(path) or set() for path in directory.glob("*.db")))
        committed = set(record.read_text().splitlines())
        if UNCOMMITTED in found:
            sys.exit(f"{directory} has a row that was never committed")
        if lost := committed - found:
            sys.exit(f"{directory} has lost {sorted(lost)}")
        print(f"{record.name} {len(committed)}")


def main() -> None:
    match sys.argv[1:]:
        case ["check", folder, records]:
            check(Path(folder) / "apps", Path(records))
        case [program, folder, name, records, seed, pace] if program in PROGRAMS:
            place = Place(Path(folder) / "apps", name, Path(records), random.Random(f"{seed} {name} {program}"))
            for seconds in PROGRAMS[program](place):
                if select.select([sys.stdin], [], [], seconds / float(pace))[0]:
                    return
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
