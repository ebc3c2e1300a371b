#!/usr/bin/env python3
"""Build and run the tests that the meson files declare, and build nothing else.

Each test prints "ok NAME (N s)", "fail NAME (N s)" or "skip NAME (REASON)", and logs to BUILD/test-logs/NAME.log.
"""
import argparse
import json
import os
import random
import re
import secrets
import shlex
import shutil
import signal
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NoReturn

import bundles

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tools"))
from build import make, ninja  # noqa: E402
from unity import MANIFEST  # noqa: E402

TIERS = ["default", "full", "long", "new-seeds"]
MARKS = {"", "full", "long", "bulk", "sanitized"}  # suites that are no area
TIMEOUT_FACTOR = 10  # a timeout only ends a test that hangs
SKIPPED = 77
SANITIZER_OPTIONS = {"UBSAN_OPTIONS": "print_stacktrace=1:halt_on_error=1",
                     "TSAN_OPTIONS": f"halt_on_error=1:suppressions={ROOT}/tools/tsan.supp"}


def refuse(text: str) -> NoReturn:
    print(f"run.py: {text}", file=sys.stderr)
    sys.exit(2)


class Test:
    """A test() of a meson file."""

    def __init__(self, declared: dict[str, Any]) -> None:
        self.name: str = declared["name"]
        self.command: list[str] = declared["cmd"]
        self.env: dict[str, str] = declared["env"]
        self.workdir: str | None = declared["workdir"]
        self.timeout_s: int = declared["timeout"] * TIMEOUT_FACTOR
        self.parallel: bool = declared["is_parallel"]
        self.priority: int = declared["priority"]
        self.target_ids: list[str] = declared["depends"]
        self.suites = {suite.partition(":")[2] for suite in declared["suite"]}
        self.tier = next((tier for tier in ("long", "full") if tier in self.suites), "default")
        if self.env.get("SIM_FIRST") == "random":
            self.tier = "new-seeds"


@dataclass
class Running:
    test: Test
    process: subprocess.Popen[bytes]
    log: Path
    begin: float


def introspect(build: Path, what: str) -> Any:
    return json.loads((build / f"meson-info/intro-{what}.json").read_text())


def built(failure: str | None) -> None:
    """Exit if a step of the build has failed."""
    if failure is not None:
        print("".join(f"| {line}\n" for line in failure.splitlines()[-40:]) + "fail build")
        sys.exit(1)


def build_targets(build: Path, ids: set[str], bundled: bool) -> dict[str, Path]:
    """Build these targets of meson. Return the replacement of each program that is in a bundle."""
    paths = {os.path.relpath(name, build) for target in introspect(build, "targets") if target["id"] in ids for name in target["filename"]}
    members = {program.path for program in bundles.candidates(build, paths, "build.ninja")} if bundled else set()
    links = {}
    if members:
        built(make(build, sorted(f"{path}.inputs" if path in members else path for path in paths)))
        links = bundles.prepare(build, bundles.candidates(build, paths, MANIFEST))
        built(ninja(build, "-f", f"{bundles.FOLDER}/build.ninja"))
        paths = members - links.keys()
    if paths:
        built(make(build, sorted(paths)))
    return links


def log_of(test: Test, build: Path) -> Path:
    return build / "test-logs" / f"{test.name}.log"


def ended_well(log: Path) -> bool:
    """Return whether the log is of a run that exited with status 0."""
    return log.exists() and re.search(rb"exit status 0, .*\n\Z", log.read_bytes()) is not None


