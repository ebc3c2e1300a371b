"""with_boto3.py FILE: transfers of a large file and of small objects, with each checksum that this boto3 can compute."""
import io
import os
import sys
from pathlib import Path

import boto3
import botocore.httpchecksum

s3 = boto3.client("s3", endpoint_url=os.environ["AWS_ENDPOINT_URL"])
data = Path(sys.argv[1]).read_bytes()
algorithms = [name.upper() for name in ("crc32", "crc32c", "crc64nvme", "sha1", "sha256") if name in botocore.httpchecksum._CHECKSUM_CLS]
print(boto3.__version__, *algorithms)
for algorithm in [None] + algorithms:
    options = {"ChecksumAlgorithm": algorithm} if algorithm else {}
    for body in b"", data[:1001], data[:3000001]:
        s3.put_object(Bucket="home", Key="boto3/small", Body=body, Metadata={"a": "b"}, **options)
        reply = s3.get_object(Bucket="home", Key="boto3/small", ChecksumMode="ENABLED")
        assert reply["Body"].read() == body and reply["Metadata"] == {"a": "b"} and "ContentEncoding" not in reply
        assert not algorithm or reply["Checksum" + algorithm]
    s3.upload_file(sys.argv[1], "home", "boto3/large", ExtraArgs=options)
    assert s3.get_object(Bucket="home", Key="boto3/large", ChecksumMode="ENABLED")["Body"].read() == data
s3.copy({"Bucket": "home", "Key": "boto3/large"}, "home", "boto3/copy")
s3.download_fileobj("home", "boto3/copy", back := io.BytesIO())
assert back.getvalue() == data
pages = s3.get_paginator("list_objects_v2").paginate(Bucket="home", Prefix="boto3/", PaginationConfig={"PageSize": 2})
assert [item["Key"] for page in pages for item in page["Contents"]] == ["boto3/copy", "boto3/large", "boto3/small"]
