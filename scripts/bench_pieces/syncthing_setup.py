"""Configures Syncthing 1 or 2 for a benchmark."""

import os
import re
import subprocess
import xml.etree.ElementTree as ElementTree
from pathlib import Path

# Everything that would contact another host is turned off.
OFFLINE = {
    "globalAnnounceEnabled": "false",
    "localAnnounceEnabled": "false",
    "relaysEnabled": "false",
    "natEnabled": "false",
    "crashReportingEnabled": "false",
    "autoUpgradeIntervalH": "0",
    "urAccepted": "-1",
}


def version() -> str:
    """The version of the installed Syncthing, such as 2.0.15."""
    text = subprocess.run(["syncthing", "--version"], check=True, capture_output=True, text=True).stdout
    return str(re.findall(r"\d+\.\d+\.\d+", text)[0])


def generate(home: Path, gui_port: int, listen: str) -> tuple[str, str]:
    """Creates a configuration without folders in `home`. Returns its API key and device id."""
    flags = ["--no-default-folder", "--skip-port-probing"] if version().startswith("1.") else ["--no-port-probing"]
    env = dict(os.environ, HOME=str(home.parent))
    subprocess.run(["syncthing", "generate", "--home", str(home), *flags], check=True, capture_output=True, env=env)
    config = ElementTree.parse(home / "config.xml")
    changes = {f"options/{name}": value for name, value in OFFLINE.items()}
    changes |= {"gui/address": f"127.0.0.1:{gui_port}", "options/listenAddress": f"tcp://{listen}"}
    for path, value in changes.items():
        config.findall(path)[0].text = value
    config.write(home / "config.xml")
    return config.findtext("gui/apikey", ""), config.findall("device")[0].attrib["id"]
