"""Repairs the bytes of a pack from its parity."""

from encoding import split
from sectors import SECTOR
from xxhash import xxh3_64_digest

STRIPE = 64 * SECTOR
ENTRY = 4620


class Parity:
    def __init__(self, data: bytes) -> None:
        # The start, end, sector hashes and parity of each stripe with a sound entry.
        self.stripes: list[tuple[int, int, list[bytes], bytes]] = []
        self.covered = 0
        for index, entry in enumerate(split(data, ENTRY)):
            length = int.from_bytes(entry[:4], "big")
            shard = 4 + 8 * len(range(0, length, SECTOR))
            if len(entry) == shard + min(length, SECTOR) + 8 and xxh3_64_digest(entry[:-8]) == entry[-8:]:
                self.covered = index * STRIPE + length
                self.stripes.append((index * STRIPE, self.covered, split(entry[4:shard], 8), entry[shard:-8]))

    def repair(self, content: bytes) -> bytes:
        result = bytearray(content.ljust(self.covered, b"\0"))
        for start, end, hashes, shard in self.stripes:
            sectors = split(bytes(result[start:end]), SECTOR)
            wrong = [index for index, sector in enumerate(sectors) if xxh3_64_digest(sector) != hashes[index]]
            if len(wrong) == 1:
                position, length, value = start + wrong[0] * SECTOR, len(sectors.pop(wrong[0])), 0
                for sector in (shard, *sectors):
                    value ^= int.from_bytes(sector, "little")
                result[position : position + length] = value.to_bytes(SECTOR, "little")[:length]
        return bytes(result)
