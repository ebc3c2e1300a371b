#!/usr/bin/env python3
"""Plant bugs, one at a time, and see whether the tests notice.

usage: run.py [--sim | --all] [--list] [--check] [--jobs N] [--build DIR] [--limit SECONDS] [--harmless] [NAME-PART...]

For each row of mutants.py the change is made in a copy of its file, the tests are linked with that (planter.py),
and run, those that find it soonest first, until one fails. A test that does not end in time says
nothing: a bug may have made it hang, or the machine is slow. The others go on; if none of them fails the bug is "not decided".
(A hang that the test itself finds is a failure like any other.) Prints "ok NAME (N s)" for each bug that was caught,
"skip NAME" for a known survivor (survivors.txt) and "fail NAME" for any other, and at the end "planted: CAUGHT/TOTAL" with the
processor time of all tests and of all building. Exit status 1 if one failed, or a row does not fit the source.
--check: only whether all rows fit. --sim: the rows of sim_mutants.py and mount_mutants.py, above the store; each is tried by the
simulator's tests that it names, and by no others. --all: both. --harmless: the same with nothing changed and the first test
of each row; then no test may fail.
"""
import argparse
import concurrent.futures
import contextlib
import os
import random
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import threading

here = os.path.dirname(os.path.abspath(__file__))
top = os.path.dirname(os.path.dirname(here))
sys.path.insert(0, here)
import mount_mutants  # noqa: E402
import sim_mutants  # noqa: E402
from mutants import MUTANTS  # noqa: E402
from planter import Build, Planted  # noqa: E402

# name: (target, arguments); in the order in which they are tried after those a row names
TESTS = {
    "wal": ("src/store/test_wal", []),
    "wal_edge": ("src/store/test_wal_edge", []),
    "heap": ("src/store/test_heap", []),
    "heap_pending": ("src/store/test_heap_pending", []),
    "heap_damage": ("src/store/test_heap_damage", []),
    "btree": ("src/store/test_btree", []),
    "space_prime": ("src/store/test_space_prime", []),
    "space": ("src/store/test_space", []),
    "data": ("src/store/test_data", []),
    "vos": ("src/store/vos/test_vos", []),
    "vos_hold": ("src/store/vos/test_vos_hold", []),
    "vos_changed": ("src/store/vos/test_vos_changed", []),
    "vos_compact": ("src/store/vos/test_vos_compact", []),
    "vos_early": ("src/store/vos/test_vos_early", []),
    "vos_cuts": ("src/store/vos/test_vos_cuts", []),
    "vos_patch": ("src/store/vos/test_vos_patch", []),
    "vos_full": ("src/store/vos/test_vos_full", []),
    "vos_damage": ("src/store/vos/test_vos_damage", []),
    "ec_group": ("src/server/ec/test_ec_group", []),
    "vos_csum": ("src/store/vos/test_vos_csum", []),
    "vos_passes": ("src/store/vos/test_vos_passes", []),
    "vos_merge": ("src/store/vos/test_vos_merge", []),
    "vos_repair": ("src/store/vos/test_vos_repair", []),
    "vos_slot": ("src/store/vos/test_vos_slot", []),
    "vos_dtx": ("src/store/vos/test_vos_dtx", []),
    "vos_model": ("tests/doubles/store/vos/model/test_vos_model", []),
    "vos_conc": ("tests/doubles/store/vos/model/test_vos_conc", []),
    "faults": ("tests/crash/test_crash_points", ["--faults", "brief"]),
    "flips": ("tests/crash/test_flips", []),
    "fuzz": ("tests/fuzz/fuzz_store_runs", []),
    "heap_crash": ("src/store/test_heap_crash", []),
    "heap_memory": ("src/store/test_heap_memory", []),
    "points mixed": ("tests/crash/test_crash_points", ["mixed", "--states", "1500"]),
    "points scm": ("tests/crash/test_crash_points", ["scm", "--states", "1500"]),
    "points checkpoint": ("tests/crash/test_crash_points", ["checkpoint", "--states", "3000"]),
    "points history": ("tests/crash/test_crash_points", ["history", "--states", "1500"]),
    "points aggregate": ("tests/crash/test_crash_points", ["aggregate", "--states", "1500"]),
    "points wrap": ("tests/crash/test_crash_points", ["wrap", "--states", "3000"]),
    "points burst": ("tests/crash/test_crash_points", ["burst", "--states", "1500"]),
    "points destroy": ("tests/crash/test_crash_points", ["destroy", "--states", "1500"]),
    "points txns": ("tests/crash/test_crash_points", ["txns", "--states", "1500"]),
    "points slots": ("tests/crash/test_crash_points", ["slots", "--states", "1500"]),
    "points compact": ("tests/crash/test_crash_points", ["compact", "--states", "1500"]),
    "points index": ("tests/crash/test_crash_points", ["index", "--states", "1500"]),
    "points zeros": ("tests/crash/test_crash_points", ["zeros", "--states", "1500"]),
    "points full": ("tests/crash/test_crash_points", ["full", "--states", "1500"]),
    "vos_crash": ("tests/crash/test_vos_crash", []),
}
CAUGHT, MISSED, UNDECIDED, BROKEN = "caught", "NOT CAUGHT", "NOT DECIDED", "DOES NOT COMPILE OR START"
NOT_RUN = (2, 126, 127)  # exit status of a program that does not know its arguments, or cannot be loaded
SLOW_MAX = 3  # after so many tests that did not end, the others are not tried
running: set[int] = set()
starting, stopping = threading.Lock(), threading.Event()


