"""Prints the license notices of all third-party code in the binary for a target.

usage: python3 scripts/licenses.py TRIPLE
"""

import json
import re
import subprocess
import sys
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
NOTICE_FILE = re.compile(r"(licen[cs]e|copying|copyright|notice|unlicense)([-._].*)?", re.IGNORECASE)
# Code that does not come from crates, by the part of the triple for which it is linked.
BUNDLED = {"web-ui.txt": "", "rust.txt": "", "musl.txt": "-musl", "mingw-w64.txt": "-windows-gnu"}
# Covers the parts of that runtime which have other authors.
DEBIAN_MINGW_NOTICES = Path("/usr/share/doc/mingw-w64-common/copyright")
RULE = "=" * 79


@dataclass(frozen=True)
class Crate:
    name: str
    license: str
    authors: list[str]
    directory: Path


def cargo(*args: str) -> str:
    return subprocess.run(["cargo", *args, "--locked"], cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout


def linked_crates(triple: str) -> list[Crate]:
    # `cargo metadata` alone would include crates that only tests enable.
    tree = cargo("tree", "--package=kith", f"--target={triple}", "--edges=normal,no-proc-macro", "--prefix=none")
    linked = {" ".join(line.split()[:2]) for line in tree.splitlines()}
    crates = []
    for package in json.loads(cargo("metadata", "--format-version=1", f"--filter-platform={triple}"))["packages"]:
        name = f"{package['name']} v{package['version']}"
        if name in linked and package["source"]:
            crates.append(Crate(name, package["license"], package["authors"], Path(package["manifest_path"]).parent))
    return sorted(crates, key=lambda crate: crate.name)


def notices(crate: Crate) -> list[str]:
    """The crate's license files, including those of C libraries inside it."""
    paths = sorted(path for path in crate.directory.rglob("*") if NOTICE_FILE.fullmatch(path.name))
    return [path.read_text("utf-8", "replace").strip() for path in paths if path.is_file() and path.suffix != ".rs"]


def report(triple: str) -> str:
    lines = ["kith contains the following third-party code.", ""]
    users: dict[str, list[str]] = defaultdict(list)
    for crate in linked_crates(triple):
        texts = notices(crate)
        credit = "" if texts else f", by {', '.join(crate.authors) or 'its authors'}"
        lines.append(f"{crate.name}: {crate.license}{credit}")
        for text in dict.fromkeys(texts):
            users[text].append(crate.name)
    for text, names in users.items():
        lines += ["", RULE, *names, RULE, "", text]
    for name, part in BUNDLED.items():
        if part in triple:
            lines += ["", RULE, (ROOT / "dist/licenses" / name).read_text("utf-8").strip()]
    if "-windows-gnu" in triple and DEBIAN_MINGW_NOTICES.exists():
        lines += ["", DEBIAN_MINGW_NOTICES.read_text("utf-8").strip()]
    return "\n".join(lines) + "\n"


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.stdout.buffer.write(report(sys.argv[1]).encode())
