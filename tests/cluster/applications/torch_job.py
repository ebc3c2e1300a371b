"""A training job that ends in one of several ways, once a file exists: torch_job.py ENDING FILE"""
import io
import itertools
import os
import sys
import threading
import time
from typing import Any

import torch

from pydaos import DCont
from pydaos.daos_torch import Checkpoint, Dataset

ending, go = sys.argv[1:]


def decode(data: bytearray) -> Any:
    return torch.load(io.BytesIO(data))


checkpoints = Checkpoint("tank", "files", "")
for i in range(8):
    with checkpoints.writer(f"/{ending}/{i}.pt") as file:
        torch.save(torch.full((20000,), i), file)
assert torch.load(checkpoints.reader(f"/{ending}/7.pt"))[0] == 7
samples = Dataset(pool="tank", cont="files", path=f"/{ending}", transform_fn=decode)
loader = torch.utils.data.DataLoader(samples, num_workers=1, persistent_workers=ending == "mid_epoch")
assert [int(batch[0][0]) for batch in loader] == list(range(8))
if ending == "mid_epoch":
    next(iter(loader))
    stream = checkpoints.open(f"/{ending}/0.pt")
if ending == "daemon_thread":  # Python never frees the globals that such a thread can reach
    stream = checkpoints.open(f"/{ending}/0.pt")
    losses = DCont("tank", "dicts").dict("losses", {"1": "0.9"})
    threading.Thread(target=lambda: time.sleep(3600), daemon=True).start()
    if os.fork() == 0:  # the end of a child closes nothing of its parent's
        sys.exit(0)
    assert os.wait()[1] == 0 and samples[3][0] == 3 and losses["1"] == b"0.9"
if ending == "reading_thread":
    threading.Thread(target=lambda: all(checkpoints.reader(f"/{ending}/0.pt") for _ in itertools.count()), daemon=True).start()

print("trained", flush=True)
while not os.path.exists(go):
    time.sleep(0.05)

if ending == "close":
    for _ in range(2):
        samples.close()
        checkpoints.close()
if ending in ("abrupt", "close"):
    os._exit(0)
if ending == "exception":
    with checkpoints.writer("/unfinished.pt") as file:
        file.write(bytes(100000))
        raise ArithmeticError("diverged")
