"""A set of documents."""
import json
import socket
import sys


def api(method, path, request=None, also_good=None):
    body = json.dumps(request).encode() if request else b""
    with socket.create_connection((sys.argv[1].encode(), 8080), timeout=2) as server:
        head = f"{method} {path} HTTP/1.0\r\nHost: server\r\nContent-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n"
        server.sendall(head.encode() + body)
        head, _, body = server.makefile("rb").read().partition(b"\r\n\r\n")
    if int(head[9:12]) not in (200, 201, also_good):
        raise OSError(head[9:12] + body)
    return json.loads(body)


def add(value):
    api("PUT", f"/databases/test/docs?id=values/{value}", {"value": value})


def read():
    return [document["value"] for document in api("GET", "/databases/test/docs?startsWith=values/&pageSize=1000")["Results"]]


if sys.argv[2:] == ["setup"]:
    api("PUT", "/admin/databases?name=test&replicationFactor=1", {"DatabaseName": "test"}, also_good=409)
    sys.exit()
for line in sys.stdin:
    request = json.loads(line)
    try:
        answer = {"type": "ok", "value": add(request["value"]) if request["f"] == "add" else read()}
    except (OSError, ValueError) as error:
        answer = {"type": "fail" if isinstance(error, ConnectionRefusedError) else "info", "error": str(error)[:200]}
    print(json.dumps(answer), flush=True)
