"""The systems that back a directory up to a disk, each with its defaults."""

from abc import ABC, abstractmethod

from ..results import API, FLOOR, KITH
from ..trial import Trial
from .users import start_users

PASSWORD = "benchmark"


class Archiver(ABC):
    """Backs `source` up to `store`, and recovers it into `copy`. A new one has its repository or its daemon."""

    def __init__(self, trial: Trial) -> None:
        self.trial = trial
        self.machine = trial.lab.machine("laptop")
        self.source = self.machine.home / "papers"
        self.store = self.machine.home / "disk"
        self.copy = self.machine.home / "recovered"
        self.prepare()

    @abstractmethod
    def prepare(self) -> None: ...

    @abstractmethod
    def back_up(self) -> None: ...

    @abstractmethod
    def recover(self) -> None:
        """Writes the latest backup."""

    @abstractmethod
    def verify(self) -> None:
        """Reads and checks all data."""


class KithArchiver(Archiver):
    def prepare(self) -> None:
        (self.user,) = start_users(self.trial, [self.machine])
        self.code = ""

    def back_up(self) -> None:
        if self.code:
            self.user.wait(self.source, allow_only_here=True)
        else:
            self.code = self.user.back_up_to_disk(self.source, self.store)

    def recover(self) -> None:
        # A recovery needs no daemon, and so has no route.
        self.user.device.run("restore", self.copy, "--from", self.store, text=self.code)

    def verify(self) -> None:
        self.user.verify(self.source)


class Restic(Archiver):
    def prepare(self) -> None:
        self.machine.environment = {"RESTIC_PASSWORD": PASSWORD, "RESTIC_REPOSITORY": str(self.store)}
        self.machine.run("restic", "init")

    def back_up(self) -> None:
        self.machine.run("restic", "backup", ".", cwd=self.source)

    def recover(self) -> None:
        self.machine.run("restic", "restore", "latest", "--target", self.copy)

    def verify(self) -> None:
        self.machine.run("restic", "check", "--read-data")


class Borg(Archiver):
    def prepare(self) -> None:
        self.machine.environment = {"BORG_PASSPHRASE": PASSWORD, "BORG_REPO": str(self.store)}
        self.machine.run("borg", "init", "--encryption=repokey")
        self.copy.mkdir()
        self.archives = 0

    def back_up(self) -> None:
        self.archives += 1
        self.machine.run("borg", "create", f"::{self.archives}", ".", cwd=self.source)

    def recover(self) -> None:
        self.machine.run("borg", "extract", f"::{self.archives}", cwd=self.copy)

    def verify(self) -> None:
        self.machine.run("borg", "check", "--verify-data")


class PlainCopy(Archiver):
    def prepare(self) -> None:
        """A copy needs no repository."""

    def back_up(self) -> None:
        self.machine.run("cp", "-aT", self.source, self.store)

    def recover(self) -> None:
        self.machine.run("cp", "-aT", self.store, self.copy)

    def verify(self) -> None:
        self.machine.run("sh", "-c", "find . -type f -exec cat {} + >/dev/null", cwd=self.store)


ARCHIVERS: dict[str, type[Archiver]] = {
    KITH: KithArchiver,
    API: KithArchiver,
    "restic": Restic,
    "borg": Borg,
    FLOOR: PlainCopy,
}
