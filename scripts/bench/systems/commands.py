"""kith's features through its command. routes.py has the same methods.

A method returns when its work is done, unless it says otherwise. A listing is returned as the user gets it.
"""

import json
from pathlib import Path

from .device import Device, extract

RECOVERY_CODE = r"kithreplica[\w-]+"


class Commands:
    def __init__(self, device: Device) -> None:
        self.device = device
        self.run = device.run
        self.timeout = f"--timeout={device.lab.limit_s:.0f}s"

    # Messages

    def message(self, to: str, text: str) -> None:
        self.run("msg", to, text, "--wait", self.timeout)

    def inbox(self) -> str:
        return self.run("inbox")

    def conversation(self, other: str) -> str:
        return self.run("inbox", "--peek", "--with", other)

    # Files

    def send(self, paths: list[Path], to: str) -> None:
        """Returns when the recipient has been told."""
        self.run("send", *paths, "--to", to)

    def receive(self, out: Path) -> None:
        self.run("receive", "--out", out)

    def transfers(self) -> str:
        return self.run("transfers")

    def share(self, path: Path) -> str:
        return self.run("share", path).strip()

    def get(self, ticket: str, out: Path) -> None:
        self.run("get", ticket, "--out", out)

    # Folders

    def add(self, folder: Path) -> None:
        """Returns before the first scan ends."""
        self.run("folder", "add", folder)

    def offer(self, folder: Path, to: str) -> None:
        self.run("folder", "share", folder, "--with", to)

    def accept(self, name: str, directory: Path, *, on_demand: bool = False) -> None:
        """Returns before the files arrive."""
        self.run("folder", "accept", name, directory, *(["--on-demand"] if on_demand else []))

    def wait(self, folder: Path, *, allow_only_here: bool = False) -> None:
        """A backup on the folder's own disk needs `allow_only_here`, because it does not count as a second copy."""
        self.run("folder", "wait", folder, self.timeout, *(["--allow-only-here"] if allow_only_here else []))

    def rescan(self, folder: Path) -> None:
        self.run("folder", "rescan", folder)

    def list_directory(self, directory: Path) -> str:
        return self.run("folder", "ls", directory)

    def search(self, folder: Path, text: str) -> str:
        return self.run("folder", "ls", folder, "--find", text)

    def read(self, file: Path, out: Path) -> None:
        with open(out, "wb") as opened:
            self.run("folder", "cat", file, out=opened)

    def include(self, path: Path) -> None:
        """Returns before the files arrive."""
        self.run("folder", "include", path)

    def free(self, path: Path) -> None:
        self.run("folder", "free", path)

    # Conflicts and history

    def conflicts(self, folder: Path) -> str:
        return self.run("folder", "conflicts", folder)

    def keep_current(self, file: Path) -> None:
        self.run("folder", "resolve", file, "--keep", "current")

    def log(self, folder: Path, limit: int) -> str:
        return self.run("folder", "log", folder, "--limit", limit)

    def versions(self, path: Path) -> str:
        return self.run("folder", "versions", path)

    def find_deleted(self, folder: Path, text: str) -> str:
        return self.run("folder", "find", text, folder)

    def preview(self, path: Path, unix_s: float) -> int:
        """Returns how many files a restore would write."""
        output = self.run("restore", path, f"--at=@{unix_s:.3f}", "--dry-run", "--json")
        return int(json.loads(output)["restored"])

    def restore(self, path: Path, unix_s: float) -> None:
        self.run("restore", path, f"--at=@{unix_s:.3f}")

    # Backups. Both kinds return their recovery code.

    def offer_backup(self, directory: Path, to: str) -> str:
        return extract(RECOVERY_CODE, self.run("backup", directory, to))

    def back_up_to_disk(self, directory: Path, destination: Path) -> str:
        return extract(RECOVERY_CODE, self.run("backup", directory, destination))

    def is_backed_up(self) -> bool:
        return "complete as of" in self.run("backup")

    def verify(self, folder: Path) -> None:
        self.run("folder", "verify", folder, "--all")

    # Devices and ports

    def invite(self) -> str:
        return self.device.invite()

    def overview(self, name: str) -> str:
        """`name` is status, devices, members or graph."""
        return self.run(name)

    def health(self, other: str) -> str:
        return self.run("status", other)

    def rename(self, other: str, name: str) -> None:
        self.run("rename", other, name)

    def remove(self, other: str) -> None:
        self.run("remove", "--yes", other)

    def offer_port(self, port: int) -> None:
        self.run("offer", port)

    def forward(self, local: int, to: str, port: int) -> None:
        self.run("forward", local, f"{to}:{port}")
