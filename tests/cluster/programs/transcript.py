"""Runs the console blocks of the page on standard input in one shell, and compares their output. "..." matches anything."""
import re
import subprocess
import sys
from pathlib import Path


def matches(shown: str, got: str) -> bool:
    return re.fullmatch(".*".join(map(re.escape, " ".join(shown.split()).split("..."))), " ".join(got.split())) is not None


blocks = "".join(re.findall(r"^```console\n(.*?)^```", sys.stdin.read(), re.M | re.S))
steps = [step.split("\n", 1) for step in re.split(r"^\$ ", blocks, flags=re.M)[1:]]
assert steps
script = "".join(f"{{ {command}; }} >step{i} 2>&1\n" for i, (command, _) in enumerate(steps))
status = subprocess.run(["bash", "-ec", script], cwd=Path.home(), stdin=subprocess.DEVNULL).returncode
for i, (command, shown) in enumerate(steps):
    got = (Path.home() / f"step{i}").read_text()
    print(f"$ {command}\n{got}", end="")
    assert matches(shown, got), f"the page shows:\n{shown}"
sys.exit(status)
