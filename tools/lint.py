#!/usr/bin/env python3
"""Lint the files that were added after the first release, or the files named on the command line.

C goes to clang-tidy (.clang-tidy), shell to shellcheck (.shellcheckrc), Python to flake8 (.flake8) and, outside tests, to mypy.
A file that was only moved since the release counts as old. C files need a configured build directory.
The exit status is 1 if there is a finding, 2 if the tool cannot run, and 77 if a shallow clone hides which files are new.
"""
import argparse
import functools
import io
import json
import os
import re
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NoReturn

import unity

FIRST_RELEASE = "384feaa"
SETTINGS = {".clang-tidy": "c", ".flake8": "python", ".shellcheckrc": "shell"}
ROOT = Path(__file__).resolve().parent.parent
# A sixth of the analyzer's default budget for one function, so that a file takes about a second.
TIDY_FLAGS = ["-xc", "-w", "-Xclang", "-analyzer-config", "-Xclang", "max-nodes=40000"]
MOVED_LINE = r"^#(include |ifndef \w+_H$|define \w+_H$)"
# These findings need the files that a script reads: a missing file, and variables that are unused, unset or misspelt.
SHELLCHECK_ALONE = ["--norc", "--exclude=SC1090,SC1091,SC2034,SC2153,SC2154,SC2317"]
TIDY_BATCH = 12  # files in one run
MYPY = ["mypy", "--disallow-untyped-defs", "--disallow-incomplete-defs", "--ignore-missing-imports", "--follow-imports=silent",
        "--no-site-packages", "--scripts-are-modules", "--no-error-summary", "--cache-dir=build/mypy"]


def fail(text: str, status: int = 2) -> NoReturn:
    print(f"lint: {text}", file=sys.stderr)
    sys.exit(status)


def git(*args: str) -> list[str]:
    """The fields that a git command prints with -z."""
    out = subprocess.run(["git", args[0], "-z", *args[1:]], check=True, stdout=subprocess.PIPE).stdout
    return [field for field in os.fsdecode(out).split("\0") if field.strip()]


def require_commit(commit: str) -> None:
    if subprocess.run(["git", "cat-file", "-e", commit], stderr=subprocess.DEVNULL).returncode != 0:
        fail(f"this clone does not have commit {commit}; run `git fetch --unshallow`, or name the files", 77)


def new_files() -> list[str]:
    """Follows renames one commit at a time, so that a file stays old however much it changes after its move."""
    require_commit(FIRST_RELEASE)
    old = set(git("ls-tree", "-r", "--name-only", FIRST_RELEASE))
    renames = ["-M", "--diff-filter=R", "--name-status"]
    fields = git("log", "--reverse", "--topo-order", "--format=", *renames, f"{FIRST_RELEASE}..HEAD") + git("diff", *renames, "HEAD")
    for source, target in zip(fields[1::3], fields[2::3]):
        if source in old:
            old.remove(source)
            old.add(target)
    present = git("ls-files", "--cached", "--others", "--exclude-standard")
    return sorted({name for name in present if name not in old and os.path.isfile(name) and not os.path.islink(name)})


def language(name: str) -> str:
    by_suffix = {".c": "c", ".h": "c", ".py": "python", ".sh": "shell"}
    if Path(name).suffix in by_suffix:
        return by_suffix[Path(name).suffix]
    with open(name, "rb") as file:
        first = file.readline(200)
    if re.match(rb"#!.*\bpython", first):
        return "python"
    return "shell" if re.match(rb"#!.*\b(ba|da)?sh\b", first) else ""


def c_code(text: str) -> list[str]:
    """The words of C source, without the comments that mean nothing to clang-tidy, and without the lines that a move changes."""
    def keep(match: re.Match[str]) -> str:
        return " " if match[0].startswith("/") and "NOLINT" not in match[0] else match[0]
    text = re.sub(f"(?m){MOVED_LINE}.*", "", text)
    return re.sub(r"""(?s)/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])'""", keep, text).split()


def texts_in(commit: str, names: list[str]) -> list[str]:
    """The contents of these files in the commit, from one process. A file that it lacks is empty."""
    wanted = "".join(f"{commit}:{name}\n" for name in names)
    out = io.BytesIO(subprocess.run(["git", "cat-file", "--batch"], input=os.fsencode(wanted), check=True, stdout=subprocess.PIPE).stdout)
    sizes = (out.readline().split()[-1] for _ in names)
    return ["" if size == b"missing" else out.read(int(size) + 1).decode(errors="replace") for size in sizes]


