"""Writes the recovered files: steps 5 and 6 of recovery."""

import os
from pathlib import Path

from attributes import Attributes, Form, give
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


def attributes_of(file: Change, recorded: dict[str, Attributes]) -> Attributes | None:
    own, directory = recorded.get(file.path), recorded.get(file.path.rpartition("/")[0])
    if own and own.form is Form.FILE:
        return own.following(file.executable)
    return directory.implied(file.executable) if directory and directory.form is Form.DIRECTORY else None


def finish_directories(target: Path, recorded: dict[str, Attributes], problems: list[str]) -> None:
    """Makes pipes and device nodes, and gives each directory its attributes after those in it."""
    for name in sorted(filter(None, recorded), reverse=True):
        with noting(problems, repr(name)):
            own, path = recorded[name], target.resolve().joinpath(*map(local_name, name.split("/")))
            if own.form is Form.SPECIAL and is_directory(path.parent) and not os.path.lexists(path):
                os.mknod(path, own.special[0] | 0o600, own.special[1])
                give(path, own)
            elif own.form is Form.DIRECTORY and is_directory(path):
                give(path, own)


def is_directory(path: Path) -> bool:
    """False if a link leads there."""
    return path.is_dir() and path.resolve() == path


def write_tree(
    target: Path, state: list[Change], recorded: dict[str, Attributes], objects: Objects, problems: list[str]
) -> None:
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
    twins: dict[tuple[int, bytes, str, int], Path] = {}
    # Those that need another name come last, so that they do not take the name of another file.
    for path, change in sorted(leaves, key=lambda leaf: os.path.lexists(leaf[0])):
        with noting(problems, repr(change.path)):
            while os.path.lexists(path):
                path = path.with_name(f"{path.name}.recovered")
            own, first = attributes_of(change, recorded), path
            if own and own.inode is not None:
                first = twins.setdefault((own.inode, change.hash, change.target, change.modified_ns), path)
            if first != path:
                os.link(first, path, follow_symlinks=False)
            elif change.kind is Kind.FILE:
                write_file(path, change, objects)
            else:
                path.symlink_to(local_target(change.target))
            if own:
                give(path, own)
    finish_directories(target, recorded, problems)
