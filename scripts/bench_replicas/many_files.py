"""What a member downloads from a replica for very many files that have not changed."""

import procs
from stores import Replica
from uploads import Rows, measure

FILES_PER_DIRECTORY = 1000


def restart(store: Replica, files: int) -> Rows:
    store.prepare()
    staged = store.home / "staged"
    for number in range(files):
        directory = staged / str(number // FILES_PER_DIRECTORY)
        directory.mkdir(parents=True, exist_ok=True)
        (directory / str(number)).write_text(f"{number}\n")
    staged.rename(store.source / "many")
    store.upload()
    procs.stop(store.processes["a"])
    yield f"a start with {files:,} unchanged files", measure(store, "KiB", store.start_admin, store.upload)
    versions = ("folder", "versions", store.source / "note0")
    yield "`folder versions` of one of them", measure(store, "KiB", lambda: store.command("a", *versions))
