"""A process of the group "checkpoints" that uses pydaos: checkpoint_io.py RANK RANKS POOL CONTAINER

It understands the verbs enter, write, read and unlink of job_io.c.
"""
import json
import sys
import time

import fsspec

import pydaos.fsspec  # noqa: F401


def main(rank: str, pool: str, cont: str) -> None:
    files, path, data = fsspec.filesystem("daos"), "", bytearray()
    for line in sys.stdin:
        verb, *args = line.split()
        nr, size = (0, 0) if verb == "enter" else map(int, args)
        if size not in (0, len(data)):
            data = bytearray(b"\1") * size
        begin, cpu = time.monotonic(), time.process_time()
        if verb == "enter":
            files.makedirs(f"daos://{pool}/{cont}/{args[0]}", exist_ok=True)
            path = f"daos://{pool}/{cont}/{args[0]}/file.{rank}.0"
        elif verb == "unlink":
            files.rm_file(path)
        else:
            with files.open(path, "wb" if verb == "write" else "rb") as file:
                for _ in range(nr):
                    if (file.write(data) if verb == "write" else file.readinto(data)) != size:
                        sys.exit(f"a {verb} was short")
        print(json.dumps({"ops": nr, "wall_s": time.monotonic() - begin, "cpu_s": time.process_time() - cpu}), flush=True)


if __name__ == "__main__":
    main(sys.argv[1], *sys.argv[3:])
