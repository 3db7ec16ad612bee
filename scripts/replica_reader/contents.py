"""Reads what a replica's directory should contain."""

from pathlib import Path

from encoding import Decoder
from sectors import read
from xxhash import xxh3_64_digest


class Contents:
    """The fields that recovery needs."""

    def __init__(self, source: Decoder) -> None:
        self.generation = source.unsigned()
        self.next = source.unsigned()
        self.last = source.fixed(32)
        self.first = source.unsigned()


def read_contents(directory: Path) -> Contents | None:
    copies = (read(directory / f"contents-{number}", 0, 512) or b"" for number in range(2))
    sound = (copy for copy in copies if copy[:4] == b"krc1" and xxh3_64_digest(copy[:504]) == copy[504:])
    return max((Contents(Decoder(copy[4:])) for copy in sound), key=lambda copy: copy.generation, default=None)
