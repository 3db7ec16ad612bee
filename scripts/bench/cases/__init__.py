"""All cases, in the order in which they run."""

from . import (
    backups,
    cluster,
    devices,
    discovery,
    files,
    folders,
    history,
    idle,
    messages,
    page,
    ports,
    selections,
    sync,
)

MODULES = (sync, idle, files, ports, cluster, discovery, messages, folders, history, selections, backups, devices, page)
ALL = [case for module in MODULES for case in module.CASES]
# The summary comes first, because the daemons of a feature idle beside the next trials for a minute.
SUMMARY = [case for case in ALL if not case.is_feature]
FEATURES = [case for case in ALL if case.is_feature]
