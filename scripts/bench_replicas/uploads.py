"""Uploads and recovery over the home line."""

import os
import shutil
import time
from argparse import Namespace
from collections.abc import Callable, Iterator

from stores import Backup, Store
from workloads.inputs import Inputs, file_sizes
from workloads.report import MIB, Figure
from workloads.transfers import REST_S

Rows = Iterator[tuple[str, list[Figure]]]
UNITS = {"KiB": 1 << 10, "MiB": MIB}
# Bytes are counted for this long after the end, to include the last messages.
TRAILING_S = 1


def measure(store: Store, unit: str, *actions: Callable[[], object]) -> list[Figure]:
    os.sync()
    time.sleep(REST_S)
    wire, begun = store.line.wire_bytes(), time.monotonic()
    for action in actions:
        action()
    seconds = time.monotonic() - begun
    time.sleep(TRAILING_S)
    size = (store.line.wire_bytes() - wire) / UNITS[unit]
    return [Figure(seconds, "s", compared=True), Figure(size, unit, compared=True)]


def recovery(store: Store, row: str, args: Namespace) -> Rows:
    if "recovery" in args.what and isinstance(store, Backup):
        target = store.home / "recovered"
        figures = measure(store, "MiB", lambda: store.recover(target))
        store.compare(target)
        yield row, figures


def tree(store: Store, inputs: Inputs, args: Namespace) -> Rows:
    store.prepare()
    staged = store.home / "staged"
    shutil.copytree(inputs.tree, staged, symlinks=True)
    seconds, size = measure(store, "MiB", lambda: staged.rename(store.source / "tree"), store.upload)
    yield f"source tree, {inputs.tree_size}", [seconds, size]
    yield "the same: bytes as a share of its size", [Figure(100 * size.value * MIB / sum(file_sizes(inputs.tree)), "%")]
    yield from recovery(store, "recover that tree", args)


def file(store: Store, inputs: Inputs, args: Namespace) -> Rows:
    store.prepare()
    staged, large, renamed = store.home / "staged", store.source / "large", store.source / "renamed"

    def edit() -> None:
        with open(renamed, "r+b") as content:
            content.seek(args.mib * MIB // 2)
            content.write(b"edit\n")

    shutil.copyfile(inputs.noise(args.mib), staged)
    yield f"new file, {args.mib} MiB, incompressible", measure(store, "MiB", lambda: staged.rename(large), store.upload)
    yield from recovery(store, "recover that file", args)
    if "changes" in args.what:
        yield "rename it", measure(store, "KiB", lambda: large.rename(renamed), store.upload)
        shutil.copyfile(renamed, staged)
        yield "copy it", measure(store, "KiB", lambda: staged.rename(store.source / "second"), store.upload)
        yield "overwrite five bytes of it", measure(store, "KiB", edit, store.upload)
