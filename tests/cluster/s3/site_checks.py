"""site_checks.py NAME ARGUMENT...: one check of test_s3_site.sh, with the variables of checks.py."""
import json
import os
import pwd
import random
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from client import Client, Reply

PORTS = os.environ["GATEWAYS"].split()
MEDIUM, LARGE = bytes(100000), bytes(2 << 20)  # only the second needs a staging area
mnt = Path(os.environ["MNT"])


def run(*words: object) -> str:
    return subprocess.check_output(list(map(str, words)), text=True)


def key(*options: str) -> Client:
    command = [*os.environ.get("run_gateway", "").split(), "daos", "-j", "s3", "key", "create", "tank", "--buckets", "*", *options]
    made = json.loads(run(*command))["response"]
    return Client(PORTS[0], made["access_key_id"], made["secret_access_key"])


def denied(reply: Reply) -> None:
    reply.fails(403, "AccessDenied")


def becomes(status: int, ask: Callable[[], Reply]) -> None:
    end = time.monotonic() + 120
    while ask().status != status:
        assert time.monotonic() < end
        time.sleep(0.1)


def delete(s3: Client, *names: str, version: str = "null") -> Reply:
    body = "".join(f"<Object><Key>{name}</Key><VersionId>{version}</VersionId></Object>" for name in names)
    return s3("POST", "/home", {"delete": ""}, None, f"<Delete>{body}</Delete>".encode())


def prefix() -> None:
    whole, s3 = key(), key("--prefix", "p/a &b/")
    inside, outside = "/home/p/a &b/x", "/home/p/a &bc"
    whole.put(outside, b"kept").ok()
    s3.put(inside, LARGE).ok()
    theirs, ours = whole.upload(outside), s3.upload(inside)
    (mnt / "p/a &b/up").symlink_to("..")
    s3("GET", "/home/p/a &b/up/a &bc").fails(404, "NoSuchKey")
    s3("GET", "/home/p/a &b/../a &bc").fails(400, "InvalidArgument")
    for method in "GET", "PUT", "DELETE":
        for path, query in ((outside, {}), (outside, {"tagging": ""}), (outside, {"uploadId": theirs}),
                            ("/home", {"cors": ""}), ("/new", {})):
            denied(s3(method, path, query))
    s3("DELETE", inside, {"uploadId": theirs}).fails(404, "NoSuchUpload")
    denied(s3.put(inside, b"", {"x-amz-copy-source": outside}))
    denied(s3.put(outside, b"", {"x-amz-copy-source": inside}))
    denied(s3.part(inside, ours, 1, b"", {"x-amz-copy-source": outside}))
    for kind, item in ({}, "Contents"), ({"list-type": 2}, "Contents"), ({"versions": ""}, "Version"), ({"uploads": ""}, "Upload"):
        assert s3("GET", "/home", {**kind, "prefix": "p/a &b/"}).all(item + "/Key") == ["p/a &b/x"]
        for start in "", "p/", "p/a &b":
            denied(s3("GET", "/home", {**kind, "prefix": start}))
    reply = delete(s3, "p/a &amp;bc", "p/a &amp;b/x")
    assert (reply.all("Error/Code"), reply.all("Deleted/Key"), whole.get(outside)) == (["AccessDenied"], ["p/a &b/x"], b"kept")
    s3("PUT", "/home").ok()


def expiry() -> None:
    lasting, brief = key("--expires", "2999-01-01"), key("--expires", "3s")
    url, begun = brief.presign("GET", "/home", 600), brief.half("PUT", "/home/late", None, bytes(2000))
    becomes(400, lambda: brief("GET", "/home"))
    brief.raw("GET", url).fails(400, "ExpiredToken")
    begun.send(bytes(1000))
    Reply(begun.getresponse()).fails(400, "ExpiredToken")
    lasting("GET", "/home/late").fails(404, "NoSuchKey")


