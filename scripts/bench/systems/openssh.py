"""An OpenSSH server, with its default ciphers."""

from pathlib import Path

from ..lab.lab import Lab
from ..lab.machine import Machine

PORT = 22


def start_sshd(lab: Lab, server: Machine) -> list[str]:
    """Returns the command with which another machine logs in there, without the host."""
    key = server.home / "key"
    server.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
    # sshd needs this empty directory. scripts/bench.sh has mounted a private /run.
    Path("/run/sshd").mkdir(exist_ok=True)
    server_options = [
        f"HostKey={key}",
        f"AuthorizedKeysFile={key}.pub",
        "StrictModes=no",
        "PidFile=none",
        # Otherwise a login would run the startup files of the real user.
        "PermitUserRC=no",
        f"SetEnv=HOME={server.home}",
    ]
    server.start("sshd", "-D", "-e", "-f", "/dev/null", *(f"-o{option}" for option in server_options))
    lab.wait_for_port(server, PORT)
    client_options = [
        f"IdentityFile={key}",
        "IdentitiesOnly=yes",
        "StrictHostKeyChecking=accept-new",
        f"UserKnownHostsFile={server.home}/known_hosts",
        "BatchMode=yes",
    ]
    return ["ssh", "-F", "none", *(f"-o{option}" for option in client_options)]