def changed_since(commit: str) -> set[str]:
    """The files with other code than in the commit. A move does not count, and neither do the includes and guards that it changes."""
    fields = iter(git("diff", "-M", "--numstat", f"-I{MOVED_LINE}", commit))
    old_names = {}
    for field in fields:
        added, removed, name = field.split("\t")
        old_name = name
        if not name:  # the old and the new name follow
            old_name, name = next(fields), next(fields)
        if (added, removed) != ("0", "0"):
            old_names[name] = old_name
    c = [name for name in old_names if name.endswith((".c", ".h")) and os.path.isfile(name)]
    old_texts = texts_in(commit, [old_names[name] for name in c])
    return set(old_names) - {name for name, old in zip(c, old_texts) if c_code(old) == c_code(Path(name).read_text(errors="replace"))}


def unreleased(files: list[str]) -> list[str]:
    """Those of the files whose code differs from the latest release, or whose linter's settings do."""
    release = subprocess.run(["tools/last-release.sh"], stdout=subprocess.PIPE, text=True).stdout.strip() or FIRST_RELEASE
    changed = {*changed_since(release), *git("ls-files", "--others", "--exclude-standard")}
    languages = {SETTINGS[name] for name in changed & SETTINGS.keys()}
    return [name for name in files if name in changed or language(name) in languages]


class CFlags:
    """The include paths and macros with which the build compiles each file."""

    def __init__(self, build: Path) -> None:
        if not (build / "build.ninja").exists():
            fail(f"{build} is not configured; run ./check.sh --only lint")
        # The generated headers must exist. Making them also brings compile_commands.json up to date.
        self.run(["tools/build.py", "--headers", str(build)])
        self.by_file: dict[Path, list[str]] = {}
        for entry in json.loads((build / "compile_commands.json").read_text()):
            words = [w for w in shlex.split(entry["command"]) if re.match(r"-(I|D|U|std=|isystem.|pthread)", w)]
            flags = [f"-I{(build / w[2:]).resolve()}" if w.startswith("-I") else w for w in words]
            self.by_file.setdefault((build / entry["file"]).resolve(), flags)
        mpi = subprocess.run(["pkg-config", "--silence-errors", "--cflags-only-I", "mpich"], stdout=subprocess.PIPE, text=True)
        self.common = ["-std=gnu23", "-D_GNU_SOURCE", "-Iinclude", f"-I{build}/include", "-Isrc", *mpi.stdout.split()]

    @staticmethod
    def run(command: list[str]) -> str:
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        if done.returncode != 0:
            fail(f"{shlex.join(command[:4])} failed:\n{done.stdout[-2000:]}")
        return done.stdout

    def of(self, name: str) -> list[str]:
        """A file that the build does not compile gets the flags of a file in its folder."""
        path = Path(name).resolve()
        beside = (flags for file, flags in self.by_file.items() if file.parent == path.parent)
        return self.by_file.get(path) or [*next(beside, []), *self.common]


@functools.cache
def includes() -> dict[str, list[str]]:
    """For each name in an #include "NAME", the files that have that line."""
    result: dict[str, list[str]] = {}
    for file in filter(os.path.isfile, git("ls-files", "--cached", "--others", "--exclude-standard", "--", "*.[ch]")):
        for name in re.findall(r'#include "([^"]+)"', Path(file).read_text(errors="replace")):
            result.setdefault(name, []).append(file)
    return result


def includer(name: str, preferred: set[str]) -> str:
    """A C file that includes this header, which may not compile alone. Otherwise the file itself."""
    queue = [name]
    for file in queue:
        if file.endswith(".c"):
            return file
        others = {other for other in includes().get(Path(file).name, []) if Path(other).parent == Path(file).parent}
        for spelling in (file.removeprefix("src/"), file.removeprefix("tests/"), file):
            others.update(includes().get(spelling, []))
        queue += sorted(others.difference(queue), key=lambda other: (other not in preferred, other))
    return name


