"""A fresh Windows installation under Wine.

Creating a prefix takes many seconds and about 700 MB. So one template is kept in the target directory, and each run
gets its own registry and user directory with links to the template's system files.
"""

import fcntl
import os
import shutil
import subprocess
from pathlib import Path, PureWindowsPath

from checks import require
from sandbox import need

HERE = Path(__file__).resolve().parent
TOOLS = Path(os.environ.get("CARGO_TARGET_DIR", HERE.parents[1] / "target")).resolve() / "tools"
USER = "lab"


class Wine:
    """A prefix with a running server. The server owns all sockets, so it must run inside the sandbox."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.loader = need("wine", "wine and wine64")
        self.prefix = root / "prefix"
        self.drive = self.prefix / "drive_c"
        self.home = self.drive / "users" / USER
        self.tools = root / "tools"
        self.tools.mkdir(parents=True)
        self.env = {
            "PATH": os.environ["PATH"],
            "HOME": str(root),
            "TMPDIR": str(root),
            "USER": USER,
            "LC_ALL": "C.UTF-8",
            "WINEPREFIX": str(self.prefix),
            "WINEPATH": self.windows_path(self.tools),
            "WINEDEBUG": os.environ.get("WINEDEBUG", "-all,err+module,err+virtual"),
            "WINEDLLOVERRIDES": "mscoree,mshtml,winemenubuilder.exe=",
        }
        self.compile("bcryptprimitives.c", "bcryptprimitives.dll", "-shared", "-ladvapi32")
        self._copy(self._template())
        self._run(self.prefix, need("wineserver", "wine"), "-p")
        # Starts Wine's services now, so that they inherit nobody's output.
        self._run(self.prefix, self.loader, r"C:\windows\system32\cmd.exe", "/c", "exit")

    def compile(self, source: str, name: str, *flags: str) -> Path:
        """Builds one of the C files in this directory."""
        compiler = need("x86_64-w64-mingw32-gcc", "gcc-mingw-w64-x86-64-win32")
        self._run(self.prefix, compiler, "-o", str(self.tools / name), str(HERE / source), *flags)
        return self.tools / name

    def windows_path(self, path: Path) -> str:
        if path.is_relative_to(self.drive):
            return str(PureWindowsPath("C:/", path.relative_to(self.drive)))
        return str(PureWindowsPath("Z:", path))

    def unix_path(self, text: str) -> Path:
        path = PureWindowsPath(text.removeprefix("\\\\?\\"))
        require(path.is_absolute(), f"{text} is not an absolute Windows path")
        return (self.prefix / "dosdevices" / path.drive.lower()).resolve().joinpath(*path.parts[1:])

    def _run(self, prefix: Path, *command: str) -> None:
        log = self.root / "setup.log"
        env = self.env | {"WINEPREFIX": str(prefix)}
        with log.open("ab") as output:
            done = subprocess.run(
                command, env=env, stdin=subprocess.DEVNULL, stdout=output, stderr=output, timeout=300, check=False
            )
        require(done.returncode == 0, f"{' '.join(command)} failed:\n{log.read_text(errors='replace')}")

    def _template(self) -> Path:
        version = subprocess.check_output([self.loader, "--version"], env=self.env, text=True, timeout=30)
        template = TOOLS / version.split()[0]
        TOOLS.mkdir(parents=True, exist_ok=True)
        with (TOOLS / "wine.lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not (template / "complete").exists():
                if template.exists():
                    shutil.rmtree(template)
                self._run(template, self.loader, "wineboot", "--init")
                self._run(template, self.loader, "winecfg", "-v", "win10")
                # The server saves the registry when it exits.
                self._run(template, "wineserver", "--wait")
                (template / "complete").touch()
        return template

    def _copy(self, template: Path) -> None:
        system = template / "drive_c" / "windows"
        (self.drive / "windows" / "temp").mkdir(parents=True)
        for entry in system.iterdir():
            if entry.name != "temp":
                (self.drive / "windows" / entry.name).symlink_to(entry)
        for directory in ("AppData/Local", "AppData/Roaming", "Downloads", "Temp"):
            (self.home / directory).mkdir(parents=True)
        for name in ("system.reg", "user.reg", "userdef.reg", ".update-timestamp"):
            shutil.copy(template / name, self.prefix)
        (self.prefix / "dosdevices").mkdir()
        (self.prefix / "dosdevices" / "c:").symlink_to(self.drive)
        (self.prefix / "dosdevices" / "z:").symlink_to("/")
