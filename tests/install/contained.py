#!/usr/bin/env python3
"""Run a command, as root, with the restrictions of a plain Docker container.

It gets Docker's default capabilities, no /dev/fuse, and 64 MiB of /dev/shm. The calls for io_uring, mounts, namespaces and
key rings fail with EPERM, as under Docker's seccomp profile. Its files and its network stay those of the caller.
"""
import argparse
import ctypes
import errno
import os
import platform
import struct
import sys

CAPABILITIES = "chown dac_override fowner fsetid kill setgid setuid setpcap net_bind_service net_raw sys_chroot mknod audit_write setfcap"
# io_uring's three calls, and those of the new mount API, have the same numbers everywhere.
COMMON_CALLS = range(425, 434)
CALLS = {"x86_64": dict(mount=165, umount2=166, unshare=272, setns=308, add_key=248, request_key=249, keyctl=250, userfaultfd=323),
         "aarch64": dict(mount=40, umount2=39, unshare=97, setns=268, add_key=217, request_key=218, keyctl=219, userfaultfd=282)}
PRIVATE_DEV = """
    new=$(mktemp -d)
    mount -t tmpfs -o mode=755 dev "$new"
    cp -a /dev/{null,zero,full,random,urandom,tty,fd,stdin,stdout,stderr} "$new"
    [ "$0" = no ] || mknod -m 666 "$new/fuse" c 10 229
    mkdir "$new"/{shm,pts}
    mount -t tmpfs -o size=64m shm "$new/shm"
    mount -t devpts -o ptmxmode=666 devpts "$new/pts"
    ln -s pts/ptmx "$new/ptmx"
    mount --move "$new" /dev
    rmdir "$new"
    exec "$@"
"""


def refuse_calls(numbers):
    load_number, jump_if_equal, give = 0x20, 0x15, 0x06
    refuse, allow = 0x50000 | errno.EPERM, 0x7fff0000
    set_seccomp, mode_filter = 22, 2
    steps = [(load_number, 0, 0, 0)]
    for number in numbers:
        steps += [(jump_if_equal, 0, 1, number), (give, 0, 0, refuse)]
    steps.append((give, 0, 0, allow))
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    if ctypes.CDLL(None, use_errno=True).prctl(set_seccomp, mode_filter, struct.pack("HP", len(steps), ctypes.addressof(code))) != 0:
        sys.exit(f"contained.py: cannot install the filter: {os.strerror(ctypes.get_errno())}")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--fuse", action="store_true", help="add /dev/fuse")
    parser.add_argument("--sys-admin", action="store_true", help="add CAP_SYS_ADMIN; a mount still fails, as under AppArmor")
    parser.add_argument("--mount", action="store_true", help="let mounts succeed, but still no namespaces")
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("command", nargs=argparse.REMAINDER)
    args = parser.parse_args()
    if not args.command:
        parser.error("give a command")
    if not args.inside:
        os.execvp("unshare", ["unshare", "--mount", "bash", "-ec", PRIVATE_DEV, "yes" if args.fuse else "no",
                              sys.executable, __file__, "--inside", *sys.argv[1:]])
    refuse_calls([*COMMON_CALLS, *(nr for name, nr in CALLS[platform.machine()].items() if not (args.mount and "mount" in name))])
    kept = CAPABILITIES.split() + ["sys_admin"] * args.sys_admin
    os.execvp("setpriv", ["setpriv", "--bounding-set=-all," + ",".join(f"+{name}" for name in kept), "--inh-caps=-all", *args.command])


if __name__ == "__main__":
    main()
