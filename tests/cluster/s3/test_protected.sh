# shellcheck shell=bash
# The flags of chattr in the S3 gateway and in pydaos, which have used the files just before.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests protection_in_python_and_s3 protection_in_rollback

protection_in_python_and_s3() {
	use_gateway
	PYTHONPATH=$helpers/s3:$(echo "$prefix"/lib64/python3*/site-packages) /usr/bin/python3 - <<-'END'
		import os, subprocess, unittest
		import fsspec
		from client import Client
		s3, fs, top = Client(os.environ["GATEWAYS"]), fsspec.filesystem("daos"), "tank/home/raw"
		for key in "fixed", "log", "sealed/old":
		    s3.put(f"/home/raw/{key}", b"one").ok()
		    assert fs.cat(f"{top}/{key}") == b"one"
		for flag, name in ("+i", "fixed"), ("+a", "log"), ("+i", "sealed"):
		    subprocess.run(["chattr", flag, f"{os.environ['MNT']}/raw/{name}"], check=True)
		for key in "fixed", "log", "sealed/old", "sealed/new":
		    replies = [s3.put(f"/home/raw/{key}", data) for data in (b"two", bytes(1 << 20))]
		    calls = [(fs.pipe, f"{top}/{key}", b"two")]
		    if key != "sealed/new":
		        replies.append(s3("DELETE", f"/home/raw/{key}"))
		        calls += [(fs.rm, f"{top}/{key}"), (fs.mv, f"{top}/{key}", f"{top}/moved")]
		    assert all(b"AccessDenied" in reply.body and b"immutable or append-only" in reply.body for reply in replies), (key, [reply.body for reply in replies])
		    for call in calls:
		        unittest.TestCase().assertRaises(PermissionError, *call)
		def append(key):
		    with fs.open(f"{top}/{key}", "ab") as file:
		        file.write(b"!")
		unittest.TestCase().assertRaises(PermissionError, append, "fixed")
		append("log")
		assert [fs.cat(f"{top}/{key}") for key in ("fixed", "log", "sealed/old")] == [b"one", b"one!", b"one"]
		os.mkdir(archive := f"{os.environ['MNT']}/raw/archive")
		subprocess.run(["chattr", "+a", archive], check=True)
		unittest.TestCase().assertRaises(PermissionError, fs.pipe, f"{top}/archive/by-pydaos", b"one")
		s3.put("/home/raw/archive/by-s3", b"one").ok()
	END
	[ "$(cd "$MNT/raw" && find . -type f | sort | xargs)" = "./archive/by-s3 ./fixed ./log ./sealed/old" ]
}

protection_in_rollback() { # an immutable object gets its ETag and metadata back, as the others do
	use_gateway
	PYTHONPATH=$helpers/s3 /usr/bin/python3 - <<-'END'
		import os, subprocess
		from client import Client
		s3, top, keys = Client(os.environ["GATEWAYS"]), f"{os.environ['MNT']}/back", ["fixed", "free"]
		def run(command):
		    subprocess.run(command.split(), check=True)
		def described():
		    return [(h["ETag"], h["x-amz-meta-m"]) for h in (s3("HEAD", f"/home/back/{key}").ok().headers for key in keys)]
		for key in keys:
		    s3.put(f"/home/back/{key}", bytes(100000), {"x-amz-meta-m": "1"}).ok()
		run(f"chattr +i {top}/fixed")
		before = described()
		run("daos container create-snap tank home --snap=sealed")
		run(f"chattr -i {top}/fixed")
		for key in keys:
		    with open(f"{top}/{key}", "r+") as file:
		        file.write("changed")
		run("daos container rollback tank home --snap=sealed --force")
		s3("HEAD", "/home/back/free")  # the gateway may learn of its eviction only now
		assert described() == before and [m for _, m in before] == ["1", "1"], (described(), before)
	END
	unmounted_for "$mnt" true
}
