"""Lists what a program was built from, as a CycloneDX document.

usage: sbom.py VERSION Package.resolved PROGRAM
"""

import hashlib
import json
import platform
import re
import subprocess
import sys

version, resolved, program = sys.argv[1:]


def output(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def component(name, version, url):
    return {"type": "library", "name": name, "version": version, "purl": f"pkg:{url}@{version}"}


with open(resolved, encoding="utf-8") as file:
    pins = json.load(file)["pins"]
components = [
    component(pin["identity"], pin["state"]["version"],
              "swift/" + re.sub(r"^https://|\.git$", "", pin["location"]))
    for pin in pins
]
for package in ["liblmdb-dev", "libyaml-dev", "zlib1g-dev"]:
    source, release = output(
        "dpkg-query", "--show", "--showformat=${source:Package} ${Version}", package).split()
    system = platform.freedesktop_os_release()["ID"]
    components.append(component(source, release, f"deb/{system}/{source}"))
swift = re.search(r"Swift version (\S+)", output("swift", "--version"))[1]
components.append(component("swift", swift, "github/swiftlang/swift"))

with open(program, "rb") as file:
    digest = hashlib.sha256(file.read()).hexdigest()
print(json.dumps({
    "bomFormat": "CycloneDX",
    "specVersion": "1.5",
    "version": 1,
    "metadata": {"component": {
        "type": "application", "name": "muster", "version": version,
        "hashes": [{"alg": "SHA-256", "content": digest}],
    }},
    "components": components,
}, indent=2))
