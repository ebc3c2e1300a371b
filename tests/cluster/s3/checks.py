"""checks.py NAME ARGUMENT...: one check of test_s3.sh. Bucket "home" is mounted at $MNT, and $GATEWAYS has the gateways' ports."""
import concurrent.futures
import glob
import hashlib
import http.client
import os
import random
import signal
import socket
import subprocess
import sys
import time
import urllib.parse
from pathlib import Path

from client import Client, Reply, b64, crc32, md5

MIB = 1 << 20
PORTS = os.environ["GATEWAYS"].split()
s3, other = Client(PORTS[0]), Client(PORTS[-1])
mnt = Path(os.environ["MNT"])
rng = random.Random(52)


def eventually(condition):
    end = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.05)


def staged():
    return glob.glob(f"{mnt}/.daos-s3.*/[tu].*")


def undeleted() -> None:
    def container(verb: str, *more: str) -> None:
        subprocess.run(["daos", "container", verb, "tank", "kept", *more], check=True)

    s3("PUT", "/kept").ok()
    container("set-prop", "protect:on")
    s3("DELETE", "/kept").fails(403, "AccessDenied")
    container("set-prop", "protect:off")
    s3("DELETE", "/kept").ok()
    container("undelete")
    s3.put("/kept/key", b"data").ok()
    container("destroy", "--force")
    assert "kept" not in s3("GET", "/").all("Buckets/Bucket/Name")
    eventually(lambda: s3("GET", "/kept/key").status == 404)
    s3("PUT", "/kept").ok()
    s3("GET", "/kept/key").fails(404, "NoSuchKey")
    container("undelete", "--label=former")
    assert s3.get("/former/key") == b"data"


def objects():
    for size in 0, 1, 32768, 32769, MIB, 2 * MIB + 1:
        data = rng.randbytes(size)
        assert s3.put(f"/home/o/{size}", data, {"x-amz-meta-a": "b c", "content-type": "x/y"}).ok().headers["etag"] == md5(data)
        reply = other("GET", f"/home/o/{size}").ok()
        assert (reply.body, reply.headers["etag"], reply.headers["x-amz-meta-a"]) == (data, md5(data), "b c")
        assert (mnt / f"o/{size}").read_bytes() == data
    assert s3("GET", f"/home/o/{size}", None, {"range": "bytes=5-"}).body == data[5:]
    assert s3("GET", f"/home/o/{size}", None, {"range": "bytes=-7"}).body == data[-7:]
    s3("GET", "/home/o/1", None, {"range": "bytes=1-"}).fails(416, "InvalidRange")
    s3.put("/home/o/copy", b"", {"x-amz-copy-source": f"home/o/{size}"}).ok()
    assert s3.get("/home/o/copy") == data and s3("HEAD", "/home/o/copy").headers["content-type"] == "x/y"
    assert s3.raw("GET", s3.presign("GET", "/home/o/copy", 600)).body == data
    s3("PUT", "/home/o/copy", {"tagging": ""}, None, b"<Tagging><TagSet><Tag><Key>k</Key><Value>&lt;</Value></Tag></TagSet></Tagging>").ok()
    assert s3("GET", "/home/o/copy", {"tagging": ""}).all("TagSet/Tag/Value") == ["<"]
    assert s3("GET", "/home/o/copy", None, {"if-none-match": md5(data)}).status == 304
    keys = s3("GET", "/home", {"prefix": "o/"}).all("Contents/Key")
    body = "<Delete>" + "".join(f"<Object><Key>{key}</Key></Object>" for key in keys) + "</Delete>"
    assert s3("POST", "/home", {"delete": ""}, None, body.encode()).all("Deleted/Key") == keys and len(keys) == 7
    assert not (mnt / "o").exists() and not staged()