def pattern(text):
    return re.compile(r"\s+".join(re.escape(word) for word in text.split()))


def apply_row(row, root):
    """The file's path, old and new content; an error text if the row does not fit. Code moves between the files of a folder:
    what the named file does not have is looked for in the others."""
    _, rel, old, new, _ = row
    named = os.path.join(root, "src/store", rel)
    folder = os.path.dirname(named)
    others = sorted(os.path.join(folder, f) for f in os.listdir(folder)
                    if f.endswith(".c") and not f.startswith("test_") and "bench" not in f and "model" not in f)
    found = []
    for paths in [named], [p for p in others if p != named]:
        for path in paths:
            if not os.path.exists(path):
                continue
            with open(path) as f:
                text = f.read()
            found += [(path, text, m) for m in pattern(old).finditer(text)]
        if found:
            break
    if len(found) != 1:
        return named, None, None, f"found {len(found)} times: {old}"
    path, text, m = found[0]
    return path, text, text[:m.start()] + new + text[m.end():], None


def run(cmd, cwd, limit, env=None):
    """Exit status, or None when it took more than so many seconds of processor time (or ten times that until it ended);
    the end of its output; the processor time it took."""
    limited = ["bash", "-c", 'ulimit -c 0 -t "$0" && exec "$@"', str(max(1, round(limit)))] + cmd
    with tempfile.TemporaryFile() as out:
        with starting:
            if stopping.is_set():
                raise InterruptedError
            p = subprocess.Popen(limited, cwd=cwd, stdout=out, stderr=subprocess.STDOUT, env=env, process_group=0)
            running.add(p.pid)
        timer = threading.Timer(limit * 10, os.killpg, (p.pid, signal.SIGXCPU))
        timer.start()
        _, status, used = os.wait4(p.pid, 0)
        running.remove(p.pid)
        timer.cancel()
        p.returncode = os.waitstatus_to_exitcode(status)
        out.seek(0, os.SEEK_END)
        out.seek(max(0, out.tell() - 3000))
        slow = p.returncode in (-signal.SIGXCPU, -signal.SIGKILL)
        return None if slow else p.returncode, out.read().decode(errors="replace"), used.ru_utime + used.ru_stime


