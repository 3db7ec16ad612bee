"""Decodes the attributes of paths, and gives them to the recovered files: step 6 of recovery."""

import os
import stat
from dataclasses import dataclass, field, replace
from enum import Enum
from pathlib import Path

from encoding import Decoder

SPECIALS = [stat.S_IFIFO, stat.S_IFCHR, stat.S_IFBLK]


class Form(Enum):
    FILE = 0
    DIRECTORY = 1
    SPECIAL = 2


@dataclass
class Attributes:
    form: Form
    mode: int = 0
    user: int = 0
    group: int = 0
    extended: list[tuple[bytes, bytes]] = field(default_factory=list)
    inode: int | None = None
    modified_ns: int = 0
    # The type and number of a pipe or device node, as mknod takes them.
    special: tuple[int, int] = (0, 0)

    def implied(self, executable: bool) -> "Attributes":
        return Attributes(Form.FILE, self.mode & (0o777 if executable else 0o666), self.user, self.group)

    def following(self, executable: bool) -> "Attributes":
        if executable == bool(self.mode & 0o100):
            return self
        return replace(self, mode=self.mode | 0o100 | (self.mode & 0o044) >> 2 if executable else self.mode & 0o666)


def decode(source: Decoder) -> Attributes | None:
    if not source.choice(2):
        return None
    own = Attributes(Form(source.choice(len(Form))))
    if own.form is Form.FILE:
        own.inode = source.unsigned() if source.choice(2) else None
    else:
        own.modified_ns = source.signed()
    if own.form is Form.SPECIAL:
        kind = SPECIALS[source.choice(len(SPECIALS))]
        own.special = kind, 0 if kind == stat.S_IFIFO else os.makedev(source.unsigned(), source.unsigned())
    own.mode, own.user, own.group = source.unsigned(), source.unsigned(), source.unsigned()
    own.extended = source.items(lambda: (source.sized(), source.sized()))
    return own


def give(path: Path, own: Attributes) -> None:
    """Only root sets owners, and setuid or setgid on anything but a directory."""
    is_root = os.geteuid() == 0
    if is_root:
        os.chown(path, own.user, own.group, follow_symlinks=False)
    for name, value in own.extended:
        os.setxattr(path, name, value, follow_symlinks=False)
    if not path.is_symlink():
        path.chmod(own.mode if is_root or own.form is Form.DIRECTORY else own.mode & 0o1777)
    if own.form is not Form.FILE:
        os.utime(path, ns=(own.modified_ns, own.modified_ns))
