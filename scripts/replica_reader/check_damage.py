"""Damages a replica's directory for check.py."""

import os
from collections.abc import Mapping
from pathlib import Path

from encoding import Decoder
from packs import HEADER, MAGIC, Pack
from xxhash import xxh3_64_digest


def last_pack(store: Path, series: str) -> Path:
    return max(store.glob(f"{series}-*.pack"))


def flip(path: Path, *positions: int) -> None:
    """A negative position counts from the end."""
    with open(path, "r+b") as file:
        for position in positions:
            offset = position % path.stat().st_size
            (byte,) = os.pread(file.fileno(), 1, offset)
            os.pwrite(file.fileno(), bytes([byte ^ 1]), offset)


def remove(store: Path, *patterns: str) -> Path:
    for pattern in patterns:
        for path in list(store.glob(pattern)):
            path.unlink()
    return store


def unsigned(value: int) -> bytes:
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + unsigned(value >> 7)


def rewrite(store: Path, arrivals: Mapping[int, int | None]) -> Path:
    """Gives records another arrival, or removes those with None."""
    for pack in [*store.glob("log-*.pack"), *store.glob("keys-*.pack")]:
        content = b""
        for item in Pack(pack).items:
            source = Decoder(item.data())
            arrival = arrivals.get(int.from_bytes(item.name, "big"), source.unsigned())
            if arrival is not None:
                data = unsigned(arrival) + source.data[source.position :]
                header = HEADER.pack(MAGIC, item.name, 0, 0, len(data), xxh3_64_digest(data), b"")[:40]
                content += header + xxh3_64_digest(header) + data
        remove(store, f"{pack.stem}.*")
        pack.write_bytes(content)
    return store
