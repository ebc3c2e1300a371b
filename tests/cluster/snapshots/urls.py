"""urls.py CONTAINER: pydaos reads /text, which was "old" in the snapshot "then" and is "new" now."""

import errno
import pickle
import subprocess
import sys

import fsspec

cont = sys.argv[1]
fs = fsspec.filesystem("daos")


def error_of(call, *args):
    try:
        call(*args)
    except OSError as error:
        return error.errno
    return 0


assert fs.cat(f"daos://tank/{cont}/text") == b"new\n"
with fsspec.open(f"daos://tank/{cont}@then/text") as file:
    assert pickle.loads(pickle.dumps(file)).read() == file.read() == b"old\n"
assert fs.glob(f"tank/{cont}@then/te*") == [f"tank/{cont}@then/text"]
assert error_of(fs.pipe, f"tank/{cont}@then/text", b"x") == errno.EROFS
assert error_of(fs.rm_file, f"tank/{cont}@then/text") == errno.EROFS
assert error_of(fs.cat_file, f"tank/{cont}@never/text") == errno.ENXIO
assert error_of(fs.cat_file, f"tank/{cont}@/text") == errno.EINVAL
subprocess.run(["daos", "container", "destroy-snap", "tank", cont, "--snap=then"], check=True)
while (number := error_of(fs.cat_file, f"tank/{cont}@then/text")) == 0:
    assert fs.cat_file(f"tank/{cont}@then/text") == b"old\n"
assert number == errno.ESTALE, number