def shared_files():
    for size in 10, 100000, 2 * MIB:
        file = mnt / f"job/{size}"
        file.parent.mkdir(exist_ok=True)
        s3.put(f"/home/job/{size}", bytes(size), {"x-amz-meta-md5": "old", "x-amz-checksum-crc32": crc32(bytes(size))}).ok()
        etags, was = {md5(bytes(size))}, file.stat()
        assert s3("GET", f"/home/job/{size}").ok().headers["etag"] in etags
        for set_time_back in False, True, True:
            data = rng.randbytes(size)
            with file.open("r+b") as stream:
                stream.write(data)
            if set_time_back:
                os.utime(file, ns=(was.st_atime_ns, was.st_mtime_ns))
            reply = s3("GET", f"/home/job/{size}", None, {"x-amz-checksum-mode": "ENABLED"}).ok()
            assert reply.body == data and reply.headers["etag"] not in etags and "x-amz-checksum-crc32" not in reply.headers
            assert set_time_back or "x-amz-meta-md5" not in reply.headers
            assert s3("GET", "/home", {"prefix": f"job/{size}"}).one("Contents/ETag") == reply.headers["etag"]
            etags.add(reply.headers["etag"])
        os.link(file, mnt / "job/link")
        assert s3.get("/home/job/link") == data
        s3.put("/home/job/link", b"new").ok()
        assert file.read_bytes() == data and file.stat().st_nlink == 1
        for name in size, "link":
            s3("DELETE", f"/home/job/{name}").ok()
    assert not os.listdir(mnt / "job"), "a program's directory stays"
    subprocess.run(["setfacl", "-d", "-m", "u:1234:rw", mnt / "job"], check=True)
    for size in 10, 2 * MIB, 100000:
        s3.put("/home/job/acl", bytes(size)).ok()
        assert b"user:1234:rw-\n" in subprocess.check_output(["getfacl", "-pn", mnt / "job/acl"])
    # An upload is invisible until it has ended.
    data = rng.randbytes(4 * MIB + 2)
    connection = s3.half("PUT", "/home/job/acl", None, data)
    eventually(staged)
    with (mnt / "job/acl").open("rb") as old:
        assert os.listdir(mnt / "job") == ["acl"] and s3.get("/home/job/acl") == bytes(size)
        connection.send(data[len(data) // 2:])
        Reply(connection.getresponse()).ok()
        assert old.read() == bytes(size) and (mnt / "job/acl").read_bytes() == data


def kept_directories():
    """A directory that a program has changed must not vanish, and then return with the default permissions."""
    for name, command, stays in (("plain", ["true"], False), ("mode", ["chmod", "700"], True), ("group", ["chgrp", str(os.getgid())], True),
                                 ("acl", ["setfacl", "-d", "-m", "u:1234:rw"], True), ("time", ["touch"], True)):
        directory = mnt / "kept" / name
        s3.put(f"/home/kept/{name}/a", b"1").ok()
        subprocess.run([*command, directory], check=True)
        (directory / "b").write_text("2")
        s3.put(f"/home/kept/{name}/", b"").ok()
        for key in "", "a", "b":
            s3("DELETE", f"/home/kept/{name}/{key}").ok()
        assert directory.exists() == stays, name
        s3.put(f"/home/kept/{name}/", b"").ok()
        s3("DELETE", f"/home/kept/{name}/").ok()
        assert not (mnt / "kept").exists(), name


def cached_directories(pid):
    """The gateway has cached the directories of a key when a program changes them."""
    key = "/home/deep/a/b/f"

    def cache(data):
        s3.put(key, data).ok()
        for _ in range(20):
            assert s3.get(key) == data

    cache(b"first")
    os.rename(mnt / "deep/a", mnt / "deep/old")
    s3("GET", key).fails(404, "NoSuchKey")
    cache(b"second")
    assert (mnt / "deep/old/b/f").read_bytes() == b"first"
    s3("DELETE", key).ok()
    assert os.listdir(mnt / "deep") == ["old"]
    cache(b"third")
    os.kill(int(pid), signal.SIGSTOP)
    try:
        os.rename(mnt / "deep/a/b", mnt / "deep/a/old")
        os.rename(mnt / "deep/old/b", mnt / "deep/a/b")
    finally:
        os.kill(int(pid), signal.SIGCONT)
    assert s3.get(key) == b"first"


def new_label():
    """Steady requests keep the container open while another one takes its label."""
    s3("PUT", "/current").ok()
    s3.put("/current/old", b"1").ok()
    script = "daos container set-prop tank current label:archive && daos container create --type=POSIX tank current && sleep 1"
    with subprocess.Popen(script, shell=True) as commands:
        while commands.poll() is None:
            s3("HEAD", "/current")
            time.sleep(0.2)
    assert commands.returncode == 0
    s3.put("/current/new", b"2").ok()
    assert [s3("GET", bucket).all("Contents/Key") for bucket in ("/archive", "/current")] == [["old"], ["new"]]


def caching_mount(path):
    directory = Path(path) / "cached"
    directory.mkdir()
    for i, size in enumerate([10, 100000, 2 * MIB] * 2):
        data = rng.randbytes(size)
        (directory / str(i)).write_bytes(data)
        assert s3.get(f"/home/cached/{i}") == data
        assert len(s3("GET", "/home", {"prefix": "cached/"}).all("Contents/Key")) == i + 1
        s3.put(f"/home/cached/{i}", data[::-1]).ok()
        eventually(lambda: (directory / str(i)).read_bytes() == data[::-1])


def changed_while_read():
    file = mnt / "changing"
    data = rng.randbytes(48 * MIB + 1)
    assert s3.put("/home/changing", data).ok().headers["etag"] == md5(data)
    s3.put("/home/changing", data[::-1], {"x-amz-checksum-crc32": crc32(data)}).fails(400, "BadDigest")
    assert s3.get("/home/changing") == data
    connection = s3.connect()
    target, headers = s3.prepare("GET", "/home/changing")
    connection.request("GET", target, None, headers)
    response = connection.getresponse()
    with file.open("r+b") as stream:
        stream.write(b"x")
    try:
        response.read()
    except http.client.IncompleteRead:
        return file.unlink()
    raise AssertionError("the reply looks whole")


def bad_keys():
    (mnt / "k/dir").mkdir(parents=True)
    (mnt / "k/dir/file").write_text("kept")
    (mnt / "k/up").symlink_to("dir")
    (mnt / "k/link").symlink_to("dir/file")
    os.mkfifo(mnt / "k/fifo")
    for key in "../x", "k/../x", "k/./x", "k//x", "/x", "k/..", f".daos-s3.{os.getuid()}/x":
        for method in "GET", "PUT", "DELETE":
            s3(method, "/home/" + key).fails(400, "InvalidArgument")
        s3.put("/home/x", b"", {"x-amz-copy-source": "home/" + key}).fails(400, "InvalidArgument")
        assert not s3("GET", "/home", {"prefix": key + "/"}).ok().all("Contents/Key")
    target, headers = s3.prepare("GET", "/home/k/../x")
    s3.raw("GET", target.replace("/../", "%2F%2e%2E%2f"), headers).fails(400, "InvalidArgument")
    for target in "/home/a%00b", "/home/a%2", "/home?prefix=%zz":
        s3.raw("GET", target).fails(400, "InvalidURI")
    for key in "k/" + "x" * 256, "x/" * 512 + "x":
        s3.put("/home/" + key, b"").fails(400, "KeyTooLongError")
    for key in "k/dir", "k/dir/file/x", "k/dir/file/", "k/up/file", "k/link", "k/fifo":
        for size in (0,) if key.endswith("/") else (3, 100000, 2 * MIB):
            s3.put("/home/" + key, bytes(size)).fails(400, "InvalidRequest")
        s3("GET", "/home/" + key).fails(404, "NoSuchKey")
        s3("DELETE", "/home/" + key).ok()
    s3.put("/home/k/new/", b"data").fails(400, "InvalidRequest")
    assert (mnt / "k/link").read_text() == "kept" and sorted(os.listdir(mnt / "k")) == ["dir", "fifo", "link", "up"] and not staged()
    names = sorted(["k/dir/file", "k/<a>&\"b\" +%", "k/line\nbreak\r", "k/ü", "k/" + "x" * 255])
    for name in names[:1] + names[2:]:
        s3.put("/home/" + name, b"1").ok()
    assert s3("GET", "/home", {"prefix": "k/"}).all("Contents/Key") == names
    s3.put("/home/plus/a b+c", b"space").ok()
    s3.put("/home/plus/copy", b"", {"x-amz-copy-source": "home/plus/a+b%2Bc"}).ok()
    assert s3.get("/home/plus/copy") == b"space"
    s3.put("/home/plus/copy", b"", {"x-amz-copy-source": "home/plus/a%2Bb%2Bc"}).fails(404, "NoSuchKey")
    s3.put("/home/plus/a+b+c", b"plus").ok()
    s3.put("/home/plus/copy", b"", {"x-amz-copy-source": "home/plus/a+b%2Bc"}).ok()
    assert s3.get("/home/plus/copy") == b"plus"
    (mnt / "k/\x01\udcff").write_text("odd")
    assert s3("GET", "/home", {"prefix": "k/"}).one("Contents/Key") == "k/\ufffd\ufffd"
    assert s3("GET", "/home", {"prefix": "k/", "encoding-type": "url"}).one("Contents/Key") == "k/%01%FF"
    assert s3.get("/home/k/\x01\udcff") == b"odd"


def bad_bodies():
    for size in 1000, MIB + 70000:
        old, new, path = rng.randbytes(size), rng.randbytes(size), "/home/body"
        for signed, checksum in (True, None), (True, crc32(old)), (False, crc32(old)):
            s3("DELETE", path).ok()
            s3.chunked(path, old, signed, checksum).ok()
            assert s3.get(path) == old
        s3.put(path, new, {"content-md5": b64(hashlib.md5(old).digest())}).fails(400, "BadDigest")
        s3.put(path, new, {"x-amz-checksum-sha1": b64(hashlib.sha1(old).digest())}).fails(400, "BadDigest")
        s3.put(path, new, {"x-amz-content-sha256": hashlib.sha256(old).hexdigest()}).fails(400, "XAmzContentSHA256Mismatch")
        s3.chunked(path, new, False, crc32(old)).fails(400, "BadDigest")
        s3.chunked(path, new, True, None, lambda body: body.replace(new[-20:], bytes(20))).fails(403, "SignatureDoesNotMatch")
        s3.chunked(path, new, True, crc32(new), lambda body: body[:body.index(b"x-amz-trailer")]).fails(403, "SignatureDoesNotMatch")
        s3.chunked(path, new, False, crc32(new), lambda body: body[:body.index(b"x-amz-check")]).fails(400, "MalformedTrailerError")
        s3.chunked(path, new, True, None, lambda body: body[:-200]).fails(400, "IncompleteBody")
        for declared in 0, size - 1, size + 1:
            s3.chunked(path, new, True, declared=declared).fails(400, "IncompleteBody")
        s3("PUT", path, {"retention": ""}, None, new).fails(501, "NotImplemented")
        s3.put(path, new, {"x-amz-server-side-encryption": "AES256"}).fails(501, "NotImplemented")
        s3.half("PUT", path, None, new * 3).close()
        assert s3.get(path) == old
    eventually(lambda: not staged())
    s3.put(path, b"", {"content-length": (5 << 30) + 1, "expect": "100-continue"}).fails(400, "EntityTooLarge")
    s3.put(path, b"", {"x-amz-meta-a": "x" * 9000}).fails(400, "MetadataTooLarge")
    s3("GET", path, None, {"a": "x" * 40000}).fails(400, "RequestHeaderSectionTooLarge")
    for body in b"<Delete>", b"<a>" * 9 + b"</a>" * 9, b'<!DOCTYPE d [<!ENTITY e "body">]><Delete><Object><Key>&e;</Key></Object></Delete>':
        s3("POST", "/home", {"delete": ""}, None, body).fails(400, "MalformedXML")
    s3("POST", "/home", {"delete": ""}, None, bytes(4 * MIB + 1)).fails(400, "MaxMessageLengthExceeded")
    for name, code in {"policy": "NoSuchBucketPolicy", "lifecycle": "NoSuchLifecycleConfiguration",
                       "encryption": "ServerSideEncryptionConfigurationNotFoundError",
                       "object-lock": "ObjectLockConfigurationNotFoundError"}.items():
        s3("GET", "/home", {name: ""}).fails(404, code)
        s3("GET", "/nosuch", {name: ""}).fails(404, "NoSuchBucket")
        s3("DELETE", "/home", {name: ""}).fails(501, "NotImplemented")
    assert s3.get(path) == old


def signatures():
    s3.put("/home/signed", b"1").ok()
    s3.raw("GET", "/home/signed").fails(403, "AccessDenied")
    Client(s3.port, None, "wrong")("GET", "/home/signed").fails(403, "SignatureDoesNotMatch")
    Client(s3.port, "UNKNOWN")("GET", "/home/signed").fails(403, "InvalidAccessKeyId")
    target, headers = s3.prepare("PUT", "/home/signed")
    s3.raw("PUT", target, {**headers, "x-amz-copy-source": "home/other"}).fails(403, "AccessDenied")
    s3.raw("DELETE", s3.presign("GET", "/home/signed", 600)).fails(403, "SignatureDoesNotMatch")
    s3.raw("PUT", s3.presign("PUT", "/home/signed2", 600, {"X-Amz-Copy-Source": "home/signed"})).ok()
    assert s3.get("/home/signed2") == b"1"
    s3.skew = -1000
    s3("GET", "/home/signed").fails(403, "RequestTimeTooSkewed")
    s3.raw("GET", s3.presign("GET", "/home/signed", 900)).fails(403, "AccessDenied")
    s3.raw("GET", s3.presign("GET", "/home/signed", -2000)).fails(403, "AccessDenied")
    assert s3.raw("GET", s3.presign("GET", "/home/signed", 2000)).body == b"1"
    s3.skew = 0
    assert s3("GET", "/signed", None, {"host": "home.s3.test:1"}).body == b"1"


def counter():
    """Writers on two gateways increment a number by conditional writes. No increment may be lost."""
    def increment(i):
        client = Client(PORTS[i % len(PORTS)])
        while True:
            reply = client("GET", "/home/counter")
            number = 0 if reply.status == 404 else int(reply.ok().body)
            condition = {"if-match": reply.headers["etag"]} if number else {"if-none-match": "*"}
            reply = client.put("/home/counter", str(number + 1).rjust(40000 if i % 3 == 0 else 1).encode(), condition)
            if reply.status != 412:
                return reply.ok()
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(increment, range(24)))
    assert int(s3.get("/home/counter")) == 24


def pages(query, version):
    found, more = [], {}
    while True:
        reply = rng.choice([s3, other])("GET", "/home", {**query, **more, "encoding-type": "url", "list-type": version}).ok()
        found += sorted(map(urllib.parse.unquote, reply.all("Contents/Key") + reply.all("CommonPrefixes/Prefix")))
        if reply.one("IsTruncated") == "false":
            return found
        more = ({"continuation-token": reply.one("NextContinuationToken")} if version == 2
                else {"marker": urllib.parse.unquote(reply.one("NextMarker"))})


def listings(wide_nr):
    keys = set()
    while len(keys) < 40:
        key = "l/" + "".join(rng.choice(["a", "b", "a-", "a0", "é"]) + "/" for _ in range(rng.randrange(3)))
        key += rng.choice(["", "a.", "c", "a-b"])
        keys.add(key)
        s3.put("/home/" + key, b"").ok()
    if int(wide_nr) > 0:
        (mnt / "l/wide").mkdir()
    for key in (f"l/wide/{i}" for i in range(int(wide_nr))):
        (mnt / key).touch()
        keys.add(key)
    for i in range(30):
        sample = rng.choice(sorted(key for key in keys if "wide" not in key))
        prefix, delimiter = (sample[:rng.randrange(2, len(sample) + 1)], rng.choice(["", "/", "/", "-", "/a"])) if i > 1 else ("l/", "")
        after, version = rng.choice(["", "", rng.choice(sorted(keys))[:rng.randrange(2, 9)]]) if i > 1 else "", i % 2 + 1
        expected = set()
        for key in (key for key in keys if key.startswith(prefix)):
            cut = key.find(delimiter, len(prefix)) if delimiter else -1
            expected.add(key if cut < 0 else key[:cut + len(delimiter)])
        query = {"prefix": prefix, "delimiter": delimiter, "max-keys": max(rng.randrange(1, 9), len(expected) // 9),
                 "start-after" if version == 2 else "marker": after}
        assert pages(query, version) == sorted(key for key in expected if key > after), query


def multipart():
    a, b, c, big, end = (rng.randbytes(size) for size in (5 * MIB, 5 * MIB, 5 * MIB, 6 * MIB, 1000))
    # What is sent, in this order; what is kept; and whether the object is the file that the parts were written to.
    for sent, kept, in_place in (([(2, b), (3, end), (1, a)], {1: a, 2: b, 3: end}, True),
                                 ([(1, a), (2, b), (1, c)], {1: c, 2: b}, False),
                                 ([(1, a), (2, b)], {1: a}, False),
                                 ([(7, end), (2, a), (4, big)], {2: a, 4: big, 7: end}, False)):
        upload = s3.upload("/home/m/p", {"x-amz-checksum-algorithm": "CRC32", "x-amz-checksum-type": "FULL_OBJECT"})
        whole = b"".join(kept.values())
        inode = os.stat(f"{staged()[0]}/data").st_ino
        for number, data in sent:
            rng.choice([s3, other]).part("/home/m/p", upload, number, data).ok()
        s3.part("/home/m/p", upload, sent[0][0], c, {"x-amz-checksum-crc32": crc32(a)}).fails(400, "BadDigest")
        s3.complete("/home/m/p", upload, {**kept, 9: end}).fails(400, "EntityTooSmall" if end in kept.values() else "InvalidPart")
        refusal = (404, "NoSuchKey") if in_place else (412, "PreconditionFailed")
        s3.complete("/home/m/p", upload, kept, {"if-match": "other"}).fails(*refusal)
        for client in s3, other:
            assert client.complete("/home/m/p", upload, kept).ok().one("ChecksumCRC32") == crc32(whole)
        assert s3.get("/home/m/p") == whole == (mnt / "m/p").read_bytes() and not staged()
        assert ((mnt / "m/p").stat().st_ino == inode) == in_place
    assert s3("GET", "/home/m/p", {"partNumber": 2}).body == big
    # A part that is still on its way cannot reach the finished object.
    upload = s3.upload("/home/m/p")
    s3.part("/home/m/p", upload, 1, a).ok()
    late = other.half("PUT", "/home/m/p", {"uploadId": upload, "partNumber": 2}, b)
    eventually(lambda: glob.glob(f"{staged()[0]}/c.2"))
    s3.complete("/home/m/p", upload, {1: a}).ok()
    late.send(b[len(b) // 2:])
    Reply(late.getresponse()).fails(404, "NoSuchUpload")
    assert s3.get("/home/m/p") == a


def killed(pid):
    parts = {number: rng.randbytes(5 * MIB) for number in (1, 2, 3)}
    s3.put("/home/whole", b"old").ok()
    upload = s3.upload("/home/parts")
    s3.part("/home/parts", upload, 1, parts[1]).ok()
    connections = [s3.half("PUT", "/home/parts", {"uploadId": upload, "partNumber": 2}, parts[2]),
                   s3.half("PUT", "/home/whole", None, parts[3])]
    eventually(lambda: any(os.path.getsize(file) > 0 for file in staged() if "/t." in file) and
               os.path.getsize(glob.glob(f"{mnt}/.daos-s3.*/u.{upload}/data")[0]) > 5 * MIB)
    os.kill(int(pid), signal.SIGKILL)
    for connection in connections:
        connection.close()
    assert other.get("/home/whole") == b"old" and other("GET", "/home", {"uploads": ""}).all("Upload/UploadId") == [upload]
    assert other("GET", "/home/parts", {"uploadId": upload}).all("Part/PartNumber") == ["1"]
    for number in 2, 3:
        other.part("/home/parts", upload, number, parts[number]).ok()
    other.complete("/home/parts", upload, parts).ok()
    other.put("/home/whole", parts[3]).ok()
    assert (mnt / "parts").read_bytes() == b"".join(parts.values()) and (mnt / "whole").read_bytes() == parts[3]
    other.part("/home/left", other.upload("/home/left"), 1, b"abandoned").ok()
    assert len(staged()) == 2


def limited_key():
    """This key may read bucket "home" only."""
    assert s3("GET", "/").all("Buckets/Bucket/Name") == ["home"]
    s3("GET", "/home").ok()
    for method, path, query in (("PUT", "/home/x", {}), ("DELETE", "/home/x", {}), ("POST", "/home/x", {"uploads": ""}),
                                ("DELETE", "/home", {}), ("POST", "/home", {"delete": ""}), ("PUT", "/home/x", {"tagging": ""}),
                                ("GET", "/private", {})):
        s3(method, path, query).fails(403, "AccessDenied")


def closed(connection):
    try:
        return connection.recv(1) == b""
    except ConnectionError:
        return True


def slow_connections():
    """The gateway has --timeout 2 and --max-connections 8."""
    idle = [socket.create_connection(("127.0.0.1", s3.port), 60) for _ in range(12)]
    s3.put("/home/slow", b"old").ok()
    target, headers = s3.prepare("PUT", "/home/slow", None, {"content-length": 9999}, bytes(9999))
    head = f"PUT {target} HTTP/1.1\r\n" + "".join(f"{name}: {value}\r\n" for name, value in headers.items())
    for start in head + "a: ", head + "\r\n":
        dripping = socket.create_connection(("127.0.0.1", s3.port), 60)
        try:
            dripping.sendall(start.encode())
            for _ in range(600):
                dripping.send(b"x")
                time.sleep(0.1)
            raise AssertionError("the connection stays")
        except ConnectionError:
            pass
    assert all(map(closed, idle)) and s3.get("/home/slow") == b"old"
    # A reader that is slow, but steady, stays.
    data = rng.randbytes(12 * MIB)
    s3.put("/home/slow", data).ok()
    reader = s3.connect()
    reader.request("GET", s3.presign("GET", "/home/slow", 600))
    response = reader.getresponse()
    start = b"".join(time.sleep(0.1) or response.read(32768) for _ in range(70))
    assert start + response.read() == data


def quota():
    """Directory "project" may hold 1 MiB, which the margin exceeds by up to 64 MiB."""
    data = rng.randbytes(8 * MIB)
    upload = s3.upload("/home/project/d/parts")
    assert s3("GET", "/home", {"uploads": ""}).all("Upload/Key") == ["project/d/parts"]
    s3.part("/home/project/d/parts", upload, 1, data[:50000]).ok()
    s3.complete("/home/project/d/parts", upload, {1: data[:50000]}).ok()
    next(reply for i in range(40) if (reply := s3.put(f"/home/project/{i}", data)).status != 200).fails(403, "QuotaExceeded")
    s3.put("/home/project/d/parts", data).fails(403, "QuotaExceeded")
    assert s3.get("/home/project/d/parts") == data[:50000]
    s3("DELETE", "/home/project/d/parts").ok()
    s3.put("/home/outside", data).ok()
    # An upload that is listed can be aborted, also if its key has come into a project directory.
    upload = s3.upload("/home/later/parts")
    (mnt / "later").mkdir()
    subprocess.run(["daos", "filesystem", "set-quota", "--path", mnt / "later", "--size", "1GiB"], check=True)
    assert s3("GET", "/home", {"uploads": "", "prefix": "later/"}).all("Upload/UploadId") == [upload]
    s3("DELETE", "/home/later/other", {"uploadId": upload}).fails(404, "NoSuchUpload")
    s3("DELETE", "/home/later/parts", {"uploadId": upload}).ok()
    s3("DELETE", "/home/later/parts", {"uploadId": upload}).fails(404, "NoSuchUpload")
    assert not s3("GET", "/home", {"uploads": "", "prefix": "later/"}).all("Upload/UploadId")


def put_both(directory):
    for size in 10, 100000, 2 * MIB:
        s3.put(f"{directory}/{size}", bytes(size)).ok()


def answers(method, path, status, code=None):
    reply = s3(method, path)
    assert reply.status == int(status) and (code is None or reply.one("Code") == code), (reply.status, reply.body)


globals()[sys.argv[1]](*sys.argv[2:])
