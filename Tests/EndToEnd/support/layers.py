"""Layers of images, made from the programs of this machine."""

import re
import shutil
from collections.abc import Iterable
from pathlib import Path

from machines import LAB, run

PYTHON = Path("/usr/bin/python3")


def libraries(programs: Iterable[Path]) -> list[Path]:
    return [Path(path) for path in re.findall(r"(/\S+) \(0x", run("ldd", *programs))]


def copy_files(root: Path, paths: Iterable[Path]) -> None:
    """Copies files to the same paths below a folder."""
    for path in set(paths):
        (root / path.parent.relative_to("/")).mkdir(parents=True, exist_ok=True)
        shutil.copy(path, root / path.relative_to("/"))


def python_layer() -> Path:
    """Returns a folder with Debian's Python and its standard library."""
    root = LAB / "python"
    shutil.rmtree(root, ignore_errors=True)
    modules = Path(run(PYTHON, "-c", "import sysconfig; print(sysconfig.get_path('stdlib'))").strip())
    unused = shutil.ignore_patterns("test", "config-*", "sitecustomize.*")
    shutil.copytree(modules, root / modules.relative_to("/"), ignore=unused)
    needed = libraries([PYTHON, *modules.glob("lib-dynload/*.so")])
    # The C library loads this one only when a thread ends.
    needed += [path.with_name("libgcc_s.so.1") for path in needed if path.name == "libc.so.6"]
    copy_files(root, [PYTHON, *needed])
    return root
