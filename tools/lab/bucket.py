"""Targets for backups: a real S3 server on the test host, and restic in the mirror."""

import atexit
import hashlib
import subprocess

import mirror
from applications import ARCHITECTURE
from machines import DESK, ENVIRONMENT, LAB, Machine, run, wait_until, write

PROGRAMS = LAB / "backups/bin"
SERVER = f"http://{DESK}:9000"
TARGET = f"s3:{SERVER}/bucket"
KEY_ID, SECRET = "lab-key-id", "lab-secret-access-key"
CREDENTIALS = f"AWS_ACCESS_KEY_ID={KEY_ID}\nAWS_SECRET_ACCESS_KEY={SECRET}\n"
SET = f"muster set backup.to={TARGET} backup.credentials=/root/s3.env"


def offer_restic() -> None:
    """Publishes each restic that the lab has, as its makers do."""
    for program in PROGRAMS / "restic", *LAB.glob("newer/restic/usr/bin/restic"):
        version = run(program, "version").split()[1]
        packed = mirror.FOLDER / f"restic/v{version}/restic_{version}_linux_{ARCHITECTURE}.bz2"
        sums = packed.with_name("SHA256SUMS")
        if not sums.exists():
            packed.parent.mkdir(parents=True, exist_ok=True)
            run("sh", "-c", 'bzip2 -1 <"$0" >"$1"', program, packed)
            sums.write_text(f"{hashlib.sha256(packed.read_bytes()).hexdigest()}  {packed.name}\n")


class Bucket:
    """rclone serves it from a folder of the test host."""

    def __init__(self) -> None:
        self.folder = Machine("desk").folder / "s3"
        self._server: subprocess.Popen[bytes] | None = None
        atexit.register(self.stop)

    def start(self) -> None:
        if self._server:
            return
        desk = Machine("desk")
        (self.folder / "bucket").mkdir(parents=True, exist_ok=True)
        serve = [str(PROGRAMS / "rclone"), "serve", "s3", "--addr", f"{DESK}:9000", "--etag-hash=", str(self.folder)]
        with open(desk.folder / "s3.log", "ab") as log:
            self._server = subprocess.Popen(
                [*desk.enter(), *serve], env=ENVIRONMENT | {"RCLONE_AUTH_KEY": f'"{KEY_ID},{SECRET}"'}, stderr=log
            )
        wait_until("the S3 server", lambda: desk.shell(f"curl --silent --output /dev/null {SERVER}; echo up"))

    def stop(self) -> None:
        if self._server:
            self._server.kill()
            self._server.wait()
            self._server = None

    def offer(self, machine: Machine) -> None:
        """Starts the server, and gives a machine all that `SET` needs."""
        self.start()
        offer_restic()
        write(machine.path("/root/s3.env"), CREDENTIALS)


BUCKET = Bucket()


def restic_script(key: str, volume: str, command: str, program: str = "restic") -> str:
    """Returns what the manual says for reading a volume without muster."""
    return f"""
        {CREDENTIALS.replace("AWS_", "export AWS_")}
        export RESTIC_PASSWORD=$( (echo {key} | tr -dc '[:xdigit:]'; printf {volume}) | sha256sum | cut -c1-64)
        {program} --no-cache --repo {TARGET}/volumes/{volume} {command}"""