class Suite:
    """Planted bugs with the tests that are to find them."""

    def __init__(self, name, rows, tests, named_only):
        self.name, self.rows, self.tests, self.named_only = name, rows, tests, named_only
        self.rows_min = 30 if named_only else 0

    def order(self, row):
        order = [t for t in row[4].split(";") if t in self.tests]
        return order if self.named_only else order + [t for t in self.tests if t not in order]


class Trial:
    """What became of a row; a text: the test that caught it, those that did not end, the compiler's words; processor time."""

    def __init__(self, build, suite, row, a):
        self.test_s = self.build_s = 0.0
        path, old, new, _ = apply_row(row, top)
        with tempfile.TemporaryDirectory(prefix="planted-") as work:
            planted = Planted(build, work, path, old if a.harmless else new)
            self.verdict, self.text = self.attempt(planted, suite, suite.order(row)[:1 if a.harmless else None], a.limit)

    def attempt(self, planted, suite, tests, limit):
        # a failure ends the program at once, instead of leaving it with half a fixture
        base = dict(os.environ, CMOCKA_TEST_ABORT="1", VOS_CRASH_STATES="400")
        base.pop("DAOS_TEST_LONG", None)
        slow = []
        for test in tests:
            target, args, *env = suite.tests[test]
            commands = planted.commands(target)
            if commands is None:
                continue
            for command in commands:
                rc, out, used = run(command, planted.build.path, 300)
                self.build_s += used
                if rc != 0:
                    return BROKEN, out
            seconds = limit if args or suite.named_only else limit / 3
            rc, out, used = run([planted.place(target)] + args, planted.work, seconds, {**base, **(env[0] if env else {})})
            self.test_s += used
            if rc is None:
                slow.append(f"{test} did not end in {seconds:.0f} s")
                if len(slow) == SLOW_MAX:
                    break
            elif rc in NOT_RUN:
                return BROKEN, out
            elif rc != 0:
                last = re.findall(r"\.c:\d+: (.*)", out)[-1:]
                return CAUGHT, ": ".join([test, *last])
        return (UNDECIDED, ", ".join(slow)) if slow else (MISSED, "")


def known_survivors() -> set[str]:
    with open(os.path.join(here, "survivors.txt")) as f:
        return {line for line in f.read().splitlines() if line and not line.startswith("#")}


def report(name: str, trial: Trial, harmless: bool) -> bool:
    """Print the result of one row. Return false if it fails the run."""
    known = name in known_survivors() and not harmless
    if trial.verdict == (MISSED if harmless else CAUGHT):
        if known:
            print(f"planted: now caught, so remove it from survivors.txt: {name}")
        print(f"ok {name} ({trial.test_s:.0f} s)", flush=True)
        return True
    if known and trial.verdict != BROKEN:
        print(f"skip {name} (a known survivor)", flush=True)
        return True
    print(f"repeat tests/mutants/run.py --all {'--harmless ' * harmless}{shlex.quote(name)}")
    print(f"fail {name} ({trial.verdict})\n{trial.text}".rstrip(), flush=True)
    return False


def suite_run(suite, build, a):
    """Whether all but the known survivors were caught."""
    verdicts, test_s, build_s, passed = [], 0.0, 0.0, True
    with concurrent.futures.ThreadPoolExecutor(max(1, a.jobs)) as pool:
        for row, trial in zip(suite.rows, pool.map(lambda row: Trial(build, suite, row, a), suite.rows)):
            verdicts.append(trial.verdict)
            test_s += trial.test_s
            build_s += trial.build_s
            passed &= report(row[0], trial, a.harmless)
            if a.verbose and trial.verdict == CAUGHT:
                print(f"  caught by {trial.text}", flush=True)
    caught, undecided = verdicts.count(CAUGHT), verdicts.count(UNDECIDED)
    print(f"{suite.name}: {caught}/{len(suite.rows)} caught{f', {undecided} not decided' if undecided else ''}; "
          f"processor time: tests {test_s:.0f} s, building {build_s:.0f} s")
    return passed


