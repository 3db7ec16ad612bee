"""Passes packets between two TUN devices after a delay, because not every kernel has netem.

usage: delay.py SECONDS DESCRIPTOR DESCRIPTOR
"""

import errno
import os
import select
import sys
import time
from collections import deque
from typing import NamedTuple

PACKET_BYTES_MAX = 65536


class Packet(NamedTuple):
    due: float
    destination: int
    data: bytes


def deliver(packet: Packet) -> None:
    try:
        os.write(packet.destination, packet.data)
    except OSError as error:
        # While the lab is being built, the other interface may be down. A real line would lose the packet too.
        if error.errno != errno.EIO:
            raise


def carry(delay_s: float, one: int, other: int) -> None:
    opposite = {one: other, other: one}
    # All packets have the same delay, so they are due in the order of their arrival.
    under_way: deque[Packet] = deque()
    while True:
        pause_s = max(0, under_way[0].due - time.monotonic()) if under_way else None
        readable, _, _ = select.select([one, other], [], [], pause_s)
        for source in readable:
            under_way.append(Packet(time.monotonic() + delay_s, opposite[source], os.read(source, PACKET_BYTES_MAX)))
        while under_way and under_way[0].due <= time.monotonic():
            deliver(under_way.popleft())


if __name__ == "__main__":
    carry(float(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3]))
