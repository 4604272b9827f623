"""Certificates for Ingresses, from a real lego and a real authority."""

import json
import re
import signal
import time

import pytest
from applications import ADDRESS, PROGRAMS
from authority import CREDENTIALS, FOLDER, LOG, NAME_SERVER, PROXY, SECRET, authority, on_desk, visit
from cluster import SERVERS, SINGLE, Cluster
from machines import DESK, LAB, Machine, wait_until, write
from registry import CERTIFICATE
from support.checks import expect, refused, require, require_in_time
from support.nodes import METRICS
from support.reader import follow

desk = Machine("desk")
SHOP = "shop.example.org"
# A proxy that ends TLS. It passes the requests for tunnel on to port 80, and those for cdn to port 443.
FRONT = f"""
http:
  routers:
    tunnel: {{rule: Host(`tunnel.example.org`), service: plain, tls: {{}}}}
    cdn: {{rule: Host(`cdn.example.org`), service: secure, tls: {{}}}}
  services:
    plain: {{loadBalancer: {{servers: [{{url: "http://{ADDRESS}"}}]}}}}
    secure: {{loadBalancer: {{servers: [{{url: "https://{ADDRESS}"}}]}}}}
"""
FRONT_OPTIONS = [
    f"--entrypoints.web.address={PROXY}:80",
    f"--entrypoints.websecure.address={PROXY}:443",
    "--entrypoints.web.http.redirections.entrypoint.to=websecure",
    "--serverstransport.insecureskipverify=true",
    "--global.checknewversion=false",
    f"--providers.file.filename={FOLDER}/front.yaml",
]


def site(name: str, host: str = "", options: str = "") -> str:
    rule = f"{host or name + '.example.org'}/*=web:80,tls={name}-tls"
    return f"muster kubectl create ingress {name} --rule '{rule}' {options}\n"


def serial(host: str) -> str:
    """Visits a site, which has to succeed, and returns the number of its certificate."""
    return str(re.findall(r"Serial Number:(\S+)", desk.shell(visit(host, "--write-out '%{certs}'")))[0])


@pytest.mark.shape(SERVERS)
def test_certificates(cluster: Cluster) -> None:
    """A site gets its certificate, loses no request at a renewal, and outlasts the leader in the middle of an order."""
    server = cluster.machines[0]
    with authority(cluster, lifetime=100) as name_server:
        follow("Tasks/HTTPS", "Get a certificate")
        began = time.monotonic()
        expect("a client that trusts only the authority gets the page", desk, visit(SHOP), "web")
        require_in_time("from the Ingress to that page", time.monotonic() - began, 30)
        plain = f"curl --silent --head --header 'Host: {SHOP}' {ADDRESS}/cart?a=1"
        expect("HTTP redirects", desk, plain, f"Location: https://{SHOP}/cart?a=1")
        serials, end = [serial(SHOP)], time.monotonic() + 180
        while serials[-10:].count(serials[0]) and time.monotonic() < end:
            serials.append(serial(SHOP))
            time.sleep(0.1)
        require(f"it is renewed, and {len(serials)} of {len(serials)} requests succeed", serials[0] != serials[-1])

        leader = Machine(json.loads(server.shell("muster status -o json"))["leader"])
        witness = cluster.witness(leader)
        name_server.send_signal(signal.SIGSTOP)
        server.shell(site("blog"))
        wait_until("a validation that waits for DNS", lambda: re.search(r"Pulled a task.*blog\.", LOG.read_text()))
        leader.shell("pgrep --full '[d]omains=blog'")
        leader.power_off()
        name_server.send_signal(signal.SIGCONT)
        began = time.monotonic()
        wait_until("the page", lambda: desk.shell(visit("blog.example.org")), pause=1)
        print(f"holds: the next leader finishes the order, {time.monotonic() - began:.0f} s after the power cut")
        require("all leaders use one account", re.findall(r"now (\d+) accounts", LOG.read_text()) == ["1"])
        leader.boot()
        cluster.type(witness, "muster health --wait --timeout 4m")
    expect("without the authority, health fails in time", witness, "muster health", "-tls ends at", code=1)
    expect("so does the metric", witness, METRICS, 'condition="certificate-end"')
    expect("and status says why", witness, "muster status", "has no new certificate", "connection refused")


def revoke(server: Machine, secret: str) -> None:
    """Has lego revoke the certificate in a Secret, with the cluster's account."""
    folder = FOLDER / "revocation"
    account = folder / f"accounts/{DESK}_14000/me@example.org"
    read = "muster kubectl get secret {} -o 'jsonpath={{.data.{}}}' | base64 --decode"
    key = server.shell(read.format("-n kube-system muster-acme-account", "key"))
    write(account / "keys/me@example.org.key", key)
    write(account / "account.json", json.dumps({"email": "me@example.org"}))
    write(folder / "certificates/site.crt", server.shell(read.format(secret, r"tls\.crt")))
    options = f"--server https://{DESK}:14000/dir --email me@example.org --path {folder} --domains site"
    desk.shell(f"LEGO_CA_CERTIFICATES={CERTIFICATE} {LAB}/newer/acme/usr/bin/lego {options} revoke")


