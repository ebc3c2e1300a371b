"""Test that a call which begins after another client's call has returned sees its effect. README.md describes how."""
import argparse
import itertools
import os
import random
import shutil
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Callable

import jobs
import races
import turns
from faults import FAULTS, Lane, Site

BURST_NR = 3
CALLS_BEFORE_FAULT = range(20, 80)  # for each history of the round; a history has about 130


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pool")
    parser.add_argument("container")
    parser.add_argument("--prefix", required=True, help="the installation, whose commands must be in PATH")
    parser.add_argument("--scratch", required=True, type=os.path.abspath, help="a local directory for the mounts and the models")
    parser.add_argument("--system", help="the directory of the local system, for faults of engines")
    parser.add_argument("--seed", type=int, default=1, help="of the first round; each further round takes the next")
    parser.add_argument("--calls", type=int, default=1, help="begin rounds until so many calls are made")
    parser.add_argument("--histories", type=int, default=24, help="in each round")
    parser.add_argument("--jobs", type=int, default=12, help="further histories in each round, with programs and mappings")
    parser.add_argument("--lanes", type=int, default=6, help="sets of clients, which share the histories and races of a round")
    parser.add_argument("--races", nargs="*", choices=sorted({*races.KINDS, *races.ORDERS}), default=races.KINDS, help="in each round")
    parser.add_argument("--faults", nargs="*", choices=FAULTS, help="one in each round, by the seed; without names, all")
    parser.add_argument("--dfuse-option", action="append", default=[])
    parser.add_argument("--shrink", type=int, default=90, metavar="SECONDS", help="the time for shrinking a failed history")
    options = parser.parse_args()
    if options.faults == []:
        options.faults = [*FAULTS]
    return options


def in_lanes(site: Site, work: Callable[[Lane, int], None]) -> None:
    """Calls work(lane, n) for all lanes at once."""
    with ThreadPoolExecutor(len(site.lanes)) as pool:
        list(pool.map(work, site.lanes, range(len(site.lanes))))


def play_round(site, seed, fault):
    """The histories that have failed, and a line for each other failure."""
    chance, lines, lane_nr = random.Random(seed), [], len(site.lanes)
    contests = [races.Race(site.lanes[n % lane_nr], seed, kind) for n, kind in enumerate(site.options.races)]
    kinds = [(turns.History, turns.Author)] * site.options.histories + [(jobs.JobHistory, jobs.JobAuthor)] * site.options.jobs
    authors = [author(history(site.lanes[n % lane_nr]), f"{seed} {n}") for n, (history, author) in enumerate(kinds)]
    histories = [author.history for author in authors]
    parts = fault(site, histories, chance) if fault else iter([])
    calls_before_fault = chance.choice(CALLS_BEFORE_FAULT)
    between_calls = threading.Barrier(lane_nr, lambda: next(parts, None))

    def play(lane: Lane, n: int) -> None:
        own = authors[n::lane_nr]
        countdown = itertools.count(calls_before_fault * len(own), -1)
        try:
            for race in contests[n::lane_nr]:
                race.prepare()
            turns.interleave([author.history.play(author.steps(BURST_NR)) for author in own],
                             lambda: next(countdown) == 0 and between_calls.wait())
            if next(countdown) >= 0:
                between_calls.wait()
        except threading.BrokenBarrierError:
            pass  # the lane that has broken it has the cause
        except BaseException:
            between_calls.abort()
            raise

    def finish(lane: Lane, n: int) -> None:
        for race in contests[n::lane_nr]:
            try:
                race.run()
                shutil.rmtree(site.mounts[0].path + race.top)
            except races.Violation as violation:
                lines.append(f"race '{race.kind}' on a file of {race.size} bytes: {violation}")
        for history in histories[n::lane_nr]:
            history.remove()

    try:
        in_lanes(site, play)
        for _ in parts:
            pass
    except races.Violation as violation:
        lines.append(f"{fault and fault.__name__}: {violation}")
    in_lanes(site, finish)
    return [history for history in histories if history.failure], lines


def report(site, seed, failed, lines):
    """The shrunk history comes last, because the runner shows the end of the log."""
    for history in failed:
        lines.append(f"after {len(history.steps)} steps, {history.steps[-1]}: {history.failure}")
    print(*(f"seed {seed}: {line}" for line in lines), sep="\n", flush=True)
    if failed:
        shortest = turns.shrink(site, min(failed, key=lambda history: len(history.steps)), site.options.shrink)
        print(f"seed {seed}, the shortest history that was found to fail:\n{turns.describe(site, shortest)}", flush=True)


def main():
    os.umask(0o022)
    options = parse_options()
    site, began = Site(options), time.monotonic()
    try:
        for seed in itertools.count(options.seed):
            fault = options.faults and options.faults[seed % len(options.faults)]
            failed, lines = play_round(site, seed, FAULTS.get(fault))
            print(f"seed {seed}, {fault or 'no fault'}: {site.total('call_nr')} calls so far, {site.total('refused_nr')} without room, "
                  f"{site.total('resident_nr')} checks of pages, {site.cut_nr} calls cut short, "
                  f"{time.monotonic() - began:.0f} s", flush=True)
            if failed or lines:
                report(site, seed, failed, lines)
                return 1
            if site.total("call_nr") >= options.calls:
                break
    finally:
        statuses = site.stop()
    return f"the exit statuses of dfuse are {statuses}" if any(statuses) else 0


if __name__ == "__main__":
    sys.exit(main())
