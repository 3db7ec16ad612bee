"""Delay and random loss between the client's router and the internet. It runs in user space, so it needs no netem."""

import fcntl
import os
import random
import select
import struct
import threading
import time
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager

from network import inside, ip

TUNSETIFF = 0x400454CA
IFF_TAP_NO_PI = 0x1002
ETHERTYPE_IPV4 = b"\x08\x00"


def open_tap(name: str, bridge: str) -> int:
    with inside("internet"):
        tap = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TAP_NO_PI))
    ip("internet", f"link set {name} master {bridge} up")
    return tap


def carry(source: int, target: int, delay: float, loss: float, stopping: threading.Event) -> None:
    """Copies the packets of one direction."""
    in_flight: deque[tuple[float, bytes]] = deque()
    while not stopping.is_set():
        timeout = max(in_flight[0][0] - time.monotonic(), 0) if in_flight else 0.1
        if select.select([source], [], [], timeout)[0]:
            packet = os.read(source, 1 << 16)
            if packet[12:14] != ETHERTYPE_IPV4 or random.random() >= loss:
                in_flight.append((time.monotonic() + delay, packet))
        while in_flight and in_flight[0][0] <= time.monotonic():
            os.write(target, in_flight.popleft()[1])


@contextmanager
def lossy_line(round_trip: float, loss: float) -> Iterator[None]:
    """`round_trip` is in seconds, and `loss` is the share of packets that each direction drops."""
    ip("internet", "link add name access up type bridge")
    ip("internet", "link set client-router master access")
    near = open_tap("near", "access")
    far = open_tap("far", "switch")
    stopping = threading.Event()
    threads = [
        threading.Thread(target=carry, args=(source, target, round_trip / 2, loss, stopping), daemon=True)
        for source, target in [(near, far), (far, near)]
    ]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        stopping.set()
        for thread in threads:
            thread.join()
        os.close(near)
        os.close(far)
        ip("internet", "link set client-router master switch")
        ip("internet", "link del access")
