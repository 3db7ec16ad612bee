"""Forwarded ports: direct beside ssh -L, and through a relay."""

import socket
from concurrent.futures import ThreadPoolExecutor

from ..inputs import MIB
from ..lab.failure import require
from ..lab.machine import Machine
from ..results import KITH, RATE
from ..systems import openssh
from ..systems.users import User, start_users
from ..trial import Case, Trial

SERVICE_PORT = 7000
LOCAL_PORT = 7001
SSH = "ssh -L"


def listen(server: Machine) -> socket.socket:
    listener = server.host.socket()
    listener.settimeout(server.limit_s)
    listener.bind(("127.0.0.1", SERVICE_PORT))
    listener.listen()
    return listener


def connect(client: Machine) -> socket.socket:
    connection = client.host.socket()
    connection.settimeout(client.limit_s)
    connection.connect(("127.0.0.1", LOCAL_PORT))
    return connection


def accept(listener: socket.socket) -> socket.socket:
    connection, _ = listener.accept()
    connection.settimeout(listener.gettimeout())
    return connection


def forward(client: User, server: User) -> None:
    server.offer_port(SERVICE_PORT)
    client.forward(LOCAL_PORT, server.device.name, SERVICE_PORT)


def number_block(block: bytearray, number: int) -> None:
    """Makes each block differ from the others, at no cost."""
    block[:8] = number.to_bytes(8, "big")


def drain(listener: socket.socket, expected: bytearray, blocks: int) -> None:
    received = bytearray(MIB)
    with accept(listener) as connection, connection.makefile("rb") as stream:
        for number in range(blocks):
            number_block(expected, number)
            require(stream.readinto(received) == MIB and received == expected, f"MiB {number} is missing or wrong")


def stream(trial: Trial, title: str, client: Machine, server: Machine, mib: int) -> None:
    """Measures one connection through the forward. The work of its two ends is not counted."""
    block = bytearray(trial.inputs.generator("stream").randbytes(MIB))
    with listen(server) as listener, ThreadPoolExecutor(1) as thread, trial.step(title) as step:
        drained = thread.submit(drain, listener, block.copy(), mib)
        with connect(client) as connection:
            for number in range(mib):
                number_block(block, number)
                connection.sendall(block)
            drained.result(trial.lab.limit_s)
        step.report(mib / step.elapsed_s(), RATE)


def forward_rate(trial: Trial) -> None:
    """Send 1 GiB through a forwarded port."""
    laptop, desk = trial.lab.pair()
    if trial.system == SSH:
        ssh = openssh.start_sshd(trial.lab, desk)
        laptop.start(*ssh, "-N", "-L", f"127.0.0.1:{LOCAL_PORT}:127.0.0.1:{SERVICE_PORT}", desk.host.address)
        trial.lab.wait_for_port(laptop, LOCAL_PORT)
    else:
        forward(*start_users(trial, [laptop, desk]))
    stream(trial, "1 GiB through a forward", laptop, desk, trial.scaled(1024))


def relay(trial: Trial) -> None:
    """Send through a forwarded port between two homes whose routers allow no direct connection."""
    lab = trial.lab
    public, *routers = lab.network.lan(3, "198.51.100")
    homes = [lab.network.behind(router, f"10.{number}.0") for number, router in enumerate(routers, 1)]
    machines = [lab.machine("relay", public), lab.machine("laptop", homes[0]), lab.machine("desk", homes[1])]
    _, laptop, desk = start_users(trial, machines, "relay_limit=0")
    forward(laptop, desk)
    stream(trial, "a forward through a relay", machines[1], machines[2], trial.size)
    require(public.sent_bytes() >= trial.size * MIB, "the data did not pass the relay")


def connections(trial: Trial) -> None:
    """Open a forward, and make short connections through it, as a browser does."""
    laptop, desk = start_users(trial)
    with listen(desk.device.machine) as listener:
        with trial.step("offer and forward a port"):
            forward(laptop, desk)
        with trial.step("connect, and exchange a byte"):
            for _ in range(trial.size):
                with connect(laptop.device.machine) as near:
                    near.sendall(b"?")
                    with accept(listener) as far:
                        far.sendall(far.recv(1))
                    require(near.recv(1) == b"?", "the byte did not return")


CASES = [
    Case("forward", forward_rate, systems=(KITH, SSH)),
    Case("connections", connections, 200, "connections"),
    Case("relay", relay, 100, "MiB", systems=(KITH,)),
]
