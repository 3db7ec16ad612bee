"""A chain of Reticulum transports on one loopback interface, with an LXMF client at each end."""

import sys
from pathlib import Path

from ..lab.lab import Lab
from ..lab.machine import Machine
from ..lab.network import Host

FIRST_PORT = 22500
# By default, an announcement needs a long proof of work. That comes before the messages, and is not measured.
NO_PROOF_OF_WORK = ["[stamps]", "destination_cost = 0", "destination_value = 0", "pr_cost = 0", "pr_value = 0"]
CLIENT = Path(__file__).with_name("lxmf_client.py")


def configure(machine: Machine, listen: int | None, connect: int | None) -> Path:
    """A machine that listens is a transport. No machine has a shared instance or discovery."""
    lines = ["[reticulum]", f"enable_transport = {listen is not None}", "share_instance = No"]
    lines += [*NO_PROOF_OF_WORK, "[interfaces]"]
    if listen:
        lines += ["[[in]]", "type = TCPServerInterface", "enabled = yes"]
        # Only a gateway asks other transports for a path that it does not know.
        lines += ["listen_ip = 127.0.0.1", f"listen_port = {listen}", "mode = gateway"]
    if connect:
        lines += ["[[out]]", "type = TCPClientInterface", "enabled = yes"]
        lines += ["target_host = 127.0.0.1", f"target_port = {connect}"]
    (machine.home / "config").write_text("\n".join(lines) + "\n")
    return machine.home


def deliver(lab: Lab, host: Host, relays: int, texts: list[str], gap_s: float) -> list[tuple[str, float]]:
    """Sends the texts one by one. Returns each text that has arrived, with the seconds that it took."""
    ports = range(FIRST_PORT, FIRST_PORT + relays)
    for port in ports:
        relay = lab.machine(f"relay-{port}", host)
        relay.start("rnsd", "--config", configure(relay, port, port - 1 if port > FIRST_PORT else None))
        lab.wait_for_port(relay, port)

    recipient, sender = lab.machine("recipient", host), lab.machine("sender", host)
    address, arrivals = recipient.home / "address", recipient.home / "arrivals"
    # With -I, no file of the client's directory can be taken for a module of LXMF.
    recipient.start(sys.executable, "-Iu", CLIENT, configure(recipient, None, ports[-1]))
    lab.wait("the address of the recipient", address.exists)
    home = configure(sender, None, ports[0])
    sender.run(sys.executable, "-Iu", CLIENT, home, address.read_text(), relays, gap_s, text="\n".join(texts))

    # A message is proven to its sender before the recipient's program gets it.
    lab.wait("the last message", lambda: arrivals.read_text().count("\n") >= len(texts))
    sent = dict(map(str.split, (home / "departures").read_text().splitlines()))
    received = map(str.split, arrivals.read_text().splitlines())
    return [(text, float(at) - float(sent[text])) for text, at in received]
