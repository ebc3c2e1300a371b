"""Our packages on a host: which are installed, installing them, and unpacking them for a check that installs nothing."""
import os
import platform
import re
import shutil
from pathlib import Path
from typing import Union

from .common import Refusal
from .host import attempt, run

OURS = ("daos-client", "daos-server", "daos-s3", "daos-dev", "daos-devel", "python3-daos", "daos-examples")
ORIGINAL = ("daos", "daos-admin", "libdaos0", "libdaos2")


class Apt:
    command = ("apt-get", "-y", "-q", "--no-install-recommends", "--no-remove", "-oDPkg::Lock::Timeout=300",
               "-oDpkg::Options::=--force-confold")

    def __init__(self) -> None:
        architecture = run("dpkg", "--print-architecture").strip()
        self.pattern, self.kind = rf"([^_]+)_([^_]+)_{architecture}\.deb", f"{architecture}.deb"
        shown = attempt("dpkg-query", "-Wf", r"${Package} ${Version} ${db:Status-Status} ${Maintainer}\n", *OURS, *ORIGINAL).stdout
        rows = [row for row in (line.split(" ", 3) for line in shown.splitlines()) if row[2] not in ("not-installed", "config-files")]
        self.installed = {name: version for name, version, _, _ in rows}
        self.unfinished = any(status != "installed" for _, _, status, _ in rows)
        self.original = [name for name, _, status, maintainer in rows if "daos-in-c" not in maintainer and status != "half-installed"]

    def older(self, one: str, other: str) -> bool:
        return attempt("dpkg", "--compare-versions", one, "lt", other).returncode == 0

    def unpack(self, files: list[Path], work: Path) -> None:
        apt = [*self.command, f"-oDir::Cache={work}", f"-oDir::Log={work}", f"-oDir::State::Lists={work}/lists", "-oDebug::NoLocking=1"]
        (work / "lists/partial").mkdir(parents=True)
        (work / "archives/partial").mkdir(parents=True)
        done = attempt(*apt, "--simulate", "install", *files)
        if done.returncode != 0:
            attempt(*apt, "update")
            done.stdout = run(*apt, "--simulate", "--fix-broken" if self.unfinished else "--no-fix-broken", "install", *files)
        libraries = [name for name in re.findall(r"(?m)^Inst (\S+)", done.stdout) if name not in OURS]
        if libraries:
            run(*apt, "download", *libraries, cwd=work)
        for file in [*files, *work.glob("*.deb")]:
            run("dpkg-deb", "--extract", file, work / "root")

    def install(self, files: list[Path]) -> None:
        if self.unfinished or os.listdir("/var/lib/dpkg/updates"):
            attempt("dpkg", "--force-confold", "--configure", "--pending")
        install = [*self.command, "--fix-broken" if self.unfinished else "--no-fix-broken", "install", *files]
        if attempt(*install).returncode != 0:
            attempt(*self.command, "update")
            run(*install)


class Dnf:
    command = ("dnf", "-y", "-q", "--setopt=install_weak_deps=False")
    unfinished = False

    def __init__(self) -> None:
        self.pattern, self.kind = rf"(.+)-([^-]+-[^-]+)\.{platform.machine()}\.rpm", f"{platform.machine()}.rpm"
        shown = run("rpm", "-qa", "--qf", r"%{NAME} %{VERSION}-%{RELEASE}\n", *OURS, *ORIGINAL)
        self.installed = dict(line.split() for line in shown.splitlines())
        self.original = [name for name in self.installed if name in ORIGINAL]

    def older(self, one: str, other: str) -> bool:
        return run("rpm", "--eval", f"%{{lua:print(rpm.vercmp('{one}', '{other}'))}}").strip() == "-1"

    def unpack(self, files: list[Path], work: Path) -> None:
        run(*self.command, f"--setopt=cachedir={work}/cache", "install", "--downloadonly", f"--destdir={work}", *files)
        (work / "root").mkdir()
        for file in [*files, *work.glob("*.rpm")]:
            run("bash", "-o", "pipefail", "-c", 'rpm2cpio "$0" | cpio -idu', file, cwd=work / "root")

    def install(self, files: list[Path]) -> None:
        run(*self.command, "install", *files)


def manager() -> Union[Apt, Dnf]:
    if shutil.which("dnf") and not Path("/etc/debian_version").exists():
        return Dnf()
    if shutil.which("apt-get"):
        return Apt()
    raise Refusal("it has neither apt nor dnf; set it up by hand, as the manual's page 'Setting up servers' says")


def select(system: Union[Apt, Dnf], offered: list[str], needed: list[str]) -> tuple[str, list[str]]:
    """Returns the newest version among the offered files, and the files that bring the host to it."""
    if system.original:
        raise Refusal(f"the original DAOS is installed ({', '.join(system.original)}), whose data this one cannot read; "
                      "copy the data and remove its packages, as the manual's page 'Coming from DAOS' says")
    files = {(match[1], match[2]): name for name in offered if (match := re.fullmatch(system.pattern, name))}
    newest = ""
    for name, version in files:
        if name == "daos-client" and (not newest or system.older(newest, version)):
            newest = version
    present = system.installed.get("daos-client", "")
    if newest and present and system.older(newest, present):
        raise Refusal(f"it has version {present}, and the packages are of the older {newest}; name newer ones with --packages")
    names = [name for name in dict.fromkeys([*needed, *system.installed]) if system.installed.get(name) != newest or system.unfinished]
    for name in names:
        if (name, newest) not in files:
            raise Refusal(f"the directory of packages has no {name}*{newest}*{system.kind}; build it with tools/build-packages.sh")
    return newest, [files[name, newest] for name in names]
