"""The switch to which the machines' cables lead."""

import subprocess
import sys
from collections.abc import Callable

from machines import ENVIRONMENT, LabError, Machine

# Prints how many frames have the marker, once its input ends.
CAPTURE = """
import select, socket, sys
tap = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
tap.bind((sys.argv[1], 3))
print(flush=True)
found = 0
while tap in select.select([tap, sys.stdin], [], [])[0]:
    found += sys.argv[2].encode() in tap.recv(1 << 17)
print(found)
"""


def on_switch(rules: str) -> None:
    """Has the switch drop packets by rules of nftables; by none if they are empty."""
    chain = "add chain bridge lab ports { type filter hook forward priority 0; }"
    script = f"add table bridge lab; {chain}; flush table bridge lab; {rules}"
    Machine("desk").shell(f"chroot \"$LAB/debian\" nft '{script}'")


def frames_with(marker: str, on: Machine, during: Callable[[], object]) -> int:
    """Returns how many frames on a machine's cable have a text, in either direction."""
    command = [*Machine("desk").enter(), sys.executable, "-c", CAPTURE, on.name, marker]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=ENVIRONMENT) as capture:
        if not (capture.stdout and capture.stdout.readline()):
            raise LabError("the capture does not start")
        during()
        return int(capture.communicate()[0])
