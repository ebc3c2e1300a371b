"""in_image.py write|read: use libdfs, pydaos and S3 in the image. A later container must read what an earlier one has written."""
import os
import subprocess
import sys

import pydaos
from client import Client

s3 = Client(os.environ["AWS_ENDPOINT_URL"].rpartition(":")[2])
if sys.argv[1] == "write":
    s3("PUT", "/home/file", body=b"by S3").ok()
    subprocess.run(["daos", "container", "create", "--type=PYTHON", "tank", "results"], check=True)
    with pydaos.DCont("tank", "results") as container:
        container.dict("losses", {"first": "0.9"})
assert s3("GET", "/home/file").ok().body == b"by S3"
with pydaos.DCont("tank", "results") as container:
    assert container["losses"]["first"] == b"0.9"
subprocess.run(["daos", "filesystem", "copy", "--src", "daos://tank/home/file", "--dst", "/tmp"], check=True)
with open("/tmp/file") as file:
    assert file.read() == "by S3"
