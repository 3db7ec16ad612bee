"""One end of LXMF. It is a process of its own, because Reticulum allows one instance in each.

usage: lxmf_client.py HOME                            receives until it is killed
       lxmf_client.py HOME ADDRESS RELAYS GAP_S       sends the lines of its input

Each end notes every text in a file in HOME, with the time of the monotonic clock, which all processes share. The
caller limits the time of both.
"""

import os
import sys
import threading
import time
from pathlib import Path
from typing import Any

import LXMF
import RNS

RETRY_S = 1


def receive(home: Path, router: Any, me: Any) -> None:
    arrivals = open(home / "arrivals", "w", buffering=1)
    router.register_delivery_callback(lambda got: print(got.content_as_string(), time.monotonic(), file=arrivals))
    (home / "address.new").write_text(me.hash.hex())
    (home / "address.new").rename(home / "address")
    threading.Event().wait()


def find(address: bytes, relays: int) -> Any:
    while not (RNS.Transport.has_path(address) and RNS.Identity.recall(address)):
        print("no path to the recipient yet")
        RNS.Transport.request_path(address)
        time.sleep(RETRY_S)
    if RNS.Transport.hops_to(address) != relays + 1:
        sys.exit(f"the path has {RNS.Transport.hops_to(address)} hops, and not {relays} relays")
    identity = RNS.Identity.recall(address)
    return RNS.Destination(identity, RNS.Destination.OUT, RNS.Destination.SINGLE, "lxmf", "delivery")


def send(home: Path, router: Any, me: Any, recipient: Any, gap_s: float) -> None:
    proofs = threading.Semaphore(0)
    with open(home / "departures", "w") as departures:
        for text in sys.stdin.read().splitlines():
            time.sleep(gap_s)
            print(text, time.monotonic(), file=departures)
            message = LXMF.LXMessage(recipient, me, text, desired_method=LXMF.LXMessage.DIRECT)
            message.register_delivery_callback(lambda _: proofs.release())
            router.handle_outbound(message)
            proofs.acquire()


def main() -> None:
    home = Path(sys.argv[1])
    RNS.Reticulum(str(home))
    identity = RNS.Identity()
    router = LXMF.LXMRouter(identity=identity, storagepath=str(home))
    me = router.register_delivery_identity(identity)
    # The other end needs this end's key, to encrypt or to check signatures.
    router.announce(me.hash)
    if len(sys.argv) == 2:
        receive(home, router, me)
    else:
        send(home, router, me, find(bytes.fromhex(sys.argv[2]), int(sys.argv[3])), float(sys.argv[4]))
    os._exit(0)  # Reticulum's own exit takes seconds


if __name__ == "__main__":
    main()
