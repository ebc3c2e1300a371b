"""The URLs that boto3 presigns by default, at a gateway with --domain s3.test."""
import os
import re
import unittest
from urllib.parse import urlsplit

import boto3
from client import Client

sdk = boto3.client("s3", endpoint_url=os.environ["AWS_ENDPOINT_URL"])
s3 = Client(os.environ["GATEWAYS"].split()[0])


def url(operation: str, life: int = 3600, **parameters: object) -> str:
    parts = urlsplit(sdk.generate_presigned_url(operation, {"Bucket": "home", **parameters}, life))
    assert "AWSAccessKeyId=" in parts.query
    return f"{parts.path}?{parts.query}"


class Presigned(unittest.TestCase):
    def test_objects(self) -> None:
        key = "url/a +ü~%2F?&"
        for headers in {}, {"Content-Type": "a/b", "x-amz-meta-c": "d e"}:
            s3.raw("PUT", url("put_object", Key=key, ContentType="a/b", Metadata={"c": "d e"}), headers, b"data").ok()
            reply = s3.raw("GET", url("get_object", 30 * 86400, Key=key, ResponseContentDisposition='inline; filename="a b"')).ok()
            self.assertEqual((reply.body, reply.headers["Content-Type"], reply.headers["x-amz-meta-c"]), (b"data", "a/b", "d e"))
        s3.raw("HEAD", url("head_object", Key=key).removeprefix("/home"), {"Host": "home.s3.test"}).ok()
        s3.raw("DELETE", url("delete_object", Key=key)).ok()
        s3("GET", f"/home/{key}").fails(404, "NoSuchKey")

    def test_blank_values(self) -> None:
        put = url("put_object", Key="url/blank", ContentType="a/b ", Metadata={"c": " d  e\t", "f": " "})
        for headers in {}, {"Content-Type": "a/b ", "x-amz-meta-c": "d  e"}:
            s3.raw("PUT", put, headers, b"data").ok()
        get = url("get_object", Key="url/blank", ResponseCacheControl="", ResponseContentLanguage="en")
        reply = s3.raw("GET", get).ok()
        self.assertEqual((reply.body, reply.headers["Content-Type"], reply.headers["x-amz-meta-c"]), (b"data", "a/b", "d  e"))
        s3.raw("GET", get.replace("control=", "control=x")).fails(403, "SignatureDoesNotMatch")

    def test_removed_subresource(self) -> None:
        for name in "acl", "tagging", "torrent":
            s3.raw("GET", url(f"get_object_{name}", Key="url/k").replace(f"?{name}&", "?")).fails(403, "SignatureDoesNotMatch")

    def test_removed_parameter(self) -> None:
        s3.put("/home/url/private", b"data").ok()
        for operation in "list_objects", "list_objects_v2", "list_object_versions", "list_multipart_uploads":
            given = url(operation, Prefix="public/")
            for sent in given, re.sub("(prefix|encoding-type|list-type)=[^&]*&", "", given):
                reply = s3.raw("GET", sent)
                reply.fails(403, "AccessDenied")
                self.assertIn(b"s3v4", reply.body)
        s3.raw("DELETE", url("delete_bucket_encryption").replace("?encryption&", "?")).fails(403, "AccessDenied")
        attributes = url("get_object_attributes", Key="url/private", ObjectAttributes=["ETag"])
        s3.raw("GET", attributes.replace("?attributes&", "?")).fails(403, "AccessDenied")

    def test_form(self) -> None:
        reply = s3.raw("POST", "/home", {"Content-Type": "multipart/form-data; boundary=x"}, b"--x--")
        reply.fails(403, "AccessDenied")
        self.assertIn(b"Presign a PUT", reply.body)

    def test_parts(self) -> None:
        upload = s3.raw("POST", url("create_multipart_upload", Key="url/parts")).ok().one("UploadId")
        s3.raw("PUT", url("upload_part", Key="url/parts", UploadId=upload, PartNumber=1), None, b"data").ok()
        s3.complete("/home/url/parts", upload, {1: b"data"}).ok()

    def test_refusals(self) -> None:
        good = url("put_object", Key="url/k", Metadata={"a": "1", "b": "2"})
        for altered in (good.replace("/k?", "/j?"), good.replace("Expires=", "Expires=1"), good.replace("Signature=", "Signature=A"),
                        good.replace("&x-amz-meta-b=2", ""), good + "&tagging", good + "&x-amz-copy-source=home/x"):
            s3.raw("PUT", altered).fails(403, "SignatureDoesNotMatch")
        s3.raw("DELETE", good).fails(403, "SignatureDoesNotMatch")
        s3.raw("PUT", good, {"x-amz-copy-source": "home/x"}).fails(403, "SignatureDoesNotMatch")
        s3.raw("PUT", good, {"x-amz-meta-a": "3"}).fails(403, "AccessDenied")
        for bad in (url("put_object", -5, Key="url/k"), good + "&Expires=9999999999", good + "&more", good.replace("Signature", "S"),
                    good.replace("&x-amz-meta-b=", "%0Ax-amz-meta-b:")):
            s3.raw("PUT", bad).fails(403, "AccessDenied")
        s3("GET", "/home/url/k").fails(404, "NoSuchKey")
        s3.raw("PUT", good).ok()


if __name__ == "__main__":
    unittest.main()