def versions() -> None:
    s3 = key()
    for name in "a", "b/1", "c":
        s3.put("/home/v/" + name, b"1").ok()
    assert s3("GET", "/home", {"versioning": ""}).ok().one("Status") is None
    s3("PUT", "/home", {"versioning": ""}).fails(501, "NotImplemented")
    query = {"versions": "", "prefix": "v/", "delimiter": "/", "max-keys": 2}
    for kind in {}, {"list-type": 2}, {"versions": ""}:
        assert s3("GET", "/home", {**kind, "prefix": "v/c", "metadata": "true"}).ok().body.count(b"<Key>v/c</Key>") == 1
    page = s3("GET", "/home", query)
    assert [page.one(name) for name in ("Version/Key", "Version/VersionId", "CommonPrefixes/Prefix")] == ["v/a", "null", "v/b/"]
    page = s3("GET", "/home", {**query, "key-marker": page.one("NextKeyMarker"), "version-id-marker": page.one("NextVersionIdMarker")})
    assert (page.all("Version/Key"), page.one("IsTruncated")) == (["v/c"], "false")
    s3("DELETE", "/home/v/a", {"versionId": "7"}).fails(400, "InvalidArgument")
    assert delete(s3, "v/a", version="7").one("Error/Code") == "NoSuchVersion" and s3.get("/home/v/a") == b"1"
    assert delete(s3, "v/a", "v/b/1", "v/c").all("Deleted/VersionId") == ["null"] * 3 and not (mnt / "v").exists()


def empty_directories() -> None:
    s3 = key()
    for name in "small", "large", "parts", "file", "marker", "link":
        for below in "a/b", "c", "d":
            (mnt / "e" / name / below).mkdir(parents=True)
    s3.put("/home/e/small", b"1", {"if-none-match": "*"}).ok()
    s3.put("/home/e/large", LARGE).ok()
    upload = s3.upload("/home/e/parts")
    s3.part("/home/e/parts", upload, 1, LARGE).ok()
    s3.complete("/home/e/parts", upload, {1: LARGE}).ok()
    assert [(mnt / "e" / name).read_bytes() for name in ("small", "large", "parts")] == [b"1", LARGE, LARGE]
    (mnt / "e/file/a/b/f").touch()
    s3.put("/home/e/marker/a/b/", b"").ok()
    run("daos", "container", "create", "--type=POSIX", "tank", "linked", "--path", mnt / "e/link/a/linked")
    for name in "file", "marker", "link":
        s3.put("/home/e/" + name, b"1").fails(400, "InvalidRequest")
        assert sorted(os.listdir(mnt / "e" / name)) == ["a", "c", "d"]


def cors() -> None:
    s3, page = key(), "https://a.site.test"
    rule = ("<CORSConfiguration><CORSRule><AllowedOrigin>https://*.site.test</AllowedOrigin><AllowedMethod>GET</AllowedMethod>"
            "<AllowedHeader>x-amz-*</AllowedHeader><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>9</MaxAgeSeconds>"
            "</CORSRule></CORSConfiguration>")

    def preflight(origin: str = page, method: str = "GET", headers: str = "X-Amz-Date, x-amz-a") -> Reply:
        return s3.raw("OPTIONS", "/home/c", {"origin": origin, "access-control-request-method": method,
                                             "access-control-request-headers": headers})
    preflight().fails(403, "AccessForbidden")
    s3("PUT", "/home", {"cors": ""}, None, rule.encode()).ok()
    for old, new in ("GET", "PATCH"), ("site", "*"), ("ETag", "a&#10;b"), (">9", ">x"), ("AllowedOrigin", "ID"), ("ETag", "x" * 40000):
        assert s3("PUT", "/home", {"cors": ""}, None, rule.replace(old, new).encode()).status == 400
    assert s3("GET", "/home", {"cors": ""}).all("CORSRule/ExposeHeader") == ["ETag"]
    for reply in (preflight().ok(), s3("GET", "/home/absent", None, {"origin": page}),
                  Client(PORTS[-1])("GET", "/home", None, {"origin": page})):
        assert [reply.headers["access-control-" + name] for name in ("allow-origin", "expose-headers", "max-age")] == [page, "ETag", "9"]
    for reply in preflight(origin=page + ".other"), preflight(method="PUT"), preflight(headers="x-amz-a,range"):
        assert reply.status == 403 and "access-control-allow-origin" not in reply.headers
    assert s3("GET", "/home").headers["vary"] == "Origin"
    denied(s3.raw("GET", "/home", {"origin": page}))
    s3("DELETE", "/home", {"cors": ""}).ok()
    s3("GET", "/home", {"cors": ""}).fails(404, "NoSuchCORSConfiguration")
    preflight().fails(403, "AccessForbidden")


