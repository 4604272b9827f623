"""A machine's own ext4 in a file, which loses at a power cut what was not synced."""

import contextlib
import fcntl
import os
import struct
from collections.abc import Iterator
from pathlib import Path

# The folders that a machine writes to. `init` looks for them in the image, if there is one.
FOLDERS = ["disk", "scratch", "var"]
IMAGE = "drive.ext4"
EXT4_IOC_SHUTDOWN = 0x8004587D
FIFREEZE = 0xC0045877
FITHAW = 0xC0045878
WITHOUT_FLUSH = struct.pack("I", 2)
# Run in the machine's folder. The file takes only the space that is used.
MAKE = f"""
    mkdir drive
    mv {" ".join(FOLDERS)} drive
    mke2fs -q -t ext4 -N 100000 -E lazy_itable_init=1,lazy_journal_init=1 -d drive {IMAGE} 16G
    rm -r drive/*"""


@contextlib.contextmanager
def opened(path: Path, device: Path) -> Iterator[int]:
    """Opens a path, which must be on that device."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        # Any other file system may be that of this machine.
        if os.fstat(descriptor).st_dev != device.stat().st_rdev:
            raise OSError(f"{path} is not on {device}")
        yield descriptor
    finally:
        os.close(descriptor)


def cut_off(path: Path, device: Path) -> None:
    """Makes the file system of `path` write nothing more, not even its journal."""
    with opened(path, device) as descriptor:
        fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH)


@contextlib.contextmanager
def frozen(path: Path, device: Path) -> Iterator[None]:
    """Makes each write to the file system of `path` wait meanwhile."""
    with opened(path, device) as descriptor:
        fcntl.ioctl(descriptor, FIFREEZE)
        try:
            yield
        finally:
            fcntl.ioctl(descriptor, FITHAW)
