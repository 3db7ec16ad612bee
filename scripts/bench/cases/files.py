"""Sending, sharing and downloading files."""

import re
from collections.abc import Callable
from functools import partial
from pathlib import Path

from ..disk import require_same
from ..inputs import FILE_NAME, KIB
from ..lab.failure import require
from ..lab.lab import DISK_POLL_S
from ..results import API, KITH, RATE
from ..systems import nginx, syncthing
from ..systems.mirrors import SYNCTHING
from ..systems.routes import Routes
from ..systems.users import User, start_users
from ..trial import Case, Trial

PHOTO_BYTES = 20 * KIB
NGINX = "nginx"


def throughput(trial: Trial) -> None:
    """Download 1 GiB that the sender has hashed already, with no disk involved."""
    lab = trial.lab
    laptop, desk = lab.pair()
    mib = trial.scaled(1024)
    file = trial.inputs.noise(laptop.home / "files/large", mib)
    copy = desk.home / "files/large"
    copy.parent.mkdir()
    if trial.system == SYNCTHING:
        download = offer_with_syncthing(trial, file, copy)
    elif trial.system == NGINX:
        download = partial(desk.run, *nginx.serve(lab, laptop, file), "--output", copy)
    else:
        sender, recipient = start_users(trial, [laptop, desk])
        download = partial(recipient.get, sender.share(file), copy)
    with trial.step("send 1 GiB, in memory") as step:
        download()
        step.report(mib / step.elapsed_s(), RATE)
    require_same(file, copy)


def offer_with_syncthing(trial: Trial, file: Path, copy: Path) -> Callable[[], object]:
    """Returns the function that downloads the file."""
    sender, recipient = syncthing.start_pair(trial.lab, *trial.lab.machines)
    # The folder is set up while it is empty, so that only the download is measured.
    staged = file.rename(file.parent.parent / file.name)
    sender.add_folder(file.parent, recipient)
    recipient.add_folder(copy.parent, sender)
    trial.lab.wait("Syncthing to begin", lambda: sender.is_done_with(0) and recipient.is_done_with(0))
    recipient.set_paused(True)
    staged.rename(file)
    trial.lab.wait("Syncthing to scan", lambda: sender.is_done_with(1) and sender.is_connected())

    def download() -> None:
        recipient.set_paused(False)
        trial.lab.wait("Syncthing to download", copy.exists, DISK_POLL_S)

    return download


def receive(trial: Trial, recipient: User, sent: list[Path]) -> None:
    """Measures the receiving of what was just sent, and compares it."""
    out = recipient.device.home / "received"
    out.mkdir()
    trial.lab.wait("the messages", lambda: len(recipient.device.get("deliveries")["incoming"]) == len(sent))
    with trial.step("receive"):
        recipient.receive(out)
    require_same(sent[0].parent, out)


def send_and_receive(trial: Trial, users: list[User], paths: list[Path]) -> None:
    """The paths must be all entries of one directory. The cost of `send` includes filling the holding area."""
    sender, recipient = users
    trial.rest()
    with trial.step("send"):
        sender.send(paths, recipient.device.name)
    receive(trial, recipient, paths)


def send_directory(trial: Trial) -> None:
    """Send a directory of small photos, and receive it."""
    users = start_users(trial)
    album = users[0].device.home / "out/album"
    trial.inputs.photos(album, trial.size, PHOTO_BYTES)
    send_and_receive(trial, users, [album])


def send_named(trial: Trial) -> None:
    """Send the same photos by their names, as `kith send *.jpg` does, and receive them."""
    users = start_users(trial)
    photos = trial.inputs.photos(users[0].device.home / "out", trial.size, PHOTO_BYTES)
    send_and_receive(trial, users, photos)
    with trial.step("list the transfers"):
        listing = users[0].transfers()
    require(re.search(FILE_NAME, listing), "no transfer is listed")


def send_large(trial: Trial) -> None:
    """Send a large file, and receive it."""
    users = start_users(trial)
    send_and_receive(trial, users, [trial.inputs.noise(users[0].device.home / "out/film", trial.size)])


def upload(trial: Trial) -> None:
    """Drop a large file on the web UI to send it."""
    sender, recipient = start_users(trial)
    file = trial.inputs.noise(sender.device.home / "out/film", trial.size)
    trial.rest()
    with trial.step("upload and send"):
        Routes(sender.device).upload(file, recipient.device.name)
    receive(trial, recipient, [file])


def share(trial: Trial) -> None:
    """Share a source tree, and get it with the ticket."""
    sender, recipient = start_users(trial)
    tree = trial.inputs.source_tree(sender.device.home / "tree", trial.size)
    copy = recipient.device.home / "tree"
    trial.rest()
    with trial.step("share"):
        ticket = sender.share(tree)
    with trial.step("get"):
        recipient.get(ticket, copy)
    require_same(tree, copy)


def link(trial: Trial) -> None:
    """Download a large file from a link, as a phone does."""
    laptop, phone = trial.lab.pair()
    start_users(trial, [laptop])
    file = trial.inputs.noise(laptop.home / "film", trial.size)
    trial.rest()
    with trial.step("share --link, and download"):
        _, output = laptop.follow(trial.kith, "share", "--link", "--no-qr", "--listen", laptop.host.address, file)
        trial.lab.wait("the link", lambda: any(line.text.startswith("http") for line in output), DISK_POLL_S)
        url = next(line.text for line in output if line.text.startswith("http"))
        phone.run("curl", "-sSf", f"{url.rstrip('/')}/files/0", "--output", file.name)
    require_same(file, phone.home / file.name)


CASES = [
    Case("throughput", throughput, systems=(KITH, SYNCTHING, NGINX), in_memory=True),
    Case("send-directory", send_directory, 100, "files"),
    Case("send-named", send_named, 100, "files"),
    Case("send-large", send_large, 100, "MiB"),
    Case("upload", upload, 50, "MiB", systems=(API,)),
    Case("share", share, 1000, "files"),
    Case("link", link, 50, "MiB", systems=(KITH,)),
]
