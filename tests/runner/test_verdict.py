#!/usr/bin/env python3
"""The runner's verdict on each way in which a cmocka program (endings.c) can end."""
import subprocess
import sys

from run import verdict

for ending, expected in {"passes": "ok", "skips": "skip", "fails": "fail", "exits": "fail", "leaks": "fail", "nonesuch": "fail"}.items():
    ended = subprocess.run([sys.argv[1], ending], stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert verdict(ended.returncode, ended.stdout) == expected, ended
