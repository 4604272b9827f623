"""Debian machines with systemd and containerd, as namespaces of this one."""

import contextlib
import hashlib
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TypeVar

import disk

Value = TypeVar("Value")

TOOLS = Path(__file__).resolve().parent
ROOT = TOOLS.parent.parent
LAB = Path(os.environ.get("LAB") or ROOT / ".build/lab").resolve()
DESK = "10.0.0.254"
ROUTER = "10.0.0.251"
# These have only a network and mounts of their own.
APPLIANCES = {"desk": DESK, "router": ROUTER}
# CI's machines are slow and shared, so no verdict there depends on seconds.
JUDGES_SECONDS = os.environ.get("CI") != "true"
# The seconds after which a wait ends, unless it names others. In CI, no wait ends sooner.
PATIENCE = 180
# Without the caller's proxies and kubeconfig.
ENVIRONMENT = {
    "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "HOME": "/root",
    "LANG": "C.UTF-8",
    "TERM": os.environ.get("TERM", "dumb"),
    "LAB": str(LAB),
    "CI": os.environ.get("CI", ""),
    "PYTHONDONTWRITEBYTECODE": "1",
}

# A program that was built without its libraries finds them in /shared.
FIND_LIBRARIES = "[ ! -d /shared/libraries ] || { echo /shared/libraries >/etc/ld.so.conf.d/lab.conf; ldconfig; }"
INSTALL = f"{FIND_LIBRARIES}; dpkg --install --force-unsafe-io /shared/muster.deb >/dev/null"


class LabError(Exception):
    """A step failed. The text says which, and why."""


def run(*command: str | Path, stdin: str = "", limit: float = 300) -> str:
    """Returns the output of a command, which must succeed."""
    words = [str(word) for word in command]
    try:
        result = subprocess.run(
            words, input=stdin, capture_output=True, text=True, env=ENVIRONMENT, timeout=limit, check=False
        )
    except subprocess.TimeoutExpired:
        raise LabError(f"this did not end in {limit:.0f} s: {words[-1].strip()}") from None
    if result.returncode:
        raise LabError(f"exit code {result.returncode} of: {words[-1].strip()}\n{result.stdout}{result.stderr}")
    return result.stdout


def wait_until(
    what: str, condition: Callable[[], Value | None], seconds: float = PATIENCE, pause: float = 0.1
) -> Value:
    """Returns the first true result of `condition`. A step that fails in it counts as false."""
    if not JUDGES_SECONDS:
        seconds = max(seconds, PATIENCE)
    end = time.monotonic() + seconds
    while True:
        reason = ""
        try:
            if result := condition():
                return result
        except LabError as error:
            reason = f"\n{error}"
        if time.monotonic() > end:
            raise LabError(f"waited {seconds:.0f} s in vain for {what}{reason}")
        time.sleep(pause)


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def start_time(pid: int) -> str | None:
    with contextlib.suppress(OSError):
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        return fields[19] if fields[0] != "Z" else None
    return None


def binaries() -> Path:
    """The folder with the programs of Kubernetes."""
    return Path(os.environ.get("KUBERNETES_BINARIES") or LAB / "kubernetes/bin").resolve()


