"""Checks that the reader recovers what the daemons of $KITH_NODE have stored. scripts/test.sh runs it."""

import os
import random
import time
from contextlib import ExitStack
from pathlib import Path

from check_damage import flip, last_pack, remove, rewrite
from check_lab import Lab, Snapshot, snapshot
from contents import read_contents
from packs import Pack, Series
from parity import Parity
from sectors import SECTOR, read
from times import HOUR_MS

END_MISSING = "the records after"


def fill(folder: Path) -> None:
    rng = random.Random(1)
    (folder / "empty directory/inner").mkdir(parents=True)
    files = {
        "small": b"milk\n",
        "empty": b"",
        "script": b"#!/bin/sh\n",
        "one piece": rng.randbytes(128 << 10),
        "two pieces": rng.randbytes((128 << 10) + 1),
        "large": rng.randbytes(600_000),
        "equal pieces": bytes(400_000),
        "old/deep/grüße": b"compressible\n" * 1000,
        os.fsdecode(b"latin-\xe9/\xff\xfe"): b"not UTF-8",
        "lit\uf061/sl\uf02f/lit\uf0ff/aux.txt/dot.": b"names that are escaped, or only look so",
        "aux.a:b?": b"not portable",
        "two\nlines\r/\u202eflag \U0001f3f4\U000e0067\x7f/smb\uf00d/lit\ufdda": b"names that could mislead",
        "deleted": b"only in the history",
    }
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)
    (folder / "script").chmod(0o755)
    (folder / "equal pieces").chmod(0o400)
    (folder / "old/deep").chmod(0o2750)
    (folder / "old/second name").hardlink_to(folder / "script")
    os.setxattr(folder / "small", "user.tag", b"\xff")
    os.mkfifo(folder / "old/pipe", 0o640)
    (folder / "link").symlink_to("large")
    (folder / "old/link").symlink_to("../missing")
    (folder / "link to an escaped name").symlink_to("aux.a:b?")
    (folder / "link that is not UTF-8").symlink_to(os.fsdecode(b"latin-\xe9/\xff\xfe"))
    (folder / "link that looks escaped").symlink_to("latin-\uf0e9\n")


def change(folder: Path) -> None:
    (folder / "old").rename(folder / "new")
    (folder / "two pieces").rename(folder / "renamed")
    (folder / "deleted").unlink()
    (folder / "empty directory/inner").rmdir()
    with open(folder / "large", "r+b") as file:
        file.seek(300_000)
        file.write(b"edit")


def grow(folder: Path) -> None:
    """Adds more to the log than parity can repair."""
    rng = random.Random(2)
    for _ in range(150):
        (folder / rng.randbytes(100).hex()).touch()


def is_settled(store: Path) -> bool:
    """Whether the contents and the parity cover all that the packs have."""
    contents, last = read_contents(store), int.from_bytes(max(Series(store, "log").items), "big")
    covered = (Parity(read(p.with_suffix(".parity")) or b"").covered == p.stat().st_size for p in store.glob("*.pack"))
    return contents is not None and contents.next == last + 1 and all(covered)


def upload(lab: Lab, what: str) -> tuple[Path, Snapshot]:
    files, store = lab.sync(), lab.capture_when("contents and parity", is_settled)
    lab.expect(what, store, files)
    return store, files


def check_small_damage(lab: Lab, store: Path, files: Snapshot) -> None:
    for series in ("data", "log", "keys"):
        copy = lab.copy(store)
        pack = last_pack(copy, series)
        sector = pack.stat().st_size // 2 // SECTOR
        lab.expect(f"an unreadable sector in a {series} pack", copy, files, unreadable=(pack, sector))
        items = [item.data() for item in Pack(pack).items]
        flip(pack, -1)
        assert [item.data() for item in Pack(pack).items] == items, "the pack itself was not repaired"
        lab.expect(f"a flipped bit in a {series} pack", copy, files)
    copy = lab.copy(store)
    flip(copy / "kith-replica", 0)
    lab.expect("a flipped bit in the marker", copy, files)
    lab.expect("no marker, and unreadable contents", remove(copy, "kith-*"), files, unreadable=(copy / "contents-0", 0))
    log = last_pack(copy, "log")
    os.truncate(log, log.stat().st_size - 1)
    lab.expect("a log without its last byte", copy, files)


def check_lost_file(lab: Lab, store: Path, files: Snapshot) -> None:
    copy, history = lab.copy(store), lab.history(store)
    (file,) = (change for change in history.state(history.last([]), []) if change.path == "one piece")
    item = Series(copy, "data").items[history.keyring.object_name(file.key_id, False, file.hash)]
    flip(item.pack, *range(item.data_start, item.end, SECTOR))
    lab.expect("all but a damaged file", copy, {path: files[path] for path in files if path != file.path}, file.path)


