"""A remote shell that stays on this machine: relay.py [OPTION...] HOST COMMAND."""
import argparse
import os
import queue
import subprocess
import sys
import threading
import time

parser = argparse.ArgumentParser()
parser.add_argument("--count", help="write the bytes that went to the child and came from it to this file")
parser.add_argument("--cut", type=int, help="end the connection after so many bytes in both directions")
parser.add_argument("--kill", type=int, help="kill the caller after so many bytes")
parser.add_argument("--delay-ms", type=float, default=0, help="of a round trip")
parser.add_argument("--replace", nargs=2, help="in what the child sends; both have the same length")
parser.add_argument("host")
parser.add_argument("command", nargs=argparse.REMAINDER)
args = parser.parse_args()
child = subprocess.Popen(" ".join(args.command), shell=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
counts = [0, 0]


def receive(fd, direction, chunks):
    while chunk := os.read(fd, 1 << 18):
        counts[direction] += len(chunk)
        if args.kill is not None and sum(counts) > args.kill:
            os.kill(os.getppid(), 9)
            os._exit(255)
        if args.cut is not None and sum(counts) > args.cut:
            os.write(2, b"Connection reset by peer\n")
            os._exit(255)
        if direction == 1 and args.replace:
            chunk = chunk.replace(*map(os.fsencode, args.replace))
        chunks.put((time.monotonic() + args.delay_ms / 2000, chunk))
    chunks.put((0, b""))


def forward(source, direction, target):
    chunks = queue.Queue(1 << 14 if args.delay_ms else 4)
    threading.Thread(target=receive, args=(source, direction, chunks), daemon=True).start()
    while (item := chunks.get())[1]:
        due, chunk = item
        if (wait := due - time.monotonic()) > 0:
            time.sleep(wait)
        try:
            while chunk:
                chunk = chunk[os.write(target.fileno(), chunk):]
        except OSError:
            break
    target.close()


threading.Thread(target=forward, args=(0, 0, child.stdin), daemon=True).start()
forward(child.stdout.fileno(), 1, sys.stdout)
if args.count:
    with open(args.count, "w") as file:
        print(*counts, file=file)
os._exit(child.wait())
