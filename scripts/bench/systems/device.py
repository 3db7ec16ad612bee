"""A kith daemon on a machine."""

import os
import re
import signal
from functools import cached_property, partial
from pathlib import Path
from typing import IO, Any
from urllib.parse import urlencode

from ..lab.failure import Failure
from ..lab.http import Endpoint
from ..lab.lab import Lab
from ..lab.machine import Machine


def extract(pattern: str, output: str) -> str:
    """Finds a ticket, an invitation or a code in the output of a command."""
    if match := re.search(pattern, output):
        return match[0]
    raise Failure(f"no {pattern} in: {output}")


def route(name: str, /, **query: object) -> str:
    given = {key: value for key, value in query.items() if value is not None}
    return f"/api/v1/{name}?{urlencode(given)}".rstrip("?")


class Device:
    def __init__(self, program: Path, lab: Lab, machine: Machine) -> None:
        self.program = program
        self.lab = lab
        self.machine = machine
        self.name = machine.name
        self.home = machine.home
        self.state = machine.home / ".local/share/kith/home"

    def run(self, *words: object, text: str = "", out: IO[bytes] | None = None) -> str:
        return self.machine.run(self.program, *words, text=text, out=out)

    @cached_property
    def api(self) -> Endpoint:
        port = int((self.state / "control.addr").read_text().rpartition(":")[2])
        token = (self.state / "control.token").read_text().strip()
        return Endpoint(self.machine, port, {"Authorization": f"Bearer {token}"})

    def get(self, name: str, /, **query: object) -> Any:
        return self.api.call("GET", route(name, **query))

    def post(self, name: str, /, **body: object) -> Any:
        return self.api.call("POST", route(name), body)

    @property
    def pid(self) -> int:
        return int((self.state / "lock").read_text())

    def up(self, *words: str) -> None:
        """Starts the daemon as a user does, and so with the defaults of a service and with a member list."""
        self.run("up", "--no-service", f"--set=label={self.name}", *words)
        self.machine.daemons.append(self.pid)
        vars(self).pop("api", None)  # each start has a new port and token

    def invite(self) -> str:
        return extract(r"kithjoin\w+", self.run("invite"))

    def stop(self) -> None:
        pid = self.pid
        self.machine.daemons.remove(pid)
        os.kill(pid, signal.SIGTERM)
        self.lab.wait(f"{self.name} to stop", lambda: os.waitpid(pid, os.WNOHANG)[0])

    def sees(self, names: set[str]) -> bool:
        return names <= {peer["label"] for peer in self.get("peers")["peers"] if peer["state"] == "alive"}

    def folder(self) -> dict[str, Any]:
        """The status of its only folder."""
        (folder,) = self.get("folders")["folders"]
        return dict(folder)

    def is_done_with(self, files: int) -> bool:
        """Whether the folder has this many files, and nothing to do."""
        folder = self.folder()
        return folder["files"] == files and folder["state"] in ("alone", "up_to_date") and not folder["scanning"]

    def wait_for_offer(self) -> None:
        self.lab.wait(f"an offer to reach {self.name}", lambda: self.get("folders")["offers"])


def wait_until_online(devices: list[Device]) -> None:
    for device in devices:
        others = {other.name for other in devices if other is not device}
        device.lab.wait(f"{device.name} to see the others", partial(device.sees, others))


def start_network(program: Path, lab: Lab, machines: list[Machine], *settings: str) -> list[Device]:
    """The first device creates a network, and invites the others."""
    devices = [Device(program, lab, machine) for machine in machines]
    flags = [f"--set={setting}" for setting in settings]
    devices[0].up(*flags)
    for device in devices[1:]:
        device.up(*flags, devices[0].invite())
    wait_until_online(devices)
    return devices
