"""Snapshots of directory trees."""

import hashlib
import os
import stat
from dataclasses import dataclass
from pathlib import Path

from checks import require


@dataclass(frozen=True)
class Entry:
    # "directory", "link to TARGET", or the hash of a file.
    content: str
    executable: bool = False
    modified_ns: int = 0


Tree = dict[str, Entry]


def write(path: Path, content: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)


def read(path: Path) -> bytes | None:
    try:
        return path.read_bytes()
    except FileNotFoundError:
        return None


def entry_at(path: Path) -> Entry:
    status = path.lstat()
    if stat.S_ISLNK(status.st_mode):
        return Entry(f"link to {path.readlink()}")
    if stat.S_ISDIR(status.st_mode):
        return Entry("directory")
    digest = hashlib.sha256(path.read_bytes()).hexdigest()[:16]
    return Entry(digest, bool(status.st_mode & stat.S_IXUSR), status.st_mtime_ns)


def snapshot(root: Path) -> Tree:
    """Everything below a directory by relative path, without its `.kith`."""
    tree = {}
    for parent, directories, files in os.walk(root):
        if Path(parent) == root and ".kith" in directories:
            directories.remove(".kith")
        for name in directories + files:
            path = Path(parent, name)
            try:
                tree[str(path.relative_to(root))] = entry_at(path)
            except FileNotFoundError:
                continue  # a daemon has just moved it
    return tree


def contents(root: Path) -> Tree:
    """A snapshot without the attributes that differ between systems."""
    return {path: Entry(entry.content) for path, entry in snapshot(root).items()}


def require_equal(found: Tree, expected: Tree, what: str) -> None:
    differences = [
        f"  {path!a}: expected {expected.get(path)}, found {found.get(path)}"
        for path in sorted(found.keys() | expected.keys())
        if found.get(path) != expected.get(path)
    ]
    require(not differences, "\n".join([f"{what}:", *differences]))