@pytest.mark.shape(SINGLE)
def test_revoked_certificate(cluster: Cluster) -> None:
    """muster asks about a certificate after each tenth of its life, and would renew it only after half of that."""
    server = cluster.machines[0]
    with authority(cluster, lifetime=600):
        server.shell("muster set acme.email=me@example.org\n" + site("shop"))
        revoked = wait_until("the certificate", lambda: serial(SHOP), pause=1)
        revoke(server, "shop-tls")
        began = time.monotonic()
        wait_until("its replacement", lambda: serial(SHOP) != revoked, pause=1)
        require("a revoked certificate is replaced before its usual renewal", time.monotonic() - began < 240)
        expect("the cluster is healthy", server, "muster health")


def check_client_certificates(server: Machine) -> None:
    server.shell("muster kubectl create secret generic clients --from-file ca.crt=/var/lib/muster/kubernetes/ca.crt")
    strict = "--class nginx --annotation nginx.ingress.kubernetes.io/auth-tls-secret=default/clients"
    server.shell(site("vault", options=strict))
    stranger = visit("vault.example.org", "--insecure")
    wait_until("the first order", lambda: server.shell("muster kubectl get secret vault-tls"), pause=1)
    wait_until("the demand for a certificate", lambda: "required" in desk.attempt(stranger)[1], pause=1)
    server.shell("muster kubectl delete secret vault-tls")
    codes = []

    def is_issued() -> bool:
        codes.append(desk.attempt(stranger)[0])
        return server.attempt("muster kubectl get secret vault-tls")[0] == 0

    wait_until("the second order", is_issued)
    require(f"a site with client certificates stays closed during an order, {len(codes)} times", 0 not in codes)


@pytest.mark.shape(SINGLE)
def test_certificate_trouble(cluster: Cluster) -> None:
    """Bad names, others' Secrets and hosts, an undo, a restore, and a wildcard by DNS-01."""
    server = cluster.machines[0]
    with authority(cluster, lifetime=90 * 86400):
        wrong = f"muster set acme.email=me@example.org acme.directory=https://{NAME_SERVER}/dir"
        refused("a directory that does not answer is refused", server, wrong, "nothing was changed")
        redirect = "traefik.entrypoints.web.http.redirections.entrypoint.to=websecure"
        server.shell(f"muster set acme.email=me@example.org {redirect}")
        refused("so is an unknown provider", server, "muster set acme.dns=cloudflair", "no provider")
        server.shell(
            "muster kubectl create secret generic own-tls --from-literal a=b; muster kubectl create namespace thief\n"
            + site("own")
            + site("theirs", options="--annotation cert-manager.io/cluster-issuer=public")
            + site("shop", options="--rule 'bad.example.org/*=web:80,tls=shop-tls'")
            + site("first", "bad.example.org", "--rule 'second.example.org/*=web:80,tls=second-tls'")
            + site("wild", "*.home.example.org")
        )
        expect("a bad name keeps no other from its certificate", desk, visit(SHOP), "web")
        expect("nor a later Secret of its Ingress", desk, visit("second.example.org"), "web")
        expect("Traefik's own redirect leads to port 443", desk, f"curl -sI {ADDRESS}", f"https://{ADDRESS}/")
        server.shell("muster kubectl delete ingress first")
        expect("status says why", server, "muster status", "for bad.example.org", "refused", "needs DNS-01")
        expect("so does an Event", server, "muster kubectl describe ingress shop", "NoCertificate", "bad.example.org")
        server.shell(site("copy", SHOP, "--namespace thief"))
        expect("another namespace gets none for that host", server, "muster status", "namespace default serves that")
        expect("none of this fails health", server, "muster health")
        secrets = server.shell("muster kubectl get secrets -A; muster kubectl get secret own-tls -o jsonpath={.data}")
        require("others' Secrets are left alone", '{"a":"Yg=="}' in secrets and not re.search("theirs|copy", secrets))

        server.shell("muster kubectl delete ingress copy --namespace thief")
        check_client_certificates(server)
        before = serial(SHOP)
        server.shell("muster kubectl delete ingress/shop secret/shop-tls")
        cluster.type(server, "muster undo secret/shop-tls --yes && muster undo ingress/shop --yes")
        wait_until("the same certificate after an undo", lambda: serial(SHOP) == before, pause=1)

        write(server.path("/root/dns.env"), CREDENTIALS)
        cluster.type(server, f"muster set acme.dns=rfc2136 acme.credentials=/root/dns.env acme.resolvers={NAME_SERVER}")
        expect("DNS-01 gives a wildcard", desk, visit("photos.home.example.org"), "web")
        require("no log has the credentials", SECRET not in server.shell("journalctl; muster events; muster status"))

        server.shell("umask 077; openssl rand -hex 32 >/root/key; muster backup /root/all.backup --key-file /root/key")
        server.shell("muster stop; systemctl stop muster; mv /var/lib/muster /var/lib/lost")
        server.shell("muster restore /root/all.backup --key-file /root/key; systemctl start muster")
        cluster.type(server, "muster health --wait --timeout 4m")
        server.shell(site("later"))
        expect("a restored cluster gets certificates", desk, visit("later.example.org"), "web")
        require("with the same account", "now 2 accounts" not in LOG.read_text())


