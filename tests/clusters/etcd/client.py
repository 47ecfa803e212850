"""A set of keys, through the JSON gateway."""
import json
import socket
import sys
from binascii import a2b_base64, b2a_base64


def call(method, path, body=b"", kind="application/json"):
    """Returns the status and the body. This starts sooner than `http.client`."""
    with socket.create_connection((sys.argv[1].encode(), 2379), timeout=1) as server:
        head = f"{method} {path} HTTP/1.0\r\nHost: server\r\nContent-Type: {kind}\r\nContent-Length: {len(body)}\r\n\r\n"
        server.sendall(head.encode() + body)
        head, _, body = server.makefile("rb").read().partition(b"\r\n\r\n")
    return int(head[9:12]), body


def post(path, **fields):
    request = {name: b2a_base64(text.encode(), newline=False).decode() for name, text in fields.items()}
    status, body = call("POST", f"/v3/kv/{path}", json.dumps(request).encode())
    if status != 200:
        raise OSError(body)
    return json.loads(body)


def add(value):
    post("put", key=str(value))


def read():
    return [int(a2b_base64(item["key"])) for item in post("range", key="0", range_end=":").get("kvs", [])]


for line in sys.stdin:
    request = json.loads(line)
    try:
        answer = {"type": "ok", "value": add(request["value"]) if request["f"] == "add" else read()}
    except (OSError, ValueError) as error:
        answer = {"type": "fail" if isinstance(error, ConnectionRefusedError) else "info", "error": str(error)[:200]}
    print(json.dumps(answer), flush=True)
