#!/usr/bin/env python3
"""Draw the rows of `bench/run everyday -j FILE` as a bar chart.

  bench/chart.py FILE... >docs/pictures/everyday.svg
"""
import json
import math
import sys
from html import escape
from pathlib import Path

SETTINGS = {"defaults, write-behind all": ("write-behind for everything", "#1f6fb2"),
            "defaults, 3 replicas": ("the same with three replicas", "#e08a1e"),
            "defaults, default mode": ("default mount", "#7a7a7a")}
LEFT, TOP, BAR, GAP, UNIT = 110, 44, 9, 9, 80  # pixels; UNIT is a ratio of 1


def text(x: float, y: float, words: str, anchor: str = "start", size: int = 12) -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}" font-size="{size}">{escape(words)}</text>'


def main(paths: list[str]) -> None:
    ratios: dict[str, dict[str, float]] = {}
    for row in (row for path in paths for row in json.loads(Path(path).read_text())):
        setting, _, name = row["name"].partition(": ")
        if setting in SETTINGS:
            ratios.setdefault(name, {})[setting] = 1 / row["ratio"]
    if not ratios:
        sys.exit("ERROR: chart: no file has rows of `bench/run everyday`; write one with its option -j")
    most = math.ceil(max(ratio for row in ratios.values() for ratio in row.values()))
    step = len(SETTINGS) * BAR + GAP
    width, bottom = max(LEFT + most * UNIT + 40, 700), TOP + len(ratios) * step
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{bottom + 44}" font-family="sans-serif">',
             '<rect width="100%" height="100%" fill="white"/>',
             text(LEFT + most * UNIT / 2, bottom + 34, "Time divided by that of passthrough_ll; shorter is faster", "middle")]
    for i, (label, colour) in enumerate(SETTINGS.values()):
        parts += [f'<rect x="{20 + i * 225}" y="12" width="12" height="12" fill="{colour}"/>', text(37 + i * 225, 22, label)]
    for tick in range(most + 1):
        parts += [f'<path d="M{LEFT + tick * UNIT} {TOP - 6}V{bottom}" stroke="{"#000" if tick == 1 else "#ddd"}"/>',
                  text(LEFT + tick * UNIT, bottom + 15, str(tick), "middle")]
    for i, (name, row) in enumerate(ratios.items()):
        parts.append(text(LEFT - 8, TOP + i * step + 2 * BAR, name, "end"))
        for k, (setting, (_, colour)) in enumerate(SETTINGS.items()):
            y = TOP + i * step + k * BAR
            if setting in row:
                label_at = max(row[setting], 1)  # clear of the line at 1
                parts += [f'<rect x="{LEFT}" y="{y}" width="{row[setting] * UNIT:.0f}" height="{BAR - 1}" fill="{colour}"/>',
                          text(LEFT + label_at * UNIT + 4, y + BAR - 1, f"{row[setting]:.1f}", size=9)]
    print("\n".join([*parts, "</svg>"]))


if __name__ == "__main__":
    main(sys.argv[1:])
