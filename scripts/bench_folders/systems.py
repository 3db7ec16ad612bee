"""Pairs of daemons that keep a folder equal: kith and Syncthing, both on loopback."""

import os

from mesh import Mesh
from others import rest
from procs import start, stop, wait
from syncthing_setup import generate


class Kith:
    """Two nodes. The folder is in a/ and b/ of their home."""

    name = "kith"

    def __init__(self, home, _delay):
        self.home = home
        self.mesh = Mesh(home, ["x", "y"])

    def add(self) -> None:
        self.ticket = self.mesh.verb("x", "folder", "add", self.home / "a").strip()

    def scanning(self) -> bool:
        return bool(self.folder("x")["scanning"])

    def linked(self) -> bool:
        return bool(self.folder("y").get("with"))

    def share(self):
        """Makes the folder on the first daemon, and waits until it is scanned and has its files."""
        self.add()
        wait("kith to scan", lambda: self.state("x") == "alone" and self.folder("x")["files"] > 0)

    def join(self):
        self.mesh.verb("y", "folder", "join", self.ticket, self.home / "b")

    def folder(self, name):
        folders = (self.mesh.json(name, "folders") or {}).get("folders")
        return folders[0] if folders else {"state": None, "files": 0}

    def state(self, name):
        return self.folder(name)["state"]

    def settled(self):
        return self.state("x") == self.state("y") == "up_to_date"

    def pids(self):
        return self.mesh.pids()

    def restart(self):
        """Stops both daemons and starts them again."""
        stop(*self.mesh.nodes.values())
        for name in self.mesh.names:
            self.mesh.start(name)

    def stop(self):
        self.mesh.stop()


class Syncthing:
    """Two devices with Syncthing's defaults, but no servers outside."""

    name = "syncthing"

    def __init__(self, home, delay):
        self.home, self.delay, self.children = home, delay, []
        self.sides = [self.make(i, name) for i, name in enumerate("xy")]
        self.start()
        for me, other in zip(self.sides, reversed(self.sides)):
            address = f"tcp://127.0.0.1:{other['listen']}"
            self.rest(me, "/rest/config/devices", {"deviceID": other["device"], "addresses": [address]})

    def make(self, i, name):
        config = self.home / f"config-{name}"
        side = {"config": config, "gui": 21010 + i, "listen": 21020 + i}
        side["key"], side["device"] = generate(config, side["gui"], f"127.0.0.1:{side['listen']}")
        return side

    def env(self):
        return dict(os.environ, HOME=str(self.home), STNODEFAULTFOLDER="1", STNOUPGRADE="1")

    def start(self):
        self.children = []
        for side in self.sides:
            log = open(self.home / "syncthing.log", "ab")
            self.children.append(start("syncthing", "serve", "--home", side["config"], "--no-browser", "--no-restart",
                                       "--no-upgrade", stdout=log, stderr=log, env=self.env()))
        for side in self.sides:
            wait("syncthing to start", lambda side=side: self.rest(side, "/rest/system/ping"))

    def rest(self, side, path, body=None, method=None):
        try:
            return rest(side["gui"], side["key"], path, body, method)
        except OSError:
            if body is None:
                return None
            raise

    def put_folder(self, side, path):
        folder = {"id": "f", "path": str(path), "devices": [{"deviceID": other["device"]} for other in self.sides]}
        if self.delay:
            folder["fsWatcherDelayS"] = self.delay
        self.rest(side, "/rest/config/folders", folder)

    def add(self) -> None:
        self.put_folder(self.sides[0], self.home / "a")

    def scanning(self) -> bool:
        return self.status(self.sides[0]).get("state") != "idle"

    def linked(self) -> bool:
        linked = self.rest(self.sides[0], "/rest/system/connections") or {"connections": {}}
        return bool(linked["connections"].get(self.sides[1]["device"], {}).get("connected"))

    def share(self):
        self.add()
        wait("syncthing to scan", lambda: self.idle(self.sides[0]))

    def join(self):
        self.put_folder(self.sides[1], self.home / "b")

    def status(self, side):
        return self.rest(side, "/rest/db/status?folder=f") or {}

    def idle(self, side):
        status = self.status(side)
        return status.get("state") == "idle" and status.get("needTotalItems") == 0 and status.get("localFiles", 0) > 0

    def settled(self):
        return self.linked() and all(self.idle(side) for side in self.sides)

    def pids(self):
        return [child.pid for child in self.children]

    def restart(self):
        stop(*self.children)
        self.start()

    def stop(self):
        stop(*self.children)
