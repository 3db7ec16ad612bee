"""Undoes the escapes in stored names and in the targets of links."""

import os
import re
from collections.abc import Callable

from encoding import Invalid

BYTES = range(0xF000, 0xF100)
CONTROLS = range(0xFDD0, 0xFDF0)
ESCAPES = r"[\uf000-\uf0ff\ufdd0-\ufdef]"
# Python reads bytes that are not UTF-8 as surrogates.
NOT_UTF8 = r"[\udc80-\udcff]"
OFFENDING = (
    NOT_UTF8 + r"|[\\\x01-\x1f\x7f-\x9f\xad\u034f\u061c\u115f\u1160\u17b4\u17b5\u180b-\u180f\u200b\u200e\u200f"
    r"\u2028-\u202e\u2060-\u206f\u2800\u3164\ufeff\uffa0\ufff0-\ufffb\ufffe\uffff"
    r"\U0001d173-\U0001d17a\U000e0000-\U000e00ff\U000e01f0-\U000e0fff]"
    r"|\A[\u200c\u200d\ufe00-\ufe0f\U000e0100-\U000e01ef]|[. ]\Z"
)
DEVICE = re.compile(r"(?ai)(CON|PRN|AUX|NUL|CONIN\$|CONOUT\$|(COM|LPT)[1-9\xb9\xb2\xb3]) *(\.|\Z)")


def is_valid(name: str) -> bool:
    return name not in ("", ".", "..") and "/" not in name and "\0" not in name


def raw(text: str) -> bytes:
    return text.encode(errors="surrogateescape")


def escaped(text: str) -> str:
    return "".join(chr((CONTROLS if byte < 32 and byte != 9 else BYTES)[byte]) for byte in raw(text))


def unescaped_character(character: str) -> bytes:
    escapes = next((escapes for escapes in (BYTES, CONTROLS) if ord(character) in escapes), None)
    return bytes([escapes.index(ord(character))]) if escapes else character.encode()


def unescaped(stored: str, store: Callable[[str], str | None]) -> str:
    text = b"".join(map(unescaped_character, stored)).decode(errors="surrogateescape")
    return text if text != stored and store(text) == stored else stored


def stored_name(name: str) -> str | None:
    if not is_valid(name):
        return None
    if not re.search(OFFENDING, name) and not DEVICE.match(name) and unescaped(name, stored_name) == name:
        return name
    stored = re.sub(f"{OFFENDING}|{ESCAPES}", lambda found: escaped(found[0]), name)
    return escaped(stored[0]) + stored[1:] if DEVICE.match(stored) else stored


def stored_target(target: str) -> str:
    if not re.search(NOT_UTF8, target) and unescaped(target, stored_target) == target:
        return target
    return re.sub(f"{NOT_UTF8}|{ESCAPES}", lambda found: escaped(found[0]), target)


def local_name(stored: str) -> str:
    if not is_valid(stored):
        raise Invalid("the path is not valid")
    return os.fsdecode(raw(unescaped(stored, stored_name)))


def local_target(stored: str) -> str:
    target = os.fsdecode(raw(unescaped(stored, stored_target)))
    if "\0" in target:
        raise Invalid("the link's target is not valid")
    return target
