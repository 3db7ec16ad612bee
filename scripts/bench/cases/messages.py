"""Messages: the latency over relays beside LXMF, and writing and reading many."""

import json
import time
from contextlib import closing
from http.client import HTTPResponse
from statistics import median

from ..lab.failure import Failure, require
from ..lab.network import Host
from ..results import KITH
from ..systems import lxmf
from ..systems.device import route, start_network
from ..systems.users import start_users
from ..trial import Case, Trial

RELAYS = 3
# The first messages set connections up, and do not count.
WARM_UP = 5
GAP_S = 0.02
LXMF = "LXMF"


def next_message(events: HTTPResponse, limit_s: float) -> str:
    """Reads server-sent events until one announces a message, and returns its id."""
    deadline = time.monotonic() + limit_s
    is_message = False
    while time.monotonic() < deadline and (line := events.readline()):
        field, _, value = line.partition(b":")
        if field == b"event":
            is_message = value.strip() == b"letter"
        elif field == b"data" and is_message:
            return str(json.loads(value)["id"])
    raise Failure("the recipient has announced no message")


def deliver_with_kith(trial: Trial, host: Host, texts: list[str]) -> list[tuple[str, float]]:
    """Returns each text that has arrived, with the seconds that it took."""
    lab = trial.lab
    # Twice as many relays as a message needs, so that each message takes another path.
    names = ["sender", "recipient", *(f"relay-{number}" for number in range(2 * RELAYS))]
    machines = [lab.machine(name, host) for name in names]
    sender, recipient, *_ = start_network(trial.kith, lab, machines, "network.controller.listen.addr=127.0.0.1")
    # A relay can be used only when its key has arrived.
    lab.wait_until_quiet()
    seconds = {}
    with closing(recipient.api.connection):
        events = recipient.api.open("GET", route("events"))
        for text in texts:
            time.sleep(GAP_S)
            begun = time.monotonic()
            sent = sender.post("letters", to=recipient.name, text=text, hops=RELAYS)
            announced = next_message(events, lab.limit_s)
            seconds[announced] = time.monotonic() - begun
            hops = sender.get(f"letters/{sent['id']}")["hops"]
            require(len(hops) == RELAYS, f"a message took {len(hops)} relays")
    inbox = recipient.get("inbox", peek="true", limit=len(texts))["letters"]
    return [(message["text"], seconds[message["id"]]) for message in inbox]


def latency(trial: Trial) -> None:
    """Send single messages over three relays."""
    host = trial.lab.network.host()
    texts = trial.inputs.messages(WARM_UP + trial.scaled(100))
    if trial.system == LXMF:
        arrivals = lxmf.deliver(trial.lab, host, RELAYS, texts, GAP_S)
    else:
        arrivals = deliver_with_kith(trial, host, texts)
    require([text for text, _ in arrivals] == texts, "other messages arrived than were sent")
    median_s = median(seconds for _, seconds in arrivals[WARM_UP:])
    trial.note("a message of 256 B over three relays", median_s * 1000, "ms")


def require_each_once(listing: str, texts: list[str]) -> None:
    wrong = sum(listing.count(text) != 1 for text in texts)
    require(wrong == 0, f"{wrong} of {len(texts)} messages are missing or doubled")


def messages(trial: Trial) -> None:
    """Write messages one after another, and read them."""
    sender, recipient = start_users(trial)
    texts = trial.inputs.messages(trial.size)
    with trial.step("send each until it is delivered"):
        for text in texts:
            sender.message(recipient.device.name, text)
    with trial.step("read the inbox"):
        listing = recipient.inbox()
    require_each_once(listing, texts)
    with trial.step("read the conversation again"):
        listing = recipient.conversation(sender.device.name)
    require_each_once(listing, texts)


CASES = [
    Case("latency", latency, systems=(KITH, LXMF)),
    Case("messages", messages, 100, "messages"),
]
