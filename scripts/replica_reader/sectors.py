"""Reads files around unreadable sectors."""

import os
from pathlib import Path

SECTOR = 4096


def read_range(descriptor: int, start: int, end: int) -> bytes:
    parts, by_sectors = [], False
    while start < end:
        length = min(end - start, SECTOR - start % SECTOR) if by_sectors else end - start
        try:
            part = os.pread(descriptor, length, start)
        except OSError:
            if not by_sectors:
                by_sectors = True
                continue
            part = bytes(length)
        if not part:
            break
        parts.append(part)
        start += len(part)
    return b"".join(parts)


def read(path: Path, start: int = 0, end: int | None = None) -> bytes | None:
    """Has zeros for the sectors that fail. None if the file cannot be opened."""
    try:
        with open(path, "rb") as file:
            return read_range(file.fileno(), start, os.fstat(file.fileno()).st_size if end is None else end)
    except OSError:
        return None
