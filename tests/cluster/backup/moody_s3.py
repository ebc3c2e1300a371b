"""A small S3 server in memory that behaves as badly as S3 may: moody_s3.py PORT [DUMP].

It throttles, fails after status 200, cuts connections and sends short pages. Like a gateway to a file system, it refuses a key
that is also the prefix of another, and a part of a key above 255 bytes. It checks no signatures.
The bucket "hostile" has keys that are no safe paths. PUT /outage/N makes every request after the next N fail, until DELETE /outage.
Listings leave out the keys that end with "unlisted".
GET /dump/BUCKET returns a bucket as JSON. The bucket "stored" is loaded from the file DUMP.
The bucket "versioned" keeps versions, whose times all lie in one second, and goes on listing the prefixes of deleted objects.
Only the bucket "public" serves requests without a signature. GET /count returns the number of requests since the last one, without
those that have failed on purpose. While the bucket has the key "full", it refuses larger uploads, and removals make no room.
While it has the key "sealed", it refuses to read the state of a backup. Storing the key "archived" archives the manifests
that the bucket has. While it has the key "slow", it takes 50 uploads a second, and refuses a session token that is a past time.
While it has the key "forgetful", the answer to a completed upload is lost.
Reads ignore If-Match, and an object whose key ends with "replaced" turns to upper case when a read begins inside it.
"""
import hashlib
import json
import random
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, quote_plus, unquote, urlsplit

HOSTILE = ["p/good", "p/sub/good", "p/tab\there", "p/../escaped", "p/sub/../../../escaped", "p//empty", "p/./dot", "p/..",
           "p/" + "x" * 300, "p/both", "p/both/below", "p/.daos-name.0123", "p/folder/"]
buckets = {"bucket": {}, "versioned": {}, "public": {},
           "hostile": {key: (b"data", {"x-amz-meta-daos-name": "..%2Fescaped"}) for key in HOSTILE}}
buckets["hostile"]["p/folder/"] = b"", {}
if len(sys.argv) > 2:
    with open(sys.argv[2], encoding="ascii") as dump:
        buckets["stored"] = {key: (data.encode("latin-1"), meta) for key, (data, meta) in json.load(dump).items()}
uploads, outage, served, archived, last_upload = {}, [], [], set(), [0.0]
history = {}  # of each key in "versioned": its versions, oldest first; None is a deletion
TIME = "<LastModified>2020-06-01T00:00:00.000Z</LastModified>"
lock, rng = threading.Lock(), random.Random(1)


def etag(data):
    return f'"{hashlib.md5(data).hexdigest()}"'


def error(status, code):
    return status, f"<Error><Code>{code}</Code><Message>on purpose</Message></Error>".encode(), {}


def listing(objects, query):
    prefix, delimiter = query["prefix"], query.get("delimiter", "\0")
    ghosts = {key.rpartition("/")[0] + "/" for key in history} if objects is buckets["versioned"] and "delimiter" in query else set()
    names = sorted({prefix + "".join(key[len(prefix):].partition(delimiter)[:2]) for key in {*objects, *ghosts - {prefix}}
                    if key.startswith(prefix) and not key.endswith("unlisted")})
    names = [name for name in names if name > bytes.fromhex(query.get("continuation-token", "")).decode()]
    page = names[:min(int(query["max-keys"]), 1000 if objects is buckets["public"] else 5)]
    text = "".join(f"<CommonPrefixes><Prefix>{quote_plus(name)}</Prefix></CommonPrefixes>" if name.endswith(delimiter) and name != prefix
                   else f"<Contents><Key>{quote_plus(name)}</Key><Size>{len(objects[name][0])}</Size>{TIME}</Contents>" for name in page)
    if page != names:
        text += f"<NextContinuationToken>{page[-1].encode().hex()}</NextContinuationToken>"
    return page_of(text, page != names)


def page_of(text, truncated):
    return 200, f"<R><IsTruncated>{str(truncated).lower()}</IsTruncated>{text}<EncodingType>url</EncodingType></R>".encode(), {}


def versions(query):
    rows = [(key, str(nr)) for key in sorted(history) if key.startswith(query["prefix"]) for nr in reversed(range(len(history[key])))]
    if "key-marker" in query:
        rows = rows[rows.index((query["key-marker"], query["version-id-marker"])) + 1:]
    text = ""
    for key, nr in rows[:5]:
        tag = "Version" if history[key][int(nr)] else "DeleteMarker"
        text += f"<{tag}><Key>{quote_plus(key)}</Key><VersionId>{nr}</VersionId>{TIME}</{tag}>"
    if rows[5:]:
        text += f"<NextKeyMarker>{quote_plus(rows[4][0])}</NextKeyMarker><NextVersionIdMarker>{rows[4][1]}</NextVersionIdMarker>"
    return page_of(text, bool(rows[5:]))


def version_add(objects, key):
    if objects is not buckets["versioned"]:
        return {}
    history.setdefault(key, []).append(objects.get(key))
    return {"x-amz-version-id": len(history[key]) - 1}


