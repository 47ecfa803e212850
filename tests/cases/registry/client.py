"""A set of tags. Each names an index of its own, and counts if that can be pulled."""
import json
import socket
import sys

INDEX = "application/vnd.oci.image.index.v1+json"


def call(method, path, body=b""):
    """Returns the status and the body. This starts sooner than `http.client`."""
    with socket.create_connection((sys.argv[1].encode(), 5000), timeout=1) as server:
        head = f"{method} {path} HTTP/1.0\r\nHost: server\r\nAccept: {INDEX}\r\nContent-Type: {INDEX}\r\nContent-Length: {len(body)}\r\n\r\n"
        server.sendall(head.encode() + body)
        head, _, body = server.makefile("rb").read().partition(b"\r\n\r\n")
    return int(head[9:12]), body


def add(value):
    index = {"schemaVersion": 2, "mediaType": INDEX, "manifests": [], "annotations": {"value": str(value)}}
    status, body = call("PUT", f"/v2/test/manifests/{value}", json.dumps(index).encode())
    if status != 201:
        raise OSError(body)


def get(path):
    status, body = call("GET", f"/v2/test/{path}")
    if status not in (200, 404):
        raise OSError(body)
    return json.loads(body) if status == 200 else {}


def read():
    indexes = [get(f"manifests/{tag}") for tag in get("tags/list").get("tags") or []]
    return [int(index["annotations"]["value"]) for index in indexes if index]


for line in sys.stdin:
    request = json.loads(line)
    try:
        answer = {"type": "ok", "value": add(request["value"]) if request["f"] == "add" else read()}
    except (OSError, ValueError) as error:
        answer = {"type": "fail" if isinstance(error, ConnectionRefusedError) else "info", "error": str(error)[:200]}
    print(json.dumps(answer), flush=True)