def follow_advice(server: Machine, subject: str, words: str) -> None:
    """Waits for an alert, and types the command at the end of its advice."""

    def advice() -> list[str]:
        alerts = json.loads(server.shell("muster status -o json")).get("alerts", [])
        return [alert["fix"] for alert in alerts if alert["subject"] == subject and words in alert["text"]]

    command = wait_until(f"an alert about {subject}", advice, pause=1)[0].rpartition(": ")[2]
    print(f"  {command}")
    server.shell(command)


def check_handover(server: Machine) -> None:
    server.shell(
        "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=brought "
        "-addext subjectAltName=DNS:old.example.org -keyout /root/old.key -out /root/old.crt\n"
        "muster kubectl create secret tls old-tls --cert /root/old.crt --key /root/old.key\n"
        "muster kubectl annotate secret old-tls cert-manager.io/issuer-name=public\n"
        + site("old", options="--annotation cert-manager.io/cluster-issuer=public")
    )
    show = visit("old.example.org", "--insecure --write-out '%{certs}'")
    expect("a brought certificate is served", desk, show, "brought")
    follow_advice(server, "default/old", "leaves its certificate to cert-manager")
    follow_advice(server, "default/old", "nothing renews")
    seen = []

    def is_replaced() -> bool:
        seen.append(desk.shell(show))
        return "Pebble" in seen[-1]

    wait_until("muster's certificate", is_replaced)
    require("the handover leaves no moment without a certificate", all("brought" in each for each in seen[:-1]))


def check_redirected_challenge(cluster: Cluster, server: Machine) -> None:
    """A middleware of the entry point redirects every route, also that of the challenge."""
    cluster.type(server, "muster set traefik.entrypoints.web.http.middlewares=https@file")
    plain = f"curl --silent --include {ADDRESS} --header Host:tunnel.example.org"
    expect("a site that has asked for no redirect gets one", desk, plain, "301 Moved")
    server.shell(site("late"))
    expect("the trial before an order follows that redirect", desk, visit("late.example.org"), "web")


@pytest.mark.shape(SINGLE)
def test_certificates_of_moved_sites(cluster: Cluster) -> None:
    """Sites behind a proxy stay up and get certificates. So do a shared host, and a site from cert-manager."""
    server = cluster.machines[0]
    with authority(cluster, lifetime=90 * 86400):
        write(FOLDER / "front.yaml", FRONT)
        desk.shell(f"ip address replace {PROXY}/24 dev switch")
        server.shell(f"echo {PROXY} tunnel.example.org cdn.example.org >>/etc/hosts")
        with on_desk(FOLDER / "front.log", PROGRAMS / "traefik", *FRONT_OPTIONS):
            asking = "--annotation muster/redirect=true"
            sites = site("tunnel") + site("cdn", options=asking) + site("shop", options=asking)
            server.shell("muster set acme.email=me@example.org\n" + sites)
            for name in "tunnel", "cdn":
                expect(f"{name} gets a certificate through a redirect", desk, visit(f"{name}.example.org"), "web")
            plain = f"curl --silent --include {ADDRESS} --header Host:"
            expect("a site whose proxy uses HTTPS redirects", desk, plain + "cdn.example.org", "301 Moved")
            expect(
                "the other proxy's visitors get the page", desk, visit("tunnel.example.org", "--insecure", PROXY), "web"
            )
        cluster.type(server, f"muster set traefik.entrypoints.web.forwardedheaders.trustedips={DESK}")
        expect("a trusted proxy gets the page", desk, f"{plain}{SHOP} --header X-Forwarded-Proto:https", "200 OK")
        expect("and other clients the redirect", desk, plain + SHOP, "301 Moved")

        check_handover(server)
        server.shell("muster kubectl create namespace sso\n" + site("login", SHOP, "--namespace sso"))
        follow_advice(server, "sso/login", "namespace default serves")
        expect("a shared host gets its certificate", server, "muster kubectl -n sso get secret login-tls")
        check_redirected_challenge(cluster, server)
        said = cluster.type(server, f"muster set acme.directory=https://{DESK}:14000/./dir")
        require("another directory says what it replaces", "replaces the certificates in default/cdn-tls" in said)
