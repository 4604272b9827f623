"""The networks in which the lab's machines can stand: a plain switch, one with public addresses, a home and a cloud."""

import shutil
from collections.abc import Sequence
from pathlib import Path

import machines
from machines import DESK, LAB, ROUTER, Machine, wait_until, write

DHCLIENT_UNIT = """[Service]
ExecStart=/sbin/dhclient -d eth0

[Install]
WantedBy=multi-user.target
"""
# muster takes a device that exists, and removes it when it needs it no more.
WIREGUARD_UNIT = """[Unit]
Before=muster.service
StartLimitIntervalSec=0

[Service]
ExecStartPre=sh -c 'mkdir -p /dev/net; [ -e /dev/net/tun ] || mknod /dev/net/tun c 10 200'
ExecStart=wireguard-go --foreground muster1
ExecStartPost=sh -c 'until wg show muster1 listen-port; do sleep 0.1; done'
Restart=always

[Install]
WantedBy=multi-user.target
"""


def install(machine: Machine, name: str) -> None:
    """Installs a set of Debian's packages that `tools/lab/install` has fetched."""
    shutil.copytree(LAB / "packages" / name, LAB / "shared/packages" / name, dirs_exist_ok=True)
    options = "-o Dir::Etc::sourcelist=/dev/null -o DPkg::Options::=--force-unsafe-io --no-install-recommends"
    machine.shell(f"DEBIAN_FRONTEND=noninteractive apt-get -qq {options} install /shared/packages/{name}/*.deb")


def add_wireguard(machine: Machine) -> None:
    """Installs WireGuard's tools. Where the kernel lacks the module, wireguard-go makes muster's device."""
    install(machine, "wireguard")
    if machine.attempt("ip link add trial type wireguard; ip link delete trial")[0] != 0:
        write(machine.path("/etc/systemd/system/wireguard-go.service"), WIREGUARD_UNIT)
        machine.shell("systemctl enable --now wireguard-go")


class Network:
    """The plain one: fixed addresses on a switch, and no router."""

    def up(self, names: Sequence[str], package: Path | None, have_own_disks: bool = False) -> None:
        """Starts the router, and makes machines as `machines.up` does."""
        self.boot_router()
        uplinks = {name: self._uplink(Machine(name)) for name in names}
        machines.up(names, package, have_own_disks, uplinks)
        for machine in map(Machine, names):
            self._prepare(machine)
            machine.sync()

    def boot_router(self) -> None:
        """Switches the router on. It has forgotten all connections."""

    def address_options(self, machine: Machine) -> str:
        """Returns the options that `muster init` and `muster join` need on a machine."""
        return ""

    def _uplink(self, machine: Machine) -> str:
        return f"{machine.address} {DESK}"

    def _prepare(self, machine: Machine) -> None:
        """Sets a machine up as its owner or its provider would."""


class Public(Network):
    """The machine nK has 203.0.113.K on the switch, and an address of IPv6 until it reboots."""

    GATEWAY = "203.0.113.254"

    def public_address(self, machine: Machine) -> str:
        return f"203.0.113.{machine.name[1:]}"

    def boot_router(self) -> None:
        machines.desk().shell(f"ip address replace {self.GATEWAY}/24 dev switch")

    def _uplink(self, machine: Machine) -> str:
        return f"{self.public_address(machine)} {self.GATEWAY}"

    def _prepare(self, machine: Machine) -> None:
        machine.shell(f"ip address add 2001:db8::{machine.name[1:]}/64 dev eth0 nodad")
        add_wireguard(machine)