def health(status: str) -> None:
    becomes(int(status), lambda: Client(PORTS[0]).raw("GET", "/health"))


def kernel_allows(user: pwd.struct_passwd, action: Callable[[], object]) -> bool:
    os.initgroups(user.pw_name, user.pw_gid)
    os.setegid(user.pw_gid)
    os.seteuid(user.pw_uid)
    try:
        action()
        return True
    except PermissionError:
        return False
    finally:
        os.seteuid(0)
        os.setegid(0)


def as_the_kernel(*names: str) -> None:
    """Random owners, modes and ACLs allow a key what the kernel allows its user in a twin of the tree."""
    rng, users = random.Random(63), [(pwd.getpwnam(name), key("--user", name)) for name in names]
    (mnt / "copies").mkdir()
    (mnt / "copies").chmod(0o777)
    (mnt / "copies/f").write_text("data")
    with tempfile.TemporaryDirectory(dir="/dev/shm") as top:
        os.chmod(top, 0o755)
        for name in (f"m{i}" for i in range(80)):
            ours, twin, (user, s3) = mnt / name, Path(top, name), rng.choice(users)
            for directory in ours, twin:
                directory.mkdir()
                (directory / "f").write_text("data")
            for below in "f", ".":
                owner, group, named = (rng.choice(users)[0] for _ in range(3))
                mode = (rng.getrandbits(9) | rng.getrandbits(9)) | (rng.getrandbits(2) << 9 if below == "." else 0)
                acl = rng.choice(["", f"u:{named.pw_uid}:{rng.randrange(8)}", f"g:{named.pw_gid}:{rng.randrange(8)}"])
                for path in ours / below, twin / below:
                    os.chown(path, owner.pw_uid, group.pw_gid)
                    path.chmod(mode)
                    if acl:
                        run("setfacl", "-m", acl, path)
            listed = s3("GET", "/home", {"prefix": name + "/"}).ok().all("Contents/Key")
            assert bool(listed) == kernel_allows(user, lambda: [path.stat() for path in twin.iterdir()]), name
            for reply, action in ((s3("GET", f"/home/{name}/f"), (twin / "f").read_text),
                                  (s3.put(f"/home/copies/{name}", b"", {"x-amz-copy-source": f"home/{name}/f"}), (twin / "f").read_text),
                                  (s3.put(f"/home/{name}/new", rng.choice([b"1", MEDIUM, LARGE])), (twin / "new").touch),
                                  (s3("DELETE", f"/home/{name}/f"), (twin / "f").unlink)):
                assert reply.status in ((200, 204) if kernel_allows(user, action) else (403,)), (name, action, reply.body)
            a, b = ({p.name: (p.stat().st_uid, p.stat().st_gid, p.stat().st_mode) for p in d.iterdir()} for d in (ours, twin))
            assert a == b, name


