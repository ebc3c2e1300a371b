"""Runs the console blocks of the page on standard input in one shell, and compares their output.

"..." matches anything, and ids and timestamps may differ. A command must fail if the page shows "ERROR:" for it, and otherwise succeed.
After the comment <!-- figures vary -->, the numbers of the next block may differ too, except one that begins a line.

With a file as the argument, nothing is run: the page has one command, and the file has its output.
"""
import re
import subprocess
import sys
import textwrap
from pathlib import Path
from typing import NamedTuple

BLOCK = re.compile(r"^( *<!-- figures vary -->\n)? *```console\n(.*?)^ *```", re.M | re.S)
ID_OR_TIME = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|0x[0-9a-f]{16}|"
                        r"\d{4}-\d\d-\d\dT[\d:.+Z]+|backup\.[0-9a-f]{12}\.[\dT.]+Z")
FIGURE = re.compile(r"(?<=[^\d\n])\d+(\.\d+)?( ?([kKMG]i?B|B|[KMG]|[mu]?s)\b)?")


class Step(NamedTuple):
    command: str
    shown: str
    figures_vary: bool


def comparable(text: str, figures_vary: bool) -> str:
    text = ID_OR_TIME.sub("ID", text)
    if figures_vary:
        text = FIGURE.sub("N", text)
    return " ".join(re.sub(r"---+", "---", text).split())  # the lines of a table are as wide as its contents


def check(step: Step, got: str) -> None:
    print(f"$ {step.command}\n{got}", end="")
    parts = (re.escape(comparable(part, step.figures_vary)) for part in step.shown.split("..."))
    assert re.fullmatch(".*".join(parts), comparable(got, step.figures_vary)), f"the page shows:\n{step.shown}"


def steps_of(page: str) -> list[Step]:
    steps = []
    for comment, block in BLOCK.findall(page):
        for text in re.split(r"^\$ ", textwrap.dedent(block), flags=re.M)[1:]:
            command, shown = text.split("\n", 1)
            steps.append(Step(command, shown, comment != ""))
    assert steps
    return steps


def run(steps: list[Step]) -> int:
    script = ""
    for i, step in enumerate(steps):
        line = f"{{ {step.command}; }} >~/step{i} 2>&1"
        script += f"if {line}; then exit 1; fi\n" if "ERROR:" in step.shown else f"{line}\n"
    status = subprocess.run(["bash", "-ec", script], cwd=Path.home(), stdin=subprocess.DEVNULL).returncode
    for i, step in enumerate(steps):
        output = Path.home() / f"step{i}"
        check(step, output.read_text())
        output.unlink()
    return status


if len(sys.argv) > 1:
    [only] = steps_of(sys.stdin.read())
    check(only, Path(sys.argv[1]).read_text())
else:
    sys.exit(run(steps_of(sys.stdin.read())))
