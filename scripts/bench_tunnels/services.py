"""The TCP services at the far end of a tunnel: an echo server, and a sink that counts bytes."""

import selectors
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager

from network import ECHO_PORT, SINK_PORT, socket_on


class Services:
    """Serves both ports on one thread."""

    def __init__(self, host: str) -> None:
        self.sunk_bytes = 0
        self.stopping = threading.Event()
        self.buffer = memoryview(bytearray(1 << 20))
        self.selector = selectors.DefaultSelector()
        self.listeners = [socket_on(host), socket_on(host)]
        for listener, port in zip(self.listeners, [ECHO_PORT, SINK_PORT]):
            listener.bind(("0.0.0.0", port))
            listener.listen(socket.SOMAXCONN)
            self.selector.register(listener, selectors.EVENT_READ, (listener, port))

    def connections(self) -> int:
        return len(self.selector.get_map()) - len(self.listeners)

    def run(self) -> None:
        while not self.stopping.is_set():
            for key, _ in self.selector.select(0.1):
                self.serve(*key.data)
        for key in self.selector.get_map().values():
            key.data[0].close()
        self.selector.close()

    def serve(self, ready: socket.socket, port: int) -> None:
        if ready in self.listeners:
            connection, _ = ready.accept()
            self.selector.register(connection, selectors.EVENT_READ, (connection, port))
            return
        try:
            count = ready.recv_into(self.buffer)
            if port == ECHO_PORT:
                ready.sendall(self.buffer[:count])
            else:
                self.sunk_bytes += count
        except ConnectionError:
            # The client notices the reset, and reports it if it matters.
            count = 0
        if count == 0:
            self.selector.unregister(ready)
            ready.close()


@contextmanager
def serve(host: str) -> Iterator[Services]:
    services = Services(host)
    thread = threading.Thread(target=services.run, daemon=True)
    thread.start()
    try:
        yield services
    finally:
        services.stopping.set()
        thread.join()


def echo_once(connection: socket.socket) -> None:
    connection.sendall(b"x")
    expect_echo(connection)


def expect_echo(connection: socket.socket) -> None:
    if connection.recv(1) != b"x":
        raise ConnectionError("the connection was closed before the echo")
