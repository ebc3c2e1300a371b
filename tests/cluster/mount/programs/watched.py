"""watched.py job|watch DIR: the ranks of a job rewrite their status and empty their logs, while another node reads them."""
import os
import random
import subprocess
import sys
from pathlib import Path

role, top = sys.argv[1], Path(sys.argv[2])
LINE = b"step done\n"


def job():
    rank = int(os.environ["PMI_RANK"])
    rng = random.Random(rank)
    for step in range(40):
        if rank < 2:  # the table has several chunks
            name, most = (("status", 9000), ("table", 500_000))[rank]
            (top / name).write_bytes(LINE * rng.randint(most // 4, most))
        with open(top / "log", "ab", 0) as log:
            log.write(LINE * 900)
        if rank == 2 and step % 4 == 0:
            os.truncate(top / "log", 0)
    assert (top / "table").read_bytes().count(0) == 0


def watch():
    kept = {name: os.open(top / name, os.O_RDONLY) for name in ("status", "table", "log")}
    seen = set()
    (top / "watching").touch()
    while not (top / "ended").exists():
        for name, fd in kept.items():
            for data in os.pread(fd, 5 << 20, 0), subprocess.check_output(["cat", top / name]):
                assert data == (LINE * (len(data) // len(LINE) + 1))[:len(data)], (name, len(data), data.find(0))
                seen |= {name} if data else set()
        subprocess.run(["sort", top / "log"], stdout=subprocess.DEVNULL, check=True)
    assert seen == set(kept)


{"job": job, "watch": watch}[role]()
