#!/usr/bin/env python3
"""Draw every row of the tables beside DAOS in docs/reference/speed.md as a ratio.

  bench/versus.py >docs/pictures/versus.svg
"""
import math
import re
from html import escape
from pathlib import Path

COLUMNS = {"libdfs": 300, "Interception library": 470, "Mount": 720}  # where a ratio of 1 lies
WIDTH, LINE, DOUBLING = 840, 16, 24  # pixels
STYLE = """text{fill:#1f2328} .page{fill:#fff} .area{fill:#f1f4f8} .blue{fill:#1f62c4} .orange{fill:#d9730d} .line{stroke:#6e7781}
.left{text-anchor:start} .right{text-anchor:end} .bold{font-weight:bold}
@media (prefers-color-scheme:dark){text{fill:#e6edf3} .page{fill:#0d1117} .area{fill:#1a212b} .blue{fill:#2f74dc} .line{stroke:#9198a1}}"""

Ratios = dict[str, dict[str, dict[str, float]]]  # by benchmark, operation and column


def read(section: str) -> Ratios:
    ratios: Ratios = {}
    for table, pairs in zip(re.findall(r"(?:^\|.*\n)+", section, re.M), [{"libdfs": 0}, {"Interception library": 0, "Mount": 2}]):
        for row in table.splitlines()[2:]:
            title, _unit, *cells = (cell.strip() for cell in row.strip("|").split("|"))
            benchmark, operations = title.split(": ")
            rates = [[float(re.sub("[*,]", "", rate)) for rate in cell.split(" / ")] for cell in cells]
            for column, at in pairs.items():
                for operation, theirs, ours in zip(operations.split(" / "), rates[at], rates[at + 1], strict=True):
                    ratios.setdefault(benchmark, {}).setdefault(operation, {})[column] = ours / theirs
    return ratios


def text(x: float, y: float, words: str, style: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" class="{style}">{escape(words)}</text>'


def bar(x: float, y: float, ratio: float) -> str:
    end = x + math.log2(ratio) * DOUBLING
    colour = "blue" if ratio >= 1 else "orange"
    label = text(end + 4, y, f"{ratio:.1f}", "left") if ratio >= 1 else text(end - 4, y, f"{ratio:.2f}", "right")
    return f'<rect class="{colour}" x="{min(x, end):.0f}" y="{y - 10}" width="{max(abs(end - x), 1):.0f}" height="12"/>{label}'


def main() -> None:
    section = (Path(__file__).parents[1] / "docs/reference/speed.md").read_text().split("## Beside DAOS 2.8.0")[1].split("\n## ")[0]
    release = re.findall(r"Release (\S+) and", section)[0]
    parts = [text(WIDTH / 2, 22, f"Rate of release {release} divided by that of DAOS 2.8.0", "bold")]
    parts += [text(x, 48, column) for column, x in COLUMNS.items()]
    y = 56
    for i, (benchmark, operations) in enumerate(read(section).items()):
        if i % 2 == 0:
            parts.append(f'<rect class="area" x="8" y="{y}" width="{WIDTH - 16}" height="{len(operations) * LINE + 6}"/>')
        parts.append(text(16, y + 15, benchmark, "left"))
        for k, (operation, row) in enumerate(operations.items()):
            parts.append(text(260, y + 15 + k * LINE, operation, "right") +
                         "".join(bar(COLUMNS[column], y + 15 + k * LINE, ratio) for column, ratio in row.items()))
        y += len(operations) * LINE + 6
    parts += [f'<path class="line" d="M{x} 54V{y}"/>' for x in COLUMNS.values()]
    parts.append(text(WIDTH / 2, y + 20, "DAOS is faster where a bar is orange. The scale is logarithmic. Empty places were not measured."))
    print(f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {y + 30}" width="{WIDTH}" font-family="sans-serif" font-size="13"',
          ' text-anchor="middle"><title>Speed beside DAOS 2.8.0</title>', f"<style>{STYLE}</style>",
          f'<rect class="page" width="{WIDTH}" height="{y + 30}" rx="6"/>', *parts, "</svg>", sep="\n")


if __name__ == "__main__":
    main()
