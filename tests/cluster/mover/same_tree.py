"""Fail unless two trees are equal: same_tree.py A B [--part] [--links].

It compares names, types, data, link targets, modes, times and the extended attributes in "user.".
--part: B may lack entries, and its directories and temporary files do not count. --links: also the number of hard links.
"""
import filecmp
import os
import stat
import sys

part, links = "--part" in sys.argv, "--links" in sys.argv


def facts(path):
    st = os.lstat(path)
    found = {"mode": oct(st.st_mode), "mtime": st.st_mtime_ns}
    if stat.S_ISLNK(st.st_mode):
        return {**found, "target": os.readlink(path)}
    if links and stat.S_ISREG(st.st_mode):
        found["links"] = st.st_nlink
    return {**found, **{name: os.getxattr(path, name) for name in os.listxattr(path) if name.startswith("user.")}}


def compare(a, b):
    is_dir = stat.S_ISDIR(os.lstat(a).st_mode)
    assert (part and is_dir) or facts(a) == facts(b), (b, facts(a), facts(b))
    if stat.S_ISREG(os.lstat(a).st_mode):
        assert filecmp.cmp(a, b, shallow=False), b
    if not is_dir:
        return
    names = {name for name in os.listdir(b) if not (part and name.startswith(".daos-copy."))}
    assert part or names == set(os.listdir(a)), (b, names ^ set(os.listdir(a)))
    for name in names:
        compare(os.path.join(a, name), os.path.join(b, name))


filecmp.BUFSIZE = 1 << 20
compare(sys.argv[1], sys.argv[2])
