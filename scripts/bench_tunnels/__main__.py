"""Measures forwarded ports against plain TCP, QUIC and OpenSSH, on a simulated network with two homes and a relay.

Run it as scripts/bench.sh tunnels. It needs root, iproute2, nftables and OpenSSH.
"""

import argparse
import os
import shutil
import signal
import sys
from collections.abc import Callable, Collection

from connections import connections
from echo import BULK, PATHS, echo
from loss import loss
from outage import outage
from throughput import throughput

MEASURES: dict[str, Callable[[argparse.Namespace], None]] = {
    "echo": echo,
    "loss": loss,
    "throughput": throughput,
    "connections": connections,
    "outage": outage,
}
PROGRAMS = ["ip", "tc", "nft", "ssh", "sshd", "scp", "ssh-keygen"]


def add_selection(parser: argparse.ArgumentParser, flag: str, choices: Collection[str], about: str) -> None:
    """Adds an option that takes a comma-separated subset of `choices`."""

    def selection(text: str) -> list[str]:
        names = text.split(",")
        for name in names:
            if name not in choices:
                raise argparse.ArgumentTypeError(f"unknown name {name!r}; choose from {', '.join(choices)}")
        return names

    parser.add_argument(flag, type=selection, default=list(choices), help=f"{about}: {','.join(choices)} (all)")


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/bench.sh tunnels", description=__doc__)
    add_selection(parser, "--what", MEASURES, "what to measure")
    add_selection(parser, "--paths", PATHS, "echo: where the slow line is; loss: direct or relayed")
    add_selection(parser, "--bulk", BULK, "echo: the traffic beside the keystrokes")
    parser.add_argument("--kbit", type=positive, default=1000, help="echo: rate of the slow line in kbit/s (1000)")
    parser.add_argument("--seconds", type=positive, default=20, help="echo: duration of each case (20)")
    parser.add_argument("--keys", type=positive, default=1000, help="loss: keystrokes in each case (1000)")
    parser.add_argument("--mib", type=positive, default=1024, help="throughput: MiB in each round (1024)")
    parser.add_argument("--rounds", type=positive, default=5, help="throughput: number of rounds (5)")
    parser.add_argument("--connections", type=positive, default=4000, help="connections: how many to open (4000)")
    parser.add_argument("--outage", type=positive, default=300, help="outage: its length in seconds (300)")
    parser.add_argument("--congestion", default="cubic", help="TCP congestion control of all hosts (cubic)")
    args = parser.parse_args()
    if os.getpid() != 1:
        sys.exit("bench: this changes the network, so it needs its own namespaces; run scripts/bench.sh tunnels")
    missing = [program for program in PROGRAMS if not shutil.which(program)]
    if missing:
        sys.exit(f"bench: missing {', '.join(missing)}; install iproute2, nftables, openssh-client and openssh-server")
    for name in args.what:
        MEASURES[name](args)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    main()
