"""Undoes the escapes in stored names."""

import os
import re

from encoding import Invalid

ESCAPES = range(0xF000, 0xF100)
# Python reads bytes that are not UTF-8 as surrogates.
OFFENDING = (
    r"[\udc80-\udcff\\\t\xad\u061c\u200b\u200e\u200f\u2060\ufeff]"
    r"|\A[\u200c\u200d\ufe00-\ufe0f\U000e0100-\U000e01ef]|[. ]\Z"
)
DEVICE = re.compile(r"(?ai)(CON|PRN|AUX|NUL|CONIN\$|CONOUT\$|(COM|LPT)[1-9\xb9\xb2\xb3]) *(\.|\Z)")


def is_valid(name: str) -> bool:
    return name not in ("", ".", "..") and not re.search(r"[/\x00-\x08\x0a-\x1f\x7f-\x9f]", name)


def escaped(text: str) -> str:
    return "".join(chr(ESCAPES.start + byte) for byte in text.encode(errors="surrogateescape"))


def stored_form(name: str) -> str:
    if not re.search(OFFENDING, name) and not DEVICE.match(name) and real_form(name) == name:
        return name
    stored = re.sub(OFFENDING + r"|[\uf000-\uf0ff]", lambda found: escaped(found[0]), name)
    return escaped(stored[0]) + stored[1:] if DEVICE.match(stored) else stored


def real_form(stored: str) -> str:
    raw = b"".join(bytes([ord(char) - ESCAPES.start]) if ord(char) in ESCAPES else char.encode() for char in stored)
    name = raw.decode(errors="surrogateescape")
    return name if name != stored and is_valid(name) and stored_form(name) == stored else stored


def local_name(stored: str) -> str:
    if not is_valid(stored):
        raise Invalid("the path is not valid")
    return os.fsdecode(real_form(stored).encode(errors="surrogateescape"))
