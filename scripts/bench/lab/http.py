"""A client for the HTTP API of a daemon. It costs much less than a command, so it also serves to poll."""

import json
import time
from http.client import HTTPConnection, HTTPResponse
from typing import Any

from .failure import Failure
from .machine import QUOTED_CHARACTERS, Machine

# A server may close a connection that has been idle for longer.
REUSE_S = 1


class Endpoint:
    """A port on a machine's loopback interface. Like a browser, it reuses its connection."""

    def __init__(self, machine: Machine, port: int, headers: dict[str, str]) -> None:
        self.host = machine.host
        self.headers = headers
        self.connection = HTTPConnection("127.0.0.1", port, timeout=machine.limit_s)
        self.used = 0.0

    def open(self, method: str, path: str, body: object = None) -> HTTPResponse:
        """Sends a body as it is if it is bytes, and otherwise as JSON. Read the response before the next request."""
        if self.connection.sock is None or time.monotonic() - self.used > REUSE_S:
            self.connection.close()
            with self.host.entered():
                self.connection.connect()
        if isinstance(body, bytes):
            self.connection.request(method, path, body, {**self.headers, "Content-Type": "application/octet-stream"})
        else:
            data = None if body is None else json.dumps(body).encode()
            self.connection.request(method, path, data, {**self.headers, "Content-Type": "application/json"})
        response = self.connection.getresponse()
        self.used = time.monotonic()
        if response.status >= 300:
            text = response.read().decode(errors="replace")
            raise Failure(f"{method} {path} was answered with {response.status}: {text[:QUOTED_CHARACTERS]}")
        return response

    def call(self, method: str, path: str, body: object = None) -> Any:
        text = self.open(method, path, body).read()
        return json.loads(text) if text.strip() else None