def replaced_files(*names: str) -> None:
    """An upload leaves everybody's access as it was, or fails. A user who may write the file can always replace it."""
    rng, users = random.Random(139), [(pwd.getpwnam(name), key("--user", name)) for name in names]
    top = mnt / "replaced"
    top.mkdir()
    top.chmod(0o777)
    run("setfacl", "-d", "-m", f"u:{names[0]}:rw", top)  # a file that is replaced must not inherit this
    with tempfile.TemporaryDirectory(dir="/dev/shm") as twins:
        os.chmod(twins, 0o755)
        for i in range(60):
            path, twin, (user, s3) = top / str(i), Path(twins, str(i)), rng.choice(users)
            owner, group, named = (rng.choice(users)[0] for _ in range(3))
            mode = rng.choice([0o444, 0o600, 0o644, 0o660, 0o6775, rng.getrandbits(12)])
            acl = rng.choice(["", "", f"u:{named.pw_uid}:{rng.randrange(8)}", f"g:{named.pw_gid}:{rng.randrange(8)}"])
            for each in path, twin:
                each.write_text("old")
                run("setfacl", "-b", each)
                os.chown(each, owner.pw_uid, group.pw_gid)
                each.chmod(mode)
                if acl:
                    run("setfacl", "-m", acl, each)
            if i % 4 == 0:
                os.link(path, top / f"{i}.link")
            before, data = run("getfacl", "-cp", path), rng.choice([b"new", MEDIUM, LARGE])
            keeps_owner = user == owner or kernel_allows(user, lambda: twin.open("a").close())
            if i % 3 == 0:
                upload = s3.upload(f"/home/replaced/{i}")
                s3.part(f"/home/replaced/{i}", upload, 1, data).ok()
                reply = s3.complete(f"/home/replaced/{i}", upload, {1: data})
                s3("DELETE", f"/home/replaced/{i}", {"uploadId": upload})
            else:
                reply = s3.put(f"/home/replaced/{i}", data)
            if not keeps_owner and (acl or mode & 0o777 != mode % 8 * 0o111):
                denied(reply)
                assert b"would lose access" in reply.body and path.read_text() == "old", i
                continue
            reply.ok()
            st, expected = path.stat(), (owner.pw_uid, group.pw_gid) if keeps_owner else (user.pw_uid, user.pw_gid)
            assert (path.read_bytes(), run("getfacl", "-cp", path), st.st_mode & 0o7000) == (data, before, 0), i
            assert (st.st_uid, st.st_gid) == expected, i


def two_users(first: str, second: str) -> None:
    one, two = key("--user", first), key("--user", second)
    run("install", "-d", "-m", "700", "-o", first, mnt / "own")
    run("daos", "filesystem", "set-quota", "--path", mnt / "own", "--size", "1GiB")
    upload = one.upload("/home/own/d/parts")
    one.part("/home/own/d/parts", upload, 1, LARGE).ok()
    assert not two("GET", "/home", {"uploads": ""}).ok().all("Upload/Key")
    denied(two("DELETE", "/home/own/d/parts", {"uploadId": upload}))
    denied(two("POST", "/home/top", {"uploads": ""}))
    one.complete("/home/own/d/parts", upload, {1: LARGE}).ok()
    assert (mnt / "own/d/parts").owner() == (mnt / "own/d").owner() == first
    # The gateway keeps these names between two pages, but only for the user who could read them.
    for i in range(600):
        (mnt / f"own/{i:0250}").mkdir()
    query = {"prefix": "own/", "delimiter": "/", "max-keys": 1}
    marker = one("GET", "/home", query).one("NextMarker")
    assert not two("GET", "/home", {**query, "marker": marker}).ok().all("CommonPrefixes/Prefix")
    one.upload("/home/own/left")

    one("PUT", "/made").ok()
    one.put("/made/f", LARGE).ok()
    assert f"Owner: {first}@" in run(*os.environ["run_gateway"].split(), "daos", "container", "get-acl", "tank", "made")
    assert two("GET", "/").all("Buckets/Bucket/Name") == ["home"]
    denied(two.put("/home/copies/f", b"", {"x-amz-copy-source": "made/f"}))
    for method, path in ("GET", "/made/f"), ("DELETE", "/made"), ("DELETE", "/home"), ("PUT", "/another"):
        denied(two(method, path))
    one("DELETE", "/made/f").ok()
    Client(PORTS[-1], one.key, one.secret)("HEAD", "/made").ok()  # so the first attempts find it in use
    becomes(204, lambda: one("DELETE", "/made"))
    run("daos", "container", "update-acl", "tank", "home", "-e", f"A::{second}@:rt")
    becomes(403, lambda: two.put("/home/copies/f", b"1"))
    denied(two("DELETE", "/home", {"tagging": ""}))
    two.get("/home/copies/f")


globals()[sys.argv[1]](*sys.argv[2:])
