"""The end-to-end tests as parts. pytest finds them, so the table needs no row for a new one."""

import os
import shutil
import subprocess

from parts import END_TO_END, Part


def collect() -> list[Part]:
    """Returns the end-to-end tests of `tools/test --long`."""
    if not shutil.which("pytest"):
        raise ValueError("pytest is missing. Run: sudo apt-get install python3-pytest")
    command = ["pytest", "--collect-only", "--quiet", "--rootdir", END_TO_END, "-m", "not on_request", END_TO_END]
    # A user's options could change the form of the list.
    found = subprocess.run(command, capture_output=True, text=True, env=os.environ | {"PYTEST_ADDOPTS": ""})
    names = [END_TO_END + line for line in found.stdout.splitlines() if ".py::" in line]
    if found.returncode or not names:
        raise ValueError(f"pytest cannot collect the end-to-end tests:\n{found.stdout}{found.stderr}")
    return [Part(name, "long", "alone") for name in names]
