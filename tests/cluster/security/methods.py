"""Call methods of the management API on loopback, and print each with its HTTP status.

    methods.py PORT CA CERT METHOD...    CERT is the path of a certificate and key without the suffix, or "-" for none
    methods.py PORT CA CERT --key        print the key that an agent gets
    methods.py PORT CA CERT --idle N     with N idle connections open, call system-query
"""
import http.client
import json
import resource
import socket
import ssl
import sys

port, ca, cert, *args = sys.argv[1:]
context = ssl.create_default_context(cafile=ca)
if cert != "-":
    context.load_cert_chain(cert + ".crt", cert + ".key")


def call(method):
    conn = http.client.HTTPConnection("127.0.0.1", int(port))
    conn.sock = context.wrap_socket(socket.create_connection(("127.0.0.1", int(port))), server_hostname="server")
    if method == "attach-info":
        conn.request("GET", "/v1/attach-info")
    else:
        conn.request("POST", "/v1/" + method, json.dumps({"pool": "tank", "force": True, "recursive": True}))
    return conn.getresponse()


if args == ["--key"]:
    print(call("attach-info").getheader("Daos-Agent-Key", ""))
elif args[0] == "--idle":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    idle = [socket.create_connection(("127.0.0.1", int(port))) for _ in range(int(args[1]))]
    print(call("system-query").status)
else:
    for name in args:
        print(name, call(name).status)
