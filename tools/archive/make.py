#!/usr/bin/python3 -B
"""make.py INSTALLATION DIRECTORY: pack an installation that Debian 12 has built into an archive for any Linux with glibc 2.34.

It adds every library that is not the host's, under a name that no other program asks for. The libraries that get into users'
programs also get other names for their symbols. A program can thus have its own version of each.
"""
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from elf import Elf

GLIBC, PREFIX, PRIVATE = (2, 34), "/opt/daos", "lib64/daos/private"
# These are on every supported system. The host's security updates must reach them, or users' programs share them with ours.
OF_HOST = re.compile(r"ld-linux.*|lib(c|m|dl|rt|pthread|crypto|ssl|gnutls|curl|expat|uuid)\.so\.\d+")


def output(*command: object) -> str:
    return subprocess.run(list(map(str, command)), check=True, stdout=subprocess.PIPE, text=True, env={**os.environ, "LC_ALL": "C"}).stdout


def needed(file: Path) -> list[str]:
    return output("patchelf", "--print-needed", file).split()


def private_name(name: str) -> str:
    return "libdaos-" + name.removeprefix("lib")


def carry(root: Path, files: list[Path]) -> dict[str, Path]:
    """Copies the libraries that these files need, with their licences. Returns the copy for each name."""
    known = dict(re.findall(r"(?m)^\s*(\S+) \([^)]*64[^)]*\) => (\S+)$", output("/sbin/ldconfig", "-p"))[::-1])
    carried: dict[str, Path] = {}
    licences, queue = root / "share/doc/daos/libraries", list(files)
    licences.mkdir(parents=True)
    (root / PRIVATE).mkdir()
    for file in queue:
        for name in needed(file):
            if name in carried or OF_HOST.fullmatch(name) or (root / "lib64" / name).exists():
                continue
            source = Path(known[name]).resolve()
            carried[name] = Path(shutil.copyfile(source, root / PRIVATE / private_name(name)))
            queue.append(carried[name])
            package = output("dpkg-query", "--search", f"*/{source.parent.name}/{source.name}").partition(":")[0]
            origin = output("dpkg-query", "--show", "--showformat=${source:Package} ${source:Version}", package)
            text = Path("/usr/share/doc", package, "copyright").read_text()
            (licences / name).write_text(f"{name} is from Debian's source package {origin}. Only its names were changed.\n\n{text}")
            for common in Path("/usr/share/common-licenses").iterdir():
                if str(common) in text:
                    shutil.copyfile(common, licences / common.name)
    return carried


def rewrite(root: Path, file: Path, carried: dict[str, Path], hidden: set[bytes]) -> None:
    names = needed(file)
    if names:
        elf = Elf(file)
        elf.capitalize(hidden)
        elf.forget_versions(b"libcurl.so.4")
        elf.save()
    for name in carried.keys() & names:
        output("patchelf", "--replace-needed", name, carried[name].name, file)
    if file in carried.values():
        output("patchelf", "--set-soname", file.name, file)
    if any(not OF_HOST.fullmatch(name) for name in names):
        paths = ":".join(f"$ORIGIN/{os.path.relpath(root / directory, file.parent)}" for directory in ("lib64", PRIVATE))
        output("patchelf", *["--force-rpath"] * ("(RPATH)" in output("readelf", "--dynamic", file)), "--set-rpath", paths, file)
    for version in re.findall(r"Name: GLIBC_(\S+)", output("readelf", "--version-info", "--wide", file)):
        if not re.fullmatch(r"[\d.]+", version) or tuple(map(int, version.split(".")))[:2] > GLIBC:
            sys.exit(f"ERROR: {file.name} needs GLIBC_{version}; build the archive on Debian 12")


def relocate(root: Path) -> str:
    """Makes the text files independent of the place of the build. Returns the release."""
    values = dict(re.findall(r"(?m)^(\w+)=(.*)", (root / "share/pkgconfig/daos.pc").read_text()))
    for file in root.glob("share/pkgconfig/*.pc"):
        file.write_text(re.sub("^prefix=.*", "prefix=${pcfiledir}/../..", file.read_text()))
    for file in [*root.glob("bin/*.sh"), *root.glob("share/daos/systemd/*"), *root.glob("share/modulefiles/*/*")]:
        file.write_text(file.read_text().replace(values["prefix"].replace("\\ ", " "), PREFIX))
    return values["release"]


def main(installation: str, directory: str) -> None:
    with tempfile.TemporaryDirectory(dir=directory) as work:
        root = Path(shutil.copytree(installation, Path(work, "root"), symlinks=True))
        (root / "lib").unlink(missing_ok=True)
        files = [file for file in root.rglob("*") if file.is_file() and not file.is_symlink() and file.read_bytes().startswith(b"\x7fELF")]
        carried = carry(root, files)
        shared = [name for file in files if ".so" in file.name for name in needed(file) if name in carried]
        hidden = {name for library in set(shared) for _, name, defined in Elf(carried[library]).symbols() if defined and name[:1].isalpha()}
        for file in [*files, *carried.values()]:
            rewrite(root, file, carried, hidden)
        shutil.copy(Path(__file__).resolve().parents[2] / "LICENSE", root / "share/doc/daos")
        name = f"daos-{relocate(root)}"
        root.rename(root.with_name(name))
        archive = Path(work, f"{name}-linux-{platform.machine()}.tar.gz")
        output("tar", "--owner=0", "--group=0", "--mode=go=u-w", "--sort=name", "-C", work, "-czf", archive, name)
        print(archive.replace(Path(directory, archive.name)))


if __name__ == "__main__":
    if len(sys.argv) != 3 or not Path(sys.argv[1], "bin/daos_server").exists() or not os.path.isdir(sys.argv[2]):
        sys.exit(__doc__)
    main(*sys.argv[1:])