class Machine:
    """The machine nK, which has the address 10.0.0.K, the test host or the router."""

    def __init__(self, name: str) -> None:
        if name not in APPLIANCES and not re.fullmatch(r"n[1-9][0-9]?", name):
            raise LabError(f"machines are called n1 to n99, not {name}")
        self.name = name
        self.folder = LAB / "machines" / name

    @property
    def address(self) -> str:
        return APPLIANCES.get(self.name, f"10.0.0.{self.name[1:]}")

    @property
    def hardware_address(self) -> str:
        return f"02:00:00:00:00:{int(self.address.rpartition('.')[2]):02x}"

    @property
    def pid(self) -> int | None:
        """Its first process; None if it is off. The start time tells it from a later one."""
        with contextlib.suppress(OSError):
            pid, started = (self.folder / "pid").read_text().split()
            return int(pid) if start_time(int(pid)) == started else None
        return None

    def path(self, path: str) -> Path:
        """Returns where this process finds a file of the machine."""
        return Path(f"/proc/{self._running()}/root{path}")

    def enter(self) -> list[str]:
        """Returns the words that run a command on the machine."""
        spaces = ["--net", "--mount", f"--wdns={os.getcwd()}"] if self.name in APPLIANCES else ["--all"]
        return ["nsenter", f"--target={self._running()}", *spaces]

    def shell(self, script: str, stdin: str = "") -> str:
        return run(*self.enter(), "sh", "-ec", script, stdin=stdin)

    def attempt(self, script: str) -> tuple[int, str]:
        """Returns the exit code of a script, and its output with its errors."""
        printed = run(*self.enter(), "sh", "-c", 'sh -ec "$0" 2>&1; printf " $?"', script)
        output, _, code = printed.rpartition(" ")
        return int(code), output

    @property
    def image(self) -> Path:
        """The file with its own file system. Without that, its files are folders of this machine."""
        return self.folder / disk.IMAGE

    def make(self, has_own_disk: bool = False) -> None:
        if self.folder.exists():
            raise LabError(f"{self.name} exists; boot or scrap it")
        if not (LAB / "debian").exists():
            raise LabError("the lab has no Debian yet; run: tools/lab/install")
        for folder in "root", "scratch", "disk/shared", "disk/media/kubernetes":
            (self.folder / folder).mkdir(parents=True)
        run("cp", "-a", LAB / "debian/var", self.folder)
        etc = self.folder / "disk/etc"
        for path, text in {
            "hostname": self.name,
            "machine-id": os.urandom(16).hex(),
            "hosts": f"127.0.0.1 localhost\n127.0.1.1 {self.name}",
            "resolv.conf": f"nameserver {DESK}",
            "systemd/journald.conf": "[Journal]\nReadKMsg=no",
        }.items():
            write(etc / path, text + "\n")
        (etc / "systemd/system").mkdir()
        for unit in "sys-kernel-debug.mount", "sys-kernel-tracing.mount", "fstrim.timer":
            (etc / "systemd/system" / unit).symlink_to("/dev/null")
        if has_own_disk:
            run("env", f"--chdir={self.folder}", "sh", "-ec", disk.MAKE)

    def install(self) -> None:
        """Installs the shared package."""
        self.shell(INSTALL)
        self.sync()

    def sync(self) -> None:
        """Makes what was written so far outlast a power cut."""
        if self.image.exists():
            self.shell("sync --file-system /var")

    def boot(self) -> None:
        if self.pid or not self.folder.exists():
            raise LabError(f"{self.name} runs already, or was never made")
        self.power_off()  # It may have shut itself down.
        desk()
        enter_cgroups = "".join(f"echo 0 >'{group}/cgroup.procs'\n" for group in self._make_cgroups())
        spaces = ["unshare", "--net", "--mount", "--uts", "--ipc", "--pid", "--cgroup", "--fork"]
        init: list[str | Path] = [TOOLS / "init", self.address, LAB / "debian", LAB / "shared", binaries()]
        parent = self._spawn(["sh", "-ec", enter_cgroups + 'exec "$@"', "sh", *spaces, *init])
        self._remember(int(wait_until(self.name, lambda: run("pgrep", "--parent", str(parent.pid)))))
        self._connect(parent)
        wait_until(f"systemd; see {self.folder}/console.log", self.path("/run/systemd/private").exists)

    def hanging_disk(self) -> contextlib.AbstractContextManager[None]:
        """Makes each write to its own disk wait meanwhile."""
        return disk.frozen(self.path("/var"), Path(self._loop_device()))

    def unplug(self) -> None:
        """Cuts the cable beyond the machine's own link, so that its packets are lost without a sign."""
        desk().shell(f"ip link set {self.name} nomaster")

    def plug(self) -> None:
        desk().shell(f"ip link set {self.name} master switch")

    def power_off(self) -> None:
        # The cable first: a machine without power closes no connection.
        if self.name != "desk" and Machine("desk").pid:
            desk().shell(f"ip link delete {self.name} 2>/dev/null || true")
        if pid := self.pid:
            try:
                if device := self._loop_device():
                    disk.cut_off(self.path("/var"), Path(device))
            finally:
                os.kill(pid, signal.SIGKILL)
            wait_until(f"the end of {self.name}", lambda: not self.pid)
        wait_until(f"the disk of {self.name}", lambda: not self._loop_device())
        if (file := self.folder / "cgroups").exists():
            groups = list(filter(os.path.exists, file.read_text().split("\n")))
            report_processor_time(groups)
            for group in groups:
                remove_cgroup(group)
            file.unlink()

    def scrap(self) -> None:
        self.power_off()
        run("rm", "-rf", "--one-file-system", self.folder)

    def _connect(self, process: subprocess.Popen[bytes]) -> None:
        """Plugs the cable in, and lets the process go on that waits for it."""
        peer = f"peer name eth0 address {self.hardware_address} netns {self.pid}"
        desk().shell(f"ip link add {self.name} up master switch type veth {peer}")
        assert process.stdin
        process.stdin.write(b"\n")
        process.stdin.close()

    def _running(self) -> int:
        if pid := self.pid:
            return pid
        raise LabError(f"{self.name} is off")

    def _loop_device(self) -> str:
        """Returns the device of its own disk; empty if that is not in use."""
        if not self.image.exists():
            return ""
        return run("losetup", "--noheadings", "--output", "NAME", "--associated", self.image).strip()

    def _remember(self, pid: int) -> None:
        write(new := self.folder / "pid.new", f"{pid} {start_time(pid)}")
        new.rename(self.folder / "pid")

    def _spawn(self, command: Sequence[str | Path]) -> subprocess.Popen[bytes]:
        self.folder.mkdir(parents=True, exist_ok=True)
        with open(self.folder / "console.log", "ab") as log:
            return subprocess.Popen(
                command,
                cwd=self.folder,
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
                env=ENVIRONMENT,
                start_new_session=True,
            )

    def _make_cgroups(self) -> list[Path]:
        """Makes a cgroup below the caller's in each hierarchy, so that its limits go on to hold."""
        name = f"lab-{hashlib.sha256(bytes(self.folder)).hexdigest()[:8]}-{self.name}"
        groups = []
        for line in Path("/proc/self/cgroup").read_text().split():
            _, controllers, path = line.split(":", 2)
            root = Path("/sys/fs/cgroup", controllers.removeprefix("name=") or "unified")
            group = (root if root.exists() else root.parent) / path[1:] / name
            group.mkdir(exist_ok=True)
            if controllers == "cpuset":
                for file in "cpuset.cpus", "cpuset.mems":
                    (group / file).write_text((group.parent / file).read_text())
            groups.append(group)
        write(self.folder / "cgroups", "\n".join(map(str, groups)))
        return groups


