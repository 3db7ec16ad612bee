"""Runs the reader for check.py with an unreadable sector. The arguments are FILE, SECTOR and those of the reader."""

import errno
import os
import runpy
import sys
from pathlib import Path
from unittest.mock import patch

from sectors import SECTOR


def main() -> None:
    file, sector = os.stat(sys.argv.pop(1)), int(sys.argv.pop(1))
    real, failed = os.pread, False

    def pread(descriptor: int, length: int, start: int) -> bytes:
        nonlocal failed
        bad = sector * SECTOR
        if os.path.samestat(os.fstat(descriptor), file) and start < bad + SECTOR:
            if start >= bad:
                failed = True
                raise OSError(errno.EIO, os.strerror(errno.EIO))
            # Like Linux, it first returns the bytes before the sector.
            length = min(length, bad - start)
        return real(descriptor, length, start)

    with patch("os.pread", pread):
        runpy.run_path(str(Path(__file__).parent), run_name="__main__")
    assert failed, "the sector was not read"


if __name__ == "__main__":
    main()
