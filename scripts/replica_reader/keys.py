"""The recovery code and the storage keys."""

import base64
import hashlib
import hmac
import re
import struct

import zstandard
from encoding import Decoder, Invalid, split
from nacl.bindings import crypto_aead_xchacha20poly1305_ietf_decrypt as decrypt
from nacl.exceptions import CryptoError
from nacl.signing import SigningKey
from pyhpke import AEADId, CipherSuite, KDFId, KEMId, PyHPKEError

PLAIN_MAX = 16 << 20
HPKE = CipherSuite.new(KEMId.DHKEM_X25519_HKDF_SHA256, KDFId.HKDF_SHA256, AEADId.CHACHA20_POLY1305)


def sha256(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()


def label(purpose: str) -> bytes:
    return f"kith1/{purpose}\0".encode()


def derive(secret: bytes, purpose: str, length: int) -> bytes:
    """HKDF-SHA-256, for at most one block."""
    return hmac.digest(hmac.digest(b"", secret, "sha256"), label(purpose) + b"\x01", "sha256")[:length]


class RecoveryCode:
    """The code within a text, such as the output of `kith folder share`."""

    def __init__(self, text: str) -> None:
        match = re.search(r"KITHREPLICA1([A-Z2-7]{56})", re.sub(r"[-\s]", "", text).upper())
        if not match:
            raise Invalid("the input has no recovery code")
        code, checksum = split(base64.b32decode(match[1]), 32)
        if sha256(code)[:3] != checksum:
            raise Invalid("the recovery code is mistyped")
        self.anchor = code[16:]
        self.vouching = derive(code, "replica-vouching", 32)
        self.key = SigningKey(derive(code, "replica-recovery", 32))
        self.public = bytes(self.key.verify_key)

    def open_grant(self, folder: bytes, encapsulated: bytes, sealed: bytes) -> bytes:
        private = HPKE.kem.deserialize_private_key(bytes(self.key.to_curve25519_private_key()))
        try:
            context = HPKE.create_recipient_context(encapsulated, private, info=label("replica-grant") + folder)
            return bytes(context.open(sealed))
        except (PyHPKEError, ValueError) as error:
            raise Invalid("a grant does not decrypt") from error


class Keyring:
    """The storage keys of a folder, by their ids."""

    def __init__(self, folder: bytes) -> None:
        self.folder = folder
        self.keys: dict[bytes, bytes] = {}

    def add(self, key: bytes) -> None:
        self.keys[derive(key, "replica-key-id", 8)] = key

    def subkey(self, key_id: bytes, purpose: str) -> bytes:
        key = self.keys.get(key_id) or self.keys.get(bytes(byte ^ 0xFF for byte in key_id))
        if not key:
            raise Invalid(f"the key {key_id.hex()} is missing")
        return derive(key, purpose, 32)

    def is_chunked(self, key_id: bytes) -> bool:
        """Whether the id of a known key is the inverted one."""
        return key_id not in self.keys

    def object_name(self, key_id: bytes, is_root_of_pieces: bool, plain_hash: bytes) -> bytes:
        kind = 1 + self.is_chunked(key_id) if is_root_of_pieces else 0
        return hmac.digest(self.subkey(key_id, "replica-naming"), bytes([kind]) + plain_hash, "sha256")[:16]

    def unseal(self, key_id: bytes, sealed: bytes, context: bytes) -> bytes:
        key = self.subkey(key_id, "replica-encryption")
        try:
            text = Decoder(decrypt(sealed[24:], b"\x01" + self.folder + context, sealed[:24], key))
        except CryptoError as error:
            raise Invalid("the data does not decrypt") from error
        plain_length, stored_length = struct.unpack(">II", text.fixed(8))
        if plain_length > PLAIN_MAX:
            raise Invalid("the plain text is too long")
        stored = text.fixed(stored_length)
        return stored if plain_length == stored_length else decompress(stored, plain_length)


def decompress(frame: bytes, length: int) -> bytes:
    try:
        plain = bytes(zstandard.ZstdDecompressor().stream_reader(frame).read(length + 1))
    except zstandard.ZstdError as error:
        raise Invalid("the data does not decompress") from error
    if len(plain) != length:
        raise Invalid("the plain text has the wrong length")
    return plain
