"""Reads and checks the content of files."""

from collections.abc import Iterator
from pathlib import Path

from encoding import Invalid, split
from keys import Keyring, sha256
from packs import Series
from records import Change


class Objects:
    def __init__(self, directory: Path, keyring: Keyring) -> None:
        self.items, self.keyring = Series(directory, "data").items, keyring

    def read(self, key_id: bytes, is_list: bool, plain_hash: bytes) -> bytes:
        name = self.keyring.object_name(key_id, is_list, plain_hash)
        if name not in self.items:
            raise Invalid(f"the object {name.hex()} is missing or damaged")
        plain = self.keyring.unseal(key_id, self.items[name].data(), name)
        if sha256(plain) != plain_hash:
            raise Invalid(f"the object {name.hex()} has the wrong hash")
        return plain

    def pieces(self, file: Change) -> Iterator[bytes]:
        if not file.length:
            return
        hashes = split(self.read(file.key_id, True, file.hash), 32) if file.has_list() else [file.hash]
        remaining = file.length
        for piece_hash in hashes:
            piece = self.read(file.key_id, False, piece_hash)
            if len(piece) != min(remaining, file.piece_length()):
                raise Invalid("a piece has the wrong length")
            remaining -= len(piece)
            yield piece
        if remaining:
            raise Invalid("the list is too short")
