"""The smallest application with data: a pod of the namespace `notes`, which serves the files of its volume."""

from bucket import offer_restic
from machines import LAB, LabError, Machine, wait_until

CLAIM = "notes/data"
KUBECTL = "muster kubectl --namespace notes"
TARGET = "/shared/target"
OBJECTS = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: notes}
spec: {selector: {app: notes}, ports: [{port: 80}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: notes}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: notes}}
  template:
    metadata: {labels: {app: notes}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
      containers:
        - name: notes
          image: busybox:lab
          args: [httpd, -f, -h, /data]
          volumeMounts: [{name: data, mountPath: /data}]
"""
IN_POD = f"{KUBECTL} exec deployment/notes -- /busybox"


def deploy(server: Machine, note: str) -> None:
    server.shell(f"muster kubectl create namespace notes; {KUBECTL} create --validate=false -f -", stdin=OBJECTS)
    write(server, note)


def wait_for_pod(server: Machine) -> None:
    wait_until("the pod of the notes", lambda: server.shell(f"{IN_POD} echo there"), seconds=240, pause=1)


def write(server: Machine, note: str) -> None:
    wait_for_pod(server)
    server.shell(f"{IN_POD} sh -c 'echo {note} >/data/note'")


def require(what: str, server: Machine, note: str) -> None:
    """The first pod that answers has that note."""
    read = f"{IN_POD} sh -c '/busybox cat /data/note 2>&1; echo'"
    found = wait_until("the pod of the notes", lambda: server.shell(read), seconds=240, pause=1).strip()
    if found != note:
        raise LabError(f"this does not hold: {what}. The note is {found!r}; wanted: {note!r}")
    print(f"holds: {what}")


def begin_backups(server: Machine) -> None:
    """Makes a shared folder the target, which takes the first backup."""
    offer_restic()
    (LAB / TARGET.removeprefix("/")).mkdir()
    server.shell(f"muster set backup.to={TARGET}")
