"""Finds the sound items in packs."""

import struct
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from parity import Parity
from sectors import read
from xxhash import xxh3_64_digest

MAGIC = b"kri1"
HEADER = struct.Struct(">4s16sIII8s8s")
NAME_BYTES = 16


@dataclass(frozen=True, slots=True)
class Item:
    pack: Path
    name: bytes
    position: int
    data_start: int
    end: int
    repaired: bytes | None = None

    def data(self) -> bytes:
        return self.repaired or read(self.pack, self.data_start, self.end) or b""


def has_header(content: bytes, position: int) -> bool:
    header = content[position : position + HEADER.size]
    return bool(xxh3_64_digest(header[:40]) == header[40:])


def sound_items(pack: Path, content: bytes) -> Iterator[Item]:
    end = 0
    while (position := content.find(MAGIC, end)) >= 0:
        if not has_header(content, position):
            end = position + 1
            continue
        _, name, _age, children, length, payload_hash, _ = HEADER.unpack_from(content, position)
        payload = position + HEADER.size
        end = payload + children * NAME_BYTES + length
        if xxh3_64_digest(content[payload:end]) == payload_hash:
            yield Item(pack, name, position, end - length, end)


def is_cut_short(rest: bytes) -> bool:
    """Whether this is the beginning of an item, or nothing."""
    if len(rest) < HEADER.size:
        return MAGIC.startswith(rest[: len(MAGIC)])
    _, _, _, children, length, _, _ = HEADER.unpack_from(rest)
    return has_header(rest, 0) and len(rest) < HEADER.size + children * NAME_BYTES + length


class Pack:
    def __init__(self, path: Path) -> None:
        stored, parity = read(path), Parity(read(path.with_suffix(".parity")) or b"")
        content = stored or b""
        items = set(sound_items(path, content))
        if sum(item.end - item.position for item in items) < max(len(content), parity.covered):
            # A repair only adds items, because the parity may be that of another pack.
            content = parity.repair(content)
            gained = set(sound_items(path, content)) - items
            items.update(replace(item, repaired=content[item.data_start : item.end]) for item in gained)
        self.items = sorted(items, key=lambda item: (item.position, not item.repaired))
        self.ends_in_damage = stored is None or not is_cut_short(content[max((i.end for i in items), default=0) :])


class Series:
    def __init__(self, directory: Path, series: str) -> None:
        packs = [Pack(path) for path in sorted(directory.glob(f"{series}-{'[0-9]' * 8}.pack"))]
        # The last sound item of each name.
        self.items = {item.name: item for pack in packs for item in pack.items}
        self.ends_in_damage = bool(packs) and packs[-1].ends_in_damage
