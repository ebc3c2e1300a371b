"""dir_times.py compare|create DIR OTHER: DIR and OTHER are the same directory on two mounts."""
import os
import sys


def times(path: str) -> tuple[int, int]:
    st = os.stat(path)
    return st.st_mtime_ns, st.st_ctime_ns


def main(mode: str, *mounts: str) -> None:
    last = times(mounts[0])
    for number in range(200):
        os.close(os.open(f"{mounts[number % 2]}/{mode}{number}", os.O_CREAT | os.O_WRONLY))
        if mode == "compare":
            seen = {times(path) for path in mounts * 2}
            assert len(seen) == 1 and min(seen) > last, (number, last, seen)
            last = min(seen)


main(*sys.argv[1:])