def check_lost_log(lab: Lab, store: Path, length: int, files: Snapshot) -> None:
    """The log had this `length` when the folder had these `files`."""
    copy = lab.copy(store)
    log = last_pack(copy, "log")
    flip(log, *range(length, log.stat().st_size, 64))
    lab.expect("a log with a damaged end", copy, files, END_MISSING)
    os.truncate(log, length)
    lab.expect("a truncated log", copy, files, END_MISSING)
    flip(copy / "contents-0", 5)
    lab.expect("the same, with one copy of the contents and no parity", remove(copy, "*.parity"), files, END_MISSING)
    lab.expect("a missing log", remove(copy, "log-*"), None, END_MISSING)


def check_old_layout(lab: Lab, store: Path, files: Snapshot) -> None:
    copy = remove(lab.copy(store), "*.parity", "contents-*")
    log = last_pack(copy, "log")
    content = log.read_bytes()
    lab.expect("the layout of 0.4", copy, files)
    log.write_bytes(content + content[:100])
    lab.expect("0.4, an unfinished record", copy, files)
    log.write_bytes(content)
    flip(log, -1)
    lab.expect("0.4, a damaged last record", copy, None, END_MISSING)
    lab.expect("0.4, a missing log", remove(copy, "log-*"), None, END_MISSING)


def check_times(lab: Lab, store: Path, number: int, files: Snapshot) -> None:
    """Record `number` has these `files`. At least three records precede it, and two follow."""
    now = round(time.time() * 1000)
    at, future = now, now + 24 * HOUR_MS
    arrivals = {other: at + (other - number) * 1000 for other in lab.history(store).records}
    cases: list[tuple[str, dict[int, int | None], str]] = [
        ("a right clock", {}, ""),
        ("earlier records in the future and in 1970", {0: future, 2: 0}, ""),
        ("an earlier record that contradicts", {1: at + 1}, "contradict"),
        ("a later record that contradicts, in a tie", {number + 2: at}, "contradict"),
        ("the next record in the future", {number + 1: future}, "uncertain"),
        ("the next record ahead of a later one", {number + 1: at + HOUR_MS // 2}, "out of order"),
        ("the next record missing", {number + 1: None}, "uncertain"),
    ]
    for what, wrong, error in cases:
        lab.expect(what, rewrite(lab.copy(store), {**arrivals, **wrong}), files, error, at)
    behind = {other: arrival - HOUR_MS for other, arrival in arrivals.items()}
    lab.expect("a clock that was behind", rewrite(lab.copy(store), behind), files, "modified after", at - HOUR_MS)
    lab.expect("before the first record", store, {}, "no record from that time", at - HOUR_MS)


def check(lab: Lab) -> None:
    first, first_files = upload(lab, "the first upload")
    lab.member.run("folder", "rekey", "notes")
    change(lab.folder)
    second, second_files = upload(lab, "after a rekey, renames and deletions")
    assert len(lab.history(second).keyring.keys) > len(lab.history(first).keyring.keys), "there is no new key"
    grow(lab.folder)
    lab.sync()
    (lab.folder / "last").write_text("the last object and the last record\n")
    third, files = upload(lab, "after more files")

    length = last_pack(second, "log").stat().st_size
    check_small_damage(lab, third, files)
    check_lost_file(lab, third, files)
    check_lost_log(lab, third, length, second_files)
    check_old_layout(lab, third, files)
    check_times(lab, third, max(lab.history(second).records), second_files)

    # After a large deletion, verify causes a checkpoint. Unlike a short --keep, it lets no history expire.
    (lab.folder / "large").unlink()
    lab.sync()
    lab.member.run("folder", "verify", "notes")
    last = max(lab.history(third).records)
    checkpoint = lab.history(lab.capture_when("a checkpoint", lambda copy: lab.history(copy).last([]).base >= last))
    (lab.folder / "small").write_text("milk and bread\n")
    store, files = upload(lab, "after a checkpoint")
    lab.expect("at an earlier time", store, first_files, at_ms=lab.history(first).last([]).arrival_ms)
    arrival = lab.history(store).last([]).arrival_ms
    gap = rewrite(lab.copy(store), {last: None})
    lab.expect("soon after a gap in the log", gap, files, at_ms=arrival)
    lab.expect("long after a gap in the log", gap, files, "uncertain", arrival + 2 * HOUR_MS)

    # The earlier records have all that the checkpoint has repeated.
    end = checkpoint.last([])
    rewrite(store, dict.fromkeys(range(end.base + 1, end.number + 1)))
    lab.expect("a lost checkpoint", store, files, "are missing")


def check_disk(lab: Lab) -> None:
    """The code of a disk is made for its first folder, and also opens the second."""
    disk, first = lab.root / "disk", lab.root / "first"
    first.mkdir()
    lab.code = lab.member.run("backup", first, disk)
    lab.member.run("backup", lab.folder, disk)
    (store,) = disk.glob("notes-*")
    lab.expect("the second folder on a disk", store, snapshot(lab.folder))


if __name__ == "__main__":
    with ExitStack() as resources:
        laboratory = Lab(resources, fill)
        check(laboratory)
        check_disk(laboratory)
