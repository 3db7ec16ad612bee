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

    def read(self, key_id: bytes, name: bytes) -> bytes:
        if name not in self.items:
            raise Invalid(f"the object {name.hex()} is missing or damaged")
        return self.keyring.unseal(key_id, self.items[name].data(), name)

    def layout(self, file: Change) -> tuple[list[bytes], list[bytes]]:
        """The hashes of a file's pieces, and the names of the objects that make it up."""
        name = self.keyring.object_name(file.key_id, file.has_list(), file.hash)
        if not file.has_list():
            return [file.hash], [name]
        root, length = self.read(file.key_id, name), 32 * -(-file.length // file.piece_length())
        if sha256(root[:length]) != file.hash:
            raise Invalid("the list has the wrong hash")
        hashes = split(root[:length], 32)
        if self.keyring.is_chunked(file.key_id):
            return hashes, [entry[4:] for entry in split(root[length:], 20)]
        return hashes, [self.keyring.object_name(file.key_id, False, piece_hash) for piece_hash in hashes]

    def pieces(self, file: Change) -> Iterator[bytes]:
        if not file.length:
            return
        hashes, names = self.layout(file)
        chunks = (self.read(file.key_id, name) for name in names)
        rest, remaining = b"", file.length
        for piece_hash in hashes:
            length = min(remaining, file.piece_length())
            while len(rest) < length and (chunk := next(chunks, b"")):
                rest += chunk
            piece, rest = rest[:length], rest[length:]
            if sha256(piece) != piece_hash:
                raise Invalid("a piece has the wrong hash")
            remaining -= length
            yield piece