def store(objects, key, data, meta):
    if any(other.startswith(key + "/") or key.startswith(other + "/") for other in objects) or \
            max(len(part.encode()) for part in key.split("/")) > 255:
        print("refused", key, file=sys.stderr, flush=True)
        return error(409, "Conflict")
    if "full" in objects and len(data) > 60000:
        return error(400, "XMinioAdminBucketQuotaExceeded")
    objects[key] = data, meta
    archived.discard(key)
    if key == "archived":
        archived.update(other for other in objects if "/manifest/" in other)
    return 200, f"<R><ETag>{etag(data)}</ETag></R>".encode(), {"ETag": etag(data), **version_add(objects, key)}


def span(data, header):
    first, last = map(int, header.removeprefix("bytes=").split("-"))
    return data[first:last + 1]


def answer(method, objects, key, query, headers, body):
    meta = {name.lower(): value for name, value in headers.items() if name.lower().startswith("x-amz-meta-")}
    if "slow" in objects and float(headers.get("x-amz-security-token", "inf")) < time.time():
        return error(403, "AccessDenied")
    if "slow" in objects and method == "PUT":
        if time.time() < last_upload[0] + 0.02:
            return error(503, "SlowDown")
        last_upload[0] = time.time()
    if "x-amz-copy-source" in headers:
        body = objects.get(unquote(headers["x-amz-copy-source"]).split("/", 2)[2], (None,))[0]
        if body is None or etag(body) != headers["x-amz-copy-source-if-match"]:
            return error(412, "PreconditionFailed")
        if rng.random() < 0.2:
            return error(200, "InternalError")
        body = span(body, headers.get("x-amz-copy-source-range", f"0-{len(body)}"))
    if "versions" in query and objects is buckets["versioned"]:
        return versions(query)
    if not key:
        return listing(objects, query) if "list-type" in query else error(501, "NotImplemented")
    if "uploads" in query:
        uploads[str(len(uploads))] = meta, {}
        return 200, f"<R><UploadId>{len(uploads) - 1}</UploadId></R>".encode(), {}
    if "uploadId" in query:
        meta, parts = uploads[query["uploadId"]]
        if "forgetful" in objects and method == "POST":
            answered = error(500, "InternalError") if parts else error(404, "NoSuchUpload")
            if parts:
                store(objects, key, b"".join(parts.pop(i) for i in sorted(parts)), meta)
            return answered
        if method == "PUT":
            parts[int(query["partNumber"])] = body
            return 200, f"<R><ETag>{etag(body)}</ETag></R>".encode(), {"ETag": etag(body)}
        return store(objects, key, b"".join(parts[i] for i in sorted(parts)), meta) if method == "POST" else (204, b"", {})
    if method == "PUT":
        return store(objects, key, body, meta)
    if method == "DELETE":
        objects.pop(key, None)
        return 204, b"", version_add(objects, key)
    if "versionId" in query:
        objects = {key: history[key][int(query["versionId"])]}
    if key.endswith("secret"):
        return error(403, "AccessDenied")
    if key not in objects:
        return error(404, "NoSuchKey")
    if key.endswith("state.json") and "sealed" in objects:
        return error(400, "KMS.DisabledException")
    if key in archived and method == "GET":
        return error(403, "InvalidObjectState")
    if key.endswith("replaced") and not headers.get("range", "bytes=0-").startswith("bytes=0-"):
        objects[key] = objects[key][0].upper(), objects[key][1]
    data, meta = objects[key]
    meta = {**meta, "ETag": etag(data), "Last-Modified": "Mon, 01 Jun 2020 00:00:00 GMT"}
    if objects is buckets["versioned"]:
        meta["x-amz-version-id"] = len(history[key]) - 1
    return (206, span(data, headers["range"]), meta) if "range" in headers else (200, data, meta)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def decide(self, body):
        url = urlsplit(self.path)
        bucket, _, key = unquote(url.path)[1:].partition("/")
        if bucket == "outage":
            outage[:] = [int(key)] if self.command == "PUT" else []
            return 200, b"", {}
        if bucket == "count":
            nr, served[:] = len(served), []
            return 200, str(nr).encode(), {}
        if bucket == "dump":
            objects = {name: (data.decode("latin-1"), meta) for name, (data, meta) in buckets[key].items()}
            return 200, json.dumps(objects, indent=1, sort_keys=True).encode() + b"\n", {}
        outage[:] = [left - 1 for left in outage]
        if (outage and outage[0] < 0) or (rng.random() < 0.03 and "authorization" in self.headers):
            return error(503, "SlowDown")
        if bucket not in buckets:
            return error(404, "NoSuchBucket")
        if "authorization" in self.headers:
            assert self.headers["x-amz-content-sha256"] in (hashlib.sha256(body).hexdigest(), "curl" in self.headers.get("user-agent", "")
                                                            and "UNSIGNED-PAYLOAD")
        elif bucket != "public":
            return error(403, "AccessDenied")
        served.append(key)
        query = {name: values[0] for name, values in parse_qs(url.query, keep_blank_values=True).items()}
        return answer(self.command, buckets[bucket], key, query, self.headers, body)

    def serve(self):
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        with lock:
            status, text, headers = self.decide(body)
            # A test expects the status of these, or counts them.
            spared = self.path.startswith(("/outage", "/dump", "/count", "/public")) or (outage and outage[0] < 0)
            self.close_connection = not spared and rng.random() < 0.02
        self.send_response(status)
        for name, value in {**headers, "Content-Length": len(text)}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(text[:len(text) // 2] if self.close_connection else text)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve

    def log_message(self, *args):
        pass


ThreadingHTTPServer.request_queue_size = 256
ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
