"""The compared systems: how to start a daemon, and how to read its state."""

import http.client
import json
import os
import re
import selectors
import subprocess
import threading
import time

import look

BROKEN = (OSError, http.client.HTTPException, ValueError)
# The systems that are a build of kith, with their settings. The baseline may be older than network.quiet.
KITHS = {"kith": ["network.quiet=true"], "pinging": ["network.quiet=false"], "baseline": []}


def program_of(system: str, baseline: str) -> str:
    return baseline if system == "baseline" else os.environ["SERF" if system == "serf" else "KITH_NODE"]


class Kith:
    name = "kith"

    def __init__(self, program: str, home, hosts, settings, answers=False, listen: str | None = None):
        self.program, self.listen = program, listen
        self.home, self.hosts, self.settings, self.answers = home, hosts, settings, answers
        (home / "config" / "network").mkdir(parents=True)
        (home / "profiles").mkdir()

    def start(self, number):
        seed = f"{self.hosts.address(1)}:20001"
        profile = f'label = "n{number}"\n[network.controller]\n' \
                  f'listen = {{ addr = "{self.listen or self.hosts.address(number)}", port = {20000 + number} }}\n' \
                  f'target = {{ connect = ["{seed}"] }}\n'
        if self.answers:
            profile += '[[hooks]]\nevent = "query"\nname = "load"\nallow = "*"\ncommand = "echo ok"\n'
        (self.home / "config" / "network" / f"n{number}.toml").write_text(profile)
        (self.profile(number) / "control.addr").unlink(missing_ok=True)  # of the one before
        sets = [word for setting in self.settings for word in ("-s", setting)]
        words = [*self.hosts.prefix(number), self.program, "-c", "config", "-p", f"n{number}", *sets]
        with open(self.home / f"n{number}.log", "ab") as log:
            return subprocess.Popen(words, cwd=self.home, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def query(self, number: int) -> tuple[list[str], str]:
        """The command that asks all daemons, and what each line with an answer contains."""
        node = ["-c", str(self.home / "config"), "-p", f"n{number}"]
        return [self.program, *node, "query", "load"], "exit status 0"

    def profile(self, number):
        return self.home / "profiles" / f"n{number}"

    def ask(self, number, path, patience_s=10):
        """The open response to a GET. Raises one of BROKEN."""
        home = self.profile(number)
        token = (home / "control.token").read_text().strip()
        connection = http.client.HTTPConnection((home / "control.addr").read_text().strip(), timeout=patience_s)
        with self.hosts.entered(number):
            connection.connect()
        connection.request("GET", path, headers={"Authorization": f"Bearer {token}", "Connection": "close"})
        return connection.getresponse()

    def json(self, number, path):
        """None if it does not answer."""
        try:
            with self.ask(number, path) as answer:
                return json.load(answer) if answer.status == 200 else None
        except BROKEN:
            return None

    def look(self, number):
        shown = self.json(number, "/api/v1/graph")
        return shown and look.graph(shown)

    def status(self, number):
        return self.json(number, "/api/v1/status")

    def setting(self, number, key):
        """The current value of a setting, or None."""
        rows = (self.json(number, "/api/v1/config") or {}).get("settings", [])
        return next((row["value"] for row in rows if row["key"] == key), None)


class Serf:
    """Reads the members from the log, with timestamps added on arrival."""

    name = "serf"
    EVENT = re.compile(rb"EventMember(Join|Failed|Leave|Reap): (\S+)")
    STATES = {b"Join": look.ALIVE, b"Failed": "failed", b"Leave": "left", b"Reap": "left"}

    def __init__(self, home, hosts, settings, answers=False):
        self.hosts, self.answers = hosts, answers
        self.seen = {}  # by daemon: states by name
        self.events = []  # (Unix ms, daemon, state, of whom), kept only when somebody wants them
        self.keep_events = False
        self.pipes = selectors.DefaultSelector()
        self.opened = []
        threading.Thread(target=self.read, daemon=True).start()

    def start(self, number):
        # Uses the defaults for a LAN. Only the retry interval of 30 s is reduced, so that a daemon started
        # before its seed does not look slow.
        words = [*self.hosts.prefix(number), os.environ["SERF"], "agent", f"-node=n{number}",
                 f"-bind={self.hosts.address(number)}:{20000 + number}", f"-rpc-addr=127.0.0.1:{30000 + number}",
                 f"-retry-join={self.hosts.address(1)}:20001", "-retry-interval=1s"]
        if self.answers:
            words.append("-event-handler=query:load=echo ok")
        child = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        os.set_blocking(child.stdout.fileno(), False)
        self.seen[number] = {}
        self.opened.append((number, child.stdout))
        return child

    def query(self, number: int) -> tuple[list[str], str]:
        return [os.environ["SERF"], "query", f"-rpc-addr=127.0.0.1:{30000 + number}", "load"], "Response from"

    def read(self):
        rest = {}
        while True:
            while self.opened:
                number, pipe = self.opened.pop()
                self.pipes.register(pipe, selectors.EVENT_READ, number)
            for key, _ in self.pipes.select(0.05):
                data = os.read(key.fd, 1 << 16)
                if not data:
                    self.pipes.unregister(key.fileobj)
                    continue
                *lines, rest[key.data] = (rest.get(key.data, b"") + data).split(b"\n")
                for line in lines:
                    self.take(key.data, line)

    def take(self, number, line):
        if event := self.EVENT.search(line):
            now, state, whom = int(time.time() * 1000), self.STATES[event[1]], event[2].decode()
            self.seen[number] = {**self.seen[number], whom: (state, now)}
            if self.keep_events:
                self.events.append((now, number, state, whom))

    def look(self, number):
        states = self.seen.get(number)
        return states and look.Look(states)


def number_in(text):
    """The version number in a line."""
    return re.search(r"\d[\w.~-]*", text)[0]


def versions(systems: list[str], baseline: str) -> str:
    said = []
    for name in (*KITHS, "serf"):
        if name in systems:
            flag = "--version" if name in KITHS else "version"
            done = subprocess.run([program_of(name, baseline), flag], capture_output=True, text=True, check=True)
            said.append(f"{name} {number_in(done.stdout)}")
    return ", ".join(said)
