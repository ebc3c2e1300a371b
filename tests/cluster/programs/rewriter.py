#!/usr/bin/env python3
"""rewriter.py DIR END [--long]: change files in DIR at random and compare them with a model, until the file END exists.

With --long there are few files, and each call writes up to 24 MiB.
"""
import os
import random
import sys
import time

FILE_BYTES = 3 << 20
FILE_NR, WRITE_BYTES, PAUSE_S = (2, 24 << 20, 0.5) if "--long" in sys.argv else (12, 300_000, 0.02)


def change(path, model):
    if model and random.random() < 0.1:
        os.unlink(path)
        model.clear()
    data = random.randbytes(random.randint(1, WRITE_BYTES))
    offset = random.randint(0, min(len(model), FILE_BYTES))
    fd = os.open(path, os.O_WRONLY | os.O_CREAT)
    assert os.pwrite(fd, data, offset) == len(data)
    os.close(fd)
    model[offset:offset + len(data)] = data


def compare(path, model):
    with open(path, "rb") as f:
        assert f.read() == model, f"{path} has wrong bytes"


def main(directory, end):
    models, count = {}, 0
    while not os.path.exists(end):
        path = f"{directory}/rewritten.{random.randrange(FILE_NR)}"
        change(path, models.setdefault(path, bytearray()))
        compare(*random.choice(list(models.items())))
        count += 1
        time.sleep(PAUSE_S)
    for path, model in models.items():
        compare(path, model)
    print(f"{directory}: {count} changes")


if __name__ == "__main__":
    main(*sys.argv[1:3])
