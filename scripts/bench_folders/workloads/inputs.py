"""The data that is synced. It is deterministic, and is created once for all systems and rounds."""

import os
import random
import re
import shutil
import sqlite3
import sys
from contextlib import closing
from functools import cache, cached_property
from pathlib import Path

import procs

from .report import MIB

UPDATED_ROWS, INSERTED_ROWS = 300, 100
TREE_BYTES_PER_FILE = 11_300


def file_sizes(directory: Path) -> list[int]:
    return [os.lstat(f"{parent}/{name}").st_size for parent, _, names in os.walk(directory) for name in names]


def crates(files: int) -> list[Path]:
    """Unpacked crates of Cargo.lock that together have this many files, of about TREE_BYTES_PER_FILE on average."""
    registry = Path(os.environ.get("CARGO_HOME", Path.home() / ".cargo")) / "registry/src"
    packages = re.findall(r'name = "(.+)"\nversion = "(.+)"\nsource', (procs.ROOT / "Cargo.lock").read_text())
    found = [crate for name, version in packages for crate in sorted(registry.glob(f"*/{name}-{version}"))[:1]]
    sizes = {crate: file_sizes(crate) for crate in found}
    # Very large crates, and those with very large files, are mostly vendored code, tables or binaries.
    found = [crate for crate in found if sum(sizes[crate]) <= min(8 * MIB, len(sizes[crate]) * 48_000)]
    found.sort(key=lambda crate: sum(sizes[crate]) / max(1, len(sizes[crate])))
    chosen: list[Path] = []
    count = size = 0
    while found:
        # The crate with the largest files raises the average, and that with the smallest lowers it.
        chosen.append(found.pop(-1 if size <= count * TREE_BYTES_PER_FILE else 0))
        count, size = count + len(sizes[chosen[-1]]), size + sum(sizes[chosen[-1]])
        if count >= files:
            return chosen
    sys.exit(f"bench: {registry} has too few of the crates in Cargo.lock; run `cargo fetch`, or use --tree DIR")


@cache
def vocabulary() -> list[str]:
    """5,000 words, in which the word of rank n occurs in proportion to 1/n, as in natural language."""
    rng = random.Random(1)
    words = ["".join(rng.choices("eeettaaooiinnsshrdlcumwfgypbvk", k=rng.randint(2, 10))) for _ in range(5000)]
    return [word for rank, word in enumerate(words, 1) for _ in range(len(words) // rank)]


def sentence(rng: random.Random, words: int) -> str:
    return " ".join(rng.choices(vocabulary(), k=words))


def log_lines(size: int, seed: int) -> bytes:
    """About `size` bytes of a web server's log."""
    rng, text, clock_ms = random.Random(seed), bytearray(), 1_700_000_000_000 + seed * 86_400_000
    while len(text) < size:
        clock_ms += rng.randrange(200)
        path = sentence(rng, 3).replace(" ", "/")
        status = 200 if rng.random() < 0.9 else 404
        text += (
            f"{clock_ms / 1000:.3f} INFO http client=192.0.2.{rng.randrange(256)} method=GET path=/{path} "
            f"status={status} bytes={rng.randrange(50_000)} ms={rng.randrange(300)} id={rng.getrandbits(32):08x}\n"
        ).encode()
    return bytes(text)


def insert_rows(database: sqlite3.Connection, rng: random.Random, count: int) -> None:
    rows = ((rng.getrandbits(31), sentence(rng, 4), sentence(rng, 60)) for _ in range(count))
    database.executemany("INSERT INTO notes (modified, title, body) VALUES (?, ?, ?)", rows)


def change_database(path: Path) -> None:
    """Updates rows all over the database and inserts some, in one transaction."""
    rng = random.Random(2)
    with closing(sqlite3.connect(path)) as database, database:
        (count,) = database.execute("SELECT count(*) FROM notes").fetchone()
        for row in rng.sample(range(1, count + 1), UPDATED_ROWS):
            values = (rng.getrandbits(31), sentence(rng, 4), row)
            database.execute("UPDATE notes SET modified = ?, title = ? WHERE id = ?", values)
        insert_rows(database, rng, INSERTED_ROWS)


class Inputs:
    def __init__(self, directory: Path, tree: Path | None, tree_files: int) -> None:
        self.directory, self.given_tree, self.tree_files = directory, tree, tree_files

    @cached_property
    def tree(self) -> Path:
        if self.given_tree:
            return self.given_tree
        for crate in crates(self.tree_files):
            shutil.copytree(crate, self.directory / "tree" / crate.name, symlinks=True)
        return self.directory / "tree"

    @cached_property
    def tree_size(self) -> str:
        sizes = file_sizes(self.tree)
        return f"{len(sizes):,} files, {sum(sizes) / MIB:.0f} MiB"

    def noise(self, mib: int) -> Path:
        path, rng = self.directory / f"noise{mib}", random.Random(1)
        if not path.exists():
            with open(path, "wb") as file:
                file.writelines(rng.randbytes(MIB) for _ in range(mib))
        return path

    def log(self, mib: int) -> Path:
        path = self.directory / f"log{mib}"
        if not path.exists():
            path.write_bytes(log_lines(mib * MIB, 0))
        return path

    def database(self, mib: int) -> Path:
        path, rng = self.directory / f"database{mib}", random.Random(1)
        if not path.exists():
            with closing(sqlite3.connect(path)) as database:
                database.execute("CREATE TABLE notes (id INTEGER PRIMARY KEY, modified INTEGER, title TEXT, body TEXT)")
                database.execute("CREATE INDEX by_time ON notes (modified)")
                while path.stat().st_size < mib * MIB:
                    with database:
                        insert_rows(database, rng, 2000)
        return path
