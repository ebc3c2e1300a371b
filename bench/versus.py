#!/usr/bin/env python3
"""Draw some rates of the tables beside DAOS in docs/reference/speed.md as ratios, always with the lowest ratio.

  bench/versus.py >docs/pictures/versus.svg
"""
import re
from html import escape
from pathlib import Path

SHOWN = {("IOR 1 MiB", "write"): "Write 1 MiB", ("IOR 1 MiB", "read"): "Read 1 MiB",
         ("Empty files, 1 process", "create"): "Create an empty file"}
WIDTH, LINE, ZERO, UNIT = 720, 22, 320, 100  # pixels; the bars begin at ZERO, and UNIT is a ratio of 1
STYLE = """text{fill:#1f2328} .page{fill:#fff} .area{fill:#f1f4f8} .blue{fill:#1f62c4} .orange{fill:#d9730d} .line{stroke:#6e7781}
.left{text-anchor:start} .right{text-anchor:end} .bold{font-weight:bold}
@media (prefers-color-scheme:dark){text{fill:#e6edf3} .page{fill:#0d1117} .area{fill:#1a212b} .blue{fill:#2f74dc} .line{stroke:#9198a1}}"""

Ratios = dict[str, dict[tuple[str, str], float]]  # by interface, and by benchmark and operation


def read(section: str) -> Ratios:
    ratios: Ratios = {}
    for table, pairs in zip(re.findall(r"(?:^\|.*\n)+", section, re.M), [{"libdfs": 0}, {"Interception library": 0, "Mount": 2}]):
        for row in table.splitlines()[2:]:
            title, _unit, *cells = (cell.strip() for cell in row.strip("|").split("|"))
            benchmark, operations = title.split(": ")
            rates = [[float(re.sub("[*,]", "", rate)) for rate in cell.split(" / ")] for cell in cells]
            for column, at in pairs.items():
                for operation, theirs, ours in zip(operations.split(" / "), rates[at], rates[at + 1], strict=True):
                    ratios.setdefault(column, {})[benchmark, operation] = ours / theirs
    return ratios


def text(x: float, y: float, words: str, style: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" class="{style}">{escape(words)}</text>'


def bar(y: float, name: str, ratio: float) -> str:
    colour, label = ("blue", f"{ratio:.1f}") if ratio >= 1 else ("orange", f"{ratio:.2f}")
    return (text(ZERO - 8, y, name, "right") + f'<rect class="{colour}" x="{ZERO}" y="{y - 12}" width="{ratio * UNIT:.0f}" height="16"/>' +
            text(ZERO + ratio * UNIT + 5, y, label, "left"))


def main() -> None:
    section = (Path(__file__).parents[1] / "docs/reference/speed.md").read_text().split("## Beside DAOS 2.8.0")[1].split("\n## ")[0]
    release = re.findall(r"Release (\S+) and", section)[0]
    ratios = read(section)
    lowest = min(ratio for rows in ratios.values() for ratio in rows.values())
    parts = [text(WIDTH / 2, 22, f"Rate of release {release} divided by that of DAOS 2.8.0", "bold")]
    y = 34
    for interface, rows in ratios.items():
        shown = [(SHOWN.get(key, ": ".join(key)), ratio) for key, ratio in rows.items() if key in SHOWN or ratio == lowest]
        parts.append(f'<rect class="area" x="8" y="{y}" width="{WIDTH - 16}" height="{len(shown) * LINE + 6}"/>')
        parts.append(text(16, y + 18, interface, "left bold"))
        parts += [bar(y + 18 + k * LINE, name, ratio) for k, (name, ratio) in enumerate(shown)]
        y += len(shown) * LINE + 12
    parts.append(f'<path class="line" d="M{ZERO + UNIT} 30V{y}"/>')
    parts.append(text(ZERO + UNIT, y + 16, "as fast as DAOS"))
    print(f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {y + 30}" width="{WIDTH}" font-family="sans-serif" font-size="13"',
          ' text-anchor="middle"><title>Speed beside DAOS 2.8.0</title>', f"<style>{STYLE}</style>",
          f'<rect class="page" width="{WIDTH}" height="{y + 30}" rx="6"/>', *parts, "</svg>", sep="\n")


if __name__ == "__main__":
    main()
