"""bind.py MOUNT DEVICE TARGET [ro,noexec] GROUP NAME...: show the directory MOUNT/NAME/... at TARGET.

This is a program of its own, because each step can wait for the servers. A failure prints a gRPC status and a reason.
"""
import ctypes
import errno
import os
import stat
import struct
import sys

OPEN_TREE, MOVE_MOUNT, MOUNT_SETATTR = 428, 429, 442  # on all architectures
OPEN_TREE_CLONE, AT_EMPTY_PATH, MOVE_MOUNT_F_EMPTY_PATH, AT_FDCWD = 1, 0x1000, 4, -100
MOUNT_ATTRS = {"ro": 1, "noexec": 8}
GROUP_MODE = 0o2070
DEFAULT_ACL, ACL_HEADER, ACL_ENTRY, ACL_ENTRY_MAX = "system.posix_acl_default", struct.pack("<I", 2), struct.Struct("<HHI"), 32
USER_OBJ, GROUP_OBJ, GROUP, MASK, OTHER, NO_ID, RWX = 1, 4, 8, 16, 32, 2**32 - 1, 7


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


def default_acl(path: str, mode: int) -> dict[tuple[int, int], int]:
    """Return the permissions of each tag and id. Without an ACL, they are those that the usual umask would leave."""
    try:
        return {(tag, who): rights for tag, rights, who in ACL_ENTRY.iter_unpack(os.getxattr(path, DEFAULT_ACL)[len(ACL_HEADER):])}
    except OSError as error:
        if error.errno != errno.ENODATA:
            raise
        return {(USER_OBJ, NO_ID): RWX, (OTHER, NO_ID): mode & 0o5}


def give_to_group(fd: int, group: int) -> None:
    """Only the top directory changes. New files inherit its group, and its default ACL lets that group write them."""
    status, path = os.fstat(fd), f"/proc/self/fd/{fd}"
    before = default_acl(path, status.st_mode)
    acl = {**before, (GROUP_OBJ, NO_ID): RWX}
    if status.st_gid != group and status.st_mode & stat.S_ISGID and len(acl) < ACL_ENTRY_MAX:  # its pods may still run
        acl[GROUP, status.st_gid] = RWX
    if len(acl) > 3:
        acl[MASK, NO_ID] = RWX
    if acl != before:
        os.setxattr(path, DEFAULT_ACL, ACL_HEADER + b"".join(ACL_ENTRY.pack(tag, acl[tag, who], who) for tag, who in sorted(acl)))
    if status.st_gid != group:
        os.chown(path, -1, group)
    if status.st_mode & GROUP_MODE != GROUP_MODE:
        os.chmod(path, status.st_mode & 0o7777 | GROUP_MODE)


def bind(mount: str, device: str, target: str, limits: str, group: str, *names: str) -> None:
    fd = descend(mount, device, list(names))
    if group:
        try:
            give_to_group(fd, int(group))
        except OSError as error:
            if error.errno not in (errno.EROFS, errno.EDQUOT, errno.ENOSPC):  # it takes a pod to clear a full volume
                raise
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
