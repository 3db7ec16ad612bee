"""The charter of a replica on a disk, which ties a folder to the disk's recovery code."""

import hmac
from contextlib import suppress
from pathlib import Path

from encoding import Decoder, Invalid
from keys import RecoveryCode, sha256

MAGIC = b"krd1"


def vouched_writers(data: bytes, code: RecoveryCode) -> bytes:
    source = Decoder(data)
    if source.fixed(len(MAGIC)) != MAGIC:
        raise Invalid("this is no charter")
    source.unsigned()  # generation
    source.fixed(32 + 16)  # id, folder
    source.text()  # name
    source.fixed(32 + 32)  # recovery, made_by
    source.unsigned()  # keep_s
    if source.choice(2):
        source.unsigned()  # max_bytes
    vouchers = source.items(lambda: source.fixed(32))
    writers = source.fixed(32)
    if hmac.digest(code.vouching, writers, "sha256") not in vouchers:
        raise Invalid("the recovery code does not vouch for it")
    return writers


def anchor(directory: Path, code: RecoveryCode) -> bytes:
    """The anchor of the folder in a directory."""
    for name in ("charter-0", "charter-1"):
        with suppress(Invalid, OSError):
            return sha256(vouched_writers((directory / name).read_bytes(), code))[:16]
    return code.anchor
