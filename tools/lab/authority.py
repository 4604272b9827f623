"""An authority for certificates on the test host: Pebble, and Knot DNS with the zone example.org."""

import base64
import contextlib
import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import mirror
from applications import ADDRESS, add_traefik
from cluster import Cluster
from machines import DESK, ENVIRONMENT, LAB, Machine, wait_until, write
from registry import CERTIFICATE

NAME_SERVER = "10.0.0.253"
# For a proxy in front of the ingress.
PROXY = "10.0.0.252"
FOLDER = Machine("desk").folder / "authority"
ROOT_FILE = FOLDER / "root.crt"
LOG = FOLDER / "pebble.log"
SECRET = base64.b64encode(os.urandom(32)).decode()
CREDENTIALS = f"""export RFC2136_NAMESERVER='{NAME_SERVER}'  # the test host
RFC2136_TSIG_KEY=lab
RFC2136_TSIG_ALGORITHM=hmac-sha256.
RFC2136_TSIG_SECRET="{SECRET}"
RFC2136_SEQUENCE_INTERVAL=1
"""
# Nothing answers at the address of bad.example.org.
ZONE = f"""$TTL 1
@ SOA ns admin 1 60 60 60 1
@ NS ns
ns A {NAME_SERVER}
bad A {NAME_SERVER}
tunnel A {PROXY}
cdn A {PROXY}
"""
KNOT = f"""
server:
  listen: {NAME_SERVER}@53
  rundir: {FOLDER}
database:
  storage: {FOLDER}
key:
  - id: lab
    algorithm: hmac-sha256
    secret: {SECRET}
acl:
  - id: lego
    key: lab
    action: update
zone:
  - domain: example.org
    file: {FOLDER}/zone
    acl: lego
"""


@contextlib.contextmanager
def on_desk(log: Path, *command: str | Path) -> Iterator[subprocess.Popen[bytes]]:
    with open(log, "ab") as output:
        process = subprocess.Popen([*Machine("desk").enter(), *command], env=ENVIRONMENT, stdout=output, stderr=output)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


@contextlib.contextmanager
def authority(
    cluster: Cluster, lifetime: int, address: str = ADDRESS, is_pool: bool = True
) -> Iterator[subprocess.Popen[bytes]]:
    """Makes it the cluster's authority, with certificates for so many seconds. Yields its name server.

    The names of the zone lead to `address`, which becomes the cluster's pool if `is_pool`.
    """
    desk, server = Machine("desk"), cluster.machines[0]
    acme, dns = LAB / "newer/acme/usr/bin", LAB / "newer/dns/usr"
    add_traefik()
    mirror.publish("lego", {"lego": acme / "lego"})
    pebble = {
        "listenAddress": f"{DESK}:14000",
        "managementListenAddress": f"{DESK}:15000",
        "certificate": str(CERTIFICATE),
        "privateKey": str(CERTIFICATE.with_suffix(".key")),
        "httpPort": 80,
        "retryAfter": {"authz": 1, "order": 1},
        "profiles": {"default": {"description": "the lab's", "validityPeriod": lifetime}},
    }
    zone = f"{ZONE}* A {address}\n"
    for name, text in {"zone": zone, "knot.conf": KNOT, "pebble.json": json.dumps({"pebble": pebble})}.items():
        write(FOLDER / name, text)
    desk.shell(f"ip address replace {NAME_SERVER}/24 dev switch")
    libraries = f"LD_LIBRARY_PATH={next(dns.glob('lib/*-linux-gnu'))}"
    options = ["-config", f"{FOLDER}/pebble.json", "-dnsserver", f"{NAME_SERVER}:53"]
    with (
        on_desk(FOLDER / "knot.log", "env", libraries, dns / "sbin/knotd", "-c", FOLDER / "knot.conf") as name_server,
        on_desk(LOG, "env", "PEBBLE_VA_NOSLEEP=1", "PEBBLE_AUTHZREUSE=0", acme / "pebble", *options),
    ):
        root = f"curl --silent --fail --cacert {CERTIFICATE} https://{DESK}:15000/roots/0"
        write(ROOT_FILE, wait_until("Pebble", lambda: desk.shell(root)))
        for machine in cluster.servers:
            machine.shell(f"echo {NAME_SERVER} ns.example.org >>/etc/hosts")
        # As an editor of Windows saves it.
        write(server.path("/root/ca.crt"), "\ufeff" + CERTIFICATE.read_text().replace("\n", "\r\n"))
        settings = f"acme.directory=https://{DESK}:14000/dir acme.ca=/root/ca.crt"
        pool = f" load-balancer-pool={address}" if is_pool else ""
        cluster.type(server, f"muster set {settings}{pool}")
        yield name_server


def visit(host: str, options: str = "", address: str = ADDRESS, port: int = 443) -> str:
    """Returns the command of a client that trusts only the authority's root."""
    trust = f"--cacert {ROOT_FILE} --capath /nowhere --connect-to ::{address}:{port}"
    return f"curl --silent --show-error --fail --max-time 5 {trust} {options} https://{host}"
