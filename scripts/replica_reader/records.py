"""Decodes and verifies one record."""

from enum import Enum

import attributes
from encoding import Decoder, Invalid
from keys import PLAIN_MAX, Keyring, label, sha256
from nacl.exceptions import CryptoError
from nacl.signing import VerifyKey

PIECE_MIN = 128 << 10
PIECES_MAX = 8192


class Kind(Enum):
    DELETED = 0
    DIRECTORY = 1
    LINK = 2
    FILE = 3


class Condition(Enum):
    SOUND = 0
    UNVOUCHED = 1
    LOST = 2
    DROPPED = 3


class Change:
    def __init__(self, source: Decoder) -> None:
        self.path = source.text()
        self.kind = Kind(source.choice(len(Kind)))
        self.target = source.text() if self.kind is Kind.LINK else ""
        self.length, self.hash, self.executable = 0, b"", False
        if self.kind is Kind.FILE:
            self.length, self.hash, self.executable = source.unsigned(), source.fixed(32), bool(source.choice(2))
        self.modified_ns = source.signed()
        self.by = source.text()
        self.version = source.items(lambda: (source.unsigned(), source.unsigned()))
        self.key_id = source.fixed(8)
        self.condition = Condition(source.choice(len(Condition)))

    def piece_length(self) -> int:
        length = PIECE_MIN
        while length < PLAIN_MAX and length * PIECES_MAX < self.length:
            length *= 2
        return length

    def has_list(self) -> bool:
        return self.length > self.piece_length()

    def has_root(self) -> bool:
        return self.length > 0 and self.condition in (Condition.SOUND, Condition.UNVOUCHED)


class Body:
    def __init__(self, plain: bytes, record_format: int) -> None:
        source = Decoder(plain)
        self.keys = source.items(lambda: source.fixed(32))
        self.barred = source.items(lambda: source.fixed(32))
        self.changes = source.items(lambda: Change(source))
        self.digest = source.unsigned()
        self.attributes: list[tuple[str, attributes.Attributes | None]] = []
        if record_format > 1:
            self.recorder = (source.fixed(32), source.text()) if source.choice(2) else None
            self.attributes = source.items(lambda: (source.text(), attributes.decode(source)))
        source.finish()


class Record:
    def __init__(self, data: bytes) -> None:
        source = Decoder(data)
        self.arrival_ms = source.unsigned()
        start = source.position
        (self.format,) = source.fixed(1)
        if self.format not in (1, 2):
            raise Invalid("unknown format")
        self.folder = source.fixed(16)
        self.number = source.unsigned()
        self.previous = source.fixed(32)
        self.base = source.unsigned()
        self.writers = source.fixed(32)
        self.device = source.fixed(32)
        self.key_id = source.fixed(8)
        self.grants = source.items(lambda: (source.fixed(32), source.fixed(32), source.sized()))
        self.roots = source.items(lambda: source.fixed(16))
        self.header = source.since(start)
        self.sealed = source.sized()
        self.hash = sha256(source.since(start))
        self.signatures = [(self.writers, source.sized()), (self.device, source.sized())]
        source.finish()

    def verify(self, number: int, anchor: bytes) -> None:
        if self.number != number or self.base > number:
            raise Invalid("wrong number or base")
        if sha256(self.writers)[:16] != anchor:
            raise Invalid("its writers do not match the recovery code")
        try:
            for key, signature in self.signatures:
                VerifyKey(key).verify(label("replica-record") + self.hash, signature)
        except CryptoError as error:
            raise Invalid("wrong signature") from error

    def body(self, keyring: Keyring) -> Body:
        return Body(keyring.unseal(self.key_id, self.sealed, self.header), self.format)

    def changes(self, keyring: Keyring) -> list[Change]:
        changes = self.body(keyring).changes
        files = [change for change in changes if change.has_root()]
        if self.roots != [keyring.object_name(file.key_id, file.has_list(), file.hash) for file in files]:
            raise Invalid("its roots do not match its changes")
        return changes
