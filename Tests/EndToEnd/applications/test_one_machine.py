"""The manual's tutorial for one machine, and the tasks that go on from it."""

from pathlib import Path

import bare
import pytest
from machines import Machine
from support.checks import expect
from support.reader import follow

TOKEN = "sed 's/^/Authorization: Bearer /' /root/scraper-token"
# Each row of the page's table: how to verify the server, its address, and one of its metrics.
TARGETS = [
    ("--cacert /var/lib/muster/kubernetes/ca.crt", "https://10.0.0.1:6443/metrics", "apiserver_request_total"),
    ("--insecure", "https://10.0.0.1:10257/metrics", "workqueue_depth"),
    ("--cacert /var/lib/muster/components/cluster/kubelet-ca.crt", "https://10.0.0.1:10250/metrics", "kubelet_running"),
    ("--insecure", "https://10.0.0.1:10250/metrics/cadvisor", "container_cpu"),
    ("", "http://10.0.0.1:10249/metrics", "kubeproxy_sync"),
]


@pytest.mark.usefixtures("lab")
def test_one_machine(package: Path) -> None:
    bare.up(["n1"], package)
    for heading in "1. Install", "2. Run", "3. Open", "4. Delete":
        follow("Start/OneMachine", heading)
    follow("Tasks/AddOns", "Put a pod on the LAN")
    expect("the node has the plugin macvlan", Machine("n1"), "ls /opt/cni/bin", "macvlan")
    follow("Tasks/Logs", "Limit the size")
    follow("Tasks/Monitoring", "Scrape the Kubernetes control plane")
    for trust, url, metric in TARGETS:
        scrape = f"{TOKEN} | curl --silent --fail --header @- {trust} {url} | grep --count ^{metric}"
        expect(f"the token reads {url}", Machine("n1"), scrape)
