"""A throwaway copy of this machine, for tests that need root's paths and no pods."""

import contextlib
import subprocess
from collections.abc import Iterator
from pathlib import Path

from machines import ENVIRONMENT, run

# It has a loopback device and no other network. Its changes of files stay in memory.
ENCLOSE = """
    mount -t tmpfs tmpfs "$0"; cd "$0"; mkdir changes work root
    mount -t overlay -o lowerdir=/,upperdir=changes,workdir=work overlay root
    mount --rbind /dev root/dev; mount -t proc proc root/proc; mount --bind -o ro root/proc/sys root/proc/sys
    mount -t tmpfs tmpfs root/run; mount -t tmpfs tmpfs root/var/lib; mount -t tmpfs tmpfs root/root
    for shared in "$@"; do mkdir -p "root$shared"; mount --bind -o ro "$shared" "root$shared"; done
    ip link set lo up
    echo ready; read -r _ """


class Enclosure:
    def __init__(self, holder: int, root: Path) -> None:
        spaces = [f"--{kind}=/proc/{holder}/ns/{file}" for kind, file in (("mount", "mnt"), ("net", "net"))]
        self._enter = ["nsenter", *spaces, f"--pid=/proc/{holder}/ns/pid_for_children", "chroot", str(root)]

    def shell(self, script: str, stdin: str = "") -> str:
        """Returns the output of a script, which must succeed."""
        return run(*self._enter, "bash", "-ec", f"cd; {script}", stdin=stdin)

    def attempt(self, script: str) -> tuple[int, str]:
        """Returns the exit code of a script, and its output with its errors."""
        printed = run(*self._enter, "bash", "-c", 'cd; bash -ec "$0" 2>&1; printf " $?"', script)
        output, _, code = printed.rpartition(" ")
        return int(code), output

    def start(self, name: str, script: str) -> None:
        """Runs a script until the enclosure ends. Its output goes to NAME.log in the home directory."""
        self.shell(f"cat >{name}.sh; bash -e {name}.sh >{name}.log 2>&1 </dev/null &", stdin=script)


@contextlib.contextmanager
def enclosure(folder: Path, *shared: Path) -> Iterator[Enclosure]:
    """Makes one in a new folder. It can read the shared folders, and its processes end with it."""
    folder.mkdir()
    command: list[str | Path] = ["unshare", "--mount", "--net", "--pid", "--kill-child", "sh", "-ec", ENCLOSE]
    command += [folder, *shared]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=ENVIRONMENT) as holder:
        assert holder.stdout and holder.stdout.readline() == b"ready\n", "the enclosure cannot be made"
        yield Enclosure(holder.pid, folder / "root")
