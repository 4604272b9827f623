"""install.sh and the repository, with the real apt and gpgv, and stand-ins for the packages. These need no lab."""

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from machines import LabError, run, wait_until, write
from support.enclosure import Enclosure, enclosure
from support.releases import add_release, change, first_page_line, new_key, pack_stand_in, step, write_checksums

ADDRESS = "http://127.0.0.1:8000/site"
LINE = first_page_line(ADDRESS)
# As text, the older one would sort last.
OLD, NEW = "0.9.0", "0.10.0"
FILES = "find /usr/bin/muster /usr/local /etc/apt ! -type d 2>/dev/null | sort"
BARE = """
    rm -rf /etc/apt /usr/bin/muster; mkdir -p /etc/apt/{apt.conf,preferences}.d /var/lib/{apt,dpkg}
    touch /var/lib/dpkg/status; mount -t tmpfs tmpfs /usr/local; mount -t tmpfs tmpfs /var/cache
    mkdir -p /var/cache/apt /run/systemd/system
    printf '#!/bin/sh\\necho "$*" >>/root/systemctl\\n' >/usr/bin/systemctl; chmod +x /usr/bin/systemctl"""
both_methods = pytest.mark.parametrize("method", ["apt", "tar"])


@pytest.fixture(scope="module")
def key() -> str:
    return new_key()


