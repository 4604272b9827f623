"""The options of the end-to-end tests, and the fixtures that give them a lab, a package and a cluster."""

import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

# The tree stays free of caches. pytest writes the one of this file before the file runs.
sys.dont_write_bytecode = True
shutil.rmtree(Path(__file__).with_name("__pycache__"), ignore_errors=True)

import machines  # noqa: E402
from bucket import BUCKET  # noqa: E402
from cluster import Cluster, stock_desk  # noqa: E402
from networks import NETWORKS, PLAIN, Network  # noqa: E402
from support import packages  # noqa: E402
from support.walk.all_steps import STEPS  # noqa: E402


def pytest_addoption(parser: pytest.Parser) -> None:
    add = parser.getgroup("muster's lab").addoption
    add("--keep", action="store_true", help="leave the last machines running; `tools/lab/lab down` ends them")
    add("--reuse", action="store_true", help="use the running cluster if it has the test's machines")
    add("--show", action="store_true", help="print the operator's commands and their output")
    add("--network", choices=NETWORKS, default="plain", help="where the machines of a test's cluster stand")
    add("--minimal-lab", action="store_true", help="do not install the programs for applications and volumes")

    add = parser.getgroup("muster's random walk").addoption
    add("--seeds", type=int, nargs="+", default=[1, 2], metavar="N", help="one walk for each (default: 1 2)")
    add("--steps", type=int, default=10, metavar="N", help="the length of each walk (default: 10)")
    add("--machines", type=int, default=4, choices=range(1, 5), help="at most so many machines (default: 4)")
    add("--servers", type=int, default=1, metavar="N", help="machines join as servers until there are N (default: 1)")
    add("--proxy-mode", choices=["iptables", "nftables"], default="iptables", help="the mode of kube-proxy")
    add("--first", nargs="+", default=[], choices=STEPS, metavar="STEP", help="draw these steps as soon as possible")
    add("--play", nargs="+", choices=STEPS, metavar="STEP", help=f"play these steps, out of: {', '.join(STEPS)}")


def pytest_exception_interact(node: pytest.Item | pytest.Collector) -> None:
    """Saves the journals after a failure, while the machines still run."""
    if "lab_session" in getattr(node, "funcargs", {}):
        try:
            machines.save_journals(node.name.replace("[", "-").removesuffix("]"))
        except (machines.LabError, OSError) as error:
            print(f"The machines' journals were not saved: {error}")


@pytest.fixture(scope="session")
def as_root() -> None:
    if os.geteuid() != 0:
        pytest.skip("the lab needs root")


@pytest.fixture(scope="session")
def install(as_root: None) -> Callable[..., str]:
    """Runs an installer of tools/lab and returns its output. Skips the test if a program is unavailable here."""

    def run(script: str, *arguments: str) -> str:
        command = [str(machines.TOOLS / script), *arguments]
        result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
        if result.returncode == os.EX_UNAVAILABLE:
            pytest.skip(result.stderr.strip().rpartition("\n")[2])
        assert result.returncode == 0, result.stdout + result.stderr
        return result.stdout.strip()

    return run


@pytest.fixture(scope="session")
def package(as_root: None) -> Path:
    """The package under test: the file in MUSTER_DEB, or else one with the debug build."""
    if named := os.environ.get("MUSTER_DEB"):
        if not Path(named).is_file():
            pytest.fail(f"MUSTER_DEB names no file: {named}", pytrace=False)
        return Path(named).resolve()
    if not packages.DEBUG_PROGRAM.exists():
        pytest.skip("muster is not built. Name a package in MUSTER_DEB, or run: tools/test --build")
    return packages.quick_package()


def interrupt(*_: object) -> None:
    """Ends the run as Ctrl-C does, so that pytest tears the fixtures down. A second signal does not disturb that."""
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    raise KeyboardInterrupt


@pytest.fixture(scope="session")
def lab_session(pytestconfig: pytest.Config, install: Callable[..., str]) -> Iterator[None]:
    """Installs the lab, and scraps its machines at the end of the run."""
    if pytestconfig.getoption("minimal_lab"):
        install("install")
    else:
        install("install", "--applications")
        install("install", "--volumes")
    previous = signal.signal(signal.SIGTERM, interrupt)
    yield
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    if not pytestconfig.getoption("keep"):
        machines.down()
    signal.signal(signal.SIGTERM, previous)


@pytest.fixture
def lab(lab_session: None) -> Iterator[None]:
    """An empty lab, for a test that makes its own machines."""
    machines.reset()
    yield
    BUCKET.stop()


@pytest.fixture
def network(request: pytest.FixtureRequest, install: Callable[..., str]) -> Network:
    """The network that the test's mark `network` names, or else the option."""
    mark = request.node.get_closest_marker("network")
    chosen: Network = mark.args[0] if mark else NETWORKS[request.config.getoption("network")]
    if chosen is not PLAIN:
        install("install", "--networks")
    return chosen


@pytest.fixture
def cluster(request: pytest.FixtureRequest, package: Path, lab_session: None, network: Network) -> Iterator[Cluster]:
    """A healthy cluster that runs tools/lab/web.yaml. The test's mark `shape` names its machines."""

    def show(text: str) -> None:
        if request.config.getoption("show") and text.strip():
            print(text.rstrip())

    shape = request.node.get_closest_marker("shape")
    assert shape, "a test with a cluster needs a mark such as @pytest.mark.shape(PAIR)"
    cluster, start = Cluster(show, shape.args[0], network), time.monotonic()
    names = [machine.name for machine in cluster.machines]
    running = [machine.name for machine in machines.machines() if machine.pid]
    print(f"\n{time.strftime('%T')} {request.node.name}: {request.function.__doc__}")
    if not request.config.getoption("reuse") or running != names:
        machines.reset()
        release = stock_desk()
        network.up(names, package, have_own_disks=True)
        cluster.form(release)
    cluster.wait_until_whole(cluster.machines[0])
    print(f"the cluster of {' '.join(names)} is ready after {time.monotonic() - start:.0f} s")
    yield cluster
    BUCKET.stop()
