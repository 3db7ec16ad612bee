"""The member list, and the overviews of a network."""

import re

from ..lab.failure import require
from ..lab.lab import DISK_POLL_S
from ..systems.device import Device, wait_until_online
from ..systems.users import start_users
from ..trial import Case, Trial


def members_of(device: Device) -> set[str]:
    return {member["name"] for member in device.get("members")["members"] if member["role"] != "removed"}


def members(trial: Trial) -> None:
    """In a network of many devices, invite one, look at them all, and rename and remove one."""
    lab = trial.lab
    # Besides the guests, there is an admin, and a witness that must learn of each change.
    names = ["admin", "witness", *(f"guest-{number:03}" for number in range(trial.size))]
    machines = [lab.machine(name, host) for name, host in zip(names, lab.network.lan(len(names)), strict=True)]
    admin, witness = start_users(trial, machines[:2])
    guests = [Device(trial.kith, lab, machine) for machine in machines[2:]]
    for guest in guests[1:]:
        guest.up(admin.invite())
    wait_until_online([admin.device, witness.device, *guests[1:]])
    lab.wait_until_quiet()
    with trial.step("invite one, and join"):
        guests[0].up(admin.invite())
        wait_until_online([admin.device, witness.device, *guests])
    require(members_of(witness.device) == set(names), "the member list is wrong")

    for overview in ("status", "devices", "members", "graph"):
        with trial.step(overview):
            listing = admin.overview(overview)
        # The status need not name the devices that are well.
        expected = ["admin"] if overview == "status" else names[1:]
        require(all(name in listing for name in expected), f"`{overview}` lacks a device")

    with trial.step("health of another device"):
        listing = admin.health("witness")
    require(re.search(r"\bok\b", listing), f"the witness is not shown as healthy: {listing}")

    with trial.step("rename one"):
        admin.rename(guests[0].name, "renamed")
        lab.wait("the witness to see the name", lambda: "renamed" in members_of(witness.device), DISK_POLL_S)

    staying = set(names) - {guests[0].name}
    with trial.step("remove one"):
        admin.remove("renamed")
        lab.wait("the witness to see the removal", lambda: members_of(witness.device) == staying, DISK_POLL_S)


CASES = [Case("members", members, 3, "devices")]