def start(test: Test, build: Path, links: dict[str, Path]) -> Running:
    command = [str(links.get(os.path.relpath(build / word, build), word)) for word in test.command]
    # With MALLOC_PERTURB_, malloc() fills the memory that it hands out and takes back.
    env = {**os.environ, **SANITIZER_OPTIONS, "MALLOC_PERTURB_": "165", "DAOS_CHECK_INVARIANTS": "1", **test.env}
    # A wrapper such as pyenv's takes ten times as long to start as Python itself.
    if not os.path.samefile(shutil.which("python3") or sys.executable, sys.executable):
        env["PATH"] = f"{os.path.dirname(sys.executable)}:{env['PATH']}"
    log = log_of(test, build)
    log.parent.mkdir(exist_ok=True)
    with log.open("wb") as output:
        process = subprocess.Popen(["timeout", "--verbose", "--kill-after=10", str(test.timeout_s), *command], env=env,
                                   cwd=test.workdir or build, stdin=subprocess.DEVNULL, stdout=output, stderr=output, process_group=0)
    return Running(test, process, log, time.monotonic())


def end_group(run: Running) -> None:
    try:
        os.killpg(run.process.pid, signal.SIGKILL)
    except ProcessLookupError:
        pass


def verdict(status: int, output: bytes) -> str:
    """Return "ok", "skip" or "fail" for a test that has ended."""
    if status != 0:
        return "skip" if status == SKIPPED else "fail"
    # cmocka's status is also 0 after a failed group teardown, an exit(0) inside a test, and skip().
    begun = re.findall(rb"\[=+\] .*Running \d+ test", output)
    ended = re.findall(rb"\[=+\] .*\d+ test\(s\) run", output)
    if b"[  FAILED  ]" in output or len(ended) < len(begun) or (begun and b"[ RUN      ]" not in output):
        return "fail"
    return "skip" if b"[  SKIPPED ]" in output else "ok"


def skip_reason(output: str) -> str:
    """Return the last line of a skipped program, or what cmocka's skipped cases printed, or else their names."""
    cases = re.findall(r"\[ RUN      \] (\S+)\n((?:(?!\[).*\n)*)\[  SKIPPED \]", output)
    reasons = [said.strip().rpartition("\n")[2] or f"this machine cannot run the case {name}" for name, said in cases]
    return "; ".join(dict.fromkeys(reasons)) or output.strip().rpartition("\n")[2] or "no reason given"


def report(run: Running, build: Path, cpu_s: float) -> bool:
    """Print the result of a test that has ended. Return false if it failed."""
    output = run.log.read_bytes()
    result = verdict(run.process.returncode, output)
    with run.log.open("a") as log:
        print(f"exit status {run.process.returncode}, {cpu_s:.1f} s of CPU time", file=log)
    if result == "fail":
        words = [f"{name}=1" for name in ("DAOS_TEST_BRIEF", "DAOS_TEST_LONG") if os.environ.get(name) == "1"]
        words += ["tests/runner/run.py", "--build", os.path.relpath(build, ROOT), run.test.name]
        if run.test.tier == "new-seeds":
            words += ["--first", run.test.env["SIM_FIRST"]]
        print(f"--- {run.test.name} failed. Its log is {run.log}. The end of it:")
        print(*(f"| {line}" for line in run.log.read_text(errors="replace").splitlines()[-20:]), sep="\n")
        print("repeat", shlex.join(words))
    detail = skip_reason(output.decode(errors="replace")) if result == "skip" else f"{time.monotonic() - run.begin:.0f} s"
    print(f"{result} {run.test.name} ({detail})", flush=True)
    return result != "fail"


def run_all(tests: list[Test], build: Path, links: dict[str, Path], jobs: int) -> bool:
    """Run the tests, and return whether none failed. Those that have not passed yet come first, and those that must run alone last."""
    waiting = sorted(tests, key=lambda test: (not test.parallel, ended_well(log_of(test, build)), -test.priority))
    running: dict[int, Running] = {}
    passed = True
    print(f"plan {len(tests)}", flush=True)
    try:
        while waiting or running:
            while waiting and len(running) < (jobs if waiting[0].parallel else 1):
                run = start(waiting.pop(0), build, links)
                running[run.process.pid] = run
            pid, status, usage = os.wait3(0)
            run = running.pop(pid)
            run.process.returncode = os.waitstatus_to_exitcode(status)
            end_group(run)
            passed &= report(run, build, usage.ru_utime + usage.ru_stime)
    finally:
        for run in running.values():
            end_group(run)
            run.process.wait()
    return passed


