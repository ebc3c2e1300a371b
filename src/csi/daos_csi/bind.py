"""bind.py MOUNT DEVICE TARGET [ro,noexec] GROUP NAME...: show the directory MOUNT/NAME/... at TARGET.

This is a program of its own, because each step can wait for the servers. A failure prints a gRPC status and a reason.
"""
import ctypes
import errno
import os
import struct
import sys

OPEN_TREE, MOVE_MOUNT, MOUNT_SETATTR = 428, 429, 442  # on all architectures
OPEN_TREE_CLONE, AT_EMPTY_PATH, MOVE_MOUNT_F_EMPTY_PATH, AT_FDCWD = 1, 0x1000, 4, -100
MOUNT_ATTRS = {"ro": 1, "noexec": 8}
GROUP_MODE = 0o2070


def syscall(*args: "int | bytes") -> int:
    result: int = ctypes.CDLL(None, use_errno=True).syscall(*(ctypes.c_long(arg) if isinstance(arg, int) else arg for arg in args))
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def descend(mount: str, device: str, names: list[str]) -> int:
    """Open the directory. A pod may have put a link in its place, and the mount may have gone."""
    fd = os.open(mount, os.O_PATH)
    for name in [".", *names]:
        try:
            fd = os.open(name, os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=fd)
        except (FileNotFoundError, NotADirectoryError):
            sys.exit(f"NOT_FOUND {name!r} is not a directory in the container; create it, and use no symbolic link")
        found = os.fstat(fd).st_dev
        if f"{os.major(found)}:{os.minor(found)}" != device:
            sys.exit("UNAVAILABLE the volume is no longer mounted; try again")
    return fd


def give_to_group(fd: int, group: int) -> None:
    """Only the top directory changes. New files inherit its group."""
    status, path = os.fstat(fd), f"/proc/self/fd/{fd}"
    try:
        if status.st_gid != group:
            os.chown(path, -1, group)
        if status.st_mode & GROUP_MODE != GROUP_MODE:
            os.chmod(path, status.st_mode & 0o7777 | GROUP_MODE)
    except OSError as error:
        if error.errno != errno.EROFS:
            raise


def bind(mount: str, device: str, target: str, limits: str, group: str, *names: str) -> None:
    fd = descend(mount, device, list(names))
    if group and "ro" not in limits:
        give_to_group(fd, int(group))
    tree = syscall(OPEN_TREE, fd, b"", OPEN_TREE_CLONE | AT_EMPTY_PATH)
    if limits:  # before it is attached, because a later change would not reach the node's mount namespace
        attributes = sum(MOUNT_ATTRS[word] for word in limits.split(","))
        syscall(MOUNT_SETATTR, tree, b"", AT_EMPTY_PATH, struct.pack("4Q", attributes, 0, 0, 0), 32)
    syscall(MOVE_MOUNT, tree, b"", AT_FDCWD, os.fsencode(target), MOVE_MOUNT_F_EMPTY_PATH)


if __name__ == "__main__":
    try:
        bind(*sys.argv[1:])
    except OSError as failure:
        if failure.errno == errno.ENOSYS:
            sys.exit("FAILED_PRECONDITION the node needs Linux 5.12 or later")
        if failure.errno == errno.ESHUTDOWN:
            sys.exit("FAILED_PRECONDITION its mount was evicted; delete all its pods on this node")
        sys.exit(f"UNAVAILABLE {failure.strerror}")
