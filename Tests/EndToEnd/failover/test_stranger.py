"""A machine that hangs counts as alive, and another machine at a dead node's address does not."""

import contextlib
import time
from pathlib import Path

import pytest
from authority import on_desk
from cluster import PAIR, Cluster
from machines import Machine, wait_until
from support.checks import expect, require

SIGNAL = "systemctl kill --kill-whom main --signal {} muster muster-kubelet"
NEW_KEY = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
PORTS = (25000, 10250)


@pytest.mark.shape(PAIR)
def test_stranger(cluster: Cluster, tmp_path: Path) -> None:
    """Only a certificate that cannot be the node's tells a stranger from a node that hangs."""
    server, worker, desk = cluster.machines[0], cluster.worker, Machine("desk")
    worker.shell(SIGNAL.format("STOP"))
    # More than twice as long as a dead machine takes to be down.
    time.sleep(20)
    status = server.shell("muster status")
    worker.shell(SIGNAL.format("CONT"))
    require("a node whose agent and kubelet hang is not down", "is down" not in status)
    cluster.wait_until_whole(server)

    desk.shell(f"cd {tmp_path}; {NEW_KEY} -subj /CN=muster:node:00000000000000ff -keyout key -out certificate")
    listen = f"openssl s_server -www -key {tmp_path}/key -cert {tmp_path}/certificate -port".split()
    worker.power_off()
    with contextlib.ExitStack() as stranger:
        for port in PORTS:
            stranger.enter_context(on_desk(tmp_path / f"{port}.log", *listen, str(port)))
        desk.shell(f"ip address add {worker.address}/32 dev switch")
        stranger.callback(desk.shell, f"ip address delete {worker.address}/32 dev switch")
        server.shell(f"ip neighbour flush to {worker.address}")
        log = "journalctl --unit muster --since -10min | grep 'something other than n4 answers' || true"
        wait_until("the log", lambda: all(f":{port}" in server.shell(log) for port in PORTS), pause=1)
        expect("the node is down all the same", server, "muster why n4", "is down since")
    server.shell(f"ip neighbour flush to {worker.address}")
    worker.boot()
    cluster.wait_until_whole(server)
