"""An S3 client that can also send what no SDK would. It shares no code with the gateway."""
import base64
import hashlib
import hmac
import http.client
import os
import time
import urllib.parse
import xml.etree.ElementTree as ET
import zlib

EMPTY = hashlib.sha256().hexdigest()


def quote(text, safe=""):
    return urllib.parse.quote(text, safe=safe, errors="surrogateescape")


def b64(raw):
    return base64.b64encode(raw).decode()


def crc32(data):
    return b64(zlib.crc32(data).to_bytes(4, "big"))


def md5(data):
    return f'"{hashlib.md5(data).hexdigest()}"'


class Reply:
    def __init__(self, response):
        self.status, self.headers, self.body = response.status, response.headers, response.read()

    def all(self, path):
        return [e.text or "" for e in ET.fromstring(self.body).findall("/".join("{*}" + name for name in path.split("/")))]

    def one(self, path):
        return (self.all(path) or [None])[0]

    def ok(self):
        assert self.status < 300 and b"<Error><Code>" not in self.body[:200], (self.status, self.body[:400])
        return self

    def fails(self, status, code):
        assert (self.status, self.one("Code")) == (status, code), (self.status, self.body[:400])


class Client:
    def __init__(self, port, key=None, secret=None):
        self.port, self.host = int(port), f"127.0.0.1:{port}"
        self.key, self.secret = key or os.environ["AWS_ACCESS_KEY_ID"], secret or os.environ["AWS_SECRET_ACCESS_KEY"]
        self.skew = 0
        self.date = self.scope = self.signature = None

    def sign(self, kind, lines):
        key = ("AWS4" + self.secret).encode()
        for part in self.scope.split("/"):
            key = hmac.digest(key, part.encode(), "sha256")
        self.signature = hmac.digest(key, f"AWS4-HMAC-SHA256{kind}\n{self.date}\n{self.scope}\n{lines}".encode(), "sha256").hex()
        return self.signature

    def begin(self):
        self.date = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(time.time() + self.skew))
        self.scope = f"{self.date[:8]}/us-east-1/s3/aws4_request"

    def sign_request(self, method, path, query, headers, payload):
        """Returns the request's target."""
        query = "&".join(f"{k}={v}" for k, v in sorted((quote(k), quote(str(v))) for k, v in query.items()))
        lines = "".join(f"{k}:{' '.join(str(v).split())}\n" for k, v in sorted(headers.items()))
        text = "\n".join([method, quote(path, "/"), query, lines, ";".join(sorted(headers)), payload])
        self.sign("", hashlib.sha256(text.encode()).hexdigest())
        return quote(path, "/") + ("?" + query if query else "")

    def prepare(self, method, path, query=None, headers=None, body=b""):
        self.begin()
        headers = {"host": self.host, "x-amz-date": self.date, "x-amz-content-sha256": hashlib.sha256(body).hexdigest(), **(headers or {})}
        target = self.sign_request(method, path, query or {}, headers, headers["x-amz-content-sha256"])
        headers["authorization"] = (f"AWS4-HMAC-SHA256 Credential={self.key}/{self.scope}, SignedHeaders={';'.join(sorted(headers))}, "
                                    f"Signature={self.signature}")
        return target, headers

    def presign(self, method, path, expires, more=None):
        self.begin()
        query = {"X-Amz-Algorithm": "AWS4-HMAC-SHA256", "X-Amz-Credential": f"{self.key}/{self.scope}", "X-Amz-Date": self.date,
                 "X-Amz-Expires": expires, "X-Amz-SignedHeaders": "host", **(more or {})}
        return self.sign_request(method, path, query, {"host": self.host}, "UNSIGNED-PAYLOAD") + "&X-Amz-Signature=" + self.signature

    def connect(self):
        return http.client.HTTPConnection("127.0.0.1", self.port, timeout=120)

    def raw(self, method, target, headers=None, body=b""):
        connection = self.connect()
        connection.request(method, target, body, headers or {})
        return Reply(connection.getresponse())

    def __call__(self, method, path, query=None, headers=None, body=b""):
        return self.raw(method, *self.prepare(method, path, query, headers, body), body)

    def half(self, method, path, query, body):
        """Send half of the body, and return the connection."""
        target, headers = self.prepare(method, path, query, {"content-length": len(body)}, body)
        connection = self.connect()
        connection.request(method, target, body[:len(body) // 2], headers)
        return connection

    def chunked(self, path, data, signed, checksum=None, edit=lambda body: body, declared=None):
        kind = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD" if signed else "STREAMING-UNSIGNED-PAYLOAD"
        headers = {"x-amz-content-sha256": kind + ("-TRAILER" if checksum else ""), "content-encoding": "aws-chunked",
                   "x-amz-decoded-content-length": len(data) if declared is None else declared}
        if checksum:
            headers["x-amz-trailer"] = "x-amz-checksum-crc32"
        target, headers = self.prepare("PUT", path, None, headers)
        body = b""
        for chunk in [data[i:i + 65536] for i in range(0, len(data), 65536)] + [b""]:
            lines = f"{self.signature}\n{EMPTY}\n{hashlib.sha256(chunk).hexdigest()}"
            body += f"{len(chunk):x}{';chunk-signature=' + self.sign('-PAYLOAD', lines) if signed else ''}\r\n".encode()
            body += chunk + b"\r\n" if chunk else b""
        if checksum:
            line = f"x-amz-checksum-crc32:{checksum}"
            lines = f"{self.signature}\n{hashlib.sha256(line.encode() + bytes([10])).hexdigest()}"
            body += (line + "\r\n" + (f"x-amz-trailer-signature:{self.sign('-TRAILER', lines)}\r\n" if signed else "")).encode()
        return self.raw("PUT", target, headers, edit(body + b"\r\n"))

    def get(self, path):
        return self("GET", path).ok().body

    def put(self, path, body, headers=None):
        return self("PUT", path, None, headers, body)

    def upload(self, path, headers=None):
        return self("POST", path, {"uploads": ""}, headers).ok().one("UploadId")

    def part(self, path, upload, number, body, headers=None):
        return self("PUT", path, {"uploadId": upload, "partNumber": number}, headers, body)

    def complete(self, path, upload, parts, headers=None):
        body = "".join(f"<Part><PartNumber>{n}</PartNumber><ETag>{md5(data)}</ETag></Part>" for n, data in parts.items())
        return self("POST", path, {"uploadId": upload}, headers, f"<CompleteMultipartUpload>{body}</CompleteMultipartUpload>".encode())
