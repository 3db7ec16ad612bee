"""The smoke test and the acceptance run."""

import filecmp
import json
import os
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import features
import names
from checks import eventually, require, step
from machine import EmulatedMachine, Machine, WindowsMachine
from sandbox import add_router, need

FOLDER = "notes"
# Where Debian's libc6-armhf-cross puts its files.
ARMV7_LIBRARIES = Path("/usr/arm-linux-gnueabihf")
# Seconds for hashing 4 GiB under an emulator.
LARGE_TIMEOUT = 900


@contextmanager
def diagnosed(machines: list[Machine]) -> Iterator[None]:
    """Prints the logs and the state of the folders after a failure."""
    try:
        yield
    except Exception:
        for machine in machines:
            print(f"---- the log of {machine.name}", *machine.log().splitlines()[-40:], sep="\n", file=sys.stderr)
        for machine in machines:
            result = machine.attempt("folders", "--json")
            for folder in json.loads(result.stdout)["folders"] if result.status == 0 else []:
                shown = {key: value for key, value in folder.items() if value and "ticket" not in key}
                print(f"---- a folder of {machine.name}\n{shown}", file=sys.stderr)
        raise


def check_network(founder: Machine, guests: list[Machine]) -> None:
    machines = [founder, *guests]
    with step(f"{founder.name} creates a network"):
        features.create_network(founder)
    for guest in guests:
        with step(f"{guest.name} joins by invitation"):
            features.join(founder, guest)
    for index, one in enumerate(machines):
        for other in machines[:index] + machines[index + 1 :]:
            features.await_peer(one, other)
            with step(f"message from {one.name} to {other.name}"):
                features.message(one, other)
            with step(f"file and directory from {one.name} to {other.name}"):
                features.files(one, other)
            with step(f"port forward from {one.name} to {other.name}"):
                features.forward(one, other)
    features.share_folder(FOLDER, founder, guests)
    for machine in machines:
        with step(f"folder changes from {machine.name}"):
            features.change_folder(FOLDER, machine, machines)
    for guest in guests:
        with step(f"hook on {guest.name}"):
            features.hook(guest, founder)
        with step(f"web UI of {guest.name}"):
            features.web_ui(guest)


def check_windows(linux: Machine, windows: Machine) -> None:
    with step(f"{windows.name} restarts after a forced kill"):
        features.forced_kill(FOLDER, windows, linux)
    with step(f"{windows.name} expands ~ and wildcards"):
        features.unexpanded_arguments(windows)
    with step(f"{windows.name} asks a router that cannot forward ports"):
        features.silent_router(windows)
    with step(f"{windows.name} passes its self-test"):
        features.self_test(windows)
    names.check_all(linux, windows)


def smoke(work: Path, linux_program: Path, windows_program: Path) -> None:
    add_router()
    linux = Machine("linux", work / "linux", linux_program)
    with step("Wine starts"):
        windows = WindowsMachine("windows", work / "windows", windows_program)
    with diagnosed([linux, windows]):
        check_network(linux, [windows])
        check_windows(linux, windows)
        with step("kith down"):
            features.shut_down(windows)
            features.shut_down(linux)


def mixed(work: Path, artifacts: Path) -> None:
    require(ARMV7_LIBRARIES.is_dir(), "on Debian, install libc6-armhf-cross and libgcc-s1-armhf-cross")
    qemu_aarch64 = [need("qemu-aarch64", "qemu-user")]
    qemu_armv7 = [need("qemu-arm", "qemu-user"), "-L", str(ARMV7_LIBRARIES)]
    programs = work / "programs"
    add_router()
    with step("the archives unpack, and Wine starts"):
        native = Machine("x86-64", work / "x86-64", unpack(artifacts, "linux-x86_64", programs))
        aarch64 = EmulatedMachine(
            "aarch64", work / "aarch64", unpack(artifacts, "linux-aarch64", programs), qemu_aarch64
        )
        armv7 = EmulatedMachine("armv7", work / "armv7", unpack(artifacts, "linux-armv7", programs), qemu_armv7)
        windows = WindowsMachine("windows", work / "windows", unpack(artifacts, "windows-x86_64", programs))
    with diagnosed([native, aarch64, armv7, windows]):
        check_network(native, [aarch64, armv7, windows])
        check_windows(native, windows)
        check_large_file(native, armv7)
        with step("all stop"):
            features.shut_down(aarch64, "stop")
            features.shut_down(armv7, "stop")
            features.shut_down(windows)
            features.shut_down(native)


def unpack(artifacts: Path, target: str, programs: Path) -> Path:
    """Unpacks the archive for a target, and returns its program."""
    archives = [path for suffix in ("tar.gz", "zip") for path in artifacts.glob(f"kith-*-{target}.{suffix}")]
    require(len(archives) == 1, f"{artifacts} must have one archive for {target}, but has {archives}")
    shutil.unpack_archive(archives[0], programs / target)
    found = list((programs / target).glob("*/kith.exe" if target.startswith("windows") else "*/kith"))
    require(found, f"{archives[0]} contains no program")
    return found[0]


def check_large_file(native: Machine, small: Machine) -> None:
    """A 32-bit machine handles offsets that do not fit in 32 bits."""
    source = native.home / "sparse"
    with source.open("wb") as file:
        for offset in (0, 2**31 - 500, 2**32 - 500, 2**32 + 2**24):
            file.seek(offset)
            file.write(os.urandom(1000))

    with step(f"{small.name} downloads a sparse file above 4 GiB"):
        ticket = native.run("share", "sparse", timeout=LARGE_TIMEOUT)
        small.run("get", ticket, "--out", "sparse", timeout=LARGE_TIMEOUT)
        copy = small.home / "sparse"
        require(filecmp.cmp(source, copy, shallow=False), f"{copy} differs")
        require(copy.stat().st_blocks * 512 < 2**26, f"{copy} is not sparse")

    with step(f"{small.name} syncs it back in a folder"):
        (small.home / "large").mkdir()
        copy.rename(small.home / "large" / "sparse")
        features.share_folder("large", small, [native])
        synced = native.home / "large" / "sparse"
        eventually(lambda: require(synced.exists(), f"{synced} has not arrived"), LARGE_TIMEOUT)
        require(filecmp.cmp(source, synced, shallow=False), f"{synced} differs")
