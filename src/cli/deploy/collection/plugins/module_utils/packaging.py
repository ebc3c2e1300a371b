"""Our packages on a host: which are installed, installing them, and unpacking them for a check that installs nothing."""
import fcntl
import os
import platform
import re
import shutil
import tarfile
import tempfile
import zlib
from pathlib import Path
from typing import Union

from .common import ARCHIVE_PREFIX, Refusal, replace_file
from .host import RUN, attempt, mount_units, read, run
from .keys import closed_directories

OURS = ("daos-client", "daos-server", "daos-s3", "daos-csi", "daos-dev", "daos-devel", "python3-daos", "daos-examples")
ORIGINAL = ("daos", "daos-admin", "libdaos0", "libdaos2")
LOCAL_FILE_SYSTEMS = ("ext2/ext3", "xfs", "btrfs", "zfs", "overlayfs", "tmpfs")  # as "stat -f" names them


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


class Archive:
    """Installs from the relocatable archive, whose one file stands for all packages.

    Hosts may share the prefix, so each records the version that it is set up for."""
    prefix = Path(ARCHIVE_PREFIX)
    mark = "share/doc/daos/libraries"  # only an archive has it
    record = prefix / "share/daos/installed-version"
    host_record = Path("/var/lib/daos-deploy/installed-version")
    linker_file = Path("/etc/ld.so.conf.d/daos.conf")  # shows that release 7, which had no host record, has set the host up

    def __init__(self) -> None:
        self.kind = f"linux-{platform.machine()}.tar.gz"
        self.pattern = rf"(daos)-(.+)-{self.kind}"
        unpacked = read(self.record)
        version = read(self.host_record) if self.host_record.parent.exists() else unpacked * self.linker_file.exists()
        self.installed = dict.fromkeys(OURS[:2], version) if version and unpacked else {}
        self.unfinished = version != unpacked
        self.original = ["/usr/bin/daos"] * os.path.exists("/usr/bin/daos")

    def older(self, one: str, other: str) -> bool:
        return list(map(int, re.findall(r"\d+", one))) < list(map(int, re.findall(r"\d+", other)))

    def version(self, file: Path) -> str:
        return re.sub(self.pattern, r"\2", file.name)

    def extract(self, file: Path, to: Path, keep: bool = False) -> None:
        """Unpacks the archive in place of the directory "to".

        With keep, the replaced files stay until the next upgrade, because running programs would lose them on a network file system."""
        with tempfile.TemporaryDirectory(dir=to.parent, prefix=".daos.") as work:
            try:
                with tarfile.open(file) as archive:
                    archive.extractall(work)
            except (tarfile.TarError, EOFError, zlib.error) as error:
                raise Refusal(f"{file.name} is damaged ({error}); copy it again") from None
            top = next(Path(work).iterdir(), Path(work))
            if not (top / self.mark).exists():
                raise Refusal(f"{file.name} is not the archive of this project; build it with tools/build-packages.sh --archive")
            if to.exists():
                previous = to.with_name(".daos.previous")
                shutil.rmtree(previous, ignore_errors=True)
                to.rename(previous if keep else Path(work, "replaced"))
            top.rename(to)

    def unpack(self, files: list[Path], work: Path) -> None:
        if self.prefix.exists() and not (self.prefix / self.mark).exists():
            raise Refusal(f"{self.prefix} is not from the archive; move it away")
        unpacked, parent = read(self.record), self.prefix.parent
        if self.older(self.version(files[0]), unpacked):
            raise Refusal(f"{self.prefix} has the newer version {unpacked}; name that with --packages")
        if unpacked != self.version(files[0]) and parent.exists() and not os.access(parent, os.W_OK):
            raise Refusal(f"root cannot write to {parent}; if that is shared, first run daos-deploy with --limit for a host that can")
        for path in closed_directories([str(self.prefix)], ["daos_agent"]):
            raise Refusal(f"the services cannot enter {path}; run there: chmod a+x {path}")
        (work / "root").mkdir()
        self.extract(files[0], work / "root/usr")
        loaded = attempt("ldd", *(work / "root/usr/bin" / name for name in ("daos", "daos_agent", "daos_server"))).stdout
        missing = sorted(set(re.findall(r"(\S+) => not found", loaded) + re.findall(r"`(GLIBC_\S+)' not found", loaded)))
        if missing := missing + ["fusermount3"] * (not shutil.which("fusermount3")):
            raise Refusal(f"the archive needs {', '.join(missing)} from the distribution; install that")

    def install(self, files: list[Path]) -> None:
        self.prefix.parent.mkdir(exist_ok=True)
        self.host_record.parent.mkdir(exist_ok=True)
        replace_file(self.host_record, self.installed.get("daos-client", ""), 0o644)
        version, is_remote = self.version(files[0]), run("stat", "-f", "-c", "%T", self.prefix.parent).strip() not in LOCAL_FILE_SYSTEMS
        if read(self.record) != version:
            with open(self.prefix.with_name(".daos.lock"), "w") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX)
                if read(self.record) != version:
                    self.extract(files[0], self.prefix, keep=is_remote)
                    os.sync()
                    replace_file(self.record, version, 0o644)
        for unit in ["daos_server", "daos_agent", *(path.name for path in mount_units())] * is_remote:
            (RUN / f"{unit}.restart").touch()  # their programs do not show as deleted
        run(self.prefix / "share/daos/set-up-host.sh")
        os.sync()
        replace_file(self.host_record, version, 0o644)


Manager = Union[Apt, Dnf, Archive]


def manager(offered: list[str]) -> Manager:
    """Chooses how to install. A host stays with the kind that it has. Otherwise its distribution's packages come before the archive."""
    native = Dnf() if shutil.which("dnf") and not Path("/etc/debian_version").exists() else Apt() if shutil.which("apt-get") else None
    has_archive = any(name.endswith(".tar.gz") for name in offered)
    if native is None or (Archive.prefix / Archive.mark).exists():
        return Archive()
    return native if native.installed or not has_archive or any(name.endswith(native.kind) for name in offered) else Archive()


def select(system: Manager, offered: list[str], needed: list[str]) -> tuple[str, list[str]]:
    """Returns the newest version among the offered files, and the files that bring the host to it."""
    if system.original:
        raise Refusal(f"the original DAOS is installed ({', '.join(system.original)}), whose data this one cannot read; "
                      "copy the data and remove its packages, as the manual's page 'Coming from DAOS' says")
    files = {(match[1], match[2]): name for name in offered if (match := re.fullmatch(system.pattern, name))}
    if isinstance(system, Archive):
        files = {(part, version): name for (_, version), name in files.items() for part in OURS}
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
            raise Refusal(f"the directory of packages has no {'daos' if isinstance(system, Archive) else name}*{newest}*{system.kind}; "
                          "build it with tools/build-packages.sh")
    return newest, list(dict.fromkeys(files[name, newest] for name in names))
