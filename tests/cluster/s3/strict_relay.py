"""strict_relay.py PORT COMMAND...: run the command with a relay to that gateway as its endpoint.

The relay demands a checksum of every upload, as Object Lock does, and holds parts back until $PARTS of them are under way.
A session token lasts 60 requests. The next one is then in the file $AWS_SHARED_CREDENTIALS_FILE, unless $RENEWS is "no".
"""
import http.client
import os
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

KEYS = "".join(f"{name.lower()} = {os.environ.pop(name)}\n" for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"))
LIFE = 60
lock, enough_parts = threading.Lock(), threading.Event()


def token_write(nr: int) -> None:
    Path(os.environ["AWS_SHARED_CREDENTIALS_FILE"]).write_text(f"[default]\n{KEYS}aws_session_token = {nr}\n")


class Relay(BaseHTTPRequestHandler):
    served_nr = part_nr = 0

    def refusal(self) -> str:
        with lock:
            if self.headers["x-amz-security-token"] != str(Relay.served_nr // LIFE):
                return "ExpiredToken"
            Relay.served_nr += 1
            if Relay.served_nr % LIFE == 0 and os.environ.get("RENEWS") != "no":
                token_write(Relay.served_nr // LIFE)
            Relay.part_nr += "partNumber" in self.path
            if Relay.part_nr >= int(os.environ.get("PARTS", "1")):
                enough_parts.set()
        if self.command == "PUT" and "content-md5" not in self.headers and "x-amz-copy-source" not in self.headers:
            return "InvalidRequest"
        return "TooFewParts" if "partNumber" in self.path and not enough_parts.wait(100) else ""

    def serve(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        code = self.refusal()
        status, headers, data = 400, [], f"<Error><Code>{code}</Code></Error>".encode()
        if not code:
            gateway = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]))
            gateway.request(self.command, self.path, body, dict(self.headers))
            reply = gateway.getresponse()
            status, headers, data = reply.status, reply.getheaders(), reply.read()
        self.send_response_only(status)
        for name, value in headers:
            if name.lower() not in ("transfer-encoding", "connection"):
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else data)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve


token_write(0)
ThreadingHTTPServer.request_queue_size = 512
relay = ThreadingHTTPServer(("127.0.0.1", 0), Relay)
threading.Thread(target=relay.serve_forever, daemon=True).start()
sys.exit(subprocess.call(sys.argv[2:], env={**os.environ, "AWS_ENDPOINT_URL": f"http://127.0.0.1:{relay.server_port}"}))
