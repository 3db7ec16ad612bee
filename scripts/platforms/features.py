"""Checks of the everyday features between two machines."""

import http.client
import os
import re
import socket
import threading
from pathlib import Path

from checks import TIMEOUT, eventually, require
from machine import Machine, WindowsMachine
from trees import contents, read, require_equal, write

# 2040-01-01, beyond the range of a signed 32-bit time.
LATE_NS = 2_208_988_800 * 10**9


def create_network(founder: Machine) -> None:
    founder.run("up", "-s", f"label={founder.name}")


def join(founder: Machine, guest: Machine) -> None:
    guest.join(founder.run("invite", "--name", guest.name))
    await_peer(founder, guest)


def await_peer(machine: Machine, peer: Machine) -> None:
    def check() -> None:
        rows = machine.json("peers")["peers"]
        alive = [row["label"] for row in rows if row["state"] == "alive"]
        require(peer.name in alive, f"{machine.name} does not see {peer.name}: {rows}")

    eventually(check)


def message(sender: Machine, recipient: Machine) -> None:
    text = f'Grüße from {sender.name}, "quoted" ✓ {os.urandom(4).hex()}'
    sender.run("msg", recipient.name, text, "--wait")
    inbox = [(letter["label"], letter["text"]) for letter in recipient.json("inbox")["letters"]]
    require((sender.name, text) in inbox, f"{recipient.name} has not received {text!r}: {inbox}")


def files(sender: Machine, recipient: Machine) -> None:
    """Sends a file privately, and shares a directory."""
    name = f"{sender.name} to {recipient.name}"
    content = os.urandom(2_500_000)
    write(sender.home / f"{name}.bin", content)
    sender.run("send", f"{name}.bin", "--to", recipient.name)
    eventually(lambda: require(name in recipient.run("receive", "--list"), f"{name}.bin is not offered"))
    received = recipient.local_path(recipient.run("receive"))
    require(read(received) == content, f"{received} differs from what was sent")

    fill(sender.home / name)
    recipient.run("get", sender.run("share", name), "--out", name)
    require_equal(contents(recipient.home / name), contents(sender.home / name), f"the directory {name}")
    require_late_date(recipient.home / name)


def fill(directory: Path) -> None:
    write(directory / "large.bin", os.urandom(1_500_000))
    write(directory / "empty", b"")
    write(directory / "one" / "two" / "größe 1.txt", os.urandom(100))
    write(directory / "late", os.urandom(10))
    os.utime(directory / "late", ns=(LATE_NS, LATE_NS))


def require_late_date(directory: Path) -> None:
    found = (directory / "late").stat().st_mtime_ns
    require(found == LATE_NS, f"{directory}/late has the date {found}, not {LATE_NS}")


def forward(client: Machine, server: Machine) -> None:
    """Sends a request through a forwarded port, half-closes the connection, and reads the answer."""
    request = os.urandom(1_000_000)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(TIMEOUT)
        port = listener.getsockname()[1]
        threading.Thread(target=answer_reversed, args=(listener,), daemon=True).start()
        server.run("offer", str(port), "--to", client.name)
        output = client.run("forward", "0", f"{server.name}:{port}")
        local_ports = re.findall(r"127\.0\.0\.1:(\d+)", output)
        require(local_ports, f"{client.name} names no local port: {output}")
        with socket.create_connection(("127.0.0.1", int(local_ports[0])), TIMEOUT) as connection:
            connection.sendall(request)
            connection.shutdown(socket.SHUT_WR)
            answer = connection.makefile("rb").read()
    require(answer == request[::-1], f"{client.name} got a wrong answer of {len(answer)} bytes")
    client.run("forward", "--stop", local_ports[0])


def answer_reversed(listener: socket.socket) -> None:
    connection, _ = listener.accept()
    with connection:
        connection.settimeout(TIMEOUT)
        connection.sendall(connection.makefile("rb").read()[::-1])


def share_folder(name: str, owner: Machine, members: list[Machine]) -> None:
    (owner.home / name).mkdir(exist_ok=True)
    ticket = owner.run("folder", "add", name)
    for member in members:
        member.run("folder", "join", ticket, name)


def await_folder(name: str, source: Machine, machines: list[Machine]) -> None:
    """Waits until all machines have what the source has now. Causes no scan, so this also tests the watcher."""
    expected = contents(source.home / name)

    def check() -> None:
        for machine in machines:
            require_equal(contents(machine.home / name), expected, f"{name} on {machine.name}")

    eventually(check)


