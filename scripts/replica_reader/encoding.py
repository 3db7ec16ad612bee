"""Decodes postcard."""

from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")


class Invalid(Exception):
    """Data is missing, or does not follow the format."""


class Decoder:
    def __init__(self, data: bytes) -> None:
        self.data, self.position = data, 0

    def fixed(self, length: int) -> bytes:
        start, self.position = self.position, self.position + length
        if self.position > len(self.data):
            raise Invalid("a structure is cut short")
        return self.data[start : self.position]

    def unsigned(self) -> int:
        value = 0
        for shift in range(0, 64, 7):
            (byte,) = self.fixed(1)
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                return value
        raise Invalid("a number is too long")

    def signed(self) -> int:
        value = self.unsigned()
        return (value >> 1) ^ -(value & 1)

    def choice(self, variants: int) -> int:
        variant = self.unsigned()
        if variant >= variants:
            raise Invalid(f"unknown variant {variant}")
        return variant

    def sized(self) -> bytes:
        return self.fixed(self.unsigned())

    def text(self) -> str:
        try:
            return self.sized().decode()
        except UnicodeDecodeError as error:
            raise Invalid("a text is not UTF-8") from error

    def items(self, item: Callable[[], T]) -> list[T]:
        return [item() for _ in range(self.unsigned())]

    def since(self, start: int) -> bytes:
        return self.data[start : self.position]

    def finish(self) -> None:
        if self.position != len(self.data):
            raise Invalid("a structure has trailing bytes")


def split(data: bytes, length: int) -> list[bytes]:
    return [data[start : start + length] for start in range(0, len(data), length)]
