"""Idle traffic on a LAN: the IP bytes that each host sends, and the share of mDNS."""

import json
import subprocess
import time
from collections import Counter
from collections.abc import Callable

LINK_LOCAL_S = 3  # until duplicate address detection has released the IPv6 addresses
FAMILIES = ("ipv4", "ipv6")
# The hook is output, because postrouting also sees the copy of a multicast packet that returns to its sender.
COUNTERS = """
table inet sent {
    counter total {}
    counter mdns_ipv4 {}
    counter mdns_ipv6 {}
    chain out {
        type filter hook output priority 0;
        oifname != "eth0" accept
        counter name total
        meta nfproto ipv4 udp sport 5353 counter name mdns_ipv4
        meta nfproto ipv6 udp sport 5353 counter name mdns_ipv6
    }
}
"""


def mac(address: str) -> str:
    """A locally administered Ethernet address for an IPv4 address."""
    return bytes([2, 0, *map(int, address.split("."))]).hex(":")


class Lan:
    def __init__(self, prefixes: dict[str, list[str]]) -> None:
        """Takes each host's address and the words that run a command there."""
        self.prefixes = prefixes
        for host in prefixes:
            # All namespaces share one ARP table, by default of 1,024 entries. Permanent entries do not count.
            lines = [f"link set eth0 address {mac(host)}\n"]
            lines += [f"neighbour add {to} lladdr {mac(to)} dev eth0 nud permanent\n" for to in prefixes if to != host]
            self.run(host, "ip", "-batch", "-", stdin="".join(lines))
            self.run(host, "nft", "-f", "-", stdin=COUNTERS)
        time.sleep(LINK_LOCAL_S)

    def run(self, host: str, *words: str, stdin: str = "") -> str:
        return subprocess.check_output([*self.prefixes[host], *words], input=stdin, text=True)

    def sent(self, host: str) -> dict[str, int]:
        """Bytes so far, by counter."""
        rows = json.loads(self.run(host, "nft", "--json", "list", "counters"))["nftables"]
        return {row["counter"]["name"]: row["counter"]["bytes"] for row in rows if "counter" in row}

    def measure(self, seconds: int, record: Callable[[str, float], None]) -> None:
        """Records the mean rates. Each host has a window of its own, because reading all counters takes time."""
        starts = [(host, self.sent(host), time.monotonic()) for host in self.prefixes]
        spent: Counter[str] = Counter()
        host_seconds = 0.0
        for host, before, begin in starts:
            time.sleep(max(0, begin + seconds - time.monotonic()))
            spent.update(self.sent(host))
            spent.subtract(before)
            host_seconds += time.monotonic() - begin
        record("idle_bytes", spent["total"] / host_seconds)
        record("idle_mdns_bytes", sum(spent[f"mdns_{family}"] for family in FAMILIES) / host_seconds)

    def require_mdns(self) -> None:
        """Fails unless every host has sent mDNS since its start. A window alone may fall between two queries."""
        for host in self.prefixes:
            sent = self.sent(host)
            if silent := [family for family in FAMILIES if not sent[f"mdns_{family}"]]:
                raise SystemExit(f"bench: {host} sent no mDNS over {' or '.join(silent)}")
