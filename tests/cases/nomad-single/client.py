"""A set of variables."""
import json
import socket
import sys


def call(method, path, body=b"", kind="application/json"):
    """Returns the status and the body. This starts sooner than `http.client`."""
    with socket.create_connection((sys.argv[1].encode(), 4646), timeout=1) as server:
        head = f"{method} {path} HTTP/1.0\r\nHost: server\r\nContent-Type: {kind}\r\nContent-Length: {len(body)}\r\n\r\n"
        server.sendall(head.encode() + body)
        head, _, body = server.makefile("rb").read().partition(b"\r\n\r\n")
    return int(head[9:12]), body


def api(method, path, body=b""):
    status, body = call(method, path, body)
    if status != 200:
        raise OSError(body)
    return json.loads(body)


def add(value):
    api("PUT", f"/v1/var/{value}", b'{"Items": {"a": "b"}}')


def read():
    return [int(variable["Path"]) for variable in api("GET", "/v1/vars")]


for line in sys.stdin:
    request = json.loads(line)
    try:
        answer = {"type": "ok", "value": add(request["value"]) if request["f"] == "add" else read()}
    except (OSError, ValueError) as error:
        answer = {"type": "fail" if isinstance(error, ConnectionRefusedError) else "info", "error": str(error)[:200]}
    print(json.dumps(answer), flush=True)