def report_processor_time(groups: Sequence[str]) -> None:
    """Appends the seconds that a machine has used to the file in PROCESSOR_TIMES, since no parent counts them."""
    if not (report := os.environ.get("PROCESSOR_TIMES")):
        return
    seconds = 0.0
    for group in map(Path, groups):
        if (group / "cpuacct.usage").exists():
            seconds = int((group / "cpuacct.usage").read_text()) / 1e9
        elif (group / "cgroup.controllers").exists():
            seconds = int(re.findall(r"usage_usec (\d+)", (group / "cpu.stat").read_text())[0]) / 1e6
    with open(report, "a") as file:
        print(seconds, file=file)


def remove_cgroup(path: str) -> None:
    wait_until(f"the end of {path}", lambda: run("find", path, "-depth", "-type", "d", "-delete") == "")


def desk() -> Machine:
    """Returns the running desk. It has the switch, the registry, the mirror and a DNS server that knows no name."""
    machine = Machine("desk")
    if not machine.pid:
        write(machine.folder / "resolv.conf", f"nameserver {DESK}\n")
        script = f"""
            mount --bind resolv.conf /etc/resolv.conf
            ip link set lo up
            ip link add switch up address 02:00:00:00:00:fe type bridge
            ip address add {DESK}/24 dev switch
            exec "$@" """
        server = [sys.executable, str(TOOLS / "registry.py")]
        process = machine._spawn(["unshare", "--net", "--mount", "sh", "-ec", script, "sh", *server])
        # Remembered only now, since until then the process may be in this machine's network.
        words = Path(f"/proc/{process.pid}/cmdline")
        wait_until(
            f"the test host; see {machine.folder}/console.log",
            lambda: words.read_text().split("\0")[1:] == [server[1], ""],
            seconds=20,
        )
        machine._remember(process.pid)
    return machine


