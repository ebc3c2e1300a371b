"""removed_at_birth.py MOUNT ROUNDS: create files in the working directory, while a child removes them through MOUNT."""
import contextlib
import os
import sys


def remove_all(directory: str, rounds: int, done: int) -> None:
    parent = os.getppid()
    for i in range(rounds):
        while os.getppid() == parent:
            with contextlib.suppress(FileNotFoundError):
                if i % 2 == 1:  # the kernel learns the name
                    os.close(os.open(f"{directory}/{i}", os.O_PATH))
                os.unlink(f"{directory}/{i}")
                break
        os.write(done, b".")


def main() -> None:
    mount, rounds = sys.argv[1], int(sys.argv[2])
    removed, done = os.pipe()
    if os.fork() == 0:
        remove_all(os.path.join(mount, os.path.basename(os.getcwd())), rounds, done)
        return
    os.close(done)
    for i in range(rounds):
        fd = os.open(str(i), os.O_RDWR | os.O_CREAT | os.O_EXCL)
        assert os.read(removed, 1) == b"."
        os.write(fd, b"text")
        assert os.pread(fd, 9, 0) == b"text", i
        os.close(fd)
    assert os.wait()[1] == 0
    assert os.listdir() == [], os.listdir()


main()
