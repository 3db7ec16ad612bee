"""Lets one case drive kith both through its command and through its routes."""

from pathlib import Path

from ..lab.lab import DISK_POLL_S
from ..lab.machine import Machine
from ..results import API
from ..trial import Trial
from .commands import Commands
from .device import Device, start_network
from .routes import Routes

User = Commands | Routes


def user_of(trial: Trial, device: Device) -> User:
    return Routes(device) if trial.system == API else Commands(device)


def start_users(trial: Trial, machines: list[Machine] | None = None, *settings: str) -> list[User]:
    """Starts a network of these machines, or of a laptop and a desk."""
    devices = start_network(trial.kith, trial.lab, machines or trial.lab.pair(), *settings)
    return [user_of(trial, device) for device in devices]


def offer_folder(owner: User, other: User, folder: Path) -> Path:
    """Offers a folder that the owner has added. Returns where the other device should put it."""
    owner.offer(folder, other.device.name)
    other.device.wait_for_offer()
    return other.device.home / folder.name


def sync_folder(owner: User, other: User, folder: Path) -> Path:
    """Syncs a new folder, and returns the other device's copy."""
    owner.add(folder)
    copy = offer_folder(owner, other, folder)
    other.accept(folder.name, copy)
    wait_for_member(owner, folder)
    return copy


def wait_for_member(owner: User, folder: Path) -> None:
    """Waits until the device that has just accepted the folder has everything."""
    # Until the owner hears of that device, it has nobody to wait for.
    owner.device.lab.wait("the other device to join", lambda: owner.device.folder()["members"], DISK_POLL_S)
    owner.wait(folder)
