"""A process that makes load when the driver tells it to."""
import json
import subprocess

from .procs import Failed, own_child
from .system import end_process

TURN_S = 0.03
PAUSE_S = 3  # for this long after another client's change, a mount may not cache the directory
Turn = dict[str, float]


class Client:
    """One of the programs of dfs_io.c or job_io.c, which does a turn when it is told to."""

    def __init__(self, argv: list[str], env: dict[str, str]) -> None:
        self.proc = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=env,
                                     preexec_fn=own_child)

    def turn(self, phase: str, seconds: float = TURN_S) -> Turn:
        self.begin(phase, seconds)
        return self.result()

    def begin(self, phase: str, argument: float | str) -> None:
        print(phase, argument, file=self.proc.stdin, flush=True)

    def result(self) -> Turn:
        assert self.proc.stdout and self.proc.stderr
        line = self.proc.stdout.readline()
        if not line:
            raise Failed(self.proc.stderr.read().strip() or "the client ended")
        result: Turn = json.loads(line)
        return result

    def end(self) -> None:
        assert self.proc.stdin
        self.proc.stdin.close()
        end_process(self.proc, 10)
