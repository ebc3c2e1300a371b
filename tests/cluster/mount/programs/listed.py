"""listed.py A B: one container mounted twice. Directories that A knows are renamed through B; A finds them in a listing that brings their
attributes along (the kernel asks for those once somebody looks at what was listed), and moves files into them."""
import os
import sys
import time

A, B = sys.argv[1], sys.argv[2]
NR, LONG = 600, "x" * 200  # more than one answer holds

for i in range(NR):
    os.mkdir(f"{A}/{i}{LONG}")
for i in range(NR):
    os.rename(f"{B}/{i}{LONG}", f"{B}/new{i}{LONG}")
time.sleep(6)  # longer than names are kept
for entry in os.scandir(A):
    os.stat(entry.path)
for i in range(NR):
    os.close(os.open(f"{A}/f", os.O_CREAT | os.O_WRONLY, 0o644))
    os.rename(f"{A}/f", f"{A}/new{i}{LONG}/f")
    assert os.path.exists(f"{B}/new{i}{LONG}/f")
