"""The calls of a history. The same code makes them on a mount and in the local directory that is the model.

A call that changes something is one system call, so that a refusal has a clear meaning.
"""
import contextlib
import ctypes
import errno
import fcntl
import mmap
import os
import random
import stat
import subprocess
import threading
import zlib
from pathlib import Path

OLD_TIME_MAX_S = 10**6  # an earlier time was set by utime, and is compared; a later one comes from a clock
AT_FDCWD, RENAME_NOREPLACE, RENAME_EXCHANGE, PUNCH_HOLE_KEEP_SIZE = -100, 1, 2, 3
AT_SYMLINK_FOLLOW, FS_IOC_GETFLAGS, FS_IOC_SETFLAGS = 0x400, 0x80086601, 0x40086602
PROTECTIONS = {"none": 0, "i": 0x10, "a": 0x20, "ia": 0x30}
FILE_MAX_BYTES = 64 << 20
PROGRAMS = {name: Path("/usr/bin", name).read_bytes() for name in ("rev", "cat")}  # a small file and a large one
STARTING = threading.Lock()  # a new process has the files of other lanes open for a moment, so they would be busy
libc = ctypes.CDLL(None, use_errno=True)
libc.mmap.restype = ctypes.c_void_p


def pattern(size, seed):
    """Bytes that are never zero, and whose period divides no page or chunk."""
    return (random.Random(seed).randbytes(min(size, 1021)).replace(b"\0", b"\1") * (size // 1021 + 1))[:size]


def summary(data):
    return f"{len(data)} bytes, crc {zlib.crc32(data):08x}"


def attributes(st):
    mtime = st.st_mtime if st.st_mtime < OLD_TIME_MAX_S else "recent"
    common = f"{stat.filemode(st.st_mode)} group {st.st_gid} mtime {mtime}"
    return common if stat.S_ISDIR(st.st_mode) else f"{common} size {st.st_size} links {st.st_nlink}"


def contents(fd):
    """Ends at the first short read, as many programs do."""
    data, step = b"", 1 << 20
    while len(data) % step == 0 and len(data) < FILE_MAX_BYTES and (piece := os.pread(fd, step, len(data))):
        data += piece
    return data


def extended(file):
    return {name: summary(os.getxattr(file, name)) for name in os.listxattr(file) if name.startswith("user.")}


def listing(directory):
    with os.scandir(directory) as entries:
        return sorted(e.name + ("@" if e.is_symlink() else "/" if e.is_dir() else "") for e in entries)


def check(rc):
    if rc != 0:
        raise OSError(ctypes.get_errno(), "")


def inode_flags(fd):
    return int.from_bytes(fcntl.ioctl(fd, FS_IOC_GETFLAGS, bytes(8))[:4], "little")


def with_file(path, use, dir_fd=None):
    fd = os.open(path, os.O_RDONLY, dir_fd=dir_fd)
    try:
        return use(fd)
    finally:
        os.close(fd)


@contextlib.contextmanager
def locked(path, way):
    """With "+close", closing the file ends the lock."""
    lock, fd = getattr(fcntl, way.removesuffix("+close")), os.open(path, os.O_RDWR)
    try:
        lock(fd, fcntl.LOCK_EX)
        yield
        if not way.endswith("+close"):
            lock(fd, fcntl.LOCK_UN)
    finally:
        os.close(fd)


class Program:
    """It runs until its input ends."""

    def __init__(self, path, in_model):
        with STARTING:
            self.process = subprocess.Popen(["job"], executable=path, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.inode = in_model and os.stat(path).st_ino

    def release(self):
        return self.process.communicate(b"alive\n")[0], self.process.returncode


class Mapping:
    """A shared mapping of a whole file, and of some bytes beyond its end. Only the model keeps the descriptor."""

    def __init__(self, path, flags, beyond, in_model):
        self.fd, self.is_writable, self.in_model = os.open(path, getattr(os, "O_" + flags)), flags == "RDWR", in_model
        st = os.fstat(self.fd)
        self.inode, self.size = st.st_ino, st.st_size + beyond
        self.address = ctypes.c_void_p(libc.mmap(None, ctypes.c_size_t(self.size), mmap.PROT_READ | mmap.PROT_WRITE * self.is_writable,
                                                 mmap.MAP_SHARED, self.fd, ctypes.c_long(0)))
        check(self.address.value == ctypes.c_void_p(-1).value)
        self.bytes = (ctypes.c_char * self.size).from_address(self.address.value)
        if not in_model:
            os.close(self.fd)

    def length(self):
        """The part that a truncation has left."""
        return min(self.size, os.fstat(self.fd).st_size)

    def release(self):
        check(libc.munmap(self.address, ctypes.c_size_t(self.size)))
        if self.in_model:
            os.close(self.fd)


class Calls:
    """The calls below one directory.

    An argument that begins with "/" is a path. One with "#" names a descriptor, and one with "%" a program or a mapping.
    """

    def __init__(self, top, in_model=False):
        self.top, self.fds, self.held, self.in_model = top, {}, {}, in_model

    def make(self, name, *args):
        """The result, or the name of the error."""
        def resolve(arg):
            return {"/": self.top + arg, "#": self.fds.get(arg)}.get(arg[0], arg) if isinstance(arg, str) else arg
        try:
            if name in ("open", "close"):
                return getattr(self, name)(args[0], *map(resolve, args[1:]))
            return getattr(self, name)(*map(resolve, args))
        except OSError as error:
            return errno.errorcode.get(error.errno, repr(error))

    def open(self, descriptor, path, flags):
        names = [flag for flag in flags.split("|") if flag != "DIRECT" or not self.in_model]  # a local disk would need alignment
        self.fds[descriptor] = os.open(path, sum(getattr(os, "O_" + flag) for flag in names), 0o644)

    def close(self, descriptor):
        os.close(self.fds.pop(descriptor))

    def execute(self, name, path):
        self.held[name] = Program(path, self.in_model)

    def map(self, name, path, flags, beyond=0):
        self.held[name] = Mapping(path, flags, beyond, self.in_model)

    def release(self, name):
        return self.held.pop(name).release()

    def close_all(self):
        for name in [*self.held]:
            self.release(name)
        return [error for descriptor in [*self.fds] if (error := self.make("close", descriptor))]

    # Changes. Those that take a `file` accept a path or a descriptor.

    mkdir, rmdir, unlink, rename, chmod = os.mkdir, os.rmdir, os.unlink, os.rename, os.chmod
    truncate, removexattr = os.truncate, os.removexattr

    def pwrite(self, fd, offset, size, seed):
        return os.pwrite(fd, pattern(size, seed), offset)

    def write(self, fd, size, seed):
        return os.write(fd, pattern(size, seed))

    def install(self, fd, program):
        return os.write(fd, PROGRAMS[program])

    def store_locked(self, mapping, lock, way, offset, size, seed):
        with locked(lock, way):
            self.held[mapping].bytes[offset:offset + size] = pattern(size, seed)

    def punch(self, fd, offset, size):
        check(libc.fallocate(fd, PUNCH_HOLE_KEEP_SIZE, ctypes.c_long(offset), ctypes.c_long(size)))

    def allocate(self, fd: int, size: int) -> None:
        os.posix_fallocate(fd, 0, size)

    def exchange(self, path, other):
        check(libc.renameat2(AT_FDCWD, path.encode(), AT_FDCWD, other.encode(), RENAME_EXCHANGE))

    def rename_noreplace(self, path, new):
        check(libc.renameat2(AT_FDCWD, path.encode(), AT_FDCWD, new.encode(), RENAME_NOREPLACE))

    def link(self, path, new):
        os.link(path, new, follow_symlinks=False)

    def symlink(self, path, target):
        os.symlink(target, path)

    def chgrp(self, file, group):
        os.chown(file, -1, group)

    def utime(self, file, seconds):
        os.utime(file, (seconds, seconds))

    def setxattr(self, file, name, size, seed):
        os.setxattr(file, name, pattern(size, seed))

    def protect(self, path, flags):
        """Sets the flags of chattr, and keeps those that only the model's file system has."""
        def change(fd):
            fcntl.ioctl(fd, FS_IOC_SETFLAGS, (inode_flags(fd) & ~PROTECTIONS["ia"] | PROTECTIONS[flags]).to_bytes(8, "little"))
        with_file(path, change)

    def publish(self, fd, path):
        """Links the file of a descriptor, which may have no name."""
        check(libc.linkat(AT_FDCWD, f"/proc/self/fd/{fd}".encode(), AT_FDCWD, path.encode(), AT_SYMLINK_FOLLOW))

    def create_at(self, fd, name):
        os.close(os.open(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644, dir_fd=fd))

    def unlink_at(self, fd, name):
        os.unlink(name, dir_fd=fd)

    # Observations.

    readlink, xattrs, list = os.readlink, staticmethod(extended), staticmethod(listing)

    def stat(self, file):
        return attributes(os.stat(file))

    def protection(self, path):
        return with_file(path, inode_flags) & PROTECTIONS["ia"]

    def lstat(self, path):
        return attributes(os.lstat(path))

    def stat_at(self, fd, name):
        return attributes(os.lstat(name, dir_fd=fd))

    def exists(self, path):
        """os.access() would hide the other errors."""
        rc = libc.access(path.encode(), os.F_OK)
        if rc != 0 and ctypes.get_errno() != errno.ENOENT:
            check(rc)
        return rc == 0

    def same_file(self, file, other):
        return os.path.samestat(os.stat(file), os.stat(other))

    def cat(self, path):
        return summary(with_file(path, contents))

    sample = cat

    def map_after_open(self, path):
        def mapped(fd):
            st = os.fstat(fd)
            if not stat.S_ISREG(st.st_mode) or st.st_size == 0:
                return None
            with mmap.mmap(fd, 0, prot=mmap.PROT_READ) as pages:
                return summary(pages)
        return with_file(path, mapped)

    def load_locked(self, mapping, lock, way, offset, size):
        with locked(lock, way):
            return summary(self.held[mapping].bytes[offset:offset + size])

    def stat_mapping(self, mapping: str) -> "list[str]":
        """The kernel ignores the first answer if dfuse raises the size meanwhile."""
        held = self.held[mapping]
        end = held.address.value + -(-held.size // mmap.PAGESIZE) * mmap.PAGESIZE
        return [attributes(os.stat(f"/proc/self/map_files/{held.address.value:x}-{end:x}")) for _ in range(2)]

    def is_resident(self, mapping):
        """The model may lose its pages at any time."""
        held = self.held[mapping]
        flags = (ctypes.c_ubyte * -(-held.size // mmap.PAGESIZE))()
        check(libc.mincore(held.address, ctypes.c_size_t(held.size), flags))
        return self.in_model or all(flag & 1 for flag in flags)

    def read_all(self, fd):
        return summary(contents(fd))

    def pread(self, fd, offset, size):
        return summary(os.pread(fd, size, offset))

    def read(self, fd, size):
        return summary(os.read(fd, size))

    def seek(self, fd, whence, offset=0):
        return os.lseek(fd, offset, getattr(os, "SEEK_" + whence))

    def tree(self, path):
        found = {}
        for name in os.listdir(path):
            below = f"{path}/{name}"
            st = os.lstat(below)
            if stat.S_ISLNK(st.st_mode):
                found[name] = os.readlink(below)
            elif stat.S_ISDIR(st.st_mode):
                found[name] = attributes(st), extended(below)
                found.update({f"{name}/{inner}": value for inner, value in self.tree(below).items()})
            else:
                found[name] = attributes(st), extended(below), self.cat(below)
        return found

    # For the checks of a refused write.

    def raw(self, fd):
        return contents(fd)

    def write_offset(self, fd):
        return os.fstat(fd).st_size if fcntl.fcntl(fd, fcntl.F_GETFL) & os.O_APPEND else None
