"""The time until a machine runs its first pod."""

import json
import time

from machines import Machine, wait_until


def seconds_to_pod(asked: Machine, node: Machine, since: float) -> float:
    """Runs a pod on a node until it has resolved a name, and returns the seconds since that moment."""
    script = "until /busybox nslookup -timeout=1 kubernetes.default.svc.cluster.local; do /busybox sleep 0.2; done"
    container = {"name": "first", "image": "busybox:lab", "args": ["sh", "-c", script]}
    spec = {"nodeSelector": {"kubernetes.io/hostname": node.name}, "restartPolicy": "Never", "containers": [container]}
    pod = json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "first"}, "spec": spec})
    asked.shell("muster kubectl create --validate=false -f -", stdin=pod)
    logs = "cat /var/log/pods/default_first_*/first/0.log"
    wait_until("its answer", lambda: "10.96.0.1\n" in node.shell(logs), pause=0.2)
    seconds = time.monotonic() - since
    asked.shell("muster kubectl delete pod first")
    return seconds