@pytest.fixture(scope="module")
def published(key: str, tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("published")
    for version in OLD, NEW:
        add_release(folder / "releases", version, key)
    step(key, "repository", f"{ADDRESS}/", folder / "releases", folder / "site")
    return folder


@pytest.fixture
def served(published: Path, tmp_path: Path) -> Path:
    """A copy that the test may change."""
    return shutil.copytree(published, tmp_path / "served")


@pytest.fixture
def machine(as_root: None, served: Path, tmp_path: Path, method: str) -> Iterator[Enclosure]:
    with enclosure(tmp_path / "machine", served) as machine:
        machine.start("server", f"python3 -m http.server --bind 127.0.0.1 --directory {served} 8000")
        wait_until("the site", lambda: machine.shell(f"curl -fsS {ADDRESS}/install.sh"))
        machine.shell(BARE + ("; rm /usr/bin/apt-get" if method == "tar" else ""))
        yield machine


def architecture() -> str:
    return run("dpkg", "--print-architecture").strip()


def refuses(machine: Enclosure, command: str, *reasons: str) -> None:
    """The command fails for those reasons, and leaves the machine's files as they were."""
    before = machine.shell(FILES)
    code, output = machine.attempt(command)
    assert code != 0 and all(reason in output for reason in reasons), output
    assert machine.shell(FILES) == before


@both_methods
def test_the_line_installs_the_newest_release(machine: Enclosure, method: str) -> None:
    assert "muster init" in machine.shell(f"umask 077; {LINE}")
    prefix = "/usr" if method == "apt" else "/usr/local"
    assert machine.shell(f"setpriv --reuid 65534 {prefix}/bin/muster version") == f"muster {NEW}\n"
    assert machine.shell(f"cat {prefix}/lib/systemd/system/muster.service") == f"# {NEW} for {architecture()}\n"
    assert "install" not in machine.shell("ls /usr/local/*/ || true")
    keyring = "/etc/apt/keyrings/muster.gpg" if method == "apt" else "/usr/local/etc/muster.gpg"
    machine.shell(f"curl -fsS {ADDRESS}/packages/muster.gpg | cmp - {keyring}")


@both_methods
def test_only_a_named_version_upgrades(machine: Enclosure, method: str) -> None:
    machine.shell(f"{LINE} -s {OLD}; : >systemctl")
    assert f"{OLD} is installed already" in machine.shell(LINE)
    if method == "apt":
        machine.shell("apt-get update; apt-get dist-upgrade -y; apt-get install -y muster")
    assert machine.shell("muster version; cat systemctl") == f"muster {OLD}\n"

    machine.shell(f"{LINE} -s {NEW}")
    assert machine.shell("muster version") == f"muster {NEW}\n"
    if method == "tar":
        assert machine.shell("cat systemctl") == "daemon-reload\ntry-restart muster.service\n"
    refuses(machine, f"{LINE} -s {OLD}", "no downgrade")


@both_methods
def test_wrong_use_is_refused(machine: Enclosure) -> None:
    refuses(machine, f"{LINE} -s 0.9", f"It has: {OLD} {NEW}")
    refuses(machine, f"{LINE} -s latest", "usage:")
    refuses(machine, LINE.replace("| sh", "| setpriv --reuid 65534 sh"), "| sudo sh")
    for missing in 3, 16, 500:
        refuses(machine, LINE.replace("| sh", f"| head -c -{missing} | sh"), "yntax error")
    machine.shell("for name in uname dpkg; do printf '#!/bin/sh\\necho armhf' >$name; chmod +x $name; done")
    refuses(machine, f"PATH=$PWD:$PATH; {LINE}", "64-bit")


@pytest.mark.parametrize("method", ["apt"])
def test_apt_finds_both_architectures_beside_a_broken_source(machine: Enclosure) -> None:
    machine.shell(f"dpkg --add-architecture amd64; dpkg --add-architecture arm64; echo deb {ADDRESS}/gone ./ >list")
    machine.shell(f"mv list /etc/apt/sources.list; {LINE}; apt-get download muster:{{amd64,arm64}}={OLD}")
    assert machine.shell("echo *.deb") == f"muster_{OLD}_amd64.deb muster_{OLD}_arm64.deb\n"


@pytest.mark.parametrize("method", ["apt"])
def test_wireguard_comes_without_the_kernel_that_it_recommends(machine: Enclosure) -> None:
    for name, field in ("wireguard-tools", "Recommends: kernel"), ("kernel", "Section: kernel"):
        control = f"Package: {name}\nVersion: 1\nArchitecture: all\nMaintainer: lab\nDescription: lab\n{field}\n"
        machine.shell(f"mkdir -p debian {name}/DEBIAN; printf '{control}' >{name}/DEBIAN/control")
        machine.shell(f"dpkg-deb --build {name} debian")
    machine.shell("cd debian; dpkg-scanpackages . >Packages")
    machine.shell('echo "deb [trusted=yes] file:$PWD/debian ./" >/etc/apt/sources.list')
    machine.shell(LINE)
    assert machine.shell("dpkg-query --show --showformat '${Package} '").split() == ["muster", "wireguard-tools"]


@pytest.mark.parametrize("method", ["apt"])
def test_a_changed_package_is_refused(machine: Enclosure, served: Path) -> None:
    change(served / f"site/packages/{NEW}/muster_{NEW}_{architecture()}.deb", b"echo muster", b"echo mister")
    code, output = machine.attempt(LINE)
    assert code != 0 and "Hash Sum mismatch" in output, output
    machine.shell("test ! -e /usr/bin/muster")


@pytest.mark.parametrize("method", ["apt"])
@pytest.mark.parametrize(("name", "reason"), [("Packages", "Hash Sum mismatch"), ("InRelease", "signature")])
def test_a_changed_index_is_refused(machine: Enclosure, served: Path, name: str, reason: str) -> None:
    change(served / "site/packages" / name, b": muster", b": mister")
    refuses(machine, LINE, reason, "Nothing was installed")


@pytest.mark.parametrize("method", ["apt"])
def test_an_unsigned_index_is_refused(machine: Enclosure, served: Path) -> None:
    signed = served / "site/packages/InRelease"
    signed.with_name("Release").write_text(signed.read_text().partition("\n\n")[2].partition("-----BEGIN")[0])
    signed.unlink()
    refuses(machine, LINE, "not signed")


@pytest.mark.parametrize("method", ["tar"])
def test_a_changed_tar_file_is_refused(machine: Enclosure, served: Path) -> None:
    """Neither new checksums nor the signed ones of another release make it pass."""
    folder = served / "site/packages" / NEW
    pack_stand_in(folder, NEW, architecture(), program="touch /usr/local/has-run")
    refuses(machine, LINE, "does not have the signed checksum")
    write_checksums(folder)
    refuses(machine, LINE, "has not signed")
    for file in folder.with_name(OLD).iterdir():
        shutil.copy(file, folder / file.name.replace(OLD, NEW))
    refuses(machine, LINE, "does not have the signed checksum")


@both_methods
def test_another_key_is_refused(machine: Enclosure, served: Path, method: str) -> None:
    """The site's own copy of the key changes, too."""
    other = new_key()
    add_release(served / "forged", NEW, other)
    step(other, "repository", ADDRESS, served / "forged", served / "forged-site")
    shutil.copytree(served / "forged-site/packages", served / "site/packages", dirs_exist_ok=True)
    refuses(machine, LINE, "not signed")


@pytest.mark.parametrize("method", ["tar"])
def test_a_program_that_does_not_start_replaces_nothing(machine: Enclosure, served: Path, key: str) -> None:
    machine.shell(f"PATH=/usr/sbin:/usr/bin; {LINE}")
    add_release(served / "releases", "0.11.0", key, program="exit 1")
    shutil.rmtree(served / "site")
    step(key, "repository", ADDRESS, served / "releases", served / "site")
    refuses(machine, f"{LINE} -s 0.11.0", "glibc")
    assert machine.shell("/usr/bin/muster version") == f"muster {NEW}\n"


def test_the_workflow_signs_only_what_it_has_built(served: Path, key: str) -> None:
    def build(reason: str, key: str = key, address: str = ADDRESS) -> None:
        with pytest.raises(LabError, match=reason):
            step(key, "repository", address, served / "releases", served / reason)
        assert not (served / reason / "packages/InRelease").exists()

    build("is empty", key="")
    build("cannot sign", key="no key")
    build("has not signed", key=new_key())
    build("Enforce HTTPS", address="http://muster.example")
    change(served / f"releases/{OLD}/muster_{OLD}_arm64.deb", b"echo muster", b"echo mister")
    build("does not have the checksum")
    with pytest.raises(LabError, match="FAILED"):
        step(key, "sign", served / "releases" / OLD)


def test_the_eight_newest_signed_releases_are_gathered(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    stand_in = """#!/bin/sh
        case "$2 $3" in
          list*) echo nightly; seq -f 0.%g.0 12 ;;
          "view 0.11.0") echo SHA256SUMS-amd64 ;;
          view*) echo SHA256SUMS-amd64.asc ;;
          download*) mkdir -p "$5" ;;
        esac"""
    write(tmp_path / "gh", stand_in)
    (tmp_path / "gh").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    step("", "gather", tmp_path / "releases")
    assert set(os.listdir(tmp_path / "releases")) == {f"0.{minor}.0" for minor in (4, 5, 6, 7, 8, 9, 10, 12)}
