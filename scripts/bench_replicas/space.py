"""How much of the server's disk a backup takes."""

import random
import shutil
from collections.abc import Iterator

from stores import Store
from uploads import Rows
from workloads.inputs import Inputs, file_sizes
from workloads.report import MIB, Figure

DUMPS = 10
# About 100 MiB.
ROWS = 1_000_000
# Number of rows that are inserted, and of rows that are changed, between two dumps.
CHANGES = 10


def dumps() -> Iterator[str]:
    """Successive dumps of one table."""
    rng = random.Random(1)
    words = ["".join(rng.choices("etaoinshrdlucmfw", k=rng.randint(3, 9))) for _ in range(5000)]

    def row(number: int) -> str:
        text = " ".join(rng.choices(words, k=7))
        return f"{number}\t{rng.getrandbits(96):024x}\t2026-{rng.randint(1, 12):02}-01 12:00:00\t{text}\n"

    table = [row(number) for number in range(ROWS)]
    for _ in range(DUMPS):
        yield "".join(table)
        for _ in range(CHANGES):
            table.insert(rng.randrange(ROWS), row(len(table)))
            changed = rng.randrange(ROWS)
            table[changed] = row(changed)


def space(store: Store, inputs: Inputs, mib: int) -> Rows:
    store.prepare()
    staged = store.home / "staged"

    def added_mib(name: str) -> float:
        before = sum(file_sizes(store.copy))
        staged.rename(store.source / name)
        store.upload()
        return (sum(file_sizes(store.copy)) - before) / MIB

    added = []
    for dump in dumps():
        staged.write_text(dump)
        added.append(added_mib("dump.sql"))
    yield f"{DUMPS} successive dumps of 100 MiB", [Figure(sum(added), "MiB", compared=True)]
    yield "the last of them", [Figure(added[-1], "MiB", compared=True)]
    shutil.copyfile(inputs.noise(mib), staged)
    yield f"{mib} MiB, incompressible", [Figure(added_mib("noise"), "MiB", compared=True)]
