#!/usr/bin/env python3
"""Build targets in a configured build directory, as a unity build (tools/unity.py). Plain ninja compiles each file by itself.

A file that compiles by itself but not in its group leaves the group, with a notice. The exit status is 1 if the build fails.
"""
import argparse
import fcntl
import json
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Optional

import unity

PROGRESS_S = 15
# With huge pages, and with freed memory kept in the process, the compiler has far fewer page faults.
TUNABLES = "glibc.malloc.hugetlb=1:glibc.malloc.mmap_threshold=0x2000000:glibc.malloc.trim_threshold=0x40000000"


def ninja(build: Path, *arguments: str) -> Optional[str]:
    """Run ninja and show its progress. Return what it said if it failed."""
    shown, said, on_terminal = time.monotonic(), [], sys.stdout.isatty()
    env = {**os.environ, "GLIBC_TUNABLES": TUNABLES, "NINJA_STATUS": "[%f/%t] "}
    with subprocess.Popen(["ninja", *arguments], cwd=build, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          errors="replace") as process:
        try:
            for line in process.stdout or []:
                step = re.match(r"\[(\d+)/(\d+)\]", line)
                if step is None:
                    said.append(line)
                elif on_terminal or time.monotonic() - shown > PROGRESS_S:
                    shown = time.monotonic()
                    print(f"  built {step[1]} of {step[2]} files", end="\r" if on_terminal else "\n", flush=True)
        except (SystemExit, KeyboardInterrupt):
            process.terminate()
            raise
    if on_terminal:
        print(" " * 40, end="\r", flush=True)
    return "".join(said) if process.returncode != 0 else None


def make(build: Path, targets: list[str], jobs: Optional[int] = None) -> Optional[str]:
    """Build the targets, or all if there are none. Return the messages of a failure. build.ninja must be up to date."""
    (build / unity.FOLDER).mkdir(exist_ok=True)
    with open(build / unity.FOLDER / "lock", "w") as lock:  # two ninjas must not work in one folder
        fcntl.flock(lock, fcntl.LOCK_EX)
        return make_locked(build, targets, jobs)


def make_locked(build: Path, targets: list[str], jobs: Optional[int]) -> Optional[str]:
    record = build / unity.FOLDER / "alone.txt"
    alone = set(record.read_text().splitlines()) if record.exists() else set()
    options = ["-f", unity.MANIFEST, *(["-j", str(jobs)] if jobs else [])]
    while True:
        groups = unity.write(build, alone)
        said = ninja(build, *options, *targets)
        if said is None:
            return None
        suspects = []
        for obj, text in re.findall(r"(?ms)^FAILED: (?:\[code=\d+\] )?(\S+)(.*?)(?=^FAILED: |\Z)", said):
            if obj not in groups:
                return said
            named = [unit for unit in groups[obj] if re.search(rf"{re.escape(unit.source)}:\d+:\d+: (fatal )?error", text)]
            suspects += named or [unit for unit in groups[obj] if unit.source in text] or groups[obj]
        # An ordinary error shows when the file is compiled by itself.
        said = ninja(build, *options, *(unit.obj for unit in suspects)) if suspects else said
        if said is not None:
            return said
        for unit in suspects:
            print(f"{unit.source} clashes with other files of its group, and is now compiled by itself", flush=True)
            alone.add(unit.source)
        record.write_text("".join(f"{source}\n" for source in sorted(alone)))


def installed(build: Path) -> list[str]:
    targets = json.loads((build / "meson-info/intro-targets.json").read_text())
    return [os.path.relpath(name, build.resolve()) for target in targets if target["installed"] for name in target["filename"]]


def generated(build: Path) -> list[str]:
    return [name for outputs in re.findall(r"(?m)^build ([^:]+): CUSTOM_COMMAND", (build / "build.ninja").read_text())
            for name in outputs.split() if name.endswith((".h", ".inc"))]


def members(build: Path) -> list[str]:
    """Return the objects of the files that the groups replace. A group hides a missing include, and has fewer warnings."""
    return [unit.obj for group in unity.write(build, set()).values() for unit in group]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=Path, help="the build directory, such as build/quick")
    parser.add_argument("targets", nargs="*", help="files in the build directory (default: all)")
    parser.add_argument("-j", "--jobs", type=int, help="run this many compilers at a time")
    action = parser.add_mutually_exclusive_group()
    action.add_argument("--install", action="store_true", help="build what is installed, and install it")
    action.add_argument("--headers", action="store_true", help="make only the generated headers")
    action.add_argument("--each", action="store_true", help="compile each file of the groups by itself, and link nothing")
    args = parser.parse_intermixed_args()
    signal.signal(signal.SIGTERM, lambda number, frame: sys.exit(128 + number))
    if not (args.build / "build.ninja").exists():
        parser.error(f"{args.build} is not configured; run meson setup first")
    said = ninja(args.build, "build.ninja")
    if said is None:
        further = installed if args.install else generated if args.headers else members if args.each else None
        said = make(args.build, args.targets + (further(args.build) if further else []), args.jobs)
    if said is not None:
        print(said, end="", file=sys.stderr)
        return 1
    if args.install:
        return subprocess.call(["meson", "install", "-C", str(args.build), "--no-rebuild", "--quiet"])
    return 0


if __name__ == "__main__":
    sys.exit(main())
