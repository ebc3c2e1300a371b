"""Processes of dfs_io or obj_tx that run the same phase at the same time on one system."""
import json
import subprocess
from typing import Any

from .procs import Failed, Meter, own_child, wait_quiet
from .system import CLIENT, System, end_process
from .table import Sample

UNTIL_DONE = 600.0  # seconds for a phase that ends by itself


class Job:
    def __init__(self, bench: Any, system: System, argv: list[str], first_phase: str, process_nr: int = 1) -> None:
        self.bench, self.system = bench, system
        self.procs: list[subprocess.Popen[str]] = []
        for _ in range(process_nr):  # one after the other, because the first one fills the shared file
            proc = subprocess.Popen([*system.inside(CLIENT), bench.tool(argv[0]), *argv[1:]], text=True,
                                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=system.env, preexec_fn=own_child)
            self.procs.append(proc)
            self.tell([proc], first_phase, 0)
            self.answers([proc], first_phase)

    @classmethod
    def of_files(cls, bench: Any, system: System, mib: int, process_nr: int = 1, cont: str = System.CONT) -> "Job":
        return cls(bench, system, ["dfs_io", system.POOL, cont, str(mib)], "drop", process_nr)

    def close(self) -> None:
        for proc in self.procs:
            assert proc.stdin is not None
            proc.stdin.close()
            end_process(proc, 10)

    def pids(self) -> list[int]:
        return self.system.pids() + [proc.pid for proc in self.procs]

    @staticmethod
    def tell(procs: list[subprocess.Popen[str]], phase: str, seconds: float) -> None:
        for proc in procs:
            assert proc.stdin is not None
            proc.stdin.write(f"{phase} {seconds}\n")
            proc.stdin.flush()

    @staticmethod
    def answers(procs: list[subprocess.Popen[str]], phase: str) -> list[dict[str, float]]:
        lines = [proc.stdout.readline() for proc in procs if proc.stdout is not None]
        if not all(lines):
            raise Failed(f"a client ended in phase {phase}")
        return [json.loads(line) for line in lines]

    def run(self, phase: str, seconds: float, wait: bool = True) -> Sample:
        wait_quiet(self.bench.args.quiet if wait else 0)
        meter = Meter(self.pids())
        self.tell(self.procs, phase, seconds)
        results = self.answers(self.procs, phase)
        meter.stop()
        ops = sum(result["ops"] for result in results)
        if ops == 0:
            raise Failed(f"the clients did nothing in phase {phase}")
        return Sample(ops / max(result["wall_s"] for result in results), meter.own / ops, meter.others(),
                      {"client_cpu": sum(result["cpu_s"] for result in results) / ops})

    def sequence(self, phases: list[str]) -> dict[str, Sample]:
        """A phase that undoes or reads what an earlier one has made runs to its end."""
        samples = {}
        for phase in phases:
            undoes = phase.split("-")[0] in ("scan", "drop", "unlink")
            samples[phase] = self.run(phase, UNTIL_DONE if undoes else self.bench.args.time)
        return samples
