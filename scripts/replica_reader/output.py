"""Writes the recovered files: step 5 of recovery."""

import os
from pathlib import Path

from encoding import Invalid
from history import noting
from names import local_name, local_target
from objects import Objects
from records import Change, Kind


def write_file(path: Path, file: Change, objects: Objects) -> None:
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o777 if file.executable else 0o666)
    try:
        with open(descriptor, "wb") as output:
            output.writelines(objects.pieces(file))
    except (Invalid, OSError):
        path.unlink()
        raise
    os.utime(path, ns=(file.modified_ns, file.modified_ns))


def write_tree(target: Path, state: list[Change], objects: Objects, problems: list[str]) -> None:
    """`target` must be empty. All directories are made first, so no path leads through a link."""
    leaves: list[tuple[Path, Change]] = []
    for change in state:
        with noting(problems, repr(change.path)):
            path = target.joinpath(*map(local_name, change.path.split("/")))
            if change.kind is Kind.DIRECTORY:
                path.mkdir(parents=True, exist_ok=True)
            else:
                path.parent.mkdir(parents=True, exist_ok=True)
                leaves.append((path, change))
    # Those that need another name come last, so that they do not take the name of another file.
    for path, change in sorted(leaves, key=lambda leaf: os.path.lexists(leaf[0])):
        with noting(problems, repr(change.path)):
            while os.path.lexists(path):
                path = path.with_name(f"{path.name}.recovered")
            if change.kind is Kind.FILE:
                write_file(path, change, objects)
            else:
                path.symlink_to(local_target(change.target))