def change_folder(name: str, author: Machine, machines: list[Machine]) -> None:
    """Creates, edits, renames and deletes files on one machine, and expects the same on all."""
    directory = author.home / name / author.name
    fill(directory)
    await_folder(name, author, machines)
    for machine in machines:
        require_late_date(machine.home / name / author.name)
    write(directory / "one" / "two" / "größe 1.txt", b"edited")
    (directory / "large.bin").rename(directory / "one" / "moved.bin")
    (directory / "empty").unlink()
    await_folder(name, author, machines)
    author.run("folder", "wait", name, "--timeout", "50")


def hook(machine: Machine, sender: Machine) -> None:
    """A shell command runs in the home directory, and gets the event in its environment."""
    variable = "%KITH_NODE_NAME%" if isinstance(machine, WindowsMachine) else "$KITH_NODE_NAME"
    profiles = list(machine.home.rglob("network/home.toml"))
    require(len(profiles) == 1, f"{machine.name} has these profiles: {profiles}")
    with profiles[0].open("a") as profile:
        profile.write(f"\n[[hooks]]\nevent = 'message-received'\ncommand = 'echo {variable}> \"hook output\"'\n")
    machine.run("reload")
    message(sender, machine)

    def check() -> None:
        output = read(machine.home / "hook output") or b""
        require(output.strip() == sender.name.encode(), f"the hook wrote {output!r}: {machine.run('hooks')}")

    eventually(check)


def web_ui(machine: Machine) -> None:
    state = machine.local_path(machine.json("status")["state_dir"])
    address = (state / "control.addr").read_text().strip()
    token = (state / "control.token").read_text().strip()
    require(machine.run("open").startswith(f"http://{address}/#"), "kith open prints no sign-in link")
    for path, bearer, status, text in [
        ("/", None, 200, "<html"),
        ("/api/v1/status", token, 200, machine.name),
        ("/api/v1/status", None, 401, ""),
        ("/api/v1/status", "0" * len(token), 401, ""),
    ]:
        connection = http.client.HTTPConnection(address, timeout=TIMEOUT)
        connection.request("GET", path, headers={"Authorization": f"Bearer {bearer}"} if bearer else {})
        response = connection.getresponse()
        body = response.read().decode(errors="replace")
        connection.close()
        require(response.status == status and text in body, f"GET {path}: {response.status} {body[:200]}")


def forced_kill(name: str, victim: Machine, peer: Machine) -> None:
    """After a kill, the daemon has its identity, and catches up with changes that were made on both sides."""
    identity = victim.json("status")["id"]
    victim.kill()
    status = victim.attempt("status")
    require(status.status == 3, f"kith status does not say that {victim.name} is stopped: {status}")
    write(victim.home / name / "while stopped", b"here")
    write(peer.home / name / "meanwhile", b"there")
    expected = contents(victim.home / name) | contents(peer.home / name)
    victim.run("up")
    require(victim.json("status")["id"] == identity, f"{victim.name} has a new identity")
    eventually(lambda: require_equal(contents(peer.home / name), expected, f"{name} on {peer.name}"))
    await_folder(name, peer, [victim])
    message(peer, victim)


def unexpanded_arguments(machine: Machine) -> None:
    """The shells of Windows pass `~` and wildcards on to the program."""
    for name in ("a.jpg", "B.JPG", "c.txt"):
        write(machine.home / "photos" / name, name.encode())
    tickets = machine.run("share", "~/photos/*.jpg").splitlines()
    require(len(tickets) == 2, f"two files match, but the tickets are {tickets}")
    machine.run("folder", "add", "~/photos")
    machine.run("folder", "leave", "~\\photos")
    require(not (machine.home / "~").exists(), "there is a directory named ~")


def silent_router(machine: Machine) -> None:
    """Inviting to a second network asks the router. The daemon gives up on it, and keeps answering."""
    profile = ("--profile", "inviting")
    machine.run(*profile, "up", "--no-service")
    machine.run(*profile, "invite")

    def check() -> None:
        router = machine.json(*profile, "status").get("router")
        require(router and "problem" in router, f"{machine.name} has not given up on its router: {router}")

    eventually(check)
    machine.run(*profile, "stop")


def self_test(machine: Machine) -> None:
    checks = machine.json("doctor", "--self-test", ".")["checks"]
    results = {check["name"]: check["result"] for check in checks}
    require(results["time zone"] == results["forward"] == "ok" and "cleanup" not in results, f"the report is {checks}")


def shut_down(machine: Machine, command: str = "down") -> None:
    machine.run(command)
    machine.await_exit()
    status = machine.attempt("status")
    require(status.status == 3, f"{machine.name} still answers: {status}")
    require("panicked at" not in machine.log(), f"{machine.name} has panicked")
