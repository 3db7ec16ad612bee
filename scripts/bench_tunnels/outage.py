"""An ssh session and an scp through an outage, during which the client gets a new address and the relay restarts.

A plain ssh session cannot survive a new address, so the comparison is the time that a new plain ssh login takes.
"""

import argparse
import hashlib
import os
import select
import subprocess
import sys
import time
from pathlib import Path

from lab import TIMEOUT, Lab, heading, open_lab, stop, wait
from network import ADDRESSES, SSH_PORT

FILE_MIB = 32
# The client's uplink is limited, so that the outage interrupts the scp.
UPLINK_KBIT = 20_000


class Session:
    """An ssh session that echoes its input."""

    def __init__(self, lab: Lab, *arguments: object) -> None:
        process = lab.start("client", "ssh", *arguments, "cat", piped=True)
        assert process.stdin and process.stdout
        self.input = process.stdin
        self.output = process.stdout

    def type(self, key: bytes) -> bool:
        """Returns whether ssh took the key."""
        try:
            self.input.write(key)
        except BrokenPipeError:
            return False
        return True

    def echoes(self, key: bytes, timeout: float = TIMEOUT) -> bool:
        ready, _, _ = select.select([self.output], [], [], timeout)
        return bool(ready) and self.output.read(1) == key


def log_in(lab: Lab, *arguments: object) -> Session:
    session = Session(lab, *arguments)
    if not (session.type(b"a") and session.echoes(b"a")):
        sys.exit("bench: the ssh login failed")
    return session


def checksum(file: Path) -> str:
    return hashlib.sha256(file.read_bytes()).hexdigest()


def scp_result(scp: subprocess.Popen[bytes], source: Path, copy: Path) -> str:
    try:
        status = scp.wait(2 * TIMEOUT)
    except subprocess.TimeoutExpired:
        return "FAILED: it hangs"
    if status:
        return f"FAILED: exit status {status}"
    return "intact" if checksum(source) == checksum(copy) else "FAILED: the checksum differs"


def outage(args: argparse.Namespace) -> None:
    with open_lab(args.congestion) as lab:
        options = lab.start_sshd("server")
        host, port = lab.forward("server", SSH_PORT)
        lab.network.limit("client-router", "wan", UPLINK_KBIT)
        forwarded = log_in(lab, *options, "-p", port, host)
        plain = log_in(lab, *options, ADDRESSES["server"])
        source = lab.home / "source"
        copy = lab.home / "copy"
        source.write_bytes(os.urandom(FILE_MIB << 20))
        scp = lab.start("client", "scp", *options, "-P", port, source, f"{host}:{copy}")
        wait("scp to start", lambda: copy.exists() and copy.stat().st_size > 1 << 20)

        lab.network.disconnect_client()
        if scp.poll() is not None:
            sys.exit("bench: scp ended before the outage")
        time.sleep(args.outage / 2)
        lab.network.move_client()
        stop(lab.nodes["relay"])
        lab.start_node("relay")
        typed = forwarded.type(b"b")
        plain_typed = plain.type(b"b")
        time.sleep(args.outage / 2)
        lab.network.reconnect_client()
        returned = time.monotonic()

        resumed = typed and forwarded.echoes(b"b")
        first_byte = time.monotonic() - returned
        transfer = scp_result(scp, source, copy)
        resumed = resumed and forwarded.type(b"c") and forwarded.echoes(b"c")
        plain_survived = plain_typed and plain.echoes(b"b", timeout=1)
        started = time.monotonic()
        log_in(lab, *options, ADDRESSES["server"])
        login = time.monotonic() - started

        heading(f"an outage of {args.outage} s with a new client address and a relay restart")
        print(f"  plain ssh  session {'intact' if plain_survived else 'lost'}; a new login takes {login:.2f} s")
        if resumed:
            print(f"  kith ssh   session intact; first byte {first_byte:.2f} s after the network's return", end="")
            print(f"   kith / new login {first_byte / login:.1f}")
        else:
            print("  kith ssh   FAILED: session lost")
        print(f"  kith scp   {FILE_MIB} MiB {transfer}", flush=True)
        if not resumed or transfer != "intact":
            sys.exit("bench: the connections did not survive the outage")
