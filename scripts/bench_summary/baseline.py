"""Checks the argument of --baseline."""

import argparse
import os


def executable(text: str) -> str:
    if not os.path.isfile(text) or not os.access(text, os.X_OK):
        raise argparse.ArgumentTypeError(f"'{text}' is not an executable file")
    return os.path.abspath(text)