def interrupt(number: int, frame: object) -> None:
    """End the tests that are running, each of which has a process group, and start no more."""
    signal.signal(number, signal.SIG_IGN)
    with starting:
        stopping.set()
        for pid in list(running):
            with contextlib.suppress(ProcessLookupError):
                os.killpg(pid, signal.SIGKILL)
    sys.exit(128 + number)


def main():
    ap = argparse.ArgumentParser(description="Plant bugs and see whether the tests notice.")
    ap.add_argument("--sim", action="store_true", help="those above the store, found by the simulator")
    ap.add_argument("--all", action="store_true", help="both those in the store and above it")
    ap.add_argument("--list", action="store_true", help="print the rows")
    ap.add_argument("--check", action="store_true", help="only see whether all rows fit the source")
    ap.add_argument("--every", type=int, default=1, metavar="N", help="plant each Nth only; all must fit the source")
    ap.add_argument("--first", type=int, metavar="K", help="with --every: begin at this row (default: a random one)")
    ap.add_argument("--jobs", type=int, default=os.cpu_count() or 1)
    ap.add_argument("--build", type=os.path.abspath, default=os.path.join(top, "build/quick"),
                    help="the build whose objects are used (default: build/quick)")
    ap.add_argument("--harmless", action="store_true", help="plant nothing, and see that the tests pass")
    ap.add_argument("--limit", type=float, default=60, help="seconds of processor time for each test")
    ap.add_argument("-v", "--verbose", action="store_true", help="also say what caught each")
    ap.add_argument("names", nargs="*", help="only rows whose name contains one of these")
    ap.add_argument("--except", dest="passed", type=argparse.FileType(), metavar="FILE", help="not the rows that this file names")
    a = ap.parse_args()
    passed = a.passed.read().splitlines() if a.passed else []
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, interrupt)
    if a.first is None:
        a.first = random.randrange(max(1, a.every))
    if a.every > 1:
        print(f"planted: this sample is --every {a.every} --first {a.first}")

    suites = [Suite("planted", MUTANTS, TESTS, False)] if a.all or not a.sim else []
    if a.all or a.sim:
        suites.append(Suite("planted above the store", sim_mutants.MUTANTS, sim_mutants.TESTS, True))
        suites.append(Suite("planted in the mount", mount_mutants.MUTANTS, mount_mutants.TESTS, True))
    rows = 0
    bad = 0
    for name in known_survivors() - {r[0] for r in MUTANTS + sim_mutants.MUTANTS + mount_mutants.MUTANTS}:
        print(f"planted: survivors.txt names no row: {name}")
        return 1
    for s in suites:
        if len(s.rows) < s.rows_min and not a.list:
            print(f"{s.name}: {len(s.rows)} rows, at least {s.rows_min} are needed")
            return 1
        s.rows = [r for r in s.rows if not a.names or any(n in r[0] for n in a.names)]
        rows += len(s.rows)
        for r in s.rows:
            if a.list:
                print(f"{r[1]:22} {r[0]}")
                continue
            error = apply_row(r, top)[3]
            if error:
                bad += 1
                print(f"planted: src/store/{r[1]}: \"{r[0]}\" no longer fits: {error}")
        s.rows = [r for r in s.rows[a.first::max(1, a.every)] if r[0] not in passed]
    if rows == 0:
        ap.error("no row has such a name (--all --list shows them)")
    if a.list:
        return 0
    if bad or a.check:
        print(f"planted: {rows - bad} of {rows} rows fit")
        return 1 if bad else 0

    print(f"plan {sum(len(s.rows) for s in suites)}", flush=True)
    try:
        build = Build(top, a.build, sorted({s.tests[t][0] for s in suites for r in s.rows for t in s.order(r)}))
    except subprocess.CalledProcessError as e:
        print(f"{e.stdout[-3000:]}{e.stderr}planted: {a.build} cannot be built")
        return 1
    return 0 if all([suite_run(s, build, a) for s in suites]) else 1


if __name__ == "__main__":
    sys.exit(main())