def select(tests: list[Test], options: argparse.Namespace) -> list[Test]:
    suites = {suite for test in tests for suite in test.suites}
    for name in set(options.names) - {test.name for test in tests}:
        refuse(f"no test is called '{name}'; the tests are: {' '.join(sorted(test.name for test in tests))}")
    for name in {*options.suite, *options.no_suite} - suites:
        refuse(f"no suite is called '{name}'; the suites are: {' '.join(sorted(suites - {''}))}")
    if options.names:
        return [test for test in tests if test.name in options.names]
    return [test for test in tests if test.tier in (options.tier or ["default"]) and test.suites.isdisjoint(options.no_suite)
            and (not options.suite or not test.suites.isdisjoint(options.suite))]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("names", nargs="*", metavar="NAME", help="these tests, whatever their tier")
    parser.add_argument("--build", type=Path, default=ROOT / "build/quick", help="the build directory (default: build/quick)")
    parser.add_argument("--tier", action="append", choices=TIERS, help="the tests of this tier; may be repeated (default: default)")
    parser.add_argument("--suite", action="append", default=[], help="only the tests of these suites")
    parser.add_argument("--no-suite", action="append", default=[], metavar="SUITE", help="not the tests of these suites")
    parser.add_argument("--except", dest="passed", type=Path, metavar="FILE", help="not the tests that this file names, one on each line")
    parser.add_argument("--first", type=int, default=secrets.randbits(32) << 16, metavar="SEED", help="the first of the new seeds")
    # One more than there are processors, because some tests mostly wait.
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)) + 1, metavar="N", help="run N tests at a time")
    action = parser.add_mutually_exclusive_group()
    action.add_argument("--list", action="store_true", help="print the tier, name and areas of each test")
    action.add_argument("--build-only", action="store_true", help="build the tests and run nothing")
    action.add_argument("--product", action="store_true", help="build only what is installed")
    options = parser.parse_args()
    if options.jobs < 1 or options.first < 0:
        refuse("--jobs must be at least 1, and --first at least 0")
    if options.passed is not None and not options.passed.exists():
        refuse(f"--except: there is no file {options.passed}")
    if not (options.build / "build.ninja").exists():
        refuse(f"{options.build} is not configured; run ./check.sh --quick first")
    return options


def main() -> int:
    def interrupt(number: int, frame: object) -> None:
        signal.signal(number, signal.SIG_IGN)  # a second signal must not stop the cleanup
        sys.exit(128 + number)

    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, interrupt)
    options = parse_options()
    build = options.build.resolve()
    built(ninja(build, "build.ninja"))
    tests = select([Test(declared) for declared in introspect(build, "tests")], options)
    if options.list:
        for test in tests:
            print(test.tier, test.name, *sorted(test.suites - MARKS))
        return 0
    if not tests:
        refuse("these suites have no test in this tier")
    ids = {target for test in tests for target in test.target_ids}
    if options.product:
        ids = {target["id"] for target in introspect(build, "targets") if target["installed"]}
    links = build_targets(build, ids, bundled=not options.names)
    if options.build_only or options.product:
        print("ok build")
        return 0
    passed = options.passed.read_text().splitlines() if options.passed else []
    for test in tests:
        if test.tier == "new-seeds":
            test.env["SIM_FIRST"] = str(options.first)
    if options.tier == ["new-seeds"]:  # a time budget must not always leave out the same tests
        random.shuffle(tests)
    return 0 if run_all([test for test in tests if test.name not in passed], build, links, options.jobs) else 1


if __name__ == "__main__":
    sys.exit(main())
