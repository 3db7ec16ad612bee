"""kith's features through the routes that its web UI uses. commands.py has the same methods, and describes them."""

import json
import shutil
from pathlib import Path
from typing import Any

from ..inputs import MIB
from ..lab.failure import require
from .device import Device, extract, route

# The longest wait and the largest page that the API allows.
WAIT_MS = 4000
PAGE = 1000
# The size of the parts in which the web UI uploads a file.
PART_BYTES = MIB


class Routes:
    def __init__(self, device: Device) -> None:
        self.device = device
        self.post = device.post

    def text(self, name: str, **query: object) -> str:
        return json.dumps(self.device.get(name, **query))

    def pages(self, name: str, cursor: str, parameter: str, **query: object) -> str:
        """Reads all pages. Each has a field `cursor`, which is the `parameter` of the next request."""
        pages = [self.device.get(name, limit=PAGE, **query)]

        def read_next() -> bool:
            if (position := pages[-1].get(cursor)) is not None:
                pages.append(self.device.get(name, limit=PAGE, **query, **{parameter: position}))
            return position is None

        self.device.lab.wait(f"the last page of {name}", read_next, poll_s=0)
        return json.dumps(pages)

    def await_state(self, name: str, field: str, wanted: tuple[str, ...]) -> Any:
        """Polls a message or a transfer. The daemon holds each request back until something has changed."""
        answer: dict[str, Any] = {}

        def has_ended() -> bool:
            answer.update(self.device.get(name, wait_ms=WAIT_MS))
            require(answer[field] not in ("failed", "stopped", "expired"), f"{name} has failed: {answer}")
            return answer[field] in wanted

        self.device.lab.wait(f"{name} to end", has_ended, poll_s=0.001)
        return answer

    def finish(self, begun: dict[str, Any]) -> Any:
        return self.await_state(f"transfers/{begun['transfer']}", "phase", ("done",))

    # Messages

    def message(self, to: str, text: str) -> None:
        sent = self.post("letters", to=to, text=text)
        self.await_state(f"letters/{sent['id']}", "state", ("delivered", "read"))

    def inbox(self) -> str:
        texts: list[str] = []

        def read_page() -> bool:
            page = self.device.get("inbox")
            texts.extend(letter["text"] for letter in page["letters"])
            self.post("inbox/ack", letters=[{"id": letter["id"], "from": letter["from"]} for letter in page["letters"]])
            return not page["more"]

        self.device.lab.wait("the end of the inbox", read_page, poll_s=0)
        return "\n".join(texts)

    def conversation(self, other: str) -> str:
        return self.pages(f"conversation/{other}", "older", "before")

    # Files

    def send(self, paths: list[Path], to: str) -> None:
        self.post("send", paths=[str(path) for path in paths], to=to)

    def upload(self, file: Path, to: str) -> None:
        """Sends a file that the user has dropped on the web UI. No command does this."""
        with open(file, "rb") as opened:
            # An empty part ends the file.
            part = None
            while part != b"":
                name = route("spool", number=1, name=file.name, at=opened.tell())
                part = opened.read(PART_BYTES)
                spooled = self.device.api.call("PUT", name, part)
        self.send([Path(spooled["path"])], to)

    def receive(self, out: Path) -> None:
        for file in self.device.get("deliveries")["incoming"]:
            request = {"from": file["with"], "message": file["message"], "ticket": file["ticket"], "out": str(out)}
            self.finish(self.post("deliveries/receive", **request))

    def transfers(self) -> str:
        return self.text("deliveries")

    def share(self, path: Path) -> str:
        return str(self.finish(self.post("share", path=str(path)))["ticket"])

    def get(self, ticket: str, out: Path) -> None:
        self.finish(self.post("get", ticket=ticket, out=str(out)))

    # Folders

    def add(self, folder: Path) -> None:
        self.post("folders", path=str(folder))

    def offer(self, folder: Path, to: str) -> None:
        self.post("folders/share", folder=str(folder), **{"with": [to]})

    def accept(self, name: str, directory: Path, *, on_demand: bool = False) -> None:
        self.post("folders/accept", offer=name, path=str(directory), on_demand=on_demand)

    def wait(self, folder: Path, *, allow_only_here: bool = False) -> None:
        timeout_ms = int(self.device.lab.limit_s * 1000)
        answer = self.post("folders/wait", folder=str(folder), timeout_ms=timeout_ms, allow_only_here=allow_only_here)
        require(answer["synced"], f"the folder is not synced: {answer}")

    def rescan(self, folder: Path) -> None:
        self.post("folders/rescan", folder=str(folder))

    def first_page(self, directory: Path) -> str:
        """What the web UI shows before the user scrolls. No command does this."""
        return self.text("folders/listing", folder=directory)

    def list_directory(self, directory: Path) -> str:
        return self.pages("folders/listing", "next", "after", folder=directory)

    def search(self, folder: Path, text: str) -> str:
        return self.pages("folders/listing", "next", "after", folder=folder, search=text)

    def read(self, file: Path, out: Path) -> None:
        with open(out, "wb") as opened:
            shutil.copyfileobj(self.device.api.open("GET", route("folders/content", path=file)), opened, MIB)

    def include(self, path: Path) -> None:
        self.post("folders/select", paths=[str(path)], rule="include")

    def free(self, path: Path) -> None:
        self.post("folders/free", paths=[str(path)])

    # Conflicts and history

    def conflicts(self, folder: Path) -> str:
        return self.search(folder, ".conflict-")

    def keep_current(self, file: Path) -> None:
        compared = self.device.get("folders/conflict", path=file)
        self.post("folders/resolve", path=str(file), keep="current", if_unchanged=compared["state"])

    def log(self, folder: Path, limit: int) -> str:
        return self.text("folders/log", folder=folder, limit=limit)

    def versions(self, path: Path) -> str:
        return self.text("folders/versions", path=path)

    def find_deleted(self, folder: Path, text: str) -> str:
        return self.text("folders/versions", path=folder, search=text)

    def preview(self, path: Path, unix_s: float) -> int:
        return int(self.post("folders/restore", path=str(path), at_ms=int(unix_s * 1000), dry_run=True)["restored"])

    def restore(self, path: Path, unix_s: float) -> None:
        self.post("folders/restore", path=str(path), at_ms=int(unix_s * 1000))

    # Backups

    def offer_backup(self, directory: Path, to: str) -> str:
        self.post("folders", path=str(directory), backup=True)
        offered = self.post("folders/share", folder=str(directory), encrypted=True, **{"with": [to]})
        return str(offered["nodes"][0]["recovery_code"])

    def back_up_to_disk(self, directory: Path, destination: Path) -> str:
        self.post("folders", path=str(directory), backup=True)
        code = self.post("folders/disks", folder=str(directory), to=str(destination))["recovery_code"]
        self.wait(directory, allow_only_here=True)
        return str(code)

    def is_backed_up(self) -> bool:
        return [member["copy"]["state"] for member in self.device.folder()["members"]] == ["complete"]

    def verify(self, folder: Path) -> None:
        (replica,) = self.post("folders/replicas", folder=str(folder), action="verify_all")["replicas"]
        require(replica["verified"] and not replica["error"], f"the backup was not verified: {replica}")

    # Devices and ports

    def invite(self) -> str:
        return extract(r"kithjoin\w+", self.post("invitation")["line"])

    def overview(self, name: str) -> str:
        # The command `status` shows the health of all devices.
        return self.text({"status": "health", "devices": "peers"}.get(name, name))

    def health(self, other: str) -> str:
        return self.text(f"health/{other}")

    def rename(self, other: str, name: str) -> None:
        self.post("members/rename", who=other, name=name)

    def remove(self, other: str) -> None:
        self.post("members/remove", who=other)

    def offer_port(self, port: int) -> None:
        self.post("offer", service=str(port))

    def forward(self, local: int, to: str, port: int) -> None:
        self.post("forward", local=local, to=to, port=port)
