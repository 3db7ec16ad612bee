"""All cases, in the order in which they run."""

from . import backups, cluster, devices, discovery, files, folders, history, idle, messages, page, ports, sync

ALL = [
    case
    for module in (sync, idle, files, ports, cluster, discovery, messages, folders, history, backups, devices, page)
    for case in module.CASES
]
# The summary comes first, because the daemons of a feature idle beside the next trials for a minute.
SUMMARY = [case for case in ALL if not case.is_feature]
FEATURES = [case for case in ALL if case.is_feature]