def start_router(script: str) -> None:
    """Starts the router, which runs until the script ends."""
    machine = Machine("router")
    machine.power_off()
    script = f"read -r _; ip link set eth0 up; ip address add {ROUTER}/24 dev eth0\n{script}"
    process = machine._spawn(["unshare", "--net", "--mount", "sh", "-ec", script])
    # Until then, the process may be in this machine's network.
    words = Path(f"/proc/{process.pid}/cmdline")
    wait_until(f"the router; see {machine.folder}/console.log", lambda: words.read_text().startswith("sh\0"))
    machine._remember(process.pid)
    machine._connect(process)


def machines() -> list[Machine]:
    return [Machine(folder.name) for folder in sorted(LAB.glob("machines/n*"))]


def share(package: Path) -> None:
    """Puts muster's package into /shared, with Swift's libraries if its program needs them."""
    shared = LAB / "shared"
    shared.mkdir(parents=True, exist_ok=True)
    if package != shared / "muster.deb":
        shutil.copy(package, shared / "muster.deb")
    run("dpkg-deb", "--extract", package, LAB / "unpacked")
    for library in re.findall(r"=> (/\S*/swift/\S*)", run("ldd", LAB / "unpacked/usr/bin/muster")):
        if not (shared / "libraries" / Path(library).name).exists():
            (shared / "libraries").mkdir(exist_ok=True)
            shutil.copy(library, shared / "libraries")
    shutil.rmtree(LAB / "unpacked")


def up(
    names: Sequence[str], package: Path | None, have_own_disks: bool = False, uplinks: Mapping[str, str] | None = None
) -> None:
    """Makes and boots machines, and installs the package on them if there is one. `init` reads their uplinks."""
    (LAB / "shared").mkdir(parents=True, exist_ok=True)
    if package:
        share(package)
    for machine in map(Machine, names):
        machine.make(have_own_disks)
        if uplinks:
            write(machine.folder / "uplink", uplinks[machine.name] + "\n")
        machine.boot()
        if package:
            machine.install()


def save_journals(test: str = "last") -> None:
    folder = LAB / "journals" / test
    for machine in machines():
        if machine.pid:
            write(folder / f"{machine.name}.log", machine.attempt("journalctl --output short-precise")[1])
            write(folder / f"{machine.name}-pods.log", machine.attempt("tail -v -n 1000 /var/log/pods/*/*/*.log")[1])
    print(f"The machines' journals and their pods' logs are in {folder}.")


def down() -> None:
    if any(LAB.glob("uml/n[1-9]*")):
        run(TOOLS / "uml", "down")
    for machine in [*machines(), Machine("router"), Machine("desk")]:
        machine.scrap()


def reset() -> None:
    """Scraps all machines, and deletes what they have left in /shared."""
    down()
    run("rm", "-rf", "--one-file-system", LAB / "shared")
