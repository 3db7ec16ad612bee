"""A DHT of real libtorrent nodes, which know only each other. It needs Debian's python3-libtorrent.

    dht.py ADDRESS[,ADDRESS]...

Runs a node on UDP port 6881 for each argument. The addresses must be this machine's, IPv6 ones in brackets. It prints
"ready" once the nodes know each other, and ends when its standard input is closed.
"""

import random
import sys
import time

import libtorrent

PORT = 6881
# The number of others that each node is told of.
INTRODUCED = 24
SETTINGS = {
    "dht_bootstrap_nodes": "",
    "enable_lsd": False,
    "enable_upnp": False,
    "enable_natpmp": False,
    # All nodes share one network, which the public DHT would not accept.
    "dht_restrict_routing_ips": False,
    "dht_restrict_search_ips": False,
    "dht_ignore_dark_internet": False,
    "dht_prefer_verified_node_ids": False,
    # A few nodes carry all the load, and some tests let days pass in seconds.
    "dht_block_ratelimit": 100_000,
    "dht_upload_rate_limit": 100_000_000,
    "dht_max_dht_items": 100_000,
}

places = [argument.split(",") for argument in sys.argv[1:]]
listening = [",".join(f"{address}:{PORT}" for address in place) for place in places]
nodes = [libtorrent.session(SETTINGS | {"listen_interfaces": where}) for where in listening]
while not all(node.is_dht_running() for node in nodes):
    time.sleep(0.05)
chance = random.Random(1)
for node in nodes:
    for place in chance.sample(places, min(INTRODUCED, len(places))):
        for address in place:
            node.add_dht_node((address.strip("[]"), PORT))
time.sleep(1)
print("ready", flush=True)
sys.stdin.read()