def combine(by_unit: dict[str, list[str]], flags: CFlags, build: Path) -> None:
    """Replace the C files that the build groups by a file that includes them, so that clang-tidy reads their headers once."""
    for obj, group in unity.write(build, set()).items():
        members = [(unit, os.path.relpath(build / unit.source)) for unit in group]
        members = [(unit, name) for unit, name in members if name in by_unit]
        if len(members) > 1:
            path = build / unity.FOLDER / "lint" / obj.removesuffix(".o")
            unity.write_if_changed(path, unity.group_text([unit for unit, _ in members]))
            # A file that several programs compile may have the include paths of another one.
            paths = [flag for _, name in members for flag in flags.of(name) if flag.startswith("-I")]
            flags.by_file[path] = [*dict.fromkeys([*flags.of(members[0][1]), *paths]), "-iquote", str(build)]
            by_unit[str(path)] = [file for _, name in members for file in by_unit.pop(name)]


def commands(files: list[str], build: Path, analyzer: bool, sourced: bool) -> list[list[str]]:
    c, python, shell = ([name for name in files if language(name) == wanted] for wanted in ("c", "python", "shell"))
    result = []
    if c:
        flags = CFlags(build)
        by_unit: dict[str, list[str]] = {}  # one run for a C file and the headers that it includes
        preferred = set(c)
        for name in c:
            by_unit.setdefault(includer(name, preferred), []).append(name)
        if not analyzer:  # the analyzer skips the functions of included files
            combine(by_unit, flags, build)
        alike: dict[tuple[str, ...], list[str]] = {}  # units with the same options share the start of clang-tidy
        for unit in sorted(by_unit, key=os.path.getsize, reverse=True):
            checks = [] if analyzer and unit in by_unit[unit] else ["--checks=-clang-analyzer-*"]
            alike.setdefault((*checks, "--", *TIDY_FLAGS, *flags.of(unit)), []).append(unit)
        for options, units in alike.items():
            for batch in (units[i:i + TIDY_BATCH] for i in range(0, len(units), TIDY_BATCH)):
                only = json.dumps([{"name": name} for unit in batch for name in by_unit[unit]])
                result.append(["clang-tidy-22", "--quiet", "--config-file=.clang-tidy", "--header-filter=.*", f"--line-filter={only}",
                               *batch, *options])
    if python:
        result.append(["flake8", *python])
    typed = [name for name in python if not name.startswith("tests/") and not Path(name).name.startswith("test_")]
    # The modules of packages in one run. Scripts one folder at a time, because mypy refuses two with the same name.
    by_folder: dict[str, list[str]] = {}
    for path in map(Path, typed):
        by_folder.setdefault("" if path.with_name("__init__.py").exists() else str(path.parent), []).append(str(path))
    result += [[*MYPY, *names] for names in by_folder.values()]
    installed = [name for name in typed if name.startswith("src/client/pydaos/pydaos/")]
    if installed:  # users import these with their own Python
        result.append([*MYPY, "--python-version=3.9", *installed])
    result += [["shellcheck", "--format=gcc", *([] if sourced else SHELLCHECK_ALONE), name] for name in shell]
    return result


def findings(command: list[str]) -> str:
    try:
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
    except FileNotFoundError:
        return f"{command[0]} is not installed; run tools/install-packages.sh --test\n"
    if done.returncode == 0:
        return ""
    return re.sub(r"(?m)^\d+ warnings? generated\.\n", "", done.stdout) or f"{shlex.join(command)} failed\n"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=Path, default=ROOT / "build/quick", help="the build directory (default: build/quick)")
    parser.add_argument("--list", action="store_true", help="print the files, and lint nothing")
    parser.add_argument("--no-analyzer", action="store_true", help="omit clang's static analyzer, which takes two thirds of the time")
    parser.add_argument("--no-sourced", action="store_true", help="check each shell script without the files that it reads")
    parser.add_argument("--unreleased", action="store_true", help="omit the files that have not changed since the latest release")
    parser.add_argument("files", nargs="*", type=Path, help="lint these, whether they are old or new")
    args = parser.parse_args()
    build = args.build.resolve()
    for path in args.files:
        if not path.is_file() or not language(str(path)):
            fail(f"{path} is not a C, Python or shell file")
    named = [os.path.relpath(path.resolve(), ROOT) for path in args.files]
    os.chdir(ROOT)
    files = named or [name for name in new_files() if language(name)]
    if args.unreleased:
        files = unreleased(files)
    if args.list:
        print(*files, sep="\n")
        return 0
    failed = 0
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for text in pool.map(findings, commands(files, build, not args.no_analyzer, not args.no_sourced)):
            print(text, end="", flush=True)
            failed += bool(text)
    print(f"lint: {len(files)} files, {'see the findings above' if failed else 'no findings'}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
