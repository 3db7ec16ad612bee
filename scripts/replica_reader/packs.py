"""Reads the files in a replica's directory."""

import re
import struct
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from encoding import Invalid
from xxhash import xxh3_64_digest

MAGIC = b"kri1"
HEADER = struct.Struct(">4s16sIII8s8s")
NAME_BYTES = 16


@dataclass(frozen=True, slots=True)
class Item:
    pack: Path
    start: int
    length: int

    def data(self) -> bytes:
        with open(self.pack, "rb") as file:
            file.seek(self.start)
            return file.read(self.length)


def folder_id(directory: Path) -> bytes:
    match = re.fullmatch(rb"kith replica 1\n([0-9a-fA-F]{32})\n", (directory / "kith-replica").read_bytes())
    if not match:
        raise Invalid(f"{directory} is not a replica of format 1")
    return bytes.fromhex(match[1].decode())


def sound_items(pack: Path) -> Iterator[tuple[bytes, Item]]:
    content, position = pack.read_bytes(), 0
    while 0 <= (position := content.find(MAGIC, position)) <= len(content) - HEADER.size:
        _, name, _age, children, length, payload_hash, header_hash = HEADER.unpack_from(content, position)
        payload = position + HEADER.size
        if xxh3_64_digest(content[position : payload - len(header_hash)]) != header_hash:
            position += 1
            continue
        data = payload + children * NAME_BYTES
        position = data + length
        if xxh3_64_digest(content[payload:position]) == payload_hash:
            yield name, Item(pack, data, length)


def read_series(directory: Path, series: str) -> dict[bytes, Item]:
    """The last sound item of each name."""
    packs = sorted(directory.glob(f"{series}-{'[0-9]' * 8}.pack"))
    return {name: item for pack in packs for name, item in sound_items(pack)}