class Home(Network):
    """A router gives out the addresses by DHCP, advertises IPv6, and names a search domain with a wildcard."""

    PREFIX = "fd00:1::"
    DOMAIN = "home.example"
    # To which every name of the domain leads.
    WILDCARD = "10.0.0.200"

    def ipv6_address(self, machine: Machine) -> str:
        """Returns the address that a machine derives from the advertisement."""
        return f"{self.PREFIX}ff:fe00:{int(machine.name[1:]):x}"

    def boot_router(self) -> None:
        machines.desk().shell(f"ip address replace {self.PREFIX}fe/64 dev switch nodad")
        known = [Machine(f"n{number}") for number in range(1, 100)]
        settings = [
            "interface=eth0",
            "dhcp-authoritative",
            "dhcp-leasefile=leases",
            "dhcp-range=10.0.0.0,static,12h",
            *(f"dhcp-host={each.hardware_address},{each.address}" for each in known),
            f"dhcp-option=option:domain-search,{self.DOMAIN}",
            "enable-ra",
            f"dhcp-range={self.PREFIX},ra-only,64,12h",
            "no-hosts",
            "no-resolv",
            f"server={DESK}",
            f"local=/{self.DOMAIN}/",
            f"address=/{self.DOMAIN}/{self.WILDCARD}",
        ]
        write(Machine("router").folder / "dnsmasq.conf", "\n".join(settings) + "\n")
        machines.start_router(
            f"""ip address add {self.PREFIX}fb/64 dev eth0 nodad
            sysctl --quiet net.ipv6.conf.all.forwarding=1
            exec dnsmasq --no-daemon --conf-file=dnsmasq.conf"""
        )

    def _uplink(self, machine: Machine) -> str:
        return "dhcp"

    def _prepare(self, machine: Machine) -> None:
        install(machine, "dhclient")
        write(machine.path("/etc/systemd/system/dhclient.service"), DHCLIENT_UNIT)
        # By default, it pauses for five minutes after a minute without an answer.
        machine.shell("echo 'retry 5;' >>/etc/dhcp/dhclient.conf; systemctl enable --now dhclient")
        wanted = {machine.address, self.ipv6_address(machine)}
        show = f"grep --quiet {self.DOMAIN} /etc/resolv.conf; hostname -I"
        wait_until(f"the addresses of {machine.name}", lambda: wanted <= set(machine.shell(show).split()), pause=0.5)


class Cloud(Network):
    """A router translates a public address to each machine's own, and the machines have ufw."""

    PUBLIC = "203.0.113.0/24"
    # From which the test host calls the public addresses.
    VISITOR = "198.51.100.254"

    def public_address(self, machine: Machine) -> str:
        return f"203.0.113.{machine.name[1:]}"

    def address_options(self, machine: Machine) -> str:
        return f"--address {self.public_address(machine)} --listen {machine.address}"

    def boot_router(self) -> None:
        machines.desk().shell(
            f"""ip address replace {self.VISITOR}/32 dev switch
            ip route replace {self.PUBLIC} via {ROUTER} src {self.VISITOR}"""
        )
        # What a machine sends to its own public address comes back, too.
        rules = f"""
            table ip cloud {{
                chain inward {{
                    type nat hook prerouting priority dstnat
                    ip daddr {self.PUBLIC} dnat prefix to 10.0.0.0/24
                }}
                chain outward {{
                    type nat hook postrouting priority srcnat
                    ip saddr 10.0.0.0/24 snat prefix to {self.PUBLIC}
                }}
            }}"""
        machines.start_router(
            f"""chroot "$LAB/debian" nft '{rules}'
            ip route add default via {DESK}
            sysctl --quiet net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0 net.ipv4.ip_forward=1
            exec sleep infinity"""
        )

    def admit_nodes(self, machine: Machine, addresses: str) -> None:
        """Types the rules of Requirements.md."""
        machine.shell(
            f"""ufw allow from {addresses} to any port 6443,10250,19001,25000 proto tcp
            ufw allow from {addresses} to any port 25000 proto udp"""
        )

    def _uplink(self, machine: Machine) -> str:
        return f"{machine.address} {ROUTER}"

    def _prepare(self, machine: Machine) -> None:
        install(machine, "ufw")
        add_wireguard(machine)
        self.admit_nodes(machine, self.PUBLIC)
        machine.shell("ufw allow 22,80,443,6443/tcp; ufw --force enable")


class CloudAndHome(Cloud):
    """The same, but n4 stands behind a home's NAT, which lets no connection in."""

    AT_HOME = "n4"
    GATEWAY = "192.168.1.1"

    def address_options(self, machine: Machine) -> str:
        return "" if machine.name == self.AT_HOME else super().address_options(machine)

    def boot_router(self) -> None:
        super().boot_router()
        rules = """
            table ip home {
                chain outward {
                    type nat hook postrouting priority srcnat
                    ip saddr 192.168.1.0/24 snat to 203.0.113.200
                }
                chain inward {
                    type filter hook forward priority filter
                    ip daddr 192.168.1.0/24 ct state new drop
                }
            }"""
        Machine("router").shell(f"chroot \"$LAB/debian\" nft '{rules}'; ip address add {self.GATEWAY}/24 dev eth0")

    def _uplink(self, machine: Machine) -> str:
        return f"192.168.1.4 {self.GATEWAY}" if machine.name == self.AT_HOME else super()._uplink(machine)

    def _prepare(self, machine: Machine) -> None:
        if machine.name == self.AT_HOME:
            add_wireguard(machine)
        else:
            super()._prepare(machine)


PLAIN = Network()
PUBLIC = Public()
HOME = Home()
CLOUD = Cloud()
CLOUD_AND_HOME = CloudAndHome()
NETWORKS = {"plain": PLAIN, "public": PUBLIC, "home": HOME, "cloud": CLOUD}
