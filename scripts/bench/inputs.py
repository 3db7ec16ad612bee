"""The data of the cases. The same seed gives every system and every round the same bytes."""

import os
import random
import sqlite3
from contextlib import closing
from functools import cached_property
from pathlib import Path

KIB = 1 << 10
MIB = 1 << 20
# Matches the names of small files and photos in a listing.
FILE_NAME = r"item-\d{7}\.(?:txt|jpg)"


def insert_line(file: Path, edited: Path) -> None:
    """Writes a version of the file in which nearly every byte has moved."""
    data = file.read_bytes()
    edited.write_bytes(data[:1000] + b"one more line\n" + data[1000:])


def append_line(file: Path, line: str = "one more line") -> None:
    with open(file, "a") as opened:
        print(line, file=opened)


class Inputs:
    def __init__(self, seed: int) -> None:
        self.seed = seed

    def generator(self, purpose: str) -> random.Random:
        """A generator for each purpose keeps the data independent of the cases that ran before."""
        return random.Random(f"{self.seed} {purpose}")

    @cached_property
    def vocabulary(self) -> list[str]:
        """5,000 words, in which the word of rank n occurs in proportion to 1/n, as in natural language."""
        rng = self.generator("vocabulary")
        words = ["".join(rng.choices("eeettaaooiinnsshrdlcumwfgypbvk", k=rng.randint(2, 10))) for _ in range(5000)]
        return [word for rank, word in enumerate(words, 1) for _ in range(len(words) // rank)]

    def sentence(self, rng: random.Random, words: int) -> str:
        return " ".join(rng.choices(self.vocabulary, k=words))

    @cached_property
    def code_lines(self) -> list[str]:
        rng = self.generator("code")
        return ["    " * rng.randrange(4) + self.sentence(rng, rng.randint(1, 8)) + ";\n" for _ in range(200_000)]

    def source_tree(self, root: Path, files: int) -> Path:
        """Resembles unpacked Rust crates: files of 11 KiB on average, most of them small, that compress to a fifth."""
        rng = self.generator("tree")
        for number in range(files):
            path = root / f"crate-{number // 48}" / "src" / f"module-{number // 6 % 8}" / f"file-{number}.rs"
            path.parent.mkdir(parents=True, exist_ok=True)
            lines = 1 + min(int(rng.lognormvariate(4.8, 1.4)), 10_000)
            # Code repeats itself within a file much more than between files.
            own_lines = rng.choices(self.code_lines, k=1 + lines // 3)
            path.write_text("".join(rng.choices(own_lines, k=lines)))
        return root

    def small_files(self, root: Path, files: int, per_directory: int = 100) -> Path:
        """Files of about 150 bytes. Their contents differ, because equal ones would share their rows in an index."""
        rng = self.generator("small files")
        for number in range(files):
            # Path objects would take longer than the writing.
            directory = f"{root}/album-{number // per_directory:05}"
            if number % per_directory == 0:
                os.makedirs(directory)
            with open(f"{directory}/item-{number:07}.txt", "wb", buffering=0) as file:
                file.write(b"%018x\n" % rng.getrandbits(72) * 8)
        return root

    def photos(self, root: Path, files: int, mean_bytes: int) -> list[Path]:
        """Incompressible files in one directory."""
        rng = self.generator("photos")
        root.mkdir(parents=True)
        paths = [root / f"item-{number:07}.jpg" for number in range(files)]
        for path in paths:
            path.write_bytes(rng.randbytes(rng.randint(mean_bytes // 2, mean_bytes * 3 // 2)))
        return paths

    def noise(self, path: Path, mib: int) -> Path:
        """An incompressible file."""
        rng = self.generator("noise")
        path.parent.mkdir(parents=True, exist_ok=True)
        with open(path, "wb") as file:
            file.writelines(rng.randbytes(MIB) for _ in range(mib))
        return path

    def messages(self, count: int, size: int = 256) -> list[str]:
        """Distinct texts that contain no spaces, so that no listing wraps them at one."""
        rng = self.generator("messages")
        return [rng.randbytes(size // 2).hex() for _ in range(count)]

    def database(self, path: Path, mib: int) -> Path:
        rng = self.generator("database")
        with closing(sqlite3.connect(path)) as database:
            database.execute("CREATE TABLE notes (id INTEGER PRIMARY KEY, modified INTEGER, title TEXT, body TEXT)")
            database.execute("CREATE INDEX by_time ON notes (modified)")
            while path.stat().st_size < mib * MIB:
                with database:
                    self.insert_rows(database, rng, 2000)
        return path

    def change_database(self, path: Path, updates: int, inserts: int) -> None:
        """Updates rows all over the database and inserts some, in one transaction."""
        rng = self.generator("database changes")
        with closing(sqlite3.connect(path)) as database, database:
            (count,) = database.execute("SELECT count(*) FROM notes").fetchone()
            for row in rng.sample(range(1, count + 1), updates):
                values = (rng.getrandbits(31), self.sentence(rng, 4), row)
                database.execute("UPDATE notes SET modified = ?, title = ? WHERE id = ?", values)
            self.insert_rows(database, rng, inserts)

    def insert_rows(self, database: sqlite3.Connection, rng: random.Random, count: int) -> None:
        rows = ((rng.getrandbits(31), self.sentence(rng, 4), self.sentence(rng, 60)) for _ in range(count))
        database.executemany("INSERT INTO notes (modified, title, body) VALUES (?, ?, ?)", rows)
