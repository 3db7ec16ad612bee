"""Syncthing 2 with its defaults, except that it contacts no other host and its watcher waits 1 s instead of 10 s."""

from pathlib import Path
from typing import Any
from xml.etree import ElementTree

from ..lab.http import Endpoint
from ..lab.lab import Lab
from ..lab.machine import Machine

API_PORT = 8384
SYNC_PORT = 22000
OPTIONS = {
    "options/globalAnnounceEnabled": "false",
    "options/localAnnounceEnabled": "false",
    "options/relaysEnabled": "false",
    "options/natEnabled": "false",
    "options/crashReportingEnabled": "false",
    "options/autoUpgradeIntervalH": "0",
    "options/urAccepted": "-1",
    "options/listenAddress": f"tcp://0.0.0.0:{SYNC_PORT}",
    "gui/address": f"127.0.0.1:{API_PORT}",
}


class Syncthing:
    """A running daemon, which has at most one folder."""

    def __init__(self, lab: Lab, machine: Machine) -> None:
        self.machine = machine
        state = machine.home / "syncthing"
        machine.run("syncthing", "generate", "--home", state, "--no-port-probing")
        config = ElementTree.parse(state / "config.xml")
        for path, value in OPTIONS.items():
            config.findall(path)[0].text = value
        config.write(state / "config.xml")
        self.id = config.findall("device")[0].attrib["id"]
        self.api = Endpoint(machine, API_PORT, {"X-API-Key": config.findtext("gui/apikey", "")})
        machine.start("syncthing", "serve", "--home", state, "--no-browser", "--no-restart", "--no-upgrade")
        lab.wait_for_port(machine, API_PORT)

    def call(self, method: str, route: str, body: object = None) -> Any:
        return self.api.call(method, f"/rest/{route}", body)

    def is_connected(self) -> bool:
        return any(other["connected"] for other in self.call("GET", "system/connections")["connections"].values())

    def add_folder(self, path: Path, other: "Syncthing") -> None:
        devices = [{"deviceID": self.id}, {"deviceID": other.id}]
        self.call("POST", "config/folders", {"id": "f", "path": str(path), "fsWatcherDelayS": 1, "devices": devices})

    def set_paused(self, is_paused: bool) -> None:
        self.call("PATCH", "config/folders/f", {"paused": is_paused})

    def is_done_with(self, files: int) -> bool:
        status = self.call("GET", "db/status?folder=f")
        return bool(status["state"] == "idle" and status["needTotalItems"] == 0 and status["localFiles"] == files)


def start_pair(lab: Lab, first: Machine, second: Machine) -> tuple[Syncthing, Syncthing]:
    listener, dialer = Syncthing(lab, first), Syncthing(lab, second)
    # Only one side dials. Both would use their listening ports, and two TLS clients would meet.
    address = f"tcp://{first.host.address}:{SYNC_PORT}"
    listener.call("POST", "config/devices", {"deviceID": dialer.id, "addresses": ["dynamic"]})
    dialer.call("POST", "config/devices", {"deviceID": listener.id, "addresses": [address]})
    lab.wait("Syncthing to connect", listener.is_connected)
    return listener, dialer
